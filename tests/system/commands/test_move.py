"""MOVE of large keys: it neither copies nor logs their elements, and the key survives a crash at every step of the background copy."""
import itertools
import os
import random
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Iterator

from harness import dump, peers
from harness.big_keys import Command, check_folder, fill_commands, pour, restart
from harness.powercut import PoweredServer
from harness.released import released_server
from harness.replicas import follow, offset, wait_caught_up, wait_linked
from harness.resp import Connection
from harness.rewinding import diverge, pair, rejoin, writes
from harness.runner import equal, skip, test, true
from harness.seed import seed
from harness.server import Server, subject_is_redis, wait_until
from harness.snapshots import Repository, archived, archiving, digest, need_tool

SEED = seed(2906)
KILLS = int(os.environ.get("CAIRN_KILLS", "4"))
KINDS = ("zset", "hash", "set", "list", "string", "stream")
DATABASES = (0, 1, 2)
FAR = 4102444800000
DEBUG: dict[str, Any] = {"enable_debug_command": "yes"}


def need_cairn() -> None:
    if subject_is_redis():
        skip("it looks at Cairn's files")


def add(kind: str, key: str, first: int, count: int) -> list[Command]:
    """Commands that add about `count` kB to a key. With 600, it is large enough to be moved in place."""
    items = [f"{i:01000}" for i in range(first, first + count)]
    if kind == "zset":
        return [("ZADD", key, *(word for i in range(first * 16, (first + count) * 16) for word in (i, f"m{i}")))]
    if kind == "hash":
        return [("HSET", key, *(word for item in items for word in (f"f{int(item)}", item)))]
    if kind == "stream":
        return [("XADD", key, f"{first + 1}-{i}", "f", "".join(items[i:i + 20])) for i in range(0, count, 20)]
    return [("APPEND", key, "".join(items)) if kind == "string" else ("SADD" if kind == "set" else "RPUSH", key, *items)]


def contents(server: Server) -> list[Any]:
    with server.connect() as c:
        return [(c.must("SELECT", db), dump.dump(c), c.must("DBSIZE"))[1:] for db in DATABASES]


def same_keys(server: Server, reference: Server, what: str) -> None:
    for db, (found, size), (wanted, wanted_size) in zip(DATABASES, contents(server), contents(reference)):
        equal((dump.differences(found, wanted), size), ([], wanted_size), f"database {db}: {what}")


def pending(server: Server) -> int:
    return int(server.info()["set_moves_pending"])


def both(c: Connection, r: Connection, *commands: Command) -> None:
    for command in commands:
        equal(c.must(*command), r.must(*command), str(command[:2]))


def wait_no_rows(server: Server) -> None:
    """All keys are deleted. No row of them may stay in any database."""
    def no_rows_left() -> bool:
        server.stop()
        rows = [check_folder(server, db) for db in DATABASES]
        server.start()
        return not any(found.get(kind) for found in rows for kind in ("elements", "scores", "garbage"))
    wait_until(no_rows_left, 60, "the removal of all rows", 0.5)


@test("a large key of each type is moved with a few bytes of log, from memory and from disk, and leaves no rows behind")
def _() -> None:
    need_cairn()
    with Server() as server, peers.redis8() as reference:
        with server.connect() as c, reference.connect() as r:
            for kind in KINDS:
                both(c, r, *add(kind, kind, 0, 700), ("PEXPIREAT", kind, FAR))
            both(c, r, ("HPEXPIREAT", "hash", FAR - 1, "FIELDS", 1, "f7"), ("XGROUP", "CREATE", "stream", "g", 0))
        for turn, (source, target) in enumerate(((0, 1), (1, 2), (2, 0))):
            with server.connect() as c, reference.connect() as r:
                before = offset(server)
                both(c, r, ("SELECT", source), *(("MOVE", kind, target) for kind in KINDS), ("SELECT", target))
                true(offset(server) - before < 2000, f"{offset(server) - before} bytes were logged")
                for kind in KINDS:
                    both(c, r, *add(kind, kind, 1000 * (turn + 1), 2))
            same_keys(server, reference, "after the move")
            wait_until(lambda: pending(server) == 0, 60, "the end of the background work")
            restart(server)
        same_keys(server, reference, "after a restart")
        with server.connect() as c:
            c.must("DEL", *KINDS)
        wait_no_rows(server)


@test("a moved key is read and changed before its rows are copied, and other keys are written meanwhile")
def _() -> None:
    need_cairn()
    with Server(**DEBUG) as server, peers.redis8() as reference, server.connect() as c, reference.connect() as r:
        both(c, r, *(command for kind in KINDS for command in add(kind, kind, 0, 700)))
        pour(c, (("DEBUG", "DRAIN"), ("DEBUG", "EVICT"), ("DEBUG", "HOLD-MOVES", "COPY")))
        both(c, r, *(("MOVE", kind, 1) for kind in KINDS), ("SET", "hash", "new"), ("SELECT", 1))
        same_keys(server, reference, "before the copy")
        both(c, r, ("ZRANK", "zset", "m5000"), ("ZINCRBY", "zset", 1, "m7"), ("ZSCORE", "zset", "m7"), ("HDEL", "hash", "f1"),
             ("HGET", "hash", "f1"), ("HGET", "hash", "f2"), ("LPOP", "list"), ("SADD", "set", "x"), ("GETRANGE", "string", 500000, 500010),
             ("PEXPIREAT", "string", FAR), ("XADD", "stream", "9-9", "f", "v"))
        equal((pending(server), c.must("DEBUG", "FLUSH-STORE")), (len(KINDS), b"OK"))
        true(not any(check_copy(server, 1).values()), "nothing was copied yet")
        c.must("DEBUG", "HOLD-MOVES", "NOTHING")
        wait_until(lambda: pending(server) == 0, 60, "the end of the background work")
        c.must("DEBUG", "EVICT")
        same_keys(server, reference, "after the copy")


def check_copy(server: Server, db: int) -> dict[str, int]:
    """The rows of elements that a database of a running node has on disk."""
    server.pause()
    try:
        with Server() as copy:
            copy.stop()
            shutil.rmtree(copy.folder)
            shutil.copytree(server.folder, copy.folder)
            return {kind: count for kind, count in check_folder(copy, db).items() if kind in ("elements", "scores")}
    finally:
        server.resume()


@test("a moved key survives kill -9 at each step of its copy, whichever database has reached the disk", seconds=300)
def _() -> None:
    need_cairn()
    with Server(**DEBUG) as server, peers.redis8() as reference:
        cases = [(hold, flushed, stored) for hold in ("COPY", "RELEASE") for flushed in ((), (0,), (1,), (0, 1)) for stored in (0, 1)]
        for number, (hold, flushed, stored) in enumerate(cases):
            kind = KINDS[number % len(KINDS)]
            with server.connect() as c, reference.connect() as r:
                both(c, r, ("FLUSHALL",), ("SELECT", 1), ("SET", "k", "older"), ("DEL", "k"), ("SELECT", 0), *add(kind, "k", 0, 600))
                pour(c, (*[("DEBUG", "DRAIN")] * stored, ("DEBUG", "HOLD-MOVES", hold)))
                both(c, r, *add(kind, "k", 600, 5), ("MOVE", "k", 1), *add("set", "k", 0, 300), ("SPOP", "k", 0))
                if hold == "RELEASE":  # a walk after a change needs the copy
                    both(c, r, ("SELECT", 1), *add(kind, "k", 700, 1))
                    same_keys(server, reference, "before the crash")
                pour(c, (("DEBUG", "FLUSH-STORE", db) for db in flushed))
                equal(pending(server), 1)
            server.kill()
            check_folder(server)
            server.start()
            same_keys(server, reference, f"{kind}, held before the {hold}, flushed {flushed}, stored {stored}")
        with server.connect() as c:
            pour(c, (("DEL", "k"), ("SELECT", 1), ("DEL", "k")))
        wait_no_rows(server)


@test("the recovery position waits for the copy of a moved key, however much else is written")
def _() -> None:
    need_cairn()
    with Server(wal_floor_bytes_max="300kb", **DEBUG) as server:
        with server.connect() as c:
            pour(c, (*add("list", "k", 0, 600), ("DEBUG", "HOLD-MOVES", "COPY"), ("MOVE", "k", 1), ("SELECT", 1), ("RPUSH", "k", "last")))
            for i in range(4):
                passes = int(server.info()["set_drains"])
                c.must("MSET", *(word for k in range(5) for word in (f"other{k}", f"{i}" * 100000)))
                wait_until(lambda: int(server.info()["set_drains"]) > passes, 60, "a pass of the writer")
            pour(c, (("DEBUG", "FLUSH-STORE"),))
        server.restart(kill=True)
        with server.connect() as c:
            c.must("SELECT", 1)
            equal((len(c.must("LRANGE", "k", 0, -1)), c.must("LINDEX", "k", -1), c.must("DBSIZE")), (601, b"last", 6))


@test("FLUSHDB and SWAPDB just after a MOVE keep the moved key, alone, in MULTI and in a script")
def _() -> None:
    need_cairn()
    ways: list[list[Command]] = [
        [("FLUSHDB",)], [("SWAPDB", 0, 2)], [("SWAPDB", 0, 1)], [("MULTI",), ("SET", "a", 1), ("FLUSHDB",), ("EXEC",)],
        [("EVAL", "redis.call('SET', 'a', 1) return redis.call('FLUSHDB')", 0)],
        [("EVAL", "return redis.call(ARGV[1] .. 'SHDB')", 0, "FLU")]]
    with Server(**DEBUG) as server, peers.redis8() as reference:
        for commands in ways:
            with server.connect() as c, reference.connect() as r:
                both(c, r, ("FLUSHALL",), ("SET", "stays", 1), *add("hash", "k", 0, 600))
                c.must("DEBUG", "HOLD-MOVES", "COPY")
                both(c, r, ("MOVE", "k", 1))
                equal(pending(server), 1)
                both(c, r, *commands)
                pour(c, (("DEBUG", "FLUSH-STORE", 0), ("DEBUG", "EVICT")))
            same_keys(server, reference, str(commands))
            server.restart(kill=True)
            same_keys(server, reference, f"{commands}, after kill -9")


@test("a script that has written and then computes the name FLUSHDB gets TRYAGAIN until a moved key is copied, and flushes nothing")
def _() -> None:
    need_cairn()
    script: Command = ("EVAL", "redis.call('SET', 'a', 1) return redis.call(ARGV[1] .. 'SHDB')", 0, "FLU")
    with Server(**DEBUG) as server, server.connect() as c:
        pour(c, (("SET", "stays", 1), *add("hash", "k", 0, 600), ("DEBUG", "HOLD-MOVES", "COPY"), ("MOVE", "k", 1)))
        answer = str(c.command(*script)[1])
        true("TRYAGAIN" in answer, answer)
        equal([c.must("DBSIZE"), pending(server)], [2, 1])
        c.must("DEBUG", "HOLD-MOVES", "NOTHING")
        wait_until(lambda: pending(server) == 0, 60, "the end of the background work")
        equal([c.must(*script), c.must("DBSIZE"), c.must("SELECT", 1), c.must("HLEN", "k")], [b"OK", 0, b"OK", 600])


@test("a replica of the released build applies a MOVE that its master did in place")
def _() -> None:
    need_cairn()
    with Server(**DEBUG) as master, Server(binary=released_server()) as replica, master.connect() as c:
        follow(replica, master)
        wait_linked(replica)
        pour(c, (*(command for kind in KINDS for command in add(kind, kind, 0, 700)), ("DEBUG", "HOLD-MOVES", "COPY"),
                 *(("MOVE", kind, 1) for kind in KINDS), ("SELECT", 1)))
        pour(c, (command for kind in KINDS for command in add(kind, kind, 700, 2)))
        equal(pending(master), len(KINDS))
        wait_caught_up(replica, master)
        same_keys(replica, master, "on the replica")


@test("a moved Bloom filter takes items, and a long stream is trimmed, before their rows are copied")
def _() -> None:
    need_cairn()
    with Server(**DEBUG) as server, server.connect() as c:
        pour(c, (("BF.RESERVE", "filter", 0.001, 1000000), ("BF.MADD", "filter", *range(5000)),
                 *fill_commands("stream", "stream", 0, 40000),
                 ("DEBUG", "DRAIN"), ("DEBUG", "HOLD-MOVES", "COPY"), ("MOVE", "filter", 1), ("MOVE", "stream", 1), ("SELECT", 1)))
        equal([pending(server), c.must("BF.ADD", "filter", "new"), c.must("XTRIM", "stream", "MAXLEN", 2)], [2, 1, 39998])
        for _ in range(2):
            with server.connect() as after:
                after.must("SELECT", 1)
                equal(after.must("BF.MEXISTS", "filter", "new", 4999, "absent"), [1, 1, 0])
                equal([entry[0] for entry in after.must("XRANGE", "stream", "-", "+")], [b"39999-0", b"40000-0"])
            server.restart(kill=True)


@test("clients of several workers move and change their keys while others flush, swap and read all databases", seconds=600)
def _() -> None:
    need_cairn()
    print(f"      seed {SEED + 4}")

    def move_around(kind: str) -> None:
        rng, db = random.Random(f"{SEED + 4} {kind}"), 0
        with server.connect(timeout=300) as c, reference.connect() as r:
            both(c, r, *add(kind, kind, 0, 600))
            for turn in range(2 * KILLS):
                db = (db + rng.choice((1, 2))) % len(DATABASES)
                both(c, r, ("MOVE", kind, db), ("SELECT", db), *add(kind, kind, 1000 + turn, 1))
                if rng.random() < 0.3:
                    equal(dump.differences(dump.dump(c, [kind.encode()]), dump.dump(r, [kind.encode()])), [], kind)

    others: list[Command] = [("SET", "a", 1), ("FLUSHDB",), ("SWAPDB", 5, 6), ("DEBUG", "DIGEST"), ("DEBUG", "EVICT"),
                             ("EVAL", "return redis.call('FLUSHDB')", 0)]
    with Server(workers=3, **DEBUG) as server, peers.redis8() as reference, ThreadPoolExecutor(len(KINDS)) as pool:
        movers = [pool.submit(move_around, kind) for kind in KINDS]
        with server.connect(timeout=300) as c:
            c.must("SELECT", 5)
            for command in itertools.takewhile(lambda _: not all(mover.done() for mover in movers), itertools.cycle(others)):
                c.must(*command)
                time.sleep(0.05)
        for mover in movers:
            mover.result()
        server.restart(kill=True)
        same_keys(server, reference, "after kill -9")


class History:
    """Random commands that build, move, change and delete a few large keys. Every server gives them the same result."""

    def __init__(self, seed_: int) -> None:
        self.rng = random.Random(seed_)
        self.next_element = 0

    def fill(self, key: str, counts: tuple[int, ...] = (2, 600, 600, 900)) -> list[Command]:
        """Each name has its type most of the time, so that most additions succeed."""
        count = self.rng.choice(counts)
        self.next_element += count
        return add(key if self.rng.random() < 0.9 else self.rng.choice(KINDS), key, self.next_element - count, count)

    def step(self) -> list[Command]:
        rng = self.rng
        (a, b), (here, there, third) = rng.sample(KINDS, 2), rng.sample(DATABASES, 3)
        move: list[Command] = [("MOVE", a, there)]
        moved: list[Command] = [("SELECT", there), ("DEL", a), ("SELECT", here), *self.fill(a), *move, ("SELECT", there)]
        changes: list[Command] = [("ZREMRANGEBYRANK", a, 5, 20), ("LPOP", a), ("XTRIM", a, "MAXLEN", 28), ("SETRANGE", a, 7, "changed"),
                                  ("PEXPIREAT", a, FAR + self.next_element)]
        choices: list[list[Command]] = [
            self.fill(a), move, move, moved, [*move, *self.fill(a)], [*moved, *self.fill(a, (1, 3))], [*moved, *changes],
            [*moved, *self.fill(a, (1,)), ("ZRANGE", a, 100, 101), ("HSCAN", a, 0)], [*moved, ("MOVE", a, rng.choice((here, third)))],
            [*moved, ("RENAME", a, b)], [("RENAME", b, a), *move], [("SELECT", there), ("RENAME", a, b), ("SELECT", here), *move],
            [*moved, rng.choice((("DEL", a), ("SET", a, "small"), ("RENAME", b, a)))], [*move, ("MOVE", b, third)], [("DEL", a)]]
        commands = rng.choice(choices)
        if rng.random() < 0.06:
            commands = [*commands, ("SELECT", here), rng.choice((("FLUSHDB",), ("SWAPDB", here, there)))]
        return [("SELECT", here), *([("MULTI",), *commands, ("EXEC",)] if rng.random() < 0.35 else commands)]

    def interference(self) -> Command:
        """Changes what has reached the disk, and nothing that a client sees."""
        rng = self.rng
        return rng.choice((("DEBUG", "HOLD-MOVES", rng.choice(("NOTHING", "RELEASE", "COPY"))), ("DEBUG", "EVICT"), ("PING",), ("PING",),
                           ("DEBUG", "FLUSH-STORE", rng.choice(DATABASES))))

    def run(self, reference: Server, server: Server, *replicas: Server) -> None:
        with reference.connect() as r, server.connect() as c:
            for _ in range(self.rng.randrange(5, 25)):
                commands = self.step()
                r.pipeline(commands)
                c.pipeline(commands)
                for node in (server, *replicas):
                    with node.connect() as other:
                        other.must(*self.interference())


def crash(server: Server, rng: random.Random) -> None:
    """kill -9, and sometimes once more during the recovery."""
    server.kill()
    if rng.random() < 0.5:
        server.spawn()
        time.sleep(rng.uniform(0.02, 0.3))
        server.kill()
    check_folder(server)
    server.start()


def rounds(history: History, server: Server, reference: Server) -> Iterator[None]:
    """The caller crashes the server after each round of commands."""
    for round_ in range(KILLS):
        history.run(reference, server)
        if history.rng.random() < 0.3:
            same_keys(server, reference, f"round {round_}, before the crash")
        yield
        same_keys(server, reference, f"round {round_}")


@test("moved keys survive kill -9 among random moves, renames, changes and flushes", seconds=900)
def _() -> None:
    need_cairn()
    for seed_, options in ((SEED, {}), (SEED + 1, {"wal-floor-bytes-max": "300kb", "maxmemory": "32mb"})):
        print(f"      seed {seed_}")
        history = History(seed_)
        with Server(**DEBUG, **options) as server, peers.redis8() as reference:
            for _ in rounds(history, server, reference):
                crash(server, history.rng)
            with server.connect() as c:
                pour(c, (command for db in DATABASES for command in (("SELECT", db), ("DEL", *KINDS))))
            wait_no_rows(server)


@test("moved keys survive power cuts", seconds=600)
def _() -> None:
    need_cairn()
    print(f"      seed {SEED + 2}")
    history = History(SEED + 2)
    with PoweredServer(appendfsync="always", **DEBUG) as server, peers.redis8() as reference:
        for _ in rounds(history, server, reference):
            server.cut()
            server.keep = history.rng.randrange(1 << 32)
            server.start()


@test("replicas of Cairn and of Redis follow moves of large keys, through kill -9 and a full sync", seconds=900)
def _() -> None:
    need_cairn()
    print(f"      seed {SEED + 3}")
    history = History(SEED + 3)
    with Server(**DEBUG) as master, peers.redis8(**{"repl-diskless-sync-delay": 0, "repl-backlog-size": "200mb"}) as redis_master, \
            Server(replicaof=f"127.0.0.1 {redis_master.port}", **DEBUG) as of_redis, \
            Server(replicaof=f"127.0.0.1 {master.port}", **DEBUG) as of_cairn, peers.redis8() as redis_replica:
        follow(redis_replica, master)
        pairs = ((of_redis, redis_master), (of_cairn, master), (redis_replica, master))
        for round_ in range(max(2, KILLS // 2)):
            for replica, _ in pairs:
                wait_linked(replica)
            history.run(redis_master, master, of_redis, of_cairn)
            for replica, primary in pairs:
                wait_caught_up(replica, primary)
                if replica is not redis_replica:
                    crash(replica, history.rng)
                    wait_caught_up(replica, primary)
                same_keys(replica, redis_master, f"round {round_}")
        with master.connect() as c, redis_master.connect() as r, Server() as late:
            c.must("DEBUG", "HOLD-MOVES", "COPY")
            both(c, r, *add("hash", "last", 0, 600), ("MOVE", "last", 1))
            follow(late, master)
            wait_caught_up(late, master)
            same_keys(late, redis_master, "after a full sync")


@test("a rewind takes back a lost MOVE and brings those of the new master")
def _() -> None:
    with pair(writes(*(command for key in ("lost", "later", "both") for command in add("hash", key, 0, 600)))) as (old, new):
        diverge(old, new, writes("DEBUG HOLD-MOVES COPY", "MOVE lost 1", "MOVE both 1"),
                writes("DEBUG HOLD-MOVES COPY", "MOVE later 1", "MOVE both 2", "SELECT 1", "HSET later f1 changed", "RENAME later renamed"))
        rejoin(old, new)
        old.restart(kill=True)
        equal(digest(old), digest(new), "after kill -9")


@test("a backup that begins during the copy has the moved key, and the archived log has a later MOVE")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as node, node.connect() as c:
        pour(c, [("APPEND", "long", "x" * (1 << 20))] * 80)          # two pieces to copy, so the replay meets FLUSHDB in between
        pour(c, (*add("zset", "before", 0, 600), *add("list", "after", 0, 600), ("DEBUG", "DRAIN"), ("DEBUG", "HOLD-MOVES", "COPY"),
                 ("MOVE", "before", 1), ("DEBUG", "FLUSH-STORE")))
        repository.backup(node)
        equal(pending(node), 1)
        at_backup = contents(node)
        c.must("SET", "flushed", 1)                                  # FLUSHDB of an empty database is not logged
        pour(c, (("MOVE", "after", 2), ("MOVE", "long", 2), ("FLUSHDB",), ("SELECT", 2), ("LPOP", "after")))
        archived(node)
        latest = contents(node)
    for options, wanted in (((), at_backup), (("--until=latest",), latest)):
        with repository.restore("latest", *options) as restored:
            true(contents(restored) == wanted, f"the restore with {options} differs")
