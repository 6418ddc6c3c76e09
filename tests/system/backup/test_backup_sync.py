"""Backups and the archive of a synchronous shard hold only committed writes, and a restore does not end the mode silently."""
import os
import subprocess

from harness.cluster import Cluster
from harness.in_sync import PATIENT_MS, ask, wait_field, wait_in_sync
from harness.one_shard import make_shard
from harness.runner import equal, test, true
from harness.searching import commands
from harness.server import Server, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving, need_tool

SYNC = {"sync_replication": "yes", "sync_replica_timeout": PATIENT_MS, "repl_ping_replica_period": 3600, "repl_diskless_sync_delay": 0}


@test("no backup, RDB file or archived log gets a write before it is committed, but committed data is copied without the replica")
def _() -> None:
    need_tool()
    repository, file = Repository(), os.path.join(temporary_folder(), "dump.rdb")
    with Server(**SYNC) as master, Server(**SYNC, replicaof=["127.0.0.1", master.port]) as replica, master.connect() as writer:
        wait_in_sync(master, replica)
        writer.must("SET", "key", "committed")
        replica.pause()
        repository.backup(master)
        writer.send("SET", "key", "pending")
        wait_field(master, "sync_held_clients", 1)
        equal(ask(master, "CONFIG", "SET", "archive-interval", 1, "archive-repository", repository.path), "OK")
        backup = repository.start("backup", f"--port={master.port}")
        download = subprocess.Popen(["redis-cli", "-p", str(master.port), "--rdb", file], stderr=subprocess.DEVNULL)
        true("not known to be committed" in (text := ask(master, "SAVE")), text)
        true("--allow-uncommitted" in (text := backup.communicate(timeout=60)[1]), text)
        equal((backup.returncode, download.wait(60), len(repository.names())), (1, 1, 1))
        wait_until(lambda: "SET key" in repository.start("log").communicate(timeout=60)[0], 60, "a round of archiving")
        equal(commands(repository), ["SET key committed"])
        replica.resume()
        archived(master)
        equal(commands(repository), ["SET key committed", "SET key pending"])
        repository.backup(replica)
    with repository.restore() as restored:
        equal(ask(restored, "GET", "key"), "pending")


@test("the last copy of a synchronous shard is backed up: an idle master as it is, and a restarted replica with --allow-uncommitted")
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(2, create=False, cluster_node_timeout=2000, **SYNC) as cluster:
        master, replica = cluster.nodes
        make_shard(cluster, wait_in_sync)
        wait_in_sync(master, replica)
        equal(ask(master, "SET", "key", "committed"), "OK")
        equal(ask(master, "CONFIG", "SET", "sync-min-copies", 2, "sync-replica-timeout", 1500), "OK")  # longer than the lease
        replica.kill()
        wait_field(master, "sync_state", "stalled")
        true("has stalled" in (text := repository.backup(master, "--one-node")), text)
        equal(ask(master, "SNAPSHOT", "FILES", "OTHER"), "-ERR syntax error")
        master.kill()
        repository.backup(replica.start(), "--one-node", "--allow-uncommitted")
    equal(len(repository.names()), 2)
    with Server() as target:
        for name in repository.names():
            repository.run("restore", "--keys=key", f"--port={target.port}", name)
            equal(ask(target, "GETDEL", "key"), "committed")


@test("a master with an uncommitted write stops when it is told to save first, and warns that its RDB file has that write")
def _() -> None:
    for by_signal in (True, False):
        with Server(**SYNC, sync_min_copies=2, shutdown_on_sigterm="save", shutdown_timeout=0) as master, \
                Server(**SYNC, replicaof=["127.0.0.1", master.port]) as replica, master.connect() as writer, master.connect() as operator:
            wait_in_sync(master, replica)
            replica.pause()
            writer.send("SET", "key", "pending")
            wait_field(master, "sync_held_clients", 1)
            if not by_signal:
                operator.send("SHUTDOWN", "SAVE")
            equal(master.stop() if by_signal else master.wait_end(), 0)
            replica.kill()
            true("never committed" in (text := master.log_tail(100)), text)
            with Server(arguments=["--import", master.folder + "/dump.rdb"]) as imported:
                equal(ask(imported, "GET", "key"), "pending")


@test("a restore names the settings of a synchronous server, and warns of an asynchronous target")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository), sync_min_copies=2) as node:
        repository.backup(node)
        true("sync-" not in (text := repository.run("restore", "latest", temporary_folder())), text)
        equal(ask(node, "CONFIG", "SET", "sync-replication", "yes"), "OK")
        archived(node)
        true("If it was, set sync-replication" in (text := repository.run("restore", "--until=all", "latest", temporary_folder())), text)
        repository.backup(node)
    text = repository.run("restore", "latest", folder := temporary_folder())
    true(f"cairn-server /etc/cairn/node.conf --dir {folder} --sync-replication yes --sync-min-copies 2\n" in text, text)
    true(not os.path.exists(folder + "/log/settings"), "the record stays in the backup")
    for mode in ("no", "yes"):
        with Server(sync_replication=mode) as target:
            equal("replicates asynchronously" in repository.run("restore", "--into-empty", f"--port={target.port}", "latest"), mode == "no")
