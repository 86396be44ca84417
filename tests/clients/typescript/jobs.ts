// A queue whose keys are ordered by the jobs' priorities. Every step is safe to repeat.

import { randomInt, randomUUID } from "node:crypto";
import { bounds, type Client, pack, type Transaction, unpack } from "flotilla-client";
import type { Journal, Step } from "./journal.js";

export class Queue {
  readonly #db: Client;
  readonly #journal: Journal;
  readonly #worker: string;
  readonly #claimKey: string;

  constructor(db: Client, journal: Journal, worker: string) {
    this.#db = db;
    this.#journal = journal;
    this.#worker = worker;
    this.#claimKey = `claim/${worker}`;
  }

  async submit(): Promise<void> {
    const [id, priority] = [randomUUID(), randomInt(-70_000, 70_000)];
    await this.#insist("submit", id, async (tx) => {
      if ((await tx.get(`submitted/${id}`)) !== undefined) return;
      tx.put(`submitted/${id}`, this.#worker);
      tx.put(pack("job", priority, id), JSON.stringify({ priority, id }));
    });
  }

  /** Claims and finishes the first job. Returns whether there was a job. */
  async work(): Promise<boolean> {
    const id = await this.#insist("claim", "", (tx) => this.#claim(tx));
    if (id === undefined) return false;

    await this.#insist("finish", id, async (tx) => {
      if ((await tx.get(this.#claimKey)) === undefined) return;
      tx.delete(this.#claimKey);
      tx.put(`finished/${id}`, this.#worker);
    });
    return true;
  }

  async #claim(tx: Transaction): Promise<string | undefined> {
    const claimed = await tx.get(this.#claimKey);
    if (claimed !== undefined) return claimed.toString();

    for await (const job of tx.scan({ ...bounds("job"), limit: 1 })) {
      const id = String(unpack(job.key)[2]);
      tx.delete(job.key);
      tx.put(this.#claimKey, id);
      return id;
    }
    return undefined;
  }

  /** Repeats a step until it is acknowledged, also if an outage outlasts the client's timeout. */
  async #insist<T>(kind: string, id: string, step: Step<T>): Promise<T> {
    for (;;) {
      const success = await this.#journal.record(kind, id, (operation) =>
        this.#db.update(operation.counted(step), { idempotent: true }),
      );
      if (success) return success.result;
    }
  }
}
