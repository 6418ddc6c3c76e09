"""data_loss.py - a master that loses its data, and the two ways in which its replica may react."""
import os
import shutil

from harness.cluster import Cluster
from harness.replicas import wait_caught_up, wait_linked
from harness.runner import equal
from harness.server import SUBJECT, Server, wait_until

KEYS = 500
CHECK = os.path.join(os.path.dirname(SUBJECT), "tools", "cairn-check")


def fill(node: Server) -> None:
    with node.connect() as c:
        c.pipeline([("SET", f"key{i}", i) for i in range(KEYS)])


def keys_of(node: Server) -> int:
    with node.connect() as c:
        return int(c.must("DBSIZE"))


def replication(node: Server, field: str) -> str:
    return str(node.info("replication").get(field))


def wipe(node: Server) -> None:
    for name in ("log", "store", "appendonlydir"):
        shutil.rmtree(os.path.join(node.folder, name), ignore_errors=True)


def wait_healed(new_master: Server, old_master: Server, keys: int = KEYS) -> None:
    wait_until(lambda: replication(new_master, "role") == "master", 30, "the replica takes over")
    wait_linked(old_master)
    wait_caught_up(old_master, new_master)
    equal((keys_of(new_master), keys_of(old_master)), (keys, keys))


def shard(count: int = 2) -> Cluster:
    """No node is ever marked as failed, so only the master's request leads to a failover."""
    return Cluster(count, create=False, cluster_node_timeout=600000, cluster_allow_reads_when_down="yes")


def wait_refusal(replica: Server) -> None:
    wait_until(lambda: replication(replica, "data_loss_detected") == "1" and
               "came back empty" in replication(replica, "master_link_last_error"), 30, "the replica says why it does not follow")
    equal(keys_of(replica), KEYS)
