"""A restore gives what was acknowledged at its moment, or says what it lacks. The masters report the same verdict."""
import concurrent.futures
import glob
import os
import re
import shutil
from pathlib import Path
from typing import Any

from harness import moving
from harness.clones import serving_master
from harness.cluster import Cluster
from harness.cluster_tool import tool
from harness.group import Group, GroupNode
from harness.in_sync import ask, field, wait_field, wait_in_sync
from harness.pushing import folder_and_bucket
from harness.regions import RegionCluster, RegionGroup, RegionNode, Regions, slot_of
from harness.replicas import wait_caught_up
from harness.restore_verdicts import keys, lose_active_region, refused, stop_standby, wait_archived, wait_restorable, write
from harness.restoring import now
from harness.runner import equal, test, true
from harness.s3_mock import Mock
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Encrypted, Repository, archived, archiving, set_interval


@test("a moment between the end of a lost region's archive and the promotion is restored only with --allow-incomplete", seconds=240)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionCluster(shards=1, **options) as r:
        repository.backup(r.east[0])
        stop_standby(r)
        write(r, "archived")
        wait_archived(r)
        must(r.east[0], "CONFIG", "SET", "archive-repository", "")
        wait_until(lambda: r.east[0].info("archive")["archive_restorable"] == "-1", 60, "the archiver rests")
        write(r, "lost")
        moment = now()
        lose_active_region(r)
        wait_archived(r)
    refused(repository, "may not have received", f"--until={moment}")
    equal(keys(repository, f"--until={moment}", "--allow-incomplete"), "archived")
    for command in ("list", "log", "verify"):
        true("may not have received" in (text := repository.run(command)), text)


def lose_data(r: Regions, nodes: list[RegionNode]) -> None:
    r.wait_caught_up()
    wait_archived(r)
    r.kill(nodes)
    for node in nodes:
        for part in ("log", "store"):
            shutil.rmtree(f"{node.folder}/{part}")
    r.start(nodes)


@test("the time in which a shard without its data has waited is not restored as an empty shard", seconds=240)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionCluster(shards=2, **options) as r:
        repository.backup(r.east[0])
        write(r, "a")
        lose_data(r, [master := r.owner_of("a")])
        wait_field(master, "data_loss_detected", 1)
        waiting = now()
        must(master, "CLUSTER", "FAILOVER", "TAKEOVER")
        write(r, "{a}new")
        wait_archived(r)
    refused(repository, "is archived until", f"--until={waiting}")
    equal([keys(repository, f"--until={waiting}", "--allow-incomplete"), keys(repository, "--until=latest")], ["a", "{a}new"])


@test("latest is refused once the only master of a cluster has lost its data and has taken new writes", seconds=240)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionCluster(shards=1, **options) as r:
        repository.backup(r.east[0])
        write(r, "old")
        lose_data(r, r.east)
        wait_field(r.east[0], "data_loss_detected", 1)
        must(r.east[0], "CLUSTER", "FAILOVER", "TAKEOVER")
        wait_restorable(r.east[0], "0")
        equal(keys(repository, "--until=latest"), "old")
        write(r, "new")
        wait_archived(r)
    text = repository.run("export", "--until=latest", "latest", temporary_folder() + "/dump.rdb", status=1)
    true("choose one with --owner" in text, text)


@test("a replica that was made a master and then removed does not keep the slots of its shard in the archive")
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with Server(cluster=True, **options) as master, Server(cluster=True, **options) as replica:
        tool("create", master.address, replica.address, "--shards", 1, "--copies", 2, "--force")
        master, replica = sorted((master, replica), key=lambda node: field(node, "role"))
        name = field(replica, "node_id")
        repository.backup(master)
        master.stop()
        must(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
        wait_until(lambda: ask(replica, "SET", "test", 1) == "OK", 60, "the replica serves")
        during = now()
        archived(replica)
        replica.kill()
        must(master.start(), "CLUSTER", "FORGET", name)
        wait_until(lambda: ask(master, "SET", "new", 1) == "OK", 60, "the former master serves")
        archived(master)
        equal([keys(repository, f"--until={until}") for until in (during, "latest", "all")], ["test", "new", "new"])


@test("a group that goes on without its data needs a backup, and its old data is the latest only until a write", seconds=240)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionGroup(witnesses=1, **options) as r:
        repository.backup(r.east[0])
        write(r, "old")
        lose_data(r, r.east)
        wait_until(lambda: ask(r.east[0], "SYNCSET", "RESET") == "OK", 60, "the loss is accepted")
        wait_restorable(r.east[0], "0")
        equal(keys(repository, "--until=latest"), "old")
        write(r, "new")
        wait_archived(r)
        refused(repository, "needs a new backup", "--until=latest")
        true("status:gap" in repository.run("verify", status=1), "verify agrees")
        repository.backup(r.east[0])
        wait_restorable(r.east[0], "1")
        equal(keys(repository, "--until=latest"), "new")


def reset_alone(survivor: GroupNode) -> None:
    must(survivor.start(), "CONFIG", "SET", "sync-min-copies", 1)
    wait_until(lambda: ask(survivor, "SYNCSET", "RESET") == "OK", 60, "the set is reset")
    wait_until(lambda: ask(survivor, "SET", "new", 1) == "OK", 60, "the survivor serves")
    archived(survivor)


@test("a group's replica that was down and is promoted by a reset does not stand in for the time that it has missed")
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with Group(**options) as group:
        master, survivor = group.master(), group.replicas()[0]
        repository.backup(master)
        archived(master)
        must(master, "CONFIG", "SET", "archive-repository", "")
        wait_restorable(master, "-1")
        survivor.kill()
        wait_until(lambda: ask(master, "SET", "lost", 1) == "OK", 60, "the master goes on")
        moment = now()
        for node in group.others(survivor):
            node.kill()
        reset_alone(survivor)
        refused(repository, "may not have received", f"--until={moment}")
        equal(keys(repository, "--until=latest"), "new")


@test("a reset that is refused does not begin a new history")
def _() -> None:
    with Group(witnesses=1) as group:
        witness, = (node for node in group.nodes if node.witness)
        before = Path(witness.folder, "log", "history").read_bytes()
        true("is a witness" in ask(witness, "SYNCSET", "RESET"), "the reset is refused")
        equal(Path(witness.folder, "log", "history").read_bytes(), before)


@test("a group's former master that is reset after its successor was lost counts again, and the successor keeps its own time")
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with Group(**options) as group:
        survivor = group.master()
        repository.backup(survivor)
        group.wait_healthy()
        survivor.kill()
        successor = group.master(group.others(survivor))
        must(successor, "SET", "lost", 1)
        moment = now()
        archived(successor)
        for node in group.others(survivor):
            node.kill()
        reset_alone(survivor)
        equal([keys(repository, f"--until={until}") for until in (moment, "latest")], ["lost", "new"])


@test("log warns of the time of a group's master that the promoted standby never followed", seconds=240)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionGroup(witnesses=1, **options) as r:
        repository.backup(r.east[0])
        stop_standby(r)
        must(first := r.masters()[0], "FAILOVER")
        wait_until(lambda: first.state().get("role") == "slave", 60, "the master steps down, which disconnects its clients")
        r.settle(r.east)
        write(r, "archived")
        wait_archived(r)
        must(master := r.masters()[0], "CONFIG", "SET", "archive-repository", "")
        wait_restorable(master, "-1")
        since, until = now(), now()
        lose_active_region(r)
        wait_archived(r)
    refused(repository, "is archived until", f"--until={until}")
    true("the search is incomplete" in (text := repository.run("log", f"--since={since}", f"--until={until}")), text)


@test("log does not show the flush by which a replica has left its cluster")
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with Server(cluster=True, **options) as master, Server(cluster=True, **options) as replica:
        tool("create", master.address, replica.address, "--shards", 1, "--copies", 2, "--force")
        master, replica = sorted((master, replica), key=lambda node: field(node, "role"))
        repository.backup(master)
        must(master, "SET", "key", 1)
        wait_caught_up(replica, master)
        tool("remove", master.address, replica.address, "--force")
        archived(master, replica)
    equal([line.split(None, 4)[4] for line in repository.run("log").splitlines() if line[:1].isdigit()], ["SET key 1"])


@test("--until all gives the backup for the masters of a cluster that have not archived since")
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with Cluster(3, **options) as cluster:
        idle, busy = cluster.owner_of("b"), cluster.owner_of("c")
        repository.backup(idle)
        archived(*cluster.nodes)
        set_interval(idle, 3600)
        must(idle, "SET", "b", 1)
        repository.backup(idle)
        must(busy, "SET", "c", 1)
        archived(busy)
        equal(keys(repository, "--until=all"), "b c")


@test("verify reports a server that archives but has no backup")
def _() -> None:
    repository = Repository()
    with Server() as first, Server(**archiving(repository)) as second:
        repository.backup(first)
        must(second, "SET", "key", 1)
        archived(second)
        wait_restorable(second, "0")
        true("has no backup" in (text := repository.run("verify", status=1)) and "status:gap" in text, text)
        repository.backup(second)
        repository.run("verify")


def archive_on(repository: Repository, *nodes: Server) -> None:
    for node in nodes:
        must(node, "CONFIG", "SET", "archive-repository", repository.path, "archive-interval", 1)


def crash_of_only_archiver(r: Regions, repository: Repository, master: RegionNode) -> None:
    archive_on(repository, *r.masters())
    repository.backup(master)
    write(r, "b")
    wait_archived(r)
    r.kill([master])
    write(r, "b")


def wait_known_as_replaced(repository: Repository) -> None:
    wait_until(lambda: any(Path(repository.path).glob("log/*/replaced")), 60, "a node records the takeover")
    true("status:gap" in (text := repository.run("verify", status=1)), text)
    refused(repository, "has not archived here", "--until=latest")


@test("a replica records that its masters have left the archive, after two takeovers and an outage of the repository", seconds=240)
def _() -> None:
    with RegionGroup() as r:
        crash_of_only_archiver(r, repository := Repository(), old := r.masters()[0])
        r.start([old])
        r.settle()
        second, = r.masters()
        third, = (node for node in r.east if node not in (old, second))
        must(second, "FAILOVER", "TO", third.host, third.port)
        wait_field(old, "master_port", str(third.port))
        os.rename(repository.path, away := temporary_folder() + "/away")
        archive_on(repository, old)
        wait_until(lambda: "archive_unchecked" in old.log_tail(100), 60, "the replica reports the outage")
        os.rename(away, repository.path)
        wait_known_as_replaced(repository)


@test("verify waits for the successor after a handover, and warns when a crash leaves no node that archives", seconds=240)
def _() -> None:
    with Group() as group:
        archive_on(repository := Repository(), master := group.master())
        repository.backup(master)
        archived(master)
        wait_in_sync(master, *(others := [node for node in group.nodes if node is not master]))
        must(master, "FAILOVER")
        wait_until(lambda: any("stepped-down yes" in notes.read_text() for notes in Path(repository.path).glob("log/*/notes")), 60,
                   "the old master notes the handover", 0.02)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            verified = pool.submit(repository.run, "verify")
            true(not concurrent.futures.wait([verified], timeout=1).done, "verify waits")
            archive_on(repository, successor := serving_master(others))
            true("warning" not in verified.result(), verified.result())
        successor.kill()
        master.kill()
        wait_until(lambda: "has not stopped cleanly" in repository.run("verify"), 60, "verify warns", 2)
    true("has not stopped cleanly" in (text := repository.run("export", "--until=latest", "latest", temporary_folder() + "/d.rdb")), text)


@test("the other masters record that a shard has left the archive with its crashed master, until its successor archives", seconds=240)
def _() -> None:
    with Mock() as mock, RegionCluster(shards=3, replicas=1) as r:
        repository, bucket = folder_and_bucket(mock)
        crash_of_only_archiver(r, repository, r.owner_of("b"))  # it has the lowest slot, and so the periodic audits
        wait_known_as_replaced(repository)
        wait_restorable(r.owner_of("a"), "0")
        repository.run("push", bucket.path)
        refused(bucket, "has not archived here", "--until=latest")
        archive_on(repository, r.owner_of("b"))
        wait_archived(r)
        repository.run("verify")
        equal(keys(repository, "--until=latest"), "b")


def move_slot(r: RegionCluster, key: str, target: RegionNode) -> None:
    source = r.owner_of(key)
    must(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot_of(key), slot_of(key), "NODE", target.id)
    equal(moving.finished(source)["state"], "success")
    wait_until(lambda: r.owner_of(key) is target and must(source, "CLUSTER", "COUNTKEYSINSLOT", slot_of(key)) == 0, 60, "the slot has left")


@test("a region's own repository refuses a moment at which the other region had moved a slot, although it has moved back", seconds=240)
def _() -> None:
    repository, r = Repository(), RegionCluster(shards=2)
    for node in r.east:
        node.options.update(archiving(repository))
    with r:
        repository.backup(r.east[0])
        write(r, "a")
        wait_archived(r)
        wait_restorable(r.east[0], "1")  # so that -1 means that it has stepped down
        r.switchover()
        r.settle()
        wait_restorable(r.east[0], "-1")
        for until in "--until=latest", "--until=all":
            refused(repository, "has not archived here", until)
        equal(keys(repository, "--until=latest", "--allow-incomplete"), "a")
        for drill in [], ["--restore", "--until=latest"]:
            true("has not archived here" in (text := repository.run("verify", *drill, status=1)) and "status:gap" in text, text)
        home, away = r.owner_of("a"), r.owner_of("b")
        move_slot(r, "a", away)
        moment = now()
        move_slot(r, "a", home)
        write(r, "b")
        r.wait_caught_up()
        after = now()
        r.wait_caught_up()
        r.switchover()
        r.settle()
        wait_archived(r)
    refused(repository, "may have moved", f"--until={moment}")
    equal([keys(repository, f"--until={moment}", "--allow-incomplete"), keys(repository, "--until=latest")], ["a", "a b"])
    equal(keys(repository, f"--until={after}"), "a b")
    changes = [line.split(None, 4)[4] for line in repository.run("log", "--keys=a").splitlines() if line[:1].isdigit()]
    equal([change for change in changes if not change.endswith("  # slot move")], ["SET a 1"])
    true(len(changes) > 1, "the moves are shown")


@test("a master reports the gap that a predecessor without an archive has left, also after a restart, until there is a backup", seconds=240)
def _() -> None:
    repository, r = Repository(), RegionCluster(shards=1)
    east = r.east[0]
    east.options.update(archiving(repository))
    with r:
        repository.backup(east)
        stop_standby(r)
        write(r, "undone")
        wait_archived(r)
        lose_active_region(r)
        write(r, "new")
        r.start(r.east)
        r.wait_caught_up()
        r.switchover()
        for _ in range(2):
            wait_restorable(east, "0")
            equal(east.info("archive")["archive_gaps"], "1")
            true("cannot be restored" in (text := east.tool("check", east.address).stdout), text)
            east.restart(kill=True)
            r.settle()
        refused(repository, "has a gap", "--until=latest")
        true("status:gap" in repository.run("verify", status=1), "verify agrees")
        repository.backup(east)
        wait_restorable(east, "1")
        equal(keys(repository, "--until=latest"), "new")


@test("a master judges an encrypted repository, and reports a damaged backup without counting it as a gap")
def _() -> None:
    repository = Encrypted()
    with Server(**archiving(repository), archive_key_file=repository.key) as node:
        repository.backup(node)
        wait_restorable(node, "1")
        os.truncate(glob.glob(repository.path + "/snapshots/*")[0], 10)
        node.restart()
        wait_restorable(node, "0")
        info = node.info("archive")
        true("is damaged" in info["archive_restore_problem"] and info["archive_gaps"] == "0", str(info))
        repository.backup(node)
        wait_restorable(node, "1")


@test("--allow-incomplete restores the complete slots to the moment and the others to the backup, as keys and as data folders")
def _() -> None:
    repository = Repository()
    with Cluster(3) as cluster:
        first, second = cluster.owner_of("b"), cluster.owner_of("c")
        must(first, "SET", "b", 1)
        repository.backup(first)
        others = [node for node in cluster.nodes if node is not first]
        for node in others:
            must(node, "CONFIG", "SET", "archive-repository", repository.path, "archive-interval", 1)
        must(first, "SET", "{b}lost", 1)
        must(second, "SET", "c", 1)
        until = f"--until={now()}"
        archived(*others)
    refused(repository, "without any writes to slots 0-546", until)
    for option in (until, "--until=latest", "--until=all"):
        equal(keys(repository, option, "--allow-incomplete"), "b c", option)
    text = repository.run("restore", until, "--allow-incomplete", "--nodes=127.0.0.1:1,127.0.0.1:2,127.0.0.1:3", "latest",
                          folder := temporary_folder())
    equal(len(re.findall("^incomplete:", text, re.M)), 1, text)
    for port, wanted in ((1, [b"b"]), (2, [b"c"])):
        node = Server()
        node.folder = f"{folder}/127.0.0.1-{port}"
        with node:
            equal(must(node, "KEYS", "*"), wanted)
