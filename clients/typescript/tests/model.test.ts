// Compares random transactions with a Map. Keys are held as hex, which sorts like the bytes.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Entry, Transaction } from "../src/index.js";
import { collect, open, unique } from "./cluster.js";

const bytes = (hex: string) => Buffer.from(hex, "hex");
const pairs = (entries: Entry[]) => entries.map(({ key, value }) => [key.toString("hex"), `${value}`]);

class Model {
  readonly prefix = Buffer.from(unique()).toString("hex");
  readonly values = new Map<string, string>();
  #state: number;

  constructor(seed: number) {
    this.#state = seed;
  }

  below(limit: number): number {
    this.#state = (this.#state * 48271) % 2147483647;
    return this.#state % limit;
  }

  /** Few keys, with the bytes at which bounds are easily wrong. */
  key(maxLength = 2): string {
    const suffix = Array.from({ length: this.below(maxLength + 1) }, () => ["00", "61", "62", "ff"][this.below(4)]);
    return this.prefix + suffix.join("");
  }

  range() {
    const prefix = this.below(2) ? this.prefix : this.key(1);
    const [start = "", end = ""] = this.below(2) ? [] : [this.key(), this.key()].sort();
    const inside = this.sorted().filter(([key]) => key.startsWith(prefix) && key >= start && (!end || key < end));
    return { options: { prefix: bytes(prefix), start: bytes(start), end: bytes(end) }, inside };
  }

  sorted(): [string, string][] {
    return [...this.values].sort(([a], [b]) => (a < b ? -1 : 1));
  }
}

async function step(tx: Transaction, model: Model): Promise<void> {
  const [choice, key] = [model.below(20), model.key()];
  if (choice < 9) {
    const value = "v".repeat(model.below(9));
    tx.put(bytes(key), value);
    model.values.set(key, value);
  } else if (choice < 11) {
    tx.delete(bytes(key));
    model.values.delete(key);
  } else if (choice < 12) {
    const { options, inside } = model.range();
    tx.deleteRange(options);
    for (const [key] of inside) model.values.delete(key);
  } else if (choice < 15) {
    const keys = [key, model.key(), model.key()];
    const values = await tx.getMany(keys.map(bytes));
    assert.deepEqual(
      values.map((value) => value?.toString()),
      keys.map((key) => model.values.get(key)),
    );
  } else {
    const { options, inside } = model.range();
    const [reverse, limit] = [model.below(2) === 0, model.below(2) ? undefined : model.below(5)];
    const expected = (reverse ? inside.toReversed() : inside).slice(0, limit);
    assert.deepEqual(pairs(await collect(tx.scan({ ...options, reverse, limit }))), expected);
  }
}

for (const seed of [1, 2, 3]) {
  test(`transactions behave like a Map, with the seed ${seed}`, async (t) => {
    const [db, model] = [open(t), new Model(seed)];
    for (let round = 0; round < 20; round++) {
      let runs = 0;
      await db.update(async (tx) => {
        assert.equal(++runs, 1, "a transaction conflicts with itself");
        for (let i = 0; i < 20; i++) await step(tx, model);
      });
      assert.deepEqual(pairs(await collect(db.scan({ prefix: bytes(model.prefix) }))), model.sorted());
    }
  });
}
