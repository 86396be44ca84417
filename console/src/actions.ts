// Everything that the page can change. An action has a request, and the command that sends the same.

import { own, pd, type Request } from "./api/client";
import type { Body } from "./api/json";
import type { Figures, Id, PlanChange, PlanPreview, PlanWork, Region, Store } from "./api/types";
import { type Area, storedPrefix } from "./areas";
import { argument, readKey, storedKey } from "./text/keys";
import { bytes, count } from "./text/numbers";
import { hidden, withArticle } from "./text/words";
import { zoneOf } from "./zones";

export interface Action {
  title: string;
  /** What will happen, in sentences. */
  effect: string;
  warnings?: string[];
  /** The text of the button that confirms. */
  verb: string;
  /** The action can do harm, so the dialog begins on the button that declines. */
  harmful?: boolean;
  field?: { label: string; hint?: string; options?: { value: string; text: string }[] };
  /** Returns the request for the field's value, or throws an error that says what is wrong with it. */
  prepare(value: string): { command?: string[]; request: Request };
  /** What the page says afterwards. */
  done: string;
  /** The request starts an operator for this region, which may fail afterwards. */
  operatorOf?: Id;
  /** The view that shows the result. Its content gets the focus, because the button goes away. */
  next?: string;
}

const post = (path: string, body?: Body): Request => ({ method: "POST", path, body });
const remove = (path: string): Request => ({ method: "DELETE", path });

export function describeChange(c: PlanChange): string {
  switch (c.kind) {
    case "join":
      return `Admit store ${c.store}`;
    case "drain":
      return `Drain and remove store ${c.store}`;
    case "replace":
      return `Replace store ${c.store} with store ${c.new_store}`;
    case "relabel": {
      const labels = Object.entries(c.labels ?? {}).map(([key, value]) => `${key}=${value}`);
      return `Label store ${c.store} with ${labels.join(" ")}`;
    }
    case "replicas":
      return `Keep ${count(c.replicas ?? 0, "replica")} of each region`;
  }
}

function staging(title: string, effect: string): Omit<Action, "prepare"> {
  return {
    title,
    effect: `${effect} Nothing moves until you have read the plan and committed it.`,
    verb: "Stage",
    done: "The change is staged.",
    next: "#/changes",
  };
}

const stage = (change: Body): Request => post(own("plan/changes"), change);

export const drain = ({ id }: Store): Action => ({
  ...staging(`Drain store ${id}`, "Its replicas will move to other stores, and then it will be removed for good."),
  prepare: () => ({ command: ["plan", "drain", id], request: stage({ kind: "drain", store: BigInt(id) }) }),
});

export const join = ({ id }: Store): Action => ({
  ...staging(`Admit store ${id}`, "It will receive its share of the replicas."),
  prepare: () => ({ command: ["plan", "join", id], request: stage({ kind: "join", store: BigInt(id) }) }),
});

export const replace = (old: Store, staged: Store[]): Action => ({
  ...staging(`Replace store ${old.id}`, "Its replicas will move to a new store, and then it will be removed for good."),
  field: {
    label: "New store",
    hint: zoneOf(old) && `Store ${old.id} is in zone ${zoneOf(old)}.`,
    options: staged
      .toSorted((a, b) => Number(zoneOf(b) === zoneOf(old)) - Number(zoneOf(a) === zoneOf(old)))
      .map((s) => ({ value: s.id, text: `Store ${s.id} at ${s.address}${zoneOf(s) && `, zone ${zoneOf(s)}`}` })),
  },
  prepare(by) {
    if (!by) throw new Error("no store is waiting to be admitted: start one with flotilla store --staged");
    return {
      command: ["plan", "replace", old.id, by],
      request: stage({ kind: "replace", store: BigInt(old.id), new_store: BigInt(by) }),
    };
  },
});

export const relabel = ({ id }: Store): Action => ({
  ...staging(`Label store ${id}`, "Replicas will move if the new labels require it."),
  field: { label: "Labels", hint: "For example zone=b rack=2. An empty value deletes a label." },
  prepare(typed) {
    const words = typed.split(/[\s,]+/).filter(Boolean);
    if (words.length === 0 || words.some((word) => !/^[^=-][^=]*=/.test(word) || hidden.test(word))) {
      throw new Error("write each label as KEY=VALUE");
    }
    const labels = Object.fromEntries(words.map((w) => [w.slice(0, w.indexOf("=")), w.slice(w.indexOf("=") + 1)]));
    return {
      command: ["plan", "relabel", id, ...words],
      request: stage({ kind: "relabel", store: BigInt(id), labels }),
    };
  },
});

export const evict = ({ id }: Store): Action => ({
  title: `Evict the leaders of store ${id}`,
  effect: "All its leaders move to other stores at once, and it gets none until you stop the eviction.",
  verb: "Evict",
  harmful: true,
  done: `The leaders are leaving store ${id}.`,
  prepare: () => ({
    command: ["balance", "evict", id],
    request: post(pd("schedulers"), { name: "evict-leader-scheduler", store_id: BigInt(id) }),
  }),
});

export const stopEvicting = ({ id }: Store): Action => ({
  title: `Stop evicting store ${id}`,
  effect: "The store gets its share of the leaders again.",
  verb: "Stop evicting",
  done: `Store ${id} gets leaders again.`,
  prepare: () => ({
    command: ["balance", "evict", id, "--stop"],
    request: remove(pd(`scheduler-config/evict-leader-scheduler/delete/${id}`)),
  }),
});

export const kill = ({ id }: Store): Action => ({
  title: `Kill store ${id}`,
  effect: "It stops without a warning. Watch its regions elect new leaders, and then replace their lost replicas.",
  verb: "Kill",
  harmful: true,
  done: `Store ${id} was killed.`,
  prepare: () => ({ request: post(`demo/stores/${id}/kill`) }),
});

export const restart = ({ id }: Store): Action => ({
  title: `Restart store ${id}`,
  effect: "It starts with the data that it had, and catches up with the others.",
  verb: "Restart",
  done: `Store ${id} has started.`,
  prepare: () => ({ request: post(`demo/stores/${id}/restart`) }),
});

export const split = ({ id }: Region, kind: Figures["kind"], area?: Area): Action => ({
  title: `Split region ${id}`,
  effect: "The region becomes two, which can have different leaders and stores.",
  verb: "Split",
  done: `Region ${id} is split.`,
  operatorOf: id,
  field: {
    label: `First key of the second region${area ? `, within ${area.name}` : ""}`,
    hint: "Leave it empty to split in the middle.",
  },
  prepare(typed) {
    const within = readKey(typed);
    const key = within && storedPrefix(area) + within;
    const stored = storedKey(key, kind !== "raw");
    // The command takes a hexadecimal key for a stored one if it can.
    const word = argument(key).startsWith("hex:") ? `hex:${stored}` : argument(key);
    const where: Body = key ? { policy: "usekey", keys: [stored] } : { policy: "approximate" };
    return {
      command: ["region", "split", id, ...(key ? [word] : [])],
      request: post(pd("operators"), { name: "split-region", region_id: BigInt(id), ...where }),
    };
  },
});

export const scatter = ({ id }: Region): Action => ({
  title: `Scatter region ${id}`,
  effect: "The scheduler chooses the region's stores and its leader again. That may copy all its data.",
  verb: "Scatter",
  harmful: true,
  done: `Region ${id} is being scattered.`,
  prepare: () => ({
    command: ["region", "scatter", id],
    request: post(pd("regions/scatter"), { regions_id: [BigInt(id)] }),
  }),
});

export const moveLeader = ({ id, peers, leader }: Region): Action => ({
  title: `Move the leader of region ${id}`,
  effect: "Another replica begins to serve the region. No data is copied.",
  verb: "Move",
  done: `Region ${id} has its new leader.`,
  operatorOf: id,
  field: {
    label: "New leader",
    options: peers
      .filter((p) => !p.is_learner && p.id !== leader?.id)
      .map((p) => ({ value: p.store_id, text: `Store ${p.store_id}` })),
  },
  prepare(store) {
    if (!store) throw new Error("the region has no other replica that can become its leader");
    return {
      command: ["region", "transfer", id, store],
      request: post(pd("operators"), { name: "transfer-leader", region_id: BigInt(id), to_store_id: BigInt(store) }),
    };
  },
});

export const commit = ({ changes, work, tolerance, fingerprint }: PlanPreview): Action => ({
  warnings: tolerance.flatMap(({ of, before, during, after }) => {
    const [when, left] = after < before ? ["after the plan", after] : ["while the plan runs", during];
    if (left === 0 && before > 0) return `${when}, the cluster no longer survives the loss of ${withArticle(of)}`;
    return left < before ? `${when}, the cluster survives the loss of ${count(left, of)} instead of ${before}` : [];
  }),
  title: "Commit the plan",
  effect: `${changes.map(describeChange).join(". ")}. ${describeWork(work)}`,
  verb: "Commit",
  harmful: true,
  done: "The plan is committed.",
  next: "#/changes",
  prepare: () => ({ command: ["plan", "commit", fingerprint], request: post(own("plan/commit"), { fingerprint }) }),
});

export const clearPlan: Action = {
  title: "Drop the staged changes",
  effect: "The cluster stays as it is.",
  verb: "Drop",
  harmful: true,
  done: "The staged changes are dropped.",
  next: "#/changes",
  prepare: () => ({ command: ["plan", "clear"], request: remove(own("plan/changes")) }),
};

const steer = (verb: string) => () => ({ command: ["plan", verb], request: post(own(`plan/${verb}`)) });

export const pausePlan: Action = {
  title: "Pause the plan",
  effect: "Running moves finish, and no others begin until you resume the plan.",
  verb: "Pause",
  done: "The plan is paused.",
  prepare: steer("pause"),
};

export const resumePlan: Action = {
  title: "Resume the plan",
  effect: "Its remaining moves begin.",
  verb: "Resume",
  done: "The plan is running again.",
  prepare: steer("resume"),
};

export const cancelPlan: Action = {
  title: "Cancel the plan",
  effect:
    "Stores that have not been removed yet stay in the cluster. Labels and the number of replicas return to their earlier values.",
  verb: "Cancel the plan",
  harmful: true,
  done: "The plan is canceled.",
  next: "#/changes",
  prepare: steer("cancel"),
};

export const cancelTransfer = (region: Id): Action => ({
  title: `Cancel the transfer of region ${region}`,
  effect: "The unfinished replica is removed. If the region needs it, the scheduler will begin again.",
  verb: "Cancel the transfer",
  harmful: true,
  done: `The transfer of region ${region} is canceled.`,
  next: "#/changes",
  prepare: () => ({ command: ["transfers", "cancel", region], request: remove(own(`transfers/${region}`)) }),
});

function describeWork(work: PlanWork): string {
  if (work.replicas === 0) return "No data will be copied.";
  return `The cluster will copy ${count(work.replicas, "replica")}, with ${bytes(work.bytes)} of data.`;
}
