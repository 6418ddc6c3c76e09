"""A removed node still runs. The tool does not change production through it, and an operator can take it back."""
import time

from harness.cluster_tool import run, tool
from harness.in_sync import ask
from harness.regions import RegionCluster, RegionGroup, Regions
from harness.restore_verdicts import write
from harness.runner import equal, test, true
from harness.server import must, wait_until

SLOTS_USER = "+cluster|nodes +cluster|migrateslots +cluster|getslotmigrations +cluster|cancelslotmigrations +info +cluster|repair"


@test("removed standby nodes that an operator meets again become full members, and can take over", seconds=240)
def met_again() -> None:
    with RegionCluster() as r:
        write(r, "key")
        r.kill(r.west)
        tool("remove", r.east[0].address, "--region", "west")
        r.start(r.west)
        time.sleep(3)  # they have had answers from the east
        true("on 3 nodes" in (text := tool("config", r.west[0].address, "set", "timeout", 777, "--region", "west", "--no-save")), text)
        for node in r.west:
            must(node, "CLUSTER", "MEET", r.east[0].host, r.east[0].port)
            wait_until(lambda: node.id in ask(r.east[0], "INFO", "standby"), 60, "it is a member again")
        for node in r.nodes:
            wait_until(lambda: ask(node, "CLUSTER", "REGION", "STATUS").count("removed_nodes:\r\n"), 30, "no node counts as removed")
        r.switchover()
        r.settle()
        equal(ask(r.owner_of("key"), "EXISTS", "key"), "1")


def change_through_removed_node(r: Regions) -> None:
    r.kill(r.west)
    tool("remove", r.east[0].address, "--region", "west")
    r.start(r.west)
    for command, *words in (("config", "set", "timeout", "777"), ("acl", "setuser", "stray"), ("secret", "generate"),
                            ("remove", "--region", "west"), ("switchover", "--to", "west", "--yes"), ("restart", "--command", "true")):
        true("has removed" in (text := tool(command, r.west[0].address, *words, status=1)), text)
    tool("config", r.west[0].address, "set", "timeout", 777, "--region", "west", "--no-save")
    true("has removed" not in (text := run("rehearse", r.west[0].address, "end").stderr), text)  # it concerns only removed nodes
    equal(["777" in ask(node, "CONFIG", "GET", "timeout") for node in (r.east[0], r.west[0])], [False, True])


@test("the tool does not change a cluster through a node that it has removed")
def change_cluster_through_removed_node() -> None:
    with RegionCluster(shards=1) as r:
        change_through_removed_node(r)
        east, removed = r.nodes
        r.start([new := r.new_node("west")])
        tool("add", east.address, new.address, "--force")
        wait_until(lambda: new.id in ask(removed, "INFO", "standby"), 30, "the removed node has heard of the new standby")
        true("has removed" in (text := tool("rehearse", removed.address, "begin", status=1)), text)
        tool("switchover", east.address, "--to", "west", "--yes")
        wait_until(lambda: new.id in ask(removed, "CLUSTER", "NODES"), 30, "the removed node has heard of the new master")
        true("has removed" in (text := tool("config", removed.address, "set", "timeout", 9, "--region", "west", status=1)), text)


@test("the tool does not change a group through a node that it has removed")
def change_group_through_removed_node() -> None:
    with RegionGroup() as r:
        change_through_removed_node(r)
        text = tool("promote", r.west[0].address, "--yes", "--force", "--ignore-active", status=1)
        true("block the traffic" in text and "stop all" not in text, text)


@test("a job can remove the node that it was given, and no slot is moved through a node that was removed while it was down", seconds=240)
def removed_active_node() -> None:
    with RegionCluster(shards=2, replicas=1) as r:
        first, second = r.masters()
        named, stopped = (r.followers(master, r.east)[0] for master in (first, second))
        tool("remove", named.address, named.address, "--copies", 1, "--force")
        stopped_id = stopped.id
        r.kill([stopped])
        tool("remove", first.address, stopped_id, "--copies", 1, "--force")
        r.start([stopped])
        for node in first, second, stopped:
            must(node, "ACL", "SETUSER", "slots", "on", "nopass", *SLOTS_USER.split())
        words = ("--from", first.id, "--to", second.id, "--slots", 1, "--user", "slots", "-a", "any")
        tool("move", first.address, *words)
        move = ("move", stopped.address, *words)
        true("has removed" in (text := tool(*move, status=1)), text)
        for node in first, second:
            node.pause()
        text = tool(*move, status=1)
        for node in first, second:
            node.resume()
        true("no other node of the active region answers" in text, text)
