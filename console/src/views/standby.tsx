// The role of a cluster as one of two sites, and how far a standby has followed its source.

import type { Standby, StandbyFollower } from "../api/types";
import { useCluster } from "../cluster";
import { Command } from "../parts/command";
import { Card } from "../parts/layout";
import { Status } from "../parts/status";
import { Name } from "../parts/text";
import { Ago } from "../parts/time";
import { manualAddress } from "../route";
import { duration } from "../text/numbers";
import { sentence } from "../text/words";

/** A follower reports every second, and a spare takes its place after this many. */
const silentAfter = 5;

const isSilent = (f: StandbyFollower): boolean => f.silent_seconds >= silentAfter;

/** Tells on every page that the cluster serves no application, or only rehearses. */
export function RoleBanner() {
  const { standby } = useCluster();
  if (!standby || (standby.role === "serving" && !standby.rehearsal)) return null;

  const fault = standby.role === "standby" && followerFault(standby.follower);
  return (
    <aside class="role" aria-label="Role of the cluster">
      <Status tone={fault ? "warning" : "info"}>
        <span>
          {describeRole(standby)} {fault}
        </span>
      </Status>
      <a href="#/backups">Details</a>
    </aside>
  );
}

function describeRole({ role, yielded, reached, lag_seconds: lag, ahead_seconds: ahead = 0 }: Standby): string {
  if (role === "serving") return "This cluster rehearses a promotion, and gets no changes of its source.";
  if (yielded) return "This cluster has demoted itself, because the other site was promoted. It keeps its keys.";
  if (role === "demoted") return "This cluster is demoted. It keeps its keys, and serves no application.";
  if (role === "promoting") return "This standby is being promoted, and serves no application until that has finished.";

  const text = "This cluster is a standby, and serves no application.";
  if (!reached) return `${text} It has not loaded a backup yet.`;
  return `${text} ${ahead >= 1 ? sentence(unknownLag(ahead)) : `It is ${duration(lag)} behind its source.`}`;
}

const unknownLag = (ahead: number): string => `the source's time is ${duration(ahead)} ahead, so the lag is unknown`;

function describeReached({ reached, lag_seconds: lag, ahead_seconds: ahead = 0 }: Standby): string {
  if (!reached) return "No moment of the source yet, so the standby cannot be promoted.";
  return `${new Date(reached.time).toISOString()}, ${ahead >= 1 ? `but ${unknownLag(ahead)}` : `a lag of ${duration(lag)}`}`;
}

function describeService({ rehearsal, unchecked, number, idle_follower: idle }: Standby): string {
  if (rehearsal) return "Only as a rehearsal. Probes do not choose this site.";
  if (unchecked) return "Probes do not choose this site until its follower has checked the other site's backups.";
  if (idle?.unused) return "Until the follower can load a backup, which makes this empty cluster a standby.";
  return number ? `By promotion ${number}.` : "Until the other site is promoted.";
}

function followerFault(follower: StandbyFollower | undefined): string | undefined {
  if (follower && isSilent(follower)) return "Its follower does not report.";
  return follower?.problem ? "Its follower cannot advance." : undefined;
}

const titles = { serving: "Site", standby: "Standby", promoting: "Promotion", demoted: "Demotion" };

/** Shows nothing for a cluster that serves, and has neither a follower nor a promotion. */
export function RoleCard() {
  const { standby } = useCluster();
  if (!standby) return null;

  const { role, since, successor, idle_follower: idle, raw_keyspaces: raw } = standby;
  if (role === "serving" && !idle && !standby.number && !standby.rehearsal) return null;

  const follower = standby.follower ?? idle;
  const location = standby.location ?? idle?.location;
  return (
    <Card title={titles[role]} tools={<a href={manualAddress("run/standby.md")}>How to switch</a>}>
      <dl class="properties single">
        {since && (
          <>
            <dt>Began</dt>
            <dd>
              <Ago time={since} />
            </dd>
          </>
        )}
        {role === "serving" && (
          <>
            <dt>Serves</dt>
            <dd>{describeService(standby)}</dd>
          </>
        )}
        {successor && (
          <>
            <dt>Replaced</dt>
            <dd>
              By cluster {successor.cluster_id} in promotion {successor.number}, with the keys of{" "}
              {new Date(successor.copied.time).toISOString()}
            </dd>
          </>
        )}
        {(role === "standby" || role === "promoting") && (
          <>
            <dt>Reached</dt>
            <dd>{describeReached(standby)}</dd>
          </>
        )}
        {standby.loading && (
          <>
            <dt>Loading</dt>
            <dd>The follower compares all keys with a full backup, or is permitted to begin.</dd>
          </>
        )}
        {standby.source_demoted && (
          <>
            <dt>Source</dt>
            <dd>The source is demoted, and all its writes are here{raw && ", except those of raw keys"}.</dd>
          </>
        )}
        {location && (
          <>
            <dt>Backups</dt>
            <dd>
              <Name text={location} />
            </dd>
          </>
        )}
        {follower && role !== "promoting" && (
          <>
            <dt>Follower</dt>
            <dd>
              <Follower of={follower} />
            </dd>
          </>
        )}
        {raw && (
          <>
            <dt>Not copied</dt>
            <dd>
              <Name text={`the raw keys of ${raw.join(", ")}`} />
            </dd>
          </>
        )}
      </dl>
      <NextCommand of={standby} />
    </Card>
  );
}

function Follower({ of: follower }: { of: StandbyFollower }) {
  const { host, problem, silent_seconds: silence } = follower;
  const where = host ? ` on ${host}` : "";
  if (isSilent(follower))
    return (
      <Status tone="warning">
        <span>{sentence(`silent for at least ${duration(silence)}${where}`)}</span>
      </Status>
    );
  if (!host) return <Status tone="idle">No report yet</Status>;
  return (
    <Status tone={problem ? "warning" : "good"}>
      <span>{sentence(problem ? `cannot advance${where}: ${problem}` : `running${where}`)}</span>
    </Status>
  );
}

/** Returns the command that ends a passing state, after the words that introduce it. */
function nextCommand(standby: Standby): [string, string] | undefined {
  const { role, loading, yielded, successor, rehearsal, source_demoted: complete } = standby;
  if (role === "serving") return rehearsal ? ["After the test, stop serving:", "flotilla standby demote"] : undefined;
  if (role === "promoting") return ["Unless the promotion is still running, continue it:", "flotilla standby promote"];
  if (loading) return undefined;
  if (yielded) return ["Save the writes that the other site lacks at a new URL:", "flotilla backup create URL"];
  if (successor || rehearsal) return ["Let this cluster become a standby:", "flotilla standby reload"];
  if (role === "demoted")
    return ["Once its standby is promoted, let this cluster become a standby in turn:", "flotilla standby reload"];
  return complete ? ["Finish the switch:", "flotilla standby promote --planned"] : undefined;
}

function NextCommand({ of: standby }: { of: Standby }) {
  const [words, line] = nextCommand(standby) ?? [];
  if (!line) return null;
  return (
    <div class="card-foot">
      <p class="muted">{words}</p>
      <Command line={line} />
    </div>
  );
}
