// The keys themselves, with their versions and locks. The browser only reads.

import { useState } from "preact/hooks";
import { asFailure, own } from "../api/client";
import { useOnce } from "../api/poll";
import type { Hex, KeyDetail, Keys, Time } from "../api/types";
import { type Area, areaOf } from "../areas";
import { useAreas, useCluster } from "../cluster";
import { Card, Empty, Loaded, Message } from "../parts/layout";
import { Pager } from "../parts/pager";
import { Revealed } from "../parts/revealed";
import { type Column, Table } from "../parts/table";
import { Bytes, Key, Name, RegionLink } from "../parts/text";
import { readKey, show } from "../text/keys";
import { bytes, duration, moment, secondsOf } from "../text/numbers";
import { Etcd } from "./etcd";

const pageSize = 10;

export function KeyBrowser({ area }: { area?: Area }) {
  const { info } = useCluster();
  if (!info) return null;
  if (info.browse)
    return (
      <>
        <Browser prefix={area?.prefix ?? ""} end={area?.end ?? ""} />
        {area?.etcd && <Etcd keyspace={area.etcd} />}
      </>
    );
  return (
    <Card title="Keys and values">
      <Empty>
        The key browser shows your data, so it is only for administrators, and is off until you run{" "}
        <code>flotilla config set console.browse-keys=true</code>.
      </Empty>
    </Card>
  );
}

function Browser({ prefix, end }: { prefix: Hex; end: Hex }) {
  const [typed, setTyped] = useState("");
  const [complaint, setComplaint] = useState<string>();
  const [pages, setPages] = useState<Hex[]>([prefix]); // the first key of each page up to the present one
  const [chosen, setChosen] = useState<Hex>();
  const [reads, setReads] = useState(0);
  const page = useOnce<Keys>(own(`keys?decode=etcd&limit=${pageSize}&from=${pages.at(-1)}&to=${end}`), reads);
  const next = page.data?.next;

  const list = (event: Event) => {
    event.preventDefault();
    try {
      setPages([prefix + readKey(typed)]);
      setReads(reads + 1);
      setComplaint(undefined);
    } catch (error) {
      setComplaint(asFailure(error).message);
    }
  };
  const columns: Column<Keys["keys"][number]>[] = [
    {
      name: "Key",
      kind: "wide",
      cell: ({ key }) => (
        <button type="button" class="link" aria-pressed={key === chosen} onClick={() => setChosen(key)}>
          <Key hex={key} />
        </button>
      ),
    },
    {
      name: "Value",
      kind: "wide",
      cell: ({ value, size, locked, deadline, etcd }) => (
        <>
          <span class="inline">
            {locked && <span class="tag warning">locked</span>}
            <Bytes hex={value} cut={2 * size > value.length} />
          </span>
          {deadline && (
            <span class="facts">
              expires <Deadline at={deadline} />
            </span>
          )}
          {etcd && (
            <span class="facts">
              <span>revision {etcd.mod_revision}</span>
              {etcd.lease && <span>lease {etcd.lease}</span>}
            </span>
          )}
        </>
      ),
    },
    { name: "Size", kind: "number", cell: ({ size }) => bytes(size) },
  ];
  const search = (
    <form class="search" onSubmit={list}>
      <input
        aria-label="First key"
        placeholder="First key, or hex:…"
        spellcheck={false}
        value={typed}
        onInput={(e) => setTyped(e.currentTarget.value)}
      />
      <button type="submit">List</button>
    </form>
  );
  return (
    <div class="columns reversed">
      <Card title="Keys and values" tools={search}>
        <div role="alert">{complaint && <Message tone="critical" text={complaint} />}</div>
        <Loaded answer={page}>
          {({ keys }) =>
            keys.length === 0 ? (
              <Empty>{next ? "This page has no keys." : "There are no further keys."}</Empty>
            ) : (
              <Table label="Keys" columns={columns} rows={keys} rowKey={({ key }) => key} />
            )
          }
        </Loaded>
        <div class="card-foot">
          <Pager pages={pages} next={next} onChange={setPages} />
        </div>
      </Card>
      {chosen ? (
        <Revealed key={chosen}>
          <Card title="Key">
            <ChosenKey hex={chosen} reads={reads} />
          </Card>
        </Revealed>
      ) : (
        <Card title="Key">
          <Empty>Choose a key to see its value, versions and lock.</Empty>
        </Card>
      )}
    </div>
  );
}

const versionColumns: Column<KeyDetail["versions"][number]>[] = [
  {
    name: "Committed",
    cell: (v) => (
      <span title={`It began at ${v.start_ts}.`}>
        {moment(v.time)}
        <span class="facts">{v.commit_ts}</span>
      </span>
    ),
  },
  {
    name: "Value",
    kind: "wide",
    cell: ({ kind, value = "", size, deadline }) =>
      kind === "put" ? (
        <>
          <Bytes hex={value} cut={2 * size > value.length} />
          {deadline && <span class="facts">deadline {moment(deadline)}</span>}
        </>
      ) : (
        <span class="tag">{kind}</span>
      ),
  },
];

function ChosenKey({ hex, reads }: { hex: Hex; reads: number }) {
  const area = areaOf(hex, useAreas());
  return (
    <Loaded answer={useOnce<KeyDetail>(own(`keys/detail?decode=etcd&key=${hex}`), reads)}>
      {({ key, region, value, size, deadline, etcd, lock, versions, more_versions: more }) => (
        <>
          <dl class="properties single">
            {area && <dt>Keyspace</dt>}
            {area && (
              <dd>
                <Name text={area.name} />
              </dd>
            )}
            <dt>Key</dt>
            <dd>
              <Whole label="Key" hex={key.slice(area?.prefix.length)} />
            </dd>
            <dt>Value</dt>
            <dd>{value === undefined ? "none" : <Whole label="Value" hex={value} />}</dd>
            <dt>Size</dt>
            <dd>
              {bytes(size)}
              {value !== undefined && 2 * size > value.length && `, of which ${bytes(value.length / 2)} are shown`}
            </dd>
            <dt>Region</dt>
            <dd>
              <RegionLink id={region} />
            </dd>
            {deadline && <dt>Expires</dt>}
            {deadline && (
              <dd>
                <Deadline at={deadline} />
              </dd>
            )}
            {etcd && (
              <>
                <dt>Created</dt>
                <dd>at revision {etcd.create_revision}</dd>
                <dt>Modified</dt>
                <dd>at revision {etcd.mod_revision}</dd>
                <dt>Version</dt>
                <dd>{etcd.version}</dd>
                <dt>Lease</dt>
                <dd>{etcd.lease ?? "none"}</dd>
              </>
            )}
            {lock && <dt>Lock</dt>}
            {lock && (
              <dd>
                {`Transaction ${lock.start_ts}, which began at ${moment(lock.time)}, holds a ${lock.kind} lock. Its primary key is `}
                <Key hex={lock.primary} />
              </dd>
            )}
          </dl>
          {versions.length > 0 && (
            <Table label="Versions" columns={versionColumns} rows={versions} rowKey={(_, i) => i} />
          )}
          {more && <Empty>Older versions are not shown.</Empty>}
        </>
      )}
    </Loaded>
  );
}

/** Shows a deadline, and the time until then by the scheduler's clock. */
function Deadline({ at }: { at: Time }) {
  const { figures, outdatedBy } = useCluster();
  if (!figures) return <>at {moment(at)}</>;
  const left = secondsOf(at) - secondsOf(figures.now) - outdatedBy;
  return <>{left > 0 ? `in ${duration(left)}, at ${moment(at)}` : `at ${moment(at)}, which has passed`}</>;
}

/** Shows a long key or value in a box that scrolls, and from which it can be copied. */
function Whole({ label, hex }: { label: string; hex: Hex }) {
  const text = show(hex);
  return (
    <textarea
      class="bytes"
      aria-label={label}
      dir="ltr"
      readOnly
      rows={Math.min(6, Math.ceil((text.length + 1) / 36))}
      value={text}
    />
  );
}
