// Mock gateways, and a proxy that causes faults in front of the real gateway.

import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { gatewayUrl } from "./cluster.js";

export type Request = { url: URL; method: string; headers: http.IncomingHttpHeaders; body: string };
export type Handler = (response: http.ServerResponse, request: Request) => unknown;
export type Mock = {
  url: string;
  server: http.Server;
  requests: Request[];
  connections: number;
  /** Responds to /serving, which does not count as a request. */
  probe: Handler;
};

/** Gives each request to the next handler, and all further requests to the last. */
export function serve(t: TestContext, ...handlers: Handler[]): Promise<Mock> {
  return listen(t, http.createServer(), "http", handlers);
}

export function serveTls(t: TestContext, options: https.ServerOptions, ...handlers: Handler[]): Promise<Mock> {
  return listen(t, https.createServer(options), "https", handlers);
}

async function listen(t: TestContext, server: http.Server, scheme: string, handlers: Handler[]): Promise<Mock> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const mock: Mock = { url, server, requests: [], connections: 0, probe: fail("no_route") };
  t.after(() => server.close().closeAllConnections());

  server.on("connection", () => mock.connections++);
  server.on("request", async (incoming, response) => {
    const { method = "", headers } = incoming;
    const request = { url: new URL(`${url}${incoming.url}`), method, headers, body: `${await buffer(incoming)}` };
    if (request.url.pathname === "/serving") return void mock.probe(response, request);
    const count = mock.requests.push(request);
    handlers[Math.min(count, handlers.length) - 1]?.(response, request);
  });
  return mock;
}

/** Returns the URL of a server that has stopped. */
export async function stopped(t: TestContext): Promise<string> {
  const { url, server } = await serve(t);
  await once(server.close(), "close");
  return url;
}

export const freeze: Handler = () => {};
export const disconnect: Handler = (response) => response.destroy();
export const succeed = json({ succeeded: true, results: [{ found: false }], position: "1:7", commit_ts: "7" });

export function json(body: object): Handler {
  return (response) => response.end(JSON.stringify(body));
}

export function fail(code: string): Handler {
  return (response) => response.writeHead(503, { "Flotilla-Error-Code": code }).end(`{"code":"${code}","error":"no"}`);
}

/** Sends the events, and then a part of another. The connection stays open unless the last is "cut". */
export function stream(...events: (object | "cut")[]): Handler {
  const lines = events.filter((event) => event !== "cut").map((event) => `data: ${JSON.stringify(event)}\n\n`);
  return (response) => {
    response.writeHead(200, { "Content-Type": "text/event-stream" });
    response.write(`: comment\n\n${lines.join("")}data: {"eve`, () => events.includes("cut") && response.end());
  };
}

export const forward: Handler = (response, request) => {
  const upstream = sendToGateway(request, response, (real) => {
    real.pipe(response.writeHead(real.statusCode ?? 500, real.headers));
  });
  response.on("close", () => upstream.destroy());
};

/** Lets the request take effect, and then closes the connection. */
export const loseResponse: Handler = (response, request) => {
  sendToGateway(request, response, (real) => real.resume().on("end", () => response.destroy()));
};

function sendToGateway(request: Request, client: http.ServerResponse, receive: (real: http.IncomingMessage) => void) {
  const url = `${gatewayUrl()}${request.url.pathname}${request.url.search}`;
  const upstream = http.request(url, { method: request.method, agent: false }, receive);
  return upstream.on("error", () => client.destroy()).end(request.body);
}
