"""A long read gives its slot back for a failover or a shutdown, and its client gets the result of a second run."""
import contextlib
from typing import Any, Iterator

from harness.big_keys import fill_commands, pour
from harness.cluster import Cluster, wait_for_replicas
from harness.one_shard import make_shard
from harness.replicas import wait_caught_up, wait_linked
from harness.resp import Connection, plain
from harness.runner import equal, test, true
from harness.server import Server, free_port, must, wait_until
from harness.shards import fail_over, pairs, ready, role, six

OPTIONS: dict[str, Any] = {"lua_time_limit": 600000, "repl_ping_replica_period": 50}
KEY, MEMBERS, WALKS = "b", 100000, 50000
SCRIPT = "while redis.call('SCARD', KEYS[1]) > 0 do end return 0"


def fill(node: Server) -> None:
    with node.connect() as c:
        pour(c, fill_commands("set", KEY, 0, MEMBERS))


@contextlib.contextmanager
def reading(node: Server, kind: str, readonly: bool = False) -> Iterator[Connection]:
    """Starts a read that would outlast the test, but is quick once the key has been deleted."""
    def hits() -> int:
        return int(node.info("stats")["keyspace_hits"])

    with node.connect() as c:
        before = hits()
        if readonly:
            c.must("READONLY")
        if kind == "script":
            c.send("EVAL_RO", SCRIPT, 1, KEY)
        else:
            c.must("MULTI")
            for _ in range(WALKS // 1000):
                c.pipeline([("SINTERCARD", 2, KEY, KEY)] * 1000)
            c.send("EXEC")
        wait_until(lambda: hits() > before + 20, 30, "the read runs")
        if kind == "script":
            wait_until(lambda: must(node, "FUNCTION", "STATS")[1] is not None, 30, "the script has left its worker")
        yield c


def delete_behind_read(master: Server, replica: Server) -> None:
    """Returns when the replica has received the DEL, which it cannot apply yet."""
    before = replica.info("stats")["total_net_repl_input_bytes"]
    equal(must(master, "DEL", KEY), 1)
    wait_until(lambda: replica.info("stats")["total_net_repl_input_bytes"] != before, 30, "the replica has received the DEL")


def check_saw_no_key(c: Connection, kind: str) -> None:
    equal(plain(c.read()), 0 if kind == "script" else [0] * WALKS)


def add_tests(kind: str) -> None:
    @test(f"a planned failover succeeds while a long {kind} reads on the master, and while one holds up the replica")
    def planned() -> None:
        with Cluster(2, create=False, **OPTIONS) as cluster:
            make_shard(cluster, fill)
            first, second = cluster.nodes
            with reading(first, kind) as c:
                fail_over(second)
                true(c.read()[1].startswith(b"MOVED"), "the reader is sent to the new master")
            wait_linked(first)
            with reading(first, kind, readonly=True) as c:
                equal(must(second, "DEL", KEY), 1)
                fail_over(first)
                check_saw_no_key(c, kind)

    @test(f"REPLICAOF does not wait for a long {kind} that only reads")
    def by_command() -> None:
        with Server(**OPTIONS) as master, Server(**OPTIONS) as replica:
            fill(master)
            must(replica, "REPLICAOF", "127.0.0.1", master.port)
            wait_linked(replica)
            wait_caught_up(replica, master)
            with reading(replica, kind) as c:
                delete_behind_read(master, replica)
                must(replica, "REPLICAOF", "NO", "ONE")
                check_saw_no_key(c, kind)
            fill(master)
            with reading(master, kind):
                must(master, "REPLICAOF", "127.0.0.1", replica.port)
                equal(role(master), "slave")


add_tests("script")
add_tests("transaction")


@test("a replica that several long reads hold up applies the write that has waited, and replaces its dead master")
def _() -> None:
    with six(**OPTIONS) as cluster, contextlib.ExitStack() as stack:
        ready(cluster)
        master = cluster.owner_of(KEY)
        replica = dict(pairs(cluster))[master]
        fill(master)
        wait_for_replicas(cluster.nodes)
        first = stack.enter_context(reading(replica, "transaction", readonly=True))
        others = [stack.enter_context(replica.connect()) for _ in range(3)]
        for c in others:
            c.must("READONLY")
            c.send("EVAL_RO", SCRIPT, 1, KEY)
        delete_behind_read(master, replica)
        master.kill()
        wait_until(lambda: role(replica) == "master" and cluster.info(replica)["cluster_state"] == "ok", 30, "the replica takes over")
        equal(must(replica, "EXISTS", KEY), 0)
        for c, result in [(first, [0] * WALKS), *((c, 0) for c in others)]:
            reply = c.read()
            true(reply[1].startswith(b"CLUSTERDOWN") if reply[0] == "-" else plain(reply) == result, str(reply)[:200])


@test("a shutdown does not wait for a long read")
def _() -> None:
    with Server() as node:
        fill(node)
        with reading(node, "transaction"):
            equal(node.stop(), 0)
        equal(must(node.start(), "SCARD", KEY), MEMBERS)


@test("transactions of SORT_RO, SSCAN, LCS or many short reads hold up neither their worker nor REPLICAOF")
def _() -> None:
    for words in (("SORT_RO", KEY, "ALPHA", "LIMIT", 0, 1), ("SSCAN", KEY, 0, "MATCH", "none", "COUNT", MEMBERS),
                  ("LCS", "{b}long", "{b}long", "LEN"), ("LCS", "{b}short", "{b}short", "LEN")):
        with Server(workers=1) as node, node.connect() as c:
            if KEY in words:
                fill(node)
            c.must("MSET", "{b}long", "ab" * 2000, "{b}short", "ab" * 1000)
            c.must("MULTI")
            for _ in range(WALKS // 1000):
                equal(set(c.pipeline([words] * 1000)), {("+", b"QUEUED")})
            c.send("EXEC")
            wait_until(lambda: int(node.info("stats")["keyspace_hits"]) > 4, 30, "the read runs")
            must(node, "REPLICAOF", "127.0.0.1", free_port())
            equal([role(node), node.stop()], ["slave", 0])
