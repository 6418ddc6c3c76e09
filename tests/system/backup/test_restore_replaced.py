"""The archive of a master that was away does not cover the time in which its replica took the writes."""
import glob
import os
import pathlib
from typing import Any

from harness.cluster import Cluster
from harness.moving_replicas import add_replica
from harness.replicas import follow, wait_caught_up
from harness.restore_verdicts import refused
from harness.restoring import KEYS, everywhere, now, restored_content
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving


def replace_master(killed: bool, replica_archives: bool) -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        old, *others = cluster.nodes
        new = add_replica(cluster, old, cluster_node_timeout=3000, **(archiving(repository) if replica_archives else {}))
        repository.backup(old)
        archived(old)
        with old.connect() as c:
            c.must("SET", "{b}1", 1)
            before = now()
            c.must("SET", "{b}2", 1)
            equal(c.must("WAIT", 1, 30000), 1)
        (old.kill if killed else old.pause)()
        wait_until(lambda: new.info("replication")["role"] == "master", 60, "the replica takes over")
        with new.connect() as c:
            wait_until(lambda: c.command("SET", "{b}3", 1)[0] == "+", 30, "it takes writes")
        meanwhile = now()
        if killed:
            for node in (new, *others):     # nobody can tell the old master the news before it has archived
                node.pause()
            old.start()
            wait_until(lambda: (info := old.info("archive"))["archive_lag_bytes"] == "0" and info["archive_lag_seconds"] != "-1", 30,
                       "it archives its log")
            for node in (new, *others):
                node.resume()
        else:
            old.resume()
        wait_until(lambda: old.info("replication")["role"] == "slave", 60, "the old master steps down")
        cluster.wait_ok()
        archived(*others, *([new] if replica_archives else []))
    if killed or replica_archives:
        equal(list(restored_content(repository, f"--until={before}")), [b"{b}1"])
    if replica_archives:
        equal(sorted(restored_content(repository, f"--until={meanwhile}")), [b"{b}1", b"{b}2", b"{b}3"])
    else:
        text = repository.run("export", f"--until={meanwhile}", "latest", os.path.join(temporary_folder(), "dump.rdb"), status=1)
        true("the log of the master of slot 0 is archived until" in text, text)


@test("a restore to the downtime of a killed master is refused if its successor does not archive")
def _() -> None:
    replace_master(killed=True, replica_archives=False)


@test("a restore to the downtime of a stalled master is refused if its successor does not archive")
def _() -> None:
    replace_master(killed=False, replica_archives=False)


@test("a restore to the downtime of a master takes the writes of its successor")
def _() -> None:
    replace_master(killed=True, replica_archives=True)


@test("the downtime of a master that was not replaced can be restored")
def _() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        master = cluster.nodes[0]
        add_replica(cluster, master, cluster_replica_no_failover="yes")
        repository.backup(master)
        must(master, "SET", "{b}", 1)
        master.kill()
        meanwhile = now()
        master.start()
        cluster.wait_ok()
        archived(*cluster.nodes[:3])
    equal(list(restored_content(repository, f"--until={meanwhile}")), [b"{b}"])


@test("the archive of a master goes on while another shard is lost")
def _() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        master, _, lost = cluster.nodes
        repository.backup(master)
        add_replica(cluster, master)
        cluster.nodes.remove(lost)
        lost.__exit__()
        wait_until(lambda: cluster.info(master)["cluster_state"] == "fail", 60, "the cluster is down")
        archived(master)


@test("outside a cluster, the downtime of a master that steps down afterwards is restored only from its successor's archive")
def _() -> None:
    for successor_archives in (False, True):
        repository = Repository()
        with Server(**archiving(repository)) as old, Server(**(archiving(repository) if successor_archives else {})) as new:
            follow(new, old)
            repository.backup(old)
            before = now()
            must(old, "SET", "a", 1)
            wait_caught_up(new, old)
            old.kill()
            must(new, "REPLICAOF", "NO", "ONE")
            must(new, "SET", "b", 1)
            meanwhile = now()
            archived(old.start(), *([new] if successor_archives else []))
            (notes,) = map(pathlib.Path, glob.glob(f"{repository.path}/log/{old.info('replication')['master_replid']}*/notes"))
            follow(old, new)
            wait_until(lambda: "stepped-down yes" in notes.read_text(), 30, "the old master notes that it has stepped down")
        equal(list(restored_content(repository, f"--until={before}")), [])
        if successor_archives:
            equal(sorted(restored_content(repository, f"--until={meanwhile}")), [b"a", b"b"])
        else:
            true("is archived until" in repository.run("restore", f"--until={meanwhile}", "latest", temporary_folder(), status=1), "why")
            refused(repository, "has not archived here", "--until=latest")
            equal(list(restored_content(repository, "--until=latest", "--allow-incomplete")), [b"a"])


@test("writes that only a promoted replica archives are restored by the time when they were made, however late they were replicated")
def _() -> None:
    repository = Repository()
    with Server() as old, Server() as between, Server(**archiving(repository)) as new:
        for replica, master in ((between, old), (new, between)):
            follow(replica, master)
            wait_caught_up(replica, master)
        repository.backup(old)
        between.pause()
        moments = [now()]
        for key in "ab":
            must(old, "SET", key, 1)
            moments.append(now())
        must(old, "SET", "b", 1)  # only a later write shows the end of the chain that it lacks nothing of the last moment
        between.resume()
        wait_caught_up(new, old)
        old.kill()
        must(new, "REPLICAOF", "NO", "ONE")
        must(new, "SET", "c", 1)
        moments.append(now())
        archived(new)
    equal([b"".join(sorted(restored_content(repository, f"--until={moment}"))) for moment in moments], [b"", b"a", b"ab", b"abc"])


def take_back_first_round(run: pathlib.Path, begun: list[str]) -> None:
    """Leaves the run as that of a synchronous master which began before its predecessor's last round, and stopped before it committed."""
    position, time_ms = map(int, begun)
    text = f"cairn-archive 1\nbegun {position} {time_ms}\nreached {position} {time_ms + 1}\n"
    folder = run.with_suffix("").rename(run.with_name(f"{run.name[:40]}-{position:020}"))
    for path in (run, *folder.glob("*.log")):
        path.unlink()
    with Server() as node:
        must(node, "SET", "text", text)
        folder.with_suffix(".run").write_text(f"{text}sum {must(node, 'DIGEST', 'text').decode()}\n")


@test("the archive ends with every write and without a gap when a stopping master hands over, however little its successor archives")
def _() -> None:
    repository = Repository()
    options: dict[str, Any] = {"shutdown_on_sigterm": "failover", "shutdown_timeout": 40, "cluster_node_timeout": 20000}

    def begin_archive(node: Server) -> pathlib.Path:
        must(node, "CONFIG", "SET", "archive-interval", 3600, "archive-repository", repository.path)
        wait_until(lambda: node.info("archive")["archive_settings_pending"] == "0", 30, "the first round has ended")
        return next(pathlib.Path(repository.path, "log").glob(node.info("replication")["master_replid"] + "*.run"))

    def check_restores(*more: str) -> None:
        for until in ("latest", "all"):
            equal(len(restored_content(repository, f"--until={until}", *more)), len(KEYS), until)

    with Cluster(3, **options) as cluster:
        old, *others = cluster.nodes
        successor = add_replica(cluster, old, **options)
        repository.backup(old)
        first_round = begin_archive(old).read_text().splitlines()[2].split()[1:]
        everywhere([old, *others], [("SET", key, "last") for key in KEYS])
        now()
        wait_caught_up(successor, old)
        equal(old.stop(), 0)
        wait_until(lambda: successor.info("replication")["role"] == "master", 60, "the replica has taken over")
        for node in others:
            begin_archive(node)
        refused(repository, "has not archived here", "--until=latest")
        check_restores("--allow-incomplete")
        run = begin_archive(successor)
    take_back_first_round(run, first_round)
    check_restores()


@test("verify --report finds the backup of a cluster whose masters have all been replaced since")
def _() -> None:
    repository = Repository()
    with Cluster(1, create=False) as cluster:
        old = cluster.nodes[0]
        must(old, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        cluster.wait_ok()
        new = add_replica(cluster, old)
        repository.backup(old)
        taken = old.info("backup")["backup_saved_time"]
        must(new, "CLUSTER", "FAILOVER", "TAKEOVER")
        wait_until(lambda: new.info("replication")["role"] == "master", 60, "the replica takes over")
        repository.run("verify", "--report", f"--port={new.port}")
        equal(new.info("backup")["backup_verified_time"], taken)


@test("verify finds that the successor of a master has lost the notes of its run")
def _() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as old, Server(**archiving(repository)) as new:
        follow(new, old)
        repository.backup(old)
        must(old, "SET", "a", 1)
        wait_caught_up(new, old)
        old.kill()
        must(new, "REPLICAOF", "NO", "ONE")
        must(new, "SET", "b", 1)
        archived(new)
        (notes,) = pathlib.Path(repository.path).glob(f"log/{new.info('replication')['master_replid']}*/notes")
    repository.run("verify")
    notes.unlink()
    true("notes is missing" in (text := repository.run("verify", status=1)) and "status:damaged" in text, text)
