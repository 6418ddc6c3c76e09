"""Transactions that combine the shortcuts for large keys: rank counts, RENAME and MOVE in place, and early writes."""
import contextlib
import time

from harness.big_keys import check_folder, fill_commands, pour
from harness.bounded import Watched
from harness.compacting import await_shrinking, cairn, to_disk, values
from harness.runner import equal, test, true
from harness.server import Server, must


@test("a key that a killed script deleted before a rank query keeps its elements")
def _() -> None:
    with cairn(maxmemory="128mb") as node:
        with node.connect() as c:
            pour(c, (*fill_commands("hash", "victim", 0, 5000), *fill_commands("zset", "z", 0, 50000)))
        with node.restart().connect() as c, node.connect(timeout=2) as other:
            c.must("ZADD", "z", 1.5, "x")
            c.send("EVAL", "redis.call('DEL', KEYS[1]) redis.call('ZRANK', KEYS[2], 'm9000') while true do end", 2, "victim", "z")
            time.sleep(0.3)
            with contextlib.suppress(TimeoutError):
                other.command("DEBUG", "FLUSH-STORE")       # it must wait for the script
            node.restart(kill=True)
        time.sleep(1)       # a start looks for garbage in the background
        equal(len(must(node, "HKEYS", "victim")), 5000)


@test("a large transaction ends with the MOVE of a key that has many unwritten changes")
def _() -> None:
    def fill(key: str, megabytes: int) -> list[tuple[str, ...]]:
        return [("HSET", key, *(word for j in range(100) for word in (f"{i}.{j}", "x" * 10000))) for i in range(megabytes)]

    with Server(maxmemory="256mb") as node:
        with node.connect() as c:
            pour(c, (*fill("a", 57), ("MULTI",), *fill("b", 60), ("MOVE", "a", 1)))
            equal(c.must("EXEC")[-1], 1)
        with node.restart(kill=True).connect() as c:
            c.must("SELECT", 1)
            equal(len(c.must("HKEYS", "a")), 5700)


@test("a script that alternates writes and rank queries on disk is stopped within the memory bound")
def _() -> None:
    prefix = "p" * 200
    script = "for i = 1, 20000 do local m = ARGV[1] .. i * 7919 % 100000 .. '+' redis.call('ZADD', KEYS[1], 0, m) " \
             "redis.call('ZRANK', KEYS[1], m) end"
    with Watched() as node, node.client() as c:
        pour(c, (("ZADD", "z", *(word for j in range(i, i + 1000) for word in (0, f"{prefix}{j}"))) for i in range(0, 100000, 1000)))
        c.must("DEBUG", "MACHINE-MEMORY", 64 << 20)
        reply = c.command("EVAL", script, 1, "z", prefix)
        node.check_peak("the script")
        true(b"OOM the script needs" in reply[1], str(reply))


@test("one transaction renames 20,000 streams twice")
def _() -> None:
    with Server() as node:
        with node.connect() as c:
            c.pipeline([("XADD", f"a{i}", "1-1", "f", i) for i in range(20000)])
            c.pipeline([("MULTI",), *(("RENAME", f"{old}{i}", f"{new}{i}") for old, new in (("a", "b"), ("b", "c")) for i in range(20000))])
            c.must("EXEC")
        equal(must(node.restart(kill=True), "XRANGE", "c77", "-", "+"), [[b"1-1", [b"f", b"77"]]])
        node.stop()
        equal(check_folder(node)["keys"], 20000)


@test("the first HEXPIRE on a hash of few long values does not rewrite them")
def _() -> None:
    with Server() as node, node.connect() as c:
        pour(c, (("HSET", "hash", i, bytes(100000)) for i in range(100)))
        equal(c.must("HEXPIRE", "hash", 1000, "FIELDS", 1, 7), [1])
        equal(must(node.restart(kill=True), "HVALS", "hash"), [bytes(100000)] * 100)
        node.stop()
        equal(check_folder(node)["scores"], 1, "a rewritten hash has a row by time for every field")


@test("the space of a key that was renamed to another slot comes back when it is deleted")
def _() -> None:
    with cairn() as node, node.connect() as c:
        pour(c, (("HSET", "a", i, value) for i, value in enumerate(values())))
        to_disk(node, c)
        c.must("RENAME", "a", "b")
        with node.restart().connect() as again:
            again.must("DEL", "b")
        await_shrinking(node, "the renamed key")
