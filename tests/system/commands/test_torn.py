"""What other clients change on the node during an EXEC or a script does not make its second half fail."""
import contextlib
import itertools
import socket
from typing import Any, Iterator

from harness.cluster import Cluster
from harness.resp import Connection, ConnectionLost
from harness.runner import equal, test
from harness.server import Server, free_port, must, wait_until

Words = tuple[Any, ...]
FROM, TO, GATE = "{b}from", "{b}to", "{b}gate"
CREDIT = ("INCRBY", TO, 10)
SCRIPT = "return redis.call('INCRBY', KEYS[1], 10)"
LIBRARY = "#!lua name=bank\nredis.register_function('credit', function(keys) return redis.call('INCRBY', keys[1], %d) end)"
BY_SCRIPT, BY_FUNCTION = ("EVAL", SCRIPT, 1, TO), ("FCALL", "credit", 1, TO)
# INFO makes a script or transaction leave its worker, which the test's other connections need.
WHOLE_SCRIPT = ("redis.call('INFO', 'server') redis.call('DECRBY', KEYS[1], 10) redis.call(unpack(ARGV)) redis.call('GET', KEYS[2]) "
                "return redis.call('INCRBY', KEYS[2], 10)")


@contextlib.contextmanager
def half_done(node: Server, c: Connection, credit: Words | None) -> Iterator[None]:
    """Moves 10 from one key to another, by EXEC or else by a script. A MIGRATE in between waits until the block has ended."""
    port = free_port()
    pause = ("MIGRATE", "127.0.0.1", port, GATE, 0, 600000, "COPY")
    c.must("MSET", FROM, 100, TO, 0, GATE, "")
    with socket.create_server(("127.0.0.1", port)) as target:
        target.settimeout(30)
        if credit is None:
            c.send("EVAL", WHOLE_SCRIPT, 3, FROM, TO, GATE, *pause)
        else:
            c.pipeline([("MULTI",), ("DECRBY", FROM, 10), pause, credit])
            c.send("EXEC")
        with target.accept()[0] as link:
            yield
            link.sendall(b"+OK\r\n+OK\r\n")
            try:
                c.read()
            except ConnectionLost:      # the link must stay open until MIGRATE has its answer, so wait for the slot instead
                must(node, "EXISTS", GATE)


def check_whole(node: Server, what: Any) -> None:
    equal(must(node, "MGET", FROM, TO), [b"90", b"10"], str(what))


@test("a running EXEC or script keeps its permissions when its user is changed or deleted")
def _() -> None:
    changes = (("ACL", "DELUSER", "app"), ("ACL", "SETUSER", "app", "resetkeys"))
    with Server(lua_time_limit=600000) as node:
        for keys, credit, change in itertools.product(("~*", "~{b}*"), (CREDIT, None), changes):
            must(node, "ACL", "SETUSER", "app", "reset", "on", ">pw", keys, "&*", "+@all")
            with node.connect() as c:
                c.must("AUTH", "app", "pw")
                with half_done(node, c, credit):
                    must(node, *change)
                check_whole(node, (keys, credit, change))
                if change[1] == "SETUSER":
                    equal(c.command("EVAL", "return redis.call('GET', ARGV[1])", 0, TO)[0], "-", "the next script")


@test("a script in a running EXEC may write although the node has begun to refuse writes")
def _() -> None:
    with Server() as node, node.connect() as c:
        c.must("FUNCTION", "LOAD", LIBRARY % 10)
        for credit, directive in itertools.product((BY_SCRIPT, BY_FUNCTION), ("min-replicas-to-write", "maxmemory")):
            with half_done(node, c, credit):
                must(node, "CONFIG", "SET", directive, 1)
            check_whole(node, (credit, directive))
            equal(c.pipeline([("MULTI",), credit, ("EXEC",)])[-1][1][0][0], "-", "the next transaction")
            must(node, "CONFIG", "SET", directive, 0)


@test("REPLICAOF waits for the second half of a transaction")
def _() -> None:
    with Server(replica_serve_stale_data="no", lua_time_limit=600000) as node, Server(requirepass="unknown") as master:
        for credit in (BY_SCRIPT, None):
            with node.connect() as c, node.connect() as admin, node.connect() as other:
                with half_done(node, c, credit):
                    admin.send("REPLICAOF", "127.0.0.1", master.port)
                    wait_until(lambda: other.command("GET", "elsewhere")[0] == "-", 30, "the node refuses reads")
                equal(admin.read(), ("+", b"OK"))
                admin.must("REPLICAOF", "NO", "ONE")
            check_whole(node, credit)


@test("a running EXEC keeps the scripts and functions that another client flushes or replaces")
def _() -> None:
    with Server() as node, node.connect() as c:
        by_sha = ("EVALSHA", c.must("SCRIPT", "LOAD", SCRIPT), 1, TO)
        for credit, change in ((by_sha, ("SCRIPT", "FLUSH")), (BY_FUNCTION, ("FUNCTION", "FLUSH")),
                               (BY_FUNCTION, ("FUNCTION", "LOAD", "REPLACE", LIBRARY % 20))):
            c.must("FUNCTION", "LOAD", "REPLACE", LIBRARY % 10)
            with half_done(node, c, credit):
                must(node, *change)
            check_whole(node, change)


@test("an EXEC sees its own changes of scripts and functions")
def _() -> None:
    with Server() as node, node.connect() as c:
        by_sha = ("EVALSHA", c.must("SCRIPT", "LOAD", SCRIPT), 1, TO)
        replies = c.pipeline([("MULTI",), by_sha, ("SCRIPT", "FLUSH"), by_sha, ("SCRIPT", "LOAD", SCRIPT), by_sha,
                              ("FUNCTION", "LOAD", LIBRARY % 1), BY_FUNCTION, ("FUNCTION", "FLUSH"), BY_FUNCTION, ("EXEC",)])[-1][1]
        equal([value if kind == ":" else kind for kind, value in replies[::2]], [10, "-", 20, 21, "-"])


@test("a shutdown during a script of an EXEC commits none of that transaction")
def _() -> None:
    endless, debit = ("EVAL", "while true do end", 1, TO), ("DECRBY", FROM, 10)
    for queue in ([("INFO", "server"), debit, endless], [endless, debit]):
        with Server() as node, node.connect() as c, node.connect() as admin:
            c.must("SET", FROM, 100)
            c.pipeline([("MULTI",), *queue])
            c.send("EXEC")
            wait_until(lambda: admin.must("FUNCTION", "STATS")[1] is not None, 30, "the script runs")
            admin.send("SHUTDOWN", "NOSAVE")
            node.wait_end()
            equal(must(node.start(), "GET", FROM), b"100", str(queue))


@test("a transaction on a slot that is moving key by key ends whole when the cluster goes down")
def _() -> None:
    with Cluster(3, lua_time_limit=600000) as cluster:
        node = cluster.owner_of(TO)
        slot, target = must(node, "CLUSTER", "KEYSLOT", TO), next(other for other in cluster.nodes if other is not node)
        must(node, "MSET", FROM, 0, TO, 0, GATE, "")
        must(node, "CLUSTER", "SETSLOT", slot, "MIGRATING", cluster.id_of(target))
        for credit in (BY_SCRIPT, None):
            with node.connect() as c, half_done(node, c, credit):
                must(node, "CLUSTER", "DELSLOTS", slot + 1)
                wait_until(lambda: cluster.info(node)["cluster_state"] == "fail", 30, "the cluster is down")
            must(node, "CLUSTER", "ADDSLOTS", slot + 1)
            cluster.wait_ok()
            check_whole(node, credit)


@test("a running EXEC cannot subscribe to a channel that its user has just lost")
def _() -> None:
    with Server() as node, node.connect() as c:
        with half_done(node, c, ("SUBSCRIBE", "news")):
            must(node, "ACL", "SETUSER", "default", "resetchannels")
        equal(must(node, "PUBSUB", "CHANNELS"), [])
