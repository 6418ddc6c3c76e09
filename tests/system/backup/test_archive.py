"""The archived log: a backup and what masters wrote since become the data of any moment."""
import os
import random
import subprocess
import time

from harness.clock import Clock
from harness.cluster import Cluster
from harness.disk import small_disk
from harness.runner import equal, test, true
from harness.seed import seed
from harness.server import Server, wait_until
from harness.snapshots import Repository, archived, archiving, digest, flipped, need_tool, utc

SEED = seed(29)
INSTANTS = 20
HOUR = 3600
APART_S = 0.02                      # the log counts whole milliseconds


def segments(repository: Repository) -> list[str]:
    return [n for _, _, names in os.walk(os.path.join(repository.path, "log")) for n in names if n.endswith(".log")]


def change(c: object, rng: random.Random) -> None:
    """One atomic change; now and then everything goes."""
    key, kind = f"key {rng.randrange(30)}", rng.randrange(100)
    words = (["FLUSHALL"] if kind < 2 else ["DEL", key] if kind < 20 else ["SET", key, rng.random()] if kind < 60 else
             ["SUNIONSTORE", "union", "set 1", "set 2"] if kind < 65 else ["SADD", f"set {kind % 3}", rng.randrange(1000)])
    c.must(*words)                  # type: ignore[attr-defined]


@test("twenty random instants are restored as they were, from whichever backup is nearest", seconds=400)
def _() -> None:
    need_tool()
    repository, rng = Repository(), random.Random(SEED)
    history: list[tuple[float, object]] = []
    with Server(**archiving(repository)) as node:
        repository.backup(node)
        with node.connect() as c:
            for i in range(300):
                change(c, rng)
                history.append((time.time() + APART_S / 2, c.must("DEBUG", "DIGEST")))
                time.sleep(APART_S)
                if i in (100, 200):
                    repository.backup(node)
                if i == 150:                                      # a start goes on with the archive
                    node.restart()
                    c = node.connect()
        archived(node)
    true("status:ok" in repository.run("verify"), "whole")
    log = sorted(os.path.join(base, n) for base, _, names in os.walk(os.path.join(repository.path, "log")) for n in names)
    true(len(log) > 5, str(log))
    for path in log:
        with flipped(path, rng):
            true("status:damaged" in repository.run("verify", status=1), f"seed {SEED}: a bit of {path}")
    for at, wanted in sorted(rng.sample(history, INSTANTS)):
        with repository.restore("latest", f"--until={utc(at)}", enable_debug_command="yes") as restored:
            equal(digest(restored), wanted, f"seed {SEED}, {utc(at)}")
    for when, wanted in ((utc(time.time() + HOUR), "only"), ("2020-01-01 00:00:00", "no backup from before")):
        true(wanted in repository.run("restore", f"--until={when}", "latest", repository.path + "-x", status=1), when)


@test("the keys of a wrong FLUSHALL come back as they were a moment before it")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as node:
        repository.backup(node)
        with node.connect() as c:
            for i in range(50):
                c.must("SET", f"key:{i}", i)
            time.sleep(APART_S)
            moment = time.time()
            time.sleep(APART_S)
            c.must("FLUSHALL")
            archived(node)
            text = repository.run("restore", "--keys=*", f"--until={utc(moment)}", f"--port={node.port}", "latest")
            true("50 keys restored" in text, text)
            equal(c.must("GET", "key:49"), b"49")


@test("a restore has the writes to databases that were first used after the backup, and keeps them through kill -9")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as node, node.connect() as c:
        c.must("SET", "before", 1)
        c.must("DEBUG", "DRAIN")
        repository.backup(node)
        for words in (("MOVE", "before", 3), ("SELECT", 5), ("RPUSH", "list", "a", "b"), ("SWAPDB", 5, 6), ("SET", "five", 5),
                      ("SELECT", 7), ("SET", "flushed", 1), ("FLUSHDB",), ("INCR", "seven")):
            c.must(*words)
        archived(node)
        wanted = digest(node), node.info("keyspace")
    with repository.restore("latest", "--until=latest", enable_debug_command="yes") as restored:
        equal((digest(restored), restored.info("keyspace")), wanted)
        restored.restart(kill=True)
        equal((digest(restored), restored.info("keyspace")), wanted, "after kill -9")


@test("after a failover the archive goes on with the new master's log")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as master, Server(**archiving(repository), replicaof=["127.0.0.1", str(master.port)]) as replica:
        wait_until(lambda: replica.info("replication").get("master_link_status") == "up", 60, "the replica follows")
        repository.backup(master)
        with master.connect() as c:
            for i in range(100):
                c.must("SET", f"old:{i}", i)
            c.must("SET", "last", "of the old master")
            wait_until(lambda: digest(replica) == digest(master), 30, "the replica has all")
        master.kill()
        with replica.connect() as c:
            c.must("REPLICAOF", "NO", "ONE")
            for i in range(100):
                c.must("SET", f"new:{i}", i)
        archived(replica)
        wanted = digest(replica)
    with repository.restore("latest", "--until=latest", enable_debug_command="yes") as restored:
        equal(digest(restored), wanted)


@test("prune deletes the log from before the oldest backup, while a node adds to it")
def _() -> None:
    need_tool()
    repository = Repository()
    with Clock() as clock, Server(env=clock.env, **archiving(repository)) as node, node.connect() as c:
        clock.set(-3 * HOUR)
        repository.backup(node)
        for i in range(3):                                        # a segment each
            c.must("SET", f"old:{i}", i)
            archived(node)
        clock.set(0)
        c.must("SET", "later", 1)
        archived(node)
        repository.backup(node)
        before = len(segments(repository))
        c.must("SET", "after", 1)
        repository.run("prune", "--keep-last=1")
        true(0 < len(segments(repository)) < before - 1, f"{before} segments, and {segments(repository)}")
        archived(node)
        wanted = digest(node)
        true("status:ok" in repository.run("verify"), "whole")
    with repository.restore("latest", "--until=latest", enable_debug_command="yes") as restored:
        equal(digest(restored), wanted)


@test("a full repository stops nobody; its gap is reported, and ends with the next backup")
def _() -> None:
    need_tool()
    small = small_disk(100)
    repository = Repository()
    repository.path = os.path.join(small, "backups")
    try:
        with Server(**archiving(repository), **{"archive-lag-max": "2mb", "wal-retention-bytes": "0", "wal-segment-bytes": "1mb",
                                                "wal-floor-bytes-max": "1mb"}) as node:
            repository.backup(node)
            archived(node)
            filler = os.path.join(small, "filler")
            with open(filler, "wb") as f:
                os.posix_fallocate(f.fileno(), 0, os.statvfs(small).f_bavail * os.statvfs(small).f_frsize)
            with node.connect() as c:
                for i in range(60):
                    c.pipeline([("SET", f"key:{k}", os.urandom(2000)) for k in range(i * 100, i * 100 + 100)])
                wait_until(lambda: "space" in node.info("archive")["archive_last_error"], 60, "the error is in INFO")
                wait_until(lambda: int(node.info("cairn")["wal_bytes"]) < 8 << 20, 60, "the log is not kept for ever")
                equal(c.must("DBSIZE"), 6000)
                wait_until(lambda: node.info("archive")["archive_gaps"] != "0", 60, "the gap is reported while the repository is full")
                for _ in range(3):
                    c.must("CONFIG", "SET", "archive-repository", repository.path)
                    wait_until(lambda: node.info("archive")["archive_settings_pending"] == "0", 60, "the node has tried again")
                os.unlink(filler)
                archived(node)
                equal(node.info("archive")["archive_gaps"], "1", "further attempts do not count the same gap again")
                true("gap" in repository.run("restore", "--until=latest", "latest", os.path.join(small, "x"), status=1), "it is noticed")
                true("status:gap" in repository.run("verify", status=1), "by verify too")
                repository.backup(node)
                c.must("SET", "after", "the backup")
                archived(node)
                true("gap:" in repository.run("verify"), "a gap that a backup has ended is still named")
        with repository.restore("latest", "--until=latest") as restored, restored.connect() as c:
            equal((c.must("GET", "after"), c.must("DBSIZE")), (b"the backup", 6001))
    finally:
        subprocess.run(["umount", "-l", small], check=False)


@test("the latest moment of a cluster has no write without those before it, though one master's archive ends early", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        repository.backup(cluster.nodes[0])
        keys = [f"{{{cluster.tags_of(node)[0]}}}step" for node in cluster.nodes]

        def step(number: int, archivers: list[Server]) -> None:
            for node, key in zip(cluster.nodes, keys):
                with node.connect() as c:
                    c.must("SET", key, number)
            for node in archivers:
                archived(node)

        step(1, cluster.nodes)
        with cluster.nodes[0].connect() as c:
            c.must("CONFIG", "SET", "archive-repository", repository.path + "-away")
        wait_until(lambda: "not a repository" in cluster.nodes[0].info("archive")["archive_last_error"], 60, "its archive has ended")
        time.sleep(APART_S)
        step(2, cluster.nodes[1:])
    for until, wanted in (("latest", [b"1", b"1", b"1"]), ("all", [b"1", b"2", b"2"])):
        with Server() as one, one.connect() as c:
            text = repository.run("restore", f"--until={until}", "--keys=*", f"--port={one.port}", "latest")
            equal(c.must("MGET", *keys), wanted, text)
            equal(cluster.nodes[0].address in text, until == "latest", text)
