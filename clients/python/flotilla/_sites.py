"""Knows which gateway to use, and by which promotion a site of a pair serves.

Every request names a promotion, and any other site rejects it without an effect. A lost site may not respond at all.
So while a response is late, the client probes all gateways, and gives that response up if it finds a later promotion.
"""

import logging
import os
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from http.client import HTTPException, HTTPResponse

from ._errors import FlotillaError, SiteChanged
from ._pool import CONNECT_SECONDS, Pool, interrupt

log = logging.getLogger("flotilla")

HEADER = "Flotilla-Promotion"
_PROBE_INTERVAL = 0.5
_MAX_PROBE_BYTES = 1 << 16


@dataclass
class Pin:
    """Keeps several requests with the promotion that has served the first of them."""

    promotion: int | None = None


class Sites:
    """The gateways of one cluster or of a pair. The client uses one gateway until that fails, and then the next."""

    def __init__(self, pools: list[Pool], first: int, headers: dict[str, str]) -> None:
        self.pools = pools
        self.current = pools[first]
        self.rehearses = _rehearses()
        self.highest: int | None = None  # the highest promotion that a gateway has reported
        self.listeners: set[Callable[[], None]] = set()  # These are called when the highest promotion changes.
        self._headers = headers
        self._mutex = threading.Lock()
        self._silent: set[Pool] = set()  # the gateways whose last probe is unanswered
        self._probes: dict[Pool, threading.Thread] = {}
        self._waits: dict[Callable[[], None], float] = {}  # what to call once each wait is late, and from when
        self._monitor: threading.Thread | None = None

    def has_passed(self, promotion: int | None) -> bool:
        return promotion is not None and promotion < (self.highest or 0)

    def check(self, pin: Pin) -> None:
        if self.has_passed(pin.promotion):
            raise SiteChanged("another site has been promoted since the first read: begin again")

    def headers(self, pin: Pin) -> dict[str, str]:
        self.check(pin)
        promotion = self.highest if pin.promotion is None else pin.promotion
        choice = "any" if promotion is None else str(promotion)
        return self._headers | {HEADER: "rehearsal" if self.rehearses else choice}

    def learn(self, pool: Pool, response: HTTPResponse) -> int | None:
        """Return the promotion that a response reports, and move to its gateway if that promotion is new."""
        text = response.getheader(HEADER, "")
        if self.rehearses or not text.isdecimal():
            return None

        with self._mutex:
            is_new = self.highest is None or int(text) > self.highest
            if is_new:
                self.highest, self.current = int(text), pool
        if is_new:
            for listener in self.listeners.copy():
                listener()
        return int(text)

    def fail_over(self, pool: Pool, error: Exception) -> None:
        """Move to the next gateway that is not silent, unless a concurrent call has moved already."""
        log.info("%s has failed: %s", pool.address, error)
        with self._mutex:
            if self.current is pool:
                after = self.pools.index(pool) + 1
                successors = self.pools[after:] + self.pools[:after]
                self.current = next((other for other in successors if other not in self._silent), successors[0])
            for silent in self._silent.copy():
                self._start_probe(silent)

    @contextmanager
    def waiting(self, sock: socket.socket | None, promotion: int | None, patience: float = 1.0) -> Iterator[None]:
        """Probe the gateways while the block lasts longer than `patience`, and then end its read after a switch."""
        def interrupt_after_switch() -> None:
            if sock is not None and self.has_passed(promotion):
                interrupt(sock)

        with self._mutex:
            if self._monitor is None or not self._monitor.is_alive():  # The child of a fork has no threads.
                self._waits.clear()
                self._monitor = _start(self._monitor_waits)
            self._waits[interrupt_after_switch] = time.monotonic() + patience
        try:
            yield
        finally:
            with self._mutex:
                self._waits.pop(interrupt_after_switch, None)

    def _monitor_waits(self) -> None:
        while True:
            time.sleep(_PROBE_INTERVAL)
            with self._mutex:
                if not self._waits:
                    self._monitor = None
                    return

                late = [action for action, due in self._waits.items() if due <= time.monotonic()]
                for action in late:
                    action()
                if late:
                    for pool in self.pools:
                        self._start_probe(pool)

    def _start_probe(self, pool: Pool) -> None:
        if pool not in self._probes or not self._probes[pool].is_alive():
            self._silent.add(pool)
            self._probes[pool] = _start(lambda: self._probe(pool))

    def _probe(self, pool: Pool) -> None:
        try:
            with ExitStack() as on_failure:
                connection = on_failure.enter_context(closing(pool.take(CONNECT_SECONDS)))
                connection.sock.settimeout(CONNECT_SECONDS)
                connection.request("GET", "/serving", headers=self._headers)
                with connection.getresponse() as response:
                    self.learn(pool, response)
                    response.read(_MAX_PROBE_BYTES)
                    if response.isclosed():
                        on_failure.pop_all()
                        pool.give_back(connection)
        except TimeoutError:
            return
        except (OSError, HTTPException):
            pass  # A gateway that fails at once delays no call.
        self._silent.discard(pool)


def _start(task: Callable[[], None]) -> threading.Thread:
    thread = threading.Thread(target=task, name="flotilla-probe", daemon=True)
    with suppress(RuntimeError):  # A call must also work while the interpreter exits, when no thread can start.
        thread.start()
    return thread


def _rehearses() -> bool:
    value = os.environ.get("FLOTILLA_REHEARSAL", "")
    if value not in ("", "0", "1"):  # A misspelled value must not send a rehearsal's writes to production.
        raise FlotillaError("FLOTILLA_REHEARSAL must be 1, 0 or unset", "invalid_config")
    return value == "1"
