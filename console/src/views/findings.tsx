// What is wrong, and the next command.

import { useState } from "preact/hooks";
import type { Finding } from "../api/types";
import { useCluster, useNow } from "../cluster";
import { Command } from "../parts/command";
import { Card } from "../parts/layout";
import { Status } from "../parts/status";
import { Name } from "../parts/text";
import { keyspaceAddress, regionAddress, remedyAddress, userAddress } from "../route";
import { duration, moment, secondsOf } from "../text/numbers";
import { sentence } from "../text/words";

const severities = { critical: "Critical", warning: "Warning", info: "Note" };

const kindOf = (f: Finding): string => `${f.severity} ${f.code}`;

const isPartOf = ({ part_of: whole }: Finding, { subject }: Finding): boolean =>
  whole?.kind === subject.kind && whole.id === subject.id;

/** Shows the findings that match, if there are any. Those that a lost host explains are details of its finding. */
export function FindingList({ matches }: { matches?(f: Finding): boolean }) {
  const { findings: all = [], omitted = 0 } = useCluster().findings ?? {};
  const problems = all.filter((f) => !f.part_of && (matches?.(f) ?? true));
  if (problems.length === 0) return null;

  const about =
    omitted > 0 && !matches
      ? `These are the worst ${problems.length} of ${problems.length + omitted}.`
      : problems.length;
  return (
    <Card title="Findings" about={about}>
      <ul class="findings">
        {[...new Set(problems.map(kindOf))].map((kind) => (
          <Kind key={kind} findings={problems.filter((f) => kindOf(f) === kind)} />
        ))}
      </ul>
    </Card>
  );
}

/** Shows the first findings of one kind, so that many stores with one fault do not hide other faults. */
function Kind({ findings }: { findings: Finding[] }) {
  const now = useNow();
  const [all, setAll] = useState(false);
  const first = findings[0]?.severity === "info" ? 1 : 3;
  const more = findings.length > first && (
    <button type="button" class="link" aria-expanded={all} onClick={() => setAll(!all)}>
      {all ? "show fewer" : `and ${findings.length - first} more like it`}
    </button>
  );
  return (
    <>
      {findings.slice(0, all ? undefined : first).map((f, i) => (
        <li key={i} data-code={f.code}>
          <Status tone={f.severity}>{severities[f.severity]}</Status>
          <div>
            <p>{sentence(f.text)}</p>
            <p class="facts">
              <Subject of={f.subject} />
              <span title={`since ${moment(f.since)}`}>for {duration(now - secondsOf(f.since))}</span>
              <span>{f.code}</span>
              <a href={remedyAddress(f.code)}>How to fix it</a>
              {i === first - 1 && more}
            </p>
            <Parts of={f} />
          </div>
          <Command line={f.command} />
        </li>
      ))}
    </>
  );
}

function Parts({ of: whole }: { of: Finding }) {
  const parts = useCluster().findings?.findings.filter((f) => isPartOf(f, whole)) ?? [];
  if (parts.length === 0) return null;
  return (
    <details class="parts">
      <summary>What this affects</summary>
      <ul>
        {parts.map((f, i) => (
          <li key={i}>{sentence(f.text)}</li>
        ))}
      </ul>
    </details>
  );
}

const addresses: Record<Finding["subject"]["kind"], (id: string) => string> = {
  cluster: () => "#/",
  host: () => "#/hosts",
  scheduler: () => "#/hosts",
  gateway: () => "#/hosts",
  store: () => "#/stores",
  region: regionAddress,
  keyspace: keyspaceAddress,
  user: userAddress,
};

function Subject({ of: { kind, id } }: { of: Finding["subject"] }) {
  // A leader of a later release may know more kinds.
  if (!id || !(kind in addresses)) return null;
  return (
    <a href={addresses[kind](id)}>
      <Name text={`${kind} ${id}`} />
    </a>
  );
}
