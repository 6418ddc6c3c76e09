"""An address is not an identity: replication and slot migration deal only with the node that they mean, and erase no last copy."""
import contextlib
import os
import pathlib
import shutil
from collections.abc import Iterator

from harness import http
from harness.cluster import Cluster, take_all_slots
from harness.data_loss import KEYS, fill, keys_of, replication, shard, wait_healed, wait_refusal, wipe
from harness.netns import Network
from harness.one_shard import make_shard
from harness.peers import program
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.runner import equal, test, true
from harness.server import REDIS, SUBJECT, Server, free_port, must, redis, wait_until


def wait_error(replica: Server, text: str) -> None:
    wait_until(lambda: text in replication(replica, "master_link_last_error"), 30, f"the replica says '{text}'")


@contextlib.contextmanager
def replaced(node: Server, binary: str, cluster: bool, **options: object) -> Iterator[Server]:
    """The node is killed, and another server answers at its address."""
    node.kill()
    with Server(binary, port=node.port, cluster=cluster, repl_diskless_sync_delay=0, **options) as stranger:
        yield stranger


def return_empty_and_write(master: Server) -> None:
    master.kill()
    wipe(master)
    with master.start().connect() as c:
        wait_until(lambda: c.command("SET", "new", 1)[0] == "+", 30, "the master accepts writes")


def force_failover(replica: Server, master: Server) -> None:
    """The master votes only for a node that it knows as its replica, and sends its vote on its own link."""
    wait_until(lambda: len(must(replica, "CLUSTER", "LINKS")) == 2 and b" slave" in must(master, "CLUSTER", "NODES"), 30,
               "the master is in touch with its replica")
    must(replica, "CLUSTER", "FAILOVER", "FORCE")


def shard_of(binary: str, **options: object) -> Cluster:
    return Cluster(2, [binary, SUBJECT], create=False, repl_diskless_sync_delay=0, repl_ping_replica_period=1, **options)


@test("a cluster replica does not copy a Cairn, Redis or Valkey server at its master's address, and goes on when the master is back")
def _() -> None:
    for binary, is_cluster in ((SUBJECT, True), (SUBJECT, False), (REDIS, False), (program("valkey-server", "valkey-server"), True)):
        with shard_of(binary) as cluster:
            master, replica = cluster.nodes
            make_shard(cluster, fill)
            must(replica, "CONFIG", "SET", "replica-follow-empty-master", "yes")
            with replaced(master, binary, is_cluster) as stranger:
                wait_error(replica, "another node answers")
                equal([keys_of(replica), replication(replica, "data_loss_detected"), stranger.info("stats")["sync_full"]], [KEYS, "1", "0"])
            master.start()
            wait_linked(replica)
            equal([keys_of(replica), replication(replica, "data_loss_detected")], [KEYS, "0"])


@test("a replica whose user may run neither INFO nor CLUSTER MYID identifies its master on the cluster bus")
def _() -> None:
    user = "link on >secret +psync +replconf +ping"
    with shard_of(REDIS, user=user, masteruser="link", masterauth="secret") as cluster:
        master, replica = cluster.nodes
        make_shard(cluster, fill)
        with replaced(master, REDIS, True, user=user):
            wait_error(replica, "cannot identify the server")
            equal(keys_of(replica), KEYS)
        master.start()
        wait_linked(replica)


@test("a replica takes over from a master that returns with an empty directory, and the master's old files follow it later")
def _() -> None:
    with Cluster(6, replicas=1, cluster_allow_replica_migration="no") as cluster:
        master = cluster.owner_of("key")
        with master.connect() as c:
            equal(c.pipeline([("SET", "key", "kept"), ("WAIT", 1, 25000)])[1], (":", 1))
        replica = next(node for node in cluster.nodes if replication(node, "master_port") == str(master.port))
        with replaced(master, SUBJECT, True):
            wait_until(lambda: replication(replica, "role") == "master", 60, "the replica takes over")
        wait_healed(replica, master.start(), 1)


@test("a cluster replica keeps its data when a Redis master returns with its node id and with only new keys, and can take over")
def _() -> None:
    for appendonly in ("no", "yes"):
        with shard_of(REDIS, appendonly=appendonly) as cluster:
            master, replica = cluster.nodes
            make_shard(cluster, lambda _: None)
            fill(master)
            wait_caught_up(replica, master)
            replica.kill()
            return_empty_and_write(master)
            wait_refusal(replica.start())
            force_failover(replica, master)
            wait_healed(replica, master)


@test("a former master keeps the last copy when its successor has lost its disk, has taken writes and has restarted")
def _() -> None:
    with shard() as cluster:
        former, successor = cluster.nodes
        former.kill()                                     # an earlier loss, whose mark stays in the history of the good copy
        wipe(former)
        former.start()
        make_shard(cluster, fill)
        former.kill()
        must(successor, "CLUSTER", "FAILOVER", "TAKEOVER")
        return_empty_and_write(successor)                 # it knows of no replica
        successor.restart(kill=True)
        wait_refusal(former.start())
        wait_refusal(former.restart(kill=True))
        force_failover(former, successor)
        wait_healed(former, successor)


@test("CLUSTER REPLICATE replaces a replica's data with that of an empty master of another shard")
def _() -> None:
    with shard() as cluster:
        master, replica = cluster.nodes
        make_shard(cluster, fill)
        other = cluster.add_server()
        must(other, "CLUSTER", "MEET", "127.0.0.1", replica.port)
        with replica.connect() as c:
            wait_until(lambda: c.command("CLUSTER", "REPLICATE", cluster.id_of(other))[0] == "+", 30, "the replica knows the new node")
        wait_linked(replica)
        equal([keys_of(replica), keys_of(master)], [0, KEYS])


@test("outside a cluster, a replica refuses another server with keys at its master's address, until REPLICAOF names that address again")
def _() -> None:
    for make in (Server, redis):
        with Server() as master, Server(replicaof=["127.0.0.1", master.port]) as replica, make(repl_diskless_sync_delay=0) as other:
            fill(master)
            wait_linked(replica)
            wait_caught_up(replica, master)
            with Server() as its_replica, other.connect() as c:
                follow(its_replica, other)
                fill(other)
                equal(c.pipeline([("SET", "other", 1), ("WAIT", 1, 25000)])[1], (":", 1))
            other.stop()
            with replaced(master, other.binary, False, folder=other.folder) as stranger:
                wait_error(replica, "another server answers")
                wait_error(replica.restart(kill=True), "another server answers")
                equal(keys_of(replica), KEYS)
                follow(replica, stranger)
                equal(keys_of(replica), KEYS + 1)


@test("outside a cluster, a replica follows a promoted replica that has taken over the master's address")
def _() -> None:
    with Server() as master, Server() as replica, Server() as successor:
        fill(master)
        follow(replica, master)
        follow(successor, master)
        successor.stop()
        with replaced(master, SUBJECT, False, folder=successor.folder) as promoted:
            must(promoted, "SET", "new", 1)
            wait_until(lambda: keys_of(replica) == KEYS + 1, 30, "the replica follows")


@test("neither MIGRATE nor an atomic migration sends a slot's keys to a stranger at the target's address")
def _() -> None:
    for synchronous, binary, is_cluster in (("no", REDIS, False), ("no", SUBJECT, True), ("yes", SUBJECT, False)):
        with Cluster(2, create=False, cluster_node_timeout=600000, sync_replication=synchronous) as cluster, \
                cluster.nodes[0].connect() as c:
            source, target = cluster.nodes
            take_all_slots(c)
            wait_until(lambda: c.command("SET", "key", 1)[0] == "+", 30, "the source accepts writes")
            slot, target_id = c.must("CLUSTER", "KEYSLOT", "key"), cluster.id_of(target)
            c.must("CLUSTER", "MEET", "127.0.0.1", target.port)
            wait_until(lambda: target_id in cluster.table(source), 30, "the nodes meet")
            with replaced(target, binary, is_cluster) as stranger, stranger.connect() as s:
                if is_cluster:
                    take_all_slots(s)
                if c.command("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target_id)[0] == "+":
                    wait_until(lambda: b"failed" in c.must("CLUSTER", "GETSLOTMIGRATIONS")[0], 30, "the migration fails")
                reply = c.command("CLUSTER", "SETSLOT", slot, "MIGRATING", target_id)
                if synchronous == "yes":
                    true(b"another node answers" in reply[1], str(reply))
                else:
                    migrate = ("MIGRATE", "127.0.0.1", target.port, "key", 0, 25000)
                    for reply in (c.command(*migrate), c.pipeline([("MULTI",), migrate, ("EXEC",)])[2][1][0]):
                        true(b"not the node to which this slot is migrating" in reply[1], str(reply))
                equal([c.must("GET", "key"), keys_of(stranger)], [b"1", 0])


@test("a replica that its master does not know is unhealthy, and finishes its MEET after a restart")
def _() -> None:
    with Network(2) as network, Cluster(network=network, create=False, cluster_node_timeout=1000, metrics_port=free_port()) as cluster:
        master, new = cluster.nodes

        def health() -> tuple[int, str]:
            with new.namespace.inside():
                return http.get(new, "/health")

        with master.connect() as c:
            take_all_slots(c)
        new_id = cluster.id_of(new)
        network.close_bus_port(master, new)
        must(new, "CLUSTER", "MEET", master.host, master.port)
        with new.connect() as c:
            wait_until(lambda: c.command("CLUSTER", "REPLICATE", cluster.id_of(master))[0] == "+", 30, "the node knows its master")
        wait_until(lambda: (answer := health())[0] == 503 and "unknown to master" in answer[1], 30, "the health check names the cause")
        new.kill()
        wait_until(lambda: len(cluster.table(master)) == 1, 30, "the master gives up its handshake")
        network.close_bus_port(master, new, "del")
        new.start()
        wait_until(lambda: new_id in cluster.table(master) and health()[0] == 200, 30, "the master knows its replica")


@test("a replica keeps its data when its master starts on the volume of another server, however far that log goes")
def _() -> None:
    for was_replica in (False, True):
        with shard() as cluster, Server() as other:
            master, replica = cluster.nodes
            make_shard(cluster, fill)
            pathlib.Path(other.folder, "log", "restored").touch()         # a restore of long ago is no decision about this shard
            must(other.restart(), "SET", "other", "x" * 1000000)
            if was_replica:
                must(other, "REPLICAOF", "127.0.0.1", free_port())
            other.stop()
            master.kill()
            wipe(master)
            for name in ("log", "store"):
                shutil.move(os.path.join(other.folder, name), master.folder)
            master.start()
            wait_refusal(replica)


@test("a chained replica follows when an operator gives its master other data")
def _() -> None:
    with Server() as first, Server() as second, Server() as middle, Server() as last:
        fill(first)
        must(second, "SET", "other", 1)
        follow(middle, first)
        follow(last, middle)
        follow(middle, second)
        wait_until(lambda: keys_of(last) == 1, 30, "the last replica has the new data")
