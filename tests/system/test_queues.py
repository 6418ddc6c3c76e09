"""Collections that are used as queues: a read of a queue's end does not pass over the same deleted rows on disk again and again."""
import contextlib
from typing import Any, Callable, Iterator

from harness.big_keys import fill_commands, pour
from harness.resp import Connection
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis

ENTRIES, REMOVED, ROUNDS = 3000, 1000, 200      # more removed rows would start a compaction
NEXT_ENTRIES = [b"%d-0" % (REMOVED + 1 + i) for i in range(ROUNDS)]


def blocks_read(server: Server) -> int:
    info = server.info("cairn")
    return int(info["store_cache_hits"]) + int(info["store_cache_misses"])


@contextlib.contextmanager
def stream_on_disk() -> Iterator[tuple[Server, Connection]]:
    """All entries are pending for the consumer c of the group g."""
    if subject_is_redis():
        skip("Redis keeps all data in memory")
    with Server(enable_debug_command="yes") as server, server.connect() as c:
        pour(c, fill_commands("stream", "s", 0, ENTRIES))
        c.must("XGROUP", "CREATE", "s", "g", 0)
        c.must("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
        c.must("DEBUG", "RELOAD")
        yield server, c


@contextlib.contextmanager
def few_blocks(server: Server, c: Connection, what: str, blocks_per_round: int) -> Iterator[None]:
    """Moves the stream out of memory. The body makes ROUNDS reads, which may seek, but may not pass over the removed rows each time."""
    c.must("DEBUG", "RELOAD")
    before = blocks_read(server)
    yield
    blocks = blocks_read(server) - before
    true(blocks < ROUNDS * blocks_per_round, f"{ROUNDS} calls of {what} have read {blocks} blocks")


@test("reads of pending entries do not pass over the acknowledged ones each time")
def _() -> None:
    oldest: dict[str, Callable[[Any], bytes]] = {
        "XPENDING s g - + 1": lambda reply: reply[0][0],
        "XPENDING s g": lambda reply: reply[1],
        "XREADGROUP GROUP g c COUNT 1 STREAMS s 0": lambda reply: reply[0][1][0][0],
        "XAUTOCLAIM s g c 0 0 COUNT 1 JUSTID": lambda reply: reply[1][0]}
    for line, id_in in oldest.items():
        with stream_on_disk() as (server, c):
            c.must("XACK", "s", "g", *range(1, REMOVED + 1), *range(ENTRIES - REMOVED + 1, ENTRIES + 1))
            with few_blocks(server, c, line, 16):
                for entry in NEXT_ENTRIES:
                    equal([id_in(c.must(*line.split())), c.must("XACK", "s", "g", entry)], [entry, 1], line)
            c.must("XCLAIM", "s", "g", "c", 0, 5, "FORCE")
            equal(id_in(c.must(*line.split())), b"5-0", line)


@test("reads of a stream's first entry do not pass over those that XDEL has removed each time")
def _() -> None:
    with stream_on_disk() as (server, c):
        c.must("XDEL", "s", *range(1, REMOVED + 1))
        with few_blocks(server, c, "XRANGE", 11):
            for entry in NEXT_ENTRIES:
                equal([c.must("XRANGE", "s", "-", "+", "COUNT", 1)[0][0], c.must("XDEL", "s", entry)], [entry, 1])
        equal(len(c.must("XREVRANGE", "s", "+", "-")), ENTRIES - REMOVED - ROUNDS)


@test("reads of a stream's last entry do not pass over those that XDEL has removed each time")
def _() -> None:
    with stream_on_disk() as (server, c):
        c.must("XDEL", "s", *range(ENTRIES - REMOVED + 1, ENTRIES + 1))
        with few_blocks(server, c, "XREVRANGE", 11):
            for entry in (b"%d-0" % (ENTRIES - REMOVED - i) for i in range(ROUNDS)):
                equal([c.must("XREVRANGE", "s", "+", "-", "COUNT", 1)[0][0], c.must("XDEL", "s", entry)], [entry, 1])
        added = c.must("XADD", "s", "*", "a", "b")
        equal([entry for entry, _ in c.must("XREVRANGE", "s", "+", "-", "COUNT", 2)], [added, b"%d-0" % (ENTRIES - REMOVED - ROUNDS)])


@test("an idempotent XADD does not pass over the records that earlier ones have displaced")
def _() -> None:
    def add(numbers: range) -> list[bytes]:
        return [c.must("XADD", "s", "IDMP", "producer", number, "*", "a", "b") for number in numbers]

    with stream_on_disk() as (server, c):
        c.must("XCFGSET", "s", "IDMP-MAXSIZE", REMOVED, "IDMP-DURATION", 3600)
        add(range(REMOVED))
        c.must("DEBUG", "DRAIN")
        add(range(REMOVED, 2 * REMOVED))
        numbers = range(2 * REMOVED, 2 * REMOVED + ROUNDS)
        with few_blocks(server, c, "XADD", 22):
            ids = add(numbers)
        equal(add(numbers), ids)


@test("scans from cursor 0 do not pass over the elements that were removed each time, and find those that are added again")
def _() -> None:
    if subject_is_redis():
        skip("Redis keeps all data in memory")
    for kind, scan, remove, words in (("set", "SSCAN", "SREM", 1), ("hash", "HSCAN", "HDEL", 2), ("zset", "ZSCAN", "ZREM", 2)):
        with Server(enable_debug_command="yes") as server, server.connect() as c:
            pour(c, fill_commands(kind, "k", 0, ENTRIES))
            c.must("DEBUG", "RELOAD")
            names = c.must(scan, "k", 0, "COUNT", ENTRIES)[1][::words]
            c.must(remove, "k", *names[:REMOVED])
            with few_blocks(server, c, scan, 10):
                for name in names[REMOVED:REMOVED + ROUNDS]:
                    equal([c.must(scan, "k", 0, "COUNT", 1)[1][0], c.must(remove, "k", name)], [name, 1])
            pour(c, fill_commands(kind, "k", 0, ENTRIES))
            equal(c.must(scan, "k", 0, "COUNT", ENTRIES)[1][::words], names)
