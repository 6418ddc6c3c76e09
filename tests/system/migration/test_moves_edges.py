"""Slot migration with keys that take long to send, slow replicas, flushes, and replicas that miss the end of an import."""
import contextlib
import pathlib
import time
from typing import Iterator

from harness.big_keys import pour
from harness.cluster import Cluster, take_all_slots
from harness.full_sync import SHORT_LOG, outrun_replicas
from harness.in_flight import take_over
from harness.moving import finished, moves, start, state
from harness.moving_replicas import MB, OPTIONS, SLOT, add_replica
from harness.replicas import offset, wait_caught_up, wait_linked
from harness.resp import plain
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until


@contextlib.contextmanager
def target_with_replica() -> Iterator[tuple[Cluster, Server, Server, Server]]:
    with Cluster(3, **OPTIONS) as cluster:
        yield cluster, cluster.nodes[0], cluster.nodes[1], add_replica(cluster, cluster.nodes[1])


def nodes_file(node: Server) -> str:
    return pathlib.Path(node.folder, "nodes.conf").read_text()


@test("GETKEYSINSLOT returns as many keys as it is asked for when they are on disk")
def _() -> None:
    names = {b"{b}%0400d" % i for i in range(40000)}
    with Server(cluster=True) as node:
        with node.connect() as c:
            take_all_slots(c)
            pour(c, (("SET", name, 1) for name in names))
        node.restart()
        for count in (50000, 40000, 39999, 25000, 1, 0):
            found = must(node, "CLUSTER", "GETKEYSINSLOT", SLOT, count)
            equal([len(found), len(names.intersection(found))], [min(count, len(names))] * 2)


@test("a key that takes more than a minute to send is migrated", seconds=300)
def _() -> None:
    with Cluster(3, slot_migration_max_mb_per_sec=1, **OPTIONS) as cluster:
        source, target, _ = cluster.nodes
        must(source, "SET", "{b}", b"x" * 64 * MB)
        start(cluster, source, target, (SLOT, SLOT))
        equal([finished(source, 200)["state"], must(target, "STRLEN", "{b}")], ["success", 64 * MB])


@test("a large key is sent at the pace of the target's replica")
def _() -> None:
    with target_with_replica() as (cluster, source, target, replica), source.connect() as c:
        pour(c, (("RPUSH", "{b}", "%010000d" % i) for i in range(3000)))
        replica.pause()
        start(cluster, source, target, (SLOT, SLOT))
        time.sleep(4)
        logged = offset(target)
        replica.resume()
        true(logged < 10 * MB, f"the target is {logged} bytes ahead of its replica")
        equal([finished(source)["state"], must(target, "LLEN", "{b}")], ["success", 3000], str(moves(source)))


def add_flush_test(what: str, *requests: tuple[object, ...]) -> None:
    @test(f"{what} is not answered before the outcome of a hand-over is known")
    def _() -> None:
        with Cluster(3, **OPTIONS) as cluster, cluster.nodes[0].connect() as c:
            source, target, _ = cluster.nodes
            c.must("SET", "{b}", "value")
            must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 1500, "finish")
            start(cluster, source, target, (SLOT, SLOT))
            wait_until(lambda: "slot_migration_delayed" in target.log_tail(), 30, "the target has been asked")
            true(c.pipeline(requests)[-1][0] != "-", "the flush succeeds")
            equal(str(plain(c.command("GET", "{b}"))).count("MOVED"), 1, "the key never seems deleted")


add_flush_test("FLUSHALL", ("FLUSHALL",))
add_flush_test("a transaction with FLUSHALL and a key of another slot", ("MULTI",), ("SET", "f", 1), ("FLUSHALL",), ("EXEC",))


@test("keys that MIGRATE brings survive a failover after a crash has ended an earlier import of their slot")
def _() -> None:
    with target_with_replica() as (cluster, source, target, replica):
        must(source, "SET", "{b}", "value")
        must(source, "DEBUG", "SLOT-MIGRATION-DELAY", 60000, "streaming")
        start(cluster, source, target, (SLOT, SLOT))
        wait_until(lambda: state(source) == "streaming" and "arrivingSlots" in nodes_file(replica), 30, "the replica knows of the import")
        target.restart(kill=True)
        must(source, "DEBUG", "SLOT-MIGRATION-DELAY", 0)
        equal(finished(source)["state"], "failed")
        wait_until(lambda: "arrivingSlots" not in nodes_file(replica), 30, "the replica knows that the import is over")
        cluster.wait_ok()
        must(target, "CLUSTER", "SETSLOT", SLOT, "IMPORTING", cluster.id_of(source))
        must(source, "CLUSTER", "SETSLOT", SLOT, "MIGRATING", cluster.id_of(target))
        must(source, "MIGRATE", "127.0.0.1", target.port, "{b}", 0, 30000)
        take_over(replica)
        with replica.connect() as c:
            wait_until(lambda: c.pipeline([("ASKING",), ("GET", "{b}")])[1] == ("$", b"value"), 30, "the new master serves the key")


@test("a replica whose full sync has skipped SETSLOT STABLE does not open the slot again when it is promoted")
def _() -> None:
    with Cluster(3, **OPTIONS | SHORT_LOG, repl_copy_hold_seconds=0) as cluster:
        master = cluster.owner_of("{filler}")
        other, replica = next(node for node in cluster.nodes if node is not master), add_replica(cluster, master)
        slot, mark = must(master, "CLUSTER", "KEYSLOT", "{filler}"), cluster.id_of(other) + ">"
        must(master, "CLUSTER", "SETSLOT", slot, "MIGRATING", cluster.id_of(other))
        wait_until(lambda: mark in nodes_file(replica), 30, "the replica knows of the open slot")
        replica.stop()
        must(master, "CLUSTER", "SETSLOT", slot, "STABLE")
        outrun_replicas(master)
        wait_linked(replica.start())
        wait_until(lambda: mark not in nodes_file(replica), 30, "the replica knows that the slot is closed")
        wait_caught_up(replica, master)
        take_over(replica)
        equal(b"->-" in must(replica, "CLUSTER", "NODES"), False)


@test("a lower rate limit applies to the rest of a running migration only")
def _() -> None:
    with Cluster(3, slot_migration_max_mb_per_sec=20, **OPTIONS) as cluster:
        source, target, _ = cluster.nodes
        must(source, "SET", "{b}", b"x" * 100 * MB)
        start(cluster, source, target, (SLOT, SLOT))
        wait_until(lambda: offset(target) > 64 * MB, 120, "a minute's worth at the new limit is sent")
        must(source, "CONFIG", "SET", "slot-migration-max-mb-per-sec", 1)
        time.sleep(1)
        sent = moves(source)[0]["bytes"]
        wait_until(lambda: state(source) == "success" or moves(source)[0]["bytes"] > sent + MB, 20, "the migration goes on")
        must(source, "CONFIG", "SET", "slot-migration-max-mb-per-sec", 0)
        equal(finished(source)["state"], "success")


@test("a migration needs only @write on the target, and is not subject to its rename-command and its limits for requests")
def _() -> None:
    with Cluster(3, arguments=["--rename-command", "XSETID", "hidden"], **OPTIONS) as cluster, cluster.nodes[0].connect() as c:
        source, target, _ = cluster.nodes
        must(target, "ACL", "SETUSER", "link", "on", ">secret", "~*", "+@write", "+cluster|syncslots")
        must(target, "CONFIG", "SET", "proto-max-bulk-len", MB, "client-query-buffer-limit", MB)
        c.must("CONFIG", "SET", "masteruser", "link", "masterauth", "secret")
        c.must("HSET", "{b}hash", "field", bytes(4 * MB))
        pour(c, (("XADD", "{b}stream", "*", "f", bytes(1000)) for _ in range(500)))
        c.must("DEBUG", "SLOT-MIGRATION-DELAY", 60000, "streaming")
        start(cluster, source, target, (SLOT, SLOT))
        wait_until(lambda: state(source) in ("streaming", "failed"), 30, "the keys are sent")
        c.pipeline([("PFADD", "{b}counter", 1), ("PFCOUNT", "{b}counter"), ("DEBUG", "SLOT-MIGRATION-DELAY", 0)])
        equal([finished(source)["state"], must(target, "DBSIZE")], ["success", 3], str(moves(source)))


@test("EXEC fails when the slot of a watched key has moved to another node")
def _() -> None:
    with Cluster(3, **OPTIONS) as cluster, cluster.nodes[0].connect() as c:
        source, target, _ = cluster.nodes
        c.must("WATCH", "{b}")
        start(cluster, source, target, (SLOT, SLOT))
        equal([finished(source)["state"], must(target, "SET", "{b}", 1)], ["success", b"OK"])
        equal([c.pipeline([("MULTI",), ("SET", "f", 1), ("EXEC",)])[-1][0], c.must("GET", "f")], ["-", None])


@test("a pending entry that was trimmed and is released during a migration reaches the target's replica")
def _() -> None:
    with target_with_replica() as (cluster, source, target, replica), source.connect() as c:
        pour(c, (("XADD", "{b}", i, "f", bytes(1000)) for i in range(1, 500)))
        pour(c, map(str.split, ("XGROUP CREATE {b} g 0", "XREADGROUP GROUP g c COUNT 3 STREAMS {b} >", "XTRIM {b} MINID 3")))
        c.must("DEBUG", "SLOT-MIGRATION-DELAY", 60000, "streaming")
        start(cluster, source, target, (SLOT, SLOT))
        wait_until(lambda: state(source) == "streaming", 30, "the key is sent")
        c.must("XNACK", "{b}", "g", "FAIL", "IDS", 1, "1-0")
        wanted = c.must("XINFO", "STREAM", "{b}", "FULL", "COUNT", 3)
        c.must("DEBUG", "SLOT-MIGRATION-DELAY", 0)
        equal(finished(source)["state"], "success")
        cluster.wait_ok()
        wait_caught_up(replica, target)
        for node in (target, replica):
            with node.connect() as there:
                there.must("READONLY")
                equal(there.must("XINFO", "STREAM", "{b}", "FULL", "COUNT", 3)[-1], wanted[-1], "the groups")


@test("two migrations that have reserved the same epoch on their target both succeed")
def _() -> None:
    with Cluster(3, **OPTIONS) as cluster:
        first, second, target = cluster.nodes
        must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 300, "reserved")
        start(cluster, first, target, (0, 10))
        start(cluster, second, target, (6000, 6010))
        equal([finished(source)["state"] for source in (first, second)], ["success"] * 2)


def add_marks_test(copy: str, **options: object) -> None:
    @test(f"a replica that has only had a full sync by {copy} deletes the keys of an unfinished import when it is promoted")
    def _() -> None:
        with Cluster(3, **OPTIONS) as cluster:
            source, target, other = cluster.nodes
            must(source, "SET", "{b}", "value")
            must(source, "DEBUG", "SLOT-MIGRATION-DELAY", 60000, "streaming")
            start(cluster, source, target, (SLOT, SLOT))
            wait_until(lambda: must(target, "CLUSTER", "COUNTKEYSINSLOT", SLOT) == 1, 30, "the key has arrived")
            own_slot = must(target, "CLUSTER", "KEYSLOT", "c")
            must(target, "CLUSTER", "SETSLOT", own_slot, "MIGRATING", cluster.id_of(other))
            must(target, "CLIENT", "PAUSE", 60000, "WRITE")         # a paused master adds no marks to its stream
            replica = add_replica(cluster, target, **options)
            equal(must(replica, "CLUSTER", "COUNTKEYSINSLOT", SLOT), 1)
            target.kill()
            must(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
            wait_until(lambda: must(replica, "CLUSTER", "COUNTKEYSINSLOT", SLOT) == 0, 30, "the imported key is deleted")
            true(f"[{own_slot}->-{cluster.id_of(other)}]".encode() in must(replica, "CLUSTER", "NODES"), "the open slot is inherited")


add_marks_test("files")
add_marks_test("RDB", repl_copy_files="no")
