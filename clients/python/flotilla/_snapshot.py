"""Reads keys and ranges from one snapshot."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime

from ._gateways import Gateways
from ._ranges import Range
from ._sites import Pin
from ._wire import Json, commit_ts_of, deadline_of, decode, operation

_FIRST_PAGE = 100
_MAX_ITEMS = 10_000  # the gateway's limit for the pairs of a page, and for the operations of a request


@dataclass(frozen=True)
class Entry:
    """A key with its value, the timestamp of the commit that wrote the value, and the time when the key expires."""

    key: bytes
    value: bytes
    commit_ts: int
    deadline: datetime | None = None


class Snapshot:
    """The keys at one time. The first read chooses that time, so reads must not be concurrent."""

    def __init__(self, gateways: Gateways) -> None:
        self._gateways = gateways
        self.pin = Pin()
        self.position: str | None = None

    def entries(self, keys: list[bytes]) -> Iterator[Entry | None]:
        for offset in range(0, len(keys), _MAX_ITEMS):
            batch = keys[offset:offset + _MAX_ITEMS]
            request = {"success": [operation("get", key) for key in batch]} | self._at()
            reply = self._gateways.repeatable_txn(request, self.pin)
            self.position = self.position or reply["position"]
            for key, result in zip(batch, reply["results"], strict=True):
                yield _entry(key, result) if result["found"] else None

    def scan(self, keys: Range, reverse: bool, limit: int | None) -> Iterator[Entry]:
        """Yield all entries of a range. Pages begin small, and `limit` only reduces the size of the first page."""
        if keys.is_empty():
            return

        query: Json = {"start": keys.start, "end": keys.end, "reverse": "true" if reverse else "false"}
        page_size = min(limit or _FIRST_PAGE, _FIRST_PAGE)
        while True:
            page = self._gateways.scan(query | {"limit": page_size} | self._at(), self.pin)
            self.position = self.position or page["position"]
            for pair in page["pairs"]:
                yield _entry(decode(pair["key"]), pair)

            if "next_page_token" not in page:
                return
            query["page_token"] = page["next_page_token"]
            page_size = min(page_size * 4, _MAX_ITEMS)

    def _at(self) -> Json:
        return {} if self.position is None else {"at": self.position}


def _entry(key: bytes, fields: Json) -> Entry:
    return Entry(key, decode(fields["value"]), commit_ts_of(fields), deadline_of(fields))
