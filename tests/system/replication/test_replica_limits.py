"""Replicas keep up when the log is trimmed during their full sync, and when a Redis or Valkey master exceeds a limit of Cairn."""
import binascii
import pathlib
import time

from harness.big_keys import pour
from harness.bounded import MB, Watched
from harness.control import control, control_state
from harness.full_sync import SHORT_LOG, outrun_replicas, write_and_flush
from harness.in_sync import ask
from harness.library import shared_library
from harness.peers import valkey9
from harness.proxy import Proxy
from harness.replicas import check_promoted_only_on_demand, check_refuses_reads, follow, syncs, wait_caught_up, wait_linked
from harness.runner import equal, test, true
from harness.server import Server, must, redis, temporary_folder, wait_until
from harness.snapshots import digest

YEAR_9999_MS = 253402300799000


@test("the log is kept while Redis loads its full sync, and is trimmed once it has caught up")
def _() -> None:
    with Server(**SHORT_LOG) as master, redis(key_load_delay=3000) as replica, master.connect() as c:
        pour(c, (("SET", i, i) for i in range(1000)))
        must(replica, "REPLICAOF", "127.0.0.1", master.port)
        wait_until(lambda: "copy_sent" in master.log_tail(), 30, "the file is sent")
        write_and_flush(master)
        wait_linked(replica)
        wait_caught_up(replica, master)
        equal([syncs(master)[0], must(replica, "DBSIZE")], [1, 1010])
        outrun_replicas(master)


@test("a replica that takes long to install its full sync goes on with the stream, also if its link has broken meanwhile")
def _() -> None:
    for breaks in (False, True):
        stall = pathlib.Path(temporary_folder(), "stall")
        slow = {"LD_PRELOAD": shared_library("slow_sync"), "SLOW_SYNC_FILE": str(stall)}
        with Server(repl_copy_files="no", repl_ping_replica_period=1, **SHORT_LOG) as master, Proxy(master.port) as gate:
            must(master, "SET", "k", 1)
            gate.shut = True
            with Server(env=slow, replicaof=["127.0.0.1", gate.port], repl_timeout=10) as replica:
                stall.touch()
                gate.shut = False
                wait_until(lambda: "copy_sent" in master.log_tail(), 30, "the file is sent")
                time.sleep(1 if breaks else 11)
                if breaks:
                    write_and_flush(master)
                    must(master, "CLIENT", "KILL", "TYPE", "replica")
                    write_and_flush(master)
                    time.sleep(1)
                stall.unlink()
                wait_caught_up(replica, master)
                equal(syncs(master), (1, int(breaks)))


@test("a master serves its clients while it records its first replica, and counts the acknowledgement only afterwards")
def _() -> None:
    stall = pathlib.Path(temporary_folder(), "stall")
    slow = {"LD_PRELOAD": shared_library("slow_sync"), "SLOW_SYNC_FILE": str(stall)}
    with Server(env=slow, workers=1) as master, master.connect(timeout=10) as client, master.connect() as replica:
        client.must("SET", "k", 1)
        client.must("WAITAOF", 1, 0, 0)
        info = master.info("replication")
        replica.must("PSYNC", info["master_replid"], 1)
        stall.touch()
        replica.send("REPLCONF", "ACK", info["master_repl_offset"])
        file = pathlib.Path(master.folder, "log", "control")
        wait_until(lambda: b"started_empty:0" in file.read_bytes(), 30, "the control file is written, and its sync hangs")
        equal(client.must("WAIT", 0, 0), 0)
        stall.unlink()
        equal(client.must("WAIT", 1, 0), 1)
        equal(master.restart(kill=True).info("replication")["started_empty"], "0")


@test("a replica that has taken a full sync does not pass on a checkpoint from before it")
def _() -> None:
    with Server(repl_copy_hold_seconds=0, **SHORT_LOG) as master, Proxy(master.port) as gate, Server() as last:
        with Server(replicaof=["127.0.0.1", gate.port], repl_copy_hold_seconds=3600) as middle:
            must(master, "SET", "k", "old")
            wait_linked(middle)
            follow(last, middle)
            gate.shut = True
            gate.cut()
            must(master, "SET", "k", "new")
            outrun_replicas(master)
            gate.shut = False
            wait_until(lambda: must(last, "GET", "k") == b"new", 30, "the last replica has the write")
            equal(syncs(middle)[0], 2)


@test("a result of a Redis master that does not fit into a frame comes by a full sync, also after a crash and without the marker")
def _() -> None:
    with redis(repl_diskless_sync_delay=0) as master, master.connect() as c:
        c.must("SADD", "source", *("%0100d" % i for i in range(20000)))
        with Server(replicaof=["127.0.0.1", master.port], enable_debug_command="yes") as node:
            wait_linked(node)
            must(node, "DEBUG", "FRAME-LIMIT", 1100000)
            c.must("COPY", "source", "copy")
            wait_until(lambda: ask(node, "SCARD", "copy") == "20000", 30, "the copy arrives")
            wait_linked(node)
            c.must("CONFIG", "SET", "repl-diskless-sync-delay", 3600)
            c.pipeline([("MULTI",), ("SET", "first", 1), ("SUNIONSTORE", "result", "source"), ("DEL", "source"), ("EXEC",)])
            wait_until(lambda: node.info("replication")["master_link_status"] == "down", 30, "the replica gives up")
            check_refuses_reads(node, "first")
            check_refuses_reads(node.restart(kill=True), "first")
            node.kill()
            control(node, "--forget", "unapplied")
            check_refuses_reads(node.start(), "first")
            c.must("CONFIG", "SET", "repl-diskless-sync-delay", 0)
            wait_linked(node)
            equal([must(node, "SCARD", "result"), must(node, "EXISTS", "source")], [20000, 0])
            equal([syncs(master)[1], control_state(node)["lacks_change"]], [0, "0"])


def give_up_halfway(master: Server, node: Server) -> None:
    """Leaves the replica with only the first write of a transaction, and without a full sync."""
    with master.connect() as c:
        c.must("SADD", "source", *("%0100d" % i for i in range(20000)))
        follow(node, master)
        must(node, "DEBUG", "FRAME-LIMIT", 1100000)
        c.must("CONFIG", "SET", "repl-diskless-sync-delay", 3600)
        c.pipeline([("MULTI",), ("SET", "first", 1), ("SUNIONSTORE", "result", "source"), ("SET", "last", 1), ("EXEC",)])
    wait_until(lambda: node.info("replication")["master_link_status"] == "down", 30, "the replica gives up")


@test("a replica with half of a transaction is promoted only if replica-skip-unapplied allows it")
def _() -> None:
    with redis(repl_diskless_sync_delay=0) as master, Server(enable_debug_command="yes") as node:
        give_up_halfway(master, node)
        check_promoted_only_on_demand(node)
        equal(must(node.restart(kill=True), "MGET", "first", "last"), [b"1", None])


@test("a replica with half of a transaction starts as a master only if replica-skip-unapplied allows it")
def _() -> None:
    with redis(repl_diskless_sync_delay=0) as master, Server(enable_debug_command="yes") as node:
        give_up_halfway(master, node)
        node.kill()
        for _attempt in range(2):
            node.spawn()
            equal(node.wait_end(), 1)
            true("cannot start without replicaof: this replica lacks a change" in node.log_tail(2), node.log_tail())
        node.options["replica_skip_unapplied"] = "yes"
        equal([node.start().info("replication")["role"], must(node, "MGET", "first", "last")], ["master", [b"1", None]])


@test("a transaction of a Redis master that reads or changes many long values stays within the replica's memory", seconds=300)
def _() -> None:
    keys = range(1500)
    with redis(appendonly="no", repl_diskless_sync_delay=0) as master, Watched() as node, master.connect() as c:
        pour(c, (("SETRANGE", key, 100000, key) for key in keys))
        follow(node, master)
        must(node, "DEBUG", "MACHINE-MEMORY", 64 * MB)
        c.pipeline([("MULTI",), *(("BITOP", "NOT", "last", key) for key in keys), ("EXEC",)])
        wait_caught_up(node, master)
        node.check_peak("reading")
        equal(syncs(master)[0], 1)
        c.pipeline([("MULTI",), *(("EXPIRE", key, 100000) for key in keys), ("EXEC",)])
        wait_until(lambda: f"expires={len(keys)}," in node.info("keyspace")["db0"], 120, "all keys have their expiry")
        node.check_peak("changing")


@test("a field that expires later than Redis allows comes from Valkey by replication and by RESTORE, and survives kill -9")
def _() -> None:
    with valkey9(repl_diskless_sync_delay=0) as master, Server() as replica, Server() as other, master.connect() as c:
        follow(replica, master)
        c.must("HSET", "h", "f", "v")
        c.must("HPEXPIREAT", "h", YEAR_9999_MS, "FIELDS", 1, "f")
        must(other, "RESTORE", "h", 0, c.must("DUMP", "h"))
        equal(c.must("WAIT", 1, 20000), 1)
        for node in (other, replica):
            node.restart(kill=True)
            equal(must(node, "HPEXPIRETIME", "h", "FIELDS", 1, "f"), [YEAR_9999_MS])


@test("DEBUG POPULATE is refused on a replica")
def _() -> None:
    with Server() as master, Server(enable_debug_command="yes") as replica, replica.connect() as c:
        follow(replica, master)
        equal([c.command("DEBUG", "POPULATE", 10)[1][:8], c.must("DBSIZE")], [b"READONLY", 0])


@test("a replica with several apply threads stays within its memory when short requests change long values", seconds=300)
def _() -> None:
    keys = range(200)
    with Server(enable_debug_command="yes") as master, Watched(repl_apply_threads=4) as replica, master.connect() as c:
        pour(c, (("JSON.SET", key, "$", '{"n":1,"text":"%0600000d"}' % key) for key in keys))
        follow(replica, master)
        replica.pause()
        pour(c, (words for key in keys for words in (("JSON.NUMINCRBY", key, "$.n", key), ("RPUSH", f"list{key % 9}", key))))
        replica.resume()
        wait_caught_up(replica, master)
        replica.check_peak("JSON.NUMINCRBY")
        replica.restart(kill=True)
        equal(digest(replica), digest(master))


def add_uneven_batch_test(what: str, prepare: tuple[object, ...], change: tuple[object, ...], count: int) -> None:
    """All long values belong to one apply thread. The others finish their short commands long before it has filled the memory."""
    @test(f"a replica stays within its memory when one of its apply threads {what}", seconds=300)
    def _() -> None:
        names = [f"key{i}" for i in range(8 * count)]
        long = [name for name in names if binascii.crc_hqx(name.encode(), 0) % 4 == 0][:count]
        short = [name for name in names if binascii.crc_hqx(name.encode(), 0) % 4 != 0][:count // 2]
        with Server(enable_debug_command="yes") as master, Watched(repl_apply_threads=4) as replica, master.connect() as c:
            pour(c, ((prepare[0], key, *prepare[1:]) for key in long))
            follow(replica, master)
            replica.pause()
            batch = [words for i, key in enumerate(short) for words in
                     ((change[0], long[2 * i], *change[1:]), (change[0], long[2 * i + 1], *change[1:]), ("INCR", key))]
            for first in range(0, len(batch), 30):  # pipelined, because a replica applies commands that trickle in one by one
                equal([reply for reply in c.pipeline(batch[first:first + 30]) if reply[0] == "-"], [])
            replica.resume()
            wait_caught_up(replica, master)
            replica.check_peak(change[0])
            true(int(replica.info("replication")["slave_apply_wave_commands"]) > 0, "the apply threads were used")
            equal(digest(replica), digest(master))


add_uneven_batch_test("changes long values on disk", ("JSON.SET", "$", '{"n":1,"text":"%01000000d"}' % 0),
                      ("JSON.NUMINCRBY", "$.n", 1), 110)
add_uneven_batch_test("makes short strings long", ("SET", "v"), ("SETRANGE", 260000, "v"), 400)


def add_stream_test(what: str, *lines: str) -> None:
    @test(f"a stream with {what}, and its copy, are the same on a replica and after kill -9")
    def _() -> None:
        with Server(enable_debug_command="yes") as master, Server(enable_debug_command="yes") as replica, master.connect() as c:
            follow(replica, master)
            pour(c, (line.split() for line in (*lines, "COPY s copy")))
            wanted = digest(master)
            equal([c.must("WAIT", 1, 20000), digest(replica)], [1, wanted])
            master.restart(kill=True)
            equal(digest(master), wanted)


add_stream_test("counters that have wrapped", "XADD s 1 f v", f"XSETID s 1 ENTRIESADDED {2**63 - 1}",
                f"XGROUP CREATE s g 1 ENTRIESREAD {2**63 - 1}", "XADD s 2 f v", "XREADGROUP GROUP g c STREAMS s >")
add_stream_test("a claim that repeats FORCE", "XGROUP CREATE s g 0 MKSTREAM", "XCLAIM s g c 0 0-0 5-0 FORCE FORCE JUSTID")


@test("the copy of a stream whose last ID is below a deleted one survives kill -9")
def _() -> None:
    with Server(enable_debug_command="yes") as node:
        must(node, "RESTORE", "s", 0, bytes.fromhex("13000001000000050001000a009a70f4db45a8124f"))    # last ID 1-0, deleted 5-0
        must(node, "COPY", "s", "copy")
        wanted = digest(node)
        node.restart(kill=True)
        equal(digest(node), wanted)
