"""Every data type, everywhere: what handles values of any type is tried with all samples of all types (harness/samples.py)."""
import os
import shutil

from harness import dump, samples
from harness.cluster import Cluster
from harness.moving import SLOT, close_slot, dropped, move, move_keys, open_slot, same as same_but_time, whole
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.runner import equal, skip, test, true
from harness.server import REDIS, Server, redis, subject_is_redis, temporary_folder, wait_until

DEBUG = {"enable_debug_command": "yes"}


def only_cairn():
    if subject_is_redis():
        skip("the server under test is a real Redis itself")


def same(got, wanted, what):
    found = dump.differences(got, wanted)
    true(not found, f"{what}:\n" + "\n".join(found))


def digests(c, keys):
    return dict(zip(keys, c.must("DEBUG", "DIGEST-VALUE", *keys)))


@test("every data type of the engine has a packed and a large sample, which are what they are called")
def _():
    only_cairn()
    equal(sorted(samples.SAMPLES | samples.MODULE_SAMPLES), samples.types(), "types with samples (harness/samples.py)")
    with Server(**DEBUG) as server, server.connect() as c:
        for key in samples.fill(c, modules=True):
            kind, sample = key.split(": ", 1)
            equal(c.must("TYPE", key).decode(), kind, f"TYPE of {key}")
            form = c.must("DEBUG", "OBJECT", key).decode().split("form:")[1].split()[0]
            if sample.startswith("packed"):
                true(form in ("plain", "packed") or kind == "stream", f"{key} is kept {form}")     # a stream always has rows
            if sample.startswith("large"):
                equal(form, "big", f"how {key} is kept")


@test("every type: DUMP and RESTORE carry it between Cairn and Redis, and between two Cairns", seconds=180)
def _():
    with Server(**DEBUG) as server, Server(**DEBUG) as second, redis(**DEBUG) as other:
        with server.connect() as a, second.connect() as s, other.connect() as b:
            keys = samples.fill(a, newer=False)
            wanted, sums = dump.dump(a), digests(a, keys)
            equal(len(wanted), len(keys), "keys")
            for source, target, way in ((a, b, "to Redis"), (b, s, "from Redis"), (a, s, "to a Cairn")):
                target.must("FLUSHALL")
                for key in keys:
                    target.must("RESTORE", key, max(source.must("PEXPIRETIME", key), 0), source.must("DUMP", key), "ABSTTL")
                same(dump.dump(target), wanted, way)
                equal(digests(target, keys), sums, f"DEBUG DIGEST-VALUE, {way}")
            for key in keys:                      # over a key of its own type that is there
                s.must("RESTORE", key, 0, a.must("DUMP", key), "REPLACE")
            equal({k: v[1] for k, v in dump.dump(s).items()}, {k: v[1] for k, v in wanted.items()}, "values, replaced")
        server.restart(kill=True)
        with server.connect() as a:
            same(dump.dump(a), wanted, "after kill -9")
            equal(digests(a, keys), sums, "DEBUG DIGEST-VALUE after kill -9")


@test("every type: RDB files go from Cairn to Redis and from Redis to Cairn", seconds=180)
def _():
    with Server(**DEBUG) as server, server.connect() as c:
        keys = samples.fill(c, newer=False)
        wanted, sums = dump.dump(c), digests(c, keys)
        c.must("SAVE")
        folder = temporary_folder()
        shutil.copy(os.path.join(server.folder, "dump.rdb"), os.path.join(folder, "dump.rdb"))
    with redis(folder=folder, appendonly="no", **DEBUG) as other, other.connect() as b:
        same(dump.dump(b), wanted, "Redis, of what Cairn wrote")
        equal(digests(b, keys), sums, "DEBUG DIGEST-VALUE there")
        b.must("SAVE")
        back = temporary_folder()
        shutil.copy(os.path.join(folder, "dump.rdb"), os.path.join(back, "dump.rdb"))
    with Server(folder=back, appendonly="no" if subject_is_redis() else "yes", **DEBUG) as server, server.connect() as c:
        same(dump.dump(c), wanted, "Cairn, of what Redis wrote")
        equal(digests(c, keys), sums, "DEBUG DIGEST-VALUE there")


def copy_all(c, keys):
    """The values under other names: two more here, two in database 3."""
    for key in keys:
        equal(c.must("COPY", key, "copied/" + key), 1, f"COPY of {key}")
        c.must("COPY", key, "to be renamed")
        c.must("RENAME", "to be renamed", "renamed/" + key)
        c.must("COPY", key, "moved/" + key)
        equal(c.must("MOVE", "moved/" + key, 3), 1, f"MOVE of {key}")
        equal(c.must("COPY", key, "copied/" + key, "DB", 3), 1, f"COPY of {key} to another database")


def check_copies(server, wanted, when):
    with server.connect() as c:
        for db, each in ((0, 3), (3, 2)):
            c.must("SELECT", db)
            found = dump.dump(c)
            equal(len(found), each * len(wanted), f"keys in database {db}, {when}")
            same(found, {name: wanted[name.split(b"/")[-1]] for name in found}, f"database {db}, {when}")


@test("every type: COPY, RENAME and MOVE give the same value, in memory, from the disk and after kill -9", seconds=180)
def _():
    with Server(**DEBUG) as server:
        for when in ("in memory", "from the disk"):
            with server.connect() as c:
                c.must("FLUSHALL")
                keys = samples.fill(c, modules=not subject_is_redis())
                wanted = dump.dump(c)
                if when == "from the disk":
                    c.must("DEBUG", "RELOAD")
                copy_all(c, keys)
            check_copies(server, wanted, f"copied {when}")
            server.restart(kill=True)
            check_copies(server, wanted, f"copied {when}, after kill -9")


@test("every type: DUMP, an RDB file and a replica carry it from one Cairn to another, with the types of modules", seconds=180)
def _():
    only_cairn()
    with Server(**DEBUG) as server, Server(**DEBUG) as replica, server.connect() as c:
        keys = samples.fill(c, modules=True)
        follow(replica, server)
        wait_linked(replica)
        for key in keys:
            c.must("RESTORE", f"{key}, restored", max(c.must("PEXPIRETIME", key), 0), c.must("DUMP", key), "ABSTTL")
        equal(list(digests(c, [f"{key}, restored" for key in keys]).values()), list(digests(c, keys).values()), "DEBUG DIGEST-VALUE")
        c.must("SAVE")
        folder = temporary_folder()
        shutil.copy(os.path.join(server.folder, "dump.rdb"), folder)
        wait_caught_up(replica, server)
        with Server(folder=folder, **DEBUG) as imported:
            for node in (imported, replica):
                with node.connect() as other:
                    same(dump.dump(other), dump.dump(c), "the RDB file" if node is imported else "the replica")


@test("every type: MEMORY USAGE grows with the value, and is about the same whether all elements are looked at or a few")
def _():
    with Server(**DEBUG) as server, server.connect() as c:
        samples.fill(c)
        for kind in samples.SAMPLES:
            for when in ("in memory", "from the disk"):
                small, large = (c.must("MEMORY", "USAGE", f"{kind}: {sample}") for sample in ("packed", "large"))
                exact = c.must("MEMORY", "USAGE", f"{kind}: large", "SAMPLES", 0)
                true(0 < small < 2000, f"a packed {kind} takes {small} bytes, {when}")
                true(large > 50000, f"a large {kind} takes {large} bytes, {when}")
                true(exact / 3 < large < exact * 3, f"a large {kind} takes {large} bytes, or {exact}, {when}")
                c.must("DEBUG", "RELOAD")


@test("every type: replication to a Redis and from one, by the copy and by the stream", seconds=180)
def _():
    quiet = {"repl_ping_replica_period": 3600, **DEBUG}
    with Server(**quiet) as head, redis(repl_diskless_sync_delay=0, **quiet) as middle, Server(**quiet) as tail:
        with head.connect() as c:
            keys = samples.fill(c, newer=False)
        follow(middle, head)
        follow(tail, middle)
        with head.connect() as c:
            keys += samples.fill(c, "streamed ", newer=False)
            copy_all(c, keys)
            wanted, sums = dump.dump(c), digests(c, keys)
        for node in (middle, tail):
            wait_linked(node)
            wait_caught_up(node, head)
            with node.connect() as c:
                same(dump.dump(c), wanted, "a Redis behind a Cairn" if node is middle else "a Cairn behind that")
                equal(digests(c, keys), sums, "DEBUG DIGEST-VALUE there")


@test("every type: a slot moves between Cairn masters, as a whole and key by key, there and back, also when they are killed", seconds=180)
def _():
    only_cairn()
    with Cluster(3) as c:
        source, target = c.owner(SLOT), next(n for n in c.nodes if n is not c.owner(SLOT))
        with source.connect() as x:
            samples.fill(x, "{foo}", modules=True)
        before = whole(c)
        for a, b in ((source, target), (target, source)):
            move(c, a, b, (SLOT, SLOT))
            dropped(c, a, (SLOT, SLOT))
            same(whole(c), before, "after a move")
            b.restart(kill=True)
            c.wait_ok()
            same(whole(c), before, "after a move and kill -9 of the target")
        for a, b in ((source, target), (target, source)):
            open_slot(c, a, b)
            move_keys(a, b)
            close_slot(c, a, b)
            wait_until(lambda b=b: c.owner(SLOT) is b and c.agree(), 30, "all know the new owner")
            same_but_time(before, whole(c))


@test("every type: a slot moves key by key from a Cairn master to a Redis master and back", seconds=180)
def _():
    only_cairn()
    with Cluster(3, binaries=[None, REDIS, None]) as c:
        cairn, other = c.nodes[0], c.nodes[1]
        owner = c.owner(SLOT)
        if owner is not cairn:
            open_slot(c, owner, cairn)
            close_slot(c, owner, cairn)
        wait_until(lambda: c.owner(SLOT) is cairn and c.agree(), 30, "all know the owner")
        with cairn.connect() as x:
            samples.fill(x, "{foo}", newer=False)
        before = whole(c)
        for a, b in ((cairn, other), (other, cairn)):
            open_slot(c, a, b)
            move_keys(a, b)
            close_slot(c, a, b)
            wait_until(lambda b=b: c.owner(SLOT) is b and c.agree(), 30, "all know the new owner")
            same_but_time(before, whole(c))
