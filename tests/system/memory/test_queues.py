"""Collections that are used as queues: a read of a queue's end does not pass over the same deleted rows on disk again and again."""
import contextlib
from typing import Any, Callable, Iterator

from harness.big_keys import fill_commands, pour
from harness.on_disk import blocks_read
from harness.resp import Connection
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis

ENTRIES, REMOVED, ROUNDS = 3000, 1000, 200      # more removed rows would start a compaction
NEXT_ENTRIES = [b"%d-0" % (REMOVED + 1 + i) for i in range(ROUNDS)]


@contextlib.contextmanager
def stream_on_disk(entries: int = ENTRIES, **options: Any) -> Iterator[tuple[Server, Connection]]:
    """All entries are pending for the consumer c of the group g."""
    if subject_is_redis():
        skip("Redis keeps all data in memory")
    with Server(enable_debug_command="yes", **options) as server, server.connect() as c:
        pour(c, fill_commands("stream", "s", 0, entries))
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


@test("XREADGROUP with CLAIM does not read a long pending list again while nothing is idle, but finds what is made idle")
def _() -> None:
    def claimed(idle_ms: int, *options: Any) -> list[bytes]:
        reply = c.must("XREADGROUP", "GROUP", "g", "d", "COUNT", 1, *options, "CLAIM", idle_ms, "STREAMS", "s", ">")
        return [entry[0] for entry in reply[0][1]] if reply else []

    hour = 3600000
    with stream_on_disk(50 * ENTRIES, maxmemory="16mb") as (server, c):
        with few_blocks(server, c, "XREADGROUP", 50):
            equal([claimed(hour) for _ in range(ROUNDS)], [[]] * ROUNDS)
        for words in (("XCLAIM", "s", "g", "c", 0, 7, "IDLE", hour), ("XNACK", "s", "g", "FAIL", "IDS", 1, 7),
                      ("XCLAIM", "s", "g", "c", 0, 7, "IDLE", hour - 300)):
            c.must(*words)
            equal([claimed(hour, "BLOCK", 0), claimed(hour)], [[b"7-0"], []], str(words))
        equal(claimed(1), [b"1-0"])
        pour(c, (("XCLAIM", "s", "g", "c", 0, 7, "IDLE", hour), ("XTRIM", "s", "MAXLEN", 0)))
        equal(claimed(hour), [])
        c.must("XSETID", "s", 1)
        equal(claimed(hour), [])
        c.must("XADD", "s", 7, "added", "again")
        equal(claimed(hour), [b"7-0"])


@test("a trim with ACKED does not search the unread entries, and finds the acknowledged ones among many pending")
def _() -> None:
    with stream_on_disk(20 * ENTRIES, maxmemory="16mb") as (server, c):
        c.must("XGROUP", "CREATE", "s", "late", 0)
        with few_blocks(server, c, "XTRIM", 20):
            equal([c.must("XTRIM", "s", "MAXLEN", 10, "ACKED") for _ in range(ROUNDS)], [0] * ROUNDS)
        c.must("XREADGROUP", "GROUP", "late", "c", "COUNT", 9000, "STREAMS", "s", ">")
        c.must("XDEL", "s", 700)
        c.must("XACK", "s", "g", 257, 2000, 3000, 9000, 9001)
        c.must("XACK", "s", "late", 257, 2500, 3000, 9000)
        equal(c.must("XTRIM", "s", "MAXLEN", 10, "ACKED"), 3)
        equal([ms for ms in (257, 2000, 2500, 3000, 9000, 9001) if c.must("XRANGE", "s", ms, ms)], [2000, 2500, 9001])


@test("trimming a capped list and scanning a whole hash that is in memory do not write them to the store each time")
def _() -> None:
    def memtable_bytes() -> int:
        return int(server.info("cairn")["store_memtable_bytes"])

    if subject_is_redis():
        skip("Redis keeps all data in memory")
    with Server(enable_debug_command="yes") as server, server.connect() as c:
        pour(c, (*fill_commands("list", "l", 0, ENTRIES), ("DEBUG", "RELOAD"), *fill_commands("hash", "h", 0, 200)))
        before, value = memtable_bytes(), b"v" * 20000
        for _ in range(ROUNDS):
            pour(c, (("LPUSH", "l", value), ("LTRIM", "l", 0, ENTRIES - 1), ("HSET", "h", "f0", value)))
            cursor, page = c.must("HSCAN", "h", 0, "COUNT", 1000)
            equal([cursor, len(set(page[::2])), value in page, c.must("LLEN", "l")], [b"0", 200, True, ENTRIES])
        true(memtable_bytes() - before < ROUNDS * len(value) // 2, f"{memtable_bytes() - before} bytes were written")
