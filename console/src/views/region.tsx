// One region: its replicas, their Raft state, and the scheduler's reasons.

import * as actions from "../actions";
import { own, pd } from "../api/client";
import { usePoll } from "../api/poll";
import type { Explanation, Id, Region, RegionRaft, Replica } from "../api/types";
import { areaOf } from "../areas";
import { useAreas, useCluster } from "../cluster";
import { ActionButton } from "../parts/action-dialog";
import { Command } from "../parts/command";
import { Card, Empty, Loaded } from "../parts/layout";
import { Revealed } from "../parts/revealed";
import { Status } from "../parts/status";
import { type Column, Table } from "../parts/table";
import { Bound } from "../parts/text";
import { userKey } from "../text/keys";
import { bytes, count, moment, unknown } from "../text/numbers";
import { commandLine, sentence } from "../text/words";

export function RegionCard({ id }: { id: Id }) {
  const kind = useCluster().figures?.kind ?? "undecided";
  const answer = usePoll<Region | null>(pd(`region/id/${id}`), 2000);
  const region = answer.failure?.status === 404 ? null : answer.data;
  const area = areaOf(userKey(region?.start_key ?? "", kind !== "raw"), useAreas());
  const tools = region && (
    <>
      <ActionButton action={actions.split(region, kind, area)}>Split</ActionButton>
      <ActionButton action={actions.scatter(region)}>Scatter</ActionButton>
      <ActionButton action={actions.moveLeader(region)}>Move the leader</ActionButton>
    </>
  );
  return (
    <Revealed>
      <Card title={`Region ${id}`} tools={tools}>
        {region === null ? (
          <Empty>There is no such region. It may have been merged into a neighbor.</Empty>
        ) : (
          <Loaded answer={answer}>{(found) => found && <Details region={found} />}</Loaded>
        )}
      </Card>
    </Revealed>
  );
}

const index = (of: "term" | "last_index" | "commit" | "applied") => (r: Replica) => (r.error ? unknown : r[of]);

const replicaColumns: Column<Replica>[] = [
  { name: "Replica", cell: (r) => <strong>Store {r.store}</strong> },
  { name: "Role", cell: (r) => <Role replica={r} /> },
  { name: "Term", kind: "number", cell: index("term") },
  { name: "Last index", kind: "number", cell: index("last_index") },
  { name: "Committed", kind: "number", cell: index("commit") },
  { name: "Applied", kind: "number", cell: index("applied") },
];

function Role({ replica: { role, hibernating, error } }: { replica: Replica }) {
  if (error)
    return (
      <span title={sentence(error)}>
        <Status tone="critical">No response</Status>
        <span class="unseen">{sentence(error)}</span>
      </span>
    );
  return (
    <>
      <span class={role === "leader" ? "tag strong" : "tag"}>{role}</span>
      {hibernating && <span class="muted"> hibernating</span>}
    </>
  );
}

function Details({ region }: { region: Region }) {
  const raft = usePoll<RegionRaft>(own(`raft/${region.id}`), 2000);
  const explanation = usePoll<Explanation>(own(`explain/region/${region.id}`), 5000);
  const size = region.approximate_bytes;
  return (
    <>
      <dl class="properties">
        <dt>From</dt>
        <dd>
          <Bound stored={region.start_key} open="start" />
        </dd>
        <dt>To</dt>
        <dd>
          <Bound stored={region.end_key} open="end" />
        </dd>
        <dt>Size</dt>
        <dd>{size === undefined ? unknown : `about ${bytes(size)} in ${count(region.approximate_keys, "key")}`}</dd>
        <dt>Epoch</dt>
        <dd>{`version ${region.epoch.version}, configuration ${region.epoch.conf_ver}`}</dd>
      </dl>
      <Loaded answer={raft}>
        {({ replicas }) => <Table label="Replicas" columns={replicaColumns} rows={replicas} rowKey={(r) => r.store} />}
      </Loaded>
      <div class="card-foot">
        <h3>The scheduler's decisions</h3>
        <Loaded answer={explanation}>{(data) => <Reasons explanation={data} />}</Loaded>
        <Command line={commandLine(["explain", "region", region.id])} />
      </div>
    </>
  );
}

const outcomes: Record<string, string> = {
  RUNNING: "is running",
  SUCCESS: "succeeded",
  TIMEOUT: "timed out",
  FAILED: "failed",
  CANCEL: "was canceled",
  REPLACE: "was replaced",
};

function Reasons({ explanation: { state, operators, verdicts } }: { explanation: Explanation }) {
  const history = (operators ?? []).map((o) => {
    const why = o.end_reason || o.why;
    return `at ${moment(o.began)}, ${o.name} began and ${outcomes[o.status] ?? o.status}${why ? `: ${why}` : ""}`;
  });
  const authors = [...new Set(verdicts?.map((v) => v.by))];
  return (
    <div>
      <Topic name="state" sentences={state ?? []} />
      {history.length > 0 && <Topic name="operators" sentences={history} />}
      {authors.map((by) => (
        <Topic
          key={by}
          name={by.replace(/-scheduler$/, "")}
          sentences={verdicts?.filter((v) => v.by === by).map((v) => v.text) ?? []}
        />
      ))}
    </div>
  );
}

/** Shows the beginning of some sentences, and all of them on request. */
function Topic({ name, sentences }: { name: string; sentences: string[] }) {
  return (
    <details class="topic">
      <summary>
        <span>{name}</span>
        <span class="line muted">{sentences.map(sentence).join(" ")}</span>
      </summary>
      <ul>
        {sentences.map((text, i) => (
          <li key={i}>{sentence(text)}</li>
        ))}
      </ul>
    </details>
  );
}
