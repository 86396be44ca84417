// What the staged changes would do.

import { useState } from "preact/hooks";
import * as actions from "../actions";
import { own } from "../api/client";
import { useOnce } from "../api/poll";
import type { PlanChange, PlanPreview, PlanShare, Tolerance } from "../api/types";
import { ActionButton } from "../parts/action-dialog";
import { Card, Empty, Message } from "../parts/layout";
import { Status } from "../parts/status";
import { type Column, Table } from "../parts/table";
import { Name } from "../parts/text";
import { bytes, clock, counted, duration, integer, unknown } from "../text/numbers";
import { visible } from "../text/words";

export function ChangeList({ changes }: { changes: PlanChange[] }) {
  return (
    <ul class="changes">
      {changes.map(actions.describeChange).map((text) => (
        <li key={text}>{visible(text)}</li>
      ))}
    </ul>
  );
}

/**
 * The preview is computed when the changes differ or the user asks, and never by a timer. The
 * fingerprint that a commit sends therefore belongs to the plan that the user has read.
 */
export function StagedPlan({ changes, blocked }: { changes: PlanChange[]; blocked?: boolean }) {
  const [asked, setAsked] = useState(0);
  const { data, at, failure } = useOnce<PlanPreview>(own("plan/preview"), JSON.stringify([changes, blocked, asked]));
  const tools = (
    <>
      <button type="button" onClick={() => setAsked(asked + 1)}>
        Compute again
      </button>
      <ActionButton action={actions.clearPlan}>Drop</ActionButton>
      {data && (
        <ActionButton action={actions.commit(data)} look="primary">
          Commit
        </ActionButton>
      )}
    </>
  );
  return (
    <Card title="Staged plan" about={data && at && `computed at ${clock(at / 1000)}`} tools={tools}>
      <div class="card-body">
        <ChangeList changes={data?.changes ?? changes} />
        {data && <Work preview={data} />}
      </div>
      <div role="status">
        {failure && <Message tone="critical" text={failure.message} />}
        {data?.unsettled && (
          <Message
            tone="warning"
            text="a commit would be rejected, because the cluster is not settled"
            details={data.unsettled}
          />
        )}
        {!data && !failure && <Empty>Computing what would move…</Empty>}
      </div>
      {data && <Effects preview={data} />}
    </Card>
  );
}

function Work({ preview: { work, limited_by: limit, fingerprint } }: { preview: PlanPreview }) {
  return (
    <dl class="figures">
      <div>
        <dt>Replicas to copy</dt>
        <dd>{integer(work.replicas)}</dd>
      </div>
      <div>
        <dt>Data</dt>
        <dd>{bytes(work.bytes)}</dd>
      </div>
      <div title={limit && `It is limited by ${limit}.`}>
        <dt>Time at the present limits</dt>
        <dd>{work.seconds || work.replicas === 0 ? duration(Math.ceil(work.seconds ?? 0)) : unknown}</dd>
      </div>
      <div>
        <dt>Fingerprint</dt>
        <dd class="bytes">{fingerprint}</dd>
      </div>
    </dl>
  );
}

type PlanStore = PlanPreview["stores"][number];
type Pair = NonNullable<PlanPreview["pairs"]>[number];

const shift = (name: string, of: keyof PlanShare, format: (n: number) => string): Column<PlanStore> => ({
  name,
  kind: "number",
  cell: ({ before, after }) =>
    before[of] === after[of] ? (
      <span class="muted">{format(before[of])}</span>
    ) : (
      <>
        <span class="muted">{format(before[of])} →</span> <strong>{format(after[of])}</strong>
      </>
    ),
});

const storeColumns: Column<PlanStore>[] = [
  { name: "Before and after", cell: (s) => `Store ${s.id}` },
  shift("Regions", "regions", integer),
  shift("Leaders", "leaders", integer),
  shift("Data", "bytes", bytes),
];

const survived = (name: string, when: "before" | "during" | "after"): Column<Tolerance> => ({
  name,
  kind: "number",
  cell: (t) => (t[when] < t.before ? <Status tone="warning">{t[when]}</Status> : t[when]),
});

const toleranceColumns: Column<Tolerance>[] = [
  { name: "Failures survived", cell: (t) => <Name text={`Loss of ${t.of}s`} /> },
  survived("Before", "before"),
  survived("During", "during"),
  survived("After", "after"),
];

function describePair({ from, to }: Pair): string {
  if (from === "0") return `New on store ${to}`;
  return to === "0" ? `Deleted on store ${from}` : `Store ${from} → store ${to}`;
}

const pairColumns: Column<Pair>[] = [
  { name: "Moves", cell: describePair },
  { name: "Replicas", kind: "number", cell: (p) => integer(p.replicas) },
  { name: "Data", kind: "number", cell: (p) => bytes(p.bytes) },
];

const firstPairs = 12;

function Effects({ preview: { stores, tolerance, pairs } }: { preview: PlanPreview }) {
  return (
    <div class="halves">
      <Table label="Stores before and after" columns={storeColumns} rows={stores} rowKey={(s) => s.id} />
      <div>
        <Table label="Failures survived" columns={toleranceColumns} rows={tolerance} rowKey={(t) => t.of} />
        {pairs?.length ? (
          <Table label="Moves" columns={pairColumns} rows={pairs.slice(0, firstPairs)} rowKey={describePair} />
        ) : null}
        {pairs && pairs.length > firstPairs && (
          <Empty>{counted(pairs.length - firstPairs, "smaller move", "is", "are")} not shown.</Empty>
        )}
      </div>
    </div>
  );
}
