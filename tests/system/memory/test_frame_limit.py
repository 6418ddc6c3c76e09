"""One transaction is one frame of the log, which holds less than 4 GB. A command that would exceed that is refused and changes nothing."""
import pathlib
from collections.abc import Sequence
from typing import Any

from harness.peers import redis8
from harness.replicas import follow, offset, wait_caught_up
from harness.resp import Connection
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until

Words = tuple[Any, ...]

REFUSAL = b"one transaction may write"
KEY, GROUP, CONSUMER = "k" * 20000, "g" * 5000, "c" * 5000
VALUE = "v" * 200000
IDS = [f"{i}-0" for i in range(1, 201)]
NAMES = [f"n{i}" for i in range(20000)]
PAIRS = [word for name in NAMES for word in (name, 1)]

ENTRIES: list[Words] = [*(("XADD", "s", entry, "f", "v") for entry in IDS), ("XGROUP", "CREATE", "s", GROUP, 0)]
PENDING: list[Words] = [*ENTRIES, ("XREADGROUP", "GROUP", GROUP, CONSUMER, "STREAMS", "s", ">")]
TIMED: list[Words] = [("HSET", "h", *PAIRS[:400]), ("HEXPIRE", "h", 9999, "FIELDS", 200, *NAMES[:200])]

# Each command logs much more than its request has, or has a large request.
CASES: list[tuple[list[Words], Words]] = [
    ([], ("SET", "a", VALUE)),
    ([], ("MSET", *PAIRS)),
    ([], ("HSETEX", KEY, "EX", 9999, "FIELDS", 50, *PAIRS[:100])),
    ([("HSET", KEY, "last", 1, *PAIRS)], ("HGETDEL", KEY, "FIELDS", len(NAMES), *NAMES)),
    ([("MSET", *PAIRS)], ("DEL", *NAMES)),
    ([("SETBIT", "a", 8 << 20, 1)], ("BITOP", "NOT", "b", "a")),
    ([("SETBIT", "a", 8 << 20, 1)], ("COPY", "a", "b")),
    ([("RPUSH", "l", VALUE)], ("LMOVE", "l", "m", "LEFT", "LEFT")),
    ([("RPUSH", "l", *NAMES)], ("SORT", "l", "ALPHA", "STORE", KEY)),
    ([("SADD", "a", VALUE, VALUE + "2")], ("SPOP", "a")),
    ([("SADD", "a", VALUE, 1)], ("SMOVE", "a", "b", VALUE)),
    ([("SADD", KEY, *NAMES)], ("SPOP", KEY, 15000)),
    ([("SADD", "a", *NAMES)], ("SUNIONSTORE", KEY, "a")),
    ([("SADD", "a", *NAMES)], ("ZUNIONSTORE", KEY, 1, "a")),
    ([("HSET", "h", *PAIRS)], ("MOVE", "h", 1)),
    (TIMED, ("COPY", "h", KEY)),
    (PENDING, ("COPY", "s", KEY)),
    (PENDING, ("XCLAIM", "s", GROUP, CONSUMER, 0, *IDS)),
    (PENDING, ("XAUTOCLAIM", "s", GROUP, CONSUMER, 0, 0, "COUNT", 1000)),
    (PENDING, ("XNACK", "s", GROUP, "FAIL", "IDS", len(IDS), *IDS)),
    (PENDING, ("XACKDEL", "s", GROUP, "IDS", len(IDS), *IDS)),
    (PENDING, ("XDELEX", "s", "DELREF", "IDS", len(IDS), *IDS)),
    (PENDING, ("XTRIM", "s", "MINID", 100, "DELREF")),
    (PENDING, ("XADD", "s", "MAXLEN", 1, "DELREF", "*", "f", "v")),
]


def server() -> Server:
    if subject_is_redis():
        skip("Redis has no limit for a transaction")
    return Server(enable_debug_command="yes")


def prepare(c: Connection, commands: Sequence[Words], limit: int = 0) -> None:
    replies = c.pipeline([("DEBUG", "FRAME-LIMIT", 0), ("FLUSHALL",), *commands, ("DEBUG", "FRAME-LIMIT", limit)])
    equal([reply for reply in replies if reply[0] == "-"], [])


def logged(node: Server, c: Connection, *words: Any) -> tuple[Any, int]:
    """The reply, and how many bytes the command has written to the log."""
    before = offset(node)
    reply = c.must(*words)
    return reply, offset(node) - before


def is_refused(c: Connection, *words: Any) -> None:
    before = c.must("DEBUG", "DIGEST")
    reply = c.command(*words)
    true(reply[0] == "-" and REFUSAL in reply[1], f"{words[0]} has replied {str(reply)[:200]}")
    equal(c.must("DEBUG", "DIGEST"), before, words[0])


def check_limit(node: Server, c: Connection, setup: Sequence[Words], words: Words) -> None:
    """The server's estimate is at least what the command logs, and not far more."""
    prepare(c, setup)
    size = logged(node, c, *words)[1]
    true(size > 100000, f"{words[0]} has logged only {size} bytes")
    prepare(c, setup, size - 200)                 # the difference may be a SELECT or a PING
    is_refused(c, *words)
    c.must("DEBUG", "FRAME-LIMIT", 10 * size)
    c.must(*words)


@test("every command that would log more than a transaction may is refused before it changes anything")
def _() -> None:
    with server() as node, node.connect() as c:
        for setup, words in CASES:
            check_limit(node, c, setup, words)


@test("RESTORE is refused if its payload would be logged as more commands than a transaction may write")
def _() -> None:
    with server() as node, node.connect() as c:
        for fields, size in ((200, 1000), (8000, 10)):    # a large payload is measured before its slot is locked
            prepare(c, [("HSET", "h", *(word for name in NAMES[:fields] for word in (name, "x" * size))),
                        ("HEXPIRE", "h", 9999, "FIELDS", fields, *NAMES[:fields])])
            check_limit(node, c, [], ("RESTORE", "h", 0, c.must("DUMP", "h")))
        prepare(c, [("BF.RESERVE", "f", 0.01, 100000), ("BF.MADD", "f", *NAMES[:2000])])
        check_limit(node, c, [], ("RESTORE", KEY, 0, c.must("DUMP", "f")))


@test("EXEC and scripts refuse the commands that no longer fit into the frame, and a replica gets the others")
def _() -> None:
    with server() as node, server() as replica, node.connect() as c, replica.connect() as r:
        follow(replica, node)
        for big in (("BITOP", "OR", "{}", "a"), ("SET", "{}", VALUE)):
            commands = [tuple(f"b{i}" if word == "{}" else word for word in big) for i in range(8)]
            prepare(c, [("SET", "a", VALUE)], 1100000)
            replies = c.pipeline([("MULTI",), *commands, ("EXEC",)])[-1][1]
            equal([reply[0] == "-" and REFUSAL in reply[1] for reply in replies], [False] * 5 + [True] * 3)
            equal(c.must("DBSIZE"), 6)
        prepare(c, [], 1100000)
        reply = c.command("EVAL", "for i = 1, 8 do redis.call('SET', 'b' .. i, ARGV[1]) end", 0, VALUE)
        true(reply[0] == "-" and REFUSAL in reply[1], str(reply))
        equal(c.must("DBSIZE"), 5)
        wait_caught_up(replica, node)
        equal(r.must("DEBUG", "DIGEST"), c.must("DEBUG", "DIGEST"))


@test("a replica takes a full sync if a transaction or a command of its Redis master might not fit into a frame")
def _() -> None:
    with redis8(appendonly="no", repl_diskless_sync_delay=0) as master, server() as replica, master.connect() as m, replica.connect() as r:
        follow(replica, master)
        r.must("DEBUG", "FRAME-LIMIT", 1100000)
        for count, full_syncs in ((2, "1"), (3, "2")):
            m.pipeline([("MULTI",), *(("MSET", f"{count}:{i}", VALUE, "last", count) for i in range(count)), ("EXEC",)])
            wait_until(lambda: r.command("GET", "last") == ("$", b"%d" % count), 60, "the replica has the transaction")
            equal((r.must("DBSIZE"), master.info("stats")["sync_full"]), (m.must("DBSIZE"), full_syncs))
        for count, full_syncs in ((2, "2"), (3, "3")):
            m.must("MSET", *(word for i in range(count) for word in (f"alone{count}:{i}", VALUE)), "alone", count)
            wait_until(lambda: r.command("GET", "alone") == ("$", b"%d" % count), 60, "the replica has the command")
            equal((r.must("DBSIZE"), master.info("stats")["sync_full"]), (m.must("DBSIZE"), full_syncs))
        true("stream_transaction_too_large" in replica.log_tail(100), "the log gives the reason")


@test("XREADGROUP delivers as many entries as fit into the frame, and the others in later calls")
def _() -> None:
    limit, count = 100000, 6000
    with server() as node, node.connect() as c:
        wanted = [b"%d-1000000000000000000" % (10 ** 18 + i) for i in range(count)]
        prepare(c, [*(("XADD", key, entry, "f", "v") for key in "st" for entry in wanted),
                    *(("XGROUP", "CREATE", key, "g", 0) for key in "st")], limit)
        got: dict[bytes, list[bytes]] = {b"s": [], b"t": []}
        while True:
            reply, size = logged(node, c, "XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", "t", ">", ">")
            true(size <= limit, f"{size} bytes were logged")
            if reply is None:
                break
            for key, entries in reply:
                got[key] += [entry[0] for entry in entries]
        equal(got, {b"s": wanted, b"t": wanted})
        # An entry that was delivered more often than its neighbours needs an effect of its own.
        c.pipeline([("XCLAIM", "s", "g", "c", 0, entry) for entry in wanted[::2]])
        history = [b"0"]
        while len(history) <= count:
            reply, size = logged(node, c, "XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", history[-1])
            true(size <= limit and len(reply[0][1]) > 0, f"{size} bytes were logged")
            history += [entry[0] for entry in reply[0][1]]
        equal(history[1:], wanted)
        reply, size = logged(node, c, "XREADGROUP", "GROUP", "g", "d", "CLAIM", 0, "STREAMS", "s", ">")
        true(size <= limit and len(reply[0][1]) > 0, f"{size} bytes were logged")
        is_refused(c, "XREADGROUP", "GROUP", "g", "c" * 50000, "STREAMS", "s", 0)


@test("a short request that would log more than 4 GB is refused, and the server goes on")
def _() -> None:
    ids = [f"{i}-0" for i in range(1, 5001)]
    with server() as node, node.connect() as c:
        prepare(c, [*(("XADD", "s", entry, "f", "v") for entry in ids), ("XGROUP", "CREATE", "s", "g", 0)])
        is_refused(c, "XCLAIM", "s", "g", "c" * (1 << 20), 0, *ids, "FORCE")
        is_refused(c, "COPY", "s", "k" * (1 << 20))
        equal(c.must("XLEN", "s"), 5000)


@test("FUNCTION inside EXEC counts towards the frame, and a replica logs that transaction only once")
def _() -> None:
    code = f"#!lua name=a\nredis.register_function('a', function() end) --{VALUE}"
    with server() as node, server() as replica, node.connect() as c, replica.connect() as r:
        follow(replica, node)
        c.must("FUNCTION", "LOAD", code)
        c.must("DEBUG", "FRAME-LIMIT", 1100000)
        with server() as other, other.connect() as o:
            restore = ("FUNCTION", "RESTORE", o.must("FUNCTION", "DUMP"))        # it adds nothing, but logs all libraries
        replies = c.pipeline([("MULTI",), ("SELECT", 1), ("SET", "k", VALUE), *[restore] * 7, ("EXEC",)])[-1][1]
        equal([reply[0] == "-" and REFUSAL in reply[1] for reply in replies], [False] * 6 + [True] * 3)
        wait_caught_up(replica, node)
        equal([r.must("DEBUG", "DIGEST"), replica.stop()], [c.must("DEBUG", "DIGEST"), 0])
        size = sum(path.stat().st_size for path in pathlib.Path(replica.folder).glob("log/*.log"))
        true(size < offset(node) + len(VALUE) // 2, f"the replica's log has {size} bytes")
