import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Tab } from "./browser";

/** Returns a function that adds a test which needs the cluster as the earlier tests have left it. */
export function steps(tab: () => Tab): (name: string, run: (t: TestContext) => Promise<void>) => void {
  let failed = false;
  return (name, run) =>
    test(name, async (t) => {
      if (failed) return t.skip("an earlier test has failed");
      failed = true;
      await run(t);
      assert.deepEqual(tab().faults, []);
      failed = false;
    });
}
