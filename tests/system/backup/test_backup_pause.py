"""The pause in which a backup cuts all masters is its own: it neither ends another pause nor is ended with one."""
import select
import socket

from harness.cluster import Cluster
from harness.runner import equal, test, true
from harness.server import Server, wait_until
from harness.snapshots import Repository, need_tool


class Writer:
    """A client whose one write waits."""

    def __init__(self, node: Server, key: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", node.port), timeout=60)
        self.socket.sendall(f"SET {key} 1\r\n".encode())
        wait_until(lambda: node.info("clients")["blocked_clients"] == "1", 60, "the write waits")

    def still_waits(self) -> bool:
        return not select.select([self.socket], [], [], 0.2)[0]

    def goes_on(self) -> None:
        with self.socket:
            equal(self.socket.recv(100), b"+OK\r\n")


@test("a backup of a cluster leaves an operator's CLIENT PAUSE in force, also on a node without SNAPSHOT PAUSE")
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3) as cluster:
        node = cluster.nodes[1]
        key = f"{{{cluster.tags_of(node)[0]}}}"
        with node.connect() as operator:
            for rule in ("+snapshot", "-snapshot|pause"):
                operator.must("ACL", "SETUSER", "default", rule)
                operator.must("CLIENT", "PAUSE", 600000, "WRITE")
                writer = Writer(node, key)
                true("writes were paused" in repository.backup(cluster.nodes[0]), "the backup has paused them too")
                true(writer.still_waits(), f"the operator's pause holds ({rule})")
                operator.must("CLIENT", "UNPAUSE")
                writer.goes_on()


@test("SNAPSHOT PAUSE is ended only by its own connection or by its time")
def _() -> None:
    need_tool()
    with Server() as node, node.connect() as first, node.connect() as second:
        for c in (first, second):
            c.must("SNAPSHOT", "PAUSE", 10000)
        writer = Writer(node, "key")
        for words in (("SNAPSHOT", "PAUSE", 0), ("CLIENT", "UNPAUSE")):
            second.must("SNAPSHOT", "PAUSE", 10000)
            first.must(*words)
            true(writer.still_waits(), f"after {words}")
        second.must("SNAPSHOT", "PAUSE", 0)
        writer.goes_on()
        first.must("SNAPSHOT", "PAUSE", 50)
        equal(second.must("INCR", "key"), 2)
        for wrong in (-1, 10001, "x"):
            equal(first.command("SNAPSHOT", "PAUSE", wrong)[0], "-")
