"""Restores of clusters whose slots were half moved, given to a survivor or moved back, and into nodes that close idle connections."""
import os
import pathlib
import time

from harness.cluster import Cluster
from harness.in_sync import ask
from harness.moving import finished, start
from harness.moving_replicas import SLOT, add_replica, open_slot
from harness.restoring import KEYS, now, refusal_of_latest, restored_content
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving, set_interval


def move_slots(cluster: Cluster, source: Server, target: Server, first: int, last: int) -> None:
    start(cluster, source, target, (first, last))
    equal(finished(source)["state"], "success")


def keys_of_each_node(repository: Repository, until: str) -> list[list[bytes]]:
    parts = []
    for number in (1, 2, 3):
        with Server() as node:
            repository.run("restore", "--keys=*", until, f"--node={number}", f"--port={node.port}", "latest")
            parts.append(sorted(must(node, "KEYS", "*")))
    return sorted(parts)


@test("a restore takes the keys of a slot from both masters to which it was half moved")
def _() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        source = cluster.nodes[0]
        must(source, "MSET", "{b}0", 0, "{b}1", 1, "{b}2", 2)
        repository.backup(source)
        for i in (1, 2):
            open_slot(cluster, source, cluster.nodes[i])
            must(source, "MIGRATE", "127.0.0.1", cluster.nodes[i].port, f"{{b}}{i}", 0, 30000)
        archived(*cluster.nodes)
    for until in ("latest", "all"):
        equal(sorted(restored_content(repository, f"--until={until}")), [b"{b}0", b"{b}1", b"{b}2"], until)
        equal(keys_of_each_node(repository, f"--until={until}"), [[], [], [b"{b}0", b"{b}1", b"{b}2"]], until)


@test("a key-by-key move whose target is replaced by a replica that knows nothing of it is a gap, not the end of the archive")
def import_forgotten() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        source, target, other = cluster.nodes
        replica = add_replica(cluster, target, **archiving(repository))
        repository.backup(source)
        replica.kill()
        open_slot(cluster, source, target)
        archived(source, target)
        target.kill()
        replica.start()
        wait_until(lambda: ask(replica, "CLUSTER", "FAILOVER", "TAKEOVER") == "OK", 60, "the replica takes over")
        wait_until(lambda: replica.info("replication")["role"] == "master", 60, "it is a master")
        archived(replica)
        archived(source, replica, other)
        archived(source, replica, other)
        true("not importing it" in refusal_of_latest(repository, "--until=latest"), "it does not go back to before the failover")


@test("a restore warns of keys that an abandoned move has left on its target, and takes them if it is asked to")
def _() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        source, target, _ = cluster.nodes
        must(source, "MSET", "{b}0", 0, "{b}1", 1)
        repository.backup(source)
        open_slot(cluster, source, target)
        must(source, "MIGRATE", "127.0.0.1", target.port, "{b}1", 0, 30000)
        for node, keys in ((source, [b"{b}0", b"{b}1"]), (target, [b"{b}0"])):
            must(node, "CLUSTER", "SETSLOT", SLOT, "STABLE")
            archived(*cluster.nodes)
            for until in ("latest", "all"):
                equal(sorted(restored_content(repository, f"--until={until}", "--abandoned-moves")), keys, until)
            equal(sorted(restored_content(repository, "--until=latest")), [b"{b}0"], "what clients saw")
            text = repository.run("restore", "--until=latest", "--node=1", "latest", temporary_folder())
            equal(f"slot {SLOT} had been abandoned" in text, node is source, text)


@test("a backup is refused while a master without slots imports one, but not because such a master is down")
def _() -> None:
    repository = Repository()
    with Cluster(3, cluster_allow_replica_migration="no") as cluster:
        emptied, other, _ = cluster.nodes
        move_slots(cluster, emptied, other, 0, 5460)
        cluster.wait_ok()
        with emptied.connect() as c:
            wait_until(lambda: c.command("CLUSTER", "SETSLOT", SLOT, "IMPORTING", cluster.id_of(other))[0] == "+", 30, "the slot opens")
        true("key by key" in repository.backup(other, status=1), "the reason")
        emptied.kill()
        repository.backup(other)


@test("--until all keeps a key that was moved after the last round of its target's archive")
def _() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        source, target, _ = cluster.nodes
        must(source, "SET", "{b}", 1)
        repository.backup(source)
        archived(target)
        open_slot(cluster, source, target)
        archived(*cluster.nodes)
        set_interval(target, 3600)
        must(target, "CONFIG", "SET", "archive-repository", temporary_folder() + "/missing/backups")
        archived(source)
        must(source, "MIGRATE", "127.0.0.1", target.port, "{b}", 0, 30000)
        must(source, "SET", "f", "a later write to another slot")
        archived(source)
    equal(sorted(restored_content(repository, "--until=all")), [b"f", b"{b}"])
    equal(keys_of_each_node(repository, "--until=all"), [[], [], [b"f", b"{b}"]])


@test("--until all takes the slots of a lost master from the node that has got them by ADDSLOTS")
def _() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        repository.backup(cluster.nodes[0])
        lost = cluster.nodes[2]
        move_slots(cluster, cluster.nodes[0], lost, SLOT, SLOT)   # this gives it the highest epoch
        cluster.wait_ok()
        must(lost, "SET", "{b}old", 1)
        archived(*cluster.nodes)
        name = cluster.id_of(lost)
        cluster.nodes.pop().__exit__()
        for node in cluster.nodes:
            must(node, "CLUSTER", "FORGET", name)
        must(cluster.nodes[0], "CLUSTER", "ADDSLOTSRANGE", SLOT, SLOT, 10923, 16383)
        cluster.wait_ok()
        must(cluster.nodes[0], "SET", "{b}new", 1)
        archived(*cluster.nodes)
    equal(list(restored_content(repository, "--until=all")), [b"{b}new"])


@test("--until all is refused if slots have moved to a master that does not archive after a failover")
def _() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        old, target, _ = cluster.nodes
        new = add_replica(cluster, old, **archiving(repository))
        repository.backup(old)
        archived(*cluster.nodes[:3])
        must(target, "CONFIG", "SET", "archive-repository", "")
        cluster.nodes.pop(0).__exit__()
        must(new, "CLUSTER", "FAILOVER", "TAKEOVER")
        wait_until(lambda: all(min(cluster.slot_map(node))[2] == new.port for node in cluster.nodes), 30, "all know the new master")
        archived(new)
        move_slots(cluster, new, target, SLOT, SLOT)
        archived(new)
    text = repository.run("export", "--until=all", "latest", os.path.join(temporary_folder(), "dump.rdb"), status=1)
    true(f"slot {SLOT} had moved" in text, text)


@test("prune keeps the backup of a master that the newest one lacks and that may get slots again")
def _() -> None:
    repository = Repository()
    with Cluster(3, cluster_allow_replica_migration="no", **archiving(repository)) as cluster:
        emptied, other, _ = cluster.nodes
        for _ in range(2):
            repository.backup(other)
        move_slots(cluster, emptied, other, 0, 5460)
        cluster.wait_ok()
        repository.backup(other)
        archived(*cluster.nodes)
        names = repository.names()
        repository.run("prune", "--keep-last=1")
        move_slots(cluster, other, emptied, SLOT, SLOT)
        archived(*cluster.nodes)
        repository.run("prune", "--keep-last=1")
        equal(repository.names(), names[1:])
        cluster.wait_ok()
        repository.backup(other)
        repository.run("prune", "--keep-last=1")
        equal(len(repository.names()), 1)


@test("a restore reconnects to nodes that have closed its idle connections")
def _() -> None:
    repository, slow = Repository(), pathlib.Path(temporary_folder(), "slow-server")
    with Server() as source:
        must(source, "MSET", *(word for key in KEYS for word in (key, key)))
        repository.backup(source)
    slow.write_text(f'#!/bin/sh\nsleep 7\nexec "{source.binary}" "$@"\n')
    slow.chmod(0o755)
    with Cluster(3) as cluster, Server() as single:
        for nodes in (cluster.nodes, [single]):
            for node in nodes:
                must(node, "CONFIG", "SET", "timeout", 5)
            repository.run("restore", "--into-empty", f"--server={slow}", f"--port={nodes[0].port}", "latest")
            equal(sum(must(node, "DBSIZE") for node in nodes), len(KEYS))


@test("--until all is refused if the notes of a master give it a slot whose keys are not in its archived log yet")
def _() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        source, target, _ = cluster.nodes
        must(source, "SET", "{b}0", 0)
        repository.backup(source)
        archived(*cluster.nodes)
        texts = {path: path.read_bytes() for path in pathlib.Path(repository.path).glob("log/*.run")}
        move_slots(cluster, source, target, SLOT, SLOT)
        archived(*cluster.nodes)
    for path, text in texts.items():                      # as in a copy that push has made during the move
        path.write_bytes(text)
    true("use --until latest" in repository.run("verify", "--restore", "--until=all", status=1), "the advice")
    equal(sorted(restored_content(repository, "--until=latest")), [b"{b}0"])


@test("a restore does not omit the keys of a slot that moved away and back while neither master archived")
def _() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        source, target, _ = cluster.nodes
        must(source, "SET", "{b}", 1)
        repository.backup(source)
        before = now()
        archived(*cluster.nodes)
        for node in (source, target):
            must(node, "CONFIG", "SET", "archive-repository", "")
        move_slots(cluster, source, target, SLOT, SLOT)
        cluster.wait_ok()
        meanwhile = now()
        move_slots(cluster, target, source, SLOT, SLOT)
        cluster.wait_ok()
        time.sleep(1.2)                                      # the archiver drops the recorded changes once a second
        for node in (source, target):
            must(node, "CONFIG", "SET", "archive-repository", repository.path)
        archived(*cluster.nodes)
    for moment in (before, "latest"):
        equal(list(restored_content(repository, f"--until={moment}")), [b"{b}"])
    with Server() as one:
        text = repository.start("restore", "--into-empty", f"--port={one.port}", f"--until={meanwhile}", "latest").communicate(timeout=60)
        true(f"slot {SLOT} " in text[1] or must(one, "GET", "{b}") == b"1", text)
