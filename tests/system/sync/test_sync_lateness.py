"""Whom a synchronous master blames for a delay: not a replica for the master's own disk or for a large change, but one that hangs."""
import contextlib
import select
import time
from collections.abc import Iterator

from harness import http
from harness.cluster import Cluster
from harness.in_sync import PATIENT_MS, ask, field, impatient, pair, wait_field, wait_in_sync
from harness.one_shard import make_shard
from harness.proxy import Proxy
from harness.released import released_server
from harness.runner import equal, test
from harness.server import SUBJECT, Server, wait_until
from harness.sick_disk import HANG, SickDisk

TIMEOUT_SECONDS = 3         # long enough for a healthy replica on a busy machine
FILL = "for i = 1, ARGV[1] do redis.call('ZADD', KEYS[1], i, 'member' .. i) end"


@contextlib.contextmanager
def shard() -> Iterator[tuple[Server, Server, dict[Server, SickDisk]]]:
    """A cluster of two nodes. The master is the only witness, so nothing keeps it from dropping its replica."""
    cluster = Cluster(0, create=False)
    cluster.nodes = [Server(cluster=True, **http.with_port(sync_replication="yes", sync_replica_timeout=PATIENT_MS, health_timeout=0,
                                                           cluster_node_timeout=PATIENT_MS)) for _ in range(2)]
    disks = {node: SickDisk(node, steady=True) for node in cluster.nodes}
    with cluster:
        master, replica = cluster.nodes
        make_shard(cluster, lambda _: None)
        wait_in_sync(master, replica)
        wait_until(lambda: ask(master, "SET", "key", 0) == "OK", 60, "the master serves")
        yield master, replica, disks


def set_timeout(master: Server, seconds: int) -> None:
    equal(ask(master, "CONFIG", "SET", "sync-replica-timeout", seconds * 1000), "OK")


def wait_readiness(replica: Server, status: int, text: str) -> None:
    wait_until(lambda: http.get(replica, "/health/ready") == (status, text + "\n"), 60, f"the replica is {text}")


@test("a master keeps its replica while its own writes or reads hang, and while the syncs of both hang")
def _() -> None:
    with shard() as (master, replica, disks), master.connect() as c:
        set_timeout(master, TIMEOUT_SECONDS)
        for write, read, sync in ((HANG, 0, 0), (0, HANG, 0), (0, 0, HANG)):
            disks[master].set(write=write, read=read, sync=sync, below="log")
            disks[replica].set(sync=sync, below="log")
            c.send("SET", "key", 1)
            time.sleep(TIMEOUT_SECONDS + 1)
            disks[replica].heal()
            disks[master].heal()
            equal(c.read(), ("+", b"OK"))
            equal(field(master, "sync_members_dropped"), "0")


@test("a replica whose disk hangs during a large change is dropped, and is not ready until it is a member again")
def _() -> None:
    with shard() as (master, replica, disks):
        wait_readiness(replica, 200, "ready")
        disks[replica].set(sync=HANG, below="log")
        with impatient(master), master.connect(timeout=120) as c:
            c.must("EVAL", FILL, 1, "large", 50000)
        equal(field(master, "sync_members"), "1")
        wait_readiness(replica, 503, "not in sync")
        disks[replica].heal()
        wait_readiness(replica, 200, "ready")
        equal(field(replica, "sync_is_member"), "1")


@test("a replica that may never take over is ready outside the in-sync set")
def _() -> None:
    with shard() as (master, replica, _):
        equal(ask(replica, "CONFIG", "SET", "cluster-replica-no-failover", "yes"), "OK")
        with impatient(master):
            wait_field(replica, "sync_is_member", 0)
        wait_readiness(replica, 200, "ready")
    with pair() as (_, replica), Server(replicaof=["127.0.0.1", replica.port], **http.with_port()) as chained:
        wait_readiness(chained, 200, "ready")
        equal(field(chained, "sync_is_member"), "0")


@test("a replica that is dropped again stays out until the shard needs it, but one that restarts does not")
def _() -> None:
    with shard() as (master, replica, _):
        for kill in (False, True, False):       # with this timeout, a backoff would outlast the test
            replica.restart(kill=kill)
            wait_in_sync(master, replica)
        set_timeout(master, TIMEOUT_SECONDS)
        for kept_out in ("0", "1"):
            wait_in_sync(master, replica)
            dropped = int(field(master, "sync_members_dropped"))
            replica.pause()
            wait_field(master, "sync_members_dropped", dropped + 1)
            wait_field(master, "sync_replicas_kept_out", kept_out)
            replica.resume()
        equal(ask(master, "CONFIG", "SET", "sync-min-copies", 2), "OK")
        wait_until(lambda: "sync_stalled" in master.log_tail(), 60, "the master lacks a copy")
        equal(field(master, "sync_replicas_kept_out"), "0")
        wait_in_sync(master, replica)


@test("a change that takes several timeouts to reach the replica neither stalls the shard nor closes its client")
def _() -> None:
    with Server(sync_replication="yes", sync_replica_timeout=PATIENT_MS, cluster_node_timeout=2000) as master, Proxy(master.port) as link:
        with Server(replicaof=["127.0.0.1", link.port]) as replica, master.connect(timeout=120) as c:
            wait_in_sync(master, replica)
            set_timeout(master, TIMEOUT_SECONDS)
            link.rate = 4000000
            c.must("SET", "large", bytes(link.rate * (2 * TIMEOUT_SECONDS + 1)))
            equal(master.log_tail(1000).count("sync_stalled"), 0)


@test("a large change is committed with a master or a replica of the released version")
def _() -> None:
    released = released_server("0bc7193")
    for first, second in ((SUBJECT, released), (released, SUBJECT)):
        with Server(binary=first, sync_replication="yes", sync_replica_timeout=PATIENT_MS) as master:
            with Server(binary=second, replicaof=["127.0.0.1", master.port], **http.with_port()) as replica:
                wait_in_sync(master, replica)
                equal(ask(master, "EVAL", FILL, 1, "large", 100000), "None")
                equal(ask(replica, "ZCARD", "large"), "100000")
                wait_readiness(replica, 200, "ready")
                equal(ask(master, "FAILOVER"), "OK")
                wait_in_sync(replica, master)


@test("a master whose writes take longer than a lease answers under a load that never pauses, and keeps its replica")
def _() -> None:
    with shard() as (master, _, disks), master.connect() as load:
        set_timeout(master, TIMEOUT_SECONDS)
        disks[master].set(write=1000, below="log")

        def is_answered() -> bool:
            load.send("INCR", "counter")
            return bool(select.select([load.socket], [], [], 0)[0])

        wait_until(is_answered, 60, "the first write is acknowledged")
        equal(load.read(), (":", 1))
        equal(field(master, "sync_members_dropped"), "0")
