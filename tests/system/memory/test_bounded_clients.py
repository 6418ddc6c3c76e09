"""The bound on memory holds for the sum of many clients, none of which has a large request or reply."""
import contextlib
import os
from collections.abc import Iterator
from typing import Any

from harness.bounded import SECONDS, Watched
from harness.resp import Connection, encode, plain
from harness.runner import equal, test, true
from harness.server import Server, wait_until

CLIENTS = 300
VALUE_BYTES = 500_000


def value(i: int, size: int = VALUE_BYTES) -> bytes:
    return b"%010d" % i * (size // 10)


@contextlib.contextmanager
def connected(server: Server, count: int = CLIENTS) -> Iterator[list[Connection]]:
    """Yields clients, and checks at the end that they hold no temporary file while they are idle."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(server.connect(timeout=SECONDS)) for _ in range(count)]
        for c in clients:
            c.must("PING")
        yield clients
        wait_until(lambda: server.info()["spool_file_bytes"] == "0", 60, "the temporary files are released")


@contextlib.contextmanager
def crowd(**options: Any) -> Iterator[tuple[Watched, list[Connection]]]:
    with Watched(**options) as server, connected(server) as clients:
        yield server, clients
        server.check_peak(f"{CLIENTS} clients")


def send_all_but_the_end(server: Server, clients: list[Connection], size: int) -> None:
    """Begins a SET for each client, and returns when the server has read that much."""
    before = int(server.info()["total_net_input_bytes"])
    for i, c in enumerate(clients):
        c.send_raw(encode(("SET", i, value(i, size)))[:-2])
    wait_until(lambda: int(server.info()["total_net_input_bytes"]) >= before + len(clients) * size, 60, "the requests are read")


def send_the_end(clients: list[Connection]) -> None:
    for c in clients:
        c.send_raw(b"\r\n")
    equal({plain(c.read()) for c in clients}, {b"OK"})


def get_at_once(server: Server, clients: list[Connection], size: int) -> None:
    server.pause()
    try:
        for i, c in enumerate(clients):
            c.send("GET", i)
    finally:
        server.resume()
    for i, c in enumerate(clients):
        true(plain(c.read()) == value(i, size), f"client {i} gets its own value")


@test("many clients write at once, and read at once after kill -9, in bounded memory", seconds=SECONDS)
def _() -> None:
    with Watched() as server:
        with connected(server) as clients:
            send_all_but_the_end(server, clients, VALUE_BYTES)
            send_the_end(clients)
        server.check_peak("SET")
        server.kill()
        server.start()
        with connected(server) as clients:
            get_at_once(server, clients, VALUE_BYTES)
        server.check_peak("GET")


@test("one message for many subscribers takes bounded memory", seconds=SECONDS)
def _() -> None:
    with crowd(workers=1) as (server, clients), server.client() as publisher:
        for c in clients:
            c.must("SUBSCRIBE", "news")
        equal(publisher.must("PUBLISH", "news", value(7)), CLIENTS)
        true(all(plain(c.read()) == [b"message", b"news", value(7)] for c in clients), "all get the message")


@test("one stream entry for many blocked readers takes bounded memory", seconds=SECONDS)
def _() -> None:
    with crowd(workers=1) as (server, clients), server.client() as writer:
        for c in clients:
            c.send("XREAD", "BLOCK", 0, "STREAMS", "s", "$")
        wait_until(lambda: server.info()["blocked_clients"] == str(CLIENTS), 60, "all are blocked")
        writer.must("XADD", "s", "1-0", "f", value(7))
        true(all(plain(c.read()) == [[b"s", [[b"1-0", [b"f", value(7)]]]]] for c in clients), "all get the entry")


@test("many open transactions with long values and many words take bounded memory", seconds=SECONDS)
def _() -> None:
    words = 20000
    many_words = encode(("SADD", "set", *["m"] * words))
    with crowd() as (server, clients):
        clients[0].must("SADD", "set", "m")
        for i, c in enumerate(clients):
            c.send_raw(encode(("MULTI",)) + many_words + encode(("ECHO", value(i))))
            equal([plain(c.read()) for _ in range(3)], [b"OK", b"QUEUED", b"QUEUED"])
        for i, c in enumerate(clients):
            true(c.must("EXEC") == [0, value(i)], f"client {i} gets its own replies")


@test("many paused writers take bounded memory, and keep none of it afterwards", seconds=SECONDS)
def _() -> None:
    request = encode(("SADD", "set", *[b"m" * 20] * 15000))
    with crowd() as (server, clients), server.client() as operator:
        operator.must("CLIENT", "PAUSE", SECONDS * 1000, "WRITE")
        for c in clients:
            c.send_raw(request)
        wait_until(lambda: operator.must("CLIENT", "LIST").count(b"cmd=sadd") == CLIENTS, 60, "all requests have arrived")
        wait_until(lambda: server.info()["blocked_clients"] == str(CLIENTS), 60, "all count as blocked")
        equal({server.info()["blocked_clients"] for _ in range(200)}, {str(CLIENTS)}, "also while their requests are tried again")
        equal(operator.must("DBSIZE"), 0)
        operator.must("CLIENT", "UNPAUSE")
        equal(sum(plain(c.read()) for c in clients), 1)


@test("the temporary files of many large requests leave the file descriptors to the log and the store", seconds=SECONDS)
def _() -> None:
    with Server(maxmemory="16mb") as server, connected(server, 100) as clients:
        before = len(os.listdir(f"/proc/{server.pid}/fd"))
        send_all_but_the_end(server, clients, 1_100_000)
        more = len(os.listdir(f"/proc/{server.pid}/fd")) - before
        true(more <= 24, f"{more} more descriptors are open")
        send_the_end(clients)
        get_at_once(server, clients, 1_100_000)


@test("clients that leave in the middle of their requests give their temporary files back", seconds=SECONDS)
def _() -> None:
    with Server(maxmemory="16mb") as server, connected(server, 100) as clients:
        send_all_but_the_end(server, clients, 100_000)
        true(int(server.info()["spool_file_bytes"]) > 0, "requests are in temporary files")
        for c in clients[50:]:
            c.close()
        send_the_end(clients[:50])
        get_at_once(server, clients[:50], 100_000)
        equal(clients[0].must("DBSIZE"), 50)
