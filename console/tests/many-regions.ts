// A cluster with 10,000 regions.

import type { Figures } from "../src/api/types";
import { type Cluster, until } from "./cluster";

export const manyRegions = 10_000;

/** Starts a scheduler and one store for each zone, and splits the keys that begin with k/. */
export async function startWithManyRegions(cluster: Cluster, zones: string[]): Promise<void> {
  await cluster.start(1, zones, { scheduler: ["--set", `replication.max-replicas=${zones.length}`] });
  for (let digit = 0; digit < 10; digit++) {
    const keys = ["--kind", "raw", "--prefix", `k/${digit}`, "--alphabet", "digits"];
    await cluster.run("region", "presplit", String(manyRegions / 10), ...keys, "--timeout", "5m");
  }
  await until("all regions", async () => (await cluster.get<Figures>("flotilla/figures")).regions >= manyRegions);
  await cluster.healthy();
}
