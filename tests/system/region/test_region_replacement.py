"""Nodes that have been replaced, and the nodes that replace them."""
from harness.clones import roll_back, snapshot_of, wait_position_saved
from harness.cluster_tool import run, tool
from harness.in_sync import ask, wait_field
from harness.regions import CUT_OFF_OPTIONS, RegionCluster, RegionGroup, RegionNode, Regions
from harness.restore_verdicts import write
from harness.runner import equal, test, true
from harness.server import must, wait_until

SECRET = "the-secret-of-production"


def replace(r: Regions, old: RegionNode, region: str = "west") -> None:
    (r.west if region == "west" else r.east).remove(old)
    new = r.new_node(region)
    if isinstance(r, RegionGroup):
        new.options.update(group_bootstrap="no", group_nodes=[f"{node.region}/{node.address}" for node in r.nodes])
    tool("replace", r.masters()[0].address, old.address, new.start().address, *([] if isinstance(r, RegionGroup) else ["--force"]))


@test("promote refuses standby nodes that the active region has replaced, and says once what a forced promotion of them does", seconds=240)
def replaced_standby() -> None:
    for regions in RegionGroup(cluster_secret=SECRET), RegionCluster(shards=1, cluster_secret=SECRET):
        with regions as r:
            write(r, "before")
            r.wait_caught_up()
            old = list(r.west)
            try:
                r.kill(old)
                for node in old:
                    replace(r, node)
                r.cut_off(old)
                for options in [], ["--ignore-active"], ["--force"], ["--ignore-active", "--simulate"]:
                    text = tool("promote", old[0].address, "--yes", *options, status=1)
                    true("has removed" in text and "rehearse" in text and "undone" not in text, text)
                done = run("promote", old[0].address, "--yes", "--force", "--ignore-active")
                equal((done.returncode, done.stderr.count("WARNING"), done.stderr.count("has removed")), (0, 1, 1), done.stderr)
                true("undone" not in done.stderr and "Send the clients" not in done.stdout, done.stdout + done.stderr)
                for node in old:
                    must(node, "CONFIG", "SET", "cluster-secret", SECRET)
                wait_until(lambda: any("Ignoring a promotion" in node.log_tail(1000) for node in r.east), 60, "the warning is true")
                write(r, "after")
            finally:
                r.west.extend(node for node in old if node not in r.west)


@test("a replaced region that is still active gives way, although the tool reached it while all promoted nodes were replaced", seconds=360)
def replaced_beside_old_region() -> None:
    for regions in RegionCluster(shards=1), RegionGroup():
        with regions as r:
            r.wait_caught_up()
            r.cut_off(r.west)
            r.promote("--ignore-active")
            write(r, "west")
            for old in list(r.west):
                new = r.new_node("west", **{name: old.options[name] for name in CUT_OFF_OPTIONS})
                if isinstance(r, RegionGroup):
                    new.options.update(group_bootstrap="no", group_nodes=[f"{node.region}/{node.address}" for node in r.nodes])
                tool("replace", r.masters()[0].address, old.address, new.start().address)
                r.kill([old])
                r.west.remove(old)
            r.reconnect(r.west)
            r.settle()
            equal(must(r.masters()[0], "GET", "west"), b"1")


@test("promote warns once of lost writes if the active region has removed only a node that does not become a master", seconds=240)
def partly_removed_standby() -> None:
    with RegionCluster(shards=1, copies=2, cluster_secret=SECRET) as r:
        kept, removed = r.west
        r.wait_caught_up()
        name = removed.id
        r.kill([removed])
        must(r.east[0], "CLUSTER", "FORGET", name)
        write(r, "later")
        r.wait_caught_up()
        r.cut_off(r.west)
        text = tool("promote", kept.address, "--yes", "--force", "--ignore-active")
        equal((text.count("is undone"), text.count("has removed")), (1, 0), text)


@test("add makes an empty replacement in a group's lost region final, although it has restarted while it was provisional", seconds=240)
def restarted_replacement() -> None:
    with RegionGroup() as r:
        write(r, "key")
        r.wait_caught_up()
        r.kill(r.east)
        r.promote()
        new = r.east[0]
        new.wipe()
        r.start([new])
        wait_until(lambda: new.state().get("region_adoption") == "provisional", 60, "the node follows the west")
        new.restart(kill=True)
        equal(new.state()["region_adoption"], "provisional")
        tool("add", r.masters()[0].address, new.address, "--timeout", 20)
        true("region_adoption" not in new.state(), "its adoption is final")


@test("promote and a reset refuse a group's replaced nodes that return after the switch back", seconds=240)
def replaced_before_switch_back() -> None:
    with RegionGroup() as r:
        write(r, "key")
        r.wait_caught_up()
        old = list(r.east)
        r.kill(old)
        r.promote()
        try:
            for node in old:
                replace(r, node, "east")
            r.switchover()
            r.start(old)
            wait_until(lambda: "does not list this node" in old[0].state().get("group_waiting_for", ""), 60, "it names the cause")
            true("has been removed" in (text := ask(old[0], "SYNCSET", "RESET", "FORCE")), text)
            true("has been removed" in (text := tool("promote", old[0].address, "--yes", status=1)), text)
        finally:
            r.east.extend(node for node in old if node not in r.east)


@test("a synchronous master that was rolled back refuses a reset that would empty its standby copy")
def reset_beside_standby() -> None:
    with RegionCluster(shards=1, synchronous=True) as r:
        master, copy = r.nodes
        snapshot = snapshot_of(master)
        write(r, "key")
        r.wait_caught_up()
        wait_position_saved(copy, master)
        roll_back(master, snapshot)
        wait_field(master.start(), "node_identity", "rolled_back")

        def names_promotion() -> bool:
            true((reply := ask(master, "SYNCSET", "RESET")) != "OK", "the reset is refused")
            return copy.address in reply and "cairn-cluster promote" in reply
        wait_until(names_promotion, 60, "the refusal names the standby")
        must(master, "SYNCSET", "RESET", "FORCE")


@test("add names the member of which a new node is a copy, although that member is down")
def copy_of_stopped_member() -> None:
    with RegionCluster(shards=1, replicas=1, cluster_secret=SECRET) as r:
        master = r.masters()[0]
        original, = r.followers(master, r.east)
        known, unaware = r.new_node("east"), r.new_node("east", cluster_secret="the-secret-of-the-clone")
        known.folder, unaware.folder = snapshot_of(original), snapshot_of(original)
        wait_field(known.start(), "node_identity", "copy")
        r.kill([original])
        for clone in known, unaware.start():
            text = tool("add", master.address, clone.address, status=1)
            true(f"{clone.address} has the node ID of the member {original.address}" in text and "empty that directory" in text, text)


@test("after a disaster, promote refuses a cluster's standby nodes that were replaced while they were down")
def replaced_before_disaster() -> None:
    with RegionCluster(shards=1, copies=3) as r:
        (master,), (*replaced, kept) = r.masters(), r.west
        write(r, "old")
        r.wait_caught_up()
        ids = [node.id for node in replaced]
        r.kill(replaced)
        for each in ids:
            must(master, "CLUSTER", "FORGET", each)
        wait_until(lambda: all(each in ask(kept, "CLUSTER", "REGION", "STATUS") for each in ids), 60, "the standby knows of the removals")
        write(r, "new")
        r.wait_caught_up()
        r.kill([master])
        r.start(replaced)
        ask(replaced[1], "CLUSTER", "FORGET", ids[0])  # as when it has heard of that removal, but not of its own
        text = tool("promote", replaced[0].address, "--yes", status=1)
        true(f"as the standby node {kept.address} reports" in text, text)
        wait_until(lambda: run("promote", kept.address, "--yes").returncode == 0, 60, "the present standby is promoted", 1)
        wait_until(lambda: ask(kept, "GET", "new") == "1", 60, "it serves the later write")
