"""The events of a watch, and the buffer that delivers each change once."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime

from ._ranges import Range
from ._wire import Json, deadline_of, decode

_MAX_HELD_BYTES = 16 << 20
_EVENT_BYTES = 256  # an estimate of an event's memory without its key and value
_MAX_EARLY_KEYS = 1_000_000


@dataclass(frozen=True)
class Put:
    """A key has a new value. With `contents`, the put is no change, but belongs to the preceding `Reset`."""

    key: bytes
    value: bytes
    commit_ts: int
    deadline: datetime | None = None
    contents: bool = False


@dataclass(frozen=True)
class Delete:
    """A key was deleted, or has expired."""

    key: bytes
    commit_ts: int


@dataclass(frozen=True)
class Reset:
    """Forget the keys from `start` up to, but not including, `end`. An empty end is no bound. The contents follow."""

    start: bytes
    end: bytes


@dataclass(frozen=True)
class Resolved:
    """All changes up to `position` have arrived. A later watch continues there with `since=position`."""

    position: str


Event = Put | Delete | Reset | Resolved


def parse_event(fields: Json) -> Event | None:
    """Return the event, or None for a kind of event that a later gateway has added."""
    match fields["event"]:
        case "put":
            key, value = decode(fields["key"]), decode(fields["value"])
            return Put(key, value, int(fields["commit_ts"]), deadline_of(fields), fields.get("contents", False))
        case "delete":
            return Delete(decode(fields["key"]), int(fields["commit_ts"]))
        case "reset":
            return Reset(decode(fields["start"]), decode(fields["end"]))
        case "resolved":
            return Resolved(fields["position"])
    return None


class EventBuffer:
    """Holds each change back until a mark covers it, because a resumed watch repeats all changes after its mark.

    Changes are delivered early if they fill the buffer, and before a reset, which they must not follow. The buffer
    then remembers the last timestamp of each such key, and drops the repeats. Contents are never held back.
    """

    def __init__(self) -> None:
        self._held: list[Put | Delete] = []
        self._held_bytes = 0
        self._early: dict[bytes, int] = {}

    def add(self, event: Event) -> Iterator[Event]:
        """Take the gateway's next event, and yield the events that are ready."""
        match event:
            case Resolved(position):
                yield from self._release_up_to(int(position.split(":")[1]))
                yield event
            case Reset(start, end):
                # The contents may be older than a change that was delivered early, which is then needed again.
                keys = Range(start, end)
                self._early = {key: commit_ts for key, commit_ts in self._early.items() if key not in keys}
                yield from self._release_early()
                yield event
            case Put(contents=True):
                yield event
            case Put() | Delete() if event.commit_ts > self._early.get(event.key, 0):
                self._hold(event)
                if self._held_bytes > _MAX_HELD_BYTES:
                    yield from self._release_early()

    def take_held(self) -> list[Put | Delete]:
        held, self._held, self._held_bytes = self._held, [], 0
        return held

    def _hold(self, change: Put | Delete) -> None:
        self._held.append(change)
        self._held_bytes += _EVENT_BYTES + len(change.key) + (len(change.value) if isinstance(change, Put) else 0)

    def _release_up_to(self, mark: int) -> Iterator[Event]:
        self._early = {key: commit_ts for key, commit_ts in self._early.items() if commit_ts > mark}
        for change in self.take_held():
            if change.commit_ts <= mark:
                yield change
            else:
                self._hold(change)

    def _release_early(self) -> Iterator[Event]:
        for change in self.take_held():
            if change.key in self._early or len(self._early) < _MAX_EARLY_KEYS:
                self._early[change.key] = change.commit_ts
            yield change
