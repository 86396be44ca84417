import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { ConditionFailedError, InvalidRequestError } from "../src/index.js";
import { collect, gatewayUrl, open, unique } from "./cluster.js";
import { json, serve, succeed } from "./servers.js";

test("keys and values may have any bytes", async (t) => {
  const db = open(t);
  const bytes = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
  const key = Buffer.concat([Buffer.from(unique()), bytes]);

  assert.equal(await db.get(key), undefined);
  const commitTs = await db.put(key, bytes);
  assert.deepEqual(await db.entry(key), { key, value: bytes, commitTs });
  assert.deepEqual(await collect(db.scan({ prefix: key })), [{ key, value: bytes, commitTs }]);

  await db.put(key, "", { ttlSeconds: 600 });
  const entry = await db.entry(key);
  assert.deepEqual(entry?.value, Buffer.of());
  assert.ok(Number(entry.deadline) > Date.now() + 500_000);

  await db.delete(key);
  assert.equal(await db.increment(key), 1n);
  assert.equal(await db.increment(key, 2n ** 62n), 2n ** 62n + 1n);
});

test("a condition notices a value that has changed back", async (t) => {
  const [db, key] = [open(t), unique()];
  const first = await db.put(key, "a", { ifCommitTs: 0n });
  await assert.rejects(db.put(key, "b", { ifCommitTs: 0n }), ConditionFailedError);

  const second = await db.put(key, "a", { ifCommitTs: first });
  await assert.rejects(db.delete(key, { ifCommitTs: first }), ConditionFailedError);
  await db.delete(key, { ifCommitTs: second });
  assert.equal(await db.get(key), undefined);
});

test("the pages of a scan show one snapshot", async (t) => {
  const [db, prefix] = [open(t), unique()];
  const keys = Array.from({ length: 250 }, (_, i) => `${prefix}${1000 + i}`);
  await db.update((tx) => {
    for (const key of keys) tx.put(key, "");
  });
  const reversed = await collect(db.scan({ prefix, reverse: true, limit: 130 }));
  assert.deepEqual(
    reversed.map(({ key }) => `${key}`),
    keys.toReversed().slice(0, 130),
  );

  const seen = [];
  for await (const { key } of db.scan({ prefix })) {
    if (seen.push(`${key}`) === 1) await db.update((tx) => tx.deleteRange({ prefix }));
  }
  assert.deepEqual(seen, keys);
  assert.deepEqual(await collect(db.scan({ prefix })), []);
});

test("wrong arguments are rejected before anything is sent", async (t) => {
  const mock = await serve(t, succeed);
  const db = open(t, mock.url);
  const calls = [
    () => db.get(""),
    () => db.get("\ud800"),
    () => db.get("a", new AbortController().signal as never),
    () => db.put("a", 1 as never),
    () => db.put("a", "b", { ttl: 1 } as never),
    () => db.put("a", "b", { ttlSeconds: 0 }),
    () => db.put("a", "b", { ifCommitTs: Number(2n ** 59n) as never }),
    () => db.increment("a", 0.5),
    () => db.increment("a".repeat(8193)),
    () => db.scan("prefix" as never),
    () => db.scan({ start: "b", end: "a" }),
    () => db.update((tx) => tx.deleteRange({ prefix: "" })),
    () => db.watch({ key: "a", prefix: "a" }).next(),
    () => db.lock("a", { ttlSeconds: 0.5 }),
  ];
  for (const call of calls) await assert.rejects(async () => call(), InvalidRequestError, `${call}`);
  assert.equal(mock.requests.length, 0);
});

test("a missing commit timestamp fails only where it is needed", async (t) => {
  const earlier = await serve(t, json({ succeeded: true, results: [{ found: true, value: "a" }], position: "1:7" }));
  const db = open(t, earlier.url);
  assert.equal(`${await db.get("key")}`, "a");
  await assert.rejects(async () => (await db.entry("key"))?.commitTs, /upgrade/);
  await assert.rejects(
    db.update(async (tx) => tx.put("copy", `${await tx.get("key")}`)),
    /upgrade/,
  );
});

test("nothing keeps a process alive that does not close its client", async () => {
  const program = `
    import { connect } from "${new URL("../src/index.js", import.meta.url)}";
    const db = connect("${gatewayUrl()}");
    await db.lock("${unique()}");
    for await (const event of db.watch({ key: "a" })) break;
    await Promise.all(Array.from({ length: 20 }, () => db.get("a")));
    const ended = performance.now();
    process.on("exit", () => console.log(performance.now() - ended));`;
  const run = promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], { timeout: 20_000 });
  const { stdout, stderr } = await run;
  assert.equal(stderr, "");
  assert.ok(Number(stdout) < 2_500, `it ended after ${stdout} ms, which may be a timer's`);
});

test("deletePrefix deletes only the keys of the prefix", async (t) => {
  const [db, prefix] = [open(t), unique()];
  for (const name of ["a", "a/1", "a/2", "a0"]) await db.put(prefix + name, name);
  assert.equal(await db.deletePrefix(`${prefix}a/`), 2);
  const left = await collect(db.scan({ prefix }));
  assert.equal(left.map(({ value }) => value).join(), "a,a0");
  await assert.rejects(db.deletePrefix(""), { code: "invalid_request" });
});
