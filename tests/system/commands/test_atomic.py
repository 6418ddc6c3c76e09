"""MULTI and scripts stay atomic whatever commands they contain: for other clients, on a replica, and through crashes."""
import contextlib
import pathlib
import random
import threading
import time
from collections.abc import Callable, Iterator

from harness import dump
from harness.cluster import Cluster, take_all_slots
from harness.compacting import file_bytes
from harness.library import shared_library
from harness.powercut import PoweredServer
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.resp import Connection, ConnectionLost, plain
from harness.runner import equal, side_by_side, test, true
from harness.seed import seed_of
from harness.server import Server, redis, temporary_folder, wait_until

Words = list[object]
DEBUG = {"enable_debug_command": "yes"}
NEVER_BUSY = {"lua_time_limit": 600000}
DATABASES, MARKER_DB = (0, 1, 2), 5


def transaction(c: Connection, *commands: Words) -> list:
    replies = c.pipeline([["MULTI"], *commands, ["EXEC"]])
    true(replies[-1][0] == "*", f"EXEC said {replies}")
    return plain(replies[-1])


def while_reading(server: Server, read: Callable[[Connection], object], work: Callable[[], object]) -> set[object]:
    """The different results that `read` gives while `work` runs."""
    seen: set[object] = set()
    done = threading.Event()

    def run(role: int) -> None:
        if role == 0:
            try:
                work()
            finally:
                done.set()
            return
        with server.connect() as c:
            while not done.is_set():
                seen.add(read(c))
    side_by_side(3, run)
    return seen


@contextlib.contextmanager
def in_the_middle(server: Server, before: list[Words], after: list[Words]) -> Iterator[list]:
    """A transaction stands still between its two parts. The list has the replies of the second part when the block has ended."""
    wait = "redis.log(redis.LOG_WARNING, ARGV[1]) while redis.call('PUBSUB', 'NUMSUB', ARGV[1])[2] == 0 do end"
    channel = f"middle-{time.monotonic_ns()}"
    replies: list = []
    with server.connect() as c, server.connect() as release:
        c.pipeline([["MULTI"], *before, ["EVAL", wait, 0, channel], *after])
        c.send("EXEC")
        wait_until(lambda: channel in server.log_tail(), 30, "the transaction is in its middle")
        try:
            yield replies
        finally:
            release.must("SUBSCRIBE", channel)
        replies += plain(c.read())[len(before) + 1:]


# ---- Other clients ----

@test("nobody sees the middle of a transaction or script that flushes or swaps databases, on the master or on its replica")
def _() -> None:
    reloads: list[list[Words]] = [
        [["FLUSHDB"], ["SET", "rate", 1]],
        [["FLUSHALL"], ["SET", "rate", 1]],
        [["SWAPDB", 0, 1], ["SET", "rate", 1], ["SELECT", 1], ["DEL", "rate"], ["SELECT", 0]],
        [["EVAL", "redis.call('FLUSHDB') return redis.call('SET', KEYS[1], 1)", 1, "rate"]],
    ]
    with Server() as master, Server() as replica, master.connect() as c:
        c.must("SET", "rate", 1)
        follow(replica, master)

        def work() -> None:
            for _ in range(8):
                for commands in reloads:
                    transaction(c, *commands)
                c.must("EVAL", "redis.call('DEL', KEYS[1]) redis.call(ARGV[1]) redis.call('SET', KEYS[1], 1)", 1, "rate", "flushall")
            wait_caught_up(replica, master)
        for server in (master, replica):
            equal(while_reading(server, lambda r: (r.must("GET", "rate"), r.must("EXISTS", "rate")), work), {(b"1", 1)})
        equal(while_reading(master, lambda r: r.must("DBSIZE"), lambda: [transaction(c, *reloads[0]) for _ in range(30)]), {1})


@test("DBSIZE never counts the middle of another client's command or transaction, and counts its own")
def _() -> None:
    with Server() as server, server.connect() as c:
        c.must("SET", "a", 1)
        slow_rename = "redis.call('DEL', 'b') for i = 1, 1e5 do end redis.call('SET', 'a', 1)"
        there_and_back: list[Words] = [["RENAME", "a", "b"], ["EVAL", slow_rename, 0]]
        equal(while_reading(server, lambda r: r.must("DBSIZE"), lambda: [c.pipeline(there_and_back * 50) for _ in range(10)]), {1})
        replies = transaction(c, ["SET", "b", 1], ["DBSIZE"], ["MOVE", "b", 1], ["DBSIZE"], ["SET", "c", 1], ["INFO", "keyspace"])
        equal(replies[:5], [b"OK", 2, 1, 1, b"OK"])
        true(b"db0:keys=2," in replies[5] and b"db1:keys=1," in replies[5], str(replies[5]))


@test("RANDOMKEY does not see a database that is empty only in the middle of another client's transaction")
def _() -> None:
    emptying: list[list[Words]] = [[["FLUSHDB"]], [["SWAPDB", 0, 1]], [["DEL", "k"], ["SELECT", 2], ["SET", "k", 1], ["SELECT", 0]]]
    with Server(**NEVER_BUSY) as server, server.connect() as c:
        c.must("SET", "k", 1)
        for commands in emptying:
            with in_the_middle(server, commands, [["RANDOMKEY"], ["SET", "k", 1], ["RANDOMKEY"]]) as replies:
                c.send("RANDOMKEY")
                time.sleep(0.1)
            equal([plain(c.read()), *replies], [b"k", None, b"OK", b"k"], str(commands))


def count_around(server: Server, inner: list[Words], in_scripts: list[Words]) -> None:
    """Four clients add 1 with a command about the whole node between their read and their write."""
    script = "local n = redis.call('GET', KEYS[1]) redis.call(unpack(ARGV)) return redis.call('SET', KEYS[1], n + 1)"
    rounds = 10

    def add(_: int) -> None:
        with server.connect() as c:
            for _ in range(rounds):
                for words in in_scripts:
                    c.must("EVAL", script, 1, "count", *words)
                for words in inner:
                    before, reply, after = transaction(c, ["GET", "count"], words, ["INCR", "count"])
                    true(not isinstance(reply, tuple), f"{words} said {reply}")
                    equal(after, int(before) + 1, f"the counter around {words}")
    with server.connect() as c:
        c.must("SET", "count", 0)
        side_by_side(4, add)
        equal(int(c.must("GET", "count")), 4 * rounds * (len(inner) + len(in_scripts)))


@test("no update is lost around INFO, CONFIG SET and other commands about the whole node")
def _() -> None:
    anywhere: list[Words] = [["INFO"], ["MEMORY", "STATS"], ["MIGRATE", "127.0.0.1", 1, "missing", 0, 100], ["SWAPDB", 7, 7]]
    with Server(**DEBUG) as server:
        count_around(server, anywhere + [["CONFIG", "SET", "timeout", 0], ["REPLICAOF", "NO", "ONE"], ["DEBUG", "EVICT"],
                                         ["DEBUG", "DIGEST"], ["LATENCY", "HISTOGRAM", "ping"], ["FUNCTION", "FLUSH"]], anywhere)


@test("in a cluster no update is lost around CLUSTER commands, while the slot map changes")
def _() -> None:
    anywhere: list[Words] = [["INFO"], ["CLUSTER", "NODES"], ["CLUSTER", "SLOTS"], ["CLUSTER", "SLOT-STATS", "SLOTSRANGE", 0, 9]]
    with Server(cluster=True, cluster_require_full_coverage="no") as server, server.connect() as c:
        take_all_slots(c)

        def change_map(other: Connection) -> bytes:
            other.command("CLUSTER", "DELSLOTS", 0)
            other.command("CLUSTER", "ADDSLOTS", 0)
            return other.must("PING")
        inner = anywhere + [["CONFIG", "SET", "cluster-announce-hostname", "inside"], ["CLUSTER", "BUMPEPOCH"]]
        while_reading(server, change_map, lambda: count_around(server, inner, anywhere))
        true(b",inside" in c.must("CLUSTER", "NODES"), "a setting from inside a transaction has reached the cluster")


@test("commands that run after the commit have their replies in the places where they were queued")
def _() -> None:
    with Server(**DEBUG) as server, server.connect() as c:
        replies = transaction(c, ["DEBUG", "DRAIN"], ["SET", "a", 1], ["DEBUG", "EVICT"], ["REPLICAOF", "127.0.0.1", "x"], ["INCR", "a"],
                              ["REPLICAOF", "127.0.0.1", 1], ["CONFIG", "GET", "replicaof"])
        equal(replies, [b"OK", b"OK", b"OK", ("-", b"ERR Invalid master port"), 2, b"OK", [b"replicaof", b"127.0.0.1 1"]])


@test("a setting, MIGRATE and DEBUG POPULATE act in their place inside a transaction")
def _() -> None:
    with Server(**DEBUG) as server, Server() as target, server.connect() as c, server.connect() as listener, target.connect() as there:
        listener.must("SUBSCRIBE", "__keyevent@0__:set")
        replies = transaction(c, ["SET", "a", 1], ["CONFIG", "SET", "notify-keyspace-events", "E$"], ["SET", "b", 2],
                              ["MIGRATE", "127.0.0.1", target.port, "b", 0, 30000], ["EXISTS", "b"], ["DEBUG", "POPULATE", 3], ["DBSIZE"])
        equal(replies[3:], [b"OK", 0, b"OK", 4])
        equal(plain(listener.read())[2], b"b")
        equal(there.must("GET", "b"), b"2")
        server.restart(kill=True)
        with server.connect() as again:
            equal(sorted(again.must("KEYS", "*")), [b"a", b"key:0", b"key:1", b"key:2"])


@test("a transaction keeps its proto-max-bulk-len when another client changes it, and follows its own change")
def _() -> None:
    far = 2 << 20
    with Server(**NEVER_BUSY) as server, server.connect() as c:
        with in_the_middle(server, [["SETRANGE", "a", far, "x"]], [["SETRANGE", "b", far, "x"]]) as replies:
            c.must("CONFIG", "SET", "proto-max-bulk-len", "1mb")
        equal(replies, [far + 1])
        equal(transaction(c, ["APPEND", "a", "x"], ["CONFIG", "SET", "proto-max-bulk-len", "3mb"], ["APPEND", "a", "x"]),
              [("-", b"ERR string exceeds maximum allowed size (proto-max-bulk-len)"), b"OK", far + 2])


@test("an EXEC that waits for a key while its function becomes one that writes starts again, and is paused as a write")
def _() -> None:
    library = "#!lua name=l\nredis.register_function{function_name='f', callback=function(keys) return redis.call(%s) end, flags={%s}}"
    with Server(**NEVER_BUSY) as server, server.connect() as c, server.connect() as waiting:
        c.must("FUNCTION", "LOAD", library % ("'EXISTS', keys[1]", "'no-writes'"))
        waiting.pipeline([("MULTI",), ("FCALL", "f", 1, "k")])
        with in_the_middle(server, [["EXISTS", "k"]], []):
            waiting.send("EXEC")
            time.sleep(0.1)
            c.must("FUNCTION", "LOAD", "REPLACE", library % ("'INCR', keys[1]", ""))
            c.must("CLIENT", "PAUSE", 600000, "WRITE")
        time.sleep(0.3)
        equal(c.must("EXISTS", "k"), 0, "keys written during the pause")
        c.must("CLIENT", "UNPAUSE")
        equal(plain(waiting.read()), [1])


@test("a script may change the cluster before it uses a key, and is refused afterwards")
def _() -> None:
    with Server(cluster=True) as server, server.connect() as c:
        take_all_slots(c)
        equal(c.must("EVAL", "redis.call('CLUSTER', 'SAVECONFIG') return redis.call('INCR', KEYS[1])", 1, "n"), 1)
        reply = c.command("EVAL", "redis.call('GET', KEYS[1]) return redis.call('CLUSTER', 'SAVECONFIG')", 1, "n")
        true(reply[0] == "-" and b"cannot be part of a transaction" in reply[1], str(reply))


# ---- Keys that a script did not declare ----

@test("in a cluster a script uses undeclared keys of its own node, with Redis' replies")
def _() -> None:
    both = "redis.call('SET', KEYS[1], 1) return redis.call('SADD', ARGV[1], KEYS[1])"
    requests: list[Words] = [
        ["EVAL", both, 1, "item", "region"],
        ["EVAL", "#!lua flags=allow-cross-slot-keys\n" + both, 1, "item2", "region"],
        ["EVAL", "#!lua\nreturn redis.call('SADD', ARGV[1], 'x')", 1, "item", "region"],
        ["EVAL", "#!lua\nredis.call('SET', '{t}a', 1) return redis.call('INCR', '{t}a')", 0],
        ["EVAL", "return redis.call('GET', 'foo')", 0],                                       # slot 12182 is on the other node
        ["EVAL", "local n = 0 for _, k in ipairs(redis.call('KEYS', 'item*')) do n = n + redis.call('DEL', k) end return n", 0],
        ["DBSIZE"],
    ]
    with Cluster(2, create=False) as c, c.nodes[0].connect() as mine, c.nodes[1].connect() as other:
        mine.must("CLUSTER", "ADDSLOTSRANGE", 0, 12181, 12183, 16383)
        other.must("CLUSTER", "ADDSLOTS", 12182)
        mine.must("CLUSTER", "MEET", "127.0.0.1", c.nodes[1].port)
        c.wait_ok()
        got = [value.split(b" script:")[0] if kind == "-" else value for kind, value in mine.pipeline(requests)]
        equal(got, [1, 1, b"ERR Script attempted to access keys that do not hash to the same slot", 2,
                    b"ERR Script attempted to access a non local key in a cluster node", 2, 2])


@test("in a cluster scripts that cross into each other's slots neither deadlock nor lose an update")
def _() -> None:
    move = "local n = redis.call('DECR', KEYS[1]) redis.call('INCR', ARGV[1]) return n"
    confined = "redis.call('INCR', KEYS[1]) return redis.call('DECR', KEYS[1])"
    with Server(cluster=True, workers=3) as server, server.connect() as c:
        take_all_slots(c)

        def run(i: int) -> None:
            with server.connect() as own:
                for _ in range(10):
                    replies = own.pipeline([["EVAL", move, 1, f"k{i % 2}", f"k{1 - i % 2}"], ["EVAL", confined, 1, f"k{i % 2}"]] * 50)
                    equal({kind for kind, _ in replies}, {":"}, str(replies))
        side_by_side(4, run)
        equal([c.must("GET", "k0"), c.must("GET", "k1")], [b"0", b"0"])


# ---- Crashes ----

def random_transaction(rng: random.Random, number: int) -> list[Words]:
    """Changes of every layout on disk around flushes and swaps. It ends by noting its number."""
    commands: list[Words] = [["SELECT", rng.choice(DATABASES)]]
    for _ in range(rng.randrange(2, 9)):
        key, value = rng.randrange(3), f"{number}.{rng.randrange(100)}"
        commands += rng.choices([
            [["FLUSHDB"]], [["FLUSHALL"]], [["SWAPDB", *rng.sample(DATABASES, 2)]], [["SELECT", rng.choice(DATABASES)]],
            [["APPEND", f"s{key}", value]], [["SETRANGE", f"long{key}", 70000 + number, value]],
            [["HSET", f"h{key}", *[w for i in range(200) for w in (rng.randrange(400), value)]]],
            [["RPUSH", f"l{key}", value]], [["LPOP", f"l{key}", 9]], [["DEL", f"h{key}", f"long{key}"]],
            [["SET", f"t{key}", value, "PXAT", 4_000_000_000_000 + number]], [["PUBLISH", "news", value]],
            [["MSET", *[w for i in range(1100) for w in (f"many{i}", number)]]],
        ], weights=[2, 0.5, 1.5, 3, 3, 1, 3, 3, 2, 1, 2, 1, 0.5])[0]
    return [["MULTI"], *commands, ["SELECT", MARKER_DB], ["SET", "last", number], ["EXEC"]]


def contents(server: Server) -> tuple[int, list]:
    """The number of the last transaction, and all data with their counts."""
    with server.connect() as c:
        data = []
        for db in DATABASES:
            c.must("SELECT", db)
            data.append((dump.dump(c), c.must("DBSIZE")))
        c.must("SELECT", MARKER_DB)
        counts = [server.info("keyspace").get(f"db{db}", "").split(",")[:2] for db in DATABASES]
        return int(c.must("GET", "last") or 0), [*data, counts]


class History:
    """Transactions that are sent to a server, and a real Redis that gets as many of them as have survived there."""

    def __init__(self, rng: random.Random, reference: Server) -> None:
        self.rng, self.reference = rng, reference
        self.sent: list[list[Words]] = []
        self.acknowledged = self.applied = 0

    def write_until_crash(self, server: Server, crash: Callable[[], None], transactions: int) -> None:
        goal = len(self.sent) + transactions

        def write() -> None:
            try:
                with server.connect() as c:
                    while len(self.sent) < goal + 20:
                        self.sent.append(random_transaction(self.rng, len(self.sent) + 1))
                        equal(c.pipeline(self.sent[-1])[-1][0], "*")
                        self.acknowledged = len(self.sent)
                        if not server.is_redis and self.rng.random() < 0.2:
                            c.must("DEBUG", self.rng.choice(["DRAIN", "EVICT"]))
            except (ConnectionLost, OSError):
                pass
        writer = threading.Thread(target=write)
        writer.start()
        while len(self.sent) < goal and writer.is_alive():
            time.sleep(0.001)
        true(len(self.sent) >= goal, f"the writer failed:\n{server.log_tail()}")
        time.sleep(self.rng.uniform(0, 0.03))
        crash()
        writer.join()

    def check(self, server: Server) -> int:
        """The server has exactly the first transactions, each of them whole. Returns how many."""
        last, data = contents(server)
        true(self.applied <= last <= len(self.sent), f"transaction {last} is the last; {self.applied} were there before")
        with self.reference.connect() as c:
            for commands in self.sent[self.applied:last]:
                c.pipeline(commands)
        self.applied = last
        wanted = contents(self.reference)[1]
        for db in DATABASES:
            equal(dump.differences(data[db][0], wanted[db][0]), [], f"database {db} after transaction {last}")
        equal([data[db][1] for db in DATABASES], [wanted[db][1] for db in DATABASES], "DBSIZE")
        equal(data[-1], wanted[-1], "the counts of keys and expiries")
        return last


@test("kill -9 and power cuts keep all of a transaction with FLUSHDB or SWAPDB, or none of it", seconds=300)
def _() -> None:
    rng = random.Random(seed_of(25))
    with PoweredServer(appendfsync="always", **DEBUG) as server, redis(appendonly="no") as reference:
        history = History(rng, reference)
        for round_number in range(4):
            history.write_until_crash(server, server.cut if round_number % 2 else server.kill, rng.randrange(3, 15))
            server.keep = rng.randrange(1, 1 << 32)
            server.start()
            last = history.check(server)
            true(last >= history.acknowledged, f"transaction {history.acknowledged} was acknowledged, and {last} is the last")
            del history.sent[last:]


def two_swaps_and_a_flush(number: int) -> list[Words]:
    def change(name: str) -> list[Words]:
        return [["RPUSH", "list", f"{name}{number}"], ["HSET", "hash", *[w for i in range(200) for w in (i + number, name)]],
                ["SET", f"{name}{number}", 1, "PXAT", 4_000_000_000_000], ["DEL", f"{name}{number - 1}"]]
    return [["MULTI"], ["SELECT", 0], *change("a"), ["SWAPDB", 0, 1], *change("b"), ["SELECT", 2], *change("c"), ["SWAPDB", 2, 0],
            *change("d"), ["SELECT", 1], ["FLUSHDB"], *change("e"), ["SELECT", MARKER_DB], ["SET", "last", number], ["EXEC"]]


@test("a transaction with two swaps and a flush is kept whole or not at all, at whichever sync the process is killed", seconds=400)
def _() -> None:
    trigger = pathlib.Path(temporary_folder(), "kill")
    env = {"LD_PRELOAD": shared_library("slow_sync"), "SLOW_SYNC_FILE": str(trigger)}
    with Server(env=env) as server, redis(appendonly="no") as reference:
        history = History(random.Random(0), reference)
        for syncs in (0, *range(1, 100, 2)):                      # 0: without a kill, so that all databases exist
            history.sent.append(two_swaps_and_a_flush(len(history.sent) + 1))
            if syncs > 0:
                trigger.write_bytes(b"." * syncs)
            try:
                with server.connect() as c:
                    survived = c.pipeline(history.sent[-1])[-1][0] == "*"
            except (ConnectionLost, OSError):
                survived = False
            trigger.unlink(missing_ok=True)
            server.restart(kill=True)
            last = history.check(server)
            true(not survived or last == len(history.sent), "an acknowledged transaction is there")
            del history.sent[last:]
            if survived and syncs > 0:
                break
        true(5 <= syncs < 99, f"the transaction took about {syncs} syncs")


@test("a crash leaves nothing of a script that has flushed and swapped databases and has not ended")
def _() -> None:
    script = "redis.call('SET', 'new', 1) redis.call('FLUSHDB') redis.call('SWAPDB', 0, 1) redis.log(redis.LOG_WARNING, 'halfway') " \
             "while true do end"
    with Server(**DEBUG) as server:
        with server.connect() as c:
            c.pipeline([["MSET", *[w for i in range(2000) for w in (i, 1)]], ["SELECT", 1], ["SET", "other", 1], ["DEBUG", "DRAIN"]])
            before = contents(server)
            c.must("SELECT", 0)
            c.send("EVAL", script, 0)
            wait_until(lambda: "halfway" in server.log_tail(), 30, "the script has flushed")
            server.restart(kill=True)
        equal(contents(server), before)


def crash_the_replica(master: Server, rng: random.Random) -> None:
    with master, Server(replicaof=["127.0.0.1", master.port], **DEBUG) as replica, redis(appendonly="no") as reference:
        history = History(rng, reference)
        for _ in range(3):
            wait_linked(replica)
            history.write_until_crash(master, replica.kill, rng.randrange(3, 12))
            master.pause()
            try:
                replica.start()
                history.check(replica)
            finally:
                master.resume()
            wait_linked(replica)
            wait_caught_up(replica, master)
            equal(history.check(replica), len(history.sent))
        equal(replica.info("replication").get("slave_commands_not_applied", "0"), "0")


@test("a replica that is killed keeps whole transactions with FLUSHDB or SWAPDB", seconds=300)
def _() -> None:
    crash_the_replica(Server(**DEBUG), random.Random(seed_of(26)))


@test("a replica of Redis has the same data after transactions with FLUSHDB or SWAPDB, also after kill -9", seconds=300)
def _() -> None:
    rng = random.Random(seed_of(27))
    with redis(appendonly="no", repl_diskless_sync_delay=0) as master, Server(replicaof=["127.0.0.1", master.port]) as replica:
        wait_linked(replica)
        with master.connect() as c:
            for number in range(1, 41):
                c.pipeline(random_transaction(rng, number))
                if number % 10 == 0:
                    wait_caught_up(replica, master)
                    replica.restart(kill=True)
                    equal(contents(replica), contents(master), f"after transaction {number}")
                    wait_linked(replica)


@test("a large database that is flushed inside a transaction gives its disk space back")
def _() -> None:
    rng = random.Random(seed_of(28))
    with Server(**DEBUG) as server, server.connect() as c:
        c.pipeline([["SET", i, rng.randbytes(4000)] for i in range(3000)])
        c.must("DEBUG", "DRAIN")
        true(file_bytes(server) > 10 << 20, "the values are in the store")
        equal(transaction(c, ["FLUSHDB"], ["SET", "new", 1], ["DBSIZE"]), [b"OK", b"OK", 1])
        wait_until(lambda: file_bytes(server) < 1 << 20, 60, "the files of the flushed database are gone")
        equal(c.must("KEYS", "*"), [b"new"])
