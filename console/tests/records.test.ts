// The long lists: the settings, the audit log, and 1,000 applications.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import type { Access, App, Events, Setting, Usage } from "../src/api/types";
import { launch, Tab } from "./browser";
import { Cluster, until } from "./cluster";

const cluster = new Cluster();
let browser: Browser;
let tab: Tab;

const markup = "<img src=x onerror=alert(1)>";
const rows = (table: string) => tab.page.getByRole("table", { name: table, exact: true }).locator("tbody tr");
const shownEvents = async () => (await rows("Audit log").locator("[data-name=Number]").allInnerTexts()).map(Number);

before(async () => {
  browser = await launch();
  await cluster.start(1, ["a"], { scheduler: ["--set", "replication.max-replicas=1"] });
  tab = await Tab.open(browser, `http://${cluster.address}/console/`);
});

after(async () => {
  await browser?.close();
  await cluster.close();
});

test("settings show their values, their defaults, and which were changed", async () => {
  await cluster.run("config", "set", "gc.life-time=5h");
  await tab.go("settings");
  const setting = async (key: string) =>
    (await rows("Settings").filter({ hasText: key }).innerText()).replace(/\s+/g, " ");
  assert.equal(await rows("Settings").count(), (await cluster.get<Setting[]>("flotilla/settings")).length);
  assert.equal(await setting("gc.life-time"), "gc.life-time 5h changed 3h flotilla config set");
  assert.equal(await setting("gc.run-interval"), "gc.run-interval 10m 10m the default");
  assert.match(await setting("max-replicas"), /^replication.max-replicas 1 changed 3 the flag /);
  await tab.audit("settings");

  await tab.card("Settings").getByRole("radio", { name: "Changed" }).check();
  assert.deepEqual(await rows("Settings").locator("code").allInnerTexts(), [
    "replication.max-replicas",
    "gc.life-time",
  ]);
  await tab.page.getByRole("searchbox").fill("GC.");
  await rows("Settings").nth(1).waitFor({ state: "detached" });
});

test("the audit log is read back to its beginning and forward again, by keyboard", async () => {
  for (let limit = 100; limit < 220; limit++) {
    const body = JSON.stringify({ "schedule.leader-schedule-limit": limit });
    assert.ok((await fetch(`http://${cluster.address}/pd/api/v1/config`, { method: "POST", body })).ok);
  }
  await tab.go("audit");

  /** Presses a button until it is disabled, and returns the events of each page. */
  const turn = async (name: string): Promise<number[][]> => {
    const pages = [await shownEvents()];
    await tab.tabTo(tab.button(name));
    while (await tab.button(name).isEnabled()) {
      await tab.page.keyboard.press("Enter");
      await until("another page", async () => ![undefined, pages.at(-1)?.[0]].includes((await shownEvents())[0]));
      pages.push(await shownEvents());
    }
    return pages;
  };
  const downFrom = (newest = 0) => Array.from({ length: newest }, (_, i) => newest - i);
  const backward = (await turn("Older")).flat();
  assert.ok(backward.length > 120);
  assert.deepEqual(backward, downFrom(backward[0]));
  await tab.page.getByText("There are no older events.").waitFor();

  const forward = (await turn("Newer")).reverse().flat();
  assert.ok(forward.length >= backward.length);
  assert.deepEqual(forward, downFrom(forward[0]));
  await tab.button("Newest").click({ force: true });
  await tab.button("Show older events").click();
  await tab.page.locator(":focus", { hasText: `begins with event ${(forward[0] ?? 0) - 50} ` }).waitFor();
  assert.deepEqual((await turn("Oldest")).at(-1), downFrom(50));
});

test("the filters of the audit log search all of it", async () => {
  await tab.go("audit");
  await tab.page.getByRole("searchbox").fill("GC.LIFE-time");
  await tab.page.keyboard.press("Enter");
  await rows("Audit log").first().getByText("gc.life-time").waitFor();
  assert.equal(await rows("Audit log").count(), 1);
  await tab.page.getByLabel("Kind of event").selectOption("store");
  await tab.page.getByText("No event matches the filters.").waitFor();

  await tab.page.goBack();
  await tab.page.goBack();
  await until("an empty field", async () => (await tab.page.getByRole("searchbox").inputValue()) === "");
  await tab.page.getByLabel("Kind of event").selectOption("store");
  await rows("Audit log").last().getByText("registered").waitFor();
  await tab.page.getByLabel("Since").fill("2999-01-01");
  await tab.page.getByText("No event matches the filters.").waitFor();
});

test("an event's text stays text", async () => {
  await cluster.run("access", "grant", markup, "hold");
  await tab.go("audit");
  await rows("Audit log").getByText(markup).waitFor({ timeout: 15_000 });

  // The scheduler would shorten and clean these fields, so the answer is changed on its way.
  const page = await cluster.get<Events>("flotilla/events?limit=3");
  for (const [i, event] of page.events.entries()) {
    const text = [markup, "\u202eabc", "W".repeat(300)][i] ?? "";
    Object.assign(event, { text, kind: text, request: text, certificate: text, address: text, cause: "request" });
  }
  await tab.page.route("**/flotilla/events?*", (route) => route.fulfill({ json: page }));
  await rows("Audit log").getByText("\\u202eabc.").waitFor();
  assert.equal(await tab.page.locator("main img").count(), 0);
  await tab.audit();
  await tab.page.unrouteAll();
});

test("one application among 1,000 is found, and the page stays small", async () => {
  const names = Array.from({ length: 1000 }, (_, i) => ({ 997: markup, 998: "W".repeat(64) })[i] ?? `app-${i}`);
  const inDays = (days: number) => new Date(Date.now() + days * 86_400_000).toISOString();
  const counts = (requests: number, rejected = 0) => {
    const each = { requests, errors: 0, rejected };
    return { per_second: each, last_hour: each };
  };
  const answers = {
    apps: {
      apps: names.map(
        (name): App => ({
          name,
          keyspace: name,
          permission: "write",
          keyspace_state: "enabled",
          etcd: false,
          endpoints: [],
        }),
      ),
    },
    access: {
      enabled: true,
      tokens_enabled: true,
      grants: [],
      revoked: [],
      revoked_users: [],
      certificates: [],
      tokens: names.map((user, i) => ({
        user,
        serial: String(i),
        state: "valid",
        created: inDays(-1),
        expires: inDays(i === 300 ? 3 : 90),
      })),
    } satisfies Access,
    usage: {
      total: counts(1),
      users: names.map((user, i) => ({ user, ...counts(i === 500 ? 9000 : i, i >= 997 ? 1 : 0) })),
    } satisfies Usage,
  };
  for (const [route, json] of Object.entries(answers))
    await tab.page.route(`**/flotilla/${route}`, (r) => r.fulfill({ json }));
  const firstIs = (name: string) => rows("Applications").first().getByText(name, { exact: true }).waitFor();

  await tab.go("apps");
  await firstIs(markup);
  assert.ok((await tab.page.locator("*").count()) < 3000);
  await tab.audit("apps-1000");
  await tab.page.getByText("Busiest").click();
  await firstIs("app-500");
  await tab.page.getByText("Next to expire").click();
  await firstIs("app-300");
  await tab.button(/^Show more/).click();
  await rows("Applications").nth(124).waitFor();
  await tab.page.getByRole("searchbox").fill("APP-742");
  await firstIs("app-742");

  await tab.page.getByRole("searchbox").fill("img");
  await tab.page.getByRole("link", { name: markup }).click();
  await tab.page.getByRole("heading", { name: markup }).waitFor();
  assert.equal(await tab.page.locator("main img").count(), 0);
  await tab.audit();
});
