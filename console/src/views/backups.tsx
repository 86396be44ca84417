// The backups that jobs have reported, and the times to which they can restore.

import { own } from "../api/client";
import { usePoll } from "../api/poll";
import type { Backup, BackupCheck, BackupList, Time } from "../api/types";
import { useFollowing } from "../cluster";
import { Command } from "../parts/command";
import { Card, Empty, Loaded } from "../parts/layout";
import { Status } from "../parts/status";
import { type Column, Table } from "../parts/table";
import { Name } from "../parts/text";
import { Ago } from "../parts/time";
import { manualAddress } from "../route";
import { bytes, counted, integer, unknown } from "../text/numbers";
import { sentence } from "../text/words";
import { FindingList } from "./findings";
import { RoleCard } from "./standby";

export function Backups() {
  const answer = usePoll<BackupList>(own("backups"), 5000);
  const partial = answer.data?.partial ?? [];

  return (
    <>
      <FindingList matches={(f) => /^(backup|standby|promotion|other-site)-/.test(f.code)} />
      <RoleCard />
      <Card title="Backups of all keys" tools={<a href={manualAddress("run/restore.md")}>How to restore</a>}>
        <Loaded answer={answer}>
          {({ whole }) =>
            whole.length > 0 ? (
              <Table label="Backups of all keys" columns={columns} rows={whole} rowKey={(b) => b.id} />
            ) : (
              <NoBackup />
            )
          }
        </Loaded>
        <div class="card-foot">
          <p class="muted">
            This is what the jobs have reported. A pruned backup stays here until its job reports again. To see what the
            files hold now, run:
          </p>
          <Command line="flotilla backup list URL" />
        </div>
      </Card>
      {answer.data?.checks && <Checks checks={answer.data.checks} />}
      {partial.length > 0 && (
        <Card title="Partial backups" about="These cover one keyspace or prefix, or lack the changes of raw keys.">
          <Table label="Partial backups" columns={columns} rows={partial} rowKey={(b) => b.id} />
        </Card>
      )}
    </>
  );
}

function NoBackup() {
  if (useFollowing()) return <Empty>The backups of a standby begin after its promotion.</Empty>;
  return (
    <Empty>
      No backup of all keys has been reported. <a href={manualAddress("run/backup.md")}>Set one up</a>.
    </Empty>
  );
}

const columns: Column<Backup>[] = [
  {
    name: "Backup",
    kind: "wide",
    cell: (b) => (
      <>
        <strong>
          <Name text={b.id} />
        </strong>
        {b.keyspace && (
          <span class="facts">
            <Name text={`in keyspace ${b.keyspace}`} />
          </span>
        )}
      </>
    ),
  },
  { name: "Restorable times", kind: "wide", cell: (b) => <Periods of={b} /> },
  { name: "Newest data", cell: (b) => <Ago time={b.time} /> },
  { name: "Keys at start", kind: "number", cell: (b) => integer(b.keys) },
  { name: "Size at start", kind: "number", cell: (b) => bytes(b.bytes) },
  { name: "Changes since", kind: "number", cell: (b) => (b.changes === undefined ? unknown : integer(b.changes)) },
];

const checkColumns: Column<BackupCheck>[] = [
  {
    name: "Backups",
    kind: "wide",
    cell: (c) => (
      <>
        <strong>
          <Name text={c.location || "a URL that cannot be opened"} />
        </strong>
        <span class="facts">
          <Name text={`checked on ${c.host}`} />
        </span>
      </>
    ),
  },
  {
    name: "Result",
    kind: "wide",
    cell: (c) => (
      <>
        <Status tone={c.fault ? "warning" : "good"}>{c.fault ? "Failed" : "Passed"}</Status>
        {c.fault && <span class="facts">{sentence(c.fault)}</span>}
      </>
    ),
  },
  { name: "Checked", cell: (c) => <Ago time={c.time} /> },
];

function Checks({ checks }: { checks: BackupCheck[] }) {
  return (
    <Card title="Nightly check">
      {checks.length > 0 ? (
        <Table label="Nightly check" columns={checkColumns} rows={checks} rowKey={(c) => c.location} />
      ) : (
        <Empty>No check of the backups has been reported yet.</Empty>
      )}
    </Card>
  );
}

function Periods({ of: { restorable, omitted_periods: omitted, time } }: { of: Backup }) {
  if (!restorable)
    return (
      <>
        about <Instant at={time} />
        <span class="facts">Restore it by its id.</span>
      </>
    );
  return (
    <ul class="periods">
      {omitted && <li class="muted">{counted(omitted, "earlier period", "is", "are")} not shown.</li>}
      {restorable.map(([from, to]) => (
        <li key={from}>
          <Instant at={from} />
          {to !== from && (
            <>
              {" "}
              to <Instant at={to} />
            </>
          )}
        </li>
      ))}
    </ul>
  );
}

/** Shows a time in the form that flotilla restore --at takes. */
function Instant({ at }: { at: Time }) {
  const date = new Date(at);
  return (
    <time dateTime={at} title={date.toString()}>
      {date.toISOString()}
    </time>
  );
}
