"""A node that was removed while it was down runs again, and an operator gives its address to cairn-cluster. There are no regions."""
from harness.cluster import Cluster
from harness.cluster_tool import tool
from harness.group import Group
from harness.in_sync import ask
from harness.moving_replicas import add_replica, forget_stopped
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until


def changes_nothing(removed: Server, members: list[Server], *jobs: tuple[object, ...]) -> None:
    for command, *words in (("config", "set", "timeout", 777, "--no-save"), ("acl", "setuser", "stray", "--no-save"),
                            ("secret", "generate", "--no-save"), ("restart", "--command", "true"), *jobs):
        true("has removed" in (text := tool(command, removed.address, *words, status=1)), text)
    equal([node.address for node in (removed, *members) if "777" in ask(node, "CONFIG", "GET", "timeout")], [])
    tool("config", members[0].address, "set", "timeout", 777, "--no-save")
    true("777" not in ask(removed, "CONFIG", "GET", "timeout"), "a change through a member leaves the removed node out")


@test("the tool does not change a cluster through a removed replica, even if that has made itself a master", seconds=120)
def removed_replica() -> None:
    with Cluster(3) as cluster:
        first, second, third = members = list(cluster.nodes)
        removed = add_replica(cluster, first)
        forget_stopped(cluster, removed)
        removed.start()
        jobs = ("move", "--from", second.address, "--to", third.address, "--slots", 3), ("remove", third.address, "--force")
        changes_nothing(removed, members, *jobs)
        must(first, "CONFIG", "SET", "timeout", 0)
        must(removed, "CLUSTER", "FAILOVER", "TAKEOVER")
        for command, *words in jobs:
            true("has removed" in (text := tool(command, removed.address, *words, status=1)), text)


@test("the tool does not change the only shard through its removed master", seconds=120)
def removed_master() -> None:
    with Cluster(1, create=False) as cluster:
        must(removed := cluster.nodes[0], "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        successor = add_replica(cluster, removed)
        node_id = cluster.id_of(removed)
        removed.stop()
        must(successor, "CLUSTER", "FAILOVER", "TAKEOVER")
        must(successor, "CLUSTER", "FORGET", node_id)
        changes_nothing(removed.start(), [successor])


@test("a member is not taken for a removed node because a former member now serves slots of its own", seconds=120)
def former_member() -> None:
    with Cluster(3) as cluster:
        first = cluster.nodes[0]
        former = add_replica(cluster, first)
        must(former, "CLUSTER", "RESET", "SOFT")
        must(former, "CLUSTER", "ADDSLOTS", 0)
        tool("config", first.address, "set", "timeout", 777, "--no-save")


@test("the tool does not change a group without regions through a node that it has removed", seconds=120)
def removed_group_node() -> None:
    with Group(4) as group:
        master = group.master()
        removed = next(node for node in group.nodes if node is not master)
        removed.kill()
        tool("remove", master.address, removed.address, "--no-save")
        removed.start()
        wait_until(lambda: "group_name" in ask(removed, "INFO"), 30, "it runs again")
        changes_nothing(removed, [node for node in group.nodes if node is not removed])


@test("rebalance includes a master that has just been met")
def just_met() -> None:
    with Cluster(3) as cluster:
        first, joining = cluster.nodes[0], cluster.add_server()
        must(first, "CLUSTER", "MEET", "127.0.0.1", joining.port)
        tool("rebalance", first.address)
        equal(cluster.info(first)["cluster_size"], "4")


@test("rebalance is refused through a node that does not know all masters yet", seconds=120)
def joining_node() -> None:
    with Cluster(3, cluster_node_timeout=60000) as cluster:
        first, _, unheard = cluster.nodes
        slots = cluster.slot_map(first)
        unheard.pause()
        joining = cluster.add_server()
        must(joining, "CLUSTER", "MEET", "127.0.0.1", first.port)
        wait_until(lambda: cluster.info(joining)["cluster_size"] == "2", 30, "it knows the slots of two masters")
        wait_until(lambda: cluster.id_of(joining) in ask(first, "CLUSTER", "NODES"), 30, "it is a member")
        text = tool("rebalance", joining.address, status=1)
        unheard.resume()
        true("does not know all masters yet" in text, text)
        equal(cluster.slot_map(first), slots)
