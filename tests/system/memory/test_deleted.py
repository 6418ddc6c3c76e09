"""Reads where much was deleted, and keys that expire from the disk. These tests count work; `bench/large expiry` measures the delays."""
import time

from harness.clock import Clock
from harness.on_disk import blocks_read, need_cairn, to_disk
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until

MANY, LEFT, STEP = 60000, 300, 20000
BLOCKS_MAX = 60             # a read takes about twenty, and about a thousand if it passes over the deleted elements
HOUR = 3600


def names(first, end):
    return [f"job:{i:08d}" for i in range(first, end)]


def with_values(fields):
    return [word for field in fields for word in (field, "x")]


def with_scores(members):
    return [word for i, member in enumerate(members) for word in (i, member)]


READS = {"hash": ("HVALS",), "set": ("SMEMBERS",), "zset": ("ZRANGE", 0, -1), "list": ("LRANGE", 0, -1)}


def read_command(key):
    return (READS[key][0], key) + READS[key][1:]


def blocks_for(server, key):
    """Reads the key from the disk. A read that passes over many deleted rows starts the compaction that removes them."""
    must(server, "DEBUG", "EVICT")
    before = blocks_read(server)
    equal(len(must(server, *read_command(key))), LEFT)
    return blocks_read(server) - before


@test("a collection that has shrunk is soon read without passing over its deleted elements, also after a restart", seconds=300)
def _():
    need_cairn()
    with Server(maxmemory="64mb", enable_debug_command="yes") as server:
        with server.connect(timeout=120) as c:
            for first in range(0, MANY, STEP):
                some = names(first, first + STEP)
                c.must("HSET", "hash", *with_values(some))
                c.must("SADD", "set", *some)
                c.must("ZADD", "zset", *with_scores(some))
                c.must("RPUSH", "list", *some)
            to_disk(server)
            for first in range(0, MANY - LEFT, STEP):
                some = names(first, min(first + STEP, MANY - LEFT))
                c.must("HDEL", "hash", *some)
                c.must("SREM", "set", *some)
                c.must("ZREM", "zset", *some)
                c.must("LPOP", "list", len(some))
        for restart in (False, True):
            if restart:
                server.restart()
            for key in READS:
                wait_until(lambda: blocks_for(server, key) <= BLOCKS_MAX, 60, f"a cheap read of the {key} (restarted: {restart})", 0.2)


@test("keys expire from the disk while new ones are written, and each costs a few block reads however many went before", seconds=300)
def _():
    need_cairn()
    clock, count = Clock(), 10000
    with Server(maxmemory="32mb", enable_debug_command="yes", env=clock.env) as server, server.connect(timeout=60) as c:
        for turn in range(4):
            before = blocks_read(server)
            clock.set(2 * HOUR * turn)      # the keys of the last turn are due now
            for first in range(0, count, 500):
                c.pipeline([("SET", f"session:{turn}:{first + i}", "x" * 400, "EX", HOUR) for i in range(500)])
            wait_until(lambda: c.must("INCR", "busy") and c.must("DBSIZE") == count + 1, 60, "only the new keys are left", 0.005)
            blocks = blocks_read(server) - before
            true(blocks < 10 * count, f"turn {turn} has read {blocks} blocks for {count} keys")
            to_disk(server)


@test("of many keys with different times, exactly those that are due are deleted, although no client reads them")
def _():
    need_cairn()
    clock, turns, per_turn, start = Clock(), 5, 40000, int(time.time())
    with Server(env=clock.env) as server, server.connect() as c:
        for i in range(0, turns * per_turn, 10000):
            c.pipeline([("SET", f"k{k}", "v", "PXAT", 1000 * (start + HOUR * (1 + k % turns)) - k) for k in range(i, i + 10000)])
        for turn in range(1, turns + 1):
            clock.set(HOUR * turn)
            wait_until(lambda: int(server.info("stats")["expired_keys"]) == turn * per_turn, 60, "the keys that are due have expired")
            wait_until(lambda: c.must("DBSIZE") == (turns - turn) * per_turn, 60, "only the others are left")
