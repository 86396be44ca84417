// One cluster of three schedulers and four stores, which the tests take through its troubles in turn.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before } from "node:test";
import type { Browser } from "playwright-core";
import type { Figures, Heat, Plans, Region, Store } from "../src/api/types";
import { launch, Tab } from "./browser";
import { Cluster, until } from "./cluster";
import { steps } from "./steps";

const cluster = new Cluster();
let browser: Browser;
let tab: Tab;

const markup = "<img src=x onerror=alert(1)>";
const hex = (text: string) => Buffer.from(text).toString("hex");

/** Keys, and how the page must show their beginning. */
const troublesome: [hex: string, shown: string][] = [
  [hex(markup), markup],
  [hex("a'$(touch pasted)\" b"), "a'$(touch pasted)\" b"],
  [hex("b\u202etxt.exe"), "b\\xe2\\x80\\xaetxt.exe"],
  [`${hex("c")}ffc328`, "c\\xff\\xc3("],
  [hex("W".repeat(8192)), "WWWWWWWW"],
  [hex("שלום"), "שלום"],
];

const stores = async (): Promise<Store[]> => (await cluster.get<Figures>("flotilla/figures")).stores;
const regions = async (): Promise<Region[]> => (await cluster.get<{ regions: Region[] }>("regions")).regions;
const plans = () => cluster.get<Plans>("flotilla/plan");
const storeOfZone = async (zone: string) => (await stores()).find((s) => s.labels.zone === zone)?.id ?? "";

before(async () => {
  browser = await launch("--host-resolver-rules=MAP rebound.test 127.0.0.1");
  await cluster.start(3, ["a", "b", "c", "d"], {
    scheduler: ["new-cluster.kind=raw", "console.browse-keys=true", 'replication.location-labels=["zone"]'].flatMap(
      (setting) => ["--set", setting],
    ),
    store: ["--set", "server.slow-request-threshold=1us"],
  });
  for (const [key] of troublesome) await cluster.run("kv", "put", `hex:${key}`, `hex:${key}`);
  tab = await Tab.open(browser, `http://${cluster.address}/console/`);
});

const step = steps(() => tab);

after(async () => {
  await browser?.close();
  await cluster.close();
});

step("every member leads from / to the console", async () => {
  for (const [name, { address }] of cluster.schedulers) {
    await tab.page.goto(`http://${address}/`);
    await tab.page.getByText(`Served by ${name}`).waitFor();
    await tab.card("Health").getByText("All 4 stores are up.").waitFor();
  }
  const { cluster_id: id } = await cluster.get<Figures>("flotilla/figures");
  assert.match(await cluster.run("status"), new RegExp(`cluster ${id} `));
  await tab.page.locator("footer").getByText(`Cluster ${id} `).waitFor();
  await tab.page.locator("header").getByText(id, { exact: true }).waitFor(); // it has no name
});

step("the page and its command lines split at troublesome keys", async () => {
  for (const [i, [key]] of troublesome.entries()) {
    await tab.go("keys");
    await tab.page.getByLabel("A key, or #").fill(`hex:${key}`);
    await tab.button("Find the region").click();
    await tab.button(/^Split region/).click();
    await tab.dialog.getByRole("textbox").fill(`hex:${key}`);
    if (i % 2 === 0) {
      await tab.confirm();
    } else {
      await cluster.paste(await tab.dialog.locator("code").innerText());
      await tab.page.keyboard.press("Escape");
    }
    await until("the split", async () => (await regions()).some((r) => r.start_key.toLowerCase() === key));
    await cluster.healthy();
  }
});

step("a split that fails says why, and a dialog ends with its view", async () => {
  await tab.go(`keys?region=${(await regions())[0]?.id}`); // it has no keys
  await tab.button(/^Split region/).click();
  await tab.button("Split").click();
  await tab.dialog.getByText("too few keys").waitFor();
  await tab.go("stores");
  await tab.dialog.waitFor({ state: "detached" });
});

step("troublesome keys are shown as text", async () => {
  await tab.go("keys");
  for (const [, shown] of troublesome) {
    await tab.card("Keys and values").getByRole("button", { name: shown }).click();
    await until(shown, async () => (await tab.card("Key").getByLabel("Value").inputValue()).startsWith(shown));
    await tab.page.locator(".heat-keys").getByText(shown).waitFor();
  }
  await tab.card("Keys and values").getByRole("button", { name: "WWWWWWWW" }).click();
  await tab.card("Key").getByText("8 KiB").waitFor();
  await tab.card("Key").getByRole("link").click();
  await tab.page.getByRole("table", { name: "Replicas" }).getByText("leader").waitFor();
  assert.equal(await tab.page.locator("main img").count(), 0);
  await tab.audit();
});

step("troublesome labels are rejected, and would be shown as text", async () => {
  await tab.go("stores");
  await tab.button(`Label store ${await storeOfZone("a")}`).click();
  await tab.page.keyboard.type("zone=<img/src=x/onerror=alert(1)>\n");
  await tab.dialog.getByRole("alert").getByText("<img/src=x").waitFor();
  await tab.audit();
  await tab.page.keyboard.press("Escape");

  // No real store has such labels, so the answer is changed on its way.
  const figures = await cluster.get<Figures>("flotilla/figures");
  for (const [i, s] of figures.stores.entries()) {
    const text = [markup, "\u202eabc", "W".repeat(8192), "\ud800"][i] ?? "";
    Object.assign(s, { labels: { zone: text, [text]: text }, address: text, release: text });
  }
  await tab.page.route("**/flotilla/figures", (route) => route.fulfill({ json: figures }));
  await tab.page.getByText(`Zone ${markup}`).waitFor();
  await tab.page.getByText("Zone \\u202eabc").waitFor();
  assert.equal(await tab.page.locator("main img").count(), 0);
  await tab.audit();
  await tab.page.unrouteAll();
});

step("a heat map without any report says so", async () => {
  const heat = await cluster.get<Heat>("flotilla/heat?minutes=5");
  await tab.page.route("**/flotilla/heat?*", (route) =>
    route.fulfill({ json: { ...heat, columns: heat.columns.fill(null) } }),
  );
  await tab.go("keys");
  await tab.page.getByText("No report yet").waitFor();
  await tab.audit();
  await tab.page.unrouteAll();
});

step("slow requests have phases, a region and a client", async () => {
  await tab.go("slow");
  await tab.page.getByRole("searchbox").fill("put");
  const row = tab.page.getByRole("row").filter({ hasText: /put/i }).first();
  assert.match(await row.innerText(), /raft [\d.]+ [µm]?s.*127\.0\.0\.1/s);
  await tab.audit();
  await row.getByRole("link").click();
  await tab.card(/^Region \d+$/).waitFor();
});

step("a leader is moved, a region scattered, and a store evicted", async () => {
  const [region] = await regions();
  await cluster.run("balance", "pause");
  await tab.go(`keys?region=${region?.id}`);
  await tab.button(/^Move the leader/).click();
  const target = await tab.dialog.getByRole("combobox").inputValue();
  await tab.confirm();
  await tab.page
    .getByRole("row")
    .filter({ hasText: `Store ${target}` })
    .getByText("leader")
    .waitFor();
  await until("the end of the move", async () => (await cluster.get<unknown[]>("operators")).length === 0);
  await tab.button(/^Scatter region/).click();
  await tab.confirm();
  assert.match(await cluster.run("events", "--kind", "operator"), /scatter/);
  await cluster.run("balance", "resume");

  const store = (await stores()).find((s) => s.leaders > 0)?.id;
  await tab.go("stores");
  await tab.button(`Evict the leaders of store ${store}`).click();
  await tab.confirm();
  await until("the eviction", async () => (await stores()).some((s) => s.id === store && s.evicted && s.leaders === 0));
  await tab.button(`Stop evicting store ${store}`).click();
  await tab.confirm();
  await tab.button(`Evict the leaders of store ${store}`).waitFor();
});

step("a foreign page changes nothing and reads nothing", async (t) => {
  const server = createServer((_, response) => response.setHeader("Content-Type", "text/html").end("<p>Another site"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const page = await browser.newPage();
  t.after(() => page.close());
  const path = "/pd/api/v1/flotilla/plan/changes";
  const body = '{"kind": "replicas", "replicas": 1}';

  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
  const url = `http://${cluster.address}${path}`;
  await page.evaluate(({ url, body }) => fetch(url, { method: "POST", mode: "no-cors", body }), { url, body });
  await assert.rejects(page.evaluate((url) => fetch(url), `http://${cluster.address}/pd/api/v1/flotilla/keys`));
  await page.setContent(`<iframe src="http://${cluster.address}/console/"></iframe>`);
  assert.equal(page.frames()[1]?.url(), "chrome-error://chromewebdata/");

  // A site can point its own name at the scheduler, and is then of the same origin.
  const rebound = await page.goto(
    `http://${cluster.address.replace("127.0.0.1", "rebound.test")}/pd/api/v1/flotilla/keys`,
  );
  assert.equal(rebound?.status(), 403);
  assert.equal(
    await page.evaluate(async ({ path, body }) => (await fetch(path, { method: "POST", body })).status, { path, body }),
    403,
  );
  assert.deepEqual((await plans()).staged, []);
});

step("a killed store's finding appears within 5 s, and its figures stay with their age", async (t) => {
  const id = await storeOfZone("b");
  await tab.go("");
  await tab.card("Health").getByText("1 store", { exact: true }).waitFor();
  const began = performance.now();
  await cluster.stores.get(id)?.kill();
  const finding = tab.page.locator("[data-code=store-down]", { hasText: `store ${id}` });
  await finding.waitFor({ timeout: 5000 });
  t.diagnostic(`it appeared after ${Math.round(performance.now() - began)} ms`);
  await tab.card("Health").getByText("a store", { exact: true }).waitFor();
  assert.match(await cluster.paste(await finding.locator("code").innerText()), new RegExp(`\\b${id}\\b`));
  await tab.audit();

  await tab.go("stores");
  await tab.page
    .getByRole("row")
    .filter({ hasText: new RegExp(`Store ${id}.*per second.*\\d+ s ago`, "s") })
    .waitFor();
  await tab.audit();
  cluster.stores.get(id)?.start();
  await tab.go("");
  await finding.waitFor({ state: "detached" });
  await cluster.healthy();
});

/** Waits until the page shows a plan that the scheduler would accept. */
async function settledPlan(): Promise<void> {
  await until(
    "a settled cluster",
    async () => !(await cluster.get<{ unsettled?: [] }>("flotilla/plan/preview")).unsettled,
  );
  await tab.tabTo(tab.button("Compute again"));
  const computed = tab.page.waitForResponse("**/plan/preview");
  await tab.page.keyboard.press("Enter");
  await computed;
  await tab.button("Commit the plan").waitFor();
}

step("a stale plan is rejected", async () => {
  await cluster.run("balance", "pause");
  await cluster.run("plan", "drain", await storeOfZone("a"));
  await tab.go("changes");
  await settledPlan();
  await tab.audit();
  await cluster.run("store", "label", await storeOfZone("c"), "rack=7");
  await tab.button("Commit the plan").click();
  await tab.button("Commit").click();
  assert.match(await tab.dialog.locator(".message.critical").innerText(), /label/);
  assert.equal((await plans()).committed, undefined);
  await tab.page.keyboard.press("Escape");
  await tab.button("Drop the staged changes").click();
  await tab.confirm();
  await tab.page.getByText("Nothing is staged").waitFor();
});

step("a store is drained by keyboard alone, with a pause", async () => {
  const id = (await stores()).toSorted((a, b) => b.regions - a.regions)[0]?.id;
  const { keyboard } = tab.page;
  const act = async (name: string, verb: string) => {
    await tab.tabTo(tab.button(name));
    await keyboard.press("Enter");
    await tab.tabTo(tab.button(verb));
    await keyboard.press("Enter");
    await tab.dialog.waitFor({ state: "detached" });
  };
  await cluster.run("transfers", "limit", "--at-once", "0");
  await tab.page.goto(`http://${cluster.address}/`);
  await tab.tabTo(tab.page.getByRole("link", { name: "Stores", exact: true }));
  await keyboard.press("Enter");
  await act(`Drain store ${id}`, "Stage");
  await settledPlan();

  // A second Enter must not do the harm.
  await tab.tabTo(tab.button("Commit the plan"));
  await keyboard.press("Enter");
  assert.match(await tab.dialog.locator("code").innerText(), /^flotilla plan commit \w+ --scheduler /);
  await keyboard.press("Enter");
  await tab.dialog.waitFor({ state: "detached" });
  assert.equal((await plans()).committed, undefined);

  await act("Commit the plan", "Commit");
  await tab.page.locator("main:focus").waitFor();
  await act("Pause the plan", "Pause");
  await tab.card("Plan 1").getByText("Paused").waitFor();
  await act("Resume the plan", "Resume");
  await tab.page.getByRole("table", { name: "Transfers" }).getByText(`${id} →`).first().waitFor();
  await tab.audit();
  await cluster.run("transfers", "limit", "--reset");
  await tab.card("Plan 1").getByText("Done").waitFor();
  assert.ok((await stores()).every((s) => s.id !== id));
});

step("a store of the same zone is offered as a replacement, and the commit names a loss of safety", async () => {
  const [first, second] = await stores();
  const other = await cluster.addStore("--staged", "--labels", `zone=${second?.labels.zone}`);
  const same = await cluster.addStore("--staged", "--labels", `zone=${first?.labels.zone}`);
  await tab.go("stores");
  await tab.button(`Admit store ${same}`).waitFor();
  await tab.button(`Replace store ${first?.id}`).click();
  assert.equal(await tab.dialog.getByRole("combobox").inputValue(), same);
  await tab.dialog.getByRole("combobox").selectOption(other);
  await tab.confirm();
  await tab.button("Commit the plan").click();
  await tab.dialog.getByText("no longer survives the loss of a zone").waitFor();
  await tab.page.keyboard.press("Escape");
  await cluster.run("plan", "clear");

  await tab.go("stores");
  await tab.button(`Admit store ${same}`).click();
  await tab.confirm();
  assert.deepEqual((await plans()).staged, [{ kind: "join", store: same }]);
  await cluster.run("plan", "clear");
});

step("the page survives the loss of the scheduler's leader, and then of its own member", async () => {
  await until("the first member to lead", () => cluster.run("member", "transfer", "scheduler-1"));
  await tab.go("hosts");
  await tab.page.evaluate("window.sameDocument = true");
  const scheduler = (name: string) => tab.card("Schedulers").getByRole("row").filter({ hasText: name });
  await scheduler("scheduler-1").getByText("Leader").waitFor();
  await cluster.schedulers.get("scheduler-1")?.kill();
  await scheduler("scheduler-1").getByText("Down").waitFor();
  await tab.card("Schedulers").getByText("Leader").waitFor();
  await tab.go("");
  await tab.page.locator("[data-code=scheduler-down]").getByText("scheduler scheduler-1", { exact: true }).waitFor();
  await tab.go("stores");
  await tab
    .button(/^Label store/)
    .first()
    .click();
  await tab.dialog.getByRole("textbox").fill("rack=1");
  await tab.confirm();
  await tab.card("Staged plan").getByText("rack=1").waitFor();
  assert.ok(await tab.page.evaluate("window.sameDocument"));

  cluster.schedulers.get("scheduler-1")?.start();
  await cluster.healthy();
  await cluster.schedulers.get("scheduler-3")?.kill();
  await tab.page.getByRole("alert").getByText("The page shows the cluster as it was at").waitFor();
  await tab.page.getByRole("link", { name: "Open scheduler-2" }).click();
  await tab.page.getByText("Served by scheduler-2").waitFor();
  await tab.card("Staged plan").getByText("rack=1").waitFor();
});
