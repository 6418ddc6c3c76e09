"""Filters and bitmaps that consist mostly of zeros are compressed in payloads and files, and are read in pieces."""
import os
import random

from harness import peers
from harness.modules import REDISBLOOM, redis_with_filters
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server


@test("nearly empty filters of more than 1 GB move by MIGRATE, also in MULTI, and in an RDB file")
def _() -> None:
    with Server(maxmemory="128mb") as source, Server(maxmemory="128mb") as target, source.connect() as a, target.connect() as b:
        a.pipeline([("BF.RESERVE", "b", 0.001, 600_000_000), ("BF.MADD", "b", *range(200)),
                    ("CF.RESERVE", "c", 64, "EXPANSION", 32768), ("CF.INSERT", "c", "ITEMS", *range(200))])
        wanted = [a.must("DUMP", key) for key in "bc"]
        true(len(wanted[0]) < 15 << 20 and len(wanted[1]) < 30000, "the payloads are compressed")
        a.must("SAVE")
        a.must("MIGRATE", "127.0.0.1", target.port, "b", 0, 60000)
        a.pipeline([("MULTI",), ("MIGRATE", "127.0.0.1", target.port, "c", 0, 60000), ("EXEC",)])
        equal([b.must(f"{key}f.mexists", key, *range(200)) for key in "bc"], [[1] * 200] * 2)
        with Server(arguments=["--import", source.folder + "/dump.rdb"], maxmemory="128mb") as imported:
            for node in (imported, target.restart(kill=True)):
                with node.connect() as c:
                    true([c.must("DUMP", key) for key in "bc"] == wanted, "the filters are the same")
        if REDISBLOOM:
            with redis_with_filters(appendonly="no") as redis, redis.connect() as c:
                for key, payload in zip("bc", wanted):
                    c.must("RESTORE", key, 0, payload)
                    c.must("MIGRATE", "127.0.0.1", source.port, key, 0, 60000)
                    true(a.must("DUMP", key) == payload, "the filter is the same after passing through Redis")


@test("Redis reads a bitmap whose zeros Cairn has compressed, and Cairn reads a long string that Redis has compressed")
def _() -> None:
    rng = random.Random(seed_of(1))
    mixed = b"".join(bytes(zeros) + rng.randbytes(rng.randrange(1, 70)) * rng.randrange(1, 4) for zeros in range(1200))
    with Server() as server, peers.redis8(appendonly="no") as redis, server.connect() as ours, redis.connect() as theirs:
        ours.pipeline([("SET", "bits", mixed), ("SETBIT", "bits", 1 << 29, 1)])
        true(len(ours.must("DUMP", "bits")) < 1 << 20, "the payload is compressed")
        ours.must("MIGRATE", "127.0.0.1", redis.port, "bits", 0, 60000, "COPY")
        reads = [("GETRANGE", "bits", 0, len(mixed)), ("BITCOUNT", "bits"), ("STRLEN", "bits"), ("GETBIT", "bits", 1 << 29)]
        true(ours.pipeline(reads) == theirs.pipeline(reads), "the bitmaps are the same")
        theirs.must("SET", "text", mixed)
        ours.must("RESTORE", "text", 0, theirs.must("DUMP", "text"))
        true(ours.must("GET", "text") == mixed, "the strings are the same")


@test("with rdbcompression no, an RDB file holds filters uncompressed, as a downgrade needs")
def _() -> None:
    with Server() as server, server.connect() as c:
        for words in (("BF.RESERVE", "k", 0.001, 5_000_000), ("CF.RESERVE", "k", 8 << 20)):
            c.must(*words)
            for setting in ("yes", "no"):
                c.must("CONFIG", "SET", "rdbcompression", setting)
                c.must("SAVE")
                equal(os.path.getsize(server.folder + "/dump.rdb") > 8 << 20, setting == "no", f"{words[0]} with {setting}")
            c.must("DEL", "k")
