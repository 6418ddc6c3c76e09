"""The expiry hints of keys that are gone or have another time give their space back, and the others stay."""
import random

from harness.bad_sector import BadSector
from harness.big_keys import check_folder
from harness.compacting import MB, await_end, await_shrinking, cairn, pour
from harness.data_sets import NUMBER, load
from harness.on_disk import MONTH, to_disk
from harness.replicas import follow, wait_caught_up
from harness.runner import equal, test, true
from harness.seed import seed
from harness.server import Server, must, wait_until

SEED = seed(61)


def compact(node: Server) -> None:
    must(node, "COMPACT")
    await_end(node)


def hints_after_stop(node: Server) -> int:
    equal(node.stop(), 0)
    return check_folder(node)["hints"]


def pruned(node: Server) -> int:
    return int(node.info()["set_hints_pruned"])


@test("sliding expiry times leave a bounded number of hints on a master and its replica")
def _() -> None:
    keys, rounds = [f"{{{i % 20}}}{i}" for i in range(4000)], 12
    with cairn() as master, cairn() as replica, master.connect() as c:
        follow(replica, master)
        for turn in range(rounds):
            pour(c, [("SET", key, "v", "EX", MONTH + turn) for key in keys])
            wait_caught_up(replica, master)
            to_disk(master, replica)
        for node in (replica, master):
            wait_until(lambda: pruned(node) >= (rounds - 3) * len(keys), 60, "the hints are pruned")
            true(len(keys) <= hints_after_stop(node) <= 3 * len(keys), "the hints in the files")


@test("the hints of deleted keys give their space back")
def _() -> None:
    rng = random.Random(SEED)
    keys = [rng.randbytes(1000) for _ in range(30000)]
    with cairn() as node, node.connect() as c:
        pour(c, [("SET", key, "v", "EX", MONTH) for key in keys])
        must(node, "DEBUG", "DRAIN")
        pour(c, [("DEL", key) for key in keys])
        await_shrinking(node, "the hints", below=5 * MB)


@test("COMPACT leaves one hint for each key of a slot with 140,000 cold keys")
def _() -> None:
    with cairn() as node:
        load(node, range(140000), "SET", "{tag}" + NUMBER, "v", "EX", MONTH)
        to_disk(node)
        load(node, range(1000), "PERSIST", "{tag}" + NUMBER)
        load(node, range(1000, 3000), "EXPIRE", "{tag}" + NUMBER, 2 * MONTH)
        to_disk(node)
        compact(node)
        equal(hints_after_stop(node), 139000)


@test("cold keys and fields still expire after their hints were pruned, also after kill -9 and on a promoted replica")
def _() -> None:
    rng = random.Random(SEED)
    with cairn() as master, cairn() as replica, master.connect() as c:
        follow(replica, master)
        first_ms = (int(c.must("TIME")[0]) + 6) * 1000
        for _ in range(15):
            for i in rng.sample(range(300), 150):
                when = first_ms + 500 * rng.randrange(6)     # few times, so that a key often gets an earlier one back
                c.must(*rng.choice([("SET", f"{{{i % 5}}}s{i}", "v", "PXAT", when), ("DEL", f"{{{i % 5}}}s{i}"),
                                    ("HSETEX", f"{{{i % 5}}}h{i}", "PXAT", when, "FIELDS", 1, rng.randrange(3), "v")]))
            for node in (master, replica):
                rng.choice([to_disk, to_disk, compact])(node)
        wait_caught_up(replica, master)
        for node in (master, replica):
            to_disk(node)
            compact(node)
        must(replica, "REPLICAOF", "NO", "ONE")
        for node in (master.restart(kill=True), replica):
            wait_until(lambda: must(node, "DBSIZE") == 0, 60, f"all keys expire (seed {SEED})")


@test("a compaction of level 0 drops stale hints by itself, and keeps one for each key that expires")
def _() -> None:
    """Each slot has too few stale hints for the pruner. The slot of {big} has more records than the filter remembers."""
    rng = random.Random(SEED)
    with cairn(maxmemory="64mb") as node, node.connect() as c:
        pour(c, [("SET", i, "v" * 500, "EX", MONTH) for i in range(30000)] + [("SET", f"{{big}}{i}", 1, "EX", MONTH) for i in range(40000)])
        for i in range(100):
            pour(c, [("HSETEX", f"h{i}", "EX", MONTH, "FIELDS", 1, "f", "v"), ("EXPIRE", f"h{i}", 2 * MONTH)])
        to_disk(node)
        pour(c, [("EXPIRE", i, rng.choice([MONTH // 2, 2 * MONTH])) for i in range(20000)])
        for turn in range(30):
            c.must("MSET", *range(-1000 - turn * 2, 0))
            c.must("DEBUG", "DRAIN")
        wait_until(lambda: int(node.info()["store_level0_files"]) < 12, 60, "level 0 is compacted")
        expiring = c.must("DBSIZE") - c.must("EXISTS", *range(-2000, 0))
        true(pruned(node) < 5000, "the pruner had little to do")
        true(hints_after_stop(node) < expiring + 8000, f"the hints after the compaction (seed {SEED})")
        compact(node.start())
        equal(hints_after_stop(node), expiring)


@test("COMPACT reports a failure if it could not read the hints")
def _() -> None:
    disk = BadSector()
    with cairn(env=disk.env) as node, node.connect() as c:
        pour(c, [("SET", i, "v", "EX", MONTH) for i in range(1000)])
        compact(node)
        c.must("DEBUG", "EVICT-BLOCKS")
        disk.fail_once(5)
        c.must("COMPACT")
        wait_until(lambda: "compaction_failed" in node.log_tail(20), 60, "the compaction fails")
        compact(node)
