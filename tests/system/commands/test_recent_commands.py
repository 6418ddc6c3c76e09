"""INCREX of Redis 8.8, and GEOSEARCH BYPOLYGON, CLIENT CAPA, CLUSTER FLUSHSLOT and BGSAVE CANCEL of Valkey, compared with these servers."""
import math
import os
import random
from typing import Any

from harness import dump, script
from harness.cluster import take_all_slots
from harness.peers import redis8, valkey9
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.resp import Connection, expect, plain, short, show
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server, redis, wait_until

FAR_S = 4_000_000_000
LARGEST = 2 ** 63 - 1


def events(subscriber: Connection, c: Connection) -> list[Any]:
    """What the subscriber of __keyevent* has received so far."""
    c.must("PUBLISH", "__keyevent", "end")
    found = []
    while (message := plain(subscriber.read()))[2] != b"__keyevent":
        found.append(message[2:])
    return found


def random_increx(rng: random.Random) -> list[Any]:
    def number() -> Any:
        extreme = rng.choice([LARGEST, -LARGEST - 1, "1e4932", "-1e4932", "inf", "-inf", "x", 0.1])
        return extreme if rng.random() < 0.15 else rng.randrange(-9, 9)

    key = rng.choice("abc")
    if rng.random() < 0.15:
        other: list[Any] = rng.choice([["SET", key, number()], ["DEL", key], ["DEL", key], ["EXPIRETIME", key], ["SADD", key, 1]])
        return other
    options: list[list[Any]] = [["BYINT", number()], ["BYFLOAT", number()], ["LBOUND", number()], ["UBOUND", number()], ["SATURATE"],
                                ["SATURATE"], ["ENX"], ["PERSIST"], ["EXAT", rng.choice([FAR_S + rng.randrange(9), FAR_S, 1, 0, "x"])],
                                rng.choice([["PXAT", FAR_S * 1000], ["EX", LARGEST], ["PX", -1], ["BYINT"]])]
    return ["INCREX", key, *(word for option in rng.sample(options, rng.randrange(5)) for word in option)]


@test("INCREX gives the replies, events and data of Redis 8.8, also after kill -9 and on a replica that is Redis 7.0")
def _() -> None:
    rng = random.Random(seed_of(88))
    with Server(notify_keyspace_events="EA") as server, redis8(notify_keyspace_events="EA", appendonly="no") as reference, \
            redis(appendonly="no", replicaof=["127.0.0.1", server.port]) as replica:
        for protocol in (2, 3):
            wait_linked(replica)
            with server.connect(protocol) as c, reference.connect(protocol) as r, server.connect() as ours, reference.connect() as theirs:
                for subscriber in (ours, theirs):
                    subscriber.command("PSUBSCRIBE", "__keyevent*")
                commands = [random_increx(rng) for _ in range(3000)]
                for words, got, wanted in zip(commands, c.pipeline(commands), r.pipeline(commands)):
                    equal(got, wanted, short(words))
                equal(events(ours, c), events(theirs, r))
            wait_caught_up(replica, server)
            server.restart(kill=True)
            for each in (server, replica):
                with each.connect() as c, reference.connect() as r:
                    equal(dump.differences(dump.dump(c), dump.dump(r)), [], each.binary)
        with server.connect() as c:
            expect(c, [("INCREX rate UBOUND 2 EX 1000 ENX", "[:1, :1]"), ("INCREX rate UBOUND 2 PX 9000000 ENX", "[:2, :1]"),
                       ("INCREX rate UBOUND 2 EX 9000", "[:2, :0]")])
            true(0 < c.must("TTL", "rate") <= 1000, "the first expiry stays")


def random_polygon(rng: random.Random, size: float) -> list[float]:
    longitude, latitude = 12 + rng.uniform(-size, size), 42 + rng.uniform(-size, size)
    return [round(x + rng.uniform(-size, size), 6) for _ in range(rng.randrange(3, 9)) for x in (longitude, latitude)]


@test("GEOSEARCH and GEOSEARCHSTORE with BYPOLYGON give the replies of Valkey 9")
def _() -> None:
    rng = random.Random(seed_of(90))
    commands: list[list[Any]] = [["GEOADD", "places", 12 + rng.uniform(-size, size), 42 + rng.uniform(-size, size), f"{size}-{i}"]
                                 for size in (0.01, 1, 8) for i in range(200)]
    for _ in range(500):
        corners = random_polygon(rng, rng.choice([0.01, 1, 5]))
        shape: list[Any] = ["BYPOLYGON", len(corners) // 2, *corners]
        if rng.random() < 0.2:
            at = rng.randrange(len(shape) + 1)
            shape[at:at + rng.randrange(2)] = rng.choice([["x"], [2], [200], [2 ** 40], ["FROMLONLAT", 1, 1], ["BYRADIUS", 1, "m"], shape])
        order = rng.choice([[], ["ASC"], ["DESC"], ["COUNT", 3], ["COUNT", 3, "ANY"]])
        key = rng.choice(["places"] * 9 + ["none"])
        commands += [["GEOSEARCH", key, *shape, *order, *rng.sample(["WITHDIST", "WITHHASH", "WITHCOORD"], rng.randrange(3))],
                     ["GEOSEARCHSTORE", "found", key, *order, *shape], ["ZRANGE", "found", 0, -1, "WITHSCORES"]]
    with Server() as server, server.connect() as c, valkey9(appendonly="no") as reference, reference.connect() as v:
        replies = c.pipeline(commands)
        for words, got, wanted in zip(commands, replies, v.pipeline(commands)):
            if wanted[0] == "-" and b"BYRADIUS, BYBOX and BYPOLYGON" in wanted[1]:      # Cairn keeps the text of Redis
                wanted = ("-", wanted[1].replace(b"BYRADIUS, BYBOX and BYPOLYGON", b"BYRADIUS and BYBOX"))
            equal(script.neutral(got), script.neutral(wanted), short(words, 400))
        true(sum(kind == "*" and len(value) > 3 for kind, value in replies) > 100, "many searches find something")


@test("BYPOLYGON finds each place once in polygons of any size, up to the whole map, and limits the number of vertices")
def _() -> None:
    rng = random.Random(seed_of(91))
    places = {b"%d" % i: (rng.uniform(-179, 179), rng.uniform(-84, 84)) for i in range(1000)}
    with Server() as server, server.connect() as c:
        c.pipeline([["GEOADD", "world", *point, name] for name, point in places.items()])
        for _ in range(300):
            west, east = sorted(rng.choice([-180, 180, rng.randrange(-180, 180)]) for _ in range(2))
            south, north = sorted(rng.choice([-85, 85, 80, rng.randrange(-85, 85)]) for _ in range(2))
            got = c.must("GEOSEARCH", "world", "BYPOLYGON", 4, west, south, east, south, east, north, west, north)
            equal(sorted(got), sorted(name for name, (x, y) in places.items() if west < x < east and south < y < north),
                  f"{west} {east} {south} {north}")
        circle = [round(x, 4) for i in range(65537) for x in (math.cos(i / 10430), math.sin(i / 10430))]
        equal(show(c.command("GEOSEARCH", "world", "BYPOLYGON", 65537, *circle)),
              "-ERR GEOSEARCH BYPOLYGON must have at most 65536 vertices")


@test("after CLIENT CAPA redirect a standalone replica sends the client to its master, as Valkey does")
def _() -> None:
    lines = ["GET k", "SET k w", "CLIENT CAPA later", "GET k", "CLIENT CAPA later REDIRECT", "GET k", "SET k w", "DBSIZE", "FLUSHALL",
             "PING", "PUBLISH a b", "EVAL return(redis.call('get','k')) 1 k", "EVAL_RO return(1) 0", "MULTI", "GET k", "EXEC", "READONLY",
             "GET k", "SET k w", "READWRITE", "GET k", "CLIENT LIST CAPA x", "CLIENT KILL NOT-CAPA x", "RESET", "GET k", "CLIENT CAPA"]
    with Server() as master, Server() as replica, valkey9(appendonly="no") as reference:
        with master.connect() as c:
            c.must("SET", "k", "v")
        with replica.connect() as early:          # a transaction that was queued before the node became a replica
            expect(early, [("CLIENT CAPA redirect", "+OK"), ("MULTI", "+OK"), ("SET k w", "+QUEUED")])
            follow(replica, master)
            expect(early, [("EXEC", f"-REDIRECT {master.address}")])
        follow(reference, master)
        with replica.connect() as c, reference.connect() as v, replica.connect() as other:
            for line in lines:
                equal(c.command(*line.split()), v.command(*line.split()), line)
            true(b" capa=r" in c.must("CLIENT", "INFO"), "CLIENT INFO shows the capability")
            equal(other.must("CLIENT", "LIST", "CAPA", "r", "ID", c.must("CLIENT", "ID"), other.must("CLIENT", "ID")).count(b"\n"), 1)
            other.must("REPLICAOF", "NO", "ONE")
            equal(c.must("SET", "k", "w"), b"OK")


def whole_cluster(server: Server) -> Connection:
    c: Connection = server.connect()
    take_all_slots(c)
    wait_until(lambda: b"cluster_state:ok" in c.must("CLUSTER", "INFO"), 30, "the cluster is up")
    return c


@test("CLUSTER FLUSHSLOT gives the replies and events of Valkey 9, also inside MULTI and scripts")
def _() -> None:
    lines = ["SET {a}1 v", "SET b v", "CLUSTER FLUSHSLOT 15495", "CLUSTER FLUSHSLOT 15495 SYNC", "DBSIZE", "CLUSTER FLUSHSLOT 16384",
             "CLUSTER FLUSHSLOT 1 x", "CLUSTER FLUSHSLOT 1 ASYNC x", "RPUSH {a}2 x", "MULTI", "CLUSTER FLUSHSLOT 15495 ASYNC", "SET {a}3 v",
             "EXEC", "EXISTS {a}2 {a}3", "EVAL redis.call('cluster','flushslot',15495);return(redis.call('incr',KEYS[1])) 1 {a}3",
             "WATCH {a}3", "CLUSTER FLUSHSLOT 15495", "MULTI", "EXEC", "DBSIZE"]
    options = {"cluster": True, "notify_keyspace_events": "EA"}
    with Server(**options) as server, valkey9(**options) as reference, whole_cluster(server) as c, whole_cluster(reference) as v, \
            server.connect() as ours, reference.connect() as theirs:
        for subscriber in (ours, theirs):
            subscriber.command("PSUBSCRIBE", "__keyevent*")
        for line in lines:
            equal(c.command(*line.split()), v.command(*line.split()), line)
        equal(events(ours, c), events(theirs, v))
    with Server() as server, server.connect() as c:
        expect(c, [("CLUSTER FLUSHSLOT 1", "-ERR This instance has cluster support disabled")])


@test("CLUSTER FLUSHSLOT empties a large slot on disk for good, on the replica too, and ends the wait of a consumer")
def _() -> None:
    with Server(cluster=True) as server, Server(cluster=True) as replica:
        with whole_cluster(server) as c:
            c.pipeline([["SET", f"{{a}}{i}", i, "EX", 1000] for i in range(5000)])
            c.pipeline([["SET", "b", 1], ["SADD", "{a}set", *range(1000)], ["XGROUP", "CREATE", "{a}s", "g", 0, "MKSTREAM"]])
            name = c.must("CLUSTER", "MYID")
        server.restart()
        with server.connect() as c, server.connect() as consumer, replica.connect() as copy:
            copy.must("CLUSTER", "MEET", "127.0.0.1", server.port)
            wait_until(lambda: copy.command("CLUSTER", "REPLICATE", name)[0] == "+", 30, "the replica knows its master")
            wait_linked(replica)
            wait_until(lambda: c.command("GET", "b")[0] == "$", 30, "the cluster is up")
            consumer.send("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "{a}s", ">")
            wait_until(lambda: server.info("clients")["blocked_clients"] == "1", 30, "the consumer blocks")
            expect(copy, [("CLUSTER FLUSHSLOT 15495", "-READONLY You can't write against a read only replica.")])
            expect(c, [("CLUSTER FLUSHSLOT 15495", "+OK"), ("CLUSTER COUNTKEYSINSLOT 15495", ":0")])
            true(show(consumer.read()).startswith("-NOGROUP"), "the consumer learns that its group is gone")
            wait_caught_up(replica, server)
            equal(copy.must("KEYS", "*"), [b"b"])
        server.restart(kill=True)
        with server.connect() as c:
            equal((c.must("KEYS", "*"), c.must("DBSIZE")), ([b"b"], 1))


@test("BGSAVE CANCEL stops the save, keeps the old file and is no failure")
def _() -> None:
    def finished() -> bool:
        return bool(server.info("persistence")["rdb_bgsave_in_progress"] == "0")

    idle = ("BGSAVE CANCEL", "-ERR Background saving is currently not in progress or scheduled")
    with Server() as server, server.connect() as c:
        expect(c, [idle, ("SAVE", "+OK"), ("SET k v", "+OK"), ("BGSAVE CANCEL now", "-ERR syntax error")])
        path = os.path.join(server.folder, "dump.rdb")
        before = os.stat(path).st_ino
        # KEYS makes the transaction hold all slots, so the save cannot finish before it is cancelled.
        replies = c.pipeline([["MULTI"], ["KEYS", "*"], ["BGSAVE"], ["BGSAVE", "CANCEL"], ["EXEC"]])
        equal(plain(replies[-1])[1:], [b"Background saving started", b"Background saving cancelled"])
        wait_until(finished, 30, "the save ends")
        equal((os.stat(path).st_ino, [name for name in os.listdir(server.folder) if name.startswith("temp-")]), (before, []))
        equal([server.info("persistence")[name] for name in ("rdb_last_bgsave_status", "rdb_saves")], ["ok", "1"])
        expect(c, [idle, ("BGSAVE", "+Background saving started")])
        wait_until(finished, 30, "the next save ends")
        equal(server.info("persistence")["rdb_saves"], "2")


@test("Cairn reports version 7.4, and has every command and option of that version but those that load modules")
def _() -> None:
    def names(docs: dict[bytes, Any]) -> set[bytes]:
        """Commands, and their options as "command option", without those of later versions."""
        found = set()
        for name, entry in docs.items():
            if entry.get(b"since", b"0") < b"8":
                found |= {name, *(name + b" " + token for token in tokens(entry.get(b"arguments", [])))}
                found |= names(entry.get(b"subcommands", {}))
        return found

    def tokens(arguments: list[Any]) -> list[bytes]:
        return [token for each in arguments if each.get(b"since", b"0") < b"8"
                for token in [*([each[b"token"].upper()] if each.get(b"token") else []), *tokens(each.get(b"arguments", []))]]

    with Server() as server, server.connect(3) as c, redis8(appendonly="no") as reference, reference.connect(3) as r:
        equal([server.info("server")["redis_version"], c.must("HELLO")[b"version"], c.must("EVAL", "return redis.REDIS_VERSION", 0)],
              ["7.4.0", b"7.4.0", b"7.4.0"])
        missing = names(r.must("COMMAND", "DOCS")) - names(c.must("COMMAND", "DOCS"))
        equal(sorted(name for name in missing if not name.startswith(b"module|")), [])
        c.must("CONFIG", "SET", "announce-redis-version", "7.2.4")
        equal(server.info("server")["redis_version"], "7.2.4")


@test("in a cluster SORT follows patterns whose hash tag is that of the key, as Redis does since 7.4")
def _() -> None:
    patterns = ["{a}w*", "{a}h*->f", "x{a}*", "#", "{b}w*", "w*", "*{a}", "{a*}", "{}{a}*", "{a}", "nosort"]
    commands = [["RPUSH", "{a}", 1, 2, 3], ["MSET", "{a}w1", 3, "{a}w2", 1, "{a}w3", 2], ["HSET", "{a}h2", "f", 9],
                *(["SORT", "{a}", option, pattern] for option in ("BY", "GET") for pattern in patterns)]
    with Server(cluster=True) as server, redis8(cluster=True) as reference, whole_cluster(server) as c, whole_cluster(reference) as r:
        for words in commands:
            equal(c.command(*words), r.command(*words), short(words))
