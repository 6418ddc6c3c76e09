"""mock_server.py - the part that mock servers share: listening on loopback, a thread for each client, and clients that disconnect.

    with MockServer(lambda client: client.sendall(b"+OK\\r\\n")) as server:
        ...                                     server.port

Tests kill their clients, so a client may disconnect at any moment. That silently ends its thread. Any other exception fails the test
(thread_errors.py), including the loss of a connection that the mock has opened itself.
"""
import contextlib
import http.server
import io
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from typing import Any, Self

from harness.runner import true
from harness.server import PATIENCE


class Disconnected(Exception):
    """The client has closed or reset its connection, has refused the certificate, or has exceeded the timeout of its socket."""


@contextlib.contextmanager
def _client_io() -> Iterator[None]:
    try:
        yield
    except OSError as e:
        raise Disconnected() from e


class Client(io.RawIOBase):
    """The connection to one client. A read at its end raises Disconnected, so that no mock takes a part of a request for the whole."""

    def __init__(self, connection: socket.socket) -> None:
        self.socket = connection

    def recv(self, size: int) -> bytes:
        with _client_io():
            if data := self.socket.recv(size):
                return data
        raise Disconnected()

    def sendall(self, data: bytes) -> None:
        with _client_io():
            self.socket.sendall(data)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        with _client_io():
            if size := self.socket.recv_into(buffer):
                return size
        raise Disconnected()

    def write(self, data: Any) -> int:
        self.sendall(data)
        return len(data)


class HttpHandler(http.server.BaseHTTPRequestHandler):
    """Serves the HTTP requests of one client. Pass a subclass to MockServer."""

    def __init__(self, client: Client) -> None:
        self.rfile, self.wfile = io.BufferedReader(client), client      # type: ignore[assignment]
        self.handle()

    def log_message(self, *_: object) -> None:
        pass


class MockServer:
    """Calls serve(client) for each client, and closes the connection when that returns. The kernel chooses the port if it is 0."""

    def __init__(self, serve: Callable[[Client], object], port: int = 0, tls: ssl.SSLContext | None = None) -> None:
        self._serve, self._tls = serve, tls
        self._listener = socket.create_server(("127.0.0.1", port))
        self.port: int = self._listener.getsockname()[1]
        self._clients: dict[threading.Thread, socket.socket] = {}
        self._closing = False
        self._acceptor = threading.Thread(target=self._accept, daemon=True)
        self._acceptor.start()

    def _accept(self) -> None:
        while True:
            try:
                connection = self._listener.accept()[0]
            except OSError:
                if self._closing:
                    return
                raise
            with contextlib.suppress(OSError):      # The client may have reset the connection already.
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if self._tls:
                    connection = self._tls.wrap_socket(connection, server_side=True, do_handshake_on_connect=False)
            thread = threading.Thread(target=self._run, args=(connection,), daemon=True)
            self._clients = {t: c for t, c in self._clients.items() if t.is_alive()} | {thread: connection}
            thread.start()

    def _run(self, connection: socket.socket) -> None:
        with connection, contextlib.suppress(Disconnected):
            self._serve(Client(connection))

    def close(self) -> None:
        """Disconnects all clients and waits for their threads, so that the running test gets their exceptions."""
        self._closing = True
        with self._listener:
            self._listener.shutdown(socket.SHUT_RDWR)
            self._acceptor.join()
        for connection in self._clients.values():
            with contextlib.suppress(OSError):
                socket.socket.shutdown(connection, socket.SHUT_RDWR)     # The method of a TLS socket would drop state that is in use.
        for thread in self._clients:
            thread.join(PATIENCE)
            true(not thread.is_alive(), "a mock server is still busy with a client that has been disconnected")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
