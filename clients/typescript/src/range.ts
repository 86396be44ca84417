import { InvalidRequestError } from "./errors.js";
import { type Data, toBytes } from "./input.js";

/** Selects the keys that meet all of the given bounds. */
export interface RangeOptions {
  prefix?: Data | undefined;
  /** The lower bound, which is included. */
  start?: Data | undefined;
  /** The upper bound, which is not included. An empty end is no bound. */
  end?: Data | undefined;
}

/** The keys in [start, end). An empty end is no bound. */
export type Range = { start: Buffer; end: Buffer };

export function toRange(options: RangeOptions): Range {
  const { prefix = "", start = "", end = "" } = options;
  const range = { start: toBytes(start, "start"), end: toBytes(end, "end") };
  if (range.end.length > 0 && range.start.compare(range.end) > 0) {
    throw new InvalidRequestError("start is after end: start is the lower bound, also in a reverse scan");
  }

  const first = toBytes(prefix, "prefix");
  const limit = prefixEnd(first);
  if (first.compare(range.start) > 0) range.start = first;
  if (limit.length > 0 && isBeforeEnd(range, limit)) range.end = limit;
  return range;
}

/** Returns the first key after all keys with the prefix, or no bytes if there is no such key. */
function prefixEnd(prefix: Buffer): Buffer {
  const last = prefix.findLastIndex((byte) => byte !== 0xff);
  if (last < 0) return Buffer.alloc(0);
  return Buffer.concat([prefix.subarray(0, last), Buffer.of(prefix.readUInt8(last) + 1)]);
}

function isBeforeEnd(range: Range, key: Buffer): boolean {
  return range.end.length === 0 || key.compare(range.end) < 0;
}

export function isEmpty(range: Range): boolean {
  return !isBeforeEnd(range, range.start);
}

export function contains(range: Range, key: Buffer): boolean {
  return key.compare(range.start) >= 0 && isBeforeEnd(range, key);
}

/** Divides a scan's range into the part up to and including a key, and the part still to come. */
export function splitAfter(range: Range, key: Buffer, reverse: boolean): { passed: Range; rest: Range } {
  const cut = reverse ? Buffer.from(key) : Buffer.concat([key, Buffer.of(0)]);
  const lower = { start: range.start, end: cut };
  const upper = { start: cut, end: range.end };
  return reverse ? { passed: upper, rest: lower } : { passed: lower, rest: upper };
}

/** Returns the parts of a range that remain without one key. */
export function without(range: Range, key: Buffer): Range[] {
  if (!contains(range, key)) return [range];
  return [{ start: range.start, end: key }, splitAfter(range, key, false).rest].filter((part) => !isEmpty(part));
}

/** Returns a string that identifies a key in a Map, which would compare buffers by identity. */
export function keyId(key: Buffer): string {
  return key.toString("latin1");
}
