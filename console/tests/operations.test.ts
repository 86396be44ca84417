// What the operator of an application's cluster looks up: its keys, remedies, backups and gateways.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import type { Gateway } from "../src/api/types";
import { launch, Tab } from "./browser";
import { Cluster, freeAddress, until } from "./cluster";

const cluster = new Cluster();
let browser: Browser;
let tab: Tab;

const put = (keyspace: string, key: string, value = "v") =>
  cluster.run("kv", "put", "--keyspace", keyspace, key, value);
const link = (name: string) => tab.page.getByRole("link", { name, exact: true });

before(async () => {
  browser = await launch();
  await cluster.start(1, ["a"], {
    scheduler: ["--set", "replication.max-replicas=1", "--set", "console.browse-keys=true"],
  });
  for (const name of ["shop", "mail"]) await cluster.run("keyspace", "create", name, "--kind", "transactional");
  await Promise.all([put("shop", "cart/1"), put("shop", "order/1"), put("mail", "inbox/1")]);
  cluster.spawn(["gateway", "--addr", await freeAddress(), "--scheduler", cluster.address]);
  tab = await Tab.open(browser, `http://${cluster.address}/console/`);
});

after(async () => {
  await browser?.close();
  await cluster.close();
});

test("keys have the names of their keyspaces, and one keyspace can be chosen", async () => {
  const keys = tab.card("Keys and values").locator("tbody button");
  const listed = (...want: string[]) =>
    until(`the keys ${want}`, async () => {
      const shown = await keys.allInnerTexts();
      assert.deepEqual(
        shown.map((text) => text.replace(/\s+/, " ")),
        want,
      );
      return true;
    });
  await tab.go("keys");
  await listed("shop cart/1", "shop order/1", "mail inbox/1");
  await keys.last().click();
  assert.equal(await tab.card("Key").getByRole("textbox", { name: "Key" }).inputValue(), "inbox/1");
  assert.doesNotMatch(await tab.page.locator("main").innerText(), /\\x0/);
  await tab.audit();

  await tab.page.getByRole("combobox", { name: "Keyspace" }).selectOption("shop");
  await listed("shop cart/1", "shop order/1");
  await tab.page.locator(".heat-keys", { hasText: /^shop$/ }).waitFor();
  assert.ok(await tab.button("Next").isDisabled());
  await tab.page.getByLabel("First key").fill("o");
  await tab.button("List").click();
  await listed("shop order/1");

  await tab.page.getByPlaceholder("A key, or #id").fill("order/1");
  await tab.button("Find the region").click();
  await tab
    .card(/^Region \d/)
    .getByText("end of shop")
    .waitFor();
  await tab.button(/^Split region/).click();
  await tab.dialog.getByLabel("within shop").fill("order/");
  await tab.confirm();
  await tab.page.locator(".heat-keys", { hasText: /^shop\s*shop\s*order\/$/ }).waitFor();

  await tab.go("keys?keyspace=gone");
  await tab.page.getByText("There is no keyspace gone").waitFor();
  await tab.go("keyspaces");
  await link("mail").click();
  await listed("mail inbox/1");
});

test("a finding opens its remedy, whose links lead on through the manual", async () => {
  await tab.go("");
  await tab.page.locator("[data-code=no-backup]").getByRole("link", { name: "How to fix it" }).click();
  const heading = tab.page.locator("#manual-no-backup:focus");
  const top = (await heading.boundingBox())?.y ?? 0;
  assert.ok(top > 52 && top < 780, `the remedy is on the screen, and not at ${top}`);
  await tab.audit();

  await tab.page.locator('#manual-no-backup ~ * a[href^="#/manual?page=run/"]').first().click();
  await tab.page.locator("article:not(:has(#manual-no-backup)) :focus").waitFor();
  await tab.page.goBack();
  await heading.waitFor();
  assert.deepEqual(tab.faults, []);
});

test("the manual shows its pictures", async () => {
  await tab.page.goto(tab.page.url().replace(/#.*/, "#/manual?page=reference/performance.md"));
  await tab.page
    .locator("article img")
    .first()
    .evaluate((image: HTMLImageElement) => image.decode());
  await tab.audit("manual");
});

test("a backup shows times that can be restored, and leaves when it is pruned", async () => {
  const backup = (...args: string[]) => cluster.run("backup", "create", "backups", "--state-dir", "state", ...args);
  const rows = tab.card("Backups of all keys").locator("tbody tr");
  await tab.go("backups");
  await link("Set one up").waitFor();

  await backup();
  await backup();
  await backup("--incremental");
  await put("shop", "order/1", "paid");
  await cluster.run("backup", "prune", "backups", "--keep", "2");
  await backup("--incremental");
  await cluster.run("backup", "create", "mail", "--state-dir", "state", "--keyspace", "mail");
  await tab.page.reload();
  await tab.card("Partial backups").getByText("in keyspace mail").waitFor();
  assert.deepEqual([await rows.count(), await rows.locator(".periods time").count()], [2, 3]);

  const [from = "", to = ""] = await rows.first().locator(".periods time").allInnerTexts();
  for (const [at, value] of [
    [from, "v"],
    [to, "paid"],
  ] as const) {
    await cluster.run("keyspace", "create", value, "--kind", "transactional");
    const copy = ["--from-keyspace", "shop", "--keyspace", value];
    await cluster.run("restore", "backups", "--state-dir", "state", "--at", at, ...copy);
    assert.equal((await cluster.run("kv", "get", "--keyspace", value, "order/1")).trim(), value);
  }
  await cluster.paste((await tab.page.locator("main code").innerText()).replace("URL", "backups"));
  await tab.audit();
});

test("a gateway is listed with its state", async () => {
  await tab.go("hosts");
  await tab.card("Gateways").getByText("Up", { exact: true }).waitFor();

  const gateways: Gateway[] = [
    { address: "a:8379", age_seconds: 180, silent: true },
    { address: "b:8379", age_seconds: 1, silent: false, unreachable: [{ kind: "store", id: "1" }] },
  ];
  await tab.page.route("**/flotilla/gateways", (route) => route.fulfill({ json: { gateways } }));
  await tab.page.reload();
  await tab.card("Gateways").getByText("No report for 3 min").waitFor();
  await tab.card("Gateways").getByText("Cannot reach store 1").waitFor();
  await tab.audit();
});

test("the summary has no count of zero", async () => {
  for (const store of cluster.stores.values()) await store.kill();
  await tab.go("");
  await tab.card("Health").getByText("no majority").waitFor();
  await tab.card("Health").getByText("Does not survive the loss of").waitFor();
  assert.doesNotMatch(await tab.card("Health").innerText(), /\b0 (?!of)/);
});
