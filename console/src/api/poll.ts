// Hooks that keep an answer of the scheduler current.

import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { asFailure, call, type Failure } from "./client";

export interface Answer<T> {
  /** The last answer. It stays when a later request fails. */
  data?: T;
  /** When that answer came, in milliseconds. */
  at?: number;
  failure?: Failure;
}

const patience = 5000;
const retryAfter = 2000;
const retryForbiddenAfter = 30_000;
const refreshes = new EventTarget();

/** Makes every poll ask again at once. */
export function refresh(): void {
  refreshes.dispatchEvent(new Event("refresh"));
}

document.addEventListener("visibilitychange", refresh);

/** Asks for a path at an interval in milliseconds, while the page is visible. */
export function usePoll<T>(path: string | undefined, every: number): Answer<T> {
  const [answer, setAnswer] = useState<Answer<T> & { path?: string }>({});
  // The first request does not wait until the page is drawn.
  useLayoutEffect(() => {
    if (!path) return;
    let timer: ReturnType<typeof setTimeout> | undefined;
    let running: AbortController | undefined;
    const stop = () => {
      clearTimeout(timer);
      running?.abort();
    };
    const ask = async () => {
      stop();
      if (document.hidden) return;
      running = new AbortController();
      const { signal } = running;
      const began = performance.now();
      let pause = every;
      try {
        const data = await call<T>({ path }, AbortSignal.any([signal, AbortSignal.timeout(patience)]));
        if (!signal.aborted) setAnswer({ path, data, at: Date.now() });
      } catch (error) {
        const failure = asFailure(error);
        if (!signal.aborted) setAnswer((last) => ({ ...(last.path === path && last), path, failure }));
        pause = failure.forbidden ? retryForbiddenAfter : Math.min(every, retryAfter);
      }
      if (!signal.aborted) timer = setTimeout(ask, Math.max(pause - (performance.now() - began), pause / 4));
    };
    void ask();
    refreshes.addEventListener("refresh", ask);
    return () => {
      stop();
      refreshes.removeEventListener("refresh", ask);
    };
  }, [path, every]);
  return answer.path === path ? answer : {};
}

/**
 * Asks for a path once, and again when version changes or no scheduler has answered. It waits for as
 * long as the answer takes.
 */
export function useOnce<T>(path: string, version: string | number = 0): Answer<T> {
  const wanted = `${path} ${version}`;
  const [answer, setAnswer] = useState<Answer<T> & { wanted?: string }>({});
  useEffect(() => {
    const running = new AbortController();
    const { signal } = running;
    const ask = async () => {
      try {
        const data = await call<T>({ path }, signal); // fails at once after the abort
        if (!signal.aborted) setAnswer({ wanted, data, at: Date.now() });
      } catch (error) {
        if (signal.aborted) return;
        const failure = asFailure(error);
        setAnswer({ wanted, failure });
        if (failure.unanswered) setTimeout(ask, retryAfter);
      }
    };
    void ask();
    return () => running.abort();
  }, [path, wanted]);
  return answer.wanted === wanted ? answer : {};
}
