// The gateways that report to the scheduler's leader.

import { own } from "../api/client";
import { usePoll } from "../api/poll";
import type { Finding, Gateway } from "../api/types";
import { useCluster } from "../cluster";
import { Card, Empty, Loaded } from "../parts/layout";
import { type State, Status } from "../parts/status";
import { type Column, Table } from "../parts/table";
import { Name } from "../parts/text";
import { duration } from "../text/numbers";
import { visible } from "../text/words";

export const useGateways = () => usePoll<{ gateways: Gateway[] }>(own("gateways"), 3000);

function stateOf({ state, silent, age_seconds: age, unreachable = [] }: Gateway, findings: Finding[]): State {
  if (state === "stopped") return { tone: "idle", text: "Stopped" };
  if (silent) return { tone: "warning", text: `No report for ${duration(age)}` };

  // It is no fault of a gateway that it cannot reach a server that is down.
  const running = unreachable.filter(
    (s) => !findings.some((f) => f.code === `${s.kind}-down` && f.subject.id === s.id),
  );
  if (running.length === 0) return { tone: "good", text: "Up" };
  return { tone: "warning", text: visible(`Cannot reach ${running.map((s) => `${s.kind} ${s.id}`).join(", ")}`) };
}

export function Gateways() {
  const answer = useGateways();
  const findings = useCluster().findings?.findings ?? [];
  const state = (g: Gateway): State => (answer.failure ? { tone: "idle", text: "Unknown" } : stateOf(g, findings));
  const columns: Column<Gateway>[] = [
    {
      name: "Gateway",
      kind: "wide",
      cell: (g) => (
        <strong>
          <Name text={g.address} />
        </strong>
      ),
    },
    { name: "State", kind: "wide", cell: (g) => <Status tone={state(g).tone}>{state(g).text}</Status> },
  ];

  return (
    <Card title="Gateways">
      <Loaded answer={answer}>
        {({ gateways }) =>
          gateways.length > 0 ? (
            <Table label="Gateways" columns={columns} rows={gateways} rowKey={(g) => g.address} />
          ) : (
            <Empty>No gateway has reported recently. A gateway serves the keys over HTTP and gRPC.</Empty>
          )
        }
      </Loaded>
    </Card>
  );
}
