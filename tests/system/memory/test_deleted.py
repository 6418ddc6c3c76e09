"""Reads where much was deleted, and keys that expire from the disk."""
import time

from harness.runner import test, true
from harness.server import Server, wait_until

MANY, LEFT, STEP = 200000, 300, 20000
# The first slow read starts a compaction that removes the deleted rows. How long it takes depends on the machine and on the levels in which
# the files happen to lie, so this is only the point at which the test gives up.
THINNING_SECONDS = 60


def names(first, end):
    return [f"job:{i:08d}" for i in range(first, end)]


def milliseconds(c, *command):
    """The least of some runs: the machine may be busy."""
    best = None
    for _ in range(5):
        began = time.monotonic()
        c.must(*command)
        took = 1000 * (time.monotonic() - began)
        best = took if best is None else min(best, took)
    return best


def with_values(fields):
    return [word for field in fields for word in (field, "x")]


def with_scores(members):
    return [word for i, member in enumerate(members) for word in (i, member)]


READS = {"hash": ("HGETALL",), "set": ("SMEMBERS",), "zset": ("ZRANGE", 0, -1), "list": ("LRANGE", 0, -1)}


def read_command(key):
    return (READS[key][0], key) + READS[key][1:]


@test("a collection that has shrunk is read as fast as a new one, also after a restart", seconds=300, alone=True)
def _():
    with Server(maxmemory="64mb") as server:
        with server.connect(timeout=120) as c:
            for first in range(0, MANY, STEP):
                some = names(first, first + STEP)
                c.must("HSET", "hash", *with_values(some))
                c.must("SADD", "set", *some)
                c.must("ZADD", "zset", *with_scores(some))
                c.must("RPUSH", "list", *some)
            for first in range(0, MANY - LEFT, STEP):
                some = names(first, min(first + STEP, MANY - LEFT))
                c.must("HDEL", "hash", *some)
                c.must("SREM", "set", *some)
                c.must("ZREM", "zset", *some)
                c.must("LPOP", "list", len(some))
        for restart in (False, True):
            if restart:
                server.restart()
            with server.connect(timeout=120) as c:
                c.must("HSET", "new", *with_values(names(0, LEFT)))
                new = milliseconds(c, "HGETALL", "new")
                for key in READS:
                    took, end = milliseconds(c, *read_command(key)), time.monotonic() + THINNING_SECONDS
                    while took >= 20 * new + 30 and time.monotonic() < end:
                        took = milliseconds(c, *read_command(key))
                    true(took < 20 * new + 30, f"{key}: {took:.1f} ms, a new hash {new:.1f} ms, restarted: {restart}")


@test("keys that expire from the disk go as fast as they come", seconds=300, alone=True)
def _():
    with Server(maxmemory="32mb") as server, server.connect(timeout=60) as c:
        written = 0
        began = time.monotonic()
        while time.monotonic() - began < 12:
            c.pipeline([("SET", f"session:{written + i}", "x" * 400, "PX", 3000) for i in range(500)])
            written += 500
        size = c.must("DBSIZE")
        true(size < written * 2 / 3, f"{size} keys are there, {written // 4} live")
        wait_until(lambda: c.must("DBSIZE") == 0, 60)


@test("keys go soon after their time, many at once", alone=True)
def _():
    count, first_s, per_s = 200000, 4, 40000
    with Server() as server, server.connect() as c:
        start = time.time() + first_s
        for i in range(0, count, 10000):
            c.pipeline([("SET", f"k{k}", "v", "PXAT", int(1000 * (start + k / per_s))) for k in range(i, i + 10000)])
        late = []
        while time.time() < start + count / per_s - 0.2:
            asked = time.time()
            size = c.must("DBSIZE")
            due = max(0, asked - start) * per_s
            if due > 0:
                late.append((size - (count - due)) / per_s)     # seconds by which the oldest one is late
            time.sleep(0.02)
        late.sort()
        true(late and late[len(late) // 4] < 0.1, f"late by {late[len(late) // 4]:.2f} s, at most {late[-1]:.2f} s")
        print(f"      late by {1000 * late[len(late) // 2]:.0f} ms, at most {1000 * late[-1]:.0f} ms")
        wait_until(lambda: c.must("DBSIZE") == 0, 10)
