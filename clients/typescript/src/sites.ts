// Knows which gateway to use, and by which promotion a site of a pair serves.
//
// Every request names a promotion, and any other site rejects it without an effect. A lost site may
// not respond at all. So while a response is late, the client probes all gateways, and gives that
// response up if it finds a later promotion.

import type { IncomingMessage } from "node:http";
import { invalidConfig, SiteChangedError } from "./errors.js";

const probeIntervalMs = 500;

/** Keeps several requests with the promotion that has served the first of them. */
export type Pin = { promotion?: number };

/** Sends a probe to a gateway, and reports whether the gateway has stayed silent. */
type Probe = (gateway: number) => Promise<boolean>;

/** The gateways of one cluster or of a pair. The client uses one gateway until that fails, and then the next. */
export class Sites {
  readonly rehearses = rehearses();
  /** These are called when the highest promotion changes. */
  readonly listeners = new Set<() => void>();
  /** A gateway is silent while its last probe is unanswered. */
  readonly #gateways: { isSilent: boolean; nextProbe: number }[];
  readonly #probe: Probe;
  #current: number;
  #highest: number | undefined;

  constructor(count: number, first: number, probe: Probe) {
    this.#gateways = Array.from({ length: count }, () => ({ isSilent: false, nextProbe: 0 }));
    this.#current = first;
    this.#probe = probe;
  }

  get current(): number {
    return this.#current;
  }

  /** The highest promotion that a gateway has reported. */
  get highest(): number | undefined {
    return this.#highest;
  }

  hasPassed(promotion: number | undefined): boolean {
    return promotion !== undefined && promotion < (this.#highest ?? 0);
  }

  check(pin: Pin | undefined): void {
    if (this.hasPassed(pin?.promotion)) throw new SiteChangedError();
  }

  /** Returns the value of a request's header Flotilla-Promotion. */
  choice(pin: Pin | undefined): string {
    return this.rehearses ? "rehearsal" : `${pin?.promotion ?? this.#highest ?? "any"}`;
  }

  /** Returns the promotion that a response reports, and moves to its gateway if that promotion is new. */
  learn(gateway: number, response: IncomingMessage): number | undefined {
    const text = `${response.headers["flotilla-promotion"]}`;
    if (this.rehearses || !/^\d+$/.test(text)) return undefined;

    const promotion = Number(text);
    if (promotion > (this.#highest ?? -1)) {
      this.#highest = promotion;
      this.#current = gateway;
      for (const listener of this.listeners) listener();
    }
    return promotion;
  }

  /** Moves to the next gateway that is not silent, unless a concurrent call has moved already. */
  leave(gateway: number): void {
    if (this.#current === gateway) {
      const successors = this.#gateways.map((_, index, all) => (gateway + 1 + index) % all.length);
      this.#current = successors.find((next) => !this.#gateways[next]?.isSilent) ?? (successors[0] as number);
    }
    this.#startProbes("silent");
  }

  /** Probes the gateways after patienceMs, and calls giveUp after a switch, until the returned function is called. */
  whileWaiting(promotion: number | undefined, patienceMs: number, giveUp: () => void): () => void {
    const look = () => {
      if (this.hasPassed(promotion)) return giveUp();
      this.#startProbes("all");
      timer = setTimeout(look, probeIntervalMs);
    };
    let timer = setTimeout(look, patienceMs);
    return () => clearTimeout(timer);
  }

  #startProbes(which: "all" | "silent"): void {
    for (const [index, gateway] of this.#gateways.entries()) {
      if (performance.now() < gateway.nextProbe || (which === "silent" && !gateway.isSilent)) continue;
      gateway.isSilent = true;
      gateway.nextProbe = Infinity;
      void this.#probe(index).then((isSilent) => {
        gateway.isSilent = isSilent;
        gateway.nextProbe = performance.now() + probeIntervalMs / 2;
      });
    }
  }
}

function rehearses(): boolean {
  const value = process.env.FLOTILLA_REHEARSAL ?? "";
  // A misspelled value must not send a rehearsal's writes to production.
  if (!["", "0", "1"].includes(value)) throw invalidConfig("FLOTILLA_REHEARSAL must be 1, 0 or unset");
  return value === "1";
}
