"""Damaged files: they are noticed, are never passed on, and are replaced or repaired."""
import contextlib
import glob
import os
import random
import shutil
import subprocess
import sys
import time
from typing import Iterator

from harness import http
from harness.cluster import Cluster
from harness.damaging import KEYS, OPTIONS, field, fill, flip, must, salvage, scrub, value_of
from harness.library import shared_library
from harness.one_shard import make_shard
from harness.proxy import Proxy
from harness.replicas import Writer, check_promoted_only_on_demand, check_refuses_reads, follow, wait_caught_up, wait_linked
from harness.resp import plain
from harness.runner import equal, test, true
from harness.seed import seed
from harness.server import ROOT, Server, wait_until

SEED = seed(58)


def is_filled(node: Server) -> bool:
    """With a short node timeout a busy machine may make the cluster refuse writes for a moment."""
    fill(node)
    return bool(must(node, "DBSIZE") == len(KEYS))


def wait_field(node: Server, name: str, value: str) -> None:
    wait_until(lambda: field(node, name) == value, 30, f"{name}:{value}")


def damage(node: Server, *keys: str) -> None:
    """The node restarts with nothing in memory, and with a wrong byte in the value of each key."""
    equal(node.stop(), 0)
    for key in keys:
        flip(node, "store/*.sst", value_of(key)[-20:])
    node.start()


def unreadable(node: Server) -> list[str]:
    """Every other key must have its value."""
    with node.connect() as c:
        c.command("READONLY")
        replies = c.pipeline([("GET", key) for key in KEYS])
    bad = [key for key, reply in zip(KEYS, replies) if reply[0] == "-" and reply[1].startswith(b"ERR corrupt")]
    equal([key for key, reply in zip(KEYS, replies) if key not in bad and not plain(reply).startswith(value_of(key))], [], "wrong values")
    return bad


@test("a non-blocking read that returns nothing is no damage")
def _() -> None:
    with Server() as node:
        fill(node)
        node.env = {"LD_PRELOAD": shared_library("empty_reads")}
        node.restart()
        with node.connect() as c:
            equal([c.must("GET", key) for key in KEYS[::10]], [value_of(key) for key in KEYS[::10]])
        equal(field(node, "damage_failed_reads"), "0")


@test("INTEGRITY refuses wrong arguments and transactions, and changes nothing on a healthy node")
def _() -> None:
    with Server() as node, node.connect() as c:
        c.must("SET", "a", "1")
        view = c.must("INTEGRITY", "VIEW", "BEGIN")[0]
        for words in (("SCRUB", "NOW"), ("SCRUB", "CANCEL"), ("REPAIR", "ALL"), ("KEYS", "*"), ("VIEW", "SUMS"), ("VIEW", "SUMS", view ^ 1),
                      ("VIEW", "END", "x"), ("VIEW", "NAMES", view, 0, 16384), ("VIEW", "NAMES", view, -1, 0), ("VIEW", "NAMES", view)):
            equal(c.command("INTEGRITY", *words)[0], "-", str(words))
        equal(c.must("INTEGRITY", "VIEW", "NAMES", view, 9999, 0), [0, []])
        for words in (("KEYS",), ("REPAIR",), ("VIEW", "BEGIN")):
            equal([reply[0] for reply in c.pipeline([("MULTI",), ("INTEGRITY", *words), ("EXEC",)])], ["+", "-", "-"], str(words))
        c.must("FLUSHALL")
        equal(c.must("INTEGRITY", "VIEW", "SUMS", view)[1][0][:3], [0, 15495, 1], "the view keeps its key")
        equal((salvage(node, "KEYS")[0], salvage(node, "REPAIR")[0], scrub(node)), (set(), set(), "ok"))
        equal(node.stop(), 0, "with an open view")


@test("damage shows in INFO, the metrics and /health, also after a restart, and the keys can be listed, overwritten and deleted")
def _() -> None:
    with Server(**http.with_port(**OPTIONS)) as node:
        fill(node)
        payload = must(node, "DUMP", "key0")
        damage(node, "key7")
        equal(http.get(node, "/health")[0], 200)
        bad = unreadable(node)
        true("key7" in bad and 7 < len(bad) < 100, f"the keys of one block: {bad}")
        wait_field(node, "damaged", "1")
        for _ in range(2):
            equal((http.metrics(node)["cairn_damaged"][()], http.get(node, "/health/ready")[0]), (1, 200))
            equal(http.get(node, "/health"), (503, '{"status": "damaged", "role": "master", "causes": "damaged"}\n'))
            node.restart(kill=True)
        equal(salvage(node, "KEYS")[0], set(bad))
        with node.connect() as c:
            for words in (("APPEND", bad[0], "x"), ("SET", bad[0], "x", "NX"), ("SET", bad[0], "x", "GET"), ("MSETNX", bad[0], "x"),
                          ("RESTORE", bad[0], 0, payload)):
                true(c.command(*words)[1].startswith(b"ERR corrupt"), f"{words[0]} depends on the old value")
            true(c.command("RESTORE", bad[0], 0, "garbage", "REPLACE")[0] == c.command("GET", bad[0])[0] == "-", "nothing has changed")
            c.must("SET", bad[0], "new")
            c.must("SET", bad[1], "new", "EX", 1000)
            c.must("MSET", bad[2], "new", "key0", "new")
            c.must("EVAL", "return redis.call('SETEX', KEYS[1], 1000, 'new')", 1, bad[3])
            c.must("RESTORE", bad[4], 0, payload, "REPLACE")
            equal(c.must("DEL", bad[5], bad[6]), 2)
        node.restart(kill=True)
        equal(must(node, "MGET", *bad[:7]), [b"new"] * 4 + [value_of("key0"), None, None])
        equal((salvage(node, "KEYS")[0], must(node, "DBSIZE")), (set(bad[7:]), len(KEYS) - 2))


@test("INTEGRITY REPAIR deletes exactly the unreadable keys, brings back no older value, and leaves a node that can be copied")
def _() -> None:
    with Server(**OPTIONS) as node:
        with node.connect() as c:
            c.pipeline([("SET", key, "older") for key in KEYS[::2]])
            c.must("DEBUG", "DRAIN")
            members = [value_of(f"member{i}") for i in range(2000)]
            for name in ("list", "whole list"):
                c.must("RPUSH", name, *(members if name == "list" else [m[::-1] for m in members]))
        fill(node)
        damage(node, "key8", "key2001", "member1000")
        equal(scrub(node), "damaged")
        bad = set(unreadable(node))
        listed, figures = salvage(node, "KEYS")
        equal((listed, figures[b"damaged-blocks"]), (bad | {"list"}, 3))
        with Server(replicaof=["127.0.0.1", node.port], **OPTIONS) as replica:
            wait_until(lambda: "damaged files" in field(replica, "master_link_last_error"), 30, "the full sync is refused")
            deleted, figures = salvage(node, "REPAIR")
            equal((deleted, figures[b"unnamed-keys"], field(node, "damaged")), (listed, 0, "0"))
            wait_linked(replica)
            node.restart(kill=True)
            for each in (node, replica):
                equal(must(each, "MGET", *KEYS), [None if key in bad else value_of(key) for key in KEYS])
                equal((must(each, "DBSIZE"), len(must(each, "LRANGE", "whole list", 0, -1))), (len(KEYS) - len(bad) + 1, 2000))
                equal(scrub(each), "ok")


@test("INTEGRITY REPAIR directly after a failed read repairs the file of that read")
def _() -> None:
    with Server(**OPTIONS) as node:
        fill(node)
        damage(node, "key7")
        with node.connect() as c:
            failed, repaired = c.pipeline([("GET", "key7"), ("INTEGRITY", "REPAIR")])
        equal(failed[0], "-")
        true(b"key7" in repr(repaired).encode(), str(repaired))
        equal((must(node, "GET", "key7"), field(node, "damaged")), (None, "0"))


@test("a repair counts the keys whose names are gone, and keeps those that are still in memory")
def _() -> None:
    rng = random.Random(SEED)
    with Server(**OPTIONS) as node:
        fill(node)
        node.restart()
        cached = set(KEYS[::3])
        must(node, "MGET", *cached)
        path = max(glob.glob(node.folder + "/store/*.sst"), key=os.path.getsize)
        with open(path, "r+b") as f:
            f.seek(rng.randrange(200000))
            f.write(bytes(20000))
        equal(scrub(node), "damaged")
        deleted, figures = salvage(node, "REPAIR")
        node.restart(kill=True)
        values = dict(zip(KEYS, must(node, "MGET", *KEYS)))
        gone = {key for key in KEYS if values[key] != value_of(key)}
        true(figures[b"unnamed-keys"] > 0 and deleted <= gone and not gone & cached, f"seed {SEED}: {figures}")
        equal({values[key] for key in gone}, {None})
        equal((len(gone), must(node, "DBSIZE")), (len(deleted) + figures[b"unnamed-keys"], len(KEYS) - len(gone)), f"seed {SEED}")
        equal(scrub(node), "ok")


@test("after a repair of the index of expiry times, keys and hash fields still expire in the background")
def _() -> None:
    with Server(**OPTIONS) as node:
        at_ms = int(time.time() * 1000) + 5000
        with node.connect() as c:
            c.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
            c.pipeline([("HSETEX", "{t}" + key, "PXAT", at_ms, "FIELDS", 1, "f", "v") for key in KEYS[::2]])
            c.pipeline([("SET", "{t}" + key, "v", "PXAT", at_ms) for key in KEYS[1::2]])
        equal(node.stop(), 0)
        flip(node, "store/*.sst", at_ms.to_bytes(8, "big") + b"{t}key2")
        node.start()
        equal(scrub(node), "damaged")
        equal(salvage(node, "REPAIR")[0], set())
        node.restart()
        wait_until(lambda: must(node, "DBSIZE") == 0, 30, "all keys are deleted")


def digests(node: Server) -> dict[bytes, bytes]:
    names = must(node, "KEYS", "*")
    return dict(zip(names, must(node, "DEBUG", "DIGEST-VALUE", *names)))


@test("after a wrong byte anywhere in a file and a repair, every key of every type is either as it was or gone")
def _() -> None:
    rng = random.Random(SEED)
    with Server(**OPTIONS) as node:
        for turn in range(int(os.environ.get("CAIRN_ROUNDS", "3"))):  # from the second on, some files are compressed
            with node.connect() as c:
                for i in rng.sample(range(400), 200):
                    words = [f"{turn} {rng.random()} {'x' * 40}" for _ in range(rng.choice((2, 2, 2, 10, 600)))]
                    scored = [w for k, word in enumerate(words) for w in (k, word)]
                    verb, *rest = [("SET", "".join(words)), ("RPUSH", *words), ("HSET", *words), ("SADD", *words), ("ZADD", *scored),
                                   ("XADD", "*", *words), ("SETEX", 1000, words[0]), ("DEL",)][rng.randrange(8)]
                    c.pipeline([("DEL", f"k{i}"), (verb, f"k{i}", *rest)])
            before = digests(node)
            node.restart()
            path = rng.choice([p for p in sorted(glob.glob(node.folder + "/store/*.sst")) if os.path.getsize(p) > 20000])
            with open(path, "r+b") as f:
                at = rng.randrange(os.path.getsize(path))
                byte = os.pread(f.fileno(), 1, at)[0]
                os.pwrite(f.fileno(), bytes([byte ^ 1 << rng.randrange(8)]), at)
            scrub(node)
            deleted, figures = salvage(node, "REPAIR")
            node.restart(kill=True)
            after, what = digests(node), f"seed {SEED}, turn {turn}, offset {at}"
            equal({name: before.get(name) for name in after}, after, what)
            gone = {name.decode() for name in before.keys() - after.keys()}
            equal((len(gone - deleted), must(node, "DBSIZE"), scrub(node)), (figures[b"unnamed-keys"], len(after), "ok"), what)


@test("a node goes on taking writes when a compaction or the replay of its log meets a damaged file")
def _() -> None:
    with Server(maxmemory="100mb", **OPTIONS) as node:
        fill(node)
        node.restart()
        must(node, "APPEND", "key7", "x")
        node.kill()
        flip(node, "store/*.sst", value_of("key7")[-20:])
        node.start()
        equal((field(node, "damaged"), field(node, "damage_skipped_changes")), ("1", "1"))
        reads = int(field(node, "damage_failed_reads"))
        with node.connect() as c:
            for i in range(20):  # each makes a file at level 0
                c.must("MSET", *[word for k in range(50) for word in (f"more{k}", i)])
                c.must("DEBUG", "DRAIN")
            wait_until(lambda: int(field(node, "damage_failed_reads")) > reads, 30, "a compaction fails")
            c.must("SET", "after", "1")
            c.must("DEBUG", "DRAIN")
        equal(field(node, "store_background_errors"), "0")
        true("key7" in salvage(node, "REPAIR")[0], "the key whose change was skipped")
        equal((field(node, "damaged"), must(node, "MGET", "key7", "more0", "after")), ("0", [None, b"19", b"1"]))


@test("a MOVE whose background copy meets damage is reported, leaves the replica's copy alone, and is refused once the damage is known")
def _() -> None:
    with Server(**OPTIONS) as node, Server(**OPTIONS) as replica:
        for name in ("first", "second"):
            must(node, "HSET", name, *(word for key in KEYS for word in (key, value_of(name + key) * 2)))
        follow(replica, node)
        wait_caught_up(replica, node)
        equal(node.stop(), 0)
        for name in ("first", "second"):
            flip(node, "store/*.sst", value_of(name + "key7")[-20:])
        node.start()
        wait_linked(replica)
        equal(must(node, "MOVE", "first", 1), 1)
        wait_field(node, "damage_skipped_changes", "1")
        wait_field(node, "set_moves_pending", "0")
        true('db=1 key="first"' in node.log_tail(), node.log_tail())
        wait_caught_up(replica, node)
        for _ in range(2):
            with node.connect() as c, replica.connect() as r:
                equal(c.command("MOVE", "second", 1)[0], "-")
                c.must("SELECT", 1)
                equal([c.command("EXISTS", "first")[0], c.must("DBSIZE"), field(node, "damaged")], ["-", 1, "1"])
                equal(salvage(node, "KEYS")[0], {"first", "second"})
                equal([r.must("SELECT", 1), len(r.must("HVALS", "first"))], [b"OK", len(KEYS)])
            node.restart()


@contextlib.contextmanager
def shard() -> Iterator[Cluster]:
    with Cluster(2, create=False, cluster_node_timeout=600000, **OPTIONS) as cluster:
        make_shard(cluster, fill)
        yield cluster


def wait_whole(replica: Server, master: Server) -> None:
    wait_until(lambda: field(replica, "damaged") == "0" and field(replica, "master_link_status") == "up", 30, "a fresh copy is in place")
    wait_caught_up(replica, master)
    equal(unreadable(replica), [])
    equal(must(replica, "DEBUG", "DIGEST"), must(master, "DEBUG", "DIGEST"))


@test("a damaged master hands over and takes a fresh copy, and so does a replica that is sent a change to an unreadable key")
def _() -> None:
    with shard() as cluster:
        first, second = cluster.nodes
        damage(first, "key7")
        equal(scrub(first), "damaged")
        wait_field(second, "role", "master")
        wait_whole(first, second)

        damage(first, "key8")
        wait_linked(first)
        cluster.wait_ok()
        must(second, "APPEND", "key8", "x")
        wait_until(lambda: int(field(second, "sync_full")) >= 2, 30, "the replica asks for a full sync")
        wait_whole(first, second)


@test("a replica that has skipped a change refuses reads and promotion and is not ready until its full sync, also after a restart")
def _() -> None:
    with Server(**OPTIONS) as master, Server(replicaof=["127.0.0.1", master.port], **http.with_port(**OPTIONS)) as replica:
        wait_linked(replica)
        fill(master)
        must(master, "HSET", "large", *(word for key in KEYS for word in (key, value_of("field-" + key))))
        wait_caught_up(replica, master)
        damage(master, "key8")
        equal(scrub(master), "damaged")         # so it gives no full sync
        damage(replica, "field-key7")
        wait_linked(replica)
        must(master, "HSET", "large", "key7", "new", "key2000", "new")
        wait_field(replica, "damage_skipped_changes", "1")
        with replica.connect() as c:
            equal(c.command("HGET", "large", "key2000")[1][:10], b"MASTERDOWN")
        check_refuses_reads(replica, "key7")
        equal(http.get(replica, "/health/ready"), (503, "syncing\n"))
        check_refuses_reads(replica.restart(kill=True), "key7")
        with master.connect() as c:             # a damaged replica reconnects now and then
            wait_until(lambda: c.command("FAILOVER")[0] == "+", 30, "the failover begins")
        wait_until(lambda: "failover_refused" in master.log_tail(), 60, "the replica refuses to take over")
        wait_field(master, "role", "master")
        check_promoted_only_on_demand(replica)


@test("a damaged replica is not erased by a master that has lost its disk")
def _() -> None:
    with shard() as cluster:
        master, replica = cluster.nodes
        master.kill()
        for name in ("log", "store"):
            shutil.rmtree(os.path.join(master.folder, name))
        damage(replica, "key7")
        equal(scrub(replica), "damaged")
        master.start()
        wait_field(replica, "role", "master")
        deleted = salvage(replica, "REPAIR")[0]
        wait_until(lambda: field(master, "master_link_status") == "up", 30, "the old master has a copy")
        equal(must(master, "DBSIZE"), len(KEYS) - len(deleted))


@test("a damaged replica is not elected unless an operator forces it")
def _() -> None:
    with Cluster(4, create=False, cluster_node_timeout=1000, cluster_require_full_coverage="no",
                 cluster_replica_no_failover="yes") as cluster:
        master, replica, *others = cluster.nodes
        for slot, node in enumerate(others):
            must(node, "CLUSTER", "ADDSLOTS", slot)
        must(master, "CLUSTER", "ADDSLOTSRANGE", 2, 16383)
        for node in cluster.nodes[1:]:
            must(node, "CLUSTER", "MEET", "127.0.0.1", master.port)
        cluster.wait_ok()
        must(replica, "CLUSTER", "REPLICATE", cluster.id_of(master))
        wait_until(lambda: is_filled(master), 30, "the keys are written")
        wait_linked(replica)
        wait_caught_up(replica, master)
        replica.restart()
        wait_linked(replica)
        master_id = cluster.id_of(master)
        wait_until(lambda: all(master_id == cluster.table(n).get(cluster.id_of(replica), {}).get("master") for n in others), 30, "all know")
        master.kill()
        flip(replica, "store/*.sst", value_of("key7")[-20:])
        equal(scrub(replica), "damaged")
        must(replica, "CONFIG", "SET", "cluster-replica-no-failover", "no")
        wait_until(lambda: "fail" in cluster.table(replica)[master_id]["flags"], 30, "the master has failed")
        with open(replica.log_path) as f:  # a candidate plans its election in the step that marks the master
            true("Start of election" not in f.read(), "the replica stands")
        must(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
        wait_field(replica, "role", "master")


@test("a file that nobody knew to be damaged is not passed on by a full sync or a slot move")
def _() -> None:
    with Cluster(2, create=False) as cluster:
        source, other = cluster.nodes
        must(source, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        must(source, "CLUSTER", "MEET", "127.0.0.1", other.port)
        cluster.wait_ok()
        fill(source)
        must(source, "SADD", "large", *[value_of(f"member{i}") for i in range(2000)])
        damage(source, "key7", "member1000")
        cluster.wait_ok()
        for count, key in enumerate(("key7", "large"), 1):
            slot = must(source, "CLUSTER", "KEYSLOT", key)
            must(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", cluster.id_of(other))
            wait_until(lambda: sum(b"failed" in job for job in must(source, "CLUSTER", "GETSLOTMIGRATIONS")) == count, 30, "the move fails")
            with source.connect() as c:
                equal(c.command("MIGRATE", "127.0.0.1", other.port, key, 0, 5000)[1][:11], b"ERR corrupt", f"MIGRATE of {key}")
            equal((cluster.owner(slot), must(other, "DBSIZE")), (source, 0))
    for files in ("yes", "no"):
        with Server(repl_copy_files=files) as master:
            fill(master)
            damage(master, "key7")
            with Server(replicaof=["127.0.0.1", master.port]) as replica:
                wait_until(lambda: "damaged files" in field(replica, "master_link_last_error"), 30, "the full sync fails and is refused")
                equal((field(master, "damaged"), must(replica, "DBSIZE")), ("1", 0))


@test("the scrub keeps to its rate, shows its progress, runs by itself, and has a damaged segment of the log deleted")
def _() -> None:
    with Server(scrub_rate=1000) as node:
        fill(node)
        node.restart()
        must(node, "INTEGRITY", "SCRUB")
        wait_until(lambda: int(field(node, "scrub_done_bytes")) > 0, 30, "the scrub has begun")
        info = node.info("integrity")
        true(info["scrub_in_progress"] == "1" and int(info["scrub_done_bytes"]) < 600000 < int(info["scrub_total_bytes"]), str(info))
        must(node, "INTEGRITY", "SCRUB", "CANCEL")
        wait_field(node, "scrub_in_progress", "0")
        equal(field(node, "scrub_last_time"), "0")

        must(node, "SET", "only in the log", value_of("last"))
        flip(node, "log/*.log", value_of("last"))
        must(node, "CONFIG", "SET", "scrub-rate", 0, "scrub-interval", 1)
        wait_field(node, "damaged_files_found", "1")
        wait_field(node, "damaged", "0")
        wait_field(node, "scrub_last_status", "ok")
        node.restart(kill=True)
        equal((must(node, "GET", "only in the log"), unreadable(node)), (value_of("last"), []))
        true(field(node, "scrub_last_time") != "0", "the time of the last scrub is remembered")


class Garbling(Proxy):
    """Changes one word of what the master sends."""
    garbles = True

    def from_server(self, so_far: int, data: bytearray, _sink: object) -> bytearray:
        return data.replace(b"garble", b"GARBLE") if self.garbles else data


def verify(node: Server, *options: str) -> tuple[int, str]:
    done = subprocess.run([sys.executable, os.path.join(ROOT, "tools", "cairn-cluster"), "verify", node.address, *options],
                          capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


@test("cairn-cluster verify finds a replica the same under load, names the keys that differ, and fails if it cannot compare")
def _() -> None:
    with shard() as cluster:
        master, replica = cluster.nodes
        writer = Writer(master, SEED, flushes=False)
        writer.start()
        try:
            for _ in range(3):
                before = writer.count
                wait_until(lambda: writer.count > before + 300, 30, "writes")
                status, text = verify(master)
                true(status == 0 and f"replica {replica.address} is the same" in text, f"seed {SEED}: {text}")
        finally:
            writer.stop()

        with Garbling(master.port) as proxy:
            must(master, "CONFIG", "SET", "cluster-announce-port", proxy.port)
            wait_until(lambda: field(replica, "master_port") == str(proxy.port), 30, "the replica follows through the proxy")
            wait_linked(replica)
            for stream in ("same", "other"):
                must(master, "XADD", stream, "1-1", "f", "v")
                must(master, "XGROUP", "CREATE", stream, "group", 0)
            for words in (("SET", "key1", "garble"), ("SET", b"{a}garble\xff\n", "x"), ("HSET", "hash", "field", "garble"),
                          ("XREADGROUP", "GROUP", "group", "reader", "STREAMS", "same", ">"),
                          ("XREADGROUP", "GROUP", "group", "garble", "STREAMS", "other", ">")):
                must(master, *words)
                wait_caught_up(replica, master)
            proxy.garbles = False
            status, text = verify(replica)
            must(master, "CONFIG", "SET", "cluster-announce-port", 0)
        equal((status, sorted(line.split(None, 2)[2] for line in text.splitlines() if line.startswith("    slot"))),
              (1, ['"hash" differs', '"key1" differs', '"other" differs', '"{a}GARBLE\\xff\\x0a" is only on the replica',
                   '"{a}garble\\xff\\x0a" is missing on the replica']), text)

        replica.kill()
        status, text = verify(master)
        true(status == 1 and "was NOT compared" in text, text)
