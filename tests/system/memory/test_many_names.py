"""Commands that name many elements of a collection on disk. They look them up in batches, and memory notes the names that are missing."""
import random
from typing import Iterator

from harness import dump, peers
from harness.big_keys import Command, fill_commands, pour, restart
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, plain
from harness.runner import equal, skip, test, true
from harness.seed import seed
from harness.server import Server, subject_is_redis

SEED = seed(2907)
NAMES = 12000       # half of them are in each collection at first
FAR_MS = 4102444800000
CALL = "redis.call('SET', 'changed', 1) return redis.call(unpack(ARGV))"
COOL: list[Command] = [("DEBUG", "DRAIN"), ("DEBUG", "EVICT")]


def cairn(**settings: str) -> Server:
    if subject_is_redis():
        skip("Redis has everything in memory")
    return Server(enable_debug_command="yes", **settings)


def additions(names: list[int], value: int) -> list[Command]:
    return [("SADD", "set", *names), ("ZADD", "zset", "CH", *(word for name in names for word in (value, name))),
            *(("HSET", key, *(word for name in names for word in (name, value))) for key in ("hash", "timed"))]


def creation() -> list[Command]:
    return [*additions(list(range(0, NAMES, 2)), 0), ("HPEXPIREAT", "timed", FAR_MS, "FIELDS", 2, 0, 2)]


def random_command(rng: random.Random) -> Command:
    """The counts lie around the sizes of a batch and of a sorted run. Names are drawn with repeats."""
    names = rng.choices(range(rng.choice((40, NAMES))), k=rng.choice((2, 4, 31, 33, 200, 3000, 8200)))
    fields = ("FIELDS", len(names), *names)
    return rng.choice([*additions(names, rng.randrange(5)), ("SREM", "set", *names), ("ZREM", "zset", *names), ("HDEL", "hash", *names),
                       ("HDEL", "timed", *names), ("ZADD", "zset", "XX", *(word for name in names for word in (7, name))),
                       ("HMGET", "hash", *names), ("SMISMEMBER", "set", *names), ("ZMSCORE", "zset", *names),
                       ("HPEXPIREAT", "timed", FAR_MS, *fields), ("HPERSIST", "timed", *fields)])


def random_requests(rng: random.Random, count: int) -> Iterator[list[Command]]:
    """Each is a command alone, in a transaction, or in a script that has changed something already."""
    for _ in range(count):
        command = random_command(rng)
        forms: list[list[Command]] = [[command], [("MULTI",), command, random_command(rng), ("EXEC",)]]
        yield rng.choice(forms + [[("EVAL", CALL, 0, *command)]] * (len(command) < 7000))


def agree(c: Connection, reference: Connection, commands: list[Command]) -> None:
    equal([plain(r) for r in c.pipeline(commands)], [plain(r) for r in reference.pipeline(commands)], f"seed {SEED}: {commands[0][:3]}")


def same_data(server: Server, reference: Connection, what: str) -> None:
    with server.connect() as c:
        equal(dump.differences(dump.dump(c), dump.dump(reference)), [], f"seed {SEED}: {what}")


@test("commands with many present, missing and repeated names agree with Redis, also on a replica and after kill -9", seconds=600)
def _() -> None:
    rng = random.Random(SEED)
    with cairn() as master, cairn() as replica, peers.redis8() as redis, redis.connect() as r:
        follow(replica, master)
        with master.connect() as c, replica.connect() as on_replica:
            agree(c, r, creation())
            for commands in random_requests(rng, 120):
                if rng.random() < 0.5:
                    pour(c, COOL)
                    pour(on_replica, COOL)
                agree(c, r, commands)
        wait_caught_up(replica, master)
        same_data(replica, r, "the replica")
        master.kill()
        master.start()
        same_data(master, r, "after kill -9")


@test("names that were looked up in vain do not appear when the collection is read whole or drawn from")
def _() -> None:
    present, missing = list(range(0, 2000, 2)), list(range(1, 6000, 2))
    with cairn() as server, server.connect() as c:
        pour(c, [*additions(present, 0), *COOL])
        for command, key in (("SREM", "set"), ("ZREM", "zset"), ("HDEL", "hash")):
            equal(c.must(command, key, *missing), 0)
        for command in (("SMEMBERS", "set"), ("HKEYS", "hash"), ("ZRANGE", "zset", 0, -1), ("SRANDMEMBER", "set", 999999),
                        ("HRANDFIELD", "hash", 999999)):
            equal(sorted(map(int, c.must(*command))), present, command[0])
        for command in (("SRANDMEMBER", "set", -300), ("HRANDFIELD", "hash", -300), ("ZRANDMEMBER", "zset", -300), ("SPOP", "set", 300)):
            equal(set(map(int, c.must(*command))) - set(present), set(), command[0])
        equal((c.must("ZADD", "zset", -1, 1, -2, 3), c.must("ZRANK", "zset", 1), c.must("ZCARD", "zset")), (2, 1, len(present) + 2))


@test("names that were looked up in vain are not migrated, copied or renamed with their collection")
def _() -> None:
    present, missing = list(range(0, 2000, 2)), list(range(1, 6000, 2))
    with cairn() as source, cairn() as target, source.connect() as c, target.connect() as on_target:
        pour(c, [("SADD", "set", *present), *COOL, ("SREM", "set", *missing), ("COPY", "set", "copy"), ("RENAME", "set", "renamed"),
                 ("MIGRATE", "127.0.0.1", target.port, "renamed", 0, 30000, "COPY")])
        for connection, key in ((c, "copy"), (c, "renamed"), (on_target, "renamed")):
            equal(sorted(map(int, connection.must("SMEMBERS", key))), present, key)
            equal(connection.must("SADD", key, *present, *missing), len(missing), key)


@test("the elements of a moved key are found in batches before its rows are copied")
def _() -> None:
    names = list(range(40000))
    with cairn() as server, server.connect() as c:
        pour(c, [("HSET", "hash", *(word for name in names for word in (name, "v" * 20))), *COOL, ("DEBUG", "HOLD-MOVES", "COPY"),
                 ("MOVE", "hash", 1), ("SELECT", 1)])
        equal(int(server.info()["set_moves_pending"]), 1)
        equal(c.must("HMGET", "hash", *names[:100]), [b"v" * 20] * 100)
        equal(c.must("EVAL", CALL, 0, "HDEL", "hash", "missing", *names[100:200]), 100)
        c.must("DEBUG", "HOLD-MOVES", "NOTHING")


def blocks_looked_up(server: Server) -> int:
    info = server.info("everything")
    return int(info["store_cache_hits"]) + int(info["store_cache_misses"])


@test("deleting entries of a long stream on disk looks up one block for each, and their span only once")
def _() -> None:
    with cairn() as server:
        with server.connect(timeout=120) as c:
            pour(c, (*fill_commands("stream", "s", 0, 30000), ("DEBUG", "DRAIN")))
        for first, words in ((13000, ("XDEL", "s")), (21000, ("XDELEX", "s", "IDS", 2000))):
            restart(server)
            with server.connect() as c:
                before = blocks_looked_up(server)
                c.must(*words, *range(first, first + 2000))
                blocks = blocks_looked_up(server) - before
                true(blocks < 2500, f"{words[0]} looked up {blocks} blocks for 2000 entries")
                equal(c.must("XRANGE", "s", first, first + 1999), [])


@test("XDELEX and XACKDEL of many entries on disk do not keep their worker from its other clients")
def _() -> None:
    with cairn(workers="1") as server, server.connect(timeout=120) as c:
        pour(c, (*(("XADD", "s", i, "field", "v" * 4000) for i in range(1, 2001)), ("XGROUP", "CREATE", "s", "g", 0)))
        c.must("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
        for first, words in ((100, ("XDELEX", "s")), (1000, ("XACKDEL", "s", "g"))):
            pour(c, [*COOL, (*words, "IDS", 1, first - 1), ("XRANGE", "s", first, first)])     # the first entry needs no disk
            before = server.read_calls_of_worker()
            equal(c.must(*words, "IDS", 500, *range(first, first + 500)), [1] * 500)
            calls = server.read_calls_of_worker() - before
            true(calls < 50, f"the worker made {calls} reads for {words[0]}")
