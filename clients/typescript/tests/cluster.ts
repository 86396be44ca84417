// Access to the real gateway that FLOTILLA_TEST_GATEWAY names.

import { randomUUID } from "node:crypto";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, type ConnectOptions, connect, type Entry } from "../src/index.js";

export function gatewayUrl(): string {
  const url = process.env.FLOTILLA_TEST_GATEWAY;
  if (!url) throw new Error("set FLOTILLA_TEST_GATEWAY to the URL of a gateway, such as http://127.0.0.1:8379");
  return url;
}

/** Returns a client that is closed after the test. */
export function open(t: TestContext, urls: string | string[] = gatewayUrl(), options?: ConnectOptions): Client {
  const db = connect(urls, options);
  t.after(() => db.close());
  return db;
}

/** Returns a client that begins with the first URL, and not with a random gateway. */
export function openInOrder(t: TestContext, urls: string[], options?: ConnectOptions): Client {
  const random = t.mock.method(Math, "random", () => 0);
  const db = open(t, urls, options);
  random.mock.restore();
  return db;
}

/**
 * Runs a call that gives up after five attempts, because its next pause would outlast the timeout. A short
 * timeout would do that too, but a busy machine could then leave the last attempt without an outcome.
 */
export async function withFewAttempts(t: TestContext, call: () => Promise<unknown>): Promise<void> {
  let pauses = 0;
  const random = t.mock.method(Math, "random", () => (++pauses < 5 ? 0 : Infinity));
  await call().finally(() => random.mock.restore());
}

/** Returns a key or prefix that no other test uses. */
export function unique(): string {
  return `${randomUUID()}/`;
}

export async function collect(entries: AsyncIterable<Entry>): Promise<Entry[]> {
  const all = [];
  for await (const entry of entries) all.push(entry);
  return all;
}

export async function until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 20_000;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`timed out waiting until ${what}`);
    await pause(10);
  }
}
