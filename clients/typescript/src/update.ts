import { ConflictError, InvalidRequestError, OutcomeUnknownError, outcomeUnknown, SiteChangedError } from "./errors.js";
import type { Call, Gateways } from "./gateways.js";
import { checkOptions } from "./input.js";
import { sendTxn, type TxnRequest } from "./protocol.js";
import { BufferedTransaction, type Transaction } from "./transaction.js";
import { backoffMs, sleep, throwIfAborted } from "./waiting.js";

export interface UpdateOptions {
  /**
   * Runs the function again after an unknown outcome too. The function must then be safe to commit
   * twice, for example because it first looks for a receipt that it writes. If a later run throws,
   * its error becomes the cause of an OutcomeUnknownError.
   */
  idempotent?: boolean | undefined;
  signal?: AbortSignal | undefined;
}

export type UpdateFunction<T> = (tx: Transaction) => T | Promise<T>;

/** What a lock adds to an update. */
export interface Guard {
  /** The lock's key, which no other condition may cover, because renewals change it. */
  key: Buffer;
  /** Throws if the lock has ended. */
  check(): void;
  /** Sends the commit with the lock's condition, and reports whether the other conditions held. */
  commit(txn: TxnRequest, call: Call): Promise<boolean>;
}

export async function update<T>(
  gateways: Gateways,
  fn: UpdateFunction<T>,
  options: UpdateOptions,
  guard?: Guard,
): Promise<T> {
  if (typeof fn !== "function") throw new InvalidRequestError("update needs a function");
  checkOptions(options, "idempotent", "signal");
  const signals = [options.signal, gateways.closed];

  /** Returns undefined after a conflict. */
  async function runOnce(): Promise<{ result: T } | undefined> {
    throwIfAborted(signals);
    guard?.check();

    const call = { signals, pin: {} };
    const commitCall = { ...call, impatient: Boolean(options.idempotent) };
    const tx = new BufferedTransaction(gateways, call);
    let result: T;
    try {
      result = await fn(tx);
    } finally {
      tx.end();
    }
    guard?.check();

    // Without writes, the snapshot needs no check. Only the cluster knows whether a lock is still held.
    const success = tx.operations();
    const checksReads = success.length > 0 || tx.sawOverdue;
    if (!checksReads && !guard) return { result };
    const txn = { conditions: checksReads ? tx.conditions(guard?.key) : [], success };
    try {
      const committed = guard
        ? await guard.commit(txn, commitCall)
        : (await sendTxn(gateways, txn, commitCall)).succeeded;
      return committed ? { result } : undefined;
    } catch (error) {
      if (!(options.idempotent && error instanceof OutcomeUnknownError)) throw error;
      mayHaveCommitted = true;
      return undefined;
    }
  }

  // The deadline limits only the reruns. Each request has its own timeout, so a slow function does
  // not leave its commit too little time.
  const deadline = performance.now() + gateways.timeoutMs;
  let mayHaveCommitted = false;
  try {
    for (let runs = 1; ; runs++) {
      try {
        const done = await runOnce();
        if (done) return done.result;
      } catch (error) {
        // The whole function runs again at the new site, however long the switch has taken.
        if (error instanceof SiteChangedError) continue;
        throw error;
      }
      if (performance.now() >= deadline) {
        throw new ConflictError(`the update has not committed in ${runs} runs and ${gateways.timeoutMs} ms`);
      }
      await sleep(backoffMs(runs, 250), signals);
    }
  } catch (error) {
    // Every other error, even the function's own, promises that nothing was written.
    throw mayHaveCommitted ? outcomeUnknown(error) : error;
  }
}
