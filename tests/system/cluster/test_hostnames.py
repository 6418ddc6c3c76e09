"""Nodes that announce host names: the cluster forms with them, and finds itself again when every address has changed."""
import contextlib
from typing import Any, Iterator

from harness.cluster import Cluster
from harness.hosts import Hosts
from harness.resp import Connection, show
from harness.runner import equal, skip, test, true
from harness.server import Server, free_port, subject_is_redis, wait_until

LONG = "cairn-headless.a-rather-long-namespace.svc.cluster.test"


class Pod(Server):
    """A node with a name of its own and a loopback address that may change. As in Kubernetes, all pods use the same port."""

    def __init__(self, hosts: Hosts, name: str, port: int, directive: str) -> None:
        settings: dict[str, Any] = {directive: name, "cluster_node_timeout": "2000", "protected_mode": "no", "workers": "1"}
        super().__init__(port=port, cluster=True, env=hosts.env, arguments=["--cluster-enabled", "yes"], **settings)
        self.name, self.host = name, ""

    def start_at(self, host: str) -> None:
        self.host = host
        self.options.update(bind=host, bind_source_addr=host)
        self.start()

    def dial(self, **options: Any) -> Connection:
        return Connection(self.port, host=self.host, **options)

    def log(self) -> str:
        with open(self.log_path, errors="replace") as f:
            return f.read()


def is_whole(c: Cluster) -> bool:
    rows = [row for n in c.nodes for row in c.table(n).values()]
    return len(rows) == len(c.nodes) ** 2 and c.agree() and \
        all(row["link"] == "connected" and row["flags"] <= {"myself", "master", "slave"} for row in rows) and \
        all(n.info("replication").get("master_link_status", "up") == "up" for n in c.nodes)


@contextlib.contextmanager
def pods(directive: str, domain: str = "test") -> Iterator[tuple[Cluster, Hosts]]:
    """Three masters and a replica of the first, at 127.0.0.11 to 14, with the key b in the first shard."""
    if subject_is_redis():
        skip("Redis does not look for its peers by name")
    with Hosts() as hosts, Cluster(0, create=False) as c:
        port = free_port()
        for i in range(4):
            c.nodes.append(Pod(hosts, f"pod-{i}.{domain}", port, directive))
            hosts.point(c.nodes[i].name, "127.0.0.99", f"127.0.0.{11 + i}")     # nobody listens at the first address
            c.nodes[i].start_at(f"127.0.0.{11 + i}")
        for pod, slots in zip(c.nodes, [(0, 5000), (5001, 10000), (10001, 16383)]):
            with pod.connect() as x:
                x.must("CLUSTER", "ADDSLOTSRANGE", *slots)
                x.must("CLUSTER", "MEET", c.nodes[3].host, port)
        wait_until(lambda: is_whole(c), 60, "the cluster forms")
        with c.nodes[0].connect() as master, c.nodes[3].connect() as replica:
            replica.must("CLUSTER", "REPLICATE", c.id_of(c.nodes[0]))
            master.must("SET", "b", "kept")
            wait_until(lambda: replica.must("DBSIZE") == 1 and is_whole(c), 60, "the replica has its copy")
        yield c, hosts


def restart_all(c: Cluster, hosts: Hosts, addresses: list[int]) -> None:
    """The names still lead to the old addresses when the nodes start."""
    for pod in c.nodes:
        pod.stop()
    for pod, last in zip(c.nodes, addresses):
        pod.start_at(f"127.0.0.{last}")
    for pod in c.nodes:
        hosts.point(pod.name, pod.host)
    wait_until(lambda: is_whole(c), 60, "the nodes find each other")
    with next(n for n in (c.nodes[0], c.nodes[3]) if n.info("replication")["role"] == "master").connect() as x:
        wait_until(lambda: x.command("GET", "b") == ("$", b"kept"), 30, "the key is served")


@test("a cluster whose nodes announce host names comes back when all of them get new addresses, or each other's", seconds=240)
def _() -> None:
    with pods("cluster_announce_hostname") as (c, hosts):
        for addresses in ([21, 22, 23, 24], [22, 23, 24, 21]):
            restart_all(c, hosts, addresses)
            wanted = sorted(f"{pod.host}:{pod.port}" for pod in c.nodes)
            wait_until(lambda: all(sorted(row["address"] for row in c.table(n).values()) == wanted for n in c.nodes), 30,
                       "clients are told the new addresses")


@test("nodes without usable names find each other at new addresses after one of them is told to meet the others", seconds=240)
def _() -> None:
    with pods("cluster_announce_human_nodename") as (c, _):
        for pod in c.nodes:
            pod.stop()
        for pod, last in zip(c.nodes, [21, 22, 23, 24]):
            pod.start_at(f"127.0.0.{last}")
        with c.nodes[0].connect() as x:
            for pod in c.nodes[1:]:
                x.must("CLUSTER", "MEET", pod.host, pod.port)
        wait_until(lambda: is_whole(c), 60, "the nodes find each other")


@test("a name in cluster-announce-ip forms a cluster, appears in MOVED, and is looked up again after a restart", seconds=240)
def _() -> None:
    with pods("cluster_announce_ip") as (c, hosts):
        with c.nodes[0].connect() as x:
            equal(show(x.command("GET", "foo")), f"-MOVED 12182 pod-2.test:{c.nodes[2].port}")
        restart_all(c, hosts, [12, 13, 14, 11])


@test("a name that is too long for cluster-announce-ip is announced as the host name, and one that is no name is refused", seconds=240)
def _() -> None:
    with pods("cluster_announce_ip", LONG) as (c, hosts):
        true("announced as this node's host name" in c.nodes[0].log(), "the log explains it")
        restart_all(c, hosts, [21, 22, 23, 24])
        with c.nodes[0].connect() as x:
            for wrong in ("two words", "a,b", "x" * 256):
                true(show(x.command("CONFIG", "SET", "cluster-announce-ip", wrong)).startswith("-ERR"), f"{wrong} is refused")


@test("a name that does not resolve is logged once, and a name service that hangs stops neither the bus nor a shutdown", seconds=240)
def _() -> None:
    with pods("cluster_announce_ip") as (c, hosts):
        first, gone = c.nodes[0], c.nodes[2]
        gone_id = c.id_of(gone)
        hosts.point(gone.name)
        gone.kill()
        wait_until(lambda: "fail" in c.table(first)[gone_id]["flags"], 60, "the node is marked as failed")
        wait_until(lambda: f"bus_resolve_failed name={gone.name}" in first.log(), 30, "the failure is logged")
        equal(first.log().count("bus_resolve_failed"), 1)
        hosts.point(gone.name, gone.host)
        gone.start()
        wait_until(lambda: is_whole(c), 60, "the node is back")
        hosts.stall()
        c.nodes[1].kill()
        c.nodes[1].start()
        wait_until(lambda: all(row["link"] == "connected" for row in c.table(first).values()), 60, "the last known address is used")
        equal(c.nodes[1].stop(), 0)
