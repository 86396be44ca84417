import assert from "node:assert/strict";
import { test } from "node:test";
import { LockHeldError, LockLostError } from "../src/index.js";
import { gatewayUrl, open, openInOrder, unique, until } from "./cluster.js";
import { forward, freeze, loseResponse, serve } from "./servers.js";

test("a lock has one holder, and the next has a greater token", async (t) => {
  const [db, name] = [open(t), unique()];
  const first = await db.lock(name, { ttlSeconds: 60 });
  const entry = await db.entry(name);
  assert.equal(entry?.commitTs, first.token);
  assert.match(`${entry.value}`, /\/\d+@[0-9a-f]{32}$/);
  await assert.rejects(db.lock(name, { wait: false }), LockHeldError);
  await assert.rejects(db.lock(name, { signal: AbortSignal.timeout(100) }), /timeout/);

  const proxy = await serve(t, forward);
  const waiting = open(t, proxy.url).lock(name);
  await until("the waiter watches", () => proxy.requests.some(({ url }) => url.pathname === "/v1/watch"));
  await first.release();
  await first.release();
  assert.ok(first.signal.reason instanceof LockLostError);
  assert.ok((await waiting).token > first.token);
});

test("a key without a deadline is not a lock", async (t) => {
  const [db, name] = [open(t), unique()];
  await db.put(name, "data");
  await assert.rejects(db.lock(name), /never expires/);
});

test("renewals do not make an update run again, but a conflict does", async (t) => {
  const [db, name, key] = [open(t), unique(), unique()];
  const lock = await db.lock(name, { ttlSeconds: 4 });
  let runs = 0;
  await lock.update(async (tx) => {
    await tx.get(key);
    tx.put(key, "guarded");
    if (++runs === 1) await db.put(key, "other");

    const before = (await db.entry(name))?.commitTs;
    if (runs === 2) await until("the lock is renewed", async () => (await db.entry(name))?.commitTs !== before);
  });
  assert.equal(runs, 2);
  await lock.release();
  assert.equal(await db.get(name), undefined);
});

test("a holder's commits run one at a time, so that they cannot crowd out a renewal", async (t) => {
  let running = 0;
  let mostRunning = 0;
  const proxy = await serve(t, (response, request) => {
    mostRunning = Math.max(mostRunning, ++running);
    response.on("finish", () => running--);
    forward(response, request);
  });
  const lock = await open(t, proxy.url).lock(unique(), { ttlSeconds: 600 });
  await Promise.all(Array.from({ length: 10 }, () => lock.update((tx) => tx.put(unique(), ""))));
  assert.equal(mostRunning, 1);
});

test("a former holder neither commits nor frees the next holder's lock", async (t) => {
  const [db, name, key] = [open(t), unique(), unique()];
  const former = await db.lock(name, { ttlSeconds: 60 });
  await db.delete(name);
  const next = await db.lock(name);

  await assert.rejects(
    former.update((tx) => tx.put(key, "")),
    LockLostError,
  );
  assert.ok(former.signal.aborted);
  await assert.rejects(former.release(), LockLostError);
  assert.equal(await db.get(key), undefined);
  await next.release();
});

test("the lost responses of an acquisition and a release are settled by the value", async (t) => {
  const proxy = await serve(t, loseResponse, forward, loseResponse, forward);
  const name = unique();
  const lock = await open(t, proxy.url).lock(name, { wait: false, ttlSeconds: 60 });
  assert.equal(lock.token, (await open(t).entry(name))?.commitTs);
  await lock.release();
});

test("a holder gives up before its key expires if no gateway responds, and otherwise moves on", async (t) => {
  const [db, name] = [open(t), unique()];
  const frozen = async () => (await serve(t, forward, freeze)).url;
  const kept = await openInOrder(t, [await frozen(), gatewayUrl()]).lock(unique(), { ttlSeconds: 4 });
  const lost = await open(t, await frozen()).lock(name, { ttlSeconds: 4 });
  const deadline = Number((await db.entry(name))?.deadline);

  await until("the holder gives up", () => lost.signal.aborted);
  assert.ok(Date.now() < deadline);
  await kept.release();
});

test("a holder that was paused does not commit, although its timers have not fired", async (t) => {
  const [db, key] = [open(t), unique()];
  const lock = await db.lock(unique(), { ttlSeconds: 60 });
  const now = performance.now.bind(performance);
  const paused = lock.update((tx) => {
    tx.put(key, "");
    t.mock.method(performance, "now", () => now() + 45_000);
  });
  await assert.rejects(paused, LockLostError);
  assert.equal(await db.get(key), undefined);
});

test("an update without writes also notices a lost lock", async (t) => {
  const [db, name] = [open(t), unique()];
  const lock = await db.lock(name, { ttlSeconds: 600 });
  await db.delete(name);
  await assert.rejects(lock.update(Boolean), { code: "lock_lost" });
});

test("an update that reads the lock's key does not run again after a renewal", async (t) => {
  const [db, prefix] = [open(t), unique()];
  const name = `${prefix}lock`;
  const lock = await db.lock(name, { ttlSeconds: 600 });
  let runs = 0;
  await lock.update(async (tx) => {
    runs++;
    for await (const { key } of tx.scan({ prefix })) {
      const value = await tx.get(key);
      if (value && runs === 1) await db.put(key, value, { ttlSeconds: 600 }); // as a renewal does
    }
    tx.put(`${prefix}work`, "done");
  });
  assert.equal(runs, 1);
  await lock.release();
});
