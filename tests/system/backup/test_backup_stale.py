"""Backups of nodes that do not know that they are behind: replaced masters, and replicas that are cut off."""
import contextlib
import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness.cluster_tool import tool
from harness.in_sync import ask, field, wait_field
from harness.replicas import follow, wait_caught_up
from harness.restoring import now, restored_content
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving


@contextlib.contextmanager
def one_shard(repository: Repository) -> Iterator[list[Server]]:
    """A cluster of a master and a replica, in this order."""
    with Server(cluster=True, **archiving(repository)) as first, Server(cluster=True, **archiving(repository)) as second:
        tool("create", first.address, second.address, "--shards", 1, "--copies", 2, "--force")
        yield sorted((first, second), key=lambda node: field(node, "role"))


def owners(repository: Repository) -> list[dict[str, Any]]:
    return list(json.loads(repository.run("list", "--json"))["owners"])


def refusal_of_latest(repository: Repository) -> str:
    return repository.run("restore", "latest", os.path.join(temporary_folder(), "restored"), status=1)


def restored_keys(repository: Repository, *options: str) -> list[bytes]:
    return sorted(restored_content(repository, *options))


@test("the backup of a cluster's only master fails once it has been replaced, and never stands in for its successor's writes")
def replaced_master() -> None:
    for successor_has_backup in (False, True):
        repository = Repository()
        with one_shard(repository) as (old, new):
            repository.backup(old)
            must(old, "SET", "old", 1)
            wait_caught_up(new, old)
            archived(old)
            old.kill()
            must(new, "CLUSTER", "FAILOVER", "TAKEOVER")
            with new.connect() as c:
                wait_until(lambda: c.command("SET", "new", 1)[0] == "+", 30, "the replica takes writes")
            before_stale = now()
            archived(new)
            if successor_has_backup:
                repository.backup(new)
            new.pause()  # it cannot tell the old master
            wait_field(old.start(), "node_identity", "ok")
            true("back up the present master" in repository.backup(old, status=1), "the backup names the remedy")
            true(("(outdated)" if successor_has_backup else "(replaced master)") in repository.run("list"), "list marks the backup")
            stale = repository.names()[-1]
            equal(restored_keys(repository, "--until=latest"), [b"new", b"old"])
            old.kill()
            new.resume()
            archived(new)
            repository.run("prune", "--keep-last=1")
        equal(restored_keys(repository, f"--until={stale}"), [b"new", b"old"])
        if successor_has_backup:
            equal(restored_keys(repository), [b"new", b"old"])
        else:
            equal(restored_keys(repository, f"--until={before_stale}"), [b"new", b"old"])
            true(f"or name {stale}" in refusal_of_latest(repository), "latest is refused")


@test("a replica that has been reset does not count as its master's successor")
def reset_replica() -> None:
    repository = Repository()
    with one_shard(repository) as (master, replica):
        repository.backup(master)
        must(master, "SET", "key", 1)
        wait_caught_up(replica, master)
        must(master, "CLUSTER", "FORGET", field(replica, "node_id"))
        must(replica, "CLUSTER", "RESET", "HARD")
        archived(master, replica)
        true("warning" not in repository.backup(master), "the backup is current")


@test("the backup of a replica that is cut off replaces no newer one, and its moment is restored from the archive")
def lagging_replica() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as master, Server() as replica:
        follow(replica, master)
        must(master, "SET", "replicated", 1)
        wait_caught_up(replica, master)
        repository.backup(master)
        must(master, "ACL", "SETUSER", "default", "-psync", "-sync")
        must(master, "CLIENT", "KILL", "TYPE", "replica")
        must(master, "SET", "later", 1)
        repository.backup(replica)
        archived(master)
        equal(restored_keys(repository, f"--until={repository.names()[-1]}"), [b"later", b"replicated"])
        repository.backup(master)
        for _ in range(20):  # however long ago the good backup is
            true("an earlier backup has newer data" in repository.backup(replica, status=1), "the backup names the cause")
        true("warning: an earlier backup has newer data" in repository.backup(replica, "--one-node"), "a deliberate backup only warns")
    repository.run("prune", "--keep-last=1")
    equal([backup.get("outdated") for backup in json.loads(repository.run("list", "--json"))["backups"]], [None, True])
    equal(restored_keys(repository), [b"later", b"replicated"])


@test("a promoted replica can still be restored after its old master has returned, been backed up and been pruned")
def prune_beside_successor() -> None:
    for old_master_writes in (False, True):
        repository = Repository()
        with Server(**archiving(repository)) as old, Server(**archiving(repository)) as new:
            follow(new, old)
            must(old, "SET", "old", 1)
            repository.backup(old)
            wait_caught_up(new, old)
            old.kill()
            must(new, "REPLICAOF", "NO", "ONE")
            must(new, "SET", "new", 1)
            archived(old.start(), new)
            if old_master_writes:
                must(old, "SET", "astray", 1)
            repository.backup(old)
            archived(old, new)
            repository.run("prune", "--keep-last=1")
            archived(new)
        successor = owners(repository)[-1]
        true(successor["restorable"] != [], "list shows times of the promoted replica")
        equal(restored_keys(repository, "--until=latest", f"--owner={successor['id']}"), [b"new", b"old"])


@test("outside a cluster, the backup of a replaced master that has stayed idle warns, is not restored as latest, and displaces no other")
def replaced_standalone() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as old, Server(**archiving(repository)) as new:
        follow(new, old)
        must(old, "SET", "old", 1)
        repository.backup(old)
        wait_caught_up(new, old)
        old.kill()
        must(new, "REPLICAOF", "NO", "ONE")
        must(new, "SET", "new", 1)
        archived(new)
        new.stop()
        archived(old.start())
        true("warning: another master had taken over" in repository.backup(old), "the backup warns")
        true("(replaced master)" in repository.run("list"), "list marks the backup")
        ids = [owner["id"] for owner in owners(repository)]
        true(f"--until latest --owner {ids[1]}" in refusal_of_latest(repository), "the refusal names the successor")
        repository.run("prune", "--keep-last=1")
        equal([(owner["id"], owner["restorable"] != []) for owner in owners(repository)], [(ids[0], True), (ids[1], True)])
        equal(restored_keys(repository, "--until=latest", f"--owner={ids[1]}"), [b"new", b"old"])
        equal(restored_keys(repository, f"--owner={ids[0]}"), [b"old"])
        must(old, "SET", "goes on", 1)
        true("warning" not in repository.backup(old), "a master that takes writes is an owner like any other")
        equal(restored_keys(repository), [b"goes on", b"old"])


@test("an old master and its successor keep different ids when the backups from before the failover are pruned")
def ids_after_prune() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as old, Server(**archiving(repository)) as new:
        follow(new, old)
        must(old, "SET", "old", 1)
        repository.backup(old)
        wait_caught_up(new, old)
        old.kill()
        must(new, "REPLICAOF", "NO", "ONE")
        must(new, "SET", "new", 1)
        repository.backup(new)
        must(old.start(), "SET", "astray", 1)
        repository.backup(old)
        archived(old, new)
        before = [(owner["id"], owner["address"]) for owner in owners(repository)]
        repository.run("prune", "--keep-last=1")
        equal([(owner["id"], owner["address"]) for owner in owners(repository)], before)
        equal(len(dict(before)), 2)


@test("a replica that was promoted for a test and follows its master again disturbs no later backup, restore or verify")
def ended_test_promotion() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as master, Server(**archiving(repository)) as replica:
        follow(replica, master)
        must(master, "SET", "before", 1)
        repository.backup(master)
        wait_caught_up(replica, master)
        must(replica, "REPLICAOF", "NO", "ONE")
        must(replica, "SET", "test", 1)
        must(master, "SET", "beside", 1)
        archived(replica)
        notes = next(Path(repository.path).glob(f"log/{field(replica, 'master_replid')}*/notes"))
        follow(replica, master)
        wait_until(lambda: "stepped-down yes" in notes.read_text(), 30, "the replica notes that it has stepped down")
        true("warning" not in repository.backup(master), "the backup is current")
        must(master, "SET", "after", 1)
        archived(master)
        repository.run("prune", "--keep-last=1")
        repository.run("verify")
        equal(restored_keys(repository, "--until=latest"), [b"after", b"before", b"beside"])


@test("after a rollback of the master, its backups and those of its connected replica are current")
def rolled_back_master() -> None:
    repository, snapshot = Repository(), temporary_folder()
    with Server() as master, Server() as replica:
        must(master, "SET", "kept", 1)
        master.stop()
        shutil.copytree(master.folder, snapshot, dirs_exist_ok=True)
        follow(replica, master.start())
        must(master, "SET", "undone", "x" * 10000)
        wait_caught_up(replica, master)
        repository.backup(replica)
        master.stop()
        shutil.rmtree(master.folder)
        shutil.copytree(snapshot, master.folder)
        must(master.start(), "SET", "later", 1)
        wait_until(lambda: ask(replica, "GET", "later") == "1" and field(replica, "master_link_status") == "up", 60, "the replica follows")
        for node in (replica, master):
            repository.backup(node)
            equal(restored_keys(repository), [b"kept", b"later"])
