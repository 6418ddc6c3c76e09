"""What the server offers to a planner: CLUSTER GUARDED, the sizes of slots, and leaving right after the last slot has moved."""
import random

from harness.cluster import Cluster, take_all_slots
from harness.in_sync import ask
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until


@test("CLUSTER GUARDED checks the node's ID, its state and the user's right to the subcommand")
def _() -> None:
    with Server(cluster=True) as node, node.connect() as c:
        own = c.must("CLUSTER", "MYID")
        equal(ask(node, "CLUSTER", "GUARDED", "0" * 40, "ADDSLOTSRANGE", 0, 9), "-UNSAFE this node has another ID")
        true(ask(node, "CLUSTER", "GUARDED", own, "FLUSHSLOTS").startswith("-ERR CLUSTER GUARDED takes"), "a subcommand without a guard")
        for name in ("ADDSLOTSRANGE", "FAILOVER", "FORGET", "MEET", "REPLICATE"):
            true(ask(node, "CLUSTER", "GUARDED", own, name).startswith("-ERR"), f"{name} without arguments")
        equal(ask(node, "CLUSTER", "GUARDED", own, "MASTER", "0" * 40, "RESET"), "-UNSAFE this node has another master")
        c.must("CLUSTER", "GUARDED", own, "MASTER", "-", "ADDSLOTSRANGE", 0, 9)
        equal(ask(node, "CLUSTER", "GUARDED", own, "RESET"), "-UNSAFE this node is a master with slots")
        c.must("ACL", "SETUSER", "default", "-cluster|reset")
        true(ask(node, "CLUSTER", "GUARDED", own, "RESET").startswith("-NOPERM"), "a forbidden subcommand")


@test("INFO slots shows the size of a slot, in memory and on disk")
def _() -> None:
    with Server(cluster=True) as node:
        with node.connect() as c:
            take_all_slots(c)
            c.pipeline([("SET", f"{{a}}{i}", random.Random(i).randbytes(10000)) for i in range(100)])
        for _ in range(2):
            slot, size = node.info("slots")["slot_bytes"].split("=")
            true(slot == "15495" and 800_000 < int(size) < 2_500_000, f"slot {slot} has {size} bytes")
            node.restart()


@test("a master that has just given its last slot away accepts the commands that need an empty node")
def _() -> None:
    with Cluster(4, cluster_allow_replica_migration="no") as c:
        target = c.id_of(c.nodes[0])
        for node, command in zip(c.nodes[1:], (["FLUSHSLOTS"], ["REPLICATE", target], ["RESET"])):
            first, last = next(row[:2] for row in c.slot_map(node) if row[2] == node.port)
            with node.connect() as x:
                x.pipeline([("SET", i, i) for i in range(600)])
                x.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", target)
                wait_until(lambda: b"success" in x.must("CLUSTER", "GETSLOTMIGRATIONS")[0], 30, "the slots have moved", 0.005)
                x.must("CLUSTER", *command)
        true(must(c.nodes[0], "DBSIZE") > 400, "the target has the keys")
