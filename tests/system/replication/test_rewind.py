"""A former master fetches only the keys that its lost writes have touched. test_rewind_faults.py has the crashes and the fallbacks."""
import contextlib
import dataclasses
import itertools
import os
import random
import time

from agreement import arguments, state, steps, theme, traffic
from harness import big_keys, bounded, dump, in_sync, samples, snapshots
from harness.certificates import certificate
from harness.cluster import Cluster
from harness.proxy import Proxy
from harness.replicas import follow, offset, syncs, wait_caught_up, wait_linked
from harness.resp import Connection, plain
from harness.rewinding import OPTIONS, Writes, counters, diverge, log_of, pair, rejoin, run, writes
from harness.runner import equal, skip, test, true
from harness.seed import seed_of
from harness.server import Server, free_port, subject_is_redis, wait_until
from harness.shards import pairs, ready, role

TURNS = int(os.environ.get("CAIRN_REWINDS", "13"))          # The themes of 13 turns cover every data type.
NOT_REWOUND = ("SWAPDB", "FUNCTION|LOAD", "FUNCTION|DELETE")


def contents(server: Server) -> dict[bytes, object]:
    with server.connect(timeout=120) as c:
        return {key: dump.comparable(entry) for key, entry in dump.dump(c).items()}


@test("a former master fetches the keys of its lost writes, keeps them in a file, and takes no full sync")
def _() -> None:
    def shared(c: Connection) -> None:
        c.pipeline([("SET", f"key:{i}", os.urandom(1000)) for i in range(2000)])
        big_keys.pour(c, big_keys.fill_commands("hash", "untouched", 0, 5000))
        writes("SELECT 3", "SET three 3")(c)

    with pair(shared) as (old, new):
        diverge(old, new, writes("SET key:1 lost", "DEL key:2", "SET only lost", "APPEND key:1 again", "SELECT 5", "SET five 5"),
                writes("SET key:1 later", "SET key:3 later", "HSET untouched f1 later", "SELECT 3", "INCR three"))
        old.restart(kill=True)
        with Proxy(new.port) as proxy:
            equal(rejoin(old, new, through=proxy), 4, "keys that were fetched")
            true(proxy.passed < 50000, f"{proxy.passed} bytes were sent")
            run(new, writes("SELECT 3", "INCR three"))              # The stream goes on without a SELECT.
            wait_caught_up(old, new)
        with old.connect() as c:
            equal([c.must("GET", "key:1"), c.must("EXISTS", "key:2", "only"), c.must("HGET", "untouched", "f1")], [b"later", 1, b"later"])
            equal([c.must("SELECT", 3), c.must("GET", "three"), c.must("SELECT", 5), c.must("DBSIZE")][1::2], [b"5", 0])
        equal(syncs(new)[0], 0, "full syncs")
        info = old.info("replication")
        equal([info["lost_writes"], info["lost_writes_files"]], ["5", "1"])
        os.remove(os.path.join(old.folder, info["lost_writes_last_file"]))
        info = old.info("replication")
        equal([info[f"lost_writes{part}"] for part in ("", "_files", "_bytes", "_last_file")], ["0", "0", "0", ""], "after its deletion")


@test("a rewind restores every type and form, whichever side has renamed, deleted or created it", seconds=300)
def _() -> None:
    keys: list[str] = []

    def lost(c: Connection) -> None:
        for number, key in enumerate(keys):
            c.must(*(("DEL", key), ("RENAME", key, f"lost {key}"), ("PEXPIREAT", key, samples.FAR - 1))[number % 3])

    def rename_all(c: Connection) -> None:
        for key in keys:
            c.must("RENAME", key, f"passing {key}")
            c.must("RENAME", f"passing {key}", f"later {key}")

    with pair(lambda c: keys.extend(samples.fill(c, modules=True))) as (old, new):
        diverge(old, new, lost)
        rejoin(old, new)
        # The last key of each chain of renames is lost for every second key. The other chains are replayed.
        diverge(new, old, lambda c: [c.must("SET", f"later {key}", "lost") for key in keys[::2]], rename_all)
        fetched = rejoin(new, old)
        true(len(keys) / 2 < fetched < 3 * len(keys) / 2, f"{fetched} keys were fetched")
        wanted = contents(old)
        true(contents(new) == wanted, "the values are the master's")
        new.restart(kill=True)
        true(contents(new) == wanted, "the values are the master's after kill -9")
        new.stop()
        big_keys.check_folder(new)


class RandomWrites:
    """Bursts of the agreement test's traffic, without the commands that make a rewind impossible."""

    def __init__(self, server: Server, seed: int) -> None:
        self.mode = theme.Mode(cluster=False, short_ttls=True)
        self.seed, self.rng, self.serials = seed, random.Random(seed), itertools.count()
        with server.connect() as c:
            self.payloads = steps.make_payloads(c)
            steps.load_scripts(c)

    def choose(self, number: int) -> theme.Theme:
        chosen = theme.choose(self.mode, self.seed + number, False, self.rng)
        kept = [(command, weight) for command, weight in zip(chosen.commands, chosen.weights) if command.name not in NOT_REWOUND]
        return dataclasses.replace(chosen, commands=[command for command, _ in kept], weights=[weight for _, weight in kept])

    def burst(self, server: Server, chosen: theme.Theme, count: int) -> Writes:
        def send(c: Connection) -> None:
            c.must("SCRIPT", "LOAD", steps.CALL_ALL)
            clients = [steps.Author(client, chosen, self.payloads, self.serials, self.rng).steps(count) for client in range(2)]
            traffic.send(server, clients, chosen, self.rng)
            if self.rng.random() < 0.5:
                writes("DEBUG DRAIN", "DEBUG EVICT")(c)
        return send

    def compare(self, master: Server, replica: Server, what: str) -> None:
        time.sleep((arguments.SHORT_DEADLINE_MS_MAX + 2) / 1000)
        wait_until(lambda: state.stale_count(state.read(master, self.mode)) is None, 60, "expired keys and fields are removed", 0.01)
        wait_caught_up(replica, master)
        state.check_equal(state.read(master, self.mode), state.read(replica, self.mode), what)


@test("after random lost writes the rewound node agrees with its master, also after kill -9", seconds=300 + 10 * TURNS)
def _() -> None:
    with pair(stream_node_max_entries=5, busy_reply_threshold=600000) as (old, new):
        source = RandomWrites(old, seed_of(31))
        for turn in range(TURNS):
            chosen, rng = source.choose(turn), source.rng
            run(old, source.burst(old, chosen, 40))
            wait_caught_up(new, old)
            diverge(old, new, source.burst(old, chosen, rng.choice((2, 10, 60))), source.burst(new, chosen, rng.choice((2, 40))))
            run(old, writes(("SET", "lost", turn)))                 # The burst may have written nothing.
            if rng.random() < 0.3:
                old.restart(kill=True, replicaof=None)
            before = counters(old)["rewinds"]
            follow(old, new)
            equal(counters(old)["rewinds"], before + 1, f"rewinds in turn {turn}\n{old.log_tail(8)}\n{new.log_tail(8)}")
            source.compare(new, old, f"In turn {turn}, the master and the rewound node")
            run(new, source.burst(new, chosen, 20))                 # These effects have positions that the lost writes had.
            if turn % 2 == 0:
                wait_caught_up(old, new)
                old.restart(kill=True, replicaof=["127.0.0.1", new.port])
                wait_linked(old)
            source.compare(new, old, f"In turn {turn}, after more writes, the master and the rewound node")
            old, new = new, old


@test("a restart after a rewind redoes new writes whose positions lie before the end of the lost ones")
def _() -> None:
    with pair(writes("SET counter 0", "RPUSH list a")) as (old, new):
        diverge(old, new, writes(("SET", "filler", "x" * 100000), "INCR counter", "RPUSH list lost", "SET gone 1", "DEBUG DRAIN"))
        rejoin(old, new)
        run(new, writes("INCRBY counter 5", "RPUSH list b", "SET gone 2"))
        wait_caught_up(old, new)
        old.restart(kill=True)
        with old.connect() as c:
            equal([c.must("GET", "counter"), c.must("LRANGE", "list", 0, -1), c.must("DBSIZE")], [b"5", [b"a", b"b"], 4])


@test("after a rewind keys and fields expire by themselves, and the rows of the replaced values are freed", seconds=300)
def _() -> None:
    def shared(c: Connection) -> None:
        big_keys.pour(c, [*big_keys.fill_commands("zset", "zset", 0, 3000), ("HSET", "hash", "short", 1, "long", 2), ("SET", "string", 1),
                          ("HSET", "kept", "short", 1, "long", 2)])

    with pair(shared) as (old, new):
        for node in (old, new):
            run(node, writes("DEBUG SET-ACTIVE-EXPIRE 0"))
        run(old, writes("HPEXPIRE kept 200 FIELDS 1 short"))
        diverge(old, new, writes("ZADD zset 1 lost", "HSET hash lost 1", "SET string lost"),
                writes("DEL zset", "HPEXPIRE hash 200 FIELDS 1 short", "PEXPIRE string 200"))
        follow(old, new)
        equal(counters(old)["rewinds"], 1)
        with old.connect() as c, old.connect(timeout=120) as deleted:
            writes("CONFIG SET notify-keyspace-events Ehx", "REPLICAOF NO ONE")(c)
            deleted.pipeline([("SUBSCRIBE", f"__keyevent@0__:{event}") for event in ("expired", "hexpired")])
            c.must("DEBUG", "SET-ACTIVE-EXPIRE", 1)
            equal(sorted(plain(deleted.read())[2] for _ in range(3)), [b"hash", b"kept", b"string"], "what has expired without being read")

        for seconds in (0.2, 1, 5, 25, 60):                         # Only cairn-check can count the rows, and only in a stopped node.
            time.sleep(seconds)
            old.stop()
            rows = big_keys.check_folder(old)
            if rows["garbage"] == 0:
                break
            old.start()
        equal([rows["garbage"], rows["scores"] < 10], [0, True], f"the rows of the sorted set are deleted: {rows}")


@test("a rewind copies a key that is larger than the memory of both nodes", seconds=bounded.SECONDS)
def _() -> None:
    with pair(lambda c: bounded.fill(c, "hash", "large"), bounded.Watched) as (old, new):
        diverge(old, new, writes("HSET large f1 lost"))
        assert isinstance(old, bounded.Watched) and isinstance(new, bounded.Watched)
        old.peak = new.peak = 0
        follow(old, new)
        equal(counters(old), {"rewinds": 1, "rewind_keys": 1, "rewind_fallbacks": 0})
        old.check_peak("the node that rewinds")
        new.check_peak("its master")
        with old.client() as c:
            equal([c.must("HLEN", "large"), c.must("HGET", "large", "f1")], [bounded.COUNT, bounded.element(1)])
            equal(sorted(bounded.ask(c, "HVALS", "large")), list(range(bounded.COUNT)))


@test("writes that the master accepts while it sends a rewind are applied once, and so is a flush", seconds=300)
def _() -> None:
    with pair(lambda c: bounded.fill(c, "list", "large", range(5000))) as (new, old), Proxy(new.port) as proxy:
        for meanwhile, rewinds in ((writes("INCR counter", "DEL deleted", "SET created 1", "RPUSH large last", "DEBUG DRAIN"), {1}),
                                   (writes("FLUSHALL", "INCR counter", "DEBUG DRAIN"), {1, 2})):
            run(new, writes("SET counter 5", "SET deleted 1"))
            wait_caught_up(old, new)
            # The large key comes first and fills the link, so the master reads the other keys after they have changed.
            run(old, writes("REPLICAOF NO ONE", "LPOP large", "SET counter 0", "SET deleted 0", "SET created 0"))
            proxy.rate, passed = 500000, proxy.passed
            run(old, writes(("REPLICAOF", "127.0.0.1", proxy.port)))
            wait_until(lambda: proxy.passed > passed + 50000, 60, "the transfer has begun", 0.01)
            run(new, meanwhile)
            proxy.rate = 10 ** 12
            wait_linked(old)
            wait_caught_up(old, new)
            equal(snapshots.digest(old), snapshots.digest(new))
            true(counters(old)["rewinds"] in rewinds, log_of(old))


@test("blocked, watching and caching clients of a node notice its rewind, and its own replica follows")
def _() -> None:
    with pair(writes("SET cached 1", "XADD stream 1-1 f v")) as (old, new), Server(**OPTIONS) as below, Proxy(new.port) as gate:
        follow(below, old)
        diverge(old, new, writes("SET cached 2"), writes("SET cached 3", "XADD stream 2-1 f v", "SELECT 3", "SET three 1"))
        wait_caught_up(below, old)
        gate.shut = True
        run(old, writes(("REPLICAOF", "127.0.0.1", gate.port)))
        with old.connect() as blocked, old.connect() as watching, old.connect(protocol=3) as caching:
            blocked.send("XREAD", "BLOCK", 0, "STREAMS", "stream", "1-1")
            wait_until(lambda: old.info("clients")["blocked_clients"] == "1", 60, "the reader waits")
            watching.must("WATCH", "cached")
            equal([caching.must("CLIENT", "TRACKING", "ON"), caching.must("GET", "cached")][1], b"2")
            gate.shut = False
            equal(plain(blocked.read()), [[b"stream", [[b"2-1", [b"f", b"v"]]]]])
            equal(plain(caching.read()), [b"invalidate", None])
            equal(plain(watching.pipeline([("MULTI",), ("GET", "cached"), ("EXEC",)])[-1]), None, "the transaction is aborted")
        wait_until(lambda: snapshots.digest(below) == snapshots.digest(new), 60, "the replica of the rewound node has the master's data")
        equal(counters(old)["rewinds"], 1)
        run(new, writes("SELECT 3", "SET three 2"))                 # The stream has no SELECT, and the rewound node's log has no frame yet.
        wait_caught_up(below, new)
        equal(snapshots.digest(below), snapshots.digest(new), "the digest after a write to the selected database")


@test("a replica that is ahead of its new master rewinds, also over TLS and from a replica")
def _() -> None:
    tls = certificate(tls_replication="yes")
    with pair() as (first, second), Server(**OPTIONS) as ahead, Server(tls_port=free_port(), **OPTIONS, **tls) as third:
        follow(ahead, first)
        run(third, writes("CONFIG SET tls-replication no"))
        follow(third, second)
        diverge(first, second, writes("SET shared 2", "SET lost 1"))
        wait_caught_up(ahead, first)
        wait_linked(third)
        wait_caught_up(third, second)
        ahead.restart(tls_port=free_port(), replicaof=["127.0.0.1", third.options["tls_port"]], **tls)
        wait_linked(ahead)
        equal(counters(ahead), {"rewinds": 1, "rewind_keys": 2, "rewind_fallbacks": 0}, log_of(ahead))
        equal(snapshots.digest(ahead), snapshots.digest(second))


@test("a synchronous master that was replaced keeps its uncommitted log beyond the retention, and rewinds it")
def _() -> None:
    options = {"wal_segment_bytes": "256kb", "wal_floor_bytes_max": "512kb", "sync_replica_timeout": in_sync.PATIENT_MS}
    with pair(**options) as (old, new), old.connect() as writer, Proxy(old.port) as gate:
        gate.shut = True                                            # After its restart the replica cannot reach the old master.
        run(old, writes("CONFIG SET sync-replication yes"))
        in_sync.wait_in_sync(old, new)
        writer.must("SET", "committed", 1)
        new.kill()
        wait_until(lambda: old.info("replication")["connected_slaves"] == "0", 60, "the link has ended")
        end = offset(old)
        for number in range(8):
            writer.send("SET", f"uncommitted:{number}", os.urandom(300000))
        wait_until(lambda: offset(old) > end + 8 * 300000, 60, "the writes are in the log")
        run(old, writes("CONFIG SET wal-retention-bytes 0"))
        time.sleep(2)                                               # The log is cut once a second.
        run(new.restart(kill=True, replicaof=["127.0.0.1", gate.port]), writes("REPLICAOF NO ONE"))
        equal(rejoin(old, new), 8)
        in_sync.wait_in_sync(new, old)
        run(new, writes(*(("SET", "committed", os.urandom(300000)) for _ in range(8))))
        wait_until(lambda: int(old.info("replication")["repl_backlog_histlen"]) < 4 * 300000, 60, "the committed log is cut")


@test("backups and the log archive of a rewound node restore the new history", seconds=240)
def _() -> None:
    snapshots.need_tool()
    repository = snapshots.Repository()
    with pair(lambda c: big_keys.pour(c, big_keys.fill_commands("zset", "zset", 0, 2000))) as (old, new):
        repository.backup(old)
        run(old, writes(("CONFIG", "SET", "archive-repository", repository.path, "archive-interval", 1)))
        diverge(old, new, writes("ZADD zset 1 lost", "SET lost 1"))
        snapshots.archived(old)
        rejoin(old, new)
        run(old, writes("REPLICAOF NO ONE"))
        repository.backup(old)
        run(old, writes("ZADD zset 2 archived"))
        snapshots.archived(old)
        wanted = snapshots.digest(old)
    with repository.restore("latest", "--until=latest", **OPTIONS) as restored:
        equal(snapshots.digest(restored), wanted)


@test("a master archives its log when a replica has rewound, because that one could not do it in its place")
def archived_after_rewind() -> None:
    snapshots.need_tool()
    repository = snapshots.Repository()
    with pair() as (old, new):
        repository.backup(old)
        diverge(old, new, writes("SET lost 1"))
        run(new, writes(("CONFIG", "SET", "archive-repository", repository.path)))
        snapshots.set_interval(new, 3600)
        run(new, writes("SET unarchived 1"))
        rejoin(old, new)
        wait_until(lambda: new.info("archive")["archive_lag_bytes"] == "0", 60, "the log before the rewind is archived")


@test("in a cluster, a master that was replaced while it was down rewinds when it returns", seconds=240)
def _() -> None:
    if subject_is_redis():
        skip("Redis does not rewind")
    with Cluster(6, replicas=1, cluster_node_timeout=600000, **OPTIONS) as cluster, contextlib.ExitStack() as stack:
        ready(cluster)
        old, new = pairs(cluster)[0]
        tag = cluster.tags_of(old)[0]
        run(old, writes(*(f"SET {{{tag}}}{i} shared" for i in range(100))))
        wait_caught_up(new, old)
        new.stop()
        run(old, writes(f"SET {{{tag}}}1 lost", f"DEL {{{tag}}}2"))
        old.kill()
        c = stack.enter_context(new.start().connect())
        wait_until(lambda: c.command("CLUSTER", "FAILOVER", "TAKEOVER") and role(new) == "master", 60, "the replica takes over")
        wait_until(lambda: c.command("SET", f"{{{tag}}}3", "later")[0] == "+", 60, "it accepts writes")
        wait_linked(old.start())
        equal(counters(old), {"rewinds": 1, "rewind_keys": 2, "rewind_fallbacks": 0}, log_of(old))
        wait_caught_up(old, new)
        equal(snapshots.digest(old), snapshots.digest(new))
