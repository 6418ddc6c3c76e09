"""Unusual values that ordinary commands make travel between Cairn, Redis and Valkey as DUMP payloads and files."""
import os
import pathlib
import struct

from harness.peers import redis8, valkey9
from harness.rdb import footed
from harness.replicas import follow, wait_caught_up
from harness.resp import encode
from harness.runner import equal, test, true
from harness.server import Server, must, redis, temporary_folder

TWO_FORMS = (16378, 2097146)


def copy(source: Server, target: Server, key: str) -> None:
    must(target, "RESTORE", key, 0, must(source, "DUMP", key), "REPLACE")


def same_stream(a: Server, b: Server) -> bool:
    return all(must(a, *words) == must(b, *words) for words in (("XRANGE", "stream", "-", "+"), ("XREVRANGE", "stream", "+", "-")))


def add_boundary_sizes(node: Server) -> None:
    for size in (size + more for size in TWO_FORMS for more in (-1, 0, 1)):
        must(node, "XADD", "stream", "*", "f", b"\xff" * size, "g", "h")
        must(node, "RPUSH", "list", b"x" * size)


@test("listpack entries of the sizes that Redis 8.8 has changed come from Redis 7.0 and reach a newer replica")
def _() -> None:
    with redis() as old, Server() as node, redis8() as replica:
        follow(replica, node)
        add_boundary_sizes(old)
        for key in ("stream", "list"):
            copy(old, node, key)
        wait_caught_up(replica, node)
        for other in (replica, node.restart(kill=True)):
            true(same_stream(other, old), "the stream")
            true(must(other, "LRANGE", "list", 0, -1) == must(old, "LRANGE", "list", 0, -1), "the list")


@test("rdb-format redis-8.6 writes such entries for Redis 7.0, by DUMP, MIGRATE and a full sync")
def _() -> None:
    with Server() as node, valkey9() as new, redis() as old:
        add_boundary_sizes(node)
        copy(node, new, "stream")
        true(same_stream(node, new) and "rdb_stream_needs_format" in node.log_tail(), "the default")
        must(node, "CONFIG", "SET", "rdb-format", "redis-8.6")
        copy(node, old, "stream")
        true(same_stream(node, old), "DUMP")
        must(node, "MIGRATE", "127.0.0.1", old.port, "stream", 0, 30000, "COPY", "REPLACE")
        true(same_stream(node, old), "MIGRATE")
        follow(old, node)
        true(same_stream(node, old), "the full sync")


@test("a stream whose node has only deleted entries, or whose last ID was set back, is restored")
def _() -> None:
    with redis() as source, Server() as node:
        for steps in ((("XTRIM", "MINID", "2-0"),), (("XSETID", "1-1"),), (("XSETID", "1-1"), ("XADD", "1-5", "f", "v"))):
            for name, *words in (("DEL",), ("XADD", "1-1", "f", "v"), ("XADD", "2-1", "f", "v"), ("XDEL", "2-1"), *steps):
                must(source, name, "stream", *words)
            copy(source, node, "stream")
            true(same_stream(node, source) and same_stream(node.restart(kill=True), source), str(steps))


@test("long entries after a short one end their stream nodes early")
def _() -> None:
    with Server() as node, redis() as target:
        for size in (1, *[3 << 20] * 9, *[1] * 150):
            must(node, "XADD", "stream", "*", "f", bytes(size))
        copy(node, target, "stream")
        true(same_stream(node, target), "the entries")
        equal(must(target, "XINFO", "STREAM", "stream")[2:4], [b"radix-tree-keys", 5])


@test("a pending ID of 0-0 in a payload is left out")
def _() -> None:
    with Server() as node:
        for ms in (1, 2, 3):
            must(node, "XADD", "stream", ms, "f", "v")
        must(node, "XGROUP", "CREATE", "stream", "group", 1)
        must(node, "XREADGROUP", "GROUP", "group", "reader", "STREAMS", "stream", ">")
        must(node, "RESTORE", "copy", 0, footed(must(node, "DUMP", "stream")[:-10].replace(struct.pack(">QQ", 2, 0), bytes(16))))
        equal(must(node.restart(kill=True), "XPENDING", "copy", "group"), [1, b"3-0", b"3-0", [[b"reader", b"1"]]])


@test("the farthest field expiry of Valkey is shortened to what Cairn can keep, and then copied exactly")
def _() -> None:
    with valkey9(repl_diskless_sync_delay=0) as source, Server() as replica, Server() as node, Server() as target:
        follow(replica, source)
        must(source, "HSET", "hash", "f", "v")
        must(source, "HPEXPIREAT", "hash", 2**53 - 1, "FIELDS", 1, "f")
        wait_caught_up(replica, source)
        copy(source, node, "hash")
        copy(node, target, "hash")
        equal([must(n, "HPEXPIRETIME", "hash", "FIELDS", 1, "f")[0] for n in (replica, node, target)], [2**52 - 1] * 3)


@test("a consumer from an imported append-only file has not been idle since 1970")
def _() -> None:
    path = os.path.join(temporary_folder(), "appendonly.aof")
    commands = (("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"), ("XGROUP", "CREATECONSUMER", "s", "g", "c"))
    pathlib.Path(path).write_bytes(b"".join(map(encode, commands)))
    with Server(arguments=["--import", path]) as node:
        true(must(node, "XINFO", "CONSUMERS", "s", "g")[0][5] < 3600000, "its idle time")


@test("a duplicate is found among more members than a small node compares in memory")
def _() -> None:
    count = 250000
    members = b"".join(b"\3" + i.to_bytes(3, "big") for i in range(count))
    with Server(maxmemory="16mb") as node, node.connect() as c:
        for last, reply in ((count, "+"), (0, "-"), (count - 1, "-")):
            body = b"\2\x80" + struct.pack(">I", count + 1) + members + b"\3" + last.to_bytes(3, "big")
            equal(c.command("RESTORE", "set", 1, footed(body), "ABSTTL")[0], reply, last)
