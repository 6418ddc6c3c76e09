"""A transaction or script that has written cannot leave its thread. So it goes to a pool thread first if it would read much from disk."""
from typing import Any

from harness.big_keys import Command, fill_commands, pour, restart
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until
from harness.snapshots import digest

ELEMENTS = 60000
KEYS = [f"k{i}" for i in range(40)]
COOL: list[Command] = [("DEBUG", "DRAIN"), ("DEBUG", "EVICT"), ("DEBUG", "EVICT-BLOCKS")]
FEW_READS = 15      # a worker tries four look-ups in the page cache, and reads the signals of other threads
WALKS: dict[str, Command] = {"hash": ("HVALS", "hash"), "set": ("SUNION", "set"), "zset": ("ZRANGE", "zset", 0, -1),
                             "list": ("LRANGE", "list", 0, -1), "stream": ("XRANGE", "stream", "-", "+")}
WRITE_AND_WALK = "redis.call('INCR', KEYS[1]) return #redis.call('HVALS', KEYS[2])"
LIBRARY = f"""#!lua name=walks
redis.register_function('walk', function(KEYS) {WRITE_AND_WALK} end)
redis.register_function('field', function(KEYS) redis.call('INCR', KEYS[1]) return redis.call('HGET', KEYS[2], 'f1') end)"""


def cairn(**settings: str) -> Server:
    if subject_is_redis():
        skip("Redis has everything in memory")
    return Server(enable_debug_command="yes", workers="1", **settings)


def run(c: Connection, *commands: Command) -> Any:
    """Runs one command, or several as a transaction. Returns the last result."""
    if len(commands) == 1:
        return c.must(*commands[0])
    pour(c, [("MULTI",), *commands])
    return c.must("EXEC")[-1]


def must_spare_worker(server: Server, c: Connection, *commands: Command) -> Any:
    """Like run, but fails if the worker reads the data itself."""
    before = server.read_calls_of_worker()
    result = run(c, *commands)
    calls = server.read_calls_of_worker() - before
    true(calls < FEW_READS, f"the worker made {calls} reads for {str(commands[-1])[:100]}")
    return result


def runs_on_worker(server: Server, c: Connection, *commands: Command) -> bool:
    """Whether most of twenty runs stay there. A slot's lock is sometimes taken by a background thread, and INFO is a job too."""
    before = int(server.info()["reader_jobs_done"])
    for _ in range(20):
        run(c, *commands)
    return int(server.info()["reader_jobs_done"]) - before < 10


@test("a transaction that writes and then walks over a large key on disk does not keep its worker from other clients")
def _() -> None:
    with cairn() as server, server.connect(timeout=120) as c:
        for kind in WALKS:
            pour(c, fill_commands(kind, kind, 0, ELEMENTS))
        for kind, walk in WALKS.items():
            for known in ([], [("EXISTS", kind)]):        # with its record on disk, and in memory
                pour(c, [*COOL, *known, ("SET", "count", 0)])
                equal(len(must_spare_worker(server, c, ("INCR", "count"), walk)), ELEMENTS)
                equal(c.must("GET", "count"), b"1")
        pour(c, [*fill_commands("string", "string", 0, ELEMENTS), *COOL, ("EXISTS", "set", "stream", "list", "string", "count")])
        equal(len(must_spare_worker(server, c, ("INCR", "count"), ("GET", "string"))), 100 * ELEMENTS)
        equal(len(must_spare_worker(server, c, ("INCR", "count"), ("SPOP", "set", 2000))), 2000)
        equal(len(must_spare_worker(server, c, ("INCR", "count"), ("LPOP", "list", 30000))), 30000)
        equal(must_spare_worker(server, c, ("INCR", "count"), ("XDELEX", "stream", "IDS", 200, *range(100, 20100, 100))), [1] * 200)


@test("a transaction that writes and then uses many keys or fields on disk runs once, on a pool thread, and reaches the replica")
def _() -> None:
    with cairn() as server, cairn() as replica, server.connect() as c:
        follow(replica, server)
        pour(c, [*fill_commands("hash", "hash", 0, ELEMENTS), *(("SET", key, key * 2000) for key in KEYS)])
        pour(c, [("SELECT", 1), *(("SET", key, key * 2000) for key in KEYS), ("SELECT", 0)])
        for later, last in (([("APPEND", key, "!") for key in KEYS], 6001),
                            ([("HINCRBY", "hash", f"f{i}", 1) for i in range(0, ELEMENTS, 1000)], 59001),
                            ([("SELECT", 1), *(("STRLEN", key) for key in KEYS), ("SELECT", 0), ("GET", "count")], b"3")):
            pour(c, [*COOL, ("EXISTS", "hash", "count")])
            equal(must_spare_worker(server, c, ("INCR", "count"), *later), last)
        equal(c.must("GET", "count"), b"3")
        wait_caught_up(replica, server)
        equal(digest(replica), digest(server))


@test("a script or function that writes and then walks over a large key on disk never runs on a worker")
def _() -> None:
    with cairn() as server, server.connect(timeout=120) as c:
        pour(c, [*fill_commands("hash", "hash", 0, ELEMENTS), ("FUNCTION", "LOAD", LIBRARY)])
        c.must("SCRIPT", "LOAD", WRITE_AND_WALK)        # the first SHA1 makes OpenSSL read its settings
        for _round in range(5):
            for call in (("EVAL", WRITE_AND_WALK), ("FCALL", "walk")):
                pour(c, [*(("FCALL", "field", 2, "other", "hash") for _ in range(5)), *COOL, ("GET", "count")])
                equal(must_spare_worker(server, c, (*call, 2, "count", "hash")), ELEMENTS)
        equal(c.must("GET", "count"), b"10")


@test("a script that has once read strings from disk after a write leaves that to a pool thread from then on")
def _() -> None:
    script = "redis.call('INCR', KEYS[1]) return #redis.call('MGET', unpack(KEYS, 2))"
    with cairn() as server, server.connect() as c:
        pour(c, (("SET", key, key * 2000) for key in KEYS))
        for round_number in range(5):
            pour(c, [*COOL, ("GET", "count")])
            words = ("EVAL", script, 1 + len(KEYS), "count", *KEYS)
            equal(must_spare_worker(server, c, words) if round_number > 0 else c.must(*words), len(KEYS))


@test("short transactions and quick scripts stay on the worker although their large key is partly on disk")
def _() -> None:
    with cairn() as server:
        with server.connect() as c:
            pour(c, [*fill_commands("hash", "hash", 0, ELEMENTS), ("FUNCTION", "LOAD", LIBRARY)])
        restart(server)
        with server.connect() as c:
            true(runs_on_worker(server, c, ("INCR", "count"), ("HINCRBY", "hash", "f1", 1), ("EXPIRE", "hash", 1000), ("DEL", "missing")),
                 "the transaction stays on the worker")
            wait_until(lambda: runs_on_worker(server, c, ("FCALL", "field", 2, "count", "hash")), 30, "the function stays on the worker")


@test("short walks add up, so a transaction or script with many of them moves to a pool thread, and its write takes effect once")
def _() -> None:
    walk: Command = ("LRANGE", "list", 0, -1)
    script = "redis.call('LRANGE', KEYS[1], 0, -1) " * 6 + "return redis.call('INCR', KEYS[2])"
    with cairn() as server, server.connect() as c:
        c.must("RPUSH", "list", *range(1000))
        true(runs_on_worker(server, c, walk, ("INCR", "count")), "one walk stays on the worker")
        true(not runs_on_worker(server, c, *[walk] * 6, ("INCR", "count")), "the transaction leaves the worker")
        true(not runs_on_worker(server, c, ("EVAL", script, 2, "list", "count")), "the script leaves the worker")
        equal(c.must("GET", "count"), b"60")


@test("keys that a script declares but does not use are neither expired nor counted as used")
def _() -> None:
    with cairn() as server:
        with server.connect() as c:
            pour(c, [("HSET", "expired", "field", 1), ("SET", "idle", 1)])
        restart(server)
        with server.connect() as c:
            pour(c, [("DEBUG", "SET-ACTIVE-EXPIRE", 0), ("PEXPIRE", "expired", 1), *COOL, ("DEBUG", "SLEEP", 0.01)])
            c.must("CONFIG", "RESETSTAT")
            c.must("EVAL", "return redis.call('SET', KEYS[1], 1)", 4, "written", "expired", "idle", "missing")
            equal([server.info("stats")[name] for name in ("expired_keys", "keyspace_hits", "keyspace_misses")], ["0"] * 3)
