// Times by the scheduler's clock, with the exact moment under the pointer.

import type { Time } from "../api/types";
import { useNow } from "../cluster";
import { duration, moment, secondsOf } from "../text/numbers";

/** Shows a time that has passed. */
export function Ago({ time }: { time: Time }) {
  const age = useNow() - secondsOf(time);
  return (
    <time dateTime={time} title={moment(time)}>
      {age < 1 ? "just now" : `${duration(age)} ago`}
    </time>
  );
}

/** Shows a time that may have passed or may still come. */
export function FromNow({ time }: { time: Time }) {
  const left = secondsOf(time) - useNow();
  return (
    <time dateTime={time} title={moment(time)}>
      {left > 0 ? `in ${duration(left)}` : `${duration(-left)} ago`}
    </time>
  );
}
