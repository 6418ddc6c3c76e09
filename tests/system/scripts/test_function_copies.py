"""Function libraries match the keys after a full sync, a rewind and a point-in-time restore, and after a crash in any of them."""
import contextlib
import itertools
import os
import pathlib
import time

from harness.functions import library, listed, names
from harness.library import shared_library
from harness.proxy import Proxy
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.resp import ConnectionLost
from harness.rewinding import diverge, has_ended_or_is_linked, pair, rejoin, writes
from harness.runner import equal, test
from harness.server import Server, must, redis, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving, utc

SYNC_STEP = int(os.environ.get("CAIRN_SYNC_STEP", "2"))


class Doomed(Server):
    """A server that can be made to die at one of its next syncs."""

    def __init__(self, **options: object) -> None:
        self.trigger = pathlib.Path(temporary_folder(), "kill")
        super().__init__(env={"LD_PRELOAD": shared_library("slow_sync"), "SLOW_SYNC_FILE": str(self.trigger)}, **options)

    def die_at_sync(self, number: int) -> None:
        self.trigger.with_suffix(".new").write_bytes(b"." * number)
        self.trigger.with_suffix(".new").rename(self.trigger)

    def end(self) -> bool:
        """Kills it in any case. Returns whether it had survived."""
        survived = self.process.poll() is None
        self.kill()
        self.trigger.unlink()
        return survived


def with_function(name: str, function: str) -> str:
    return f"#!lua name={name}\nredis.register_function('{function}', function() return '{name}' end)"


@test("a replica of a replica has the libraries as soon as its link is up, also long ones")
def _() -> None:
    with Server() as master, Server() as middle, Server() as last:
        must(master, "FUNCTION", "LOAD", library("short", 1))
        must(master, "FUNCTION", "LOAD", library("long", 1) + "\n--" + "x" * 3000000)
        must(last, "FUNCTION", "LOAD", library("own", 1))
        follow(middle, master)
        wait_caught_up(middle, master)
        follow(last, middle)
        equal(names(last), [b"long", b"short"])
        last.restart(kill=True)
        equal(listed(last) == listed(master), True)


@test("the full sync of a third node does not rule out a rewind")
def _() -> None:
    with pair(writes(("FUNCTION", "LOAD", library("f", 1)), "SET a 1")) as (old, new), Server() as third:
        diverge(old, new, writes("SET lost 1"))
        follow(third, new)
        rejoin(old, new)
        equal([names(old), names(third)], [[b"f"], [b"f"]])


def add_crash_test(form: str, files: str) -> None:
    @test(f"a crash at any sync of a full sync by {form} leaves the keys and the libraries both old or both new", seconds=600)
    def _() -> None:
        outcomes = []
        with Server(repl_copy_files=files) as master:
            must(master, "FUNCTION", "LOAD", library("new", 1))
            must(master, "SET", "k", "new")
            for sync in itertools.count(1, SYNC_STEP):
                with Doomed() as node, Proxy(master.port) as gate:
                    must(node, "FUNCTION", "LOAD", library("old", 1))
                    must(node, "SET", "k", "old")
                    gate.shut = True
                    must(node, "REPLICAOF", "127.0.0.1", gate.port)
                    node.die_at_sync(sync)
                    gate.shut = False
                    wait_until(lambda: has_ended_or_is_linked(node), 60, "the full sync ends", 0.01)
                    survived = node.end()
                    gate.shut = True
                    outcomes.append(must(node.start(), "GET", "k"))
                    equal(names(node), outcomes[-1:], f"after sync {sync}")
                if survived:
                    break
        equal([outcomes[0], outcomes[-1]], [b"old", b"new"])


add_crash_test("files", "yes")
add_crash_test("RDB file", "no")


@test("a master that has crashed in FUNCTION LOAD gets the libraries of its successor")
def _() -> None:
    for sync in itertools.count(1):
        with Doomed() as old, Server() as new:
            must(old, "FUNCTION", "LOAD", library("f", 1))
            follow(new, old)
            wait_caught_up(new, old)
            old.die_at_sync(sync)
            answered = False
            with contextlib.suppress(ConnectionLost, OSError):
                answered = must(old, "FUNCTION", "LOAD", "REPLACE", library("g", 2)) == b"g"
            old.end()
            must(new, "REPLICAOF", "NO", "ONE")
            old.options["replicaof"] = ["127.0.0.1", new.port]
            wait_linked(old.start())
            wait_caught_up(old, new)
            equal(listed(old), listed(new), f"after sync {sync}")
        if answered:
            break


@test("a point-in-time restore has the libraries of that moment")
def _() -> None:
    repository, states = Repository(), []
    with Server(**archiving(repository)) as node:
        must(node, "FUNCTION", "LOAD", library("first", 1))
        payload = must(node, "FUNCTION", "DUMP")
        repository.backup(node)
        for words in (("LOAD", library("second", 1)), ("LOAD", "REPLACE", library("second", 2)), ("DELETE", "first"), ("RESTORE", payload),
                      ("FLUSH",)):
            must(node, "FUNCTION", *words)
            time.sleep(0.05)
            states.append((utc(time.time()), listed(node)))
            time.sleep(0.05)
        must(node, "SET", "last", 1)
        archived(node)
    for moment, wanted in states:
        with repository.restore("latest", f"--until={moment}") as restored:
            equal(listed(restored), wanted, moment)
            restored.restart()
            equal(listed(restored), wanted, "after a restart")


@test("a restore of a replica of Redis has a library that was loaded inside a transaction")
def _() -> None:
    repository = Repository()
    with redis(repl_diskless_sync_delay=0) as master, Server(replicaof=["127.0.0.1", master.port]) as node, master.connect() as c:
        wait_linked(node)
        node.restart(**archiving(repository))
        wait_linked(node)
        repository.backup(node)
        c.pipeline([("MULTI",), ("SET", "function", "flush"), ("function", "load", library("f", 1)), ("INCR", "n"), ("EXEC",)])
        wait_caught_up(node, master)
        must(node, "REPLICAOF", "NO", "ONE")
        archived(node)
    with repository.restore("latest", "--until=latest") as restored:
        equal([names(restored), must(restored, "GET", "n")], [[b"f"], b"1"])


@test("recovery ends with the last libraries when a function has moved from one to another")
def _() -> None:
    with Server() as node:
        must(node, "SET", "k", 1)
        for name, function in zip("ababa", "fghfg"):
            must(node, "FUNCTION", "LOAD", "REPLACE", with_function(name, function))
        for _ in range(2):
            node.restart(kill=True)
            equal([must(node, "FCALL", function, 0) for function in "fg"], [b"b", b"a"])


def add_transaction_test(victim: str, first: tuple[str, ...]) -> None:
    @test(f"a {victim} that crashes at any sync of a transaction with {first[0]} keeps keys and libraries in step", seconds=300)
    def _() -> None:
        queue = [("MULTI",), ("FUNCTION", "DELETE", "b"), first, ("SET", "version", 2), ("FUNCTION", "LOAD", "REPLACE", library("a", 2)),
                 ("FUNCTION", "LOAD", library("b", 2)), ("EXEC",)]
        for sync in itertools.count(1):
            with Doomed() as doomed, Server() as other:
                master, replica = (doomed, other) if victim == "master" else (other, doomed)
                must(master, "MSET", "version", 1, *range(4000))
                for name in "ab":
                    must(master, "FUNCTION", "LOAD", library(name, 1))
                follow(replica, master)
                wait_caught_up(replica, master)
                doomed.die_at_sync(sync)
                answered = False
                with contextlib.suppress(ConnectionLost, OSError), master.connect() as c:
                    c.pipeline(queue)
                    wait_until(lambda: must(replica, "GET", "version") == b"2", 30, "the replica has the transaction")
                    answered = True
                doomed.end()
                must(other, "REPLICAOF", "NO", "ONE")
                for node in (doomed.start(), other):
                    version = 2 if answered else int(must(node, "GET", "version"))
                    equal([must(node, "FCALL", name, 0) for name in "ab"], [version, version], f"after sync {sync}")
            if answered:
                break


for crashing in ("master", "replica"):
    for command in (("INCR", "n"), ("FLUSHALL",)):
        add_transaction_test(crashing, command)


@test("a replica that has crashed in FUNCTION LOAD and becomes the master has the same libraries as its own replica")
def _() -> None:
    for sync in range(1, 9):
        with Server() as master, Doomed() as middle, Server() as last:
            follow(middle, master)
            follow(last, middle)
            middle.pause()
            for name in "abcdefgh":
                must(master, "FUNCTION", "LOAD", library(name, 1))
            middle.die_at_sync(sync)
            middle.resume()
            middle.wait_end()
            middle.end()
            must(middle.start(), "SET", "promoted", 1)
            wait_until(lambda: must(last, "EXISTS", "promoted"), 30, "the replica follows again")
            equal(listed(last), listed(middle), f"after sync {sync}")


@test("libraries are refused when together they need too much memory, and those that were accepted work on a smaller replica")
def _() -> None:
    def load_large(name: str) -> object:
        code = library(name, "#t").replace("\n", f"\nlocal s, t = 'x', {{}} for i = 1, 20 do s = s .. s end "
                                                 f"for i = 1, 28 do t[i] = s .. '{name}' .. i end\n")
        while b"timeout" in (reply := c.command("FUNCTION", "LOAD", code)[1]):      # a busy machine may take more than half a second
            pass
        return reply

    with Server(maxmemory="320mb", workers=1) as master, Server(maxmemory="256mb", workers=1) as replica, master.connect() as c:
        equal([load_large(name) for name in "abcdef"],
              [b"a", b"b", b"c", b"d", b"e", b"ERR The libraries together would need more than 160 MB of memory"])
        follow(replica, master)
        for node in (master, replica):
            with node.connect() as each:
                equal([each.must("FCALL", name, 0) for name in "abcde"], [28] * 5)
                equal(each.must("EVAL", "return #string.rep('x', 20000000)", 0), 20000000)
        with replica.connect() as r:
            c.must("FUNCTION", "FLUSH")
            wait_caught_up(replica, master)
            equal([r.command("FCALL", "a", 0), r.command("EVAL", "return 1", 0)], [("-", b"ERR Function not found"), (":", 1)])


@test("FUNCTION RESTORE does not add libraries beyond the limit of their number")
def _() -> None:
    with redis() as source, source.connect() as s, Server() as node, node.connect() as c:
        s.pipeline([("FUNCTION", "LOAD", library(f"f{i}", i)) for i in range(10000)])
        c.must("FUNCTION", "LOAD", library("first", 1))
        equal(c.command("FUNCTION", "RESTORE", s.must("FUNCTION", "DUMP")), ("-", b"ERR Too many libraries"))
        c.must("FUNCTION", "RESTORE", s.must("FUNCTION", "DUMP"), "FLUSH")
        equal(c.command("FUNCTION", "LOAD", library("first", 1)), ("-", b"ERR Too many libraries"))
        equal(must(node.restart(), "FCALL", "f9999", 0), 9999)


@test("a library that a running transaction has loaded is not acknowledged to another client")
def _() -> None:
    load = ("FUNCTION", "LOAD", "REPLACE", library("f", 1))
    with Server(busy_reply_threshold=1000) as node, node.connect() as first, node.connect() as second:
        for words in (("MULTI",), load, ("EVAL", "while true do end", 0), ("EXEC",)):
            first.send(*words)
        wait_until(lambda: second.command("FUNCTION", "LIST") != ("*", []), 30, "the transaction has loaded it")
        equal(second.command(*load)[1][:4], b"BUSY")
