// The role of a cluster that serves no application, and how far a standby has followed its source.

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

/** Tells on every page that the cluster serves no application. */
export function RoleBanner() {
  const { standby } = useCluster();
  if (!standby) return null;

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

function describeRole({ role, reached, lag_seconds: lag }: Standby): string {
  if (role === "demoted") return "This cluster is demoted. It keeps its keys, and serves no application.";
  if (role === "promoting") return "This standby is being promoted, and serves no application until that has finished.";

  const progress = reached ? `It is ${duration(lag)} behind its source.` : "It has not loaded a backup yet.";
  return `This cluster is a standby, and serves no application. ${progress}`;
}

function followerFault(follower: StandbyFollower | undefined): string | undefined {
  if (follower && isSilent(follower)) return "Its follower does not report.";
  return follower?.problem ? "Its follower cannot advance." : undefined;
}

const titles = { standby: "Standby", promoting: "Promotion", demoted: "Demotion" };

/** Shows nothing while the cluster serves applications. */
export function RoleCard() {
  const { standby } = useCluster();
  if (!standby || standby.role === "serving") return null;

  const { role, since, reached, location, follower, raw_keyspaces: raw } = standby;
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
        {role !== "demoted" && (
          <>
            <dt>Reached</dt>
            <dd>
              {reached
                ? `${new Date(reached.time).toISOString()}, a lag of ${duration(standby.lag_seconds)}`
                : "No moment of the source yet, so the standby cannot be promoted."}
            </dd>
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
function nextCommand({ role, loading, source_demoted: complete }: Standby): [string, string] | undefined {
  if (role === "promoting") return ["Unless the promotion is still running, continue it:", "flotilla standby promote"];
  if (loading) return undefined;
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
