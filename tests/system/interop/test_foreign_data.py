"""Keys and transactions of Redis 8 and Valkey 9 that Cairn cannot take as they are."""
import os
import shutil

from harness import dump
from harness.cluster import take_all_slots
from harness.peers import redis8, valkey9
from harness.replicas import syncs, wait_caught_up, wait_linked
from harness.resp import Connection
from harness.runner import equal, test, true
from harness.server import DidNotStart, Server, wait_until

UNSUPPORTED = ['db 0 array "array"', 'db 0 array "ring"', 'db 0 array "sparse"', 'db 0 module "vectors"']
SUPPORTED = sorted(b"key %d" % i for i in range(50))


def fill(c: Connection) -> None:
    c.must("ARSET", "array", 0, "s", 12, -2**60, 1.5, "a string that is too long to be stored inline", "x" * 300000)
    c.must("ARINSERT", "ring", *range(5000))
    for index in (5, 100000, 2**40):
        c.must("ARSET", "sparse", index, "v")
    c.must("PEXPIRE", "sparse", 10**9)
    c.must("VADD", "vectors", "VALUES", 2, 1, 2, "element")
    c.must("MSET", *[word for key in SUPPORTED for word in (key, 1)])


def listed(server: Server, name: str) -> list[str]:
    with open(os.path.join(server.folder, name)) as file:
        return sorted(file.read().splitlines())


def wait_error(replica: Server, text: str) -> None:
    wait_until(lambda: text in replica.info("replication").get("master_link_last_error", ""), 60, f"the link's error says: {text}")
    equal(replica.info("replication")["master_link_status"], "down")


def refusal(server: Server) -> str:
    try:
        server.start()
    except DidNotStart as e:
        return str(e)
    raise AssertionError("the server started")


@test("arrays and vector sets of Redis 8 are listed by an import, and skipped if a directive says so")
def _() -> None:
    server = Server(appendonly="no")
    with redis8(appendonly="no") as source, source.connect() as s:
        fill(s)
        s.must("SAVE")
        shutil.copy(os.path.join(source.folder, "dump.rdb"), server.folder)
    true("4 keys or commands" in refusal(server), "the refusal counts them")
    equal(listed(server, "import-unknown.txt"), UNSUPPORTED)
    server.options["import_skip_unknown"] = "yes"
    with server.start(), server.connect() as c:
        equal(sorted(c.must("KEYS", "*")), SUPPORTED)


@test("arrays and vector sets stop a full sync, or are listed and skipped if a directive says so")
def _() -> None:
    with redis8(appendonly="no", repl_diskless_sync_delay=0) as master, master.connect() as m:
        fill(m)
        with Server(replicaof=["127.0.0.1", master.port]) as replica, replica.connect() as r:
            wait_error(replica, "are not supported; see replica-skip-unapplied")
            equal([r.must("DBSIZE"), m.must("WAIT", 1, 100)], [0, 0])
            r.must("CONFIG", "SET", "replica-skip-unapplied", "yes")
            wait_linked(replica)
            equal([sorted(r.must("KEYS", "*")), listed(replica, "full-sync-unknown.txt")], [SUPPORTED, UNSUPPORTED])


@test("a cluster node refuses Valkey's database 1 in the stream, a full sync and a file, and never puts its keys into database 0")
def _() -> None:
    with valkey9(cluster=True, cluster_databases=4, appendonly="no", repl_diskless_sync_delay=0) as master, master.connect() as m, \
            Server(cluster=True) as early, Server(cluster=True) as late:
        def join(replica: Server) -> None:
            with replica.connect() as c:
                c.must("CLUSTER", "MEET", "127.0.0.1", master.port)
                wait_until(lambda: c.command("CLUSTER", "REPLICATE", m.must("CLUSTER", "MYID"))[0] == "+", 60, "it knows its master")

        take_all_slots(m)
        join(early)
        wait_linked(early)
        m.pipeline([("SET", "zero", 0), ("SELECT", 1), ("FLUSHDB",), ("PUBLISH", "channel", "no key is written")])
        equal(m.must("WAIT", 1, 60000), 1)
        m.must("SET", "one", 1)
        wait_error(early, "a write to database 1; a cluster has only database 0")
        join(late)
        wait_error(late, 'key "one" is in database 1, and a cluster has only database 0')
        equal(m.must("WAIT", 1, 100), 0)

        for replica in (early, late):
            with replica.connect() as r:
                r.pipeline([("CONFIG", "SET", "replica-skip-unapplied", "yes"), ("CONFIG", "REWRITE")])
            wait_linked(replica)
            replica.restart(kill=True)          # database 1 is still selected in the stream
        m.pipeline([*[("SET", f"more {i}", 1) for i in range(500)], ("FLUSHDB",), ("MULTI",), ("SET", "zero", "one"), ("FLUSHDB",),
                    ("SET", "zero", "one"), ("SELECT", 0), ("APPEND", "zero", 0), ("EXEC",)])
        equal(m.must("WAIT", 2, 60000), 2)
        for replica in (early, late):
            with replica.connect() as r:
                r.must("READONLY")
                equal([list(replica.info("keyspace")), r.must("KEYS", "*"), r.must("GET", "zero")], [["db0"], [b"zero"], b"00"])

        m.must("SAVE")
        node = Server(cluster=True, appendonly="no")
        shutil.copy(os.path.join(master.folder, "dump.rdb"), node.folder)
        true("1 keys or commands" in refusal(node), "the refusal counts them")
        equal(listed(node, "import-unknown.txt"), ['db 1 key outside database 0 "zero"'])


def library(version: int) -> str:
    return f"#!lua name=lib\nredis.register_function{{function_name='f', callback=function() return {version} end, flags={{'no-writes'}}}}"


def content(server: Server) -> list[object]:
    with server.connect() as c:
        return [(c.must("SELECT", db), c.must("DBSIZE"), dump.dump(c)) for db in range(4)]


@test("readers of a replica never see a part of Redis' transaction with FUNCTION or with FLUSHALL over several databases")
def _() -> None:
    with redis8(appendonly="no", repl_diskless_sync_delay=0) as master, master.connect() as m, \
            Server(replicaof=["127.0.0.1", master.port]) as replica, Server(replicaof=["127.0.0.1", replica.port]) as below, \
            replica.connect() as r:
        wait_linked(below)
        for version in range(40):
            middle = [("FUNCTION", "LOAD", "REPLACE", library(version))] if version % 2 else [("SWAPDB", 1, 3), ("FLUSHALL",)]
            others = [words for db in (1, 2, 3) for words in (("SELECT", db), ("SADD", f"set {version}", *range(200)),
                                                              *[("SET", f"{version} {i}", i) for i in range(version * db % 7)])]
            m.pipeline([("MULTI",), ("SET", "a", version), *middle, *others, ("SELECT", 0),
                        ("MSET", "a", version, "b", version), ("EXEC",)])

            def arrived(wanted: bytes = b"%d" % version) -> bool:
                a, b = r.must("MGET", "a", "b")
                equal(a, b)
                true(a is not None or wanted == b"0", "the flush is seen without what follows it")
                return bool(a == wanted)
            wait_until(arrived, 60, "the transaction arrives", step=0)
        equal(r.must("FCALL_RO", "f", 0), 39)
        for node in (below, replica):
            wait_caught_up(node, master)
            equal(content(node), content(master))
            equal(content(node.restart(kill=True)), content(master))
        equal(syncs(master)[0], 1)


@test("a replica continues when a change of its libraries comes again, as it does after a crash between the change and its log entry")
def _() -> None:
    with redis8(appendonly="no", repl_diskless_sync_delay=0, enable_debug_command="yes") as master, master.connect() as m, \
            Server(replicaof=["127.0.0.1", master.port]) as replica, replica.connect() as r:
        wait_linked(replica)
        m.must("FUNCTION", "LOAD", library(1))
        payload = m.must("FUNCTION", "DUMP")
        for words in (("DELETE", "lib"), ("RESTORE", payload), ("FLUSH",), ("LOAD", library(2))):
            m.must("FUNCTION", *words)
            m.must("DEBUG", "REPLICATE", "FUNCTION", *words)
        m.must("SET", "after", 1)
        equal([m.must("WAIT", 1, 60000), r.must("FCALL_RO", "f", 0)], [1, 2])
