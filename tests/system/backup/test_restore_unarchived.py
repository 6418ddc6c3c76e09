"""One master of a cluster stops archiving. The other masters know whether it serves or is lost, and tell the repository."""
import contextlib
import shutil
from pathlib import Path

from harness.cluster import Cluster
from harness.moving_replicas import add_replica
from harness.replicas import wait_caught_up
from harness.restore_verdicts import keys, refused, wait_restorable
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving, set_interval

SERVING = "has gone on serving its slots and has not archived here"
PATIENCE_S = 15 + 1 + 4 + 4     # what the masters allow, the interval, their period of reading, and a margin


def verify(repository: Repository) -> str:
    return "".join(repository.start("verify").communicate(timeout=60))


def reached_s(repository: Repository, node: Server) -> float:
    (run,) = Path(repository.path).glob(f"log/{node.info('replication')['master_replid']}*.run")
    return int(run.read_text().splitlines()[2].split()[2]) / 1000


def outlast_patience(repository: Repository, node: Server) -> None:
    since = reached_s(repository, node)
    wait_until(lambda: reached_s(repository, node) > since + PATIENCE_S, 90, "the others have archived for long enough", 1)


@test("a master that serves without archiving is a gap for every tool and master, until it archives or all turn it off", seconds=300)
def _() -> None:
    repository = Repository()
    with Cluster(3, cluster_node_timeout=3000, **archiving(repository)) as cluster:
        off, *others = cluster.nodes
        repository.backup(off)
        must(off, "SET", "{b}1", 1)
        archived(*cluster.nodes)
        must(off, "CONFIG", "SET", "archive-repository", "")
        repository.backup(off)
        must(off, "SET", "{b}2", 1)
        for node in others:
            wait_restorable(node, "0")
        true("status:gap" in (text := verify(repository)), text)
        true("incomplete" not in (text := repository.run("list")), text)
        with off.connect() as c:
            c.must("CONFIG", "SET", "requirepass", "secret")
            for until in "--until=latest", "--until=all":
                refused(repository, SERVING, until)
            equal(keys(repository, "--until=all", "--allow-incomplete"), "{b}1")
            c.must("CONFIG", "SET", "requirepass", "")
        for node in others:     # so a backup is newer than every archive
            set_interval(node, 3600)
        repository.backup(off)
        repository.run("verify", status=1)
        for node in others:
            must(node, "CONFIG", "SET", "archive-repository", "")
        wait_until(lambda: len(list(Path(repository.path).glob("log/*/stopped"))) == 3, 30, "all have stopped")
        repository.backup(off)
        true("status:ok" in (text := verify(repository)) and "warning" not in text, text)
        for node in others:
            must(node, "CONFIG", "SET", "archive-interval", 1, "archive-repository", repository.path)
            wait_restorable(node, "0")
        must(off, "CONFIG", "SET", "archive-repository", repository.path)
        for node in cluster.nodes:
            wait_restorable(node, "1")
        equal(keys(repository, "--until=all"), "{b}1 {b}2")


@test("archiving is not turned off while one master goes on, even before the masters have recorded that", seconds=240)
def _() -> None:
    repository = Repository()
    with Cluster(3, cluster_node_timeout=600000, **archiving(repository)) as cluster:
        off = cluster.nodes[0]
        repository.backup(off)
        archived(*cluster.nodes)
        must(off, "CONFIG", "SET", "archive-repository", "")
        repository.backup(off)
        must(off, "SET", "{b}", 1)
        wait_until(lambda: f":{off.port} is running and has not archived here" in verify(repository), 60, "verify finds the master", 1)


@test("nothing is recorded for a lost shard, whether or not the rest is a majority", seconds=240)
def _() -> None:
    repositories = Repository(), Repository()
    with (Cluster(3, cluster_node_timeout=3000, cluster_require_full_coverage="no", **archiving(repositories[0])) as majority,
          Cluster(3, cluster_node_timeout=3000, **archiving(repositories[1])) as minority):
        for cluster, repository in zip((majority, minority), repositories):
            if cluster is majority:  # the tool does not log in at a replica
                wait_caught_up(add_replica(cluster, cluster.nodes[1]), cluster.nodes[1])
            repository.backup(lost := cluster.nodes[0])
            must(lost, "SET", "{b}", 1)
            archived(*cluster.nodes[:3])
            for node in cluster.nodes[:3]:
                wait_restorable(node, "1")
            cluster.nodes.pop(0).__exit__()
        minority.nodes.pop(0).__exit__()
        outlast_patience(repositories[1], minority.nodes[0])
        for repository in repositories:
            equal(keys(repository, "--until=all"), "{b}")
        port = majority.nodes[0].port
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(node.connect()) for node in majority.nodes]
            for c in connections:
                c.must("CONFIG", "SET", "requirepass", "secret")
                stack.callback(c.must, "CONFIG", "SET", "requirepass", "")
            text = repositories[0].run("restore", "--rejoin", f"--port={port}", "--until=all", "latest", temporary_folder() + "/new",
                                       password="secret")
        true("needs a password" not in text, text)


def stall(loses_data: bool) -> None:
    repository = Repository()
    with Cluster(3, cluster_node_timeout=3000, **archiving(repository)) as cluster:
        stalled, rare, watching = cluster.nodes
        replica = add_replica(cluster, stalled)
        wait_caught_up(replica, stalled)
        stalled.options.update(sync_min_copies=2, sync_replication="yes")
        must(stalled, "CONFIG", "SET", "sync-min-copies", 2, "sync-replication", "yes")
        wait_until(lambda: stalled.info("replication")["sync_state"] == "on", 60, "the shard is synchronous")
        repository.backup(stalled)
        must(stalled, "SET", "{b}", 0)
        archived(stalled)
        wait_restorable(watching, "1")
        set_interval(rare, 3600)
        replica.kill()
        if loses_data:
            stalled.kill()
            for part in "store", "log":
                shutil.rmtree(Path(stalled.folder, part))
            stalled.start()
            outlast_patience(repository, watching)
            equal(stalled.info("replication")["data_loss_detected"], "1")
            equal(keys(repository, "--until=all"), "{b}")
            return
        with stalled.connect() as c:
            c.send("SET", "{b}", 1)
            outlast_patience(repository, watching)
            true(reached_s(repository, watching) - reached_s(repository, stalled) > 20, "the stalled shard's archive stands still")
            equal((watching.info("archive")["archive_restorable"], watching.info("archive")["archive_gaps"]), ("1", "0"))


@test("nothing is recorded for a stalled synchronous shard, or for a master with a longer archive-interval", seconds=240)
def _() -> None:
    stall(loses_data=False)


@test("nothing is recorded for a master that has returned without its data", seconds=240)
def _() -> None:
    stall(loses_data=True)


@test("one master's handover to a node that does not archive is refused, however early the other masters' archives end", seconds=120)
def _() -> None:
    for backs_up_later in False, True:
        with Cluster(3, **archiving(repository := Repository())) as cluster:
            master, slow, _ = cluster.nodes
            wait_caught_up(successor := add_replica(cluster, master, **{"archive-repository": ""}), master)
            repository.backup(master)
            for node in cluster.nodes[:3]:
                archived(node)
            set_interval(slow, 3600)
            if backs_up_later:
                repository.backup(master)
            must(successor, "CLUSTER", "FAILOVER")
            wait_until(lambda: any("stepped-down yes" in notes.read_text() for notes in Path(repository.path).glob("log/*/notes")), 60,
                       "the old master notes the handover")
            must(successor, "SET", "{b}1", 1)
            refused(repository, "has not archived here", "--until=latest")
