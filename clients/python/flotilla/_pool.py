"""The connections to one gateway."""

import os
import socket
import ssl
import threading
import time
from contextlib import suppress
from http.client import HTTPConnection, HTTPSConnection

CONNECT_SECONDS = 2.0
_MAX_IDLE = 32
_IDLE_SECONDS = 4.0  # Many proxies close an idle connection after five seconds.


class Pool:
    """Opens connections to a gateway, and keeps a limited number of idle connections for reuse."""

    def __init__(self, host: str, port: int, tls: ssl.SSLContext | None) -> None:
        self.address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        self.host = host
        self.tls = tls
        self._port = port
        self._mutex = threading.Lock()
        self._idle: list[tuple[HTTPConnection, float, int]] = []  # with the time of last use, and the process id
        self._closed = False

    def take(self, timeout: float) -> HTTPConnection:
        """Return an open connection. If this fails, nothing was sent."""
        with self._mutex:
            while self._idle:
                connection, last_used, process = self._idle.pop()
                # After a fork, the parent still uses the connections that the child has inherited.
                is_ours = process == os.getpid()
                if is_ours and time.monotonic() - last_used < _IDLE_SECONDS and _is_open(connection):
                    return connection
                connection.close()

        if self.tls is None:
            connection = HTTPConnection(self.host, self._port, timeout=timeout)
        else:
            connection = HTTPSConnection(self.host, self._port, timeout=timeout, context=self.tls)
        try:
            connection.connect()
        except BaseException:
            connection.close()
            raise
        return connection

    def give_back(self, connection: HTTPConnection) -> None:
        """Keep a connection whose response has been read completely."""
        with self._mutex:
            if self._closed or connection.sock is None or len(self._idle) == _MAX_IDLE:
                connection.close()
            else:
                self._idle.append((connection, time.monotonic(), os.getpid()))

    def close(self) -> None:
        with self._mutex:
            self._closed = True
            while self._idle:
                self._idle.pop()[0].close()


def interrupt(sock: socket.socket) -> None:
    """Wake a blocked reader. SSLSocket.shutdown would also discard the TLS state that the reader uses."""
    with suppress(OSError):
        socket.socket.shutdown(sock, socket.SHUT_RDWR)


def _is_open(connection: HTTPConnection) -> bool:
    """Report whether an idle connection has nothing to read. A connection that the server has closed is readable."""
    try:
        connection.sock.setblocking(False)
        connection.sock.recv(1)
    except OSError as error:
        return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
    return False
