"""A start that replays its log over a damaged file: every key is afterwards either right or reported as unreadable."""
import glob
import os
import random
import subprocess
from typing import Any

from harness.big_keys import CHECK, fill_commands, pour
from harness.damaging import OPTIONS, field, fill, flip, must, salvage, scrub
from harness.runner import equal, test, true
from harness.seed import seed
from harness.server import Server, wait_until
from harness.snapshots import Repository

SEED = seed(67)
TURNS = int(os.environ.get("CAIRN_TURNS", "3"))
KINDS = ("hash", "set", "zset", "list", "stream", "string")
ELEMENTS, STEPS = 6000, 150
SOURCE = "the-list-whose-record-is-damaged"
UNREADABLE = "unreadable"


def lose_record_after(node: Server, *lines: str) -> None:
    """Runs the commands on a large list with a TTL, kills the node, and starts it with a damaged record of that list."""
    fill(node)
    must(node, "RPUSH", SOURCE, *(f"{i:0200}" for i in range(ELEMENTS)))
    must(node, "EXPIRE", SOURCE, 100000)
    node.restart()
    with node.connect() as c:
        c.must("DEBUG", "HOLD-MOVES", "copy")
        pour(c, (line.split() for line in lines))
    node.kill()
    flip(node, "store/*.sst", SOURCE.encode())
    node.start()


def answer(node: Server, db: int, *words: object) -> Any:
    with node.connect() as c:
        c.must("SELECT", db)
        kind, value = c.command(*words)
    return UNREADABLE if kind == "-" and value.startswith(b"ERR corrupt") else value


def check_counts(node: Server) -> None:
    with node.connect() as c:
        for db in (0, 1):
            c.must("SELECT", db)
            names = c.must("KEYS", "*")
            expires = sum(reply[1] != -1 for reply in c.pipeline([("TTL", name) for name in names]))
            equal(node.info("keyspace").get(f"db{db}", "keys=0,expires=0").split(",")[:2], [f"keys={len(names)}", f"expires={expires}"])


def add_lost_record_test(what: str, db: int, key: str, *lines: str) -> None:
    @test(f"a large key whose record is damaged is reported as unreadable after the replay of {what}")
    def _() -> None:
        with Server(**OPTIONS) as node:
            lose_record_after(node, *lines)
            for kill in (True, False, False):
                equal([answer(node, db, verb, key) for verb in ("LLEN", "DUMP", "TYPE")], [UNREADABLE] * 3)
                true(key in salvage(node, "KEYS")[0], "INTEGRITY KEYS names it")
                node.restart(kill=kill)
            scrub(node)
            true(key in salvage(node, "REPAIR")[0], "INTEGRITY REPAIR names it")
            node.restart(kill=True)
            equal([answer(node, db, "EXISTS", key), field(node, "damaged")], [0, "0"])
            check_counts(node)


add_lost_record_test("RENAME", 0, "key1", f"RENAME {SOURCE} key1")
add_lost_record_test("RENAME and RPUSH", 0, "new", f"RENAME {SOURCE} new", "RPUSH new last")
add_lost_record_test("RENAME, LSET and RENAME", 0, "newer", f"RENAME {SOURCE} new", "LSET new 5 x", "RENAME new newer", "PERSIST newer")
add_lost_record_test("SET with KEEPTTL", 0, SOURCE, f"SET {SOURCE} new KEEPTTL")
add_lost_record_test("MOVE and RPUSH", 1, SOURCE, f"MOVE {SOURCE} 1", "SELECT 1", f"RPUSH {SOURCE} last")


def skip_changes(node: Server, *keys: str) -> None:
    """Each hash loses one HSET in a replay. The damage is then undone, so that only the keys themselves tell of it."""
    for key in keys:
        must(node, "HSET", key, "first", f"<value of {key}>", *(word for i in range(ELEMENTS) for word in (i, "old")))
    node.restart()
    for key in keys:
        must(node, "HSET", key, "first", "new", 1, "new")
    node.kill()
    for key in keys:
        flip(node, "store/*.sst", f"<value of {key}>".encode())
    node.start()
    equal(node.stop(), 0)
    for key in keys:
        flip(node, "store/*.sst", f"<value of {key}{chr(ord('>') ^ 0x55)}".encode())
    node.start()
    wait_until(lambda: field(node, "damaged_store_files") == "0", 30, "the file is found whole")


@test("a key that lacks a change is not served, saved or sent to another node, even if its file is whole again")
def _() -> None:
    with Server(**OPTIONS) as node, Server() as other:
        skip_changes(node, "h")
        equal([answer(node, 0, *line.split()) for line in ("HGET h 1", "COPY h c", "RENAME h r", "MOVE h 1")], [UNREADABLE] * 4)
        with node.connect() as c:
            for words in (("SAVE",), ("MIGRATE", "127.0.0.1", other.port, "h", 0, 5000), ("EVAL", "redis.call('HLEN', 'h')", 1, "h")):
                equal(c.command(*words)[0], "-", str(words))
            equal([reply[0] for reply in c.pipeline([("MULTI",), ("SET", "a", 1), ("HLEN", "h"), ("EXEC",)])[3][1]], ["+", "-"])
        true("skipped a change" in Repository().backup(node, status=1), "a backup is refused")
        equal([must(other, "DBSIZE"), node.stop()], [0, 0])
        done = subprocess.run([CHECK, "store", node.folder], capture_output=True, text=True, timeout=120, check=False)
        true(done.returncode == 1 and "was skipped" in done.stderr, done.stderr)
        node.start()
        equal([salvage(node, "REPAIR")[0], field(node, "damaged"), must(node, "KEYS", "*")], [{"h"}, "0", [b"a"]])
        Repository().backup(node)


@test("a key that lacks a change can be overwritten and deleted")
def _() -> None:
    with Server(**OPTIONS) as node:
        skip_changes(node, *"abcde")
        with node.connect() as c:
            pour(c, (line.split() for line in ("SET a 1", "SETEX b 1000 2", "MSET c 3 f 6", "DEL d g")))
            c.must("RESTORE", "e", 0, c.must("DUMP", "a"), "REPLACE")
        for _ in range(2):
            equal([must(node, "MGET", *"abcde"), salvage(node, "KEYS")[0]], [[b"1", b"2", b"3", None, b"1"], set()])
            check_counts(node)
            node.restart(kill=True)


def any_write(rng: random.Random) -> list[str]:
    """Each type has three names, among which its values are renamed."""
    kind = rng.choice(KINDS)
    key, other = (f"{kind}-key{i}" for i in rng.sample(range(3), 2))
    a, b = rng.sample(range(ELEMENTS), 2)
    changes = {"hash": (f"HSET @ f{a} 1 f{b} 2", f"HDEL @ f{a} f{b}", f"HEXPIRE @ 100000 FIELDS 1 f{a}"),
               "set": (f"SADD @ m{a} n{b}", "SPOP @ 2"), "zset": (f"ZADD @ {b} m{a} {a} n{b}", f"ZREMRANGEBYRANK @ {a} {a}"),
               "list": ("LPOP @ 200", f"LSET @ {a} x", "RPUSH @ x", "RPOPLPUSH @ @"),
               "stream": ("XADD @ MAXLEN 5000 * a b", f"XDEL @ {a} {b}"), "string": (f"SETRANGE @ {100 * a} x", "APPEND @ x")}[kind]
    general = (f"RENAME @ {other}", f"RENAME @ {other}", "MOVE @ 0", "MOVE @ 1", "EXPIRE @ 100000", "PERSIST @", f"SELECT {a % 2}")
    return rng.choice(changes if rng.random() < 0.6 else general).replace("@", key).split()


def values(node: Server) -> dict[tuple[int, str], Any]:
    names = [(db, f"{kind}-key{i}") for db in (0, 1) for kind in KINDS for i in range(3)]
    return {(db, key): answer(node, db, "EXISTS", key) and answer(node, db, "DEBUG", "DIGEST-VALUE", key) for db, key in names}


def damage_blocks(node: Server, rng: random.Random) -> None:
    """Changes bytes among the rows of keys, and some of their records. A start needs the rows at the end of a file."""
    for path in sorted(glob.glob(node.folder + "/store/*.sst")):
        with open(path, "r+b") as f:
            rows = f.read()[:-40000]
            records = [rows.find(f"{kind}-key".encode()) for kind in rng.sample(KINDS, 2)]
            for at in {*records, *rng.sample(range(len(rows)), len(rows) // 200000)} - {-1}:
                os.pwrite(f.fileno(), bytes([rows[at] ^ 1]), at)


@test("after random changes to large keys, kill -9 and damage, no key has a wrong value", seconds=30 * TURNS)
def _() -> None:
    print(f"      CAIRN_SEED={SEED}")
    rng, skips = random.Random(SEED), 0
    for _ in range(TURNS):
        with Server(**OPTIONS) as node:
            with node.connect() as c:
                pour(c, (command for kind in KINDS for i in range(2) for command in fill_commands(kind, f"{kind}-key{i}", 0, ELEMENTS)))
            node.restart()
            with node.connect() as c:
                c.must("DEBUG", "HOLD-MOVES", "copy")
                c.pipeline([any_write(rng) for _ in range(rng.randrange(STEPS))])
            before = values(node)
            node.kill()
            damage_blocks(node, rng)
            node.start()
            skips += field(node, "damage_skipped_changes") == "1"
            for _ in range(2):
                equal([name for name, value in values(node).items() if value not in (before[name], UNREADABLE)], [], "wrong values")
                node.restart(kill=True)
            unreadable = {name for name, value in values(node).items() if value == UNREADABLE}
            scrub(node)
            deleted = {(db, key.decode()) for db, key in salvage(node, "REPAIR")[1][b"keys"]}
            wanted = before | dict.fromkeys(unreadable | deleted, 0)
            equal([name for name, value in values(node).items() if value != wanted[name]], [], "wrong values after the repair")
            check_counts(node)
    true(skips > 0, "no replay has met the damage")
