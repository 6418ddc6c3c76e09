"""One name or element is always in memory as a whole, so one that the machine cannot hold is refused."""
import os
from typing import Any

from harness.bounded import LIMIT, MB, Watched
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection
from harness.runner import equal, test, true
from harness.server import Server

MACHINE = 264 * MB          # with maxmemory 128mb, 64 MB of it are spare
NAME_MAX, VALUE_MAX = 64 * MB // 28, 16 * MB


def small_machine() -> Server:
    server = Server(maxmemory="128mb", enable_debug_command="yes").start()
    with server.connect() as c:
        c.must("DEBUG", "MACHINE-MEMORY", MACHINE)
    return server


def with_name(name: bytes) -> list[tuple[Any, ...]]:
    """The keys `old`, `members` and `stream` exist, and the stream has the group `g`."""
    return [("SET", name, "v"), ("MSET", "a", "v", name, "v"), ("INCR", name), ("SETBIT", name, 1, 1), ("RPUSH", name, "v"),
            ("COPY", "old", name), ("RENAME", "old", name), ("SMOVE", "members", name, "m"), ("SUNIONSTORE", name, "members"),
            ("JSON.SET", name, "$", "1"), ("BF.ADD", name, "v"), ("SADD", "k", "short", name), ("ZADD", "k", 1, name),
            ("ZINCRBY", "k", 1, name), ("GEOADD", "k", 1, 1, name), ("HSET", "k", "f", "v", name, "v"), ("HINCRBY", "k", name, 1),
            ("HSETEX", "k", "EX", 100, "FIELDS", 1, name, "v"), ("XGROUP", "CREATE", "stream", name, 0),
            ("XGROUP", "CREATECONSUMER", "stream", "g", name), ("XREADGROUP", "GROUP", "g", name, "STREAMS", "stream", ">"),
            ("XAUTOCLAIM", "stream", "g", name, 0, 0), ("XADD", "k", "IDMPAUTO", name, "*", "f", "v"),
            ("XADD", "k", "IDMP", "producer", name, "*", "f", "v"), ("HSETEX", "k", "FIELDS", 1, name, "v", "FNX")]


def with_value(value: bytes) -> list[tuple[Any, ...]]:
    half = len(value) // 2
    return [("HSET", "k", "f", value), ("HSETEX", "k", "FIELDS", 1, "f", value), ("RPUSH", "k", "short", value),
            ("XADD", "k", "*", "f", value[:half], "g", value[half:]), ("XADD", "k", "*", "idmp", value[2:]),
            ("HSETEX", "k", "FIELDS", 1, "f", value, "KEEPTTL")]


def refused(reply: tuple[str, Any], limit: int, words: tuple[Any, ...]) -> None:
    kind, text = reply
    true(kind == "-" and b"OOM " in text and b"the limit is %d bytes" % limit in text, f"{words[0]}: {reply!r:.200}")


def prepare(c: Connection, name: bytes = b"") -> None:
    c.must("DEL", "old", "members", "stream", "k", name)
    for words in (("SET", "old", "v"), ("SADD", "members", "m"), ("XGROUP", "CREATE", "stream", "g", 0, "MKSTREAM")):
        c.must(*words)


@test("a name or an element beyond the machine's limit is refused and changes nothing: alone, in MULTI and in a script")
def _() -> None:
    with small_machine() as server, server.connect() as c:
        prepare(c)
        before = c.must("DEBUG", "DIGEST")
        for commands, limit in ((with_name(b"n" * (NAME_MAX + 1)), NAME_MAX), (with_value(b"v" * (VALUE_MAX + 1)), VALUE_MAX)):
            for words in commands:
                refused(c.command(*words), limit, words)
                refused(c.command("EVAL", "return redis.call(unpack(ARGV))", 0, *words), limit, words)
                refused(c.pipeline([("MULTI",), words, ("EXEC",)])[-1][1][0], limit, words)
        equal(c.must("DEBUG", "DIGEST"), before)


@test("a name or an element at the limit is stored, and so is a string of any length")
def _() -> None:
    with small_machine() as server, server.connect() as c:
        name = b"n" * NAME_MAX
        for words in (*with_name(name), *with_value(b"v" * (VALUE_MAX - 3)), ("SET", "k", b"v" * (VALUE_MAX + 1))):
            prepare(c, name)
            c.must(*words)


@test("RESTORE has the same limits; a replica takes what its master has stored, and what is stored can be read and deleted")
def _() -> None:
    name, value = b"n" * (NAME_MAX + 1), b"v" * (VALUE_MAX + 1)       # their payloads are compressed
    made = [(("SADD", "set", name), NAME_MAX), (("ZADD", "zset", 1, name), NAME_MAX), (("HSET", "field", name, "v"), NAME_MAX),
            (("XGROUP", "CREATE", "group", name, 0, "MKSTREAM"), NAME_MAX), (("HSET", "hash", "f", value), VALUE_MAX),
            (("RPUSH", "list", value), VALUE_MAX), (("XADD", "stream", "*", "f", value), VALUE_MAX)]
    with Server(enable_debug_command="yes") as master, small_machine() as small, master.connect() as m, small.connect() as c:
        follow(small, master)
        m.must("SET", name, "v")
        payloads = []
        for words, limit in made:
            m.must(*words)
            payloads.append((m.must("DUMP", words[2] if words[0] == "XGROUP" else words[1]), limit))
            m.must("RESTORE", f"restored{len(payloads)}", 0, payloads[-1][0])
        wait_caught_up(small, master)
        equal(c.must("DEBUG", "DIGEST"), m.must("DEBUG", "DIGEST"))
        c.must("REPLICAOF", "NO", "ONE")
        for payload, limit in payloads:
            refused(c.command("RESTORE", "new", 0, payload), limit, ("RESTORE",))
        equal([c.must("EXISTS", "new"), c.must("GET", name), c.must("EXPIRE", name, 1000)], [0, b"v", 1])
        equal([c.must("SREM", "set", name), c.must("ZREM", "zset", name), c.must("HDEL", "field", name), c.must("DEL", name)], [1] * 4)


@test("a transaction that changes more keys than the machine holds is refused")
def _() -> None:
    with small_machine() as server, server.connect() as c:
        kind, text = c.command("MSET", *(word for i in range(400) for word in (f"k{i}", b"v" * 100_000)))
        true(kind == "-" and text.startswith(b"OOM the command needs"), repr(text))
        equal(c.must("DBSIZE"), 0)


@test("a script or an EXEC that changes more elements of many collections than the machine holds is refused, and so are its messages")
def _() -> None:
    element = "string.rep('v', 10000)"
    scripts = [f"for i = 1, 10000 do redis.call('RPUSH', 'list' .. i % 100, {element}) end",
               "for i = 1, 100 do redis.call('SUNIONSTORE', 'union' .. i, 'set') end",
               f"for i = 1, 10000 do redis.call('PUBLISH', 'channel', {element}) end"]
    with small_machine() as server, server.connect() as c:
        c.must("SADD", "set", *(b"%01000d" % i for i in range(1000)))
        for script in scripts:
            kind, text = c.command("EVAL", script, 0)
            true(kind == "-" and b"OOM the script needs" in text, f"{script}: {text!r}")
        replies = c.pipeline([("MULTI",), *(("COPY", "set", f"copy{i}") for i in range(100)), ("EXEC",)])[-1][1]
        copied = replies.count((":", 1))
        true(25 < copied < 40 and all(text.startswith(b"OOM the transaction needs") for _, text in replies[copied:]), repr(replies))
        equal(c.must("EXISTS", *(f"copy{i}" for i in range(100))), copied)


@test("a script is not refused for elements that it has written early, overwritten or deleted")
def _() -> None:
    element = "string.rep('v', 10000)"
    with small_machine() as server, server.connect() as c:
        c.must("SADD", "set", *(b"%01000d" % i for i in range(2000)))
        c.must("EVAL", f"for i = 1, 5000 do redis.call('RPUSH', 'a', {element}) redis.call('HSET', 'b', i, {element}) end", 0)
        c.must("EVAL", f"for i = 1, 10000 do redis.call('HSET', 'b', 1, {element}) end", 0)
        c.must("EVAL", "for i = 1, 50 do redis.call('SUNIONSTORE', 'temporary', 'set') end", 0)
        equal([c.must("LLEN", "a"), c.must("HLEN", "b"), c.must("SCARD", "temporary")], [5000, 5000, 2000])


@test("SORT does not store a string that is too long for an element")
def _() -> None:
    words = ("SORT", "names", "BY", "nosort", "GET", "*", "STORE", "k")
    with small_machine() as server, server.connect() as c:
        c.must("RPUSH", "names", "string")
        c.must("SET", "string", bytes(VALUE_MAX + 1))
        refused(c.command(*words), VALUE_MAX, words)
        c.must("SET", "string", bytes(VALUE_MAX))
        equal([c.must("EXISTS", "k"), c.must(*words)], [0, 1])


if LIMIT:
    @test("in a container, the longest name and the longest element that are accepted do not get a full node killed", seconds=3600)
    def _() -> None:
        with Watched() as server, server.client() as c:
            for i in range(0, LIMIT // 1000, 1000):
                c.must("MSET", *(word for k in range(i, i + 1000) for word in (f"s{k}", os.urandom(1000))))
            for make, too_long in ((with_name, LIMIT // 8), (with_value, LIMIT // 2)):
                limit = int(c.command(*make(bytes(too_long))[0])[1].split()[-2])
                word = os.urandom(limit - 3)
                for words in make(word):
                    prepare(c, word)
                    c.must(*words)
                    c.must("DEBUG", "LOADAOF")
            true(server.process.poll() is None, "the server has ended")
