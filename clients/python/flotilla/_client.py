"""The calls of a client."""

import math
import threading
import weakref
from collections.abc import Callable, Iterator
from itertools import islice
from typing import TypeVar

from ._errors import ConditionFailed, InvalidRequest
from ._gateways import Gateways
from ._lock import Lock, acquire
from ._ranges import Range
from ._sites import Pin
from ._snapshot import Entry, Snapshot
from ._transaction import Transaction
from ._update import update
from ._watch import Watch
from ._wire import Data, Duration, Json, committed_at, decode, operation, to_bytes, to_int, to_key, to_seconds

T = TypeVar("T")


class Client:
    """A client of one keyspace, which `connect` and `connect_dir` return. Threads may share a client."""

    def __init__(self, gateways: Gateways) -> None:
        self._gateways = gateways
        self._mutex = threading.Lock()
        self._watches: weakref.WeakSet[Watch] = weakref.WeakSet()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the connections and the watches. Locks that were not released are lost, and expire."""
        with self._mutex:
            for watch in self._watches:
                watch.close()
        self._gateways.close()

    def get(self, key: Data) -> bytes | None:
        """Return the value of a key, or None if the key is absent."""
        # Unlike entry, this also works with a cluster that reports no commit timestamps.
        result = self._gateways.repeatable_txn({"success": [operation("get", to_key(key))]}, Pin())["results"][0]
        return decode(result["value"]) if result["found"] else None

    def entry(self, key: Data) -> Entry | None:
        """Return a key with its value, commit timestamp and deadline, or None if the key is absent."""
        return next(Snapshot(self._gateways).entries([to_key(key)]))

    def put(self, key: Data, value: Data, ttl: Duration | None = None, if_commit_ts: int | None = None) -> int:
        """Set a key, and return the commit timestamp. With `ttl`, the key expires after that time.

        With `if_commit_ts`, raise ConditionFailed unless the key was last committed then. 0 requires an absent key.
        """
        key = to_key(key)
        return self._write(key, operation("put", key, to_bytes(value, "the value"), ttl), if_commit_ts)

    def delete(self, key: Data, if_commit_ts: int | None = None) -> int:
        """Delete a key, which need not exist, and return the commit timestamp. `if_commit_ts` works as in `put`."""
        key = to_key(key)
        return self._write(key, operation("delete", key), if_commit_ts)

    def delete_prefix(self, prefix: Data) -> int:
        """Delete any number of keys that have a prefix, and return that number.

        This is not atomic, and a key that is created meanwhile may remain. After OutcomeUnknown, call it again.
        """
        return int(self._gateways.delete_prefix(to_key(prefix))["deleted"])

    def increment(self, key: Data, delta: int = 1, ttl: Duration | None = None) -> int:
        """Add to a signed 64-bit counter in decimal text, and return its new value.

        An absent key counts as 0. `ttl` applies only if the increment creates the key.
        """
        increment = operation("increment", to_key(key), ttl=ttl) | {"delta": to_int(delta, "delta", -2**63)}
        return int(decode(self._gateways.txn({"success": [increment]}, Pin())["results"][0]["value"]))

    def scan(self, prefix: Data = b"", *, start: Data = b"", end: Data = b"", limit: int | None = None,
             reverse: bool = False) -> Iterator[Entry]:
        """Iterate over the keys that have a prefix, from `start` up to, but not including, `end`.

        An empty end is no bound. The entries come from one snapshot, and are fetched in pages as they are needed.
        If another site is promoted between two pages, the iterator raises SiteChanged.
        """
        limit = None if limit is None else to_int(limit, "limit")
        return islice(Snapshot(self._gateways).scan(Range.of(prefix, start, end), reverse, limit), limit)

    def update(self, fn: Callable[[Transaction], T], *, idempotent: bool = False) -> T:
        """Run `fn(tx)` in a serializable transaction, and return its result. If `fn` raises, nothing is written.

        If a key or range that `fn` has read changes before the commit, `fn` runs again, so it must have no side
        effects. After the timeout, Conflict is raised. With `idempotent`, `fn` also runs again after an unknown
        outcome. Set that only if committing twice is safe, for example because `fn` checks and writes a receipt.
        If a later run then raises an exception, that becomes the cause of an OutcomeUnknown.
        """
        def commit(tx: Transaction) -> bool:
            operations = tx._operations()
            if not operations and not tx._saw_overdue:
                return True  # All reads came from one snapshot, so there is nothing to check.
            request = {"conditions": tx._conditions(None), "success": operations}
            if not operations:
                return bool(self._gateways.repeatable_txn(request, tx._snapshot.pin)["succeeded"])
            return bool(self._gateways.txn(request, tx._snapshot.pin, hurried=idempotent)["succeeded"])

        return update(self._gateways, fn, idempotent, commit)

    def watch(self, prefix: Data = b"", *, start: Data = b"", end: Data = b"", key: Data | None = None,
              since: str | None = None, contents: bool = False) -> Watch:
        """Watch a range or one key, from now on or after the position `since`.

        With `contents`, the watch begins with resets and the existing keys. Each key's changes arrive once and in
        order. Once it has begun, the watch resumes after failures, and waits through outages of any length. After
        a switch of sites, it continues with a reset and the new site's keys.
        """
        keys = Range.of(prefix, start, end)
        if key is not None and (keys.start or keys.end):
            raise InvalidRequest("key selects one key: leave out prefix, start and end")
        if since is not None and not (isinstance(since, str) and since):
            raise InvalidRequest("since must be the position of a Resolved event, as str")

        query: Json = {"start": keys.start, "end": keys.end} if key is None else {"key": to_key(key)}
        if since is not None:
            query["since"] = since
        if contents:
            query["contents"] = "true"

        watch = Watch(self._gateways, query)
        with self._mutex:
            self._watches.add(watch)
        return watch

    def lock(self, name: Data, ttl: Duration = 15, wait: Duration | None = None) -> Lock:
        """Acquire the lock whose key is `name`. The lock outlives a holder that has crashed by at most `ttl`.

        Raise LockHeld if the lock still has another holder after `wait`. None waits without a limit, and 0 not at all.
        """
        ttl_seconds = to_seconds(ttl, "ttl")
        if ttl_seconds < 1:
            raise InvalidRequest("the ttl of a lock must be at least one second")

        wait_seconds = math.inf
        if wait is not None:
            wait_seconds = to_seconds(wait, "wait") if wait else 0
        return acquire(self._gateways, to_key(name), ttl_seconds, wait_seconds)

    def _write(self, key: bytes, write: Json, if_commit_ts: int | None) -> int:
        conditions = [] if if_commit_ts is None else [committed_at(key, to_int(if_commit_ts, "if_commit_ts"))]
        reply = self._gateways.txn({"conditions": conditions, "success": [write]}, Pin())
        if not reply["succeeded"]:
            raise ConditionFailed("the key exists" if if_commit_ts == 0 else "the key has changed, or is absent")
        return int(reply["commit_ts"])
