// The page behind flotilla console, on a cluster with TLS.

import assert from "node:assert/strict";
import { test } from "node:test";
import { launch, Tab } from "./browser";
import { Cluster, freeAddress, until } from "./cluster";

const files = { "ca-path": "ca.pem", "cert-path": "cert.pem", "key-path": "key.pem" };
const paths = (role: string) => Object.entries(files).map(([key, file]) => `${key}=certs/${role}/${file}`);
const names = ['cert-scheduler-cn=["scheduler"]', 'cert-peer-cn=["store"]', 'cert-admin-cn=["admin"]'];
const security = (role: string) => [...paths(role), ...names].flatMap((setting) => ["--set", `security.${setting}`]);

test("a link works once, an administrator may change the cluster, and a client may only look", async (t) => {
  const cluster = new Cluster();
  t.after(() => cluster.close());
  const browser = await launch();
  t.after(() => browser.close());
  await cluster.run("cert", "init", "--hosts", "127.0.0.1");
  const scheduler = await freeAddress();
  const ports = ["--client-urls", `https://${scheduler}`, "--peer-urls", `https://${await freeAddress()}`];
  const single = ["--set", "replication.max-replicas=1", "--status-addr", await freeAddress()];
  cluster.spawn(["scheduler", "--data-dir", "scheduler", ...ports, ...single, ...security("scheduler")]);
  const addresses = ["--addr", await freeAddress(), "--status-addr", await freeAddress(), "--scheduler", scheduler];
  cluster.spawn(["store", "--data-dir", "store", ...addresses, ...security("store")]);

  const open = async (role: string) => {
    const flags = ["--scheduler", scheduler, ...paths(role).map((path) => `--${path}`)];
    await until("a healthy cluster", () => cluster.run("status", "--check", ...flags));
    const proxy = cluster.spawn(["console", ...flags]);
    const link = await until("the link", () => /http:\S+token=\S+(?=\n)/.exec(proxy.output)?.[0]);
    const tab = await Tab.follow(browser, link);
    await tab.card("Health").getByText("The only store is up.").waitFor();

    const stranger = await browser.newPage();
    assert.equal((await stranger.goto(link))?.status(), 403);
    assert.equal((await stranger.goto(tab.page.url()))?.status(), 403);

    await tab.page.getByRole("link", { name: "Stores", exact: true }).click();
    await tab.button(/^Label store/).click();
    await tab.dialog.getByRole("textbox").fill(`rack=${role}`);
    return tab;
  };

  const client = await open("client");
  await client.dialog.getByText("Only an administrator's certificate").waitFor();
  assert.ok(await client.button("Stage").isDisabled());
  await assert.rejects(cluster.paste(await client.dialog.locator("code").innerText()), /administrator/);

  const admin = await open("admin");
  await admin.confirm();
  await admin.card("Staged plan").getByText("rack=admin").waitFor();

  await admin.page.getByRole("link", { name: "Overview" }).click();
  await admin.page.locator("[data-code=no-backup]").getByRole("link", { name: "How to fix it" }).click();
  await admin.page.locator("#manual-no-backup:focus").waitFor();
  assert.deepEqual([...client.faults, ...admin.faults], []);
});
