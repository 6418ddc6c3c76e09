"""Backups of nodes whose machines have been rolled back to a disk snapshot."""
import contextlib
import shutil
from collections.abc import Iterator

from harness.clones import roll_back
from harness.cluster import Cluster
from harness.group import Group
from harness.in_sync import ask, field, wait_field
from harness.powercut import boot_anew
from harness.replicas import follow, wait_caught_up
from harness.restoring import everywhere, masters, owners, refusal_of_latest, restored_keys
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository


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
        roll_back(node, copy)
        node.start()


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


@test("machines that are rolled back and rebooted may be a copy, so latest needs an owner until the undone data is pruned")
def rolled_back_and_rebooted() -> None:
    repository = Repository()
    with Cluster(3) as cluster:
        everywhere(cluster.nodes, [("SET", "kept", "1")])
        with undone_by_rollback(*cluster.nodes):
            cluster.wait_ok()
            everywhere(cluster.nodes, [("SET", "undone", "1")])
            repository.backup(cluster.nodes[0])
            boot_anew(*cluster.nodes)
        cluster.wait_ok()
        everywhere(cluster.nodes, [("SET", "later", "1")])
        repository.backup(cluster.nodes[0])
    true("--owner" in refusal_of_latest(repository), "either may be the real one")
    undone, present = (owner["id"] for owner in owners(repository))
    equal(restored_keys(repository, f"--owner={undone}"), [b"kept", b"undone"])
    equal(restored_keys(repository, f"--owner={present}"), [b"kept", b"later"])
    repository.run("prune", "--all", f"--owner={undone}")
    equal(restored_keys(repository), [b"kept", b"later"])


def split_by_rollback(successor_writes: bool) -> tuple[Repository, str]:
    """The backups of a group that has failed over, been rolled back, and gone on with another failover. Also returns the group's id."""
    repository = Repository()
    with Group(3) as group:
        group_id = group.master().info("group")["group_id"][:8]
        must(group.master(), "SET", "kept", 1)
        repository.backup(group.master())
        with undone_by_rollback(*group.nodes):
            must(group.wait_healthy(), "SET", "undone", "x" * 1000)
            successor = group.fail_over()
            if successor_writes:
                must(successor, "SET", "undone", 2)
            repository.backup(successor)
        for value in ("1", "x" * 10000):
            must(group.wait_healthy(), "SET", "later", value)
            repository.backup(group.master())
        repository.backup(group.fail_over())
    return repository, group_id


@test("the id of a group that a rollback has split names neither part, and no id passes to the other part in a prune")
def split_group() -> None:
    repository, group_id = split_by_rollback(successor_writes=True)
    true("(replaced master)" not in repository.run("list"), "all backups were current")
    present, undone = (owner["id"] for owner in owners(repository))
    true("more than one" in refusal_of_latest(repository, f"--owner={group_id}"), "the group's id is ambiguous")
    equal(restored_keys(repository, f"--owner={present}"), [b"kept", b"later"])
    repository.run("prune", "--force", "--keep-last=1")
    equal(restored_keys(repository, f"--owner={undone}"), [b"kept", b"undone"])
    true("more than one" in refusal_of_latest(repository, f"--owner={present}"), "the id of the pruned ancestor is ambiguous")


@test("prune --all needs --force for the id of undone data that has become a part of the present owner")
def merged_by_prune() -> None:
    repository, group_id = split_by_rollback(successor_writes=False)
    _, undone = (owner["id"] for owner in owners(repository))
    repository.run("prune", "--force", "--keep-last=1")
    equal([owner["id"] for owner in owners(repository)], [group_id])
    true("--force" in repository.run("prune", "--all", f"--owner={undone}", status=1), "the refusal names the option")
    equal(restored_keys(repository), [b"kept", b"later"])
