// Writes and watches keys through several gateways, with TLS and a token.
//
//   export FLOTILLA_GATEWAYS=10.0.0.1:8379,10.0.0.2:8379 FLOTILLA_CA=ca.pem FLOTILLA_TOKEN=...
//   node client.ts put KEY VALUE
//   node client.ts watch PREFIX
//
// Node.js runs TypeScript from version 22.18 on. For an earlier one, compile the file with esbuild.

import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { json } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";

const connectMillis = 3_000;
const silenceMillis = 60_000; // a quiet watch gets a comment every 25 seconds
const putAttempts = 10;

type Data = string | { base64: string };
type Failure = { code: string; error: string };
type WatchEvent =
  { event: "put" | "delete" | "reset"; key?: Data; value?: Data } | { event: "resolved"; position: string };

/** An error that a gateway has reported, or a connection that was never established. */
class GatewayError extends Error {
  /** The request had no effect, and another gateway may succeed. */
  readonly temporary: boolean;

  constructor({ code, error }: Failure) {
    super(`${code}: ${error}`);
    this.temporary = ["unavailable", "timeout", "canceled"].includes(code);
  }
}

/** Uses one gateway until that fails, and then the next. The token selects the keyspace. */
class Client {
  #gateways: string[];
  #ca: Buffer;
  #token: string;

  constructor(gateways: string[], caFile: string, token: string) {
    this.#gateways = [...gateways];
    this.#ca = readFileSync(caFile);
    this.#token = token;
  }

  /** Writes a key. It does not repeat a write that may have taken effect. */
  async put(key: string, value: string): Promise<void> {
    for (let attempt = 0; attempt < putAttempts; attempt++) {
      try {
        const response = await this.#request("PUT", `/v1/kv?${new URLSearchParams({ key })}`, value);
        response.resume();
        return;
      } catch (error) {
        if (!(error instanceof GatewayError)) throw error;
        await this.#failOver(error);
      }
    }
    throw new Error("no gateway is available");
  }

  /** Yields the events of a prefix. After a failover, those since the last mark come again. */
  async *watch(prefix: string): AsyncGenerator<WatchEvent> {
    const query = new URLSearchParams({ prefix });
    for (;;) {
      try {
        for await (const line of lines(await this.#request("GET", `/v1/watch?${query}`))) {
          if (!line.startsWith("data: ")) continue;
          const event: WatchEvent | ({ event: "error" } & Failure) = JSON.parse(line.slice("data: ".length));
          if (event.event === "error") throw new GatewayError(event);
          if (event.event === "resolved") query.set("since", event.position);
          yield event;
        }
        throw new Error("the watch has ended");
      } catch (error) {
        await this.#failOver(error);
      }
    }
  }

  async #request(method: string, path: string, body?: string): Promise<IncomingMessage> {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      // Each request has a new connection, so that one which fails early cannot have been sent.
      const headers = { Authorization: `Bearer ${this.#token}` };
      const options = { method, headers, ca: this.#ca, agent: false, timeout: connectMillis };
      const call = request(`https://${this.#gateways[0]}${path}`, options, resolve);
      let connected = false;
      call.on("socket", (socket) =>
        socket.on("secureConnect", () => {
          connected = true;
          call.setTimeout(silenceMillis);
        }),
      );
      call.on("timeout", () => call.destroy(new Error("the gateway is silent")));
      call.on("error", (e) => reject(connected ? e : new GatewayError({ code: "unavailable", error: e.message })));
      call.end(body);
    });

    if (response.headers["flotilla-error-code"]) throw new GatewayError((await json(response)) as Failure);
    if ((response.statusCode ?? 0) >= 300) {
      response.destroy();
      throw new Error(`a proxy has responded with the status ${response.statusCode}`);
    }
    return response;
  }

  async #failOver(error: unknown): Promise<void> {
    if (error instanceof GatewayError && !error.temporary) throw error;
    console.error(`${this.#gateways[0]} has failed: ${error}`);
    this.#gateways.push(...this.#gateways.splice(0, 1));
    await pause(500);
  }
}

/** Yields the complete lines of a response. */
async function* lines(response: IncomingMessage): AsyncGenerator<string> {
  let rest = "";
  for await (const chunk of response.setEncoding("utf8")) {
    const parts = (rest + chunk).split("\n");
    rest = parts.pop() ?? "";
    yield* parts;
  }
}

function setting(name: string): string {
  const value = process.env[name];
  if (!value) throw new Error(`set the variable ${name}`);
  return value;
}

const client = new Client(setting("FLOTILLA_GATEWAYS").split(","), setting("FLOTILLA_CA"), setting("FLOTILLA_TOKEN"));
const [command, key, value] = process.argv.slice(2);
if (command === "put" && key !== undefined && value !== undefined) {
  await client.put(key, value);
} else if (command === "watch" && key !== undefined) {
  let marked = false;
  for await (const event of client.watch(key)) {
    if (event.event !== "resolved") {
      console.log(event.event, event.key ?? "", event.value ?? "");
    } else if (!marked) {
      marked = true;
      console.log("watching"); // from here on, no change can be missed
    }
  }
} else {
  throw new Error("give put KEY VALUE, or watch PREFIX");
}
