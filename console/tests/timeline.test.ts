// The timeline of the course, as a student gets it for a Raft that breaks a rule and prints markup.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import axe from "axe-core";
import { launch } from "./browser";

const markup = `</li></svg><script>document.title = "ran"</script><img src="missing.png"><style>*{display:none}</style><!--`;

/** Grades a Raft that prints where it should record its vote, and returns the address of its timeline. */
function drawWrongRaft(directory: string): string {
  cpSync("../tests/labs/solutions/lab2", join(directory, "lab2"), { recursive: true });
  const file = join(directory, "lab2", "election.go");
  const right = readFileSync(file, "utf8");
  const wrong = right.replace("n.vote = m.From", `println(${JSON.stringify(markup)})`);
  assert.notEqual(wrong, right, "the solution has changed: plant the mistake in another way");
  writeFileSync(file, wrong);
  const settings = ["SEED=7", "TIMELINE=1", `SUBMISSION=${directory}`, `RESULTS=${directory}`];
  const { stdout, stderr } = spawnSync("make", ["-C", "..", "lab2c.4", ...settings], {
    encoding: "utf8",
    timeout: 300_000,
  });
  const path = /in a browser: (.*)/.exec(stdout)?.[1];
  assert.ok(path, stdout + stderr);
  return pathToFileURL(path).href;
}

test("a timeline shows lanes, messages and the broken rule, and printed markup stays text", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "timeline-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const address = drawWrongRaft(directory);
  const browser = await launch();
  t.after(() => browser.close());
  const page = await browser.newPage({ viewport: { width: 1280, height: 400 }, offline: true });
  const seen: string[] = [];
  page.on("request", (request) => seen.push(request.url()));
  page.on("console", (message) => seen.push(message.text()));
  await page.goto(address);

  assert.equal(await page.locator("script, img, body style").count(), 0);
  assert.equal(await page.locator("li.printed").first().innerText(), `printed ${markup}`);
  assert.deepEqual(seen, [address]);

  const fill = (band: string) =>
    page
      .locator(`main ${band} rect`)
      .first()
      .evaluate((e) => getComputedStyle(e).fill);
  assert.notEqual(await fill(".candidate"), await fill(".follower"));
  const box = (selector: string) =>
    page
      .locator(selector)
      .last()
      .evaluate((e): DOMRect => e.getBoundingClientRect().toJSON());
  const [row, arrow] = [await box("li.message"), await box("li.message .arrow")];
  assert.ok(row.top < arrow.bottom && arrow.bottom < row.bottom, "an arrow ends in the row of its words");

  assert.ok((await box("#blame")).top > 400);
  await page.getByRole("link", { name: "Show where it happened" }).click();
  const [lane, mark] = [await box("nav .blamed"), await box("#blame")];
  assert.ok(lane.top >= 0 && mark.bottom < 400, "the names of the lanes and the mark are on the screen");
  assert.ok(lane.left < mark.left && mark.right < lane.right, "the mark is on the lane");
  assert.match(await page.locator("footer").innerText(), /fails here, on (member \d), at tick \d+\s+\1 .*vote/);

  await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>("axe.run({ resultTypes: ['violations'] })");
  const serious = violations.filter((v) => v.impact === "serious" || v.impact === "critical");
  assert.deepEqual(serious, []);
});
