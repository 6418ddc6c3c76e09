"""A single server's replica has been promoted, and its old master comes back as a master. Both archive."""
import contextlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from harness.clock import Clock
from harness.copies import archive_for_a_while, keys_by_owner
from harness.powercut import boot_anew
from harness.replicas import wait_caught_up
from harness.resp import encode
from harness.restoring import owners, refusal_of_latest, restored_keys
from harness.runner import equal, test, true
from harness.server import Server, free_port, must, wait_until
from harness.snapshots import Repository, archived, archiving, set_interval


@contextlib.contextmanager
def pair(repository: Repository, **options: Any) -> Iterator[tuple[Server, Server]]:
    options |= archiving(repository)
    with Server(**options) as old, Server(replicaof=f"127.0.0.1 {old.port}", **options) as new:
        must(old, "SET", "common", 1)
        repository.backup(old)
        wait_caught_up(old, new)
        archived(old)
        yield old, new


def fail_over(old: Server, new: Server) -> None:
    old.kill()
    must(new, "REPLICAOF", "NO", "ONE")
    must(new, "SET", "promoted", 1)
    archived(new)


def follow(repository: Repository, old: Server, new: Server) -> None:
    def has_stepped_down() -> bool:
        return any("stepped-down yes" in notes.read_text() for notes in Path(repository.path).glob("log/*/notes"))

    must(old, "REPLICAOF", "127.0.0.1", new.port)
    wait_caught_up(new, old)
    wait_until(has_stepped_down, 60, "the archive shows that the old master has stepped down")


def id_option(repository: Repository) -> str:
    return f"--owner={owners(repository)[0]['id']}"


@test("an old master that boots, is backed up and becomes a replica leaves no owner behind")
def idle() -> None:
    repository = Repository()
    with pair(repository) as (old, new):
        fail_over(old, new)
        boot_anew(old)
        archive_for_a_while(old.start(), new)
        repository.backup(old)
        equal(len(owners(repository)), 2, "there are two masters")
        follow(repository, old, new)
        equal(keys_by_owner(repository, "--until=latest"), [[b"common", b"promoted"]])
        true("(outdated)" in repository.run("list"), "its backup is never the latest")
        true("promoted" in repository.run("log", "--wait"), "the search does not wait for the old master")


@test("an old master that boots with writes that its successor lacks stays listed")
def with_lost_write() -> None:
    repository = Repository()
    with pair(repository) as (old, new):
        set_interval(old, 3600)
        must(new, "REPLICAOF", "127.0.0.1", free_port())
        must(old, "SET", "lost", 1)
        fail_over(old, new)
        boot_anew(old)
        archive_for_a_while(old.start(), new)
        follow(repository, old, new)
        equal(len(owners(repository)), 2)


def expect_stray_write_given_up(reboots: bool) -> None:
    repository = Repository()
    with pair(repository) as (old, new):
        production = id_option(repository)
        fail_over(old, new)
        if reboots:
            boot_anew(old)
        must(old.start(), "SET", "stray", 1)
        archived(old, new)
        follow(repository, old, new)
        archive_for_a_while(new)
        archive_for_a_while(new)
    equal(len(owners(repository)), 1)
    equal(restored_keys(repository, "--until=latest", production), [b"common", b"promoted"])


@test("the successor has the id once an old master that took a stray write follows it")
def stray_write() -> None:
    expect_stray_write_given_up(reboots=False)


@test("the successor is the only owner once a rebooted old master that took a stray write follows it")
def stray_write_after_reboot() -> None:
    expect_stray_write_given_up(reboots=True)


def outlive(repository: Repository, stray: Sequence[str] = ()) -> str:
    """The old master comes back for a moment, and keys and fields expire on it. Returns the option that named its owner before."""
    with Clock() as clock, pair(repository, env=clock.env, enable_debug_command="yes") as (old, new):
        production = id_option(repository)
        for key in ("session", "{fields}unread"):
            must(old, "SET", key, 1, "EX", 100)
        must(old, "HSET", "fields", "first", 1, "last", 1)
        must(old, "HEXPIRE", "fields", 100, "FIELDS", 2, "first", "last")
        must(old, "EXPIRE", "fields", 500)
        wait_caught_up(old, new)
        fail_over(old, new)
        old.start()
        if stray:
            must(old, *stray)
        must(old, "DEBUG", "SET-ACTIVE-EXPIRE", 0)
        clock.set(101)
        equal([must(old, "EXISTS", "session"), must(old, "HDEL", "fields", "first")], [0, 0])
        must(old, "DEBUG", "SET-ACTIVE-EXPIRE", 1)
        wait_until(lambda: must(old, "DBSIZE") == 1, 60, "the others have expired in the background")
        old.stop()
        clock.set(1000)
        must(new, "DEL", "session", "{fields}unread", "fields")
        new.stop()
    return production


@test("keys and hash fields that expire on an old master do not make it an owner of its own")
def expiry() -> None:
    repository = Repository()
    equal(restored_keys(repository, "--until=latest", outlive(repository)), [b"common", b"promoted"])
    equal(len(owners(repository)), 1)


@test("a client's deletion of a key with an expiry time counts as a write to the old master")
def early_deletion() -> None:
    for stray in (("DEL", "session"), ("EXPIRE", "session", "-1"), ("GETEX", "session", "PXAT", "1"), ("HDEL", "fields", "first")):
        repository = Repository()
        true("more than one" in refusal_of_latest(repository, "--until=latest", outlive(repository, stray)), f"after {stray}")


@test("the mark of such a deletion reaches replicas, and stays out of the search and the lost-writes file")
def marked_deletion() -> None:
    repository = Repository()
    with pair(repository) as (old, new):
        for key in ("replicated", "lost"):
            must(old, "SET", key, 1, "EX", 1000)
        must(old, "DEL", "replicated")
        wait_caught_up(old, new)
        equal(must(new, "EXISTS", "replicated"), 0)
        found = repository.run("log", "--wait")
        true("DEL replicated" in found and "cairn-cause" not in found and "slot move" not in found, found)
        must(new, "REPLICAOF", "NO", "ONE")
        must(old, "DEL", "lost")
        follow(repository, old, new)
        (lost,) = (path.read_bytes() for path in Path(old.folder).glob("lost-writes-*"))
        true(encode(["DEL", "lost"]) in lost and b"cairn-cause" not in lost, repr(lost))


@test("the old id is refused as soon as the successor goes on after a clean stop of an old master that took a write")
def stopped_after_write() -> None:
    repository = Repository()
    with pair(repository) as (old, new):
        production = id_option(repository)
        fail_over(old, new)
        must(old.start(), "SET", "stray", 1)
        old.stop()
        archived(new)
    true("more than one" in refusal_of_latest(repository, "--until=latest", production), "either may be meant")
    equal(keys_by_owner(repository, "--until=latest"), [[b"common", b"promoted"], [b"common", b"stray"]])


@test("a rebooted master that has idled beside a promoted replica stays an owner until that has outlived it by as long")
def idle_production() -> None:
    repository = Repository()
    with Clock() as clock, pair(repository, env=clock.env) as (old, new):
        repository.environment = clock.env
        fail_over(old, new)
        boot_anew(old)
        archived(old.start())
        clock.set(1000)
        old.stop()
        clock.set(1500)
        new.stop()
        true("--owner" in refusal_of_latest(repository, "--until=latest"), "the promotion may have been a test")
        equal(keys_by_owner(repository, "--until=latest"), [[b"common"], [b"common", b"promoted"]])
        archived(new.restart(replicaof=None))
        clock.set(2100)
        new.stop()
        equal(len(owners(repository)), 1)
