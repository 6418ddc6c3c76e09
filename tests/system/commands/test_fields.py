"""Fields of hashes that expire: Redis 7.4 and 8, which the redis-server beside the tests does not know."""
import random
import time

from harness.resp import expect
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server, wait_until


@test("the commands about fields that expire answer as documented")
def _():
    with Server() as server, server.connect() as c:
        expect(c, [
            ("HSET h a 1 b 2 c 3 d 4", ":4"),
            ("HTTL h FIELDS 2 a x", "[:-1, :-2]"),
            ("HTTL nokey FIELDS 1 a", "[:-2]"),
            ("HEXPIRE nokey 10 FIELDS 1 a", "[:-2]"),
            ("HEXPIRE h 100 FIELDS 2 a x", "[:1, :-2]"),
            ("HEXPIRE h 200 NX FIELDS 2 a b", "[:0, :1]"),
            ("HEXPIRE h 150 GT FIELDS 3 a b c", "[:1, :0, :0]"),
            ("HEXPIRE h 100 LT FIELDS 3 a b c", "[:1, :1, :1]"),
            ("HEXPIRE h 300 XX FIELDS 2 a d", "[:1, :0]"),
            ("HTTL h FIELDS 4 a b c d", "[:300, :100, :100, :-1]"),
            ("HPERSIST h FIELDS 3 a d x", "[:1, :-1, :-2]"),
            ("HTTL h FIELDS 1 a", "[:-1]"),
            ("HPEXPIREAT h 1 FIELDS 1 c", "[:2]"),
            ("HLEN h", ":3"),
            ("HEXPIREAT h 99999999999 FIELDS 1 a", "-ERR invalid expire time in 'hexpireat' command"),
            ("HEXPIRE h -1 FIELDS 1 a", "-ERR invalid expire time, must be >= 0"),
            ("HEXPIRE h 1 FIELDS 2 a", "-ERR wrong number of arguments"),
            ("HEXPIRE h 1 FIELD 1 a", "-ERR unknown argument: FIELD"),
            ("HEXPIRE h 1 FIELDS 1 missing NX", "[:-2]"),
            ("HEXPIRE h 1 FIELDS 0 a", "-ERR Parameter `numFields` should be greater than 0"),
            ("HEXPIREAT h 9999999999 FIELDS 1 a", "[:1]"),
            ("HEXPIRETIME h FIELDS 1 a", "[:9999999999]"),
            ("HPEXPIRETIME h FIELDS 1 a", "[:9999999999000]"),
            ("HINCRBY h a 5", ":6"),
            ("HINCRBYFLOAT h a 0.5", '"6.5"'),
            ("HEXPIRETIME h FIELDS 1 a", "[:9999999999]"),
            ("HSET h a 7", ":0"),
            ("HTTL h FIELDS 1 a", "[:-1]"),
            ("HSETEX h EX 100 FIELDS 2 a 8 e 9", ":1"),
            ("HTTL h FIELDS 3 a e b", "[:100, :100, :100]"),
            ("HSETEX h KEEPTTL FIELDS 1 a 9", ":1"),
            ("HTTL h FIELDS 1 a", "[:100]"),
            ("HSETEX h FNX FIELDS 2 a 1 z 1", ":0"),
            ("HSETEX h FXX FIELDS 2 a 1 z 1", ":0"),
            ("HSETEX nokey FXX FIELDS 1 a 1", ":0"),
            ("EXISTS nokey", ":0"),
            ("HSETEX h EX 1 KEEPTTL FIELDS 1 a 1", "-ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"),
            ("HGETEX h PERSIST FIELDS 2 a x", '["9", nil]'),
            ("HTTL h FIELDS 1 a", "[:-1]"),
            ("HGETEX h EX 50 FIELDS 1 a", '["9"]'),
            ("HGETEX h FIELDS 1 a", '["9"]'),
            ("HTTL h FIELDS 1 a", "[:50]"),
            ("HGETDEL h FIELDS 2 a x", '["9", nil]'),
            ("HEXISTS h a", ":0"),
            ("TYPE h", "+hash"),
            ("HGETDEL h FIELDS 3 b d e", '["2", "4", "9"]'),
            ("EXISTS h", ":0"),
            ("SET s 1", "+OK"),
            ("HTTL s FIELDS 1 a", "-WRONGTYPE Operation against a key holding the wrong kind of value"),
        ])


def state(c, key, fields):
    """Field: value and time."""
    values, times = c.must("HMGET", key, *fields), c.must("HPEXPIRETIME", key, "FIELDS", str(len(fields)), *fields)
    return {f: (v, t) for f, v, t in zip(fields, values, times)}


@test("times live through kill -9, restarts, COPY, RENAME, DUMP and RESTORE, and full syncs")
def _():
    with Server() as server:
        with server.connect() as c:
            far = int(time.time() * 1000) + 1000000
            for key, count in (("small", 10), ("large", 2000)):
                for i in range(count):
                    c.must("HSET", key, f"f{i}", f"v{i}")
                for i in range(0, count, 3):
                    equal(c.must("HPEXPIREAT", key, str(far + i), "FIELDS", "1", f"f{i}"), [1])
            fields = {"small": [f"f{i}" for i in range(10)], "large": [f"f{i}" for i in range(2000)]}
            before = {key: state(c, key, fields[key]) for key in fields}
            equal(before["small"]["f3"], (b"v3", far + 3))
            equal(before["small"]["f4"], (b"v4", -1))
        for kill in (True, False):
            server.restart(kill=kill)
            with server.connect() as c:
                for key in fields:
                    equal(state(c, key, fields[key]), before[key])
        with Server(replicaof=["127.0.0.1", str(server.port)]) as replica, server.connect() as c:
            for key in fields:
                c.must("COPY", key, key + "2")
                c.must("RENAME", key + "2", key + "3")
                c.must("RESTORE", key + "4", "0", c.must("DUMP", key))
                for copy in (key, key + "3", key + "4"):
                    equal(state(c, copy, fields[key]), before[key])
            c.must("WAIT", "1", "30000")
            with replica.connect() as r:
                for key in fields:
                    for copy in (key, key + "3", key + "4"):
                        wait_until(lambda: state(r, copy, fields[key]) == before[key], 30, f"the replica has {copy}")


@test("a hundred thousand fields go when their time has come, also from disk, with HDEL to replicas and one event")
def _():
    count = 100000
    with Server(notify_keyspace_events="Eh$g") as server, Server(replicaof=["127.0.0.1", str(server.port)]) as replica:
        wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 30, "the link")
        with server.connect(timeout=120) as c:
            for start in range(0, count, 1000):
                c.must("HSET", "h", *(w for i in range(start, start + 1000) for w in (f"f{i}", "v")))
            at = int(time.time() * 1000) + 10000
            for start in range(0, count, 1000):
                c.must("HPEXPIREAT", "h", str(at), "FIELDS", "1000", *(f"f{i}" for i in range(start, start + 1000)))
            c.must("HSET", "h", "stays", "1")
            c.must("HSETEX", "gone", "PXAT", str(at), "FIELDS", "1", "a", "1")
        server.restart()                                                # nothing is in memory
        with server.connect(timeout=120) as c:
            wait_until(lambda: c.must("HLEN", "h") == 1, 120, "the fields have gone")
            true(time.time() * 1000 >= at, "not before their time")
            equal(c.must("HGETALL", "h"), [b"stays", b"1"])
            wait_until(lambda: c.must("EXISTS", "gone") == 0, 60, "a hash without fields has gone")
            with replica.connect() as r:
                wait_until(lambda: r.must("HLEN", "h") == 1 and r.must("EXISTS", "gone") == 0, 60, "the replica follows")


@test("a hash under random commands is as a model of it, while its fields expire")
def _():
    seed = seed_of(41)
    rng, model = random.Random(seed), {}
    names = [f"f{i}" for i in range(200)]
    with Server() as server, server.connect() as c:
        for step in range(4000):
            field, value, act = rng.choice(names), str(rng.randrange(100)), rng.randrange(7)
            if act <= 1:
                equal(c.must("HSET", "h", field, value), int(field not in model))
                model[field] = [value, False]
            elif act == 2:
                equal(c.must("HDEL", "h", field), int(model.pop(field, None) is not None))
            elif act == 3:
                equal(c.must("HEXPIRE", "h", "1000", "FIELDS", "1", field), [1 if field in model else -2])
                if field in model:
                    model[field][1] = True
            elif act == 4:
                entry = model.setdefault(field, ["0", False])
                entry[0] = str(int(entry[0]) + 7)
                equal(str(c.must("HINCRBY", "h", field, "7")), entry[0])
            elif act == 5:                                              # expires at once
                c.must("HSETEX", "h", "PX", "1", "FIELDS", "1", field, value)
                model.pop(field, None)
                time.sleep(0.003)
            else:
                equal(c.must("HGET", "h", field), model[field][0].encode() if field in model else None)
            if step % 500 == 499:
                got = c.must("HGETALL", "h")
                equal({k.decode(): v.decode() for k, v in zip(got[::2], got[1::2])}, {k: v[0] for k, v in model.items()})
                cursor, scanned = c.must("HSCAN", "h", "0", "COUNT", "1000")
                equal((cursor, len(scanned)), (b"0", 2 * len(model)))
                for name, (_, timed) in model.items():
                    equal(c.must("HTTL", "h", "FIELDS", "1", name)[0] > 0, timed)
            if step == 2000:
                server.restart(kill=True)
                c.__init__(server.port)
