"""Bloom and cuckoo filters. REDISBLOOM may name RedisBloom's module for Redis 8; the tests then also run it beside Cairn."""
import hashlib
import os
import random
from typing import Any

from harness import dump, peers
from harness.replicas import follow, offset, wait_caught_up, wait_linked
from harness.resp import Connection, expect, show
from harness.runner import equal, test, true
from harness.server import Server

REDISBLOOM = os.environ.get("REDISBLOOM")
ITEMS = int(os.environ.get("CAIRN_FILTER_ITEMS", "200000"))
BATCH = 1000

# What `exercise` returns for RedisBloom (June 2026) in Redis 8.8, by protocol.
REDISBLOOM_SUMS = {2: "5733e0dddd5a72fb6408527f7b228776", 3: "c2c2d866e0e58d6cb38f687da08371b8"}
# Its DUMP of a Bloom filter and of a cuckoo filter, each with the items 0 to 9 in more than one layer.
REDISBLOOM_PAYLOADS = {
    "BF": "07813016e5a289bef80402090202020502020204047b14ae47e17a743f020804e9862fb2350e26400240400200050834e22930702571ae0204020804"
          "7b14ae47e17a643f0209044af7d49edef0284002408002000510010001203ba8eb4e07d081880520011f0205000e0026b94acad87a7a61",
    "CF": "07813016e5a28982140402020204020a020002020214020102040508dde36581e4d41300020405080a0000006cad0000000e00deacca65c3aebb18"}


def pieces(c: Connection, kind: str, key: str) -> list[tuple[int, bytes]]:
    found: list[tuple[int, bytes]] = []
    while (piece := c.must(f"{kind}.SCANDUMP", key, found[-1][0] if found else 0))[0] != 0:
        found.append((piece[0], piece[1]))
    return found


def random_commands(rng: random.Random) -> list[tuple[Any, ...]]:
    """Commands on one small filter of each kind, which fill it, make it grow, and empty it again."""
    def items() -> list[int]:
        return [rng.randrange(600) for _ in range(rng.randrange(1, 20))]

    commands: list[tuple[Any, ...]] = [
        ("DEL", "b", "c"),
        ("BF.RESERVE", "b", rng.choice((0.3, 0.01, 1e-6)), rng.choice((1, 30, 200)), *rng.choice(((), ("EXPANSION", 3), ("NONSCALING",)))),
        ("CF.RESERVE", "c", rng.choice((16, 100, 700)), "BUCKETSIZE", rng.choice((1, 2, 3, 8)), "EXPANSION", rng.choice((0, 1, 1, 3)),
         "MAXITERATIONS", rng.choice((1, 20, 300)))]
    for number in range(400):
        commands.append(rng.choice([("BF.ADD", "b", items()[0]), ("BF.MADD", "b", *items()), ("BF.MEXISTS", "b", *items()),
                                    ("BF.INSERT", "b", "NOCREATE", "ITEMS", *items()), ("CF.ADD", "c", items()[0]),
                                    ("CF.INSERT", "c", "ITEMS", *items()[:4]), ("CF.INSERTNX", "c", "ITEMS", *items()[:4]),
                                    ("CF.ADDNX", "c", items()[0]), ("CF.COUNT", "c", items()[0]), ("CF.MEXISTS", "c", *items())]))
        commands += [("CF.DEL", "c", item) for item in items() if number > 300]
    return [*commands, ("CF.COMPACT", "c"), ("BF.CARD", "b"), ("BF.INFO", "b"), ("BF.INFO", "b", "SIZE"), ("BF.DEBUG", "b"),
            ("CF.INFO", "c"), ("CF.DEBUG", "c")]


def exercise(server: Server, protocol: int) -> str:
    """A checksum of all replies to a fixed series of commands, and of the bytes of the filters that they make."""
    total = hashlib.sha256()
    with server.connect(protocol=protocol) as c:
        for number in range(30):
            for reply in c.pipeline(random_commands(random.Random(number))):
                total.update(show(reply, None).encode())
            total.update(b"".join(data for kind, key in (("BF", "b"), ("CF", "c")) for _, data in pieces(c, kind, key)))
    return total.hexdigest()[:32]


@test("filters give the replies and hold the bytes that RedisBloom's do, also on a replica and after kill -9")
def _() -> None:
    with Server() as master, Server() as replica:
        follow(replica, master)
        wait_linked(replica)
        equal({protocol: exercise(master, protocol) for protocol in (2, 3)}, REDISBLOOM_SUMS)
        with master.connect() as c:
            wanted = dump.dump(c)
        wait_caught_up(replica, master)
        master.restart(kill=True)
        for node in (master, replica):
            with node.connect() as c:
                equal(dump.differences(wanted, dump.dump(c)), [])
        if REDISBLOOM:
            with peers.redis8(loadmodule=REDISBLOOM, repl_diskless_sync_delay=0) as redis:
                equal({protocol: exercise(redis, protocol) for protocol in (2, 3)}, REDISBLOOM_SUMS)
                for source, target in ((redis, replica), (master, redis)):
                    with source.connect() as a, target.connect() as b:
                        follow(target, source)
                        wait_linked(target)
                        a.pipeline([("RENAME", "b", "b2"), ("RENAME", "c", "c2"), *random_commands(random.Random(99))])
                        wait_caught_up(target, source)
                        for kind, key in (("BF", "b"), ("BF", "b2"), ("CF", "c"), ("CF", "c2")):
                            equal(pieces(b, kind, key), pieces(a, kind, key), f"{key} on the replica")


@test("filters that RedisBloom dumped are restored, and are dumped and scanned as the same bytes")
def _() -> None:
    with Server() as server, server.connect() as c:
        for kind, text in REDISBLOOM_PAYLOADS.items():
            c.must("RESTORE", kind, 0, bytes.fromhex(text))
            for iterator, data in pieces(c, kind, kind):
                c.must(f"{kind}.LOADCHUNK", f"{kind} copy", iterator, data)
            for key in (kind, f"{kind} copy"):
                equal(c.must(f"{kind}.MEXISTS", key, *range(10), "other"), [1] * 10 + [0], key)
                equal(c.must("DUMP", key)[:-10].hex(), text[:-20], key)


@test("filter commands refuse wrong arguments, and change nothing then")
def _() -> None:
    with Server() as server, server.connect() as c:
        expect(c, [
            ("BF.RESERVE b 1 100", "-ERR error rate must be in the range (0.000000, 1.000000)"),
            ("BF.RESERVE b 0.1 0", "-ERR capacity must be in the range [1, 1073741824]"),
            ("BF.RESERVE b 0.1 1 NONSCALING EXPANSION 2", "-Nonscaling filters cannot expand"),
            ("BF.INSERT b NOCREATE ITEMS x", "-ERR not found"), ("BF.INSERT b CAPACITY x ITEMS x", "-Bad capacity"),
            ("BF.LOADCHUNK b 1 nonsense", "-ERR received bad data"), ("BF.INFO b", "-ERR not found"),
            ("CF.RESERVE c 3", "-Capacity must be in the range [2 * BUCKETSIZE, 1073741824]"),
            ("CF.RESERVE c 100 BUCKETSIZE 256", "-BUCKETSIZE: value must be in the range [1, 255]"),
            ("CF.LOADCHUNK c 1 " + "x" * 38, "-Couldn't create filter!"), ("CF.DEL c x", "-Not found"), ("DBSIZE", ":0"),
            ("BF.RESERVE b 0.01 2 NONSCALING", "+OK"), ("BF.RESERVE b 0.01 2", "-ERR item exists"),
            ("BF.MADD b 1 2 3 4", "[:1, :1, -ERR non scaling filter is full]"), ("BF.CARD b", ":2"),
            ("BF.LOADCHUNK b 99 x", "-ERR invalid offset - no link found"),
            ("BF.LOADCHUNK b 10 123456789", "-ERR invalid chunk - Too big for current filter"),
            ("CF.ADD b x", "-WRONGTYPE Operation against a key holding the wrong kind of value"), ("CF.EXISTS b x", ":0")])


@test("a Bloom filter's rate of false positives is within the configured one, and it has no false negatives", seconds=120 + ITEMS // 5000)
def _() -> None:
    with Server() as server, server.connect(timeout=120) as c:
        for key, capacity in (("sized", ITEMS), ("grown", ITEMS // 20)):
            c.must("BF.RESERVE", key, 0.01, capacity)
            for at in range(0, ITEMS, BATCH):
                c.must("BF.MADD", key, *range(at, at + BATCH))
            found = [sum(sum(c.must("BF.MEXISTS", key, *range(at, at + BATCH))) for at in range(first, first + ITEMS, 5 * BATCH))
                     for first in (0, ITEMS)]
            print(f"      {key}: {ITEMS} items, {500 * found[1] / ITEMS:.3f} % false positives")
            equal(found[0], ITEMS // 5, "items that were added")
            true(0 < found[1] < ITEMS // 5 * 0.01, f"{found[1]} of {ITEMS // 5} other items were found")


@test("a filter of 2 GB works with maxmemory 128mb, and an add logs only itself", seconds=240)
def _() -> None:
    with Server(maxmemory="128mb") as server:
        with server.connect(timeout=120) as c:
            c.must("BF.RESERVE", "b", 0.0004, 1 << 30, "NONSCALING")
            true(c.must("BF.INFO", "b", "SIZE")[0] > 2 << 30, "its size")
            for at in range(0, 30000, 100):                       # these touch about 340 MB of chunks
                c.must("BF.MADD", "b", *range(at, at + 100))
            before = offset(server)
            c.must("BF.ADD", "b", "one more")
            true(offset(server) - before < 200, f"{offset(server) - before} bytes were logged")
        server.restart(kill=True)
        with server.connect(timeout=120) as c:
            equal(c.must("BF.MEXISTS", "b", *range(0, 60000, 100), "one more"), [1] * 300 + [0] * 300 + [1])


@test("a renamed BF.MADD that fills its filter is replayed by a server without that name")
def _() -> None:
    with Server(arguments=["--rename-command", "BF.MADD", "alias"]) as server:
        with server.connect() as c:
            c.pipeline([("BF.RESERVE", "f", 0.001, 2, "NONSCALING"), ("alias", "f", *"abcd")])
        server.arguments = []
        with server.restart(kill=True).connect() as c:
            equal(c.must("BF.MEXISTS", "f", *"abc"), [1, 1, 0])
