"""Deleted data gives its disk space back, by itself and on request."""
import os
import subprocess
import time

from harness.compacting import MB, VALUES, VALUE_BYTES, await_end, await_shrinking, cairn, file_bytes, pour, to_disk, values
from harness.disk import small_disk
from harness.runner import equal, test, true
from harness.server import wait_until


@test("the space of deleted, expired and shortened strings comes back by itself, on a replica too")
def _() -> None:
    data = values(3 * VALUES)       # if a stall lets a compaction begin halfway, a rest of less than 4 MB is not worth another one
    with cairn() as server, cairn(replicaof=["127.0.0.1", str(server.port)]) as replica, server.connect() as c, replica.connect() as r:
        wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 30, "the link")
        pour(c, [("SET", f"k{i}", value) for i, value in enumerate(data)])
        wait_until(lambda: r.must("DBSIZE") == len(data), 30, "the replica has the keys")
        to_disk(server, c)
        to_disk(replica, r)
        pour(c, [(("DEL", f"k{i}"), ("PEXPIRE", f"k{i}", 10), ("SET", f"k{i}", "short"))[i % 3] for i in range(100, len(data))])
        for node, connection in ((server, c), (replica, r)):
            await_shrinking(node, "the strings", 6 * MB)
            connection.must("DEBUG", "EVICT")
            equal(connection.must("MGET", "k99", "k101", "k102"), [data[99], b"short", None])
        true("compaction_begins reason=deletions" in server.log_tail(), server.log_tail())


@test("the space of a deleted collection, and of elements removed from one, comes back by itself")
def _() -> None:
    data = values()
    with cairn() as server, server.connect() as c:
        c.must("SELECT", 5)
        pour(c, [("HSET", "hash", i, value) for i, value in enumerate(data)])
        to_disk(server, c)
        c.must("DEL", "hash")
        await_shrinking(server, "the hash")
        pour(c, [("RPUSH", "list", value) for value in data])
        to_disk(server, c)
        c.must("LTRIM", "list", -10, -1)
        await_shrinking(server, "the elements")
        equal(c.must("LRANGE", "list", 0, -1), data[-10:])


@test("the space of keys that were deleted just before a restart or a crash comes back afterwards")
def _() -> None:
    for kill in (False, True):
        with cairn() as server:
            with server.connect() as c:
                pour(c, [("SET", f"k{i}", value) for i, value in enumerate(values())])
                to_disk(server, c)
                c.must("DEL", *(f"k{i}" for i in range(1, VALUES)))
            server.restart(kill=kill)
            await_shrinking(server, "the keys")
            with server.connect() as c:
                equal(c.must("KEYS", "*"), [b"k0"])


@test("COMPACT frees the space of overwritten values in every database, reports its result, and can be cancelled")
def _() -> None:
    data = values()
    with cairn() as server:
        with server.connect() as c:
            equal(c.command("COMPACT", "CANCEL"), ("-", b"ERR No compaction is in progress"))
            equal(c.command("COMPACT", "NOW"), ("-", b"ERR syntax error"))
            for shift in (1, 0):
                for db in (0, 1):
                    c.must("SELECT", db)
                    pour(c, [("SET", f"k{i}", data[i - shift]) for i in range(db, VALUES, 2)])
                to_disk(server, c)
            before = file_bytes(server)
            true(before > 2 * VALUES * VALUE_BYTES, f"{before} bytes with both versions")
            # A transaction with FLUSHDB stops the writer, so the compaction cannot end before it is cancelled.
            replies = c.pipeline([("SELECT", 9), ("MULTI",), ("FLUSHDB",), ("COMPACT",), ("COMPACT",), ("COMPACT", "CANCEL"), ("EXEC",)])
            equal(replies[-1][1][1:], [("+", b"OK"), ("-", b"ERR A compaction is already in progress"), ("+", b"OK")])
            equal(await_end(server)["compaction_last_status"], "cancelled")
            c.must("COMPACT")
            info = await_end(server)
            equal([info[f"compaction_{name}"] for name in ("last_status", "percent", "requested")], ["ok", "100", "1"])
            wait_until(lambda: file_bytes(server) < before * 0.55, 30, "the old versions are gone")
            true(abs(before - file_bytes(server) - int(info["compaction_freed_bytes"])) < MB, f"{info}")
            c.must("COMPACT")
        server.restart(kill=True)
        with server.connect() as c:
            c.must("SELECT", 1)
            equal(c.must("MGET", *(f"k{i}" for i in range(1, VALUES, 2))), data[1::2])
            c.must("COMPACT")
        equal(server.stop(), 0)


@test("COMPACT fails without harm on a disk that has no room for it")
def _() -> None:
    folder = small_disk(160)
    try:
        with cairn(folder=folder, disk_free_min="1mb") as server, server.connect() as c:
            for _ in range(2):
                pour(c, [("SET", f"k{i}", value) for i, value in enumerate(values())])
                to_disk(server, c)
            disk = os.statvfs(folder)
            with open(os.path.join(folder, "filler"), "wb") as f:
                os.posix_fallocate(f.fileno(), 0, disk.f_bavail * disk.f_frsize - 10 * MB)
            c.must("COMPACT")
            equal(await_end(server)["compaction_last_status"], "failed")
            true("MB of free disk space" in server.log_tail(), server.log_tail())
            time.sleep(1)       # a merge of level 0 is due too, and would fill the disk meanwhile
            equal(c.must("SET", "k0", "new"), b"OK")
            os.remove(os.path.join(folder, "filler"))
            c.must("COMPACT")
            equal(await_end(server)["compaction_last_status"], "ok")
    finally:
        subprocess.run(["umount", folder], check=False)
