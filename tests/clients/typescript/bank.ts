// Transfers between accounts, and a counter. Both show a write that was lost or applied twice.

import { randomInt, randomUUID } from "node:crypto";
import type { Client, Transaction } from "flotilla-client";
import { Declined, type Journal } from "./journal.js";

const accounts = 100;

class Transfer {
  readonly id = randomUUID();
  readonly receipt = `receipt/${this.id}`;
  readonly #from = randomInt(accounts);
  readonly #to = (this.#from + randomInt(1, accounts)) % accounts;
  readonly #amount = randomInt(1, 61);

  async apply(tx: Transaction): Promise<void> {
    const [source, target, amount] = [`account/${this.#from}`, `account/${this.#to}`, this.#amount];

    // Concurrent first reads must share one snapshot.
    const balance = async (account: string) => Number(await tx.get(account));
    const [sourceBalance, targetBalance] = await Promise.all([balance(source), balance(target)]);
    tx.put(source, String(sourceBalance - amount));
    tx.put(target, String(targetBalance + amount));
    tx.put(this.receipt, JSON.stringify({ source, target, amount }));

    // This comes last, so that the package has writes to discard.
    if (sourceBalance < amount) throw new Declined();
  }
}

export async function transferIdempotently(db: Client, journal: Journal): Promise<void> {
  const transfer = new Transfer();
  await journal.record("idempotent", transfer.id, (operation) => {
    const applyOnce = async (tx: Transaction) => {
      operation.recovered = (await tx.get(transfer.receipt)) !== undefined;
      if (!operation.recovered) await transfer.apply(tx);
    };
    return db.update(operation.counted(applyOnce), { idempotent: true });
  });
}

/** Transfers without a look at the receipt, so that only the package prevents a second payment. */
export async function transferPlainly(db: Client, journal: Journal, kind: string): Promise<void> {
  const transfer = new Transfer();
  await journal.record(kind, transfer.id, (operation) => db.update(operation.counted((tx) => transfer.apply(tx))));
}

export async function increment(db: Client, journal: Journal, name: string): Promise<void> {
  await journal.record("increment", "", async (operation) => {
    operation.sum = Number(await db.increment(`counter/${name}`));
  });
}
