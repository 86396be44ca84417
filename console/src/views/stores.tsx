// The stores by zone.

import * as actions from "../actions";
import type { Store } from "../api/types";
import { useCluster } from "../cluster";
import { ActionButton } from "../parts/action-dialog";
import { Bar, Card, Empty, fullBar, Loaded } from "../parts/layout";
import { isDown, Status, storeState } from "../parts/status";
import { type Column, type Group, Table } from "../parts/table";
import { Name } from "../parts/text";
import { bytes, count, counted, duration, howManyUp, integer, latency, rate, unknown } from "../text/numbers";
import { sentence } from "../text/words";
import { isZone, zoneOf } from "../zones";

/** The age in seconds from which a store's figures are shown as old. */
const oldAfter = 3;

/** The free part of a disk below which the scheduler moves replicas away. */
const littleRoom = 0.2;

export function Stores() {
  const { figures } = useCluster();
  return (
    <Card
      title="Stores"
      about={
        figures &&
        figures.regions > 0 &&
        `${counted(figures.stores.length, "store", "holds", "hold")} ${count(figures.regions, "region")}.`
      }
    >
      <Loaded answer={{ data: figures?.stores }}>
        {(stores) =>
          stores.length === 0 ? (
            <Empty>No store has registered yet. Start one with flotilla store.</Empty>
          ) : (
            <Table label="Stores" columns={storeColumns(stores)} groups={byZone(stores)} rowKey={(s) => s.id} />
          )
        }
      </Loaded>
    </Card>
  );
}

function byZone(stores: Store[]): Group<Store>[] {
  const zones = [...new Set(stores.map(zoneOf))].sort();
  return zones.map((zone) => {
    const rows = stores.filter((s) => zoneOf(s) === zone);
    const heading = (
      <>
        <Name text={zone ? `Zone ${zone}` : "Without a zone"} />
        <span class="muted">{howManyUp(rows.filter((s) => !isDown(s)).length, rows.length, "store")}.</span>
      </>
    );
    return { key: zone, rows, heading: zones.some(Boolean) && heading };
  });
}

function storeColumns(stores: Store[]): Column<Store>[] {
  const share = (of: "leaders" | "regions") => {
    const most = fullBar(stores.map((s) => s[of]));
    return (s: Store) => (
      <>
        {integer(s[of])}
        <Bar part={s[of] / most} tone={isDown(s) ? "idle" : undefined} />
      </>
    );
  };
  const staged = stores.filter((s) => s.staged);
  return [
    { name: "Store", kind: "wide", cell: (s) => <Identity store={s} /> },
    { name: "State", cell: (s) => <Status tone={storeState(s).tone}>{storeState(s).text}</Status> },
    { name: "Disk", cell: (s) => <Room store={s} /> },
    { name: "Leaders", cell: share("leaders") },
    { name: "Regions", cell: share("regions") },
    { name: "Load", cell: (s) => <StoreLoad store={s} /> },
    { name: "Version", cell: (s) => <Name text={s.release || unknown} /> },
    { name: "Last report", cell: (s) => <Age store={s} /> },
    { name: "Actions", kind: "tools", cell: (s) => <StoreActions store={s} staged={staged} /> },
  ];
}

const isOld = (s: Store): boolean => s.age_seconds === null || s.age_seconds >= oldAfter;

function Identity({ store }: { store: Store }) {
  const labels = Object.entries(store.labels).filter(([key]) => !isZone(key));
  return (
    <>
      <strong>Store {store.id}</strong>
      <span class="facts">
        <Name text={store.address} />
        {labels.map(([key, value]) => (
          <Name key={key} text={`${key}=${value}`} />
        ))}
      </span>
    </>
  );
}

function Room({ store: { capacity, available, used } }: { store: Store }) {
  if (capacity === 0) return <>{unknown}</>;
  const free = available / capacity;
  return (
    <span title={`The disk has ${bytes(capacity)}, and this store uses ${bytes(used)}.`}>
      {bytes(available)} <span class="muted">free</span>
      <Bar part={1 - free} tone={free < littleRoom ? "warning" : "idle"} />
    </span>
  );
}

function StoreLoad({ store }: { store: Store }) {
  if (!store.load) return <>{unknown}</>;
  const { requests, p99_seconds: p99, read_bytes: read, written_bytes: written } = store.load;
  return (
    <span
      class={isOld(store) ? "load muted" : "load"}
      title={`It reads ${bytes(read)}/s and writes ${bytes(written)}/s.`}
    >
      {rate(requests)} <span class="muted">per second</span>
      <span class="facts">p99 {p99 === null ? unknown : latency(p99)}</span>
    </span>
  );
}

function Age({ store }: { store: Store }) {
  const { note } = store;
  const { outdatedBy } = useCluster();
  const age = store.age_seconds === null ? null : store.age_seconds + outdatedBy;
  const old = age === null || age >= oldAfter;
  return (
    <span class={old ? "age warning" : "age muted"} title={note && sentence(note)}>
      {age === null ? "none" : old ? `${duration(age)} ago` : "just now"}
      {note && <span class="unseen">{sentence(note)}</span>}
    </span>
  );
}

function StoreActions({ store, staged }: { store: Store; staged: Store[] }) {
  const member = !store.staged && !store.leaving;
  const demo = useCluster().info?.demo;
  const offered: [boolean | undefined, string, actions.Action][] = [
    [store.staged, "Admit", actions.join(store)],
    [member, "Drain", actions.drain(store)],
    [member, "Replace", actions.replace(store, staged)],
    [!store.leaving, "Label", actions.relabel(store)],
    store.evicted ? [true, "Stop evicting", actions.stopEvicting(store)] : [member, "Evict", actions.evict(store)],
    isDown(store) ? [demo, "Restart", actions.restart(store)] : [demo, "Kill", actions.kill(store)],
  ];
  return (
    <span class="tools">
      {offered.map(
        ([possible, text, action], place) =>
          possible && (
            // A button that turns into its opposite keeps its place, and so the focus.
            <ActionButton key={place} action={action} look="quiet">
              {text}
            </ActionButton>
          ),
      )}
    </span>
  );
}
