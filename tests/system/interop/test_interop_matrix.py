"""
Every way of moving data between Cairn and Redis 7.0, Redis 8.8 or Valkey 9.1, in both directions.

Each test moves every sample of every data type (harness/samples.py) and a function library, and compares both sides. Its cell of the table
in docs/redis.md says what the test has to find, so that the page cannot claim more or less than what works.
"""
import os
import re
import shutil
from collections.abc import Callable
from dataclasses import dataclass

from harness import dump, manual, samples
from harness.cluster import Cluster, cli, take_all_slots
from harness.peers import program
from harness.replicas import follow, syncs, wait_caught_up, wait_linked
from harness.resp import Connection
from harness.runner import equal, test, true
from harness.server import REDIS, SUBJECT, Server, wait_until

PEERS: dict[str, Callable[[], str]] = {
    "Redis 7.0": lambda: REDIS,
    "Redis 8.8": lambda: program("redis-server", "redis-server"),
    "Valkey 9.1": lambda: program("valkey-server", "valkey-server"),
}
ALL, WITHOUT_EXPIRING_FIELDS, WITH_DIRECTIVE = "yes", "yes, without expiring fields", "yes, with `rdb-format valkey`"
SLOT_0, OTHER_SLOT = "{06S}", "{other}"


@dataclass
class Move:
    """The programs at both ends, and the cell's text."""
    source_program: str
    target_program: str
    cell: str

    def source(self, **options: object) -> Server:
        return self.server(self.source_program, {"rdb_format": "valkey", **options} if self.cell == WITH_DIRECTIVE else options)

    def target(self, **options: object) -> Server:
        return self.server(self.target_program, options)

    @staticmethod
    def server(binary: str, options: dict[str, object]) -> Server:
        return Server(binary=binary, **{"appendonly": "no", "repl_diskless_sync_delay": 0, **options})

    def fill(self, server: Server, prefix: str) -> list[str]:
        """Returns the keys. The library is named after the prefix."""
        name = re.sub(r"\W", "", f"library{prefix}")
        makers = {f"{prefix}{kind}: {sample}": make for kind, each in samples.SAMPLES.items() for sample, make in each.items()
                  if sample not in samples.NEWER or self.cell != WITHOUT_EXPIRING_FIELDS}
        with server.connect() as c:
            c.must("FUNCTION", "LOAD", f"#!lua name={name}\nredis.register_function('{name}', function() return 1 end)")
            for number, (key, make) in enumerate(makers.items()):
                expiry = [["PEXPIREAT", key, samples.FAR + number]] if key.endswith((": packed", ": large")) else []
                equal([text for kind, text in c.pipeline([*make(key), *expiry]) if kind == "-"], [], key)
        return list(makers)

    def content(self, server: Server, keys: list[str]) -> dict[bytes, object]:
        with server.connect() as c:
            found = dump.dump(c, [key.encode() for key in keys])
        equal(len(found), len(keys), "keys")
        # Redis 7.0 neither logs nor replicates how many entries a group has read.
        return {key: dump.comparable(entry, REDIS not in (self.source_program, self.target_program)) for key, entry in found.items()}

    def same(self, source: Server, target: Server, keys: list[str]) -> None:
        equal(differences(self.content(source, keys), self.content(target, keys)), [])
        with source.connect() as s, target.connect() as t:
            equal(libraries(t), libraries(s))


def differences(left: dict[bytes, object], right: dict[bytes, object]) -> list[str]:
    return [f"{key!r}: {str(left[key])[-300:]} against {str(right[key])[-300:]}" for key in left if left[key] != right[key]][:3]


def libraries(c: Connection) -> list[bytes]:
    return sorted(dump.named(library)[b"library_code"] for library in c.must("FUNCTION", "LIST", "WITHCODE"))


def pin_expiries(server: Server, wanted: dict[bytes, object]) -> None:
    """MIGRATE sends the remaining time to live, so a key's expiry moves by the time that it spends on the way."""
    with server.connect() as c:
        for key, entry in wanted.items():
            assert isinstance(entry, tuple)
            if entry[2] > 0:
                true(abs(c.must("PEXPIRETIME", key) - entry[2]) < 120_000, f"the expiry of {key!r}")
                c.must("PEXPIREAT", key, entry[2])


# ---- The ways ----

def by_rdb_file(move: Move) -> None:
    target = move.target()
    with move.source() as source, source.connect() as c:
        keys = move.fill(source, "")
        c.must("SAVE")
        shutil.copy(os.path.join(source.folder, "dump.rdb"), target.folder)
        with target:
            move.same(source, target, keys)


def by_append_only_folder(move: Move) -> None:
    target = move.target(appendonly="yes")
    folder = os.path.join(target.folder, "appendonlydir")
    with move.source(appendonly="yes") as source, source.connect() as c:
        keys = move.fill(source, "base")
        if source.is_redis:
            c.must("BGREWRITEAOF")
            wait_until(lambda: [source.info("persistence")[f"aof_rewrite_{what}"] for what in ("scheduled", "in_progress")] == ["0", "0"])
            keys += move.fill(source, "increment")
            source.stop()
            shutil.copytree(os.path.join(source.folder, "appendonlydir"), folder)
            source.start()
        else:                                   # as docs/redis.md describes it
            c.must("SAVE")
            os.mkdir(folder)
            shutil.copy(os.path.join(source.folder, "dump.rdb"), os.path.join(folder, "appendonly.aof.1.base.rdb"))
            with open(os.path.join(folder, "appendonly.aof.manifest"), "w") as manifest:
                manifest.write("file appendonly.aof.1.base.rdb seq 1 type b\n")
        with target:
            move.same(source, target, keys)


def by_replica(move: Move) -> None:
    with move.source() as source, move.target() as target:
        keys = move.fill(source, "full sync")
        follow(target, source)
        keys += move.fill(source, "stream")
        wait_caught_up(target, source)
        move.same(source, target, keys)
        equal(syncs(source)[0], 1, "full syncs")


def by_migrate(move: Move) -> None:
    with move.source() as source, move.target() as target, source.connect() as s, target.connect() as t:
        keys = move.fill(source, "")
        wanted = move.content(source, keys)
        equal(s.must("MIGRATE", "127.0.0.1", target.port, "", 0, 60000, "KEYS", *keys), b"OK")
        t.must("FUNCTION", "RESTORE", s.must("FUNCTION", "DUMP"))
        pin_expiries(target, wanted)
        equal(differences(wanted, move.content(target, keys)), [])
        equal([s.must("DBSIZE"), libraries(t)], [0, libraries(s)])


def by_mixed_cluster(move: Move) -> None:
    """The old master gives one slot to a new master, and the others to its new replica."""
    cluster = Cluster(0, create=False)
    options = {"cluster": True, "cluster_node_timeout": 30000, "cluster_allow_replica_migration": "no"}
    old, master, replica = cluster.nodes = [move.source(**options), move.target(**options), move.target(**options)]
    with cluster, old.connect() as o, replica.connect() as r:
        o.must("CLUSTER", "SET-CONFIG-EPOCH", 1)
        take_all_slots(o)
        for node in (master, replica):
            o.must("CLUSTER", "MEET", "127.0.0.1", node.port)
        moved, kept = move.fill(old, SLOT_0), move.fill(old, OTHER_SLOT)
        ids = {cluster.id_of(node) for node in cluster.nodes}
        wait_until(lambda: all(set(cluster.table(node)) == ids for node in cluster.nodes), 60, "the nodes know each other")
        r.must("CLUSTER", "REPLICATE", cluster.id_of(old))
        wait_linked(replica)
        cluster.wait_ok()
        wait_until(lambda: all("slave" in cluster.table(node)[cluster.id_of(replica)]["flags"] for node in cluster.nodes), 60, "its role")
        wanted_moved, wanted_kept, wanted_libraries = move.content(old, moved), move.content(old, kept), libraries(o)

        cli("--cluster", "reshard", old.address, "--cluster-from", cluster.id_of(old), "--cluster-to", cluster.id_of(master),
            "--cluster-slots", 1, "--cluster-yes")
        cluster.wait_ok()
        pin_expiries(master, wanted_moved)
        equal(differences(wanted_moved, move.content(master, moved)), [])

        wait_caught_up(replica, old)
        r.must("CLUSTER", "FAILOVER")
        wait_until(lambda: all(cluster.owner_of(OTHER_SLOT, node) is replica for node in cluster.nodes), 60, "the failover")
        cluster.wait_ok()
        equal(differences(wanted_kept, move.content(replica, kept)), [])
        equal([r.must("DBSIZE"), libraries(r)], [len(kept), wanted_libraries])


WAYS = {"RDB file": by_rdb_file, "Append-only directory": by_append_only_folder, "Replica": by_replica, "`MIGRATE`": by_migrate,
        "Mixed cluster": by_mixed_cluster}


def documented(way: str, direction: str, peer: str) -> str:
    rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in manual.text_of("docs/redis.md").splitlines()]
    head = next(row for row in rows if row[:2] == ["Method", "Direction"])
    return str(next(row for row in rows if row[:2] == [way, direction])[head.index(peer)])


def register(way: str, direction: str, peer: str) -> None:
    to_cairn = direction == "to Cairn"

    @test(f"{way.strip('`')}: everything moves from {f'{peer} to Cairn' if to_cairn else f'Cairn to {peer}'}", seconds=200)
    def _() -> None:
        cell = documented(way, direction, peer)
        true(cell in ((WITHOUT_EXPIRING_FIELDS,) if peer == "Redis 7.0" else (ALL, WITH_DIRECTIVE)), f"docs/redis.md says: {cell}")
        WAYS[way](Move(PEERS[peer](), SUBJECT, cell) if to_cairn else Move(SUBJECT, PEERS[peer](), cell))


for each_way in WAYS:
    for each_direction in ("to Cairn", "from Cairn"):
        for each_peer in PEERS:
            register(each_way, each_direction, each_peer)
