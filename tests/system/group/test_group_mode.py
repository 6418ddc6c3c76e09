"""A replica group looks like one standalone server, and keeps doing so across failovers."""
import contextlib

from harness import certificates
from harness.group import Group
from harness.in_sync import Appender, ask, wait_field
from harness.resp import plain
from harness.runner import equal, test, true
from harness.server import PATIENCE, Server, free_port, redis, wait_until

SCRIPT = "redis.call('SELECT', 7) redis.call('SET', 'undeclared', 1) return redis.call('MSET', KEYS[1], 1, KEYS[2], 2)"
STANDALONE = [
    ("SET", "gone", 1), ("FLUSHALL",), ("MSET", "a", 1, "b", 2, "c", 3), ("RENAME", "c", "d"), ("MOVE", "a", 3),
    ("COPY", "b", "e", "DB", 4), ("SWAPDB", 3, 5), ("SELECT", 5), ("MULTI",), ("INCR", "a"), ("RPUSH", "list", 2, 1), ("EXEC",),
    ("MSET", "w1", 9, "w2", 8), ("SORT", "list", "BY", "w*", "GET", "w*"), ("EVAL", SCRIPT, 2, "x", "y"),
    ("EVAL", "#!lua flags=no-cluster\nreturn 1", 0), ("CLUSTER", "INFO"), ("CLUSTER", "FAILOVER"), ("ASKING",),
]


def contents(server: Server) -> list[tuple[int, bytes, bytes]]:
    with server.connect() as c:
        return [(db, key, c.must("GET", key) if key != b"list" else b" ".join(c.must("LRANGE", key, 0, -1)))
                for db in range(16) if c.must("SELECT", db) for key in sorted(c.must("KEYS", "*"))]


def refuses(server: Server, command: str, error: str) -> None:
    reply = ask(server, *command.split())
    true(reply.startswith("-") and error in reply, f"{command}: {reply}")


@test("a group answers like a standalone Redis, and has all databases after a failover and a crash of every node")
def _() -> None:
    with Group(cluster_node_timeout=15000) as group, redis() as reference:
        master, replica = group.master(), group.replicas()[0]
        with master.connect() as ours, reference.connect() as theirs:
            equal(ours.pipeline(STANDALONE), theirs.pipeline(STANDALONE))
            true(b"standalone" in ours.must("HELLO"), "HELLO names the mode")
        equal([master.info()[field] for field in ("redis_mode", "cluster_enabled", "role")], ["standalone", "0", "master"])
        refuses(replica, "SET a 1", "-READONLY")
        refuses(replica, "REPLICAOF NO ONE", "replica group")
        refuses(master, "CONFIG SET sync-replication no", "replica group")
        with replica.connect() as subscriber:
            subscriber.must("SUBSCRIBE", "news")
            subscriber.must("SSUBSCRIBE", "news")
            for command, kind in (("PUBLISH", b"message"), ("SPUBLISH", b"smessage")):
                ask(master, command, "news", "once")
                equal(plain(subscriber.read()), [kind, b"news", b"once"])
        equal(contents(group.fail_over()), contents(reference))
        for node in group.nodes:
            node.kill()
        equal(contents(group.start()), contents(reference))


@test("FAILOVER takes its options, loses no write, and closes the blocked clients and subscribers of the former master")
def _() -> None:
    with Group(count=4, witnesses=1, cluster_node_timeout=15000) as group:
        master, target, witness = group.master(), group.replicas()[-1], group.nodes[-1]
        refuses(target, "FAILOVER", "-ERR")
        refuses(master, "FAILOVER ABORT", "No failover in progress")
        refuses(master, "FAILOVER FORCE", "requires both")
        refuses(master, "FAILOVER TIMEOUT 0", "greater than 0")
        for port in (master.port, witness.port, 1, target.port + 65536):
            refuses(master, f"FAILOVER TO 127.0.0.1 {port}", "FAILOVER target")
        writer = Appender(group.data_nodes, "list")
        writer.wait_for_progress()
        with master.connect() as blocked, master.connect() as subscriber:
            subscriber.must("SUBSCRIBE", "news")
            blocked.send("BLPOP", "jobs", 0)
            wait_until(lambda: master.info("clients")["blocked_clients"] == "1", 30, "the client is blocked")
            equal(group.fail_over(to=target), target)
            true(subscriber.closed_by_server(PATIENCE) and blocked.closed_by_server(PATIENCE), "the former master closes its clients")
        writer.wait_for_progress()
        equal(ask(target, "FAILOVER", "TO", "127.0.0.1", master.port, "FORCE", "TIMEOUT", 60000), "OK")
        group.master([master])
        writer.wait_for_progress()
        writer.check(group.wait_healthy())
        target.pause()
        equal(ask(master, "FAILOVER", "TO", "127.0.0.1", target.port, "TIMEOUT", 60000), "OK")
        equal(master.state()["master_failover_state"], "failover-in-progress")
        refuses(master, "FAILOVER", "already in progress")
        equal(ask(master, "FAILOVER", "ABORT"), "OK")
        equal(ask(master, "FAILOVER", "TO", "127.0.0.1", target.port, "TIMEOUT", 50), "OK")
        wait_field(master, "master_failover_state", "no-failover")
        target.resume()
        equal(ask(master, "SET", "still", "master"), "OK")
        equal(group.wait_healthy(), master)


@test("a witness lets the last data node take over, and neither it nor a replica without its first sync shows empty data")
def _() -> None:
    with Group(witnesses=1) as group:
        master, replica, witness = group.master(), group.replicas()[0], group.nodes[-1]
        for command in ("GET a", "SET a 1", "DBSIZE", "SCAN 0", "FLUSHALL", "EVAL return 0", "FUNCTION FLUSH", "PUBLISH a b", "SUBSCRIBE a",
                        "PSYNC ? -1", "SYNC", "BGSAVE", "SNAPSHOT BEGIN"):
            refuses(witness, command, "-MASTERDOWN This node is a witness")
        equal((ask(witness, "PING"), witness.state()["role"]), ("PONG", "witness"))
        equal(ask(master, "SET", "a", 1), "OK")
        master.kill()
        group.master([replica])
        equal(ask(replica, "INCR", "a"), "2")
        equal(witness.info("keyspace"), {})
        master.wipe()
        master.restart(kill=True, masteruser="unknown", masterauth="wrong")
        wait_field(master, "role", "slave")
        refuses(master, "GET a", "-MASTERDOWN")


@test("a master that loses its majority closes its clients and refuses new ones until the others are back")
def _() -> None:
    with Group() as group:
        master = group.master()
        with master.connect() as blocked, master.connect() as subscriber:
            subscriber.must("SUBSCRIBE", "news")
            blocked.send("BLPOP", "jobs", 0)
            for node in group.others(master):
                node.pause()
            true(subscriber.closed_by_server(PATIENCE) and blocked.closed_by_server(PATIENCE), "the master closes its clients")
        for command in ("GET a", "SET a 1", "SUBSCRIBE news"):
            refuses(master, command, "-MASTERDOWN")
        equal([master.state()[field] for field in ("group_state", "group_ports_open")], ["waiting", "0"])
        wait_until(lambda: "majority" in master.state()["group_waiting_for"], 30, "the master says what it lacks")
        for node in group.others(master):
            node.resume()
        equal(ask(group.wait_healthy(), "INCR", "a"), "1")


@test("a large key that has just been renamed or moved survives a planned failover and a crash")
def _() -> None:
    with Group() as group:
        master = group.master()
        with master.connect() as c:
            c.pipeline([("SADD", "a", *range(first, first + 1000)) for first in range(0, 30000, 1000)])
            equal([kind for kind, _ in c.pipeline([("RENAME", "a", "b"), ("MOVE", "b", 3), ("FAILOVER", "TIMEOUT", 60000)])], list("+:+"))
        master = group.master(group.others(master))
        with master.connect() as c:
            equal([kind for kind, _ in c.pipeline([("SELECT", 3), ("MOVE", "b", 4), ("SWAPDB", 4, 5)])], list("+:+"))
        master.kill()
        with group.master().connect() as c:
            c.must("SELECT", 5)
            equal(sorted(map(int, c.must("SMEMBERS", "b"))), list(range(30000)))


@test("Redis and Cairn servers outside the group follow its master, and no write waits for them")
def _() -> None:
    with Group(cluster_node_timeout=15000) as group, contextlib.ExitStack() as stack:
        master = group.master()
        outsiders = [stack.enter_context(server) for server in (redis(), Server())]
        for turn in ("1", "2"):
            for outsider in outsiders:
                equal(ask(outsider, "REPLICAOF", "127.0.0.1", master.port), "OK")
                wait_field(outsider, "master_link_status", "up")
                outsider.pause()
            equal(ask(master, "INCR", "a"), turn)
            for outsider in outsiders:
                outsider.resume()
                wait_until(lambda: ask(outsider, "GET", "a") == turn, 30, "the write arrives")
            equal(master.state()["sync_members"], "3")
            master = group.fail_over()


@test("a node that returns with a certificate that it does not trust names the refusal, and is not taken for a clone")
def _() -> None:
    group = Group(**certificates.certificate(tls_cluster="yes", tls_replication="yes"))
    for node in group.nodes:
        node.options["tls_port"] = free_port()
    with group:
        node, other = group.replicas()[0], certificates.certificate()
        node.kill()
        node.options.update(tls_cert_file=other["tls_cert_file"], tls_key_file=other["tls_key_file"])
        node.start()
        wait_until(lambda: "Check its certificate" in node.state()["group_waiting_for"], 60, "the node names its certificate")
        wait_until(lambda: "refuse each other" in group.master().state()["group_waiting_for"], 60, "the master names the refusal")


@test("a group with a password and with TLS on the bus and for replication hands over when its master is stopped")
def _() -> None:
    group = Group(requirepass="secret", shutdown_on_sigterm="failover", shutdown_timeout=60, cluster_node_timeout=15000,
                  **certificates.certificate(tls_cluster="yes", tls_replication="yes"))
    for node in group.nodes:
        node.options["tls_port"] = free_port()
    with group:
        master = group.master()
        equal(group.replicas()[0].state()["master_port"], str(master.options["tls_port"]))
        equal(ask(master, "SET", "a", 1), "OK")
        equal(master.stop(), 0)
        true("shutdown_failover_done" in master.log_tail(100), master.log_tail())
        equal(ask(group.start(), "GET", "a"), "1")
