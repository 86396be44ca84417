// What the console and flotilla status both say of applications, deadlines, backups and disks.

import assert from "node:assert/strict";
import { readdirSync, readFileSync, renameSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import type { App } from "../src/api/types";
import { launch, Tab } from "./browser";
import { Cluster, freeAddress, until } from "./cluster";

const cluster = new Cluster();
let browser: Browser;
let tab: Tab;
let gateway: string;
let etcdAddress: string;

const markup = "<img src=x onerror=alert(1)>";
const put = (...args: string[]) => cluster.run("kv", "put", "--keyspace", "shop", ...args);
const row = (card: string, text: string) => tab.card(card).locator("tbody tr", { hasText: text });
const property = (card: string, name: string) => tab.card(card).locator(`dt:text-is("${name}") + dd`).innerText();
const finding = (code: string) => tab.page.locator(`[data-code=${code}]`);

/** Sends a request to etcd's API, and returns the revision after it. */
async function etcd(route: string, body: object): Promise<string> {
  const response = await fetch(`http://${etcdAddress}/v3/${route}`, { method: "POST", body: JSON.stringify(body) });
  assert.ok(response.ok, route);
  return (await response.json()).header.revision;
}

before(async () => {
  browser = await launch();
  await cluster.start(1, ["a"], {
    scheduler: ["--set", "replication.max-replicas=1", "--set", "console.browse-keys=true"],
  });
  await cluster.run("keyspace", "create", "shop", "--kind", "transactional");
  await cluster.run("keyspace", "create", "kube", "--etcd");
  gateway = await freeAddress();
  etcdAddress = await freeAddress();
  cluster.spawn(["gateway", "--addr", gateway, "--scheduler", cluster.address, "--etcd", `kube=${etcdAddress}`]);
  tab = await Tab.open(browser, `http://${cluster.address}/console/`);
});

after(async () => {
  await browser?.close();
  await cluster.close();
});

test("a chain shows its changes, and a failed check stays until one passes", async () => {
  const backup = () =>
    cluster.run("backup", "create", "backups", "--state-dir", "state", "--keyspace", "shop", "--incremental");
  const check = () => cluster.run("backup", "check", "backups", "--keep", "3");
  await backup();
  for (const key of ["order/1", "order/2"]) {
    await put(key, "paid");
    await backup();
  }
  assert.match(await cluster.run("status"), /0 keys, 0B at its start, and 2 changes since/);
  await tab.go("backups");
  assert.equal(await row("Partial backups", "shop").locator("td").last().innerText(), "2");
  await tab.card("Nightly check").getByText("No check of the backups").waitFor();

  const directory = join(cluster.directory, "backups");
  renameSync(directory, `${directory}.away`);
  await assert.rejects(check());
  await finding("backup-check-failed").getByText("missing or cannot be read").waitFor();
  renameSync(`${directory}.away`, directory);

  const files = readdirSync(directory, { recursive: true, encoding: "utf8" });
  const file = join(directory, files.find((name) => name.includes("changes-")) ?? "");
  const intact = readFileSync(file);
  writeFileSync(file, Buffer.alloc(intact.length));
  await assert.rejects(check());
  await row("Nightly check", "is damaged").getByText("Failed").waitFor();
  await tab.audit();

  writeFileSync(file, intact);
  await cluster.paste((await finding("backup-check-failed").locator("code").innerText()).replace("URL", "backups"));
  await row("Nightly check", "Passed").waitFor();
  await finding("backup-check-failed").waitFor({ state: "detached" });
});

test("a key shows its deadline", async () => {
  await put("session", "open", "--ttl", "5h");
  await put("settings", "dark");
  await tab.go("keys?keyspace=shop");
  await row("Keys and values", "session").getByText("expires in 5 h").waitFor();
  assert.doesNotMatch(await row("Keys and values", "settings").innerText(), /expires/);
  await row("Keys and values", "session").getByRole("button").click();
  assert.match(await property("Key", "Expires"), /^in 5 h, at /);
  await row("Key", "deadline").waitFor();
  await tab.audit();
});

test("an etcd keyspace shows its keys, revision and leases", async () => {
  await until("etcd's API", () => etcd("kv/put", { key: btoa("/pods/a"), value: btoa(markup) }));
  await etcd("lease/grant", { ID: "9223372036854775807", TTL: 3600 });
  const revision = await etcd("kv/put", { key: btoa("/leader"), value: btoa("b"), lease: "9223372036854775807" });

  for (const view of ["keys", "keys?keyspace=kube"]) {
    await tab.go(view);
    await row("Keys and values", "/pods/a").getByText(markup).waitFor();
    assert.doesNotMatch(await tab.page.locator("main").innerText(), /\\x0/);
  }
  assert.equal(await property("Revision and leases", "Revision"), revision);
  assert.equal(await property("Revision and leases", "Keys"), "2");
  assert.match(await row("Revision and leases", "7fffffffffffffff").innerText(), /60 min\s+1$/);

  await row("Keys and values", "/leader").getByRole("button").click();
  assert.equal(await property("Key", "Lease"), "7fffffffffffffff");
  assert.equal(await property("Key", "Modified"), `at revision ${revision}`);
  await tab.audit();
});

test("applications are listed with their endpoints", async () => {
  await cluster.run("app", "add", "reports", "--keyspace", "shop", "--read-only");
  await cluster.run("app", "add", "apiserver", "--keyspace", "kube");
  await tab.go("apps?name=reports");
  await row("Permissions", "shop").getByText(`http://${gateway}`).waitFor();
  await tab.go("apps?name=apiserver");
  await row("Permissions", "kube").getByText(`http://${etcdAddress}`).waitFor();
  assert.match(await cluster.run("status"), new RegExp(`apiserver +kube +write +etcd +http://${etcdAddress}`));

  const { apps } = await cluster.get<{ apps: App[] }>("flotilla/apps");
  const json = { apps: apps.map((a) => ({ ...a, keyspace: markup, unopened: [{ gateway: "b:8379" }] })) };
  await tab.page.route("**/flotilla/apps", (route) => route.fulfill({ json }));
  await row("Permissions", markup).getByText("The port is not open on b:8379").waitFor();
  await tab.audit();
});

test("a disk that is filling is reported before it is full", async () => {
  // The reserve leaves the store 3 % of the disk, or what the disk has left.
  const { bavail, blocks, bsize } = statfsSync(cluster.directory);
  const reserve = Math.max(1, Math.round(((bavail - 0.03 * blocks) * bsize) / 2 ** 20));
  const id = await cluster.addStore("--set", `storage.reserve-space=${reserve}MiB`);
  await tab.go("");
  await finding("disk-filling").getByText(`The disk of store ${id} is filling`).waitFor();
  assert.match(await cluster.run("status"), new RegExp(`warning: the disk of store ${id} is filling`));
  assert.equal(await finding("disk-full").count(), 0);
});
