"""Blocked clients, WATCH, invalidations and DBSIZE see each change once it is committed, and not before."""
import os
import shutil
from typing import Any

from harness.cluster import take_all_slots
from harness.functions import library
from harness.in_flight import OPTIONS, script_running, send_slow
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, plain
from harness.runner import equal, skip, test
from harness.server import Server, must, subject_is_redis, temporary_folder, wait_until


def block(node: Server, c: Connection, line: str) -> None:
    before = int(node.info("clients")["blocked_clients"])
    c.send(*line.split())
    wait_until(lambda: int(node.info("clients")["blocked_clients"]) > before, 30, "the client waits")


def transaction(c: Connection, *words: object) -> Any:
    return plain(c.pipeline([("MULTI",), words, ("EXEC",)])[-1])


@test("a blocked XREAD that names a stream twice waits through a write that adds no entry")
def _() -> None:
    with Server() as node, node.connect() as reader, node.connect() as c:
        block(node, reader, "XREAD BLOCK 0 STREAMS s other s $ $ $")
        equal(c.must("DEL", "s"), 0)
        c.must("XADD", "s", "1-1", "f", "v")
        equal(plain(reader.read())[0], [b"s", [[b"1-1", [b"f", b"v"]]]])


@test("an element passes through a chain of blocked moves although others wait for the first stage")
def _() -> None:
    for line in ("BLMOVE {} {} LEFT RIGHT 0", "BRPOPLPUSH {} {} 0"):
        with Server() as node, node.connect() as first, node.connect() as idle, node.connect() as second:
            for c, keys in ((first, "ab"), (idle, "ab"), (second, "bc")):
                block(node, c, line.format(*keys))
            must(node, "RPUSH", "a", "job")
            equal([plain(first.read()), plain(second.read()), must(node, "LRANGE", "c", 0, -1)], [b"job", b"job", [b"job"]])


@test("SORT with a pattern serves the clients that wait for its destination")
def _() -> None:
    words = ("SORT", "source", "BY", "weight:*", "STORE", "sorted")
    with Server() as node, node.connect() as c:
        must(node, "RPUSH", "source", "job")
        for request in (words, ("EVAL", "return redis.call(unpack(ARGV))", 0, *words)):
            block(node, c, "BLPOP sorted 0")
            must(node, *request)
            equal(plain(c.read()), [b"sorted", b"job"])


@test("WATCH notices a SWAPDB between keys that one RDB file has brought")
def _() -> None:
    folder = temporary_folder()
    with Server() as node, node.connect() as c:
        c.pipeline([("SET", "k", 1), ("SELECT", 1), ("SET", "k", 100), ("SAVE",)])
        shutil.copy(os.path.join(node.folder, "dump.rdb"), folder)
    with Server(folder=folder, appendonly="no") as node, node.connect() as c:
        equal([c.must("WATCH", "k"), c.must("GET", "k"), must(node, "SWAPDB", 0, 1)], [b"OK", b"1", b"OK"])
        equal(transaction(c, "SET", "k", 2), None)


@test("WATCH notices that full syncs by RDB file have replaced its key")
def _() -> None:
    with Server(repl_copy_files="no") as node, node.connect() as c:
        for value in range(3):
            with Server() as master:
                must(master, "SET", "k", value)
                follow(node, master)
                must(node, "REPLICAOF", "NO", "ONE")
            if value == 0:
                c.must("WATCH", "k")
        equal(transaction(c, "SET", "k", 1), None)


@test("in a cluster, a transaction may watch a key of another slot of the same node")
def _() -> None:
    with Server(cluster=True) as node, node.connect() as c:
        take_all_slots(c)
        c.must("WATCH", "a")
        equal(transaction(c, "SET", "b", 1), [b"OK"])
        c.must("WATCH", "a")
        must(node, "SET", "a", 1)
        equal(transaction(c, "SET", "b", 2), None)
        equal(c.pipeline([("MULTI",), ("SET", "a", 1), ("SET", "b", 1), ("EXEC",)])[-1][1][:9], b"CROSSSLOT")


@test("an invalidation follows the reply of a blocked XREAD that it outdates")
def _() -> None:
    with Server(workers=1) as node, node.connect(protocol=3) as reader, node.connect() as c:
        reader.must("CLIENT", "TRACKING", "ON")
        for i in range(20):
            block(node, reader, f"XREAD BLOCK 0 STREAMS s{i} 0")
            c.pipeline([("XADD", f"s{i}", "1-1", "f", "v"), ("XADD", f"s{i}", "2-1", "f", "v")])
            reply = reader.read()
            equal(reply[0], "%")
            if "2-1" not in str(reply):
                equal(plain(reader.read()), [b"invalidate", [b"s%d" % i]])


@test("DBSIZE and FLUSHALL do not go by the deletions of a transaction that is still open")
def _() -> None:
    for step in ("redis.call('info')", "redis.call('select', 1) redis.call('set', 'k', 1) redis.call('select', 0)"):
        with Server(**OPTIONS) as node, node.connect() as c:
            c.must("SET", "k", 1)
            with script_running(node, f"redis.call('del', 'k') {step}", "redis.call('set', 'k', 2)", "k"):
                equal(c.must("DBSIZE"), 1)
                send_slow(node, c, "FLUSHALL")
            equal([plain(c.read()), c.must("DBSIZE"), c.must("GET", "k")], [b"OK", 0, None])


@test("WAIT after a repeated FLUSHALL or FUNCTION LOAD covers the first one")
def _() -> None:
    if subject_is_redis():
        skip("Redis logs the repetition")
    with Server() as master, Server() as replica:
        must(master, "SET", "k", 1)
        follow(replica, master)
        for words in (("FLUSHALL",), ("FUNCTION", "LOAD", "REPLACE", library("f", 1))):
            wait_caught_up(replica, master)
            replica.pause()
            must(master, *words)
            with master.connect() as c:
                c.must(*words)
                equal(c.must("WAIT", 1, 100), 0)
                replica.resume()
                equal(c.must("WAIT", 1, 0), 1)
