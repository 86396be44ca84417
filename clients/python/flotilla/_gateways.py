"""Sends requests, moves to another gateway after a failure, and decides what is safe to repeat."""

import json
import ssl
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse
from typing import TypeVar
from urllib.parse import urlencode

from ._budget import Budget
from ._errors import FlotillaError, NotServing, OutcomeUnknown, SiteChanged, Unavailable, gateway_error
from ._pool import CONNECT_SECONDS, Pool
from ._sites import Pin, Sites
from ._wire import Json

T = TypeVar("T")

_REQUIRED_FIELDS = {"/v1/scan": "pairs", "/v1/txn": "succeeded", "/v1/kv": "deleted"}  # of a gateway's response
MAX_RESPONSE = 64 << 20  # The gateway reads at most 16 MiB for a request, and JSON enlarges them.

# A gateway that has just started does not know yet that the cluster allows tokens, so this failure may pass.
_NO_TOKENS = "the gateway accepts no tokens: it is starting, or needs flotilla access token enable"

# A standby may lack a credential or a keyspace, so these errors are final only from the site that serves.
_STANDBY_CODES = ("permission_denied", "failed_precondition")


class Gateways:
    """Sends the requests of a client. A request with a `Pin` raises SiteChanged instead of going to another site."""

    def __init__(self, pools: list[Pool], first: int, token: str | None, keyspace: str | None, timeout: float) -> None:
        self.timeout = timeout
        self.closed = threading.Event()
        self.sites = Sites(pools, first, {"Authorization": f"Bearer {token}"} if token else {})
        self._has_token = bool(token)
        self._scope = {"txn": "true", "keyspace": keyspace} if keyspace else {"txn": "true"}

    def close(self) -> None:
        self.closed.set()
        for pool in self.sites.pools:
            pool.close()

    def check_open(self) -> None:
        if self.closed.is_set():
            raise FlotillaError("the client is closed", "canceled")

    def budget(self, seconds: float | None = None, canceled: threading.Event | None = None) -> Budget:
        """Return a budget with which a call tries all gateways within a second, and so soon finds a promoted site."""
        max_pause = 1 / (len(self.sites.pools) + 1)
        return Budget(self.timeout if seconds is None else seconds, canceled or self.closed, max_pause)

    def scan(self, query: Json, pin: Pin) -> Json:
        return self._request("GET", "/v1/scan", query, None, pin, self.budget(), repeatable=True, hurried=True)

    def repeatable_txn(self, body: Json, pin: Pin, budget: Budget | None = None) -> Json:
        """Send a transaction that only reads, or whose writes can safely be applied twice at the site of the pin."""
        return self._request("POST", "/v1/txn", {}, body, pin, budget or self.budget(), repeatable=True, hurried=True)

    def txn(self, body: Json, pin: Pin, hurried: bool = False) -> Json:
        """Send a transaction, and repeat it only if it certainly had no effect.

        A caller that can resolve an unknown outcome sets `hurried`, and so does not wait long for a silent gateway.
        """
        return self._request("POST", "/v1/txn", {}, body, pin, self.budget(), repeatable=False, hurried=hurried)

    def delete_prefix(self, prefix: bytes) -> Json:
        query = {"prefix": prefix}
        return self._request("DELETE", "/v1/kv", query, None, Pin(), self.budget(), repeatable=False, hurried=False)

    def _request(self, method: str, path: str, query: Json, body: Json | None, pin: Pin, budget: Budget, *,
                 repeatable: bool, hurried: bool) -> Json:
        payload = None if body is None else json.dumps(body).encode()

        def exchange(pool: Pool, connection: HTTPConnection) -> tuple[Json, int]:
            connection.sock.settimeout(budget.attempt_timeout() if hurried else budget.remaining())
            response, promotion = self.send(pool, connection, method, path, query, payload, pin, budget)
            with response:
                reply = _read_json(response, budget)
            if _REQUIRED_FIELDS[path] not in reply:
                raise HTTPException("the response does not come from a gateway")
            pool.give_back(connection)
            return reply, promotion

        reply, pin.promotion = self.try_in_turn(exchange, budget, repeatable)
        return reply

    def send(self, pool: Pool, connection: HTTPConnection, method: str, path: str, query: Json, payload: bytes | None,
             pin: Pin, budget: Budget) -> tuple[HTTPResponse, int]:
        """Send a request. If its response has the status 200, return that with the promotion that has served it."""
        target = f"{path}?{urlencode(self._scope | query)}"
        highest = self.sites.highest
        with self.sites.waiting(connection.sock, highest):
            # A gateway that rejects a request early closes the connection. Its reason can still be read.
            with suppress(ConnectionError, ssl.SSLEOFError):
                connection.request(method, target, payload, self.sites.headers(pin))
            response = connection.getresponse()

        promotion = self.sites.learn(pool, response)
        if response.status == 200:
            return response, (highest or 0) if promotion is None else promotion
        with response:
            code = response.getheader("Flotilla-Error-Code")
            if code is None:
                raise HTTPException(f"the status {response.status} has no error code of Flotilla: "
                                    "check the URL's scheme and port, and any proxy")
            error = gateway_error(code, str(_read_json(response, budget).get("error", code)))

        if code in _STANDBY_CODES and promotion is None and not self.sites.rehearses:
            raise _NotServed(str(error), error)
        raise error

    def try_in_turn(self, exchange: Callable[[Pool, HTTPConnection], T], budget: Budget, repeatable: bool) -> T:
        """Call `exchange` with a connection to one gateway after another, until it succeeds."""
        failures: dict[Pool, Exception] = {}  # the last failure of each gateway
        while True:
            self.check_open()
            pool, highest = self.sites.current, self.sites.highest
            began = time.monotonic()
            needed = 0.0  # the time that another attempt would need for a definite outcome
            try:
                return self._attempt(pool, exchange, budget)
            except SiteChanged:
                raise
            except OutcomeUnknown as error:
                budget.outcome_unknown = True
                if not repeatable:
                    self.sites.fail_over(pool, error)
                    raise OutcomeUnknown(f"the write may have taken effect; {pool.address}: {error}") from None
                failures[pool] = error
            except (_NotServed, NotServing) as error:
                failures[pool] = error
            except Unavailable as error:
                if not repeatable:
                    needed = time.monotonic() - began
                failures[pool] = error

            # A promoted site rejects the first request, which still names the earlier promotion.
            if not isinstance(failures[pool], NotServing) or highest == self.sites.highest:
                self.sites.fail_over(pool, failures[pool])

            self._check_rejections(failures)
            if not budget.pause(needed):
                self.check_open()
                raise _gave_up(failures, budget)

    def _check_rejections(self, failures: dict[Pool, Exception]) -> None:
        """Raise a gateway's rejection, unless another gateway may still serve the request."""
        not_served = [error for error in failures.values() if isinstance(error, _NotServed)]
        rejections = [error.rejection for error in not_served if error.rejection]

        # Waiting does not repair certificates, but a gateway that is down may come back with a good one.
        if len(rejections) == len(self.sites.pools):
            raise rejections[-1]

        # If no gateway shows a sign of promotions, the cluster runs 0.6.0, and its errors are final.
        knows_promotions = self.sites.highest is not None or NotServing in map(type, failures.values())
        if len(failures) == len(self.sites.pools) and not knows_promotions:
            for rejection in rejections:
                if rejection.code in _STANDBY_CODES:
                    raise rejection

    def _attempt(self, pool: Pool, exchange: Callable[[Pool, HTTPConnection], T], budget: Budget) -> T:
        connection = None
        try:
            with self.sites.waiting(None, None):
                connection = pool.take(min(CONNECT_SECONDS, budget.attempt_timeout()))
            return exchange(pool, connection)
        except BaseException as error:
            if connection is not None:
                connection.close()
            if not isinstance(error, (OSError, HTTPException)):
                raise
            if isinstance(error, TimeoutError):
                budget.extend_attempts()

            rejection = _tls_rejection(pool, error, in_handshake=connection is None)
            if rejection and rejection.code == "certificate_rejected" and self._has_token:
                raise _NotServed(_NO_TOKENS, None) from None
            if connection is None or rejection:
                raise _NotServed(str(rejection or error), rejection) from None
            raise OutcomeUnknown(str(error) or type(error).__name__) from None


class _NotServed(Exception):
    """The gateway has not received the request, or has rejected it for a reason that another gateway may lack."""

    def __init__(self, message: str, rejection: FlotillaError | None) -> None:
        super().__init__(message)
        self.rejection = rejection


def _gave_up(failures: dict[Pool, Exception], budget: Budget) -> Unavailable:
    causes = "; ".join(f"{pool.address}: {error}" for pool, error in failures.items())
    classes = {type(error) for error in failures.values()}
    if NotServing in classes and Unavailable not in classes:  # An unavailable gateway may be of the site that serves.
        return NotServing(f"no site has served the request in {budget.seconds:g} s; {causes}")
    return Unavailable(f"no gateway has served the request in {budget.seconds:g} s; {causes}")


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
