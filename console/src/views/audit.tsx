// The audit log: what has happened, when, and who asked for it.

import { useRef, useState } from "preact/hooks";
import { own } from "../api/client";
import { usePoll } from "../api/poll";
import type { AuditEvent, Events, Id } from "../api/types";
import { Command } from "../parts/command";
import { Card, Empty, Loaded } from "../parts/layout";
import { type Column, Table } from "../parts/table";
import { Name, Prose } from "../parts/text";
import type { Route } from "../route";
import { integer, moment } from "../text/numbers";
import { sentence } from "../text/words";

export const auditForbidden =
  "Only an administrator may read the audit log, and your certificate is not an administrator's.";

const pageSize = 50;

/** The kinds of admin.EventKinds, and their names in the list. */
const kinds: Record<string, string> = {
  access: "Access",
  setting: "Settings",
  keyspace: "Keyspaces",
  store: "Stores",
  member: "Schedulers",
  plan: "Plans",
  operator: "Regions",
  recovery: "Recoveries",
  gc: "Garbage collection",
  transaction: "Transactions",
  cluster: "Cluster",
  request: "Other requests",
};

/** The filters are in the address, so that other views can link to them. */
interface Filters {
  text: string;
  kind: string;
  /** A local date, as in 2026-01-31. */
  from: string;
}

/** The events next to an id, or the newest events without one. */
type Place = { before?: Id; after?: Id };

export function AuditLog({ route: { query } }: { route: Route }) {
  const filters = { text: query.get("text") ?? "", kind: query.get("kind") ?? "", from: query.get("from") ?? "" };
  return (
    <Card title="Audit log" tools={<FilterForm filters={filters} />}>
      <Pages key={query.toString()} filters={filters} />
      <div class="card-foot">
        <Command line="flotilla events --limit 0" />
      </div>
    </Card>
  );
}

function FilterForm({ filters }: { filters: Filters }) {
  // What the user types belongs to one search, and gives way to that of a link or the history.
  const [draft, setDraft] = useState({ of: filters.text, text: filters.text });
  const text = draft.of === filters.text ? draft.text : filters.text;
  const apply = (change: Partial<Filters>) => {
    const given = Object.entries({ ...filters, text: text.trim(), ...change }).filter(([, value]) => value);
    setDraft({ of: text.trim(), text });
    location.hash = `#/audit?${new URLSearchParams(given)}`;
  };
  const search = (event: Event) => {
    event.preventDefault();
    apply({});
  };

  return (
    <form class="tools" onSubmit={search}>
      <select aria-label="Kind of event" value={filters.kind} onChange={(e) => apply({ kind: e.currentTarget.value })}>
        <option value="">All kinds</option>
        {Object.entries(kinds).map(([kind, name]) => (
          <option key={kind} value={kind}>
            {name}
          </option>
        ))}
      </select>
      <label class="inline">
        <span class="muted">Since</span>
        <input type="date" defaultValue={filters.from} onChange={(e) => apply({ from: e.currentTarget.value })} />
      </label>
      <span class="search">
        <input
          type="search"
          aria-label="Text, user or address"
          placeholder="Text, user or address"
          maxLength={200}
          value={text}
          onInput={(e) => setDraft({ of: filters.text, text: e.currentTarget.value })}
        />
        <button type="submit">Search</button>
      </span>
    </form>
  );
}

function requestFor({ text, kind, from }: Filters, place: Place): string {
  const midnight = new Date(`${from}T00:00`);
  const since = Number.isNaN(midnight.getTime()) ? "" : midnight.toISOString();
  const given = Object.entries({ limit: String(pageSize), text, kind, since, ...place }).filter(([, value]) => value);
  return own(`events?${new URLSearchParams(given)}`);
}

function Pages({ filters }: { filters: Filters }) {
  const [place, setPlace] = useState<Place>({});
  const top = useRef<HTMLParagraphElement>(null);
  const filtered = Object.values(filters).some(Boolean);
  const atNewest = !place.before && !place.after;
  // A filter can make the scheduler read the whole log.
  const answer = usePoll<Events>(requestFor(filters, place), atNewest && !filtered ? 3000 : 15_000);
  const { events = [], more = false, oldest = 1 } = answer.data ?? {};

  const [first, last] = [events[0], events.at(-1)];
  const hasOlder = place.after ? place.after !== "0" : more;
  const hasNewer = place.after ? more : !atNewest;
  const older = hasOlder && first && { before: first.id };
  const moves: [string, Place | false | undefined][] = [
    ["Newest", !atNewest && {}],
    ["Newer", hasNewer && last && { after: last.id }],
    ["Older", older],
    ["Oldest", hasOlder && { after: "0" }],
  ];

  const continueAtTop = () => {
    if (older) setPlace(older);
    top.current?.focus();
  };

  return (
    <>
      {!answer.failure?.forbidden && (
        <div class="pages">
          <p ref={top} class="muted" role="status" tabIndex={-1}>
            {first &&
              last &&
              `This page begins with event ${integer(Number(last.id))} and goes back to event ${integer(Number(first.id))}. `}
            {first && !hasOlder && describeEnd(filtered, oldest)}
          </p>
          <span class="tools">
            {moves.map(([name, to]) => (
              // A disabled button would lose the focus.
              <button key={name} type="button" aria-disabled={!to} onClick={() => to && setPlace(to)}>
                {name}
              </button>
            ))}
          </span>
        </div>
      )}
      <Loaded answer={answer} forbidden={auditForbidden}>
        {() =>
          first ? (
            <Table label="Audit log" columns={columns} rows={events.toReversed()} rowKey={(e) => e.id} />
          ) : (
            <Empty>{filtered ? "No event matches the filters." : "There are no events here."}</Empty>
          )
        }
      </Loaded>
      {older && (
        <button type="button" class="quiet more" onClick={continueAtTop}>
          Show older events
        </button>
      )}
    </>
  );
}

function describeEnd(filtered: boolean, oldest: number): string {
  if (filtered) return "No older event matches the filters.";
  return oldest > 1 ? "The cluster no longer keeps older events." : "There are no older events.";
}

const columns: Column<AuditEvent>[] = [
  { name: "Number", kind: "number", cell: (e) => <span class="muted">{integer(Number(e.id))}</span> },
  { name: "Time", cell: (e) => <time dateTime={e.time}>{moment(e.time)}</time> },
  { name: "Kind", cell: (e) => <Name text={kinds[e.kind] ?? e.kind} /> },
  {
    name: "Event",
    kind: "wide",
    cell: (e) => (
      <>
        <bdi>{sentence(e.text)}</bdi>
        {e.request && (
          <span class="facts">
            <Prose text={e.request} />
          </span>
        )}
      </>
    ),
  },
  { name: "Caused by", cell: (e) => <Cause of={e} /> },
];

/** Returns the person or the program that has asked for an event, if a certificate has named one. */
export const authorOf = ({ user, certificate }: AuditEvent): string | undefined =>
  user && user !== certificate ? `${user} (${certificate})` : certificate;

function Cause({ of: e }: { of: AuditEvent }) {
  if (e.cause !== "request") return <span class="muted">{e.cause === "store" ? "a store" : "the scheduler"}</span>;
  return (
    <>
      <Name text={authorOf(e) ?? "a client"} />
      {e.address && (
        <span class="facts">
          <Name text={`from ${e.address}`} />
        </span>
      )}
    </>
  );
}
