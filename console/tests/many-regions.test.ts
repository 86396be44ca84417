import assert from "node:assert/strict";
import { test } from "node:test";
import { launch, Tab, views } from "./browser";
import { Cluster, until } from "./cluster";
import { startWithManyRegions } from "./many-regions";

test("the one busy region among 10,000 is found, and the page stays small", async (t) => {
  const cluster = new Cluster();
  t.after(() => cluster.close());
  const browser = await launch();
  t.after(() => browser.close());
  await startWithManyRegions(cluster, ["a"]);
  const tab = await Tab.open(browser, `http://${cluster.address}/console/`);

  await tab.go("keys");
  await tab.page.getByText("The key browser shows your data").waitFor();
  const busiest = tab.card("Busiest ranges").getByRole("row").nth(1);
  await until("the busy region", async () => {
    await cluster.run("kv", "put", "k/73515", "value");
    return (await busiest.allInnerTexts()).join().includes("k/7351");
  });
  await busiest.getByRole("link").click();
  await tab
    .card(/^Region \d+$/)
    .getByText("k/7352", { exact: true })
    .waitFor();

  // The map begins at the open region, and zooms in on it until each row is one region.
  const map = tab.button(/^Heat map/);
  const reading = tab.page.locator(".heat-reading");
  await map.focus();
  for (let zooms = 0; (await map.locator("canvas").evaluate((c: HTMLCanvasElement) => c.height)) > 16; zooms++) {
    assert.ok(zooms < 10, "zooming does not reach single regions");
    const loaded = tab.page.waitForResponse("**/heat?*first=*");
    const last = await tab.page.locator(".heat-keys").innerText();
    await tab.page.keyboard.press("+");
    await loaded;
    await until("the closer map", async () => (await tab.page.locator(".heat-keys").innerText()) !== last);
  }
  await reading.getByText("k/7351", { exact: true }).waitFor();
  await tab.page.keyboard.press("ArrowDown");
  await tab.page.keyboard.press("Enter");
  await tab
    .card(/^Region \d+$/)
    .getByText("k/7353", { exact: true })
    .waitFor();

  for (const view of views) {
    await tab.go(view);
    const elements = await tab.page.locator("*").count();
    assert.ok(elements < 3000, `the view ${view} has ${elements} elements`);
  }
  assert.deepEqual(tab.faults, []);
});
