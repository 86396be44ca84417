import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { bounds, InvalidRequestError, pack, type TupleElement, unpack } from "../src/index.js";

type Element = { string: string } | { int: string } | { bytes: string };
const vectors: { valid: { elements: Element[]; key: string }[]; invalid: string[] } = JSON.parse(
  readFileSync("../../kv/client/tuple/testdata/vectors.json", "utf8"),
);

function toElement(element: Element): TupleElement {
  if ("string" in element) return element.string;
  if ("bytes" in element) return Buffer.from(element.bytes, "hex");
  return Number.isSafeInteger(Number(element.int)) ? Number(element.int) : BigInt(element.int);
}

test("tuples have the bytes that all clients share", () => {
  assert.ok(vectors.valid.length > 0 && vectors.invalid.length > 0);
  for (const { elements, key } of vectors.valid) {
    assert.equal(pack(...elements.map(toElement)).toString("hex"), key);
    assert.deepEqual(unpack(Buffer.from(key, "hex")), elements.map(toElement));
  }
  for (const key of vectors.invalid) assert.throws(() => unpack(Buffer.from(key, "hex")), InvalidRequestError, key);
});

test("pack rejects what it cannot order exactly", () => {
  for (const element of [true, 1.5, NaN, 2 ** 53, 2n ** 64n, -(2n ** 63n) - 1n, "\ud800", null, undefined, ["a"]]) {
    assert.throws(() => pack(element as TupleElement), InvalidRequestError, `${element}`);
  }
});

test("bounds include only the longer tuples", () => {
  const { start, end } = bounds("a");
  const isInside = (key: Buffer) => key.compare(start) >= 0 && key.compare(end) < 0;
  const keys = [pack("a"), pack("a", Buffer.of()), pack("a", 2n ** 64n - 1n), pack("a\0"), pack("ab")];
  assert.deepEqual(keys.map(isInside), [false, true, true, false, false]);
});
