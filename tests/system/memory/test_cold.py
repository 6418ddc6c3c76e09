"""Commands whose data are on disk only: many reads are under way at once, and every client gets its own replies."""
import contextlib

from harness.data_sets import copy_of
from harness.page_cache import PageCache
from harness.resp import Connection, encode, plain
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until

KEYS = 400


def value(i):
    """Fills a block of its own."""
    return f"{i:05d}".encode() * 1000


@contextlib.contextmanager
def filled():
    with Server(workers="1", maxmemory="64mb") as server:
        with server.connect() as c:
            for i in range(KEYS):
                c.pipeline([("SET", f"key:{i}", value(i)), ("HSET", "hash", i, value(i)), ("SADD", "set", value(i)),
                            ("ZADD", "zset", i, value(i))])
        yield server


@contextlib.contextmanager
def on_disk(**settings):
    """A server with the strings key:i and a hash with the fields i, a set and a sorted set with the members value(i), none of them in
    memory or in the page cache."""
    if subject_is_redis():
        skip("Redis has everything in memory")
    cache = PageCache()
    with Server(folder=copy_of(filled), env=cache.env, workers="1", maxmemory="64mb", **settings) as server:
        wait_until(cache.stays_empty, 60, "the reads of the start are over")
        yield server, cache


def in_one_turn(server, connections, commands):
    server.in_one_turn(connections, map(encode, commands))


@test("a pipeline, a command with many keys and a transaction start all their reads before they wait for one")
def _():
    with on_disk() as (server, cache), server.connect() as c:
        def gets(numbers):
            return [("GET", f"key:{i}") for i in numbers]

        for first, read in ((0, lambda numbers: [plain(r) for r in c.pipeline(gets(numbers))]),
                            (100, lambda numbers: c.must("MGET", *(f"key:{i}" for i in numbers))),
                            (200, lambda numbers: plain(c.pipeline([("MULTI",), *gets(numbers), ("EXEC",)])[-1]))):
            numbers = range(first, first + 60)
            cache.empty()
            equal(read(numbers), [value(i) for i in numbers])
            true(cache.reads()[0] >= 50, f"keys from {first}: {cache.reads()}")


@test("a thread that has met the disk gathers the reads of its next pipelines, with absent and repeated keys among them")
def _():
    with on_disk(reader_threads="2") as (server, cache), server.connect() as c:
        for first in range(0, KEYS, 40):
            numbers = [*range(first, first + 40), first, KEYS]
            cache.empty()
            equal([plain(r) for r in c.pipeline([("GET", f"key:{i}") for i in numbers])], [value(i) if i < KEYS else None for i in numbers])
            true(cache.reads()[0] >= 30, f"keys from {first}: {cache.reads()}")


@test("fields and members of a pipeline, a command and a transaction start all their reads before they wait for one")
def _():
    with on_disk() as (server, cache), server.connect() as c:
        def each(first, words):
            return [words(i) for i in range(first, first + 60)]

        def joined(first, words):
            return [word for some in each(first, words) for word in some]

        for commands, last_replies in (
                (each(0, lambda i: ("HGET", "hash", i)), each(0, value)),
                ([("HMGET", "hash", *each(60, int))], [each(60, value)]),
                ([("MULTI",), *each(120, lambda i: ("HSTRLEN", "hash", i)), ("EXEC",)], [[5000] * 60]),
                ([("HSET", "hash", *joined(180, lambda i: (i, "new")))], [0]),
                ([("SMISMEMBER", "set", *each(0, value))], [[1] * 60]),
                (each(240, lambda i: ("HDEL", "hash", i)), [1] * 60),       # a pipeline must be short enough to arrive at once
                ([("SREM", "set", *each(60, value))], [60]),
                ([("ZMSCORE", "zset", *each(0, value))], [each(0, lambda i: b"%d" % i)]),
                ([("ZADD", "zset", "CH", *joined(60, lambda i: (-1, value(i))))], [60]),
                ([("ZADD", "zset", "XX", "CH", *joined(120, lambda i: (-1, value(i))))], [60])):
            cache.empty()
            equal([plain(r) for r in c.pipeline(commands)][-len(last_replies):], last_replies)
            true(cache.reads()[0] >= 45, f"{commands[-1][0]}: {cache.reads()}")


@test("reading elements ahead changes nothing: a pipeline sees its own writes, and wrong requests get their errors")
def _():
    with on_disk() as (server, _), server.connect() as c:
        replies = c.pipeline([("HGET", "hash", 0), ("HDEL", "hash", 1, 1), ("HMGET", "hash", 1, 2, 2, "absent"), ("HSET", "hash", 3, "new"),
                              ("HGET", "hash", 3), ("DEL", "hash"), ("HMGET", "hash", 4, 5)])
        equal([plain(r) for r in replies], [value(0), 1, [None, value(2), value(2), None], 0, b"new", 1, [None, None]])
        replies = c.pipeline([("GET", "key:0"), ("HMGET", "set", value(0), value(1)), ("HMGET", "key:1", 0, 1), ("HGET",), ("ZADD", "zset"),
                              ("ZADD", "zset", 1), ("HSET", "set", 1, 2, 3)])
        equal([r[1].split()[0] for r in replies[1:]], [b"WRONGTYPE"] * 2 + [b"ERR"] * 4)


@test("reading ahead changes nothing: a pipeline sees its own writes, its database, and keys that have expired")
def _():
    with on_disk() as (server, _), server.connect() as c:
        replies = c.pipeline([("GET", "key:0"), ("DEL", "key:1"), ("GET", "key:1"), ("APPEND", "key:2", "x"), ("GET", "key:2"),
                              ("PEXPIREAT", "key:3", 1), ("GET", "key:3"), ("GET", "absent"), ("SELECT", 1), ("GET", "key:4")])
        equal([plain(r) for r in replies], [value(0), 1, None, 5001, value(2) + b"x", 1, None, None, b"OK", None])
        equal([server.info()[name] for name in ("keyspace_hits", "keyspace_misses")], ["2", "4"])


@test("clients with one request each share a thread for their reads, of keys and of elements")
def _():
    with on_disk() as (server, cache):
        connections = [server.connect() for _ in range(100)]
        for first, command in ((0, lambda i: ("GET", f"key:{i}")), (100, lambda i: ("GETDEL", f"key:{i}"))):
            numbers = range(first, first + len(connections))
            cache.empty()
            in_one_turn(server, connections, [command(i) for i in numbers])
            equal([plain(c.read()) for c in connections], [value(i) for i in numbers])
            most, not_started = cache.reads()
            true(most >= 16 and not_started < 30, f"{command(0)[0]}: {most} at once, {not_started} one by one")
        in_one_turn(server, connections, [("HGET", "hash", i) for i in range(len(connections))])
        equal([plain(c.read()) for c in connections], [value(i) for i in range(len(connections))])
        equal(connections[0].must("DBSIZE"), KEYS + 3 - len(connections))
        for c in connections:
            c.close()


@test("a request that waits for a script's slot, or whose client has left, holds up no other read")
def _():
    with on_disk() as (server, _), server.connect() as script, server.connect() as waiting:
        connections = [server.connect() for _ in range(60)]
        in_one_turn(server, connections, [("GET", f"key:{i}") for i in range(100, 160)])   # the worker leaves look-ups to the pool now
        equal([plain(c.read()) for c in connections], [value(i) for i in range(100, 160)])
        script.must("CONFIG", "SET", "busy-reply-threshold", 100)
        script.send("EVAL", "while true do end", 1, "key:399")
        wait_until(lambda: waiting.command("EXISTS", "key:399")[0] == "-", 30, "the script is busy")
        in_one_turn(server, [waiting] + connections, [("GET", "key:399")] + [("GET", f"key:{i}") for i in range(60)])
        for c in connections[::2]:
            c.close()
        equal([plain(c.read()) for c in connections[1::2]], [value(i) for i in range(1, 60, 2)])
        true(waiting.read()[1].startswith(b"BUSY"), "the script's slot was served")
        waiting.must("SCRIPT", "KILL")
        equal(script.read()[0], "-")
        equal(waiting.must("GET", "key:399"), value(399))
        for c in connections[1::2]:
            c.close()


def write_and_read(i: int) -> list[list[tuple[object, ...]]]:
    """Two ways to count a request, publish its number and then read a key of its own. The value is the last item of the last reply."""
    return [[("MULTI",), ("INCR", "count"), ("PUBLISH", "news", i), ("GET", f"key:{i}"), ("EXEC",)],
            [("EVAL", "redis.call('INCR', KEYS[1]) redis.call('PUBLISH', 'news', ARGV[1]) return {redis.call('GET', KEYS[2])}",
              2, "count", f"key:{i}", i)]]


def leave_look_ups_to_pool(server: Server, connections: list[Connection]) -> None:
    """After so many reads from the disk, the worker no longer tries them itself."""
    numbers = range(KEYS - len(connections), KEYS)
    in_one_turn(server, connections, [("GET", f"key:{i}") for i in numbers])
    equal([plain(c.read()) for c in connections], [value(i) for i in numbers])


def pipelines_in_one_turn(server: Server, connections: list[Connection], pipelines: list[list[tuple[object, ...]]]) -> None:
    server.in_one_turn(connections, [b"".join(map(encode, commands)) for commands in pipelines])


@test("clients with one short transaction, script or MGET each share a thread for their reads, and each request runs once")
def _() -> None:
    with on_disk() as (server, cache):
        connections = [server.connect() for _ in range(60)]
        leave_look_ups_to_pool(server, connections)
        for kind in range(3):
            numbers = range(60 * kind, 60 * kind + 60)
            pipelines = [[*write_and_read(i), [("MGET", "count", f"key:{i}")]][kind] for i in numbers]
            cache.empty()
            pipelines_in_one_turn(server, connections, pipelines)
            equal([[plain(c.read()) for _ in pipelines[0]][-1][-1] for c in connections], [value(i) for i in numbers])
            most, not_started = cache.reads()
            true(most >= 16 and not_started < 20, f"{pipelines[0][0][0]}: {most} at once, {not_started} one by one")
        equal(connections[0].must("GET", "count"), b"120")
        for c in connections:
            c.close()


@test("transactions and scripts whose keys are being read obey a pause that begins meanwhile, and their clients miss no message")
def _() -> None:
    with on_disk() as (server, _cache), server.connect() as admin:
        connections = [server.connect(protocol=3) for _ in range(60)]
        leave_look_ups_to_pool(server, connections)
        for c in connections:
            c.command("SUBSCRIBE", "news")
        pipelines = [write_and_read(i)[i % 2] for i in range(60)]
        pipelines_in_one_turn(server, [*connections, admin], [*pipelines, [("PUBLISH", "news", 60), ("CLIENT", "PAUSE", 600000, "WRITE")]])
        equal([plain(admin.read()), plain(admin.read())], [60, b"OK"])
        done = int(admin.must("GET", "count") or 0)
        wait_until(lambda: server.info("clients")["blocked_clients"] == str(60 - done), 30, "the other requests are held")
        equal(int(admin.must("GET", "count") or 0), done)
        admin.must("CLIENT", "UNPAUSE")
        for i, c in enumerate(connections):
            items = [c.read() for _ in range(61 + len(pipelines[i]))]
            equal(sorted(int(plain(item)[2]) for item in items if item[0] == ">"), list(range(61)))
            equal([plain(item) for item in items if item[0] != ">"][-1][-1], value(i))
            c.close()
        equal([admin.must("GET", "count"), server.info("clients")["blocked_clients"]], [b"60", "0"])
