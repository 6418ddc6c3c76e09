"""The changes of slot moves are marked in the log, so a file of lost writes has only those of clients."""
import pathlib
import re

from harness.cluster_tool import tool
from harness.regions import RegionCluster, RegionNode, slot_of
from harness.resp import encode
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until

SLOT = slot_of("b")     # of the first of two shards
OLD = {f"{{b}}{i}".encode(): b"old" * (1 if i else 100000) for i in range(600)}     # a long value moves as commands, and not as a row


def saved(node: RegionNode, kind: str) -> bytes:
    return b"".join(path.read_bytes() for path in pathlib.Path(node.folder).glob(f"lost-{kind}-*.resp"))


def keys_in(commands: bytes) -> set[bytes]:
    return set(re.findall(rb"\{b\}\w+", commands))


def replay(server: Server, commands: bytes) -> None:
    with server.connect() as c:
        c.send_raw(commands + encode(["ECHO", "end"]))
        while (reply := c.read()) != ("$", b"end"):
            true(reply[0] != "-", str(reply))


def fill(node: RegionNode) -> None:
    must(node, "MSET", *(word for pair in OLD.items() for word in pair))


def expect_old_keys(server: Server) -> None:
    equal([key for key, value in zip(OLD, must(server, "MGET", *OLD)) if value != OLD[key]], [])


def expect_copies(node: RegionNode) -> None:
    with Server() as scratch:
        replay(scratch, saved(node, "imports"))
        expect_old_keys(scratch)


@test("after an atomic move in a lost region, the files of masters and replicas have only the writes of clients", seconds=300)
def _() -> None:
    with RegionCluster(shards=2, replicas=1, cluster_node_timeout=15000) as r:
        source, target = r.east[:2]
        fill(source)
        must(source, "SET", "{b}deleted", 1)
        r.wait_caught_up()
        for node in r.west:
            wait_until(lambda: node.state()["region_held_slots"] == "8192", 60, "the standby holds its slots")
            equal(node.stop(), 0)
        must(source, "DEL", "{b}deleted")
        must(source, "INCR", "{b}counter")
        tool("move", source.address, "--to", target.address, "--range", f"{SLOT}-{SLOT}")
        must(target, "INCR", "{b}counter")
        must(target, "SET", "{b}lookalike", encode(["PING", "cairn-cause export"]))
        wait_until(lambda: must(source, "DBSIZE") == 0, 60, "the source has deleted its keys")
        r.wait_caught_up()
        r.kill(r.east)
        r.start(r.west)
        r.promote()
        r.start(r.east)
        r.wait_caught_up()
        equal([keys_in(saved(node, "writes")) for node in r.east], [{b"{b}deleted", b"{b}counter"}, {b"{b}counter", b"{b}lookalike"}] * 2)
        owner = r.owner_of("b")
        replay(owner, saved(source, "writes") + saved(target, "writes"))
        expect_old_keys(owner)
        equal(must(owner, "MGET", "{b}deleted", "{b}counter"), [None, b"2"])
        expect_copies(target)


@test("MIGRATE is left out of the lost writes if it moves a slot, even inside a client's transaction, and is kept otherwise", seconds=300)
def _() -> None:
    with RegionCluster(shards=2, replicas=1, copies=0, cluster_node_timeout=60000) as r, Server() as outside:
        source, target, *successors = r.east
        fill(source)
        must(source, "MSET", "{b}exported", 1, "{b}before", 1, "{b}after", 1)
        r.wait_caught_up()
        for node in successors:
            equal(node.stop(), 0)
        must(source, "MIGRATE", "127.0.0.1", outside.port, "{b}exported", 0, 60000)
        must(target, "CLUSTER", "SETSLOT", SLOT, "IMPORTING", source.id)
        must(source, "CLUSTER", "SETSLOT", SLOT, "MIGRATING", target.id)
        first, *others = OLD
        must(source, "MIGRATE", target.host, target.port, "", 0, 60000, "KEYS", *others)
        with source.connect() as c, target.connect() as t:
            for words in (["MULTI"], ["DEL", "{b}before"], ["MIGRATE", target.host, target.port, first, 0, 60000], ["DEL", "{b}after"]):
                c.must(*words)
            c.must("EXEC")
            t.must("ASKING")
            t.must("SET", "{b}asked", 1)
        equal(must(source, "DBSIZE"), 0)
        r.kill([source, target])
        r.start(successors)
        for node in successors:
            must(node, "CLUSTER", "FAILOVER", "TAKEOVER")
        r.start([source, target])
        r.wait_caught_up()
        equal([keys_in(saved(node, "writes")) for node in (source, target)], [{b"{b}exported", b"{b}before", b"{b}after"}, {b"{b}asked"}])
        equal(source.info("replication")["lost_writes"], "3")
        replay(successors[0], saved(source, "writes"))
        expect_old_keys(successors[0])
        equal(must(successors[0], "DBSIZE"), len(OLD))
        expect_copies(target)
