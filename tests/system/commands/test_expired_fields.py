"""Commands that meet hash fields which have expired but are not removed yet: the master, its replicas and its log must agree."""
import itertools
import time
from typing import Any

from harness import dump
from harness.peers import redis8
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, plain
from harness.runner import equal, test, true
from harness.server import Server, wait_until

FAR_MS = 4_000_000_000_000

# In every hash the fields x and y have expired. The shapes differ in their live fields.
SHAPES: dict[str, list[str]] = {"none": [], "one": ["a"], "few": ["a", "b"], "many": ["a", *(f"f{i}" for i in range(140))]}

# K is the hash, and OTHER is a key of its own.
COMMANDS = [
    "HSET K x 1", "HSET K x 1 y 2", "HSET K a 1 x 2", "HSET K n 1 x 2 y 3 x 4", "HMSET K x 1 y 2 a 3", "HSETNX K x 1", "HSETNX K n 1",
    "HINCRBY K x 1", "HINCRBYFLOAT K x 1.5", "HDEL K x", "HDEL K x y", "HDEL K a x", "HDEL K x a y", "HDEL K a b x x y",
    "HGETDEL K FIELDS 3 a x y", "HGETDEL K FIELDS 1 x", f"HGETEX K PXAT {FAR_MS} FIELDS 2 x a", "HGETEX K PXAT 1 FIELDS 3 a x y",
    "HGETEX K PERSIST FIELDS 2 x a", "HPERSIST K FIELDS 2 a x", f"HPEXPIREAT K {FAR_MS} FIELDS 3 x a y", "HPEXPIRE K 0 FIELDS 3 a x y",
    "HSETEX K FIELDS 2 x 1 y 2", "HSETEX K KEEPTTL FIELDS 3 a 1 x 2 y 3", f"HSETEX K PXAT {FAR_MS} FIELDS 3 n 1 x 2 y 3",
    "HSETEX K PXAT 1 FIELDS 2 x 1 y 2", "HSETEX K PXAT 1 FIELDS 3 a 1 x 2 y 3", "HSETEX K FNX KEEPTTL FIELDS 2 x 1 y 2",
    "HSETEX K FXX FIELDS 2 x 1 y 2", "HDEL K x; HINCRBY K y 1", "HDEL K y; HSETNX K x 1", "HDEL K x; HINCRBYFLOAT K y 1; PERSIST K",
    "COPY K OTHER; HSET OTHER x 1 y 2", "COPY K OTHER", "RENAME K OTHER; HDEL OTHER a x", "MOVE K 3",
    "RPUSH OTHER K; SORT OTHER BY *->x GET *->a GET *->x STORE OTHER",
]


def expire_x_and_y(c: Connection, hashes: dict[str, list[str]]) -> None:
    """Each hash gets a TTL, its live fields, and two fields that have expired when this returns. Active expiry must be off."""
    for key, fields in hashes.items():
        c.pipeline([("HSET", key, *(word for field in ["x", "y", *fields] for word in (field, "10"))), ("PEXPIREAT", key, FAR_MS),
                    ("HPEXPIRE", key, 1, "FIELDS", 2, "x", "y")])
    for key in hashes:
        wait_until(lambda: c.must("HEXISTS", key, "x") == 0, 30, "the fields have expired", 0.001)


def state(server: Server) -> list[Any]:
    """The keys of both databases, with the counts of INFO and the number of fields that each hash stores."""
    found: list[Any] = [{name: text.split(",")[:2] for name, text in server.info("keyspace").items()}]
    with server.connect() as c:
        for db in (0, 3):
            c.must("SELECT", db)
            content = dump.dump(c)
            found.append({key: (entry, c.must("HLEN", key) if entry[0] == b"hash" else 0) for key, entry in content.items()})
    return found


def same(got: list[Any], wanted: list[Any], who: str) -> None:
    for left, right in zip(got, wanted):
        for key in left.keys() | right.keys():
            equal(left.get(key), right.get(key), f"{key!r} of {who}")


def run_all_commands(master: Server) -> None:
    with master.connect() as c:
        c.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        for place in ("memory", "disk"):
            cases = {f"{place}/{shape}/{how}/{i}": (shape, how, line)
                     for shape, how, (i, line) in itertools.product(SHAPES, ("alone", "multi"), enumerate(COMMANDS))}
            expire_x_and_y(c, {key: SHAPES[shape] for key, (shape, _, _) in cases.items()})
            if place == "disk":
                c.must("DEBUG", "DRAIN")
                c.must("DEBUG", "EVICT")
            for key, (_, how, line) in cases.items():
                commands = [[{"K": key, "OTHER": key + "/other"}.get(word, word) for word in part.split()] for part in line.split(";")]
                replies = c.pipeline([["MULTI"], *commands, ["EXEC"]])[-1][1] if how == "multi" else c.pipeline(commands)
                true(all(kind != "-" for kind, _ in replies), f"{line} on {key} answers {replies}")


@test("master, replica and replay agree after every command that meets expired fields")
def _() -> None:
    with Server(enable_debug_command="yes") as master, Server() as replica:
        follow(replica, master)
        run_all_commands(master)
        wait_caught_up(replica, master)
        same(state(replica), state(master), "the replica")
        with master.connect() as c:
            c.must("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        wait_swept(master)
        wait_caught_up(replica, master)
        wanted = state(master)
        same(state(replica), wanted, "the replica after active expiry")
        for server in (replica, master):
            server.restart(kill=True)
            same(state(server), wanted, "a server after kill -9")


def wait_swept(server: Server) -> None:
    def swept() -> bool:
        return all(count == sum(isinstance(pair, tuple) for pair in entry[1])
                   for db in state(server)[1:] for entry, count in db.values() if entry[0] == b"hash")
    wait_until(swept, 60, "all expired fields are removed")


@test("a Redis 8 replica agrees after every command that meets expired fields")
def _() -> None:
    with Server(enable_debug_command="yes") as master, redis8(appendonly="no", enable_debug_command="yes") as replica:
        follow(replica, master)
        run_all_commands(master)
        with master.connect() as c, replica.connect() as r:
            c.must("DEBUG", "SET-ACTIVE-EXPIRE", 1)
            wait_swept(master)
            wait_caught_up(replica, master)
            same(state(replica), state(master), "Redis")
            equal(r.must("DEBUG", "DIGEST"), c.must("DEBUG", "DIGEST"))


@test("an expired field counts as missing, and a hash loses its TTL with its last field")
def _() -> None:
    with Server(enable_debug_command="yes", notify_keyspace_events="Khgn") as server, server.connect() as c, server.connect() as events:
        c.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        expire_x_and_y(c, {"last": [], "live": ["a", "b"], "past": [], "sorted": ["a"]})
        events.must("SUBSCRIBE", "__keyspace@0__:last")
        equal([c.must("HSET", "last", "x", 1, "y", 2), c.must("PTTL", "last")], [2, -1])
        equal([plain(events.read())[2] for _ in range(4)], [b"hexpired", b"del", b"new", b"hset"])
        equal([c.must("HDEL", "live", "a", "x"), c.must("HINCRBY", "live", "y", 1), c.must("PEXPIRETIME", "live")], [1, 1, FAR_MS])
        equal([c.must("HSETEX", "past", "PXAT", 1, "FIELDS", 2, "x", 1, "y", 1), c.must("EXISTS", "past")], [1, 0])
        c.must("RPUSH", "names", "sorted")
        equal(c.must("SORT", "names", "BY", "nosort", "GET", "*->a", "GET", "*->x"), [b"10", None])


@test("expired fields of a restored hash are removed, however large its payload is")
def _() -> None:
    with Server(enable_debug_command="yes") as server, server.connect() as c:
        for count in (1, 5000):
            c.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
            expire_x_and_y(c, {"source": [f"{i}-{time.time_ns()}" for i in range(count)]})
            payload = c.must("DUMP", "source")
            c.must("DEL", "source")
            c.must("DEBUG", "SET-ACTIVE-EXPIRE", 1)
            c.must("RESTORE", f"copy{count}", 0, payload)
            wait_until(lambda: c.must("HLEN", f"copy{count}") == count, 30, "the expired fields are removed")


@test("a hash on disk whose fields have expired is removed without being read, after a restart and after a full sync")
def _() -> None:
    with Server(enable_debug_command="yes") as master, Server() as replica:
        with master.connect() as c:
            c.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
            for key in ("a", "b", "c"):
                c.must("HSETEX", key, "PX", 300, "FIELDS", 1, "f", "v")
            c.must("SET", "stays", 1)
        follow(replica, master)
        with replica.connect() as r:
            equal(r.must("DBSIZE"), 4)
            r.must("REPLICAOF", "NO", "ONE")
            wait_until(lambda: r.must("DBSIZE") == 1, 60, "the promoted replica has removed the hashes")
        master.restart()
        with master.connect() as c:
            wait_until(lambda: c.must("DBSIZE") == 1, 60, "the restarted master has removed the hashes")
