// The applications and the other users, with their credentials and their requests.

import { useMemo, useState } from "preact/hooks";
import { own } from "../api/client";
import { usePoll } from "../api/poll";
import type { Access, App, Usage } from "../api/types";
import { useCluster, useNow } from "../cluster";
import { Command } from "../parts/command";
import { Card, Choice, Empty, Filter, Loaded, Message } from "../parts/layout";
import { ShortList } from "../parts/short-list";
import { type State, Status, type Tone } from "../parts/status";
import type { Column } from "../parts/table";
import { Name } from "../parts/text";
import { Ago, FromNow } from "../parts/time";
import { type Route, userAddress } from "../route";
import { count, counted, integer, rate, secondsOf } from "../text/numbers";
import { lastUse, nextExpiry, type User, usersOf, works } from "../users";
import { FindingList } from "./findings";
import { credentialsForbidden, otherPermissions, UserPage, userState } from "./user";

export function Apps({ route }: { route: Route }) {
  const { info } = useCluster();
  const apps = usePoll<{ apps: App[] }>(own("apps"), 5000);
  const access = usePoll<Access>(info?.admin ? own("access") : undefined, 5000);
  const usage = usePoll<Usage>(own("usage"), 5000);
  const now = useNow();
  // The page is drawn each second, and the users are joined only when an answer has changed.
  const users = useMemo(
    () => usersOf(apps.data?.apps ?? [], access.data, usage.data, now),
    [apps.data, access.data, usage.data],
  );
  const waiting = !info || (info.admin && !access.data && !access.failure);
  const name = route.query.get("name");

  return (
    <Loaded answer={waiting ? {} : apps}>
      {() => (
        <>
          {access.failure && (
            <Message tone="warning" text={`the credentials cannot be read: ${access.failure.message}`} />
          )}
          {usage.failure && (
            <Message tone="warning" text={`the requests cannot be counted: ${usage.failure.message}`} />
          )}
          {name ? (
            <UserPage name={name} user={users.find((u) => u.name === name)} access={access.data} />
          ) : (
            <Lists users={users} access={access.data} usage={usage.data} />
          )}
        </>
      )}
    </Loaded>
  );
}

const orders = [
  ["state", "Problems"],
  ["requests", "Busiest"],
  ["expiry", "Next to expire"],
  ["name", "Name"],
] as const;

type Order = (typeof orders)[number][0];

type StateOf = (user: User) => State;

const urgency: Record<Tone, number> = { critical: 0, warning: 1, info: 2, good: 2, idle: 2 };

/** The lowest rank comes first, and equal users stay in the order of their names. */
function rankOf(user: User, order: Order, stateOf: StateOf): number {
  switch (order) {
    case "state":
      return urgency[stateOf(user).tone];
    case "requests":
      return -(user.usage?.per_second.requests ?? 0);
    case "expiry":
      return secondsOf(nextExpiry(user) ?? "9999-01-01T00:00:00Z");
    case "name":
      return 0;
  }
}

function Lists({ users, access, usage }: { users: User[]; access?: Access; usage?: Usage }) {
  const { info, findings: list } = useCluster();
  const [filter, setFilter] = useState("");
  const [order, setOrder] = useState<Order>("state");
  const findings = list?.findings.filter((f) => f.subject.kind === "user") ?? [];
  const now = useNow();
  const stateOf = (user: User) => userState(user, findings, now);
  const wanted = filter.trim().toLowerCase();
  const matching = users
    .filter((u) => [u.name, ...u.apps.map((a) => a.keyspace)].some((text) => text.toLowerCase().includes(wanted)))
    .map((user) => ({ user, rank: rankOf(user, order, stateOf) }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ user }) => user);

  const total = users.filter(isApp).length;
  const [apps, others] = [matching.filter(isApp), matching.filter((u) => !isApp(u))];
  const columns = columnsFor(stateOf, access !== undefined);
  const tools = (
    <>
      <Filter label="Filter by name or keyspace" value={filter} onChange={setFilter} />
      <Choice label="Order" options={orders} value={order} onChange={setOrder} />
    </>
  );
  return (
    <>
      <FindingList matches={(f) => f.subject.kind === "user"} />
      <Card title="Applications" about={total > 0 && integer(total)} tools={users.length > 0 && tools}>
        <Caveats admin={info?.admin} access={access} usage={usage} />
        {apps.length > 0 ? (
          <ShortList label="Applications" columns={columns} rows={apps} rowKey={(u) => u.name} />
        ) : (
          <Empty>{total > 0 ? "No application matches the filter." : "There are no applications to show."}</Empty>
        )}
        <div class="card-foot">
          <p class="muted">
            Only requests through a gateway are counted here. TiKV's clients call the stores directly, and their load is
            in the view <a href="#/keyspaces">Keyspaces</a>.
          </p>
          <Command line={total > 0 ? "flotilla app list" : "flotilla app add --help"} />
        </div>
      </Card>
      {others.length > 0 && (
        <Card title="Other users" about="These have no permission on a keyspace.">
          <ShortList label="Other users" columns={columns} rows={others} rowKey={(u) => u.name} />
        </Card>
      )}
      {access && access.revoked.length > 0 && <RevokedSerials serials={access.revoked} users={users} />}
    </>
  );
}

const isApp = (user: User): boolean => user.apps.length > 0;

function Caveats({ admin, access, usage }: { admin?: boolean; access?: Access; usage?: Usage }) {
  const older = usage?.unreported_gateways ?? 0;
  return (
    <>
      {!admin && (
        <Message
          tone="info"
          text={`${credentialsForbidden} While permissions are on, you see only your own application.`}
        />
      )}
      {access?.enabled === false && (
        <Message tone="info" text="permissions are off, so every client can read and write all keys" />
      )}
      {access?.tokens_enabled === false && access.tokens.length ? (
        <Message tone="warning" text="tokens are turned off, so the gateways reject all of them" />
      ) : null}
      {older > 0 && (
        <Message
          tone="info"
          text={`${counted(older, "gateway", "runs", "run")} an earlier release, which does not count requests`}
        />
      )}
    </>
  );
}

function columnsFor(stateOf: StateOf, withCredentials: boolean): Column<User>[] {
  const credentials: Column<User> = { name: "Credentials", cell: (u) => <Credentials of={u} /> };
  return [
    { name: "Name", kind: "wide", cell: (u) => <Identity of={u} /> },
    { name: "State", cell: (u) => <Status tone={stateOf(u).tone}>{stateOf(u).text}</Status> },
    { name: "Requests", cell: (u) => <Requests of={u} /> },
    { name: "Errors in the last hour", cell: (u) => <Errors of={u} /> },
    ...(withCredentials ? [credentials] : []),
    { name: "Last use", cell: (u) => <LastUse of={u} /> },
  ];
}

const firstKeyspaces = 3;

function Identity({ of: user }: { of: User }) {
  const more = user.apps.length - firstKeyspaces;
  return (
    <>
      <strong>
        <a href={userAddress(user.name)}>
          <Name text={user.name} />
        </a>
      </strong>
      <span class="facts">
        {user.apps.slice(0, firstKeyspaces).map((a) => (
          <Name
            key={a.keyspace}
            text={`${a.permission === "read" ? "reads" : "reads and writes"} keyspace ${a.keyspace}`}
          />
        ))}
        {more > 0 && <span>and {count(more, "more keyspace")}</span>}
        {otherPermissions(user).map((text) => (
          <span key={text}>{text}</span>
        ))}
      </span>
    </>
  );
}

function Requests({ of: { usage } }: { of: User }) {
  if (!usage) return <span class="muted">none</span>;
  return (
    <>
      {rate(usage.per_second.requests)}/s
      <span class="facts">{integer(usage.last_hour.requests)} in the last hour</span>
    </>
  );
}

function Errors({ of: { usage } }: { of: User }) {
  const { errors = 0, rejected = 0 } = usage?.last_hour ?? {};
  if (errors + rejected === 0) return <span class="muted">none</span>;
  return (
    <>
      {rejected > 0 && <div>{integer(rejected)} rejected</div>}
      {errors > 0 && <div>{integer(errors)} failed</div>}
    </>
  );
}

function Credentials({ of: user }: { of: User }) {
  const working = user.credentials.filter(works);
  const counts = ["certificate", "token"].flatMap((kind) => {
    const n = working.filter((c) => c.kind === kind).length;
    return n > 0 ? count(n, kind) : [];
  });
  const expiry = nextExpiry(user);
  if (working.length === 0)
    return <span class="muted">{user.credentials.length > 0 ? "none is valid" : "none seen"}</span>;
  return (
    <>
      {counts.join(" and ")}
      {expiry && (
        <span class="facts">
          <span>
            {working.length > 1 ? "the first expires" : "expires"} <FromNow time={expiry} />
          </span>
        </span>
      )}
    </>
  );
}

function LastUse({ of: user }: { of: User }) {
  const time = lastUse(user);
  return time ? <Ago time={time} /> : <span class="muted">not recently</span>;
}

/** These were revoked one by one. They may also be those of servers, or of users whom the cluster has forgotten. */
function RevokedSerials({ serials, users }: { serials: string[]; users: User[] }) {
  const holders = useMemo(() => new Map(users.flatMap((u) => u.credentials.map((c) => [c.serial, u.name]))), [users]);
  const columns: Column<string>[] = [
    { name: "Serial number", kind: "wide", cell: (serial) => <code>{serial}</code> },
    { name: "User", kind: "wide", cell: (serial) => <Name text={holders.get(serial) ?? "unknown"} /> },
  ];
  return (
    <Card title="Revoked serial numbers" about="Every server rejects these credentials.">
      <ShortList label="Revoked serial numbers" columns={columns} rows={serials} rowKey={(serial) => serial} />
    </Card>
  );
}
