"""The defaults of filters, and filter commands in the stream or the append-only file of Redis (harness/modules.py)."""
import os
from typing import Any

from harness.modules import REDISBLOOM, redis_with_filters
from harness.replicas import follow, syncs, wait_caught_up, wait_linked
from harness.resp import expect
from harness.runner import equal, test, true
from harness.server import Server, wait_until

SETTINGS = {"bf_error_rate": 0.0003, "bf_initial_size": 7, "bf_expansion_factor": 3, "cf_bucket_size": 1, "cf_initial_size": 64,
            "cf_max_iterations": 5, "cf_expansion_factor": 4, "cf_max_expansions": 50}
WRITES: list[tuple[Any, ...]] = [
    ("BF.ADD", "b1", "x"), ("BF.MADD", "b2", *range(30)), ("BF.RESERVE", "b3", 0.1, 5), ("BF.MADD", "b3", *range(30)),
    ("MULTI",), ("BF.INSERT", "b4", "NONSCALING", "ITEMS", *range(30)), ("CF.ADD", "c1", "x"), ("EXEC",),
    ("EVAL", "return redis.call('CF.INSERT', KEYS[1], 'CAPACITY', 8, 'ITEMS', unpack(ARGV))", 1, "c2", *range(30)),
    ("CF.RESERVE", "c3", 2, "EXPANSION", 1), *(("CF.ADD", "c3", item) for item in range(90))]
KEYS = ["b1", "b2", "b3", "b4", "c1", "c2", "c3"]


def dumps(server: Server, keys: list[str]) -> list[Any]:
    """The parameters and the first layer of each filter."""
    with server.connect() as c:
        return [c.must(f"{key[0]}f.scandump", key, iterator)[1] for key in keys for iterator in (0, 1)]


def write(server: Server, commands: list[Any]) -> None:
    with server.connect() as c:
        c.pipeline(commands)


def capacity(server: Server, key: str) -> int:
    with server.connect() as c:
        return int(c.must("BF.INFO", key, "CAPACITY")[0])


def imported(master: Server, **options: object) -> Server:
    master.stop()
    return Server(arguments=["--import", os.path.join(master.folder, "appendonlydir")], **options)


@test("the bf-* and cf-* directives shape new filters, which stay the same on a replica and after kill -9 with other settings")
def _() -> None:
    with Server(**SETTINGS) as master, Server(bf_initial_size=9) as replica:
        follow(replica, master)
        write(master, WRITES)
        with master.connect() as c:
            equal(c.must("CF.DEBUG", "c1"), b"bktsize:1 buckets:64 items:1 deletes:0 filters:1 max_iterations:5 expansion:4")
            true(c.must("BF.DEBUG", "b2")[2].endswith(b"capacity:21 size:21 ratio:7.5e-05"), "the second layer")
            expect(c, [("CONFIG SET cf-max-expansions 2 cf-bucket-size 200", "+OK"), ("CF.ADD c3 y", "-Maximum expansions reached"),
                       ("CF.ADD c4 y", "-ERR Could not create filter")])
            equal([c.command("CONFIG", "SET", "bf-error-rate", rate)[0] for rate in ("0", "1", "x", "0.5")], ["-", "-", "-", "+"])
            equal(c.must("CONFIG", "GET", "bf-error-rate")[1], b"0.25")
        wanted = dumps(master, KEYS)
        wait_caught_up(replica, master)
        equal(dumps(replica, KEYS), wanted)
        equal(dumps(master.restart(kill=True, bf_initial_size=11, cf_bucket_size=4, cf_max_expansions=1), KEYS), wanted)


@test("filters get the settings of a Redis master on its replica, on that one's replica, after kill -9, and in an import")
def _() -> None:
    with redis_with_filters(appendonly="yes", **SETTINGS) as master, Server() as replica, Server() as chained, Server(**SETTINGS) as model:
        follow(replica, master)
        follow(chained, replica)
        for node in (master, model):
            write(node, WRITES)
        wait_caught_up(chained, master)
        wanted = dumps(model, KEYS)
        equal(syncs(master), (1, 0))
        for node in (replica, chained, *([master] if REDISBLOOM else [])):
            equal(dumps(node, KEYS), wanted)
        equal(dumps(replica.restart(kill=True), KEYS), wanted)
        with imported(master, **SETTINGS) as node:
            equal(dumps(node, KEYS), wanted)


@test("a replica takes a full sync if its master's filter settings change, whether it is running or stopped")
def _() -> None:
    with redis_with_filters() as master, Server(replicaof=f"127.0.0.1 {master.port}") as replica, master.connect() as c:
        wait_linked(replica)
        for full_syncs, size in ((2, 500), (3, 600)):
            if size == 600:
                replica.stop()
            c.pipeline([("CONFIG", "SET", "bf-initial-size", size), ("BF.ADD", f"first{size}", "x")])
            if size == 600:
                replica.start()
            equal([c.must("WAIT", 1, 20000), syncs(master)[0]], [1, full_syncs], "the write is acknowledged only after the sync")
            c.must("BF.ADD", f"second{size}", "x")
            wait_caught_up(replica, master)
            equal(capacity(replica, f"second{size}"), size)
        c.pipeline([("WAIT", 1, 20000), ("CLIENT", "KILL", "TYPE", "normal"), ("BF.ADD", "third", "x")])
        equal([c.must("WAIT", 1, 20000), syncs(master)], [1, (3, 0)], "a closed second connection is replaced")


@test("a replica that may not read its master's filter settings says so, and uses its own")
def _() -> None:
    with redis_with_filters(bf_initial_size=70) as master, Server(masteruser="copy", masterauth="pw", bf_initial_size=70) as replica:
        write(master, [("ACL", "SETUSER", "copy", "on", ">pw", "+psync", "+replconf", "+ping")])
        follow(replica, master)
        write(master, [("BF.ADD", "b", "x")])
        wait_caught_up(replica, master)
        equal(capacity(replica, "b"), 70)
        wait_until(lambda: "master_settings_unknown: the master refuses CONFIG GET" in replica.log_tail(100))


@test("adds to a full filter and loosely spelled options, which RedisBloom replicates, stop neither a replica nor an import")
def _() -> None:
    adds = [("BF.ADD", "b1", item) for item in range(6)]
    loose = ["BF.RESERVE b1 0.001 3 NONSCALING please", "BF.INSERT b2 CAP 9 ERR 0.1 EXP 4 I x", "CF.RESERVE c1 64 COLOR red",
             "CF.INSERT c2 CAP 16 ITEM x"]
    exact = ["BF.RESERVE b1 0.001 3 NONSCALING", "BF.INSERT b2 CAPACITY 9 ERROR 0.1 EXPANSION 4 ITEMS x", "CF.RESERVE c1 64",
             "CF.INSERT c2 CAPACITY 16 ITEMS x"]
    keys = ["b1", "b2", "c1", "c2"]
    with redis_with_filters(appendonly="yes") as master, Server() as replica, Server() as model:
        follow(replica, master)
        for node, lines in ((master, loose), (model, exact)):
            write(node, [*map(str.split, lines), *adds, ("MULTI",), *adds, ("BF.MADD", "b1", 8, 9), ("EXEC",), ("CF.ADD", "c1", "x")])
        wait_caught_up(replica, master)
        equal(dumps(replica, keys), dumps(model, keys))
        equal(dumps(replica.restart(kill=True), keys), dumps(model, keys))
        with imported(master) as node, node.connect() as c:
            equal(dumps(node, keys), dumps(model, keys))
            expect(c, [("BF.ADD b1 y", "-ERR non scaling filter is full")])


@test("the replica of a replica also gives up a filter that it has created with outdated settings")
def _() -> None:
    with redis_with_filters(repl_ping_replica_period=3600) as master, Server() as replica, Server() as chained:
        follow(replica, master)
        follow(chained, replica)
        write(master, [("CONFIG", "SET", "bf-initial-size", 500), ("BF.ADD", "b", "x")])
        wait_until(lambda: syncs(replica)[0] == 2, what="the second full sync of the chained replica")
        wait_linked(chained)
        with replica.connect() as a, chained.connect() as b:
            equal(b.must("DUMP", "b"), a.must("DUMP", "b"))
