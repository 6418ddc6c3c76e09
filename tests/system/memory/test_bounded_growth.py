"""Memory stays bounded when short requests make large values or results, also if the disk has no room for them."""
from typing import Any

from harness.big_keys import pour
from harness.bounded import COUNT, MB, Watched, element, fill
from harness.replicas import follow, wait_caught_up
from harness.runner import equal, side_by_side, test, true
from harness.server import Server, must, wait_until

SMALL_MACHINE = ("DEBUG", "MACHINE-MEMORY", 64 * MB)
FULL_DISK = ("CONFIG", "SET", "disk-free-min", "100000gb")
ZEROS = "[" + "0," * 999 + "0]"


def check_refused(reply: Any, text: bytes) -> None:
    true(reply[0] == "-" and text in reply[1], str(reply)[:200])


@test("the limit of a transaction counts values that grow by more than the words of their writes")
def _() -> None:
    for words in (("SETBIT", 2000000, 1), ("SETRANGE", 250000, "x"), ("BITFIELD", "SET", "u8", 2000000, 1)):
        with Watched() as node, node.client() as c:
            pour(c, (SMALL_MACHINE, ("MULTI",), *((words[0], i, *words[1:]) for i in range(1000))))
            check_refused(c.command("EXEC")[1][-1], b"OOM the transaction")
            node.check_peak(words)


@test("a script that grows documents is stopped, but one that removes its temporary keys is not")
def _() -> None:
    grow = "for i = 1, 300 do redis.call('JSON.SET', i, '$', ARGV[1]) redis.call('JSON.SET', i, '$[*]', ARGV[2]) end"
    with Watched() as node, node.client() as c:
        c.must(*SMALL_MACHINE)
        for removal in ("'DEL', i", "'FLUSHDB'"):
            c.must("EVAL", f"for i = 1, 300 do redis.call('SETBIT', i, 2000000, 1) redis.call({removal}) end", 0)
        check_refused(c.command("EVAL", grow, 0, ZEROS, '"' + "x" * 1000 + '"'), b"OOM the script")
        node.check_peak("the script")


@test("JSON.MSET is refused before any change if its documents would outgrow the memory")
def _() -> None:
    with Watched() as node, node.client() as c:
        pour(c, (SMALL_MACHINE, *(("JSON.SET", i, "$", ZEROS) for i in range(20))))
        check_refused(c.command("JSON.MSET", *(word for i in range(20) for word in (i, "$[*]", '"' + "x" * 10000 + '"'))), b"OOM")
        equal(c.must("JSON.GET", 0), ZEROS.encode())


@test("JSON.MSET is refused before any change if changes of the same keys multiply each other beyond the memory")
def _() -> None:
    with Watched() as node, node.client() as c:
        pour(c, (SMALL_MACHINE, *(("JSON.SET", i, "$", "[0]") for i in range(100))))
        words = [word for i in range(100) for word in (i, "$", ZEROS, i, "$[*]", '"' + "x" * 2000 + '"')]
        check_refused(c.command("JSON.MSET", *words), b"OOM")
        equal(c.must("JSON.MGET", *range(100), "."), [b"[0]"] * 100)
        c.must("JSON.MSET", 0, "$", "[1,2]", 1, "$[0]", "4", 0, "$[*]", "[]", 0, "$[0]", "3")
        equal(c.must("JSON.MGET", 0, 1, "."), [b"[3,[]]", b"[4]"])
        node.check_peak("JSON.MSET")


@test("short writes that make large documents take turns")
def _() -> None:
    with Watched() as node:
        side_by_side(48, lambda i: must(node, "JSON.SET", i, "$", ZEROS))
        side_by_side(48, lambda i: must(node, "JSON.SET", i, "$[*]", '"' + "x" * 4000 + '"'))
        node.check_peak("JSON.SET")


@test("a long string of a document is not compiled as a regular expression")
def _() -> None:
    with Watched() as node, node.client() as c:
        c.must("JSON.SET", "a", "$", '["a","' + "x" * 5 * MB + '"]')
        equal(c.must("JSON.GET", "a", '$[?("a"=~@)]'), b'["a"]')
        node.check_peak("the filter")


@test("reads whose intermediate results fit neither the memory nor the disk are refused in time")
def _() -> None:
    with Watched() as node, node.client() as c:
        pour(c, (SMALL_MACHINE, ("BF.RESERVE", "filter", 1e-30, 1 << 30), ("JSON.SET", "json", "$", ZEROS),
                 ("SETRANGE", "plain", 63 * MB, "x"),          # DUMP compresses the zeros of a longer string, and of a filter
                 ("SETBIT", "bits", 1600 * MB, 1), *(("GEOADD", "places", 1, 1, element(i)) for i in range(8000))))
        pour(c, (("DEBUG", "DRAIN"), FULL_DISK))
        for words in (("DUMP", "filter"), ("DUMP", "plain"), ("JSON.GET", "json", "INDENT", " " * 200000), ("LCS", "bits", "bits", "LEN"),
                      ("GET", "bits"), ("GETRANGE", "bits", 1, -1), ("GEOSEARCH", "places", "FROMLONLAT", 1, 1, "BYRADIUS", 1, "km")):
            check_refused(c.command(*words), b"cannot be spooled")
            node.check_peak(words[:2])
        equal(c.must("JSON.GET", "json"), ZEROS.encode())


@test("an intermediate result that fits the spare memory needs no disk space")
def _() -> None:
    with Watched() as node, node.client() as c:
        pour(c, (("SETBIT", "bits", 160 * MB, 1), FULL_DISK))
        equal(c.must("LCS", "bits", "absent", "LEN"), 0)


@test("a replica waits for disk space instead of taking a large change into memory")
def _() -> None:
    with Server() as master, Watched() as replica, master.connect() as c:
        follow(replica, master)
        fill(c, "list", "list")
        wait_caught_up(replica, master)
        must(replica, *SMALL_MACHINE)
        must(replica, *FULL_DISK)
        c.must("COPY", "list", "copy")
        wait_until(lambda: "fits neither" in replica.log_tail(20), 60, "the replica says what it lacks")
        must(replica, "CONFIG", "SET", "disk-free-min", 0)
        wait_caught_up(replica, master)
        replica.check_peak("COPY")
        equal([must(replica, "LLEN", "copy"), master.info("stats")["sync_full"]], [c.must("LLEN", "list"), "1"])


@test("a replica logs a transaction that publishes only once")
def _() -> None:
    with Server() as master, Server() as replica, master.connect() as c:
        follow(replica, master)
        before = int(replica.info()["wal_write_bytes"])
        pour(c, (("MULTI",), ("PUBLISH", "c", 1), ("SET", "k", "x" * MB), ("SELECT", 1), ("SPUBLISH", "c", 2), ("EXEC",), ("SET", "k", 1)))
        equal(c.must("WAIT", 1, 30000), 1)
        true(int(replica.info()["wal_write_bytes"]) - before < 1.1 * MB, "the size of the replica's log")
        equal(must(replica.restart(kill=True), "STRLEN", "k"), MB)


@test("a result that follows a flush in its transaction is refused if the memory cannot hold it")
def _() -> None:
    with Watched() as node, node.client() as c:
        fill(c, "list", "list")
        pour(c, (SMALL_MACHINE, ("SETBIT", "bits", 800 * MB, 1), ("RPUSH", "short", 1)))
        for words in (("COPY", "list", "list", "DB", 1), ("MOVE", "list", 1), ("COPY", "bits", "bits", "DB", 1)):
            pour(c, (("SELECT", 1), ("MSET", *range(60000)), ("DEBUG", "DRAIN")))
            pour(c, (("MULTI",), ("FLUSHDB",), ("SELECT", 0), words, ("COPY", "short", "short", "DB", 1)))
            replies = c.command("EXEC")[1]
            check_refused(replies[2], b"OOM after a flush")
            equal(replies[3], (":", 1))
            node.check_peak(words)
        equal(c.must("MOVE", "list", 1), 1)


@test("a flush does not limit the results that its transaction stores in other databases")
def _() -> None:
    with Watched() as node, node.client() as c:
        fill(c, "list", "list")
        pour(c, (SMALL_MACHINE, ("SELECT", 1), ("MSET", *range(60000)), ("DEBUG", "DRAIN")))
        pour(c, (("MULTI",), ("FLUSHDB",), ("SWAPDB", 1, 2), ("SELECT", 0), ("COPY", "list", "list", "DB", 2),
                 ("COPY", "list", "list", "DB", 1)))
        replies = c.command("EXEC")[1]
        check_refused(replies[3], b"OOM after a flush")
        equal(replies[4], (":", 1))
        node.check_peak("COPY")
        with node.restart(kill=True).client() as again:
            equal([again.must("SELECT", 1), again.must("LLEN", "list"), again.must("DBSIZE")], [b"OK", COUNT, 1])
        node.check_peak("the recovery")
