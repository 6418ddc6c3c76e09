"""CLUSTERSCAN: one cursor for the keys of all nodes."""
from harness import peers
from harness.cluster import Cluster, take_all_slots
from harness.resp import Connection, expect, plain
from harness.runner import equal, test
from harness.server import Server, wait_until

KEYS = [f"key:{i}".encode() for i in range(1500)] + [f"{{a}}:{i}".encode() for i in range(500)]
SLOT_A = 15495


def pages(port, *options, cursor=b"0"):
    """(cursor, keys) of each page; follows MOVED, as a cluster client does."""
    while True:
        with Connection(port) as c:
            reply = c.command("CLUSTERSCAN", cursor, *options)
        if reply[0] == "-":
            equal(reply[1][:5], b"MOVED", reply[1].decode())
            port = int(reply[1].rsplit(b":", 1)[1])
            continue
        cursor, keys = plain(reply)
        yield cursor, keys
        if cursor == b"0":
            return


def scan(port, *options, cursor=b"0"):
    return sorted(key for _, keys in pages(port, *options, cursor=cursor) for key in keys)


def fill(nodes):
    for node in nodes:                                        # each takes its own and redirects the others
        with node.connect() as c:
            c.pipeline([("SET", key, "v") for key in KEYS])


@test("CLUSTERSCAN returns every key once, though a slot moves and its node restarts in the middle of it")
def _():
    with Cluster(3) as cluster:
        fill(cluster.nodes)
        source, target = cluster.owner(SLOT_A), cluster.owner(0)
        found, inside = [], 0
        for _, keys in pages(target.port, "COUNT", 40):
            found += keys
            inside += any(key.startswith(b"{a}") for key in keys)
            if inside == 3:
                with source.connect() as c:
                    c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT_A, SLOT_A, "NODE", cluster.id_of(target))
                wait_until(lambda: cluster.agree() and cluster.owner(SLOT_A) is target, 60, "the slot has moved")
            if inside == 6:
                target.restart()
                cluster.wait_ok()
        equal((sorted(found), inside > 6), (sorted(KEYS), True))


@test("CLUSTERSCAN says TRYAGAIN while the keys of its slot may be on two nodes")
def _():
    with Cluster(3) as cluster, cluster.owner(SLOT_A).connect() as c:
        c.must("SET", "a", "1")
        c.must("CLUSTER", "SETSLOT", SLOT_A, "MIGRATING", cluster.id_of(cluster.owner(0)))
        cursor, keys = c.must("CLUSTERSCAN", "0-{foo}-0")
        equal((c.must("CLUSTER", "KEYSLOT", cursor), keys), (SLOT_A, []))
        expect(c, [(f"CLUSTERSCAN {cursor.decode()}", "-TRYAGAIN Slot 15495 is being migrated"),
                   ("CLUSTER SETSLOT 15495 STABLE", "+OK"),
                   (f"CLUSTERSCAN {cursor.decode()}", '["0", ["a"]]')])


@test("CLUSTERSCAN needs a cluster")
def _():
    with Server() as server, server.connect() as c:
        expect(c, [("CLUSTERSCAN 0", "-ERR This instance has cluster support disabled")])


@test("CLUSTERSCAN has the results and errors of Valkey 9, and takes its cursors")
def _():
    with peers.valkey9(cluster=True) as reference, Server(cluster=True) as subject:
        both = subject, reference
        connections = [s.connect() for s in both]
        for c in connections:
            take_all_slots(c)
            c.must("RPUSH", "list", "x")
        fill(both)
        for options in ("", "MATCH {a}:1*", "MATCH key:7", "MATCH *7", "MATCH {?}*", "MATCH {}*", "TYPE list", "SLOT 15495",
                        "SLOT 15495 MATCH *9", "SLOT 3 MATCH {a}*"):
            equal(*(scan(s.port, "COUNT", 100, *options.split()) for s in both), options)
        for words in ("5", "0-{a}-x", "0 SLOT 16384", "0 SLOT 1 SLOT 1", "0-{a}-0 SLOT 1", "0 COUNT 0", "0 COUNT",
                      "0-{a}-0 MATCH {b}*"):
            equal(*(c.command("CLUSTERSCAN", *words.split()) for c in connections), words)
        theirs = connections[1].must("CLUSTERSCAN", "0-{a}-0", "SLOT", SLOT_A)[0]
        equal(scan(subject.port, "SLOT", SLOT_A, cursor=theirs), scan(reference.port, "SLOT", SLOT_A))
