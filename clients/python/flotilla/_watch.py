"""Follows the gateway's stream of events, and resumes it after a failure."""

import socket
import threading
from collections.abc import Generator, Iterator
from contextlib import ExitStack, closing
from functools import partial
from http.client import HTTPConnection, HTTPException, HTTPResponse
from typing import NamedTuple

from ._budget import Budget
from ._errors import FlotillaError, SiteChanged, Unavailable, gateway_error
from ._events import Event, EventBuffer, Resolved, parse_event
from ._gateways import MAX_RESPONSE, Gateways, parse_json
from ._pool import Pool, interrupt
from ._sites import Pin
from ._wire import Json

_SILENCE_SECONDS = 40.0  # A gateway sends a comment every 25 seconds.
_PROBE_SECONDS = 3.0  # Marks arrive every second or two, so a longer silence may mean that the site is lost.
_RESUME_SECONDS = 30.0  # for one round of attempts; a watch that has begun repeats the rounds without a limit
_RESUME_PAUSE = 0.1


class _Stream(NamedTuple):
    pool: Pool
    connection: HTTPConnection
    response: HTTPResponse
    first: Event
    promotion: int


class Watch(Iterator[Event]):
    """An iterator of events, which `Client.watch` returns. Close it, or use it in a `with` statement."""

    def __init__(self, gateways: Gateways, query: Json) -> None:
        self._gateways = gateways
        self._query = query
        self._pin = Pin()
        self._closed = threading.Event()
        self._reading = threading.Lock()
        self._socket: socket.socket | None = None
        self._events = self._follow()

        # Without a position, the gateway chooses where the watch begins. That must precede the caller's next write.
        self._first = None if "since" in query else next(self._events)

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __next__(self) -> Event:
        with self._reading:
            if self._closed.is_set():
                self._events.close()
            elif self._first is not None:
                first, self._first = self._first, None
                return first
            return next(self._events)

    def close(self) -> None:
        """End the iteration. Another thread may call this."""
        self._closed.set()
        if self._socket is not None:
            interrupt(self._socket)

        # Otherwise the reader is running, and closes the connection itself.
        if self._reading.acquire(blocking=False):
            self._events.close()
            self._reading.release()

    def _follow(self) -> Generator[Event, None, None]:
        buffer = EventBuffer()
        begun = False
        while True:
            budget = self._gateways.budget(_RESUME_SECONDS if begun else None, self._closed)
            try:
                stream = self._gateways.try_in_turn(partial(self._open, budget), budget, repeatable=True)
                begun, self._pin.promotion = True, stream.promotion
                yield from self._read(stream, buffer)
            except FlotillaError as error:
                if isinstance(error, SiteChanged) or self._has_foreign_position(error):
                    # The new site has its own history, so only its contents can follow.
                    self._query.pop("since", None)
                    self._query["contents"] = "true"
                    self._pin, buffer = Pin(), EventBuffer()
                elif not (begun and isinstance(error, Unavailable)) and not self._closed.is_set():
                    raise

            buffer.take_held()  # The next stream repeats these changes.
            if self._closed.wait(_RESUME_PAUSE):
                return

    def _has_foreign_position(self, error: FlotillaError) -> bool:
        """Report whether a promoted site may have rejected the caller's position as that of the other site.

        An error with any other cause recurs without the position.
        """
        is_callers = "since" in self._query and self._pin.promotion is None
        return is_callers and error.code == "failed_precondition" and bool(self._gateways.sites.highest)

    def _open(self, budget: Budget, pool: Pool, connection: HTTPConnection) -> _Stream:
        """Begin a stream, and wait for its first event."""
        self._socket = stream_socket = connection.sock
        self._check_open()  # close() may have missed the new socket.

        with ExitStack() as on_failure:
            try:
                stream_socket.settimeout(budget.attempt_timeout())
                response, promotion = self._gateways.send(
                    pool, connection, "GET", "/v1/watch", self._query, None, self._pin, budget)
                on_failure.enter_context(response)
                first = _next_event(response, budget)
            except (OSError, HTTPException):
                self._check_open()  # After close(), the gateway is not at fault, and the client stays with it.
                raise
            on_failure.pop_all()

        stream_socket.settimeout(_SILENCE_SECONDS)
        return _Stream(pool, connection, response, first, promotion)

    def _read(self, stream: _Stream, buffer: EventBuffer) -> Iterator[Event]:
        """Yield the events of one stream, until the stream fails."""
        event, sites = stream.first, self._gateways.sites
        with closing(stream.connection), stream.response:
            try:
                while not self._closed.is_set():
                    sites.check(self._pin)  # An old site that is cut off may still send events.
                    if isinstance(event, Resolved):
                        self._query["since"] = event.position
                        self._query.pop("contents", None)
                    yield from buffer.add(event)
                    with sites.waiting(self._socket, stream.promotion, _PROBE_SECONDS):
                        event = _next_event(stream.response)
            except SiteChanged:
                raise
            except (Unavailable, OSError, HTTPException) as error:
                self._check_open()
                sites.fail_over(stream.pool, error)

    def _check_open(self) -> None:
        if self._closed.is_set():
            raise FlotillaError("the watch is closed", "canceled")


def _next_event(response: HTTPResponse, budget: Budget | None = None) -> Event:
    """Read server-sent events. A line of data has a whole event, so the other lines can be ignored."""
    while budget is None or not budget.is_spent():
        line = response.readline(MAX_RESPONSE)
        if not line.endswith(b"\n"):
            raise ConnectionError("the stream of events has ended")
        if not line.startswith(b"data:"):
            continue

        fields = parse_json(line.removeprefix(b"data:"))
        if fields["event"] == "error":
            raise gateway_error(fields["code"], fields["error"])
        if event := parse_event(fields):
            return event
    raise TimeoutError("no event has arrived")
