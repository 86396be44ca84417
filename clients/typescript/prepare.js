// Compiles the package. npm runs this script when it packs the folder or installs from it, but does
// not install the compiler first.

import { execSync } from "node:child_process";
import { existsSync } from "node:fs";

// Standard output belongs to npm pack, which prints the archive's name there.
const run = (command) => execSync(command, { stdio: ["ignore", process.stderr, process.stderr] });

if (!existsSync("node_modules/typescript")) {
  // The flags override the settings of the outer npm, which this command inherits.
  run("npm ci --prefix . --include=dev --include=optional --ignore-scripts --no-global --no-dry-run");
}
run("node node_modules/typescript/bin/tsc");
