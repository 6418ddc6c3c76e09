"""A write that is under way when a planned failover begins either reaches the new master or is refused."""
import time

from harness.cluster import Cluster
from harness.in_flight import LEAVE_WORKER, OPTIONS, WAIT, script_running, send_slow, take_over
from harness.one_shard import make_shard
from harness.proxy import Proxy
from harness.replicas import follow, offset, wait_caught_up, wait_linked
from harness.runner import equal, test
from harness.server import Server, must, wait_until


def wait_swapped(old: Server, new: Server) -> None:
    wait_until(lambda: old.info("replication").get("master_link_status") == "up", 60, "the roles are swapped")
    wait_caught_up(old, new)


@test("FAILOVER waits until the replica has a write that began before it")
def _() -> None:
    with Server(**OPTIONS) as old, Proxy(old.port) as proxy, Server(replicaof=["127.0.0.1", proxy.port]) as new:
        wait_linked(new)
        with old.connect() as c:
            c.pipeline([("SET", "k", "old"), ("WAIT", 1, 0)])
            wait_until(lambda: int(c.must("ROLE")[2][0][2]) == offset(old), 30, "the replica has acknowledged everything")
            with script_running(old, "redis.call('set', KEYS[1], 'new')", "", "k"):
                proxy.mute = True
                c.must("FAILOVER")
                time.sleep(0.5)                               # the master finds that the replica has its whole log
        time.sleep(0.5)
        proxy.mute = False
        proxy.cut()
        wait_swapped(old, new)
        equal([must(node, "GET", "k") for node in (old, new)], [b"new", b"new"])


@test("a script that began on a master does not delete an expired key after a failover")
def _() -> None:
    with Server(enable_debug_command="yes", **OPTIONS) as old, Server(enable_debug_command="yes", **OPTIONS) as new:
        follow(new, old)
        for node in (old, new):
            must(node, "DEBUG", "SET-ACTIVE-EXPIRE", 0)
        must(old, "SET", "k", "v", "PX", 1)
        time.sleep(0.01)
        with script_running(old, "", "redis.call('get', 'k')"):
            must(old, "FAILOVER")
            wait_swapped(old, new)
        equal([offset(old), must(old, "DBSIZE")], [offset(new), 1])


@test("a FLUSHALL that waits during CLUSTER FAILOVER is refused")
def _() -> None:
    with Cluster(2, create=False, cluster_node_timeout=60000, **OPTIONS) as cluster:
        make_shard(cluster, lambda node: must(node, "SET", "k", "v"))
        old, new = cluster.nodes
        with old.connect() as c:
            with script_running(old, "local stops_the_writer = 'flushall'", ""):
                send_slow(old, c, "FLUSHALL")
                take_over(new)
            equal(c.read()[1][:8], b"READONLY")
        wait_swapped(old, new)
        equal([must(node, "DBSIZE") for node in (old, new)], [1, 1])


@test("a FUNCTION RESTORE that compiles during FAILOVER changes both nodes or neither")
def _() -> None:
    with Server(**OPTIONS) as old, Server(**OPTIONS) as new, old.connect() as c:
        for i in range(100):
            code = f"#!lua name=l{i}\nfor i = 1, 1e6 do end redis.register_function('f{i}', function() end)"
            wait_until(lambda: c.command("FUNCTION", "LOAD", code)[0] != "-", 30, "it loads within its time limit")
        payload = c.must("FUNCTION", "DUMP")
        c.must("FUNCTION", "FLUSH")
        follow(new, old)
        wait_until(lambda: [int(replica[2]) for replica in c.must("ROLE")[2]] == [offset(old)], 30, "the replica has everything")
        send_slow(old, c, "FUNCTION", "RESTORE", payload)
        must(old, "FAILOVER")
        wanted = 100 if c.read()[1] == b"OK" else 0
        wait_swapped(old, new)
        equal([len(must(node, "FUNCTION", "LIST")) for node in (old, new)], [wanted, wanted])


@test("a FUNCTION change behind a script that holds every slot waits for it, and then answers BUSY")
def _() -> None:
    with Server(**OPTIONS) as node, node.connect() as c:
        with script_running(node, "redis.call('keys', '*')", ""):
            send_slow(node, c, "FUNCTION", "FLUSH")
        equal(c.read(), ("+", b"OK"))
        c.pipeline([("CONFIG", "RESETSTAT"), ("CONFIG", "SET", "busy-reply-threshold", 500)])
        with node.connect() as script:
            script.send("EVAL", "redis.call('keys', '*') while true do end", 0)
            wait_until(lambda: c.command("FUNCTION", "FLUSH")[1].startswith(b"BUSY"), 30, "the refusal")


@test("a script whose first write is FLUSHALL waits for a pause of writes that has begun while it ran")
def _() -> None:
    with Server(**OPTIONS) as node, node.connect() as c, node.connect() as script, node.connect() as starter:
        c.must("SET", "k", "v")
        script.send("EVAL", f"{LEAVE_WORKER} {WAIT} return redis.call('flushall')", 0)
        wait_until(lambda: "cmdstat_pubsub|numsub" in node.info("commandstats"), 30, "the script waits")
        c.must("CLIENT", "PAUSE", 600000, "WRITE")
        starter.command("SUBSCRIBE", "go")
        time.sleep(0.5)
        equal(c.must("DBSIZE"), 1)
        c.must("CLIENT", "UNPAUSE")
        equal([script.read(), c.must("DBSIZE")], [("+", b"OK"), 0])
