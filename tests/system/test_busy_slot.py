"""A command that keeps one slot for a long time stops neither failovers, nor the cluster bus, nor monitoring."""
import contextlib
from typing import Any, Iterator

from harness.cluster import Cluster, take_all_slots
from harness.http import get, with_port
from harness.one_shard import make_shard
from harness.runner import equal, test, true
from harness.server import Server, wait_until
from test_migration_overtaken import must

OPTIONS: dict[str, Any] = {"lua_time_limit": 100, "cluster_node_timeout": 120000}
KEY, SLOT = "b", 3300


@contextlib.contextmanager
def long_read(node: Server) -> Iterator[None]:
    with node.connect() as c, node.connect() as other:
        c.must("READONLY")
        c.send("EVAL_RO", "redis.log(redis.LOG_WARNING, 'reading') while true do redis.call('GET', KEYS[1]) end", 1, KEY)
        wait_until(lambda: "reading" in node.log_tail(20), 30, "the script runs")
        yield
        wait_until(lambda: other.command("SCRIPT", "KILL")[0] == "+", 30, "the script can be killed")
        true(b"killed" in c.read()[1], "the script has run until now")


@test("a replica becomes master and takes writes while a long read holds one of its slots")
def _() -> None:
    with Cluster(2, create=False, **OPTIONS) as cluster:
        make_shard(cluster, lambda master: must(master, "SET", KEY, 1))
        master, replica = cluster.nodes
        wait_until(lambda: must(replica, "DBSIZE") == 1, 30, "the replica has the key")
        with long_read(replica):
            master.kill()
            must(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
            equal(must(replica, "INCR", "elsewhere"), 1)
        equal(must(replica, "INCR", KEY), 2)


@test("SETSLOT NODE, SLOT-STATS and the metrics of slots answer while a long read holds the slot")
def _() -> None:
    with Server(cluster=True, **with_port(**OPTIONS)) as node, node.connect() as c:
        take_all_slots(c)
        c.must("SET", KEY, 1)
        with long_read(node):
            c.must("CLUSTER", "SETSLOT", SLOT, "NODE", c.must("CLUSTER", "MYID"))
            equal(c.must("CLUSTER", "SLOT-STATS", "SLOTSRANGE", SLOT, SLOT)[0][1][:2], [b"key-count", 1])
            equal(get(node, "/metrics/slots")[0], 200)


@test("SLOT-STATS repeats the memory of a slot that a long read holds")
def _() -> None:
    with Server(cluster=True, cluster_slot_stats_enabled="yes", **OPTIONS) as node, node.connect() as c:
        take_all_slots(c)
        c.must("SET", KEY, 1)
        before = c.must("CLUSTER", "SLOT-STATS", "SLOTSRANGE", SLOT, SLOT)[0][1][-2:]
        true(before[0] == b"memory-bytes" and before[1] > 0, before)
        with long_read(node):
            equal(c.must("CLUSTER", "SLOT-STATS", "SLOTSRANGE", SLOT, SLOT)[0][1][-2:], before)
