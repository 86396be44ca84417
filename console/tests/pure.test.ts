// The parts of the page that need no browser.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { parse, stringify } from "../src/api/json";
import type { Access, Heat, History, Load } from "../src/api/types";
import { areasOf, describeBound } from "../src/areas";
import { around, busiest, pixels } from "../src/heat";
import { series } from "../src/series";
import { argument, readKey, show, storedKey, userKey } from "../src/text/keys";
import { bytes, howManyUp, latency, rate } from "../src/text/numbers";
import { summarySentences } from "../src/text/summary";
import { hidden, sentence, shellWord } from "../src/text/words";
import { lastUse, nextExpiry, usersOf } from "../src/users";

/** Returns keys that are made of troublesome pieces, the same for each run. */
function* keys(count: number): Generator<string> {
  const texts = [
    "a",
    "é",
    "🚢",
    "\u202e",
    "\ufeff",
    "\\",
    "\\x41",
    "'",
    '"',
    "$(id)",
    " ",
    "\n",
    "-",
    "hex:",
    "*",
    "~",
  ];
  const pieces = [...texts.map((text) => Buffer.from(text).toString("hex")), "00", "ff", "c3", "f09f", "eda080"];
  let state = 1;
  const below = (n: number) => {
    state = (state * 48271) % 0x7fffffff;
    return state % n;
  };
  while (count-- > 0) yield Array.from({ length: 1 + below(9) }, () => pieces[below(pieces.length)]).join("");
}

test("a key is shown without hidden characters, and can be typed again", () => {
  for (const key of keys(3000)) {
    assert.doesNotMatch(show(key), hidden);
    assert.equal(readKey(`esc:${show(key)}`), key);
    assert.equal(readKey(argument(key)), key);
    assert.equal(readKey(`b64:${Buffer.from(key, "hex").toString("base64")}`), key);
    assert.equal(userKey(storedKey(key, true), true), key);
  }
  assert.equal(storedKey("616263", true), "6162630000000000fa");
  for (const typed of ["hex:abc", "hex:zz", "b64:a", "esc:\\q"]) assert.throws(() => readKey(typed), typed);
});

test("a shell passes a quoted key on unchanged", () => {
  const words = [...keys(500)].map(argument);
  const printed = execFileSync("sh", ["-c", `printf '%s\\n' ${words.map(shellWord).join(" ")}`], { encoding: "utf8" });
  assert.deepEqual(printed.split("\n").slice(0, -1), words);
});

test("a message becomes a sentence, and a name keeps its spelling", () => {
  assert.deepEqual(["store 1 is down", "gc.life-time changed.", "a\u202eb"].map(sentence), [
    "Store 1 is down.",
    "gc.life-time changed.",
    "a\\u202eb.",
  ]);
});

test("ids keep all their 64 bits", () => {
  const text = String.raw`{"id": 18446744073709551615, "p": [{"store_id":9007199254740993}], "n": 1.5, "t": "\"id\": 1,"}`;
  assert.deepEqual(parse(text), {
    id: "18446744073709551615",
    p: [{ store_id: "9007199254740993" }],
    n: 1.5,
    t: '"id": 1,',
  });
  assert.equal(stringify({ ids: [18446744073709551615n], name: '"' }), '{"ids":[18446744073709551615],"name":"\\""}');
});

test("no line bridges a gap", () => {
  const load = (requests: number) => ({ requests }) as Load;
  const history = { start: 0, step: 10, requests: [1, null, 3, 4, 5] } as History;
  const samples = [31, 32, 38].map((time) => ({ time, load: load(time) }));
  assert.deepEqual(
    series("requests", 0, history, samples).map(([, value]) => value),
    [1, null, 3, 31, 32, null, 38, 5],
  );
});

test("the heat map weighs a row by its regions, and leaves gaps transparent", () => {
  const rows = [100, 1, 0, 1, 1].map((regions, i) => ({ start: `0${i}`, region: String(regions && i + 1), regions }));
  const heat: Heat = { start: 0, step: 10, rows, columns: [null, [100, 50, 0, 0, 0]] };
  assert.deepEqual(
    busiest(heat, 5).map(({ row, mean }) => [row.region, mean]),
    [
      ["2", 50],
      ["1", 1],
    ],
  );
  const image = pixels(heat, ["#000000", "#ff0000"]);
  const pixel = (x: number, y: number) => [...image.subarray(4 * (2 * y + x), 4 * (2 * y + x + 1))];
  assert.deepEqual(pixel(0, 1), [0, 0, 0, 0]);
  assert.deepEqual(pixel(1, 1), [255, 0, 0, 255]);
  assert.deepEqual(pixel(1, 3), [0, 0, 0, 255]);
  assert.deepEqual(around(0, rows), { first: "1", regions: "101" });
  assert.deepEqual(around(3, rows), { first: "4", regions: "1" });
  assert.equal(around(0, rows.slice(0, 1)), undefined);
});

test("a figure that rounds up changes its unit", () => {
  assert.deepEqual([0, 999, 1023.9, 1536, 2 ** 30].map(bytes), ["0 B", "999 B", "1 KiB", "1.5 KiB", "1 GiB"]);
  assert.deepEqual([0.123, 1234.5, 12_345, 999_600].map(rate), ["0.12", "1,235", "12.3K", "1M"]);
  assert.deepEqual([0.00025, 0.0009996, 0.0123, 0.9996].map(latency), ["250 µs", "1 ms", "12.3 ms", "1 s"]);
});

test("a bound is named after the keyspace of its region", () => {
  const all = [
    ...areasOf({ id: "255", name: "a", kind: "transactional" }),
    ...areasOf({ id: "256", name: "b" }),
    ...areasOf({ id: "257", name: "c", prefix: "6FFF" }),
  ];
  const bounds = [
    ["780000FF", "start", undefined],
    ["72000100", "end", "end of a (unused)"],
    ["78000100", "end", "end of a"],
    ["78000100", "start", undefined],
    ["72000101", "start", "after b (raw)"],
    ["70", "end", "end of c"],
    ["78000007", "start", "no keyspace"],
    ["780000ff61", "start", undefined],
    ["7861", "start", undefined],
  ] as const;
  for (const [key, side, want] of bounds) assert.equal(describeBound(key, side, { all, reserved: true }), want, key);
  assert.equal(describeBound("78000007", "start", { all: [], reserved: false }), undefined);
});

test("a count of servers is a sentence for every number", () => {
  const counts = [
    [1, 1],
    [0, 1],
    [2, 2],
    [1, 3],
    [2, 3],
    [0, 3],
  ] as const;
  assert.deepEqual(
    counts.map(([up, total]) => howManyUp(up, total, "host")),
    [
      "The only host is up",
      "The only host is down",
      "Both hosts are up",
      "1 of 3 hosts is up",
      "2 of 3 hosts are up",
      "All 3 hosts are down",
    ],
  );
});

test("only credentials that work count for a user's next expiry, and all count for its last use", () => {
  const day = (n: number) => `2030-01-0${n}T00:00:00Z`;
  const certificate = { user: "shop", administrator: false, revoked: false };
  const access: Access = {
    enabled: true,
    tokens_enabled: true,
    grants: [],
    revoked: [],
    certificates: [
      { ...certificate, serial: "a", expires: day(2), last_seen: day(1) },
      { ...certificate, serial: "b", expires: day(5), last_seen: day(3), revoked: true },
      { ...certificate, serial: "c", expires: day(9), last_seen: day(2) },
    ],
    tokens: [{ user: "shop", serial: "d", created: day(1), expires: day(7), state: "replaced" }],
    revoked_users: [
      { user: "new", until: day(1), except_serial: "e", precaution: true },
      { user: "shop", until: day(1), except_serial: "renewed-since" },
    ],
  };
  const [fresh, shop] = usersOf([], access, undefined, Date.parse(day(4)) / 1000);
  assert.ok(fresh && shop);
  assert.deepEqual(
    shop.credentials.map((c) => `${c.serial} ${c.state}`),
    ["d replaced", "a expired", "b revoked", "c valid"],
  );
  assert.deepEqual([nextExpiry(shop), lastUse(shop)], [day(7), day(3)]);
  assert.deepEqual(
    [fresh.revocation, fresh.credentials],
    [undefined, [{ kind: "certificate", serial: "e", state: "valid" }]],
  );
});

test("the scheduler's summary becomes ordinary sentences", () => {
  const summaries = {
    "healthy: 3 stores up, 1200 regions, each with 3 replicas and a leader":
      "All 3 stores are up. Each of the 1,200 regions has 3 replicas and a leader.",
    "healthy: 1 store up, 1 region, each with 1 replica and a leader":
      "The only store is up. The only region has 1 replica and a leader.",
    "not well: 2 of 3 stores up; 15 of 15 regions are short of replicas; all gateways are down":
      "2 of 3 stores are up. 15 of 15 regions are short of replicas. All gateways are down.",
    "a later release says this": "A later release says this.",
  };
  for (const [summary, want] of Object.entries(summaries)) assert.equal(summarySentences(summary), want);
});
