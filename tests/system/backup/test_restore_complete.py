"""A restore gives what was acknowledged at its moment, or says what it lacks. The masters report the same verdict."""
import contextlib
import glob
import json
import os
import re
import shutil
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from harness import moving
from harness.cluster import Cluster
from harness.cluster_tool import tool
from harness.group import UNREACHABLE, Group, GroupNode
from harness.in_sync import ask, field, wait_field, wait_in_sync
from harness.netns import Network
from harness.regions import RegionCluster, RegionGroup, RegionNode, Regions, slot_of, start_with_files_from_before_standby
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.restoring import now, restored_content
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Encrypted, Repository, archived, archiving
from harness.threads import thread_stopped


def write(r: Regions, key: str) -> None:
    wait_until(lambda: any(ask(node, "SET", key, 1) == "OK" for node in r.masters()), 60, f"a master takes {key}")


def wait_archived(r: Regions) -> None:
    """The log of a master with a standby never rests, so only the time tells what is archived."""
    began = time.time()
    for node in r.masters():
        wait_until(lambda: time.time() - began - 1 >= int(node.info("archive")["archive_lag_seconds"]) >= 0, 60, "a round", 0.2)


def keys(repository: Repository, *options: str) -> str:
    return b" ".join(sorted(restored_content(repository, *options))).decode()


def refused(repository: Repository, reason: str, *options: str) -> None:
    text = repository.run("export", *options, "latest", temporary_folder() + "/dump.rdb", status=1)
    true(reason in text and "--allow-incomplete" in text, text)


def wait_restorable(node: Server, value: str) -> None:
    wait_until(lambda: node.info("archive")["archive_restorable"] == value, 60, f"archive_restorable is {value}")


def stop_standby(r: Regions) -> None:
    r.wait_caught_up()
    for node in r.standby:
        equal(node.stop(), 0)


def lose_active_region(r: Regions) -> None:
    r.kill(r.active)
    r.start(r.standby)
    r.promote()
    r.settle()


def discard_promotion(r: Regions, repository: Repository) -> None:
    """The regions run in turns and so do not meet, as if their link were cut."""
    write(r, "old")
    repository.backup(r.east[0])
    stop_standby(r)
    lose_active_region(r)
    write(r, "test")
    down = now()
    repository.backup(r.west[0])
    wait_archived(r)
    time.sleep(2)  # a shorter silence of the east would not show that it was down
    r.kill(r.west)
    r.exchange_roles()
    r.start(r.east)
    r.settle()
    write(r, "during")
    during = now()
    wait_archived(r)
    wait_restorable(r.masters()[0], "0")
    equal(keys(repository, "--until=latest", "--ignore-generation=2"), "during old")
    true("no promotion" in (text := repository.run("list", "--ignore-generation=7", status=1)), text)
    text = repository.run("export", "--allow-incomplete", "latest", temporary_folder() + "/dump.rdb")
    true("--ignore-generation 2" in text, text)

    done = r.east[0].tool("remove", r.east[0].address, "--region", "west")
    equal(done.returncode, 0, done.stdout + done.stderr)
    write(r, "new")
    wait_archived(r)
    equal(keys(repository, "--until=latest"), "during new old")
    equal(keys(repository, f"--until={during}"), "during old")
    wait_restorable(r.masters()[0], "1")
    repository.backup(r.east[0])
    discarded, = (o["id"] for o in json.loads(repository.run("list", "--json"))["owners"] if o["origin"] == "discarded")
    true("was down" in (text := repository.run("export", f"--until={down}", "latest", temporary_folder() + "/dump.rdb", status=1)), text)
    equal(keys(repository, f"--until={down}", f"--owner={discarded}"), "old test")
    repository.run("prune", "--keep-last=1")
    equal([keys(repository), keys(repository, f"--owner={discarded}")], ["during new old", "old test"])
    repository.run("prune", "--all", f"--owner={discarded}")
    repository.run("verify", "--report", f"--port={r.east[0].port}")


@test("the backups and the archive of a cluster count again once it has removed a standby that was promoted for a test", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionCluster(shards=2, **options) as r:
        discard_promotion(r, repository)


@test("the backups and the archive of a group count again once it has removed a standby that was promoted for a test", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionGroup(witnesses=1, **options) as r:
        discard_promotion(r, repository)


@test("a group that starts with files from before its standby discards no promotion until the removal is confirmed", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionGroup(**options) as r:
        write(r, "old")
        repository.backup(r.east[0])
        stop_standby(r)
        lose_active_region(r)
        write(r, "west")
        wait_archived(r)
        r.kill(r.west)
        r.exchange_roles()
        start_with_files_from_before_standby(r, r.east)
        wait_until(lambda: all("region_removal_unconfirmed" in node.state() for node in r.east), 60, "the east drops the standby")
        r.kill(r.east)
        r.start(r.east)
        write(r, "east")
        time.sleep(3)  # a log that goes on without the standby's marks is the sign of a removal by version 0.8
        wait_archived(r)
        repository.run("backup", f"--port={r.east[0].port}")
        equal([o["origin"] for o in json.loads(repository.run("list", "--json"))["owners"]], ["original"])
        equal(keys(repository, "--until=latest"), "old west")
        true("no member is in the region" in (text := tool("remove", r.east[0].address, "--region", "wset", status=1)), text)
        equal({node.state().get("region_removed_standby") for node in r.east}, {"west"})
        tool("remove", r.east[0].address, "--region", "west")
        wait_restorable(r.masters()[0], "1")
        equal(keys(repository, "--until=latest"), "east old")


@test("without an archive, latest is refused once a replaced group has outlived the promotion, until it has removed it", seconds=400)
def _() -> None:
    repository = Repository()
    with RegionGroup(witnesses=1) as r:
        stop_standby(r)
        lose_active_region(r)
        write(r, "test")
        repository.backup(r.west[0])
        outlived = time.time() + 30
        r.kill(r.west)
        r.exchange_roles()
        r.start(r.east)
        r.settle()
        write(r, "new")
        wait_until(lambda: time.time() > outlived, 60, "the promoted region is overdue", 0.5)
        repository.backup(r.east[0], status=1)
        refused(repository, "--ignore-generation 2")
        true("status:gap" in repository.run("verify", status=1), "verify agrees")
        equal([keys(repository, "--allow-incomplete"), keys(repository, "--ignore-generation=2")], ["test", "new"])
        equal(r.east[0].tool("remove", r.east[0].address, "--region", "west").returncode, 0)
        repository.backup(r.east[0])
        equal(keys(repository), "new")


@test("production counts again when machines that were promoted for a test are rolled back and return as its standby", seconds=240)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionCluster(shards=1, **options) as r:
        repository.backup(r.east[0])
        stop_standby(r)
        snapshot = shutil.copytree(r.west[0].folder, temporary_folder() + "/snapshot")
        lose_active_region(r)
        write(r, "test")
        wait_archived(r)
        r.kill(r.west)
        shutil.rmtree(r.west[0].folder)
        shutil.move(snapshot, r.west[0].folder)
        r.exchange_roles()
        r.start(r.east)
        write(r, "new")
        wait_restorable(r.east[0], "0")
        r.start(r.west)
        wait_restorable(r.east[0], "1")
        wait_archived(r)
    equal(keys(repository, "--until=latest"), "new")


@test("the old standby of a restored cluster is not promoted unasked, and does not become the latest if it is", seconds=240)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionCluster(shards=1, **options) as r:
        east, west = r.nodes
        write(r, "old")
        repository.backup(east)
        r.wait_caught_up()
        east.kill()
        repository.run("restore", f"--nodes={east.address}", "latest", restored := temporary_folder())
        east.folder = restored
        east.start()
        write(r, "new")
        wait_archived(r)
        wait_until(lambda: "noaddr" in ask(west, "CLUSTER", "NODES"), 60, "the standby finds another node at that address")
        wait_until(lambda: "possible:1" in ask(west, "CLUSTER", "REGION", "PLAN"), 60, "its master seems lost")
        true("--ignore-active" in tool("promote", west.address, "--yes", status=1), "promote finds the restored cluster")
        tool("promote", west.address, "--yes", "--ignore-active")
        r.exchange_roles()
        wait_archived(r)
    true("--owner" in (text := repository.run("export", "--until=latest", "latest", temporary_folder() + "/dump.rdb", status=1)), text)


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


@test("a promoted replica that was cut off does not stand in for the last moments of its master")
def _() -> None:
    repository = Repository()
    with Server() as old, Server(**archiving(repository)) as new:
        follow(new, old)
        repository.backup(old)
        must(old, "SET", "a", 1)
        received = now()
        must(old, "SET", "b", 1)
        wait_caught_up(new, old)
        new.stop()
        must(old, "SET", "lost", 1)
        moment = now()
        old.kill()
        must(new.start(), "REPLICAOF", "NO", "ONE")
        archived(new)
    equal(keys(repository, f"--until={received}"), "a")
    refused(repository, "may not have received", f"--until={moment}")


def lose_master(old: Server, new: Server, fall_behind: Callable[[], None], come_back: Callable[[], None]) -> tuple[Repository, str]:
    """Kills a master that has not archived, and promotes its replica. Returns the moment before the kill."""
    repository = Repository()
    must(new, "CONFIG", "SET", "archive-repository", repository.path, "archive-interval", 1)
    wait_linked(new)
    repository.backup(old)
    must(old, "SET", "a", 1)
    wait_caught_up(new, old)
    fall_behind()
    moment = now()
    old.kill()
    come_back()
    wait_until(lambda: new.info("replication")["master_link_status"] == "down", 60, "the link ends")
    must(new, "REPLICAOF", "NO", "ONE")
    archived(new)
    return repository, f"--until={moment}"


@test("a promoted replica stands in for the last moments of a killed master if it was waiting for writes")
def _() -> None:
    with Server() as old, Server() as new:
        follow(new, old)
        repository, until = lose_master(old, new, lambda: time.sleep(1), lambda: None)
    equal(keys(repository, until), "a")


@test("a promoted replica does not stand in for the last moments of a killed master if it was lagging")
def _() -> None:
    def fall_behind() -> None:
        new.pause()
        for _ in range(300):
            must(old, "SET", "large", "x" * 100000)
        must(old, "SET", "lost", 1)

    with Server() as old, Server() as new:
        follow(new, old)
        repository, until = lose_master(old, new, fall_behind, new.resume)
    refused(repository, "may not have received", until)


@test("a restore to the time after a master was killed under load has every acknowledged write, or is refused")
def _() -> None:
    acknowledged, outage = [], []

    def count() -> None:
        with contextlib.suppress(*UNREACHABLE), old.connect() as c:
            while True:
                acknowledged.append(c.must("INCR", "counter"))

    def begin_load() -> None:
        pool.submit(count)
        wait_until(lambda: len(acknowledged) > 100, 60, "the master takes writes")

    with ThreadPoolExecutor() as pool, Server() as old, Server() as new:
        follow(new, old)
        repository, _ = lose_master(old, new, begin_load, lambda: outage.append(f"--until={now()}"))
    with Server() as target:
        restore = repository.start("restore", "--into-empty", f"--port={target.port}", *outage, "latest")
        errors = restore.communicate()[1]
        if restore.returncode == 0:
            true(int(ask(target, "GET", "counter")) >= acknowledged[-1], "the restore has the last write")
        else:
            true("may not have received" in errors, errors)


@test("a promoted replica does not stand in for an idle master that has acknowledged one more write and was killed before it sent it")
def _() -> None:
    def write_and_die() -> None:
        time.sleep(1)  # the master says that it is idle
        with thread_stopped(old, "repl-feed"):
            must(old, "SET", "lost", 1)
            moments.append(now())
            old.process.kill()

    moments: list[str] = []
    with Server() as old, Server() as new:
        follow(new, old)
        repository, _ = lose_master(old, new, write_and_die, lambda: None)
    refused(repository, "may not have received", f"--until={moments[0]}")


@test("a promoted replica does not stand in for a master that has dropped it, or was restarted, and has taken a write before it died")
def _() -> None:
    for disconnect in (lambda: must(old, "CLIENT", "KILL", "TYPE", "replica"), lambda: old.restart(kill=True)):
        def lose_write(disconnect: Callable[[], object] = disconnect) -> None:
            time.sleep(0.5)  # the master says that it is idle
            new.pause()
            disconnect()
            must(old, "SET", "lost", 1)

        with Server() as old, Server() as new:
            follow(new, old)
            repository, until = lose_master(old, new, lose_write, new.resume)
        refused(repository, "may not have received", until)


@test("outside a cluster, a synchronous replica does not stand in for a master that has gone on alone")
def _() -> None:
    def go_on_alone() -> None:
        wait_in_sync(old, new)
        must(new, "CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")
        must(new, "CLIENT", "KILL", "TYPE", "master")
        must(old, "SYNCSET", "RESET")
        must(old, "SET", "lost", 1)

    with Server(sync_replication="yes") as old, Server(sync_replication="yes") as new:
        follow(new, old)
        repository, until = lose_master(old, new, go_on_alone, lambda: None)
    refused(repository, "may not have received", until)


@test("a cluster's replica does not stand in for a master that has run again between two of its attempts to connect")
def _() -> None:
    repository = Repository()
    with Server(cluster=True) as master, Server(cluster=True) as replica:
        tool("create", master.address, replica.address, "--shards", 1, "--copies", 2, "--force")
        master, replica = sorted((master, replica), key=lambda node: field(node, "role"))
        repository.backup(master)
        for node in (master, replica):  # the master forgets this at its restart, so its write is not archived
            must(node, "CONFIG", "SET", "archive-repository", repository.path, "archive-interval", 1)
        archived(master)
        master.kill()
        wait_until(lambda: "refused" in replica.log_tail(5), 60, "an attempt to connect fails")
        with thread_stopped(replica, "repl-link"):
            master.start()
            wait_until(lambda: ask(master, "SET", "lost", 1) == "OK", 60, "the master serves", 0.01)
            moment = now()
            master.kill()
        must(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
        archived(replica)
    refused(repository, "may not have received", f"--until={moment}")


@test("a replica that is promoted just after a partition stands in for its idle master until then, and no longer")
def _() -> None:
    def received_bytes() -> int:
        return int(new.info("stats")["total_net_repl_input_bytes"])

    repository = Repository()
    with Network(2) as net:
        old, new = net.servers(cluster_enabled="no", archive_repository=repository.path, archive_interval=3600)
        with old, new, old.namespace.inside():
            must(new, "REPLICAOF", old.host, old.port)
            wait_linked(new)
            repository.backup(old)
            must(old, "SET", "a", 1)
            wait_caught_up(new, old)
            idle, before = now(), received_bytes()
            wait_until(lambda: received_bytes() > before + 120, 60, "the master sends its time twice")
            net.partition([old], [new])
            must(old, "SET", "lost", 1)
            cut_off = now()
            old.kill()
            must(new, "REPLICAOF", "NO", "ONE")
            must(new, "CONFIG", "SET", "archive-interval", 1)
            archived(new)
    equal(keys(repository, f"--until={idle}"), "a")
    refused(repository, "may not have received", f"--until={cut_off}")


@test("a promoted replica does not stand in for a killed master whose connection was reset after a partition")
def _() -> None:
    def fall_behind() -> None:
        net.partition([old], [new])
        must(old, "SET", "lost", 1)
        time.sleep(2.5)
        old.kill()
        wait_until(lambda: "FIN-WAIT" not in subprocess.check_output(["ss", "-tn"], text=True), 60, "its kernel forgets the link", 0.2)

    with Network(2) as net:
        old, new = net.servers(cluster_enabled="no")
        with old, new, old.namespace.inside():
            with open("/proc/sys/net/ipv4/tcp_orphan_retries", "w") as setting:
                setting.write("1")
            must(new, "REPLICAOF", old.host, old.port)
            repository, until = lose_master(old, new, fall_behind, net.heal)
    refused(repository, "may not have received", until)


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
        must(idle, "CONFIG", "SET", "archive-repository", "")
        wait_restorable(idle, "-1")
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
        r.switchover()
        r.settle()
        wait_restorable(r.east[0], "-1")
        true("has not archived here" in (text := repository.run("verify", "--restore", "--until=latest")), text)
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
