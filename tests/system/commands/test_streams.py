"""Streams: what a comparison with Redis, reply by reply, does not show."""
import os
import random
import subprocess
import time

from harness import dump
from harness.dump import named
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import SUBJECT, Server, redis, wait_until
from harness.snapshots import digest


@test("a consumer is seen with each read, and active with those that give it something")
def _():
    with Server() as server, server.connect() as c:
        c.must("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM")
        c.must("XREADGROUP", "GROUP", "g", "alice", "STREAMS", "s", ">")
        equal(named(c.must("XINFO", "CONSUMERS", "s", "g")[0])[b"inactive"], -1)
        c.must("XADD", "s", "1-1", "f", "v")
        c.must("XREADGROUP", "GROUP", "g", "alice", "STREAMS", "s", ">")
        time.sleep(0.3)
        c.must("XREADGROUP", "GROUP", "g", "alice", "STREAMS", "s", ">")
        times = named(c.must("XINFO", "CONSUMERS", "s", "g")[0])
        true(times[b"inactive"] - times[b"idle"] >= 290, times)


@test("large streams that are trimmed to any length are Redis', with their groups and expiry, also after kill -9", seconds=120)
def _():
    rng = random.Random(seed_of(14))
    with Server(maxmemory="64mb") as server, redis() as reference:
        ours, theirs = server.connect(), reference.connect()
        last = 0

        def both(commands):
            got, wanted = ours.pipeline(commands), theirs.pipeline(commands)
            for words, a, b in zip(commands, got, wanted):
                equal(a, b, " ".join(words)[:80])

        both([("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM"), ("XADD", "other", "1-1", "f", "v"), ("PEXPIREAT", "s", "99999999999999")])
        for turn in range(16):
            count = rng.choice((1500, 4000, 12000))
            both([("XADD", "s", f"{last + i + 1}-{i % 3}", "f", "v" * rng.randrange(200)) for i in range(count)])
            last += count
            both([("XREADGROUP", "GROUP", "g", rng.choice("ab"), "COUNT", str(rng.randrange(1, 300)), "STREAMS", "s", ">")])
            if turn % 3 == 0:
                time.sleep(0.2)                                              # some rows are in the store, some are not
            stays = rng.choice((0, 1, 50, count // 10, count // 3, count))
            both([rng.choice((("XTRIM", "s", "MAXLEN", str(stays)), ("XTRIM", "s", "MINID", str(last - stays)),
                              ("XADD", "s", "MAXLEN", str(stays), f"{last + 1}-1", "f", "v")))])
            last += 1
            both([("XLEN", "s"), ("XRANGE", "s", "-", "+", "COUNT", "3"), ("XREVRANGE", "s", "+", "-", "COUNT", "3"),
                  ("XRANGE", "s", str(last - 9), "+"), ("XDEL", "s", f"{last - 1}-0", f"{last - 3}-1"), ("XPENDING", "s", "g")])
            if turn % 8 == 7:
                server.restart(kill=True)
                ours = server.connect()
            equal(dump.differences(dump.dump(ours), dump.dump(theirs), entries_read=False), [], f"turn {turn}")


def check_trims_by_range(unit: int) -> None:
    """The servers delete ten units of entries or more as one range."""
    def set_threshold(*nodes: Server) -> None:
        for node in nodes:
            with node.connect() as c:
                c.must("DEBUG", "STREAM-TRIM-RANGE", 10 * unit)

    fill = f"for i = ARGV[1], ARGV[1] + {unit - 1} do redis.call('XADD', KEYS[1], i, 'f', string.rep('v', i % 90)) end"
    questions = [("XLEN", "s"), ("XRANGE", "s", "-", "+", "COUNT", 3), ("XREVRANGE", "s", "+", "-", "COUNT", 3), ("XPENDING", "s", "g"),
                 ("XDEL", "s", 5, 11 * unit, 20 * unit), ("DEBUG", "DIGEST")]
    small = {"maxmemory": "32mb", "enable_debug_command": "yes"}
    with Server(maxdata="1gb", **small) as server, redis(enable_debug_command="yes", appendonly="no") as reference, \
            Server(replicaof=("127.0.0.1", server.port), **small) as replica:
        def both(*commands):
            with server.connect(timeout=120) as ours, reference.connect(timeout=120) as theirs:
                equal(ours.pipeline(commands), theirs.pipeline(commands), str(commands[0])[:80])

        set_threshold(server, replica)
        both(*[("EVAL", fill, 1, "s", first) for first in range(1, 40 * unit, unit)])
        both(("XGROUP", "CREATE", "s", "g", 0), ("XREADGROUP", "GROUP", "g", "c", "COUNT", 3 * unit, "STREAMS", "s", ">"))
        both(("MULTI",), ("XDEL", "s", 7), ("XTRIM", "s", "MAXLEN", 28 * unit), ("XDEL", "s", 8), ("EXEC",), *questions)
        server.restart(kill=True)
        set_threshold(server)
        both(("XTRIM", "s", "MINID", 29 * unit), *questions)            # fewer stay than go
        with Server(replicaof=("127.0.0.1", server.port), **small) as late:
            wanted = digest(reference)
            for copy in (replica, late):
                wait_until(lambda: copy.info("replication")["master_link_status"] == "up" and digest(copy) == wanted, 120, "the same data")
        both(("XTRIM", "s", "MAXLEN", 0), ("XADD", "s", 500_000, "f", "v"), *questions)     # all, but much is pending
        server.restart(kill=True)
        both(*questions)
        wait_until(lambda: server.info()["data_weighed"] == "1", 60, "the data are weighed")
        true(int(server.info()["data_bytes"]) < 1000, "what went is not counted any more")
        server.stop()
        checked = subprocess.run([os.path.join(os.path.dirname(SUBJECT), "tools", "cairn-check"), "store", server.folder],
                                 capture_output=True, text=True)
        true("status:ok" in checked.stdout, checked.stdout + checked.stderr)


@test("trims that delete a range of entries leave what they leave in Redis, also on replicas and after kill -9")
def _() -> None:
    check_trims_by_range(500)


@test("trims of more than 100,000 entries leave what they leave in Redis, also on replicas and after kill -9", seconds=240)
def _() -> None:
    check_trims_by_range(10_000)
