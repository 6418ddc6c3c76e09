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


def write(c: Connection, prefix: str, numbers: range, size: int) -> None:
    value = os.urandom(size)
    for at in range(0, len(numbers), 200):
        c.must("MSET", *(word for i in numbers[at:at + 200] for word in (f"{prefix}:{i}", value)))


def use_hot_keys(c: Connection) -> None:
    hot = range(0, SMALL_KEYS, HOT_EVERY)
    for at in range(0, len(hot), 1000):
        part = hot[at:at + 1000]
        equal(c.must("EXISTS", *(f"small:{i}" for i in part)), len(part))


@test("memory stays within its bound when large values replace small ones, of which some stay in use", seconds=SECONDS)
def _() -> None:
    if LIMIT:
        skip("this test needs its own maxmemory")
    with Watched(maxmemory=str(MAXMEMORY)) as server, server.client() as c:
        write(c, "small", range(SMALL_KEYS), SMALL_BYTES)
        for turn in range(TURNS):
            use_hot_keys(c)
            write(c, "large", range(turn * LARGE_KEYS, (turn + 1) * LARGE_KEYS), LARGE_BYTES)
        peak = server.status("VmHWM")
        true(peak <= BOUND, f"{peak // MB} MB of memory, which is more than {BOUND // MB} MB")
        equal(c.must("DBSIZE"), SMALL_KEYS + TURNS * LARGE_KEYS)
