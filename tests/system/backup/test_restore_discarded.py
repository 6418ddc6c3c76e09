"""A promotion that has been discarded does not hide production's backups and archive."""
import json
import shutil
import time
from pathlib import Path
from typing import Any

from harness.cluster_tool import tool
from harness.in_sync import ask, field, wait_field
from harness.regions import RegionCluster, RegionGroup, RegionNode, Regions, start_with_files_from_before_standby
from harness.replicas import wait_caught_up
from harness.restore_verdicts import keys, lose_active_region, refused, stop_standby, wait_archived, wait_restorable, write
from harness.restoring import now
from harness.runner import equal, test, true
from harness.server import must, temporary_folder, wait_until
from harness.snapshots import Repository, archiving, set_interval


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


def promote_and_stop_west(r: Regions, repository: Repository) -> None:
    """Leaves both regions stopped. The east has not heard of the promotion."""
    write(r, "old")
    repository.backup(r.masters()[0])
    stop_standby(r)
    lose_active_region(r)
    write(r, "west")
    wait_archived(r)
    set_interval(r.masters()[0], 600)  # otherwise a slow test would make the west overdue, and restores would doubt its promotion
    r.kill(r.west)
    r.exchange_roles()


def require_promotion_counts(r: Regions, repository: Repository) -> None:
    write(r, "east")
    time.sleep(3)  # a log that goes on without the standby's marks is the sign of a removal by version 0.8
    wait_archived(r)
    repository.run("backup", f"--port={r.masters()[0].port}")
    equal([o["origin"] for o in json.loads(repository.run("list", "--json"))["owners"]], ["original"])
    equal(keys(repository, "--until=latest"), "old west")


def wait_whole(r: Regions, unlike: str = "") -> str:
    """Waits until the three nodes of the east are its witnesses and in sync. Returns their IDs."""
    def view(node: RegionNode) -> str:
        return str(node.info("everything")["sync_witness_ids"]) if node.state().get("sync_is_member") == "1" else ""

    def witnesses() -> str:
        ids, *others = map(view, r.east)
        return ids if others == [ids, ids] and ids.count(",") == 2 and ids != unlike else ""
    return str(wait_until(witnesses, 60, "the east is whole"))


def replace_every_disk(r: Regions) -> None:
    """Afterwards no node of the east has ever heard a standby node."""
    ids = wait_whole(r)
    for node in r.east:
        node.wipe()
        r.start([node])
        ids = wait_whole(r, unlike=ids)


@test("a group whose nodes have all been emptied in turn does not discard the promotion of a standby that it lists", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionGroup(**options) as r:
        promote_and_stop_west(r, repository)
        r.start(r.east)
        replace_every_disk(r)
        require_promotion_counts(r, repository)


@test("empty nodes of a group learn that the removal of its standby is unconfirmed, and other changes do not confirm it", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionGroup(**options) as r:
        promote_and_stop_west(r, repository)
        start_with_files_from_before_standby(r, r.east)
        true("would discard that promotion" in (text := tool("add", r.east[0].address, r.east[1].address, status=1)), text)
        replace_every_disk(r)
        equal({node.state().get("region_expected_standby") for node in r.east}, {"west"})
        true("confirm its removal" in (text := r.east[0].tool("check", r.east[0].address).stdout), text)
        true("would discard that promotion" in (text := tool("add", r.east[0].address, r.east[1].address, status=1)), text)
        master = r.masters()[0]
        must(master, "CONFIG", "SET", "group-nodes", " ".join(node.listed_address for node in r.east))
        require_promotion_counts(r, repository)  # the other nodes still expect the standby
        tool("remove", master.address, "--region", "west")
        wait_restorable(master, "1")
        equal(keys(repository, "--until=latest"), "east old")


class GroupBeforeStandby(RegionGroup):
    def create(self) -> None:
        self.set_nodes(self.east)
        self.start(self.east)


class ClusterBeforeStandby(RegionCluster):
    def create(self) -> None:
        master, replica = self.east
        self.start(self.east)
        must(master, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        must(replica, "CLUSTER", "MEET", master.host, master.port)
        self.replicate(replica, master)


@test("a group's survivor that has missed the addition of the standby does not discard its promotion after a reset", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with GroupBeforeStandby(**options) as r:
        survivor = next(node for node in r.east if node not in r.masters())
        equal(survivor.stop(), 0)
        r.set_nodes(r.nodes)
        r.start(r.west)
        r.settle()
        promote_and_stop_west(r, repository)
        r.set_nodes(r.east)
        for node in r.east:
            if node is not survivor:
                node.wipe()
        r.start(r.east)
        wait_until(lambda: not str(ask(survivor, "SYNCSET", "RESET")).startswith("-"), 60, "the reset is accepted")
        require_promotion_counts(r, repository)


@test("a cluster's replica that has missed the addition of the standby does not discard its promotion after a takeover", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with ClusterBeforeStandby(shards=1, replicas=1, **options) as r:
        master, replica, standby = r.nodes
        equal(replica.stop(), 0)
        must(standby.start(), "CLUSTER", "MEET", master.host, master.port)
        r.replicate(standby, master)
        r.settle()
        promote_and_stop_west(r, repository)
        must(replica.start(), "CLUSTER", "FAILOVER", "TAKEOVER")
        require_promotion_counts(r, repository)


@test("a restore needs --owner after the takeover of a replica that knows only of an earlier standby's removal", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionCluster(shards=1, replicas=1, **options) as r:
        master, = r.masters()
        replica, = (node for node in r.east if node is not master)
        standby, = r.west
        tool("remove", master.address, "--region", "west")
        wait_until(lambda: standby.address not in ask(replica, "INFO", "standby"), 60, "the replica forgets the standby")
        write(r, "first")
        repository.backup(master)
        before = now()
        wait_archived(r)
        equal(replica.stop(), 0)
        standby.wipe()
        must(standby.start(), "CLUSTER", "MEET", master.host, master.port)
        r.replicate(standby, master)
        r.settle()
        promote_and_stop_west(r, repository)
        must(replica.start(), "CLUSTER", "FAILOVER", "TAKEOVER")
        write(r, "east")
        after = now()
        repository.backup(replica)
        wait_archived(r)
    owners = {o["origin"]: o["id"] for o in json.loads(repository.run("list", "--json"))["owners"]}
    for until in ([], ["--until=latest"], [f"--until={after}"]):
        text = repository.run("export", *until, "latest", temporary_folder() + "/dump.rdb", status=1)
        true("lacks writes" in text and "--owner" in text, text)
    equal(keys(repository, f"--until={before}"), "first")
    equal(keys(repository, "--until=latest", f"--owner={owners['discarded']}"), "first old west")
    equal(keys(repository, "--until=latest", f"--owner={owners['original']}"), "east first")


@test("a node that has missed the removal of a group's standby does not make the others doubt it", seconds=400)
def _() -> None:
    repository = Repository()
    with RegionGroup() as r:
        stop_standby(r)
        lose_active_region(r)
        write(r, "test")
        repository.backup(r.masters()[0])
        r.kill(r.west)
        r.exchange_roles()
        r.start(r.east)
        r.settle()
        master, = r.masters()
        absent, other = r.followers(master, r.east)
        r.kill([absent])
        tool("remove", master.address, "--region", "west")
        equal([node.state().get("region_expected_standby") for node in (master, other)], [None, None], "both have saved the removal")
        r.kill([master, other])
        for node in master, other:
            node.options["group_nodes"] = [member.listed_address for member in r.east]
        r.start(r.east)
        wait_until(lambda: any(f"{absent.listed_address} differs" in node.state()["group_waiting_for"] for node in (master, other)), 60,
                   "the others hear the outdated node")
        wait_field(absent, "master_link_status", "up")
        write(r, "acknowledged")
        wait_caught_up(absent, r.masters()[0])
        equal([node.state().get("region_expected_standby") for node in (master, other)], [None, None])
        true("removal" not in (text := tool("add", master.address, absent.address)), text)
        write(r, "new")
        repository.backup(r.masters()[0])
        equal(keys(repository), "acknowledged new")


def discarded_owners(repository: Repository) -> list[str]:
    return [o["id"] for o in json.loads(repository.run("list", "--json"))["owners"] if o["origin"] == "discarded"]


def promote_and_remove_west(r: Regions, repository: Repository, key: str) -> None:
    stop_standby(r)
    lose_active_region(r)
    write(r, key)
    repository.backup(r.masters()[0])
    wait_archived(r)
    r.kill(r.west)
    r.exchange_roles()
    r.start(r.east)
    r.settle()
    tool("remove", r.east[0].address, "--region", "west")
    repository.backup(r.masters()[0])


@test("a removed standby that starts again after its promotion was pruned does not become the latest", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionGroup(**options) as r:
        repository.backup(r.masters()[0])
        promote_and_remove_west(r, repository, "test")
        write(r, "new")
        wait_restorable(r.masters()[0], "1")
        repository.run("prune", "--all", f"--owner={discarded_owners(repository)[0]}")
        r.start(r.west)
        wait_until(lambda: discarded_owners(repository), 30, "the west has archived its log again", 0.5)
        wait_archived(r)
        equal(keys(repository, "--until=latest"), "new")


def remove_stopped_west(r: Regions, repository: Repository) -> None:
    write(r, "old")
    repository.backup(r.masters()[0])
    stop_standby(r)
    write(r, "new")
    tool("remove", r.east[0].address, "--region", "west")


@test("without an archive, a standby that is promoted after its removal needs --owner until production is backed up again", seconds=400)
def _() -> None:
    for regions in RegionGroup, lambda: RegionCluster(shards=2):
        with regions() as r:
            remove_stopped_west(r, repository := Repository())
            repository.backup(r.masters()[0])
            lose_active_region(r)
            write(r, "test")
            true("counts as discarded" in (text := repository.run("backup", f"--port={r.masters()[0].port}")), text)
            text = repository.run("export", "latest", temporary_folder() + "/dump.rdb", status=1)
            true("choose one with --owner" in text, text)
            equal(keys(repository, f"--owner={discarded_owners(repository)[0]}"), "old test")
            r.kill(r.west)
            r.exchange_roles()
            r.start(r.east)
            r.settle(r.east)
            repository.backup(r.masters()[0])
            equal(keys(repository), "new old")


@test("latest needs --owner if a standby is promoted whose removal only the archive of a stopped production shows", seconds=400)
def _() -> None:
    for regions in RegionGroup, lambda **options: RegionCluster(shards=2, **options):
        with regions(**archiving(repository := Repository())) as r:
            remove_stopped_west(r, repository)
            wait_archived(r)
            lose_active_region(r)
            write(r, "test")
            wait_archived(r)
        text = repository.run("export", "--until=latest", "latest", temporary_folder() + "/dump.rdb", status=1)
        true("choose one with --owner" in text, text)
        equal(keys(repository, "--until=latest", f"--owner={discarded_owners(repository)[0]}"), "old test")


@test("latest is refused if the part of the archive is damaged that shows the removal of a promoted standby", seconds=400)
def _() -> None:
    with RegionGroup(**archiving(repository := Repository())) as r:
        remove_stopped_west(r, repository)
        wait_archived(r)
        production = field(r.masters()[0], "master_replid")
        lose_active_region(r)
        write(r, "test")
        repository.backup(r.masters()[0])
        wait_archived(r)
    for notes in list(Path(repository.path).glob("log/*/notes")):
        notes.rename(away := Path(temporary_folder(), "notes"))
        true("notes is missing" in (text := repository.run("verify", status=1)), text)
        repository.run("export", "--until=latest", "latest", temporary_folder() + "/dump.rdb", status=1)
        away.rename(notes)
    for segment in Path(repository.path).glob(f"log/{production}-*/*.log"):
        segment.write_bytes(bytes(segment.stat().st_size))
    for options in ["--until=latest"], []:
        text = repository.run("export", *options, "latest", temporary_folder() + "/dump.rdb", status=1)
        true("cannot tell whether generation 2" in text, text)


@test("the archive of a running group discards a standby that is promoted after its removal, without a new backup", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionGroup(**options) as r:
        remove_stopped_west(r, repository)
        wait_restorable(r.masters()[0], "1")
        for node in r.east:  # a restart would make the master check the repository, and find the promotion by that
            node.pause()
        r.start(r.west)
        r.promote()
        write(r, "test")
        wait_archived(r)
        r.kill(r.west)
        r.exchange_roles()
        for node in r.east:
            node.resume()
        write(r, "new")
        wait_archived(r)
        equal(keys(repository, "--until=latest"), "new old")


@test("two discarded promotions with switchovers between them are two owners", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionCluster(shards=1, **options) as r:
        east, west = r.nodes
        repository.backup(east)
        promote_and_remove_west(r, repository, "first")
        west.wipe()
        must(west.start(), "CLUSTER", "MEET", east.host, east.port)
        r.replicate(west, east)
        for _ in ("there", "back"):
            r.settle()
            r.switchover()
        r.settle()
        promote_and_remove_west(r, repository, "second")
    equal([keys(repository, f"--owner={owner}") for owner in discarded_owners(repository)], ["first", "second"])


@test("the promotion of a second standby counts although the first, discarded one still runs and hears of it", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionCluster(shards=1, replicas=2, **options) as r:
        repository.backup(r.masters()[0])
        # Otherwise the promoted node draws an identity of its own, and ignores production's gossip.
        wait_until(lambda: all(node.info("repair")["cluster_identity"] != "0" for node in r.nodes), 60, "the cluster has its identity")
        promote_and_remove_west(r, repository, "test")
        (east,), (removed,) = r.masters(), r.west
        r.west.remove(removed)
        r.start([removed])
        try:
            must((west := r.new_node("west").start()), "CLUSTER", "MEET", east.host, east.port)
            r.replicate(west, east)
            r.settle()
            r.switchover()
            write(r, "real")
            wait_until(lambda: west.id in ask(removed, "CLUSTER", "NODES"), 60, "gossip reaches it")
            wait_archived(r, removed)
            repository.backup(west)
        finally:
            r.west.append(removed)
    equal([keys(repository), keys(repository, "--until=latest")], ["real", "real"])


@test("list shows no owner for a cluster node that has archived without ever having a slot")
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionCluster(shards=1, **options) as r:
        repository.backup(r.east[0])
        lonely = r.new_node("east").start()
        must(lonely, "FUNCTION", "LOAD", "#!lua name=early\nredis.register_function('one', function() return 1 end)")
        true(lonely in r.masters(), "its archive is awaited too")
        wait_archived(r)
        equal(len(json.loads(repository.run("list", "--json"))["owners"]), 1)


@test("a list that was set before a standby existed does not remove that standby when the only node that lists it stops", seconds=240)
def _() -> None:
    with GroupBeforeStandby() as r:
        r.set_nodes(r.east)
        master, = r.masters()
        others = [node for node in r.east if node is not master]
        must(master, "CONFIG", "SET", "group-nodes", " ".join(f"{node.region}/{node.listed_address}" for node in r.nodes))
        wait_until(lambda: all(node.state().get("region_expected_standby") == "west" for node in others), 60, "the replicas hear of it")
        r.kill([master])
        write(r, "key")
        equal([node.state().get("region_expected_standby") for node in others], ["west", "west"])


@test("a group whose region is renamed node by node does not expect a standby afterwards", seconds=240)
def _() -> None:
    with GroupBeforeStandby() as r:
        unprefixed = " ".join(node.listed_address for node in r.east)
        for node in r.east:
            must(node, "CONFIG", "SET", "group-nodes", unprefixed)
        master, = r.masters()
        must(master, "CONFIG", "SET", "region", "north")
        wait_until(lambda: all(node.state()["region_standby_nodes"] == "2" for node in r.east), 60, "the replicas look like a standby")
        for node in r.east:
            must(node, "CONFIG", "SET", "region", "north")
        wait_until(lambda: all((state["region_active"], state["region_standby_nodes"]) == ("north", "0")
                               for state in map(RegionNode.state, r.east)), 60, "the region is renamed")
        equal([node.state().get("region_expected_standby") for node in r.east], [None] * 3)


@test("a group that starts with files from before its standby discards no promotion until the removal is confirmed", seconds=400)
def _() -> None:
    options: dict[str, Any] = archiving(repository := Repository())
    with RegionGroup(**options) as r:
        promote_and_stop_west(r, repository)
        start_with_files_from_before_standby(r, r.east)
        wait_until(lambda: all("region_removal_unconfirmed" in node.state() for node in r.east), 60, "the east drops the standby")
        r.kill(r.east)
        r.start(r.east)
        require_promotion_counts(r, repository)
        true('The standby is "west"' in (text := tool("remove", r.east[0].address, "--region", "wset", status=1)), text)
        equal({node.state().get("region_expected_standby") for node in r.east}, {"west"})
        tool("remove", r.east[0].address, "--region", "west")
        wait_restorable(r.masters()[0], "1")
        equal(keys(repository, "--until=latest"), "east old")


@test("check fails while a standby that old files have dropped is promoted and runs beside the group", seconds=400)
def _() -> None:
    with RegionGroup() as r:
        stop_standby(r)
        lose_active_region(r)
        r.kill(r.west)
        r.exchange_roles()
        start_with_files_from_before_standby(r, r.east)
        wait_until(lambda: all("region_removal_unconfirmed" in node.state() for node in r.east), 60, "the east drops the standby")
        r.start(r.west)
        wait_until(lambda: all("region_rival" in node.state() for node in r.east), 60, "the east hears of the promotion")
        seed = r.east[0].address
        true("Both regions are active" in (text := tool("check", seed, status=1)), text)
        true("would discard that promotion" in (text := tool("add", seed, r.east[1].address, status=1)), text)
        r.kill(r.west)
        wait_until(lambda: not any("region_rival" in node.state() for node in r.east), 60, "the promoted nodes are silent")
        true("confirms the removal" in (text := tool("add", seed, r.east[1].address)), text)  # it has no backups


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
