"""The compact hashes of Redis 8.10. The bytes are built as its rdb.c writes them (persistence/rdb/rdb_hash_template.h)."""
import pathlib
import struct

from harness import peers
from harness.replicas import follow, wait_caught_up
from harness.resp import encode
from harness.runner import equal, test, true
from harness.server import DidNotStart, Server, redis, temporary_folder


def length(number: int) -> bytes:
    return bytes([number]) if number < 64 else b"\x81" + struct.pack(">Q", number)


def strings(*words: bytes) -> bytes:
    return b"".join(length(len(word)) + word for word in words)


def listpack(*entries: int | bytes) -> bytes:
    """For small numbers and short strings."""
    body = b"".join(bytes([e, 1]) if isinstance(e, int) else bytes([0x80 | len(e)]) + e + bytes([len(e) + 1]) for e in entries)
    return strings(struct.pack("<IH", len(body) + 7, len(entries)) + body + b"\xff")


def template(number: int, *names: bytes) -> bytes:
    return b"\xf2" + length(number) + length(len(names)) + strings(*names)


def key(kind: int, name: bytes, value: bytes) -> bytes:
    return bytes([kind]) + strings(name) + value


def payload(kind: int, value: bytes) -> bytes:
    """Without a checksum, as HIMPORT is replicated."""
    return bytes([kind]) + value + struct.pack("<HQ", 15, 0)


def importing(body: bytes, commands: bytes = b"") -> Server:
    folder = temporary_folder()
    pathlib.Path(folder, "appendonly.aof" if commands else "dump.rdb").write_bytes(b"REDIS0015" + body + b"\xff" + bytes(8) + commands)
    return Server(folder=folder)


FIELDS = [b"7", b"x", b"size", b"12"]
PAYLOADS = [payload(kind, names + values) for names in (b"\x00" + listpack(7, b"size"), b"\x01\x02" + strings(b"7", b"size"))
            for kind, values in ((29, listpack(99, b"x", 12)), (31, strings(b"x") + b"\xc0\x0c"))]


@test("compact hashes of both encodings are imported, with templates in any order, and so is a replicated HIMPORT")
def _() -> None:
    names = [b"field%04d" % i for i in range(2000)]
    body = (template(1 << 40, *names) + template(5, b"7", b"size") + template(0, b"unused") + key(30, b"packed", listpack(5, b"x", 12)) +
            key(32, b"wide", length(1 << 40) + strings(*(name * 30 for name in names))) +
            b"\xfc" + struct.pack("<Q", 1000) + key(32, b"expired", b"\x05" + strings(b"a", b"b")) +
            key(32, b"array", b"\x05" + strings(b"x", b"12")))
    for commands in (b"", encode(["RESTORE", "packed", 0, PAYLOADS[0], "REPLACE"])):
        with importing(body, commands) as server, server.connect() as c:
            equal([c.must("HGETALL", name) for name in ("packed", "array", "expired")], [FIELDS, FIELDS, []])
            equal(c.must("HMGET", "wide", *names), [name * 30 for name in names])


@test("a file whose compact hashes do not fit their templates is refused")
def _() -> None:
    two = template(1, b"a", b"b")
    for body, reason in ((two + key(30, b"k", listpack(2, 1, 1)), "template 2 is not defined"),
                         (two + two + key(30, b"k", listpack(1, 1, 1)), "defined twice"), (template(1), "has no fields"),
                         (template(1, b"a", b"a") + key(30, b"k", listpack(1, 1, 1)), "duplicate field")):
        try:
            with importing(body):
                true(False, f"the import fails: {reason}")
        except DidNotStart as refusal:
            true(reason in str(refusal), str(refusal))


@test("RESTORE takes a compact hash and passes it to Redis 7.0 as an ordinary one, and refuses a malformed one")
def _() -> None:
    names = b"\x00" + listpack(b"a")
    with Server() as server, redis() as replica, server.connect() as c:
        follow(replica, server)
        for number, each in enumerate(PAYLOADS):
            c.must("RESTORE", number, 0, each)
        for kind, value in ((29, names + listpack(1)), (29, names + listpack(1, 2, 3)), (29, names + listpack(b"id", 2)), (31, b"\x02"),
                            (31, b"\x00" + listpack()), (30, listpack(0, 1)), (32, b"\x00" + strings(b"v"))):
            equal(c.command("RESTORE", "bad", 0, payload(kind, value)), ("-", b"ERR Bad data format"))
        wait_caught_up(replica, server)
        for node in (replica, server.restart(kill=True)):
            with node.connect() as reader:
                equal([reader.must("HGETALL", number) for number in range(len(PAYLOADS))], [FIELDS] * len(PAYLOADS))


@test("a payload without a checksum that a Redis 8 master has accepted reaches its replica")
def _() -> None:
    with peers.redis8(repl_diskless_sync_delay=0) as master, Server() as replica, master.connect() as c:
        follow(replica, master)
        c.must("SET", "a", "text")
        c.must("RESTORE", "b", 0, c.must("DUMP", "a")[:-8] + bytes(8))
        wait_caught_up(replica, master)
        with replica.restart(kill=True).connect() as reader:
            equal(reader.must("GET", "b"), b"text")
