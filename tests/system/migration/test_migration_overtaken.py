"""MIGRATE holds no lock while it waits for the target. Whatever happens meanwhile, it deletes only the value that the target has."""
import contextlib
import time
from typing import Iterator

from harness.big_keys import fill_commands, pour
from harness.cluster import Cluster
from harness.migrate import Speaker
from harness.one_shard import make_shard
from harness.proxy import Proxy
from harness.replicas import follow, wait_caught_up
from harness.runner import equal, skip, test, true
from harness.server import Server, must, subject_is_redis, wait_until


@contextlib.contextmanager
def migrating(source: Server, reply: bytes) -> Iterator[None]:
    """The key "k" is on its way during the block. The reply of MIGRATE must then begin with these bytes."""
    if subject_is_redis():
        skip("Redis runs nothing else during MIGRATE")
    with Server() as target, Proxy(target.port) as proxy, source.connect() as c:
        c.must("SET", "k", "old")
        proxy.hold_after = 1
        c.send("MIGRATE", "127.0.0.1", proxy.port, "k", 0, 60000)
        wait_until(lambda: proxy.given == 1, 30, "the key is being sent")
        yield
        proxy.hold_after = None
        equal([c.read()[1][:len(reply)], must(target, "GET", "k")], [reply, b"old"])


def check_failover(old: Server, new: Server, asked: Server, *words: str) -> None:
    with migrating(old, b"ERR MIGRATE was interrupted"):
        must(asked, *words)
        wait_until(lambda: old.info("replication").get("master_link_status") == "up", 60, "the roles are swapped")
        must(new, "SET", "k", "new")
        wait_caught_up(old, new)
    wait_caught_up(old, new)
    equal([must(node, "GET", "k") for node in (old, new)], [b"new", b"new"])


@test("a master that becomes a replica during MIGRATE keeps the key")
def _() -> None:
    with Server() as old, Server() as new:
        follow(new, old)
        check_failover(old, new, old, "FAILOVER")
    with Cluster(2, create=False, cluster_node_timeout=60000) as cluster:
        make_shard(cluster, lambda _: None)
        old, new = cluster.nodes
        check_failover(old, new, new, "CLUSTER", "FAILOVER")


@test("MIGRATE does not delete the key that SWAPDB has put in the place of its own")
def _() -> None:
    with Server() as source, source.connect() as c:
        c.pipeline([("SELECT", 1), ("SET", "k", "other")])
        with migrating(source, b"OK"):
            c.must("SWAPDB", 2, 3)
        with migrating(source, b"ERR MIGRATE was interrupted"):
            c.must("SWAPDB", 0, 1)
        equal([must(source, "GET", "k"), c.must("GET", "k")], [b"other", b"old"])


@test("a write from another database to a key that MIGRATE is sending is not lost")
def _() -> None:
    for *queued, last in (["COPY k k DB 0 REPLACE"], ["MULTI", "SELECT 0", "SET k new", "EXEC"]):
        with Server(workers=1) as source, source.connect() as c:
            c.pipeline([line.split() for line in ("SELECT 1", "SET k new", *queued)])
            with migrating(source, b"OK"):
                c.send(*last.split())
                equal(must(source, "GET", "k"), b"old")
            true(c.read()[0] != "-", last)
            equal(must(source, "GET", "k"), b"new")


@test("MIGRATE COPY of a large key that is being replaced sends a value with its own expiry time")
def _() -> None:
    with Server() as source, Server() as target, source.connect() as c, source.connect() as other:
        for delay in (0.001, 0.004, 0.016):
            c.must("DEL", "key")
            pour(c, fill_commands("hash", "key", 0, 60000))
            c.must("EXPIRE", "key", 1000)
            c.send("MIGRATE", "127.0.0.1", target.port, "key", 0, 30000, "COPY", "REPLACE")
            time.sleep(delay)
            other.must("SET", "key", "persistent")
            equal(c.read(), ("+", b"OK"))
            equal(must(target, "TTL", "key") > 0, must(target, "TYPE", "key") == b"hash", "only the hash expires")


@test("MIGRATE to a port that does not speak RESP keeps the key")
def _() -> None:
    if subject_is_redis():
        skip("Redis takes any line for an acknowledgement")
    with Server() as source, source.connect() as c, Speaker(b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n") as web:
        c.must("SET", "k", "v")
        equal([c.command("MIGRATE", "127.0.0.1", web.port, "k", 0, 5000)[1][:5], c.must("GET", "k")], [b"IOERR", b"v"])
