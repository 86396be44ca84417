"""Buffers a transaction's writes, and turns its reads into the conditions of its commit."""

import heapq
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from itertools import islice

from ._errors import InvalidRequest
from ._ranges import Range, next_key
from ._snapshot import Entry, Snapshot
from ._wire import Data, Duration, Json, committed_at, operation, to_bytes, to_int, to_key

_MAX_WRITES = 10_000
_MAX_OVERDUE = timedelta(seconds=5)  # how long after its deadline a read of the present can return a key


@dataclass(frozen=True)
class _Write:
    operation: Json
    entry: Entry | None  # what a later read returns; None after a delete


class Transaction:
    """The argument of the function of `Client.update`. It is valid only until that function ends.

    Reads come from one snapshot, and see the transaction's own writes. The entry of such a write has a `commit_ts`
    of 0, and an estimated deadline. Threads may share a transaction, and their calls run one at a time.
    """

    def __init__(self, snapshot: Snapshot) -> None:
        self._snapshot = snapshot
        self._mutex = threading.Lock()
        self._ended = False
        self._saw_overdue = False  # The commit must then check the reads, even without writes.
        self._read_keys: dict[bytes, int] = {}  # the commit timestamp of each key that was read; 0 if it was absent
        self._read_ranges: dict[object, Range] = {}  # the part of each scan that has reached the caller
        self._writes: dict[bytes, _Write] = {}
        self._deleted_ranges: list[Range] = []  # These precede all of _writes.

    def get(self, key: Data) -> bytes | None:
        """Return the value of a key, or None if the key is absent."""
        return self.get_many([key])[0]

    def get_many(self, keys: Iterable[Data]) -> list[bytes | None]:
        """Return the values of several keys in their order, with one request."""
        if isinstance(keys, (str, bytes)):
            raise TypeError("get_many takes a list of keys: use get for a single key")
        return [entry.value if entry else None for entry in self._entries([to_key(key) for key in keys])]

    def entry(self, key: Data) -> Entry | None:
        """Return a key with its value, commit timestamp and deadline, or None if the key is absent."""
        return self._entries([to_key(key)])[0]

    def scan(self, prefix: Data = b"", *, start: Data = b"", end: Data = b"", limit: int | None = None,
             reverse: bool = False) -> Iterator[Entry]:
        """Iterate like `Client.scan`. The scan sees the writes that precede this call, and no later writes.

        The commit requires that the range is unchanged as far as the caller has iterated.
        """
        keys = Range.of(prefix, start, end)
        limit = None if limit is None else to_int(limit, "limit")
        with self._active():
            writes = {key: write.entry for key, write in self._writes.items() if key in keys}
            deleted = list(self._deleted_ranges)

        stored = (
            entry for entry in self._snapshot.scan(keys, reverse, limit)
            if entry.key not in writes and not any(entry.key in part for part in deleted)
        )
        written = sorted((entry for entry in writes.values() if entry), key=_key_of, reverse=reverse)
        merged = iter(heapq.merge(stored, written, key=_key_of, reverse=reverse))
        return islice(self._record_scan(merged, keys, reverse), limit)

    def put(self, key: Data, value: Data, ttl: Duration | None = None) -> None:
        """Set a key at the commit. With `ttl`, the key expires that long afterwards."""
        key, value = to_key(key), to_bytes(value, "the value")
        put = operation("put", key, value, ttl)
        deadline = None if ttl is None else datetime.now(UTC) + timedelta(seconds=put["ttl_seconds"])
        self._write(key, _Write(put, Entry(key, value, 0, deadline)))

    def delete(self, key: Data) -> None:
        """Delete a key at the commit. The key need not exist."""
        key = to_key(key)
        self._write(key, _Write(operation("delete", key), None))

    def delete_range(self, prefix: Data = b"", *, start: Data = b"", end: Data = b"") -> None:
        """Delete the keys of a range at the commit, which fails if there are more than 50,000."""
        keys = Range.of(prefix, start, end)
        if not keys.start and not keys.end:
            raise InvalidRequest("delete_range would delete all keys: give a prefix, a start or an end")

        with self._active():
            if not keys.is_empty():
                self._check_capacity()
                self._writes = {key: write for key, write in self._writes.items() if key not in keys}
                self._deleted_ranges.append(keys)

    def _entries(self, keys: list[bytes]) -> list[Entry | None]:
        with self._active():
            entries = {key: self._writes[key].entry for key in keys if key in self._writes}
            unwritten = [
                key for key in dict.fromkeys(keys)
                if key not in entries and not any(key in part for part in self._deleted_ranges)
            ]
            for key, entry in zip(unwritten, self._snapshot.entries(unwritten), strict=True):
                entries[key] = entry
                self._note_deadline(entry)
                self._read_keys[key] = entry.commit_ts if entry else 0
            return [entries.get(key) for key in keys]

    def _record_scan(self, entries: Iterator[Entry], keys: Range, reverse: bool) -> Iterator[Entry]:
        """Extend the protected part of a range before each entry reaches the caller, who may stop at any entry."""
        scan = object()
        while True:
            with self._active():
                entry = next(entries, None)
                if entry is None:
                    self._read_ranges[scan] = keys
                    return
                self._read_ranges[scan] = keys.starting_at(entry.key) if reverse else keys.before(next_key(entry.key))
                self._note_deadline(entry)
            yield entry

    def _note_deadline(self, entry: Entry | None) -> None:
        """A read at the snapshot's position returns an overdue key, whereas a condition waits for its deletion."""
        if entry and entry.deadline and datetime.now(UTC) - entry.deadline > _MAX_OVERDUE:
            self._saw_overdue = True

    def _write(self, key: bytes, write: _Write) -> None:
        with self._active():
            if key not in self._writes:
                self._check_capacity()
            self._writes[key] = write

    def _check_capacity(self) -> None:
        if len(self._writes) + len(self._deleted_ranges) >= _MAX_WRITES:
            raise InvalidRequest(f"a transaction can have {_MAX_WRITES} writes: divide it")

    @contextmanager
    def _active(self) -> Iterator[None]:
        with self._mutex:
            if self._ended:
                raise InvalidRequest("the transaction has ended: use it and its scans only inside update's function")
            yield

    def _end(self) -> None:
        with self._mutex:
            self._ended = True

    def _operations(self) -> list[Json]:
        deletions = [{"op": "delete_range"} | keys.to_json() for keys in self._deleted_ranges]
        return deletions + [write.operation for write in self._writes.values()]

    def _conditions(self, lock_key: bytes | None) -> list[Json]:
        """Return the conditions that all reads are still true. A lock's key is left out, because renewals change it."""
        ranges = list(dict.fromkeys(self._read_ranges.values()))
        if lock_key is not None:
            ranges = [part for keys in ranges for part in keys.without(lock_key)]

        unchanged: Json = {"unchanged_since": self._snapshot.position}
        conditions = [committed_at(key, commit_ts) for key, commit_ts in self._read_keys.items() if key != lock_key]
        return conditions + [keys.to_json() | unchanged for keys in ranges if not keys.is_empty()]


def _key_of(entry: Entry) -> bytes:
    return entry.key
