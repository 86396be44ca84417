// The revision and the leases of a keyspace with etcd's API.

import { useState } from "preact/hooks";
import { own } from "../api/client";
import { useOnce } from "../api/poll";
import type { Count, EtcdKeyspace } from "../api/types";
import { Card, Empty, Loaded, Message } from "../parts/layout";
import { Pager } from "../parts/pager";
import { type Column, Table } from "../parts/table";
import { duration, integer } from "../text/numbers";

const counted = ({ count, more }: Count): string => `${more ? "more than " : ""}${integer(count)}`;

const columns: Column<EtcdKeyspace["page"][number]>[] = [
  {
    name: "Lease",
    kind: "wide",
    cell: (l) => (
      <span class="inline">
        <span class="bytes">{l.id}</span>
        {l.revoked && <span class="tag">revoked</span>}
      </span>
    ),
  },
  { name: "Granted for", kind: "number", cell: (l) => duration(l.ttl_seconds) },
  { name: "Keys", kind: "number", cell: (l) => counted(l.keys) },
];

/** It does not poll, because each request counts the keys. */
export function Etcd({ keyspace }: { keyspace: string }) {
  const [pages, setPages] = useState([""]);
  const [reads, setReads] = useState(0);
  const query = new URLSearchParams({ keyspace, lease: pages.at(-1) ?? "" });
  const answer = useOnce<EtcdKeyspace>(own(`keys/etcd?${query}`), reads);
  const again = (
    <button type="button" onClick={() => setReads(reads + 1)}>
      Read again
    </button>
  );

  return (
    <Card title="Revision and leases" tools={again}>
      <Loaded answer={answer}>{(shown) => <Contents of={shown} />}</Loaded>
      <div class="card-foot">
        <Pager pages={pages} next={answer.data?.next} onChange={setPages} />
      </div>
    </Card>
  );
}

function Contents({ of: { revision, compacted_revision: compacted, keys, leases, page } }: { of: EtcdKeyspace }) {
  if (revision === "0")
    return (
      <Message
        tone="warning"
        text="the keyspace is incomplete: its creation, import, restore or undo has not finished"
      />
    );
  return (
    <>
      <dl class="properties">
        <dt>Revision</dt>
        <dd>{revision}</dd>
        <dt>Compacted</dt>
        <dd>{compacted === "0" ? "never" : `at revision ${compacted}`}</dd>
        <dt>Keys</dt>
        <dd>{counted(keys)}</dd>
        <dt>Leases</dt>
        <dd>{counted(leases)}</dd>
      </dl>
      {page.length > 0 ? (
        <Table label="Leases" columns={columns} rows={page} rowKey={(l) => l.id} />
      ) : (
        <Empty>The keyspace has no leases.</Empty>
      )}
    </>
  );
}
