// The keys themselves, with their versions and locks. The browser only reads.

import { useState } from "preact/hooks";
import { asFailure, own } from "../api/client";
import { useOnce } from "../api/poll";
import type { Hex, KeyDetail, Keys } from "../api/types";
import { type Area, areaOf } from "../areas";
import { useAreas, useCluster } from "../cluster";
import { Card, Empty, Loaded, Message } from "../parts/layout";
import { Revealed } from "../parts/revealed";
import { type Column, Table } from "../parts/table";
import { Bytes, Key, Name, RegionLink } from "../parts/text";
import { readKey, show } from "../text/keys";
import { bytes, duration, moment } from "../text/numbers";

const pageSize = 10;

export function KeyBrowser({ area }: { area?: Area }) {
  const { info } = useCluster();
  if (!info) return null;
  if (info.browse) return <Browser prefix={area?.prefix ?? ""} end={area?.end ?? ""} />;
  return (
    <Card title="Keys and values">
      <Empty>
        The key browser shows your data, so it is only for administrators, and is off until the scheduler starts with{" "}
        <code>--set console.browse-keys=true</code>.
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
  const page = useOnce<Keys>(own(`keys?limit=${pageSize}&from=${pages.at(-1)}&to=${end}`), reads);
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
      cell: ({ value, size, locked }) => (
        <span class="inline">
          {locked && <span class="tag warning">locked</span>}
          <Bytes hex={value} cut={2 * size > value.length} />
        </span>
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
  // The buttons are not disabled while a page loads, because they would lose the focus.
  return (
    <div class="columns reversed">
      <Card title="Keys and values" tools={search}>
        <div role="alert">{complaint && <Message tone="critical" text={complaint} />}</div>
        <Loaded answer={page}>
          {({ keys }) =>
            keys.length === 0 ? (
              <Empty>{next ? "No keys on this page." : "No keys from here on."}</Empty>
            ) : (
              <Table label="Keys" columns={columns} rows={keys} rowKey={({ key }) => key} />
            )
          }
        </Loaded>
        <div class="card-foot">
          <span class="tools">
            <button
              type="button"
              aria-disabled={pages.length < 2}
              onClick={() => pages.length > 1 && setPages(pages.slice(0, -1))}
            >
              Previous
            </button>
            <button type="button" aria-disabled={!next} onClick={() => next && setPages([...pages, next])}>
              Next
            </button>
          </span>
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
    cell: ({ kind, value = "", size }) =>
      kind === "put" ? <Bytes hex={value} cut={2 * size > value.length} /> : <span class="tag">{kind}</span>,
  },
];

function ChosenKey({ hex, reads }: { hex: Hex; reads: number }) {
  const area = areaOf(hex, useAreas());
  return (
    <Loaded answer={useOnce<KeyDetail>(own(`keys/detail?key=${hex}`), reads)}>
      {({ key, region, value, size, ttl_seconds: ttl, lock, versions, more_versions: more }) => (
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
            {ttl ? <dt>Expires</dt> : null}
            {ttl ? <dd>in {duration(ttl)}</dd> : null}
            {lock && <dt>Lock</dt>}
            {lock && (
              <dd>
                {`A ${lock.kind} by the transaction ${lock.start_ts} of ${moment(lock.time)}, with the primary key `}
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
