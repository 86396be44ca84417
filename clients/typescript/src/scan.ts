import { readJson } from "./exchange.js";
import type { Call, Gateways } from "./gateways.js";
import { checkCount, checkOptions } from "./input.js";
import { decode, type Entry, type JsonData, type JsonValue, toEntry } from "./protocol.js";
import { isEmpty, type Range, type RangeOptions, splitAfter, toRange } from "./range.js";
import type { Snapshot } from "./snapshot.js";
import { throwIfAborted } from "./waiting.js";

// Pages grow, so that a loop that ends early reads little, and a long loop needs few requests.
const firstPageSize = 100;
const maxPageSize = 5_000;

export interface ScanOptions extends RangeOptions {
  /** The most entries to return. The default is all of them. */
  limit?: number | undefined;
  /** Begins with the highest key. */
  reverse?: boolean | undefined;
  signal?: AbortSignal | undefined;
}

export type Scan = { range: Range; limit: number; reverse: boolean };
type Page = { pairs: (JsonValue & { key: JsonData })[]; position: string; next_page_token?: string };

export function toScan(options: ScanOptions): Scan {
  checkOptions(options, "prefix", "start", "end", "limit", "reverse", "signal");
  checkCount(options.limit, "limit", 0);
  return { range: toRange(options), limit: options.limit ?? Infinity, reverse: Boolean(options.reverse) };
}

/** Yields the entries of a snapshot, and reads a page only when the caller needs it. */
export async function* scanPages(
  gateways: Gateways,
  snapshot: Snapshot,
  scan: Scan,
  call: Call,
): AsyncGenerator<Entry> {
  let { range, limit } = scan;
  for (let size = firstPageSize; limit > 0 && !isEmpty(range); size = Math.min(4 * size, maxPageSize)) {
    const page = await snapshot.read(async (at) => {
      const query = { ...range, reverse: scan.reverse, limit: Math.min(size, limit), at };
      const { result } = await gateways.send(
        { path: "/v1/scan", query, writes: false, read: (response) => readJson<Page>(response, "pairs") },
        call,
      );
      return result;
    });

    for (const pair of page.pairs) {
      throwIfAborted(call.signals);
      yield toEntry(decode(pair.key), pair);
    }

    const last = page.pairs.at(-1);
    if (!last || !page.next_page_token) return;
    range = splitAfter(range, decode(last.key), scan.reverse).rest;
    limit -= page.pairs.length;
  }
}
