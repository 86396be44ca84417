// One attempt of a request on one connection.

import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { describe, FlotillaError, gatewayError } from "./errors.js";
import { onAbort, type Signals } from "./waiting.js";

/** Exceeds the JSON of the 16 MiB that a gateway reads for a request. */
export const maxMessageBytes = 64 << 20;

/** May give up a wait for a gateway, until the returned function is called. */
export type Monitor = (giveUp: () => void) => () => void;

export interface Attempt<T> {
  url: string;
  options: https.RequestOptions;
  body: string | undefined;
  /** Turns a successful response into the result. */
  read: (response: http.IncomingMessage) => Promise<T>;
  /** Sees every response first, whatever its status. */
  observe: (response: http.IncomingMessage) => void;
  monitor?: Monitor;
  /** The time to get a connection. */
  connectMs: number;
  /** The time from sending the request until the result. */
  respondMs: number;
  /** The end of the whole call, on the clock of performance.now. */
  deadline: number;
  signals: Signals;
}

export interface Failure {
  /** A FlotillaError here means that a gateway, or its TLS, has reported the outcome. */
  error: unknown;
  /** Whether the request may have reached the gateway. */
  sent: boolean;
  /** Why the attempt has ended. Only a change of the configuration helps after "misconfigured". */
  kind: "failed" | "silent" | "aborted" | "misconfigured";
}

export function exchange<T>(attempt: Attempt<T>): Promise<{ result: T } | Failure> {
  return new Promise((resolve) => {
    const request = (attempt.url.startsWith("https:") ? https : http).request(attempt.url, attempt.options);
    let sent = false;
    let settled = false;
    let timer: NodeJS.Timeout | undefined;

    const settle = (outcome: { result: T } | Failure) => {
      if (settled) return;
      settled = true;
      clearTimeout(timer);
      stopListening();
      stopMonitoring?.();
      resolve(outcome);
      if ("error" in outcome) request.destroy();
    };
    const fail = (kind: Failure["kind"], error: unknown) => settle({ kind, error, sent });
    const allow = (ms: number, problem: string) => {
      clearTimeout(timer);
      timer = setTimeout(() => fail("silent", new Error(problem)), Math.min(ms, attempt.deadline - performance.now()));
    };
    const stopListening = onAbort(attempt.signals, (reason) => fail("aborted", reason));
    const stopMonitoring = attempt.monitor?.(() => fail("failed", new Error("another site has been promoted")));

    // Not even the headers leave before the connection is known to work. An earlier failure
    // therefore proves that the request had no effect.
    allow(attempt.connectMs, "no connection was established in time");
    request.on("socket", (socket) =>
      whenReady(socket, () => {
        if (settled) return;
        if (!socket.readable || !socket.writable) return fail("failed", new Error("the connection was closed"));
        sent = true;
        allow(attempt.respondMs, "the gateway has not responded in time");
        request.end(attempt.body);
      }),
    );

    request.on("error", (error) => {
      const rejection = tlsRejection(error, request.socket, sent);
      fail(rejection ? "misconfigured" : "failed", rejection ?? error);
    });

    request.on("response", async (response) => {
      try {
        attempt.observe(response);
        if (response.statusCode === 200) return settle({ result: await attempt.read(response) });
        const code = response.headers["flotilla-error-code"];
        if (typeof code === "string") {
          const { error } = await readJson<{ error: string }>(response, "error");
          return fail("failed", gatewayError(code, error));
        }

        const status = response.statusCode ?? 0;
        const mayPass = status >= 500 || status === 408 || status === 429;
        const problem = `the status ${status} is not from a gateway: check the URL's scheme and port, and any proxy`;
        fail(mayPass ? "failed" : "misconfigured", new Error(problem));
      } catch (error) {
        fail("failed", error);
      }
    });
  });
}

function whenReady(socket: Socket, ready: () => void): void {
  if (socket instanceof TLSSocket && !socket.authorized) {
    socket.once("secureConnect", ready);
  } else if (socket.connecting) {
    socket.once("connect", ready);
  } else {
    // The gateway may have closed this idle connection while the process was busy. Node.js polls
    // its sockets between two immediates, and so notices that.
    setImmediate(() => setImmediate(ready));
  }
}

/** Returns an error if either side has rejected the handshake. The gateway has then read no request. */
function tlsRejection(cause: Error, socket: Socket | null, sent: boolean): FlotillaError | undefined {
  // With TLS 1.3, the alert about the client's certificate arrives after the request was sent.
  if (/alert (\w+ )?certificate|alert unknown ca/.test(cause.message)) {
    const message = "the gateway rejects the client's certificate, or requires one: use a current client folder";
    return new FlotillaError("certificate_rejected", message, { cause });
  }
  if (socket instanceof TLSSocket && socket.authorizationError && !sent) {
    const message = `the gateway's certificate cannot be verified: ${describe(cause)}; check the CA and the address`;
    return new FlotillaError("handshake_failed", message, { cause });
  }
  if (/wrong version number|packet length too long/.test(cause.message) && !sent) {
    return new FlotillaError("handshake_failed", "the server does not use TLS: check the scheme and port", { cause });
  }
  return undefined;
}

export function notFromGateway(): Error {
  return new Error("the response is not a gateway's: check the URL, and any proxy");
}

export async function readText(response: http.IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of response) {
    size += chunk.length;
    if (size > maxMessageBytes) throw new Error("the response is too large to be a gateway's");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

export async function readJson<T>(response: http.IncomingMessage, requiredField: keyof T): Promise<T> {
  return parseJson(await readText(response), requiredField);
}

export function parseJson<T>(text: string, requiredField: keyof T): T {
  try {
    const message = JSON.parse(text);
    if (requiredField in message) return message;
  } catch {
    // The parser's message would quote the text, which may have keys and values.
  }
  throw notFromGateway();
}
