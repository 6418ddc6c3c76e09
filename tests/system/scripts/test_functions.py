"""Function libraries outlive the server, reach replicas and new nodes, and go from Redis to here and back."""
import os
import shutil
import subprocess

from harness.cluster import Cluster, cli
from harness.functions import library, listed, names
from harness.powercut import PoweredServer
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.resp import plain, show
from harness.runner import equal, test, true
from harness.server import REDIS_CLI, Server, redis, temporary_folder, wait_until

COUNTER = """#!lua name=counter
local function add(key, by) return redis.call('INCRBY', key, by) end
redis.register_function('add', function(keys, args) return add(keys[1], args[1]) end)
redis.register_function{function_name='value', callback=function(keys) return redis.call('GET', keys[1]) end,
                        flags={'no-writes'}, description='what it is now'}
"""


@test("functions are there after a restart and after kill -9, in their last state")
def _() -> None:
    with Server() as s:
        with s.connect() as c:
            equal(c.must("FUNCTION", "LOAD", COUNTER), b"counter")
            c.must("FUNCTION", "LOAD", library("old", 1))
            c.must("FUNCTION", "LOAD", library("gone", 1))
            equal(c.must("FCALL", "add", 1, "k", 5), 5)
        wanted = listed(s)
        s.restart()
        equal(listed(s), wanted)
        with s.connect() as c:
            equal(c.must("FCALL_RO", "value", 1, "k"), b"5")
            c.must("FUNCTION", "DELETE", "gone")
            c.must("FUNCTION", "LOAD", "REPLACE", library("old", 2))
        s.restart(kill=True)
        equal(names(s), [b"counter", b"old"])
        with s.connect() as c:
            equal(c.must("FCALL", "old", 0), 2)
            equal(c.must("FCALL", "add", 1, "k", 5), 10)
            c.must("FUNCTION", "FLUSH")
        s.restart(kill=True)
        equal(names(s), [])


def check_replication(primary: Server, replica: Server) -> None:
    """Those of before the copy come with it, later changes in the stream."""
    with primary.connect() as a, replica.connect() as b:
        a.must("FUNCTION", "LOAD", COUNTER)
        b.must("FUNCTION", "LOAD", library("own", 1))
        a.must("FCALL", "add", 1, "k", 7)
        follow(replica, primary)
        wait_until(lambda: names(replica) == [b"counter"], what="the functions of the copy")
        equal(listed(replica), listed(primary))
        equal(b.must("FCALL_RO", "value", 1, "k"), b"7")
        equal(b.command("FUNCTION", "LOAD", library("x", 1))[0], "-")
        a.must("FUNCTION", "LOAD", library("x", 1))
        a.must("FUNCTION", "LOAD", "REPLACE", library("x", 2))
        a.must("FUNCTION", "DELETE", "counter")
        wait_caught_up(replica, primary)
        equal(names(replica), [b"x"])
        equal(b.must("FCALL", "x", 0), 2)
        payload = a.must("FUNCTION", "DUMP")
        a.must("FUNCTION", "FLUSH")
        wait_caught_up(replica, primary)
        equal(names(replica), [])
        a.must("FUNCTION", "RESTORE", payload)
        wait_caught_up(replica, primary)
        equal(names(replica), [b"x"])


@test("functions reach a replica: with the copy and with the stream")
def _() -> None:
    with Server() as primary, Server() as replica:
        check_replication(primary, replica)
        replica.restart(kill=True)
        equal(names(replica), [b"x"])


@test("functions reach a replica by a copy as an RDB file")
def _() -> None:
    with Server(repl_copy_files="no") as primary, Server(repl_copy_files="no") as replica:
        check_replication(primary, replica)


@test("functions reach a Redis that follows Cairn, and a Cairn that follows Redis")
def _() -> None:
    with Server() as primary, redis() as replica:
        check_replication(primary, replica)
    with redis() as primary, Server() as replica:
        check_replication(primary, replica)


def check_slow_library(loop_end: bytes, timeout_ms: int) -> None:
    # A stalled machine has the same effect as this loop, which takes longer than FUNCTION LOAD allows.
    slow = b"#!lua name=slow\nlocal n = 0 for i = 1, " + loop_end + b" do n = n % 7 + 1 end " \
           b"redis.register_function{function_name='n', callback=function() return n end, flags={'no-writes'}}"
    folder = temporary_folder()
    with open(os.path.join(folder, "dump.rdb"), "wb") as f:
        f.write(b"REDIS0010\xf5" + (0x4000 | len(slow)).to_bytes(2, "big") + slow + b"\xff" + bytes(8))
    with Server(folder=folder, enable_debug_command="yes") as master, Server(enable_debug_command="yes") as replica, \
            master.connect(timeout=120) as c, replica.connect() as r:
        for each in c, r:
            each.must("DEBUG", "FUNCTION-LOAD-TIMEOUT", timeout_ms)
        equal(c.must("FCALL", "n", 0), 7)
        refusal = show(c.command("FUNCTION", "RESTORE", c.must("FUNCTION", "DUMP"), "REPLACE"), limit=1000)
        true("FUNCTION LOAD timeout" in refusal, refusal)
        follow(replica, master)
        wait_linked(replica, 120)
        wait_until(lambda: listed(replica) == listed(master), 120, "the library on the replica")


@test("a replica loads a library that takes longer than FUNCTION LOAD allows")
def _() -> None:
    check_slow_library(b"2.8e7", 1)


@test("a library that was accepted once loads however long that takes, also on a replica", seconds=300)
def _() -> None:
    check_slow_library(b"1.4e8", 0)


@test("RDB files hold functions: Redis loads those of SAVE, a first start takes those of Redis")
def _() -> None:
    with Server() as s:
        with s.connect() as c:
            c.must("FUNCTION", "LOAD", COUNTER)
            c.must("FCALL", "add", 1, "k", 3)
            c.must("SAVE")
        wanted, folder, back = listed(s), temporary_folder(), temporary_folder()
        shutil.copy(os.path.join(s.folder, "dump.rdb"), folder)
        path = os.path.join(folder, "functions.rdb")
        subprocess.run([REDIS_CLI, "-p", str(s.port), "--functions-rdb", path], check=True, timeout=30,
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        with open(path, "rb") as f:
            true(b"name=counter" in f.read(), "redis-cli --functions-rdb gets no library")
    with redis(folder=folder, appendonly="no") as r:
        equal(listed(r), wanted)
        with r.connect() as c:
            equal(c.must("FCALL", "add", 1, "k", 1), 4)
            c.must("FUNCTION", "LOAD", library("more", 1))
            c.must("SAVE")
        wanted = listed(r)
        shutil.copy(os.path.join(folder, "dump.rdb"), back)
    with Server(folder=back) as s:
        equal(listed(s), wanted)
        with s.connect() as c:
            equal(c.must("FCALL", "add", 1, "k", 1), 5)


@test("redis-cli --cluster add-node gives a new node the functions of the others")
def _() -> None:
    with Cluster(3) as c:
        for node in c.nodes:
            with node.connect() as a:
                a.must("FUNCTION", "LOAD", COUNTER)
        new = c.add_server()
        cli("--cluster", "add-node", new.address, c.nodes[0].address)
        equal(listed(new), listed(c.nodes[0]))


@test("a library that a worker calls while it is replaced answers in its old or its new state")
def _() -> None:
    with Server() as s, s.connect() as a, s.connect() as b:
        a.must("FUNCTION", "LOAD", library("f", 0))
        seen = 0
        for i in range(1, 60):
            for _ in range(5):
                b.send("FCALL", "f", 0)
            a.must("FUNCTION", "LOAD", "REPLACE", library("f", i))
            for _ in range(5):
                result = int(plain(b.read()))
                true(result in (i - 1, i) and result >= seen, f"{result} after {seen}, while {i} is loaded")
                seen = result
            equal(b.must("FCALL", "f", 0), i)


@test("a library that survives a power cut reaches a replica that was away when it was loaded")
def _() -> None:
    with PoweredServer(appendfsync="no") as master, Server(replicaof=["127.0.0.1", master.port]) as replica:
        with master.connect() as c:
            wait_linked(replica)
            wait_caught_up(replica, master)
            replica.stop()
            c.must("SET", "key", "later")
            c.must("WAITAOF", 1, 0, 0)
            c.must("FUNCTION", "LOAD", COUNTER)
        master.cut()
        master.start()
        replica.start()
        with replica.connect() as c:
            wait_until(lambda: c.command("FCALL_RO", "value", 1, "key") == ("$", b"later"), 30, "the replica has the library")
        equal(master.info("stats")["sync_full"], "0")
