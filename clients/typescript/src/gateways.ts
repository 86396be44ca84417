// Failover between gateways, and the rule for repeating a request.

import http from "node:http";
import https from "node:https";
import type { SecureContext } from "node:tls";
import { describe, FlotillaError, NotServingError, outcomeUnknown, UnavailableError } from "./errors.js";
import { exchange, type Failure, readText } from "./exchange.js";
import { type Pin, Sites } from "./sites.js";
import { backoffMs, type Signals, sleep, throwIfAborted } from "./waiting.js";

// The limit applies to each gateway. The timeout closes idle connections long before a gateway or
// a proxy does, because a write on a connection that is just being closed has an unknown outcome.
const poolOptions = { keepAlive: true, maxSockets: 64, timeout: 4_000 };

// A gateway that has just started does not know yet that the cluster allows tokens, so this failure may pass.
const noTokens = "the gateway accepts no tokens: it is starting, or needs flotilla access token enable";

// A standby may lack a credential or a keyspace, so these errors are final only from the site that serves.
const standbyCodes = ["permission_denied", "failed_precondition"];

const connectMs = 2_000; // for a probe, and for the first attempt of a call
const lateMs = 1_000; // after which an attempt makes the client look for another site

export interface Settings {
  urls: string[];
  /** The index of the URL to begin with. */
  first: number;
  token: string | undefined;
  keyspace: string | undefined;
  secureContext: SecureContext | undefined;
  timeoutMs: number;
}

/** How the caller of a request wants to wait. */
export interface Call {
  signals: Signals;
  /** Replaces the client's timeout. */
  timeoutMs?: number;
  /** Makes a write leave a silent gateway early, because the caller can handle an unknown outcome. */
  impatient?: boolean;
  /** Bypasses the pool, so that the request neither waits for other calls nor delays them. */
  ownConnection?: boolean;
  /** Makes the request fail with SiteChangedError instead of going to another site. */
  pin?: Pin;
  /** Runs before each attempt, and throws to prevent it. */
  beforeAttempt?: () => void;
}

export interface Request<T> {
  path: string;
  query?: Record<string, string | Buffer | number | bigint | boolean | undefined>;
  /** The default is POST with a body, and GET without. */
  method?: string;
  body?: string;
  writes: boolean;
  read: (response: http.IncomingMessage) => Promise<T>;
}

/** The last failure of a gateway in a call. A rejection is final if no other gateway can serve the call. */
type Problem = { error: unknown; text: string; rejection: FlotillaError | undefined };

export class Gateways {
  readonly sites: Sites;
  readonly #settings: Settings;
  readonly #plainPool = new http.Agent(poolOptions);
  readonly #tlsPool = new https.Agent(poolOptions);
  readonly #closing = new AbortController();

  constructor(settings: Settings) {
    this.#settings = settings;
    this.sites = new Sites(settings.urls.length, settings.first, (gateway) => this.#probe(gateway));
  }

  get timeoutMs(): number {
    return this.#settings.timeoutMs;
  }

  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  close(): void {
    this.#closing.abort(new FlotillaError("canceled", "the client is closed"));
    this.#plainPool.destroy();
    this.#tlsPool.destroy();
  }

  /** Returns the result of the first attempt that succeeds, and the gateway that has served it. */
  async send<T>(request: Request<T>, call: Call): Promise<{ result: T; gateway: number }> {
    const { urls } = this.#settings;
    const signals = [...call.signals, this.closed];
    const timeoutMs = call.timeoutMs ?? this.timeoutMs;
    const deadline = performance.now() + timeoutMs;
    const problems = new Map<number, Problem>();

    // A frozen gateway looks like a slow request. So the first attempt gets only a part of the
    // time, and each silent attempt doubles that part. A write that was sent cannot be repeated,
    // and normally waits for all of the time.
    let patienceMs = Math.min(3_000, timeoutMs / 4);
    const writeMs = call.impatient ? timeoutMs / 3 : timeoutMs;

    for (let failures = 0; ; failures++) {
      throwIfAborted(signals);
      call.beforeAttempt?.();
      this.sites.check(call.pin);

      const { current: gateway, highest } = this.sites;
      const url = urls[gateway] as string;
      const began = performance.now();
      let promotion: number | undefined;
      const outcome = await exchange({
        url: `${url}${request.path}?${this.#query(request)}`,
        options: this.#options(url, request.method ?? (request.body === undefined ? "GET" : "POST"), call),
        body: request.body,
        read: request.read,
        observe: (response) => {
          promotion = this.sites.learn(gateway, response);
        },
        monitor: (giveUp) => this.sites.whileWaiting(highest, lateMs, giveUp),
        connectMs: failures === 0 ? Math.min(connectMs, patienceMs) : patienceMs,
        respondMs: request.writes ? writeMs : patienceMs,
        deadline,
        signals,
      });
      if ("result" in outcome) {
        if (call.pin) call.pin.promotion ??= promotion ?? highest ?? 0;
        return { result: outcome.result, gateway };
      }

      const { error, kind } = outcome;
      const code = error instanceof FlotillaError ? error.code : "failed";
      const mayBeStandby = standbyCodes.includes(code) && promotion === undefined && !this.sites.rehearses;
      const isFinal = kind === "failed" && error instanceof FlotillaError && !(error instanceof UnavailableError);
      if (isFinal && code !== "outcome_unknown" && !mayBeStandby) throw error;

      // An abort also leaves the gateway. Otherwise callers with short limits would stay on a frozen one.
      // A promoted site only rejects the first request, which still names the earlier promotion.
      if (code !== "not_serving" || highest === this.sites.highest) this.sites.leave(gateway);
      if (request.writes && mayHaveEffect(outcome)) throw outcomeUnknown(error);
      if (kind === "aborted") throw error;
      if (kind === "silent") patienceMs *= 2;

      const rejectsToken = code === "certificate_rejected" && this.#settings.token !== undefined;
      const text = `${url}: ${rejectsToken ? noTokens : describe(error)}`;
      const misconfiguration = kind === "misconfigured" && !rejectsToken ? new FlotillaError(code, text) : undefined;
      problems.set(gateway, { error, text, rejection: isFinal && mayBeStandby ? error : misconfiguration });
      this.#checkRejections([...problems.values()]);

      // A write that began just before the deadline would end with a needless unknown outcome. If a
      // gateway has been slow to reject the write, another attempt may take as long.
      const pauseMs = backoffMs(failures, this.#maxPauseMs);
      const wasRejected = request.writes && outcome.sent && code !== "not_serving";
      const rejectionMs = wasRejected ? performance.now() - began : 0;
      if (performance.now() + pauseMs + rejectionMs > deadline - Math.min(1_000, timeoutMs / 10)) {
        throw gaveUp([...problems.values()], timeoutMs, error);
      }
      await sleep(pauseMs, signals);
    }
  }

  /** A call tries all gateways within a second, and so soon finds a promoted site. */
  get #maxPauseMs(): number {
    return 1_000 / (this.#settings.urls.length + 1);
  }

  /** Throws a gateway's rejection, unless another gateway may still serve the request. */
  #checkRejections(problems: Problem[]): void {
    if (problems.length < this.#settings.urls.length) return;
    const rejections = problems.flatMap(({ rejection }) => rejection ?? []);

    // Waiting does not repair a configuration, but a gateway that is down may come back with a good one.
    if (rejections.length === problems.length) throw rejections.at(-1);

    // If no gateway shows a sign of promotions, the cluster runs 0.6.0, and its errors are final.
    if (this.sites.highest !== undefined || problems.some(({ error }) => error instanceof NotServingError)) return;
    const rejection = rejections.find(({ code }) => standbyCodes.includes(code));
    if (rejection) throw rejection;
  }

  async #probe(gateway: number): Promise<boolean> {
    if (this.closed.aborted) return false;
    const url = this.#settings.urls[gateway] as string;
    const signals = [this.closed];
    const outcome = await exchange({
      url: `${url}/serving`,
      options: this.#options(url, "GET", { signals }),
      body: undefined,
      read: readText,
      observe: (response) => this.sites.learn(gateway, response),
      connectMs,
      respondMs: connectMs,
      deadline: Infinity,
      signals,
    });
    return "kind" in outcome && outcome.kind === "silent";
  }

  #query(request: Request<unknown>): string {
    const parameters = { txn: true, keyspace: this.#settings.keyspace, ...request.query };
    return Object.entries(parameters)
      .filter(([, value]) => value !== undefined)
      .map(([name, value]) => `${name}=${percentEncode(Buffer.isBuffer(value) ? value : Buffer.from(`${value}`))}`)
      .join("&");
  }

  #options(url: string, method: string, call: Call): https.RequestOptions {
    const { token, secureContext } = this.#settings;
    const pool = url.startsWith("https:") ? this.#tlsPool : this.#plainPool;
    return {
      method,
      headers: {
        "Flotilla-Promotion": this.sites.choice(call.pin),
        ...(token && { Authorization: `Bearer ${token}` }),
      },
      agent: call.ownConnection ? false : pool,
      rejectUnauthorized: true,
      ...(secureContext && { secureContext }),
    };
  }
}

function gaveUp(problems: Problem[], timeoutMs: number, cause: unknown): UnavailableError {
  const message = `has served the call in ${timeoutMs} ms; ${problems.map(({ text }) => text).join("; ")}`;
  const codes = problems.map(({ error }) => error instanceof FlotillaError && error.code);

  // An unavailable gateway may be of the site that serves.
  return codes.includes("not_serving") && !codes.includes("unavailable")
    ? new NotServingError(`no site ${message}`, { cause })
    : new UnavailableError(`no gateway ${message}`, { cause });
}

function mayHaveEffect({ error, sent, kind }: Failure): boolean {
  // The reason of an abort says nothing about the request, even if the reason is a FlotillaError.
  const isReported = kind !== "aborted" && error instanceof FlotillaError;
  return isReported ? error.code === "outcome_unknown" : sent;
}

/** URLSearchParams would damage bytes that are not UTF-8. */
function percentEncode(bytes: Buffer): string {
  return bytes.toString("latin1").replace(/[^\w./:-]/g, (byte) => `%${Buffer.from(byte, "latin1").toString("hex")}`);
}
