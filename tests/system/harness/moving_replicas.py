"""moving_replicas.py - one known slot that moves between masters with replicas, in a cluster that never fails over by itself."""
from typing import Any

from harness.cluster import Cluster
from harness.replicas import wait_linked
from harness.server import Server, must, wait_until

OPTIONS: dict[str, Any] = {"enable_debug_command": "yes", "cluster_node_timeout": 120000}
SLOT, MB = 3300, 1 << 20                                      # the slot of {b}, which the first node owns


def add_replica(cluster: Cluster, master: Server, **options: Any) -> Server:
    replica: Server = cluster.add_server(**OPTIONS | options)
    with replica.connect() as c:
        for node in cluster.nodes[:-1]:
            c.must("CLUSTER", "MEET", "127.0.0.1", node.port)
        wait_until(lambda: c.command("CLUSTER", "REPLICATE", cluster.id_of(master))[0] == "+", 30, "the replica knows its master")
    wait_linked(replica)
    cluster.wait_ok()
    return replica


def open_slot(cluster: Cluster, source: Server, target: Server) -> None:
    must(target, "CLUSTER", "SETSLOT", SLOT, "IMPORTING", cluster.id_of(source))
    must(source, "CLUSTER", "SETSLOT", SLOT, "MIGRATING", cluster.id_of(target))
