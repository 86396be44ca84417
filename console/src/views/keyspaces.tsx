// The size and the load of each keyspace.

import { useMemo, useState } from "preact/hooks";
import { own } from "../api/client";
import type { Keyspace, KeyspaceList } from "../api/types";
import { areasOf, isEtcd } from "../areas";
import { Command } from "../parts/command";
import { useHoldablePoll } from "../parts/hold";
import { Bar, Card, Choice, Empty, Filter, Loaded, Message } from "../parts/layout";
import { type State, Status } from "../parts/status";
import { type Column, Table } from "../parts/table";
import { Bytes, Name } from "../parts/text";
import { keysAddress, type Route } from "../route";
import { bytes, counted, integer, moment, rate } from "../text/numbers";

const requests = (k: Keyspace): number => k.usage.reads_per_second + k.usage.writes_per_second;

/** Returns the part of its quota that a keyspace uses, or -1 if it has none. */
const used = (k: Keyspace): number => (k.quota.bytes > 0 ? k.usage.bytes / k.quota.bytes : -1);

/** The threshold of the finding keyspace-nearly-full. */
const nearlyFull = 0.9;

/** What each order puts first. Equal keyspaces are in the order of their names. */
const measures = { size: (k: Keyspace) => k.usage.bytes, load: requests, quota: used, name: () => 0 };
type Order = keyof typeof measures;

const orders = [
  ["size", "Largest"],
  ["load", "Busiest"],
  ["quota", "Fullest"],
  ["name", "Name"],
] as const;

const pageSize = 50;

export function Keyspaces({ route }: { route: Route }) {
  const name = route.query.get("name") ?? "";
  return <Searchable key={name} name={name} />;
}

function Searchable({ name }: { name: string }) {
  const { answer, button } = useHoldablePoll<KeyspaceList>(own("keyspaces"), 5000);
  const [order, setOrder] = useState<Order>("size");
  const [filter, setFilter] = useState(name);
  const all = answer.data?.keyspaces ?? [];
  const tools = (
    <>
      <Filter label="Filter by name or state" value={filter} onChange={setFilter} />
      <Choice label="Order" options={orders} value={order} onChange={setOrder} />
      {button}
    </>
  );
  const size = all.reduce((sum, k) => sum + k.usage.bytes, 0);
  const about = `${counted(all.length, "keyspace", "holds", "hold")} ${bytes(size)}.`;
  return (
    <Card title="Keyspaces" about={all.length > 0 && about} tools={all.length > 0 && tools}>
      <Loaded answer={answer}>
        {(list) => <List list={list} order={order} filter={filter.trim().toLowerCase()} />}
      </Loaded>
      <div class="card-foot">
        <Command
          line={answer.data && all.length === 0 ? "flotilla keyspace create --help" : "flotilla keyspace list"}
        />
      </div>
    </Card>
  );
}

function List({ list, order, filter }: { list: KeyspaceList; order: Order; filter: string }) {
  const [limit, setLimit] = useState(pageSize);
  const matching = useMemo(() => {
    const measure = measures[order];
    return list.keyspaces
      .filter((k) => `${k.name} ${stateOf(k).text}`.toLowerCase().includes(filter))
      .sort((a, b) => measure(b) - measure(a) || (a.name.toLowerCase() < b.name.toLowerCase() ? -1 : 1));
  }, [list, order, filter]);
  // The page is drawn each second, and a long table only when it has changed.
  const table = useMemo(
    () => (
      <Table label="Keyspaces" columns={columns(list.keyspaces)} rows={matching.slice(0, limit)} rowKey={(k) => k.id} />
    ),
    [list, matching, limit],
  );
  if (list.keyspaces.length === 0)
    return (
      <Empty>The cluster has no keyspaces. A keyspace gives an application its own keys, quota and permissions.</Empty>
    );
  const late = list.unconfirmed_stores?.length ?? 0;
  return (
    <>
      {late > 0 && (
        <Message tone="warning" text={`${counted(late, "store", "has", "have")} not confirmed the newest change yet`} />
      )}
      {matching.length > 0 ? table : <Empty>No keyspace matches the filter.</Empty>}
      {matching.length > limit && (
        <button type="button" class="quiet more" onClick={() => setLimit(limit + 4 * pageSize)}>
          Show more
        </button>
      )}
    </>
  );
}

function stateOf(k: Keyspace): State {
  if (k.state === "CREATING") return { tone: "info", text: "Creating" };
  if (k.state === "ARCHIVED") return { tone: "info", text: "Deleting" };
  if (k.state === "DISABLED") return { tone: "idle", text: k.drop_at ? "Dropped" : "Disabled" };
  if (k.full) return { tone: "critical", text: "Full" };
  return used(k) >= nearlyFull ? { tone: "warning", text: "Nearly full" } : { tone: "good", text: "Enabled" };
}

function columns(all: Keyspace[]): Column<Keyspace>[] {
  const largest = Math.max(...all.map(measures.size));
  const busiest = Math.max(...all.map(requests));
  return [
    { name: "Keyspace", kind: "wide", cell: (k) => <Identity of={k} /> },
    { name: "State", cell: (k) => <Status tone={stateOf(k).tone}>{stateOf(k).text}</Status> },
    {
      name: "Size",
      cell: (k) => (
        <>
          {bytes(k.usage.bytes)}
          <Bar part={k.usage.bytes / largest} />
        </>
      ),
    },
    { name: "Quota", cell: (k) => <Quota of={k} /> },
    {
      name: "Requests",
      cell: (k) => (
        <>
          {rate(requests(k))}/s
          <Bar part={requests(k) / busiest} />
        </>
      ),
    },
    { name: "Read", kind: "number", cell: (k) => `${bytes(k.usage.bytes_read_per_second)}/s` },
    { name: "Written", kind: "number", cell: (k) => `${bytes(k.usage.bytes_written_per_second)}/s` },
    { name: "Regions", kind: "number", cell: (k) => integer(k.usage.regions) },
  ];
}

function Identity({ of: k }: { of: Keyspace }) {
  return (
    <>
      <strong>
        <a href={keysAddress(areasOf(k).find((a) => !a.unused)?.name ?? "")}>
          <Name text={k.name} />
        </a>
      </strong>
      <span class="facts">
        <span>id {k.id}</span>
        {k.prefix ? <Bytes hex={k.prefix} /> : <span>{isEtcd(k) ? "etcd API" : "API V2"}</span>}
        {k.kind && <span>{k.kind}</span>}
        {k.state === "DISABLED" && k.drop_at && <span>to be deleted at {moment(k.drop_at)}</span>}
      </span>
    </>
  );
}

function Quota({ of: k }: { of: Keyspace }) {
  if (k.quota.bytes === 0 && k.quota.requests === 0) return <span class="muted">none</span>;
  return (
    <>
      {k.quota.bytes > 0 && `${integer(100 * used(k))} % of ${bytes(k.quota.bytes)}`}
      {k.quota.requests > 0 && <span class="facts">{rate(k.quota.requests)} requests/s per store</span>}
    </>
  );
}
