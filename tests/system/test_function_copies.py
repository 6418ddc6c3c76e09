"""Function libraries match the keys after a full sync, a rewind and a point-in-time restore, and after a crash in any of them."""
import contextlib
import itertools
import os
import pathlib
import time

from harness.library import shared_library
from harness.proxy import Proxy
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.resp import ConnectionLost
from harness.rewinding import diverge, pair, rejoin, writes
from harness.runner import equal, test
from harness.server import Server, redis, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving, utc
from test_functions import library, listed, names
from test_migration_overtaken import must
from test_rewind_faults import has_ended_or_is_linked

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
