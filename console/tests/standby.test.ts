// What the consoles of two clusters say during a planned switch from one to the other.

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { launch, Tab, views } from "./browser";
import { Cluster, type Process } from "./cluster";

const east = new Cluster();
const west = new Cluster();
let browser: Browser;
let eastTab: Tab;
let westTab: Tab;
let follower: Process;

// The URL is a text of the user, and must stay text.
const url = join(east.directory, "<img src=x onerror=alert(1)>");

const banner = (tab: Tab) => tab.page.getByRole("complementary", { name: "Role of the cluster" });
const awaitBanner = (tab: Tab, text: RegExp) => banner(tab).filter({ hasText: text }).waitFor();
const follow = () =>
  west.spawn(["standby", "follow", url, "--wait", "--state-dir", "state", "--scheduler", west.address]);

before(async () => {
  browser = await launch();
  const flags = { scheduler: ["--set", "replication.max-replicas=1"] };
  await Promise.all([east, west].map((c) => c.start(1, ["a"], flags)));
  await east.run("kv", "put", "order/1", "paid");
  east.spawn(["backup", "follow", url, "--interval", "1s", "--state-dir", "state", "--scheduler", east.address]);
  follower = follow();
  eastTab = await Tab.open(browser, `http://${east.address}/console/`);
  westTab = await Tab.open(browser, `http://${west.address}/console/`);
});

after(async () => {
  await browser?.close();
  await Promise.all([east.close(), west.close()]);
});

test("every view of a standby has a banner, and none asks for a backup", async () => {
  for (const view of views) {
    await westTab.go(view);
    await awaitBanner(westTab, /is a standby, and serves no application\. It is .* behind its source/);
  }

  await westTab.go("");
  assert.match(await westTab.card("Last backup").innerText(), /begin after its promotion/);
  assert.equal(await westTab.page.locator("[data-code=no-backup]").count(), 0);
  await westTab.audit("standby-overview");

  await banner(westTab).getByRole("link", { name: "Details" }).click();
  await westTab.card("Backups of all keys").getByText("begin after its promotion").waitFor();
  await westTab.card("Standby").getByText(url).waitFor();
  await westTab.card("Standby").getByText("Running on").waitFor();
});

test("the banner says that the follower has stopped", async () => {
  await follower.kill();
  await awaitBanner(westTab, /Its follower does not report/);
  await westTab.card("Standby").getByText("Silent for at least").waitFor();
  await westTab.audit("standby-stopped");

  follower = follow();
  await awaitBanner(westTab, /behind its source\.\s*Details/);
});

test("the banner moves to the old site in a planned switch", async () => {
  await eastTab.go("");
  assert.equal(await banner(eastTab).count(), 0);
  await east.run("standby", "demote", "--yes");
  await awaitBanner(eastTab, /is demoted/);
  await eastTab.page.locator("[data-code=cluster-demoted]").waitFor();
  await eastTab.audit("demoted-overview");

  await westTab.card("Standby").getByText("all its writes are here").waitFor();
  await westTab.audit("standby-complete");
  const line = await westTab.card("Standby").locator("code").innerText();
  await west.paste(`${line} --yes --clock-difference 1s --state-dir state`);
  await banner(westTab).waitFor({ state: "detached" });
  assert.equal(await westTab.card(/Standby|Promotion/).count(), 0);
  await westTab.card("Site").getByText("By promotion 1.").waitFor();
});
