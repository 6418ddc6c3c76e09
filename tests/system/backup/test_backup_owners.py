"""Whose backup it is: servers that share a repository, restored copies, and histories that ran side by side."""
import glob
import json
import os
import shutil
from contextlib import ExitStack
from typing import Any

from harness.cluster import Cluster, cli, take_all_slots
from harness.cluster_tool import tool
from harness.restoring import everywhere, now, refusal_of_latest, restored_content
from harness.runner import equal, test, true
from harness.server import Server, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving, need_tool


def put(node: Server, value: str) -> None:
    with node.connect() as c:
        c.must("SET", "who", value)


def who(node: Server) -> object:
    with node.connect() as c:
        return c.must("GET", "who")


def restored_who(repository: Repository, *options: str) -> object:
    with repository.restore("latest", *options) as node:
        return who(node)


def refusal(repository: Repository, *options: str) -> str:
    return repository.run("restore", *options, "latest", temporary_folder(), status=1)


def owners(repository: Repository) -> dict[str, Any]:
    """By origin."""
    return {owner["origin"]: owner for owner in json.loads(repository.run("list", "--json"))["owners"]}


@test("two servers share a repository: latest and retention apply to each, and where it is not clear which is meant, the tool asks")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server() as orders, Server() as cache:
        for node, name in ((orders, "orders"), (orders, "orders"), (cache, "cache")):
            put(node, name)
            repository.backup(node)
        orders.restart(kill=True)
        repository.backup(orders)
        repository.backup(cache)
        names = repository.names()
        repository.run("prune", "--keep-last=1")
        equal(repository.names(), names[3:])
        put(orders, "wrong")
        repository.run("restore", "--keys=who", "--replace", f"--port={orders.port}", "latest")
        equal(who(orders), b"orders")
    first, second = (backup["owner"] for backup in json.loads(repository.run("list", "--json"))["backups"])
    text = refusal(repository)
    true(f"--owner {first}" in text and f"--owner {second}" in text and orders.address in text, text)
    equal((restored_who(repository, f"--owner={first}"), restored_who(repository, f"--owner={cache.address}")), (b"orders", b"cache"))
    true("names no server" in refusal(repository, "--owner=nobody"), "an unknown owner")
    true("--owner" in repository.run("prune", "--all", status=1), "--all needs an owner")
    repository.run("prune", "--all", f"--owner={second}")
    equal(restored_who(repository), b"orders")


@test("a restored copy that runs with the original's settings takes over neither its archive nor its backups")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as production:
        put(production, "production")
        repository.backup(production)
        with repository.restore("latest", **archiving(repository)) as drill:
            put(drill, "drill")
            archived(drill)
            archived(production)
            equal(restored_who(repository, "--until=latest"), b"production")
            repository.backup(drill)
    found = owners(repository)
    for path in glob.glob(os.path.join(repository.path, "log", found["restored"]["id"] + "*", "*.log")):
        os.truncate(path, 70)                                     # damage in the copy's log does not concern the original
    equal(found["restored"]["from"], found["original"]["id"])
    repository.run("prune", "--keep-last=1")
    equal(len(repository.names()), 2)
    equal(restored_who(repository, "--until=latest", f"--owner={found['original']['id']}"), b"production")


@test("after a disaster the tool asks whether the lost server or its restored successor is meant, and restores either")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as lost:
        repository.backup(lost)
        put(lost, "lost")
        archived(lost)
    with repository.restore("latest", "--until=latest", **archiving(repository)) as successor:
        put(successor, "successor")
        archived(successor)
    true("two histories" in refusal(repository, "--until=latest"), "it does not guess")
    found = owners(repository)
    equal([restored_who(repository, "--until=latest", f"--owner={found[origin]['id']}") for origin in ("original", "restored")],
          [b"lost", b"successor"])


@test("a promoted replica and a copied data folder that run beside the original are told apart from it")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as original:
        put(original, "before")
        repository.backup(original)
        archived(original)
        original.stop()
        copy = Server(folder=os.path.join(temporary_folder(), "copy"), **archiving(repository))
        shutil.copytree(original.folder, copy.folder)
        original.start()
        with copy, Server(**archiving(repository), replicaof=["127.0.0.1", str(original.port)]) as replica, replica.connect() as c:
            wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 60, "the replica follows")
            c.must("REPLICAOF", "NO", "ONE")
            put(original, "alone")
            archived(replica, copy)
            archived(original)                                    # it is seen after the others have started
            equal(restored_who(repository, "--until=latest"), b"alone", "while nobody writes to the others")
            for node, name in ((copy, "copy"), (replica, "replica"), (original, "original")):
                put(node, name)
            archived(replica, copy, original)
    true("two histories" in refusal(repository, "--until=latest"), "it does not guess")
    ids = [owner["id"] for owner in json.loads(repository.run("list", "--json"))["owners"]]
    equal({restored_who(repository, "--until=latest", f"--owner={owner}") for owner in ids}, {b"original", b"copy", b"replica"})


def hand_over(cluster: Cluster, source: Server, target: Server) -> None:
    """Moves all slots, and removes the source from the cluster as operators do."""
    archived(source, target)
    with source.connect() as c:
        c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 16383, "NODE", cluster.id_of(target))
    wait_until(lambda: source.info("replication").get("master_link_status") == "up", 60, "the source follows the new owner")
    cli("--cluster", "del-node", target.address, cluster.id_of(source))


def join(cluster: Cluster, node: Server, member: Server) -> None:
    cli("--cluster", "add-node", node.address, member.address)
    wait_until(lambda: cluster.id_of(node) in cluster.table(member) and cluster.id_of(member) in cluster.table(node) and
               cluster.info(node)["cluster_state"] == "ok", 60, "the two know each other")


@test("a node that moves to another cluster with its id does not connect the two, so prune keeps the backups of each", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3, create=False, **archiving(repository)) as cluster, ExitStack() as stack:
        mover, heir, other = cluster.nodes
        node_id = cluster.id_of(mover)
        for node, name in ((mover, "first"), (other, "second")):
            take_all_slots(stack.enter_context(node.connect()))
            put(node, name)
            repository.backup(node)
        join(cluster, heir, mover)
        hand_over(cluster, mover, heir)
        put(heir, "first, later")
        join(cluster, mover, other)
        hand_over(cluster, other, mover)
        put(mover, "second, later")
        equal(cluster.id_of(mover), node_id)
        archived(heir, mover, other)
        first, second = (backup["owner"] for backup in json.loads(repository.run("list", "--json"))["backups"])
        for owner, wanted in ((first, b"first, later"), (second, b"second, later")):
            with Server() as empty:
                repository.run("restore", "--into-empty", f"--port={empty.port}", "--until=latest", f"--owner={owner}", "latest")
                equal(who(empty), wanted)
        repository.backup(heir)
        repository.backup(mover)
    names = repository.names()
    repository.run("prune", "--keep-last=1")
    equal(repository.names(), names[2:])
    equal(len(json.loads(repository.run("list", "--json"))["owners"]), 2)


@test("a node whose log has gone back behind its archive adds nothing to it, until a restart gives it a history of its own")
def _() -> None:
    need_tool()
    repository, earlier = Repository(), os.path.join(temporary_folder(), "earlier")
    with Server(**archiving(repository)) as node:
        put(node, "first")
        repository.backup(node)
        node.stop()
        shutil.copytree(node.folder, earlier)
        put(node.start(), "second")
        node.stop()
        for name in ("log", "store"):                             # as a disk snapshot would: the folders stay the same ones
            for path in glob.glob(os.path.join(node.folder, name, "*")):
                os.unlink(path)
            shutil.copytree(os.path.join(earlier, name), os.path.join(node.folder, name), dirs_exist_ok=True)
        node.start()
        wait_until(lambda: "restart the node" in node.info("archive")["archive_last_error"], 60, "it refuses")
        for _ in range(5):
            put(node, "rolled back")
        node.stop()
        equal(restored_who(repository, "--until=latest"), b"second")
        archived(node.start())
    true("--owner" in refusal_of_latest(repository, "--until=latest"), "either may be the wanted one")
    equal([restored_who(repository, "--until=latest", f"--owner={owner['id']}") for owner in owners(repository).values()],
          [b"second", b"rolled back"])


@test("prune deletes nothing if a part of the repository cannot be read, or if a backup that stays lacks a file")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as node:
        for value in ("first", "second"):
            put(node, value)
            repository.backup(node)
        archived(node)

    def everything() -> list[str]:
        return sorted(glob.glob(os.path.join(repository.path, "**"), recursive=True))

    newest = repository.run("show", "--files")
    needed = [path for path in repository.files() if os.path.basename(path) in newest]
    aside = os.path.join(temporary_folder(), "aside")
    for path in [*needed, *glob.glob(os.path.join(repository.path, "log", "*", "history"))]:
        os.rename(path, aside)
        before = everything()
        true("nothing was deleted" in repository.run("prune", "--keep-last=1", status=1), path)
        equal(everything(), before)
        os.rename(aside, path)
    for path in glob.glob(os.path.join(repository.path, "snapshots", "*")):
        os.unlink(path)
    before = everything()
    true("lists no backup" in repository.run("prune", "--keep-last=1", status=1), "no manifest at all")
    equal(everything(), before)


@test("the backup of a removed shard does not hide its cluster's latest backup when prune has deleted what related them")
def removed_shard() -> None:
    repository = Repository()
    with Cluster(4) as cluster:
        everywhere(cluster.nodes, [("SET", f"key:{i}", "1") for i in range(20)])
        first, removed = cluster.nodes[0], cluster.nodes[3]
        repository.backup(first)
        repository.backup(removed, "--one-node")
        equal(repository.run("verify", "--restore").count("restored:"), 4, "the drill takes the backup of the whole cluster")
        tool("remove", first.address, removed.address, "--force")
        repository.backup(first)
        repository.run("prune", "--keep-last=1")
    equal(len(restored_content(repository)), 20)
    true("only older backups of a single shard" in repository.run("export", "latest", os.path.join(temporary_folder(), "dump.rdb")),
         "the shard's owner is named")
    true("is only a shard" in refusal_of_latest(repository, f"--owner={removed.address}"), "its backup has to be named")
    equal(repository.run("verify", "--restore").count("restored:"), 4, "the drill takes the shard and the cluster")


@test("a moment before the cluster's oldest backup is not restored from that of one shard, unless it is named")
def shard_before_cluster() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        repository.backup(cluster.nodes[0], "--one-node")
        moment = now()
        repository.backup(cluster.nodes[0])
        archived(*cluster.nodes)
    shard, dump = repository.names()[0], os.path.join(temporary_folder(), "dump.rdb")
    true(f"name {shard}" in repository.run("export", f"--until={moment}", "latest", dump, status=1), "the refusal names the backup")
    repository.run("export", f"--until={moment}", shard, dump)
