"""A script in a cluster is atomic also if its slot begins to move, or the cluster goes down, while it runs."""
import contextlib
from typing import Any, Iterator

from harness.cluster import Cluster
from harness.moving import finished, open_slot, start, state
from harness.resp import plain
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until

OPTIONS: dict[str, Any] = {"enable_debug_command": "yes", "cluster_node_timeout": 120000, "lua_time_limit": 120000}
SLOT, KEYS = 3300, ("{b}from", "{b}to")     # the first node owns the slot
TRANSFER = """redis.call('DECR', KEYS[1]) redis.log(redis.LOG_WARNING, 'half way')
              for i = 1, tonumber(ARGV[1]) do end return redis.call('INCR', KEYS[2])"""


@contextlib.contextmanager
def during_transfer(node: Server) -> Iterator[None]:
    with node.connect(timeout=100) as c:
        c.send("EVAL", TRANSFER, 2, *KEYS, 100000000)
        wait_until(lambda: "half way" in node.log_tail(20), 30, "the script has written", step=0.005)
        yield
        equal(c.read(), (":", 1))


@test("a running script creates its key although the slot has been set to MIGRATING")
def _() -> None:
    with Cluster(3, **OPTIONS) as cluster:
        source, target, _ = cluster.nodes
        with during_transfer(source):
            open_slot(cluster, source, target, SLOT)
            equal(len(must(source, "CLUSTER", "GETKEYSINSLOT", SLOT, 10)), 2)
        with source.connect() as c:
            true(b"non local key" in c.command("EVAL", "redis.call('INCR', KEYS[1]) redis.call('INCR', '{b}new')", 1, KEYS[0])[1],
                 "a later script may not create a key")


@test("a running script goes on to its end when the cluster goes down")
def _() -> None:
    with Cluster(3, **OPTIONS) as cluster, during_transfer(cluster.nodes[0]):
        must(cluster.nodes[0], "CLUSTER", "DELSLOTS", 1)


@test("a script that has not written when its slot begins to move is redirected as a whole")
def _() -> None:
    script = "redis.log(redis.LOG_WARNING, 'begun') for i = 1, 500000000 do end redis.call('INCR', KEYS[1])"
    with Cluster(3, **OPTIONS) as cluster, cluster.nodes[0].connect(timeout=200) as c:
        source, target, _ = cluster.nodes
        c.send("EVAL", script, 1, KEYS[0])
        wait_until(lambda: "begun" in source.log_tail(20), 30, "the script runs", step=0.005)
        open_slot(cluster, source, target, SLOT)
        equal(c.read(), ("-", f"ASK {SLOT} {target.address}".encode()))


@test("the hand-over of a slot divides no script, alone or in MULTI")
def _() -> None:
    script = ("EVAL", TRANSFER, 2, *KEYS, 300000)
    with Cluster(3, **OPTIONS) as cluster:
        source, target, _ = cluster.nodes
        done = 0
        for commands in ([script], [("MULTI",), script, ("EXEC",)]) * 3:
            with source.connect() as c:
                start(cluster, source, target, (SLOT, SLOT))
                while (reply := c.pipeline(commands)[-1])[0] != "-":
                    done += 1
                    true(done % 1000 > 0 or state(source) != "failed", "the migration has failed")
                    true(plain(reply) in (done, [done]), str(reply))
            true(reply[1].startswith((b"MOVED", b"EXECABORT")), str(reply))
            equal(finished(source)["state"], "success")
            wait_until(lambda: cluster.agree() and state(target) == "success", 30, "all know the new owner")
            source, target = target, source
        equal(must(source, "MGET", *KEYS), [b"%d" % -done, b"%d" % done])
