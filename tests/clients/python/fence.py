"""Writes under a lock that programs in all three languages compete for."""

import flotilla
from journal import Journal

WRITES = 3


def hold_lock(db: flotilla.Client, journal: Journal) -> None:
    with journal.operation("lock"), db.lock("lock", ttl=3) as lock:
        for _ in range(WRITES):
            with journal.operation("guarded") as operation:
                lock.update(operation.counted(lambda tx: tx.put("fence", str(lock.token))))
