"""RENAME of large keys: it neither copies nor logs their elements, and it survives crashes, replication and slot moves."""
import os
import random
import time
from typing import Iterator

from harness import dump, peers
from harness.big_keys import Command, check_folder, fill_commands, pour, restart
from harness.replicas import follow, offset, wait_caught_up, wait_linked
from harness.runner import equal, skip, test, true
from harness.seed import seed
from harness.server import Server, subject_is_redis, wait_until

SEED = seed(29)
KILLS = int(os.environ.get("CAIRN_KILLS", "5"))
KINDS = ("zset", "hash", "set", "list", "string", "stream")
NAMES = ("a", "b", "c", "{a}1", "{a}2")


def need_cairn() -> None:
    if subject_is_redis():
        skip("it looks at Cairn's files")


def same_keys(server: Server, reference: Server, what: str) -> None:
    with server.connect() as c, reference.connect() as r:
        equal(dump.differences(dump.dump(c), dump.dump(r)), [], what)
        equal(c.must("DBSIZE"), r.must("DBSIZE"), what)


@test("a large key of each type is renamed with a few bytes of log, from memory and from disk, and its old target's rows are removed")
def _() -> None:
    need_cairn()
    with Server() as server, peers.redis8() as reference:
        def both(*words: object) -> None:
            with server.connect() as c, reference.connect() as r:
                equal(c.must(*words), r.must(*words), str(words[:3]))

        for kind in KINDS:
            for command in (*fill_commands(kind, f"{kind}:new", 0, 8000), *fill_commands("set", kind, 0, 500)):
                both(*command)
            both("PEXPIREAT", f"{kind}:new", 4102444800000)
        both("HPEXPIREAT", "hash:new", 4102444700000, "FIELDS", 1, "f7")
        for source, target in (("{}:new", "{}"), ("{}", "{}:old"), ("{}:old", "{{{}:old}}:2")):
            before = offset(server)
            for kind in KINDS:
                both("RENAME", source.format(kind), target.format(kind))
            true(offset(server) - before < 2000, f"{offset(server) - before} bytes were logged")
            for kind in KINDS:
                both(*next(fill_commands(kind, target.format(kind), 10000 + before, 10)))
            same_keys(server, reference, "after the rename")
            restart(server)
        same_keys(server, reference, "after a restart")
        for kind in KINDS:
            both("DEL", f"{{{kind}:old}}:2")

        def no_rows_left() -> bool:
            server.stop()
            rows = check_folder(server)
            server.start()
            return rows["elements"] + rows["scores"] + rows["garbage"] == 0
        wait_until(no_rows_left, 60, "the removal of all rows", 0.5)


@test("a long string that is created and then deleted or replaced in one transaction leaves no rows behind")
def _() -> None:
    need_cairn()
    with Server() as server:
        with server.connect() as c:
            for name, last in (("a", ("DEL", "a")), ("b", ("SET", "b", "short")), ("c", ("RENAME", "other", "c"))):
                pour(c, (("MULTI",), ("SET", "other", "o" * 300000), ("SET", name, "x" * 300000), last, ("DEL", "other", name), ("EXEC",)))
        server.stop()
        check_folder(server)


@test("replay does not redo an older SET or DEL of a key over the value that a rename has put there")
def _() -> None:
    need_cairn()
    with Server(enable_debug_command="yes") as server:
        with server.connect() as c:
            pour(c, (*fill_commands("hash", "a", 0, 500), ("DEBUG", "DRAIN"), ("SET", "b", "old"), ("RENAME", "a", "b"),
                     ("DEBUG", "FLUSH-STORE")))
        for _ in range(2):
            server.restart(kill=True)
            with server.connect() as c:
                equal((c.must("KEYS", "*"), len(c.must("HKEYS", "b"))), ([b"b"], 500))
                c.must("DEBUG", "FLUSH-STORE")


@test("a key that is partly on disk and has many unwritten members is renamed to another slot and written as one file")
def _() -> None:
    need_cairn()
    with Server(enable_debug_command="yes", maxmemory="512mb") as server:
        with server.connect() as c:
            pour(c, (*fill_commands("zset", "a", 0, 2000), *fill_commands("set", "b", 0, 500), ("DEBUG", "DRAIN"),
                     *fill_commands("zset", "a", 2000, 250000), ("RENAME", "a", "b"), ("ZADD", "b", -1, "late"), ("SET", "a", "new")))
        wait_until(lambda: int(server.info("everything")["set_drain_ingests"]) > 0, 60, "the write in the background")
        server.kill()
        true(check_folder(server)["scores"] >= 252000, "the members are on disk")
        server.start()
        with server.connect() as c:
            equal([c.must("GET", "a"), c.must("ZCARD", "b"), c.must("ZRANK", "b", "m200000")], [b"new", 252001, 200001])


class History:
    """Random commands that build, rename, replace and delete a few large keys. Every server gives them the same result."""

    def __init__(self, seed_: int) -> None:
        self.rng = random.Random(seed_)
        self.next_element = 0

    def fill(self, key: str) -> Iterator[Command]:
        count = self.rng.choice((3, 200, 200, 1500, 9000))
        self.next_element += count
        return fill_commands(self.rng.choice(("zset", "zset", "hash", "list", "set")), key, self.next_element - count, count)

    def step(self) -> list[Command]:
        a, b, c = self.rng.sample(NAMES, 3)
        choices: list[list[Command]] = [
            [*self.fill(a)],
            [("DEL", a), *self.fill(a), ("RENAME", a, b)],
            [("RENAME", a, b)],
            [("RENAME", a, b), ("ZRANGE", b, 100, 101), ("HSCAN", b, 0)],
            [("RENAMENX", a, b)],
            [("RENAME", a, c), ("RENAME", b, a), ("RENAME", c, b)],
            [("RENAME", a, b), *self.fill(a)],
            [("ZREMRANGEBYRANK", a, 5, 20), ("LSET", a, 2, "x"), ("LPOP", a), ("PEXPIREAT", b, 4102444800000 + self.next_element)],
            [self.rng.choice((("SET", a, "small"), ("DEL", a)))],
        ]
        commands = self.rng.choice(choices)
        return [("MULTI",), *commands, ("EXEC",)] if self.rng.random() < 0.3 else commands

    def run(self, *servers: Server) -> None:
        steps = [self.step() for _ in range(self.rng.randrange(10, 30))]
        for server in servers:
            with server.connect() as c:
                for commands in steps:
                    c.pipeline(commands)


def crash(server: Server, rng: random.Random) -> None:
    """kill -9, and sometimes once more during the recovery."""
    time.sleep(rng.choice((0, 0, 0.02, 0.1)))
    server.kill()
    if rng.random() < 0.5:
        server.spawn()
        time.sleep(rng.uniform(0.02, 0.2))
        server.kill()
    check_folder(server)
    server.start()


def crash_rounds(seed_: int, **options: str) -> None:
    need_cairn()
    print(f"      seed {seed_}")
    history = History(seed_)
    with Server(enable_debug_command="yes", **options) as server, peers.redis8() as reference:
        for round_ in range(KILLS):
            history.run(reference, server)
            if history.rng.random() < 0.5:
                with server.connect() as c:
                    c.must("DEBUG", "FLUSH-STORE")
            crash(server, history.rng)
            same_keys(server, reference, f"round {round_}")


@test("renamed keys survive kill -9 while the recovery position lies far back", seconds=600)
def _() -> None:
    crash_rounds(SEED)


@test("renamed keys survive kill -9 while changes are written all the time", seconds=600)
def _() -> None:
    crash_rounds(SEED + 1, **{"wal-floor-bytes-max": "300kb", "maxmemory": "32mb"})


@test("replicas of Cairn and of Redis follow renames of large keys, through kill -9 and a full sync", seconds=600)
def _() -> None:
    need_cairn()
    print(f"      seed {SEED + 2}")
    history = History(SEED + 2)
    small_log = {"wal-floor-bytes-max": "1mb"}
    with Server(**small_log) as master, peers.redis8(**{"repl-diskless-sync-delay": 0}) as redis_master, \
            Server(replicaof=f"127.0.0.1 {redis_master.port}", **small_log) as of_redis, \
            Server(replicaof=f"127.0.0.1 {master.port}", **small_log) as of_cairn, peers.redis8() as redis_replica:
        follow(redis_replica, master)
        pairs = ((of_redis, redis_master), (of_cairn, master), (redis_replica, master))
        for round_ in range(max(2, KILLS // 2)):
            for replica, _ in pairs:
                wait_linked(replica)
            history.run(redis_master, master)
            for replica, primary in pairs:
                wait_caught_up(replica, primary)
                if replica is not redis_replica:
                    crash(replica, history.rng)
                    wait_caught_up(replica, primary)
                same_keys(replica, redis_master, f"round {round_}")
        with Server() as late:
            follow(late, master)
            wait_caught_up(late, master)
            same_keys(late, redis_master, "after a full sync")


@test("a slot that leaves a node keeps the rows of a key that was renamed out of it before the node joined a cluster")
def _() -> None:
    need_cairn()
    with Server() as alone:
        with alone.connect() as c:
            pour(c, (*fill_commands("zset", "a", 0, 2000), *fill_commands("hash", "c", 0, 2000)))
        restart(alone)
        with alone.connect() as c:
            pour(c, (("RENAME", "a", "b"), ("RENAME", "c", "{a}leaves")))
        alone.stop()
        with Server(folder=alone.folder, cluster=True) as source, Server(cluster=True) as target:
            with source.connect() as c, target.connect() as t:
                slot = c.must("CLUSTER", "KEYSLOT", "a")
                other = c.must("CLUSTER", "KEYSLOT", "b")  # the node has taken the two slots that hold keys
                c.must("CLUSTER", "ADDSLOTSRANGE", 0, other - 1, other + 1, slot - 1, slot + 1, 16383)
                c.must("CLUSTER", "MEET", "127.0.0.1", target.port)
                target_id = t.must("CLUSTER", "MYID")
                wait_until(lambda: all(b"cluster_state:ok" in x.must("CLUSTER", "INFO") for x in (c, t)), 60, "the cluster")
                wait_until(lambda: target_id in c.must("CLUSTER", "NODES"), 60, "the target")
                c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target_id)
                wait_until(lambda: t.must("DBSIZE") == 1 and c.must("CLUSTER", "COUNTKEYSINSLOT", slot) == 0, 60, "the move")
                equal(len(t.must("HKEYS", "{a}leaves")), 2000)
                equal(len(c.must("ZRANGE", "b", 0, -1)), 2000)
            source.stop()
            check_folder(source)
