"""Which region is active after nodes were removed or replaced, and after a shard of the active region has lost all its data."""
import re
import shutil
import socket
import subprocess
import time
from pathlib import Path

from redis.cluster import ClusterNode, RedisCluster

from harness.clones import snapshot_of
from harness.cluster_tool import tool
from harness.in_sync import PATIENT_MS, ask, field, wait_field
from harness.regions import RegionCluster, RegionGroup, RegionNode, Regions, start_with_files_from_before_standby
from harness.restore_verdicts import write
from harness.runner import equal, test, true
from harness.server import free_port, must, wait_until
from harness.wide_link import WideLink


def wait_for_log(node: RegionNode, text: str) -> None:
    wait_until(lambda: text in node.log_tail(1000), 60, f"{node.address} logs {text!r}")


def promote_west(r: Regions) -> None:
    must(r.masters()[0], "SET", "key", "east")
    r.wait_caught_up()
    r.kill(r.east)
    r.promote()
    must(r.masters()[0], "SET", "key", "west")


def abandon_promotion(r: Regions) -> None:
    promote_west(r)
    r.kill(r.west)
    r.exchange_roles()
    r.start(r.east)
    r.settle()


def expect_west_ignored(r: Regions) -> None:
    r.start(r.west)
    r.start(r.east)
    for node in r.east:
        wait_for_log(node, "Ignoring a promotion of removed nodes")
    r.settle(r.east)
    true("which has removed" in tool("remove", r.west[0].address, "--region", "east", status=1), "the west cannot remove production")
    equal(ask(r.masters()[0], "SET", "key", "later", "GET"), "east")


@test("a promoted standby that was removed does not demote a cluster, although one node has missed the removal")
def removed_from_cluster() -> None:
    with RegionCluster(shards=1, replicas=1) as r:
        removed = r.west[0].id
        abandon_promotion(r)
        master = r.masters()[0]
        r.kill(r.followers(master, r.east))
        must(master, "CLUSTER", "FORGET", removed)
        master.restart(kill=True)
        expect_west_ignored(r)


@test("a removed node does not return by a MEET that it had not finished, but a new MEET is repeated until it works", seconds=240)
def unfinished_meet() -> None:
    def wait_for_repetitions(count: int) -> None:
        wait_until(lambda: west.log_tail(1000).count("Sending MEET again") >= count, 60, "it repeats its MEET")

    with RegionCluster(shards=1) as r:
        east, west = r.nodes
        removed = west.id
        equal(west.stop(), 0)
        tool("remove", east.address, "--region", "west")
        saved = Path(west.folder, "nodes.conf")  # as if it had stopped just after it joined
        saved.write_text(saved.read_text().replace(" activation ", f" meet-{east.id} 1 activation "))
        west.start()
        wait_for_repetitions(2)
        true(removed not in ask(east, "INFO", "standby"), east.log_tail(10))

        must(west, "CLUSTER", "RESET", "SOFT")
        must(west, "CONFIG", "SET", "cluster-announce-bus-port", free_port())  # so the other side's handshake expires
        must(west, "CLUSTER", "MEET", east.host, east.port)
        wait_for_repetitions(west.log_tail(1000).count("Sending MEET again") + 2)
        must(west, "CONFIG", "SET", "cluster-announce-bus-port", 0)
        wait_until(lambda: removed in ask(east, "INFO", "standby"), 60, "it is a member again")


@test("a promoted standby that was removed does not demote a group")
def removed_from_group() -> None:
    with RegionGroup() as r:
        abandon_promotion(r)
        tool("remove", r.east[0].address, "--region", "west")
        expect_west_ignored(r)
        true("was promoted" in tool("add", r.east[0].address, *[node.address for node in r.west], status=1), "add names the cause")


def empty_a_replica_with_old_list(r: RegionGroup) -> tuple[RegionNode, list[RegionNode]]:
    """The west has been promoted and removed, and runs again. Returns a stopped, empty node that still lists it, and the other two."""
    abandon_promotion(r)
    master = r.masters()[0]
    empty = r.followers(master, r.east)[0]
    others = [node for node in r.east if node is not empty]
    empty.wipe()
    tool("remove", master.address, "--region", "west")
    for node in others:
        node.options["group_nodes"] = [member.listed_address for member in r.east]
    r.start(r.west)
    return empty, others


@test("an empty node that still lists a removed and promoted standby joins production", seconds=240)
def empty_node_joins_production() -> None:
    with RegionGroup() as r:
        empty, _ = empty_a_replica_with_old_list(r)
        r.start([empty])
        wait_field(empty, "sync_is_member", "1")
        for node in r.east:
            wait_until(lambda: node.state()["region_active"] == "east", 60, "the node knows that the east is active")
        write(r, "later")


@test("an empty node that has joined a removed and promoted standby does not stop production", seconds=240)
def empty_node_joins_removed_region() -> None:
    with RegionGroup() as r:
        empty, others = empty_a_replica_with_old_list(r)
        r.kill(others)
        r.start([empty])
        wait_for_log(empty, "Region west is active")
        r.kill([*r.west, empty])
        saved = Path(empty.folder, "nodes.conf")  # as after a crash between the join and the activation
        of_generation = r" (activation|displaced|provisional|joinedEmpty|noStandbyRemoved|expectedStandby-\S*) \S+"
        saved.write_text(re.sub(of_generation, "", saved.read_text()))
        r.start(r.east)
        wait_until(lambda: any("Ignoring a promotion of removed" in node.log_tail(1000) for node in others), 60, "the east hears it")
        time.sleep(3)  # for the master to ask it as a witness
        wait_until(lambda: any(ask(node, "SET", "key", "later", "GET") == "east" for node in others), 60, "the east serves")
        equal({node.state()["region_active"] for node in others}, {"east"})


def is_refused(node: RegionNode) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((node.host, node.proxy_port)) != 0


def leads_nowhere(node: RegionNode) -> bool:
    if "group_name" in node.state():
        return str(ask(node, "GET", "key")).startswith("-MASTERDOWN") and (not node.proxy_port or is_refused(node))
    commands = ("SET", "key", "lost"), ("CLUSTER", "SLOTS"), ("CLUSTER", "SHARDS"), ("CLUSTER", "NODES")
    return all(str(ask(node, *command)).startswith("-CLUSTERDOWN") for command in commands)


def follow_removed_region(r: Regions) -> RegionNode:
    """One node of the east misses the removal of the west, and then reaches only the west. Returns it once the east is back."""
    abandon_promotion(r)
    master = r.masters()[0]
    stray = r.followers(master, r.east)[0]
    others = [node for node in r.east if node is not stray]
    r.kill([stray])
    tool("remove", master.address, "--region", "west")
    r.kill(others)
    r.start([*r.west, stray])
    wait_for_log(stray, "Region west is active")
    for _ in "before", "after a restart":
        wait_field(stray, "master_link_status", "up")
        equal(stray.state()["region_adoption"], "provisional")
        true(leads_nowhere(stray), "it leads no client to the removed region")
        stray.restart(kill=True)
    if isinstance(r, RegionGroup):  # as a change of the test region's nodes does
        must(stray, "CONFIG", "SET", "group-nodes", " ".join(f"{node.region}/{node.listed_address}" for node in r.nodes))
        equal(stray.state()["region_adoption"], "provisional")
    r.start(others)
    wait_for_log(stray, "that its own region has removed")
    true(leads_nowhere(stray), "a disowned node leads no client there either")
    wait_until(lambda: any(ask(node, "GET", "key") == "east" for node in others), 60, "the east serves")
    return stray


@test("a cluster's node that has followed a removed region stops redirecting clients to it when its own region answers", seconds=240)
def disowned_in_cluster() -> None:
    with RegionCluster(shards=1, replicas=2) as r:
        stray = follow_removed_region(r)
        true("CLUSTERDOWN" in (text := str(ask(stray, "SET", "key", "lost"))), text)
        with RedisCluster(startup_nodes=[ClusterNode(node.host, node.port) for node in (stray, *r.east)]) as client:
            equal(client.get("key"), b"east")
        r.kill(r.west)
        for seed in r.east:
            text = seed.tool("check", seed.address).stdout
            true("serves nothing" in text and "answers clients with CLUSTERDOWN" not in text, text)


@test("a group's node that has followed a removed region closes its proxy port when its own region answers", seconds=240)
def disowned_in_group() -> None:
    with RegionGroup(proxy=True) as r:
        stray = follow_removed_region(r)
        wait_until(lambda: is_refused(stray), 60, "the proxy port is closed")
        true("empty its directory" in (text := stray.state()["group_waiting_for"]), text)
        master = r.masters()[0]
        wait_until(lambda: "has missed the removal" in master.state()["group_waiting_for"], 60, "the master names the node")
        r.kill(r.west)
        stray.wipe()
        r.start([stray])
        tool("add", master.address, stray.address)
        equal(ask(master, "GET", "key"), "east")


@test("a node that has followed a removed region passes it on to no new standby, and cannot be promoted", seconds=240)
def disowned_spreads_nothing() -> None:
    with RegionGroup() as r:
        stray = follow_removed_region(r)
        r.kill(r.west)
        true("has removed" in (text := tool("promote", stray.address, "--yes", "--force", status=1)), text)
        for node in r.west:
            node.wipe()
        r.set_nodes(r.nodes)
        r.start(r.west)
        for node in r.west:
            wait_field(node, "master_link_status", "up", 60)
            wait_until(lambda: node.state()["region_active"] == "east", 60, "the node knows that the east is active")


@test("promoted clones of a group's standby do not demote production while the real standby answers", seconds=240)
def promoted_clones() -> None:
    secret = "the secret of production"
    with RegionGroup(cluster_secret=secret) as r:
        write(r, "before")
        r.wait_caught_up()
        originals = list(r.west)
        isolation = {"cluster_secret": "the secret of the clones", "user": "clone on >x ~* &* +@all".split(), "masteruser": "clone"}
        clones = [r.new_node("west", masterauth="x", **isolation) for _ in originals]
        for original, clone in zip(originals, clones):
            clone.folder = snapshot_of(original)
            clone.options["group_nodes"] = [f"{node.region}/{node.listed_address}" for node in r.east + clones]
        r.start(clones)
        wait_until(lambda: clones[0].tool("promote", clones[0].address, "--yes", "--force", "--ignore-active").returncode == 0, 60,
                   "the clones are promoted", 1)
        for clone in clones:
            must(clone, "CONFIG", "SET", "cluster-secret", secret)
        for node in r.east:
            wait_for_log(node, "Ignoring a process with the ID")
        write(r, "after")
        equal({node.state()["region_generation"] for node in r.east + originals}, {"1"})


@test("the only survivor of the old region serves again once the nodes that are gone have been replaced", seconds=240)
def lone_survivor() -> None:
    for regions in RegionGroup, lambda: RegionCluster(shards=1, replicas=2):
        with regions() as r:
            gone = [node.address if isinstance(r, RegionGroup) else node.id for node in r.east[1:]]
            promote_west(r)
            survivor, master = r.east[0], r.masters()[0]
            r.start([survivor])
            wait_until(lambda: "region_adoption" in survivor.state(), 60, "the survivor hears of the promotion")
            true(leads_nowhere(survivor), "it shows no outdated slot map")
            true("Both regions are active" not in (text := master.tool("check", master.address).stdout), text)
            wait_until(lambda: survivor.state().get("region_adoption") == "provisional", 60, "the survivor follows the west")
            true("serves no clients" in (text := master.tool("check", master.address).stdout), text)
            for old in gone:
                new = r.new_node("east")
                if isinstance(r, RegionGroup):
                    new.options.update(group_bootstrap="no", group_nodes=[f"{node.region}/{node.address}" for node in r.nodes])
                tool("replace", master.address, old, new.start().address)
            wait_until(lambda: "region_adoption" not in survivor.state(), 60, "its adoption is final")
            true(not str(ask(survivor, "GET", "key")).startswith("-CLUSTERDOWN"), "it serves")


@test("a switchover chooses no master whose group-nodes lacks a member, and a replaced node advises no promotion", seconds=240)
def outdated_list() -> None:
    with RegionGroup() as r:
        r.wait_caught_up()
        stale, other, replaced = sorted(r.west, key=lambda node: node.state()["node_id"])  # the smallest ID wins a tie
        r.kill([stale, replaced])
        new = r.new_node("west", group_bootstrap="no")
        new.options["group_nodes"] = [f"{node.region}/{node.address}" for node in r.nodes]
        tool("replace", r.east[0].address, replaced.address, new.start().address)
        r.start([stale])
        for node in stale, other, new:
            wait_field(node, "master_link_status", "up")
        r.switchover()
        true(field(stale, "role") == "slave", "another node is the master")
        wait_until(lambda: field(new, "sync_is_member") == "1", 60, "the new node is in sync")
        r.switchover()
        for node in stale, other, new:
            node.kill()
        r.start([replaced])
        wait_until(lambda: "does not list this node" in replaced.state()["group_waiting_for"], 60, "the replaced node names the cause")


@test("the only survivor of the old region can be promoted by force if the promoted region is lost too", seconds=240)
def survivor_promoted() -> None:
    with RegionCluster(shards=1, replicas=2) as r:
        promote_west(r)
        survivor = r.east[0]
        r.start([survivor])
        written_ms = time.time() * 1000
        wait_until(lambda: int(survivor.state().get("region_data_time_ms", 0)) > written_ms, 60, "the survivor has caught up")
        equal(survivor.state()["region_adoption"], "provisional")
        r.kill(r.west)
        tool("promote", survivor.address, "--force", "--yes")
        equal(ask(survivor, "GET", "key"), "west")


@test("replace takes each address twice when several nodes of the old region return with empty disks", seconds=240)
def old_region_emptied() -> None:
    with RegionCluster(shards=1, replicas=1) as r:
        promote_west(r)
        master = r.masters()[0]
        for node in r.east:
            node.wipe()
        r.start(r.east)
        wait_until(lambda: ask(master, "CLUSTER", "REGION", "NODES").count("noaddr") == 2, 60, "both have lost their address")
        for node in r.east:
            tool("replace", master.address, node.address, node.address)
        r.wait_caught_up()
        true("noaddr" not in (text := ask(master, "CLUSTER", "REGION", "NODES")), text)


@test("clones of a whole standby are promoted only with --force, also after a restart, unlike a standby that has been seen to move")
def clones_need_force() -> None:
    with RegionCluster(shards=1) as r:
        write(r, "before")
        r.wait_caught_up()
        (original,), (east,) = list(r.west), r.east
        clone = r.new_node("west")
        clone.folder = snapshot_of(original)
        r.kill([original, east])
        r.west.remove(original)
        r.start([clone])
        for _ in "before", "after a restart":
            true("may be clones" in (text := tool("promote", clone.address, "--yes", status=1)) and "add --force" in text, text)
            clone.restart(kill=True)
        true("may be clones" in (text := tool("promote", clone.address, "--force", "--simulate")), text)
        r.start([east])
        r.wait_caught_up()
        r.kill([east])
        tool("promote", clone.address, "--yes")


@test("a clone of a standby is not promoted while its original's address is silent, nor after a restart during that wait")
def clone_promoted_at_once() -> None:
    with RegionCluster(shards=1) as r:
        write(r, "before")
        r.wait_caught_up()
        (original,), (east,) = list(r.west), r.east
        clones = [r.new_node("west") for _ in range(2)]
        for clone in clones:
            clone.folder = snapshot_of(original)
        r.kill([east])
        original.pause()
        clones[1].start().kill()
        for clone in clones:
            true("may be clones" in (text := str(ask(clone.start(), "CLUSTER", "REGION", "PROMOTE"))), text)
        original.resume()


def node_id(node: RegionNode) -> str:
    return str(node.info("all")["node_id"])


@test("add and replace take in a group's node that has moved to another address with its data", seconds=240)
def moved_with_data() -> None:
    with RegionGroup() as r:
        write(r, "key")
        master = r.masters()[0]
        for old, command in zip(r.followers(master, r.east), ("add", "replace")):
            moved = node_id(old)
            equal(old.stop(), 0)
            new = r.new_node("east")
            new.folder, old.folder = old.folder, new.folder
            r.east.remove(old)
            new.options["group_nodes"] = [f"{node.region}/{node.listed_address}" for node in r.nodes]
            tool(command, master.address, *([old.address] if command == "replace" else []), new.start().address)
            equal((new.state()["sync_is_member"], node_id(new) == moved), ("1", True))
            true(old.listed_address not in (listed := ask(master, "CONFIG", "GET", "group-nodes")[1]), listed)


@test("add takes in a group's node that was emptied and has lost the cluster-secret, at its old address", seconds=240)
def emptied_without_secret() -> None:
    with RegionGroup(cluster_secret="the-only-secret-of-this-group") as r:
        master = r.masters()[0]
        node = r.followers(master, r.east)[0]
        node.wipe()
        del node.options["cluster_secret"]
        tool("add", master.address, node.start().address)
        equal(node.state()["sync_is_member"], "1")


@test("the old region becomes the standby of nodes that have replaced the promoted ones in its absence")
def replaced() -> None:
    for identity in "", " clusterIdentity 7":  # the old region ran an earlier version, and may have drawn its own identity since
        follows_replacement(identity)


def follows_replacement(identity: str) -> None:
    with RegionCluster(shards=1) as r:
        wait_until(lambda: r.west[0].info("repair")["cluster_identity"] != "0", 60, "the cluster has an identity")
        promote_west(r)
        promoted, larger = r.west[0], r.new_node("west").start()
        gone = promoted.id
        tool("replace", promoted.address, promoted.address, larger.address, "--force")
        r.kill([promoted])
        larger.restart(kill=True)
        true("region=east" in larger.info("standby")["standby_node0"], "the new node can name the absent region")
        saved = Path(r.east[0].folder, "nodes.conf")
        saved.write_text(re.sub(r" clusterIdentity \d+", identity, saved.read_text()))
        r.start(r.east)
        r.wait_caught_up()
        wait_until(lambda: gone not in ask(r.east[0], "CLUSTER", "NODES"), 60, "the old region forgets the replaced node")
        r.switchover()
        equal(ask(r.east[0], "GET", "key"), "west")


@test("a standby with another cluster identity follows an active region whose nodes were all replaced in its absence")
def standby_with_other_identity() -> None:
    with RegionCluster(shards=1) as r:
        wait_until(lambda: r.west[0].info("repair")["cluster_identity"] != "0", 60, "the cluster has an identity")
        r.kill(r.west)
        old, new = r.east[0], r.new_node("east").start()
        tool("replace", old.address, old.address, new.address, "--force")
        r.kill([old])
        saved = Path(r.west[0].folder, "nodes.conf")  # as if the active region had been downgraded, and had then drawn another one
        saved.write_text(re.sub(r" clusterIdentity \d+", " clusterIdentity 7", saved.read_text()))
        r.start(r.west)
        r.wait_caught_up()
        equal(r.west[0].info("repair")["cluster_identity"], new.info("repair")["cluster_identity"])


@test("add gives a master with an old group-nodes the list of the others, and does not remove the standby", seconds=240)
def master_with_old_list() -> None:
    with RegionGroup() as r:
        r.settle()
        master = r.masters()[0]
        other = next(node for node in r.east if node is not master)
        whole = must(other, "CONFIG", "GET", "group-nodes")[1]
        must(master, "CONFIG", "SET", "group-nodes", " ".join(node.listed_address for node in r.east))
        wait_until(lambda: all("may not step down" in node.state()["group_waiting_for"] for node in r.west), 60, "the standby notices")
        true("most nodes" in tool("add", master.address, master.address, status=1), "the master does not know the standby")
        tool("add", other.address, master.address)
        for node in r.nodes:
            equal(sorted(must(node, "CONFIG", "GET", "group-nodes")[1].split()), sorted(whole.split()))
        promote_west(r)
        r.start(r.east)
        wait_until(lambda: all(node.state().get("region_role") == "standby" for node in r.east), 60, "the east becomes the standby")


@test("add does not remove the standby if only the master still lists it", seconds=240)
def replicas_with_old_list() -> None:
    with RegionGroup() as r:
        r.settle()
        master = r.masters()[0]
        first, second = (node for node in r.east if node is not master)
        whole = must(master, "CONFIG", "GET", "group-nodes")[1]
        r.kill(r.west)
        for node in (first, second):
            must(node, "CONFIG", "SET", "group-nodes", " ".join(node.listed_address for node in r.east))
        true("the master lists" in tool("add", first.address, second.address, status=1), "a replica does not know the standby")
        tool("add", master.address, second.address)
        for node in r.east:
            equal(sorted(must(node, "CONFIG", "GET", "group-nodes")[1].split()), sorted(whole.split()))


@test("a group's old region that returns with its files from before the standby serves nothing, and follows after add", seconds=240)
def files_without_regions() -> None:
    with RegionGroup() as r:
        promote_west(r)
        start_with_files_from_before_standby(r, r.east)
        for node in r.east:
            wait_for_log(node, "The standby has been promoted, but its nodes are missing")
            true("OK" not in str(ask(node, "SET", "key", "split")), f"{node.address} refuses writes")
        true("east has stopped serving" in (findings := r.west[0].tool("check", r.west[0].address).stdout), findings)
        tool("add", r.west[0].address, *[node.address for node in r.east])
        r.wait_caught_up()
        r.switchover()
        equal(ask(r.masters()[0], "GET", "key"), "west")


@test("a group that has seen its unlisted standby promoted waits across a restart, until that region is removed", seconds=240)
def waits_across_restart() -> None:
    with RegionGroup() as r:
        promote_west(r)
        start_with_files_from_before_standby(r, r.east)
        wait_until(lambda: all("has been promoted" in node.state()["group_waiting_for"] for node in r.east), 60, "the east waits")
        r.kill(r.nodes)
        r.start(r.east)
        wait_until(lambda: all("has been promoted" in node.state()["group_waiting_for"] for node in r.east), 60, "the east waits again")
        tool("remove", r.east[0].address, "--region", "west")
        wait_until(lambda: any(ask(node, "SET", "key", "east") == "OK" for node in r.east), 60, "the east serves")


@test("an unlisted standby that is stopped is no finding of check, and remove --region ends its authority", seconds=240)
def dormant_standby() -> None:
    with RegionGroup() as r:
        r.settle()
        r.kill(r.east)
        start_with_files_from_before_standby(r, r.east)
        wait_until(lambda: all(node.state()["group_standby_unlisted"] == "1" for node in r.east), 60, "the east hears the standby")
        r.kill(r.west)
        wait_until(lambda: all(node.state().get("region_dormant_standby") == "west" for node in r.east), 60, "the standby is dormant")
        equal({(node.state()["region_standby_nodes"], node.state()["group_standby_unlisted"]) for node in r.east}, {("0", "0")})
        report = r.east[0].tool("check", r.east[0].address).stdout
        true("finish its removal" in report and "WARNING standby" not in report, report)
        tool("remove", r.east[0].address, "--region", "west")
        wait_until(lambda: all("region_dormant_standby" not in node.state() for node in r.east), 60, "no standby is dormant")
        true(any("will not stop this one" in node.log_tail(1000) for node in r.east), "the east has removed the standby")


@test("config warns of a list without the standby, and a switchover is refused while standby nodes keep that list", seconds=240)
def standby_lacks_itself() -> None:
    with RegionGroup() as r:
        east = " ".join(node.listed_address for node in r.east)
        whole = " ".join(f"{node.region}/{node.listed_address}" for node in r.nodes)
        renamed = whole.replace("west/", "northwest/")
        text = tool("config", r.east[0].address, "set", "group-nodes", renamed, "--simulate", "--no-save")
        true("removes that standby" in text, text)
        true("removes that standby" in (text := tool("config", r.east[0].address, "set", "group-nodes", east, "--no-save")), text)
        for node in r.east:
            must(node, "CONFIG", "SET", "group-nodes", whole)
        wait_until(lambda: all(node.state().get("region_standby_nodes") == "3" for node in r.east), 60, "the standby is known again")
        true("not in its own group-nodes" in (text := tool("switchover", r.east[0].address, "--yes", status=1)), text)
        must(r.masters()[0], "SET", "key", "east")
        r.set_nodes(r.nodes)
        r.settle()
        r.switchover()
        equal(ask(r.masters()[0], "GET", "key"), "east")


@test("a group names the standby nodes that refuse its cluster-secret", seconds=240)
def refused_secret() -> None:
    with RegionGroup(cluster_secret="the-first-secret-of-this-group") as r:
        r.settle()
        r.kill(r.west)
        for node in r.west:
            node.options["cluster_secret"] = "the-second-secret-of-this-group"
        r.start(r.west)
        wait_until(lambda: all("refuse each other" in node.state()["group_waiting_for"] for node in r.nodes), 60, "all name the refusal")
        r.kill(r.west)
        wait_until(lambda: all(node.state()["group_waiting_for"] == "" for node in r.east), 60, "a stopped standby is not reported")


@test("a running standby that a group's files no longer list stays a member until it is removed", seconds=240)
def running_standby_unlisted() -> None:
    with RegionGroup() as r:
        r.settle()
        r.kill(r.east)
        start_with_files_from_before_standby(r, r.east)
        wait_until(lambda: all(node.state()["group_standby_unlisted"] == "1" for node in r.east), 60, "the east hears the standby")
        r.settle()
        true("lacks the standby" in r.east[0].tool("check", r.east[0].address).stdout, "check names the cause")
        tool("remove", r.east[0].address, "--region", "west")
        wait_until(lambda: all(node.state()["group_waiting_for"] == "" for node in r.east), 60, "the group is complete")


@test("a group's region with an old group-nodes does not take the standby nodes that it lacks for removed", seconds=240)
def old_list() -> None:
    with RegionGroup() as r:
        promote_west(r)
        kept = r.west[2]
        for gone in r.west[:2]:
            new = r.new_node("west", group_bootstrap="no")
            new.options["group_nodes"] = [f"{node.region}/{node.address}" for node in r.nodes]
            tool("replace", kept.address, gone.address, new.start().address)
            gone.kill()
            r.west.remove(gone)
        r.start(r.east)
        r.wait_caught_up()
        r.switchover()
        must(r.masters()[0], "SET", "key", "switched")
        wait_until(lambda: all("Forgot node" in node.log_tail(1000) for node in r.east), 60, "the east forgets the unlisted nodes")
        r.wait_caught_up()
        r.kill(r.east)
        r.promote()
        r.start(r.east)
        wait_until(lambda: all(node.state().get("region_role") == "standby" for node in r.east), 60, "the east becomes the standby")
        equal(ask(r.masters()[0], "GET", "key"), "switched")


@test("a shard whose master and replica both return empty waits, and its standby copy can be promoted")
def both_empty() -> None:
    with RegionCluster(shards=1, replicas=1) as r:
        master = r.masters()[0]
        must(master, "SET", "key", "kept")
        r.wait_caught_up()
        r.kill(r.nodes)
        for node in r.east:
            for part in ("log", "store"):
                shutil.rmtree(f"{node.folder}/{part}")
        r.start(r.west + r.east)
        wait_for_log(master, "The standby may have the only complete copy")
        true(ask(master, "GET", "key").startswith("-CLUSTERDOWN"), "the master serves no empty database")
        r.kill(r.east)
        r.promote()
        r.start(r.east)
        r.wait_caught_up()
        equal([ask(node, "DBSIZE") for node in r.nodes], ["1"] * 3)


@test("a former master whose shard was removed after the promotion saves the end of its log, and copies another shard", seconds=240)
def shard_removed() -> None:
    with RegionCluster(shards=2) as r:
        old = r.owner_of("a")
        r.wait_caught_up()
        r.kill(r.west)
        must(old, "SET", "a", "never replicated")
        r.kill(r.east)
        r.start(r.west)
        r.promote()
        r.settle()
        removed = r.owner_of("a")
        kept, = (node for node in r.west if node is not removed)
        tool("remove", kept.address, removed.address, "--force")
        r.start(r.east)
        wait_field(old, "master_link_status", "up")
        saved, = Path(old.folder).glob("lost-tail-*.resp")
        true(b"never replicated" in saved.read_bytes(), "the write is in the file")
        wait_until(lambda: ask(old, "CLUSTER", "NODES").count("noaddr") == 0, 60, "the removed master is forgotten")


@test("a promotion whose nodes were killed behind a cut link leaves nothing in the kernel that could demote production")
def killed_behind_cut() -> None:
    with WideLink() as link, RegionCluster(shards=1, link=link, cluster_node_timeout=PATIENT_MS) as r:
        r.wait_caught_up()
        link.cut()
        r.promote()
        r.kill(r.west)
        with r.west[0].inside():
            sockets = subprocess.check_output(["ss", "-Htn", f"dport = :{r.east[0].port + 10000}"], text=True)
        equal(sockets, "", "connections to production's bus that outlive the process")
