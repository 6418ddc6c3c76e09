"""Which asynchronous replicas could take over: what /health/ready says, and whom a plain FAILOVER chooses."""
from harness import http
from harness.in_sync import ask, field, wait_field
from harness.proxy import Proxy
from harness.replicas import offset, wait_caught_up, wait_linked
from harness.runner import equal, test
from harness.server import Server, wait_until
from harness.sick_disk import SickDisk

READY, CATCHING_UP = (200, "ready\n"), (503, "catching up\n")


@test("a replica is not ready while it is far behind, whether it has fallen back or restarted, and stays ready when its master dies")
def _() -> None:
    with Server() as master, Proxy(master.port) as link, Server(replicaof=["127.0.0.1", link.port], **http.with_port()) as replica:
        wait_until(lambda: http.get(replica, "/health/ready") == READY, 60, "the new replica is ready")
        link.rate = 50000
        equal(ask(master, "SET", "large", bytes(10000000)), "OK")
        wait_until(lambda: http.get(replica, "/health/ready") == CATCHING_UP, 60, "the replica knows that it is behind")
        wait_linked(replica.restart())
        equal(http.get(replica, "/health/ready"), CATCHING_UP)
        link.rate = 0
        wait_until(lambda: http.get(replica, "/health/ready") == READY, 60, "the replica is ready again")
        equal(ask(replica, "STRLEN", "large"), "10000000")
        wait_until(lambda: offset(replica) == offset(master), 60, "the offsets agree")
        master.kill()
        wait_field(replica, "master_link_status", "down")
        equal(http.get(replica, "/health/ready"), READY)


@test("a plain FAILOVER passes over a replica with a full disk, whichever replica connected first")
def _() -> None:
    for order in (1, -1):
        with Server() as master:
            healthy, full = (Server(replicaof=["127.0.0.1", master.port], **http.with_port()) for _ in range(2))
            disk = SickDisk(full)
            for replica in (healthy, full)[::order]:
                wait_linked(replica.start())
            with healthy, full, master.connect() as c:
                disk.fill()
                wait_until(lambda: http.get(full, "/health")[0] == 503, 60, "the replica finds its disk full")
                c.must("SET", "key", "value")
                equal(c.must("WAIT", 2, 0), 2)
                c.must("FAILOVER")
                wait_field(healthy, "role", "master")
                wait_caught_up(master, healthy)
                equal(field(full, "role"), "slave")
