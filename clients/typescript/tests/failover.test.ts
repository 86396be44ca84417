import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { OutcomeUnknownError, PermissionDeniedError, UnavailableError } from "../src/index.js";
import { open, openInOrder, until } from "./cluster.js";
import { disconnect, fail, freeze, type Handler, serve, stopped, succeed } from "./servers.js";

const uncertain: Record<string, Handler> = {
  "an unknown outcome": fail("outcome_unknown"),
  "a lost response": disconnect,
  "a cut response": (response) =>
    response.writeHead(200, { "Content-Length": 99 }).write("{", () => response.destroy()),
  "a proxy's error": (response) => response.writeHead(503).end("busy"),
  "a proxy's page": (response) => response.end("<html>"),
};

for (const [name, handler] of Object.entries(uncertain)) {
  test(`after ${name}, only a read is repeated`, async (t) => {
    const [bad, good] = [await serve(t, handler), await serve(t, succeed)];
    await assert.rejects(openInOrder(t, [bad.url, good.url]).put("a", "b"), OutcomeUnknownError);
    await assert.rejects(openInOrder(t, [bad.url, good.url]).increment("a"), OutcomeUnknownError);
    assert.deepEqual([bad.requests.length, good.requests.length], [2, 0]);
    assert.equal(await openInOrder(t, [bad.url, good.url]).get("a"), undefined);
  });
}

test("a write that had no effect moves on, and the client stays with the gateway that works", async (t) => {
  const busy = await Promise.all(["unavailable", "timeout", "canceled"].map((code) => serve(t, fail(code))));
  const good = await serve(t, succeed);
  const db = openInOrder(t, [await stopped(t), ...busy.map(({ url }) => url), good.url]);

  for (let i = 0; i < 3; i++) assert.equal(await db.put("a", "b"), 7n);
  assert.deepEqual(
    [...busy, good].map(({ requests }) => requests.length),
    [1, 1, 1, 3],
  );
  assert.equal(good.connections, 1);
});

test("a final error is not repeated, and an outage ends at the timeout", async (t) => {
  const mock = await serve(t, fail("permission_denied"), fail("new_code"), fail("unavailable"));
  const db = open(t, mock.url, { timeoutMs: 500 });
  await assert.rejects(db.get("a"), PermissionDeniedError);
  await assert.rejects(db.get("a"), { name: "FlotillaError", code: "new_code" });
  await assert.rejects(db.get("a"), UnavailableError);
});

test("a frozen gateway costs a read a part of its time, and only the first write", async (t) => {
  const urls = [(await serve(t, freeze)).url, (await serve(t, succeed)).url];
  await openInOrder(t, urls, { timeoutMs: 2_000 }).get("a");

  const db = openInOrder(t, urls, { timeoutMs: 1_000 });
  await assert.rejects(db.put("a", "b"), OutcomeUnknownError);
  await db.put("a", "b");
});

test("a write avoids an idle connection that the gateway has just closed", async (t) => {
  const mock = await serve(t, succeed);
  const db = open(t, mock.url);
  for (let i = 0; i < 5; i++) {
    await db.put("a", "b");
    mock.server.closeAllConnections();
  }
  assert.equal(mock.requests.length, 5);
});

test("an abort gives its reason, unless a write was sent", async (t) => {
  const mock = await serve(t, freeze);
  const db = open(t, mock.url);
  const stop = new AbortController();
  const { signal } = stop;
  const reason = new UnavailableError("the reason is not a response");

  const read = assert.rejects(db.get("a", { signal }), (error) => error === reason);
  const write = assert.rejects(db.put("a", "b", { signal }), { code: "outcome_unknown", cause: reason });
  await until("both requests arrive", () => mock.requests.length === 2);
  const unsent = assert.rejects(db.put("a", "b", { signal }), (error) => error === reason);
  stop.abort(reason);

  await Promise.all([read, write, unsent]);
  assert.equal(mock.requests.length, 2);
  assert.equal(getEventListeners(signal, "abort").length, 0);
});

test("the pool is bounded, and close ends the calls in it and those that wait for it", async (t) => {
  const mock = await serve(t, freeze);
  const db = open(t, mock.url);
  const codes = Array.from({ length: 70 }, () => db.put("a", "b").catch((error) => error.code));
  await until("the pool is full", () => mock.requests.length >= 64);

  db.close();
  assert.deepEqual(await Promise.all(codes), [...Array(64).fill("outcome_unknown"), ...Array(6).fill("canceled")]);
  await assert.rejects(db.get("a"), { code: "canceled" });
});

test("a write is not repeated without the time for an outcome", async (t) => {
  const slow = await serve(t, (response, request) => setTimeout(() => fail("timeout")(response, request), 2_000));
  await assert.rejects(open(t, slow.url, { timeoutMs: 3_900 }).put("a", "b"), UnavailableError);
});
