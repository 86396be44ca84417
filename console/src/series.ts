// The points of the charts, from the scheduler's history and from the page's own samples.

import type { History, Load } from "./api/types";

export interface Sample {
  time: number;
  load: Load | null;
}

export type Point = [time: number, value: number | null];

/** How many seconds of samples the page keeps. Longer charts show only the history. */
export const sampledSeconds = 300;

/** The longest time between two samples that a line may bridge. */
const longestStep = 4;

export function addSample(samples: Sample[], sample: Sample): Sample[] {
  return [...samples.filter((s) => s.time > sample.time - sampledSeconds && s.time < sample.time), sample];
}

/** Returns one figure since a time. Samples replace the steps of the history that they fall into. */
export function series(figure: keyof Load, since: number, history: History | undefined, samples: Sample[]): Point[] {
  const timed = samples.map((s) => ({ time: s.time, value: s.load?.[figure] ?? null, reach: longestStep }));
  if (history) {
    const { start, step } = history;
    const sampled = new Set(samples.map((s) => Math.floor((s.time - start) / step)));
    history[figure].forEach((value, i) => {
      if (!sampled.has(i)) timed.push({ time: start + (i + 0.5) * step, value, reach: 1.5 * step });
    });
  }
  const kept = timed.filter((p) => p.time >= since - p.reach).sort((a, b) => a.time - b.time);
  return kept.flatMap((p, i): Point[] => {
    const last = kept[i - 1];
    const gap = last && p.time - last.time > Math.max(p.reach, last.reach);
    return [...(gap ? [[(last.time + p.time) / 2, null] satisfies Point] : []), [p.time, p.value]];
  });
}
