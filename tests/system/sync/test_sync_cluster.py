"""Synchronous shards in a real cluster: each row of the table of failures, planned failovers, and turning the mode on and off."""
import contextlib
import itertools
import os
import pathlib
import re
import shutil
import time
from typing import Iterator

from harness.cluster import Cluster
from harness.in_sync import PATIENT_MS, Appender, ask, field, impatient, wait_field, wait_in_sync
from harness.netns import Network
from harness.released import released_server
from harness.replicas import wait_caught_up, wait_linked
from harness.runner import equal, test, true
from harness.server import REDIS, SUBJECT, Server, wait_until
from harness.shards import fail_over, pairs, ready, six

TERM_MAX = (1 << 62) - 1        # SYNC_TERM_MAX


class Shard:
    """One shard of a cluster with three masters and three replicas, and a client that appends to a list there."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.master, self.replica = pairs(cluster)[0]
        self.key = cluster.tags_of(self.master)[0]
        self.client = Appender([self.master, self.replica], self.key)
        self.client.wait_for_progress()

    def swap(self) -> None:
        self.master, self.replica = self.replica, self.master

    def wait_whole(self) -> None:
        wait_in_sync(self.master, self.replica)
        self.cluster.wait_ok()
        self.client.wait_for_progress()


@contextlib.contextmanager
def shard(sync_replication: str = "yes", **options: object) -> Iterator[Shard]:
    with six(sync_replication=sync_replication, sync_replica_timeout=PATIENT_MS, **options) as cluster:
        ready(cluster)
        for master, replica in pairs(cluster) if sync_replication == "yes" else []:
            wait_in_sync(master, replica)
        s = Shard(cluster)
        try:
            yield s
            s.client.check(s.master)
        finally:
            s.client.stop()


def add_replica(cluster: Cluster, master: Server, binary: str | None = None, **options: object) -> Server:
    node: Server = cluster.add_server(binary, cluster_node_timeout=2000, **options)
    equal(ask(node, "CLUSTER", "MEET", "127.0.0.1", master.port), "OK")
    wait_until(lambda: ask(node, "CLUSTER", "REPLICATE", cluster.id_of(master)) == "OK", 30, "the new node knows its master")
    return node


@test("a replica takes over from a killed master, which comes back as a member; so does a master without its disk")
def master_dies() -> None:
    with shard() as s:
        for lost in ((), ("log", "store")):
            s.master.kill()
            wait_field(s.replica, "role", "master")
            s.client.wait_for_progress()
            equal(field(s.replica, "sync_members"), "1")
            for name in lost:
                shutil.rmtree(f"{s.master.folder}/{name}")
            s.master.start()
            s.swap()
            s.wait_whole()


@test("a master that restarts at once goes on in a new term, and a whole cluster resumes after kill -9 of every node")
def restarts() -> None:
    with shard(cluster_node_timeout=8000) as s:
        for victims in ([s.master], s.cluster.nodes):
            term = int(field(s.master, "sync_term"))
            for node in victims:
                node.kill()
            for node in victims:
                node.start()
            s.client.wait_for_progress()
            if field(s.master, "role") != "master":
                s.swap()
            s.wait_whole()
            true(int(field(s.master, "sync_term")) > term, "the term has risen")


@test("a member that has lost the end of its log gets the acknowledged writes back, also if the other member was killed too")
def shortened_log() -> None:
    with shard() as s:
        for turn, (role, kills_both) in enumerate(itertools.product(("master", "replica"), (False, True))):
            victim, key = getattr(s, role), f"{{{s.key}}}{turn}"
            lost = [f"turn{turn}-write{i}" for i in range(10)]
            for value in lost:
                true(ask(s.master, "RPUSH", key, value).isdigit(), "the write is acknowledged")
            killed = [s.replica, s.master] if kills_both else [victim]
            if kills_both:
                s.master.pause()                                     # or it would drop the replica from the set
            for node in killed:
                node.kill()
            segment = max(pathlib.Path(victim.folder, "log").glob("*.log"))
            os.truncate(segment, segment.read_bytes().index(lost[-1].encode()))
            for node in killed:
                node.start()
            s.client.wait_for_progress()
            if field(s.master, "role") != "master":
                s.swap()
            s.wait_whole()
            for node in (s.master, s.replica):
                with node.connect() as c:
                    c.must("READONLY")
                    equal(c.must("LRANGE", key, 0, -1), [value.encode() for value in lost], f"after the {role}'s loss in turn {turn}")


@test("a dropped replica is never promoted: the shard waits for its master, or for SYNCSET RESET")
def dropped_replica() -> None:
    with shard() as s:
        for reset in (False, True):
            s.replica.pause()
            with impatient(s.master):
                wait_field(s.master, "sync_members", 1)
            s.client.wait_for_progress()
            if reset:
                s.client.check(s.master)
            s.master.kill()
            s.replica.resume()
            wait_field(s.replica, "sync_is_member", 0)               # it learns this from the witnesses when it stands
            for way in ("FORCE", "TAKEOVER"):
                equal(ask(s.replica, "CLUSTER", "FAILOVER", way)[:27], "-ERR not in the in-sync set")
            equal(field(s.replica, "role"), "slave")
            if not reset:
                s.master.start()
                s.wait_whole()
        s.replica.restart()                                          # it must now outwait a lease that it may have granted
        wait_field(s.replica, "sync_state", "on")
        equal(ask(s.replica, "SYNCSET", "RESET"), "OK")
        equal([field(s.replica, name) for name in ("role", "sync_state", "sync_members", "sync_is_member")], ["master", "on", "1", "1"])
        s.swap()
        s.client = Appender([s.master], f"{{{s.key}}}after")
        s.client.wait_for_progress()
        s.replica.start()
        s.wait_whole()


@test("SYNCSET RESET answers with an error if the node leaves its shard first, or if it gets no term in time", seconds=180)
def reset_fails() -> None:
    with six(sync_replication="yes", sync_replica_timeout=PATIENT_MS) as cluster:
        ready(cluster)
        master, replica = pairs(cluster)[0]
        wait_in_sync(master, replica)
        replica.kill()
        wait_field(master, "sync_members", 1)
        nodes_conf = pathlib.Path(replica.folder, "nodes.conf")      # with this promise a reset never ends, so the test needs no race
        nodes_conf.write_text(re.sub(r"\*\d+/", f"*{TERM_MAX}/", nodes_conf.read_text()))
        replica.start()
        wait_field(replica, "sync_state", "on")
        with replica.connect(timeout=90) as c:
            kind, text = c.command("SYNCSET", "RESET")
            equal((kind, text[:33]), ("-", b"ERR the reset is not complete yet"))
            equal(field(replica, "role"), "slave")
        replica.restart(kill=True)
        wait_field(replica, "sync_state", "on")
        log = pathlib.Path(replica.log_path)
        with replica.connect(timeout=90) as c:
            c.send("SYNCSET", "RESET")
            wait_until(lambda: log.read_text().count("SYNCSET RESET user request accepted") == 2, 30, "the reset has begun")
            equal(ask(replica, "CLUSTER", "RESET"), "OK")
            kind, text = c.read()
            equal((kind, text[:33]), ("-", b"ERR the in-sync set was not reset"))
        wait_field(replica, "sync_term", 1)                          # it leads a new set at once, which must not pass for the reset


@test("CLUSTER FAILOVER, FORCE, TAKEOVER and SHUTDOWN FAILOVER lose no write")
def planned() -> None:
    with shard() as s:
        for way in ((), ("FORCE",), ("TAKEOVER",)):
            wait_field(s.replica, "sync_is_member", 1)
            fail_over(s.replica, *way)
            s.swap()
            s.wait_whole()
        with s.master.connect() as c:
            c.send("SHUTDOWN", "FAILOVER")
            equal(s.master.wait_end(), 0)
        s.master.start()
        s.swap()
        s.wait_whole()


@test("with sync-min-copies 2 the shard stops without its replica, and goes on with a new one")
def two_copies() -> None:
    with shard(sync_min_copies=2) as s:
        s.replica.kill()
        with impatient(s.master):
            wait_field(s.master, "sync_state", "stalled")
            equal(ask(s.master, "LLEN", s.key), "-NOREPLICAS Not enough in-sync copies")
        s.replica = add_replica(s.cluster, s.master)                 # its own directive is off
        wait_in_sync(s.master, s.replica)
        s.client.wait_for_progress()


@test("the mode is turned on in a running cluster, outlasts a failover to a node without the directive, and is turned off")
def on_and_off() -> None:
    with shard(sync_replication="no") as s:
        for node in s.cluster.nodes:
            with open(f"{node.folder}/nodes.conf") as f:
                true("sync" not in f.read(), "nodes.conf is as it always was")
        equal(ask(s.master, "CONFIG", "SET", "sync-replication", "yes"), "OK")
        s.wait_whole()
        equal(s.client.unknown, 0, "closed connections")
        equal(sorted(field(node, "sync_state") for node in s.cluster.nodes), ["off"] * 4 + ["on"] * 2)
        s.master.kill()
        wait_field(s.replica, "role", "master")
        s.master.start()
        s.swap()
        s.wait_whole()
        equal(ask(s.master, "CONFIG", "SET", "sync-replication", "no"), "OK")
        for node in (s.master, s.replica):
            wait_field(node, "sync_state", "off")
        wait_linked(s.replica)
        s.replica.pause()
        s.client.wait_for_progress()
        s.replica.resume()


@test("a master that is cut off and told to turn the mode off acknowledges nothing, and its successor keeps the guarantee")
def off_while_cut_off() -> None:
    with Network(6) as net, shard(network=net) as s:
        others = [node for node in s.cluster.nodes if node is not s.master]
        net.partition(others, [s.master])
        equal(ask(s.master, "CONFIG", "SET", "sync-replication", "no"), "OK")
        true(field(s.master, "sync_state") in ("stopping", "stalled"), "the mode is neither on nor off")
        wait_field(s.replica, "role", "master", 60)
        s.master.kill()
        s.client.wait_for_progress()
        s.master.start()                                             # it has no term now, and only its own record to go by
        wait_field(s.master, "sync_state", "stalled")
        equal(ask(s.master, "RPUSH", s.key, 0)[:12], "-CLUSTERDOWN")
        net.heal()
        s.swap()
        s.wait_whole()


@test("a replica with cluster-replica-no-failover follows without joining, and a Redis node of the cluster is refused")
def outsiders() -> None:
    with shard() as s:
        remote = add_replica(s.cluster, s.master, cluster_replica_no_failover="yes")
        peer = add_replica(s.cluster, s.master, REDIS)
        wait_linked(remote)
        wait_until(lambda: "NOTERM This shard is synchronous" in peer.log_tail(200), 30, "Redis is told why it gets no data")
        s.client.check(s.master)
        wait_caught_up(remote, s.master)
        equal([field(remote, "sync_is_member"), field(peer, "master_link_status")], ["0", "down"])
        wait_in_sync(s.master, s.replica)


@test("while the mode is starting, a node of the cluster gets data without the record only if it is a replica that cannot keep one")
def unknown_replica() -> None:
    def psync(port: int) -> str:
        with master.connect() as c:
            c.must("REPLCONF", "listening-port", port)
            c.send("PSYNC", "?", -1)
            return str(c.line().lstrip(b"\n")[1:])  # a master sends line feeds while it prepares a full sync

    with six(sync_replication="no") as cluster:
        ready(cluster)
        (master, replica), (_, stranger) = pairs(cluster)[:2]
        old = add_replica(cluster, master, REDIS)                    # the state stays at starting
        wait_until(lambda: cluster.id_of(old) in ask(master, "CLUSTER", "REPLICAS", cluster.id_of(master)), 30, "the master knows it")
        equal(ask(master, "CONFIG", "SET", "sync-replication", "yes"), "OK")
        wait_field(master, "sync_state", "starting")
        true("NOTERM" in psync(stranger.port), "the replica of another master is refused")
        wait_until(lambda: "NOTERM" in psync(replica.port), 30, "a replica that has shown that it could announce itself is refused")
        true("FULLRESYNC" in psync(old.port), "a Redis replica is served")


@test("the mode is not on while a node that took the master's data unnoticed could be elected without the record")
def unnoticed_replica() -> None:
    with Network(6) as net, six(sync_replication="no", sync_replica_timeout=PATIENT_MS, network=net) as cluster:
        ready(cluster)
        (master, replica), (_, stranger) = pairs(cluster)[:2]
        stranger_id = cluster.id_of(stranger)
        net.cut_bus(master, stranger)
        equal(ask(stranger, "CLUSTER", "REPLICATE", cluster.id_of(master)), "OK")
        wait_field(master, "connected_slaves", "2")
        wait_linked(stranger)
        net.cut(master, stranger)
        wait_until(lambda: re.search(rf"{stranger_id} \S+ slave,fail", ask(master, "CLUSTER", "NODES")), 30, "the master misses the node")
        equal(ask(master, "CONFIG", "SET", "sync-replication", "yes"), "OK")
        wait_field(master, "sync_members", "2")
        wait_field(master, "sync_witnesses", "3")
        time.sleep(1)                                                # ten ticks, in each of which the master could mark the record
        equal([field(master, "sync_state"), field(stranger, "sync_state")], ["starting", "off"])
        net.join(master, stranger)
        net.cut_bus(master, stranger, "del")
        wait_field(master, "sync_state", "on")
        true(field(stranger, "sync_state") != "off", "the node has the record")
        wait_in_sync(master, replica, stranger)


@test("during a rolling upgrade the state stays at starting, and the promise begins when the last old node is gone", seconds=900)
def rolling_upgrade() -> None:
    with Cluster(6, [released_server()] * 6, replicas=1, cluster_node_timeout=2000) as cluster:
        ready(cluster)
        s = Shard(cluster)

        def upgrade(node: Server) -> None:
            node.binary = SUBJECT
            node.restart()
            ready(cluster)
            cluster.wait_ok()

        for _, replica in pairs(cluster):
            upgrade(replica)
            fail_over(replica)
            ready(cluster)
        s.swap()
        equal(ask(s.master, "CONFIG", "SET", "sync-replication", "yes", "sync-replica-timeout", PATIENT_MS), "OK")
        wait_field(s.master, "sync_witnesses", 3)
        s.client.wait_for_progress()
        wait_linked(s.replica)
        equal([field(s.master, "sync_state"), field(s.master, "sync_members")], ["starting", "1"])
        upgrade(s.replica)
        s.wait_whole()
        s.master.kill()
        s.swap()
        s.client.wait_for_progress()
        s.client.check(s.master)
