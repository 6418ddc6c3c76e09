"""Many long elements, names and documents, each of which is one row of RocksDB, take bounded memory (docs/internals/memory.md)."""
import random
from collections.abc import Callable
from typing import Any, NamedTuple

from harness.bounded import KEY_BYTES, LIMIT, MB, SECONDS, Watched, elements_in
from harness.cluster import Cluster
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until
from harness.snapshots import Repository, need_tool

VALUE_BYTES = LIMIT // 18 or 3 * MB             # in a cgroup this is near the limit on one element
NAME_BYTES = LIMIT // 200 or 700_000
TEXT = random.Random(1).randbytes(VALUE_BYTES // 2).hex().encode()


class Kind(NamedTuple):
    size: int
    write: Callable[[Connection, str, int, bytes], Any]
    read: Callable[[Connection, str, int], Any]

    def row(self, i: int) -> bytes:
        return b"%08d" % i + TEXT[:self.size]


KINDS = {
    "list elements": Kind(VALUE_BYTES, lambda c, tag, i, row: c.must("RPUSH", tag + "list", row),
                          lambda c, tag, i: c.must("LRANGE", tag + "list", i, i)[0]),
    "hash values": Kind(VALUE_BYTES, lambda c, tag, i, row: c.must("HSET", tag + "hash", i, row),
                        lambda c, tag, i: c.must("HGET", tag + "hash", i)),
    "stream entries": Kind(VALUE_BYTES, lambda c, tag, i, row: c.must("XADD", f"{tag}stream{i % 3}", i + 1, "f", row),
                           lambda c, tag, i: c.must("XRANGE", f"{tag}stream{i % 3}", i + 1, i + 1)[0][1][1]),
    "JSON documents": Kind(VALUE_BYTES, lambda c, tag, i, row: c.must("JSON.SET", f"{tag}json{i}", "$", b'"%s"' % row),
                           lambda c, tag, i: c.must("JSON.GET", f"{tag}json{i}")[1:-1]),
    "members": Kind(NAME_BYTES, lambda c, tag, i, row: c.must("ZADD", tag + "zset", i, row),
                    lambda c, tag, i: c.must("ZRANGEBYSCORE", tag + "zset", i, i)[0]),
}


def write(server: Server, kind: Kind, count: int, tag: str = "") -> None:
    with server.connect(timeout=SECONDS) as c:
        for i in range(count):
            c.must("MSET", *(word for k in range(20) for word in (f"{tag}short{k}", i)))       # so that all files overlap
            kind.write(c, tag, i, kind.row(i))


def check_rows(server: Server, kind: Kind, count: int, tag: str = "") -> None:
    """Reads up to about twenty of them."""
    with server.connect(timeout=SECONDS) as c:
        equal([i for i in range(0, count, count // 20 + 1) if kind.read(c, tag, i) != kind.row(i)], [], "rows that differ")


def many_take_bounded_memory(name: str, kind: Kind) -> None:
    @test(f"many long {name} take bounded memory while they are written, merged and read, on a replica and after kill -9", seconds=SECONDS)
    def _() -> None:
        count = KEY_BYTES // kind.size
        with Watched() as master, Watched() as replica:
            follow(replica, master)
            write(master, kind, count)
            wait_caught_up(replica, master, SECONDS)
            master.check_peak("writing")
            master.restart(kill=True)
            for server in (master, replica):
                check_rows(server, kind, count)
                with server.client() as c:
                    equal(len(c.must("KEYS", "*")), c.must("DBSIZE"))
                server.check_peak("the master" if server is master else "the replica")


for each in KINDS.items():
    many_take_bounded_memory(*each)


@test("a transaction or script that reads, moves and deletes many long rows takes bounded memory, also on a replica", seconds=SECONDS)
def _() -> None:
    count, elements = min(KEY_BYTES, 1000 * MB) // VALUE_BYTES, KINDS["list elements"]
    script = "local n = 0 for i = 0, ARGV[1] - 1 do n = n + redis.call('HSTRLEN', 'hash', i) + redis.call('HDEL', 'hash', i) end return n"
    with Watched() as master, Watched() as replica:
        follow(replica, master)
        write(master, elements, count)
        write(master, KINDS["hash values"], count)
        with master.client() as c:
            equal(c.must("EVAL", script, 1, "hash", count), count * (len(elements.row(0)) + 1))
            master.check_peak("the script")
            c.pipeline([("MULTI",), *[("LMOVE", "list", "moved list", "LEFT", "RIGHT")] * count])
            c.send("EXEC")
            equal([row == elements.row(i) for i, row in enumerate(elements_in(c))], [True] * count)
        wait_caught_up(replica, master, SECONDS)
        master.check_peak("the transaction")
        master.restart(kill=True)
        for server in (master, replica):
            check_rows(server, elements, count, "moved ")
            with server.client() as c:
                equal(c.must("EXISTS", "list", "hash"), 0)
            server.check_peak("the recovery" if server is master else "the replica")


@test("adding one long element does not copy the other elements of its key", seconds=SECONDS)
def _() -> None:
    with Watched(maxmemory="16mb") as server, server.client() as c:
        for i in range(4):
            equal([c.must("RPUSH", "list", bytes(6 * MB)), c.must("HSET", "hash", i, bytes(6 * MB))], [i + 1, 1])
        true(int(server.info("cairn")["set_early_writes"]) <= 2, "only the first element of each key is written early")
        true(c.must("LRANGE", "list", 0, -1) == c.must("HVALS", "hash") == [bytes(6 * MB)] * 4, "the elements are whole")
        true(int(server.info("cairn")["spooled_blocks"]) > 0, "RocksDB's copies of them were spooled")


@test("long rows of a small node move with their slot, and are whole in a backup", seconds=SECONDS)
def _() -> None:
    if subject_is_redis():
        skip("Redis keeps all data in memory")
    need_tool()
    count, repository = 2, Repository()
    with Cluster(maxmemory="16mb") as cluster, cluster.nodes[1].connect(timeout=SECONDS) as c:
        target, source = cluster.nodes[:2]
        tag = f"{{{cluster.tags_of(source)[0]}}}"
        for kind in KINDS.values():
            write(source, kind, count, tag)
        slot = c.must("CLUSTER", "KEYSLOT", tag)
        c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", cluster.id_of(target))
        wait_until(lambda: cluster.owner_of(tag, target) is target and c.must("DBSIZE") == 0, SECONDS, "the slot has moved")
        repository.backup(target, "--rate=0")
    with repository.restore("latest", "--node=1") as restored:
        for kind in KINDS.values():
            check_rows(restored, kind, count, tag)
