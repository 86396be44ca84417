// Plants one bug at a time in a copy of the repository, and checks that the named test fails.
// An argument selects the bugs by the name of that test.

import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";

const mutants = [
  {
    file: "views/standby.tsx",
    from: "f.silent_seconds >= silentAfter",
    to: "f.silent_seconds >= 1000 * silentAfter",
    suite: "standby",
    test: "the banner says that the follower has stopped",
  },
  {
    file: "parts/text.tsx",
    from: '<bdi class="line bytes" dir="ltr" title={shown}>\n      {shown}',
    to: '<bdi class="line bytes" dangerouslySetInnerHTML={{ __html: shown }}>',
    suite: "cluster",
    test: "troublesome keys",
  },
  {
    file: "text/keys.ts",
    from: "hidden.test(text) ? undefined : text",
    to: "text",
    suite: "cluster",
    test: "troublesome keys are shown as text",
  },
  {
    file: "text/words.ts",
    from: ".test(word) ? word",
    to: '.test(word) || word.includes("$") ? word',
    suite: "pure",
    test: "a shell passes a quoted key on unchanged",
  },
  {
    file: "parts/action-dialog.tsx",
    from: "action.harmful || !allowed",
    to: "!allowed",
    suite: "cluster",
    test: "a store is drained by keyboard alone",
  },
  {
    file: "parts/action-dialog.tsx",
    from: 'operator.status !== "SUCCESS"',
    to: "false",
    suite: "cluster",
    test: "a split that fails says why",
  },
  {
    file: "views/key-browser.tsx",
    from: 'end={area?.end ?? ""}',
    to: 'end=""',
    suite: "operations",
    test: "one keyspace can be chosen",
  },
  {
    file: "views/key-browser.tsx",
    from: "keys?decode=etcd&",
    to: "keys?",
    suite: "upkeep",
    test: "shows its keys, revision and leases",
  },
  {
    file: "views/findings.tsx",
    from: "!f.part_of && ",
    to: "",
    suite: "production",
    test: "a lost host is one problem",
  },
  {
    file: "app.tsx",
    from: "health?.cluster_name ?? figures?.cluster_id",
    to: "figures?.cluster_id",
    suite: "production",
    test: "the cluster's name",
  },
  {
    file: "views/summary.tsx",
    from: "hour.errors + hour.rejected === 0",
    to: "hour.errors === 0",
    suite: "production",
    test: "rejected requests are counted",
  },
  {
    file: "views/keys.tsx",
    from: '? "skip" : "show"',
    to: '? "show" : "show"',
    suite: "production",
    test: "no rows to unused ranges",
  },
  {
    file: "views/audit.tsx",
    from: "{ before: first.id }",
    to: "{ before: String(Number(first.id) - 1) }",
    suite: "records",
    test: "back to its beginning",
  },
  {
    file: "views/audit.tsx",
    from: "<bdi>{sentence(e.text)}</bdi>",
    to: "<bdi dangerouslySetInnerHTML={{ __html: sentence(e.text) }} />",
    suite: "records",
    test: "an event's text stays text",
  },
  {
    file: "views/settings.tsx",
    from: "textOf(s.value) !== textOf(s.default)",
    to: "s.changed",
    suite: "records",
    test: "settings show their values",
  },
  {
    file: "users.ts",
    from: "user.credentials.filter(works).map",
    to: "user.credentials.map",
    suite: "pure",
    test: "only credentials that work count",
  },
  { file: "api/json.ts", from: "idField.test(name)", to: "false", suite: "pure", test: "ids keep all their 64 bits" },
  {
    file: "series.ts",
    from: "const gap = last &&",
    to: "const gap = false &&",
    suite: "pure",
    test: "no line bridges a gap",
  },
];

const copy = mkdtempSync(join(tmpdir(), "flotilla-console-mutants-"));
try {
  const files = execFileSync("git", ["ls-files", "-z"], { cwd: "..", encoding: "utf8" }).split("\0").filter(Boolean);
  for (const file of files) cpSync(join("..", file), join(copy, file), { preserveTimestamps: true });
  symlinkSync(resolve("node_modules"), join(copy, "console/node_modules"));
  for (const { file, from, to, suite, test } of mutants.filter((m) => m.test.includes(process.argv[2] ?? ""))) {
    const path = join(copy, "console/src", file);
    const source = readFileSync(path, "utf8");
    if (source.split(from).length !== 2) throw new Error(`${file} does not contain ${from} exactly once`);
    writeFileSync(
      path,
      source.replace(from, () => to),
    );
    const targets = suite === "pure" ? ["console"] : ["console", "build"];
    execFileSync("make", ["--old-file=console/node_modules", ...targets], { cwd: copy, stdio: "pipe" });
    const { stdout } = spawnSync("node", ["--test", "--test-reporter=tap", `out/${suite}.test.js`], {
      cwd: join(copy, "console"),
      encoding: "utf8",
    });
    const seen = stdout.split("\n").some((line) => /^\s*not ok/.test(line) && line.includes(test));
    console.log(`${seen ? "seen" : "NOT SEEN"}: ${file}, by "${test}"`);
    if (!seen) {
      console.log(stdout);
      process.exitCode = 1;
    }
    writeFileSync(path, source);
  }
} finally {
  rmSync(copy, { recursive: true, force: true });
}
