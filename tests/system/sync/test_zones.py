"""Zones and masters are lost one after another. The simulator has more layouts (sim --sync --zones)."""
from harness.group import Group
from harness.in_sync import ask
from harness.runner import equal, test, true
from harness.server import Server, wait_until
from harness.shards import fail_over, role
from harness.sync_moving import SyncCluster


def six_nodes() -> SyncCluster:
    return SyncCluster(cluster_node_timeout=4000, cluster_allow_replica_migration="no", workers=1)


def reason(node: Server) -> str:
    info = node.info("cluster")
    equal(info["single_point_of_failure"], "1" if info["single_point_of_failure_reason"] else "0")
    return str(info["single_point_of_failure_reason"])


def wait_until_safe(c: SyncCluster) -> None:
    c.settle()
    wait_until(lambda: not any(reason(node) for node in c.nodes), 90, "no node reports a single point of failure", 0.2)
    c.settle()      # a master may just have handed over, and not be in sync with its successor yet


def survives(c: SyncCluster, lost: list[Server], key: str) -> None:
    for node in lost:
        node.kill()
    left = [node for node in c.nodes if node.process.poll() is None]
    wait_until(lambda: c.agree() and c.owner_of(key, left[0]) in left, 60, "the other nodes take over", 0.2)
    wait_until(lambda: any(ask(node, "GET", key) == "kept" for node in left), 60, "the key is served", 0.2)


@test("a cluster spreads its masters after an operator's pause and after the return of a zone, and survives the next zone", seconds=300)
def _() -> None:
    with six_nodes() as c:
        c.settle()
        first = c.shards[0]
        zones = {name: [c.shards[at].master, c.shards[at - 1].replica] for at, name in enumerate("abc")}
        key, = c.tags_of(first.master)
        equal(ask(first.master, "SET", key, "kept"), "OK")
        for name, nodes in zones.items():
            for node in nodes:
                equal(ask(node, "CONFIG", "SET", "availability-zone", name), "OK")
                equal(ask(node, "CONFIG", "REWRITE"), "OK")
        wait_until(lambda: ask(first.replica, "CLUSTER", "SHARDS").count("availability-zone") == 6, 60, "the zones are known")

        fail_over(first.replica)
        expected = f"zone b would stop shard {first.id} because it needs 2 votes of masters and would have 1."
        wait_until(lambda: reason(first.replica).endswith(expected), 60, "the crowded zone is named", 0.2)
        with open(first.replica.folder + "/nodes.conf") as f:
            true(" spreadPauseEnd " in f.read(), "the pause is saved")
        equal(ask(first.replica, "CONFIG", "SET", "cluster-spread-pause", 0), "OK")
        wait_until_safe(c)

        survives(c, zones["a"], key)
        for node in zones["a"]:
            node.start()
        wait_until_safe(c)
        survives(c, zones["b"], key)


@test("after two masters are lost for good, the third shard replaces them as witnesses and can fail over", seconds=240)
def _() -> None:
    with six_nodes() as c:
        wait_until_safe(c)
        *lost, third = c.shards
        key, = c.tags_of(third.master)
        equal(ask(third.master, "SET", key, "kept"), "OK")
        for shard in lost:
            shard.master.pause()
        for shard in lost:
            shard.master.kill()
            equal(ask(shard.replica, "SYNCSET", "RESET"), "OK")

        def is_repaired(node: Server) -> bool:
            with open(node.folder + "/nodes.conf") as f:
                own = f.read().split("*")[1].split(",")[0]
            return all(c.id_of(shard.replica) in own for shard in lost) and not reason(node)

        wait_until(lambda: is_repaired(third.master) and is_repaired(third.replica), 60, "the new masters are witnesses", 0.2)
        survives(c, [third.master], key)
        equal(role(third.replica), "master")


@test("a replica group reports a zone that holds two of its three nodes, and a node that it can no longer spare")
def _() -> None:
    with Group(witnesses=1) as group:
        master = group.wait_healthy()
        wait_until(lambda: not any(reason(node) for node in group.nodes), 60, "the group can lose any node")
        for node in group.others(master):
            equal(ask(node, "CONFIG", "SET", "availability-zone", "b"), "OK")
        wait_until(lambda: "zone b would stop" in reason(master) and "witnesses" in reason(master), 60, "the zone is named")
        group.replicas()[0].kill()
        wait_until(lambda: reason(master).startswith(f"The loss of node {master.address} "), 60, "the master is named")
