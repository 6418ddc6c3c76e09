"""A replica is forgotten and makes itself a master, while the real master goes on. Later it is met again, or is reset."""
import re

from harness.cluster import Cluster
from harness.in_sync import ask
from harness.moving_replicas import add_replica, forget_stopped
from harness.replicas import wait_linked
from harness.restore_verdicts import keys, refused, wait_restorable
from harness.restoring import now
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving, set_interval

CONTEST = "two masters served"


def forget_and_promote(cluster: Cluster, repository: Repository, timeout_ms: int = 3000) -> tuple[Server, Server]:
    """Returns the master of the keys {b}, and its forgotten replica. With several shards, that one serves only for its node timeout."""
    masters: list[Server] = list(cluster.nodes)
    if len(masters) == 1:
        must(masters[0], "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        cluster.wait_ok()
    forgotten = add_replica(cluster, masters[0], cluster_node_timeout=timeout_ms, **archiving(repository))
    repository.backup(masters[0])
    forget_stopped(cluster, forgotten)
    must(forgotten.start(), "CLUSTER", "FAILOVER", "TAKEOVER")
    archived(forgotten)
    return masters[0], forgotten


def cut_off_and_promote(cluster: Cluster, repository: Repository) -> Server:
    """Returns a replica of the first master that has taken over behind a cut."""
    old = cluster.nodes[0]
    cut_off = add_replica(cluster, old, cluster_node_timeout=3000, **archiving(repository))
    repository.backup(old)
    must(cut_off, "CONFIG", "SET", "cluster-secret", "x" * 40)  # so it hears no other node, once its links are renewed
    wait_until(lambda: cluster.info(cut_off)["cluster_state"] == "fail", 30, "it is cut off")
    wait_until(lambda: "disconnected" in ask(old, "CLUSTER", "NODES") or "fail" in ask(old, "CLUSTER", "NODES"), 30, "it is missed")
    must(cut_off, "CLUSTER", "FAILOVER", "TAKEOVER")
    wait_until(lambda: cut_off.info("archive")["archive_lag_seconds"] != "-1", 30, "it has begun to archive")
    return cut_off


def write(master: Server, name: str) -> str:
    """Returns a moment after the write."""
    wait_until(lambda: ask(master, "SET", "{b}" + name, 1) == "OK", 30, "it serves")
    return now()


def meet_and_follow(old: Server, forgotten: Server) -> None:
    archived(old.restart())  # it no longer remembers the CLUSTER FORGET
    must(old, "CLUSTER", "MEET", "127.0.0.1", forgotten.port)
    wait_linked(old)


@test("a forgotten replica that calls itself a master takes over only when a member meets it, and then has the latest state", seconds=120)
def _() -> None:
    with Cluster(1, create=False, **archiving(repository := Repository())) as cluster:
        old, forgotten = forget_and_promote(cluster, repository)
        for count, (sender, receiver) in enumerate(((forgotten, old), (old, forgotten)), 1):
            must(sender, "CLUSTER", "MEET", "127.0.0.1", receiver.port)
            wait_until(lambda: old.log_tail(100).count("Refusing to meet") >= count, 30, "the master refuses")
        before = write(old, "lost")
        meet_and_follow(old, forgotten)
        write(forgotten, "kept")
        old_id = cluster.id_of(old)
        archived(forgotten)
        old.stop()
        for _ in range(2):  # also when the old master is gone for good
            equal([keys(repository, f"--until={moment}") for moment in (before, "all")], ["{b}lost", "{b}kept"])
            must(forgotten, "CLUSTER", "FORGET", old_id)
            archived(forgotten)


@test("a moment at which a forgotten replica and the real master had both taken writes is refused once the replica has won", seconds=120)
def _() -> None:
    with Cluster(1, create=False, **archiving(repository := Repository())) as cluster:
        old, forgotten = forget_and_promote(cluster, repository)
        undisputed = write(old, "first")
        write(forgotten, "stray")
        disputed = write(old, "second")
        meet_and_follow(old, forgotten)
        archived(forgotten)
        equal([keys(repository, f"--until={moment}") for moment in (undisputed, "latest")], ["{b}first", "{b}stray"])
        refused(repository, CONTEST, f"--until={disputed}")
        with Server() as target:
            words = ("--keys=*", "--node=1", f"--until={disputed}", f"--port={target.port}", "latest")
            true(CONTEST in (text := repository.run("restore", *words, status=1)), text)


@test("a forgotten replica that is met again after its former master has died has the latest state", seconds=120)
def _() -> None:
    with Cluster(3, **archiving(repository := Repository())) as cluster:
        others = cluster.nodes[1:]
        old, forgotten = forget_and_promote(cluster, repository)
        before = write(old, "lost")
        archived(old)
        old.kill()
        for node in others:
            wait_until(lambda: cluster.info(node)["cluster_state"] == "fail", 30, "the master has failed")
        while_down = now()
        must(forgotten, "CLUSTER", "MEET", "127.0.0.1", others[0].port)
        wait_until(lambda: "Refusing to meet" in others[0].log_tail(100), 30, "its own MEET is refused")
        for node in others:
            must(node, "CLUSTER", "MEET", "127.0.0.1", forgotten.port)
        for node in others:
            wait_until(lambda: cluster.info(node)["cluster_state"] == "ok", 30, "the cluster is up")
        archived(forgotten, *others)
        refused(repository, CONTEST, f"--until={while_down}")
        write(forgotten, "kept")
        archived(forgotten, *others)
        equal([keys(repository, f"--until={moment}") for moment in (before, "latest", "all")], ["{b}lost", "{b}kept", "{b}kept"])
        repository.backup(others[0])
        after = write(forgotten, "later")
        write(forgotten, "last")
        archived(forgotten, *others)
        equal(keys(repository, f"--until={after}"), "{b}kept {b}later")


@test("the real master keeps its writes after a forgotten, promoted replica has been reset and added again", seconds=120)
def _() -> None:
    with Cluster(1, create=False, **archiving(repository := Repository())) as cluster:
        old, forgotten = forget_and_promote(cluster, repository)
        before = write(old, "real")
        must(forgotten, "CLUSTER", "RESET", "SOFT")
        archived(old, forgotten)
        equal([keys(repository, f"--until={moment}") for moment in (before, "latest", "all")], ["{b}real"] * 3, "after the reset")
        must(forgotten, "CLUSTER", "MEET", "127.0.0.1", old.port)
        wait_until(lambda: ask(forgotten, "CLUSTER", "REPLICATE", cluster.id_of(old)) == "OK", 30, "it knows the master")
        wait_until(lambda: cluster.info(old)["cluster_known_nodes"] == "2", 30, "the master knows it")
        archived(old)
        equal([keys(repository, f"--until={moment}") for moment in (before, "latest", "all")], ["{b}real"] * 3, "as a replica")


@test("the latest state is the real master's although a forgotten, promoted replica has archived for longer", seconds=120)
def _() -> None:
    with Cluster(1, create=False, **archiving(repository := Repository())) as cluster:
        old, forgotten = forget_and_promote(cluster, repository)
        write(old, "real")
        old.stop()
        archived(forgotten)
        equal([keys(repository, f"--until={moment}") for moment in ("latest", "all")], ["{b}real"] * 2)


@test("the time between a master's death and the first write of a replica that had taken over behind a cut is refused", seconds=120)
def _() -> None:
    with Cluster(3, **archiving(repository := Repository())) as cluster:
        old, *others = cluster.nodes
        cut_off = cut_off_and_promote(cluster, repository)
        before = write(old, "lost")
        archived(old)
        old_id = cluster.id_of(old)
        old.kill()
        while_down = now()
        must(cut_off, "CONFIG", "SET", "cluster-secret", "")
        write(cut_off, "kept")
        for _ in range(2):  # also when the old master is gone for good
            archived(cut_off, *others)
            refused(repository, CONTEST, f"--until={while_down}")
            equal([keys(repository, f"--until={moment}") for moment in (before, "latest", "all")], ["{b}lost", "{b}kept", "{b}kept"])
            for node in cut_off, *others:
                must(node, "CLUSTER", "FORGET", old_id)


@test("a backup through a forgotten, promoted replica fails, and does not become the latest", seconds=120)
def _() -> None:
    with Cluster(3, **archiving(repository := Repository())) as cluster:
        old, forgotten = forget_and_promote(cluster, repository)
        write(old, "real")
        archived(old)  # until its next round, the repository cannot tell that it has not been replaced
        repository.backup(old)
        archived(old, forgotten)
        true("do not know" in (text := repository.backup(forgotten, status=1)), text)
        archived(old)
        equal(keys(repository), "{b}real")


@test("with one shard, the backup of a forgotten, promoted replica is outdated, or has an owner of its own", seconds=120)
def _() -> None:
    with Cluster(1, create=False, **archiving(repository := Repository())) as cluster:
        old, forgotten = forget_and_promote(cluster, repository)
        write(old, "real")
        archived(old)  # until its next round, the repository cannot tell that it has not been replaced
        repository.backup(old)
        set_interval(forgotten, 3600)
        archived(old)
        true('is not "latest"' in (text := repository.backup(forgotten, status=1)), text)
        old.stop()
        set_interval(forgotten, 1)
        archived(forgotten)  # nothing shows any more that the two are of one cluster
        repository.backup(forgotten)
        text = repository.run("export", "latest", temporary_folder() + "/dump.rdb", status=1)
        owner = re.findall(rf"--owner (\w+) +cluster at 127.0.0.1:{old.port},", text)[0]
        equal(keys(repository, f"--owner={owner}"), "{b}real")


@test("the real master keeps its time after it has handed over and has been removed too", seconds=120)
def _() -> None:
    with Cluster(3, **archiving(repository := Repository())) as cluster:
        others = cluster.nodes[1:]
        old, forgotten = forget_and_promote(cluster, repository, timeout_ms=120000)
        cluster.nodes.remove(forgotten)
        with forgotten:
            successor = add_replica(cluster, old, cluster_node_timeout=3000, **archiving(repository))
            write(forgotten, "stray")
            before = write(old, "real")
            must(successor, "CLUSTER", "FAILOVER")
            wait_linked(old)
            old_id = cluster.id_of(old)
            old.stop()
            for node in successor, forgotten, *others:
                wait_until(lambda: ask(node, "CLUSTER", "FORGET", old_id) == "OK", 30, "it forgets the old master")
            write(successor, "later")
            forgotten.stop()
            archived(successor, *others)  # only a later round of theirs shows that the forgotten node is of the same cluster
        equal([keys(repository, f"--until={moment}") for moment in (before, "latest")], ["{b}real", "{b}later {b}real"])


@test("the real master reports a gap that a backup has not ended, because its cut-off replica still archives as a master", seconds=120)
def _() -> None:
    with Cluster(1, create=False, **archiving(repository := Repository())) as cluster:
        must(old := cluster.nodes[0], "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        cut_off = cut_off_and_promote(cluster, repository)
        write(cut_off, "stray")
        write(old, "real")
        archived(old, cut_off)
        must(cut_off, "CONFIG", "SET", "archive-interval", 4)  # so the check after the backup sees no later round of it
        repository.backup(old)
        wait_restorable(old, "0")
