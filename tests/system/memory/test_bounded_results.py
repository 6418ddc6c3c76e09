"""Results and changes that are larger than the memory are built on disk and become visible in one step."""
import os
import random
import subprocess
import threading
import zlib
from typing import Any

from harness.bounded import ELEMENT_BYTES, KEY_BYTES, LIMIT, MB, SECONDS, Watched, ask, checksum, element, fill
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, ConnectionLost
from harness.runner import equal, test, true
from harness.seed import seed
from harness.server import SUBJECT, wait_until

SEED = seed(41)
COUNT = KEY_BYTES // ELEMENT_BYTES // (1 if LIMIT else 2)     # a result that is held in memory is there several times
ALL = list(range(COUNT))
SOME = range(6000)                                            # 24 MB: a result of that size is written in several pieces
HALF = COUNT // 2
READS = {
    "hash": ("HVALS", "{}"), "list": ("LRANGE", "{}", 0, -1), "set": ("SMEMBERS", "{}"), "zset": ("ZRANGE", "{}", 0, -1),
    "stream": ("XRANGE", "{}", "-", "+"),
}


def content(c: Connection, key: str) -> list[int]:
    """The numbers of the key's elements: in their order, or ascending if the type has none."""
    kind = c.must("TYPE", key).decode()
    if kind == "none":
        return []
    numbers = ask(c, *(key if word == "{}" else word for word in READS[kind]))
    return sorted(numbers) if kind in ("hash", "set") else numbers


def stores(server: Watched, c: Connection, words: tuple[Any, ...], key: str, wanted: list[int]) -> None:
    c.must(*words)
    true(content(c, key) == wanted, f"{words} has left other elements in {key}")
    server.check_peak(words)


def is_sound(server: Watched) -> None:
    """Stops the server. Every row must belong to a key or wait for the reaper, and the counts must be right."""
    equal(server.stop(SECONDS), 0)
    done = subprocess.run([os.path.join(os.path.dirname(SUBJECT), "tools", "cairn-check"), "store", server.folder], capture_output=True,
                          text=True, timeout=SECONDS, check=False)
    equal(done.returncode, 0, done.stdout + done.stderr)


@test("the union, difference and intersection of sets larger than the memory are stored in bounded memory", seconds=SECONDS)
def _() -> None:
    with Watched() as server, server.client() as c:
        fill(c, "set", "a", range(COUNT * 2 // 3))
        fill(c, "set", "b", range(HALF, COUNT))
        stores(server, c, ("SUNIONSTORE", "d", "a", "b"), "d", ALL)
        stores(server, c, ("SDIFFSTORE", "d", "d", "b"), "d", ALL[:HALF])
        stores(server, c, ("SINTERSTORE", "d", "a", "b"), "d", ALL[HALF:COUNT * 2 // 3])
        popped = ask(c, "SPOP", "a", HALF)
        true(popped != sorted(popped) and sorted(popped + content(c, "a")) == ALL[:COUNT * 2 // 3], "SPOP has lost or kept members")
        server.check_peak("SPOP")
        is_sound(server)


@test("sorted sets larger than the memory are combined, cut and ranked in bounded memory", seconds=SECONDS)
def _() -> None:
    with Watched() as server, server.client() as c:
        fill(c, "zset", "a", range(COUNT * 2 // 3))
        fill(c, "zset", "b", range(HALF, COUNT))
        stores(server, c, ("ZUNIONSTORE", "d", 2, "a", "b", "WEIGHTS", -1, -2, "AGGREGATE", "MIN"), "d", ALL[::-1])
        equal([c.must("ZSCORE", "d", element(i)) for i in (1, HALF)], [b"-1", b"%d" % (-2 * HALF)])
        equal(c.must("ZRANK", "d", element(HALF)), COUNT - 1 - HALF)
        stores(server, c, ("ZREMRANGEBYRANK", "d", 10, HALF + 9), "d", ALL[::-1][:10] + ALL[::-1][HALF + 10:])
        equal(c.must("ZRANK", "d", element(0)), COUNT - 1 - HALF)
        true(ask(c, "ZDIFF", 2, "a", "b") == ALL[:HALF], "ZDIFF has other members")
        server.check_peak("ZDIFF")
        is_sound(server)


@test("a list larger than the memory is sorted, and changed in the middle, in bounded memory", seconds=SECONDS)
def _() -> None:
    numbers = ALL[:]
    random.Random(SEED).shuffle(numbers)
    with Watched() as server, server.client() as c:
        fill(c, "list", "l", numbers)
        equal(ask(c, "SORT", "l", "ALPHA", "DESC", "LIMIT", 5, 10), ALL[::-1][5:15], f"seed {SEED}")
        stores(server, c, ("SORT", "l", "ALPHA", "STORE", "l"), "l", ALL)
        stores(server, c, ("LINSERT", "l", "BEFORE", element(HALF), element(7)), "l", ALL[:HALF] + [7] + ALL[HALF:])
        is_sound(server)


@test("a copy that is larger than the memory reaches a replica, and survives kill -9, in bounded memory", seconds=SECONDS)
def _() -> None:
    with Watched() as master, Watched() as replica, master.client() as c:
        fill(c, "hash", "h", ALL)
        follow(replica, master)
        equal(c.must("COPY", "h", "copy", "DB", 1), 1)
        wait_caught_up(replica, master, SECONDS)
        equal(master.info("stats")["sync_full"], "1")
        for server in (master, replica):
            server.check_peak("COPY")
            server.restart(kill=True)
            with server.client() as again:
                again.must("SELECT", 1)
                true(content(again, "copy") == ALL, "the copy has other elements")
            server.check_peak("the recovery")


@test("a key that is larger than the memory is moved to another database, also across kill -9, in bounded memory", seconds=SECONDS)
def _() -> None:
    with Watched() as server:
        with server.client() as c:
            fill(c, "hash", "h", ALL)
            equal([c.must("MOVE", "h", 1), c.must("SELECT", 1), c.must("HDEL", "h", "f0")], [1, b"OK", 1])
            wait_until(lambda: server.info()["set_moves_pending"] == "0", SECONDS, "the end of the copy")
            true(content(c, "h") == ALL[1:], "the moved key has other elements")
            server.check_peak("MOVE")
            equal(c.must("MOVE", "h", 2), 1)
        server.restart(kill=True)
        with server.client() as c:
            equal([c.must("SELECT", 1), c.must("DBSIZE"), c.must("SELECT", 2), c.must("DBSIZE")][1::2], [0, 1])
            true(content(c, "h") == ALL[1:], "the key has other elements after the recovery")
        server.check_peak("the recovery")
        is_sound(server)


@test("large values of every type are moved, restored and changed again within one transaction", seconds=SECONDS)
def _() -> None:
    removals = {"hash": ("HDEL", "f0"), "list": ("LPOP",), "set": ("SREM", element(0)), "zset": ("ZPOPMIN",), "stream": ("XDEL", "1-0")}
    part = range(1500)
    with Watched() as server, server.client() as c:
        for kind, (verb, *arguments) in removals.items():
            fill(c, kind, "source", part)
            replies = c.pipeline([("MULTI",), ("RESTORE", kind, 0, c.must("DUMP", "source")), (verb, kind, *arguments),
                                  ("COPY", kind, "source", "REPLACE"), ("MOVE", "source", 1), ("SELECT", 1), ("RENAME", "source", kind),
                                  ("SELECT", 0), ("EXEC",)])
            equal([reply for reply in replies[-1][1] if reply[0] == "-"], [])
        server.restart(kill=True)
        with server.client() as again:
            for db in (0, 1):
                again.must("SELECT", db)
                for kind in removals:
                    true(content(again, kind) == list(part[1:]), f"the {kind} in database {db} has other elements")
        is_sound(server)


@test("a string larger than the memory is set, copied and read in bounded memory", seconds=SECONDS)
def _() -> None:
    value = random.Random(SEED).randbytes(MB) * (min(KEY_BYTES // MB, 500) - 1) + bytes(MB)
    with Watched() as server, server.client() as c:
        c.must("SET", "s", value)
        equal(c.must("COPY", "s", "copy"), 1)
        server.check_peak("SET and COPY")
        server.restart(kill=True)
        with server.client() as again:
            equal(checksum(again, "GET", "copy"), (len(value), zlib.crc32(value)), f"seed {SEED}")
        server.check_peak("the recovery and GET")
        is_sound(server)


@test("a string larger than the memory is restored, appended to, overwritten in part and combined in bounded memory", seconds=SECONDS)
def _() -> None:
    long = random.Random(SEED).randbytes(MB) * 96
    wanted = {"a": b"short" + long, "b": b"head" + bytes(996) + long, "c": long[:7] + long[:30 * MB] + long[7 + 30 * MB:]}
    wanted["d"] = wanted["a"]
    with Watched() as server, server.client() as c:
        c.must("SET", "a", "short", "EX", 9999)
        c.must("SET", "b", "head")
        c.must("SET", "c", long)
        edits: dict[str, tuple[Any, ...]] = {"a": ("APPEND", "a", long), "b": ("SETRANGE", "b", 1000, long),
                                             "c": ("SETRANGE", "c", 7, long[:30 * MB]), "d": ("BITOP", "OR", "d", "a")}
        for key, words in edits.items():
            equal(c.must(*words), len(wanted[key]))
            server.check_peak(words[0])
        c.must("RESTORE", "c", 0, c.must("DUMP", "c"), "REPLACE")
        server.check_peak("DUMP and RESTORE")
        server.restart(kill=True)
        with server.client() as again:
            for key, value in wanted.items():
                equal(checksum(again, "GET", key), (len(value), zlib.crc32(value)), f"{key}, seed {SEED}")
            true(again.must("TTL", "a") > 0, "APPEND has removed the expiry")
        server.check_peak("the recovery")
        is_sound(server)


@test("requests with millions of arguments run in bounded memory, also inside MULTI, and give their temporary files back", seconds=SECONDS)
def _() -> None:
    repeats = 2500
    names = b"".join(b"$3\r\n%03d\r\n" % i for i in range(1000)) * repeats
    exists = b"*%d\r\n$6\r\nEXISTS\r\n" % (1000 * repeats + 1) + names
    with Watched() as server, server.client() as c:
        c.must("MSET", "000", 1, "999", 1)
        c.send_raw(exists)
        equal(c.read(), (":", 2 * repeats))
        server.check_peak("EXISTS")
        c.must("MULTI")
        c.send_raw(exists)
        c.read()
        equal(c.must("EXEC"), [2 * repeats])
        server.check_peak("EXEC")
        wait_until(lambda: c.must("PING") and server.info()["spool_file_bytes"] == "0", 60, "the files are closed")


@test("kill -9 while a large result is being written leaves the old value or the new one, and no rows without an owner", seconds=SECONDS)
def _() -> None:
    rng = random.Random(SEED)

    def written(server: Watched) -> int:
        return int(server.info()["set_early_writes"])

    def attempt(c: Connection) -> None:
        try:
            c.command("SUNIONSTORE", "d", "source")
        except ConnectionLost:
            pass

    with Watched() as server:
        with server.client() as c:
            fill(c, "set", "source", SOME)
        for _ in range(3):
            with server.client() as c:
                c.must("DEL", "d")
                fill(c, "set", "d", range(200))
                pieces = written(server) + rng.randrange(1, 6)
                command = threading.Thread(target=attempt, args=(c,))
                command.start()
                wait_until(lambda: written(server) >= pieces or not command.is_alive(), what="the first pieces", step=0.002)
                true(written(server) > 0, "the result was not written in pieces")
                server.restart(kill=True)
                command.join()
            with server.client() as c:
                true(content(c, "d") in (list(range(200)), list(SOME)), f"seed {SEED}: the key is neither the old nor the new one")
        is_sound(server)


@test("a result that the disk has no room for is refused before anything changes")
def _() -> None:
    with Watched() as server, server.client() as c:
        fill(c, "list", "l", SOME)
        c.must("SET", "d", "old")
        replies = c.pipeline([("MULTI",), ("CONFIG", "SET", "disk-free-min", 1 << 60), ("COPY", "l", "d", "REPLACE"),
                              ("SORT", "l", "ALPHA", "STORE", "d"), ("EXEC",)])
        _, copy, sort = replies[-1][1]
        true(copy[0] == "-" and b"of free disk space" in copy[1], repr(copy))
        true(sort[0] == "-" and b"cannot be spooled to disk" in sort[1], repr(sort))
        equal(c.must("GET", "d"), b"old")


@test("a MULTI, an MSET and a script that change more keys than the container holds are refused; without a container they run")
def _() -> None:
    count = (LIMIT or 40 * MB) // 100_000
    value = b"v" * 100_000
    script = "for i = 1, ARGV[1] do redis.call('SET', 'script' .. i, ARGV[2]) end return 1"
    with Watched() as server, server.client() as c:
        queued = c.pipeline([("MULTI",), *(("SET", f"multi{i}", value) for i in range(count)), ("EXEC",)])[-1]
        many = c.command("MSET", *(word for i in range(count) for word in (f"mset{i}", value)))
        equal(c.must("DBSIZE"), 0 if LIMIT else 2 * count)
        for kind, text in (queued, many, c.command("EVAL", script, 0, count, value)):
            equal(kind == "-" and b"OOM" in text and b"the limit is" in text, bool(LIMIT), repr(text)[:200])
        equal(c.must("SET", "k", "v"), b"OK")


@test("a transaction of millions of writes is applied and reported by a replica in bounded memory", seconds=SECONDS)
def _() -> None:
    fields = 1_100_000                                            # a copy is logged as two commands for each field that expires
    with Watched() as master, Watched(notify_keyspace_events="Kh") as replica, master.client() as c, replica.client() as listener:
        for at in range(0, fields, 10_000):
            c.must("HSETEX", "h", "EX", 100_000, "FIELDS", 10_000, *(word for i in range(at, at + 10_000) for word in (i, "v")))
        follow(replica, master)
        listener.must("SUBSCRIBE", "__keyspace@0__:other")
        equal(c.must("COPY", "h", "copy"), 1)
        wait_caught_up(replica, master, SECONDS)
        replica.check_peak("the replica")
        with replica.client() as reader:
            equal([reader.must("HLEN", "copy"), master.info("stats")["sync_full"]], [fields, "1"])
        wait_until(lambda: replica.info()["spool_file_bytes"] == "0", SECONDS, "the replica gives its temporary files back")
