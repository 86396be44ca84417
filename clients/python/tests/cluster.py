"""The base of the tests that use the cluster in FLOTILLA_TEST_GATEWAY or a server of their own."""

import os
import time
import unittest
import uuid
from collections import Counter
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any
from unittest import mock

import flotilla
from flotilla._budget import Budget, jitter
from server import Exchange, Server, Step

DEADLINE = 15.0


def first_gateway_first() -> AbstractContextManager[object]:
    return mock.patch.object(jitter, "randrange", return_value=0)


def few_attempts() -> AbstractContextManager[object]:
    """Make calls give up after five attempts.

    A short timeout would do that too, but a busy machine could then leave the last attempt without an outcome.
    """
    pauses: Counter[Budget] = Counter()

    def pause(budget: Budget, needed: float = 0) -> bool:
        pauses[budget] += 1
        return pauses[budget] < 5

    return mock.patch.object(Budget, "pause", pause)


class ClientTest(unittest.TestCase):
    def serve(self, *script: Step, **options: Any) -> Server:
        server = Server(*script, **options)
        self.addCleanup(server.close)
        return server

    def connect(self, *urls: str, **options: Any) -> flotilla.Client:
        """Return a client that begins with the first URL."""
        options.setdefault("timeout", DEADLINE)
        with first_gateway_first():
            return self.enterContext(flotilla.connect(*urls, **options))

    def wait_until(self, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + DEADLINE
        while not condition():
            self.assertLess(time.monotonic(), deadline, "the condition has not become true")
            time.sleep(0.01)


class ClusterTest(ClientTest):
    """Gives each test a client, and a prefix that no other test uses."""

    def setUp(self) -> None:
        self.url = os.environ.get("FLOTILLA_TEST_GATEWAY", "")
        if not self.url:
            self.fail("set FLOTILLA_TEST_GATEWAY to the URL of a gateway, such as that of flotilla demo")
        self.db = self.connect(self.url)
        self.prefix = f"{uuid.uuid4().hex}/".encode()

    def key(self, name: str) -> bytes:
        return self.prefix + name.encode()

    def fill(self, *names: str) -> None:
        def put_all(tx: flotilla.Transaction) -> None:
            for name in names:
                tx.put(self.key(name), name)

        self.db.update(put_all)

    def proxy(self, *script: Step) -> Server:
        """Return a server that follows the script, and forwards all later requests to the gateway."""
        return self.serve(*script, then=Exchange.forward, upstream=self.url)
