// The requests of a lock. kv/client/lock/doc.go has the protocol, which all clients share.
// A claim belongs to one promotion. A copy of its key at another site is left to expire.

import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { LockLostError, OutcomeUnknownError, outcomeUnknown, SiteChangedError } from "./errors.js";
import type { Call, Gateways } from "./gateways.js";
import {
  type Entry,
  encode,
  foundEntry,
  type Operation,
  sendTxn,
  type TxnRequest,
  type TxnResponse,
} from "./protocol.js";
import type { Pin } from "./sites.js";
import { type Signals, sleep } from "./waiting.js";

export const retryPauseMs = 100;
export const siteHasChanged = "another site has been promoted";
const removeTimeoutMs = 5_000;

/** One holder's value for a lock's key. Each attempt has a new claim, so a value has only one token. */
export class Claim {
  readonly key: Buffer;
  readonly #gateways: Gateways;
  readonly #value = Buffer.from(`${hostname()}/${process.pid}@${randomBytes(16).toString("hex")}`);
  readonly #put: Operation;
  readonly #ttlMs: number;
  readonly #pin: Pin = {};
  /** A time before the last successful put was sent. The key stays for at least the TTL after it. */
  #sentAt = performance.now();

  constructor(gateways: Gateways, key: Buffer, ttlSeconds: number) {
    this.#gateways = gateways;
    this.key = key;
    this.#put = { op: "put", key: encode(key), value: encode(this.#value), ttl_seconds: ttlSeconds };
    this.#ttlMs = ttlSeconds * 1000;
  }

  get msUntilRenewal(): number {
    return this.#sentAt + this.#ttlMs / 4 - performance.now();
  }

  get msUntilGivingUp(): number {
    return this.#sentAt + (this.#ttlMs * 3) / 4 - performance.now();
  }

  get isOfOldSite(): boolean {
    return this.#gateways.sites.hasPassed(this.#pin.promotion);
  }

  owns(entry: Entry | undefined): boolean {
    return entry?.value.equals(this.#value) ?? false;
  }

  /** Puts the value if the key is absent, and otherwise gets the key. */
  async create(signals: Signals): Promise<TxnResponse> {
    const key = encode(this.key);
    const txn: TxnRequest = {
      conditions: [{ key, exists: false }],
      success: [this.#put],
      failure: [{ op: "get", key }],
    };
    const promotion = this.#gateways.sites.highest ?? 0;
    try {
      return await sendTxn(this.#gateways, txn, { signals, pin: this.#pin, impatient: true });
    } finally {
      this.#pin.promotion ??= promotion; // no response has named the site that may have the value
    }
  }

  /** Runs a transaction only while the key has the value. */
  async guard(txn: TxnRequest, call: Call): Promise<"committed" | "conflict" | "gone"> {
    const key = encode(this.key);
    const conditions = [{ key, value: encode(this.#value) }, ...(txn.conditions ?? [])];
    const guarded: TxnRequest = { ...txn, conditions, failure: [{ op: "get", key }] };
    const response = await sendTxn(this.#gateways, guarded, { ...call, pin: this.#pin }).catch((error) => {
      throw error instanceof SiteChangedError ? new LockLostError(`the lock is lost: ${siteHasChanged}`) : error;
    });
    if (response.succeeded) return "committed";
    return this.owns(foundEntry(this.key, response)) ? "conflict" : "gone";
  }

  /** Postpones the key's deadline, and reports whether the key still had the value. */
  async renew(signals: Signals): Promise<boolean> {
    // The holder has half the TTL for a renewal, and a frozen gateway may take only half of that.
    const timeoutMs = Math.min(this.#gateways.timeoutMs, this.#ttlMs / 4);
    const sentAt = performance.now();
    const outcome = await this.guard({ success: [this.#put] }, { signals, timeoutMs, ownConnection: true });
    if (outcome === "committed") this.#sentAt = sentAt;
    return outcome === "committed";
  }

  /** Deletes the key if it has the value. Returns false if the value was certainly gone before. */
  async remove(): Promise<boolean> {
    const txn: TxnRequest = { success: [{ op: "delete", key: encode(this.key) }] };
    const timeoutMs = Math.min(this.#gateways.timeoutMs, removeTimeoutMs);
    const deadline = performance.now() + timeoutMs;
    for (let mayHaveDeleted = false; ; mayHaveDeleted = true) {
      try {
        const outcome = await this.guard(txn, { signals: [], timeoutMs, impatient: true });
        return outcome === "committed" || mayHaveDeleted;
      } catch (error) {
        if (mayHaveDeleted && this.isOfOldSite) throw outcomeUnknown(error);
        if (!(error instanceof OutcomeUnknownError) || performance.now() >= deadline) throw error;
      }
      await sleep(retryPauseMs, []);
    }
  }
}
