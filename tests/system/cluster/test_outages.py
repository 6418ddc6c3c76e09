"""Several masters die together, as when a machine or a zone is lost. The simulator checks how long that takes (sim --lose)."""
import re

from harness.cluster import Cluster
from harness.runner import equal, skip, test, true
from harness.server import REDIS, SUBJECT, Server, subject_is_redis, wait_until
from harness.shards import complaints, fill, pairs, read_back, ready, role, sync

TIMEOUT_MS = 3000


def filled_shards(c: Cluster) -> list[tuple[Server, Server]]:
    ready(c)
    fill(c, 200)
    shards = sorted(pairs(c), key=lambda pair: c.nodes.index(pair[0]))
    for master, replica in shards:
        sync(master, replica)
    return shards


def plans_of(node: Server) -> int:
    """How many elections the node has planned. A second plan follows only after two node timeouts without a quorum."""
    with open(node.log_path, errors="replace") as log:
        return len(re.findall("Start of election delayed", log.read()))


@test("three of seven masters die together with a replica, and no candidate has to wait for a second election", seconds=240)
def _() -> None:
    if subject_is_redis():
        skip("Redis' candidates may split the votes")
    with Cluster(14, replicas=1, cluster_node_timeout=str(TIMEOUT_MS), workers="1") as c:
        shards = filled_shards(c)
        heirs = [replica for _, replica in shards[:3]]
        for node in [master for master, _ in shards[:3]] + [shards[3][1]]:
            node.kill()
        wait_until(lambda: all(role(n) == "master" for n in heirs), 90, "all three replicas lead")
        c.wait_ok(60)
        equal([plans_of(n) for n in heirs], [1, 1, 1], "elections planned")
        read_back(heirs[0].port, 200)


@test("two masters die together in a cluster with real Redis nodes as voter and as candidate", seconds=240)
def _() -> None:
    if subject_is_redis():
        skip("the server under test is a real Redis itself")
    binaries = [SUBJECT] * 10
    binaries[4] = binaries[6] = REDIS       # a master that stays, and the replica of the second master
    with Cluster(10, create=False, binaries=binaries, cluster_node_timeout="1500", repl_diskless_sync_delay="0") as c:
        c.cli("--cluster", "create", *[n.address for n in c.nodes[:5]], "--cluster-yes")
        for master, replica in zip(c.nodes[:5], c.nodes[5:]):
            with replica.connect() as r:
                r.must("CLUSTER", "MEET", "127.0.0.1", master.port)
                wait_until(lambda: c.id_of(master) in c.table(replica), 30, "the replica knows its master")
                r.must("CLUSTER", "REPLICATE", c.id_of(master))
        wait_until(lambda: all(sum("slave" in row["flags"] for row in c.table(n).values()) == 5 for n in c.nodes), 60, "all know all")
        c.wait_ok(60)
        filled_shards(c)
        for master in c.nodes[:2]:
            master.kill()
        wait_until(lambda: all(role(n) == "master" for n in c.nodes[5:7]), 120, "both replicas lead")
        c.wait_ok(60)
        read_back(c.nodes[5].port, 200)
        for node in (c.nodes[4], c.nodes[6]):
            true(not complaints(node), f"Redis complains: {complaints(node)}")


@test("among many masters, the replica of one that falls silent alerts the others and is elected", seconds=240)
def _() -> None:
    if subject_is_redis():
        skip("Redis has no such message")
    with Cluster(9, cluster_node_timeout=str(TIMEOUT_MS), workers="1") as c:
        master, voters = c.nodes[0], c.nodes[1:]
        replica = c.add_server(cluster_node_timeout=str(TIMEOUT_MS), workers="1")
        c.cli("--cluster", "add-node", replica.address, master.address, "--cluster-slave", "--cluster-master-id", c.id_of(master))
        wait_until(lambda: all("slave" in c.table(n).get(c.id_of(replica), {}).get("flags", ()) for n in voters), 60, "all know it")
        fill(c, 200)
        sync(master, replica)
        wait_until(lambda: all(row["link"] == "connected" for row in c.table(replica).values()), 60, "it reaches all")
        master.pause()
        wait_until(lambda: role(replica) == "master", 90, "the replica leads")
        true(all("cluster_stats_messages_suspect_received" in c.info(n) for n in voters), "every voter was alerted")
        master.kill()
        c.wait_ok(60)
        read_back(replica.port, 200)
