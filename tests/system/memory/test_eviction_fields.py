"""Eviction beside hashes with expiring fields, and scripts at maxdata."""
from harness.compacting import cairn, pour
from harness.on_disk import MONTH, to_disk
from harness.runner import equal, test, true
from harness.server import wait_until


@test("volatile policies find the cold keys that expire after many hash fields, and refuse writes when none is left")
def _() -> None:
    for policy in ("volatile-ttl", "volatile-lru"):
        with cairn(maxdata="100mb", maxmemory_policy=policy) as node, node.connect() as c:
            hashes = [f"{{tag}}hash{i}" for i in range(1000)]
            pour(c, [("HSETEX", key, "EX", 3600, "FIELDS", 1, "f", "v") for key in hashes])
            pour(c, [("SET", f"{{tag}}{i}", "v" * 10000, "EX", MONTH) for i in range(200)])
            to_disk(node)
            c.must("CONFIG", "SET", "maxdata", "1mb")
            wait_until(lambda: c.must("DBSIZE") < 1100, 30, f"{policy} evicts")
            c.must("CONFIG", "SET", "maxdata", "50kb")
            wait_until(lambda: c.must("DBSIZE") == 1000, 30, f"{policy} evicts the rest")
            wait_until(lambda: c.command("SET", "x", 1)[1].startswith(b"OOM"), 30, "writes are refused")
            equal(c.must("EXISTS", *hashes), 1000)


@test("no write is refused while a large slot has a cold key that expires between many hash fields")
def _() -> None:
    with cairn(maxdata="100mb", maxmemory_policy="volatile-lru") as node, node.connect() as c:
        pour(c, [("SET", f"{{tag}}stays{i}", "v") for i in range(30000)])
        pour(c, [("HSETEX", f"{{tag}}hash{i}", "EX", 3600 + i, "FIELDS", 1, "f", "v") for i in range(1000)])
        pour(c, [("SET", f"{{tag}}{i}", "v" * 50000, "EX", 4000 + 20 * i) for i in range(20)])
        to_disk(node)
        wait_until(lambda: node.info("cairn")["data_weighed"] == "1", 30, "the keys are measured")
        c.must("CONFIG", "SET", "maxdata", int(node.info("cairn")["data_bytes"]) - 15 * 50000)
        equal(c.command("SET", "x", 1), ("+", b"OK"))
        equal(c.must("EXISTS", *(f"{{tag}}hash{i}" for i in range(1000))), 1000)


@test("volatile-ttl ranks a cold hash by its own expiry time, not by that of a field")
def _() -> None:
    with cairn(maxdata="100mb", maxmemory_policy="volatile-ttl") as node, node.connect() as c:
        hashes = [f"hash{i}" for i in range(100)]
        pour(c, [words for key in hashes for words in (("HSETEX", key, "EX", 600, "FIELDS", 1, "f", "v" * 1000), ("EXPIRE", key, MONTH))])
        pour(c, [("SET", i, "v" * 1000, "EX", 3600) for i in range(900)])
        to_disk(node)
        c.must("CONFIG", "SET", "maxdata", "850kb")
        wait_until(lambda: c.must("DBSIZE") < 850, 30, "keys are evicted")
        equal(c.must("EXISTS", *hashes), 100)
        to_disk(node)
        c.must("CONFIG", "SET", "maxdata", "50kb")
        wait_until(lambda: c.must("DBSIZE") < 50, 30, "the hashes are evicted when nothing else is left")


@test("the expiry of a field is no use of its hash")
def _() -> None:
    with cairn(maxdata="100mb", maxmemory_policy="allkeys-lru") as node, node.connect() as c:
        c.must("HSET", "hash", "a", 1, "b", 2)
        c.must("HEXPIRE", "hash", 4, "FIELDS", 1, "a")
        c.must("SET", "{hash}clock", 1, "EX", 4)
        to_disk(node)
        wait_until(lambda: c.must("DBSIZE") == 1, 30, "the field and then the other key expire")
        true(c.must("OBJECT", "IDLETIME", "hash") >= 2, "the idle time")


@test("a script with flags is refused at maxdata before it changes anything")
def _() -> None:
    body = "\nredis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[1], 2)"
    with cairn() as node, node.connect() as c:
        c.must("MSET", "key", 1, "long", bytes(200000))
        c.must("CONFIG", "SET", "maxdata", "100kb")
        wait_until(lambda: c.command("SET", "x", 1)[0] == "-", 30, "writes are refused")
        true(c.command("EVAL", "#!lua" + body, 1, "key")[1].startswith(b"OOM"), "without allow-oom")
        equal(c.must("GET", "key"), b"1")
        c.must("EVAL", "#!lua flags=allow-oom" + body, 1, "key")
