import { setMaxListeners } from "node:events";

/** The signals that can end a call, such as the caller's and that of the client's close. */
export type Signals = readonly (AbortSignal | undefined)[];

export function throwIfAborted(signals: Signals): void {
  for (const signal of signals) signal?.throwIfAborted();
}

/**
 * Calls the listener when a signal aborts, until the returned function is called. AbortSignal.any
 * cannot be undone, and would leave an entry for every request in a long-lived signal.
 */
export function onAbort(signals: Signals, listener: (reason: unknown) => void): () => void {
  const notify = (event: Event) => listener((event.target as AbortSignal).reason);
  for (const signal of signals) {
    if (!signal) continue;
    setMaxListeners(0, signal); // many concurrent calls with the same signal are not a leak
    signal.addEventListener("abort", notify);
  }
  return () => {
    for (const signal of signals) signal?.removeEventListener("abort", notify);
  };
}

/** Waits for the promise, or rejects with the reason of the signal that aborts first. */
export async function waitFor(promise: Promise<unknown>, signals: Signals): Promise<void> {
  throwIfAborted(signals);
  let stopListening = () => {};
  const aborted = new Promise((_, reject) => {
    stopListening = onAbort(signals, reject);
  });
  await Promise.race([promise, aborted]).finally(stopListening);
}

export async function sleep(ms: number, signals: Signals): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const elapsed = new Promise((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  await waitFor(elapsed, signals).finally(() => clearTimeout(timer));
}

/** Returns a growing pause. It is random, so that clients that have failed together retry apart. */
export function backoffMs(failures: number, maxMs: number): number {
  return Math.min(maxMs, 5 * 2 ** failures) * (0.25 + 0.75 * Math.random());
}
