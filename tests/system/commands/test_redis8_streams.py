"""What Redis 8.6 and 8.8 added to streams and sorted sets: the commands, their RDB types, and a Redis 8 as master or replica."""
import os
import random
import shutil
from typing import Any

from harness import dump
from harness.peers import redis8
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.resp import Connection, plain, short
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server, temporary_folder, wait_until

FAR_MS = 4_000_000_000_000                    # streams that end here give out IDs that do not depend on the clock
FIGURES = (b"length", b"idmp-duration", b"idmp-maxsize", b"pids-tracked", b"iids-tracked", b"iids-added", b"iids-duplicates")


def figures(c: Connection, key: str = "s") -> list[Any]:
    info = dump.named(c.must("XINFO", "STREAM", key))
    return [info[name] for name in FIGURES]


def begin(c: Connection) -> None:
    c.must("DEL", "s")
    c.must("XADD", "s", f"{FAR_MS}-0", "f", "v")
    c.must("XCFGSET", "s", "IDMP-MAXSIZE", 5)


def random_command(rng: random.Random) -> list[Any]:
    producer, message = rng.choice(["p", "pp", "q"]), rng.randrange(9)
    pairs = [word for _ in range(rng.randrange(1, 3)) for word in (rng.choice("ab"), rng.randrange(2))]
    words: list[Any] = rng.choices([
        ["XADD", "s", "IDMP", producer, message, "*", *pairs],
        ["XADD", "s", "MAXLEN", rng.randrange(1, 30), "IDMPAUTO", producer, "NOMKSTREAM", "*", *pairs],
        ["XCFGSET", "s", *rng.choice([["IDMP-MAXSIZE", rng.randrange(4, 6)], ["IDMP-DURATION", rng.randrange(100, 102)]])],
        ["XIDMPRECORD", "s", "other", message, f"{FAR_MS}-0"]], [30, 20, 1, 1])[0]
    if rng.random() < 0.05:
        at = rng.randrange(2, len(words))
        words[at:at + 1] = rng.choice([[], [""], ["0"], ["IDMP"], ["IDMPAUTO"], ["100000"]])
    return words


@test("XADD IDMP and IDMPAUTO, XCFGSET and XIDMPRECORD give the replies of Redis 8, also across kill -9 and on replicas")
def _() -> None:
    rng = random.Random(seed_of(76))
    with Server() as server, Server(replicaof=["127.0.0.1", server.port]) as replica, redis8(appendonly="no") as reference, \
            reference.connect() as r:
        wait_linked(replica)
        with server.connect() as c:
            begin(c)
        begin(r)
        for turn in range(6):
            commands = [words for words in (random_command(rng) for _ in range(300)) if words[0] != "XIDMPRECORD" or turn == 0]
            with server.connect() as c, replica.connect() as copy:
                for words, got, wanted in zip(commands, c.pipeline(commands), r.pipeline(commands)):
                    equal(got, wanted, short(words))
                equal(figures(c), figures(r))
                wait_caught_up(replica, server)
                equal(figures(copy), figures(r), "the replica")
            if turn in (2, 4):                # once from the log, once from the store
                server.restart(kill=turn == 2)
        with server.connect() as c, replica.connect() as copy:
            equal(len(c.must("XINFO", "STREAM", "s", "FULL")), 30)
            entry = c.must("XADD", "s", "IDMP", "p", "last", "*", "f", "v")
            c.must("RENAME", "s", "t")
            wait_caught_up(replica, server)
            equal(figures(copy, "t"), figures(c, "t"), "after RENAME")
            copy.must("REPLICAOF", "NO", "ONE")
            equal([each.must("XADD", "t", "IDMP", "p", "last", "*", "f", "v") for each in (c, copy)], [entry, entry])


@test("an idempotent ID is forgotten after its duration, and the directives give a stream its first settings")
def _() -> None:
    with Server(stream_idmp_duration=1, stream_idmp_maxsize=7) as server, server.connect() as c:
        first = c.must("XADD", "s", "IDMP", "p", "i", "*", "f", "v")
        equal(figures(c)[1:3], [1, 7])
        wait_until(lambda: figures(c)[3:5] == [0, 0], 30, "the record has expired")
        true(c.must("XADD", "s", "IDMP", "p", "i", "*", "f", "v") != first, "the message is added again")
        equal(c.must("XLEN", "s"), 2)


def fill(c: Connection) -> list[Any]:
    """A stream with a group, a released entry and idempotent producers. Returns the replies to the two messages."""
    begin(c)
    added = repeat(c)
    c.must("XGROUP", "CREATE", "s", "g", 0)
    c.must("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
    c.must("XADD", "plain", "1-1", "f", "v")
    return added


def repeat(c: Connection) -> list[Any]:
    return [c.must("XADD", "s", "IDMP", "p", "i", "*", "f", "v"), c.must("XADD", "s", "IDMPAUTO", "q", "*", "a", 1, "a", 1, "long" * 9, 2)]


@test("streams of Redis 8.8 come over by RESTORE, full sync, dump.rdb and append-only folder, with idempotent IDs and released entries")
def _() -> None:
    def check(server: Server, way: str) -> None:
        with server.connect() as c:
            equal(figures(c), wanted, way)
            equal(c.must("XRANGE", "plain", "-", "+"), [[b"1-1", [b"f", b"v"]]], way)
            pending = [(entry, owner, count) for entry, owner, _, count in c.must("XPENDING", "s", "g", "-", "+", 9)]
            equal(pending, [(b"%d-0" % FAR_MS, b"c", 1), (added[0], b"", 1), (added[1], b"c", 1)], way)
            equal(c.must("XAUTOCLAIM", "s", "g", "d", 10**9, 0, "JUSTID")[1], [added[0]], way)
            equal(repeat(c), added, way)

    with redis8(repl_diskless_sync_delay=0) as source, source.connect() as r:
        added = fill(r)
        equal(r.must("XNACK", "s", "g", "FAIL", "IDS", 1, added[0]), 1)
        repeat(r)
        wanted = figures(r)
        with Server() as server:
            with server.connect() as c:
                for key in ("s", "plain"):
                    c.must("RESTORE", key, 0, r.must("DUMP", key))
            server.restart(kill=True)
            check(server, "RESTORE")
        with Server() as server, server.connect() as c:
            follow(server, source)
            c.must("REPLICAOF", "NO", "ONE")
            check(server, "full sync")
        r.must("SAVE")
        for name, copy in (("dump.rdb", shutil.copy), ("appendonlydir", shutil.copytree)):
            folder = temporary_folder()
            copy(os.path.join(source.folder, name), os.path.join(folder, name))
            with Server(folder=folder, appendonly="yes" if name == "appendonlydir" else "no") as server:
                check(server, name)


@test("a payload of RDB type 27 that is cut short or changed is refused or harmless")
def _() -> None:
    rng = random.Random(seed_of(71))
    with redis8(appendonly="no") as source, source.connect() as r, Server() as server, server.connect() as c:
        r.must("XNACK", "s", "g", "FAIL", "IDS", 1, fill(r)[0])
        body = r.must("DUMP", "s")[:-8]
        for size in range(1, len(body) - 2):
            equal(c.command("RESTORE", "k", 0, with_checksum(body[:size] + body[-2:]))[0], "-", f"{size} bytes")
        for _ in range(1000):
            changed = bytearray(body)
            changed[rng.randrange(len(body) - 2)] = rng.choice([0, 1, 2, 63, rng.randrange(256)])
            if c.command("RESTORE", "k", 0, with_checksum(bytes(changed)), "REPLACE")[0] == "+":
                replies = c.pipeline([("XINFO", "STREAM", "k", "FULL"), ("COPY", "k", "l", "REPLACE"), ("DUMP", "l")])
                true(all(kind != "-" or text.startswith(b"WRONGTYPE") for kind, text in replies), f"{changed.hex()}: {replies}")


def with_checksum(data: bytes) -> bytes:
    crc = 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95AC9329AC4BC9B5 if crc & 1 else 0)
    return data + crc.to_bytes(8, "little")


@test("idempotent messages, released entries and AGGREGATE COUNT replicate from Redis 8, and to it")
def _() -> None:
    for master, replica in ((redis8(appendonly="no", repl_diskless_sync_delay=0), Server()), (Server(), redis8(appendonly="no"))):
        with master, replica, master.connect() as m, replica.connect() as r:
            follow(replica, master)
            added = fill(m)
            equal(repeat(m), added)
            equal(m.must("XNACK", "s", "g", "SILENT", "IDS", 1, added[1]), 1)
            m.must("ZADD", "z", 5, "a", 7, "b")
            m.must("ZUNIONSTORE", "counted", 2, "z", "z", "AGGREGATE", "COUNT")
            wait_caught_up(replica, master)
            equal(figures(r)[:-1], figures(m)[:-1])
            equal(r.must("ZRANGE", "counted", 0, -1, "WITHSCORES"), [b"a", b"2", b"b", b"2"])
            equal(r.must("XPENDING", "s", "g", "IDLE", 10**9, "-", "+", 9)[0][::3], [added[1], 0])
            r.must("REPLICAOF", "NO", "ONE")
            equal(repeat(r), added)


@test("XNACK and AGGREGATE COUNT give the replies of Redis 8")
def _() -> None:
    lines = [
        "ZADD z 5 a -inf b 0 c", "ZADD y 1 a 2 d", "SADD x a c", "ZUNION 4 z y x none AGGREGATE COUNT WITHSCORES",
        "ZINTER 3 z y x WEIGHTS 2 0.5 -1 AGGREGATE count WITHSCORES", "ZUNION 2 z y WEIGHTS inf -inf AGGREGATE COUNT WITHSCORES",
        "ZINTERSTORE d 2 z z AGGREGATE COUNT", "ZRANGE d 0 -1 WITHSCORES", "ZUNION 1 z AGGREGATE COUNT AGGREGATE MAX WITHSCORES",
        "ZUNIONSTORE d 1 z AGGREGATE COUNT", "ZRANGE d 0 -1 WITHSCORES", "ZDIFF 1 z AGGREGATE COUNT",
        *(f"XADD s {i}-1 f v" for i in range(1, 7)), "XGROUP CREATE s g 0", "XREADGROUP GROUP g c COUNT 4 STREAMS s >", "XDEL s 4-1",
        *(f"XNACK s g {words}" for words in (
            "SILENT IDS 3 2-1 9-1 2-1", "FATAL IDS 1 1-1", "FAIL IDS 3 4-1 5-1 7-1 FORCE", "FAIL RETRYCOUNT 7 IDS 1 3-1",
            "FAIL IDS 1 3-1 RETRYCOUNT -1", "FAIL IDS 1 3-1 RETRYCOUNT x", "FAIL IDS 1 3-1 RETRYCOUNT", "FAIL IDS 0 3-1", "FAIL IDS 2 3-1",
            "FAIL IDS 1 x", "OTHER IDS 1 1-1", "FAIL FORCE FORCE FORCE")),
        "XNACK s h FAIL IDS 1 1-1", "XNACK z g FAIL IDS 1 1-1", "XPENDING s g - + 9", "XPENDING s g", "XINFO GROUPS s",
        "XCLAIM s g c 99999999999999 1-1 2-1", "XAUTOCLAIM s g c 99999999999999 0", "XPENDING s g", "XINFO GROUPS s",
    ]
    with Server() as server, redis8(appendonly="no") as reference, server.connect() as c, reference.connect() as r:
        for line in lines:
            equal(c.command(*line.split()), r.command(*line.split()), line)
        equal(*([row[3] for row in plain(each.command("XPENDING", "s", "g", "-", "+", 9))] for each in (c, r)))


@test("a consumer with the empty name neither gets nor deletes the entries that XNACK has released")
def _() -> None:
    lines = [
        *(f"XADD s {i} f v" for i in range(1, 7)), "XGROUP CREATE s g 0", "XREADGROUP GROUP g c COUNT 3 STREAMS s >",
        "XNACK s g FAIL IDS 2 1 2", "XGROUP DELCONSUMER s g ''", "XGROUP CREATECONSUMER s g ''", "XGROUP CREATECONSUMER s g ''",
        "XREADGROUP GROUP g '' STREAMS s 0", "XPENDING s g - + 9 ''", "XREADGROUP GROUP g '' COUNT 2 STREAMS s >", "XNACK s g FAIL IDS 1 4",
        "XREADGROUP GROUP g '' COUNT 1 STREAMS s 0", "XCLAIM s g '' 0 2", "XGROUP DELCONSUMER s g ''",
        "XPENDING s g IDLE 99999999 - + 9",
        "XREADGROUP GROUP g '' STREAMS s 0", "XAUTOCLAIM s g c 99999999 0", "XGROUP DELCONSUMER s g ''",
    ]

    def state(c: Connection) -> list[Any]:
        groups = c.must("XINFO", "GROUPS", "s")
        return [dump.dump(c), groups, groups and c.must("XPENDING", "s", "g"),
                groups and [consumer[:4] for consumer in c.must("XINFO", "CONSUMERS", "s", "g")]]

    with Server() as server, Server() as replica, redis8(appendonly="no") as reference, reference.connect() as r:
        follow(replica, server)
        with server.connect() as c, replica.connect() as copy:
            for line in lines:
                words = [word.strip("'") for word in line.split()]
                equal(c.command(*words), r.command(*words), line)
                wait_caught_up(replica, server)
                equal([state(c), state(copy)], [state(r)] * 2, line)
        with server.restart(kill=True).connect() as c:
            equal(state(c), state(r))
