"""cairn-cluster changes a group of which most nodes have started with an old group-nodes."""
from harness.cluster_tool import tool
from harness.group import Group
from harness.runner import equal, test, true
from harness.server import must, wait_until


@test("replace keeps a running member that neither the master nor most nodes list")
def unlisted_member() -> None:
    with Group() as group:
        master = group.wait_healthy()
        old_list = list(group.nodes)
        other, dead = group.others(master)
        member, new = group.new_node(group_bootstrap="no"), group.new_node(group_bootstrap="no")
        dead.kill()
        group.set_nodes([master, other, member])
        member.start()
        group.wait_healthy()
        for node in (other, master):
            must(node, "CONFIG", "SET", "group-nodes", " ".join(node.listed_address for node in old_list))
        new.options["group_nodes"] = [node.listed_address for node in (master, other, new)]
        tool("replace", master.address, dead.address, new.start().address)
        group.nodes.append(new)
        for node in group.nodes:
            equal(sorted(must(node, "CONFIG", "GET", "group-nodes")[1].decode().split()), sorted(n.listed_address for n in group.nodes))
        group.wait_healthy()


@test("a removed node that still runs has no say in which nodes the group keeps")
def removed_node() -> None:
    with Group(4) as group:
        master = group.wait_healthy()
        stale, dead, removed = group.others(master)
        stale.stop()
        tool("remove", master.address, removed.address)
        stale.start()
        group.nodes.remove(removed)
        wait_until(lambda: master.state()["group_nodes_reachable"] == "3", 60, "the node with the old list is back")
        dead.kill()
        true("would have 2" in tool("remove", stale.address, dead.address, status=1), "the removed node is not counted")
