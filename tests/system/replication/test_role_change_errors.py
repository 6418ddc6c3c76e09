"""A change of roles meets a full disk. Afterwards there is one master, and the other server follows it."""
import contextlib
import os
from collections.abc import Iterator

from harness.control import control_state
from harness.data_loss import replication
from harness.failing_call import FailingCall
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.runner import equal, test, true
from harness.server import Server, must, redis, wait_until


@contextlib.contextmanager
def failing_pair(file: str, synchronous: str = "no") -> Iterator[tuple[Server, Server]]:
    """The next attempt to change the file fails."""
    disk = FailingCall("ENOSPC", f"pwrite* */{file}" if file.endswith("control") else f"rename */{file}*")
    for name in ("master", "replica"):
        os.mkdir(f"{disk.folder}/{name}")
    with Server(folder=f"{disk.folder}/master", env=disk.env, sync_replication=synchronous) as master, \
            Server(folder=f"{disk.folder}/replica", env=disk.env, sync_replication=synchronous) as replica:
        follow(replica, master)
        if synchronous == "yes":
            wait_until(lambda: replication(replica, "sync_is_member") == "1", 30, "the replica is in sync")
        must(master, "SET", "before", 1)
        wait_caught_up(replica, master)
        wait_until(lambda: control_state(master)["started_empty"] == "0", 30, "the master has recorded its first replica")
        disk.call = 1
        with disk.failing():
            yield master, replica
        true(disk.failed, "a call has failed")


def check_roles(master: Server, replica: Server) -> None:
    must(master, "SET", "after", 1)
    wait_caught_up(replica, master)
    wait_linked(replica)  # INFO shows the offset of a rewind a moment before it shows the keys
    equal([replication(replica, "role"), replica.info("keyspace")], ["slave", master.info("keyspace")])
    equal([must(master, "DBSIZE"), control_state(master)["follows"]], [2, "0"])


def fail_over(master: Server) -> None:
    must(master, "FAILOVER")
    wait_until(lambda: replication(master, "master_failover_state") == "no-failover", 30, "the failover ends")


@test("a master takes its role back when the target of FAILOVER cannot save its new role")
def _() -> None:
    for file, synchronous in (("replica/log/history", "no"), ("replica/syncset", "yes")):
        with failing_pair(file, synchronous) as (master, replica):
            fail_over(master)
            true("failover_refused" in master.log_tail(99), "the warning")
            check_roles(master, replica)


@test("FAILOVER is tried again when a synchronous target has failed after it saved its new term")
def _() -> None:
    with failing_pair("replica/log/history", "yes") as (master, replica):
        term = int(replication(master, "sync_term"))
        fail_over(master)
        check_roles(replica, master)
        equal(int(replication(replica, "sync_term")), term + 1)


@test("FAILOVER is tried again when the master may not ask the target why it has refused")
def _() -> None:
    with failing_pair("replica/log/history") as (master, replica):
        must(replica, "ACL", "SETUSER", "limited", "on", ">secret", "+psync", "+replconf", "+ping")
        must(master, "CONFIG", "SET", "masteruser", "limited", "masterauth", "secret")
        fail_over(master)
        check_roles(replica, master)


@contextlib.contextmanager
def held_failover(master: Server) -> Iterator[None]:
    """The master has stepped down, and cannot log in to the target until the block ends."""
    must(master, "CONFIG", "SET", "masteruser", "unknown", "masterauth", "wrong")
    must(master, "FAILOVER")
    wait_until(lambda: replication(master, "master_failover_state") == "failover-in-progress", 30, "the master steps down")
    yield
    must(master, "CONFIG", "SET", "masteruser", "", "masterauth", "")
    wait_until(lambda: replication(master, "master_failover_state") == "no-failover", 30, "the failover ends")


@test("FAILOVER goes on after an ABORT that has failed")
def _() -> None:
    with failing_pair("master/log/history") as (master, replica), master.connect() as c:
        with held_failover(master):
            equal(c.command("FAILOVER", "ABORT")[0], "-")
        check_roles(replica, master)


@test("REPLICAOF is refused during a FAILOVER, whose pause of writes would otherwise never end")
def _() -> None:
    for make in (Server, redis):
        with make() as master, make() as replica, master.connect() as c:
            follow(replica, master)
            wait_caught_up(replica, master)
            replica.pause()
            must(master, "SET", "before", 1)
            must(master, "FAILOVER")
            for words in (("NO", "ONE"), ("127.0.0.1", replica.port)):
                equal(c.command("REPLICAOF", *words), ("-", b"ERR REPLICAOF not allowed while failing over."))
            replica.resume()
            wait_until(lambda: replication(master, "master_failover_state") == "no-failover", 30, "the failover ends")
            equal([replication(master, "role"), must(replica, "INCR", "before")], ["slave", 2])


@test("FAILOVER ABORT is refused once a synchronous target has its new term, and SYNCSET RESET ends that failover")
def _() -> None:
    with Server(sync_replication="yes") as master, Server(sync_replication="yes") as replica, master.connect() as c:
        follow(replica, master)
        wait_until(lambda: replication(replica, "sync_is_member") == "1", 30, "the replica is in sync")
        must(master, "SET", "before", 1)
        os.mkdir(obstacle := f"{replica.folder}/log/history.tmp")
        must(master, "FAILOVER")
        wait_until(lambda: "PSYNC FAILOVER" in replication(master, "master_link_last_error"), 30, "the target fails")
        true(b"newer term" in c.command("FAILOVER", "ABORT")[1], "the error names the cause")
        must(master, "CONFIG", "SET", "masteruser", "unknown", "masterauth", "wrong")
        wait_until(lambda: "AUTH" in replication(master, "master_link_last_error"), 30, "the target is no longer asked")
        os.rmdir(obstacle)
        must(master, "SYNCSET", "RESET")
        equal(replication(master, "master_failover_state"), "no-failover")
        check_roles(master, replica)


@test("a master whose FAILOVER is refused follows a target that has continued its history, and never one with other data")
def _() -> None:
    for is_related in (True, False):
        for is_promoted in (True, False):
            with Server() as master, Server() as target, Server() as third:
                must(master, "SET", "before", 1)
                follow(target, master)
                if is_related:
                    follow(third, target)
                with held_failover(master):
                    must(third, "REPLICAOF", "NO", "ONE")
                    follow(target, third)
                    if is_promoted:
                        must(target, "REPLICAOF", "NO", "ONE")
                equal([replication(master, "role"), must(master, "GET", "before")], ["slave" if is_related else "master", b"1"])


@test("a master that cannot save its new role refuses FAILOVER")
def _() -> None:
    with failing_pair("master/log/control") as (master, replica), master.connect() as c:
        true(b"The disk is full" in c.command("FAILOVER")[1], "the error names the cause")
        check_roles(master, replica)


@test("a replica that has to refuse REPLICAOF NO ONE keeps following its master")
def _() -> None:
    for file, synchronous in (("replica/log/control", "no"), ("replica/log/history", "no"), ("replica/syncset", "yes")):
        with failing_pair(file, synchronous) as (master, replica), replica.connect() as c:
            equal(c.command("REPLICAOF", "NO", "ONE")[0], "-", file)
            check_roles(master, replica)
