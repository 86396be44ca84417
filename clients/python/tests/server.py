"""A scripted HTTP server, which stands in for a gateway or for a proxy in front of a gateway."""

import json
import socket
import ssl
import threading
from collections.abc import Callable
from contextlib import closing, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlsplit


class Exchange(BaseHTTPRequestHandler):
    """One request. The methods without parameters can be steps of a script."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Server"

    def do_GET(self) -> None:
        if self.path == "/serving":
            self.server.probe(self)
            return
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.queries.append(dict(parse_qsl(urlsplit(self.path).query)))
        step = self.server.script.pop(0) if self.server.script else self.server.then
        step(self)

    do_POST = do_GET

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def end_headers(self) -> None:
        if self.server.promotion is not None:
            self.send_header("Flotilla-Promotion", str(self.server.promotion))
        super().end_headers()

    def respond(self, status: int, body: bytes, code: str | None = None, missing: int = 0) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body) + missing))
        if code:
            self.send_header("Flotilla-Error-Code", code)
        self.end_headers()
        self.wfile.write(body)

    def succeed(self) -> None:
        """Respond like a gateway that reports no commit timestamps for reads."""
        self.respond(200, b'{"succeeded":true,"results":[{"found":true,"value":"1"}],"commit_ts":"7","position":"1:7"}')

    def hang_up(self) -> None:
        self.close_connection = True

    def freeze(self) -> None:
        self.server.stopped.wait()
        self.hang_up()

    def cut_response(self) -> None:
        self.respond(200, b'{"succeeded":tr', missing=20)
        self.hang_up()

    def forward(self) -> None:
        self.respond(*self._ask_upstream())

    def lose_response(self) -> None:
        self._ask_upstream()
        self.hang_up()

    def _ask_upstream(self) -> tuple[int, bytes, str | None]:
        with closing(HTTPConnection(urlsplit(self.server.upstream).netloc, timeout=30)) as connection:
            connection.request(self.command, self.path, self.body or None)
            response = connection.getresponse()
            return response.status, response.read(), response.getheader("Flotilla-Error-Code")


Step = Callable[[Exchange], None]


def fail(code: str, status: int = 503) -> Step:
    return lambda exchange: exchange.respond(status, json.dumps({"code": code, "error": "as scripted"}).encode(), code)


def stream(*events: dict[str, Any], tail: bytes = b"", then: Step = Exchange.hang_up) -> Step:
    def send(exchange: Exchange) -> None:
        exchange.send_response(200)
        exchange.end_headers()
        lines = "".join(f"event: {event['event']}\ndata: {json.dumps(event)}\n\n" for event in events)
        exchange.wfile.write(b": keep-alive\n\n" + lines.encode() + tail)
        then(exchange)

    return send


class Server(ThreadingHTTPServer):
    """Handles each request with the next step of a script, and the remaining requests with `then`."""

    def __init__(self, *script: Step, then: Step = Exchange.succeed, upstream: str = "",
                 tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Exchange)
        self.script = list(script)
        self.then = then
        self.upstream = upstream
        self.tls = tls
        self.promotion: int | None = None
        self.queries: list[dict[str, str]] = []
        self.connections: list[socket.socket] = []
        self.stopped = threading.Event()
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def probe(self, exchange: Exchange) -> None:
        """Respond to /serving, which is not part of the script."""
        exchange.respond(404, b"")

    def finish_request(self, request: Any, client_address: Any) -> None:
        with suppress(OSError):  # Tests make clients disconnect, and handshakes fail.
            with self.tls.wrap_socket(request, server_side=True) if self.tls else request as connection:
                self.connections.append(connection)
                super().finish_request(connection, client_address)

    def disconnect(self) -> None:
        for connection in self.connections:
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.stopped.set()
        self.shutdown()
        self.disconnect()
        self.server_close()
