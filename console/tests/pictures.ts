// Photographs the console of flotilla demo --load: the README's picture and, if a directory is given,
// every view in every look.
// That needs the font Inter, and a TMPDIR with so much room that the stores are not low on space.

import { setTimeout as pause } from "node:timers/promises";
import type { Figures } from "../src/api/types";
import { launch, looks, Tab, views } from "./browser";
import { Cluster } from "./cluster";

const [picture, directory] = process.argv.slice(2);
if (!picture) throw new Error("name the file for the picture, and optionally a directory for the screenshots");

/** The charts and the heat map show five minutes. */
const fillingSeconds = Number(process.env.FILLING_SECONDS ?? 300);

const cluster = new Cluster();
const browser = await launch();
try {
  await cluster.startDemo();
  const tab = await Tab.open(browser, `http://${cluster.address}/console/`);
  await tab.go("");
  await pause(1000 * fillingSeconds);
  await photograph(tab, "healthy");
  await tab.look(looks.dark);
  await tab.go("keys");
  const keys = await tab.page.screenshot();

  const [first, second] = (await cluster.get<Figures>("flotilla/figures")).stores;
  await cluster.run("transfers", "limit", "--rate", "4KiB");
  await tab.go("stores");
  await tab.button(`Drain store ${second?.id}`).click();
  await tab.confirm();
  await tab.go("changes");
  await tab.look(looks.light);
  await tab.button("Commit the plan").click();
  if (directory) await tab.page.screenshot({ path: `${directory}/dialog.png` });
  await tab.page.keyboard.press("Escape");
  await photograph(tab, "staged", ["changes"]);

  await tab.go("stores");
  await tab.button(`Kill store ${first?.id}`).click();
  await tab.confirm();
  await tab.go("");
  await tab.look(looks.light);
  await tab.page.locator(".notice p").waitFor({ state: "detached" });
  await tab.page.locator("[data-code=store-down]").waitFor();
  await tab.card("Hosts").getByText("is down").waitFor();
  await compose(await tab.page.screenshot({ fullPage: true }), keys, picture);
  await tab.go("changes");
  await tab.page.getByRole("table", { name: "Transfers" }).waitFor();
  await photograph(tab, "trouble");
} finally {
  await browser.close();
  await cluster.close();
}

async function photograph(tab: Tab, state: string, wanted = views): Promise<void> {
  if (!directory) return;
  for (const view of wanted) {
    await tab.go(view);
    if (view === "keys") {
      await tab.card("Busiest ranges").getByRole("link").first().click();
      await tab.card("Keys and values").getByRole("table").getByRole("button").last().click();
      await tab.page.getByRole("table", { name: "Replicas" }).waitFor();
      await tab.page.evaluate(() => scrollTo(0, 0));
    }
    for (const [name, look] of Object.entries(looks)) {
      await tab.look(look);
      await tab.page.screenshot({ path: `${directory}/${state}-${view || "overview"}-${name}.png`, fullPage: true });
    }
  }
}

/** Lays one screenshot partly over another. */
async function compose(behind: Buffer, before: Buffer, path: string): Promise<void> {
  const image = (png: Buffer, place: string) =>
    `<img src="data:image/png;base64,${png.toString("base64")}"
      style="position: absolute; ${place}; border-radius: 10px; outline: 1px solid #8886; object-fit: none; object-position: top">`;
  const page = await browser.newPage({ viewport: { width: 1560, height: 1412 } });
  await page.setContent(
    image(behind, "left: 2px; top: 2px; width: 1280px; height: 1040px") +
      image(before, "right: 2px; bottom: 2px; width: 1280px; height: 636px"),
  );
  await page.screenshot({ path, omitBackground: true });
}
