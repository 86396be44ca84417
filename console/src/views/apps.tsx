// The applications, and where they reach the cluster.

import { useState } from "preact/hooks";
import { own } from "../api/client";
import { usePoll } from "../api/poll";
import type { App } from "../api/types";
import { Command } from "../parts/command";
import { Card, Empty, Loaded } from "../parts/layout";
import { Status } from "../parts/status";
import { type Column, Table } from "../parts/table";
import { Name } from "../parts/text";
import { keyspaceAddress } from "../route";
import { visible } from "../text/words";

const pageSize = 20;

const columns: Column<App>[] = [
  {
    name: "Application",
    kind: "wide",
    cell: (a) => (
      <strong>
        <Name text={a.name} />
      </strong>
    ),
  },
  {
    name: "Keyspace",
    kind: "wide",
    cell: (a) => (
      <>
        <a href={keyspaceAddress(a.keyspace)}>
          <Name text={a.keyspace} />
        </a>
        {a.keyspace_state !== "enabled" && <span class="facts">{a.keyspace_state}</span>}
      </>
    ),
  },
  { name: "Permission", cell: (a) => a.permission },
  { name: "API", cell: (a) => (a.etcd ? "etcd" : "HTTP and gRPC") },
  { name: "Endpoints", kind: "wide", cell: (a) => <Endpoints of={a} /> },
];

export function Apps() {
  const answer = usePoll<{ apps: App[] }>(own("apps"), 5000);
  const [limit, setLimit] = useState(pageSize);
  const total = answer.data?.apps.length ?? 0;

  return (
    <Card title="Applications" about={total || undefined}>
      <Loaded answer={answer}>
        {({ apps }) =>
          apps.length > 0 ? (
            <Table
              label="Applications"
              columns={columns}
              rows={apps.slice(0, limit)}
              rowKey={(a) => `${a.name} ${a.keyspace}`}
            />
          ) : (
            <Empty>The cluster has no applications.</Empty>
          )
        }
      </Loaded>
      {total > limit && (
        <button type="button" class="quiet more" onClick={() => setLimit(limit + 10 * pageSize)}>
          Show more applications
        </button>
      )}
      <div class="card-foot">
        <Command line={total > 0 ? "flotilla app list" : "flotilla app add --help"} />
      </div>
    </Card>
  );
}

function Endpoints({ of: { endpoints, unopened = [] } }: { of: App }) {
  if (endpoints.length + unopened.length === 0) return <span class="muted">no gateway serves it</span>;
  return (
    <>
      {endpoints.map((url) => (
        <div key={url}>
          <Name text={url} />
        </div>
      ))}
      {unopened.map(({ gateway }) => (
        <div key={gateway}>
          <Status tone="warning">{visible(`Not open on ${gateway}`)}</Status>
        </div>
      ))}
    </>
  );
}
