// A gateway keeps nothing between requests. So a transaction reads a snapshot, buffers its writes,
// and commits them on the condition that all that it has read is unchanged.

import { InvalidRequestError } from "./errors.js";
import type { Call, Gateways } from "./gateways.js";
import { checkCount, checkOptions, type Data, toBytes, toKey } from "./input.js";
import { type Condition, type Entry, encode, foundEntry, type Operation, sendTxn } from "./protocol.js";
import { isEmpty, keyId, type Range, type RangeOptions, splitAfter, toRange, without } from "./range.js";
import { type Scan, type ScanOptions, scanPages, toScan } from "./scan.js";
import { Snapshot } from "./snapshot.js";
import { Writes } from "./writes.js";

/** How long after its deadline a read of the present can return a key. */
const maxOverdueMs = 5000;

/** The reads see one snapshot, together with the writes that the transaction has made before them. */
export interface Transaction {
  get(key: Data): Promise<Buffer | undefined>;
  /** Returns the values of up to 10,000 keys in their order, with one request. */
  getMany(keys: readonly Data[]): Promise<(Buffer | undefined)[]>;
  entry(key: Data): Promise<Entry | undefined>;
  /** The commit depends only on the part of the range that the loop has reached. */
  scan(options?: ScanOptions): AsyncGenerator<Entry>;
  put(key: Data, value: Data, options?: { ttlSeconds?: number | undefined }): void;
  delete(key: Data): void;
  /** Deletes up to 50,000 keys. At least one bound must not be empty. */
  deleteRange(range: RangeOptions): void;
}

/** One run of an update's function. */
export class BufferedTransaction implements Transaction {
  readonly #gateways: Gateways;
  readonly #call: Call;
  readonly #snapshot = new Snapshot();
  readonly #writes = new Writes();
  readonly #keyConditions = new Map<string, Condition>();
  readonly #scannedParts = new Map<Scan, Range>();
  #ended = false;
  #sawOverdue = false;

  constructor(gateways: Gateways, call: Call) {
    this.#gateways = gateways;
    this.#call = call;
  }

  async get(key: Data): Promise<Buffer | undefined> {
    return (await this.entry(key))?.value;
  }

  async getMany(keys: readonly Data[]): Promise<(Buffer | undefined)[]> {
    if (!Array.isArray(keys)) throw new InvalidRequestError("the keys must be an array");
    return (await this.#entries(keys.map(toKey))).map((entry) => entry?.value);
  }

  async entry(key: Data): Promise<Entry | undefined> {
    return (await this.#entries([toKey(key)]))[0];
  }

  scan(options: ScanOptions = {}): AsyncGenerator<Entry> {
    this.#checkOpen();
    const scan = toScan(options);
    const call = { ...this.#call, signals: [...this.#call.signals, options.signal] };

    // The writes may hide stored entries, so the limit applies only to the merged result. They are
    // copied, so that a loop that puts keys does not meet them again.
    const stored = scanPages(this.#gateways, this.#snapshot, { ...scan, limit: Infinity }, call);
    return this.#recordScan(scan, this.#writes.within(scan.range).applyTo(stored, scan));
  }

  put(key: Data, value: Data, options: { ttlSeconds?: number | undefined } = {}): void {
    this.#checkOpen();
    checkOptions(options, "ttlSeconds");
    checkCount(options.ttlSeconds, "ttlSeconds", 1);
    this.#writes.set({ key: toKey(key), value: toBytes(value, "the value"), ttlSeconds: options.ttlSeconds });
  }

  delete(key: Data): void {
    this.#checkOpen();
    this.#writes.set({ key: toKey(key), value: undefined });
  }

  deleteRange(options: RangeOptions): void {
    this.#checkOpen();
    checkOptions(options, "prefix", "start", "end");
    const range = toRange(options);
    if (range.start.length === 0 && range.end.length === 0) {
      throw new InvalidRequestError("deleteRange would delete all keys: give a prefix, a start or an end");
    }
    if (!isEmpty(range)) this.#writes.deleteRange(range);
  }

  /** Rejects all further use. */
  end(): void {
    this.#ended = true;
  }

  operations(): Operation[] {
    return this.#writes.operations();
  }

  /**
   * Reports whether the commit must check the reads even without writes. A read at the snapshot's
   * position returns an overdue key, whereas a condition waits for its deletion.
   */
  get sawOverdue(): boolean {
    return this.#sawOverdue;
  }

  #noteDeadline(entry: Entry | undefined): void {
    if (entry?.deadline && Date.now() - entry.deadline.getTime() > maxOverdueMs) this.#sawOverdue = true;
  }

  /** Returns the conditions that all reads are still true, apart from those of one key. */
  conditions(ignored: Buffer | undefined): Condition[] {
    if (ignored) this.#keyConditions.delete(keyId(ignored));
    const conditions = [...this.#keyConditions.values()];

    const parts = [...this.#scannedParts.values()].flatMap((part) => (ignored ? without(part, ignored) : part));
    for (const { start, end } of parts) {
      // A scan yields nothing before it has read a page, so the snapshot has its position.
      conditions.push({ start: encode(start), end: encode(end), unchanged_since: this.#snapshot.position as string });
    }
    return conditions;
  }

  async #entries(keys: Buffer[]): Promise<(Entry | undefined)[]> {
    this.#checkOpen();
    const entries = keys.map((key) => this.#writes.entry(key));
    const stored = [...keys.entries()].filter(([, key]) => !this.#writes.hides(key));
    if (stored.length === 0) return entries;

    const success = stored.map(([, key]): Operation => ({ op: "get", key: encode(key) }));
    const response = await this.#snapshot.read((at) => sendTxn(this.#gateways, { at, success }, this.#call));
    for (const [resultIndex, [keyIndex, key]] of stored.entries()) {
      const entry = foundEntry(key, response, resultIndex);
      this.#keyConditions.set(keyId(key), { key: encode(key), commit_ts: `${entry ? entry.commitTs : 0}` });
      this.#noteDeadline(entry);
      entries[keyIndex] = entry;
    }
    return entries;
  }

  /** Records each entry before yielding it, because the caller may commit without resuming the scan. */
  async *#recordScan(scan: Scan, entries: AsyncIterable<Entry>): AsyncGenerator<Entry> {
    this.#checkOpen();
    if (scan.limit === 0 || isEmpty(scan.range)) return;

    let count = 0;
    for await (const entry of entries) {
      this.#scannedParts.set(scan, splitAfter(scan.range, entry.key, scan.reverse).passed);
      this.#noteDeadline(entry);
      yield entry;
      this.#checkOpen();
      if (++count === scan.limit) return;
    }
    this.#scannedParts.set(scan, scan.range);
  }

  #checkOpen(): void {
    if (this.#ended) {
      throw new InvalidRequestError("the transaction has ended: use it only inside its function, and await every read");
    }
  }
}
