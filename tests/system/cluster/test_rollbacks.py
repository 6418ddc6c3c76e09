"""Machines that are rolled back to a snapshot, in clusters and in replica groups."""
import re
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from harness.clones import roll_back, saved_version, serving_master, shard, snapshot_of, version_in, wait_position_saved
from harness.cluster import Cluster, cli, wait_for_replicas
from harness.cluster_tool import tool
from harness.group import Group
from harness.in_sync import ask, field, wait_field, wait_in_sync
from harness.powercut import boot_anew
from harness.replicas import wait_caught_up
from harness.runner import equal, skip, test, true
from harness.server import Server, must, subject_is_redis, temporary_folder, wait_until
from harness.sick_disk import HANG, SickDisk


def expect_rollback_survived(nodes: list[Any], stops_all: bool, is_of_old_release: bool = False) -> None:
    master = serving_master(nodes)
    must(master, "SET", "renewed", "kept", "PX", 300)     # the snapshot logs its expiry as soon as it starts
    expiry = time.time() + 0.3
    snapshot = snapshot_of(master)
    if is_of_old_release:
        conf = Path(snapshot, "nodes.conf")
        conf.write_text(re.sub(r" (confVersion|seen-\S+) \d+", "", conf.read_text()))
    must(master, "SET", "renewed", "kept")
    count = ask(master, "INCR", "writes")
    wait_for_replicas(nodes)
    stopped = nodes if stops_all else [master]
    for node in stopped:
        node.kill()
    roll_back(master, snapshot)
    wait_until(lambda: time.time() > expiry, 30, "the key in the snapshot is due")
    for node in sorted(stopped, key=lambda node: node is master):
        node.start()
    equal(ask(serving_master(nodes), "GET", "writes"), count)
    wait_field(master, "master_link_status", "up")
    for node in nodes:
        wait_field(node, "node_identity", "ok")
    wait_for_replicas(nodes)
    equal({ask(node, "DBSIZE") for node in nodes}, {"3"})
    true("not a sequence" not in master.log_tail(1000), "the former master has not continued in the middle of a command")


@test("an asynchronous master that is rolled back by two writes hands over to its replica, also if both were down")
def rollback_asynchronous() -> None:
    with shard(2, False) as nodes:
        for stops_all in (False, True):
            expect_rollback_survived(nodes, stops_all)


@test("a synchronous master that is rolled back loses no acknowledged write")
def rollback_synchronous() -> None:
    with shard(3, True) as nodes:
        expect_rollback_survived(nodes, True)


@test("a master that is rolled back and rebooted loses no acknowledged write")
def rollback_with_reboot() -> None:
    for copies, synchronous in ((2, False), (3, True)):
        with shard(copies, synchronous) as nodes:
            boot_anew(*nodes)
            expect_rollback_survived(nodes, True)


@test("a master that is rolled back to a snapshot from before the upgrade loses no acknowledged write")
def rollback_unversioned() -> None:
    with shard(3, True) as nodes:
        expect_rollback_survived(nodes, False, is_of_old_release=True)


@test("a rolled-back master waits, also after a restart, for a member that has its last write but cannot take over")
def rollback_without_handover() -> None:
    with Group(5, witnesses=3) as group:
        master = group.wait_healthy()
        replica, = group.replicas()
        snapshot = snapshot_of(master)
        must(master, "SET", "key", "acknowledged")
        for node in group.nodes:
            node.kill()
        roll_back(master, snapshot)
        for node in group.others(master):   # as if no PING had reported the write
            Path(node.folder, "nodes.conf.peers").unlink(missing_ok=True)
            conf = Path(node.folder, "nodes.conf")
            conf.write_text(re.sub(r" seen-\S+ \d+", "", conf.read_text()))
        replica.start()
        wait_field(master.start(), "data_loss_detected", 1)     # without the witnesses, nobody can win a term
        replica.kill()
        master.kill()
        for node in group.others(replica):
            node.start()
        wait_until(lambda: "node_awaits_replica" in master.log_tail(), 30, "the master says what it waits for")
        true("waits for a replica that has it" in (text := tool("check", master.address, status=1)), text)
        replica.start()
        equal(ask(serving_master([master, replica]), "GET", "key"), "acknowledged")


@test("a replica outside the in-sync set reveals a rollback by one write, and a reset on it keeps that write")
def rollback_known_by_commit() -> None:
    with shard(2, True, cluster_replica_no_failover="yes") as (master, replica):
        wait_field(serving_master([master]), "sync_state", "on")
        wait_for_replicas([master, replica])
        snapshot = snapshot_of(master)
        must(master, "SET", "key", "acknowledged")
        wait_field(replica, "sync_commit_offset", field(master, "sync_commit_offset"))
        roll_back(master, snapshot)
        wait_field(master.start(), "node_identity", "rolled_back")
        must(replica, "SYNCSET", "RESET")
        equal(ask(serving_master([replica]), "GET", "key"), "acknowledged")


@test("after all nodes were killed, a witness still knows that the only master that returns has been rolled back")
def rollback_known_to_witness() -> None:
    with shard(3, True, cluster_replica_no_failover="yes") as nodes:
        master, witness = serving_master(nodes), nodes[1]
        wait_field(master, "sync_state", "on")
        snapshot = snapshot_of(master)
        must(master, "SET", "key", "acknowledged")
        wait_position_saved(witness, master)
        for node in reversed(nodes):
            node.kill()
        roll_back(master, snapshot)
        witness.start()
        wait_field(master.start(), "node_identity", "rolled_back")
        true(ask(master, "GET", "key").startswith("-CLUSTERDOWN"), "the master does not serve the old data")
        true("rolled back to a snapshot" in tool("check", master.address, status=1), "check names the cause")
        must(master, "SYNCSET", "RESET", "FORCE")
        equal(ask(serving_master([master]), "EXISTS", "key"), "0")


def expect_forgotten_replicas_survive(has_slots: bool) -> None:
    with Cluster(3, create=False, cluster_node_timeout=2000, sync_replication="yes") as cluster:
        master, *replicas = cluster.nodes
        must(master, "CLUSTER", "SAVECONFIG")
        snapshot = snapshot_of(master)
        tool("create", master.address, "--shards", 1, "--copies", 1, "--force")
        if has_slots:
            snapshot = snapshot_of(serving_master([master]))
        tool("add", master.address, *[node.address for node in replicas], "--replica-of", master.address, "--force")
        wait_in_sync(master, *replicas)
        must(master, "SET", "key", "acknowledged")
        wait_for_replicas(cluster.nodes)
        roll_back(master, snapshot)
        master.start()
        wait_until(lambda: "node_rolled_back" in master.log_tail(1000), 30, "the master learns of its rollback")
        equal(ask(serving_master(replicas), "GET", "key"), "acknowledged")


@test("a master that is rolled back to before it met its replicas does not overwrite their data")
def rollback_to_before_joining() -> None:
    if subject_is_redis():
        skip("Redis does not notice copies of a node")
    for has_slots in (False, True):
        expect_forgotten_replicas_survive(has_slots)


@test("a master that is rolled back to before its replica was attached waits for that node while it is down")
def rollback_to_before_attaching() -> None:
    if subject_is_redis():
        skip("Redis does not notice copies of a node")
    with Server(cluster=True) as master, Server(cluster=True) as other, Server(cluster=True) as replica:
        must(master, "CLUSTER", "ADDSLOTSRANGE", 1, 16383)
        must(other, "CLUSTER", "ADDSLOTS", 0)
        for node in (other, replica):
            must(master, "CLUSTER", "MEET", "127.0.0.1", node.port)
        wait_until(lambda: all("cluster_state:ok" in ask(node, "CLUSTER", "INFO") for node in (master, other, replica)), 60, "they agree")
        must(master, "CLUSTER", "SAVECONFIG")
        snapshot = snapshot_of(master)
        must(replica, "CLUSTER", "REPLICATE", field(master, "node_id"))
        must(master, "SET", "key", "acknowledged")
        wait_for_replicas([master, replica])
        wait_position_saved(other, master)
        replica.kill()
        roll_back(master, snapshot)
        wait_field(master.start(), "node_identity", "rolled_back")
        time.sleep(3)  # beyond the time that the check gives a silent node
        true(ask(master, "GET", "key").startswith("-"), "the master does not serve its snapshot")
        replica.start()
        equal(ask(serving_master([master, replica]), "GET", "key"), "acknowledged")


@test("a group's master that is rolled back to before the founding does not empty the group")
def rollback_to_before_founding() -> None:
    with Group(start=False) as group:
        first = group.nodes[0].start()
        wait_field(first, "node_identity", "ok")
        snapshot = snapshot_of(first)
        equal(group.start(), first)
        must(first, "SET", "key", "acknowledged")
        name = field(first, "node_id")
        wait_until(lambda: all(f"seen-{name}" in Path(node.folder, "nodes.conf").read_text() for node in group.others(first)), 60,
                   "the others know the founder's state")
        roll_back(first, snapshot)
        equal(ask(group.start(), "GET", "key"), "acknowledged")


@test("a master that is rolled back to before sync-replication was turned on waits for a reset")
def rollback_to_before_sync() -> None:
    if subject_is_redis():
        skip("Redis does not notice copies of a node")
    with Cluster(3, cluster_node_timeout=2000) as cluster:
        master = cluster.owner_of("key")
        snapshot = snapshot_of(master)
        must(master, "CONFIG", "SET", "sync-replication", "yes")
        wait_field(master, "sync_state", "on")
        witness = next(node for node in cluster.nodes if node is not master)
        wait_until(lambda: saved_version(witness, master) > version_in(snapshot) + 1, 60, "a witness knows the later state")
        roll_back(master, snapshot)
        wait_field(master.start(), "sync_state", "stalled")
        equal(field(master, "node_identity"), "rolled_back")
        must(master, "SYNCSET", "RESET")
        wait_field(master, "sync_state", "on")


@test("check reports a slot that a rollback has taken from its new shard, until redis-cli has assigned it")
def rollback_across_move() -> None:
    if subject_is_redis():
        skip("Redis does not notice copies of a node")
    with Cluster(3, cluster_node_timeout=2000) as cluster:
        target, source = cluster.owner_of("b"), cluster.owner_of("a")
        snapshot = snapshot_of(target)
        tool("move", target.address, "--to", target.address, "--range", "15495-15495")  # the slot of "a"
        wait_until(lambda: ask(source, "GET", "a").startswith("-MOVED"), 60, "the slot has moved")
        version = version_in(target.folder)
        wait_until(lambda: saved_version(source, target) >= version, 60, "the source knows the later state")
        roll_back(target, snapshot)
        wait_field(target.start(), "node_identity", "rolled_back")
        must(target, "CLUSTER", "FAILOVER", "TAKEOVER")
        wait_until(lambda: target.info("cluster")["slots_unclaimed"] == "1", 60, "nobody claims the slot")
        true("to a master that does not have them" in (text := tool("check", source.address, status=1)), text)
        cli("--cluster", "fix", source.address, "--cluster-yes", stdin=b"yes\n")
        wait_until(lambda: [ask(node, "SET", "a", 1) for node in cluster.nodes].count("OK") == 1, 60, "one master serves the slot")
        wait_until(lambda: all(node.info("cluster")["slots_unclaimed"] == "0" for node in cluster.nodes), 60, "all agree")


@test("keys that have expired since a snapshot do not hide its rollback at the next start")
def rollback_with_expired_keys() -> None:
    with shard(3, True) as nodes:
        master = serving_master(nodes)
        for number in range(100):
            must(master, "SET", f"session:{number}", 1, "PX", 2000)
        expired, snapshot = time.time() + 2, snapshot_of(master)
        must(master, "SET", "key", "acknowledged")
        for node in nodes:
            node.kill()
        roll_back(master, snapshot)
        master.start()
        wait_until(lambda: time.time() > expired + 1, 10, "the keys are due")
        master.stop()
        for node in reversed(nodes):
            node.start()
        equal(ask(serving_master(nodes), "GET", "key"), "acknowledged")


def survives_rollback_known_only_by_log() -> bool:
    """Returns false if the master has gone on without the replica's answer, for which it waits only two seconds."""
    with shard(2, False) as (master, replica):
        wait_for_replicas([serving_master([master]), replica])
        must(master, "CLUSTER", "SAVECONFIG")
        for number in range(100):
            must(master, "SET", f"session:{number}", 1, "PX", 2000)
        expired, snapshot = time.time() + 2, snapshot_of(master)
        must(master, "SET", "key", "acknowledged")
        wait_caught_up(replica, master)
        replid = field(replica, "master_replid")
        replica.kill()
        roll_back(master, snapshot)
        Path(replica.folder, "nodes.conf.peers").unlink(missing_ok=True)  # as if no PING had reported the write yet
        disk = SickDisk(replica, steady=True)
        replica.start()
        wait_until(lambda: time.time() > expired, 10, "the keys are due")
        disk.set(sync=HANG)  # the replica shows that it is ahead, but cannot stand for election yet
        master.start()
        wait_until(lambda: master.info("stats")["expired_keys"] == "100", 60, "the keys have expired")
        log = Path(master.folder, "server.log")
        wait_until(lambda: field(master, "master_replid") != replid or "replica_log_differs" in log.read_text(), 60, "the check has ended")
        if field(master, "master_replid") == replid:
            return False
        master.kill()
        replica.kill()
        disk.heal()
        replica.start()
        master.start()
        equal(ask(serving_master([master, replica]), "GET", "key"), "acknowledged")
        return True


@test("expiries and restarts do not hide a rollback that only the logs of the restarted replicas show")
def rollback_known_only_by_log() -> None:
    true(survives_rollback_known_only_by_log() or survives_rollback_known_only_by_log(), "the master has begun a new history")


@test("the only master, rolled back, hands over although it has served alone, with a restart after that and without")
def rollback_served_alone() -> None:
    for restarts in (True, False):
        with shard(2, False) as (master, replica):
            wait_for_replicas([serving_master([master]), replica])
            must(master, "CLUSTER", "SAVECONFIG")
            snapshot = snapshot_of(master)
            must(master, "SET", "key", "acknowledged")
            wait_caught_up(replica, master)
            wait_position_saved(replica, master)
            replica.kill()
            roll_back(master, snapshot)
            must(serving_master([master.start()]), "SET", "longer", "x" * 1000)
            if restarts:
                master.restart()
            wait_field(replica.start(), "role", "master")
            equal(ask(serving_master([replica]), "GET", "key"), "acknowledged")
            wait_field(master, "master_link_status", "up")
            saved, = Path(master.folder).glob("lost-writes-*.resp")
            true(b"longer" in saved.read_bytes(), "the master has saved its own write")


def refuses_full_sync_on_slow_disk(reboots: bool) -> None:
    with shard(2, False) as (master, replica), ThreadPoolExecutor(1) as pool:
        wait_for_replicas([serving_master([master]), replica])
        must(master, "CLUSTER", "SAVECONFIG")
        snapshot = snapshot_of(master)
        must(master, "SET", "key", "acknowledged")
        wait_caught_up(replica, master)
        replid = field(master, "master_replid")
        wait_position_saved(replica, master)
        replica.kill()
        roll_back(master, snapshot)
        must(serving_master([master.start()]), "SET", "longer", "x" * 1000)
        master.kill()
        if reboots:
            boot_anew(master)
        disk = SickDisk(master, steady=True)
        serving_master([master.start()])
        equal(field(master, "master_replid") != replid, reboots, "only the reboot changes the replication ID")

        def has_found_out() -> bool:
            """The real replica asks too rarely to hit the moments in which the master waits for its disk."""
            answer = ask(master, "PSYNC", replid, 10**6)
            true("is checking" in answer or "has lost data" in answer, f"the master refuses a full sync: {answer}")
            return "has lost data" in answer

        disk.set(sync=100)
        replica.options["cluster_replica_no_failover"] = "yes"
        start = pool.submit(replica.start)
        wait_until(has_found_out, 60, "the master knows of its rollback")
        must(start.result(), "CONFIG", "SET", "cluster-replica-no-failover", "no")
        disk.heal()
        equal(ask(serving_master([replica]), "GET", "key"), "acknowledged")


@test("a rolled-back master on a slow disk gives no full sync while it learns of the rollback")
def rollback_on_slow_disk() -> None:
    refuses_full_sync_on_slow_disk(reboots=False)


@test("a rolled-back master that has a new replication ID after a power cut gives no full sync before its replica has answered")
def rollback_and_power_cut() -> None:
    refuses_full_sync_on_slow_disk(reboots=True)


@test("a rolled-back synchronous master that has served as its own only witness stops when its replica returns, also after a restart")
def rollback_of_only_witness() -> None:
    with shard(2, True) as (master, replica):
        wait_for_replicas([serving_master([master]), replica])
        must(master, "CLUSTER", "SAVECONFIG")
        snapshot = snapshot_of(master)
        must(master, "SET", "key", "acknowledged")
        wait_position_saved(replica, master)
        replica.kill()
        roll_back(master, snapshot)
        must(master.start(), "CONFIG", "SET", "sync-replica-timeout", 100)
        wait_field(master, "sync_members", "1")
        must(serving_master([master]), "SET", "longer", "x" * 1000)
        master.restart()
        serving_master([master])
        replica.start()
        wait_field(master, "node_identity", "rolled_back")
        must(replica, "SYNCSET", "RESET")
        equal(ask(serving_master([replica]), "GET", "key"), "acknowledged")
        wait_field(master, "master_link_status", "up")
        saved, = Path(master.folder).glob("lost-writes-*.resp")
        true(b"longer" in saved.read_bytes(), "the master has saved its own write")


@test("a replica saves the end of its log if a rollback that nobody has noticed has left other bytes in its master's")
def rollback_unnoticed() -> None:
    with shard(3, False) as nodes:
        master, replica, other = serving_master(nodes), *nodes[1:]
        wait_for_replicas(nodes)
        other.kill()  # it knows nothing of the write, and so confirms the master
        snapshot = snapshot_of(master)
        must(master, "SET", "key", "acknowledged")
        wait_caught_up(replica, master)
        replica.kill()
        roll_back(master, snapshot)
        version = version_in(snapshot)
        other.start()
        must(serving_master([master.start()]), "SET", "longer", "x" * 1000)
        wait_until(lambda: version_in(master.folder) > version + 100, 60, "the master is confirmed")
        wait_field(replica.start(), "master_link_status", "up")
        saved, = Path(replica.folder).glob("lost-tail-*.resp")
        true(b"acknowledged" in saved.read_bytes(), "the write is in the file")


@test("a rolled-back asynchronous master still hands over after it has expired keys and was restarted")
def rollback_restarted_while_waiting() -> None:
    with shard(3, False) as nodes:
        master, replica, witness = serving_master(nodes), *nodes[1:]
        for number in range(100):
            must(master, "SET", f"session:{number}", 1, "PX", 2000)
        wait_caught_up(witness, master)
        snapshot = snapshot_of(master)
        witness.stop()
        must(master, "SET", "key", "acknowledged")
        wait_caught_up(replica, master)
        wait_position_saved(replica, master)
        replica.kill()
        shutil.copy(Path(replica.folder, "nodes.conf.peers"), witness.folder)  # it knows of the write, like another master, but lacks it
        roll_back(master, snapshot)
        witness.start()
        wait_field(master.start(), "node_identity", "rolled_back")
        wait_until(lambda: master.info("stats")["expired_keys"] == "100", 60, "the keys have expired")
        master.restart()
        replica.start()
        equal(ask(serving_master(nodes), "GET", "key"), "acknowledged")


@test("the only master, rolled back to before the cluster secret, hands over when it reaches its replica again")
def rollback_before_secret() -> None:
    with shard(2, False) as (master, replica):
        wait_for_replicas([serving_master([master]), replica])
        snapshot = snapshot_of(master)
        tool("secret", master.address, "set", "s" * 20, "--no-save")
        must(master, "SET", "key", "acknowledged")
        wait_caught_up(replica, master)
        wait_position_saved(replica, master)
        roll_back(master, snapshot)
        master.options["cluster_node_timeout"] = 1000
        master.start()
        wait_until(lambda: "slave,fail " in ask(master, "CLUSTER", "NODES"), 60, "the master gives its replica up")
        must(serving_master([master]), "CONFIG", "SET", "cluster-secret", "s" * 20)
        wait_field(master, "master_link_status", "up")
        equal(ask(serving_master([replica]), "GET", "key"), "acknowledged")


@test("a group's master that is rolled back loses no acknowledged write")
def rollback_group() -> None:
    with Group() as group:
        expect_rollback_survived(group.nodes, False)


@test("a replica that is promoted right after its start does not hand back to the former master with the longer log")
def promoted_while_checking() -> None:
    with shard(2, False) as (master, replica):
        wait_for_replicas([serving_master([master]), replica])
        replica.stop()
        must(master, "SET", "given-up", 1)
        master.kill()
        replica.start()
        wait_until(lambda: ask(replica, "CLUSTER", "FAILOVER", "TAKEOVER") == "OK", 30, "the replica takes over")
        wait_field(master.start(), "master_link_status", "up")
        equal(ask(serving_master([replica]), "EXISTS", "given-up"), "0")
        true("Asking replica" not in replica.log_tail(1000), "the new master has not tried to hand over")


@test("a replica that stopped before its master was rolled back waits for SYNCSET RESET, and then keeps the later writes")
def dropped_replica() -> None:
    with shard(3, True) as (master, replica, other):
        must(master, "CONFIG", "SET", "sync-replica-timeout", 200)
        snapshot = snapshot_of(master)
        must(master, "SET", "key", "later")
        wait_position_saved(replica, master)
        for node, members in (other, 2), (replica, 1):
            equal(node.stop(), 0)
            wait_field(master, "sync_members", members)
        roll_back(master, snapshot)
        for node in replica, other, master:
            node.start()
        wait_field(master, "node_identity", "rolled_back")
        true("`SYNCSET RESET` on that replica" in (text := tool("check", replica.address, status=1)), text)
        equal(master.stop(), 0)
        must(replica, "SYNCSET", "RESET")
        wait_in_sync(replica, other, master.start())
        equal(ask(replica, "GET", "key"), "later")


def start_with_only_id(node: Server, node_id: str) -> None:
    node.kill()
    node.folder = temporary_folder()
    Path(node.folder, "nodes.conf").write_text(f"{node_id} :0@0 myself,master - 0 0 0 connected\nvars currentEpoch 0 lastVoteEpoch 0\n")
    node.start()


@test("a master that starts empty, with only its ID in a new nodes.conf, is replaced by its replica", seconds=120)
def only_the_id() -> None:
    if subject_is_redis():
        skip("Redis takes such a node for the master")
    for synchronous in "no", "yes":
        with Cluster(6, replicas=1, cluster_node_timeout=3000, sync_replication=synchronous) as cluster:
            master = cluster.owner_of("key")
            wait_until(lambda: ask(master, "SET", "key", "kept") == "OK", 30, "the master serves")
            node_id, others = cluster.id_of(master), [node for node in cluster.nodes if node is not master]
            replica = next(node for node in others if field(node, "master_port") == str(master.port))
            wait_caught_up(replica, master)
            if synchronous == "yes":
                wait_in_sync(master, replica)
            start_with_only_id(master, node_id)
            wait_until(lambda: "Ignoring a process" in replica.log_tail(100), 30, "the empty node is refused")
            must(master, "CLUSTER", "MEET", "127.0.0.1", replica.port)  # which does not make it the master again
            wait_until(lambda: ask(replica, "GET", "key") == "kept", 60, "the replica serves")


@test("two nodes of a group that each doubt the other's past both come back", seconds=120)
def mutual_doubt() -> None:
    with Group(5) as group:
        master = group.wait_healthy()
        pair = group.others(master)[:2]
        ids = [field(node, "node_id") for node in pair]
        for node in pair:
            node.stop()
        for node, other, other_id in zip(pair, reversed(pair), reversed(ids)):  # as if each had known another life of the other
            Path(node.folder, "nodes.conf.peers").unlink(missing_ok=True)
            text = re.sub(rf" seen-{other_id}\S+ \d+", "", (saved := Path(node.folder, "nodes.conf")).read_text())
            saved.write_text(text.replace(" confVersion", f" seen-{other_id}-1-0 {version_in(other.folder) + 1000} confVersion"))
        for node in group.others(master)[2:]:
            node.pause()  # so neither of the two is confirmed before they have met
        for node in pair:
            node.start()
        for node in group.others(master)[2:]:
            node.resume()
        group.wait_healthy()
        for node in pair:
            wait_field(node, "node_identity", "ok")


@test("a synchronous replica that returns later replaces a master with only its ID, although that has met the cluster", seconds=120)
def only_the_id_while_replica_is_down() -> None:
    if subject_is_redis():
        skip("Redis takes such a node for the master")
    with Cluster(6, replicas=1, cluster_node_timeout=3000, sync_replication="yes") as cluster:
        master = cluster.owner_of("key")
        wait_until(lambda: ask(master, "SET", "key", "kept") == "OK", 30, "the master serves")
        replica = next(node for node in cluster.nodes if field(node, "master_port") == str(master.port))
        wait_in_sync(master, replica)
        node_id, member = cluster.id_of(master), next(node for node in cluster.nodes if node not in (master, replica))
        master.pause()
        replica.kill()
        start_with_only_id(master, node_id)
        must(master, "CLUSTER", "MEET", "127.0.0.1", member.port)
        wait_until(lambda: len(cluster.table(master)) > 2, 30, "the empty node hears of the others")
        replica.start()
        wait_until(lambda: ask(replica, "GET", "key") == "kept", 60, "the replica serves")
