import { Claim, retryPauseMs, siteHasChanged } from "./claim.js";
import { FlotillaError, LockHeldError, LockLostError, OutcomeUnknownError, UnavailableError } from "./errors.js";
import type { Gateways } from "./gateways.js";
import { checkOptions, type Data, toInteger, toKey } from "./input.js";
import { Lock } from "./lock.js";
import { commitTsOf, type Entry, foundEntry } from "./protocol.js";
import { onAbort, type Signals, sleep, throwIfAborted } from "./waiting.js";
import { watch } from "./watch.js";

const maxTtlSeconds = 30n * 86_400n; // three quarters of a much longer time would overflow a timer
const maxCandidates = 8; // the key of a forgotten claim expires
const pollMs = 3_000; // bounds the delay that a failed or stalled watch causes

export interface LockOptions {
  /** How long the lock outlives a holder that has crashed. The default is 15. */
  ttlSeconds?: number | undefined;
  /** With false, the call rejects with LockHeldError instead of waiting for another holder. */
  wait?: boolean | undefined;
  /** Limits only the wait. An acquired lock stays until it is released. */
  signal?: AbortSignal | undefined;
}

export async function acquire(gateways: Gateways, name: Data, options: LockOptions): Promise<Lock> {
  checkOptions(options, "ttlSeconds", "wait", "signal");
  const key = toKey(name);
  const ttlSeconds = Number(toInteger(options.ttlSeconds ?? 15, "ttlSeconds", 1n, maxTtlSeconds));
  const signals = [options.signal, gateways.closed];

  // A caller that has found a holder waits through any outage. Before that, the address may be wrong.
  let isWaiting = false;
  const deadline = performance.now() + gateways.timeoutMs;
  const shouldRetry = (error: unknown) => {
    if (error instanceof UnavailableError) return isWaiting;
    const mayPass = error instanceof OutcomeUnknownError || error instanceof LockLostError;
    return mayPass && (isWaiting || performance.now() < deadline);
  };

  // These claims may be in the key, for example after an unknown outcome. The next attempt gets the
  // key, and recognizes such a claim by its value. At another site, the value is only a copy.
  let candidates: Claim[] = [];
  try {
    for (;;) {
      const claim = new Claim(gateways, key, ttlSeconds);
      try {
        const response = await claim.create(signals).catch((error) => {
          if (error instanceof OutcomeUnknownError) candidates = [...candidates, claim].slice(-maxCandidates);
          throw error;
        });
        if (response.succeeded) candidates = [claim];

        const holder = foundEntry(key, response);
        const isOwn = (candidate: Claim) => candidate.owns(holder) && !candidate.isOfOldSite;
        const own = response.succeeded ? claim : candidates.find(isOwn);
        if (own) return await hold(gateways, own, holder ? holder.commitTs : commitTsOf(response), signals);

        checkIsLock(holder);
        if (options.wait === false) throw new LockHeldError("the lock has another holder");
        isWaiting = true;
        await awaitDeletion(gateways, key, response.position, signals);
      } catch (error) {
        throwIfAborted(signals);
        if (!shouldRetry(error)) throw error;
        await sleep(retryPauseMs, signals);
      }
    }
  } catch (error) {
    await Promise.allSettled(candidates.map((claim) => claim.remove())); // otherwise the key expires
    throw error;
  }
}

async function hold(gateways: Gateways, claim: Claim, token: bigint, signals: Signals): Promise<Lock> {
  // A slow commit has used up the holder's time, and the key may even have expired.
  const isHeld = claim.msUntilRenewal > 0 || (await claim.renew(signals));
  if (!isHeld) throw new LockLostError("the lock is lost: the cluster responds too slowly for this TTL");
  if (claim.isOfOldSite) throw new LockLostError(`the lock is lost: ${siteHasChanged}`);
  throwIfAborted(signals);
  return new Lock(gateways, claim, token);
}

function checkIsLock(holder: Entry | undefined): void {
  if (!holder || (holder.deadline && holder.value.length > 0)) return;
  const reason = holder.deadline ? "its value is empty" : "it never expires";
  const message = `the key is not a lock, because ${reason}; choose another name, or delete the key`;
  throw new FlotillaError("failed_precondition", message);
}

/** Returns when the key may be free. It reports no error, because the next attempt meets all that matter. */
async function awaitDeletion(gateways: Gateways, key: Buffer, since: string, signals: Signals): Promise<void> {
  throwIfAborted(signals);
  const waiting = new AbortController();
  const timer = setTimeout(() => waiting.abort(), pollMs);
  const stopListening = onAbort(signals, () => waiting.abort());
  try {
    for await (const event of watch(gateways, { key, since, signal: waiting.signal })) {
      if (event.type === "delete" || event.type === "reset") return;
    }
  } catch {
    await sleep(retryPauseMs, signals);
  } finally {
    clearTimeout(timer);
    stopListening();
  }
}
