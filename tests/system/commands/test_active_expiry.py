"""Whatever has expired is deleted in the background, although no client reads it again.

The keys are spread over many slots. A neighbour's expiry would make the server look at the whole slot, and so hide a forgotten key.
"""
import os
import random
import time
from typing import Callable

from harness.cluster import Cluster
from harness.moving import move, ranges_of
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection
from harness.runner import equal, test
from harness.seed import seed
from harness.server import Server, wait_until

SEED = seed(67)
TURNS = int(os.environ.get("CAIRN_TURNS", "1"))
KEYS, ROUNDS, TTL_MS_MAX = 300, 6, 2500
OPTIONS = {"enable_debug_command": "yes", "repl_diskless_sync_delay": 0}


def make_cold(c: Connection) -> None:
    c.must("DEBUG", "DRAIN")
    c.must("DEBUG", "EVICT")


def wait_empty(server: Server) -> None:
    wait_until(lambda: not server.info("keyspace"), 30, "all keys are deleted")


@test("a hash with a TTL is deleted although one of its fields expired first")
def _() -> None:
    with Server(**OPTIONS) as server, server.connect() as c:
        for cold in (False, True):
            c.pipeline([("HSET", "h", "a", 1, "b", 2), ("HPEXPIRE", "h", 300, "FIELDS", 1, "a"), ("PEXPIRE", "h", 900)])
            if cold:
                make_cold(c)
            wait_empty(server)
        equal(server.info("stats")["expired_keys"], "2")


@test("a hash that left memory is deleted although the field that was to expire first is gone")
def _() -> None:
    with Server(**OPTIONS) as server, server.connect() as c:
        c.pipeline([("HSETEX", "h", "PX", 500, "FIELDS", 1, "a", 1), ("HSETEX", "h", "PX", 2500, "FIELDS", 1, "b", 2), ("HDEL", "h", "a")])
        make_cold(c)
        c.must("HLEN", "h")
        time.sleep(1.2)
        make_cold(c)
        wait_empty(server)


def any_change(rng: random.Random, name: str, has_key_ttl: bool, databases: bool) -> list[str]:
    """Commands after which the key has a TTL, or else each of its fields has one."""
    key, other = rng.sample((f"{{{name}}}a", f"{{{name}}}b"), 2)
    field, ttl = rng.choice("xyz"), rng.randrange(1, TTL_MS_MAX)
    lines = 3 * [f"HSETEX {key} PX {ttl} FIELDS 1 {field} v"]
    lines += [f"HPEXPIRE {key} {ttl} FIELDS 1 {field}", f"HDEL {key} {field}", f"HLEN {key}", f"PEXPIRE {key} {ttl}", f"PERSIST {key}",
              f"RENAME {key} {other}", f"COPY {key} {other} REPLACE"]
    if databases:
        lines += [f"MOVE {key} 1"]
    if not has_key_ttl:
        return [rng.choice(lines)]
    lines += [f"HSET {key} {field} v", f"HPERSIST {key} FIELDS 1 {field}", f"SET {key} v KEEPTTL"]
    return [rng.choice(lines), f"PEXPIRE {key} {rng.randrange(1, TTL_MS_MAX)} NX"]


def change_all(server: Server, rng: random.Random, names: list[str], databases: bool = True) -> None:
    with server.connect() as c:
        for _ in range(ROUNDS):
            c.pipeline([line.split() for i, name in enumerate(names) for _ in range(rng.randrange(5))
                        for line in any_change(rng, name, i % 2 == 0, databases)])
            let_time_pass(c, rng)


def let_time_pass(c: Connection, rng: random.Random) -> None:
    for step in ("DRAIN", "EVICT"):
        time.sleep(rng.uniform(0, 0.2))
        if rng.random() < 0.6:
            c.must("DEBUG", step)


def all_expires(server: Server, rng: random.Random) -> None:
    with server.connect() as c:
        for _ in range(ROUNDS):
            let_time_pass(c, rng)
    wait_empty(server)


def add_random_test(when: str, run: Callable[[random.Random], None]) -> None:
    @test(f"keys and fields with random TTLs are all deleted {when}", seconds=120 * TURNS)
    def _() -> None:
        print(f"      CAIRN_SEED={SEED}")
        rng = random.Random(SEED)
        for _ in range(TURNS):
            run(rng)


def through_restarts(rng: random.Random) -> None:
    with Server(**OPTIONS) as server:
        for kill in (None, False, True):
            change_all(server, rng, [str(i) for i in range(KEYS)])
            if kill is not None:
                server.restart(kill=kill)
            all_expires(server, rng)


def through_promotion(rng: random.Random) -> None:
    """One half of the keys comes with the full sync, and the other with the stream."""
    with Server(**OPTIONS) as master, Server(**OPTIONS) as replica, replica.connect() as r:
        change_all(master, rng, [f"copied{i}" for i in range(KEYS)])
        follow(replica, master)
        change_all(master, rng, [f"streamed{i}" for i in range(KEYS)])
        wait_caught_up(replica, master)
        let_time_pass(r, rng)
        r.must("REPLICAOF", "NO", "ONE")
        all_expires(replica, rng)


def through_migration(rng: random.Random) -> None:
    with Cluster(3, cluster_allow_replica_migration="no", **OPTIONS) as cluster:
        source, target = cluster.nodes[:2]
        change_all(source, rng, cluster.tags_of(source, KEYS), databases=False)
        move(cluster, source, target, *ranges_of(cluster, source))
        all_expires(target, rng)


add_random_test("while a node runs, after a restart and after kill -9", through_restarts)
add_random_test("by a promoted replica", through_promotion)
add_random_test("after a slot migration", through_migration)
