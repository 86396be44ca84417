"""Ranges of keys."""

from dataclasses import dataclass

from ._errors import InvalidRequest
from ._wire import Data, Json, encode, to_bytes


@dataclass(frozen=True)
class Range:
    """The keys from `start` up to, but not including, `end`. An empty end is no bound."""

    start: bytes
    end: bytes

    @staticmethod
    def of(prefix: Data, start: Data, end: Data) -> "Range":
        """Return the keys between start and end that have the prefix."""
        bounded = Range(to_bytes(start, "start"), to_bytes(end, "end"))
        if bounded.end and bounded.start > bounded.end:
            raise InvalidRequest("start is after end: start is the lower bound, also in a reverse scan")

        first = to_bytes(prefix, "prefix")
        stem = first.rstrip(b"\xff")
        after = stem[:-1] + bytes([stem[-1] + 1]) if stem else b""
        return bounded.starting_at(first).before(after)

    def starting_at(self, start: bytes) -> "Range":
        return Range(max(self.start, start), self.end)

    def before(self, end: bytes) -> "Range":
        return Range(self.start, min(self.end or end, end or self.end))

    def without(self, key: bytes) -> list["Range"]:
        return [self.before(key), self.starting_at(next_key(key))] if key in self else [self]

    def is_empty(self) -> bool:
        return self.end != b"" and self.start >= self.end

    def __contains__(self, key: bytes) -> bool:
        return self.start <= key and (not self.end or key < self.end)

    def to_json(self) -> Json:
        return {"start": encode(self.start), "end": encode(self.end)}


def next_key(key: bytes) -> bytes:
    """Return the smallest key that is greater than the given key."""
    return key + b"\x00"
