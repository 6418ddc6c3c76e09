"""The bound on memory holds while values of one size replace those of another, whose pages the allocator cannot reuse at once."""
import os

from harness.bounded import LIMIT, MB, SECONDS, Watched
from harness.resp import Connection
from harness.runner import equal, skip, test, true

MAXMEMORY = 512 * MB
BOUND = MAXMEMORY * 5 // 4 + 40 * MB
SMALL_KEYS, SMALL_BYTES = 1_500_000, 200
TURNS, LARGE_KEYS, LARGE_BYTES = 8, 25_000, 3000              # the keys are those of one turn
HOT_EVERY = 16                                                # nearly each page of the small values has a key that stays in use
MEMBERS = 4_000_000
Words = tuple[str, ...]


def write(c: Connection, command: Words, prefix: str, numbers: range, size: int) -> None:
    value = os.urandom(size)
    for at in range(0, len(numbers), 200):
        c.must(*command, *(word for i in numbers[at:at + 200] for word in (f"{prefix}:{i}", value)))


def use_hot_values(c: Connection, command: Words) -> None:
    hot = range(0, SMALL_KEYS, HOT_EVERY)
    for at in range(0, len(hot), 1000):
        values = c.must(*command, *(f"small:{i}" for i in hot[at:at + 1000]))
        equal({len(value) for value in values}, {SMALL_BYTES})


def check_peak(server: Watched) -> None:
    peak = server.status("VmHWM")
    true(peak <= BOUND, f"{peak // MB} MB of memory, which is more than {BOUND // MB} MB")


def replace_small_values(put: Words, get: Words, small_keys: int) -> None:
    if LIMIT:
        skip("this test needs its own maxmemory")
    with Watched(maxmemory=str(MAXMEMORY)) as server, server.client() as c:
        write(c, put, "small", range(SMALL_KEYS), SMALL_BYTES)
        for turn in range(TURNS):
            use_hot_values(c, get)
            write(c, ("MSET",), "large", range(turn * LARGE_KEYS, (turn + 1) * LARGE_KEYS), LARGE_BYTES)
        check_peak(server)
        equal(c.must("DBSIZE"), small_keys + TURNS * LARGE_KEYS)


@test("memory stays within its bound when large values replace small ones, of which some stay in use", seconds=SECONDS)
def _() -> None:
    replace_small_values(("MSET",), ("MGET",), SMALL_KEYS)


@test("memory stays within its bound when large values replace the fields of a big hash, of which some stay in use", seconds=SECONDS)
def _() -> None:
    replace_small_values(("HSET", "hash"), ("HMGET", "hash"), 1)


@test("memory stays within its bound when millions of short members are added, which take more memory to write than to hold",
      seconds=SECONDS)
def _() -> None:
    if LIMIT:
        skip("this test needs its own maxmemory")
    with Watched(maxmemory=str(MAXMEMORY)) as server, server.client() as c:
        write(c, ("MSET",), "large", range(TURNS * LARGE_KEYS), LARGE_BYTES)
        for at in range(0, MEMBERS, 1000):
            c.must("ZADD", "members", *(word for i in range(at, at + 1000) for word in (i * 7919 % MEMBERS, i)))
        check_peak(server)
        equal(c.must("ZCARD", "members"), MEMBERS)


@test("an idle worker takes less than a megabyte of the memory for keys")
def _() -> None:
    used = []
    for workers in (1, 17):
        with Watched(workers=workers) as server:
            used.append(int(server.info("memory")["used_memory"]))
    true(used[1] - used[0] < 16 * MB, f"16 more workers take {(used[1] - used[0]) // MB} MB")
