"""Hashes with expiring fields, which Redis and Valkey serialize differently, on their way out of Cairn."""
import os
import random
import shutil
from collections.abc import Callable

from harness import dump, samples
from harness.cluster import cli
from harness.peers import redis8, valkey9
from harness.replicas import follow, syncs, wait_caught_up
from harness.resp import Connection
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server, redis

FAR = samples.FAR


def make_hash(c: Connection, key: str, count: int, expires: bool = True, size: int = 0) -> None:
    """Without `expires`, one field has had a time to live and no longer has it."""
    for words in samples.many("HSET", key, [w for i in range(count) for w in (f"field {i}", "v" * (size + i % 60))], 2):
        c.must(*words)
    c.must("HPEXPIREAT", key, FAR, "FIELDS", 1, f"field {count - 1}")
    if not expires:
        c.must("HPERSIST", key, "FIELDS", 1, f"field {count - 1}")


def same(left: Server, right: Server) -> None:
    with left.connect() as a, right.connect() as b:
        equal(dump.differences(dump.dump(a), dump.dump(b), expiry_tolerance_ms=0), [])


@test("a hash whose fields no longer expire reaches Redis 7.0 by file, full sync, DUMP and MIGRATE")
def _() -> None:
    with Server() as server, server.connect() as c, redis(appendonly="no") as old, old.connect() as r:
        keys = [f"hash of {count}" for count in (1, 100, 3000)]
        for key in keys:
            make_hash(c, key, int(key.split()[-1]), expires=False)
            r.must("RESTORE", key, 0, c.must("DUMP", key))
        same(server, old)
        r.must("FLUSHALL")
        c.must("MIGRATE", "127.0.0.1", old.port, "", 0, 60000, "COPY", "KEYS", *keys)
        same(server, old)
        r.must("FLUSHALL")
        follow(old, server)
        same(server, old)
        c.must("SAVE")
        reader = redis(appendonly="no")
        shutil.copy(os.path.join(server.folder, "dump.rdb"), reader.folder)
        with reader:
            same(server, reader)


@test("MIGRATE finds the form that its target reads, and keeps a key that the target reads in neither")
def _() -> None:
    with Server() as server, server.connect() as c:
        make_hash(c, "small", 3)
        make_hash(c, "large", 200, size=10000)
        c.must("SET", "plain", 1)
        for start, first in ((valkey9, "redis"), (redis8, "valkey")):
            c.must("CONFIG", "SET", "rdb-format", first)
            with start(appendonly="no") as target:
                words = ("MIGRATE", "127.0.0.1", target.port, "", 0, 60000, "COPY", "KEYS", "small", "plain", "large")
                equal(c.must(*words), b"OK")
                same(server, target)
                true(b"BUSYKEY" in c.command(*words)[1], "other errors are reported as they are")
        with redis(appendonly="no") as old:
            kind, text = c.command("MIGRATE", "127.0.0.1", old.port, "", 0, 60000, "KEYS", "small", "plain", "large")
            true(kind == "-" and b"needs Redis 7.4 or Valkey 9" in text, repr(text))
            equal(sorted(c.must("KEYS", "*")), [b"large", b"small"])


@test("rdb-format chooses the form of DUMP and of redis-cli --rdb, and each replica gets its own")
def _() -> None:
    with Server() as server, server.connect() as c, valkey9(appendonly="no") as valkey, redis8(appendonly="no") as newer:
        make_hash(c, "h", 5)
        for word, reader, magic in (("redis", newer, b"REDIS"), ("valkey", valkey, b"VALKE")):
            c.must("CONFIG", "SET", "rdb-format", word)
            with reader.connect() as r:
                r.must("RESTORE", "h", 0, c.must("DUMP", "h"))
                same(server, reader)
                r.must("FLUSHALL")
            path = os.path.join(server.folder, "fetched.rdb")
            cli("-p", server.port, "--rdb", path)
            with open(path, "rb") as file:
                equal(file.read(5), magic)
        for replica in (valkey, newer):
            with replica.connect() as r:
                r.must("REPLICAOF", "127.0.0.1", server.port)
        for replica in (valkey, newer):
            follow(replica, server)
            same(server, replica)


@test("a payload of any server that is restored reaches the replicas of every kind, and survives kill -9")
def _() -> None:
    with Server() as server, Server() as own, redis(appendonly="no") as old, redis8(appendonly="no") as newer, \
            valkey9(appendonly="no") as valkey, server.connect() as c:
        for replica in (own, old, newer, valkey):
            follow(replica, server)
        for timed in (False, True):
            for start in (redis8, valkey9):
                with start(appendonly="no") as source, source.connect() as s:
                    if timed:
                        make_hash(s, "small", 3)
                        make_hash(s, "large", 3000)
                        s.must("PEXPIREAT", "small", FAR)
                    else:
                        s.pipeline([words for kind, each in samples.SAMPLES.items() for name, make in each.items()
                                    if name not in ("large", *samples.NEWER) for words in make(f"{kind}: {name}")])
                    for key in s.must("KEYS", "*"):
                        c.must("RESTORE", key, max(0, s.must("PEXPIRETIME", key)), s.must("DUMP", key), "REPLACE", "ABSTTL")
                    wanted = dump.dump(s)
                    equal(dump.differences(dump.dump(c, list(wanted)), wanted), [])
            wanted = dump.dump(c)
            for replica in (own, newer, valkey) if timed else (old,):
                wait_caught_up(replica, server)
                with replica.connect() as r:
                    equal(dump.differences(dump.dump(r), wanted, entries_read=timed), [], replica.binary)
        equal(syncs(server)[0], 4)
        with server.restart(kill=True).connect() as again:
            equal(dump.differences(dump.dump(again), wanted), [])
            equal(again.must("DBSIZE"), len(wanted))


@test("a Valkey replica stays equal under random commands about expiring fields")
def _() -> None:
    rng = random.Random(seed_of(1))

    def when() -> int:
        return rng.choice((1, FAR + rng.randrange(1000), FAR + rng.randrange(1000)))

    def option(*words: str) -> list[str]:
        return rng.choice([[], *[[word] for word in words]])

    commands: list[Callable[[str, int], list[object]]] = [
        lambda k, f: ["HSET", k, f, rng.randrange(9)],
        lambda k, f: ["HSETNX", k, f, 1],
        lambda k, f: ["HINCRBY", k, f, 2],
        lambda k, f: ["HINCRBYFLOAT", k, f, 0.5],
        lambda k, f: ["HPEXPIREAT", k, when(), *option("NX", "XX", "GT", "LT"), "FIELDS", 2, f, f + 1],
        lambda k, f: ["HEXPIRE", k, rng.choice((0, 9000)), "FIELDS", 1, f],
        lambda k, f: ["HPERSIST", k, "FIELDS", 2, f, f + 1],
        lambda k, f: ["HSETEX", k, *option("FNX", "FXX"), *rng.choice((["KEEPTTL"], ["PXAT", when()], ["EX", 9000], [])),
                      "FIELDS", 1, f, 3],
        lambda k, f: ["HGETEX", k, *rng.choice((["PERSIST"], ["PXAT", when()], ["EX", 9000])), "FIELDS", 2, f, f + 1],
        lambda k, f: ["HGETDEL", k, "FIELDS", 1, f],
        lambda k, f: ["COPY", k, f"h{f}", "REPLACE"],
        lambda k, f: ["RENAME", k, f"h{f}"],
    ]
    with Server() as server, valkey9(appendonly="no") as replica, server.connect() as c:
        follow(replica, server)
        for _ in range(20):
            c.pipeline([rng.choice(commands)(f"h{rng.randrange(8)}", rng.randrange(5)) for _ in range(100)])
            equal(c.must("WAIT", 1, 60000), 1)
            same(server, replica)
        equal([replica.info("stats")["unexpected_error_replies"], syncs(server)[0]], ["0", 1])
