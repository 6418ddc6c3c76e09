"""A rolling upgrade of a live cluster from a released build to this one, by the procedure of docs/nodes-by-hand.md.

CAIRN_RELEASED_SERVER=PROGRAM starts from that program instead of the released commits. It must have synchronous replication for the
test of that mode.
"""
import itertools
from typing import Any, Iterator

from harness import dump
from harness.cluster import Cluster, wait_for_replicas
from harness.in_sync import PATIENT_MS, impatient, wait_field, wait_in_sync
from harness.moving import move, whole
from harness.moving_load import Writers
from harness.released import RELEASED, RELEASED_0_6, released_server, values_of
from harness.runner import equal, skip, test, true
from harness.server import SUBJECT, Server, subject_is_redis, wait_until
from harness.sync_moving import SyncCluster

LARGE = 3000                    # elements: such a key has rows of its own in the store
FAR_MS = 4102444800000
LIBRARY = "#!lua name=upgrade\nredis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)"


def must(node: Server, *words: object) -> Any:
    with node.connect(timeout=120) as c:
        return c.must(*words)


def large_keys(prefix: str) -> Iterator[list[object]]:
    yield ["SET", prefix + "string", "0123456789" * 30000, "PXAT", FAR_MS]
    for first in range(0, LARGE, 500):
        numbers = range(first, first + 500)
        yield ["RPUSH", prefix + "list", *(f"element {i}" for i in numbers)]
        yield ["SADD", prefix + "set", *(f"member {i}" for i in numbers)]
        yield ["HSET", prefix + "hash", *(word for i in numbers for word in (f"field {i}", i))]
        yield ["ZADD", prefix + "zset", *(word for i in numbers for word in (i * 7 % 1000, f"member {i}"))]
    for i in range(1, 300):
        yield ["XADD", prefix + "stream", f"{i}-1", "number", i]


def changes(prefix: str, turn: int) -> Iterator[list[object]]:
    """Changes to keys that the released build wrote, and new keys. Each turn does other ones."""
    new = f"{prefix}{turn}:"
    yield from large_keys(new)
    for old in (prefix, new):
        yield ["SETRANGE", old + "string", 70000 * turn, f"turn {turn}"]
        yield ["LTRIM", old + "list", 100, -100]
        yield ["LINSERT", old + "list", "BEFORE", "element 1500", turn]
        yield ["SREM", old + "set", f"member {turn}"]
        yield ["HPEXPIREAT", old + "hash", FAR_MS + turn, "FIELDS", 1, f"field {turn}"]
        yield ["ZINCRBY", old + "zset", 500.5, f"member {turn}"]
        yield ["ZREMRANGEBYRANK", old + "zset", 1000, 1200]
        yield ["XTRIM", old + "stream", "MAXLEN", 280 - 40 * turn]
    for kind in ("string", "list", "set", "hash", "zset", "stream"):
        yield ["RENAME", prefix + kind, new + "renamed"]
        yield ["COPY", new + "renamed", f"{new}copied {kind}"]
        yield ["RENAME", new + "renamed", prefix + kind]
    yield ["SUNIONSTORE", new + "union", prefix + "set", new + "set"]
    yield ["ZUNIONSTORE", new + "sum", 2, prefix + "zset", new + "zset"]
    yield ["ZRANGESTORE", new + "range", prefix + "zset", 100, 2000]
    yield ["SORT", prefix + "set", "ALPHA", "STORE", new + "sorted"]
    yield ["UNLINK", new + "list"]
    yield ["EVAL", "return redis.call('INCRBY', KEYS[1], ARGV[1])", 1, prefix + "counter", turn]
    yield ["FCALL", "count", 1, prefix + "counter"]


def changes_of_newer_types(prefix: str, turn: int) -> Iterator[list[object]]:
    yield ["JSON.SET", prefix + "json", "$", '{"turns":[]}', "NX"]
    yield ["JSON.ARRAPPEND", prefix + "json", "$.turns", turn]
    yield ["BF.MADD", prefix + "bloom", *range(200 * turn, 200 * turn + 200)]
    yield ["CF.INSERT", prefix + "cuckoo", "ITEMS", *range(200 * turn, 200 * turn + 200)]


class Shard:
    """A master and its replica. The witness is a released server that gets the same commands and is never upgraded."""

    def __init__(self, cluster: Cluster, master: Server, witness: Server) -> None:
        self.cluster, self.master, self.witness, self.turn = cluster, master, witness, 0
        self.replica = next(n for n in cluster.nodes if n.info("replication").get("master_port") == str(master.port))
        self.prefix = f"{{{cluster.tags_of(master)[0]}}}"
        self.run(large_keys(self.prefix))

    def run(self, commands: Iterator[list[object]]) -> None:
        with self.master.connect(timeout=120) as c, self.witness.connect(timeout=120) as witness:
            for words in commands:
                equal(c.must(*words), witness.must(*words), str(words[:3]))

    def keys_on(self, node: Server) -> Any:
        with node.connect(timeout=120) as c:
            c.command("READONLY")
            return values_of(c, sorted(set(dump.scan_all(c, "MATCH", self.prefix + "*"))))

    def compare(self, what: str) -> None:
        wait_for_replicas([self.master, self.replica])
        wanted = self.keys_on(self.witness)
        true(len(wanted) >= 6, "the witness has the keys")
        for node in (self.master, self.replica):
            equal(dump.differences(self.keys_on(node), wanted), [], f"{what}: {node.address}")

    def change_and_compare(self, what: str) -> None:
        self.turn += 1
        self.run(changes(self.prefix, self.turn))
        self.compare(what)

    def stop_replica(self) -> None:
        equal(self.replica.stop(), 0)

    def upgrade_replica(self) -> None:
        full_syncs = self.master.info("stats")["sync_full"]
        self.stop_replica()
        self.replica.binary = SUBJECT
        self.replica.start()
        wait_for_replicas([self.master, self.replica])
        self.cluster.wait_ok()
        equal(self.master.info("stats")["sync_full"], full_syncs, "the upgraded node continues from its own data")

    def replace_replica(self, empty: Server) -> None:
        master_id = self.cluster.id_of(self.master)
        must(empty, "CLUSTER", "MEET", "127.0.0.1", self.master.port)
        wait_until(lambda: master_id in self.cluster.table(empty), 60, "the nodes meet")
        must(empty, "CLUSTER", "REPLICATE", master_id)
        wait_until(lambda: empty.info("replication").get("master_link_status") == "up", 60, "the full sync ends")
        self.replica = empty

    def promote_replica(self, *options: str) -> None:
        polls = itertools.count()

        def has_taken_over() -> bool:
            if self.replica.info("replication")["role"] == "master":
                return True
            if next(polls) % 20 == 0:                   # a manual failover gives up after five seconds, which a busy machine may need
                with self.replica.connect() as c:
                    c.command("CLUSTER", "FAILOVER", *options)
            return False
        wait_until(has_taken_over, 120, "the replica takes over", step=0.05)
        self.master, self.replica = self.replica, self.master

    def fail_over(self) -> None:
        self.promote_replica()
        wait_until(lambda: self.replica.info("replication").get("master_link_status") == "up", 60, "the former master follows")
        self.cluster.wait_ok()


class SyncShard(Shard):
    """Each step ends with both nodes in the in-sync set."""

    def change_and_compare(self, what: str) -> None:
        self.run(changes_of_newer_types(self.prefix, self.turn))
        super().change_and_compare(what)

    def stop_replica(self) -> None:
        with impatient(self.master):
            super().stop_replica()
            wait_field(self.master, "sync_members", 1)
        self.run(iter([["INCR", self.prefix + "writes with one copy"]]))

    def upgrade_replica(self) -> None:
        super().upgrade_replica()
        wait_in_sync(self.master, self.replica)

    def fail_over(self) -> None:
        super().fail_over()
        wait_in_sync(self.master, self.replica)

    def crash_and_upgrade_master(self) -> None:
        self.master.kill()
        self.promote_replica("FORCE")
        self.replica.binary = SUBJECT
        self.replica.start()
        wait_in_sync(self.master, self.replica)
        self.cluster.wait_ok()


@test(f"a rolling upgrade of three masters and their replicas from {RELEASED} loses no write of clients that never stop", seconds=1200)
def _() -> None:
    if subject_is_redis():
        skip("about Cairn's releases")
    old = released_server()
    with Cluster(6, binaries=[old] * 6, replicas=1, cluster_node_timeout=60000) as cluster, Server(binary=old) as witness:
        wait_for_replicas(cluster.nodes)
        for node in (*cluster.nodes[:3], witness):
            must(node, "FUNCTION", "LOAD", LIBRARY)
        shards = [Shard(cluster, master, witness) for master in cluster.nodes[:3]]
        with Writers(cluster, count=2, pauses=True) as writers:
            for shard in shards:
                with writers.at_full_speed():
                    shard.upgrade_replica()
                writers.more()
                if shard is shards[0]:
                    shard.change_and_compare("a released master and a new replica")
                with writers.at_full_speed():
                    shard.fail_over()
                shard.change_and_compare("a new master and a released replica")
                writers.more()
                with writers.at_full_speed():
                    shard.upgrade_replica()
                    shard.fail_over()
                writers.more()
            equal({node.binary for node in cluster.nodes}, {SUBJECT})
            shards[1].change_and_compare("both upgraded")
            with writers.at_full_speed():
                move(cluster, shards[2].master, shards[0].master, (16000, 16383))
            writers.more()
            for writer in writers.list:
                writer.stop()
        wait_for_replicas(cluster.nodes)
        for shard in shards:
            shard.replica.restart(kill=True)
            shard.compare("after kill -9")
            with shard.master.connect() as master, shard.replica.connect() as replica:
                replica.must("READONLY")
                wait_until(lambda: master.must("DBSIZE") == replica.must("DBSIZE"), 60, "the moved keys are dropped")
        everything = whole(cluster)
        for writer in writers.list:
            writer.check(everything)
        for node in cluster.nodes:
            equal([node.info()[field] for field in ("lost_writes", "damaged")], ["0", "0"], node.address)
        shards[1].replace_replica(cluster.add_server(old, cluster_node_timeout=60000))
        shards[1].compare("a released node that gets a full sync from a new master")
        print(f"      {sum(writer.acknowledged for writer in writers.list)} acknowledged writes")


@test(f"a rolling upgrade of a synchronous cluster from {RELEASED_0_6} loses no acknowledged write, even if a master crashes", seconds=1200)
def _() -> None:
    if subject_is_redis():
        skip("about Cairn's releases")
    old = released_server(RELEASED_0_6)
    cluster = SyncCluster(binaries=[old] * 6, cluster_node_timeout=60000, sync_replica_timeout=PATIENT_MS)
    with cluster, Server(binary=old) as witness:
        cluster.settle()
        for node in (*cluster.nodes[:3], witness):
            must(node, "FUNCTION", "LOAD", LIBRARY)
        first, second, third = shards = [SyncShard(cluster, master, witness) for master in cluster.nodes[:3]]
        steps = [first.upgrade_replica, lambda: first.change_and_compare("a released master and a new replica"),
                 first.fail_over, lambda: first.change_and_compare("a new master and a released replica"),
                 first.upgrade_replica, first.fail_over,
                 second.upgrade_replica, second.crash_and_upgrade_master,
                 third.upgrade_replica, third.fail_over, third.upgrade_replica, third.fail_over,
                 cluster.settle, lambda: move(cluster, third.master, first.master, (16000, 16383))]
        with Writers(cluster, count=2) as writers:
            for step in steps:
                step()
                writers.more()
            for writer in writers.list:
                writer.stop()
        cluster.settle()
        equal({node.binary for node in cluster.nodes}, {SUBJECT})
        everything = whole(cluster)
        for writer in writers.list:
            writer.check(everything)
        for shard in shards:
            shard.compare("both upgraded")
        print(f"      {sum(writer.acknowledged for writer in writers.list)} acknowledged writes")
