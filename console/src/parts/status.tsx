// States as a shape, a color and a word.

import type { ComponentChildren } from "preact";
import type { Findings, Host, Severity, Store } from "../api/types";
import { Icon } from "./icon";

export type Tone = Severity | "good" | "idle";

export interface State {
  tone: Tone;
  text: string;
}

export function Status({ tone, children }: { tone: Tone; children: ComponentChildren }) {
  return (
    <span class={`status ${tone}`}>
      <Icon name={tone} />
      {children}
    </span>
  );
}

/** Sums up the cluster in a word or two. */
export function verdict(list: Findings | undefined): State {
  const has = (severity: Severity) => list?.findings.some((f) => f.severity === severity);
  if (!list) return { tone: "idle", text: "Not connected" };
  if (has("critical")) return { tone: "critical", text: "In trouble" };
  if (has("warning")) return { tone: "warning", text: "Needs attention" };
  return list.healthy ? { tone: "good", text: "Healthy" } : { tone: "idle", text: "Settling" };
}

export const isDown = (s: Store): boolean => s.state !== "up" && s.state !== "unknown";

export function storeState(s: Store): State {
  if (s.state === "unknown") return { tone: "idle", text: "No report yet" };
  if (s.state === "silent") return { tone: "critical", text: "No response" };
  if (s.state === "disconnected") return { tone: "critical", text: "Disconnected" };
  if (s.state === "stopping") return { tone: "warning", text: "Stopping" };
  if (s.disk_full) return { tone: "critical", text: "Disk full" };
  if (s.disk_stalled) return { tone: "critical", text: "Disk stalled" };
  if (s.link_broken) return { tone: "warning", text: "Link broken" };
  if (s.leaving) return { tone: "info", text: "Draining" };
  if (s.staged) return { tone: "idle", text: "Staged" };
  return s.evicted ? { tone: "info", text: "Evicted" } : { tone: "good", text: "Up" };
}

export function hostState({ schedulers, stores, gateways }: Host): State {
  const servers = [...schedulers, ...stores, ...gateways];
  const down = servers.filter((s) => s.state !== "up" && s.state !== "joining").length;
  if (down === servers.length) return { tone: "critical", text: "Down" };
  return down > 0 ? { tone: "warning", text: "Partly down" } : { tone: "good", text: "Up" };
}
