// The campaign's workload in TypeScript: main.js NAME JOURNAL. ../doc.go describes it.

import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, connect, connectDir } from "flotilla-client";
import { increment, transferIdempotently, transferPlainly } from "./bank.js";
import { holdLock } from "./fence.js";
import { Queue } from "./jobs.js";
import { Journal } from "./journal.js";
import { book, changeShift } from "./rules.js";
import { watch } from "./watcher.js";

const backlog = 2; // jobs that each workload adds to the queue before it begins to work

async function open(timeoutMs: number): Promise<Client> {
  const { FLOTILLA_GATEWAYS: urls, FLOTILLA_TOKEN: token, FLOTILLA_CA: caFile } = process.env;
  if (!urls || !token || !caFile) return connectDir(undefined, { timeoutMs });
  return connect(urls.split(","), { token, ca: readFileSync(caFile), timeoutMs });
}

async function work(name: string, journal: Journal, db: Client, hasty: Client): Promise<void> {
  let stopping = false;
  process.on("SIGTERM", () => {
    stopping = true;
  });

  const repeat = async (step: () => Promise<unknown>) => {
    while (!stopping) {
      await step();
      await pause(Math.random() * 40); // lets the other workers win a conflict, or the lock
    }
  };

  const queue = new Queue(db, journal, name);
  for (let i = 0; i < backlog; i++) await queue.submit();

  await Promise.all([
    repeat(() => transferIdempotently(db, journal)),
    repeat(() => transferPlainly(db, journal, "plain")),
    repeat(() => transferPlainly(db, journal, "plain")),
    repeat(() => transferPlainly(hasty, journal, "hasty")),
    repeat(() => increment(db, journal, name)),
    repeat(() => changeShift(db, journal)),
    repeat(() => book(db, journal)),
    repeat(() => holdLock(db, journal)),
    repeat(() => queue.submit().then(() => queue.work())),
  ]);

  while (await queue.work());
  journal.write({ kind: "stopped" });
}

const [name, path] = process.argv.slice(2);
if (!name || !path) throw new Error("usage: main.js NAME JOURNAL");

const journal = new Journal(path);
const db = await open(30_000);
await Promise.all([watch(db, journal), work(name, journal, db, await open(500))]);
