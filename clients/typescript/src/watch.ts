import type { IncomingMessage } from "node:http";
import { FlotillaError, gatewayError, InvalidRequestError, SiteChangedError, UnavailableError } from "./errors.js";
import { type Monitor, maxMessageBytes, notFromGateway, parseJson } from "./exchange.js";
import type { Gateways } from "./gateways.js";
import { checkOptions, type Data, toKey } from "./input.js";
import { commitTsOf, decode, type Entry, type JsonData, type JsonValue, toEntry } from "./protocol.js";
import { type RangeOptions, toRange } from "./range.js";
import type { Pin } from "./sites.js";
import { backoffMs, onAbort, type Signals, sleep, throwIfAborted } from "./waiting.js";
import { WatchProgress } from "./watch-progress.js";

const maxSilenceMs = 35_000; // a gateway sends a comment every 25 seconds
const lateMs = 3_000; // marks arrive every second or two, so a longer silence may mean that the site is lost

export interface WatchOptions extends RangeOptions {
  /** Selects one key, instead of a range. */
  key?: Data | undefined;
  /** The position of a resolved event, after which the changes begin. The default is now. */
  since?: string | undefined;
  /** Begins with a reset and the keys that exist. */
  contents?: boolean | undefined;
  signal?: AbortSignal | undefined;
}

export type WatchEvent =
  /** The key has this value. With contents, the event belongs to a reset, and is not a change. */
  | (Entry & { type: "put"; contents: boolean })
  | { type: "delete"; key: Buffer; commitTs: bigint }
  /** Forget the keys in [start, end), whose contents follow. An empty end is no bound. */
  | { type: "reset"; start: Buffer; end: Buffer }
  /** All changes up to the position have arrived. */
  | { type: "resolved"; position: string };

type JsonEvent = JsonValue & { event: string; contents?: boolean } & Record<"key" | "start" | "end", JsonData> &
  Record<"position" | "code" | "error", string>;

export async function* watch(gateways: Gateways, options: WatchOptions): AsyncGenerator<WatchEvent> {
  checkOptions(options, "prefix", "start", "end", "key", "since", "contents", "signal");
  const keys = selectKeys(options);
  const signals = [options.signal, gateways.closed];
  const { sites } = gateways;
  let pin: Pin = {};
  let progress = new WatchProgress(options.since, Boolean(options.contents));
  let hasBegun = false;

  for (let failures = 0; ; failures++) {
    let gateway: number | undefined;
    try {
      if (hasBegun) await sleep(backoffMs(failures, 1_000), signals);
      const query = { ...keys, ...progress.resumeQuery() };
      const opened = await gateways.send(
        { path: "/v1/watch", query, writes: false, read: acceptStream },
        { signals, pin, ownConnection: true },
      );
      gateway = opened.gateway;
      hasBegun = true;

      const monitor = (giveUp: () => void) => sites.whileWaiting(pin.promotion, lateMs, giveUp);
      for await (const line of lines(opened.result, signals, monitor)) {
        throwIfAborted(signals);
        sites.check(pin); // an old site that is cut off may still send events
        const event = line.startsWith("data:") ? toEvent(parseJson(line.slice("data:".length), "event")) : undefined;
        if (event?.type === "resolved") failures = 0;
        if (event && progress.accept(event)) yield event;
      }
    } catch (error) {
      options.signal?.throwIfAborted();
      if (gateways.closed.aborted) return;

      // A promoted site rejects a position of the other site. Any other cause recurs without the position.
      const hasCallersPosition = !hasBegun && progress.resumeQuery().since !== undefined;
      const isRejected = error instanceof FlotillaError && error.code === "failed_precondition";
      if (error instanceof SiteChangedError || (hasCallersPosition && isRejected && sites.highest)) {
        // The new site has its own history, so only its contents can follow.
        pin = {};
        progress = new WatchProgress(undefined, true);
        failures = 0;
        continue;
      }

      // A watch that has begun waits through any outage. Before that, the address may be wrong.
      const isFinal = error instanceof FlotillaError && !(error instanceof UnavailableError);
      if (isFinal || !hasBegun) throw error;
    }
    if (gateway !== undefined) sites.leave(gateway);
  }
}

function selectKeys({ key, prefix, start, end }: WatchOptions): Record<string, Buffer> {
  if (key === undefined) return toRange({ prefix, start, end });
  if ((prefix ?? start ?? end) !== undefined) {
    throw new InvalidRequestError("key selects one key: leave out prefix, start and end");
  }
  return { key: toKey(key) };
}

async function acceptStream(response: IncomingMessage): Promise<IncomingMessage> {
  if (response.headers["content-type"]?.startsWith("text/event-stream")) return response;
  throw notFromGateway();
}

/** Yields the complete lines of a response, and closes its connection at the end. */
async function* lines(response: IncomingMessage, signals: Signals, monitor: Monitor): AsyncGenerator<string> {
  const close = () => response.destroy();
  const stopListening = onAbort(signals, close);
  const beginSilence = () => {
    const timer = setTimeout(close, maxSilenceMs);
    const stopMonitoring = monitor(close);
    return () => {
      clearTimeout(timer);
      stopMonitoring();
    };
  };

  let endSilence = beginSilence();
  try {
    throwIfAborted(signals);
    let unfinished = "";
    for await (const chunk of response.setEncoding("utf8")) {
      endSilence(); // the time that the caller takes is not the gateway's silence
      const parts: string[] = chunk.split("\n");
      parts[0] = unfinished + parts[0];
      unfinished = parts.pop() ?? "";
      if (unfinished.length > maxMessageBytes) throw new FlotillaError("failed", "an event is too large");
      yield* parts;
      endSilence = beginSilence();
    }
  } finally {
    endSilence();
    stopListening();
    close();
  }
}

function toEvent(json: JsonEvent): WatchEvent | undefined {
  switch (json.event) {
    case "put":
      return Object.assign(toEntry(decode(json.key), json), { type: "put" as const, contents: Boolean(json.contents) });
    case "delete":
      return { type: "delete", key: decode(json.key), commitTs: commitTsOf(json) };
    case "reset":
      return { type: "reset", start: decode(json.start), end: decode(json.end) };
    case "resolved":
      return { type: "resolved", position: json.position };
    case "error":
      throw gatewayError(json.code, json.error);
    default:
      return undefined; // a later release may add events
  }
}
