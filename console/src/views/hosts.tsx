// The machines of the cluster, with the servers that run on each.

import { own } from "../api/client";
import { usePoll } from "../api/poll";
import type { GatewayState, Host } from "../api/types";
import { useCluster } from "../cluster";
import { Command } from "../parts/command";
import { Card, Loaded } from "../parts/layout";
import { hostState, type State, Status, storeState } from "../parts/status";
import { type Column, Table } from "../parts/table";
import { Name } from "../parts/text";
import { manualAddress } from "../route";
import { count, howManyUp, unknown } from "../text/numbers";
import { FindingList } from "./findings";
import { Gateways } from "./gateways";
import { Schedulers } from "./schedulers";

export const useHosts = () => usePoll<{ hosts: Host[] }>(own("hosts"), 3000);

/** A host counts as up while any of its servers is. */
const describeHosts = (hosts: Host[]): string =>
  howManyUp(hosts.filter((h) => hostState(h).tone !== "critical").length, hosts.length, "host");

export function Hosts() {
  const answer = useHosts();
  return (
    <>
      <FindingList matches={(f) => ["host", "scheduler", "gateway"].includes(f.subject.kind)} />
      <Card
        title="Hosts"
        about={answer.data && `${describeHosts(answer.data.hosts)}.`}
        tools={<a href={manualAddress("run/hosts.md")}>How to add or replace a host</a>}
      >
        <Loaded answer={answer}>
          {({ hosts }) => <Table label="Hosts" columns={columns} rows={hosts} rowKey={(h) => h.name} />}
        </Loaded>
        <div class="card-foot">
          <Command line="flotilla host list" />
        </div>
      </Card>
      <div class="columns reversed">
        <Schedulers />
        <Gateways />
      </div>
    </>
  );
}

const serverStates: Record<Host["schedulers"][number]["state"] | GatewayState, State> = {
  up: { tone: "good", text: "Up" },
  down: { tone: "critical", text: "Down" },
  joining: { tone: "info", text: "Joining" },
  stopped: { tone: "idle", text: "Stopped" },
  unknown: { tone: "critical", text: "Down" },
};

const columns: Column<Host>[] = [
  {
    name: "Host",
    kind: "wide",
    cell: (h) => (
      <strong>
        <Name text={h.name} />
      </strong>
    ),
  },
  { name: "State", cell: (h) => <Status tone={hostState(h).tone}>{hostState(h).text}</Status> },
  { name: "Zone", cell: (h) => <Name text={h.zone ?? unknown} /> },
  {
    name: "Scheduler",
    cell: (h) => <Servers list={h.schedulers.map((s) => ({ ...serverStates[s.state], note: s.leader && "leader" }))} />,
  },
  { name: "Store", cell: (h) => <StoresOf host={h} /> },
  { name: "Gateway", cell: (h) => <Servers list={h.gateways.map((g) => serverStates[g.state])} /> },
  { name: "Layout", cell: layoutOf },
  { name: "Version", cell: (h) => <Releases of={h} /> },
];

/** Only stores report whether flotilla server runs them. */
function layoutOf(host: Host): string {
  if (host.single_process) return "one process";
  return host.stores.length > 0 ? "separate roles" : unknown;
}

function Servers({ list }: { list: (State & { note?: string | false })[] }) {
  if (list.length === 0) return <span class="muted">none</span>;
  return (
    <>
      {list.map(({ tone, text, note }, i) => (
        <div key={i}>
          <Status tone={tone}>{text}</Status>
          {note && <span class="facts">{note}</span>}
        </div>
      ))}
    </>
  );
}

/** The figures know more states of a store than the list of hosts does, such as a full disk. */
function StoresOf({ host }: { host: Host }) {
  const { figures } = useCluster();
  const list = host.stores.map(({ id, state, replicas }) => {
    const known = figures?.stores.find((s) => s.id === id);
    const shown = known && state === "up" ? storeState(known) : serverStates[state];
    return { ...shown, note: `store ${id}, ${count(replicas, "replica")}` };
  });
  return <Servers list={list} />;
}

function Releases({ of: { schedulers, stores } }: { of: Host }) {
  const releases = new Set([...schedulers, ...stores].flatMap((s) => s.release || []));
  return <>{releases.size > 0 ? [...releases].sort().map((r) => <Name key={r} text={r} />) : unknown}</>;
}
