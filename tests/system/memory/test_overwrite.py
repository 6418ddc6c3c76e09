"""SET, MSET and DEL of keys that are only on disk: they do not read them, and counts, events and the weight stay exact."""
import random
import time
from typing import Any, Sequence

from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, plain
from harness.runner import equal, skip, test, true
from harness.seed import seed_of
from harness.server import Server, subject_is_redis, wait_until

KEYS = 3000
Words = Sequence[object]


def cairn(**options: Any) -> Server:
    if subject_is_redis():
        skip("Redis has everything in memory")
    return Server(enable_debug_command="yes", **options)


def pour(c: Connection, commands: Sequence[Words]) -> None:
    for first in range(0, len(commands), 500):
        equal([reply for reply in c.pipeline(commands[first:first + 500]) if reply[0] == "-"], [], "errors")


def cool(c: Connection) -> None:
    c.must("DEBUG", "DRAIN")
    c.must("DEBUG", "EVICT")


def figure(server: Server, name: str) -> int:
    return int(server.info("cairn")[name])


def counts(server: Server) -> str:
    return ",".join(server.info("keyspace").get("db0", "keys=0,expires=0").split(",")[:2])


def weight(server: Server) -> int:
    wait_until(lambda: figure(server, "data_weighed") == 1, 30, "the data set is weighed")
    return figure(server, "data_bytes")


@test("on a replica, WATCH takes the removal of a cold key that had already expired for no change")
def _() -> None:
    with cairn() as server, cairn() as replica, server.connect() as c, replica.connect() as r:
        follow(replica, server)
        pour(c, [("DEBUG", "SET-ACTIVE-EXPIRE", 0), ("SET", "k", 1, "PX", 50)])
        wait_caught_up(replica, server)
        wait_until(lambda: r.must("EXISTS", "k") == 0, 30, "the key has expired")
        r.must("WATCH", "k")
        cool(r)
        equal([r.must("DBSIZE"), c.must("EXISTS", "k")], [1, 0])
        wait_until(lambda: r.must("DBSIZE") == 0, 30, "the master's DEL has arrived")
        equal(plain(r.pipeline([("MULTI",), ("EXISTS", "k"), ("EXEC",)])[-1]), [0])


@test("overwrites of cold strings read nothing, also in transactions and scripts and on a replica")
def _() -> None:
    with cairn() as server, cairn(replicaof=["127.0.0.1", str(server.port)]) as replica, server.connect() as c, replica.connect() as r:
        wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 30, "the link")
        pour(c, [("SET", f"k{i}", "old", *(("EX", 3600) if i % 2 else ())) for i in range(KEYS)])
        wait_until(lambda: r.must("DBSIZE") == KEYS, 30, "the replica has the keys")
        cool(c)
        cool(r)
        pour(c, [("SET", f"k{i}", "new") for i in range(500)])
        pour(c, [("SET", f"k{i}", "new", "EX", 3600) for i in range(500, 1000)])
        pour(c, [("SETEX", f"k{i}", 3600, "new") for i in range(1000, 1500)])
        c.must("MSET", *(word for i in range(1500, 2000) for word in (f"k{i}", "new")))
        c.pipeline([("MULTI",), *(("SET", f"k{i}", "new") for i in range(2000, 2500)), ("EXEC",)])
        c.must("EVAL", "for i = 2500, 2749 do redis.call('SET', 'k' .. i, 'new') end", 0)
        equal(c.must("DEL", *(f"k{i}" for i in range(2750, KEYS + 100))), 250)
        for node in (server, replica):
            wait_until(lambda: counts(node) == "keys=2750,expires=1000", 30, "the counts")
            equal((figure(node, "set_loads"), figure(node, "set_key_index_hits")), (0, KEYS))
        cool(c)
        equal(set(c.must("MGET", *(f"k{i}" for i in range(2750)))), {b"new"})


@test("a SET that depends on a cold key's old value or expiry still sees it")
def _() -> None:
    with cairn() as server, server.connect() as c, server.connect() as watcher:
        pour(c, [("SET", key, "old", "EX", 3600) for key in ("get", "keep", "nx", "watched")])
        cool(c)
        watcher.must("WATCH", "watched")
        cool(c)
        equal(c.must("SET", "get", "new", "GET"), b"old")
        equal(c.must("SET", "nx", "new", "NX"), None)
        c.must("SET", "keep", "new", "KEEPTTL")
        true(3000 < c.must("TTL", "keep") <= 3600, "the expiry is kept")
        c.must("SET", "watched", "new")
        equal(plain(watcher.pipeline([("MULTI",), ("PING",), ("EXEC",)])[-1]), None)


@test("overwrites of cold keys report new and expired keys exactly")
def _() -> None:
    with cairn(notify_keyspace_events="Kxn$") as server, server.connect() as c, server.connect() as listener:
        c.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        pour(c, [("SET", "{a}old", 1), ("SET", "{a}later", 1, "EX", 3600), ("SET", "{b}expired", 1, "PX", 50)])
        cool(c)
        time.sleep(0.06)
        listener.must("PSUBSCRIBE", "__keyspace@0__:*")
        pour(c, [("SET", key, 2) for key in ("{a}old", "{a}later", "{a}new", "{b}expired", "{a}old")])
        events = [plain(listener.read())[2:] for _ in range(8)]
        equal([f"{channel.decode().split('}')[1]} {event.decode()}" for channel, event in events],
              ["old set", "later set", "new new", "new set", "expired expired", "expired new", "expired set", "old set"])
        equal(counts(server), "keys=4,expires=0")


@test("after a restart, overwrites stop reading as soon as the index of cold keys is built")
def _() -> None:
    with cairn() as server:
        with server.connect() as c:
            pour(c, [("SET", f"k{i}", "old") for i in range(KEYS)])
        server.restart()
        with server.connect() as c:
            equal(c.must("MGET", *(f"k{i}" for i in range(100))), [b"old"] * 100)
            equal(figure(server, "set_key_index_bytes"), 0, "reads build no index")
            pour(c, [("SET", f"k{i}", "new") for i in range(100, 200)])
            wait_until(lambda: figure(server, "set_key_index_bytes") > 0 and figure(server, "set_key_index_building") == 0, 30, "the index")
            loads = figure(server, "set_loads")
            pour(c, [("SET", f"k{i}", "new") for i in range(2 * KEYS)])
            equal((figure(server, "set_loads"), c.must("DBSIZE")), (loads, 2 * KEYS))


def random_change(rng: random.Random, expiring: dict[str, bool]) -> Words:
    """A command; the model says for each key whether it has an expiry."""
    key, value, kind = f"{{{rng.randrange(4)}}}{rng.randrange(KEYS // 4)}", "v" * rng.randrange(300), rng.randrange(10)
    if kind < 2:
        expiring.pop(key, None)
        return ("DEL", key)
    expiring[key] = kind < 5
    if kind < 5:
        return ("SET", key, value, "EX", 3600)
    if kind < 9:
        return ("MSET", key, value)
    script = "redis.call('DEL', KEYS[1]) for i = 1, ARGV[1] do redis.call('SADD', KEYS[1], 'm' .. i) end"
    return ("EVAL", script, 1, key, rng.choice((3, 200)))


@test("counts of keys and the weight stay exact under random overwrites of cold keys of any type, and after kill -9")
def _() -> None:
    rng = random.Random(seed_of(1))
    expiring: dict[str, bool] = {}
    with cairn(cluster=True, maxdata="1gb") as server:
        with server.connect() as c:
            c.must("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        for _ in range(3):
            with server.connect() as c:
                wait_until(lambda: b"cluster_state:ok" in c.must("CLUSTER", "INFO"), 30, "the cluster is up")
                for _ in range(4):
                    cool(c)
                    pour(c, [random_change(rng, expiring) for _ in range(1500)])
            weights = []
            for killed in (False, True):
                if killed:
                    server.restart(kill=True)
                equal(counts(server), f"keys={len(expiring)},expires={sum(expiring.values())}")
                with server.connect() as c:
                    for tag in "0123":
                        slot = c.must("CLUSTER", "KEYSLOT", tag)
                        equal(c.must("CLUSTER", "COUNTKEYSINSLOT", slot), sum(key[1] == tag for key in expiring))
                weights.append(weight(server))
            equal(weights[0], weights[1], "the weight that was kept up to date, and the one from weighing every key")


# ---- Eviction of cold keys ----

@test("allkeys-lru keeps the cold keys that were read lately, in small slots and in a large one")
def _() -> None:
    for tag in ("", "{one}"):
        with cairn(maxdata="4mb", maxmemory_policy="allkeys-lru") as server, server.connect() as c:
            pour(c, [("SET", f"{tag}old{i}", "x" * 50) for i in range(40000)])
            cool(c)
            time.sleep(1.1)                                   # the clock of uses counts seconds
            read = [f"{tag}old{i}" for i in range(0, 40000, 5)]
            equal(set(c.must("MGET", *read)), {b"x" * 50})
            cool(c)
            for part in range(4):
                pour(c, [("SET", f"{tag}new{part}.{i}", "x" * 50) for i in range(5000)])
                cool(c)
            true(int(server.info("stats")["evicted_keys"]) > 12000, "a third of the old keys had to go")
            left = c.must("EXISTS", *read)
            true(left >= 0.95 * len(read), f"{left} of {len(read)} keys that were read are left")


@test("volatile policies go on finding cold keys in a large slot, and volatile-ttl goes by a key's present expiry")
def _() -> None:
    for policy in ("volatile-ttl", "volatile-lru"):
        with cairn(maxmemory_policy=policy) as server, server.connect() as c:
            pour(c, [("SET", f"{{a}}stays{i}", "x" * 50) for i in range(8000)])
            pour(c, [("SET", f"{{a}}goes{i}", "x" * 500, "EX", 1000 + i) for i in range(2000)])
            cool(c)
            pour(c, [("EXPIRE", f"{{a}}goes{i}", 100000) for i in range(100)])
            cool(c)
            c.must("CONFIG", "SET", "maxdata", "1mb")
            wait_until(lambda: weight(server) <= 1 << 20, 30, f"{policy} reaches the bound")
            equal(c.must("EXISTS", *(f"{{a}}stays{i}" for i in range(8000))), 8000)
            if policy == "volatile-ttl":
                equal(c.must("EXISTS", *(f"{{a}}goes{i}" for i in range(100))), 100)


@test("a cold hash is read before it is replaced, whether it has an expiry or not")
def _() -> None:
    with cairn(maxdata="1gb") as server, server.connect() as c:
        weight(server)
        pour(c, [("HSET", key, i, "x" * 100) for key in ("lasting", "expiring") for i in range(1000)])
        c.must("EXPIRE", "expiring", 3600)
        cool(c)
        c.must("MSET", "lasting", "new", "expiring", "new")
        equal(counts(server), "keys=2,expires=0")
        equal(c.must("DEL", "lasting", "expiring"), 2)
        equal(weight(server), 0)


@test("a DEL of many cold keys counts their tombstones as memory that must be flushed")
def _() -> None:
    with cairn() as server, server.connect() as c:
        pour(c, [("SET", f"k{i}", "v") for i in range(KEYS)])
        cool(c)
        c.must("DEL", *(f"k{i}" for i in range(KEYS)))
        true(figure(server, "set_dirty_bytes") >= 48 * KEYS, f"{figure(server, 'set_dirty_bytes')} bytes are counted")
        cool(c)
        equal(figure(server, "set_dirty_bytes"), 0)
