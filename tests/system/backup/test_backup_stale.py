"""Backups of nodes that do not know that they are behind: replaced masters, and replicas that are cut off."""
import contextlib
import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness.cluster import Cluster
from harness.cluster_tool import tool
from harness.group import Group
from harness.in_sync import ask, field, wait_field
from harness.replicas import follow, wait_caught_up
from harness.restoring import everywhere, masters, now, restored_content
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving


@contextlib.contextmanager
def one_shard(repository: Repository) -> Iterator[list[Server]]:
    """A cluster of a master and a replica, in this order."""
    with Server(cluster=True, **archiving(repository)) as first, Server(cluster=True, **archiving(repository)) as second:
        tool("create", first.address, second.address, "--shards", 1, "--copies", 2, "--force")
        yield sorted((first, second), key=lambda node: field(node, "role"))


@contextlib.contextmanager
def failed_over_pair(repository: Repository) -> Iterator[tuple[Server, Server]]:
    """A standalone master that has been backed up with the key "old" and killed, and its promoted replica, which also has "new"."""
    with Server(**archiving(repository)) as old, Server(**archiving(repository)) as new:
        follow(new, old)
        must(old, "SET", "old", 1)
        repository.backup(old)
        wait_caught_up(new, old)
        old.kill()
        must(new, "REPLICAOF", "NO", "ONE")
        must(new, "SET", "new", 1)
        yield old, new


@contextlib.contextmanager
def undone_by_rollback(*nodes: Server) -> Iterator[None]:
    """Copies the folders of the stopped nodes, and puts them back at the end. The nodes are started again both times."""
    copies = [temporary_folder() for _ in nodes]
    for node in nodes:
        node.stop()
    for node, copy in zip(nodes, copies):
        shutil.copytree(node.folder, copy, dirs_exist_ok=True)
        node.start()
    yield
    for node in nodes:
        node.stop()
    for node, copy in zip(nodes, copies):
        shutil.rmtree(node.folder)
        shutil.copytree(copy, node.folder)
        node.start()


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
        with failed_over_pair(repository) as (old, new):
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
    with failed_over_pair(repository) as (old, new):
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
    with failed_over_pair(repository) as (old, new):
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
    repository = Repository()
    with Server() as master, Server() as replica:
        must(master, "SET", "kept", 1)
        with undone_by_rollback(master):
            follow(replica, master)
            must(master, "SET", "undone", "x" * 10000)
            wait_caught_up(replica, master)
            repository.backup(replica)
        must(master, "SET", "later", 1)
        wait_until(lambda: ask(replica, "GET", "later") == "1" and field(replica, "master_link_status") == "up", 60, "the replica follows")
        for node in (replica, master):
            repository.backup(node)
            equal(restored_keys(repository), [b"kept", b"later"])


def wait_replicas_answer(cluster: Cluster) -> None:
    cluster.wait_ok()
    for node in cluster.nodes:
        wait_until(lambda: node.info("replication").get("master_link_status", "up") == "up", 60, "the replica follows")


@test("after a rollback of all machines to a time before a failover, the next backups of a cluster are current")
def rolled_back_cluster() -> None:
    repository = Repository()
    with Cluster(6, replicas=1) as cluster:
        everywhere(cluster.nodes, [("SET", "kept", "1")])
        with undone_by_rollback(*cluster.nodes):
            wait_replicas_answer(cluster)
            replica = [node for node in cluster.nodes if field(node, "role") == "slave"][-1]
            must(replica, "CLUSTER", "FAILOVER")
            wait_field(replica, "role", "master")
            wait_replicas_answer(cluster)
            everywhere(cluster.nodes, [("SET", "undone", "1")])
            repository.backup(cluster.nodes[0])
        wait_replicas_answer(cluster)
        for key, options in (("later", ()), ("still later", ("--from-replicas",))):
            everywhere(cluster.nodes, [("SET", key, "1")])
            true("warning" not in repository.backup(masters(cluster.nodes)[0], *options), "the backup is current")
    equal(restored_keys(repository), [b"kept", b"later", b"still later"])


@test("after a rollback of all machines to a time before a failover, the next backup of a group is current")
def rolled_back_group() -> None:
    repository = Repository()
    with Group(3, witnesses=1) as group:
        must(group.master(), "SET", "kept", 1)
        with undone_by_rollback(*group.nodes):
            must(group.wait_healthy(), "SET", "undone", "x" * 10000)
            repository.backup(group.fail_over())
        must(group.wait_healthy(), "SET", "later", 1)
        true("warning" not in repository.backup(group.master()), "the backup is current")
    equal(restored_keys(repository), [b"kept", b"later"])


def check_latest_needs_name(repository: Repository) -> None:
    """Damages the last backup but one, which had shown that the last one is behind."""
    folder = Path(repository.path, "snapshots")
    good, behind = sorted(os.listdir(folder))[-2:]
    os.truncate(folder / good, 20)
    refusal = refusal_of_latest(repository)
    true(f"damaged backup {good}" in refusal and f"name {behind}" in refusal, f"the refusal names both backups: {refusal}")
    repository.restore(behind)


@test("the backup of a node that was out of touch does not become latest when a newer backup is damaged")
def damaged_witness() -> None:
    repository = Repository()
    with Server() as master, Server() as replica:
        follow(replica, master)
        must(master, "SET", "replicated", 1)
        wait_caught_up(replica, master)
        must(master, "ACL", "SETUSER", "default", "-psync", "-sync")
        must(master, "CLIENT", "KILL", "TYPE", "replica")
        must(master, "SET", "later", 1)
        repository.backup(master)
        true("an earlier backup has newer data" in repository.backup(replica, status=1), "the backup is outdated")
        check_latest_needs_name(repository)
        repository.backup(master)
    equal(restored_keys(repository), [b"later", b"replicated"])

    repository = Repository()
    with Server(cluster=True) as first, Server(cluster=True) as second:
        tool("create", first.address, second.address, "--shards", 1, "--copies", 2, "--force")
        old, new = sorted((first, second), key=lambda node: field(node, "role"))
        old.kill()
        must(new, "CLUSTER", "FAILOVER", "TAKEOVER")
        with new.connect() as c:
            wait_until(lambda: c.command("SET", "new", 1)[0] == "+", 30, "the replica takes writes")
        repository.backup(new)
        new.kill()
        wait_field(old.start(), "node_identity", "ok")
        repository.backup(old, "--one-node")
    check_latest_needs_name(repository)


@test("prune --all needs --force for an old master's id once that master has joined its successor")
def prune_merged_owner() -> None:
    repository = Repository()
    with failed_over_pair(repository) as (old, new):
        archived(new)
        repository.backup(old.start())
        archived(old)
        former, successor = (owner["id"] for owner in owners(repository))
        notes = next(Path(repository.path).glob(f"log/{field(old, 'master_replid')}*/notes"))
        follow(old, new)
        wait_until(lambda: "stepped-down yes" in notes.read_text(), 30, "the old master notes that it has stepped down")
        archived(new)
    equal([owner["id"] for owner in owners(repository)], [former])
    true(f"listed as {successor}" in repository.run("prune", "--all", f"--owner={former}", status=1), "the refusal names the successor")
    equal(restored_keys(repository, "--until=latest"), [b"new", b"old"])
    repository.run("prune", "--all", "--force", f"--owner={former}")
    equal(repository.files(), [])
