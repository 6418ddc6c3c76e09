"""Long strings against a model, while their chunks are partly in memory, on their way to the disk and on the disk."""
import random
from typing import Any

from harness.cluster import Cluster
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, plain
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server, wait_until
from harness.snapshots import Repository, need_tool

KEYS = [f"k{i}" for i in range(8)]
CHUNK_BYTES, LENGTH_MAX = 16384, 3_000_000
ROUNDS, STEPS = 4, 120
Step = tuple[tuple[Any, ...], Any]                            # a command and its reply


class Model:
    def __init__(self, seed: int) -> None:
        self.rng = random.Random(seed)
        self.values: dict[str, bytearray] = {}

    def offset(self) -> int:
        return max(0, self.rng.randrange(0, LENGTH_MAX, CHUNK_BYTES) + self.rng.choice((-1, 0, 1, 9000)))

    def write(self, key: str, at: int, piece: bytes) -> int:
        value = self.values.setdefault(key, bytearray())
        value.extend(bytes(max(0, at - len(value))))
        value[at:at + len(piece)] = piece
        return len(value)

    def edit(self, key: str) -> Step:
        value, at = self.values.get(key, bytearray()), self.offset()
        piece = self.rng.randbytes(self.rng.choice((1, 100, CHUNK_BYTES, 50_000, 900_000)))
        kind = self.rng.choice(("SETBIT", "SETRANGE", "SETRANGE", "APPEND", "SET"))
        if kind == "SETBIT":
            old = value[at] if at < len(value) else 0
            self.write(key, at, bytes([old | 1]))
            return (kind, key, at * 8 + 7, 1), old & 1
        if kind == "SETRANGE":
            return (kind, key, at, piece), self.write(key, at, piece)
        if kind == "APPEND":
            return (kind, key, piece), self.write(key, len(value), piece)
        self.values[key] = bytearray(piece)
        return (kind, key, piece), b"OK"

    def read(self, key: str) -> Step:
        first, last = sorted((self.offset(), self.offset()))
        return ("GETRANGE", key, first, last), bytes(self.values[key][first:last + 1])

    def steps(self) -> list[Step]:
        key, other = self.rng.sample(KEYS, 2)
        kind = self.rng.choice(("edit",) * 7 + ("read",) * 3 + ("RENAME", "COPY", "MOVE", "DEL"))
        if key not in self.values or kind == "edit":
            return [self.edit(key)]
        if kind == "read":
            return [self.read(key)]
        if kind == "RENAME":
            self.values[other] = self.values.pop(key)
            return [((kind, key, other), b"OK")]
        if kind == "COPY":
            self.values[other] = self.values[key].copy()
            return [((kind, key, other, "REPLACE"), 1)]
        if kind == "MOVE":
            there = self.rng.choice((self.edit, self.read))(key)
            return [((kind, key, 1), 1), (("SELECT", 1), b"OK"), there, ((kind, key, 0), 1), (("SELECT", 0), b"OK")]
        del self.values[key]
        return [((kind, key), 1)]

    def run(self, c: Connection) -> None:
        steps = [step for _ in range(self.rng.choice((1, 1, 6))) for step in self.steps()]
        if self.rng.random() < 0.5:
            replies = plain(c.pipeline([("MULTI",), *(words for words, _ in steps), ("EXEC",)])[-1])
        else:
            replies = [c.must(*words) for words, _ in steps]
        for (words, wanted), reply in zip(steps, replies, strict=True):
            true(reply == wanted, f"the reply to {words[:2]}")

    def compare(self, server: Server) -> None:
        with server.connect() as c:
            equal([key for key in KEYS if c.must("GET", key) != self.values.get(key)], [], "keys that differ")
            equal(c.must("DBSIZE"), len(self.values))


@test("random edits, copies, renames and moves of long strings agree with a model, on a replica and after kill -9", seconds=600)
def _() -> None:
    model = Model(seed_of(1))
    with Server(maxmemory="16mb") as master, Server(maxmemory="32mb") as replica:
        for _ in range(ROUNDS):
            follow(replica, master)
            with master.connect(timeout=120) as c:
                for _ in range(STEPS):
                    model.run(c)
            wait_caught_up(replica, master)
            model.compare(replica)
            for server in (replica, master):
                server.kill()
                server.start()
            model.compare(master)


@test("long strings that were just edited are whole in a backup", seconds=600)
def _() -> None:
    need_tool()
    model, repository = Model(seed_of(2)), Repository()
    with Server(maxmemory="16mb") as node, node.connect(timeout=120) as c:
        for _ in range(STEPS):
            model.run(c)
        repository.backup(node, "--rate=0")
    with repository.restore() as restored:
        model.compare(restored)


@test("long strings that were just edited move with their slot, there and back", seconds=600)
def _() -> None:
    model = Model(seed_of(3))
    with Cluster(maxmemory="16mb") as cluster:
        source, target = cluster.nodes[:2]
        keys = [f"{{{cluster.tags_of(source)[0]}}}{key}" for key in KEYS]
        for _ in range(2):
            with source.connect(timeout=120) as c:
                slot = c.must("CLUSTER", "KEYSLOT", keys[0])
                for _ in range(STEPS):
                    words, wanted = model.edit(model.rng.choice(keys))
                    equal(c.must(*words), wanted)
                c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", cluster.id_of(target))
                wait_until(lambda: cluster.owner_of(keys[0], target) is target and c.must("DBSIZE") == 0, 120, "the slot has moved")
            with target.connect() as c:
                equal([key for key in keys if c.must("GET", key) != model.values.get(key)], [], "keys that differ")
            cluster.wait_ok()
            source, target = target, source
