"""The commands of all command scripts, mixed at random into transactions and scripts of several clients at once."""
import glob
import os
import random

from harness import dump, script
from harness.cluster import Cluster, take_all_slots, wait_for_replicas
from harness.resp import Connection, plain, to_bytes
from harness.runner import equal, side_by_side, test
from harness.seed import seed
from harness.server import HERE, Server, wait_until

SEED = seed(43)
ROUNDS = int(os.environ.get("CAIRN_ROUNDS", "1200"))
CLIENTS = 4
WHOLE_NODE = ["KEYS *", "SCAN 0", "RANDOMKEY", "DBSIZE", "INFO keyspace", "FLUSHDB", "FLUSHALL", "SWAPDB 0 1", "CONFIG SET timeout 0",
              "PUBLISH channel x", "SPUBLISH {a} x", "CLUSTER COUNTKEYSINSLOT 15495", "CLUSTER GETKEYSINSLOT 15495 3", "CLUSTER INFO",
              "TIME", "WAIT 0 0", "CLIENT LIST", "MEMORY STATS", "SCRIPT FLUSH", "FUNCTION FLUSH", "UNWATCH", "SLOWLOG GET"]
# ARGV is commands, each behind the number of its words.
CALL_ALL = "local at = 1 while ARGV[at] do redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])) at = at + ARGV[at] + 1 end"


def commands_with_keys(c: Connection) -> list[tuple[list[bytes], set[bytes]]]:
    """Of each its words, and those of them that are keys. Not those that make huge values or replies."""
    paths = sorted(glob.glob(os.path.join(os.path.dirname(HERE), "commands", "*.txt")))
    lines = [line.words for path in paths for _, lines in script.parse(path) for line in lines if isinstance(line, script.Line)]
    unique = sorted({tuple(words) for words in lines if words and not words[0].upper().startswith((b"EVAL", b"WATCH", b"MIGRATE"))
                     and not any(w.lstrip(b"-#").isdigit() and 6 <= len(w) <= 11 or len(w) > 10000 for w in words)})
    found = c.pipeline([("COMMAND", "GETKEYS", *words) for words in unique])
    by_name: dict[bytes, list[tuple[list[bytes], set[bytes]]]] = {}
    for words, keys in zip(unique, found):
        if keys[0] == "*" and keys[1]:
            by_name.setdefault(words[0].upper(), []).append((list(words), set(plain(keys))))
    return [each for same in by_name.values() for each in same[:12]]


class Mixer:
    def __init__(self, commands: list[tuple[list[bytes], set[bytes]]], number: int, cluster: bool) -> None:
        self.commands, self.rng, self.cluster, self.tag = commands, random.Random(SEED + number), cluster, "a"

    def key(self, like: bytes) -> bytes:
        """Keys of the command scripts that begin alike mostly have one type."""
        tag = self.tag if self.cluster else self.rng.choice("abc")
        return f"{{{tag}}}{like[:1].hex()}{self.rng.randrange(2)}".encode()

    def command(self) -> list[bytes]:
        if self.rng.random() < 0.15:
            words = self.rng.choice(WHOLE_NODE)
            return (self.rng.choice(WHOLE_NODE) if words.startswith("FLUSH") else words).encode().split()
        if self.rng.random() < 0.05:
            return [b"PEXPIRE", self.key(self.rng.choice((b"k", b"l", b"h", b"s", b"z"))), b"1"]
        words, keys = self.rng.choice(self.commands)
        return words[:1] + [self.key(w) if w in keys else w for w in words[1:]]

    def script(self) -> list[bytes]:
        called = [self.command() for _ in range(self.rng.randrange(1, 6))]
        return [b"EVAL", CALL_ALL.encode(), b"1", self.key(b"k")] + [w for words in called for w in (to_bytes(len(words)), *words)]

    def requests(self) -> list[list[bytes]]:
        self.tag = self.rng.choice("abc")
        if self.rng.random() < 0.01:
            return [[b"DEBUG", b"DRAIN"], [b"DEBUG", b"EVICT"]]       # the keys are on disk only
        if self.rng.random() < 0.4:
            return [self.script()]
        queued = [self.script() if self.rng.random() < 0.3 else self.command() for _ in range(self.rng.randrange(1, 6))]
        return [[b"WATCH", self.key(b"k")]] * (self.rng.random() < 0.2) + [[b"MULTI"], *queued, [b"EXEC"]]


def content(s: Server) -> dict:
    with s.connect() as c:
        if s.cluster:
            c.must("READONLY")
        return {key: entry for key, entry in dump.dump(c).items() if entry[2] == -1}   # the others may expire between two looks


def mix(master: Server, replica: Server) -> None:
    print(f"      seed {SEED}")
    with master.connect() as c:
        commands = commands_with_keys(c)
        c.must("CONFIG", "SET", "notify-keyspace-events", "KEA")

    def work(number: int) -> None:
        mixer = Mixer(commands, number, master.cluster)
        with master.connect(protocol=2 + number % 2) as c:
            for _ in range(ROUNDS):
                c.pipeline(mixer.requests())

    side_by_side(CLIENTS, work)
    wait_for_replicas([master, replica])
    before = content(master)
    equal(dump.differences(before, content(replica)), [], "master and replica")
    replica.kill()
    master.restart(kill=True)
    with master.connect() as c:
        wait_until(lambda: c.command("EXISTS", "k")[0] == ":", 30, "the master serves")
    equal(dump.differences(before, content(master)), [], "before and after a kill")


@test("any commands in transactions and scripts leave a node, its replica and its log with the same data", seconds=300)
def _() -> None:
    with Server(enable_debug_command="yes") as master, Server(replicaof=f"127.0.0.1 {master.port}") as replica:
        mix(master, replica)


@test("any commands in transactions and scripts leave a master of a cluster, its replica and its log with the same data", seconds=300)
def _() -> None:
    with Cluster(2, create=False, enable_debug_command="yes") as c:
        master, replica = c.nodes
        with master.connect() as first, replica.connect() as second:
            take_all_slots(first)
            second.must("CLUSTER", "MEET", "127.0.0.1", master.port)
            wait_until(lambda: second.command("CLUSTER", "REPLICATE", c.id_of(master))[0] == "+", 30, "the replica knows its master")
        mix(master, replica)
