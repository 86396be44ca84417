// What every view knows of the cluster.

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Action } from "./actions";
import type { Figures, Findings, Health, Info, Standby } from "./api/types";
import { areasIn } from "./areas";
import type { Sample } from "./series";
import { secondsOf } from "./text/numbers";

export interface Cluster {
  /** The cluster's name, or its id if it has none. */
  name?: string;
  info?: Info;
  health?: Health;
  findings?: Findings;
  figures?: Figures;
  /** The role of the cluster. */
  standby?: Standby;
  /** The age of the figures in seconds while the scheduler does not answer, and otherwise 0. */
  outdatedBy: number;
  /** The load in each second since the page was opened, for some minutes. */
  samples: Sample[];
  /** Opens the dialog of an action. */
  propose(action: Action): void;
}

export const ClusterContext = createContext<Cluster>({ outdatedBy: 0, samples: [], propose() {} });

export const useCluster = (): Cluster => useContext(ClusterContext);

/** Returns the scheduler's time in Unix seconds, because the browser's clock may be wrong. */
export function useNow(): number {
  const { figures, outdatedBy } = useCluster();
  return figures ? secondsOf(figures.now) + outdatedBy : Date.now() / 1000;
}

/** Reports whether the bounds of regions are encoded, as they are unless the cluster is raw. */
export const useEncodedKeys = (): boolean => (useCluster().figures?.kind ?? "raw") !== "raw";

/** Reports whether the cluster follows another, and so has no backups of its own. */
export const useFollowing = (): boolean => useCluster().standby?.follower !== undefined;

/** The keyspaces by which keys are named. Only the view of the keys asks for them. */
export const AreasContext = createContext(areasIn());

export const useAreas = () => useContext(AreasContext);
