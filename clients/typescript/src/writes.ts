import { InvalidRequestError } from "./errors.js";
import { type Entry, encode, type Operation } from "./protocol.js";
import { contains, keyId, type Range } from "./range.js";
import type { Scan } from "./scan.js";

const maxOperations = 10_000; // a gateway accepts no more in a request

/** A put, or a deletion if the value is undefined. */
type Write = { key: Buffer; value: Buffer | undefined; ttlSeconds?: number | undefined };

/**
 * The buffered writes of a transaction. Deleting a range drops the earlier writes inside it, so
 * the remaining writes of keys always take effect after the deleted ranges.
 */
export class Writes {
  readonly #keys = new Map<string, Write>();
  readonly #deletedRanges: Range[] = [];

  set(write: Write): void {
    if (!this.#keys.has(keyId(write.key))) this.#checkCapacity();
    this.#keys.set(keyId(write.key), write);
  }

  deleteRange(range: Range): void {
    this.#checkCapacity();
    for (const [id, { key }] of this.#keys) {
      if (contains(range, key)) this.#keys.delete(id);
    }
    this.#deletedRanges.push(range);
  }

  /** Reports whether the writes replace or delete the key's value in the snapshot. */
  hides(key: Buffer): boolean {
    return this.#keys.has(keyId(key)) || this.#deletedRanges.some((range) => contains(range, key));
  }

  entry(key: Buffer): Entry | undefined {
    const value = this.#keys.get(keyId(key))?.value;
    return value && { key: Buffer.from(key), value: Buffer.from(value), commitTs: 0n };
  }

  /** Returns a copy of the writes that concern a range. */
  within(range: Range): Writes {
    const copy = new Writes();
    copy.#deletedRanges.push(...this.#deletedRanges);
    for (const [id, write] of this.#keys) {
      if (contains(range, write.key)) copy.#keys.set(id, write);
    }
    return copy;
  }

  /** Yields the entries of a scan as they are after the writes, which must all lie within its range. */
  async *applyTo(stored: AsyncIterable<Entry>, scan: Scan): AsyncGenerator<Entry> {
    const order = (a: Entry, b: Entry) => (scan.reverse ? b.key.compare(a.key) : a.key.compare(b.key));
    const puts = [...this.#keys.values()].flatMap(({ key }) => this.entry(key) ?? []).sort(order);

    let next = 0;
    for await (const entry of stored) {
      for (let put = puts[next]; put && order(put, entry) <= 0; put = puts[++next]) yield put;
      if (!this.hides(entry.key)) yield entry;
    }
    yield* puts.slice(next);
  }

  operations(): Operation[] {
    const operations: Operation[] = [];
    for (const { start, end } of this.#deletedRanges) {
      operations.push({ op: "delete_range", start: encode(start), end: encode(end) });
    }
    for (const { key, value, ttlSeconds } of this.#keys.values()) {
      if (value) operations.push({ op: "put", key: encode(key), value: encode(value), ttl_seconds: ttlSeconds });
      else operations.push({ op: "delete", key: encode(key) });
    }
    return operations;
  }

  #checkCapacity(): void {
    if (this.#keys.size + this.#deletedRanges.length >= maxOperations) {
      throw new InvalidRequestError(`a transaction can have ${maxOperations} writes: divide it`);
    }
  }
}
