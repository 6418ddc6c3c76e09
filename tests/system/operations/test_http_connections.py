"""Health checks are answered however many other clients hold connections to the HTTP port."""
import base64
import contextlib
import socket

from harness import http
from harness.certificates import certificate
from harness.http import cairn_only
from harness.runner import equal, test
from harness.server import Server, wait_until

PROBES = ("/health", "/health/live", "/health/ready")
PAGES_MAX = 32
CROWD = 100


def connect(stack: contextlib.ExitStack, server: Server, request: bytes) -> socket.socket:
    s = stack.enter_context(socket.create_connection(("127.0.0.1", server.options["metrics_port"]), timeout=60))
    s.sendall(request)
    return s


@test("health checks are answered beside connections that are idle, silent, or stalled in a request")
def _() -> None:
    cairn_only()
    with Server(**http.with_port()) as server, contextlib.ExitStack() as stack:
        for request in (b"GET /console HTTP/1.1\r\nHost: localhost\r\n\r\n", b"", b"GET /hea",
                        b"POST /console/commands HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n*"):
            for _ in range(CROWD):
                connect(stack, server, request)
            equal([http.get(server, path)[0] for path in (*PROBES, "/metrics")], [200] * 4, repr(request))
        equal(server.stop(), 0)


@test("health checks are answered beside connections that never finish their TLS handshake")
def _() -> None:
    cairn_only()
    with Server(**http.with_port(metrics_tls="yes", **certificate())) as server, contextlib.ExitStack() as stack:
        for _ in range(CROWD):
            connect(stack, server, b"\x16\x03")
        equal([http.get(server, path, tls={})[0] for path in PROBES], [200] * 3)


@test("running requests keep their connections, and leave room for health checks")
def _() -> None:
    cairn_only()
    body = b"*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"
    request = (b"POST /console/commands HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-resp\r\nAuthorization: Basic %s\r\n"
               b"Content-Length: %d\r\n\r\n%s" % (base64.b64encode(b"default:"), len(body), body))
    with Server(**http.with_port()) as server, server.connect() as c, contextlib.ExitStack() as stack:
        c.must("CLIENT", "PAUSE", 60000, "WRITE")
        running = [connect(stack, server, request) for _ in range(PAGES_MAX)]
        wait_until(lambda: len(c.must("CLIENT", "LIST").splitlines()) > PAGES_MAX, 60, "all requests run")
        for _ in range(PAGES_MAX):
            connect(stack, server, b"")
        equal([http.get(server, path)[0] for path in (*PROBES, "/metrics")], [200, 200, 200, 503])
        c.must("CLIENT", "UNPAUSE")
        equal({s.recv(12) for s in running}, {b"HTTP/1.1 200"})
