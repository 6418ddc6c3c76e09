"""Replies do not depend on where the data lies: a collection has one order everywhere, and a small one has the order of Redis."""
import random
from typing import Any, Iterable, Iterator

from harness import dump, moving, orders, peers
from harness.big_keys import Command, check_folder, fill_commands, pour
from harness.cluster import Cluster, wait_for_replicas
from harness.orders import Order
from harness.resp import Connection
from harness.runner import equal, skip, test, true
from harness.seed import seed_of
from harness.server import Server, subject_is_redis, wait_until

FAR_MS = 4102444800000
LONG = "long" * 20                 # It does not fit a listpack.
SIZES = (6, 60, 110, 140, 480, 600)
SHAPES = ("hash", "timed", "zset", "words", "numbers", "mixed")
Orders = dict[bytes, Order]


def cairn(**options: Any) -> Server:
    if subject_is_redis():
        skip("it moves keys out of memory")
    return Server(enable_debug_command="yes", repl_diskless_sync_delay=0, **options)


class Collection:
    """Makes random commands for one key. Wide names make even a collection of few elements too large for one record."""

    def __init__(self, rng: random.Random, shape: str, size: int, digits: int) -> None:
        self.rng, self.shape, self.key = rng, shape, f"{{o}}{shape}:{size}:{digits}"
        prefix = "" if shape in ("numbers", "mixed") else "n" * digits
        self.names = [f"{prefix}{n}" for n in rng.sample(range(-10**digits, 10**digits), size)]

    def add(self, names: list[str]) -> Command:
        if self.shape == "zset":
            return ("ZADD", self.key, *(word for name in names for word in (self.rng.choice((-2.5, 0, 1, 7, "inf")), name)))
        if self.shape in ("hash", "timed"):
            return ("HSET", self.key, *(word for name in names for word in (name, self.rng.randrange(2000))))
        return ("SADD", self.key, *names)

    def remove(self, names: list[str]) -> Command:
        return ({"zset": "ZREM", "hash": "HDEL", "timed": "HDEL"}.get(self.shape, "SREM"), self.key, *names)

    def changes(self) -> Iterator[Command]:
        """The first two names always stay."""
        rng, key = self.rng, self.key
        for _ in range(12):
            some, at = rng.sample(self.names[2:], 3), FAR_MS + rng.randrange(3)
            choices = [self.add(some), self.remove(some)]
            if self.shape == "timed":
                choices += [("HPEXPIREAT", key, at, "FIELDS", 3, *some), ("HPERSIST", key, "FIELDS", 3, *some),
                            ("HSETEX", key, "PXAT", at, "FIELDS", 2, some[0], 1, some[1], 2), ("HINCRBY", key, some[0], 1),
                            ("HSETEX", key, "KEEPTTL", "FIELDS", 1, some[0], 3)]
            elif self.shape == "mixed":
                choices += [self.add(["word", *some]), self.remove(["word"])]
            yield rng.choice(choices)
        if rng.random() < 0.3:
            yield self.remove(rng.sample(self.names[2:], len(self.names) * 2 // 3))
        if rng.random() < 0.06:
            yield from (self.add([LONG]), self.remove([LONG]))


def fill(rng: random.Random, *connections: Connection) -> list[Collection]:
    collections = [Collection(rng, shape, size, digits) for shape in SHAPES for size in SIZES for digits in (3, 18)]
    send([each.add(each.names) for each in collections], *connections)
    return collections


def send(commands: list[Command], *connections: Connection) -> None:
    for c in connections:
        equal([reply for reply in c.pipeline(commands) if reply[0] == "-"], [])


def change(collections: Iterable[Collection], *connections: Connection, rounds: int = 1) -> None:
    send([command for each in collections for _ in range(rounds) for command in each.changes()], *connections)


def read(c: Connection, pattern: str = "*") -> Orders:
    return {key: orders.read(c, c.must("TYPE", key), key) for key in c.must("KEYS", pattern)}


def check(c: Connection, wanted: Orders, what: str) -> None:
    for key, order in wanted.items():
        equal(orders.deviations(c, c.must("TYPE", key), key, order), [], f"{key!r} ({order.encoding!r}) {what}")


def check_names(got: Orders, wanted: Orders, what: str, suffix: bytes = b"") -> None:
    """An RDB value does not record its encoding. A hashtable that has shrunk may get one that has an order of its own."""
    for key, order in wanted.items():
        encoding, names = got[key + suffix]
        if (order.encoding, encoding) == (b"hashtable", b"listpackex"):
            equal(sorted(names), sorted(order.names), f"{key!r} {what}")
        else:
            equal(names, sorted(order.names, key=int) if encoding == b"intset" else order.names, f"{key!r} {what}")


def compact(found: Orders) -> Orders:
    return {key: order for key, order in found.items() if order.encoding in orders.COMPACT}


def restore_all(source: Connection, target: Connection, keys: Iterable[bytes]) -> Orders:
    send([("RESTORE", key + b"'", 0, source.must("DUMP", key), "REPLACE") for key in keys], target)
    return read(target, "*'")


@test("small collections have the encoding and order of Redis through random changes, evictions, and payloads in both directions")
def _() -> None:
    rng = random.Random(seed_of(1))
    with cairn() as server, peers.redis8(hash_max_listpack_entries=512) as redis, server.connect() as c, redis.connect() as r:
        collections = fill(rng, c, r)
        for round_ in range(6):
            if round_ % 2 == 0:
                orders.evict(c)
            change(collections, c, r)
            wanted = compact(read(r))
            equal(sorted(compact(read(c))), sorted(wanted))
            check(c, wanted, f"in round {round_}")
        equal({order.encoding for order in wanted.values()}, set(orders.COMPACT))
        check_names(restore_all(r, c, wanted), wanted, "from a payload of Redis", b"'")
        # Redis sorts the leading integers of a set that it reads in the form of Redis 7.0.
        wanted = {key: order for key, order in wanted.items() if b"mixed" not in key}
        check_names(restore_all(c, r, wanted), wanted, "from a payload in Redis", b"'")


@test("unions, differences and intersections of small sets have the order of Redis, also on a replica")
def _() -> None:
    setup: list[Command] = [("SADD", "a", 30, -4, 100, 7), ("SADD", "b", 8, -50, 7, 30, 2), ("SADD", "c", "x", 30, 7, "y", 5),
                            ("SADD", "d", "z", "y", 7, 30, 1, 2), ("SADD", "e", "x")]
    setup += [(f"{verb}STORE", verb + pair, *pair) for verb in ("SUNION", "SDIFF", "SINTER") for pair in ("ab", "ac", "cd", "ce", "cb")]
    with cairn() as server, Server(replicaof=f"127.0.0.1 {server.port}") as replica, peers.redis8() as redis:
        wait_for_replicas([server, replica])
        with server.connect() as c, replica.connect() as follower, redis.connect() as r:
            send(setup, c, r)
            equal(c.must("WAIT", 1, 0), 1)
            equal(c.must("SUNION", "a", "b"), r.must("SUNION", "a", "b"))
            check(c, read(r), "on the master")
            check(follower, read(r), "on the replica")


@test("a collection keeps its order when it is evicted, partly loaded, copied, renamed, restored, replicated and recovered")
def _() -> None:
    rng = random.Random(seed_of(2))
    with cairn() as server, Server(replicaof=f"127.0.0.1 {server.port}") as replica:
        wait_for_replicas([server, replica])
        with server.connect() as c, replica.connect() as follower:
            collections = fill(rng, c)
            change(collections, c, rounds=4)
            wanted = read(c)
            orders.evict(c)
            check(c, wanted, "after eviction")
            orders.evict(c)
            c.pipeline([(verb, key, *order.names[::-3]) for key, order in wanted.items() for verb in ("HMGET", "SMISMEMBER", "ZMSCORE")])
            check(c, wanted, "partly loaded")
            check_names(restore_all(c, c, wanted), wanted, "after RESTORE", b"'")
            send([words for key in wanted for words in (("COPY", key, "copy"), ("RENAME", "copy", key))], c)
            copied = read(c)
            equal([key for key, order in wanted.items() if copied[key].names != order.names], [], "after COPY and RENAME")
            change(collections, c)
            equal(c.must("WAIT", 1, 0), 1)
            wanted = read(c)
            check(follower, wanted, "on the replica")
        server.kill()
        check_folder(server)
        server.start()
        with server.connect() as c:
            check(c, wanted, "after kill -9")
        for by_files in ("yes", "no"):
            with Server(replicaof=f"127.0.0.1 {server.port}", repl_copy_files=by_files) as late:
                wait_for_replicas([server, late])
                with late.connect() as c:
                    check_names(read(c), wanted, f"after a full sync with repl-copy-files {by_files}")


@test("a collection keeps its order when its slot moves, atomically or key by key")
def _() -> None:
    with Cluster(3) as cluster:
        source = cluster.owner_of("{o}")
        target = next(node for node in cluster.nodes if node is not source)
        with source.connect() as c, target.connect() as other:
            change(fill(random.Random(seed_of(3)), c), c, rounds=4)
            slot, wanted = c.must("CLUSTER", "KEYSLOT", "{o}"), read(c)
            keys = c.must("CLUSTER", "GETKEYSINSLOT", slot, 1000)
            moving.move(cluster, source, target, (slot, slot))
            equal(other.must("CLUSTER", "GETKEYSINSLOT", slot, 1000), keys)
            moved = read(other)
            equal([key for key, order in wanted.items() if moved[key].names != order.names], [], "after CLUSTER MIGRATESLOTS")
            target.restart(kill=True)
            cluster.wait_ok()
            with target.connect() as restarted:
                check(restarted, moved, "after kill -9 of the target")
            moving.dropped(cluster, source, (slot, slot))
            moving.open_slot(cluster, target, source, slot)
            moving.move_keys(target, source, slot)
            moving.close_slot(cluster, target, source, slot)
            check_names(read(c), wanted, "after MIGRATE")


@test("collections keep their order while the memory is too full to load them")
def _() -> None:
    with cairn(maxmemory="32mb") as server, server.connect() as c:
        change(fill(random.Random(seed_of(4)), c), c, rounds=2)
        wanted = read(c)
        orders.evict(c)
        reads = [(orders.SCANS[c.must("TYPE", key)], key, 0, "COUNT", 1000) for key in wanted]
        # What a transaction has written cannot leave the memory before its end.
        fill_memory = ("EVAL", "for i = 1, 320 do redis.call('SETRANGE', 'ballast' .. i, 100000, 'x') end", 0)
        send([("MULTI",), fill_memory, *reads], c)
        for (key, order), (verb, *_), (_, page) in zip(wanted.items(), reads, c.must("EXEC")[1:], strict=True):
            equal(page if verb == "SSCAN" else page[::2], order.names, repr(key))


@test("a set of 140,000 members has the same order in memory and on disk, and its scan accepts a cursor of earlier versions")
def _() -> None:
    digest = ("EVAL", "local all = redis.call('SMEMBERS', KEYS[1]) return {#all, redis.sha1hex(table.concat(all))}", 1, "set")
    with cairn() as server, server.connect() as c:
        pour(c, [*fill_commands("set", "set", 0, 140002), ("DEBUG", "DRAIN"), ("SREM", "set", "m1", "m2")])
        in_memory = c.must(*digest)
        equal(in_memory[0], 140000)
        orders.evict(c)
        equal(c.must(*digest), in_memory)
        cursor = int(c.must("SSCAN", "set", 0, "COUNT", 2000)[0])
        equal(c.must("SSCAN", "set", cursor << 8), c.must("SSCAN", "set", cursor))


@test("a long SADD that adds nothing does not change the order")
def _() -> None:
    with cairn() as server, server.connect() as c:
        c.must("SADD", "set", *range(300))
        wanted = read(c)
        equal(c.must("SADD", "set", *range(300), *range(300)), 0)
        check(c, wanted, "after SADD")


@test("KEYS and SCAN have one order, whichever keys are in memory")
def _() -> None:
    with cairn() as server, server.connect() as c:
        send([("SET", f"{{{i % 3}}}{i}", i) for i in range(3000)], c)
        keys = c.must("KEYS", "*")
        orders.evict(c)
        c.must("MGET", *keys[::3])
        equal(c.must("KEYS", "*"), keys)
        equal(dump.scan_all(c), keys)


@test("RANDOMKEY finds each of a few live keys among many expired ones, also on disk, in a script and on a replica")
def _() -> None:
    live = {b"first", b"{tag}second"}

    def draws(c: Connection, *words: Any) -> None:
        seen: set[bytes] = set()
        for _ in range(40):
            seen.add(c.must(*words))
            if len(seen) == len(live):
                break
        equal(seen, live)

    with cairn() as server, Server(replicaof=f"127.0.0.1 {server.port}") as replica:
        wait_for_replicas([server, replica])
        with server.connect() as c, replica.connect() as follower:
            c.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
            c.must("EVAL", "for i = 1, 20000 do redis.call('SET', (i % 2 == 0 and '{tag}' or '') .. i, 1, 'PX', 1) end", 0)
            wait_until(lambda: c.must("EXISTS", "{tag}20000") == 0, 60, "the keys expire")
            equal(c.must("RANDOMKEY"), None)
            send([("SET", key, 1) for key in live], c)
            equal(c.must("WAIT", 1, 0), 1)
            draws(follower, "RANDOMKEY")
            draws(c, "EVAL", "return redis.call('RANDOMKEY')", 0)
            orders.evict(c)
            draws(c, "RANDOMKEY")
            true(c.must("DBSIZE") > 10000, "most expired keys are still there")
