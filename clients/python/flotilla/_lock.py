"""Locks, by the protocol that the Go package kv/client/lock and `flotilla lock` use.

A lock is a key with a unique value and a TTL. Every later step has the condition that the key still has that value.
The holder counts the TTL from before it sent the last successful put, renews after a quarter, and gives up after
three quarters. The last quarter is for stopping its work, and for the skew between the servers' clocks.

A lock belongs to the promotion under which it was acquired. A copy of its key at another site is left to expire.
"""

import os
import secrets
import socket
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import TypeVar

from ._errors import FlotillaError, LockHeld, LockLost, OutcomeUnknown, SiteChanged, Unavailable
from ._events import Delete, Reset
from ._gateways import Gateways
from ._sites import Pin
from ._transaction import Transaction
from ._update import update
from ._watch import Watch
from ._wire import Json, commit_ts_of, decode, encode, operation

T = TypeVar("T")

# When each acquisition with an unknown outcome was sent, by its value and its promotion. The promotion is part of the
# key, because the value at another site is only a copy, with another commit timestamp.
_Attempts = dict[tuple[bytes, int | None], float]

_RETRY_PAUSE = 0.1
_RELEASE_SECONDS = 5.0
_MAX_UNKNOWN = 8  # The key of a forgotten attempt expires.
_WATCH_SECONDS = 5.0  # A waiter tries again after this time, in case its watch has stalled.

_GONE = "its key has expired, or was deleted or overwritten"
_NOT_RENEWED = "it was not renewed in time"
_SWITCHED = "another site has been promoted"


class Lock:
    """A lock that `Client.lock` has acquired. Background threads renew it until it is released or lost.

    `token` is the fencing token, which is greater than that of every earlier holder. The event `lost` is set before
    the lock can expire, when its key is found to be gone, or when the client learns of a switch of sites. A release
    does not set the event.
    """

    def __init__(self, gateways: Gateways, key: bytes, value: bytes, ttl: float, token: int, sent: float,
                 pin: Pin) -> None:
        self.token = token
        self.lost = threading.Event()
        self._gateways = gateways
        self._key = key
        self._value = value
        self._ttl = ttl
        self._pin = pin
        self._sent = sent  # when the last successful put was sent
        self._ended = threading.Event()
        self._mutex = threading.Lock()
        self._committing = threading.Lock()
        self._reason = "it was released"
        self._released = False

    def __enter__(self) -> "Lock":
        return self

    def __exit__(self, exception_type: type[BaseException] | None, *details: object) -> None:
        try:
            self.release()
        except FlotillaError:
            if exception_type is None:  # Otherwise the block's own exception matters more.
                raise

    def update(self, fn: Callable[[Transaction], T], *, idempotent: bool = False) -> T:
        """Like `Client.update`, but commit only while the lock is held, and otherwise raise LockLost.

        The function may take longer than the TTL. It must not write the lock's own key. Commits run one at a time.
        """
        def commit(tx: Transaction) -> bool:
            operations = tx._operations()
            request = self._guarded(operations)

            # Every commit locks the key, so a renewal would have to wait behind all concurrent commits.
            with self._committing:
                self._check_held()
                if operations or tx._saw_overdue:
                    request["conditions"] += tx._conditions(self._key)
                if operations:
                    reply = self._gateways.txn(request, self._pin, hurried=idempotent)
                else:
                    reply = self._gateways.repeatable_txn(request, self._pin)

            if not reply["succeeded"] and _value_of(reply["results"][0]) != self._value:
                self._lose(_GONE)
                self._check_held()
            return bool(reply["succeeded"])

        def run(tx: Transaction) -> T:
            self._check_held()
            return fn(tx)

        return update(self._gateways, run, idempotent, commit)

    def release(self) -> None:
        """Free the lock. Raise LockLost if it was lost before. After another error, the key stays until it expires."""
        self._give_up_if_due()
        with self._mutex:
            if self._released:
                return
            self._released = True
            self._ended.set()

        # A holder that has given up may still have the key, so the deletion is sent in any case.
        budget = self._gateways.budget(min(_RELEASE_SECONDS, self._gateways.timeout))
        try:
            request = self._guarded([operation("delete", self._key)])
            reply = self._gateways.repeatable_txn(request, self._pin, budget)
        except FlotillaError as error:
            if isinstance(error, SiteChanged) and not budget.outcome_unknown and not self.lost.is_set():
                self._reason = _SWITCHED
                self.lost.set()
            self._raise_if_lost()
            if budget.outcome_unknown:
                raise OutcomeUnknown(f"the lock may have been released, and otherwise expires: {error}") from error
            raise

        # After an unknown outcome, the earlier attempt may be what has deleted the key.
        if not reply["succeeded"] and not budget.outcome_unknown and not self.lost.is_set():
            self._reason = _GONE
            self.lost.set()
        self._raise_if_lost()

    def _start(self) -> bool:
        """Begin the renewals, and report whether the lock is held. A slow acquisition needs a renewal at once."""
        if self._seconds_until(1 / 4) <= 0:
            with suppress(SiteChanged):
                self._renew(self._gateways.timeout)
        self._give_up_if_due()
        if self.lost.is_set():
            return False

        # A separate thread gives up, so that a blocked request cannot delay that.
        for task in (self._keep_renewed, self._give_up_in_time):
            threading.Thread(target=task, name="flotilla-lock", daemon=True).start()
        return True

    def _keep_renewed(self) -> None:
        while not self._ended.wait(max(self._seconds_until(1 / 4), _RETRY_PAUSE)):
            with suppress(FlotillaError):  # The renewal is repeated until the holder gives up.
                self._renew(self._seconds_until(3 / 4))
            if self._gateways.closed.is_set():
                self._lose("its client was closed")

    def _renew(self, timeout: float) -> None:
        sent = time.monotonic()
        request = self._guarded([operation("put", self._key, self._value, self._ttl)])
        if self._gateways.repeatable_txn(request, self._pin, self._gateways.budget(timeout, self._ended))["succeeded"]:
            self._sent = sent
        else:
            self._lose(_GONE)

    def _give_up_in_time(self) -> None:
        self._gateways.sites.listeners.add(self._give_up_if_due)
        self._give_up_if_due()  # A switch may have preceded the listener.
        while not self._ended.wait(self._seconds_until(3 / 4)):
            self._give_up_if_due()
        self._gateways.sites.listeners.discard(self._give_up_if_due)

    def _give_up_if_due(self) -> None:
        if self._gateways.sites.has_passed(self._pin.promotion):
            self._lose(_SWITCHED)
        if self._seconds_until(3 / 4) <= 0:
            self._lose(_NOT_RENEWED)

    def _seconds_until(self, part_of_ttl: float) -> float:
        return self._sent + part_of_ttl * self._ttl - time.monotonic()

    def _lose(self, reason: str) -> None:
        with self._mutex:
            if not self._ended.is_set():
                self._reason = reason
                self.lost.set()
                self._ended.set()

    def _check_held(self) -> None:
        self._give_up_if_due()  # After a pause of the process, the caller may run before the background threads.
        if self._ended.is_set():
            raise LockLost(f"the lock is lost: {self._reason}")

    def _raise_if_lost(self) -> None:
        if self.lost.is_set():
            self._check_held()

    def _guarded(self, operations: list[Json]) -> Json:
        condition = {"key": encode(self._key), "value": encode(self._value)}
        return {"conditions": [condition], "success": operations, "failure": [operation("get", self._key)]}


def acquire(gateways: Gateways, key: bytes, ttl: float, wait: float) -> Lock:
    """Implement `Client.lock`."""
    deadline = time.monotonic() + wait
    unknown: _Attempts = {}
    is_waiting = False
    while True:
        pin = Pin()
        try:
            reply, value, sent = _put_if_absent(gateways, key, ttl, pin, unknown)
        except (Unavailable, OutcomeUnknown):
            # A caller that has found a holder waits through an outage. Before that, the address may be wrong.
            if not is_waiting or time.monotonic() >= deadline:
                raise
            gateways.closed.wait(_RETRY_PAUSE)
            continue

        if reply["succeeded"]:
            token = commit_ts_of(reply)
        else:
            holder = reply["results"][0]
            value = _value_of(holder)
            if "deadline" not in holder or not value:
                raise FlotillaError("the key is not a lock, because it never expires or its value is empty: "
                                    "choose another name, or delete the key", "failed_precondition")
            if (value, pin.promotion) not in unknown:
                if time.monotonic() >= deadline:
                    raise LockHeld("the lock has another holder")
                is_waiting = True
                _await_deletion(gateways, key, reply["position"], deadline - time.monotonic())
                continue

            # Nobody has renewed the key, so its commit timestamp is still that of the acquisition.
            token, sent = commit_ts_of(holder), unknown.pop((value, pin.promotion))

        lock = Lock(gateways, key, value, ttl, token, sent, pin)
        if lock._start():
            return lock
        with suppress(FlotillaError):
            lock.release()
        if time.monotonic() >= deadline and not gateways.sites.has_passed(pin.promotion):
            raise LockLost(f"the lock is lost: the cluster responds too slowly for a TTL of {ttl:g} s")


def _put_if_absent(gateways: Gateways, key: bytes, ttl: float, pin: Pin,
                   unknown: _Attempts) -> tuple[Json, bytes, float]:
    """Try until an attempt has a known outcome. Return that attempt's response, its value, and when it was sent."""
    budget = gateways.budget()
    while True:
        # Each attempt has a new value. Otherwise a delayed request could bring back a lock that has ended.
        value = f"{socket.gethostname()}/{os.getpid()}@{secrets.token_hex(16)}".encode()
        request = {
            "conditions": [{"key": encode(key), "exists": False}],
            "success": [operation("put", key, value, ttl)],
            "failure": [operation("get", key)],
        }
        sent, promotion = time.monotonic(), gateways.sites.highest or 0
        try:
            return gateways.txn(request, pin, hurried=True), value, sent
        except OutcomeUnknown:
            unknown[value, promotion] = sent
            if len(unknown) > _MAX_UNKNOWN:
                del unknown[next(iter(unknown))]
            budget.outcome_unknown = True
            if not budget.pause():
                raise
        except FlotillaError as error:
            if budget.outcome_unknown:
                raise OutcomeUnknown(f"the lock's key may have been written, and then expires: {error}") from error
            raise


def _await_deletion(gateways: Gateways, key: bytes, position: str, timeout: float) -> None:
    with Watch(gateways, {"key": key, "since": position}) as events:
        timer = threading.Timer(min(timeout, _WATCH_SECONDS), events.close)
        timer.daemon = True
        timer.start()
        try:
            for event in events:
                if isinstance(event, (Delete, Reset)):
                    return
        except FlotillaError:
            # Polling finds the deletion too, and meets every error that matters.
            gateways.closed.wait(min(timeout, 1.0))
        finally:
            timer.cancel()


def _value_of(result: Json) -> bytes:
    return decode(result["value"]) if result["found"] else b""
