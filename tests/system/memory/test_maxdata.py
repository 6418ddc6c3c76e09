"""A bounded data set: what is evicted, what is refused, and that its weight is right."""
import random
import time

from harness.resp import plain
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server, wait_until

MB = 1 << 20


def fill(connection, count, size=100, prefix="k", words=()):
    """The first error, or None."""
    for start in range(0, count, 500):
        batch = range(start, min(count, start + 500))
        for i in batch:
            connection.send("SET", f"{prefix}{i}", "x" * size, *words)
        errors = [value.decode() for kind, value in [connection.read() for _ in batch] if kind == "-"]
        if errors:
            return errors[0]
    return None


def data_bytes(server):
    return int(server.info("cairn")["data_bytes"])


def weighed(server):
    wait_until(lambda: server.info("cairn")["data_weighed"] == "1", 30, "the data set is weighed")
    return data_bytes(server)


@test("the data set stays below maxdata, keys in use stay, and replicas, events and evicted_keys tell the same")
def _():
    options = {"maxdata": "1mb", "maxmemory_policy": "allkeys-lru", "notify_keyspace_events": "Ee"}
    with Server(**options) as server, Server(replicaof=["127.0.0.1", str(server.port)]) as replica:
        with server.connect() as c, server.connect() as listener:
            wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 30, "the link")
            listener.must("SUBSCRIBE", "__keyevent@0__:evicted")
            equal(fill(c, 200, prefix="used"), None)
            equal(fill(c, 6500, prefix="old"), None)      # more than have to go
            time.sleep(1.1)                             # the clock of uses counts seconds
            for part in range(20):
                equal([c.must("EXISTS", f"used{i}") for i in range(200)], [1] * 200)
                for i in range(200):
                    c.must("GET", f"used{i}")
                equal(fill(c, 250, prefix=f"new{part}."), None)
                size = data_bytes(server)
                true(size <= MB + 150, f"{size} bytes")     # a write that finds room may pass the bound by its own size

            def settled():                              # no key goes between the two questions
                evicted = int(server.info("stats")["evicted_keys"])
                return evicted if c.must("DBSIZE") + evicted == 200 + 6500 + 5000 else 0

            evicted = wait_until(settled, 30, "each key is there or was evicted")
            true(evicted > 1000, f"only {evicted} were evicted")
            for _ in range(evicted):
                equal(plain(listener.read())[1], b"__keyevent@0__:evicted")
            wait_until(lambda: replica.info("keyspace") == server.info("keyspace"), 30, "the replica has the same keys")


@test("the weight follows from the data: it is the same after changes, a crash and a restart, for every type and size")
def _():
    seed = seed_of(43)
    rng = random.Random(seed)
    with Server(maxdata="1gb") as server:
        with server.connect() as c:
            for kind in ("small", "large"):
                count = 20 if kind == "small" else 3000
                for _ in range(3 * count):
                    name, value = f"n{rng.randrange(count)}", "v" * rng.randrange(40)
                    c.must("HSET", f"hash:{kind}", name, value)
                    c.must("SADD", f"set:{kind}", name + value)
                    c.must("RPUSH", f"list:{kind}", value)
                    c.must("ZADD", f"zset:{kind}", rng.randrange(100), name)
                    if rng.randrange(3) == 0:
                        c.must("HDEL", f"hash:{kind}", f"n{rng.randrange(count)}")
                        c.must("SPOP", f"set:{kind}")
                        c.must("LPOP", f"list:{kind}")
                        c.must("ZREM", f"zset:{kind}", f"n{rng.randrange(count)}")
            c.must("SET", "string:large", "x" * 600000)
            c.must("APPEND", "string:large", "x" * 5000)
            equal(fill(c, 2000), None)
            for i in range(0, 2000, 3):
                c.must("DEL", f"k{i}")
            c.must("SUNIONSTORE", "stored", "set:small", "set:large")
            c.must("COPY", "hash:large", "copied")
            c.must("SELECT", 3)
            equal(fill(c, 100, prefix="other"), None)
        before = weighed(server)
        true(before > 800000, f"{before} bytes")
        server.restart(kill=True)
        equal(weighed(server), before)
        server.restart()
        equal(weighed(server), before)
        with server.connect() as c:
            for key in c.must("KEYS", "*"):
                c.must("DEL", key)
            c.must("SELECT", 3)
            true(0 < data_bytes(server) < 20000, f"{data_bytes(server)} bytes of 100 small keys")
            c.must("FLUSHALL")
            equal(data_bytes(server), 0)


@test("noeviction refuses what adds data, and nothing else, until there is room")
def _():
    with Server(maxdata="1mb") as server, server.connect() as c:
        error = fill(c, 20000)
        equal(error, "OOM command not allowed when used data > 'maxdata'.")
        equal(c.must("GET", "k1"), b"x" * 100)
        equal(c.command("LPUSH", "l", "x")[0], "-")
        equal(c.command("EVAL", "return redis.call('set', 'a', 'b')", "0")[0], "-")
        c.must("MULTI")
        equal(c.command("SET", "a", "b")[1], error.encode())
        equal(c.command("EXEC")[1][:9], b"EXECABORT")
        for i in range(200):
            equal(c.must("DEL", f"k{i}"), 1)
        equal(c.must("SET", "a", "b"), b"OK")
        c.must("CONFIG", "SET", "maxdata", "0")
        equal(fill(c, 20000), None)


@test("volatile policies take keys with an expiry only, volatile-ttl those that expire first; then writes are refused")
def _():
    for policy in ("volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"):
        with Server(maxdata="1mb", maxmemory_policy=policy) as server, server.connect() as c:
            equal(fill(c, 2000, prefix="stays"), None)
            for i in range(8000):
                equal(c.must("SET", f"goes{i}", "x" * 100, "EX", 1000 + i), b"OK")
            equal(sum(c.must("EXISTS", f"stays{i}") for i in range(2000)), 2000)
            left = [i for i in range(8000) if c.must("EXISTS", f"goes{i}")]
            true(1000 < len(left) < 7000, f"{policy}: {len(left)} left")
            if policy == "volatile-ttl":
                true(sum(left) / len(left) > 5000, f"the mean of those left is {sum(left) / len(left)}")
            equal(fill(c, 20000, prefix="more"), "OOM command not allowed when used data > 'maxdata'.")
            equal(sum(c.must("EXISTS", f"stays{i}") for i in range(2000)), 2000)


@test("keys that are only on disk go before those in memory, also after a restart")
def _():
    with Server(maxdata="8mb", maxmemory_policy="allkeys-lru") as server:
        with server.connect() as c:
            equal(fill(c, 40000, prefix="cold"), None)
        server.restart()                                # nothing is in memory
        weighed(server)
        with server.connect() as c:
            time.sleep(1.1)
            equal(fill(c, 20000, prefix="warm"), None)
            for i in range(0, 20000, 7):
                c.must("GET", f"warm{i}")
            equal(fill(c, 20000, prefix="hot"), None)
            true(data_bytes(server) <= 8 * MB, f"{data_bytes(server)} bytes")
            lost = sum(1 - c.must("EXISTS", f"hot{i}") for i in range(20000))
            true(lost < 400, f"{lost} of the newest keys were evicted")


@test("OBJECT IDLETIME and FREQ: also of a key that memory has lost")
def _():
    with Server(maxmemory_policy="allkeys-lfu") as server, server.connect() as c:
        c.must("SET", "a", "1")
        equal(c.must("OBJECT", "FREQ", "a"), 5)
        for _ in range(300):
            c.must("GET", "a")
        true(c.must("OBJECT", "FREQ", "a") > 8, "300 uses do not show")
        c.must("SET", "b", "1")
        time.sleep(2.1)
        c.must("GET", "a")
        true(c.must("OBJECT", "IDLETIME", "b") >= 2, "the time without a use")
        server.restart()
        with server.connect() as d:
            true(d.must("OBJECT", "IDLETIME", "b") <= 2, "the time since the start")


@test("nothing is evicted while writes are paused")
def _() -> None:
    with Server(maxdata="1gb", maxmemory_policy="allkeys-lru") as server, server.connect() as c:
        c.must("MSET", *range(40000))
        c.must("CLIENT", "PAUSE", 600000, "WRITE")
        c.must("CONFIG", "SET", "maxdata", "100kb")
        time.sleep(1)
        equal(c.must("DBSIZE"), 20000)
        c.must("CLIENT", "UNPAUSE")
        wait_until(lambda: c.must("DBSIZE") < 10000, 30, "keys are evicted after the pause")
