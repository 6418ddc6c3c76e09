"""A replica takes over and archives for a moment. Its former master then goes on, and has never been a replica in between."""
import time

from harness.cluster import Cluster
from harness.in_sync import ask
from harness.moving_replicas import add_replica
from harness.replicas import wait_linked
from harness.restore_verdicts import keys
from harness.restoring import content, now
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until
from harness.snapshots import Repository, archived, archiving

OVERDUE_S = 17  # after that time, the tool looks for a master whose archive has stopped


def replace_for_a_moment(cluster: Cluster, repository: Repository) -> Server:
    """Returns the old master, which is stopped. CLUSTER BUMPEPOCH gives it a higher epoch, or with a third node the same one."""
    old: Server = cluster.nodes[0]
    brief: Server = cluster.nodes[1]
    for epoch, node in enumerate(cluster.nodes, 1):
        must(node, "CLUSTER", "SET-CONFIG-EPOCH", epoch)
    must(old, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    for node in cluster.nodes[1:]:
        must(node, "CLUSTER", "MEET", "127.0.0.1", old.port)
    with brief.connect() as c:
        wait_until(lambda: c.command("CLUSTER", "REPLICATE", cluster.id_of(old))[0] == "+", 30, "the replica knows its master")
    wait_linked(brief)
    cluster.wait_ok()
    repository.backup(old)
    must(old, "SET", "a", 1)
    for node in old, *cluster.nodes[2:]:
        node.stop()
    must(brief, "CLUSTER", "FAILOVER", "TAKEOVER")
    archived(brief)
    brief.kill()
    return old


def check_latest(cluster: Cluster, repository: Repository, old: Server) -> None:
    wait_until(lambda: cluster.info(old)["cluster_state"] == "ok", 30, "the old master serves")
    must(old, "SET", "b", 1)
    archived(old)
    equal(keys(repository, "--until=all"), "a b")
    with Server() as target:
        repository.run("restore", "--keys=*", "--node=1", "--until=all", f"--port={target.port}", "latest")
        equal(sorted(content([target])), [b"a", b"b"], "the keys of that node")
    repository.backup(old)
    equal(keys(repository), "a b")


@test("a master that takes its slots back with a higher epoch has the latest state", seconds=120)
def _() -> None:
    with Cluster(2, create=False, **archiving(repository := Repository())) as cluster:
        old = replace_for_a_moment(cluster, repository).start()
        archived(old)
        must(old, "CLUSTER", "BUMPEPOCH")
        check_latest(cluster, repository, old)
        time.sleep(OVERDUE_S)
        true("warning" not in (text := repository.run("verify")), text)


@test("a master that goes on with the same epoch as its dead successor has the latest state", seconds=120)
def _() -> None:
    with Cluster(3, create=False, **archiving(repository := Repository())) as cluster:
        old = replace_for_a_moment(cluster, repository)
        equal(ask(old.start(), "CLUSTER", "BUMPEPOCH"), "BUMPED 4")
        check_latest(cluster, repository, old)


@test("a master's higher epoch reaches the archive although it was raised before a restart", seconds=120)
def _() -> None:
    with Cluster(2, create=False, **archiving(repository := Repository())) as cluster:
        old = replace_for_a_moment(cluster, repository)
        old.options["archive-repository"] = None
        must(old.start(), "CLUSTER", "BUMPEPOCH")
        old.stop()
        old.options["archive-repository"] = repository.path
        check_latest(cluster, repository, old.start())


@test("a replaced master whose new epoch is still the lower one does not have the latest state", seconds=120)
def _() -> None:
    with Cluster(2, create=False, **archiving(repository := Repository())) as cluster:
        old, successor = replace_for_a_moment(cluster, repository), cluster.nodes[1].start()
        wait_until(lambda: ask(successor, "SET", "c", 1) == "OK", 30, "the successor serves")
        must(spare := cluster.add_server(), "CLUSTER", "SET-CONFIG-EPOCH", 10)
        must(spare, "CLUSTER", "MEET", "127.0.0.1", successor.port)
        wait_until(lambda: cluster.info(successor)["cluster_current_epoch"] == "10", 30, "the successor has heard of epoch 10")
        must(successor, "CLUSTER", "BUMPEPOCH")
        successor.stop()
        spare.stop()
        must(old.start(), "CLUSTER", "BUMPEPOCH")
        archived(old)
        old.stop()
        equal(keys(repository, "--until=all"), "a c")


@test("a forgotten replica that calls itself a master takes over only when a member meets it, and then has the latest state", seconds=120)
def _() -> None:
    with Cluster(1, create=False, **archiving(repository := Repository())) as cluster:
        must(old := cluster.nodes[0], "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        cluster.wait_ok()
        forgotten = add_replica(cluster, old, **archiving(repository))
        repository.backup(old)
        node_id = cluster.id_of(forgotten)
        forgotten.stop()
        must(old, "CLUSTER", "FORGET", node_id)
        forgotten.start()
        must(forgotten, "CLUSTER", "FAILOVER", "TAKEOVER")
        archived(forgotten)
        for count, (sender, receiver) in enumerate(((forgotten, old), (old, forgotten)), 1):
            must(sender, "CLUSTER", "MEET", "127.0.0.1", receiver.port)
            wait_until(lambda: old.log_tail(100).count("Refusing to meet") >= count, 30, "the master refuses")
        must(old, "SET", "lost", 1)
        before = now()
        archived(old.restart())  # it no longer remembers the CLUSTER FORGET
        must(old, "CLUSTER", "MEET", "127.0.0.1", forgotten.port)
        wait_linked(old)
        must(forgotten, "SET", "kept", 1)
        archived(forgotten)
        old.stop()
        equal([keys(repository, f"--until={moment}") for moment in (before, "all")], ["lost", "kept"])


@test("a forgotten replica that is met again after its former master has died has the latest state", seconds=120)
def _() -> None:
    with Cluster(3, **archiving(repository := Repository())) as cluster:
        old, *others = cluster.nodes
        forgotten = add_replica(cluster, old, cluster_node_timeout=3000, **archiving(repository))
        repository.backup(old)
        node_id = cluster.id_of(forgotten)
        forgotten.stop()
        for node in old, *others:
            must(node, "CLUSTER", "FORGET", node_id)
        must(forgotten.start(), "CLUSTER", "FAILOVER", "TAKEOVER")
        archived(forgotten)
        must(old, "SET", "{b}lost", 1)
        before = now()
        archived(old)
        old.kill()
        for node in others:
            wait_until(lambda: cluster.info(node)["cluster_state"] == "fail", 30, "the master has failed")
        must(forgotten, "CLUSTER", "MEET", "127.0.0.1", others[0].port)
        wait_until(lambda: "Refusing to meet" in others[0].log_tail(100), 30, "its own MEET is refused")
        for node in others:
            must(node, "CLUSTER", "MEET", "127.0.0.1", forgotten.port)
        wait_until(lambda: ask(forgotten, "SET", "{b}kept", 1) == "OK", 30, "it serves")
        for node in others:
            wait_until(lambda: cluster.info(node)["cluster_state"] == "ok", 30, "the cluster is up")
        archived(forgotten, *others)
        equal([keys(repository, f"--until={moment}") for moment in (before, "all")], ["{b}lost", "{b}kept"])
