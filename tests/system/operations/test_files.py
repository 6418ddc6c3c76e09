"""The system allows few open files: there are fewer clients, and the log and the store have theirs."""
import os
import resource
import socket

from harness.resp import Connection, ConnectionLost, show
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until

LIMIT = 256


class Few(Server):
    """A server that may open LIMIT files."""

    def command_line(self):
        return ["sh", "-c", f'ulimit -n {LIMIT} && exec "$@"', "sh"] + super().command_line()


def refusal(port):
    with Connection(port) as c:
        try:
            return show(c.command("PING"))
        except ConnectionLost:                       # the refusal was lost: the socket was closed with our PING unread
            return "-ERR max number of clients reached"


@test("with 256 open files there are fewer clients, the others are told so, and data goes on being written")
def _():
    with Few(maxmemory="32mb") as server, server.connect() as c:
        most = int(c.must("CONFIG", "GET", "maxclients")[1])
        if most == 10000:
            skip("this user may raise the hard limit")
        true(100 < most < LIMIT, f"maxclients is {most}")
        true("maxclients has been reduced" in open(server.log_path).read(), server.log_tail())
        if not subject_is_redis():
            true(c.command("CONFIG", "SET", "maxclients", "10000")[1].endswith(f"try with {most}".encode()), "10000 clients are promised")
        held = [Connection(server.port) for _ in range(most - 1)]
        for one in held:
            equal(show(one.command("PING")), "+PONG")
        for _ in range(30):
            equal(refusal(server.port), "-ERR max number of clients reached")
        for base in range(0, 60000, 2000):           # many segments and sorted files
            c.pipeline([("SET", f"key:{i}", os.urandom(1000)) for i in range(base, base + 2000)])
        equal(c.must("DBSIZE"), 60000)
        equal(len(c.must("GET", "key:5")), 1000)
        for one in held:
            one.close()
        wait_until(lambda: refusal(server.port) == "+PONG", 10, "there is room for another client again")


@test("when no file can be opened for a connection, it waits without a busy loop and is served later")
def _():
    if subject_is_redis():
        skip("about Cairn's listener")
    with Server() as server, server.connect() as c:
        c.must("SET", "k", "v")
        before = resource.prlimit(server.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(server.pid, resource.RLIMIT_NOFILE, (3, before[1]))
        with socket.create_connection(("127.0.0.1", server.port), timeout=60) as waiting:
            wait_until(lambda: "accept failed" in open(server.log_path).read(), 10, "the server says why it accepts nothing")
            used, size = server.cpu_seconds(), os.path.getsize(server.log_path)
            waiting.settimeout(2)
            try:
                waiting.sendall(b"PING\r\n")
                raise AssertionError(f"it was served: {waiting.recv(100)}")
            except TimeoutError:
                pass
            true(server.cpu_seconds() - used < 1, "accepting in vain takes a core")
            true(os.path.getsize(server.log_path) - size < 2000, "and fills the log")
            resource.prlimit(server.pid, resource.RLIMIT_NOFILE, before)
            waiting.settimeout(60)
            equal(waiting.recv(100), b"+PONG\r\n")
