"""An archive has stopped, and no node can tell the repository. The tool asks the running nodes, and a master reports it itself."""
import shutil
from pathlib import Path

from harness.clones import serving_master
from harness.cluster import Cluster
from harness.cluster_tool import run, tool
from harness.group import Group
from harness.in_sync import ask, wait_in_sync
from harness.moving_replicas import add_replica
from harness.replicas import follow, wait_caught_up
from harness.restore_verdicts import keys, refused, wait_restorable
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving

RUNNING = "is running and has not archived here"
OVERDUE = "has not stopped cleanly"


def verify(repository: Repository, *options: str, password: str | None = None) -> str:
    return "".join(repository.start("verify", *options, password=password).communicate(timeout=60))


def wait_gap(repository: Repository, master: Server, *options: str, password: str | None = None) -> None:
    found = f":{master.port} {RUNNING}"
    wait_until(lambda: found in verify(repository, *options, password=password), 60, "verify finds the running master", 1)
    true(found in (text := repository.run("verify", *options, password=password, status=1)) and "status:gap" in text, text)


def archive_findings(node: Server) -> list[str]:
    return [line for line in run("check", node.address).stdout.splitlines() if "has no archive" in line]


@test("a successor without an archive is found by verify, restore and check, until the operator turns archiving off", seconds=240)
def _() -> None:
    repository = Repository()
    with Group() as group:
        old = group.master()
        wait_in_sync(old, *(others := [node for node in group.nodes if node is not old]))
        must(old, "CONFIG", "SET", "archive-repository", repository.path, "archive-interval", 1)
        repository.backup(old)
        must(old, "SET", "a", 1)
        archived(old)
        must(old, "SET", "a", 2)  # the replicas learn of the archive before this write
        true(archive_findings(old), "check finds the cause beforehand")
        old.kill()
        must(new := serving_master(others), "SET", "b", 1)
        equal(new.info("archive")["archive_restorable"], "0")
        true(archive_findings(new), "check finds it although no running node has a repository")
        wait_gap(repository, new)
        for until in "--until=latest", "--until=all":
            refused(repository, RUNNING, until)
        equal(keys(repository, "--until=latest", "--allow-incomplete"), "a")
        repository.backup(new)
        wait_gap(repository, new)
        old.start()
        wait_in_sync(new, *(others := [node for node in group.nodes if node is not new]))
        tool("config", new.address, "set", "archive-repository", "", "--no-save")
        equal(archive_findings(new), [])
        repository.run("verify")
        must(new, "SET", "c", 1)
        new.kill()
        equal(serving_master(others).info("archive")["archive_restorable"], "-1")


@test("after archiving is turned off, verify is silent, and the latest state is the backup's once the server is gone", seconds=240)
def _() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as server:
        repository.backup(server)
        must(server, "SET", "a", 1)
        archived(server)
        must(server, "CONFIG", "SET", "archive-repository", "")
        must(server, "SET", "b", 1)
        wait_gap(repository, server)
        repository.backup(server)
        must(server, "SET", "c", 1)
        true("status:ok" in (text := verify(repository)) and "warning" not in text, text)
        refused(repository, RUNNING, "--until=latest")
        server.kill()
        text = repository.run("restore", "--until=latest", "latest", temporary_folder() + "/restored")
        true("after the backup of" in text and "warning" not in text, text)


def turn_off_and_write(repository: Repository, master: Server) -> None:
    repository.backup(master)
    must(master, "SET", "a", 1)
    archived(master)
    must(master, "CONFIG", "SET", "archive-repository", "")
    must(master, "SET", "{a}2", 1)
    wait_until(lambda: list(Path(repository.path).glob("log/*/stopped")), 30, "the master has stopped archiving")


@test("servers that are lost after archiving was turned off, and before a backup, have no latest state", seconds=240)
def _() -> None:
    of_server, of_group, of_cluster = Repository(), Repository(), Repository()
    with Server(**archiving(of_server)) as server:
        turn_off_and_write(of_server, server)
    with Group(**archiving(of_group)) as group:
        turn_off_and_write(of_group, group.master())
        for node in group.nodes:  # otherwise a successor would archive the write
            node.pause()
        for node in group.nodes:
            node.kill()
    with Cluster(3, **archiving(of_cluster)) as cluster:
        turn_off_and_write(of_cluster, cluster.owner_of("a"))
    for repository in of_server, of_group, of_cluster:
        true("status:gap" in (text := verify(repository)), text)
        for until in "--until=latest", "--until=all":
            refused(repository, "its later writes are not restored", until)
        equal(keys(repository, "--until=latest", "--allow-incomplete"), "a")
        equal(keys(repository), "")


@test("a master records that archiving was turned off once its repository is back", seconds=120)
def _() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as server:
        repository.backup(server)
        archived(server)
        away = Path(repository.path).rename(repository.path + "-away")
        wait_until(lambda: server.info("archive")["archive_last_error"] != "", 30, "a round has failed")
        must(server, "CONFIG", "SET", "archive-repository", "")
        must(server, "SET", "a", 1)
        wait_until(lambda: "cannot record that archiving is turned off" in server.log_tail(), 30, "the first try has failed")
        away.rename(repository.path)
        wait_until(lambda: list(Path(repository.path).glob("log/*/stopped")), 30, "the master has stopped archiving")
    refused(repository, "its later writes are not restored", "--until=latest")


@test("a cluster's successor that cannot archive is found through another shard, also right after a backup", seconds=240)
def _() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        old, *others = cluster.nodes
        repository.backup(old)
        must(old, "SET", "{b}1", 1)
        archived(old, *others)
        for node in others:  # so they cannot record the takeover
            must(node, "CONFIG", "SET", "archive-repository", "")
        repository.backup(old)
        new = add_replica(cluster, old, cluster_node_timeout=3000, archive_repository=temporary_folder() + "/missing/backups")
        wait_caught_up(new, old)
        old.kill()
        wait_until(lambda: ask(new, "SET", "{b}2", 1) == "OK", 60, "the replica takes writes")
        wait_gap(repository, new)
        refused(repository, RUNNING, "--until=latest")
    true(OVERDUE in (text := repository.run("verify", status=1)) and "has gone on serving its slots" in text, text)


@test("only a named master with a password is logged in to, and it remembers its archive after a restart", seconds=240)
def _() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as old, Server() as new:
        follow(new, old)
        wait_caught_up(new, old)
        repository.backup(old)
        must(old, "SET", "a", 1)
        archived(old)
        must(old, "SET", "a", 2)
        wait_caught_up(new, old)
        old.kill()
        must(new, "REPLICAOF", "NO", "ONE")
        must(new, "SET", "b", 1)
        new.kill()
        wait_restorable(new.start(), "0")
        with new.connect() as c:
            c.must("CONFIG", "SET", "requirepass", "secret")
            wait_gap(repository, new, "--report", f"--port={new.port}", password="secret")
            text = repository.run("restore", "--keys=*", "--until=latest", f"--port={new.port}", "latest", password="secret", status=1)
            true(RUNNING in text, text)
            restore = "restore", "--until=latest", "latest", temporary_folder() + "/restored"
            true(RUNNING in (text := repository.run(*restore, f"--port={new.port}", password="secret", status=1)), text)
            c.must("CONFIG", "RESETSTAT")
            for words in ["verify"], restore:
                true(f"needs a password is running at {new.address}" in (text := repository.run(*words, password="secret")), text)
            true(b"cmdstat_auth" not in c.must("INFO", "commandstats"), "an address from the repository gets no password")
            c.must("CONFIG", "SET", "requirepass", "", "archive-repository", "")
        new.kill()
        equal(new.start().info("archive")["archive_restorable"], "-1")


@test("an overdue archive is no fault in a copy of a working repository, or if its addresses have other servers", seconds=240)
def _() -> None:
    repository, copy = Repository(), Repository()
    with Server(**archiving(repository)) as master, Server() as promoted:
        follow(promoted, master)
        wait_caught_up(promoted, master)
        repository.backup(master)
        must(master, "SET", "a", 1)
        archived(master)
        master.pause()
        shutil.copytree(repository.path, copy.path)
        master.resume()
        must(promoted, "REPLICAOF", "NO", "ONE")
        for node in master, promoted:
            must(node, "SET", "b", 1)
        wait_until(lambda: OVERDUE in copy.run("verify"), 60, "the copy is overdue", 1)
        equal(keys(copy, "--until=latest"), "a")
        promoted.kill()
        master.kill()
        shutil.rmtree(master.folder)
        copy.run("restore", "--until=latest", "latest", master.folder)
        master.options["archive-repository"] = ""
        must(master.start(), "SET", "c", 1)
        copy.run("verify")
        equal((keys(copy, "--until=latest"), master.info("archive")["archive_restorable"]), ("a", "-1"))
