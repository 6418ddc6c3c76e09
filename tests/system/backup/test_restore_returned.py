"""A replica takes over and archives for a moment. Its former master then goes on, and has never been a replica in between."""
import time
from pathlib import Path

from harness.cluster import Cluster
from harness.in_sync import ask
from harness.replicas import wait_linked
from harness.restore_verdicts import keys, refused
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
    for node in old, brief:
        wait_until(lambda: int(cluster.info(node)["cluster_current_epoch"]) == len(cluster.nodes), 30, "it has heard the highest epoch")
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
        settings = (file := Path(old.configuration_file())).read_text()
        file.write_text(settings + 'archive-repository ""\n')
        equal(old.start().info("archive")["archive_enabled"], "0")
        must(old, "CLUSTER", "BUMPEPOCH")
        old.stop()
        file.write_text(settings)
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


@test("a master that goes on with a lower epoch has the latest state, unless its dead successor has taken writes too", seconds=120)
def _() -> None:
    for has_strays in False, True:
        with Cluster(2, create=False, **archiving(repository := Repository())) as cluster:
            old = replace_for_a_moment(cluster, repository)
            if has_strays:
                successor = cluster.nodes[1].start()
                wait_until(lambda: ask(successor, "SET", "stray", 1) == "OK", 30, "the successor serves")
                successor.stop()
            old.start()
            wait_until(lambda: ask(old, "SET", "b", 1) == "OK", 30, "the old master serves")
            moment = now()
            archived(old)
            for until in moment, "latest", "all":
                if has_strays:
                    refused(repository, "two masters served", f"--until={until}")
                else:
                    equal(keys(repository, f"--until={until}"), "a b")
            equal("status:gap" in repository.run("verify", status=int(has_strays)), has_strays)
            repository.backup(old)
            must(old, "SET", "c", 1)
            archived(old)
            equal(keys(repository, "--until=latest"), "a b c")
