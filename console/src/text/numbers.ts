// Numbers, sizes and times as people read them.

// Intl is not used, because its first call would delay the start of the page.
const threeDigits = (n: number): string => (n >= 100 ? integer(n) : String(Number(n.toPrecision(3))));

/** What stands in the place of a figure that is not known. */
export const unknown = "–";

export const integer = (n: number): string => String(Math.round(n)).replace(/\B(?=(\d{3})+$)/g, ",");

export const count = (n: number, noun: string): string => `${integer(n)} ${noun}${n === 1 ? "" : "s"}`;

/** Returns a subject and its verb, as in "1 store is" and "2 stores are". */
export const counted = (n: number, noun: string, singular: string, plural: string): string =>
  `${count(n, noun)} ${n === 1 ? singular : plural}`;

/** Says how many of some servers are up. */
export function howManyUp(up: number, total: number, noun: string): string {
  if (total === 1) return `The only ${noun} is ${up ? "up" : "down"}`;
  if (up === total || up === 0)
    return `${total === 2 ? "Both" : `All ${integer(total)}`} ${noun}s are ${up ? "up" : "down"}`;
  return `${integer(up)} of ${count(total, noun)} ${up === 1 ? "is" : "are"} up`;
}

export function rate(n: number): string {
  if (n >= 999_500) return `${threeDigits(n / 1e6)}M`;
  if (n >= 10_000) return `${threeDigits(n / 1e3)}K`;
  if (n > 0 && n < 0.01) return "<0.01";
  return n >= 10 ? integer(n) : String(Number(n.toPrecision(2)));
}

export function bytes(n: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = 0;
  for (; n >= 1023.5 && unit < units.length - 1; unit++) n /= 1024;
  return `${unit ? threeDigits(n) : integer(n)} ${units[unit]}`;
}

/** Formats the duration of a request. */
export function latency(seconds: number): string {
  if (seconds === 0) return "0";
  if (seconds < 0.0009995) return `${integer(seconds * 1e6)} µs`;
  return seconds < 0.9995 ? `${threeDigits(seconds * 1e3)} ms` : `${threeDigits(seconds)} s`;
}

/** Formats an age or a time that is left. */
export function duration(seconds: number): string {
  const s = Math.max(0, Math.round(seconds));
  if (s < 100) return `${s} s`;
  if (s < 100 * 60) return `${Math.round(s / 60)} min`;
  return s < 48 * 3600 ? `${Math.round(s / 3600)} h` : `${Math.round(s / 86400)} days`;
}

export const secondsOf = (time: string): number => Date.parse(time) / 1000;

const two = (n: number): string => String(n).padStart(2, "0");

/** Returns the local time of day for Unix seconds. */
export function clock(seconds: number): string {
  const t = new Date(seconds * 1000);
  return `${two(t.getHours())}:${two(t.getMinutes())}:${two(t.getSeconds())}`;
}

/** Is like clock, and adds the date unless it is today's. */
export function moment(time: string): string {
  const t = new Date(time);
  const today = t.toDateString() === new Date().toDateString();
  return `${today ? "" : `${t.getFullYear()}-${two(t.getMonth() + 1)}-${two(t.getDate())} `}${clock(secondsOf(time))}`;
}
