// The schedulers, and which of them leads.

import { pd } from "../api/client";
import { usePoll } from "../api/poll";
import type { Member } from "../api/types";
import { Card, Loaded } from "../parts/layout";
import { type State, Status } from "../parts/status";
import { type Column, Table } from "../parts/table";
import { Name } from "../parts/text";
import { unknown } from "../text/numbers";

export function Schedulers() {
  const members = usePoll<Member[]>(pd("health"), 3000);
  const leader = usePoll<{ name: string }>(pd("leader"), 3000);
  const state = (m: Member): State => {
    if (members.failure) return { tone: "idle", text: "Unknown" };
    if (!m.health) return { tone: "critical", text: "Down" };
    return { tone: "good", text: !leader.failure && m.name === leader.data?.name ? "Leader" : "Up" };
  };
  const columns: Column<Member>[] = [
    {
      name: "Scheduler",
      cell: (m) => (
        <>
          <strong>
            <Name text={m.name} />
          </strong>
          <span class="facts">
            <Name text={m.client_urls?.join(", ") ?? ""} />
          </span>
        </>
      ),
    },
    {
      name: "State",
      cell: (m) => <Status tone={state(m).tone}>{state(m).text}</Status>,
    },
    { name: "Version", cell: (m) => <Name text={m.release ?? unknown} /> },
  ];
  return (
    <Card title="Schedulers">
      <Loaded answer={members}>
        {(rows) => (
          <Table
            label="Schedulers"
            columns={columns}
            rows={rows.toSorted((a, b) => (a.name < b.name ? -1 : 1))}
            rowKey={(m) => m.name}
          />
        )}
      </Loaded>
    </Card>
  );
}
