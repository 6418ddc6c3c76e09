"""A node's own address: one that comes back with another IP, or gets one while it runs, and what its clients are told then."""
import subprocess

from harness.cluster import Cluster
from harness.netns import Network
from harness.resp import Connection, show
from harness.runner import equal, skip, test
from harness.server import Server, subject_is_redis, wait_until


def address_of_slots(c, port):
    """Where this node sends clients for the slots of the node with that port."""
    return {master[0].decode() for _, _, master, *_ in c.must("CLUSTER", "SLOTS") if master[1] == port}


class MovedServer(Server):
    """A node that listens, and connects from, another loopback address than the one that its cluster knows."""

    def __init__(self, old, host):
        options = dict(old.options, bind=host, bind_source_addr=host)
        super().__init__(folder=old.folder, port=old.port, cluster=True, arguments=["--cluster-enabled", "yes"], **options)
        self.host = host

    def dial(self, **options):
        return Connection(self.port, host=self.host, **options)


@test("a master that comes back with another address tells it to its clients, and its replica follows")
def _():
    if subject_is_redis():
        skip("a Redis goes on naming the old address")
    with Cluster(6, replicas=1) as c:
        first = c.nodes[0]
        mine = c.id_of(first)
        replica = wait_until(lambda: next((n for n in c.nodes if c.table(first)[c.id_of(n)]["master"] == mine), None), 30,
                             "the first node hears of its replica")
        first.stop()
        with MovedServer(first, "127.0.0.9") as moved:
            moved.start()
            for node in [moved] + c.nodes[1:]:
                with node.connect() as x:
                    wait_until(lambda: address_of_slots(x, first.port) == {"127.0.0.9"}, 30, "the new address")
            wait_until(lambda: c.info(moved)["cluster_state"] == "ok", 30, "state ok")
            with c.nodes[1].connect() as x, moved.connect() as y:
                slot = x.must("CLUSTER", "KEYSLOT", "user:1000")          # 1649: the first node's
                equal(show(x.command("GET", "user:1000")), f"-MOVED {slot} 127.0.0.9:{first.port}")
                equal(show(y.command("SET", "user:1000", "v")), "+OK")
            wait_until(lambda: replica.info("replication")["master_host"] == "127.0.0.9" and
                       replica.info("replication")["master_link_status"] == "up", 30, "the replica's link")


@test("a node whose address changes while it runs tells the new one")
def _():
    if subject_is_redis():
        skip("a Redis goes on naming the old address")
    with Network(3) as net, Cluster(network=net, bind="*") as c:
        moving = c.nodes[0]
        for change, address in (("del", f"{moving.host}/24"), ("add", "10.99.0.101/24")):
            subprocess.run(["nsenter", f"--net=/proc/{moving.namespace.pid}/ns/net", "--", "ip", "address", change, address,
                            "dev", "wire"], check=True, timeout=60)
        for node in c.nodes:
            with node.connect() as x:
                wait_until(lambda: address_of_slots(x, moving.port) == {"10.99.0.101"}, 60, "the new address")
        c.wait_ok()
