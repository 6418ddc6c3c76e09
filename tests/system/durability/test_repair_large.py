"""INTEGRITY REPAIR leaves the large keys whole that have no element in a damaged block."""
import glob
import os
import pathlib
import random
import time

from harness.big_keys import check_folder, fill_commands, pour
from harness.damaging import OPTIONS, flip, must, salvage, scrub
from harness.runner import equal, test, true
from harness.server import Server, wait_until

HASHES = 20


def write_file(node: Server) -> None:
    must(node, "DEBUG", "DRAIN")
    must(node, "DEBUG", "FLUSH-STORE")


def fill(node: Server, kind: str, keys: list[str], count: int = 600) -> None:
    with node.connect() as c:
        for key in keys:
            pour(c, fill_commands(kind, key, 0, count))


def repair(node: Server) -> set[str]:
    scrub(node)
    names, figures = salvage(node, "REPAIR")
    equal(figures[b"damaged-blocks"], 1)
    return names


def row_of_id(kind: bytes, number: int) -> bytes:
    return kind + number.to_bytes(8, "big")


@test("a value that was written before its commit survives a repair of its slot and the next start")
def _() -> None:
    value = random.Random(1).randbytes(20 << 20)
    with Server(maxmemory="64mb", **OPTIONS) as node:
        must(node, "SET", "long", value)
        fill(node, "hash", ["{long}hash"])
        must(node, "MSET", *(word for i in range(200) for word in (f"{{long}}{i}", "v" * 100)))
        write_file(node)
        flip(node, "store/*.sst", row_of_id(b"G", 1) + b"\0")     # the deletion of its garbage row
        true("long" not in repair(node), "the record is in another block")
        node.restart()
        time.sleep(1)       # a start looks for garbage in the background
        true(must(node, "GET", "long") == value, "the value is the same")


@test("a repair keeps large hashes if the damaged block has the scores of a sorted set in their slot")
def _() -> None:
    keys = [f"{{x}}hash{i}" for i in range(HASHES)]
    with Server(**OPTIONS) as node:
        fill(node, "hash", keys)
        write_file(node)
        must(node, "MSET", *(word for i in range(200) for word in (f"{{x}}{i}", "v" * 100)))
        fill(node, "zset", ["{x}scores"])
        write_file(node)
        flip(node, "store/*.sst", row_of_id(b"S", HASHES + 1))
        true("{x}scores" in repair(node), "the sorted set is lost")
        equal([len(must(node, "HKEYS", key)) for key in keys], [600] * HASHES)


@test("a repair keeps the large keys of other slots after a large key was renamed")
def _() -> None:
    keys = [f"hash{i}" for i in range(HASHES)]
    with Server(**OPTIONS) as node:
        fill(node, "hash", ["old name", *keys[1:]])
        write_file(node)
        must(node, "RENAME", "old name", keys[0])
        write_file(node)
        must(node, "SET", "x", "the damaged value")
        write_file(node)
        flip(node, "store/*.sst", b"the damaged value")
        must(node, "DEBUG", "EVICT")
        equal(repair(node), {"x"})
        equal([len(must(node, "HKEYS", key)) for key in keys], [600] * HASHES)


@test("ranks are exact after a repair of a block of rank counts, and the counts are rebuilt")
def _() -> None:
    def member(number: int) -> str:
        return f"{number:067}"

    numbers = set(range(0, 200000, 2))
    with Server(loglevel="verbose", **OPTIONS) as node:
        for first in range(0, 200000, 10000):
            must(node, "ZADD", "z", *(word for i in range(first, first + 10000, 2) for word in (0, member(i))))
        write_file(node)
        node.restart()
        older = set(glob.glob(os.path.join(node.folder, "store", "*.sst")))
        with node.connect() as c:
            c.must("MULTI")
            for i in range(200, 199000, 2000):      # members move between runs, but the total of each node stays
                c.must("ZREM", "z", member(i))
                c.must("ZADD", "z", 0, member(i + 601))
                numbers ^= {i, i + 601}
            c.must("EXEC")
        write_file(node)
        node.stop()
        path = pathlib.Path(max(set(glob.glob(os.path.join(node.folder, "store", "*.sst"))) - older, key=os.path.getsize))
        data = bytearray(path.read_bytes())
        data[len(data) * 65 // 100] ^= 1
        path.write_bytes(data)
        equal(repair(node.start()), set())
        for _ in range(2):
            with node.connect() as c:
                equal([c.must("ZRANK", "z", member(i)) for i in sorted(numbers)[300::1000]], list(range(300, 100000, 1000)))
            wait_until(lambda: "rank_counts_built" in node.log_tail(1000), 30, "the counts are rebuilt")
        node.stop()
        equal(check_folder(node)["ranked"], 1)
