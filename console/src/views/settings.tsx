// The settings that can be changed while the cluster runs, and where their values come from.

import { useState } from "preact/hooks";
import { own } from "../api/client";
import { usePoll } from "../api/poll";
import type { Setting } from "../api/types";
import { Command } from "../parts/command";
import { Card, Choice, Empty, Filter, Loaded } from "../parts/layout";
import { type Column, Table } from "../parts/table";
import { Name, Prose } from "../parts/text";
import { manualAddress } from "../route";
import { counted, unknown } from "../text/numbers";

const selections = [
  ["all", "All"],
  ["changed", "Changed"],
] as const;

function textOf(value: unknown): string {
  if (value === undefined) return unknown;
  const text = Array.isArray(value) ? value.join(", ") : String(value ?? "");
  // Go writes three hours as 3h0m0s.
  return text.replace(/^((?:\d+h)?\d+m)0s$/, "$1").replace(/^(\d+h)0m$/, "$1") || "none";
}

const isChanged = (s: Setting): boolean => textOf(s.value) !== textOf(s.default);

function originOf({ changed, source, place }: Setting): string {
  if (changed) return "flotilla config set";
  switch (source) {
    case "default":
      return "the default";
    case "store":
    case "gateway":
      return `a ${source}'s configuration`;
    case "scheduler":
      return "another scheduler's configuration";
    default:
      return place ? `the ${source} ${place}` : "the scheduler's configuration";
  }
}

const columns: Column<Setting>[] = [
  { name: "Setting", kind: "wide", cell: (s) => <code>{s.key}</code> },
  {
    name: "Value",
    cell: (s) =>
      isChanged(s) ? (
        <span class="inline">
          <strong>
            <Name text={textOf(s.value)} />
          </strong>
          <span class="tag strong">changed</span>
        </span>
      ) : (
        <Name text={textOf(s.value)} />
      ),
  },
  { name: "Default", cell: (s) => <Name text={textOf(s.default)} /> },
  { name: "Comes from", kind: "wide", cell: (s) => <Origin of={s} /> },
];

function Origin({ of: s }: { of: Setting }) {
  const overridesFile = s.changed && s.configured !== undefined && s.source !== "default";
  return (
    <span class={s.changed || s.source !== "default" ? undefined : "muted"}>
      <Prose text={originOf(s)} />
      {overridesFile && (
        <span class="facts">
          <Prose text={`A reset returns to ${textOf(s.configured)}.`} />
        </span>
      )}
    </span>
  );
}

export function Settings() {
  const answer = usePoll<Setting[]>(own("settings"), 5000);
  const [filter, setFilter] = useState("");
  const [selection, setSelection] = useState<"all" | "changed">("all");
  const changed = answer.data?.filter(isChanged).length;
  const about = changed
    ? `${counted(changed, "setting", "differs from its default", "differ from their defaults")}.`
    : "All settings have their defaults.";
  const tools = (
    <>
      <Filter label="Filter by name" value={filter} onChange={setFilter} />
      <Choice label="Settings to show" options={selections} value={selection} onChange={setSelection} />
    </>
  );
  const matches = (s: Setting) => s.key.includes(filter.trim().toLowerCase()) && (selection === "all" || isChanged(s));

  return (
    <Card title="Settings" about={answer.data && about} tools={tools}>
      <Loaded answer={answer}>
        {(list) =>
          list.some(matches) ? (
            <Table label="Settings" records columns={columns} rows={list.filter(matches)} rowKey={(s) => s.key} />
          ) : (
            <Empty>No setting matches the filter.</Empty>
          )
        }
      </Loaded>
      <div class="card-foot">
        <p class="muted">
          These settings can be changed while the cluster runs. All others are in the servers' files.{" "}
          <a href={manualAddress("run/settings.md")}>The manual</a> describes each setting, and{" "}
          <a href="#/audit?kind=setting">the audit log</a> shows who has changed one.
        </p>
        <Command line="flotilla config set KEY=VALUE" />
      </div>
    </Card>
  );
}
