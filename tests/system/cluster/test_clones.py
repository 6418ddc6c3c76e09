"""Machines that are cloned from a node, in clusters and in replica groups."""
import contextlib
import re
import shutil
import time
from pathlib import Path

from harness.clones import readdress, saved_version, serving_master, shard, snapshot_of, version_in
from harness.cluster_tool import tool
from harness.group import Group
from harness.in_sync import Appender, ask, field, wait_field, wait_in_sync
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.sick_disk import SickDisk
from harness.snapshots import Repository


@test("clones of a running master and of its replica take no write, and can be added only after a reset")
def clones() -> None:
    with shard(2, True) as nodes:
        master = nodes[0]
        term, client = field(master, "sync_term"), Appender(nodes, "numbers")
        for original in nodes:
            client.wait_for_progress()
            with Server(cluster=True, folder=snapshot_of(original), sync_replication="yes") as clone:
                wait_field(clone, "node_identity", "copy")
                clone.restart(kill=True)
                true("CLUSTER RESET HARD" in ask(clone, "GET", "numbers"), "the clone refuses clients, and names the remedy")
                true("data directory is a copy" in tool("add", master.address, clone.address, status=1), "add names the cause")
                true("is a copy" in (text := Repository().backup(clone, status=1)), text)
                true(clone.address not in ask(master, "CLUSTER", "NODES"), "no client is sent to the clone")
                equal((field(master, "sync_term"), field(master, "sync_members")), (term, "2"))
                must(clone, "CLUSTER", "RESET", "HARD")
                equal((field(clone, "node_identity"), ask(clone, "DBSIZE")), ("ok", "0"))
                if original is not master:
                    tool("add", master.address, clone.address, "--replica-of", master.address, "--force")
                    wait_in_sync(*nodes, clone)
                    client.check(master)


@test("a clone that first finds itself behind a replica reports that it is a copy only after it has saved that")
def verdict_is_saved_first() -> None:
    with shard(2, True) as (master, _):
        clone = Server(cluster=True, folder=snapshot_of(master), sync_replication="yes")
        SickDisk(clone).set(sync=200, below="nodes.conf")
        must(serving_master([master]), "SET", "key", "value")
        master.pause()
        with clone:
            wait_field(clone, "data_loss_detected", 1)
            master.resume()
            wait_field(clone, "node_identity", "copy")
            master.pause()
            equal(field(clone.restart(kill=True), "node_identity"), "copy")


@test("a clone at an unlisted address does not take the place of a group's node that is down")
def unlisted_clone() -> None:
    with Group() as group:
        original, clone = group.master(), group.new_node()
        name = field(original, "node_id")
        original.kill()
        shutil.copytree(original.folder, clone.folder, dirs_exist_ok=True)
        clone.options["group_nodes"] = [*(node.address for node in group.nodes[:3]), f"127.0.0.2:{clone.port}"]      # it binds 127.0.0.1
        clone.start()
        wait_until(lambda: "does not find itself" in clone.log_tail(), 60, "the clone says what it waits for")
        equal(field(clone, "node_identity"), "checking")
        with clone.connect(timeout=60) as client:
            original.start()
            equal(client.socket.recv(1), b"", "the clone closes its clients when it becomes a replica")
        wait_until(lambda: field(clone, "node_id") != name, 30, "the clone takes a new ID")  # a failover may have demoted it before
        wait_field(original, "node_identity", "ok")
        equal(field(original, "node_id"), name)
        for node in group.nodes[:3]:
            node.kill()
        wait_until(lambda: ask(clone, "SYNCSET", "RESET") == "OK", 30, "the clone accepts a reset")
        wait_field(clone, "sync_is_member", 1)
        master = serving_master([node.start() for node in group.nodes[:3]])
        wait_in_sync(master, *[node for node in group.nodes[:3] if node is not master])
        true(int(field(master, "sync_term")) < int(field(clone, "sync_term")), "the clone's term does not count in the group")


@test("a clone of a group's frozen master wins no term at an address that only its own list has")
def clone_of_frozen_master() -> None:
    with Group() as group:
        original, clone = group.master(), group.new_node()
        others = [node for node in group.nodes if node is not original]
        wait_in_sync(original, *others)
        must(original, "SET", "key", "kept")
        clone.folder = snapshot_of(original)
        original.pause()
        clone.options["group_nodes"] = [node.address for node in (clone, *others)]
        clone.start()
        master = serving_master(others)
        original.resume()
        wait_in_sync(master, original, *[node for node in others if node is not master])
        equal(ask(master, "GET", "key"), "kept")
        true("Won term" not in clone.log_tail(1000), "the clone has not led the group")


@test("a node of a cloned group with later terms changes nothing in a group whose own node is down, and add refuses it", seconds=240)
def node_of_cloned_group() -> None:
    for production_restarts in False, True:  # it then remembers no later state of production's nodes
        with Group(cluster_secret="the secret of production") as group:
            wait_in_sync(master := group.master(), *[node for node in group.nodes if node is not master])
            clones = [group.new_node(cluster_secret="the secret of the clones") for _ in group.nodes]
            for node in group.nodes:
                equal(node.stop(), 0)
            for original, clone in zip(group.nodes, clones):
                shutil.copytree(original.folder, clone.folder, dirs_exist_ok=True)
                clone.options["group_nodes"] = [node.address for node in clones]
            for node in [] if production_restarts else group.nodes:
                node.start()
            for node in clones:
                node.start()
            for _ in range(6):
                must(clone := serving_master(clones), "SET", "key", "staging")
                wait_in_sync(clone, *[node for node in clones if node is not clone])
                must(clone, "FAILOVER")
                wait_field(clone, "role", "slave")
            clone = serving_master(clones)
            for node in clones:
                node.kill()
            for node in group.nodes if production_restarts else []:
                node.start()
            original = group.nodes[clones.index(clone)]
            others = [node for node in group.nodes if node is not original]
            wait_in_sync(master := serving_master(group.nodes), *[node for node in group.nodes if node is not master])
            equal(original.stop(), 0)
            must(master := serving_master(others), "CONFIG", "SET", "sync-replica-timeout", 200)
            must(master, "SET", "key", "production")
            clone.options.update(cluster_secret="the secret of production", group_nodes=[node.address for node in (clone, *others)])
            text = tool("add", master.address, clone.start().address, "--timeout", 4, status=1)
            true("a clone that has run elsewhere" in text, text)
            equal([field(node, "node_identity") for node in others] + [ask(master, "GET", "key")], ["ok", "ok", "production"])
            for node in others:
                node.kill()
            master = serving_master([node.start() for node in others])
            wait_in_sync(master, *[node for node in (*others, original.start()) if node is not master])
            equal([field(node, "node_identity") for node in others] + [ask(master, "GET", "key")], ["ok", "ok", "production"])


def master_of_cloned_cluster(nodes: list[Server]) -> tuple[Server, Server]:
    """Runs clones of all nodes as a cluster of their own, through a failover. Returns their stopped master, and its original."""
    options = {"sync_replication": nodes[0].options["sync_replication"], "cluster_secret": "the-secret-of-the-clones"}
    later_version = max(version_in(node.folder) for node in nodes) + 2 ** 21  # closer starts cannot be told apart
    wait_until(lambda: time.time() * 1024_000 > later_version, 60, "the originals have run for a moment")
    clones = [Server(cluster=True, folder=snapshot_of(node), **options) for node in nodes]
    with contextlib.ExitStack() as stack:
        for clone in clones:
            readdress(clone, nodes, clones)
            stack.callback(clone.start().kill)
        replica = next(clone for clone in clones[1:] if clone is not serving_master(clones))
        wait_until(lambda: ask(replica, "CLUSTER", "FAILOVER") and field(replica, "role") == "master", 60, "a clone takes over", 1)
        must(serving_master([replica]), "SET", "key", "staging")
        for clone in clones:
            wait_until(lambda: clone is replica or saved_version(replica, clone) > later_version, 60, "it knows the other clones")
    return replica, nodes[clones.index(replica)]


@test("CLUSTER MEET with the master of a cloned cluster changes nothing in a cluster whose own node is down", seconds=400)
def node_of_cloned_cluster() -> None:
    for synchronous, production_restarts in (False, False), (True, True):
        with shard(3, synchronous, cluster_secret="the-secret-of-production") as nodes:
            clone, original = master_of_cloned_cluster(nodes)
            for node in nodes if production_restarts else []:
                wait_field(node.restart(), "node_identity", "ok")
            original.kill()
            others = [node for node in nodes if node is not original]
            for node in others:
                must(node, "CONFIG", "SET", "cluster-node-timeout", 1000, "sync-replica-timeout", 200)
            must(master := serving_master(others), "SET", "key", "production")
            with clone.start():
                must(clone, "CONFIG", "SET", "cluster-secret", "the-secret-of-production")
                for node in others:
                    must(node, "CLUSTER", "MEET", "127.0.0.1", clone.port)
                    must(clone, "CLUSTER", "MEET", "127.0.0.1", node.port)
                    wait_until(lambda: "its state does not fit" in node.log_tail(100), 60, "the clone is refused")
                wait_until(lambda: all("handshake" not in ask(node, "CLUSTER", "NODES") for node in (clone, *others)), 60, "all give up")
                for node in others:
                    must(clone, "CLUSTER", "MEET", "127.0.0.1", node.restart().port)
                master = serving_master(others)
                true(not any("node_rolled_back" in node.log_tail(1000) for node in others), "no node believes the clone at its start")
                equal(ask(master, "GET", "key"), "production")
                true(clone.address not in ask(master, "CLUSTER", "NODES"), "no client is sent to the clone")
            wait_field(original.start(), "master_link_status", "up")


@test("a replica that joined after its cluster was cloned does not follow the clone of its stopped master", seconds=400)
def late_replica_and_cloned_cluster() -> None:
    with shard(3, False, cluster_secret="the-secret-of-production") as nodes:
        clone, original = master_of_cloned_cluster(nodes)
        wait_until(lambda: ask(original, "CLUSTER", "FAILOVER") and field(original, "role") == "master", 60, "it takes over", 1)
        with Server(cluster=True, cluster_secret="the-secret-of-production") as late:
            tool("add", original.address, late.address)
            must(serving_master([original]), "SET", "key", "production")
            wait_until(lambda: saved_version(late, original) > 0, 60, "it has heard its master")
            original.kill()
            with clone.start():
                must(clone, "CONFIG", "SET", "cluster-secret", "the-secret-of-production")
                must(late, "CLUSTER", "MEET", "127.0.0.1", clone.port)
                must(clone, "CLUSTER", "MEET", "127.0.0.1", late.port)
                wait_until(lambda: "Ignoring a process" in late.log_tail(100), 60, "the clone is refused")
                wait_until(lambda: all("handshake" not in ask(node, "CLUSTER", "NODES") for node in (clone, late)), 60, "both give up")
                true(clone.address not in ask(late, "CLUSTER", "NODES"), "no client is sent to the clone")
            wait_field(late, "master_port", str(original.start().port))
            equal(ask(serving_master([original]), "GET", "key"), "production")


@test("cairn-cluster, pointed at clones of some machines, leaves the other nodes of production alone", seconds=240)
def tool_on_partial_clone() -> None:
    with shard(3, False, cluster_secret="the-secret-of-production") as nodes:
        master, cloned, left = nodes
        must(master, "SET", "key", "production")
        wait_until(lambda: must(left, "DBSIZE") == 1, 60, "the replica has the key")
        options = {"cluster_secret": "the-secret-of-the-clones", "cluster_node_timeout": 1000}
        clones = [Server(cluster=True, folder=snapshot_of(node), **options) for node in (master, cloned)]
        with contextlib.ExitStack() as stack:
            for clone in clones:
                readdress(clone, [master, cloned], clones)
                stack.callback(clone.start().kill)
            left_id, staging = field(left, "node_id"), serving_master(clones)
            wait_until(lambda: re.search(rf"{left_id} \S+ slave,fail ", ask(staging, "CLUSTER", "NODES")), 60, "the clones miss the node")
            true("another cluster with the same node IDs" in (text := tool("check", staging.address, status=1)), text)
            tool("config", staging.address, "set", "maxclients", 777, "--no-save", status=1)
            tool("remove", staging.address, left_id, "--force")
            true(left_id not in ask(staging, "CLUSTER", "NODES"), "the clones have forgotten the node")
        equal((field(left, "node_id"), must(left, "DBSIZE"), field(left, "master_link_status")), (left_id, 1, "up"))
        true(must(left, "CONFIG", "GET", "maxclients")[1] != b"777", "the node keeps its settings")


@test("clones that keep production's seeds take no address from them", seconds=240)
def clones_with_seeds_of_production() -> None:
    with shard(3, False, cluster_secret="the-secret-of-production") as nodes:
        options = {"cluster_secret": "the-secret-of-the-clones", "cluster_node_timeout": 1000,
                   "cluster_seeds": " ".join(node.address for node in nodes)}
        clones = [Server(cluster=True, folder=snapshot_of(node), **options) for node in nodes]
        with contextlib.ExitStack() as stack:
            for clone in clones:
                readdress(clone, nodes, clones)
            for clone in clones[:2]:
                stack.callback(clone.start().kill)
            wait_until(lambda: ",fail " in ask(clones[0], "CLUSTER", "NODES"), 60, "the third clone is missed")
            must(clones[0], "CONFIG", "SET", "cluster-seeds", options["cluster_seeds"])
            wait_until(lambda: "one of them is a clone" in clones[0].info("repair")["seeds_reason"], 60, "the seeds are refused")
            true(nodes[2].address not in ask(clones[0], "CLUSTER", "NODES"), "the clones do not list production's node")


@test("add does not take an image of a stopped node for that node if its list has both")
def image_of_stopped_node() -> None:
    with Group() as group:
        master, image = group.master(), group.new_node()
        original = next(node for node in group.nodes if node is not master)
        equal(original.stop(), 0)
        shutil.copytree(original.folder, image.folder, dirs_exist_ok=True)
        image.options["group_nodes"] = [node.address for node in (*group.nodes, image)]
        true("lists that node too" in (text := tool("add", master.address, image.start().address, status=1)), text)


@test("a replica whose clone has run while it was paused becomes a member again")
def paused_original() -> None:
    with shard(3, True) as (master, replica, other):
        for node in (master, replica, other):
            must(node, "CONFIG", "SET", "cluster-node-timeout", 1000)
        snapshot = snapshot_of(replica)
        replica.pause()
        with Server(cluster=True, folder=snapshot, sync_replication="yes") as clone:
            wait_field(clone, "master_link_status", "up")
            wait_in_sync(master, clone, other)
            name, version = field(clone, "node_id"), re.findall(r"confVersion (\d+)", Path(replica.folder, "nodes.conf").read_text())[0]
            saved = Path(master.folder, "nodes.conf")
            wait_until(lambda: any(int(v) > int(version) + 1 for v in re.findall(rf"seen-{name}\S* (\d+)", saved.read_text())), 60,
                       "the master knows the clone's later state")
            clone.kill()
        replica.resume()
        wait_until(lambda: "node_rolled_back" in replica.log_tail(1000), 60, "the original learns of the clone's later state")
        wait_in_sync(master, replica, other)


@test("a replica becomes a member again after another process has announced itself with its ids")
def link_taken_over() -> None:
    with shard(2, True) as (master, replica):
        name = field(replica, "node_id")
        copy = re.findall(rf"{name}\D(\d+)", ask(master, "REPLCONF", "SYNC", "0" * 40, 1, 0))[0]     # the answer is the record
        true(ask(master, "REPLCONF", "SYNC", name, copy, 0).startswith("SYNC"), "the master accepts the clone, which then hangs up")
        must(master, "SET", "key", "value")
        wait_in_sync(master, replica)


@test("create refuses machines that were cloned from one empty node")
def cloned_before_joining() -> None:
    with Server(cluster=True) as first:
        must(first, "CLUSTER", "SAVECONFIG")
        with Server(cluster=True, folder=snapshot_of(first)) as second:
            true("directory is a copy" in tool("create", first.address, second.address, "--force", status=1), "create names the cause")


@test("a synchronous master at a new address waits for a member that has moved too, and has more", seconds=240)
def moved_together() -> None:
    with shard(3, True) as nodes:
        master, replica, witness = nodes
        must(witness, "CONFIG", "SET", "cluster-replica-no-failover", "yes")
        wait_field(master, "sync_members", 2)
        folders = [snapshot_of(node) for node in (witness, master)]
        must(master, "SET", "key", "later")
        folders.append(snapshot_of(replica))
        for node in nodes:
            node.kill()
        witness.options["cluster_replica_no_failover"] = "yes"
        with contextlib.ExitStack() as stack:
            first, *others = [stack.enter_context(Server(cluster=True, folder=folder, **node.options))
                              for node, folder in zip((witness, master, replica), folders)]
            for node in others:
                must(node, "CLUSTER", "MEET", "127.0.0.1", first.port)
            equal(ask(serving_master(others), "GET", "key"), "later")


@test("a group's master stays open for add when one node is dead and the other has moved", seconds=240)
def moved_beside_dead_node() -> None:
    with Group(health_timeout=1000, cluster_node_timeout=1000, sync_replica_timeout=500) as group:
        master, moved = group.master(), group.new_node()
        dead, original = group.others(master)
        wait_in_sync(master, dead, original)
        dead.kill()
        wait_field(master, "sync_members", 2)
        equal(original.stop(), 0)
        shutil.copytree(original.folder, moved.folder, dirs_exist_ok=True)
        moved.options["group_nodes"] = [node.address for node in (master, dead, moved)]
        moved.start()
        wait_until(lambda: "is unhealthy (isolated)" in moved.log_tail(100), 60, "the moved node knows that its master is isolated")
        began = int(master.info("server")["uptime_in_seconds"])
        wait_until(lambda: int(master.info("server")["uptime_in_seconds"]) > began + 3, 60, "a replica would have offered to take over")
        tool("add", master.address, moved.address)
        must(serving_master([master, moved]), "SET", "key", 1)
        true("Resigning" not in master.log_tail(1000), "the master was never fenced")


@test("a master whose directory has moved to another address rejoins, and the old directory then counts as a copy")
def moved() -> None:
    with shard(2, True) as (master, replica):
        must(serving_master([master]), "SET", "key", "old")
        master.kill()
        folder = temporary_folder()
        shutil.copytree(master.folder, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("node.conf"))
        with Server(cluster=True, folder=folder, **master.options) as elsewhere:
            equal(ask(serving_master([elsewhere]), "SET", "key", "new", "GET"), "old")
            wait_in_sync(elsewhere, replica)
            wait_field(master.start(), "node_identity", "copy")
            equal(ask(elsewhere, "GET", "key"), "new")
