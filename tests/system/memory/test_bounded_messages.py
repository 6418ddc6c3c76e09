"""Published messages, client-side caching and cached scripts stay within the bound of maxmemory."""
import contextlib
import hashlib
from typing import Any, Iterator

from harness.big_keys import pour
from harness.bounded import MB, Watched
from harness.cluster import Cluster
from harness.in_sync import wait_in_sync
from harness.one_shard import make_shard
from harness.resp import Connection, encode, plain
from harness.runner import equal, test, true
from harness.server import wait_until

FOREVER_MS = 3600000


@contextlib.contextmanager
def shard(count: int, **options: Any) -> Iterator[list[Watched]]:
    cluster = Cluster(count=0, create=False)
    cluster.nodes = [Watched(cluster=True, cluster_node_timeout=FOREVER_MS, **options) for _ in range(count)]
    with cluster:
        make_shard(cluster, lambda _: None)
        yield cluster.nodes


def subscriber(node: Watched) -> Connection:
    c = node.client()
    c.must("CONFIG", "SET", "client-output-buffer-limit", "pubsub 0 0 0")
    c.command("SUBSCRIBE", "news")
    return c


def expect_in_order(c: Connection, count: int, size: int) -> None:
    for i in range(count):
        true(plain(c.read()) == [b"message", b"news", b"%0*d" % (size, i)], f"message {i}")


@test("a burst of short messages reaches the other nodes in order, and the publishing node stays within its memory")
def _() -> None:
    count = 50000
    with shard(3) as nodes, subscriber(nodes[2]) as listener, nodes[0].client() as c:
        c.pipeline([("PUBLISH", "news", "%08d" % i) for i in range(count)])
        expect_in_order(listener, count, 8)
        nodes[0].check_peak("PUBLISH")


@test("messages for a node that has stalled wait on disk, and cluster-link-sendbuf-limit bounds them")
def _() -> None:
    count, size = 1500, 100000
    with shard(2) as (master, other), subscriber(other) as listener, master.client() as c:
        other.pause()
        for i in range(count):
            c.must("PUBLISH", "news", "%0*d" % (size, i))
        other.resume()
        expect_in_order(listener, count, size)
        for node in (master, other):
            node.check_peak("PUBLISH")
        c.must("CONFIG", "SET", "cluster-link-sendbuf-limit", 2 * MB)
        other.pause()
        for _ in range(100):
            c.must("PUBLISH", "other", bytes(MB))
        wait_until(lambda: b"limit_exceeded:0" not in c.must("CLUSTER", "INFO"), 30, "the link is closed")
        other.resume()


@test("messages that wait for a commit stay within the memory, and arrive in order after it")
def _() -> None:
    count, size = 1500, 100000
    with shard(2, sync_replication="yes", sync_replica_timeout=FOREVER_MS) as (master, replica):
        wait_in_sync(master, replica)
        with subscriber(replica) as listener, master.client() as c:
            replica.pause()
            c.send("SET", "key", 1)
            for i in range(count):
                c.send_raw(encode(("PUBLISH", "news", "%0*d" % (size, i))))
            replica.resume()
            expect_in_order(listener, count, size)
        for node in (master, replica):
            node.check_peak("PUBLISH")


def caching(node: Watched) -> Connection:
    c: Connection = node.connect(protocol=3)
    c.must("CLIENT", "TRACKING", "ON")
    return c


@test("a key that never changes does not collect the caching clients that have gone")
def _() -> None:
    with Watched() as node, caching(node) as lasting, node.client() as writer:
        lasting.must("GET", "key")
        for _ in range(500):
            with caching(node) as c:
                c.pipeline([("GET", "key"), ("CLIENT", "TRACKING", "OFF")])
        true(int(node.info("stats")["tracking_total_items"]) <= 4, "the clients of the key")
        writer.must("SET", "key", 1)
        equal(plain(lasting.read()), [b"invalidate", [b"key"]])


@test("the table of cached keys stays within the memory, and invalidates each key that it forgets")
def _() -> None:
    count, forgotten = 30000, 0
    with Watched() as node, caching(node) as c:
        for first in range(0, count, 100):
            c.send("EXISTS", *("%04000d" % i for i in range(first, first + 100)))
            while c.read()[0] == ">":
                forgotten += 1
        node.check_peak("tracking")
        kept = int(node.info("stats")["tracking_total_keys"])
        equal({c.read()[0] for _ in range(count - kept - forgotten)} - {">"}, set())
        equal([kept > 100, c.must("PING")], [True, b"PONG"])


@test("one write that invalidates many keys of many clients stays within the memory")
def _() -> None:
    keys = ["%0900d" % i for i in range(400)]
    with Watched(workers=1) as node, node.client() as writer, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(caching(node)) for _ in range(250)]
        for c in clients:
            c.must("EXISTS", *keys)
        writer.must("MSET", *(word for key in keys for word in (key, 1)))
        equal(sorted(plain(clients[-1].read())[1][0].decode() for _ in keys), keys)
        node.check_peak("invalidations")


@test("scripts that EVAL has cached make room for newer ones, and those of SCRIPT LOAD stay")
def _() -> None:
    with Watched() as node, node.client() as c:
        loaded = c.must("SCRIPT", "LOAD", "return 7")
        pour(c, (("EVAL", "return #'%020000d'" % i, 0) for i in range(4000)))
        node.check_peak("EVAL")
        equal(c.must("EVALSHA", loaded, 0), 7)
        for i in range(300):
            c.pipeline([("EVAL", "return #'%020000d'" % i, 0), ("EVAL", "return 8", 0)])
            equal(c.must("SCRIPT", "EXISTS", hashlib.sha1(b"return 8").hexdigest()), [1], "a script that has just run")


@test("many clients that track all keys hear of one large write, and no subscriber is closed")
def _() -> None:
    keys = [b"%01000d" % i for i in range(1000)]
    with Watched(workers=1) as node, subscriber(node) as listener, node.client() as c, contextlib.ExitStack() as stack:
        trackers = [stack.enter_context(node.connect(protocol=3)) for _ in range(280)]      # together they get more than 256 MB
        for tracker in trackers:
            tracker.must("CLIENT", "TRACKING", "ON", "BCAST")
        c.must("MSET", *(word for key in keys for word in (key, 1)))
        for tracker in trackers:
            true(plain(tracker.read()) == [b"invalidate", keys], "the list of keys")
        c.must("PUBLISH", "news", 0)
        expect_in_order(listener, 1, 1)
        node.check_peak("MSET")
