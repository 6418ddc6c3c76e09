"""Backups of nodes that do not know that they are behind: replaced masters, and replicas that are cut off."""
import contextlib
import json
import os
import time
from collections.abc import Iterator
from pathlib import Path

from harness.cluster_tool import tool
from harness.group import Group
from harness.in_sync import field, wait_field
from harness.proxy import Proxy
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.restoring import now, owners, refusal_of_latest, restored_keys
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until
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


def rejoin(repository: Repository, node: Server, master: Server) -> None:
    """Makes a master that archives a replica, and waits until the repository shows that."""
    notes = next(Path(repository.path).glob(f"log/{field(node, 'master_replid')}*/notes"))
    follow(node, master)
    wait_until(lambda: "stepped-down yes" in notes.read_text(), 30, "the node notes that it has stepped down")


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
        true("or name" in refusal_of_latest(repository, f"--owner={ids[0]}"), "the old master's id does not give its data unasked")
        equal(restored_keys(repository, "--until=latest", f"--owner={ids[0]}"), [b"old"])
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
        rejoin(repository, replica, master)
        true("warning" not in repository.backup(master), "the backup is current")
        must(master, "SET", "after", 1)
        archived(master)
        repository.run("prune", "--keep-last=1")
        repository.run("verify")
        equal(restored_keys(repository, "--until=latest"), [b"after", b"before", b"beside"])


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
        promoted = time.monotonic()
        repository.backup(old.start())
        wait_until(lambda: time.monotonic() > promoted + 2.5, 30, "both are masters for longer than in a planned switch")
        archived(old)
        former, successor = (owner["id"] for owner in owners(repository))
        rejoin(repository, old, new)
        archived(new)
    equal([owner["id"] for owner in owners(repository)], [former])
    true(f"listed as {successor}" in repository.run("prune", "--all", f"--owner={former}", status=1), "the refusal names the successor")
    equal(restored_keys(repository, "--until=latest"), [b"new", b"old"])
    repository.run("prune", "--all", "--force", f"--owner={former}")
    equal(repository.files(), [])


@test("the backup of a replica whose link is up but delivers nothing does not replace a newer one")
def silent_link() -> None:
    repository = Repository()
    with Server() as master, Proxy(master.port) as link, Server() as replica:
        must(replica, "REPLICAOF", "127.0.0.1", link.port)
        wait_linked(replica)
        must(master, "SET", "replicated", 1)
        wait_caught_up(replica, master)
        link.mute = True
        must(master, "SET", "later", 1)
        repository.backup(master)
        wait_until(lambda: int(field(replica, "master_last_io_seconds_ago")) > 3, 30, "the replica is more than a moment behind")
        true("an earlier backup has newer data" in repository.backup(replica, status=1), "the backup names the cause")
        equal(field(replica, "master_link_status"), "up")
    repository.run("prune", "--keep-last=1")
    equal(restored_keys(repository), [b"later", b"replicated"])


@test("a group stays one owner when its replaced master is backed up with writes that it never acknowledged")
def replaced_group_master() -> None:
    repository = Repository()
    with Group(3) as group:
        old = group.master()
        group_id = old.info("group")["group_id"]
        must(old, "SET", "old", 1)
        repository.backup(old)
        for node in group.others(old):
            node.pause()
        with old.connect() as c:
            committed = int(field(old, "master_repl_offset"))
            c.send("SET", "never acknowledged", "x" * 1000)
            wait_until(lambda: int(field(old, "master_repl_offset")) > committed + 1000, 30, "the master logs the write")
            for node in group.nodes:
                node.kill()
        new = group.master([node.start() for node in group.others(old)])
        must(new, "SET", "new", 1)
        repository.backup(new)
        for node in group.others(old):
            node.kill()
        old.start()
        for _ in range(3):
            true("an earlier backup has newer data" in repository.backup(old, "--one-node", "--allow-uncommitted"), "the backup warns")
    equal([owner["id"] for owner in owners(repository)], [group_id[:8]])
    equal(restored_keys(repository), [b"new", b"old"])


@test("an old master that has only pinged another replica is one owner with its successor once it follows that")
def pinging_old_master() -> None:
    repository = Repository()
    with Server(repl_ping_replica_period=1, **archiving(repository)) as old, Server(**archiving(repository)) as new, Server() as other:
        for replica in (new, other):
            follow(replica, old)
        must(old, "SET", "old", 1)
        wait_caught_up(new, old)
        must(new, "REPLICAOF", "NO", "ONE")
        promoted_at = field(old, "master_repl_offset")
        must(new, "SET", "new", 1)
        wait_until(lambda: field(old, "master_repl_offset") != promoted_at, 30, "the old master pings")
        repository.backup(old)
        archived(old, new)
        rejoin(repository, old, new)
        repository.backup(new)
    equal(len(owners(repository)), 1)
    equal(restored_keys(repository), [b"new", b"old"])


@test("verify --report finds a promoted replica's backup by its history, and does not end with status:ok if the report fails")
def report_after_failover() -> None:
    repository = Repository()
    with failed_over_pair(repository) as (_, new), Server() as stranger:
        archived(new)
        true("status:ok" in repository.run("verify", "--report", f"--port={new.port}"), "the successor is told")
        true("status:not-reported" in repository.run("verify", "--report", f"--port={stranger.port}", status=1), "a stranger is not")


@test("the replica that takes over at an idle master's end keeps its id, and not one that was promoted for a test before")
def experiment_before_failover() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as old, Server(**archiving(repository)) as trial, Server(**archiving(repository)) as new:
        for replica in (trial, new):
            follow(replica, old)
        must(old, "SET", "old", 1)
        repository.backup(old)
        production = owners(repository)[0]["id"]
        for replica in (trial, new):
            wait_caught_up(replica, old)
        must(trial, "REPLICAOF", "NO", "ONE")
        must(trial, "SET", "test", 1)
        archived(trial, old)
        old.kill()
        must(new, "REPLICAOF", "NO", "ONE")
        must(new, "SET", "new", 1)
        for _ in range(3):  # the test outlives the old master by more than both have run
            archived(new, trial)
    equal(restored_keys(repository, "--until=latest", f"--owner={production}"), [b"new", b"old"])
