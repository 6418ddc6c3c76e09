"""The bound on memory holds when clients write faster than the disk takes it, whichever way their changes take to the store."""
import os
import threading
from collections.abc import Callable

from harness.bounded import SECONDS, Watched
from harness.resp import Connection
from harness.runner import equal, test

WRITERS, ROUNDS = 4, 150
VALUE = os.urandom(500_000)


def write_together(server: Watched, write: Callable[[Connection, int, int], object]) -> None:
    finished = []

    def run(writer: int) -> None:
        with server.client() as c:
            for i in range(ROUNDS):
                write(c, writer, i)
        finished.append(writer)

    threads = [threading.Thread(target=run, args=(writer,)) for writer in range(WRITERS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    equal(len(finished), WRITERS)
    server.check_peak("the writes")


@test("a stream of long strings takes bounded memory", seconds=SECONDS)
def _() -> None:
    with Watched() as server, server.client() as reader:
        write_together(server, lambda c, writer, i: c.must("SET", f"{writer}:{i}", VALUE))
        equal((reader.must("DBSIZE"), reader.must("GET", "0:0") == VALUE), (WRITERS * ROUNDS, True))


@test("fields that each scan takes to the memtable take bounded memory", seconds=SECONDS)
def _() -> None:
    def write_and_scan(c: Connection, writer: int, i: int) -> None:
        c.must("HSET", writer, *(word for at in range(0, len(VALUE), 5000) for word in (f"{i}:{at}", VALUE[at:at + 5000])))
        c.must("HSCAN", writer, 0, "COUNT", 1)

    with Watched() as server, server.client() as reader:
        write_together(server, write_and_scan)
        equal(reader.must("HLEN", 0), 100 * ROUNDS)


@test("a transaction with many edits of a long bitmap takes bounded memory, also in recovery", seconds=SECONDS)
def _() -> None:
    edits = 30000
    with Watched() as server:
        with server.client() as c:
            c.must("SETBIT", "bits", edits * 30000, 0)        # 112 MB
            c.pipeline([("MULTI",), *(("SETBIT", "bits", i * 30000, 1) for i in range(edits))])
            equal(c.must("EXEC"), [0] * edits)
        server.check_peak("EXEC")
        server.kill()
        server.start()
        with server.client() as c:
            equal(c.must("BITCOUNT", "bits"), edits)
        server.check_peak("recovery")
