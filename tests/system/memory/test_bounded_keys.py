"""One command, transaction or script may name more keys on disk than the memory holds (engine/set/txn/bounds.h)."""
import contextlib
import os
from collections.abc import Callable, Iterator
from typing import Any

from harness.bounded import BOUND, MB, SECONDS, Watched
from harness.cluster import Cluster, take_all_slots
from harness.data_sets import copy_of
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, plain
from harness.runner import equal, test, true
from harness.server import Server, wait_until
from harness.snapshots import Repository, need_tool

VALUE = b"v" * 200_000                                         # short enough to be one row
KEYS = [f"{{k}}{i}" for i in range(450)]
LIMIT_MB = 32                                                  # of one transaction on a machine without spare memory
Store = Callable[[str], tuple[Any, ...]]


def string(key: str) -> tuple[Any, ...]:
    return ("SET", key, VALUE)


def short_string(key: str) -> tuple[Any, ...]:
    return ("SET", key, VALUE[:3400], "EX", 100_000)


def document(key: str) -> tuple[Any, ...]:
    return ("JSON.SET", key, "$", b'{"n":1,"text":"%s"}' % VALUE)


@contextlib.contextmanager
def on_disk(store: Store, keys: list[str] = KEYS, **options: Any) -> Iterator[tuple[Watched, Connection]]:
    """The server has just started, so not even the index of cold keys knows them."""
    @contextlib.contextmanager
    def filled() -> Iterator[Watched]:
        with Watched(maxmemory="16mb", **options) as server, server.client() as c:
            if options.get("cluster"):
                take_all_slots(c)
            for at in range(0, len(keys), 50):
                equal([reply for reply in c.pipeline([store(key) for key in keys[at:at + 50]]) if reply[0] == "-"], [])
            yield server
        true(server.peak <= BOUND, f"filling and stopping have taken {server.peak // MB} MB of memory")

    folder = copy_of(filled, f"{len(keys)} {store.__name__} {options}")
    with Watched(folder=folder, maxmemory="16mb", **options) as server, server.client() as c:
        c.must("DEBUG", "MACHINE-MEMORY", 64 * MB)
        yield server, c


def is_refusal(reply: tuple[str, Any]) -> bool:
    return reply[0] == "-" and b"OOM " in reply[1] and b" %d MB" % LIMIT_MB in reply[1]


@test("JSON.MGET, WATCH and DEL of more documents than fit take bounded memory, also on a replica", seconds=SECONDS)
def _() -> None:
    with on_disk(document) as (master, c), Watched() as replica:
        follow(replica, master)
        equal(c.must("JSON.MGET", *KEYS, "$.n"), [b"[1]"] * len(KEYS))
        equal(plain(c.pipeline([("WATCH", *KEYS), ("MULTI",), ("DEL", *KEYS[1:], KEYS[-1]), ("EXEC",)])[-1]), [len(KEYS) - 1])
        wait_caught_up(replica, master, SECONDS)
        replica.check_peak("the replica")
        master.check_peak("the master")
        master.restart(kill=True)
        for server in (master, replica):
            with server.client() as reader:
                equal([reader.must("KEYS", "*"), reader.must("DBSIZE")], [[KEYS[0].encode()], 1])


@test("MSET and DEL of very many short values on disk take bounded memory, and keep the counts exact", seconds=SECONDS)
def _() -> None:
    keys = [f"{{k}}{i}" for i in range(24_000)]
    with on_disk(short_string, keys, maxdata="1gb") as (server, c):
        replace = ("MSET", *(word for key in keys[::2] + keys[-2:-1] for word in (key, key)))
        equal(plain(c.pipeline([("MULTI",), replace, ("DEL", *keys[1::2]), ("EXEC",)])[-1]), [b"OK", 12_000])
        server.check_peak("MSET and DEL")
        equal(c.must("MGET", *keys), [None if i % 2 else key.encode() for i, key in enumerate(keys)])
        true(server.info("keyspace")["db0"].startswith("keys=12000,expires=0,"), "the counts")
        c.must("DEL", *keys[::2])
        wait_until(lambda: server.info("everything")["data_bytes"] == "0", 60, "nothing counts towards maxdata")


@test("a script that changes some keys on disk keeps those changes, and lets go of the values that it read or deleted", seconds=SECONDS)
def _() -> None:
    script = """for i, key in ipairs(KEYS) do
                    redis.call('BITOP', 'NOT', '{k}last', key)
                    if i % 50 == 1 then redis.call('APPEND', key, '!') else redis.call('GETDEL', key) end
                end"""
    with on_disk(string) as (server, c):
        c.must("DEBUG", "MACHINE-MEMORY", 1000 * MB)           # the effects of BITOP count towards the limit
        c.must("EVAL", script, len(KEYS), *KEYS)
        server.check_peak("the script")
        true(c.must("MGET", *KEYS) == [None if i % 50 else VALUE + b"!" for i in range(len(KEYS))], "the values")


@test("a command that needs the values of too many keys at once is refused, and so are further edits in a transaction", seconds=SECONDS)
def _() -> None:
    with on_disk(string) as (server, c):
        for words in (("BITOP", "OR", "{k}to", *KEYS), ("MSETEX", len(KEYS), *(w for key in KEYS for w in (key, "v")), "KEEPTTL")):
            true(is_refusal(c.command(*words)), f"{words[0]} is refused")
        equal([c.must("EXISTS", "{k}to"), c.must("BITOP", "OR", "{k}to", *KEYS[:100])], [0, len(VALUE)])
        server.check_peak("the refused commands")              # what a transaction changes may take the spare memory too
        replies = c.pipeline([("MULTI",), *(("APPEND", key, "!") for key in KEYS), ("EXEC",)])[-1][1]
        done = sum(not is_refusal(reply) for reply in replies)
        true(100 < done < 250, f"{done} commands have run")
        equal([c.must("STRLEN", key) for key in KEYS], [len(VALUE) + (i < done) for i in range(len(KEYS))])


@test("MIGRATE, MSETEX and CLUSTER FLUSHSLOT of more values than fit work within one transaction", seconds=SECONDS)
def _() -> None:
    half = KEYS[::2]
    with on_disk(document, cluster=True) as (server, c), Server() as target:
        wait_until(lambda: b"cluster_state:ok" in c.must("CLUSTER", "INFO"), 60, "the node serves its slots")
        commands = [("EXISTS", KEYS[0]), ("MIGRATE", "127.0.0.1", target.port, "", 0, 60_000, "COPY", "KEYS", *half),
                    ("MSETEX", len(half), *(word for key in half for word in (key, "new")), "XX", "EX", 1000), ("GET", half[-1]),
                    ("CLUSTER", "FLUSHSLOT", c.must("CLUSTER", "KEYSLOT", "k"))]
        equal(plain(c.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]), [1, b"OK", 1, b"new", b"OK"])
        equal(c.must("DBSIZE"), 0)
        server.check_peak("the transaction")


def read_and_delete_all(server: Watched, what: str) -> None:
    with server.client() as c:
        equal([c.must("JSON.MGET", *KEYS, "$.n"), c.must("DEL", *KEYS), c.must("DBSIZE")], [[b"[1]"] * len(KEYS), len(KEYS), 0])
    server.check_peak(what)


@test("JSON.MGET and DEL of more documents than fit take bounded memory after a slot move and after a restore", seconds=SECONDS)
def _() -> None:
    need_tool()
    repository, cluster = Repository(), Cluster(count=0)
    with on_disk(document, cluster=True) as (source, c), Watched(cluster=True) as target:
        cluster.nodes = [source, target]
        c.must("CLUSTER", "MEET", "127.0.0.1", target.port)
        cluster.wait_ok()
        repository.backup(source, "--rate=0")
        slot = c.must("CLUSTER", "KEYSLOT", "k")
        c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", cluster.id_of(target))
        wait_until(lambda: cluster.owner_of("k", target) is target and c.must("DBSIZE") == 0, SECONDS, "the slot has moved")
        source.check_peak("the source of the slot")
        read_and_delete_all(target, "the target of the slot")
    restored = Watched()
    restored.folder = os.path.join(restored.folder, "data")
    repository.run("restore", "--node=1", "latest", restored.folder)
    with restored:
        read_and_delete_all(restored, "the restored node")
