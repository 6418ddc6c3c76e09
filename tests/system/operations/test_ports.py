"""CONFIG SET of port and bind."""
import socket

from harness.resp import Connection, expect
from harness.runner import equal, test
from harness.server import Server, free_port

FAILED = "-ERR CONFIG SET failed (possibly related to argument '%s') - %s"


def answers(port, host="127.0.0.1"):
    try:
        with Connection(port, host) as c:
            return c.must("PING") == b"PONG"
    except ConnectionRefusedError:
        return False


@test("a node moves to another port and address, and its clients stay")
def _():
    with Server() as server, server.connect() as c:
        old, server.port = server.port, free_port()
        c.must("CONFIG", "SET", "port", server.port)
        equal((answers(old), server.info("server")["tcp_port"]), (False, str(server.port)))
        c.must("CONFIG", "SET", "bind", "127.0.0.2")
        equal((answers(server.port), answers(server.port, "127.0.0.2"), c.must("PING")), (False, True, b"PONG"))
        equal(server.stop(), 0)


@test("a port that is taken is refused, and everything stays as it was")
def _():
    with Server() as server, server.connect() as c, socket.create_server(("127.0.0.2", server.port)), \
            socket.create_server(("127.0.0.1", 0)) as taken:
        expect(c, [(f"CONFIG SET port {taken.getsockname()[1]} timeout 77",
                    FAILED % ("port", "Unable to listen on this port. Check server logs.")),
                   ("CONFIG SET bind 127.0.0.2", FAILED % ("bind", "Failed to bind to specified addresses.")),
                   ("CONFIG GET timeout", '["timeout", "0"]')])
        equal(answers(server.port), True)


@test("a node of a cluster keeps its port")
def _():
    with Server(cluster=True) as server, server.connect() as c:
        expect(c, [(f"CONFIG SET port {free_port()}", FAILED % ("port", "a cluster node must be restarted to change this directive")),
                   (f"CONFIG SET port {server.port}", "+OK")])
        equal(answers(server.port), True)
