// What a newcomer does with flotilla demo --load.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Figures } from "../src/api/types";
import { launch, Tab } from "./browser";
import { Cluster, until } from "./cluster";

test("the demo's page shows its load, versions of keys, waiters for a lock, an election and a restart", async (t) => {
  const cluster = new Cluster();
  t.after(() => cluster.close());
  const browser = await launch();
  t.after(() => browser.close());
  await cluster.startDemo();
  const tab = await Tab.open(browser, `http://${cluster.address}/console/`);

  await tab.go("");
  await tab
    .card("Requests")
    .locator("strong", { hasText: /^[1-9]/ })
    .waitFor();
  await tab
    .card("Latency")
    .locator("strong", { hasText: /\d [µm]?s$/ })
    .last()
    .waitFor();
  await tab.card("Requests").locator("canvas").waitFor();
  await tab.audit();

  for (const value of ["first", "second"]) await cluster.run("kv", "put", "zebra/1", value);
  await tab.go("keys");
  await tab.page.getByLabel("First key").fill("zebra/");
  await tab.page.keyboard.press("Enter");
  await tab.button("zebra/1").click();
  assert.match(await tab.page.getByRole("table", { name: "Versions" }).innerText(), /second.*first/s);

  // Bounds of regions are encoded in this cluster, and the page hides that.
  await tab.card("Key").getByRole("link").click();
  await tab.button(/^Split region/).click();
  await tab.dialog.getByRole("textbox").fill("zebra/0");
  await tab.confirm();
  await until("the split", async () => (await cluster.run("region", "list")).includes("zebra/0"));
  await tab.page
    .locator(".heat-keys")
    .getByText(/^\w+\/\w*$/)
    .first()
    .waitFor();

  await tab.go("locks");
  const contention = ["--pessimistic", "--keys=1", "--keys-per-txn=1", "--inflight=16", "--duration=2m"];
  const clients = cluster.spawn(["bench", "txn", "--scheduler", cluster.address, ...contention]);
  const queue = /\d{18}\s+began .*\d{18} .*and \d+ more/s;
  await until("a holder and its queue", async () => queue.test(await tab.card("Who waits for whom").innerText()));
  await tab.audit();
  await clients.kill();

  const stores = async () => (await cluster.get<Figures>("flotilla/figures")).stores;
  const { id } = await until("a leader", async () => (await stores()).find((s) => s.leaders > 0));
  await tab.go("stores");
  await tab.button(`Kill store ${id}`).click();
  await tab.confirm();
  const row = tab.page.getByRole("row").filter({ has: tab.page.getByText(`Store ${id}`, { exact: true }) });
  await row.locator("[data-name=Leaders]").getByText("0", { exact: true }).waitFor();
  await tab.button(`Restart store ${id}`).click();
  await tab.confirm();
  await row.getByText("Up", { exact: true }).waitFor();
  assert.deepEqual(tab.faults, []);
});
