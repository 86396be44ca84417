// Chromium, and the checks that hold for every page.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import axe from "axe-core";
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from "playwright-core";

export const views = [
  "",
  "hosts",
  "stores",
  "apps",
  "keyspaces",
  "keys",
  "changes",
  "backups",
  "locks",
  "slow",
  "settings",
  "audit",
];

export const looks = {
  light: { colorScheme: "light", width: 1280 },
  dark: { colorScheme: "dark", width: 1280 },
  narrow: { colorScheme: "light", width: 360 },
} as const;

export function launch(...args: string[]): Promise<Browser> {
  const onPath = (process.env.PATH ?? "")
    .split(delimiter)
    .flatMap((directory) => ["chromium", "chromium-browser", "google-chrome"].map((name) => join(directory, name)));
  const executablePath = process.env.CHROMIUM ?? onPath.find((path) => existsSync(path));
  if (!executablePath) throw new Error("install Chromium, or set CHROMIUM to its path");
  return chromium.launch({ executablePath, args: ["--disable-gpu", ...args] });
}

/** A page of the console, and whatever it has done that it must not. */
export class Tab {
  readonly faults: string[] = [];

  private constructor(
    readonly page: Page,
    private base: string,
  ) {
    page.setDefaultTimeout(60_000);
    page.on("pageerror", (error) => this.faults.push(`exception: ${error.message}`));
    page.on("dialog", (dialog) => {
      this.faults.push(`a script has run: ${dialog.message()}`);
      void dialog.dismiss();
    });
    page.on("console", (message) => {
      if (message.text().includes("Content Security Policy")) this.faults.push(message.text());
    });
    page.on("request", (request) => {
      if (new URL(request.url()).hostname !== "127.0.0.1") this.faults.push(`outside request: ${request.url()}`);
    });
  }

  static async open(browser: Browser, base: string, options: BrowserContextOptions = {}): Promise<Tab> {
    const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, reducedMotion: "reduce", ...options });
    return new Tab(page, base);
  }

  /** Opens the link that flotilla console has printed, which leads to the page's secret address. */
  static async follow(browser: Browser, link: string): Promise<Tab> {
    const tab = await Tab.open(browser, link);
    await tab.page.goto(link);
    await tab.card("Health").waitFor();
    tab.base = tab.page.url().replace(/#.*/, "");
    return tab;
  }

  /** Opens a view, and waits until it has loaded. */
  async go(view: string): Promise<void> {
    await this.page.goto(`${this.base}#/${view}`);
    await this.page.locator(`nav a[aria-current][href="#/${view.split("?")[0]}"]`).waitFor();
    await this.page.locator("footer", { hasText: /Cluster.*Served/ }).waitFor();
    await this.page.locator("main", { hasNotText: /Loading…|Computing/ }).waitFor();
  }

  async look({ colorScheme, width }: { colorScheme: "light" | "dark"; width: number }): Promise<void> {
    await this.page.emulateMedia({ colorScheme });
    await this.page.setViewportSize({ width, height: 800 });
    await this.page.locator(`html[data-theme=${colorScheme}]`).waitFor();
    await this.page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
  }

  button(name: string | RegExp): Locator {
    return this.page.getByRole("button", { name, exact: true });
  }

  card(name: string | RegExp): Locator {
    return this.page.getByRole("region", { name, exact: true });
  }

  get dialog(): Locator {
    return this.page.getByRole("dialog");
  }

  /** Confirms the open dialog, and waits until its action has succeeded. */
  async confirm(): Promise<void> {
    await this.dialog.locator("[type=submit]").click();
    await this.page.waitForFunction(
      () => !document.querySelector("dialog") || document.querySelector("dialog .message.critical"),
    );
    assert.deepEqual(await this.dialog.locator(".message.critical").allTextContents(), []);
  }

  /** Presses Tab until an element has the focus. */
  async tabTo(target: Locator): Promise<void> {
    for (let presses = 0; !(await target.evaluate((e) => e === document.activeElement)); presses++) {
      assert.ok(presses < 100, `the keyboard does not reach ${target}`);
      await this.page.keyboard.press("Tab");
    }
  }

  /**
   * Checks the present view in every look: it fits its width, and axe finds nothing serious. With a title, it
   * also writes screenshots into the directory $CONSOLE_SHOTS, if that is set.
   */
  async audit(title?: string): Promise<void> {
    if (!(await this.page.evaluate("'axe' in window"))) await this.page.evaluate(axe.source);
    for (const [name, look] of [...Object.entries(looks), ["tablet", { ...looks.light, width: 1060 }] as const]) {
      await this.look(look);
      const directory = process.env.CONSOLE_SHOTS;
      if (title && directory)
        await this.page.screenshot({ path: join(directory, `${title}-${name}.png`), fullPage: true });
      const where = `${this.page.url()}, ${name}`;
      assert.deepEqual(await this.page.evaluate(overflowing), [], where);
      if (name === "tablet") continue;
      const { violations } = await this.page.evaluate<axe.AxeResults>("axe.run({ resultTypes: ['violations'] })");
      const serious = violations.filter((v) => v.impact === "serious" || v.impact === "critical");
      assert.deepEqual(
        serious.map((v) => `${v.id}: ${v.nodes[0]?.html} ${v.nodes[0]?.failureSummary}`),
        [],
        where,
      );
    }
    await this.look(looks.light);
    assert.deepEqual(this.faults, []);
  }
}

/** Runs in the page, and returns the elements that are narrower than their content. */
function overflowing(): string[] {
  const cut = [...document.querySelectorAll("html, nav a, .card, dialog")].filter(
    (e) => e.scrollWidth > e.clientWidth + 1,
  );
  const squeezed = [...document.querySelectorAll("td")].filter(
    (e) => getComputedStyle(e).display === "block" && e.clientWidth < 60,
  );
  return [...cut, ...squeezed].map((e) => `${e.tagName} has ${e.clientWidth} px: ${e.textContent?.slice(0, 40)}`);
}
