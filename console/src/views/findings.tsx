// What is wrong, and the next command.

import { useState } from "preact/hooks";
import type { Finding, Findings } from "../api/types";
import { Command } from "../parts/command";
import { Card } from "../parts/layout";
import { Status } from "../parts/status";
import { Name } from "../parts/text";
import { keyspaceAddress, regionAddress, remedyAddress } from "../route";
import { duration, moment, secondsOf } from "../text/numbers";
import { sentence } from "../text/words";

const severities = { critical: "Critical", warning: "Warning", info: "Note" };

const kindOf = (f: Finding): string => `${f.severity} ${f.code}`;

export function FindingList({ list: { findings, omitted, now } }: { list: Findings }) {
  const total = findings.length + omitted;
  return (
    <Card title="Findings" about={omitted > 0 ? `the worst ${findings.length} of ${total}` : total}>
      <ul class="findings">
        {[...new Set(findings.map(kindOf))].map((kind) => (
          <Kind key={kind} findings={findings.filter((f) => kindOf(f) === kind)} now={secondsOf(now)} />
        ))}
      </ul>
    </Card>
  );
}

/** Shows the first findings of one kind, so that many stores with one fault do not hide other faults. */
function Kind({ findings, now }: { findings: Finding[]; now: number }) {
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
          </div>
          <Command line={f.command} />
        </li>
      ))}
    </>
  );
}

function Subject({ of: { kind, id } }: { of: Finding["subject"] }) {
  if (!id || kind === "user") return null;
  return (
    <a href={kind === "region" ? regionAddress(id) : kind === "keyspace" ? keyspaceAddress(id) : "#/stores"}>
      <Name text={`${kind} ${id}`} />
    </a>
  );
}
