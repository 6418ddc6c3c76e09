"""Space also comes back after a restart or a full sync, and for rows that the size of a key leaves out."""
import pathlib

from harness.big_keys import fill_commands
from harness.compacting import MB, VALUES, await_shrinking, cairn, file_bytes, pour, to_disk, values
from harness.replicas import follow
from harness.resp import Connection
from harness.runner import equal, test, true
from harness.server import Server, wait_until


def delete_long_among_short(node: Server, c: Connection) -> None:
    """Few rows are deleted, but nearly all bytes."""
    pour(c, [("MSET", *(word for j in range(i, i + 1000) for word in (j, ""))) for i in range(0, 30000, 1000)])
    pour(c, [("SET", f"long{i}", value) for i, value in enumerate(values())])
    to_disk(node, c)
    c.must("DEL", *(f"long{i}" for i in range(VALUES)))


@test("a compaction that was due at a stop runs after the next start")
def _() -> None:
    with cairn() as node, node.connect() as c:
        delete_long_among_short(node, c)
        await_shrinking(node.restart(), "the long values", 4 * MB)


@test("a replica frees the space of deleted data that came with its full sync")
def _() -> None:
    with cairn() as master, cairn() as replica, master.connect() as c:
        delete_long_among_short(master, c)
        follow(replica, master)
        await_shrinking(replica, "the long values", 4 * MB)


@test("the space of a database that a transaction flushed just before a stop comes back")
def _() -> None:
    with cairn() as node, node.connect() as c:
        pour(c, [("SET", f"{i}:{at}", value[at:at + 400]) for i, value in enumerate(values()) for at in range(0, 4000, 400)])
        to_disk(node, c)
        pour(c, [("MULTI",), ("FLUSHDB",), ("EXEC",)])
        await_shrinking(node.restart(), "the database")


@test("the space of long members of sorted sets comes back")
def _() -> None:
    members = values()
    with cairn() as node, node.connect() as c:
        pour(c, [("ZADD", i % 20, i, member) for i, member in enumerate(members)])
        to_disk(node, c)
        pour(c, [("ZREM", i % 20, member) for i, member in enumerate(members) if i >= VALUES // 5])
        await_shrinking(node, "the members", 12 * MB)


@test("the space of the pending entries of destroyed groups comes back")
def _() -> None:
    with cairn() as node, node.connect() as c:
        pour(c, [("XADD", "stream", i + 1, "f", "v") for i in range(20000)])
        for group in range(15):
            c.must("XGROUP", "CREATE", "stream", group, 0)
            c.must("EVAL", "redis.call('XREADGROUP', 'GROUP', ARGV[1], 'c', 'STREAMS', KEYS[1], '>')", 1, "stream", group)
        c.must("DEBUG", "DRAIN")
        before = file_bytes(node)
        pour(c, [("XGROUP", "DESTROY", "stream", group) for group in range(15)])
        await_shrinking(node, "the groups", before // 2)


@test("lazyfree_pending_objects counts the deleted keys whose elements are still on disk")
def _() -> None:
    with cairn() as node, node.connect() as c:
        pour(c, [words for key in "abc" for words in fill_commands("set", key, 0, 200000)])
        c.must("DEBUG", "DRAIN")
        true(b"lazyfree_pending_objects:0" not in c.pipeline([("DEL", *"abc"), ("INFO", "memory")])[1][1], "right after DEL")
        wait_until(lambda: node.info("memory")["lazyfree_pending_objects"] == "0", 60, "the elements are removed")


@test("a start removes the temporary file of a save that was killed")
def _() -> None:
    with cairn() as node:
        node.kill()
        pathlib.Path(node.folder, "temp-dump.rdb").write_bytes(b"REDIS")
        equal(list(pathlib.Path(node.start().folder).glob("temp-*")), [])


@test("FLUSHALL also frees the files that a compaction had written when it was interrupted")
def _() -> None:
    with cairn() as node, node.connect() as c:
        pour(c, [("SET", i, value) for i, value in enumerate(values())])
        to_disk(node, c)
        # A real interruption depends on timing. What it leaves is a file with a used number that the manifest does not list.
        pathlib.Path(node.folder, "store", "000001.sst").write_bytes(bytes(4 * MB))
        c.must("FLUSHALL")
        await_shrinking(node, "the compaction's files")
