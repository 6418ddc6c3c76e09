"""Crashes and broken links in the middle of a rewind, and the cases in which a full sync takes its place."""
import os
import pathlib
import random
import subprocess
import time

from harness import big_keys
from harness.library import shared_library
from harness.peers import redis8
from harness.powercut import PoweredServer
from harness.proxy import Proxy
from harness.replicas import follow, syncs, wait_caught_up, wait_linked
from harness.resp import Connection
from harness.rewinding import OPTIONS, Writes, counters, diverge, has_ended_or_is_linked, log_of, pair, rejoin, run, writes
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server, temporary_folder, wait_until
from harness.snapshots import digest

SYNC_STEP = int(os.environ.get("CAIRN_SYNC_STEP", "4"))       # With 1, the process is killed at every sync of a rewind.
CUTS = int(os.environ.get("CAIRN_CUTS", "6"))
LIBRARY = "#!lua name=lost\nredis.register_function('lost', function() return 1 end)"


def large_values(c: Connection) -> None:
    big_keys.pour(c, (command for kind in ("hash", "zset") for command in big_keys.fill_commands(kind, kind, 0, 3000)))


def diverge_again(old: Server, new: Server, turn: int) -> None:
    """The two nodes have the same data, and `old` is the replica. Afterwards `new` is still a master, and database 3 is selected there."""
    wait_caught_up(old, new)
    run(old, writes("REPLICAOF NO ONE", f"HSET hash lost {turn}", f"SET lost:{turn} 1", "SELECT 3", "INCRBY counter 1000"))
    run(new, writes(f"ZADD zset {turn} later", f"SET later:{turn} 1", "SELECT 3", "INCR counter"))


def check_old_or_new(old: Server, new: Server, before: object) -> bool:
    """Starts `old` as a replica that cannot reach its master yet. Returns whether it had the new state."""
    with Proxy(new.port) as gate:
        gate.shut = True
        old.options["replicaof"] = ["127.0.0.1", gate.port]
        found = digest(old.start())
        true(found in (before, digest(new)), "the data is the old state or the new one")
        true(not os.path.exists(os.path.join(old.folder, "rewind")), "the links to the files are removed")
        run(new, writes("SELECT 3", "INCR counter"))
        follow(old, new)
    wait_caught_up(old, new)
    equal(digest(old), digest(new), "the data after the node has caught up")
    equal(counters(old)["rewinds"], int(found == before), "rewinds since the start")
    return bool(found != before)


@test("a rewind leaves the old state or the new one, at whichever sync the process is killed", seconds=900)
def _() -> None:
    trigger = pathlib.Path(temporary_folder(), "kill")
    outcomes = []
    with pair(large_values) as (new, old):
        old.env = {"LD_PRELOAD": shared_library("slow_sync"), "SLOW_SYNC_FILE": str(trigger)}
        old.restart(replicaof=["127.0.0.1", new.port])
        for sync in range(1, 400, SYNC_STEP):
            wait_linked(old)
            diverge_again(old, new, sync)
            before = digest(old)
            with Proxy(new.port) as gate:
                gate.shut = True
                run(old, writes(("REPLICAOF", "127.0.0.1", gate.port)))
                trigger.with_suffix(".new").write_bytes(b"." * sync)
                trigger.with_suffix(".new").rename(trigger)
                gate.shut = False
                wait_until(lambda: has_ended_or_is_linked(old), 60, "the rewind ends", 0.01)
                survived = old.process.poll() is None
                old.kill()
            trigger.unlink()
            outcomes.append(check_old_or_new(old, new, before))
            if survived:
                break
        print(f"      {outcomes.count(False)} times the old state, {outcomes.count(True)} times the new one")
        equal([outcomes[0], outcomes[-1], syncs(new)[0]], [False, True, 1], "the first and the last outcome, and the full syncs")


@test("a power cut during or after a rewind leaves the old state or the new one", seconds=300 + 20 * CUTS)
def _() -> None:
    rng = random.Random(seed_of(16))
    with pair(large_values) as (new, _), PoweredServer(appendfsync="always", **OPTIONS) as old:
        follow(old, new)
        took = 0.0
        for turn in range(CUTS):
            diverge_again(old, new, turn)
            before, began = digest(old), time.monotonic()
            run(old, writes(("REPLICAOF", "127.0.0.1", new.port)))
            if turn == 0:
                wait_until(lambda: has_ended_or_is_linked(old), 60, "the rewind ends", 0.005)
                took = min(time.monotonic() - began, 2)
            else:
                time.sleep(rng.uniform(0, took))
            old.cut()
            old.keep = rng.randrange(1 << 32) * (turn % 2)
            is_new = check_old_or_new(old, new, before)
            true(is_new or turn > 0, "a finished rewind is durable")


@test("a rewind that is cut off is repeated, and one whose bytes were altered gives way to a full sync")
def _() -> None:
    with pair(large_values) as (new, old), Proxy(new.port) as proxy:
        diverge_again(old, new, 1)
        proxy.cut_after = 20000
        rejoin(old, new, through=proxy)
        equal(proxy.cut_after, None, "the link was cut")
        diverge_again(old, new, 2)
        proxy.alter_at = 20000
        rejoin(old, new, rewinds=False, through=proxy)
        true("rewind_impossible reason=\"the rewind failed: a message of the rewind" in log_of(old), old.log_tail())


@test("a full sync takes the place of a rewind after FLUSHDB, SWAPDB or FUNCTION on either side, and beyond repl-rewind-max-keys")
def _() -> None:
    three, plain = writes("MSET a 1 b 2 c 3"), writes("SET plain 1")

    def check(lost: Writes, later: Writes, logger: Server, reason: str) -> None:
        before = len(log_of(logger)), syncs(new)[0]
        run(new, writes("SET shared 1"))
        wait_caught_up(old, new)
        run(old, writes("REPLICAOF NO ONE"))
        run(old, lost)
        run(new, later)
        rejoin(old, new, rewinds=False)
        true(reason in log_of(logger)[before[0]:], f"the log gives the reason '{reason}':\n{logger.log_tail()}")
        equal(syncs(new)[0], before[1] + 1, "full syncs")
        with old.connect() as a, new.connect() as b:
            wait_until(lambda: a.must("FUNCTION", "LIST") == b.must("FUNCTION", "LIST"), 60, "the same functions")

    with pair() as (new, old):
        for change, reason in ((writes("FLUSHDB"), "flushed or swapped"),
                               (writes("MULTI", "SWAPDB 0 1", "SET a 1", "EXEC"), "flushed or swapped"),
                               (writes(("FUNCTION", "LOAD", "REPLACE", LIBRARY)), "function libraries")):
            check(change, plain, old, reason)
            check(plain, change, new, reason)
        run(new, writes("FUNCTION FLUSH", "CONFIG SET repl-rewind-max-keys 2"))
        check(three, plain, old, "the master answered '-ERR Cannot rewind: repl-rewind-max-keys is 2'")
        run(old, writes("CONFIG SET repl-rewind-max-keys 2"))
        check(three, plain, old, "more than 2 keys")
        check(writes(("SET", "k" * 600000, 1)), plain, old, "longer than")
        run(old, writes("REPLICAOF NO ONE", "MSET a 5 b 6"))
        equal(rejoin(old, new), 2, "keys at the limit")
        before = counters(old), syncs(new)[0]
        run(old, writes("REPLICAOF NO ONE", "SET a 7", "CONFIG SET repl-rewind-max-keys 0"))
        follow(old, new)
        wait_caught_up(old, new)
        equal([counters(old), syncs(new)[0], digest(old)], [before[0], before[1] + 1, digest(new)], "with rewinds turned off")


@test("a full sync takes the place of a rewind when either log no longer reaches back to the branch point", seconds=240)
def _() -> None:
    def outgrow_log(server: Server) -> Writes:
        def write(c: Connection) -> None:
            branch = int(server.info("replication")["master_repl_offset"])
            wait_until(lambda: writes(("SET", "filler", os.urandom(300000)), "DEBUG DRAIN")(c) and
                       int(server.info("replication")["repl_backlog_first_byte_offset"]) > branch + 1, 60, "the log is cut")
        return write

    with pair(wal_segment_bytes="256kb", wal_retention_bytes="1mb", repl_copy_hold_seconds=1) as (old, new):
        diverge(old, new, writes("SET lost 1"), outgrow_log(new))
        rejoin(old, new, rewinds=False)
        true("no longer in the log" in log_of(new).partition("rewind_refused")[2], new.log_tail())
        diverge(new, old, outgrow_log(new))
        rejoin(new, old, rewinds=False)
        true("no longer in the log" in log_of(new).partition("rewind_impossible")[2], new.log_tail())


@test("a Redis master is not asked for a rewind, and commands of one are undone in a replica that was ahead")
def _() -> None:
    with redis8(appendonly="no", repl_diskless_sync_delay=0) as redis, Server(**OPTIONS) as ahead, Server(**OPTIONS) as new:
        run(redis, writes("SADD a 1 2", "SADD b 3", "SET c 1"))
        follow(ahead, redis)
        follow(new, redis)
        run(redis, writes("SET c 2"))
        diverge(redis, new, writes("SUNIONSTORE u a b", "MULTI", "RENAME c d", "DEL a b", "EXEC"))
        wait_caught_up(ahead, redis)
        equal(rejoin(ahead, new), 5)
    with Server(**OPTIONS) as old, redis8(appendonly="no", repl_diskless_sync_delay=0) as redis:
        follow(redis, old)
        run(old, writes("SET shared 1"))
        diverge(old, redis, writes("SET lost 1"))
        follow(old, redis)
        equal(counters(old), {"rewinds": 0, "rewind_keys": 0, "rewind_fallbacks": 1})
        true("rewind_impossible reason=\"the master is not a Cairn node\"" in log_of(old), old.log_tail())


@test("a node that has skipped a write, or whose log cairn-check has cut, rewinds only after a full sync")
def _() -> None:
    with pair(databases=4) as (new, old):
        old.restart(databases=2, replica_skip_unapplied="yes", replicaof=["127.0.0.1", new.port])
        run(new, writes("SELECT 3", "SET skipped 1"))
        wait_caught_up(old, new)
        run(old, writes("REPLICAOF NO ONE"))
        old.restart(databases=4, replica_skip_unapplied="no", replicaof=None)
        rejoin(old, new, rewinds=False)
        run(old, writes("REPLICAOF NO ONE", "SET lost 1"))
        old.stop()
        subprocess.run([big_keys.CHECK, "log", "--fix", os.path.join(old.folder, "log")], check=True, capture_output=True, timeout=120)
        rejoin(old.start(), new, rewinds=False)
        true(log_of(old).count("rewind_impossible reason=\"the data may differ from the log") >= 2, old.log_tail())
        run(old, writes("REPLICAOF NO ONE", "SET lost 2"))
        rejoin(old, new)


@test("a rewind is discarded if the numbers of keys differ afterwards")
def _() -> None:
    with redis8(appendonly="no", repl_diskless_sync_delay=0, **OPTIONS) as redis, Server(**OPTIONS) as old, \
            Server(**OPTIONS) as new:
        run(redis, writes("SET shared 1", "SELECT 1", "SET more 1"))
        follow(new, redis)
        run(redis, writes("DEBUG POPULATE 1"))                     # Redis does not replicate it, but a later full sync has the key.
        follow(old, redis)
        run(redis, writes("SET shared 2"))
        wait_caught_up(old, redis)
        wait_caught_up(new, redis)
        run(new, writes("REPLICAOF NO ONE"))
        run(old, writes("REPLICAOF NO ONE", "SET lost 1"))
        rejoin(old, new, rewinds=False)
        true("the rewind failed: the number of keys" in log_of(old), old.log_tail())


@test("a malformed request for a rewind is refused, and the connection can still ask for a full sync")
def _() -> None:
    with pair() as (master, _), master.connect() as c:
        for value in (b"x", b"\0" * 16, b"\0" * 8 + b"\x04\0\0\0\x04\x02\0\0" + b"\0" * 4, b"\xff" * 64):
            kind, text = c.command("REPLCONF", "cairn-rewind", value)
            true(kind == "-" and text.startswith(b"ERR Cannot rewind: "), repr(text))
        c.send("PSYNC", "?", -1)
        true(next(line for line in iter(c.line, None) if line.strip()).strip().startswith(b"+FULLRESYNC"), "a full sync begins")
