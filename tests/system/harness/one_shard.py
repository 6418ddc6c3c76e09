"""one_shard.py - a cluster of one master with all slots, and its replicas."""
from typing import Callable

from harness.cluster import Cluster, take_all_slots
from harness.replicas import wait_caught_up, wait_linked
from harness.server import Server, wait_until


def make_shard(cluster: Cluster, fill: Callable[[Server], None]) -> None:
    """The first node becomes the master of all slots, and the others its replicas."""
    master = cluster.nodes[0]
    with master.connect() as c:
        take_all_slots(c)
    fill(master)
    for replica in cluster.nodes[1:]:
        with replica.connect() as c:
            c.must("CLUSTER", "MEET", "127.0.0.1", master.port)
            wait_until(lambda: c.command("CLUSTER", "REPLICATE", cluster.id_of(master))[0] == "+", 30, "the replica knows its master")
        wait_linked(replica)
        wait_caught_up(replica, master)
    with master.connect() as c:
        wait_until(lambda: len(c.must("CLUSTER", "SLOTS")[0]) == 2 + len(cluster.nodes), 30, "the master lists its replicas")
        c.must("CLUSTER", "SAVECONFIG")
