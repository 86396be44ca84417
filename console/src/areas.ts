// Which keyspace a key belongs to. Keys are in lowercase hexadecimal, which sorts as their bytes do.

import type { Hex, Keyspace, KeyspaceList } from "./api/types";

/** The keys of a keyspace that share a prefix. An API V2 keyspace has a raw and a transactional area. */
export interface Area {
  name: string;
  prefix: Hex;
  /** The first key after the area, or empty if there is none. */
  end: Hex;
  /** The keyspace has the other kind of keys. */
  unused?: boolean;
  /** The name of the keyspace, if the area holds the rows of etcd's API. */
  etcd?: string;
}

export interface Areas {
  all: Area[];
  /** The ranges of API V2 hold only keyspaces. */
  reserved: boolean;
}

const modes = [
  { byte: "78", kind: "transactional", word: "txn" },
  { byte: "72", kind: "raw", word: "raw" },
];

function prefixEnd(prefix: Hex): Hex {
  const bytes: string[] = prefix.match(/../g) ?? [];
  while (bytes.at(-1) === "ff") bytes.pop();
  const last = bytes.pop();
  return last ? bytes.join("") + (Number.parseInt(last, 16) + 1).toString(16).padStart(2, "0") : "";
}

export const isEtcd = (k: Pick<Keyspace, "config">): boolean => k.config?.api === "etcd";

/** The first byte of the rows that hold etcd's keys. Leases come before them, and the journal after. */
const etcdKeyRow = "05";

/** Returns what precedes an application's key where it is stored. */
export const storedPrefix = (area?: Area): Hex => (area?.prefix ?? "") + (area?.etcd ? etcdKeyRow : "");

/** Returns a stored key in the form that the key browser lists. */
export function listedKey(stored: Hex, areas: Areas): Hex {
  const area = areaOf(stored, areas);
  return area?.etcd ? area.prefix + stored.slice(storedPrefix(area).length) : stored;
}

export function areasOf(k: Pick<Keyspace, "id" | "name" | "prefix" | "kind" | "config">): Area[] {
  const prefix = k.prefix?.toLowerCase();
  if (prefix) return [{ name: k.name, prefix, end: prefixEnd(prefix) }];

  const id = (offset: number) => (Number(k.id) + offset).toString(16).padStart(6, "0");
  return modes.map(({ byte, kind, word }) => {
    const unused = k.kind !== undefined && k.kind !== kind;
    const name = k.kind === kind ? k.name : `${k.name} (${unused ? "unused" : word})`;
    return {
      name,
      prefix: byte + id(0),
      end: byte + id(1),
      unused,
      ...(isEtcd(k) && kind === "transactional" && { etcd: k.name }),
    };
  });
}

export const areasIn = (list?: KeyspaceList): Areas => ({
  all: list?.keyspaces.flatMap(areasOf) ?? [],
  reserved: list?.reserved ?? false,
});

export const areaOf = (key: Hex, { all }: Areas): Area | undefined =>
  all.find((a) => key.toLowerCase().startsWith(a.prefix));

/** Describes a region's bound that is no key of an application, such as the end of a keyspace. */
export function describeBound(bound: Hex, side: "start" | "end", areas: Areas): string | undefined {
  const key = bound.toLowerCase();
  if (!key) return side === "start" ? "first key" : "last key";

  // One keyspace often ends where the next begins. The region's own is named.
  const ended = areas.all.find((a) => a.end === key);
  if (ended && side === "end") return `end of ${ended.name}`;
  const area = areaOf(key, areas);
  if (area?.etcd && key !== area.prefix && !key.startsWith(storedPrefix(area)))
    return `${key < storedPrefix(area) ? "leases" : "journal"} of ${area.name}`;
  if (area) return undefined;
  if (ended) return `after ${ended.name}`;

  const mode = areas.reserved && modes.find((m) => key.startsWith(m.byte));
  if (!mode) return undefined;
  if (key === `${mode.byte}01`) return `after ${mode.word} keyspaces`;
  if (key === `${mode.byte}000000`) return `${mode.word} keyspaces`;
  return key.length >= 8 && key.startsWith(`${mode.byte}00`) ? "no keyspace" : undefined;
}
