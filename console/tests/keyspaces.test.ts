import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import type { Keyspace, KeyspaceList } from "../src/api/types";
import { launch, Tab } from "./browser";
import { Cluster, until } from "./cluster";

const cluster = new Cluster();
let browser: Browser;
let tab: Tab;

const markup = "<img src=x onerror=alert(1)>";
const rows = () => tab.card("Keyspaces").locator("tbody tr");
const firstIs = (name: string) => rows().first().getByText(name, { exact: true }).waitFor();

before(async () => {
  browser = await launch();
  await cluster.start(1, ["a"], { scheduler: ["--set", "replication.max-replicas=1"] });
  tab = await Tab.open(browser, `http://${cluster.address}/console/`);
});

after(async () => {
  await browser?.close();
  await cluster.close();
});

test("a keyspace shows its load, and its finding leads to it when it is full", async () => {
  await tab.go("keyspaces");
  await tab.page.getByText("The cluster has no keyspaces.").waitFor();
  await cluster.run("keyspace", "create", "orders", "--kind", "transactional");
  await cluster.run("keyspace", "create", "volume", "--prefix", `${markup}\\xfd`);
  await rows().getByText("transactional", { exact: true }).waitFor();
  await tab.page.getByText("Busiest").click();
  let written = 0;
  await until("size and load", async () => {
    await cluster.run("kv", "put", `esc:${markup}\\xfd${written++}`, "v".repeat(100_000));
    const { usage } = await cluster.get<Keyspace>("flotilla/keyspaces/volume");
    return usage.bytes > 2 ** 20 && (await rows().first().innerText()).startsWith("volume");
  });
  await cluster.run("keyspace", "quota", "volume", "--bytes", "1MiB");

  await tab.go("");
  await tab.page.locator("[data-code=keyspace-full]").getByRole("link", { name: "keyspace volume" }).click();
  await rows().getByText("Full", { exact: true }).waitFor();
  await rows().getByText(`${markup}\\xfd`, { exact: true }).waitFor();
  assert.equal(await rows().count(), 1);
  assert.deepEqual(tab.faults, []);
});

test("one keyspace among 1,000 is found, and the page stays small", async () => {
  const model = await cluster.get<Keyspace>("flotilla/keyspaces/orders");
  const keyspaces = Array.from(
    { length: 1000 },
    (_, i): Keyspace => ({
      ...model,
      id: String(i),
      name: i === 998 ? "W".repeat(64) : `app-${i}`,
      quota: { bytes: i === 300 ? 2 ** 28 : (i % 2) * 2 ** 30, requests: i % 3 ? 0 : 2000 },
      usage: { ...model.usage, bytes: i * 2 ** 20, reads_per_second: i === 500 ? 9000 : i },
      ...(i === 997 && { state: "DISABLED", drop_at: "2030-01-01T00:00:00Z" }),
      ...(i === 996 && { prefix: "fd".repeat(256) }),
    }),
  );
  await tab.page.route("**/flotilla/keyspaces", (route) =>
    route.fulfill({ json: { keyspaces } satisfies KeyspaceList }),
  );
  await tab.go("keyspaces");
  await firstIs("app-999");
  assert.ok((await tab.page.locator("*").count()) < 3000);
  await tab.audit();

  await tab.page.getByText("Busiest").click();
  await firstIs("app-500");
  await tab.page.getByText("Fullest").click();
  await firstIs("app-300");
  await tab.button("Show more").click();
  await rows().nth(249).waitFor();
  await tab.page.getByRole("searchbox").fill("APP-742");
  await firstIs("app-742");
});
