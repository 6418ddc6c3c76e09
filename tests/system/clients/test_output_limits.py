"""client-output-buffer-limit for each class of clients, beside a real redis-server: who does not read is closed, at once or after the
seconds of the soft limit; who reads stays; the setting counts for those that are connected."""
import os
import signal
import socket
import time

from harness.replicas import follow, same_data
from harness.resp import encode
from harness.runner import equal, test
from harness.server import REDIS, Server, wait_until

MORE = 100 * 1000                                      # bytes in a reply, or in a message
MANY = 300                                             # of them are more than the kernel takes for a client that does not read


class Client:
    """A client that asks for a lot and reads when it is told to."""

    def __init__(self, server, kind, name):
        self.kind, self.name = kind, name
        self.socket = socket.socket()
        self.socket.connect(("127.0.0.1", server.port))
        self.socket.sendall(encode(("CLIENT", "SETNAME", name)) + (encode(("SUBSCRIBE", "news")) if kind == "pubsub" else b""))

    def fill(self, c):
        if self.kind == "pubsub":
            for _ in range(MANY):
                c.must("PUBLISH", "news", "x" * MORE)
        else:
            self.socket.sendall(encode(("GET", "large")) * MANY)

    def read(self):
        self.socket.settimeout(30)
        left = MANY * MORE
        while left > 0:
            left -= len(self.socket.recv(1 << 20)) or left

    def is_there(self, c):
        return f" name={self.name} ".encode() in c.must("CLIENT", "LIST")


def waits_for(c, client):
    """What waits in the server for the client."""
    row = next(line for line in c.must("CLIENT", "LIST").decode().splitlines() if f" name={client.name} " in line)
    return int(dict(word.split("=", 1) for word in row.split(" "))["omem"])


def story(binary, kind):
    """What happens to clients of the class, in order."""
    def limit(*words):
        equal(c.must("CONFIG", "SET", "client-output-buffer-limit", " ".join((kind, *words))), b"OK")

    told = []
    with Server(binary=binary) as server, server.connect() as c:
        c.must("SET", "large", "x" * MORE)
        limit("0", "0", "0")
        early = Client(server, kind, "early")
        wait_until(lambda: early.is_there(c), 10, "it is connected")
        early.fill(c)
        wait_until(lambda: waits_for(c, early) > 4 << 20, 30, "much waits for it")
        told.append(("without a limit it stays", early.is_there(c)))
        limit("2mb", "0", "0")
        wait_until(lambda: not early.is_there(c), 30, "a limit that is set later closes it")
        told.append(("a new limit closes it", True))

        limit("0", "1mb", "3")
        slow, reader = Client(server, kind, "slow"), Client(server, kind, "reader")
        wait_until(lambda: slow.is_there(c) and reader.is_there(c), 10, "both are connected")
        began = time.monotonic()
        slow.fill(c)
        if kind != "pubsub":                           # else it was for both
            reader.fill(c)
        reader.read()
        wait_until(lambda: not slow.is_there(c), 30, "the soft limit closes it")
        told.append(("after its seconds", time.monotonic() - began >= 3))
        reader.fill(c)                                 # its seconds begin anew
        reader.read()
        told.append(("who reads stays", reader.is_there(c)))
        for each in (early, slow, reader):
            each.socket.close()
        if not server.is_redis:                        # 7.0 does not count them
            equal(server.info("stats")["client_output_buffer_limit_disconnections"], "2")
            equal(open(server.log_path).read().count("reason=output-buffer-limit"), 2)
    return told


def compare(kind):
    equal(story(None, kind), story(REDIS, kind))


@test("client-output-buffer-limit normal: hard, soft, set while clients are connected")
def _():
    compare("normal")


@test("client-output-buffer-limit pubsub: hard, soft, set while clients are connected")
def _():
    compare("pubsub")


@test("client-output-buffer-limit replica closes a replica that does not read; it comes back and has all")
def _():
    for binary in (None, REDIS):
        with Server(binary=binary) as primary, Server(binary=binary) as replica, primary.connect() as c:
            follow(replica, primary)
            wait_until(lambda: "state=online" in primary.info("replication").get("slave0", ""), 30, "an online replica")
            c.must("CONFIG", "SET", "client-output-buffer-limit", "replica 512kb 0 0")
            replica.pause()
            try:
                for i in range(MANY):
                    c.must("SET", f"k:{i}", "x" * MORE)
                wait_until(lambda: primary.info("replication")["connected_slaves"] == "0", 30, "it is closed")
            finally:
                os.kill(replica.pid, signal.SIGCONT)
            c.must("CONFIG", "SET", "client-output-buffer-limit", "replica 0 0 0")
            same_data(primary, replica)
