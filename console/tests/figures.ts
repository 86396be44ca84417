// Measures the console on three stores with 10,000 regions. It reads CPU times from Linux's /proc.

import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import type { Browser } from "playwright-core";
import { launch, Tab } from "./browser";
import { Cluster } from "./cluster";
import { startWithManyRegions } from "./many-regions";

const loads = 9;
const rounds = 3;
const roundSeconds = 20;

const cluster = new Cluster();
const chromium = await launch();
try {
  await startWithManyRegions(cluster, ["a", "b", "c"]);
  const base = `http://${cluster.address}/console/`;
  await pause(60_000); // until the regions hibernate
  await coldLoads(chromium, base);
  await cost(chromium, base);
  await smoothness(chromium, base);
} finally {
  await chromium.close();
  await cluster.close();
}

function report(name: string, values: number[], unit: string): void {
  const sorted = values.toSorted((a, b) => a - b);
  const [least, median, most] = [0, sorted.length >> 1, -1].map((i) => sorted.at(i)?.toFixed(1));
  console.log(`${name}: median ${median} ${unit} (${least} to ${most}, ${values.length} values)`);
}

/** Measures from the start of the navigation to the frame after the health and the stores have appeared. */
async function coldLoads(browser: Browser, base: string): Promise<void> {
  const times: number[] = [];
  const plain: number[] = [];
  for (let i = 0; i < loads; i++) {
    plain.push(await firstPaint(browser, new URL("/pd/api/v1/version", base).href));
    const { page } = await Tab.open(browser, base); // with an empty cache
    await page.addInitScript(() => {
      const usable = () => document.querySelector(".health h2") && document.querySelector(".leaders li");
      const watch = () => (usable() ? setTimeout(() => performance.mark("usable")) : requestAnimationFrame(watch));
      watch();
    });
    await page.goto(base);
    const mark = await page.waitForFunction(() => performance.getEntriesByName("usable")[0]?.startTime, null, {
      polling: 200,
    });
    times.push(Number(await mark.jsonValue()));
    await page.close();
  }
  report("usable after a cold load", times, "ms");
  report("for comparison, one line of JSON is painted after", plain, "ms");
}

async function firstPaint(browser: Browser, address: string): Promise<number> {
  const { page } = await Tab.open(browser, address);
  await page.goto(address);
  const paint = await page.waitForFunction(() => performance.getEntriesByName("first-contentful-paint")[0]?.startTime);
  const time = Number(await paint.jsonValue());
  await page.close();
  return time;
}

/** Returns the seconds that all threads of the cluster have run. */
function cpuSeconds(): number {
  const threads = [...cluster.schedulers.values(), ...cluster.stores.values()].flatMap(({ pid }) =>
    readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}/schedstat`),
  );
  return threads.reduce((sum, file) => sum + Number.parseInt(readFileSync(file, "utf8"), 10) / 1e9, 0);
}

async function percentOfCore(): Promise<number> {
  await pause(6000); // until the scheduler has noticed whether somebody looks
  const [before, began] = [cpuSeconds(), performance.now()];
  await pause(1000 * roundSeconds);
  return (100 * (cpuSeconds() - before)) / ((performance.now() - began) / 1000);
}

/** Measures the cluster's CPU without a page and with one, in turns. */
async function cost(browser: Browser, base: string): Promise<void> {
  const idle: number[] = [];
  const added = new Map<string, number[]>([
    ["", []],
    ["keys", []],
  ]);
  for (let round = 0; round < rounds; round++) {
    const without = await percentOfCore();
    idle.push(without);
    for (const [view, values] of added) {
      const tab = await Tab.open(browser, base);
      await tab.go(view);
      values.push((await percentOfCore()) - without);
      await tab.page.close();
    }
  }
  report("the cluster without a page", idle, "% of a core");
  for (const [view, values] of added) report(`added by the view ${view || "overview"}`, values, "% of a core");
}

/** Measures the time between frames while the heat map is used and loaded anew. */
async function smoothness(browser: Browser, base: string): Promise<void> {
  const tab = await Tab.open(browser, base);
  await tab.go("keys");
  await tab.page.getByLabel("1 hour").check();
  await tab.button(/^Heat map/).focus();
  const frames = tab.page.evaluate(async () => {
    const times: number[] = [];
    for (let last = await new Promise(requestAnimationFrame), end = last + 12_000; last < end;) {
      const now = await new Promise(requestAnimationFrame);
      times.push(now - last);
      last = now;
    }
    return times;
  });
  for (let i = 0; i < 200; i++) await tab.page.keyboard.press("ArrowDown", { delay: 50 });
  report("between frames of the heat map", await frames, "ms");
}
