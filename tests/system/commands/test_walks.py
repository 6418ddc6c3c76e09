"""KEYS, SCAN and RANDOMKEY inside scripts and transactions: they see what was changed before them, and nobody else comes between."""
import contextlib
import itertools
from typing import Callable, Iterator

from harness.cluster import take_all_slots
from harness.resp import Connection, plain
from harness.runner import equal, side_by_side, test, true
from harness.server import Server, redis, wait_until

ROUNDS = 150


@contextlib.contextmanager
def node(cluster: bool, **options: object) -> Iterator[Server]:
    with Server(cluster=cluster, **options) as s:
        if cluster:
            with s.connect() as c:
                take_all_slots(c)
        yield s


def clients(s: Server, count: int, work: Callable[[Connection, int], None]) -> None:
    def client(number: int) -> None:
        with s.connect() as c:
            work(c, number)

    side_by_side(count, client)


@test("scripts and transactions that write, list keys and delete again never see each other's keys", seconds=120)
def _() -> None:
    body = ("redis.call('SET', KEYS[1], 1) local all = redis.call('KEYS', '*') local page = redis.call('SCAN', 0)[2] "
            "local one = redis.call('RANDOMKEY') redis.call('DEL', KEYS[1]) return {all, page, one}")

    def work(c: Connection, number: int) -> None:
        key = f"key:{number}".encode()
        for _ in range(ROUNDS):
            if number % 3 == 2:
                queued = [("SET", key, 1), ("KEYS", "*"), ("SCAN", 0), ("RANDOMKEY",), ("DEL", key)]
                got = plain(c.pipeline([("MULTI",), *queued, ("EXEC",)])[-1])
                got = [got[1], got[2][1], got[3]]
            else:
                got = c.must("FCALL", "walk", 1, key) if number % 3 else c.must("EVAL", body, 1, key)
            equal(got, [[key], [key], key])

    for cluster in (False, True):
        with node(cluster) as s, s.connect() as first:
            first.must("FUNCTION", "LOAD", f"#!lua name=l\nredis.register_function('walk', function(KEYS) {body} end)")
            clients(s, 6, work)


@test("scripts of a cluster that compute the name of KEYS do not wait for each other for ever, and keep to the slots of their flags")
def _() -> None:
    body = "#!lua\nredis.call('INCR', KEYS[1]) redis.call(ARGV[1], '*') return redis.pcall('GET', 'elsewhere').err"

    def work(c: Connection, number: int) -> None:
        for _ in range(ROUNDS):
            true(b"same slot" in c.must("EVAL", body, 1, f"key:{number}", "KEYS"), "another slot was read")
        equal(int(c.must("GET", f"key:{number}")), ROUNDS)
        replies = c.pipeline([("MULTI",), ("KEYS", "x"), ("EVAL", body, 1, f"key:{number}", "KEYS"), ("EXEC",)])
        true(b"same slot" in plain(replies[-1])[1], "another slot was read in a transaction")

    with node(cluster=True) as s:
        clients(s, 4, work)


@test("a crash leaves nothing of a script that wrote, listed keys and had not ended")
def _() -> None:
    for cluster in (False, True):
        with node(cluster, appendfsync="always", busy_reply_threshold=100) as s:
            with s.connect() as a, s.connect() as b:
                a.send("EVAL", "redis.call('SET', KEYS[1], 'half') redis.call('KEYS', '*') while true do end", 1, "a")
                wait_until(lambda: b.command("GET", "a")[0] == "-", 20, "the script is busy")
            s.restart(kill=True)
            with s.connect() as c:
                equal(c.must("DBSIZE"), 0)


@test("a script that waits to list the slot of one that loops does not hold up the other slots")
def _() -> None:
    with Server(busy_reply_threshold=100) as s, s.connect() as looping, s.connect() as listing, s.connect() as c:
        c.must("SET", "a", 1)
        looping.send("EVAL", "while true do end", 1, "a")
        wait_until(lambda: c.command("GET", "a")[0] == "-", 20, "the script is busy")
        listing.send("EVAL", "redis.call('SET', KEYS[1], 1) return #redis.call('KEYS', '[ab]')", 1, "b")
        for i in range(500):
            equal(c.must("SET", f"other:{i}", i), b"OK")
        equal(c.pipeline([("MULTI",), ("KEYS", "*"), ("EXEC",)])[-1][0], "-")
        c.must("SCRIPT", "KILL")
        equal(plain(listing.read()), 2)


@test("commands about the whole node, scripts and writes follow each other in a transaction in any order, as in Redis", seconds=120)
def _() -> None:
    steps = [("FLUSHALL",), ("KEYS", "b"), ("INCR", "a"), ("CONFIG", "SET", "timeout", 0), ("SCAN", 0, "MATCH", "a", "COUNT", 1000),
             ("EVAL", "return redis.call('INCR', 'b')", 0), ("EVAL", "redis.call('INFO') return redis.call('INCR', 'a')", 0),
             ("EVAL", "redis.call('INCR', 'c') return #redis.call('KEYS', '*')", 0)]
    with Server() as subject, redis() as reference, subject.connect() as ours, reference.connect() as theirs:
        for some in itertools.product(steps, repeat=3):
            commands = [("MULTI",), *some, ("EXEC",)]
            equal(ours.pipeline(commands), theirs.pipeline(commands), str(some))
