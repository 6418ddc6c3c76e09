"""Ranks in sorted sets that do not fit the memory, which come from counts on disk. Every reply is compared with that of Redis."""
import os
import random
from typing import Iterator

from harness import peers
from harness.big_keys import Command, check_folder, fill_commands, fill_released, pour, released_folder
from harness.on_disk import OPTIONS, blocks_read, need_cairn, same_replies
from harness.resp import Connection
from harness.runner import equal, test, true
from harness.seed import seed
from harness.server import Server, wait_until

SEED = seed(26)
ROUNDS = int(os.environ.get("CAIRN_RANK_ROUNDS", "24"))


def log_of(server: Server) -> str:
    with open(server.log_path, encoding="utf-8", errors="replace") as f:
        return f.read()


def queries(rng: random.Random, reference: Connection, key: str, by_name: bool) -> Iterator[Command]:
    count = reference.must("ZCARD", key)
    for _ in range(12 if count > 0 else 0):
        rank = rng.choice((0, 40, count - 40, count - 1, *(rng.randrange(count) for _ in range(6)))) % count
        member, text = reference.must("ZRANGE", key, rank, rank, "WITHSCORES")
        score = rng.choice((b"", b"(")) + text
        name = rng.choice((b"[", b"(")) + member[:rng.choice((len(member), len(member) - 1))]
        offset = rng.choice((300, rng.randrange(count + 10)))
        yield from (("ZRANK", key, member), ("ZREVRANK", key, member), ("ZRANGE", key, rank, rank + 3), ("ZREVRANGE", key, rank, rank + 3),
                    ("ZCOUNT", key, score, "+inf"), ("ZCOUNT", key, "-inf", score), ("ZCOUNT", key, score, text),
                    ("ZRANGEBYSCORE", key, score, rng.choice(("+inf", 15000)), "LIMIT", offset, 3),
                    ("ZREVRANGEBYSCORE", key, score, rng.choice(("-inf", 5000)), "LIMIT", offset, 3))
        yield from (("SORT", key, "BY", "nosort", order, "LIMIT", offset, 3) for order in ("ASC", "DESC"))
        if by_name:
            yield from (("ZLEXCOUNT", key, name, "+"), ("ZLEXCOUNT", key, "-", name), ("ZLEXCOUNT", key, "[" + "p" * 70 + "3", name))
            yield from (("ZRANGEBYLEX", key, start, end, "LIMIT", offset, 3) for start, end in (("-", "+"), (name, "+"), ("-", name)))
            yield from (("ZREVRANGEBYLEX", key, start, end, "LIMIT", offset, 3) for start, end in (("+", "-"), (name, "-"), ("+", name)))


def same_ranks(server: Server, reference: Server, rng: random.Random, key: str, by_name: bool = False) -> None:
    with reference.connect() as r:
        asked = list(queries(rng, r, key, by_name))
    same_replies(server, reference, asked)


def changes(rng: random.Random, by_name: bool) -> list[Command]:
    """Members come all over the set, in one place or below all others; they change their scores; ranges of them go."""
    count, base, start = rng.choice((1, 30, 300, 4000)), rng.randrange(20000), rng.randrange(15000)
    scores = rng.choice((lambda: rng.randrange(20000), lambda: base + rng.random(), lambda: base, lambda: -base - rng.random(),
                         lambda: rng.choice(("inf", "-inf", 0))))
    words = [word for _ in range(count) for word in ((0, "p" * 70 + str(rng.randrange(10**5))) if by_name
                                                     else (scores(), f"m{rng.randrange(40000)}"))]
    commands: list[Command] = [("ZADD", "z", *words), ("ZRANGE", "z", start, start + 1),
                               ("ZREMRANGEBYRANK", "z", *rng.choice(((0, count), (start, start + count), (-count, -1))))]
    return [("MULTI",), *commands, ("EXEC",)] if rng.random() < 0.3 else commands[:rng.randrange(1, 4)]


def random_history(seed_: int, by_name: bool) -> None:
    need_cairn()
    print(f"      seed {seed_}")
    rng = random.Random(seed_)
    with Server(**OPTIONS) as server, peers.redis8() as reference:
        same_replies(server, reference, [("ZADD", "z", *(w for i in range(n, n + 1000) for w in (0, "p" * 70 + str(i * 5))))
                                         for n in range(0, 20000, 1000)] if by_name else list(fill_commands("zset", "z", 0, 20000)))
        for round_ in range(ROUNDS):
            same_replies(server, reference, changes(rng, by_name))
            with server.connect() as c:
                c.must("DEBUG", rng.choice(("DRAIN", "FLUSH-STORE", "EVICT")))
                c.must("DEBUG", "EVICT")
            if round_ % 8 == 7:
                server.kill()
                check_folder(server)
                server.start()
            same_ranks(server, reference, rng, "z", by_name)
        true("rank_counts" not in log_of(server), "the counts were kept up, and never built anew")


@test("ranks, counts and pages of a sorted set on disk are those of Redis through random changes and kill -9", seconds=600)
def _() -> None:
    random_history(SEED, False)


@test("ranks and ZLEXCOUNT are those of Redis when all members have one score and a long common prefix", seconds=600)
def _() -> None:
    random_history(SEED + 1, True)


@test("a far offset in ZRANGEBYLEX and SORT is not walked")
def _() -> None:
    need_cairn()
    with Server(**OPTIONS) as server, server.connect() as c:
        pour(c, (("ZADD", "z", *(word for i in range(n, n + 1000) for word in (0, f"{i:05}" * 10))) for n in range(0, 30000, 1000)))
        c.must("DEBUG", "RELOAD")
        for line in ("ZRANGEBYLEX z - +", "ZRANGEBYLEX z [0 +", "SORT z BY nosort"):
            before = blocks_read(server)
            equal(c.must(*line.split(), "LIMIT", 25000, 1), [b"25000" * 10])
            true(blocks_read(server) - before < 150, f"{line} has read {blocks_read(server) - before} blocks")


@test("a sorted set loses its rank counts when it becomes small, and gets new ones when it grows again")
def _() -> None:
    need_cairn()
    rng = random.Random(SEED)
    steps: tuple[tuple[list[Command], int], ...] = (
        (list(fill_commands("zset", "z", 0, 1000)), 0), (list(fill_commands("zset", "z", 1000, 12000)), 1),
        ([("ZREMRANGEBYRANK", "z", 100, 5000)], 1), ([("ZREMRANGEBYRANK", "z", 10, 7700)], 0),
        (list(fill_commands("zset", "z", 0, 20000)), 1))
    with Server(**OPTIONS) as server, peers.redis8() as reference:
        for commands, ranked in steps:
            same_replies(server, reference, commands)
            with server.connect() as c:
                c.must("DEBUG", "DRAIN")
            server.stop()
            equal(check_folder(server)["ranked"], ranked)
            server.start()
            same_ranks(server, reference, rng, "z")


@test("a sorted set of store format 4 answers at once, and gets its rank counts in the background while it is changed")
def _() -> None:
    need_cairn()
    rng = random.Random(SEED)
    with Server(folder=released_folder(), **OPTIONS) as server, peers.redis8() as reference:
        with reference.connect() as r:
            fill_released(r)
        same_replies(server, reference, [("RENAME", "zset", "z"), ("ZRANK", "z", "m9999")])

        def built() -> bool:
            same_replies(server, reference, [("ZINCRBY", "z", 7000, f"m{rng.randrange(20000)}"), ("ZRANGE", "z", 19000, 19001)])
            return "rank_counts_built" in log_of(server)
        wait_until(built, 60, "the rank counts", 0.001)
        same_ranks(server, reference, rng, "z")
        with server.connect() as c:
            c.must("DEBUG", "DRAIN")
        server.stop()
        equal(check_folder(server)["ranked"], 1)


@test("a small sorted set whose ranks are asked for often is loaded although the memory is full")
def _() -> None:
    need_cairn()
    with Server(**{**OPTIONS, "maxmemory": "32mb"}) as server, server.connect() as c:
        def block_reads() -> int:
            info = server.info("everything")
            return int(info["store_cache_hits"]) + int(info["store_cache_misses"])

        def reads_of_queries() -> int:
            before = block_reads()
            equal([reply[1] for reply in c.pipeline([("ZRANK", "board", f"m{i}") for i in range(0, 8000, 80)])], list(range(0, 8000, 80)))
            return block_reads() - before

        pour(c, (*fill_commands("zset", "board", 0, 8000), ("DEBUG", "DRAIN"), ("DEBUG", "EVICT")))
        for first in range(0, 30000, 1000):
            c.pipeline([("SET", f"other:{i}", "v" * 1000) for i in range(first, first + 1000)])
        c.must("DEBUG", "DRAIN")
        true(reads_of_queries() > 0, "the first queries read the store")
        wait_until(lambda: reads_of_queries() == 0, 30, "queries that read nothing")
