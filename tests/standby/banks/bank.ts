// The bank in TypeScript. It uses a token and a list of gateways, and ../program_test.go describes its output.

import { randomInt } from "node:crypto";
import { once } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import { ConflictError, connect, OutcomeUnknownError, type Transaction, UnavailableError } from "flotilla-client";

const accounts = 40;
const pauseMs = 200;
const lockSeconds = 60;

const { FLOTILLA_GATEWAYS: urls = "", FLOTILLA_TOKEN: token, FLOTILLA_CA: ca } = process.env;
const db = connect(urls.split(","), { token, ca });

function report(kind: string, fields: Record<string, string> = {}): void {
  console.log(JSON.stringify({ kind, at: Date.now(), ...fields }));
}

async function add(tx: Transaction, account: number, change: number): Promise<void> {
  const key = `account/${String(account).padStart(2, "0")}`;
  tx.put(key, String(Number(await tx.get(key)) + change));
}

async function transfer(line: string): Promise<void> {
  const source = randomInt(accounts);
  const target = (source + randomInt(1, accounts)) % accounts;
  const amount = randomInt(1, 51);

  try {
    await db.update(async (tx) => {
      await add(tx, source, -amount);
      await add(tx, target, amount);
      tx.put(line, `${source} ${target} ${amount}`);
    });
    report("acknowledged", { key: line });
  } catch (error) {
    const isUnknown = error instanceof OutcomeUnknownError;
    if (!(isUnknown || error instanceof ConflictError || error instanceof UnavailableError)) throw error;
    report(isUnknown ? "unknown" : "failed", { key: line, error: error.message });
  }
}

async function transferForever(): Promise<void> {
  for (let number = 0; ; number++) {
    await transfer(`ledger/typescript/${String(number).padStart(7, "0")}`);
    await pause(pauseMs);
  }
}

async function watchLedger(): Promise<void> {
  for await (const event of db.watch({ prefix: "ledger/", contents: true })) {
    switch (event.type) {
      case "put":
        report("put", { key: `${event.key}`, value: `${event.value}`, commit: `${event.commitTs}` });
        break;
      case "reset":
        report("reset", { key: `${event.start}`, end: `${event.end}` });
        break;
      case "resolved":
        report("resolved", { position: event.position });
    }
  }
  throw new Error("the watch has ended");
}

async function holdLocks(): Promise<void> {
  for (let number = 0; ; number++) {
    const { signal } = await db.lock(`lock/typescript/${number}`, { ttlSeconds: lockSeconds });
    report("locked");
    if (!signal.aborted) await once(signal, "abort");
    report("lost");
  }
}

await Promise.all([transferForever(), watchLedger(), holdLocks()]);
