// The replicas that are on their way to a store.

import * as actions from "../actions";
import { own } from "../api/client";
import { usePoll } from "../api/poll";
import type { Progress, Transfer, Transfers } from "../api/types";
import { ActionButton } from "../parts/action-dialog";
import { Bar, Card, Empty, Loaded, Message } from "../parts/layout";
import { type Column, Table } from "../parts/table";
import { RegionLink } from "../parts/text";
import { bytes, counted, duration, unknown } from "../text/numbers";
import { visible } from "../text/words";

const shown = 50;

const speed = (p: Progress): string => (p.bytes_per_second > 0 ? `${bytes(p.bytes_per_second)}/s` : unknown);
const timeLeft = (p: Progress): string => (p.seconds_left ? duration(Math.ceil(p.seconds_left)) : unknown);

const columns: Column<Transfer>[] = [
  { name: "Region", cell: (t) => <RegionLink id={t.region_id} /> },
  { name: "Stores", cell: (t) => `${t.from_store_id ?? "new"} → ${t.to_store_id}` },
  { name: "Cause", cell: (t) => <span class="tag">{t.cause}</span> },
  {
    name: "Stage",
    kind: "wide",
    cell: (t) => (
      <>
        {t.stage.replace("-", " ")}
        {t.waits_for && <span class="facts">waits for {visible(t.waits_for)}</span>}
      </>
    ),
  },
  {
    name: "Copied",
    cell: (t) => (
      <>
        {t.unmeasured ? unknown : bytes(t.bytes)} <span class="muted">of {bytes(t.total_bytes)}</span>
        <Bar part={t.bytes / t.total_bytes} />
      </>
    ),
  },
  { name: "Rate", kind: "number", cell: speed },
  { name: "Time left", kind: "number", cell: timeLeft },
  {
    name: "Actions",
    kind: "tools",
    cell: (t) =>
      t.cause !== "lagging" && (
        <ActionButton action={actions.cancelTransfer(t.region_id)} look="quiet">
          Cancel
        </ActionButton>
      ),
  },
];

function summary(total: Transfers["total"]): string {
  const sentences = [
    `${counted(total.replicas, "replica", "has", "have")} to be copied, with ${bytes(total.total_bytes)} of data.`,
  ];
  if (total.waiting > 0) sentences.push(`${counted(total.waiting, "replica", "is", "are")} waiting.`);
  if (total.bytes_per_second > 0) sentences.push(`The rate is ${speed(total)}.`);
  if (total.seconds_left) sentences.push(`That will take about ${timeLeft(total)}.`);
  return sentences.join(" ");
}

export function TransferList() {
  const answer = usePoll<Transfers>(own(`transfers?limit=${shown}`), 1000);
  return (
    <Card title="Transfers" about={answer.data?.total.replicas ? summary(answer.data.total) : undefined}>
      <Loaded answer={answer}>
        {({ transfers, total, notes }) => (
          <>
            {notes?.map((note) => (
              <Message key={note} tone="info" text={note} />
            ))}
            {transfers.length === 0 ? (
              <Empty>No replica is being copied.</Empty>
            ) : (
              <Table
                label="Transfers"
                columns={columns}
                rows={transfers}
                rowKey={(t) => `${t.region_id} ${t.to_store_id}`}
              />
            )}
            {total.replicas > transfers.length && (
              <Empty>{counted(total.replicas - transfers.length, "more transfer", "is", "are")} not shown.</Empty>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
