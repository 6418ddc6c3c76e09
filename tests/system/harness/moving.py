"""moving.py - what tests of moving slots share: opening and closing a slot by hand, and everything that a cluster holds."""
import collections
import functools
import logging
import random
import time

from redis.crc import key_slot

from harness import dump
from harness.cluster import cli
from harness.resp import Connection, encode, plain
from harness.runner import equal, true
from harness.server import wait_until

logging.getLogger("redis.cluster").setLevel(logging.CRITICAL) # it tells every MOVED with a traceback
SLOT = 12182 # of foo, and of everything with {foo}
_ADD = {1: "RPUSH", 2: "SADD", 3: "HSET", 4: "ZADD"}


def text(node, *words):
    """The reply as text, errors with their dash."""
    with node.connect() as c:
        return as_text(c.command(*words))


def as_text(reply):
    kind, value = reply
    if isinstance(value, list):
        return [as_text(r) for r in value]
    if isinstance(value, bytes):
        value = value.decode()
    return "-" + value if kind == "-" else value


def open_slot(c, source, target, slot=SLOT):
    equal(text(target, "CLUSTER", "SETSLOT", slot, "IMPORTING", c.id_of(source)), "OK")
    equal(text(source, "CLUSTER", "SETSLOT", slot, "MIGRATING", c.id_of(target)), "OK")


def close_slot(c, source, target, slot=SLOT):
    for node in [target, source] + [n for n in c.nodes if n not in (source, target)]:
        equal(text(node, "CLUSTER", "SETSLOT", slot, "NODE", c.id_of(target)), "OK")


def move_keys(source, target, slot=SLOT, *options):
    with source.connect() as x:
        while keys := x.must("CLUSTER", "GETKEYSINSLOT", slot, 10):
            x.must("MIGRATE", "127.0.0.1", target.port, "", 0, 60000, *options, "KEYS", *keys)


def rows_of(c, node):
    return c.table(node)[c.id_of(node)]["slots"]


def ranges_of(c, node):
    """The slots of a node, as it tells: [(first, last)]."""
    rows = [s for s in rows_of(c, node) if "[" not in s]
    return [(int(r.split("-")[0]), int(r.split("-")[-1])) for r in rows]


def numbers(connection, commands):
    return plain(("*", connection.pipeline(commands)))


@functools.cache
def _count_requests():
    return b"".join(encode(("CLUSTER", "COUNTKEYSINSLOT", slot)) for slot in range(16384))


def keys_per_slot(connection):
    """COUNTKEYSINSLOT of the slots that have keys. It includes the keys of a lost slot until they are deleted, in the background."""
    connection.send_raw(_count_requests())
    told = plain(("*", connection.read_many(16384)))
    return {slot: count for slot, count in enumerate(told) if count}


def check_counts(c, node, connection, scanned):
    """The node's counts equal those of a scan: in its own slots at once, and in the others when it has deleted what it lost."""
    told = keys_per_slot(connection)
    unscanned = told.keys() - scanned.keys()
    if unscanned and not any(first <= slot <= last for first, last in ranges_of(c, node) for slot in unscanned):
        wait_until(lambda: not any(numbers(connection, [("CLUSTER", "COUNTKEYSINSLOT", s) for s in unscanned])), 60,
                   f"{node.address} has deleted the keys of slots that it does not own")
        told = keys_per_slot(connection)
    equal(told, scanned, f"keys per slot on {node.address}")


def whole(c):
    """Everything in the cluster: {key: (type, content, expiry)}; no key on two nodes, counts of slots equal a scan."""
    everything = {}
    for node in c.nodes:
        with node.connect() as x:
            if "master" not in c.table(node)[c.id_of(node)]["flags"]:
                continue
            mine = dump.dump(x)
            twice = set(everything) & set(mine)
            true(not twice, f"on two nodes: {sorted(twice)[:5]}")
            counted = {}
            for key, slot in zip(mine, numbers(x, [("CLUSTER", "KEYSLOT", k) for k in mine])):
                counted[slot] = counted.get(slot, 0) + 1
            check_counts(c, node, x, counted)
            everything.update(mine)
    return everything


@functools.cache
def _elements(kind, count):
    return [word for n in range(count) for word in {1: (f"e{n}",), 2: (f"m{n}",), 3: (f"f{n}", f"v{n}"), 4: (str(n / 2), f"m{n}")}[kind]]


def fill(c, count, seed=1):
    """Keys of every type, some with an expiry, some large."""
    rng = random.Random(seed)
    commands = []
    for i in range(count):
        key, kind, many = f"key:{i}", i % 5, rng.choice([1, 3, 20, 300])
        commands.append(("SET", key, str(i) * many) if kind == 0 else (_ADD[kind], key, *_elements(kind, many)))
        if i % 3 == 0:
            commands.append(("PEXPIREAT", key, int(time.time() * 1000) + 3600_000 + i))

    def are_all_written():
        """Those that a node has redirected, or has refused while the cluster was down, are sent again."""
        nonlocal commands
        owners, unwritten = c.slot_map(c.nodes[0]), []
        by_port = collections.defaultdict(list)
        for words in commands:
            slot = key_slot(words[1].encode())
            by_port[next(port for first, last, port, _ in owners if first <= slot <= last)].append(words)
        for port, some in by_port.items():
            with Connection(port) as x:
                for words, (kind, value) in zip(some, x.pipeline(some)):
                    if kind == "-":
                        true(value.startswith((b"MOVED", b"CLUSTERDOWN")), f"{words[:2]}: {value}")
                        unwritten.append(words)
        commands = unwritten
        return not commands
    wait_until(are_all_written, 60, "all keys are written")


def same(left, right, expiry_tolerance_ms=60000):
    """MIGRATE sends how long a key has still to live, so that each journey adds its own time to the expiry."""
    lines = dump.differences(left, right, expiry_tolerance_ms=expiry_tolerance_ms)
    true(not lines, "\n".join(lines))


def reshard(c, source, target, slots, **options):
    c.wait_ok()                       # redis-cli refuses to begin while the nodes disagree
    return cli("--cluster", "reshard", c.nodes[0].address, "--cluster-from", c.id_of(source), "--cluster-to", c.id_of(target),
               "--cluster-slots", slots, "--cluster-yes", **options)


def healthy(c):
    c.wait_ok()
    out = cli("--cluster", "check", c.nodes[0].address)
    true("[OK] All 16384 slots covered." in out and "open" not in out.lower().replace("check for open slots", ""), out[-1500:])


# ---- CLUSTER MIGRATESLOTS ----

ENDED = ("success", "failed", "cancelled")


def moves(node):
    """What GETSLOTMIGRATIONS tells, newest first, each as a dictionary."""
    with node.connect() as x:
        return [{r[i].decode(): r[i + 1].decode() if isinstance(r[i + 1], bytes) else r[i + 1] for i in range(0, len(r), 2)}
                for r in x.must("CLUSTER", "GETSLOTMIGRATIONS")]


def state(node):
    told = moves(node)
    return told[0]["state"] if told else None


def start(c, source, target, *ranges):
    words = [w for a, b in ranges for w in (a, b)]
    equal(text(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *words, "NODE", c.id_of(target)), "OK")


def finished(node, seconds=60):
    wait_until(lambda: state(node) in ENDED, seconds, "the migration ends")
    return moves(node)[0]


def move(c, source, target, *ranges):
    start(c, source, target, *ranges)
    told = finished(source)
    equal(told["state"], "success", str(told))
    for a, b in ranges:
        wait_until(lambda: c.owner(a) is target and c.owner(b) is target and c.agree(), 20, "all know the new owner")
    return told


def dropped(c, node, *ranges):
    """The old keys of the slots are gone."""
    with node.connect() as x:
        wait_until(lambda: not any(numbers(x, [("CLUSTER", "COUNTKEYSINSLOT", s) for a, b in ranges for s in range(a, b + 1)])),
                   60, "what does not belong here is dropped")


def replica_of(c, master):
    mine = c.id_of(master)
    rows = c.table(master)
    ports = [int(r["address"].rsplit(":", 1)[1]) for r in rows.values() if r["master"] == mine]
    return next(n for n in c.nodes if n.port in ports)


def replicas_ready(c, count):
    """Each master has a replica that streams, and every node knows of it."""
    def ready():
        for n in c.nodes:
            with n.connect() as x:
                role = x.must("ROLE")
            if role[0] == b"master" and len(role[2]) < 1 or role[0] == b"slave" and role[3] != b"connected":
                return False
            if sum("slave" in r["flags"] for r in c.table(n).values()) != count:
                return False
        return True
    wait_until(ready, 60, "replicas stream")
