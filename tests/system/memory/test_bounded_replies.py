"""Replies that are larger than the memory are spooled to disk and sent at the client's pace."""
import contextlib
import ssl
from collections.abc import Iterator

from harness.bounded import COUNT, ELEMENT_BYTES, MB, SECONDS, Watched, ask, checksum, element, elements_in, fill, numbers_in
from harness.certificates import certificate
from harness.data_sets import copy_of
from harness.resp import Connection, encode
from harness.runner import equal, test, true
from harness.server import free_port, wait_until

ALL = list(range(COUNT))
SOME = range(8000)                                            # 32 MB: more than large buffers may take of the memory


@contextlib.contextmanager
def long_list() -> Iterator[Watched]:
    with Watched() as server, server.client() as c:
        fill(c, "list", "k", SOME)
        yield server


def spooled_bytes(server: Watched) -> int:
    return int(server.info()["spool_file_bytes"])


@test("a whole hash, list, set, sorted set or stream is returned in bounded memory", seconds=SECONDS)
def _() -> None:
    reads = {
        "hash": [("HGETALL", "k"), ("HVALS", "k"), ("HSCAN", "k", 0, "COUNT", 2 * COUNT)],
        "list": [("LRANGE", "k", 0, -1)],
        "set": [("SMEMBERS", "k")],
        "zset": [("ZRANGE", "k", 0, -1, "WITHSCORES"), ("ZRANGEBYSCORE", "k", "-inf", "+inf")],
        "stream": [("XRANGE", "k", "-", "+"), ("XREAD", "STREAMS", "k", 0), ("XINFO", "STREAM", "k", "FULL", "COUNT", 0)],
    }
    for kind, commands in reads.items():
        with Watched(rdbcompression="no") as server, server.client() as c:
            fill(c, kind, "k")
            server.check_peak(f"filling a {kind}")
            for words in commands:
                numbers = ask(c, *words)
                true((sorted(numbers) if kind in ("hash", "set") else numbers) == ALL, f"{words} has other elements")
                server.check_peak(words)
            true(checksum(c, "DUMP", "k")[0] > COUNT, "the payload is too short")
            server.check_peak(f"DUMP of a {kind}")


@test("KEYS and MGET return more than fits into the memory", seconds=SECONDS)
def _() -> None:
    with Watched() as server, server.client() as c:
        for at in range(0, COUNT, 100):
            c.must("MSET", *(word for i in ALL[at:at + 100] for word in (element(i), element(i))))
        server.check_peak("MSET")
        true(sorted(ask(c, "KEYS", "*")) == ALL, "KEYS has other names")
        server.check_peak("KEYS")
        true(ask(c, "MGET", *map(element, ALL)) == ALL, "MGET has other values")
        server.check_peak("MGET")


@test("a client that does not read a large reply holds no lock, and gets the key as it was")
def _() -> None:
    with Watched(folder=copy_of(long_list)) as server, server.client() as slow, server.client() as c:
        slow.send_raw(encode(("LRANGE", "k", 0, -1)) + encode(("LLEN", "k")))
        slow.fill()
        true(spooled_bytes(server) >= len(SOME) * ELEMENT_BYTES, "the reply is not on disk")
        equal(c.must("LSET", "k", -1, "changed"), b"OK")
        true(numbers_in(slow) == list(SOME), "the reply has other elements")
        equal(slow.read(), (":", len(SOME)))
        wait_until(lambda: spooled_bytes(server) == 0, what="the release of the file")


@test("large replies keep their place in EXEC and in a pipeline, with TLS and with appendfsync always")
def _() -> None:
    port = free_port()
    tls = certificate(tls_port=port, tls_auth_clients="no")
    with Watched(appendfsync="always", **tls) as server, server.client() as plain:
        fill(plain, "list", "k", SOME)
        secure = Connection(port, timeout=SECONDS)
        context = ssl.create_default_context(cafile=tls["tls_ca_cert_file"])
        context.check_hostname = False                        # the certificate has a common name only
        secure.socket = context.wrap_socket(secure.socket)
        for c in (plain, secure):
            read = ("LRANGE", "k", 0, -1)
            c.send_raw(b"".join(map(encode, [("MULTI",), read, ("SET", "n", 1), read, ("EXEC",), ("INCR", "n"), read, ("GET", "n")])))
            equal([c.read()[0] for _ in range(4)], ["+"] * 4)
            true(numbers_in(c) == 2 * list(SOME), "EXEC has other elements")
            equal(c.read(), (":", 2))
            true(numbers_in(c) == list(SOME), "the pipeline has other elements")
            equal(c.read(), ("$", b"2"))
        secure.close()
        server.check_peak("EXEC")


@test("many clients that ask for large replies at once share one budget of memory")
def _() -> None:
    with Watched() as server, server.client() as c:
        fill(c, "list", "k", range(1000))
        clients = [server.client() for _ in range(30)]
        for client in clients:
            client.send("LRANGE", "k", 0, -1)
        for client in clients:
            client.fill()
        for client in clients:
            with client:
                true(numbers_in(client) == list(range(1000)), "the reply has other elements")
        server.check_peak("30 replies of 4 MB")


@test("the output buffer limit counts a spooled reply, and the file of a closed client is released")
def _() -> None:
    with Watched(folder=copy_of(long_list)) as server, server.client() as c, server.client() as reader:
        c.must("CONFIG", "SET", "client-output-buffer-limit", "normal 10mb 0 0")
        reader.send("LRANGE", "k", 0, -1)
        wait_until(lambda: server.info()["client_output_buffer_limit_disconnections"] == "1", what="the disconnection")
        wait_until(lambda: spooled_bytes(server) == 0, what="the release of the file")


@test("a large reply is refused when it would take the disk's reserve, and the connection goes on")
def _() -> None:
    with Watched(folder=copy_of(long_list)) as server, server.client() as c:
        c.must("CONFIG", "SET", "disk-free-min", 1 << 60)
        kind, text = c.command("LRANGE", "k", 0, -1)
        true(kind == "-" and b"cannot be spooled to disk" in text, f"{kind} {text[:80]!r}")
        equal(ask(c, "LRANGE", "k", 0, 499), list(range(500)))
        c.must("CONFIG", "SET", "disk-free-min", MB)
        true(ask(c, "LRANGE", "k", 0, -1) == list(SOME), "the reply has other elements")


@test("a script that reads more than its memory holds gets an error that says so", seconds=SECONDS)
def _() -> None:
    with Watched() as server, server.client() as c:
        count = max(COUNT, 18000)                             # a script may use at least 64 MB
        fill(c, "list", "k", range(count))
        kind, text = c.command("EVAL", "local all = redis.call('LRANGE', KEYS[1], 0, -1) return redis.call('DEL', KEYS[1])", 1, "k")
        true(kind == "-" and b"does not fit into" in text, f"{kind} {text!r}")
        equal(c.must("LLEN", "k"), count)
        server.check_peak("the script")
        c.send("EVAL", "return redis.call('LRANGE', KEYS[1], 0, 9)", 1, "k")
        equal(list(elements_in(c)), [element(i) for i in range(10)])
