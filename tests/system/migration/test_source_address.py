"""bind-source-addr on the connections that a node opens to another node's client port. The target's slow log records their addresses."""
import contextlib
import http.client
from typing import Iterator

from harness.cluster import Cluster
from harness.http import with_port
from harness.moving import move
from harness.runner import equal, skip, test
from harness.server import Server, must, subject_is_redis

SOURCE = "127.0.0.7"


def needs_cairn() -> None:
    if subject_is_redis():
        skip("Redis applies bind-source-addr only to replication and the cluster bus")


@contextlib.contextmanager
def expect_source(source: Server, target: Server, word: bytes) -> Iterator[None]:
    """Checks that the target gets commands with this word during the block, and that they all come from SOURCE."""
    must(source, "CONFIG", "SET", "bind-source-addr", SOURCE)
    must(target, "CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 100000)
    yield
    equal({entry[4].decode().rpartition(":")[0] for entry in must(target, "SLOWLOG", "GET", -1) if word in entry[3]}, {SOURCE})


@test("MIGRATE connects from bind-source-addr")
def _() -> None:
    needs_cairn()
    with Server() as source, Server() as target, expect_source(source, target, b"RESTORE"):
        must(source, "SET", "key", "value")
        equal(must(source, "MIGRATE", "127.0.0.1", target.port, "key", 0, 60000), b"OK")


@test("slot migration and the console's requests to other nodes connect from bind-source-addr")
def _() -> None:
    needs_cairn()
    cluster = Cluster(2)
    cluster.nodes.insert(0, Server(cluster=True, **with_port()))
    with cluster:
        source, target = cluster.nodes[:2]
        with expect_source(source, target, b"SYNCSLOTS"):
            move(cluster, source, target, (0, 10))
        console = http.client.HTTPConnection("127.0.0.1", source.options["metrics_port"], timeout=60)
        with contextlib.closing(console), expect_source(source, target, b"keyspace"):
            console.request("POST", f"/console/commands?node={cluster.id_of(target)}", "*2\r\n$4\r\nINFO\r\n$8\r\nkeyspace\r\n",
                            {"Content-Type": "application/x-resp"})
            equal(console.getresponse().status, 200)
