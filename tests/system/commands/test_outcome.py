"""The commit step: what a transaction says to others leaves once, in the log's order, and never before its data is safe."""
import os
import select
import socket

from harness import moving
from harness.cluster import Cluster, take_all_slots, wait_for_replicas
from harness.library import shared_library
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, plain
from harness.runner import equal, side_by_side, test, true
from harness.server import Server, temporary_folder, wait_until

DEBUG = {"enable_debug_command": "yes"}


def subscriber(server: Server, *channels: str) -> Connection:
    c = server.connect()
    for channel in channels:
        c.must("SUBSCRIBE", channel)
    return c


def heard_so_far(c: Connection) -> list[bytes]:
    """The messages before the reply to a PING."""
    c.send("PING")
    texts = []
    while (push := plain(c.read()))[0] != b"pong":
        texts.append(push[2])
    return texts


def is_silent(c: Connection) -> bool:
    return not select.select([c.socket], [], [], 0.2)[0]


@test("the commands of a long transaction or script that starts again for a key on disk are counted once")
def _() -> None:
    script = "for i = 1, 500 do redis.call('GET', KEYS[1]) redis.call('TTL', KEYS[1]) end return redis.call('GET', KEYS[2])"
    with Server() as server:
        for last in ("warm", "cold"):
            for request in ([("MULTI",), *[("GET", "warm"), ("TTL", "warm")] * 500, ("GET", last), ("EXEC",)],
                            [("EVAL", script, 2, "warm", last)]):
                with server.connect() as c:
                    c.must("SET", "cold", "v" * 10000)
                with server.restart().connect() as c:
                    c.pipeline([("SET", "warm", 1), *request])
                counts = server.info("commandstats")
                equal([counts[f"cmdstat_{name}"].split(",")[0] for name in ("get", "ttl")], ["calls=501", "calls=500"], request[0][0])


# ---- Messages ----

@test("a script or transaction that publishes and then meets a key on disk or a held lock publishes once")
def _() -> None:
    script = "redis.call('PUBLISH', 'news', ARGV[1]) return redis.call('INCR', KEYS[1])"
    with Server(workers=3, **DEBUG) as server, server.connect() as c, subscriber(server, "news") as listener:
        c.pipeline([["SET", f"cold{i}", 0] for i in range(400)])
        c.must("DEBUG", "LOADAOF")
        c.pipeline([["EVAL", script, 1, f"cold{i}", i] for i in range(200)])
        c.pipeline([w for i in range(200, 400) for w in (["MULTI"], ["PUBLISH", "news", i], ["INCR", f"cold{i}"], ["EXEC"])])
        equal(heard_so_far(listener), [b"%d" % i for i in range(400)])
        equal(server.info("commandstats")["cmdstat_publish"].split(",")[0], "calls=400")

        def contend(i: int) -> None:
            with server.connect() as own:
                own.pipeline([["EVAL", script, 1, f"own{i}", f"{i}.{n}"] for n in range(2000)])
        side_by_side(4, contend)
        equal(sorted(heard_so_far(listener)), sorted(b"%d.%d" % (i, n) for i in range(4) for n in range(2000)))


@test("all subscribers of a master and its replica get messages and keyspace events in one order, each transaction in one piece")
def _() -> None:
    options = {"workers": 3, "notify_keyspace_events": "E$"}
    with Server(**options) as master, Server(repl_apply_threads=3, **options) as replica:
        follow(replica, master)
        listeners = [subscriber(server, "news", "__keyevent@0__:set") for server in (master, master, master, replica, replica)]

        def write(i: int) -> None:
            with master.connect() as c:
                for n in range(0, 1500, 100):
                    c.pipeline([w for k in range(n, n + 50) for w in (["MULTI"], ["PUBLISH", "news", f"{i}.{k}"], ["SET", f"{i}.{k}", 1],
                                                                      ["PUBLISH", "news", f"{i}.{k}"], ["EXEC"])])
                    c.pipeline([["SET", f"alone{i}.{k}", 1] for k in range(n, n + 50)])
        side_by_side(4, write)
        wait_caught_up(replica, master)
        orders = [heard_so_far(c) for c in listeners]
        equal(len(orders[0]), 4 * 750 * 4)
        true(all(order == orders[0] for order in orders), "all subscribers have the same sequence")
        together = [text for text in orders[0] if not text.startswith(b"alone")]
        true(together[0::3] == together[1::3] == together[2::3], "nothing stands inside a transaction")


def check_data_comes_first(writer: Connection, other: Connection, listener: Connection, reader: Connection) -> None:
    script = "redis.call('PUBLISH', 'news', ARGV[1]) for i = 1, ARGV[1] % 2 * 1e6 do end redis.call('SET', KEYS[1], ARGV[1])"
    for n in range(1, 101):
        writer.send("EVAL", script, 1, "price", n)
        other.must("PING")                                        # its reply makes the master write and send its log meanwhile
        equal(plain(listener.read())[2], b"%d" % n)
        equal(reader.must("GET", "price"), b"%d" % n, "what a subscriber reads on the replica")
        writer.read()


@test("a replica's subscriber finds the data that was written with a message")
def _() -> None:
    with Server() as master, Server() as replica:
        follow(replica, master)
        check_data_comes_first(master.connect(), master.connect(), subscriber(replica, "news"), replica.connect())


@test("in a cluster a replica's subscriber finds the data that was written with a message")
def _() -> None:
    with Cluster(2, create=False, cluster_node_timeout=30000) as c, c.nodes[0].connect() as writer, c.nodes[1].connect() as reader:
        take_all_slots(writer)
        writer.must("CLUSTER", "MEET", "127.0.0.1", c.nodes[1].port)
        wait_until(lambda: reader.command("CLUSTER", "REPLICATE", c.id_of(c.nodes[0]))[0] == "+", 30, "the master is known")
        wait_for_replicas(c.nodes)
        c.wait_ok()
        wait_until(lambda: c.nodes[1].info("replication").get("master_link_status") == "up", 30, "the link")
        reader.must("READONLY")
        check_data_comes_first(writer, c.nodes[0].connect(), subscriber(c.nodes[1], "news"), reader)


@test("a client that is blocked in XREAD on a replica is woken by its master's XADD")
def _() -> None:
    with Server() as master, Server() as replica, master.connect() as writer, replica.connect() as reader:
        follow(replica, master)
        alone, together = [["XADD", "s", "1-1", "a", "b"]], [["MULTI"], ["SET", "k", 1], ["XADD", "s", "2-1", "a", "b"], ["EXEC"]]
        for n, commands in enumerate((alone, together)):
            reader.send("XREAD", "BLOCK", 0, "STREAMS", "s", "$")
            wait_until(lambda: replica.info("clients")["blocked_clients"] == "1", 30, "the reader waits")
            writer.pipeline(commands)
            equal(plain(reader.read()), [[b"s", [[b"%d-1" % (n + 1), [b"a", b"b"]]]]])


# ---- Held output ----

@test("with appendfsync always, replies and messages wait for the sync while the worker goes on")
def _() -> None:
    gate = os.path.join(temporary_folder(), "hold")
    env = {"LD_PRELOAD": shared_library("slow_sync"), "SLOW_SYNC_FILE": gate}
    with Server(appendfsync="always", workers=1, env=env, **DEBUG) as server, subscriber(server, "news") as listener:
        writer, leaver, other = server.connect(), server.connect(), server.connect()
        with open(gate, "w"):
            pass
        try:
            for n in range(6):                                    # more turns than a connection has marks
                writer.send("EVAL", "redis.call('PUBLISH', 'news', 'x') redis.log(redis.LOG_WARNING, 'ran ' .. ARGV[1]) "
                            "return redis.call('INCR', KEYS[1])", 1, "n", n)
                wait_until(lambda n=n: f"ran {n}" in server.log_tail(), 30, "the worker goes on during the sync")
            leaver.send("INCR", "m")
            leaver.socket.shutdown(socket.SHUT_WR)
            other.send("GET", "n")
            true(all(is_silent(c) for c in (writer, leaver, other, listener)), "nothing leaves before the sync")
        finally:
            os.unlink(gate)
        equal([writer.read() for _ in range(6)], [(":", n) for n in range(1, 7)])
        equal((leaver.read(), other.read(), heard_so_far(listener)), ((":", 1), ("$", b"6"), [b"x"] * 6))


# ---- The clock ----

@test("a time to live counts from the moment at which its command runs, not from when it arrived")
def _() -> None:
    slow = "local n = 0 for i = 1, 2e7 do n = n + i % 7 end return redis.call('TIME')"   # the first TIME of a script is the clock's

    def milliseconds(reply: list[bytes]) -> int:
        return int(reply[0]) * 1000 + int(reply[1]) // 1000
    with Server() as server, server.connect() as c, server.connect() as rival:
        ended, _, expires = map(plain, c.pipeline([["EVAL", slow, 1, "{t}x"], ["SET", "lock", 1, "PX", 60000], ["PEXPIRETIME", "lock"]]))
        true(expires >= milliseconds(ended) + 60000, "behind a slow command in a pipeline")
        c.send("EVAL", "redis.log(redis.LOG_WARNING, 'has the slot') " + slow, 1, "{t}x")
        wait_until(lambda: "has the slot" in server.log_tail(), 30, "the script runs", 0.001)
        rival.must("SET", "{t}lock", 1, "PX", 60000)
        true(rival.must("PEXPIRETIME", "{t}lock") >= milliseconds(plain(c.read())) + 60000, "behind another client's lock")


# ---- WATCH ----

@test("WATCH of a missing key fails only if that key was created, whatever happens to others")
def _() -> None:
    with Server() as server, server.connect() as c, server.connect() as other:
        def survives(*commands: list[object]) -> bool:
            c.must("WATCH", "wanted")
            other.pipeline([*commands, ["SELECT", 0]])
            return c.pipeline([["MULTI"], ["PING"], ["EXEC"]])[-1][1] is not None
        others = [f"other{i}" for i in range(100000)]
        true(survives(["MSET", *[w for name in others for w in (name, 1)]], ["DEL", *others]), "other keys are deleted")
        true(survives(["SELECT", 1], ["SET", "wanted", 1], ["DEL", "wanted"]), "the same name in another database")
        true(survives(["DEL", "wanted"], ["FLUSHALL"]), "commands that find nothing")
        true(not survives(["SET", "wanted", 1], ["DEL", "wanted"]), "created and deleted")
        true(not survives(["SET", "wanted", 1], ["FLUSHALL"]), "created and flushed")
        true(not survives(["SET", "wanted", 1, "PX", 1], ["EVAL", "for i = 1, 3e6 do end", 0]), "created and expired")
        true(not survives(["SELECT", 1], ["SET", "wanted", 1], ["SWAPDB", 0, 1], ["SELECT", 0], ["DEL", "wanted"]), "swapped in, deleted")


# ---- Client side caching ----

@test("a client that redirects invalidations to itself gets them, also for SWAPDB and for a flush inside a transaction")
def _() -> None:
    with Server() as server, server.connect() as writer:
        for mode in ([], ["BCAST"]):
            with server.connect() as c:
                c.must("CLIENT", "TRACKING", "ON", "REDIRECT", c.must("CLIENT", "ID"), *mode)
                c.must("GET", "price")
                c.must("SUBSCRIBE", "__redis__:invalidate")
                writer.pipeline([["SET", "price", 1], ["SWAPDB", 0, 1], ["MULTI"], ["FLUSHALL"], ["EXEC"]])
                equal(heard_so_far(c), [[b"price"], None, None])


@test("a BCAST client is told of the keys that a slot migration takes away")
def _() -> None:
    with Cluster(3) as c:
        source = c.owner_of("{t}")
        target = next(node for node in c.nodes if node is not source)
        with source.connect() as writer, source.connect(protocol=3) as cache:
            names = {b"{t}%d" % i for i in range(600)}
            writer.pipeline([["SET", name, 1] for name in names])
            cache.must("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "{t}")
            slot = writer.must("CLUSTER", "KEYSLOT", "{t}")
            moving.move(c, source, target, (slot, slot))
            while names:
                kind, keys = plain(cache.read())
                equal(kind, b"invalidate")
                names -= set(keys)
