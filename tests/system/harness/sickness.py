"""sickness.py - clusters whose nodes can fall ill, and what a node says about its health."""
import contextlib
import json
import time
from typing import Any, Iterator

from harness import http
from harness.cluster import Cluster
from harness.in_sync import PATIENT_MS, ask, field, wait_field, wait_in_sync
from harness.netns import Network
from harness.resp import Connection, ConnectionLost
from harness.runner import equal
from harness.server import Server, must, wait_until
from harness.sick_disk import SickDisk

HEALTH_TIMEOUT_MS = 1000
KEY = "{b}key"      # in the first third of the slots


def causes(node: Server) -> set[str]:
    """Asks the HTTP port, which answers when the client port does not."""
    return set(json.loads(http.get(node, "/health")[1]).get("causes", "").split(",")) - {""}


def wait_cause(node: Server, cause: str) -> None:
    wait_until(lambda: cause in causes(node), 30, f"port {node.port} reports {cause}", 0.1)


def wait_healthy(node: Server) -> None:
    def is_healthy() -> bool:
        try:
            return bool(node.info("health")["health_status"] == "ok")
        except (OSError, ConnectionLost):
            return False
    wait_until(is_healthy, 30, f"port {node.port} is healthy", 0.1)


def outlast_patience(times: float = 3) -> None:
    """For checking that something does not happen."""
    time.sleep(times * HEALTH_TIMEOUT_MS / 1000)


def outcome(c: Connection) -> str:
    """The first word of the next reply, or "closed"."""
    try:
        value = c.read()[1]
    except (ConnectionError, ConnectionLost):
        return "closed"
    return value.decode().split()[0] if isinstance(value, bytes) else str(value)


class Shard:
    """The shard of KEY. `master` and `replicas` follow the failovers that wait_replaced has seen."""

    def __init__(self, cluster: Cluster, synchronous: bool) -> None:
        self.cluster, self.synchronous = cluster, synchronous
        self.master: Server = cluster.nodes[0]
        self.replicas: list[Server] = cluster.nodes[3:]
        self.disks = {node: SickDisk(node, steady=True) for node in cluster.nodes if not node.is_redis}

    def create(self) -> None:
        for i, node in enumerate(self.cluster.nodes[:3]):
            must(node, "CLUSTER", "SET-CONFIG-EPOCH", i + 1)
            must(node, "CLUSTER", "ADDSLOTSRANGE", 16384 * i // 3, 16384 * (i + 1) // 3 - 1)
        for node in self.cluster.nodes[1:]:
            must(node, "CLUSTER", "MEET", *self.master.address.split(":"))
        self.cluster.wait_ok()
        for node in self.replicas:
            must(node, "CLUSTER", "REPLICATE", self.cluster.id_of(self.master))
        self.wait_whole()

    def wait_whole(self) -> None:
        for node in self.replicas:
            wait_field(node, "master_port", self.master.port)
            wait_field(node, "master_link_status", "up")
        if self.synchronous:
            wait_in_sync(self.master, *self.replicas)
        self.cluster.wait_ok()
        for node in self.cluster.nodes:
            wait_until(lambda: sum("slave" in row["flags"] for row in self.cluster.table(node).values()) == len(self.replicas), 30,
                       "every node knows the replicas")
        with self.master.connect() as c:
            wait_until(lambda: c.command("SET", KEY, "value")[0] == "+", 30, "the master serves")
            equal(c.must("WAIT", len(self.replicas), 0), len(self.replicas))
        for node in self.disks:
            must(node, "CLUSTER", "SAVECONFIG")     # else the next tick saves the news, and a hang then leaves only the node timeout

    def wait_replaced(self) -> Server:
        """Waits until a replica accepts writes, and returns the former master."""
        def successor() -> Server | None:
            return next((node for node in self.replicas if ask(node, "SET", KEY, "value") == "OK"), None)
        former, self.master = self.master, wait_until(successor, 30, "a replica has taken over", 0.1)
        self.replicas = [former if node is self.master else node for node in self.replicas]
        return former

    def heal(self) -> None:
        for disk in self.disks.values():
            disk.heal()
        for node in self.disks:
            wait_healthy(node)
        self.wait_whole()

    def check_roles_stay(self) -> None:
        outlast_patience()
        equal([field(node, "role") for node in self.replicas], ["slave"] * len(self.replicas))


@contextlib.contextmanager
def sick_shard(synchronous: bool = True, replicas: int = 1, network: Network | None = None,
               each: dict[int, dict[str, Any]] | None = None, **options: Any) -> Iterator[Shard]:
    """
    Three masters, of which the first has the replicas. `each` has further options for some nodes. The node timeout is so long that
    a failover within a test's patience cannot come from silence.
    """
    options = {"cluster_node_timeout": 120000, "cluster_allow_replica_migration": "no", **options}
    cluster = Cluster(0, create=False)
    cluster.nodes = network.servers(**options) if network else \
        [Server(cluster=True, **options, **(each or {}).get(i, {})) for i in range(3 + replicas)]
    for node in cluster.nodes:
        if not node.is_redis:
            node.options = {**http.with_port(health_timeout=HEALTH_TIMEOUT_MS, sync_replica_timeout=PATIENT_MS, enable_debug_command="yes",
                                             sync_replication="yes" if synchronous else "no"), **node.options}
    shard = Shard(cluster, synchronous)
    with cluster:
        shard.create()
        yield shard
