"""A new replica gets a checkpoint that its master has taken for another one, and so starts far behind."""
import os
import time

from harness.cluster import Cluster
from harness.moving_replicas import add_replica
from harness.proxy import Proxy
from harness.replicas import wait_caught_up
from harness.runner import equal, test, true
from harness.server import must, wait_until

OPTIONS = {"cluster_node_timeout": 1500}
KEYS, VALUE_BYTES, LINK_RATE = 300, 10_000, 100_000           # the log takes half a minute to follow the checkpoint


@test("a replica that has only an old checkpoint is not elected")
def _() -> None:
    with Cluster(3, **OPTIONS) as cluster:
        master, voter, _ = cluster.nodes
        name = cluster.id_of(master)
        first = add_replica(cluster, master, cluster_replica_no_failover="yes", **OPTIONS)
        with master.connect() as c:
            c.pipeline([("SET", f"{{b}}{i}", os.urandom(VALUE_BYTES)) for i in range(KEYS)])
        wait_caught_up(first, master)
        second = cluster.add_server(**OPTIONS)
        must(second, "CLUSTER", "MEET", "127.0.0.1", master.port)
        wait_until(lambda: all(cluster.id_of(a) in cluster.table(b) for a in cluster.nodes for b in cluster.nodes), 30, "all have met")
        with Proxy(master.port) as link:
            link.rate = LINK_RATE
            must(master, "CONFIG", "SET", "cluster-announce-port", link.port)
            wait_until(lambda: cluster.table(second)[name]["address"].endswith(f":{link.port}"), 30, "the slow link is announced")
            must(second, "CLUSTER", "REPLICATE", name)
            wait_until(lambda: second.info("replication")["master_link_status"] == "up", 30, "the checkpoint is in place")
            master.kill()
        true(must(second, "DBSIZE") < KEYS, "the checkpoint is the old one")
        wait_until(lambda: "fail" in cluster.table(voter)[name]["flags"], 30, "the master has failed")
        time.sleep(3)                                         # an election would have ended by now
        equal(second.info("replication")["role"], "slave")
