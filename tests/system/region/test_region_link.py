"""A master and its standby nodes: it never waits for them, keeps its log for them within limits, and moves slots only as a whole."""
import os
from typing import Any

from harness.cluster import cli
from harness.disk import own_disk
from harness.in_sync import field
from harness.moving import finished
from harness.regions import RegionCluster, slot_of
from harness.replicas import follow, offset, syncs
from harness.resp import Connection
from harness.rewinding import log_of
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until
from harness.shards import fail_over
from harness.wide_link import WideLink

SHORT_LOG: dict[str, Any] = {"wal_segment_bytes": "128kb", "wal_floor_bytes_max": "256kb", "wal_retention_bytes": 0,
                             "repl_copy_hold_seconds": 0}
FILES = ["capa", "cairn-files-1", "capa", "cairn-format-8"]


def write_megabytes(node: Server, megabytes: int, keys: int = 4) -> None:
    with node.connect() as c:
        for i in range(megabytes * 16):
            c.must("SET", f"key{i % keys}", os.urandom(1 << 16))


def log_start(node: Server) -> int:
    return int(field(node, "repl_backlog_first_byte_offset"))


def stalled_standby(master: Server, *capabilities: str) -> Connection:
    """A connection that is being sent a full sync as a standby node, and does not read it."""
    c = master.connect()
    c.must("REPLCONF", "cairn-generation", 1, "standby", 1)
    c.must("REPLCONF", "capa", "eof", *capabilities)
    c.send("PSYNC", "?", -1)
    true(c.line().strip().startswith(b"+FULLRESYNC"), "the full sync begins")
    return c


@test("a master refuses a replica of another generation, and a malformed announcement")
def _() -> None:
    with Server() as master, master.connect() as c:
        for words in (("x", "standby", 1), (-1, "standby", 1), (1, "active", 1), (1, "standby", 2)):
            equal(c.command("REPLCONF", "cairn-generation", *words), ("-", b"ERR syntax error"))
        true(c.command("REPLCONF", "cairn-generation", 2, "standby", 1)[1].startswith(b"TRYAGAIN"), "the announcement is refused")
        true(c.command("PSYNC", "?", -1)[1].startswith(b"TRYAGAIN"), "so is PSYNC")


@test("a stalled full sync of a standby node does not delay that of a local replica, by files or by RDB", seconds=300)
def _() -> None:
    with Server(repl_copies_max=1, repl_timeout=3600) as master:
        write_megabytes(master, 16, keys=1000)
        with stalled_standby(master, *FILES), stalled_standby(master):
            equal(field(master, "copies_running"), "1")
            for by_files in ("yes", "no"):
                with Server(repl_copy_files=by_files) as replica:
                    follow(replica, master)


@test("a stalled full sync of a standby node is given up before its log fills the master's disk", seconds=300)
def _() -> None:
    with own_disk(128) as folder, Server(folder=folder, disk_free_min="32mb", repl_timeout=3600,
                                         **{**SHORT_LOG, "repl_copy_hold_seconds": 3600}) as master:
        with stalled_standby(master, *FILES), master.connect() as c:
            def fill_and_look() -> bool:
                """The store frees its temporary files in between, which makes room for more of the log."""
                while offset(master) < os.statvfs(folder).f_bavail * os.statvfs(folder).f_frsize - (24 << 20) and log_start(master) == 1:
                    c.must("SET", "key", bytes(1 << 17))
                return log_start(master) > 1

            wait_until(fill_and_look, 60, "the log is released")
            true("standby_copy_given_up" in log_of(master) and "log_space_low=1" not in log_of(master), master.log_tail())


@test("a standby node counts as no copy, and no move, failover or shutdown waits for it", seconds=300)
def _() -> None:
    with WideLink() as link, RegionCluster(shards=2, replicas=1, link=link, shutdown_timeout=3600, repl_timeout=3600,
                                           cluster_replica_no_failover="yes", cluster_node_timeout=15000) as r:
        source, master, _, replica = r.east
        with master.connect() as c:
            c.must("SET", "a", 1)
            r.wait_caught_up()
            equal(c.must("WAIT", 1, 0), 1)
            equal(c.must("WAITAOF", 0, 1, 0)[1], 1)
            equal((c.must("WAIT", 2, 300), c.must("WAITAOF", 0, 2, 300)[1]), (1, 1))
            equal([int(port) for _, port, _ in c.must("ROLE")[2]], [replica.port])
            equal((field(master, "connected_slaves"), field(master, "slave1")), ("1", "None"))
            c.must("CONFIG", "SET", "min-replicas-to-write", 2)
            true(c.command("SET", "a", 2)[1].startswith(b"NOREPLICAS"), "one local replica is not enough")
            c.must("CONFIG", "SET", "min-replicas-to-write", 0)
        must(source, "SET", "b", 1)
        link.cut()
        must(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot_of("b"), slot_of("b"), "NODE", master.id)
        equal(finished(source)["state"], "success")
        fail_over(replica)
        equal(source.stop(), 0)


@test("with a standby region, redis-cli moves each slot as a whole, also a master's last one", seconds=300)
def _() -> None:
    with RegionCluster(shards=2, cluster_node_timeout=15000) as r:
        source, target = r.east
        slot = slot_of("b")
        must(source, "MSET", *(word for i in range(50) for word in (f"{{b}}{i}", i)))
        must(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, slot - 2, slot + 1, 8191, "NODE", target.id)
        equal(finished(source)["state"], "success")
        with source.connect() as c:
            replies = c.pipeline([("MULTI",), ("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id), ("EXEC",)])
            true("while there is a standby region" in str(replies), str(replies))
        wait_until(lambda: must(source, "CLUSTER", "SLOTS") == must(target, "CLUSTER", "SLOTS"), 60, "the masters agree")
        cli("--cluster", "reshard", source.address, "--cluster-from", source.id, "--cluster-to", target.id, "--cluster-slots", 2,
            "--cluster-yes")
        true("cmdstat_migrate" not in source.info("commandstats"), "no key has moved by itself")
        equal([must(node, "CLUSTER", "COUNTKEYSINSLOT", slot) for node in r.east], [0, 50])
        true(all(b"[" not in must(node, "CLUSTER", "NODES") for node in r.east), "no slot is left open")
        wait_until(lambda: must(r.west[1], "DBSIZE") == 50, 60, "the standby follows")


@test("a standby resumes from the log of a replica that has restarted and taken over, and a lost region returns by rewind", seconds=300)
def _() -> None:
    with RegionCluster(shards=1, replicas=1, cluster_replica_no_failover="yes", cluster_node_timeout=15000, **SHORT_LOG) as r:
        (master, replica), (standby,) = r.east, r.west
        write_megabytes(master, 2)
        wait_until(lambda: all(log_start(node) > 1 << 20 for node in r.nodes), 60, "no node keeps what the standby has")
        standby.stop()
        write_megabytes(master, 3)
        r.wait_caught_up()
        replica.restart()
        r.wait_caught_up()
        must(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
        wait_until(lambda: r.masters() == [replica], 60, "the replica takes over")
        r.wait_caught_up()
        before = syncs(replica)[0]
        standby.start()
        r.wait_caught_up()
        equal(syncs(replica)[0], before, "full syncs")

        standby.stop()
        write_megabytes(replica, 3)
        r.wait_caught_up()
        r.kill(r.east)
        standby.start()
        r.promote()
        r.settle()
        write_megabytes(standby, 3)
        for node in r.east:
            node.start()
            r.wait_caught_up()
            equal((field(node, "rewinds"), field(node, "lost_writes")), ("1", "48"), node.log_tail())

        must(standby, "CONFIG", "SET", "region-log-retention-bytes", "1mb")
        master.kill()
        needed = offset(standby)
        write_megabytes(standby, 3)
        wait_until(lambda: log_start(standby) > needed, 60, "the limit applies")
        wait_until(lambda: "standby_log_released" in log_of(standby), 60, "the release is logged")
