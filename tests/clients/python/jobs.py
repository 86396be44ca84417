"""A queue whose keys are ordered by the jobs' priorities. Every step is safe to repeat."""

import json
import random
import uuid
from collections.abc import Callable
from typing import TypeVar

import flotilla
from journal import Journal

T = TypeVar("T")


class Queue:
    def __init__(self, db: flotilla.Client, journal: Journal, worker: str) -> None:
        self._db = db
        self._journal = journal
        self._worker = worker
        self._claim_key = f"claim/{worker}"

    def submit(self) -> None:
        id, priority = uuid.uuid4().hex, random.randint(-70_000, 70_000)

        def submit_once(tx: flotilla.Transaction) -> None:
            if tx.get(f"submitted/{id}") is None:
                tx.put(f"submitted/{id}", self._worker)
                tx.put(flotilla.pack("job", priority, id), json.dumps({"priority": priority, "id": id}))

        self._insist("submit", id, submit_once)

    def work(self) -> bool:
        """Claim and finish the first job. Return whether there was a job."""
        id = self._insist("claim", "", self._claim)
        if id is None:
            return False

        def finish_once(tx: flotilla.Transaction) -> None:
            if tx.get(self._claim_key) is not None:
                tx.delete(self._claim_key)
                tx.put(f"finished/{id}", self._worker)

        self._insist("finish", id, finish_once)
        return True

    def _claim(self, tx: flotilla.Transaction) -> str | None:
        if (claimed := tx.get(self._claim_key)) is not None:
            return claimed.decode()

        start, end = flotilla.bounds("job")
        for job in tx.scan(start=start, end=end, limit=1):
            id = str(flotilla.unpack(job.key)[2])
            tx.delete(job.key)
            tx.put(self._claim_key, id)
            return id
        return None

    def _insist(self, kind: str, id: str, step: Callable[[flotilla.Transaction], T]) -> T:
        """Repeat a step until it is acknowledged, also if an outage outlasts the client's timeout."""
        while True:
            with self._journal.operation(kind, id) as operation:
                return self._db.update(operation.counted(step), idempotent=True)
