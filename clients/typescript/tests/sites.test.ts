import assert from "node:assert/strict";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { LockHeldError, NotServingError, OutcomeUnknownError, SiteChangedError } from "../src/index.js";
import { openInOrder, until, withFewAttempts } from "./cluster.js";
import { fail, type Handler, json, serve, stopped, stream, succeed } from "./servers.js";

/** With this timeout, a call that waits for a hung gateway fails its test. */
const timeoutMs = 300_000;
const limit = { timeout: 20_000 };

const mark = (ts: number) => ({ event: "resolved", position: `1:${ts}` });
const reset = { event: "reset", start: "", end: "" };
const found = (value: unknown, succeeded = true) =>
  json({ succeeded, position: "1:7", results: [{ found: true, value, commit_ts: "5", deadline: "2100-01-01" }] });

/** Returns a gateway that runs its steps only for requests that fit its promotion. A standby has no promotion. */
async function newSite(t: TestContext, promotion?: number) {
  const site = { promotion, hangs: false, steps: [] as Handler[], choices: [] as string[], served: [] as string[] };
  const mock = await serve(t, (response, request) => {
    const choice = `${request.headers["flotilla-promotion"]}`;
    site.choices.push(choice);
    if (site.hangs) return;
    if (site.promotion !== undefined) response.setHeader("Flotilla-Promotion", site.promotion);
    const fits = site.promotion !== undefined && ["any", `${site.promotion}`].includes(choice);
    if (fits) site.served.push(request.body);
    (fits ? (site.steps.shift() ?? succeed) : fail("not_serving"))(response, request);
  });
  mock.probe = (response) => {
    if (site.hangs) return;
    if (site.promotion === undefined) response.writeHead(503).end();
    else response.writeHead(200, { "Flotilla-Promotion": site.promotion }).end();
  };
  return Object.assign(site, { url: mock.url, mock });
}

async function newPair(t: TestContext) {
  const [east, west] = [await newSite(t, 0), await newSite(t)];
  const switchSites = () => {
    east.promotion = undefined;
    west.promotion = 1;
  };
  const switchAndDisconnect: Handler = (response) => {
    switchSites();
    response.destroy();
  };
  return { east, west, db: openInOrder(t, [east.url, west.url], { timeoutMs }), switchSites, switchAndDisconnect };
}

test("a write waits for the promotion", limit, async (t) => {
  const { east, west, db, switchSites } = await newPair(t);
  await db.get("a");
  east.promotion = undefined;
  const write = db.put("a", "b");
  await until("the standby has rejected the write twice", () => west.choices.length > 1);
  switchSites();
  assert.equal(await write, 7n);
  assert.deepEqual([...east.choices.slice(0, 2), ...west.choices.slice(-2)], ["any", "0", "0", "1"]);
  assert.deepEqual([east.served.length, west.served.length], [1, 1]);
});

test("an old site is never used again", limit, async (t) => {
  const [east, west] = [await newSite(t, 0), await newSite(t, 1)];
  const db = openInOrder(t, [west.url, east.url], { timeoutMs });
  await db.get("a");
  west.mock.server.close().closeAllConnections();
  const write = withFewAttempts(t, () => db.put("a", "b"));
  await assert.rejects(write, { name: NotServingError.name, code: "not_serving" });
  assert.deepEqual(east.served, []);
});

test("an outage of the site that serves is not reported as a switch", limit, async (t) => {
  const { east, db } = await newPair(t);
  east.steps = Array(100).fill(fail("unavailable"));
  const read = withFewAttempts(t, () => db.get("a"));
  await assert.rejects(read, { code: "unavailable" });
});

test("hung gateways do not hide the new site", limit, async (t) => {
  const [first, second, west] = [await newSite(t, 0), await newSite(t, 0), await newSite(t)];
  const db = openInOrder(t, [first.url, second.url, west.url], { timeoutMs });
  await db.get("a");
  first.hangs = second.hangs = true;
  const calls = [db.get("a"), assert.rejects(db.put("a", "b"), OutcomeUnknownError)];
  await until("both requests arrive", () => first.choices.length === 3);

  west.promotion = 1;
  await Promise.all(calls);
  assert.deepEqual([west.served.length, second.choices], [1, []]);
});

test("a silent gateway is skipped until it responds again", limit, async (t) => {
  const [first, second, west] = [await newSite(t, 0), await newSite(t, 0), await newSite(t)];
  first.hangs = second.hangs = true;
  const read = openInOrder(t, [first.url, second.url, west.url], { timeoutMs }).get("a");
  await until("the standby has rejected the read twice", () => west.choices.length > 1);
  assert.deepEqual(second.choices, []);
  second.hangs = false;
  await read;
});

for (const code of ["permission_denied", "failed_precondition"]) {
  test(`${code} is final only from the site that serves`, limit, async (t) => {
    const [standby, east] = [await serve(t, fail(code)), await newSite(t, 0)];
    east.steps = [fail("unavailable"), succeed, fail(code)];
    const db = openInOrder(t, [standby.url, east.url]);
    await db.put("a", "b");
    await assert.rejects(db.put("a", "b"), { code });
    assert.equal(standby.requests.length, 2);
  });
}

test("a cluster without promotions rejects a call while a gateway is down", limit, async (t) => {
  const db = openInOrder(t, [(await serve(t, fail("permission_denied"))).url, await stopped(t)]);
  await assert.rejects(db.get("a"), { code: "permission_denied" });
});

test("an unknown write is not sent to the new site", limit, async (t) => {
  const { east, west, db, switchAndDisconnect } = await newPair(t);
  east.steps = [switchAndDisconnect];
  const update = db.update((tx) => tx.put("a", "b"));
  await assert.rejects(update, OutcomeUnknownError);
  assert.deepEqual(west.choices, []);
});

test("an idempotent update that fails at the new site stays unknown", limit, async (t) => {
  const { east, west, db, switchAndDisconnect } = await newPair(t);
  [east.steps, west.steps] = [[switchAndDisconnect], [fail("invalid_request")]];
  const update = db.update((tx) => tx.put("a", "b"), { idempotent: true });
  await assert.rejects(update, OutcomeUnknownError);
  assert.equal(west.served.length, 1);
});

for (const next of ["commit", "get", "scan"]) {
  test(`a transaction runs again whole if its ${next} meets a switch`, limit, async (t) => {
    const { west, db, switchSites } = await newPair(t);
    west.steps = [found("west"), json({ succeeded: true, results: [], pairs: [] })];
    const result = await db.update(async (tx) => {
      const value = `${await tx.get("a")}`;
      switchSites();
      if (next === "get") await tx.get("b");
      if (next === "scan") await tx.scan().next();
      tx.put("c", value);
      return value;
    });
    assert.deepEqual([result, west.served.length], ["west", next === "commit" ? 2 : 3]);
  });
}

test("a scan does not continue at the new site", limit, async (t) => {
  const { east, west, db, switchSites } = await newPair(t);
  east.steps = [json({ pairs: [{ key: "a" }], position: "1:7", next_page_token: "b" })];
  const entries = db.scan();
  await entries.next();
  switchSites();
  await assert.rejects(entries.next(), SiteChangedError);
  assert.deepEqual(west.served, []);
});

for (const ending of ["disconnects", "hangs", "goes on"]) {
  test(`a watch continues with a reset if the old site ${ending}`, limit, async (t) => {
    const { east, west, db, switchSites } = await newPair(t);
    const put = (ts: number) => ({ event: "put", key: "a", commit_ts: `${ts}` });
    east.steps = [stream(put(8), mark(1), ...(ending === "goes on" ? [mark(2)] : []))];
    const events = db.watch();
    await events.next();
    await events.next();

    switchSites();
    if (ending === "disconnects") east.mock.server.closeAllConnections();
    if (ending === "hangs") east.hangs = true;
    if (ending === "goes on") await db.get("a");
    west.steps = [stream(reset, put(3))];
    assert.deepEqual([(await events.next()).value.type, (await events.next()).value.commitTs], ["reset", 3n]);
    assert.match(`${west.mock.requests.at(-1)?.url}`, /end=&contents=true$/);
  });
}

test("only a promoted site replaces a foreign position by a reset", limit, async (t) => {
  const { east, west, db, switchSites } = await newPair(t);
  east.steps = [fail("failed_precondition")];
  await assert.rejects(db.watch({ since: "2:1" }).next(), { code: "failed_precondition" });

  switchSites();
  west.steps = [fail("failed_precondition"), stream(reset)];
  assert.equal((await db.watch({ since: "2:1" }).next()).value.type, "reset");
  assert.match(`${west.mock.requests.at(-1)?.url}`, /end=&contents=true$/);
});

for (const step of ["another call", "a renewal", "an update", "the release"]) {
  test(`a lock is lost when ${step} learns of the switch`, limit, async (t) => {
    const { west, db, switchSites } = await newPair(t);
    const lost = { code: "lock_lost", message: /promoted/ };
    const lock = await db.lock("l", { ttlSeconds: step === "a renewal" ? 4 : 300 });
    switchSites();
    if (step === "another call") await db.get("a");
    if (step === "a renewal") await once(lock.signal, "abort");
    if (step === "an update")
      await assert.rejects(
        lock.update((tx) => tx.put("a", "b")),
        lost,
      );

    assert.equal(lock.signal.aborted, step !== "the release");
    await assert.rejects(lock.release(), lost);
    assert.equal(west.served.length, step === "another call" ? 1 : 0);
  });
}

test("the new site does not settle an acquisition", limit, async (t) => {
  const { east, west, db, switchAndDisconnect } = await newPair(t);
  east.steps = [switchAndDisconnect];
  west.steps = [(...exchange) => found(JSON.parse(`${east.served[0]}`).success[0].value, false)(...exchange)];
  await assert.rejects(db.lock("l", { wait: false }), LockHeldError);
  assert.equal(west.served.length, 1);
});

test("the new site does not settle a release", limit, async (t) => {
  const { east, west, db, switchAndDisconnect } = await newPair(t);
  const lock = await db.lock("l", { ttlSeconds: 300 });
  east.steps = [switchAndDisconnect];
  await assert.rejects(lock.release(), OutcomeUnknownError);
  assert.deepEqual(west.served, []);
});

test("a waiter acquires at the new site", limit, async (t) => {
  const { east, west, db, switchAndDisconnect } = await newPair(t);
  east.steps = [found("another holder", false), switchAndDisconnect];
  west.steps = [fail("failed_precondition"), stream(reset)];
  await (await db.lock("l")).release();
  assert.equal(west.served.length, 4);
});

test("a rehearsal avoids the site that serves", limit, async (t) => {
  const [east, rehearsal] = [await newSite(t, 0), await serve(t, succeed)];
  t.after(() => delete process.env.FLOTILLA_REHEARSAL);
  process.env.FLOTILLA_REHEARSAL = "1";
  await openInOrder(t, [east.url, rehearsal.url]).put("a", "b");
  assert.deepEqual([east.choices, east.served], [["rehearsal"], []]);

  process.env.FLOTILLA_REHEARSAL = "yes";
  assert.throws(() => openInOrder(t, [east.url]), { code: "invalid_config" });
});
