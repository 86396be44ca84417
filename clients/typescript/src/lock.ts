import { type Claim, retryPauseMs, siteHasChanged } from "./claim.js";
import { describe, LockLostError } from "./errors.js";
import type { Call, Gateways } from "./gateways.js";
import type { TxnRequest } from "./protocol.js";
import { type UpdateFunction, type UpdateOptions, update } from "./update.js";
import { onAbort, waitFor } from "./waiting.js";

const keyIsGone = "its key has expired, or was deleted or overwritten";

/** An acquired lock, which renews itself until it is released or lost. It does not keep the process alive. */
export class Lock {
  /** The fencing token, which is greater than that of every earlier holder. */
  readonly token: bigint;

  readonly #gateways: Gateways;
  readonly #claim: Claim;
  readonly #ending = new AbortController();
  readonly #stopListening: () => void;
  readonly #endAfterSwitch = () => {
    if (this.#claim.isOfOldSite) this.#end(siteHasChanged);
  };
  #renewalTimer: NodeJS.Timeout | undefined;
  #giveUpTimer: NodeJS.Timeout | undefined;
  #renewalFailure = "";
  #earlierCommits: Promise<unknown> = Promise.resolve();
  #released: Promise<void> | undefined;

  constructor(gateways: Gateways, claim: Claim, token: bigint) {
    this.token = token;
    this.#gateways = gateways;
    this.#claim = claim;
    this.#stopListening = onAbort([gateways.closed], () => this.#end("the client is closed"));
    gateways.sites.listeners.add(this.#endAfterSwitch);
    this.#schedule();
  }

  /** Aborts with a LockLostError when the lock is released or lost, before the key can expire. */
  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  /**
   * Is like the client's update, but commits only while the lock is held, and otherwise rejects with
   * LockLostError. The function must not write the lock's own key.
   */
  update<T>(fn: UpdateFunction<T>, options: UpdateOptions = {}): Promise<T> {
    return update(this.#gateways, fn, options, {
      key: this.#claim.key,
      check: () => this.#checkHeld(),
      commit: (txn, call) => this.#commit(txn, call),
    });
  }

  /**
   * Frees the lock, and rejects with LockLostError if it was lost before. After any other error, the
   * key may stay until it expires. Further calls have the same result.
   */
  release(): Promise<void> {
    this.#released ??= this.#release();
    return this.#released;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  async #release(): Promise<void> {
    this.#giveUpIfLate();
    if (this.signal.aborted) {
      await this.#claim.remove().catch(() => {}); // a holder that has given up may still have the key
      throw this.signal.reason;
    }

    this.#end("it was released");
    if (!(await this.#claim.remove())) throw new LockLostError(`the lock is lost: ${keyIsGone}`);
  }

  /** Commits run one at a time. They all lock the key, so a renewal would otherwise queue behind all of them. */
  async #commit(txn: TxnRequest, call: Call): Promise<boolean> {
    const commit = waitFor(this.#earlierCommits, [...call.signals, this.signal]).then(() =>
      this.#claim.guard(txn, { ...call, beforeAttempt: () => this.#checkHeld() }),
    );
    this.#earlierCommits = Promise.allSettled([this.#earlierCommits, commit]).then(() => {});

    const outcome = await commit;
    if (outcome !== "gone") return outcome === "committed";
    this.#end(keyIsGone);
    throw this.signal.reason;
  }

  /** A separate timer gives up, so that a blocked renewal cannot delay that. */
  #schedule(): void {
    clearTimeout(this.#giveUpTimer);
    if (this.signal.aborted) return;
    const renewalMs = Math.max(retryPauseMs, this.#claim.msUntilRenewal);
    this.#renewalTimer = setTimeout(() => this.#renew(), renewalMs).unref();
    this.#giveUpTimer = setTimeout(() => this.#giveUp(), Math.max(0, this.#claim.msUntilGivingUp)).unref();
  }

  async #renew(): Promise<void> {
    try {
      this.#checkHeld();
      if (!(await this.#claim.renew([this.signal]))) this.#end(keyIsGone);
      this.#renewalFailure = "";
    } catch (error) {
      // An unknown outcome can count as a failure, because a renewal only postpones the deadline.
      this.#renewalFailure = `: ${describe(error)}`;
    }
    this.#schedule();
  }

  #checkHeld(): void {
    this.#giveUpIfLate();
    this.signal.throwIfAborted();
  }

  /** The timer cannot fire while the process is paused, or busy with synchronous work. */
  #giveUpIfLate(): void {
    if (this.#claim.msUntilGivingUp <= 0) this.#giveUp();
  }

  #giveUp(): void {
    this.#end(`it was not renewed in time${this.#renewalFailure}`);
  }

  #end(reason: string): void {
    clearTimeout(this.#renewalTimer);
    clearTimeout(this.#giveUpTimer);
    this.#stopListening();
    this.#gateways.sites.listeners.delete(this.#endAfterSwitch);
    this.#ending.abort(new LockLostError(`the lock is lost: ${reason}`));
  }
}
