"""moving_replicas.py - one known slot that moves between masters with replicas, in a cluster that never fails over by itself."""
from pathlib import Path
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


def forget_stopped(cluster: Cluster, node: Server) -> None:
    """Stops the node, and lets the others forget it. A MEET that it has not finished would be repeated when it starts again."""
    node_id = cluster.id_of(node)
    wait_until(lambda: " meet-" not in Path(node.folder, "nodes.conf").read_text(), 30, "its MEETs are finished")
    node.stop()
    for other in cluster.nodes:
        if other is not node:
            must(other, "CLUSTER", "FORGET", node_id)


def open_slot(cluster: Cluster, source: Server, target: Server) -> None:
    must(target, "CLUSTER", "SETSLOT", SLOT, "IMPORTING", cluster.id_of(source))
    must(source, "CLUSTER", "SETSLOT", SLOT, "MIGRATING", cluster.id_of(target))
