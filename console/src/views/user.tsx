// One application or other user: its requests, its keyspaces and its credentials.

import type { Access, App, Finding, Grant, RevokedUser, UserUsage } from "../api/types";
import { useCluster, useNow } from "../cluster";
import { Command } from "../parts/command";
import { Card, Empty, Message } from "../parts/layout";
import { ShortList } from "../parts/short-list";
import { type State, Status } from "../parts/status";
import type { Column } from "../parts/table";
import { Name } from "../parts/text";
import { Ago, FromNow } from "../parts/time";
import { auditAddress, keyspaceAddress } from "../route";
import { integer, moment, rate, secondsOf } from "../text/numbers";
import { visible } from "../text/words";
import { type Credential, lastUse, type User, works } from "../users";
import { FindingList } from "./findings";

export const credentialsForbidden = "Only an administrator may see certificates and tokens.";

const findingStates: Record<string, string> = {
  "application-locked-out": "Locked out",
  "application-rejected": "Being rejected",
  "token-expiring": "Token expires soon",
};

/** The seconds after its last use from which a user is idle. */
const idleAfter = 60;

const isAbout = (f: Finding, name: string): boolean => f.subject.kind === "user" && f.subject.id === name;

/** The findings must have the worst first, as the scheduler lists them. */
export function userState(user: User, findings: Finding[], now: number): State {
  const worst = findings.find((f) => isAbout(f, user.name) && f.severity !== "info");
  if (worst) return { tone: worst.severity, text: findingStates[worst.code] ?? "Needs attention" };
  if (user.revocation && !user.credentials.some(works)) return { tone: "idle", text: "Revoked" };

  const { requests = 0, errors = 0, rejected = 0 } = user.usage?.per_second ?? {};
  if (rejected > 0) return { tone: "warning", text: "Being rejected" };
  if (errors > 0) return { tone: "warning", text: "Getting errors" };

  // A user who calls the stores or the schedulers directly has no requests, but a last use.
  const used = lastUse(user);
  const active = requests > 0 || (used !== undefined && now - secondsOf(used) < idleAfter);
  return active ? { tone: "good", text: "Active" } : { tone: "idle", text: "Idle" };
}

function describeGrant({ right }: Grant): string {
  if (right === "backup") return "makes backups";
  if (right === "hold") return "holds back garbage collection";
  return `${right === "read" ? "reads" : "reads and writes"} the keys outside all keyspaces`;
}

/** Says what a user may do apart from its keyspaces. */
export const otherPermissions = (user: User): string[] => [
  ...(user.administrator ? ["administers the cluster"] : []),
  ...user.otherGrants.map(describeGrant),
];

export function UserPage({ name, user, access }: { name: string; user?: User; access?: Access }) {
  const { info, findings } = useCluster();
  const now = useNow();
  const state = user && userState(user, findings?.findings ?? [], now);
  return (
    <>
      <div class="section-head user-head">
        <h2>
          <Name text={name} />
        </h2>
        {state && <Status tone={state.tone}>{state.text}</Status>}
        <span class="tools">
          {info?.admin && <a href={auditAddress(name)}>Search the audit log</a>}
          <a href="#/apps">All applications</a>
        </span>
      </div>
      <FindingList matches={(f) => isAbout(f, name)} />
      {user ? (
        <>
          <Requests usage={user.usage} />
          <Credentials user={user} access={access} />
          <Permissions user={user} />
        </>
      ) : (
        <Empty>
          {info?.admin ? "The cluster knows no user of this name." : "Only an administrator may see other users."}
        </Empty>
      )}
    </>
  );
}

const reasons: Record<string, string> = {
  "token-expired": "its token has expired",
  revoked: "its certificate or token is revoked",
  "tokens-disabled": "tokens are turned off",
  "no-permission": "the user lacks a permission",
};

function Requests({ usage }: { usage?: UserUsage }) {
  if (!usage)
    return (
      <Card title="Requests">
        <Empty>No running gateway has had a request from this user in the last hour.</Empty>
      </Card>
    );

  const figures = [
    ["Requests per second", rate(usage.per_second.requests)],
    ["Requests in the last hour", integer(usage.last_hour.requests)],
    ["Rejected in the last hour", integer(usage.last_hour.rejected)],
    ["Failed in the last hour", integer(usage.last_hour.errors)],
  ];
  const reason = reasons[usage.rejected_because ?? ""];
  return (
    <Card title="Requests" about="through the gateways">
      <div class="card-body">
        <dl class="figures">
          {figures.map(([name, value]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
        {usage.last_served && (
          <p>
            A request was last served <Ago time={usage.last_served} />.
          </p>
        )}
        {usage.last_rejected && (
          <p>
            A request was last rejected <Ago time={usage.last_rejected} />
            {reason && `, because ${reason}`}.
          </p>
        )}
      </div>
    </Card>
  );
}

const credentialStates: Record<Credential["state"], State> = {
  valid: { tone: "good", text: "Valid" },
  replaced: { tone: "info", text: "Replaced" },
  expired: { tone: "warning", text: "Expired" },
  revoked: { tone: "idle", text: "Revoked" },
};

const credentialColumns: Column<Credential>[] = [
  {
    name: "Credential",
    kind: "wide",
    cell: (c) => (
      <>
        <strong>{c.kind === "token" ? "Token" : "Certificate"}</strong>
        <span class="facts">
          <span>serial number {c.serial}</span>
        </span>
      </>
    ),
  },
  {
    name: "State",
    cell: (c) => <Status tone={credentialStates[c.state].tone}>{credentialStates[c.state].text}</Status>,
  },
  { name: "Expiry", cell: (c) => <Expiry of={c} /> },
  { name: "Last use", cell: (c) => (c.lastUsed ? <Ago time={c.lastUsed} /> : <span class="muted">not recently</span>) },
];

function Expiry({ of: { kind, expires } }: { of: Credential }) {
  if (!expires) return <span class="muted">{kind === "token" ? "never" : "unknown until it is used"}</span>;
  return (
    <>
      <FromNow time={expires} />
      <span class="facts">{moment(expires)}</span>
    </>
  );
}

function describeRevocation({ until, except_serial: spared }: RevokedUser): string {
  const exception = spared ? `, except for the certificate ${spared}` : "";
  return `the credentials that this user had at ${moment(until)} are revoked${exception}`;
}

function Credentials({ user: { credentials, revocation }, access }: { user: User; access?: Access }) {
  const { info } = useCluster();
  if (!access)
    return (
      <Card title="Credentials">
        <Empty>{info?.admin ? "The credentials are not known yet." : credentialsForbidden}</Empty>
      </Card>
    );

  const rows = credentials.toSorted((a, b) => Number(works(b)) - Number(works(a)));
  return (
    <Card title="Credentials">
      {revocation && <Message tone="info" text={describeRevocation(revocation)} />}
      {rows.length > 0 ? (
        <ShortList label="Credentials" records columns={credentialColumns} rows={rows} rowKey={(c) => c.serial} />
      ) : (
        <Empty>This user has no token, and has not used a certificate recently.</Empty>
      )}
      <div class="card-foot">
        <p class="muted">
          The cluster knows all tokens, but only the certificates that were used recently. It remembers a use for up to
          seven days.
        </p>
        <Command line="flotilla access show" />
      </div>
    </Card>
  );
}

const appColumns: Column<App>[] = [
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
  { name: "Permission", cell: (a) => (a.permission === "read" ? "read" : "read and write") },
  { name: "API", cell: (a) => (a.etcd ? "etcd" : "HTTP and gRPC") },
  { name: "Endpoints", kind: "wide", cell: (a) => <Endpoints of={a} /> },
];

function Permissions({ user }: { user: User }) {
  const others = otherPermissions(user);
  return (
    <Card title="Permissions">
      {others.length > 0 && <p class="card-body">This user {others.join(", and ")}.</p>}
      {user.apps.length > 0 && (
        <ShortList label="Permissions" records columns={appColumns} rows={user.apps} rowKey={(a) => a.keyspace} />
      )}
      {user.apps.length + others.length === 0 && <Empty>This user has been granted no permission.</Empty>}
    </Card>
  );
}

function Endpoints({ of: { endpoints, unopened = [] } }: { of: App }) {
  if (endpoints.length + unopened.length === 0) return <span class="muted">No gateway serves this keyspace.</span>;
  return (
    <>
      {endpoints.map((url) => (
        <Name key={url} text={url} />
      ))}
      {unopened.map(({ gateway }) => (
        <div key={gateway}>
          <Status tone="warning">{visible(`The port is not open on ${gateway}.`)}</Status>
        </div>
      ))}
    </>
  );
}
