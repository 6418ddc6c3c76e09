"""Data folders that a released build wrote (tests/released) open whole, and again behind a restart by this build."""
from harness import moving, released
from harness.cluster import Cluster
from harness.runner import equal, skip, test, true
from harness.server import subject_is_redis, wait_until


def same(found, told, what):
    """Two {key: description}: says which keys differ."""
    different = sorted(k for k in set(found) | set(told) if found.get(k) != told.get(k))
    true(not different, f"{what}: {len(different)} keys differ: " + "; ".join(
        f"{k!r} was {told.get(k)}, is {found.get(k)}" for k in different[:4]))


def whole(server, told, what):
    found = released.databases_of(server)
    equal(sorted(found), sorted(told["databases"]), f"{what}: databases that hold something")
    for number, keys in told["databases"].items():
        same(found[number], keys, f"{what}, database {number}")
    with server.connect() as c:
        for number in range(released.DATABASES):
            c.must("SELECT", number)
            equal(c.must("DBSIZE"), len(told["databases"].get(str(number), {})), f"{what}: DBSIZE of database {number}")


def opens(name):
    if subject_is_redis():
        skip("a folder of Cairn's")
    told = released.contents()[name]
    server, = released.servers(released.contents(), name)
    with server:
        whole(server, told, name)
        for kill in (False, True):
            with server.connect() as c:
                c.must("SELECT", 0)
                equal(c.must("INCR", "writes of today"), 1)
                c.must("DEL", "writes of today")
            server.restart(kill=kill)
            whole(server, told, f"{name}, restarted after {'kill -9' if kill else 'a clean stop'}")


@test("a released build's folder of several databases and every type opens whole after its clean stop")
def _():
    opens("standalone-stopped")


@test("a released build's folder of several databases and every type opens whole after its kill -9")
def _():
    opens("standalone-killed")


@test("a released build's log is replayed from compressed segments")
def _():
    opens("log-sealed")


@test("a released build's replica has everything by itself, and goes on with its primary without a full sync")
def _():
    if subject_is_redis():
        skip("a folder of Cairn's")
    told = released.contents()
    primary, replica = released.servers(told, "primary", "replica")
    with replica:
        whole(replica, told["replica"], "the replica alone")
        with primary:
            whole(primary, told["primary"], "the primary")
            wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 60, "the replica follows")
            equal(primary.info("stats")["sync_full"], "0", "full syncs")
            with primary.connect() as c:
                c.must("SET", "new", "today")
                equal(c.must("WAIT", 1, 30000), 1, "replicas that have the new write")
                c.must("DEL", "new")
                equal(c.must("WAIT", 1, 30000), 1, "replicas that have the deletion")
            whole(replica, told["replica"], "the replica behind its primary")


def without_times(keys):
    """MIGRATE sends how long a key has still to live: each journey adds its own time to the expiry."""
    return {key: [kind, expiry != "-1", digest] for key, (kind, expiry, digest) in ((k, what.split()) for k, what in keys.items())}


def keys_in_cluster(nodes):
    """Everything that the masters hold; no key on two of them."""
    found = {}
    for node in nodes:
        with node.connect() as c:
            mine = released.keys_of(c)
        true(not set(found) & set(mine), f"on two nodes: {sorted(set(found) & set(mine))[:5]}")
        found.update(mine)
    return found


@test("a released build's cluster, killed in two moves of slots: the same nodes, epochs and open slots, and no key is lost", seconds=240)
def _():
    if subject_is_redis():
        skip("a folder of Cairn's")
    told, names = released.contents(), ("cluster-source", "cluster-target", "cluster-replica")
    with Cluster(0, create=False) as c:
        c.nodes = released.servers(told, *names)
        source, target, replica = c.nodes
        for node in c.nodes:
            node.start()
        for _ in range(2):                                   # as it was left, and behind a restart by this build
            c.wait_ok()
            for node, name in zip(c.nodes, names):
                equal(released.cluster_rows(node), told[name]["rows"], f"the cluster as {name} knows it")
                wait_until(lambda node=node, name=name: moving.text(node, "CLUSTER", "COUNTKEYSINSLOT", moving.SLOT) == told[name]["open"],
                           30, f"{name} has its part of the open slot")
            moving.dropped(c, target, (0, 99))
            for node in c.nodes:
                node.restart(kill=True)
        c.wait_ok()
        moving.move_keys(source, target)
        for node in (target, source):
            equal(moving.text(node, "CLUSTER", "SETSLOT", moving.SLOT, "NODE", c.id_of(target)), "OK")
        c.wait_ok()
        same(without_times(keys_in_cluster((source, target))), without_times(told["cluster-source"]["cluster"]), "the cluster")
        wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 60, "the replica follows")
