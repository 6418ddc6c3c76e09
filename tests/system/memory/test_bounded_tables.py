"""Commands that build a table with a row for each element or key stay within the bound of maxmemory."""
from harness.big_keys import pour
from harness.bounded import MAXMEMORY, MB, SECONDS, Watched
from harness.runner import equal, test, true
from harness.server import Server


@test("an edit of millions of values in a JSON document stays within the memory", seconds=SECONDS)
def _() -> None:
    count = 3900000
    with Watched() as node, node.client() as c:
        c.must("JSON.SET", "j", "$", "[" + "true," * count + "true]")
        c.must("JSON.SET", "j", "$[1000000:,:1000000]", "false")
        true(node.peak <= MAXMEMORY * 5 // 4 + 40 * MB, f"{node.peak // MB} MB")   # nothing waits for eviction, so there is no margin
        equal(c.must("JSON.GET", "j") == b"[" + b"false," * count + b"false]", True)


@test("LCS of a short and a long string stays within the memory")
def _() -> None:
    with Watched() as node, node.client() as c:
        c.must("MSET", "short", "x", "long", b"x" * 30 * MB)
        equal(c.must("LCS", "short", "long", "LEN"), 1)
        node.check_peak("LCS")


@test("DEBUG DIGEST inside a transaction stays within the memory", seconds=SECONDS)
def _() -> None:
    with Watched() as node, node.client() as c:
        pour(c, (("SETRANGE", key, 200000, key) for key in range(600)))
        equal(c.pipeline([("MULTI",), ("DEBUG", "DIGEST"), ("EXEC",)])[2][1], [c.command("DEBUG", "DIGEST")])
        node.check_peak("DEBUG DIGEST")


@test("a slot of many keys that a restore sends at once stays within the memory", seconds=SECONDS)
def _() -> None:
    count, slot = 500000, 3300
    with Server() as source, source.connect(timeout=SECONDS) as c, Watched() as node, node.client() as target:
        c.must("EVAL", f"for i = 1, {count} do redis.call('SET', '{{b}}' .. i, 1, 'EX', 99999) end", 0)
        equal(target.must("SNAPSHOT", "LOAD", 0, c.must("SNAPSHOT", "SLOTS", 0, slot, slot)[3]), count)
        node.check_peak("SNAPSHOT LOAD")
