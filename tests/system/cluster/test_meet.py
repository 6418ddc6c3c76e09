"""CLUSTER MEET when only one side completes its handshake, or when the sender has slots that the receiver serves."""
import time

from harness.cluster import Cluster
from harness.cluster_tool import tool
from harness.moving_replicas import add_replica
from harness.peers import program
from harness.runner import equal, skip, test
from harness.server import free_port, must, subject_is_redis, wait_until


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


@test("a mistaken MEET does not merge two clusters, whether a master, a replica or a spare sends or receives it", seconds=120)
def _() -> None:
    with Cluster(3) as first, Cluster(3) as second:
        for cluster in first, second:
            add_replica(cluster, cluster.nodes[0])
            must(cluster.add_server(), "CLUSTER", "MEET", "127.0.0.1", cluster.nodes[0].port)
            cluster.wait_ok()
            wait_until(lambda: all(len(cluster.table(node)) == 5 for node in cluster.nodes), 30, "all nodes know the spare")
        maps = [cluster.slot_map(cluster.nodes[0]) for cluster in (first, second)]
        for sender, receiver in zip(second.nodes, reversed(first.nodes)):
            must(sender, "CLUSTER", "MEET", "127.0.0.1", receiver.port)
            wait_until(lambda: f"Refusing to meet the unknown node {second.id_of(sender)}" in receiver.log_tail(100), 30, "a refusal")
            wait_until(lambda: f"Refusing to meet the unknown node {first.id_of(receiver)}" in sender.log_tail(100), 30, "it gives up")
        for cluster, slots in zip((first, second), maps):
            equal([cluster.slot_map(node) for node in cluster.nodes], [slots] * 5)
        equal({len(first.table(node)) for node in first.nodes}, {5})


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
