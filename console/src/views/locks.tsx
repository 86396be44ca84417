// The locks for which pessimistic transactions wait, with their holders and their queues.

import { own } from "../api/client";

import type { AwaitedLock, LockWaits } from "../api/types";
import { Command } from "../parts/command";
import { useHoldablePoll } from "../parts/hold";
import { Card, Empty, Loaded, Message } from "../parts/layout";
import { type Column, Table } from "../parts/table";
import { RegionLink } from "../parts/text";
import { count, counted, integer, latency, moment, unknown } from "../text/numbers";

export function Locks() {
  const { answer, button } = useHoldablePoll<LockWaits>(own("lock-waits"), 2000);
  const waits = answer.data;
  const about = waits?.waiting
    ? `${counted(waits.waiting, "request", "is", "are")} waiting for ${count(waits.locks.length + waits.omitted_locks, "lock")}.`
    : undefined;
  return (
    <Card title="Who waits for whom" about={about} tools={button}>
      <Loaded answer={answer}>{(data) => <List waits={data} />}</Loaded>
      <div class="card-foot">
        <Command line="flotilla txn locks --waits" />
      </div>
    </Card>
  );
}

function List({ waits: { locks, missing } }: { waits: LockWaits }) {
  const [first] = missing;
  const others = missing.length > 1 ? ` and on ${count(missing.length - 1, "other store")}` : "";
  return (
    <>
      {first && (
        <Message
          tone="warning"
          text={`the list lacks the transactions that wait on store ${first.store}${others}: ${first.why}`}
        />
      )}
      {locks.length > 0 ? (
        <Table label="Awaited locks" columns={columns} rows={locks} rowKey={(_, i) => i} />
      ) : (
        <Empty>No transaction is waiting for a lock.</Empty>
      )}
    </>
  );
}

const columns: Column<AwaitedLock>[] = [
  { name: "Holder", kind: "wide", cell: (lock) => <Holder lock={lock} /> },
  { name: "Waiting", kind: "number", cell: (lock) => <strong>{integer(lock.waiting)}</strong> },
  { name: "Next in line", kind: "wide", cell: (lock) => <Queue lock={lock} /> },
  { name: "Store", kind: "number", cell: (lock) => lock.store },
  { name: "Region", kind: "number", cell: ({ region }) => (region === "0" ? unknown : <RegionLink id={region} />) },
];

function Holder({ lock: { holder, holder_waits_for: waitsFor } }: { lock: AwaitedLock }) {
  return (
    <>
      <span class="line bytes">{holder.timestamp}</span>
      <span class="facts">
        <span>began {moment(holder.time)}</span>
        {waitsFor !== "0" && <span>is itself waiting for {waitsFor}</span>}
      </span>
    </>
  );
}

function Queue({ lock: { waiters, waiting } }: { lock: AwaitedLock }) {
  return (
    <>
      {waiters.map(({ start, seconds }, i) => (
        <span key={i} class="line">
          <span class="bytes">{start.timestamp}</span>{" "}
          <span class="muted">{seconds > 0 ? `for ${latency(seconds)}` : "just now"}</span>
        </span>
      ))}
      {waiting > waiters.length && <span class="line muted">and {integer(waiting - waiters.length)} more</span>}
    </>
  );
}
