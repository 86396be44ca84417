import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { TooOldError, UnavailableError, type WatchEvent } from "../src/index.js";
import { WatchProgress } from "../src/watch-progress.js";
import { open, openInOrder, unique, until } from "./cluster.js";
import { fail, type Mock, serve, stopped, stream } from "./servers.js";

const put = (key: string, ts: number, contents = false) => ({ event: "put", key, commit_ts: `${ts}`, contents });
const mark = (ts: number) => ({ event: "resolved", position: `1:${ts}:k5` });
const reset = { event: "reset", start: "", end: "" };
const tooOld = { event: "error", code: "too_old", error: "too old" };

/** Describes the events up to the error too_old, with which the mocks end. */
async function describeAll(events: AsyncIterable<WatchEvent>): Promise<string> {
  const seen: string[] = [];
  await assert.rejects(async () => {
    for await (const event of events) seen.push("key" in event ? `${event.key}@${event.commitTs}` : event.type);
  }, TooOldError);
  return seen.join(" ");
}

const queries = (mock: Mock) => mock.requests.map(({ url }) => url.search.replace("?txn=true&start=&end=&", ""));

test("a watch has the contents and then the changes, and a later watch continues at its position", async (t) => {
  const [db, prefix] = [open(t), unique()];
  const key = Buffer.from(`${prefix}a`);
  const value = Buffer.from("é".repeat(200_000)); // spans chunks, also within a character
  const commitTs = await db.put(key, value);

  const seen = [];
  let since: string | undefined;
  for await (const event of db.watch({ prefix, contents: true })) {
    if (event.type === "resolved") {
      since = event.position;
      break;
    }
    seen.push(event.type === "reset" ? "reset" : event);
  }
  assert.deepEqual(seen, ["reset", { type: "put", key, value, commitTs, contents: true }]);

  const deletedTs = await db.delete(key);
  for await (const event of db.watch({ key, since })) {
    if (event.type === "resolved") continue;
    assert.deepEqual(event, { type: "delete", key, commitTs: deletedTs });
    break;
  }
});

test("a resumed watch drops the repeats, also of a change that preceded the mark", async (t) => {
  const mock = await serve(
    t,
    stream(put("a", 5), put("b", 12), mark(10), put("a", 11), { event: "new" }, "cut"),
    fail("unavailable"),
    stream(put("a", 11), { event: "error", code: "unavailable", error: "stopping" }),
    stream(put("c", 11), put("a", 11), put("b", 12), put("a", 13), tooOld),
  );
  assert.equal(await describeAll(open(t, mock.url).watch()), "a@5 b@12 resolved a@11 c@11 a@13");
  assert.deepEqual(queries(mock), ["contents=false", ...Array(3).fill("since=1:10:k5&contents=false")]);
});

test("a reset that was interrupted begins again", async (t) => {
  const mock = await serve(
    t,
    stream(mark(10), put("a", 12), reset, put("b", 3, true), "cut"),
    stream(reset, put("a", 2, true), put("b", 3, true), mark(10), put("a", 12), "cut"),
    stream(tooOld),
  );
  assert.equal(await describeAll(open(t, mock.url).watch()), "resolved a@12 reset b@3 reset a@2 b@3 resolved a@12");
  assert.deepEqual(queries(mock).slice(1), ["since=1:10:k5&contents=true", "since=1:10:k5&contents=false"]);
});

test("too many keys without a mark make a watch resume with its contents", () => {
  const progress = new WatchProgress("1:1", false);
  for (let i = 0; i < 70; i++) progress.accept({ type: "delete", key: Buffer.alloc(1 << 20, i), commitTs: 5n });
  progress.accept({ type: "resolved", position: "1:4" });
  assert.equal(progress.resumeQuery().contents, true);

  progress.accept({ type: "resolved", position: "1:5" });
  progress.accept({ type: "delete", key: Buffer.of(1), commitTs: 6n });
  assert.equal(progress.resumeQuery().contents, false);
});

test("a watch leaves a silent gateway", async (t) => {
  const [silent, next] = [await serve(t, stream(mark(10))), await serve(t, stream(put("a", 11)))];
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const events = openInOrder(t, [silent.url, next.url]).watch();
  await events.next();

  const waiting = events.next();
  await nextTurn();
  t.mock.timers.tick(35_000);
  t.mock.timers.reset();
  await until("the watch resumes", () => next.requests.length > 0);
  assert.equal((await waiting).value.type, "put");
  assert.equal(silent.requests.length, 1);
});

test("a watch ends with an abort or the client, and fails if it cannot begin", async (t) => {
  const db = open(t, (await serve(t, stream(mark(10)))).url);
  const stop = new AbortController();
  const [aborted, closed] = [db.watch({ signal: stop.signal }), db.watch()];
  await Promise.all([aborted.next(), closed.next()]);

  const [rejected, ended] = [assert.rejects(aborted.next(), { name: "AbortError" }), closed.next()];
  stop.abort();
  await rejected;
  db.close();
  assert.equal((await ended).done, true);

  const unreachable = open(t, await stopped(t), { timeoutMs: 200 });
  await assert.rejects(unreachable.watch().next(), UnavailableError);
});
