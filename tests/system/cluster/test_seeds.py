"""cluster-seeds: a node joins its cluster by itself, founds none, and merges none."""
from harness.http import metrics
from harness.runner import equal, test, true
from harness.seeded import (SERVICE, assign_slots, expect, expect_keys, expect_shards, expect_state, id_of, log_of, pods, rows_of,
                            write_keys)
from harness.server import Server, must, redis


@test("nodes wait for their name and for a founder, and find each other again when all addresses have changed", seconds=300)
def _() -> None:
    with pods() as p:
        nodes = [p.add() for _ in range(3)]
        expect_state(nodes, "seeds", "searching", SERVICE)
        p.publish(nodes)
        for node in nodes:
            expect_state([node], "seeds", "searching", "127.0.0.99")
            equal([row[8:] for row in rows_of(node).values()], [[]], "it is alone and has no slots")
            equal(node.readiness(), "not joined")
        assign_slots(nodes)
        expect_shards(nodes, 1, 1, 1)
        write_keys(nodes)
        for addresses in ([12, 13, 11], [21, 22, 23]):
            for node in nodes:
                node.stop()
            for node, last in zip(nodes, addresses):
                node.start_at(last)
            p.publish(nodes)
            expect_shards(nodes, 1, 1, 1)
            expect_keys(nodes, 1)
        true(any("seeds_located" in log_of(node) for node in nodes), "the seeds have shown the addresses")


@test("two clusters with the same seeds stay apart, and a new node joins neither until the seeds agree")
def _() -> None:
    with pods() as p:
        one, other, new = p.add(), p.add(), p.add()
        for node in (one, other):
            assign_slots([node])
            write_keys([node])
        p.publish([one, other, new])
        for node in (one, other, new):
            expect_state([node], "seeds", "refused", "different clusters" if node is new else "another cluster")
        equal([len(rows_of(node)) for node in p.all], [1, 1, 1])
        must(new, "CONFIG", "SET", "cluster-seeds", one.address)
        expect_shards([one, new], 1)
        equal(len(rows_of(other)), 1)


@test("an empty node is ready only as a spare, and a node that was reset stays out")
def _() -> None:
    with pods() as p:
        master, replica, spare = nodes = [p.add() for _ in range(3)]
        equal(p.add(cluster_seeds=None).readiness(), "ready", "without the directives, the probe is as before")
        p.publish(nodes)
        assign_slots([master])
        expect_shards(nodes, 1)
        expect(nodes, lambda: [node.readiness() for node in nodes] == ["ready"] + ["needed as a copy"] * 2, "only the master is ready")
        must(replica, "CLUSTER", "REPLICATE", id_of(master))
        expect(nodes, lambda: all(node.readiness() == "ready" for node in nodes), "all are ready")
        must(master, "CLUSTER", "FORGET", id_of(replica))
        expect_state([replica], "seeds", "removed", "forgotten")
        equal((replica.readiness(), replica.info("replication")["role"]), ("not joined", "slave"))
        must(replica, "CLUSTER", "RESET", "HARD")
        expect_state([replica], "seeds", "removed", "has been reset")
        equal(len(rows_of(replica)), 1)
        must(replica, "CONFIG", "SET", "cluster-seeds", SERVICE)
        expect_shards(nodes, 1)


@test("a node stops while its name service and a seed are silent")
def _() -> None:
    with pods() as p:
        frozen = p.add()
        frozen.pause()
        p.hosts.stall()
        named, addressed = p.add(), p.add(cluster_seeds=frozen.address)
        expect_state([named], "seeds", "searching", "the name service does not answer")
        expect_state([addressed], "seeds", "searching", "timed out")
        equal((named.stop(), addressed.stop()), (0, 0))


@test("a node joins through a Redis seed once it has the password")
def _() -> None:
    with pods() as p, redis(cluster=True, requirepass="secret") as seed:
        must(seed, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        with Server(cluster=True, cluster_seeds=seed.address, metrics_port=p.port) as node:
            expect_state([node], "seeds", "searching", "NOAUTH")
            must(node, "CONFIG", "SET", "masterauth", "secret")
            expect_state([node], "seeds", "joined")
            true(id_of(seed) in rows_of(node), "it knows the seed")
            equal(metrics(node)["cairn_seeds_info"], {(("state", "joined"), ("reason", "")): 1})


@test("malformed seeds are refused, and so are seeds and self-repair outside a cluster")
def _() -> None:
    with pods() as p, p.add().connect() as c, Server() as single, single.connect() as outside:
        for seeds in ("a.test:0", "a.test:65536", "a.test:", ":7000", "a.test,b.test", "[::1", "a" * 300, "a.test " * 65):
            equal(c.command("CONFIG", "SET", "cluster-seeds", seeds)[0], "-", seeds)
        good = f"a.test b.test:7000 ::1 [::1] [::1]:{p.port}"
        c.must("CONFIG", "SET", "cluster-seeds", good)
        c.must("CONFIG", "REWRITE")
        equal(must(p.all[0].restart(), "CONFIG", "GET", "cluster-seeds")[1].decode(), good)
        for name, value in (("cluster-seeds", "a.test"), ("cluster-repair", "yes")):
            true(b"needs cluster-enabled" in outside.command("CONFIG", "SET", name, value)[1], name)
