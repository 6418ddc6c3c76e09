"""Busy places in sorted sets and expiring fields that do not fit the memory: the replies are those of Redis, and need few reads."""
import contextlib
import random
from typing import Any, Callable, Iterator

from harness import peers
from harness.big_keys import Command, check_folder, fill_commands, pour
from harness.on_disk import OPTIONS, blocks_read, need_cairn, same_replies
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection
from harness.runner import equal, test, true
from harness.seed import seed
from harness.server import Server, wait_until

SEED, MEMBERS, ROUNDS = seed(31), 20000, 500
TOP = MEMBERS - 1
LOOPS: dict[str, Callable[[int], list[tuple[Command, Any]]]] = {
    "the top of a leaderboard": lambda i: [(("ZADD", "z", "GT", "CH", MEMBERS + i, f"m{TOP - i % 2}"), 1),
                                           (("ZREVRANGE", "z", 0, 1), [b"m%d" % (TOP - i % 2), b"m%d" % (TOP - 1 + i % 2)]),
                                           (("ZRANGE", "z", -100, -100), [b"m%d" % (MEMBERS - 100)]),
                                           (("ZREVRANK", "z", f"m{TOP - 300}"), 300)],
    "a queue with urgent entries": lambda i: [(("ZADD", "z", -1, "urgent"), 1), (("ZPOPMIN", "z"), [b"urgent", b"-1"]),
                                              (("ZPOPMIN", "z"), [b"m%d" % i, b"%d" % i])],
    "a queue whose first entry stays": lambda i: [(("ZRANGE", "z", 0, 1), [b"m0", b"m%d" % (i + 1)]),
                                                  (("ZREMRANGEBYRANK", "z", 1, 1), 1)],
    "a rate limiter": lambda i: [(("ZREMRANGEBYSCORE", "z", 0, i), 1), (("ZCOUNT", "z", 0, 10**9), TOP - i)],
    "a member in the middle": lambda i: [(("ZADD", "z", 9000 + (i + 1) / 10**4, "m9000"), 0), (("ZRANK", "z", "m9000"), 9000),
                                         (("ZRANGEBYSCORE", "z", "(8999", "(9001"), [b"m9000"])]}


@contextlib.contextmanager
def on_disk(kind: str, key: str) -> Iterator[tuple[Server, Connection]]:
    need_cairn()
    with Server(**OPTIONS) as server, server.connect() as c:
        pour(c, fill_commands(kind, key, 0, MEMBERS))
        c.must("DEBUG", "RELOAD")
        yield server, c


@test("leaderboards and queues on disk do not read the store for each change at the same place")
def _() -> None:
    for what, loop in LOOPS.items():
        with on_disk("zset", "z") as (server, c):
            for first in (0, ROUNDS):                     # the first half only shows the server where the changes are
                before = blocks_read(server)
                for command, reply in (step for i in range(first, first + ROUNDS) for step in loop(i)):
                    equal(c.must(*command), reply, what)
            blocks = blocks_read(server) - before
            true(blocks < ROUNDS, f"{ROUNDS} rounds at {what} have read {blocks} blocks")


def places(rng: random.Random, reference: Connection) -> Iterator[tuple[int, bytes, float]]:
    """Ranks, names and scores of members near both ends, and around the edges that a window can have."""
    for _ in range(12):
        depth = rng.choice((0, 0, 30, 158, 414, 1022, rng.randrange(1200))) + rng.randrange(4)
        rank = rng.choice((depth, -1 - depth))
        name, score = reference.must("ZRANGE", "z", rank, rank, "WITHSCORES")
        yield rank, name, float(score)


def reads(rng: random.Random, rank: int, name: bytes, score: float) -> list[Command]:
    bound, count = rng.choice(("", "(")) + repr(score), rng.choice((1, 3, 3, 40, 1100))
    last = rank + count if rank >= 0 else min(rank + count, -1)
    commands: list[Command] = [("ZRANGE", "z", rank, last), ("ZREVRANGE", "z", rank, last), ("ZRANK", "z", name),
                               ("ZCOUNT", "z", bound, "inf"), ("ZCOUNT", "z", "-inf", bound),
                               ("ZRANGEBYSCORE", "z", bound, "inf", "WITHSCORES", "LIMIT", rng.choice((0, 300)), count),
                               ("ZREVRANGEBYSCORE", "z", bound, "-inf", "LIMIT", rng.choice((0, 300)), count)]
    return rng.sample(commands, 3)


def write(rng: random.Random, rank: int, name: bytes, score: float) -> Command:
    count, length = rng.choice((1, 1, 1, 5, 40, 40, 200)), rng.choice((0,) * 40 + (70, 70, 3000, 20000))
    added = [word for i in range(2 * count) for word in (score + rng.choice((-50, -0.5, 0, 0, 0.5, 50)),
                                                         f"{rng.choice('az')}{rng.random()}" + "x" * length * (i < 20))]
    commands: list[Command] = [("ZADD", "z", *added), ("ZREM", "z", name), ("ZINCRBY", "z", rng.choice((-2000, -1, 1, 2000)), name),
                               ("ZADD", "z", rng.choice(("inf", "-inf", 0, score)), rng.choice((name, ""))),
                               (rng.choice(("ZPOPMIN", "ZPOPMAX")), "z", count), ("ZREMRANGEBYRANK", "z", rank, rank + count)]
    return rng.choice(commands)


@test("random commands at both ends of a sorted set on disk get the replies of Redis, also on a replica and after kill -9", seconds=600)
def _() -> None:
    print(f"      seed {SEED}")
    rng = random.Random(SEED)
    detours: list[list[Command]] = [[], [], [("RENAME", "z", "y"), ("ZPOPMIN", "y"), ("RENAME", "y", "z")],
                                    [("MOVE", "z", 1), ("SELECT", 1), ("ZPOPMAX", "z"), ("MOVE", "z", 0), ("SELECT", 0)]]
    with on_disk("zset", "z") as (server, c), Server(**OPTIONS) as replica, peers.redis8() as reference, reference.connect() as r:
        pour(r, fill_commands("zset", "z", 0, MEMBERS))
        follow(replica, server)
        for round_ in range(60):
            commands = [command for place in places(rng, r) for command in (write(rng, *place), *reads(rng, *place))]
            same_replies(server, reference, [("MULTI",), *commands, ("EXEC",)] if rng.random() < 0.3 else commands)
            if round_ % 5 == 4:
                same_replies(server, reference, rng.choice(detours))
                c.must("DEBUG", rng.choice(("DRAIN", "EVICT")))
                wait_caught_up(replica, server)
                same_replies(replica, reference, [command for place in places(rng, r) for command in reads(rng, *place)])
        server.kill()
        check_folder(server)
        for node in (server.start(), replica):
            same_replies(node, reference, [("ZRANGE", "z", 0, -1, "WITHSCORES")])


@test("random changes and reads at more busy places than a sorted set has windows get the replies of Redis", seconds=600)
def _() -> None:
    print(f"      seed {SEED}")
    rng = random.Random(SEED)

    def visit(place: int) -> Iterator[Command]:
        def near() -> str:
            return rng.choice(("", "(")) + str(place + rng.choice((-1, 0, 0.5, 1, 2, 40)))

        for _ in range(rng.choice((1, 6))):
            names = [f"{place}:{rng.randrange(1200 if place == 500 else 60)}" for _ in range(300 if place == 500 else 40)]
            yield ("ZADD", "z", *(word for name in names for word in (place + rng.choice((0, 0.5, 1, rng.random(), rng.random())), name)))
            yield from ((rng.choice(("ZREM", "ZRANK", "ZREVRANK")), "z", name) for name in names[:3])
            yield ("ZCOUNT", "z", near(), near())
            for verb, end in (("ZRANGEBYSCORE", "inf"), ("ZREVRANGEBYSCORE", "-inf")):
                yield (verb, "z", near(), rng.choice((end, near())), "LIMIT", rng.choice((0, 0, 300)), rng.choice((1, 70, 70, 1100)))

    with on_disk("zset", "z") as (server, _), peers.redis8() as reference, reference.connect() as r:
        pour(r, fill_commands("zset", "z", 0, MEMBERS))
        for _round in range(200):
            same_replies(server, reference, list(visit(rng.choice((500, 9000, TOP - 5, 1000 * rng.randrange(12))))))


@test("fields of a hash on disk are removed at their latest time, however often that has changed")
def _() -> None:
    print(f"      seed {SEED}")
    rng = random.Random(SEED)
    with on_disk("hash", "h") as (server, c):
        fields = c.must("HKEYS", "h")
        for count in (1, 50, 3000, 1, 2500, 50, 1):
            later, kept = rng.sample(fields[:4000], 2 * count if count < 100 else count), rng.sample(fields[:4000], 300)
            soon = set(rng.sample(later, count // 2 + 1))
            c.must("HEXPIRE", "h", rng.randrange(9000, 9999), "FIELDS", len(later), *later)
            c.must("HPERSIST", "h", "FIELDS", len(kept), *kept)
            c.must("HPEXPIRE", "h", 20, "FIELDS", len(soon), *soon)
            fields = [field for field in fields if field not in soon]
            wait_until(lambda: c.must("HLEN", "h") <= len(fields), 60, "the fields expire")
        equal(sorted(c.must("HKEYS", "h")), sorted(fields))
        server.stop()
        check_folder(server)


@test("a sorted set that is read far beyond its window again and again is loaded if it fits")
def _() -> None:
    with on_disk("zset", "z") as (server, c):
        c.must("CONFIG", "SET", "maxmemory", "256mb")
        for _round in range(5):
            before = blocks_read(server)
            equal(len(c.must("ZREVRANGE", "z", 0, -1)), MEMBERS)
        true(blocks_read(server) - before < 20, f"the last call has read {blocks_read(server) - before} blocks")
