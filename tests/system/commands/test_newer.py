"""Commands of Redis 8 and Valkey 8 and 9, which the redis-server beside the tests does not know: by their documentation."""
from collections import Counter

from harness import dump
from harness.cluster import take_all_slots
from harness.resp import expect, show
from harness.runner import equal, test, true
from harness.server import Server, wait_until

WRONG_TYPE = "-WRONGTYPE Operation against a key holding the wrong kind of value"


@test("SET, DELEX and DELIFEQ compare the value or its digest first")
def _():
    with Server() as server, server.connect() as c:
        expect(c, [
            ("SET k 1 IFEQ 0", "nil"),
            ("EXISTS k", ":0"),
            ("SET k 1 IFNE 0", "+OK"),
            ("SET k 2 IFEQ 0", "nil"),
            ("SET k 2 IFEQ 0 GET", '"1"'),
            ("SET k 2 IFEQ 1 GET EX 100", '"1"'),
            ("TTL k", ":100"),
            ("SET k 3 IFNE 2", "nil"),
            ("SET k 3 IFNE 1 KEEPTTL", "+OK"),
            ("TTL k", ":100"),
            ("SET k 4 NX IFEQ 3", "-ERR syntax error"),
            ("SET k 4 IFEQ 3 NX", "nil"),
            ("SET nokey 4 IFNE 3 XX", "nil"),
            ("SET k 3 IFEQ 3 XX", "+OK"),
            ("SET k 4 IFEQ", "-ERR syntax error"),
            ("SET k 4 IFDEQ 12", "-ERR must be exactly 16 hexadecimal characters"),
            ("DIGEST nokey", "nil"),
        ])
        equal(c.must("SET", "empty", ""), b"OK")
        equal(c.must("DIGEST", "empty"), b"2d06800538d394c2")                  # of XXH3: nothing, and a text of its documentation
        digest = c.must("DIGEST", "k").decode()
        expect(c, [
            (f"SET k 5 IFDNE {digest}", "nil"),
            (f"SET k 5 IFDEQ {digest.upper()}", "+OK"),
            ("DELEX k IFEQ 4", ":0"),
            ("DELEX k IFNE 5", ":0"),
            (f"DELEX k IFDEQ {digest}", ":0"),
            ("DELEX k IFEQ", "-ERR wrong number of arguments for 'delex' command"),
            ("DELEX k IF 5", "-ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"),
            ("DELEX k IFEQ 5", ":1"),
            ("DELEX k IFEQ 5", ":0"),
            ("SET k 6", "+OK"),
            ("DELIFEQ k 5", ":0"),
            ("DELIFEQ k 6", ":1"),
            ("LPUSH l x", ":1"),
            ("SET l 1 IFEQ x", WRONG_TYPE),
            ("DELEX l IFNE x", "-ERR Key should be of string type if conditions are specified"),
            ("DELIFEQ l x", WRONG_TYPE),
            ("DELEX l", ":1"),
        ])


@test("MSETEX sets all keys or none, with one expiry")
def _():
    with Server() as server, server.connect() as c:
        expect(c, [
            ("MSETEX 2 a 1 b 2 EX 100", ":1"),
            ("TTL b", ":100"),
            ("MSETEX 2 b 3 c 3 NX", ":0"),
            ("MSETEX 2 b 3 c 3 XX", ":0"),
            ("EXISTS c", ":0"),
            ("MSETEX 2 a 3 b 3 XX KEEPTTL", ":1"),
            ("TTL a", ":100"),
            ("MSETEX 1 c 4 NX PX 100000", ":1"),
            ("MSETEX 0 c 4", "-ERR invalid numkeys value"),
            ("MSETEX 2 c 4", "-ERR wrong number of key-value pairs"),
            ("MSETEX 1 c 4 EX 0", "-ERR invalid expire time in 'msetex' command"),
        ])
        equal(c.must("MGET", "a", "b", "c"), [b"3", b"3", b"4"])
        equal(c.must("COMMAND", "GETKEYS", "MSETEX", "2", "a", "1", "b", "2", "EX", "1"), [b"a", b"b"])
        server.restart(kill=True)
        with server.connect() as d:
            equal(d.must("MGET", "a", "b", "c"), [b"3", b"3", b"4"])
            true(0 < d.must("TTL", "a") <= 100, "an expiry after kill -9")


@test("BITOP DIFF, DIFF1, ANDOR and ONE, with values of several lengths and absent keys")
def _():
    with Server() as server, server.connect() as c:
        values = {"x": b"\xf0\xff\x0f", "y": b"\x3c", "z": b"\x18\x81", "none": b""}
        for key, value in values.items():
            if value:
                c.must("SET", key, value)
        padded = {key: value.ljust(3, b"\0") for key, value in values.items()}

        def by_byte(function, *keys):
            return bytes(function(*column) & 0xff for column in zip(*(padded[k] for k in keys)))

        for name, function in (("DIFF", lambda a, b, c, d: a & ~(b | c | d)), ("DIFF1", lambda a, b, c, d: (b | c | d) & ~a),
                               ("ANDOR", lambda a, b, c, d: a & (b | c | d)),
                               ("ONE", lambda *all: sum(1 << i for i in range(8) if sum(v >> i & 1 for v in all) == 1))):
            for keys in (("x", "y", "z", "none"), ("none", "x", "y", "z"), ("y", "x", "z", "x")):
                equal(c.must("BITOP", name, "out", *keys), 3)
                equal((name, keys, c.must("GET", "out")), (name, keys, by_byte(function, *keys)))
        equal(show(c.command("BITOP", "DIFF", "out", "x")), "-ERR BITOP DIFF must be called with at least two source keys.")
        equal(c.must("BITOP", "ONE", "out", "x"), 3)


@test("COMMANDLOG has slow commands, large requests and large replies")
def _():
    with Server(**{"commandlog-request-larger-than": "1000", "commandlog-reply-larger-than": "1000"}) as server, server.connect() as c:
        c.must("SET", "k", "x" * 2000)
        c.must("GET", "k")
        equal([c.must("COMMANDLOG", "LEN", kind) for kind in ("slow", "large-request", "LARGE-REPLY")], [0, 1, 1])
        for kind, command in (("large-request", b"SET"), ("large-reply", b"GET")):
            entry = c.must("COMMANDLOG", "GET", "-1", kind)[0]
            equal(entry[3][:2], [command, b"k"])
            true(2000 < entry[2] < 2100, f"{entry[2]} bytes")
            equal(c.must("COMMANDLOG", "RESET", kind), b"OK")
            equal(c.must("COMMANDLOG", "GET", "10", kind), [])
        equal(show(c.command("COMMANDLOG", "LEN", "x")), "-ERR type should be one of the following: slow, large-request, large-reply")


@test("CLUSTER SLOT-STATS counts processor time and traffic when it is asked to")
def _():
    with Server(cluster=True) as server, server.connect() as c:
        take_all_slots(c)
        slot = c.must("CLUSTER", "KEYSLOT", "k")
        c.must("SET", "k", "x" * 1000)

        def stats():
            found = c.must("CLUSTER", "SLOT-STATS", "SLOTSRANGE", str(slot), str(slot))
            equal(found[0][0], slot)
            return dict(zip(found[0][1][::2], found[0][1][1::2]))

        equal(stats(), {b"key-count": 1})
        equal(show(c.command("CLUSTER", "SLOT-STATS", "ORDERBY", "cpu-usec")), "-ERR Unrecognized sort metric for ORDERBY.")
        c.must("CONFIG", "SET", "cluster-slot-stats-enabled", "yes")
        for _ in range(100):
            c.must("GET", "k")
        c.must("SET", "k", "x" * 1000)
        after = stats()
        true(100 * 1000 < after[b"network-bytes-out"] < 102 * 1000, f"out: {after}")
        true(1000 + 2000 < after[b"network-bytes-in"] < 1000 + 3000, f"in: {after}")
        true(after[b"cpu-usec"] > 0, f"time: {after}")
        true(1000 < after[b"memory-bytes"] < 1500, f"memory: {after}")
        for metric in ("key-count", "cpu-usec", "network-bytes-in", "network-bytes-out", "memory-bytes"):
            equal(c.must("CLUSTER", "SLOT-STATS", "ORDERBY", metric, "LIMIT", "1")[0][0], slot)
        c.must("CONFIG", "RESETSTAT")
        true(stats()[b"network-bytes-out"] < 1000, "after CONFIG RESETSTAT")


def stream_with_groups(c, count=6):
    """Group g has got 1-0 to 4-0 and acknowledged 1-0 and 2-0; group h has got 1-0 to 3-0 and acknowledged 1-0 and 3-0."""
    c.must("DEL", "s")
    for i in range(1, count + 1):
        c.must("XADD", "s", f"{i}-0", "f", "v")
    for group, read, acknowledged in (("g", 4, ("1-0", "2-0")), ("h", 3, ("1-0", "3-0"))):
        c.must("XGROUP", "CREATE", "s", group, "0")
        c.must("XREADGROUP", "GROUP", group, "c", "COUNT", read, "STREAMS", "s", ">")
        c.must("XACK", "s", group, *acknowledged)


def entries(c):
    return " ".join(i.decode().split("-")[0] for i, _ in c.must("XRANGE", "s", "-", "+"))


def pending(c, group):
    return " ".join(p[0].decode().split("-")[0] for p in c.must("XPENDING", "s", group, "-", "+", 100))


def replied_and_left(c, command, replied, *left):
    """What the command replies, and leaves of the entries and of what is pending in g and h, on a new stream."""
    stream_with_groups(c)
    expect(c, [(command, replied)])
    equal((entries(c), pending(c, "g"), pending(c, "h")), left, command)


@test("XDELEX and XACKDEL delete with regard to groups")
def _():
    with Server() as server, server.connect() as c:
        expect(c, [
            ("XDELEX s IDS 2 1-0 x", "[:-1, :-1]"),
            ("XACKDEL s g IDS 1 1-0", "[:-1]"),
            ("XDELEX s KEEPREF 1-0 2-0", "-ERR syntax error"),
            ("XDELEX s KEEPREF KEEPREF IDS 1 1-0", "-ERR syntax error"),
            ("XDELEX s IDS 0 1-0", "-ERR Number of IDs must be a positive integer"),
            ("XDELEX s IDS 2 1-0", "-ERR The `numids` parameter must match the number of arguments"),
            ("XDELEX s IDS 1 1-0 2-0", "-ERR syntax error"),
            ("XACKDEL s g ACKED KEEPREF x", "-ERR syntax error"),
            ("SET k v", "+OK"),
            ("XDELEX k IDS 1 1-0", WRONG_TYPE),
            ("XACKDEL k g IDS 1 1-0", WRONG_TYPE),
        ])
        for command, replied, left, of_g, of_h in (
                ("XDELEX s IDS 3 1-0 2-0 9-0", "[:1, :1, :-1]", "3 4 5 6", "3 4", "2"),
                ("XDELEX s ACKED IDS 6 1-0 2-0 3-0 4-0 5-0 9-0", "[:1, :2, :2, :2, :2, :2]", "2 3 4 5 6", "3 4", "2"),
                ("XDELEX s IDS 3 2-0 3-0 5-0 DELREF", "[:1, :1, :1]", "1 4 6", "4", ""),
                ("XACKDEL s g IDS 4 1-0 3-0 4-0 5-0", "[:-1, :1, :1, :-1]", "1 2 5 6", "", "2"),
                ("XACKDEL s g ACKED IDS 2 3-0 4-0", "[:1, :2]", "1 2 4 5 6", "", "2"),
                ("XACKDEL s h ACKED IDS 1 2-0", "[:1]", "1 3 4 5 6", "3 4", ""),
                ("XACKDEL s h DELREF IDS 2 2-0 3-0", "[:1, :-1]", "1 3 4 5 6", "3 4", ""),
                ("XDELEX s IDS 1 x", "-ERR Invalid stream ID specified as stream command argument", "1 2 3 4 5 6", "3 4", "2"),
                ("XACKDEL s nogroup IDS 1 1-0", "[:-1]", "1 2 3 4 5 6", "3 4", "2")):
            replied_and_left(c, command, replied, left, of_g, of_h)
        stream_with_groups(c)
        c.must("XDEL", "s", "3-0")
        expect(c, [("XACKDEL s g IDS 1 3-0", "[:1]"), ("XDELEX s DELREF IDS 1 3-0", "[:-1]")])


@test("XTRIM and XADD trim with regard to groups; replicas, notifications and a restart have the same")
def _():
    with Server(notify_keyspace_events="Kt") as server, Server(replicaof=["127.0.0.1", str(server.port)]) as replica, \
            server.connect() as c, server.connect() as listener, replica.connect() as r:
        listener.must("PSUBSCRIBE", "__keyspace*:s")
        for command, replied, left, of_g, of_h in (
                ("XTRIM s MAXLEN 3 KEEPREF", ":3", "4 5 6", "3 4", "2"),
                ("XTRIM s MAXLEN 3 DELREF", ":3", "4 5 6", "4", ""),
                ("XTRIM s DELREF MINID 4", ":3", "4 5 6", "4", ""),
                ("XTRIM s MAXLEN 0 ACKED", ":1", "2 3 4 5 6", "3 4", "2"),
                ("XTRIM s MINID ~ 5 ACKED", ":1", "2 3 4 5 6", "3 4", "2"),
                ("XTRIM s MAXLEN ~ 1 LIMIT 2 DELREF", ":0", "1 2 3 4 5 6", "3 4", "2"),
                ("XTRIM s MAXLEN ~ 4 LIMIT 6 DELREF", ":2", "3 4 5 6", "3 4", ""),
                ("XTRIM s MAXLEN 3 ACKED KEEPREF", "-ERR syntax error", "1 2 3 4 5 6", "3 4", "2"),
                ("XADD s DELREF MAXLEN 3 7-0 f v", '"7-0"', "5 6 7", "", ""),
                ("XADD s MAXLEN 3 ACKED 7-0 f v", '"7-0"', "2 3 4 5 6 7", "3 4", "2"),
                ("XADD s KEEPREF 7-0 f v", '"7-0"', "1 2 3 4 5 6 7", "3 4", "2"),
                ("XADD s ACKED ACKED 7-0 f v", "-ERR Invalid stream ID specified as stream command argument", "1 2 3 4 5 6", "3 4", "2")):
            replied_and_left(c, command, replied, left, of_g, of_h)
            c.must("WAIT", "1", "30000")
            wait_until(lambda f=(left, of_g, of_h): (entries(r), pending(r, "g"), pending(r, "h")) == f, 30, f"the replica after {command}")
            equal(r.must("XINFO", "STREAM", "s"), c.must("XINFO", "STREAM", "s"), command)
        stream_with_groups(c)
        c.must("XDELEX", "s", "ACKED", "IDS", "2", "1-0", "2-0")
        c.must("XACKDEL", "s", "g", "DELREF", "IDS", "1", "3-0")
        c.must("XTRIM", "s", "MAXLEN", "3", "ACKED")
        before = dump.dump(c)
        c.must("WAIT", "1", "30000")
        wait_until(lambda: dump.dump(r) == before, 30, "the replica has the same")
        events = Counter()
        while events["xdel"] < 2:
            events[listener.read()[1][3][1].decode()] += 1
        server.restart(kill=True)
        with server.connect() as again:
            equal(dump.dump(again), before)


@test("XREAD with + gives the last entry, or waits for the first")
def _():
    with Server() as server, server.connect() as c, server.connect() as waiting:
        waiting.send("XREAD", "BLOCK", 0, "STREAMS", "s", "+")
        wait_until(lambda: server.info("clients")["blocked_clients"] == "1", 30, "it waits")
        c.pipeline([("XADD", "s", i, "f", "v") for i in (1, 2, 3)])
        equal(show(waiting.read()), '[["s", [["1-0", ["f", "v"]]]]]')
        expect(c, [("XDEL s 3", ":1"), ("XREAD COUNT 5 STREAMS s none + +", '[["s", [["2-0", ["f", "v"]]]]]')])


@test("ZSCAN with NOSCORES returns only the members")
def _():
    with Server() as server, server.connect() as c:
        c.must("ZADD", "z", 1, "a", 2, "b")
        equal(c.must("ZSCAN", "z", 0, "NOSCORES", "MATCH", "b"), [b"0", [b"b"]])
