"""Synchronous clusters of one or two shards, in which the witnesses replace a master because the other masters are no majority."""
import contextlib
from typing import Iterator

from harness.cluster import Cluster
from harness.in_sync import PATIENT_MS, Appender, ask, field, wait_in_sync
from harness.runner import equal, test
from harness.server import Server, wait_until

SLOTS = 16384


def wait_whole(cluster: Cluster, shards: list[list[Server]]) -> None:
    for shard in shards:
        wait_in_sync(*shard)
    cluster.wait_ok()
    wait_until(lambda: all(int(field(n, "sync_witnesses_reachable")) == int(field(n, "sync_witnesses")) >= 3 for n in cluster.nodes),
               60, "every shard has three witnesses that answer")


@contextlib.contextmanager
def few_shards(count: int, nodes: int) -> Iterator[tuple[Cluster, list[list[Server]]]]:
    """redis-cli creates no cluster with fewer than three masters. The first node of each shard is its master."""
    with Cluster(nodes, create=False, cluster_node_timeout=5000, sync_replication="yes", sync_replica_timeout=PATIENT_MS) as cluster:
        shards = [cluster.nodes[i::count] for i in range(count)]
        for node in cluster.nodes[1:]:
            equal(ask(node, "CLUSTER", "MEET", "127.0.0.1", cluster.nodes[0].port), "OK")
        for i, (master, *replicas) in enumerate(shards):
            equal(ask(master, "CLUSTER", "ADDSLOTSRANGE", i * SLOTS // count, (i + 1) * SLOTS // count - 1), "OK")
            for replica in replicas:
                wait_until(lambda: ask(replica, "CLUSTER", "REPLICATE", cluster.id_of(master)) == "OK", 30, "the replica knows its master")
        wait_whole(cluster, shards)
        yield cluster, shards


def survive_killed_master(count: int, nodes: int) -> None:
    with few_shards(count, nodes) as (cluster, shards), contextlib.ExitStack() as stack:
        clients = [Appender(shard, cluster.tags_of(shard[0])[0]) for shard in shards]
        for client in clients:
            stack.callback(client.stop)
            client.wait_for_progress()
        dead, *survivors = shards[0]
        dead.kill()
        wait_until(lambda: any(field(node, "role") == "master" for node in survivors), 60, "a replica takes over")
        shards[0] = [*sorted(survivors, key=lambda node: field(node, "role") != "master"), dead]
        cluster.wait_ok()
        for client, shard in zip(clients, shards):
            client.wait_for_progress()
            client.check(shard[0])
        dead.start()
        wait_whole(cluster, shards)


@test("one master with two replicas is replaced when it is killed, loses no write, and comes back as a member")
def one_shard() -> None:
    survive_killed_master(1, 3)


@test("when one of two masters is killed, its replica takes over and both shards serve")
def two_shards() -> None:
    survive_killed_master(2, 4)
