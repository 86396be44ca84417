// The requests that took longer than the stores' threshold, and where their time went.

import { useMemo, useState } from "preact/hooks";
import { own } from "../api/client";
import type { Slow, SlowRequest } from "../api/types";
import { Command } from "../parts/command";
import { useHoldablePoll } from "../parts/hold";
import { Card, Choice, Empty, Filter, Loaded, Message } from "../parts/layout";
import { type Column, Table } from "../parts/table";
import { Name, RegionLink } from "../parts/text";
import { count, latency, moment, unknown } from "../text/numbers";

const orders = [
  ["newest", "Newest"],
  ["slowest", "Slowest"],
] as const;

const pageSize = 50;

/** The phases in the order of their colors. Others are gray. */
const colored = ["raft", "apply", "execute", "latch", "throttle", "read-index", "scheduler"];

/** A wait for a lock and one for a latch are both waits for a key, and share a color. */
const colorOf = (phase: string): string =>
  `var(--series-${colored.indexOf(phase === "lock" ? "latch" : phase) + 1}, var(--idle))`;

export function SlowRequests() {
  const { answer, button } = useHoldablePoll<Slow>(own("slow?limit=1000"), 3000);
  const [order, setOrder] = useState<"newest" | "slowest">("newest");
  const [filter, setFilter] = useState("");
  const tools = (
    <>
      <Filter label="Filter by method, client, store or region" value={filter} onChange={setFilter} />
      <Choice label="Order" options={orders} value={order} onChange={setOrder} />
      {button}
    </>
  );
  const threshold = answer.data?.threshold_seconds;
  const found = answer.data?.requests.length;
  const subject = found ? `${count(found, "request")} took` : "A request is slow if it takes";
  const about = threshold ? `${subject} longer than ${latency(threshold)}.` : undefined;
  return (
    <Card title="Slow requests" about={about} tools={tools}>
      <Loaded answer={answer}>
        {(slow) => <List slow={slow} order={order} filter={filter.trim().toLowerCase()} />}
      </Loaded>
      <div class="card-foot">
        <Command line="flotilla slow" />
      </div>
    </Card>
  );
}

const searched = (r: SlowRequest): string =>
  `${r.method} ${r.client} store ${r.store} region ${r.region} ${r.error ?? ""}`.toLowerCase();

function List({ slow, order, filter }: { slow: Slow; order: string; filter: string }) {
  const [limit, setLimit] = useState(pageSize);
  const matching = useMemo(() => {
    const found = slow.requests.filter((r) => searched(r).includes(filter));
    return order === "slowest" ? found.sort((a, b) => b.seconds - a.seconds) : found;
  }, [slow, order, filter]);
  // The page is drawn each second, and a long table only when it has changed.
  const table = useMemo(() => {
    const rows = matching.slice(0, limit);
    const longest = Math.max(...rows.map((r) => r.seconds));
    return <Table label="Slow requests" columns={columns(longest)} rows={rows} rowKey={(_, i) => i} />;
  }, [matching, limit]);
  return (
    <>
      {slow.missing.slice(0, 5).map(({ store, why }) => (
        <Message key={store} tone="warning" text={`the newest requests of store ${store} are missing: ${why}`} />
      ))}
      {slow.missing.length > 5 && (
        <Message
          tone="warning"
          text={`the newest requests of ${count(slow.missing.length - 5, "other store")} are missing too`}
        />
      )}
      {matching.length > 0 ? table : <Empty>{whyEmpty(slow)}</Empty>}
      {matching.length > limit && (
        <button type="button" class="quiet more" onClick={() => setLimit(limit + 4 * pageSize)}>
          Show more
        </button>
      )}
    </>
  );
}

function whyEmpty({ requests, threshold_seconds: threshold }: Slow): string {
  if (requests.length > 0) return "No request matches the filter.";
  return threshold > 0
    ? "No request has been slow."
    : "No store records slow requests. To turn that on, set server.slow-request-threshold.";
}

const columns = (longest: number): Column<SlowRequest>[] => [
  { name: "Time", cell: (r) => <span class="muted">{moment(r.time)}</span> },
  {
    name: "Method",
    cell: (r) => (
      <>
        <Name text={r.method} />
        {r.error && (
          <span class="facts critical">
            <Name text={r.error} />
          </span>
        )}
      </>
    ),
  },
  { name: "Took", kind: "number", cell: (r) => <strong>{latency(r.seconds)}</strong> },
  { name: "Phases", kind: "wide", cell: (r) => <Phases request={r} longest={longest} /> },
  { name: "Store", kind: "number", cell: (r) => r.store },
  { name: "Region", kind: "number", cell: (r) => (r.region === "0" ? unknown : <RegionLink id={r.region} />) },
  { name: "Client", cell: (r) => <Name text={r.client} /> },
];

function Phases({ request: { phases }, longest }: { request: SlowRequest; longest: number }) {
  const most = Math.max(...phases.map((p) => p.seconds));
  return (
    <>
      <span class="phases" aria-hidden="true">
        {phases.map((p) => (
          <span key={p.name} style={{ width: `${(100 * p.seconds) / longest}%`, background: colorOf(p.name) }} />
        ))}
      </span>
      <span class="facts">
        {phases.map((p) => (
          <span key={p.name} class={p.seconds === most ? "longest" : undefined}>
            <i class="swatch" style={{ background: colorOf(p.name) }} />
            {p.name} {latency(p.seconds)}
          </span>
        ))}
      </span>
    </>
  );
}
