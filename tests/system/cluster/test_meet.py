"""CLUSTER MEET when only one side completes its handshake, when the sender has slots that the receiver serves, and between two clusters."""
import time

from harness.cluster import Cluster
from harness.cluster_tool import tool
from harness.moving_replicas import add_replica, forget_stopped
from harness.peers import program
from harness.runner import equal, skip, test, true
from harness.server import Server, free_port, must, subject_is_redis, wait_until


def wait_identity(*clusters: Cluster) -> None:
    for node in (node for cluster in clusters for node in cluster.nodes):
        wait_until(lambda: node.info("repair")["cluster_identity"] != "0", 30, "the node has its cluster's identity")


def meet(node: Server, other: Server) -> None:
    must(node, "CLUSTER", "MEET", "127.0.0.1", other.port)


def joins_once_it_can_be_reached(peer_program: str | None) -> None:
    if subject_is_redis():
        skip("Redis 7.0 sends MEET only once")
    with Cluster(1, binaries=[peer_program], create=False, cluster_node_timeout=1000) as cluster:
        peer = cluster.nodes[0]
        joining = cluster.add_server(cluster_node_timeout=1000, cluster_announce_bus_port=free_port())   # nothing listens there
        with joining.connect() as c:
            c.must("CLUSTER", "MEET", "127.0.0.1", peer.port)
            wait_until(lambda: cluster.id_of(peer) in cluster.table(joining), 30, "the handshake of the joining node")
            wait_until(lambda: int(cluster.info(peer)["cluster_stats_messages_meet_received"]) >= 2, 30, "a second MEET")
            equal(cluster.id_of(joining) in cluster.table(peer), False)
            c.must("CONFIG", "SET", "cluster-announce-bus-port", 0)
        wait_until(lambda: cluster.id_of(joining) in cluster.table(peer), 30, "the handshake of the peer")


@test("a node repeats MEET until its Cairn peer has completed the handshake too")
def _() -> None:
    joins_once_it_can_be_reached(None)


@test("a node repeats MEET until its Redis peer has completed the handshake too")
def _() -> None:
    joins_once_it_can_be_reached(program("redis-server", "redis-server"))


@test("a MEET outlasts a stall of the peer that exceeds the node timeout")
def _() -> None:
    if subject_is_redis():
        skip("Redis gives a MEET up after the node timeout")
    with Cluster(2, create=False, cluster_node_timeout=1000) as cluster:
        joining, peer = cluster.nodes
        peer_id = cluster.id_of(peer)
        peer.pause()
        try:
            must(joining, "CLUSTER", "MEET", "127.0.0.1", peer.port)
            time.sleep(2.5)
        finally:
            peer.resume()
        wait_until(lambda: peer_id in cluster.table(joining) and cluster.id_of(joining) in cluster.table(peer), 30, "both know each other")


@test("a member's MEET outlasts such a stall too")
def _() -> None:
    with Cluster(3, cluster_node_timeout=1000) as cluster:
        wait_identity(cluster)
        member, peer = cluster.nodes[0], cluster.add_server(cluster_node_timeout=1000)
        peer_id = cluster.id_of(peer)
        peer.pause()
        try:
            meet(member, peer)
            time.sleep(2.5)
        finally:
            peer.resume()
        wait_until(lambda: peer_id in cluster.table(member), 30, "it has joined")


@test("a node that is met again just after CLUSTER FORGET stays a member")
def _() -> None:
    if subject_is_redis():
        skip("Redis 7.2 forgets it again")
    with Cluster(3, cluster_node_timeout=1000) as cluster:
        members, node = list(cluster.nodes), cluster.add_server(cluster_node_timeout=1000)
        node_id = cluster.id_of(node)
        must(node, "CLUSTER", "MEET", "127.0.0.1", members[0].port)
        wait_until(lambda: all(node_id in cluster.table(member) for member in members), 30, "all know the node")
        for member in members:
            must(member, "CLUSTER", "FORGET", node_id)
        must(node, "CLUSTER", "RESET", "SOFT")
        must(node, "CLUSTER", "MEET", "127.0.0.1", members[1].port)
        wait_until(lambda: node_id in cluster.table(members[1]), 30, "the second handshake")
        time.sleep(1.5)  # the other members repeat their request in each PING
        equal(node_id in cluster.table(members[1]), True)


@test("an unknown master with a member's slots is admitted by its own MEET only if its epoch is lower and cannot collide")
def _() -> None:
    with Cluster(4, create=False) as cluster:
        member, *strangers = cluster.nodes
        for node, epoch in zip(cluster.nodes, (2, 3, 2, 1)):
            must(node, "CLUSTER", "SET-CONFIG-EPOCH", epoch)
            must(node, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        for node in strangers:
            must(node, "CLUSTER", "MEET", "127.0.0.1", member.port)
        for node in strangers[:2]:
            wait_until(lambda: f"Refusing to meet the unknown node {cluster.id_of(node)}" in member.log_tail(100), 30, "a refusal")
        wait_until(lambda: strangers[2].info("replication")["role"] == "slave", 30, "the outdated master follows the member")
        equal([member.info("replication")["role"], cluster.info(member)["cluster_known_nodes"]], ["master", "2"])


def lists_any(cluster: Cluster, members: list[Server], others: list[Server]) -> bool:
    return any(cluster.id_of(other) in cluster.table(member) for member in members for other in others)


@test("a mistaken MEET does not merge two clusters, whether a master, a replica or a spare sends or receives it", seconds=120)
def _() -> None:
    with Cluster(3) as first, Cluster(3) as second:
        for cluster in first, second:
            add_replica(cluster, cluster.nodes[0])
            must(cluster.add_server(), "CLUSTER", "MEET", "127.0.0.1", cluster.nodes[0].port)
            cluster.wait_ok()
            wait_until(lambda: all(len(cluster.table(node)) == 5 for node in cluster.nodes), 30, "all nodes know the spare")
        wait_identity(first, second)
        maps = [cluster.slot_map(cluster.nodes[0]) for cluster in (first, second)]
        for sender, receiver in zip(second.nodes, reversed(first.nodes)):
            must(sender, "CLUSTER", "MEET", "127.0.0.1", receiver.port)
            wait_until(lambda: f"Refusing to meet the unknown node {first.id_of(receiver)}" in sender.log_tail(100), 30, "a refusal")
        for cluster, slots in zip((first, second), maps):
            equal([cluster.slot_map(node) for node in cluster.nodes], [slots] * 5)
        equal({len(first.table(node)) for node in first.nodes}, {5})


@test("an empty node that meets two clusters at once, or is met by both, joins only one")
def _() -> None:
    with Cluster(3) as first, Cluster(3) as second, Cluster(2, create=False) as empty:
        wait_identity(first, second)
        maps = [cluster.slot_map(cluster.nodes[0]) for cluster in (first, second)]
        sender, receiver = empty.nodes
        for member in first.nodes[0], second.nodes[1]:
            meet(sender, member)
            meet(member, receiver)
        for node in empty.nodes:
            wait_until(lambda: "belongs to another cluster" in node.log_tail(100), 30, "it refuses one cluster")
            wait_until(lambda: empty.info(node)["cluster_state"] == "ok", 30, "it has joined the other")
            equal(empty.slot_map(node) in maps, True)
        equal(lists_any(first, first.nodes, second.nodes) or lists_any(first, second.nodes, first.nodes), False)


@test("a node that was reset and has joined another cluster counts as failed in its former one, which can remove it", seconds=120)
def _() -> None:
    with Cluster(3, cluster_node_timeout=2000) as former, Cluster(3) as present:
        members, node = list(former.nodes), add_replica(former, former.nodes[0])
        wait_identity(former, present)
        slots = {member: former.table(member)[former.id_of(member)]["slots"] for member in members}
        must(node, "CLUSTER", "RESET", "SOFT")
        meet(node, present.nodes[0])
        wait_until(lambda: present.info(node)["cluster_state"] == "ok", 30, "it has joined")
        tool("rebalance", present.nodes[0].address)
        must(node, "CLUSTER", "BUMPEPOCH")
        wait_until(lambda: "has joined another cluster" in members[0].log_tail(100), 30, "its former master notices")
        meet(node, members[0])
        must(members[0], "CLUSTER", "DELSLOTS", 0)      # which suspends its identity
        time.sleep(1.5)
        must(members[0], "CLUSTER", "ADDSLOTS", 0)
        wait_until(lambda: "fail" in former.table(members[0])[former.id_of(node)]["flags"], 30, "it counts as failed")
        equal({member: former.table(member)[former.id_of(member)]["slots"] for member in members}, slots)
        equal(lists_any(former, members, present.nodes), False)
        true("has joined another cluster" in (text := tool("check", members[0].address, status=1)), text)
        tool("remove", members[0].address, former.id_of(node))
        equal([lists_any(former, members, [node]), len(former.table(node))], [False, 4])


@test("a node that was reset and founds a new cluster takes nothing from its former one", seconds=120)
def _() -> None:
    with Cluster(3, cluster_node_timeout=2000) as former, Cluster(2, create=False) as empty:
        members, node = list(former.nodes), add_replica(former, former.nodes[0])
        wait_identity(former)
        slots = [row[:3] for row in former.slot_map(members[0])]
        must(node, "CLUSTER", "RESET", "SOFT")
        must(node, "CLUSTER", "ADDSLOTSRANGE", 0, 9999)
        must(node, "CLUSTER", "BUMPEPOCH")
        for other in empty.nodes:
            meet(node, other)
        wait_until(lambda: "fail" in former.table(members[0])[former.id_of(node)]["flags"], 30, "it counts as failed")
        equal([[row[:3] for row in former.slot_map(member)] for member in members], [slots] * 3)
        equal(lists_any(former, members, empty.nodes), False)


@test("a cluster that lacks one slot does not merge with another one")
def _() -> None:
    with Cluster(3) as first, Cluster(3) as second:
        wait_identity(first, second)
        for node in reversed(first.nodes):
            must(node, "CLUSTER", "DELSLOTS", 16383)
        meet(first.nodes[0], second.nodes[0])
        wait_until(lambda: "belongs to another cluster" in first.nodes[0].log_tail(100), 30, "a refusal")
        equal(lists_any(first, first.nodes, second.nodes) or lists_any(first, second.nodes, first.nodes), False)


@test("a master that has forgotten its only peer has the same cluster identity when another one joins")
def _() -> None:
    with Cluster(1, create=False) as cluster:
        master = cluster.nodes[0]
        must(master, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        forgotten = add_replica(cluster, master)
        wait_identity(cluster)
        identity = master.info("repair")["cluster_identity"]
        forget_stopped(cluster, forgotten)
        cluster.nodes.remove(forgotten)
        time.sleep(0.3)     # a few ticks without a peer
        add_replica(cluster, master)
        wait_identity(cluster)
        equal({node.info("repair")["cluster_identity"] for node in cluster.nodes}, {identity})


@test("a cluster does not merge with a Redis cluster, whichever gets the MEET")
def _() -> None:
    with Cluster(3) as cluster, Cluster(3, binaries=[program("redis-server", "redis-server")] * 3) as redis:
        wait_identity(cluster)
        meets = redis.info(redis.nodes[1]).get("cluster_stats_messages_meet_received")
        meet(redis.nodes[0], cluster.nodes[1])
        meet(cluster.nodes[2], redis.nodes[1])
        for node in cluster.nodes[1:]:
            wait_until(lambda: "belongs to another cluster" in node.log_tail(100), 30, "a refusal")
        equal(redis.info(redis.nodes[1]).get("cluster_stats_messages_meet_received"), meets)
        equal(lists_any(cluster, cluster.nodes, redis.nodes) or lists_any(cluster, redis.nodes, cluster.nodes), False)


@test("a member does not meet a Redis master with the same slots, although that names no other node")
def _() -> None:
    with Cluster(3) as cluster, Cluster(1, binaries=[program("redis-server", "redis-server")], create=False) as redis:
        wait_identity(cluster)
        must(master := redis.nodes[0], "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        meet(cluster.nodes[0], master)
        wait_until(lambda: "belongs to another cluster" in cluster.nodes[0].log_tail(100), 30, "a refusal")
        equal(len(redis.table(master)), 1)


@test("remove leaves alone a node that was reset and has joined a cluster without an identity, even if it hides its nodes")
def _() -> None:
    with Cluster(3) as former, Cluster(1, create=False) as present:
        member, node = former.nodes[0], add_replica(former, former.nodes[0])
        wait_identity(former)
        node_id = former.id_of(node)
        must(node, "CLUSTER", "RESET", "SOFT")
        meet(node, present.nodes[0])
        wait_until(lambda: present.id_of(present.nodes[0]) in former.table(node), 30, "it has joined")
        must(node, "ACL", "SETUSER", "default", "-cluster|nodes")
        tool("remove", member.address, node_id, "--timeout", 1, status=1)
        true("may have joined another cluster" in (text := tool("check", member.address, status=1)), text)
        must(node, "ACL", "SETUSER", "default", "+cluster|nodes")
        tool("remove", member.address, node_id)
        equal([node_id in former.table(member), former.id_of(node), len(former.table(node))], [False, node_id, 2])


@test("a cluster has its identity when cairn-cluster create ends")
def _() -> None:
    with Cluster(3, create=False) as cluster:
        tool("create", *[node.address for node in cluster.nodes], "--copies", 1, "--force")
        identities = {node.info("repair")["cluster_identity"] for node in cluster.nodes}
        true(len(identities) == 1 and "0" not in identities, str(identities))


@test("two clusters can be merged after each has given up the other's slots")
def _() -> None:
    with Cluster(3) as low, Cluster(3) as high:
        wait_identity(low, high)
        for nodes, unwanted in (low.nodes[::-1], (10923, 16383)), (high.nodes, (0, 10922)):
            for node in nodes:      # the owners first, because the others would learn the slots again
                must(node, "CLUSTER", "DELSLOTSRANGE", *unwanted)
        meet(low.nodes[0], high.nodes[2])
        for node in low.nodes + high.nodes:
            wait_until(lambda: low.info(node)["cluster_state"] == "ok" and len(low.table(node)) == 6, 30, "one cluster")


@test("new nodes that know only each other can join a cluster, and so can a cluster with other slots")
def _() -> None:
    with Cluster(6, create=False, cluster_require_full_coverage="no") as cluster:
        low, high, empty = cluster.nodes[0:2], cluster.nodes[2:4], cluster.nodes[4:6]
        must(low[0], "CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        must(high[0], "CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
        for one, other in low, high, empty:
            must(one, "CLUSTER", "MEET", "127.0.0.1", other.port)
        wait_until(lambda: all(cluster.id_of(one) in cluster.table(other) for one, other in (low, high, empty)), 30, "three pairs")
        must(high[0], "CLUSTER", "MEET", "127.0.0.1", low[0].port)
        wait_until(lambda: cluster.info(low[0])["cluster_slots_assigned"] == "16384", 30, "the two halves are one cluster")
        must(empty[0], "CLUSTER", "MEET", "127.0.0.1", low[0].port)
        cluster.wait_ok()


@test("a replica that joins again as a master after a soft reset has a shard of its own")
def _() -> None:
    if subject_is_redis():
        skip("Redis keeps the shard ID")
    with Cluster(3) as cluster:
        master = cluster.nodes[0]
        former = add_replica(cluster, master)
        must(former, "CLUSTER", "RESET", "SOFT")
        must(former, "CLUSTER", "MEET", "127.0.0.1", master.port)
        cluster.wait_ok()
        wait_until(lambda: len(must(master, "CLUSTER", "SHARDS")) == 4, 30, "the master lists four shards")
        tool("rebalance", master.address)


@test("an unknown master with epoch 0 and all slots is refused by a cluster that has a master with that epoch")
def _() -> None:
    with Cluster(2, create=False) as cluster:
        member, stranger = cluster.nodes
        for node in cluster.nodes:
            must(node, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        must(stranger, "CLUSTER", "MEET", "127.0.0.1", member.port)
        wait_until(lambda: "Refusing to meet" in member.log_tail(100), 30, "a refusal")
        equal(cluster.info(member)["cluster_known_nodes"], "1")
