// The manual's static site: from flotilla manual --serve, below a path as on GitHub Pages, and as files.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { extname, join, resolve } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import type { Browser, Page } from "playwright-core";
import { launch, looks, Tab } from "./browser";
import { Cluster, freeAddress, until } from "./cluster";

const cluster = new Cluster(); // only runs commands
const site = join(cluster.directory, "site");
const prefix = "/flotilla/";
const types: Record<string, string> = { ".html": "text/html", ".css": "text/css", ".svg": "image/svg+xml" };

const server = createServer(async (request, response) => {
  const path = request.url ?? "";
  const content = await readFile(join(site, path.slice(prefix.length))).catch(() => undefined);
  if (!content || !path.startsWith(prefix)) response.writeHead(404).end();
  else response.writeHead(200, { "Content-Type": types[extname(path)] ?? "application/octet-stream" }).end(content);
});

let browser: Browser;
let base: string;

before(async () => {
  await cluster.run("manual", "--write-site", site, "--front-page", resolve("../README.md"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  base = `http://127.0.0.1:${(server.address() as AddressInfo).port}${prefix}`;
  browser = await launch();
});

after(async () => {
  await browser?.close();
  server.close();
  await cluster.close();
});

async function open(address: string, width = 1280): Promise<Tab> {
  const tab = await Tab.open(browser, address, { viewport: { width, height: 800 } });
  await tab.page.goto(address);
  return tab;
}

const menu = (page: Page) => page.getByRole("navigation", { name: "Manual" });

/** Searches for a finding's code, and expects that Enter opens its section. */
async function findRemedy(page: Page): Promise<void> {
  await page.keyboard.press("/");
  await page.keyboard.type("no-backup");
  await page.keyboard.press("Enter");
  await page.waitForURL(/repair\/troubleshoot\.html#no-backup$/);
  await until("the section to appear below the header", async () => {
    const top = (await page.locator("#no-backup").boundingBox())?.y ?? 0;
    return top >= 56 && top < 780;
  });
}

test("the menu, the contents and the link to the next page lead through the manual", async () => {
  const { page, faults } = await open(`${base}index.html`);
  await menu(page).locator("details:has([href$='run/production.html']) summary").last().click();
  await menu(page).locator("[href$='run/backup.html']").last().click();
  await menu(page).locator("[aria-current][href$='run/backup.html']:visible").waitFor();

  await page.getByRole("navigation", { name: "On this page" }).getByRole("link").last().click();
  await page.locator("article :target").waitFor();

  await page.locator("[rel=next]").click();
  await page.locator("[rel=prev][href$='run/backup.html']").waitFor();
  await page.getByRole("link", { name: "Flotilla", exact: true }).first().click();
  await page.waitForURL(`${base}index.html`);
  assert.deepEqual(faults, []);
});

test("a phone has the menu behind a button", async () => {
  const tab = await open(`${base}index.html`, looks.narrow.width);
  assert.equal(await menu(tab.page).isVisible(), false);
  await tab.button("Menu").click();
  await menu(tab.page).locator("[href$='quick-start.html']").first().click();
  await tab.page.waitForURL(/quick-start/);
  assert.equal(await menu(tab.page).isVisible(), false);
});

test("search finds sections below a path, in files, and with flotilla manual --serve", async () => {
  const address = await freeAddress();
  const served = cluster.spawn(["manual", "--serve", "--addr", address], address);
  const link = await until("the link", () => served.output.match(/http:\S+(?=\n)/)?.[0]);

  for (const start of [`${base}run/backup.html`, pathToFileURL(join(site, "index.html")).href, link]) {
    await findRemedy((await open(start)).page);
  }
});

test("results follow the keyboard, and queries and snippets stay text", async () => {
  const tab = await open(`${base}index.html`);
  const [field, results] = [tab.page.getByRole("searchbox"), tab.page.locator(".results")];
  const markup = "<img src=x onerror=alert(1)>";
  const section = { page: markup, heading: `${markup} zebra`, address: "index.html", text: `${markup} zebras` };
  await tab.page.route("**/search-index.js", (route) =>
    route.fulfill({ body: `window.manualSections = ${JSON.stringify([section])}` }),
  );

  await field.fill(`${markup} (.* missing`);
  await results.getByText(`No section matches “${markup} (.* missing”.`).waitFor();
  await field.fill("Zebras");
  await results.getByText(`${markup} zebras`).waitFor();
  assert.deepEqual(await results.locator("mark").allTextContents(), ["zebra", "zebras"]);
  assert.equal(await results.locator("img").count(), 0);
  await tab.audit("site-search");

  await field.press("ArrowDown");
  await results.locator("a:focus").waitFor();
  await tab.page.keyboard.press("Escape");
  await results.waitFor({ state: "hidden" });
});

test("every page fits a phone, and its pictures load", async () => {
  const { page, faults } = await open(`${base}index.html`, looks.narrow.width);
  const pages = readdirSync(site, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".html"));
  assert.ok(pages.length > 50);

  for (const name of pages) {
    await page.goto(base + name);
    const found = await page.evaluate(() => ({
      overflow: document.documentElement.scrollWidth - document.documentElement.clientWidth,
      broken: [...document.images].filter((image) => image.naturalWidth === 0).map((image) => image.src),
    }));
    assert.deepEqual(found, { overflow: 0, broken: [] }, name);
  }
  assert.deepEqual(faults, []);
});

test("pages are accessible in light, dark and narrow", async () => {
  for (const name of ["index", "reference/limits"]) {
    await (await open(`${base}${name}.html`)).audit(`site-${name.replace("/", "-")}`);
  }
});
