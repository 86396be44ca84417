import type { Store } from "./api/types";

// The scheduler compares labels without regard to case.

export const isZone = (key: string): boolean => key.toLowerCase() === "zone";

export const zoneOf = (s: Store): string =>
  Object.entries(s.labels)
    .find(([key]) => isZone(key))?.[1]
    .toLowerCase() ?? "";
