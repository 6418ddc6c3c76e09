"""Atomic slot migrations of Redis 8 and Valkey 9, as their Cairn replicas and an import of their files meet them."""
import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterator

from harness.cluster import Cluster, take_all_slots
from harness.peers import program, redis8, valkey9
from harness.replicas import follow, syncs, wait_caught_up, wait_linked
from harness.runner import equal, test, true
from harness.server import Server, wait_until

SLOT, TAG = 3300, "{b}"
KEYS = [f"{TAG}{i}" for i in range(200)]


def count(node: Server) -> int:
    with node.connect() as c:
        return int(c.must("CLUSTER", "COUNTKEYSINSLOT", SLOT))


class Mixed:
    """Three masters of Redis or Valkey. The first has KEYS."""

    def __init__(self, cluster: Cluster, is_valkey: bool) -> None:
        self.cluster, self.is_valkey = cluster, is_valkey
        self.source, self.target = cluster.nodes[:2]
        with self.source.connect() as c:
            c.pipeline([("SET", key, 1) for key in KEYS[1:]] + [("SADD", KEYS[0], *range(2000))])

    def add_replica(self, master: Server) -> Server:
        replica: Server = self.cluster.add_server(cluster_node_timeout=30000)
        with replica.connect() as r:
            for node in self.cluster.nodes[:-1]:
                r.must("CLUSTER", "MEET", "127.0.0.1", node.port)
            wait_until(lambda: r.command("CLUSTER", "REPLICATE", self.cluster.id_of(master))[0] == "+", 60, "it knows its master")
        wait_linked(replica)
        return replica

    def start(self, source: Server, target: Server) -> None:
        with source.connect() as s, target.connect() as t:
            if self.is_valkey:
                s.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT + 1, "NODE", self.cluster.id_of(target))
            else:
                wait_until(lambda: t.command("CLUSTER", "MIGRATION", "IMPORT", SLOT, SLOT + 1)[0] != "-", 60, "the migration starts")

    def hold(self, held: bool) -> None:
        """A held migration copies the keys and does not finish."""
        with self.source.connect() as s:
            if self.is_valkey:
                s.must("DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", int(held))
            else:
                s.must("DEBUG", "ASM-FAILPOINT", *(("migrate-main-channel", "handoff-prep") if held else ("", "")))

    def cancel(self) -> None:
        with self.source.connect() as s, self.target.connect() as t:
            if self.is_valkey:
                s.must("CLUSTER", "CANCELSLOTMIGRATIONS")
            else:
                t.must("CLUSTER", "MIGRATION", "CANCEL", "ALL")

    def wait_owner(self, owner: Server) -> None:
        wait_until(lambda: all(self.cluster.owner(SLOT, node) is owner for node in self.cluster.nodes), 60, "all know the slot's owner")


@contextlib.contextmanager
def mixed(name: str) -> Iterator[Mixed]:
    with Cluster(3, [program(name, name)] * 3, enable_debug_command="yes", repl_diskless_sync_delay=0, cluster_node_timeout=30000,
                 appendfsync="always") as cluster:
        yield Mixed(cluster, name == "valkey-server")


def imported_keys(node: Server, name: str) -> int:
    """How many keys a Cairn has that imports this file or directory of the node."""
    server = Server(appendonly=None)
    path = os.path.join(node.folder, name)
    (shutil.copytree if os.path.isdir(path) else shutil.copy)(path, os.path.join(server.folder, name))
    with server, server.connect() as c:
        return int(c.must("DBSIZE"))


def register(name: str) -> None:
    @test(f"replicas of {name} follow a slot that leaves and returns, and deleted keys stay deleted")
    def _() -> None:
        with mixed(name) as m:
            of_source, of_target = m.add_replica(m.source), m.add_replica(m.target)
            m.start(m.source, m.target)
            m.wait_owner(m.target)
            wait_until(lambda: [count(of_source), count(of_target)] == [0, len(KEYS)], 60, "the replicas follow")
            equal([imported_keys(node, "appendonlydir") for node in (m.source, m.target)], [0, len(KEYS)])
            equal(count(of_source.restart(kill=True)), 0)
            with m.target.connect() as t:
                t.must("DEL", *KEYS[50:])
            m.start(m.target, m.source)
            m.wait_owner(m.source)
            wait_until(lambda: [count(of_source), count(of_target)] == [50, 0], 60, "the replicas follow")
            for replica, master in ((of_source, m.source), (of_target, m.target)):
                wait_caught_up(replica, master)
                equal([replica.info("replication")["slave_commands_not_applied"], syncs(master)[0]], ["0", 1])
            with of_source.connect() as r:
                r.must("CLUSTER", "FAILOVER", "TAKEOVER")
                m.wait_owner(of_source)
                m.cluster.wait_ok()
                equal(sorted(r.must("KEYS", "*")), sorted(key.encode() for key in KEYS[:50]))

    @test(f"what {name} has not finished importing is hidden on its replicas, dropped at a failover, and left out of an import")
    def _() -> None:
        with mixed(name) as m:
            by_stream = m.add_replica(m.target)
            m.hold(True)
            for cancelled in (True, False):
                m.start(m.source, m.target)
                wait_until(lambda: count(by_stream) == len(KEYS), 60, "the keys arrive")
                if cancelled:
                    by_stream.restart(kill=True)
                    m.cancel()
                    wait_until(lambda: count(by_stream) == 0, 60, "the keys are dropped")
                    wait_until(lambda: not os.path.exists(os.path.join(by_stream.folder, "slot-imports")), 60, "the import is forgotten")
                    equal(m.cluster.owner(SLOT, by_stream), m.source)
            by_full_sync = m.add_replica(m.target)
            equal(count(by_full_sync), len(KEYS))
            with m.target.connect() as t:
                t.must("SAVE")
            equal(imported_keys(m.target, "dump.rdb"), 0)
            with by_stream.connect() as a, by_full_sync.connect() as b:
                wait_until(lambda: [a.must("DBSIZE"), b.must("DBSIZE")] == [0, 0], 60, "the keys are hidden")
                m.target.kill()
                b.must("CLUSTER", "FAILOVER", "TAKEOVER")
            wait_until(lambda: [count(by_full_sync), count(by_stream)] == [0, 0], 60, "the keys are dropped")
            equal([m.cluster.owner(SLOT, by_full_sync), count(m.source)], [m.source, len(KEYS)])


register("redis-server")
register("valkey-server")


@test("a replica that takes over before Redis has trimmed a slot that it gave away drops the keys itself")
def _() -> None:
    with mixed("redis-server") as m:
        replica = m.add_replica(m.source)
        with m.source.connect() as s, replica.connect() as r:
            s.must("DEBUG", "ASM-TRIM-METHOD", "none")
            m.cluster.wait_ok()
            m.start(m.source, m.target)
            m.wait_owner(m.target)
            equal(count(replica), len(KEYS))
            m.source.kill()
            r.must("CLUSTER", "FAILOVER", "TAKEOVER")
        wait_until(lambda: count(replica) == 0, 60, "the keys are dropped")
        equal(count(m.target), len(KEYS))


@test("a replica applies Valkey's FLUSHSLOT in all databases and inside MULTI, and so does an import")
def _() -> None:
    with valkey9(cluster=True, cluster_databases=4, repl_diskless_sync_delay=0, appendfsync="always") as master, Server() as replica, \
            master.connect() as m:
        take_all_slots(m)
        follow(replica, master)
        m.pipeline([("SET", KEYS[0], 1), ("SELECT", 2), ("SET", KEYS[0], 1), ("SET", "other", 1), ("SELECT", 0), ("SET", "other", 1)])
        replies = m.pipeline([("MULTI",), ("SET", KEYS[1], 1), ("CLUSTER", "FLUSHSLOT", SLOT), ("SET", KEYS[2], 1), ("EXEC",)])
        equal(replies[-1][0], "*")
        equal(m.must("WAIT", 1, 60000), 1)
        for _ in range(2):
            with replica.connect() as r:
                equal(sorted(r.must("KEYS", "*")), [b"other", KEYS[2].encode()])
                r.must("SELECT", 2)
                equal(r.must("KEYS", "*"), [b"other"])
            replica.restart(kill=True)
        equal(imported_keys(master, "appendonlydir"), 2)


@test("a replica takes a full sync when its master trims more keys than one transaction should hold")
def _() -> None:
    with redis8(cluster=True, appendonly="no", repl_diskless_sync_delay=0, enable_debug_command="yes",
                cluster_require_full_coverage="no") as master, Server() as replica, master.connect() as m, replica.connect() as r:
        take_all_slots(m)
        m.must("DEBUG", "POPULATE", 100_001, TAG)
        m.must("SET", "other", 1)
        follow(replica, master)
        m.must("CLUSTER", "DELSLOTS", SLOT)
        m.must("TRIMSLOTS", "RANGES", 1, SLOT, SLOT)
        wait_until(lambda: r.must("DBSIZE") == 1, 60, "the keys are gone")
        m.must("SET", "other", 2)
        equal([m.must("WAIT", 1, 60000), r.must("GET", "other"), syncs(master)[0]], [1, b"2", 2])
        true("stream_deletes_too_many keys=100001" in replica.log_tail(100), "the log gives the reason")


@test("valkey-cli reshards a Cairn cluster by atomic slot migration")
def _() -> None:
    with Cluster(3) as cluster, cluster.nodes[0].connect() as c:
        source, target = cluster.nodes[:2]
        c.pipeline([("SET", key, 1) for key in KEYS])
        done = subprocess.run([program("valkey-server", "valkey-cli"), "--cluster", "reshard", source.address, "--cluster-yes",
                               "--cluster-from", cluster.id_of(source), "--cluster-to", cluster.id_of(target), "--cluster-slots", "4000",
                               "--cluster-use-atomic-slot-migration"], capture_output=True, text=True, timeout=200)
        equal(done.returncode, 0, done.stdout[-500:] + done.stderr)
        wait_until(lambda: [count(source), count(target)] == [0, len(KEYS)], 60, "the keys have moved")
