"""SYNCSET RESET on a node that knows that it lacks writes."""
import shutil
from typing import Any

from harness.clones import roll_back, serving_master, shard, snapshot_of, wait_position_saved
from harness.group import Group
from harness.in_sync import ask, field, wait_field, wait_in_sync
from harness.runner import equal, test, true
from harness.server import must, wait_until


def expect_refusal(node: Any, *parts: str) -> None:
    """The node may not have heard all others yet."""
    def is_explained() -> bool:
        reply = ask(node, "SYNCSET", "RESET")
        true(reply != "OK", f"{node.address} refuses the reset")
        return all(part in reply for part in (*parts, "SYNCSET RESET FORCE"))
    wait_until(is_explained, 60, f"the refusal says {parts}")


def roll_back_last_member(master: Any, replica: Any, other: Any) -> None:
    """Only the replica has the last write. All three are stopped afterwards."""
    must(master, "CONFIG", "SET", "sync-replica-timeout", 200)
    snapshot = snapshot_of(master)
    must(master, "SET", "key", "later")
    for node in replica, other:
        wait_position_saved(node, master)
    for node in other, replica:
        equal(node.stop(), 0)
    roll_back(master, snapshot)


@test("a rolled-back master refuses a reset while another node is silent or has more, also after a restart, and FORCE gives the writes up")
def rolled_back_master() -> None:
    with shard(3, True, cluster_replica_no_failover="yes") as nodes:
        master, replica, other = nodes
        wait_field(serving_master([master]), "sync_state", "on")
        roll_back_last_member(*nodes)
        other.start()
        wait_field(master.start(), "node_identity", "rolled_back")
        expect_refusal(master, other.address, "has more data")
        equal(other.stop(), 0)
        master.restart(kill=True)
        expect_refusal(master, "has not answered")
        true(ask(master, "SYNCSET", "RESET", "NOW").startswith("-ERR syntax"), "another word is no FORCE")
        equal(field(master, "node_identity"), "rolled_back")
        must(master, "SYNCSET", "RESET", "FORCE")
        equal(ask(serving_master([master]), "EXISTS", "key"), "0")


@test("a group's nodes that have lost their data refuse a reset while the node that has kept it is running, which accepts it")
def emptied_group() -> None:
    with Group(sync_min_copies=1, sync_replica_timeout=200) as group:
        master = group.master()
        keeper, other = group.replicas()
        wait_in_sync(master, keeper, other)
        must(master, "SET", "key", "kept")
        keeper.kill()
        wait_field(master, "sync_members", 2)
        for node in master, other:
            node.kill()
        for part in "log", "store":
            shutil.rmtree(f"{master.folder}/{part}")
        other.wipe()
        for node in master, other:
            node.start()
        wait_until(lambda: field(other, "sync_term") not in (None, "0"), 60, "the empty node joins")
        keeper.start()
        for node in master, other:
            wait_until(lambda: node.state().get("group_nodes_reachable") == "3", 60, "it reaches the node with the data")
            expect_refusal(node, keeper.address, "has more data")
        wait_until(lambda: ask(keeper, "SYNCSET", "RESET") == "OK", 60, "the node with the data is reset")
        equal(ask(serving_master([keeper]), "GET", "key"), "kept")


@test("a group whose data nodes have all lost their data needs no FORCE for a reset, although its witness is down")
def nobody_has_more() -> None:
    with Group(witnesses=1, sync_min_copies=1) as group:
        master = group.master()
        replica, = group.replicas()
        must(master, "SET", "key", "lost")
        for node in group.nodes:
            node.kill()
        for node in master, replica:
            for part in "log", "store":
                shutil.rmtree(f"{node.folder}/{part}")
            node.start()
        wait_until(lambda: ask(master, "SYNCSET", "RESET") == "OK", 60, "the loss is accepted")
        equal(ask(serving_master([master]), "EXISTS", "key"), "0")
