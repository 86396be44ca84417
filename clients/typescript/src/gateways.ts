// Failover between gateways, and the rule for repeating a request.

import http from "node:http";
import https from "node:https";
import type { SecureContext } from "node:tls";
import { describe, FlotillaError, outcomeUnknown, UnavailableError } from "./errors.js";
import { exchange, type Failure } from "./exchange.js";
import { backoffMs, type Signals, sleep, throwIfAborted } from "./waiting.js";

// The limit applies to each gateway. The timeout closes idle connections long before a gateway or
// a proxy does, because a write on a connection that is just being closed has an unknown outcome.
const poolOptions = { keepAlive: true, maxSockets: 64, timeout: 4_000 };

// A gateway that has just started does not know yet that the cluster allows tokens, so this failure may pass.
const noTokens = "the gateway accepts no tokens: it is starting, or needs flotilla access token enable";

export interface Settings {
  urls: string[];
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

export class Gateways {
  readonly #settings: Settings;
  readonly #plainPool = new http.Agent(poolOptions);
  readonly #tlsPool = new https.Agent(poolOptions);
  readonly #closing = new AbortController();
  #current: number;

  constructor(settings: Settings) {
    this.#settings = settings;
    this.#current = Math.floor(Math.random() * settings.urls.length);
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

  /** Moves on from a gateway, unless a concurrent call has done so. */
  leave(gateway: number): void {
    if (this.#current === gateway) this.#current = (gateway + 1) % this.#settings.urls.length;
  }

  /** Returns the result of the first attempt that succeeds, and the gateway that has served it. */
  async send<T>(request: Request<T>, call: Call): Promise<{ result: T; gateway: number }> {
    const { urls } = this.#settings;
    const signals = [...call.signals, this.closed];
    const timeoutMs = call.timeoutMs ?? this.timeoutMs;
    const deadline = performance.now() + timeoutMs;
    const misconfigured = new Map<number, string>();

    // A frozen gateway looks like a slow request. So the first attempt gets only a part of the
    // time, and each silent attempt doubles that part. A write that was sent cannot be repeated,
    // and normally waits for all of the time.
    let patienceMs = Math.min(3_000, timeoutMs / 4);
    const writeMs = call.impatient ? timeoutMs / 3 : timeoutMs;

    for (let failures = 0; ; failures++) {
      throwIfAborted(signals);
      call.beforeAttempt?.();

      const gateway = this.#current;
      const url = urls[gateway] as string;
      const began = performance.now();
      const outcome = await exchange({
        url: `${url}${request.path}?${this.#query(request)}`,
        options: this.#options(url, request, call),
        body: request.body,
        read: request.read,
        connectMs: patienceMs,
        respondMs: request.writes ? writeMs : patienceMs,
        deadline,
        signals,
      });
      if ("result" in outcome) return { result: outcome.result, gateway };

      const { error, kind } = outcome;
      const isFinal = kind === "failed" && error instanceof FlotillaError && !(error instanceof UnavailableError);
      if (isFinal && error.code !== "outcome_unknown") throw error;

      // An abort also leaves the gateway. Otherwise callers with short limits would stay on a frozen one.
      this.leave(gateway);
      if (request.writes && mayHaveEffect(outcome)) throw outcomeUnknown(error);
      if (kind === "aborted") throw error;
      if (kind === "silent") patienceMs *= 2;

      // Waiting does not repair a configuration, but a gateway that is down may come back with a good one.
      const code = error instanceof FlotillaError ? error.code : "failed";
      const rejectsToken = code === "certificate_rejected" && this.#settings.token !== undefined;
      const problem = `${url}: ${rejectsToken ? noTokens : describe(error)}`;
      if (kind === "misconfigured" && !rejectsToken) misconfigured.set(gateway, problem);
      if (misconfigured.size === urls.length) throw new FlotillaError(code, problem);

      // A write that began just before the deadline would end with a needless unknown outcome. If a
      // gateway has been slow to reject the write, another attempt may take as long.
      const pauseMs = backoffMs(failures, 1_000);
      const rejectionMs = request.writes && outcome.sent ? performance.now() - began : 0;
      if (performance.now() + pauseMs + rejectionMs > deadline - Math.min(1_000, timeoutMs / 10)) {
        const causes = [...new Set([problem, ...misconfigured.values()])].join("; ");
        throw new UnavailableError(`no gateway has served the call in ${timeoutMs} ms; ${causes}`, { cause: error });
      }
      await sleep(pauseMs, signals);
    }
  }

  #query(request: Request<unknown>): string {
    const parameters = { txn: true, keyspace: this.#settings.keyspace, ...request.query };
    return Object.entries(parameters)
      .filter(([, value]) => value !== undefined)
      .map(([name, value]) => `${name}=${percentEncode(Buffer.isBuffer(value) ? value : Buffer.from(`${value}`))}`)
      .join("&");
  }

  #options(url: string, request: Request<unknown>, call: Call): https.RequestOptions {
    const { token, secureContext } = this.#settings;
    const pool = url.startsWith("https:") ? this.#tlsPool : this.#plainPool;
    return {
      method: request.method ?? (request.body === undefined ? "GET" : "POST"),
      headers: token === undefined ? {} : { Authorization: `Bearer ${token}` },
      agent: call.ownConnection ? false : pool,
      rejectUnauthorized: true,
      ...(secureContext && { secureContext }),
    };
  }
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
