"""A client that disconnects from a mock server is silent, and any other exception in a thread fails the test that started it."""
import contextlib
import io
import socket
import ssl
import struct
import subprocess
import threading
import unittest.mock
from collections.abc import Callable

from harness import runner, thread_errors
from harness.certificates import certificate
from harness.mock_server import Client, HttpHandler, MockServer
from harness.remote_shell import RemoteShell
from harness.resp import ConnectionLost
from harness.runner import equal, test, true
from harness.server import temporary_folder

REQUEST = b"PUT / HTTP/1.1\r\nContent-Length: 4\r\n\r\nbody"


def outcome(body: Callable[[], object]) -> tuple[str, str]:
    """Runs a function as a test. Returns why it failed, or "", and all that it printed."""
    with contextlib.redirect_stdout(io.StringIO()) as printed, contextlib.redirect_stderr(printed):
        try:
            with thread_errors.fail_test():
                body()
        except AssertionError as failure:
            return str(failure), printed.getvalue()
    return "", printed.getvalue()


def connect(server: MockServer) -> socket.socket:
    return socket.create_connection(("127.0.0.1", server.port), timeout=60)


def reset(connection: socket.socket) -> None:
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


@test("a mock server prints nothing and serves no partial request, wherever a client closes or resets its connection")
def _() -> None:
    bodies = []

    class Endless(HttpHandler):
        def do_PUT(self) -> None:
            bodies.append(self.rfile.read(int(self.headers["Content-Length"])))
            while True:
                self.wfile.write(bytes(4096))

    def disconnect_everywhere() -> None:
        with MockServer(Endless) as server:
            for size in range(len(REQUEST) + 1):
                for disconnect in (socket.socket.close, reset):
                    connection = connect(server)
                    connection.sendall(REQUEST[:size])
                    if size == len(REQUEST):
                        equal(connection.recv(1), b"\0")
                    disconnect(connection)

    equal(outcome(disconnect_everywhere), ("", ""))
    equal(bodies, [b"body"] * 2)


@test("a mock server prints nothing if a client refuses its certificate, or is still connected at the end")
def _() -> None:
    files, context = certificate(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files["tls_cert_file"], files["tls_key_file"])
    refusals = []

    def refuse() -> None:
        with MockServer(HttpHandler, tls=context) as server:
            idle = connect(server)
            try:
                ssl.create_default_context().wrap_socket(connect(server), server_hostname="localhost")
            except ssl.SSLCertVerificationError as refusal:
                refusals.append(refusal)
        equal(idle.recv(1), b"", "the connection is closed")

    equal(outcome(refuse), ("", ""))
    equal(len(refusals), 1)


@test("an exception in a mock server fails the test, even if it is the loss of another connection or comes after the client has left")
def _() -> None:
    def ask(error: Exception) -> None:
        def serve(client: Client) -> None:
            client.sendall(b"!")
            try:
                client.recv(1)
            finally:
                raise error
        with MockServer(serve) as server, connect(server) as connection:
            equal(connection.recv(1), b"!")

    for error in (KeyError("a bug"), ConnectionResetError("the server behind a proxy"), ConnectionLost("a node")):
        failure, printed = outcome(lambda: ask(error))
        true(repr(error) in failure and "in serve" in printed, f"{error!r} gave: {failure}\n{printed}")


@test("an exception behind the stand-in for ssh fails the command and the test")
def _() -> None:
    def call() -> None:
        with contextlib.closing(RemoteShell(temporary_folder(), lambda host, command: equal(command, "right"))) as shell:
            equal([subprocess.run([shell.program, "host", command], timeout=60).returncode for command in ("wrong", "right")], [1, 0])

    true("got 'wrong'" in (failure := outcome(call)[0]), failure)


@test("the runner fails a test whose thread raises, and shows the traceback")
def _() -> None:
    def divide() -> None:
        thread = threading.Thread(target=lambda: 1 // 0)
        thread.start()
        thread.join()

    with contextlib.redirect_stdout(io.StringIO()) as printed:
        result, detail, _cost = runner._run_one(unittest.mock.Mock(run=divide, seconds=60))
    true(result == "failed" and "ZeroDivisionError" in detail and "1 // 0" in printed.getvalue(), f"{result}: {detail}")


@test("a thread that outlives its test fails no later test, and is silent only about a lost connection")
def _() -> None:
    def raise_later(error: Exception) -> None:
        late.wait()
        raise error

    def release() -> None:
        late.set()
        thread.join()

    for error, is_printed in ((ConnectionLost("the node has ended"), False), (KeyError("a bug"), True)):
        late, thread = threading.Event(), threading.Thread(target=raise_later, args=(error,))
        with unittest.mock.patch.object(thread_errors, "_running", []):      # This hides the present test, which would own the thread.
            equal(outcome(thread.start), ("", ""))
            failure, printed = outcome(release)
        equal((failure, "in raise_later" in printed), ("", is_printed))
