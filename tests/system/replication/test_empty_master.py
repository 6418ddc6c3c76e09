"""A master that comes back with less data than its replica does not erase the replica."""
import glob
import os
import re
import subprocess

from harness.cluster import Cluster, cli
from harness.data_loss import CHECK, KEYS, fill, keys_of, replication, shard, wait_healed, wait_refusal, wipe
from harness.one_shard import make_shard
from harness.replicas import wait_caught_up, wait_linked
from harness.runner import equal, test, true
from harness.server import REDIS, SUBJECT, Server, redis, wait_until


@test("a cluster master that lost its disk hands over to the replica with the newest data and copies from it")
def _() -> None:
    with shard(3) as cluster:
        master, stale, newest = cluster.nodes
        make_shard(cluster, fill)
        stale.kill()
        with master.connect() as c:
            c.must("SET", "late", "1")
        wait_caught_up(newest, master)
        master.kill()
        wipe(master)
        stale.start()
        master.start()
        wait_healed(newest, master, KEYS + 1)
        wait_until(lambda: keys_of(stale) == KEYS + 1, 30, "the other replica follows")


@test("a cluster master that lost its disk waits for a replica that is down, also across restarts and with an older nodes.conf")
def _() -> None:
    with shard() as cluster:
        master, replica = cluster.nodes
        make_shard(cluster, fill)
        replica.kill()
        master.stop()
        wipe(master)
        with open(os.path.join(master.folder, "nodes.conf"), "r+") as f:
            text, found = re.subn(r" copyId \d+", "", f.read())
            equal(found, 1)
            f.seek(0)
            f.write(text)
            f.truncate()
        for _ in range(2):
            master.start()
            equal(replication(master, "data_loss_detected"), "1")
            with master.connect() as c:
                for words in (("GET", "key1"), ("SET", "key1", "x"), ("EVAL", "return redis.call('GET', KEYS[1])", 1, "key1")):
                    true(c.command(*words)[1].startswith(b"CLUSTERDOWN This master has lost data"), str(words))
                equal(c.command("FLUSHALL")[0], "-", "a write without keys would raise the master's offset")
            master.kill()
        master.start()
        replica.start()
        wait_healed(replica, master)


@test("a cluster master whose log was cut by cairn-check hands over, and serves again if nothing was cut")
def _() -> None:
    with shard() as cluster:
        master, replica = cluster.nodes
        make_shard(cluster, fill)
        with master.connect() as c:  # after the full sync's flush, so these are only in the log
            c.pipeline([("SET", f"late{i}", i) for i in range(10)])
        wait_caught_up(replica, master)
        log = os.path.join(master.folder, "log")
        for damaged in (False, True):
            master.kill()
            if damaged:
                with open(max(glob.glob(log + "/*.log")), "r+b") as f:
                    f.seek(f.read().index(b"late5"))
                    f.write(b"K")
            subprocess.run([CHECK, "log", "--fix", log], check=True, capture_output=True)
            master.start()
            if not damaged:
                wait_until(lambda: replication(master, "data_loss_detected") == "0", 30, "the master has all there is")
                equal(replication(master, "role"), "master")
        wait_healed(replica, master, KEYS + 10)


@test("CLUSTER FAILOVER TAKEOVER lets a master that lost data serve what it has")
def _() -> None:
    with shard() as cluster:
        master, replica = cluster.nodes
        make_shard(cluster, fill)
        replica.kill()
        master.kill()
        wipe(master)
        master.start()
        with master.connect() as c:
            c.must("CLUSTER", "FAILOVER", "TAKEOVER")
            equal(c.must("GET", "key1"), None)
            equal(c.command("CLUSTER", "FAILOVER", "TAKEOVER")[0], "-", "a second time")
        master.restart(kill=True)
        equal(replication(master, "data_loss_detected"), "0")
        wait_linked(replica.start())
        equal(keys_of(replica), 0, "the replica copies what the operator has chosen")


@test("a replica that restarts while its master is gone for good takes over with its data when an operator says so")
def _() -> None:
    for how in ("FORCE", "TAKEOVER"):
        with Cluster(6, replicas=1, cluster_node_timeout=2000) as cluster:
            master = cluster.owner_of("key")
            with master.connect() as c:
                c.must("SET", "key", "kept")
                equal(c.must("WAIT", 1, 25000), 1)
            replica = next(node for node in cluster.nodes if replication(node, "master_port") == str(master.port))
            master_id = cluster.id_of(master)
            replica.kill()
            master.kill()
            replica.start()
            with replica.connect() as c:
                true(c.command("CLUSTER", "FAILOVER")[0] == "-", "a planned failover needs the master")
                wait_until(lambda: "fail" in cluster.table(replica)[master_id]["flags"], 60, "the master is known to have failed")
                c.must("CLUSTER", "FAILOVER", how)
                wait_until(lambda: c.command("GET", "key") == ("$", b"kept"), 60, "it serves the key")


@test("the manual's procedures replace a disk and then a dead node")
def _() -> None:
    with shard() as cluster:
        first, second = cluster.nodes
        make_shard(cluster, fill)
        cli("-p", second.port, "CLUSTER", "FAILOVER")
        wait_until(lambda: replication(second, "role") == "master", 30, "the replica takes over")
        first.stop()
        wipe(first)
        first.start()
        wait_healed(second, first)

        dead = cluster.id_of(first)
        first.kill()
        new = cluster.add_server()
        cli("--cluster", "add-node", new.address, second.address, "--cluster-slave", "--cluster-master-id", cluster.id_of(second))
        wait_healed(second, new)
        for node in (second, new):
            cli("-p", node.port, "CLUSTER", "FORGET", dead)
            true(dead not in cluster.table(node), "the dead node is forgotten")


@test("a master that takes over the folder of a Redis cluster node has not lost data")
def _() -> None:
    with Cluster(2, binaries=[REDIS, REDIS], create=False, appendonly="no", repl_diskless_sync_delay=0,
                 repl_ping_replica_period=1) as cluster:
        master = cluster.nodes[0]
        make_shard(cluster, fill)
        with master.connect() as c:
            c.must("SAVE")
        master.kill()
        master.binary = SUBJECT
        master.start()
        equal((replication(master, "data_loss_detected"), keys_of(master)), ("0", KEYS))


@test("a replica follows a master that comes back with another history and with its data, however long it loads")
def _() -> None:
    with redis(appendonly="no", requirepass="secret", repl_diskless_sync_delay=0) as master, \
            Server(replicaof=["127.0.0.1", master.port], masterauth="secret") as replica:
        fill(master)
        wait_until(lambda: keys_of(replica) == KEYS, 30, "the first copy")
        with master.connect() as c:
            c.must("CONFIG", "SET", "appendonly", "yes")  # an append-only file does not keep the replication id
        wait_until(lambda: master.info()["aof_rewrite_in_progress"] == master.info()["aof_rewrite_scheduled"] == "0", 30, "it is written")
        master.restart(appendonly="yes", key_load_delay=3000, loading_process_events_interval_bytes=1024)
        wait_until(lambda: replication(replica, "master_replid") == replication(master, "master_replid"), 30, "the replica follows")
        equal(keys_of(replica), KEYS)


@test("a replica keeps its data when its master comes back empty, until REPLICAOF or the directive says otherwise")
def _() -> None:
    for make in (Server, redis):
        with make(repl_diskless_sync_delay=0) as master, Server(replicaof=["127.0.0.1", master.port]) as replica:
            fill(master)
            wait_until(lambda: keys_of(replica) == KEYS and replication(replica, "master_link_status") == "up", 30, "the first copy")
            master.kill()
            wipe(master)
            master.start()
            wait_refusal(replica)
            with master.connect() as c:
                c.must("SET", "new", "1")
            replica.kill()
            if make is Server:  # it no longer says that it was started without keys
                master.restart()
            wait_refusal(replica.start())
            with replica.connect() as c:
                c.must(*(("REPLICAOF", "127.0.0.1", master.port) if make is Server else
                         ("CONFIG", "SET", "replica-follow-empty-master", "yes")))
            wait_linked(replica)
            equal((keys_of(replica), replication(replica, "data_loss_detected")), (1, "0"))
