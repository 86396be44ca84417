import assert from "node:assert/strict";
import { test } from "node:test";
import { ConflictError, OutcomeUnknownError, type ScanOptions, type Transaction } from "../src/index.js";
import { collect, open, unique } from "./cluster.js";
import { disconnect, fail, forward, json, loseResponse, serve } from "./servers.js";

test("concurrent updates lose no change", async (t) => {
  const [db, key] = [open(t), unique()];
  const add = () => db.update(async (tx) => tx.put(key, `${Number((await tx.get(key)) ?? 0) + 1}`));
  await Promise.all(Array.from({ length: 10 }, add));
  assert.equal(`${await db.get(key)}`, "10");
});

test("all reads use the snapshot of the first, also if they are concurrent", async (t) => {
  const proxy = await serve(t, forward);
  const [db, key] = [open(t, proxy.url), unique()];
  await db.update(async (tx) => {
    await Promise.all([tx.get(key), tx.get(key), collect(tx.scan({ prefix: key }))]);
    await open(t).put(key, "later");
    assert.equal(await tx.get(key), undefined);
  });

  const [first, ...later] = proxy.requests.map(({ url, body }) => url.searchParams.get("at") ?? JSON.parse(body).at);
  assert.equal(first, undefined);
  assert.deepEqual(later, Array(3).fill(later[0] ?? "a position"), "and there is no commit without writes");
});

test("a reader of an overdue key runs again after its deletion", async (t) => {
  const [db, key] = [open(t), unique()];
  await db.put(key, "old", { ttlSeconds: 60 });
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() + 3_600_000 });

  const seen: (string | undefined)[] = [];
  await db.update(async (tx) => {
    seen.push((await tx.get(key))?.toString());
    await db.delete(key);
  });
  assert.deepEqual(seen, ["old", undefined]);
});

// Each function reads among the keys b, d and f. Another client then writes one key.
const take = (count: number, options: ScanOptions) => async (tx: Transaction, prefix: string) => {
  const scan = tx.scan({ prefix, ...options });
  for (let i = 0; i < count; i++) await scan.next(); // the scan stays open
};
const readers = {
  "a get": { read: (tx: Transaction, p: string) => tx.getMany([`${p}b`, `${p}c`]), conflicts: "bc", others: "d" },
  "a whole scan": { read: take(4, {}), conflicts: "adg", others: "" },
  "an open scan": { read: take(2, {}), conflicts: "cd", others: "e" },
  "an open reverse scan": { read: take(2, { reverse: true }), conflicts: "dg", others: "c" },
  "a scan at its limit": { read: take(4, { limit: 1 }), conflicts: "ab", others: "c" },
};
for (const [name, { read, conflicts, others }] of Object.entries(readers)) {
  test(`${name} conflicts with exactly the keys that it has covered`, async (t) => {
    const db = open(t);
    for (const changed of conflicts + others) {
      const prefix = unique();
      await Promise.all([..."bdf"].map((key) => db.put(prefix + key, "same")));
      let runs = 0;
      await db.update(async (tx) => {
        await read(tx, prefix);
        if (++runs === 1) await db.put(prefix + changed, "same");
        tx.put(unique(), "");
      });
      assert.equal(runs, conflicts.includes(changed) ? 2 : 1, `after a change of ${changed}`);
    }
  });
}

test("an exception writes nothing, and ends the transaction", async (t) => {
  const [db, key] = [open(t), unique()];
  let leaked!: Transaction;
  const failing = db.update((tx) => {
    leaked = tx;
    tx.put(key, "");
    throw new RangeError();
  });
  await assert.rejects(failing, RangeError);
  assert.equal(await db.get(key), undefined);
  assert.throws(() => leaked.put(key, ""), /has ended/);
  await assert.rejects(leaked.get(key), /has ended/);
});

test("only an idempotent update settles a lost response", async (t) => {
  for (const idempotent of [false, true]) {
    const [db, receipt] = [open(t, (await serve(t, forward, loseResponse, forward)).url), unique()];
    const pay = async (tx: Transaction) => ((await tx.get(receipt)) ? "paid before" : tx.put(receipt, ""));
    const result = await db.update(pay, { idempotent }).catch((error) => error.code);
    assert.equal(result, idempotent ? "paid before" : "outcome_unknown");
  }
});

test("after an unknown outcome, no error promises that nothing was written", async (t) => {
  const conflict = json({ succeeded: false, results: [], position: "1:7" });
  const write = (tx: Transaction) => tx.put("a", "b");
  await assert.rejects(open(t, (await serve(t, conflict)).url, { timeoutMs: 2_000 }).update(write), ConflictError);

  for (const next of [conflict, fail("unavailable"), fail("permission_denied")]) {
    const db = open(t, (await serve(t, disconnect, next)).url, { timeoutMs: 300 });
    await assert.rejects(db.update(write, { idempotent: true }), OutcomeUnknownError);
  }

  const mock = await serve(t, disconnect);
  const stop = new AbortController();
  const abortRerun = (tx: Transaction) => {
    if (mock.requests.length > 0) stop.abort();
    write(tx);
  };
  const aborted = open(t, mock.url).update(abortRerun, { idempotent: true, signal: stop.signal });
  await assert.rejects(aborted, OutcomeUnknownError);
});

test("after an unknown outcome, the function's own error does not promise that either", async (t) => {
  const [db, name] = [open(t, (await serve(t, forward, loseResponse, forward)).url), unique()];
  const taken = new RangeError("taken");
  const register = async (tx: Transaction) => {
    if (await tx.get(name)) throw taken;
    tx.put(name, "ada");
  };
  await assert.rejects(db.update(register, { idempotent: true }), { code: "outcome_unknown", cause: taken });
});
