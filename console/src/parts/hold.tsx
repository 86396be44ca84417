// A list that changes too often to be read can be paused.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { type Answer, usePoll } from "../api/poll";

/** Is like usePoll, and also returns the button that stops and resumes the poll. */
export function useHoldablePoll<T>(path: string, every: number): { answer: Answer<T>; button: VNode } {
  const [held, setHeld] = useState<T>();
  const live = usePoll<T>(held ? undefined : path, every);
  const button = (
    <button type="button" onClick={() => setHeld(held ? undefined : live.data)}>
      {held ? "Resume updates" : "Pause updates"}
    </button>
  );
  return { answer: held ? { data: held } : live, button };
}
