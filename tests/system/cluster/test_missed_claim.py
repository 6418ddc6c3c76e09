"""A master that dies for good directly after its config epoch or its slots have changed is still replaced, with all its slots."""
from harness.cluster import Cluster
from harness.runner import equal, skip, test
from harness.server import Server, subject_is_redis, wait_until
from harness.shards import TIMEOUT_MS, fill, pairs, read_back, ready, role, six, sync

MOVED_SLOTS = 100


def quiet_cluster() -> Cluster:
    """With a long node timeout, regular PINGs rarely bring the news to the replica in time."""
    if subject_is_redis():
        skip("Redis does not tell a candidate what it has missed")
    return six(cluster_node_timeout=60000)


def kill_and_check(cluster: Cluster, master: Server, replica: Server) -> None:
    slots = [(first, last) for first, last, port, _ in cluster.slot_map(master) if port == master.port]
    sync(master, replica)
    master.kill()
    for node in cluster.nodes:
        if node is not master:
            with node.connect() as c:
                c.must("CONFIG", "SET", "cluster-node-timeout", TIMEOUT_MS)
    wait_until(lambda: [(first, last) for first, last, port, _ in cluster.slot_map(replica) if port == replica.port] == slots,
               30, "the replica has all slots of its master")
    cluster.wait_ok()
    read_back(replica.port)


@test("a master that dies directly after it has taken a new config epoch is replaced", seconds=180)
def _() -> None:
    with quiet_cluster() as cluster:
        ready(cluster)
        fill(cluster)
        master, replica = min(pairs(cluster), key=lambda pair: int(cluster.info(pair[0])["cluster_my_epoch"]))
        voter = next(other for other, _ in pairs(cluster) if other is not master)
        with master.connect() as c:
            word, epoch = c.must("CLUSTER", "BUMPEPOCH").decode().split()
            c.must("CLUSTER", "MEET", "127.0.0.1", voter.port)      # this message carries the epoch
        equal(word, "BUMPED")
        wait_until(lambda: (cluster.id_of(master), epoch) in cluster.epochs(voter), 60, "the voter knows the epoch")
        kill_and_check(cluster, master, replica)


@test("a master that dies directly after redis-cli has moved slots to it is replaced for all of them, the empty ones too", seconds=180)
def _() -> None:
    with quiet_cluster() as cluster:
        ready(cluster)
        fill(cluster)
        (master, replica), (source, _), _ = pairs(cluster)
        cluster.cli("--cluster", "reshard", master.address, "--cluster-from", cluster.id_of(source), "--cluster-to", cluster.id_of(master),
                    "--cluster-slots", MOVED_SLOTS, "--cluster-yes")
        kill_and_check(cluster, master, replica)


@test("a master that dies directly after SETSLOT NODE, which no other node gets, is replaced for that slot and returns as a replica",
      seconds=180)
def _() -> None:
    with quiet_cluster() as cluster:
        ready(cluster)
        fill(cluster)
        source = cluster.owner_of("key:0")
        master, replica = next(pair for pair in pairs(cluster) if pair[0] is not source)
        with master.connect() as to, source.connect() as away:
            to.must("CLUSTER", "BUMPEPOCH")     # a new epoch at the end of the import would be announced at once
            cluster.wait_ok()
            slot = to.must("CLUSTER", "KEYSLOT", "key:0")
            to.must("CLUSTER", "SETSLOT", slot, "IMPORTING", cluster.id_of(source))
            away.must("CLUSTER", "SETSLOT", slot, "MIGRATING", cluster.id_of(master))
            away.must("MIGRATE", "127.0.0.1", master.port, "", 0, 30000, "KEYS", *away.must("CLUSTER", "GETKEYSINSLOT", slot, 100))
            to.must("CLUSTER", "SETSLOT", slot, "NODE", cluster.id_of(master))
        kill_and_check(cluster, master, replica)
        master.start()
        wait_until(lambda: role(master) == "slave", 30, "the former master follows its replica")
