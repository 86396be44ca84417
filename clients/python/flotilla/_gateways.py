"""Sends requests, moves to another gateway after a failure, and decides what is safe to repeat."""

import json
import logging
import ssl
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse
from typing import TypeVar
from urllib.parse import urlencode

from ._budget import Budget, jitter
from ._errors import FlotillaError, OutcomeUnknown, Unavailable, gateway_error
from ._pool import Pool
from ._wire import Json

T = TypeVar("T")

log = logging.getLogger("flotilla")

_CONNECT_SECONDS = 3.0
_REQUIRED_FIELDS = {"/v1/scan": "pairs", "/v1/txn": "succeeded", "/v1/kv": "deleted"}  # of a gateway's response
MAX_RESPONSE = 64 << 20  # The gateway reads at most 16 MiB for a request, and JSON enlarges them.

# A gateway that has just started does not know yet that the cluster allows tokens, so this failure may pass.
_NO_TOKENS = "the gateway accepts no tokens: it is starting, or needs flotilla access token enable"


class Gateways:
    """Uses one gateway until that gateway fails, and then the next."""

    def __init__(self, pools: list[Pool], token: str | None, keyspace: str | None, timeout: float) -> None:
        self.timeout = timeout
        self.closed = threading.Event()
        self._pools = pools
        self._current = jitter.randrange(len(pools))
        self._headers = {"Authorization": f"Bearer {token}"} if token else {}
        self._scope = {"txn": "true", "keyspace": keyspace} if keyspace else {"txn": "true"}

    def close(self) -> None:
        self.closed.set()
        for pool in self._pools:
            pool.close()

    def check_open(self) -> None:
        if self.closed.is_set():
            raise FlotillaError("the client is closed", "canceled")

    def budget(self, seconds: float | None = None) -> Budget:
        return Budget(self.timeout if seconds is None else seconds, self.closed)

    def scan(self, query: Json) -> Json:
        return self._request("GET", "/v1/scan", query, None, self.budget(), repeatable=True, hurried=True)

    def repeatable_txn(self, body: Json, budget: Budget | None = None) -> Json:
        """Send a transaction that only reads, or whose writes can safely be applied twice."""
        return self._request("POST", "/v1/txn", {}, body, budget or self.budget(), repeatable=True, hurried=True)

    def txn(self, body: Json, hurried: bool = False) -> Json:
        """Send a transaction, and repeat it only if it certainly had no effect.

        A caller that can resolve an unknown outcome sets `hurried`, and so does not wait long for a silent gateway.
        """
        return self._request("POST", "/v1/txn", {}, body, self.budget(), repeatable=False, hurried=hurried)

    def delete_prefix(self, prefix: bytes) -> Json:
        query = {"prefix": prefix}
        return self._request("DELETE", "/v1/kv", query, None, self.budget(), repeatable=False, hurried=False)

    def _request(self, method: str, path: str, query: Json, body: Json | None, budget: Budget, *,
                 repeatable: bool, hurried: bool) -> Json:
        payload = None if body is None else json.dumps(body).encode()

        def exchange(pool: Pool, connection: HTTPConnection) -> Json:
            connection.sock.settimeout(budget.attempt_timeout() if hurried else budget.remaining())
            with self.send(connection, method, path, query, payload, budget) as response:
                reply = _read_json(response, budget)
            if _REQUIRED_FIELDS[path] not in reply:
                raise HTTPException("the response does not come from a gateway")
            pool.give_back(connection)
            return reply

        return self.try_in_turn(exchange, budget, repeatable)

    def send(self, connection: HTTPConnection, method: str, path: str, query: Json, payload: bytes | None,
             budget: Budget) -> HTTPResponse:
        """Send a request, and return its response if that has the status 200."""
        target = f"{path}?{urlencode(self._scope | query)}"
        # A gateway that rejects a request early closes the connection. Its reason can still be read.
        with suppress(ConnectionError, ssl.SSLEOFError):
            connection.request(method, target, payload, self._headers)

        response = connection.getresponse()
        if response.status == 200:
            return response
        with response:
            code = response.getheader("Flotilla-Error-Code")
            if code is None:
                raise HTTPException(f"the status {response.status} has no error code of Flotilla: "
                                    "check the URL's scheme and port, and any proxy")
            raise gateway_error(code, str(_read_json(response, budget).get("error", code)))

    def try_in_turn(self, exchange: Callable[[Pool, HTTPConnection], T], budget: Budget, repeatable: bool) -> T:
        """Call `exchange` with a connection to one gateway after another, until it succeeds."""
        rejections: dict[Pool, FlotillaError] = {}  # the gateways whose TLS does not fit the client's files
        last: Exception
        while True:
            self.check_open()
            pool = self._pools[self._current]
            began = time.monotonic()
            needed = 0.0  # the time that another attempt would need for a definite outcome
            try:
                return self._attempt(pool, exchange, budget)
            except OutcomeUnknown as error:
                self.fail_over(pool, error)
                budget.outcome_unknown = True
                if not repeatable:
                    raise OutcomeUnknown(f"the write may have taken effect; {pool.address}: {error}") from None
                last = error
            except _NotConnected as error:
                self.fail_over(pool, error)
                if error.rejection:
                    rejections[pool] = error.rejection
                last = error
            except Unavailable as error:
                self.fail_over(pool, error)
                if not repeatable:
                    needed = time.monotonic() - began
                last = error

            # Waiting does not repair certificates, but a gateway that is down may come back with a good one.
            if len(rejections) == len(self._pools):
                raise rejections[pool]
            if not budget.pause(needed):
                self.check_open()
                causes = "; ".join([f"{pool.address}: {last}", *map(str, rejections.values())])
                raise Unavailable(f"no gateway has served the request in {budget.seconds:g} s; {causes}")

    def _attempt(self, pool: Pool, exchange: Callable[[Pool, HTTPConnection], T], budget: Budget) -> T:
        connection = None
        try:
            connection = pool.take(min(_CONNECT_SECONDS, budget.attempt_timeout()))
            return exchange(pool, connection)
        except BaseException as error:
            if connection is not None:
                connection.close()
            if not isinstance(error, (OSError, HTTPException)):
                raise
            if isinstance(error, TimeoutError):
                budget.extend_attempts()

            rejection = _tls_rejection(pool, error, in_handshake=connection is None)
            if rejection and rejection.code == "certificate_rejected" and "Authorization" in self._headers:
                raise _NotConnected(_NO_TOKENS, None) from None
            if connection is None or rejection:
                raise _NotConnected(str(error), rejection) from None
            raise OutcomeUnknown(str(error) or type(error).__name__) from None

    def fail_over(self, pool: Pool, error: Exception) -> None:
        """Move to the next gateway. Threads that see the same gateway fail all choose the same successor."""
        log.info("%s has failed: %s", pool.address, error)
        if self._pools[self._current] is pool:
            self._current = (self._pools.index(pool) + 1) % len(self._pools)


class _NotConnected(Exception):
    """The gateway has not received the request."""

    def __init__(self, message: str, rejection: FlotillaError | None) -> None:
        super().__init__(message)
        self.rejection = rejection


def _tls_rejection(pool: Pool, error: BaseException, in_handshake: bool) -> FlotillaError | None:
    """Return the error for a failure of TLS that another attempt would meet again."""
    if not isinstance(error, ssl.SSLError):
        return None

    # With TLS 1.3, the alert about the client's certificate arrives after the request was sent.
    reason = getattr(error, "reason", None) or ""
    if "ALERT" in reason and ("CERTIFICATE" in reason or "UNKNOWN_CA" in reason):
        return FlotillaError(f"{pool.address} rejects the client's certificate, or requires one ({reason}): "
                             "use a current client folder of this cluster", "certificate_rejected")

    if in_handshake and not isinstance(error, (ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError)):
        return FlotillaError(f"the TLS handshake with {pool.address} has failed: {error}; check that the gateway "
                             "uses TLS, and that the CA file belongs to its cluster", "handshake_failed")
    return None


def _read_json(response: HTTPResponse, budget: Budget) -> Json:
    body = bytearray()
    while part := response.read1(1 << 16):
        body += part
        if len(body) > MAX_RESPONSE:
            raise HTTPException("the response is too large")
        if budget.is_spent():
            raise TimeoutError("the response arrives too slowly")
    return parse_json(body)


def parse_json(text: bytes | bytearray) -> Json:
    try:
        reply = json.loads(text)
    except ValueError:
        reply = None
    if not isinstance(reply, dict):
        raise HTTPException("the response is incomplete, or does not come from a gateway")
    return reply
