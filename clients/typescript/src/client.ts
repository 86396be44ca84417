import type { IncomingMessage } from "node:http";
import { acquire, type LockOptions } from "./acquire.js";
import { ConditionFailedError } from "./errors.js";
import { notFromGateway, readJson, readText } from "./exchange.js";
import type { Gateways } from "./gateways.js";
import { checkCount, checkOptions, type Data, toBytes, toInteger, toKey } from "./input.js";
import type { Lock } from "./lock.js";
import { commitTsOf, type Entry, encode, foundEntry, type Operation, sendTxn } from "./protocol.js";
import { type ScanOptions, scanPages, toScan } from "./scan.js";
import { Snapshot } from "./snapshot.js";
import { type UpdateFunction, type UpdateOptions, update } from "./update.js";
import { type WatchEvent, type WatchOptions, watch } from "./watch.js";

export interface CallOptions {
  /** Rejects the call with the signal's reason, or with OutcomeUnknownError if a write was sent. */
  signal?: AbortSignal | undefined;
}

export interface DeleteOptions extends CallOptions {
  /** Writes only if the key's value was committed at this time. 0n requires that the key is absent. */
  ifCommitTs?: bigint | undefined;
}

export interface IncrementOptions extends CallOptions {
  /** Lets the key expire. An increment applies it only to a key that it creates. */
  ttlSeconds?: number | undefined;
}

export interface PutOptions extends DeleteOptions, IncrementOptions {}

/** A client of one cluster or keyspace. Create one with connect or connectDir, and share it. */
export class Client {
  readonly #gateways: Gateways;

  constructor(gateways: Gateways) {
    this.#gateways = gateways;
  }

  /** Returns the key's value, or undefined if the key is absent. */
  async get(key: Data, options: CallOptions = {}): Promise<Buffer | undefined> {
    return (await this.entry(key, options))?.value;
  }

  /** Returns the key's value with its commit timestamp and deadline. */
  async entry(key: Data, options: CallOptions = {}): Promise<Entry | undefined> {
    checkOptions(options, "signal");
    const bytes = toKey(key);
    const get: Operation = { op: "get", key: encode(bytes) };
    return foundEntry(bytes, await sendTxn(this.#gateways, { success: [get] }, { signals: [options.signal] }));
  }

  /** Writes a key, and returns the commit timestamp. */
  async put(key: Data, value: Data, options: PutOptions = {}): Promise<bigint> {
    checkOptions(options, "ttlSeconds", "ifCommitTs", "signal");
    checkCount(options.ttlSeconds, "ttlSeconds", 1);
    const pair = { key: encode(toKey(key)), value: encode(toBytes(value, "the value")) };
    return this.#write({ op: "put", ...pair, ttl_seconds: options.ttlSeconds }, options);
  }

  /** Deletes a key, which need not exist, and returns the commit timestamp. */
  async delete(key: Data, options: DeleteOptions = {}): Promise<bigint> {
    checkOptions(options, "ifCommitTs", "signal");
    return this.#write({ op: "delete", key: encode(toKey(key)) }, options);
  }

  /**
   * Deletes any number of keys that have a prefix, and returns that number. This is not atomic, and a
   * key that is created meanwhile may remain. After OutcomeUnknownError, call it again.
   */
  async deletePrefix(prefix: Data, options: CallOptions = {}): Promise<number> {
    checkOptions(options, "signal");
    const read = (response: IncomingMessage) => readJson<{ deleted: number }>(response, "deleted");
    const request = { method: "DELETE", path: "/v1/kv", query: { prefix: toKey(prefix) }, writes: true, read };
    return (await this.#gateways.send(request, { signals: [options.signal] })).result.deleted;
  }

  /** Adds to a signed 64-bit integer in decimal text, and returns the sum. A missing key counts as 0. */
  async increment(key: Data, delta: number | bigint = 1, options: IncrementOptions = {}): Promise<bigint> {
    checkOptions(options, "ttlSeconds", "signal");
    checkCount(options.ttlSeconds, "ttlSeconds", 1);
    const query = {
      key: toKey(key),
      delta: toInteger(delta, "delta", -(2n ** 63n), 2n ** 63n - 1n),
      ttl_seconds: options.ttlSeconds,
    };
    const request = { path: "/v1/increment", query, body: "", writes: true, read: readInteger };
    return (await this.#gateways.send(request, { signals: [options.signal] })).result;
  }

  /** Yields the entries of a range in key order, all from one snapshot. A switch of sites ends the scan. */
  scan(options: ScanOptions = {}): AsyncGenerator<Entry> {
    return scanPages(this.#gateways, new Snapshot(), toScan(options), { signals: [options.signal], pin: {} });
  }

  /**
   * Runs a function in a serializable transaction, and returns its result. If the function throws,
   * nothing is written. After a conflict it runs again, so it must have no other effects.
   */
  update<T>(fn: UpdateFunction<T>, options: UpdateOptions = {}): Promise<T> {
    return update(this.#gateways, fn, options);
  }

  /** Yields each change once, and resumes on another gateway after a failure. It begins with the loop. */
  watch(options: WatchOptions = {}): AsyncGenerator<WatchEvent> {
    return watch(this.#gateways, options);
  }

  /** Waits until it holds the lock. The caller must release the lock. */
  lock(name: Data, options: LockOptions = {}): Promise<Lock> {
    return acquire(this.#gateways, name, options);
  }

  /** Cancels the calls in progress, ends the watches, and lets the locks expire. */
  close(): void {
    this.#gateways.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #write(write: Extract<Operation, { key: unknown }>, { ifCommitTs, signal }: DeleteOptions): Promise<bigint> {
    const conditions = [];
    if (ifCommitTs !== undefined) {
      conditions.push({ key: write.key, commit_ts: `${toInteger(ifCommitTs, "ifCommitTs", 0n, 2n ** 64n - 1n)}` });
    }

    const response = await sendTxn(this.#gateways, { conditions, success: [write] }, { signals: [signal] });
    if (!response.succeeded) throw new ConditionFailedError("the key does not match ifCommitTs: read it again");
    return commitTsOf(response);
  }
}

async function readInteger(response: IncomingMessage): Promise<bigint> {
  const text = await readText(response);
  if (!/^-?\d+$/.test(text)) throw notFromGateway();
  return BigInt(text);
}
