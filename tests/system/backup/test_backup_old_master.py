"""A single server's replica has been promoted, and its old master comes back as a master. Both archive."""
import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness.clock import Clock
from harness.copies import archive_for_a_while, keys_by_owner
from harness.powercut import boot_anew
from harness.replicas import wait_caught_up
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


@test("the successor has the id once an old master that took a stray write follows it")
def stray_write() -> None:
    repository = Repository()
    with pair(repository) as (old, new):
        production = id_option(repository)
        fail_over(old, new)
        must(old.start(), "SET", "stray", 1)
        archived(old, new)
        follow(repository, old, new)
        archive_for_a_while(new)
        archive_for_a_while(new)
    equal(len(owners(repository)), 1)
    equal(restored_keys(repository, "--until=latest", production), [b"common", b"promoted"])


def outlive(repository: Repository, is_written_to: bool) -> str:
    """The old master comes back for a moment, and a key expires on it. Returns the option that named its owner before."""
    with Clock() as clock, pair(repository, env=clock.env) as (old, new):
        production = id_option(repository)
        must(old, "SET", "session", 1, "EX", 100)
        wait_caught_up(old, new)
        fail_over(old, new)
        old.start()
        if is_written_to:
            must(old, "SET", "stray", 1)
        clock.set(101)
        equal(must(old, "EXISTS", "session"), 0)
        old.stop()
        clock.set(1000)
        must(new, "DEL", "session")
        new.stop()
    return production


@test("a key that expires on an old master does not make it an owner of its own")
def expiry() -> None:
    repository = Repository()
    equal(restored_keys(repository, "--until=latest", outlive(repository, False)), [b"common", b"promoted"])
    equal(len(owners(repository)), 1)


@test("the old id is refused if an old master took a write and was then stopped")
def stopped_after_write() -> None:
    repository = Repository()
    true("more than one" in refusal_of_latest(repository, "--until=latest", outlive(repository, True)), "either may be meant")
    equal(keys_by_owner(repository, "--until=latest"), [[b"common", b"promoted"], [b"common", b"stray"]])
