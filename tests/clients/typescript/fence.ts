// Writes under a lock that programs in all three languages compete for.

import type { Client } from "flotilla-client";
import type { Journal } from "./journal.js";

const writes = 3;

export async function holdLock(db: Client, journal: Journal): Promise<void> {
  await journal.record("lock", "", async () => {
    const lock = await db.lock("lock", { ttlSeconds: 3 });
    for (let i = 0; i < writes; i++) {
      await journal.record("guarded", "", (operation) =>
        lock.update(operation.counted(async (tx) => tx.put("fence", String(lock.token)))),
      );
    }
    await lock.release();
  });
}
