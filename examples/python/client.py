"""Writes and watches keys through several gateways, with TLS and a token.

    export FLOTILLA_GATEWAYS=10.0.0.1:8379,10.0.0.2:8379 FLOTILLA_CA=ca.pem FLOTILLA_TOKEN=...
    python3 client.py put KEY VALUE
    python3 client.py watch PREFIX
"""

import itertools
import json
import os
import ssl
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPException, HTTPResponse, HTTPSConnection
from typing import Any
from urllib.parse import urlencode

CONNECT_SECONDS = 3
SILENCE_SECONDS = 60  # a quiet watch gets a comment every 25 seconds
PUT_ATTEMPTS = 10


class GatewayError(Exception):
    """An error that a gateway has reported."""

    def __init__(self, body: dict[str, Any]) -> None:
        super().__init__(f"{body['code']}: {body['error']}")
        # After these codes the request had no effect, and another gateway may succeed.
        self.temporary: bool = body["code"] in ("unavailable", "timeout", "canceled")


class Client:
    """Uses one gateway until that fails, and then the next. The token selects the keyspace."""

    def __init__(self, gateways: list[str], ca_file: str, token: str) -> None:
        self._gateways = itertools.cycle(gateways)
        self._gateway = next(self._gateways)
        self._tls = ssl.create_default_context(cafile=ca_file)
        self._headers = {"Authorization": f"Bearer {token}"}

    def put(self, key: str, value: str) -> None:
        """Writes a key. It does not repeat a write that may have taken effect."""
        for _ in range(PUT_ATTEMPTS):
            try:
                connection = self._connect()
            except OSError as error:
                self._fail_over(error)
                continue

            with closing(connection):
                try:
                    self._request(connection, "PUT", "/v1/kv?" + urlencode({"key": key}), value.encode())
                    return
                except GatewayError as error:
                    self._fail_over(error)
        raise ConnectionError("no gateway is available")

    def watch(self, prefix: str) -> Iterator[dict[str, Any]]:
        """Yields the events of a prefix. After a failover, those since the last mark come again."""
        query = {"prefix": prefix}
        while True:
            try:
                with closing(self._connect()) as connection:
                    for line in self._request(connection, "GET", "/v1/watch?" + urlencode(query)):
                        if not line.startswith(b"data: ") or not line.endswith(b"\n"):
                            continue
                        event = json.loads(line.removeprefix(b"data: "))
                        if event["event"] == "error":
                            raise GatewayError(event)
                        if event["event"] == "resolved":
                            query["since"] = event["position"]
                        yield event
                raise ConnectionError("the watch has ended")
            except (OSError, HTTPException, GatewayError) as error:
                self._fail_over(error)

    def _connect(self) -> HTTPSConnection:
        connection = HTTPSConnection(self._gateway, timeout=CONNECT_SECONDS, context=self._tls)
        connection.connect()
        connection.sock.settimeout(SILENCE_SECONDS)
        return connection

    def _request(self, connection: HTTPSConnection, method: str, path: str, body: bytes | None = None) -> HTTPResponse:
        connection.request(method, path, body, self._headers)
        response = connection.getresponse()
        if response.getheader("Flotilla-Error-Code"):
            raise GatewayError(json.load(response))
        if response.status >= 300:
            raise HTTPException(f"a proxy has responded with the status {response.status}")
        return response

    def _fail_over(self, error: Exception) -> None:
        if isinstance(error, GatewayError) and not error.temporary:
            raise error
        print(f"{self._gateway} has failed: {error}", file=sys.stderr)
        self._gateway = next(self._gateways)
        time.sleep(0.5)


def main() -> None:
    client = Client(os.environ["FLOTILLA_GATEWAYS"].split(","), os.environ["FLOTILLA_CA"], os.environ["FLOTILLA_TOKEN"])
    match sys.argv[1:]:
        case ["put", key, value]:
            client.put(key, value)
        case ["watch", prefix]:
            marked = False
            for event in client.watch(prefix):
                if event["event"] != "resolved":
                    print(event["event"], event.get("key", ""), event.get("value", ""), flush=True)
                elif not marked:
                    marked = True
                    print("watching", flush=True)  # from here on, no change can be missed
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
