// What an operator looks for first, in one row: hosts, gateways, their errors, and the backup's age.

import { own } from "../api/client";
import { type Answer, usePoll } from "../api/poll";
import type { Gateway, Health, Host, Usage } from "../api/types";
import { useCluster, useFollowing, useNow } from "../cluster";
import { hostState, Status, type Tone } from "../parts/status";
import { count, counted, duration, howManyUp, integer, rate, secondsOf, unknown } from "../text/numbers";
import { sentence } from "../text/words";
import { useGateways } from "./gateways";
import { useHosts } from "./hosts";

interface Fact {
  tone: Tone;
  figure: string;
  text: string;
}

export function Summary() {
  const { health, findings } = useCluster();
  const usage = usePoll<Usage>(own("usage"), 3000);
  const backupFault = findings?.findings.some((f) => f.code.startsWith("backup-") && f.severity !== "info") ?? false;
  const now = useNow();
  const following = useFollowing();
  return (
    <div class="summary">
      <Tile title="Hosts" to="#/hosts" answer={useHosts()} describe={({ hosts }) => hostsFact(hosts)} />
      <Tile title="Gateways" to="#/hosts" answer={useGateways()} describe={({ gateways }) => gatewaysFact(gateways)} />
      <Tile title="Requests at the gateways" to="#/apps" answer={usage} describe={usageFact} />
      <Tile
        title="Last backup"
        to="#/backups"
        answer={{ data: health }}
        describe={(h) => (following ? standbyBackupFact : backupFact(h, backupFault, now))}
      />
    </div>
  );
}

interface TileProps<T> {
  title: string;
  to: string;
  answer: Answer<T>;
  describe(data: T): Fact;
}

function Tile<T>({ title, to, answer: { data, failure }, describe }: TileProps<T>) {
  const missing = failure && { tone: "idle" as const, figure: unknown, text: failure.message };
  const fact = data === undefined ? missing : describe(data);
  return (
    <section class="card" aria-label={title}>
      <h3>
        <a href={to}>{title}</a>
      </h3>
      <strong>{fact?.figure ?? unknown}</strong>
      <Status tone={fact?.tone ?? "idle"}>
        <span>{fact ? sentence(fact.text) : "Loading…"}</span>
      </Status>
    </section>
  );
}

function hostsFact(hosts: Host[]): Fact {
  const having = (tone: Tone) => hosts.filter((h) => hostState(h).tone === tone).length;
  const [down, partly] = [having("critical"), having("warning")];
  const figure = `${integer(hosts.length - down)} of ${integer(hosts.length)} up`;
  if (down > 0) return { tone: "warning", figure, text: `${counted(down, "host", "is", "are")} down` };
  if (partly > 0)
    return { tone: "warning", figure, text: `${counted(partly, "host", "has", "have")} a server that is down` };
  return { tone: "good", figure, text: "all their servers are running" };
}

function gatewaysFact(gateways: Gateway[]): Fact {
  if (gateways.length === 0) return { tone: "idle", figure: "None", text: "no gateway has reported" };

  const up = gateways.filter((g) => !g.silent).length;
  const figure = `${integer(up)} of ${integer(gateways.length)} up`;
  const down = gateways.length - up;
  if (down === gateways.length) return { tone: "critical", figure, text: howManyUp(0, down, "gateway") };
  if (down > 0) return { tone: "warning", figure, text: `${counted(down, "gateway", "is", "are")} down` };
  return { tone: "good", figure, text: "every gateway is reporting" };
}

function usageFact({ total: { per_second: present, last_hour: hour } }: Usage): Fact {
  const figure = `${rate(present.requests)} per second`;
  if (hour.requests === 0)
    return { tone: "idle", figure, text: "no running gateway has had a request in the last hour" };
  if (hour.errors + hour.rejected === 0) return { tone: "good", figure, text: "no request failed in the last hour" };

  const faults = [
    ...(hour.rejected > 0 ? [`${counted(hour.rejected, "request", "was", "were")} rejected`] : []),
    ...(hour.errors > 0 ? [`${count(hour.errors, "request")} failed`] : []),
  ];
  const tone = present.errors + present.rejected > 0 ? "warning" : "info";
  return { tone, figure, text: `${faults.join(" and ")} in the last hour` };
}

const standbyBackupFact: Fact = {
  tone: "idle",
  figure: unknown,
  text: "the backups of a standby begin after its promotion",
};

function backupFact({ backups }: Health, fault: boolean, now: number): Fact {
  if (!backups?.whole) return { tone: "idle", figure: "None", text: "no backup of all keys has been reported" };

  const figure = `${duration(now - secondsOf(backups.whole.time))} old`;
  if (fault) return { tone: "warning", figure, text: "the backups need attention" };
  return { tone: "good", figure, text: "the backup covers all keys" };
}
