"""A disk that fails single reads, on any thread: in transactions, on a replica, in the background, during a start and a slot migration.

A node may refuse a command or end with an error. Once the disk is healthy again, its data must be that of a node with a good disk.
"""
import os
import random
import signal
from typing import Any, Callable

from harness.bad_sector import BadSector
from harness.big_keys import Command, check_folder, fill_commands, pour
from harness.cluster import Cluster
from harness.moving import ENDED, moves, start, state, text
from harness.replicas import follow, offset, wait_caught_up
from harness.resp import ConnectionLost
from harness.runner import equal, skip, test, true
from harness.seed import seed
from harness.server import DidNotStart, Server, subject_is_redis, wait_until

SEED = seed(61)
TURNS = int(os.environ.get("CAIRN_TURNS", "8"))
ELEMENTS, SMALL_KEYS, STEPS = 3000, 2000, 60
KINDS = ("hash", "set", "zset", "list", "stream", "string")
TAG, SLOT = "{b}", 3300
OPTIONS = {"enable_debug_command": "yes", "repl_diskless_sync_delay": 0}


class FlakyServer(Server):
    def __init__(self, **options: Any) -> None:
        if subject_is_redis():
            skip("Redis does not read its data from disk")
        print(f"      CAIRN_SEED={SEED}")
        self.disk = BadSector()
        self.turns_with_errors = 0
        super().__init__(env=self.disk.env, **OPTIONS, **options)

    def start_after_failure(self) -> None:
        status, log = self.wait_end(), self.log_tail(10)
        true(status in (1, -signal.SIGABRT) and "Input/output error" in log, f"the server has ended with status {status}:\n{log}")
        self.start()

    def take_turn(self, period: int, work: Callable[[], object], check: Callable[[], object]) -> None:
        """One of `period` reads fails during the work. If the server ends because of that, even a little later, it is started again."""
        self.disk.fail_every(period)
        self.work_and_check(work, check)

    def work_and_check(self, work: Callable[[], object], check: Callable[[], object]) -> None:
        try:
            try:
                work()
            finally:
                self.turns_with_errors += self.disk.heal()
            check()
        except (ConnectionLost, ConnectionError, DidNotStart):
            self.start_after_failure()
            check()

    def stop_and_check(self) -> None:
        true(self.turns_with_errors > 0, "no read has failed")
        equal(self.stop(), 0)
        check_folder(self)


def fill(server: Server) -> None:
    with server.connect() as c:
        for kind in KINDS:
            pour(c, fill_commands(kind, TAG + kind, 0, ELEMENTS))
        c.must("MSET", *(word for i in range(SMALL_KEYS) for word in (f"{TAG}{i}", f"{i:0200}")))


def make_cold(server: Server) -> None:
    """A replica may refuse this while it takes a full sync."""
    with server.connect() as c:
        c.pipeline([("DEBUG", step) for step in ("DRAIN", "EVICT", "EVICT-BLOCKS")])


def any_write(rng: random.Random) -> Command:
    a, b = rng.sample(range(ELEMENTS), 2)
    copy, other = (f"@copy{i}" for i in rng.sample(range(4), 2))
    line = rng.choice((
        f"SET @{a} {b}", f"MSET @{a} 1 @{b} 2", f"DEL @{a} @{b}", f"APPEND @{a} x", f"PEXPIRE @{a} 50", f"RENAME @{a} @{b}",
        f"HSET @hash f{a} 1 f{b} 2", f"HDEL @hash f{a} f{b}", f"HINCRBY @hash f{a} 1", f"HPEXPIRE @hash 50 FIELDS 2 f{a} f{b}",
        f"SADD @set m{a} n{b}", f"SREM @set m{a} m{b}", "SPOP @set 2", f"ZADD @zset {b} m{a} {a} n{b}", f"ZREM @zset m{a} m{b}",
        f"ZREMRANGEBYRANK @zset {a} {a}", "LMOVE @list @list LEFT RIGHT", f"LSET @list {a} x", f"LINSERT @list AFTER e{a} y",
        "XADD @stream MAXLEN 2900 * a b", f"XDEL @stream {a} {b}", f"SETRANGE @string {100 * a} x",
        f"COPY @{rng.choice(KINDS)} {copy} REPLACE", f"RENAME {copy} {other}", f"SET {copy} small", f"PEXPIRE {copy} 50"))
    return line.replace("@", TAG).split()


def any_step(rng: random.Random) -> list[Command]:
    """A write, a transaction or a script."""
    writes = [any_write(rng) for _ in range(3)]
    script = " ".join("redis.pcall('" + "', '".join(words) + "')" for words in writes)
    steps: list[list[Command]] = [writes, [("MULTI",), *writes, ("EXEC",)], [("EVAL", script, 1, TAG)]]
    return rng.choice(steps)


def write(master: Server, cold: Server, rng: random.Random) -> None:
    with master.connect() as c:
        for step in range(STEPS):
            if step % 10 == 0:
                make_cold(cold)
            c.pipeline(any_step(rng))


def state_of(server: Server) -> list[Any]:
    """The data, and the counts that are stored beside it."""
    with server.connect() as c:
        members = c.must("ZRANGE", TAG + "zset", 0, -1)
        c.must("DEBUG", "EVICT")
        ranks = range(0, len(members), 97)
        equal([c.must("ZRANK", TAG + "zset", members[rank]) for rank in ranks], list(ranks), "ranks")
        equal(c.must("DBSIZE"), len(c.must("KEYS", "*")), "DBSIZE")
        return [c.must("DEBUG", "DIGEST"), c.must("DBSIZE")]


def has_all_expired(master: Server) -> bool:
    """It stays false if background expiry has lost sight of a key or a field."""
    if ",expires=0," not in master.info("keyspace")["db0"]:
        return False
    with master.connect() as c:
        for key in (key for key in c.must("KEYS", TAG + "[ch]*") if c.must("TYPE", key) == b"hash"):
            fields = c.must("HKEYS", key)
            if c.must("HLEN", key) != len(fields) or set(c.must("HPTTL", key, "FIELDS", len(fields), *fields)) != {-1}:
                return False
    return True


def wait_for(server: Server, condition: Callable[[], object], what: str) -> None:
    """Raises ConnectionLost as soon as the server has ended."""
    try:
        wait_until(lambda: server.process.poll() is not None or condition(), 60, what)
    except AssertionError as failure:
        raise AssertionError(f"{failure}\n{server.info('replication')}\n{server.info('integrity')}\n{server.log_tail()}") from None
    if server.process.poll() is not None:
        raise ConnectionLost("the server has ended")


def is_in_step(replica: Server, master: Server) -> bool:
    return bool(offset(replica) == offset(master) and replica.info("integrity")["damaged"] == "0"
                and replica.info("replication")["master_link_status"] == "up")


def add_shard_test(role: str) -> None:
    @test(f"a {role} whose disk fails some reads has the same data as the other node afterwards", seconds=40 * TURNS)
    def _() -> None:
        def check() -> None:
            wait_for(flaky, lambda: has_all_expired(master), "everything with a TTL has expired")
            wait_for(flaky, lambda: is_in_step(replica, master), "the replica has caught up, or has replaced its data")
            equal(state_of(replica), state_of(master))

        rng = random.Random(SEED)
        with FlakyServer() as flaky, Server(**OPTIONS) as healthy:
            master, replica = (flaky, healthy) if role == "master" else (healthy, flaky)
            replica.options["replicaof"] = ["127.0.0.1", master.port]
            follow(replica, master)
            fill(master)
            for _ in range(TURNS):
                flaky.take_turn(rng.randrange(20, 200), lambda: write(master, flaky, rng), check)
            flaky.stop_and_check()


add_shard_test("master")
add_shard_test("replica")


@test("a recovery that meets a read error fails or gives all data", seconds=40 * TURNS)
def _() -> None:
    def final_state() -> list[Any]:
        wait_for(server, lambda: has_all_expired(server), "everything with a TTL has expired")
        return state_of(server)

    def recover() -> None:
        before = final_state()
        server.kill()
        server.take_turn(rng.randrange(1, 400), server.start, lambda: equal(final_state(), before))

    rng = random.Random(SEED)
    with FlakyServer() as server:
        fill(server)
        for _ in range(TURNS):
            write(server, server, rng)
            recover()
        server.stop_and_check()


@test("a slot migration that meets a read error on either side loses nothing, and succeeds when it is repeated", seconds=40 * TURNS)
def _() -> None:
    def wait_ended() -> None:
        wait_for(flaky, lambda: all(state(node) in (None, *ENDED) for node in (source, target)), "the migration ends")

    def migrate() -> None:
        start(cluster, source, target, (SLOT, SLOT))
        wait_ended()

    def is_settled() -> bool:
        """One node serves the slot, and the other has deleted its keys."""
        return any(text(a, "EXISTS", TAG) == 0 == text(b, "CLUSTER", "COUNTKEYSINSLOT", SLOT)
                   for a, b in ((source, target), (target, source)))

    def check() -> None:
        wait_ended()
        wait_for(flaky, is_settled, "one node has the slot")
        if text(source, "EXISTS", TAG) == 0:
            equal(state_of(source), before)
            cluster.wait_ok()
            migrate()
            wait_for(flaky, is_settled, "one node has the slot")
        equal(state_of(target), before, str(moves(source)[:1]))

    rng = random.Random(SEED)
    cluster = Cluster(2, cluster_node_timeout=60000, **OPTIONS)
    cluster.nodes.insert(0, flaky := FlakyServer(cluster=True, cluster_node_timeout=60000))
    source, target = cluster.nodes[:2]
    with cluster:
        fill(source)
        before = state_of(source)
        for _ in range(TURNS):
            cluster.wait_ok()
            make_cold(flaky)
            flaky.take_turn(int(2 ** rng.uniform(1, 9 if flaky is source else 5)), migrate, check)
            source, target = target, source
        flaky.stop_and_check()


@test("HRANDFIELD returns as many fields as asked for after the removal of expired fields has failed")
def _() -> None:
    with FlakyServer() as server, server.connect() as c:
        c.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        c.must("HSET", "h", *(word for i in range(ELEMENTS) for word in (i, "x" * 100)))
        c.must("HPEXPIRE", "h", 1000, "FIELDS", ELEMENTS - 200, *range(200, ELEMENTS))
        make_cold(server)
        c.must("TTL", "h")                                    # the key is in memory again, but its fields are not
        server.disk.fail_every(1)
        c.must("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        wait_until(lambda: "cannot remove expired hash fields" in server.log_tail(100), 30, "the removal has failed")
        c.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        server.disk.heal()
        for count in (100, -100):
            equal([int(field) < 200 for field in c.must("HRANDFIELD", "h", count)], [True] * 100)


@test("a replica that cannot apply a write because it has skipped an earlier one takes a full sync")
def _() -> None:
    with FlakyServer() as replica, Server(**OPTIONS) as master, master.connect() as c:
        follow(replica, master)
        fill(master)
        wait_caught_up(replica, master)
        make_cold(replica)
        replica.pause()                                       # both writes arrive before it can ask for the full sync
        c.must("RENAME", TAG + "list", TAG + "renamed")
        c.must("LSET", TAG + "renamed", 0, "changed")
        replica.disk.fail_once(1)
        replica.resume()
        wait_for(replica, lambda: is_in_step(replica, master), "the replica has replaced its data")
        true("damage_skips_change" in replica.log_tail(100), "the replica has skipped nothing")
        equal(state_of(replica), state_of(master))


@test("a large batch of writes is kept whichever read fails while its file is added to the database", seconds=240)
def _() -> None:
    def store_batch() -> None:
        with server.connect() as c:
            c.must("MSET", *(word for key in keys for word in (key, wanted)))
        make_cold(server)

    def check() -> None:
        make_cold(server)
        with server.connect() as c:
            equal(sum(value != wanted for value in c.must("MGET", *keys)), 0, f"keys that were lost when read {read} failed")

    keys, wanted = [f"{TAG}{i}" for i in range(20000)], b"x" * 500     # more than 8 MB are written as a file
    for read in range(1, 13):
        with FlakyServer() as server:
            server.disk.fail_once(read)
            server.work_and_check(store_batch, check)


@test("keys that could not be read when maxdata was set count towards it later")
def _() -> None:
    with FlakyServer() as server, server.connect() as c:
        fill(server)
        make_cold(server)
        server.disk.fail_every(1)
        c.must("CONFIG", "SET", "maxdata", "1gb")
        wait_until(lambda: "cannot determine the size" in server.log_tail(100), 30, "the first attempt has failed")
        server.disk.heal()
        wait_until(lambda: server.info()["data_weighed"] == "1", 60, "all keys are counted")
        true(int(server.info()["data_bytes"]) > 200 * SMALL_KEYS, server.info()["data_bytes"])
