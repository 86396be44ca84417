// What an operator looks for first, on a cluster of flotilla init that the tests take through its troubles in turn.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, before } from "node:test";
import type { Browser } from "playwright-core";
import type { Host } from "../src/api/types";
import { launch, type Tab } from "./browser";
import { until } from "./cluster";
import { Production } from "./production";
import { steps } from "./steps";

const cluster = new Production();
let browser: Browser;
let tab: Tab;
let token: string;
const responses: Promise<string>[] = [];

const step = steps(() => tab);
const row = (table: string, text: string) =>
  tab.page.getByRole("table", { name: table, exact: true }).locator("tbody tr", { hasText: text });
const cell = (table: string, text: string, column: string) => row(table, text).locator(`[data-name="${column}"]`);
const served = (as: Parameters<Production["put"]>[1]) =>
  until("a served request", async () => (await cluster.put("order/1", as)) < 300);

before(async () => {
  browser = await launch();
  await cluster.init();
  await cluster.run("access", "token", "enable");
  await cluster.run("app", "add", "shop");
  await cluster.run("app", "add", "kube", "--etcd");
  await cluster.run("app", "add", "reports", "--keyspace", "shop", "--read-only");
  token = (await cluster.run("access", "token", "add", "shop", "--keyspace", "shop", "--expires-in", "90d")).trim();
  await served({ token });
  await served({ user: "shop" });

  tab = await cluster.open(browser, "admin");
  tab.page.on("response", (response) => responses.push(response.text().catch(() => "")));
});

after(async () => {
  await browser?.close();
  await cluster.close();
});

step("the header, the title and a dialog have the cluster's name", async () => {
  await tab.go("stores");
  await tab.page.locator("header").getByText("prod", { exact: true }).waitFor({ timeout: 15_000 });
  await until("the title", async () => (await tab.page.title()).startsWith("prod · Stores · "));
  await tab
    .button(/^Drain store/)
    .first()
    .click();
  assert.match(await tab.dialog.innerText(), /This changes the cluster prod\./);
  await tab.audit("dialog");
  await tab.page.keyboard.press("Escape");

  await tab.go("settings");
  assert.match(await row("Settings", "cluster-name").innerText(), /prod\s+changed\s+none\s+the file /);
});

step("the hosts are those of flotilla host list", async () => {
  const listed: { name: string; zone: string; stores: { id: number }[] }[] = JSON.parse(
    await cluster.run("host", "list", "-o", "json"),
  );
  await tab.go("hosts");
  assert.equal(await row("Hosts", "").count(), listed.length);
  for (const { name, zone, stores } of listed) {
    const servers = new RegExp(`Up\\s*${zone}\\s*Up.*Up\\s*store ${stores[0]?.id}, \\d+ replicas\\s*Up`, "s");
    await row("Hosts", name).filter({ hasText: servers }).waitFor();
  }
  assert.equal(await row("Hosts", "leader").count(), 1);
  assert.equal(await row("Hosts", "separate roles").count(), listed.length);
  await tab.audit("hosts");
});

step("the overview has the gateways and the backup's age", async () => {
  await tab.go("");
  await tab.card("Gateways").getByText("3 of 3 up").waitFor();
  await tab.card("Last backup").getByText("No backup of all keys has been reported.").waitFor();
  await cluster.run("backup", "create", "backups", "--state-dir", "state");
  await tab
    .card("Last backup")
    .getByText(/^\d+ s old$/)
    .waitFor();
  await tab.audit("overview");
});

step("an application has its keyspace, its credentials and its requests, and no secret reaches the page", async () => {
  await tab.go("apps");
  await cell("Applications", "reads and writes keyspace shop", "Credentials")
    .filter({ hasText: /1 certificate and 1 token\s*the first expires in 90 days/ })
    .waitFor();
  await cell("Applications", "reads and writes keyspace shop", "Requests").getByText("in the last hour").waitFor();
  await cell("Applications", "reports", "Last use").getByText("not recently").waitFor();
  await row("Other users", "administers the cluster").waitFor();
  await row("Other users", "makes backups").waitFor();

  await tab.tabTo(tab.page.getByRole("link", { name: "shop", exact: true }));
  await tab.page.keyboard.press("Enter");
  await row("Credentials", token.split("_")[1] ?? "")
    .filter({ hasText: /Valid\s*in 90 days.*\d+ (s|min) ago/s })
    .waitFor();
  await row("Credentials", "Certificate")
    .filter({ hasText: /Valid\s*in 36\d days.*\d+ (s|min) ago/s })
    .waitFor();
  await row("Permissions", "shop").getByText(`https://${cluster.hosts[2]}:8379`).waitFor();

  const received = (await Promise.all(responses)).join();
  const hash = createHash("sha256").update(token).digest();
  assert.ok(received.includes(token.split("_")[1] ?? ""), "the responses have the token's serial number");
  for (const secret of [token.split("_")[2] ?? "", hash.toString("hex"), hash.toString("base64")]) {
    assert.ok(!received.includes(secret));
  }
});

step("rejected requests are counted, and a revocation is shown", async () => {
  await served({ token });
  assert.equal(await cluster.put("order/1", { user: "reports" }), 403);
  await tab.go("");
  await tab
    .card("Requests at the gateways")
    .getByText(/\d+ requests? (was|were) rejected/)
    .waitFor({ timeout: 30_000 });

  await tab.go("apps");
  await cell("Applications", "reports", "Errors in the last hour").getByText("1 rejected").waitFor();
  await cluster.run("access", "revoke", "--user", "reports", "--yes");
  await cell("Applications", "reports", "Credentials").getByText("none is valid").waitFor();
  await cluster.run("access", "revoke", "--serial", "1f2e3d");
  await row("Revoked serial numbers", "1f2e3d").waitFor();
  await tab.audit("apps");

  await tab.go("apps?name=reports");
  await tab.card("Requests").getByText("because the user lacks a permission").waitFor();
  await row("Credentials", "Certificate").getByText("Revoked").waitFor();
  await tab.card("Credentials").getByText("are revoked").waitFor();
  await tab.audit("app-revoked");
  await tab.go("apps?name=shop");
  await tab.audit("app");

  await tab.go("apps?name=reports");
  await tab.page.getByRole("link", { name: "Search the audit log" }).click();
  await row("Audit log", "revoked").first().getByText("admin", { exact: true }).waitFor();
  await tab.go("audit");
  await tab.audit("audit");
});

step("the heat map gives no rows to unused ranges", async () => {
  await tab.go("keys");
  const labels = tab.page.locator(".heat-keys");
  await labels.filter({ hasText: "shop", hasNotText: /unused|keyspaces|first key/ }).waitFor({ timeout: 30_000 });
  await tab
    .card("Heat map")
    .getByText(/\d+ empty, idle regions are not shown\./)
    .waitFor();
  await tab.audit("keys");
});

step("a client is told what it may not see", async () => {
  const client = await cluster.open(browser, "shop");
  await client.go("");
  await client.card("Recent events").getByText("Only an administrator may read the audit log").waitFor();
  await client.go("audit");
  await client.card("Audit log").getByText("Only an administrator may read the audit log").waitFor();
  await client.go("apps");
  await client.page.getByText("Only an administrator may see certificates and tokens.").waitFor();
  assert.deepEqual(await client.page.locator("tbody strong").allInnerTexts(), ["shop"]);
  await client.audit("apps-of-client");
  await client.page.close();
});

step("a lost host is one problem with one short command", async () => {
  const [, , lost = ""] = cluster.hosts;
  // A new leader has never heard from the lost host's gateway, which is the harder case.
  const list = async () => JSON.parse(await cluster.run("host", "list", "-o", "json")) as Host[];
  const scheduler = (await list()).find((h) => h.name === lost)?.schedulers[0];
  if (scheduler && !scheduler.leader) await cluster.run("member", "transfer", scheduler.name);
  await until("the leader on that host", async () =>
    (await list()).some((h) => h.name === lost && h.schedulers[0]?.leader),
  );
  await tab.go("");
  await cluster.kill(lost);
  const finding = tab.page.locator("[data-code=host-down]", { hasText: lost });
  await finding.locator("li", { hasText: /gateway/i }).waitFor({ state: "attached", timeout: 90_000 });
  const problems = tab.page.locator(".findings > li:has(> .warning, > .critical)", { hasNotText: "reports" });
  assert.equal(await problems.count(), 1, (await problems.allInnerTexts()).join("\n"));

  const command = await finding.locator("code").innerText();
  assert.match(command, /^flotilla host list --client-dir \S+$/);
  assert.match(await cluster.paste(command), new RegExp(`${lost} +down`));
  await tab.card("Health").getByText("2 of 3 stores are up.").waitFor();
  await tab.card("Hosts").getByText("1 host is down.").waitFor();
  await tab.card("Gateways").getByText("1 gateway is down.").waitFor();
  await finding.getByText("What this affects").click();
  await tab.audit("overview-lost-host");

  await finding.getByRole("link", { name: `host ${lost}` }).click();
  await row("Hosts", lost)
    .filter({ hasText: /Down\s*c\s*Down.*Down.*Down/s })
    .waitFor();
  assert.equal(await row("Gateways", "Cannot reach").count(), 0);
  await tab.audit("hosts-lost-host");
});

step("a cluster without a running gateway is in trouble", async () => {
  await tab.go("");
  for (const host of cluster.hosts) await cluster.kill(host, ["gateway"]);
  await tab.card("Gateways").getByText("All 3 gateways are down.").waitFor();
  await tab.card("Health").getByText("In trouble").waitFor();
  await tab.audit("overview-no-gateway");
});
