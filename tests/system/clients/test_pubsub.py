"""Channels, patterns and shard channels: who gets what, in which order, and what becomes of those who do not read."""
import threading

from harness.cluster import Cluster
from harness.resp import ConnectionLost, encode, plain, show
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until

_server = []


def server():
    if not _server:
        _server.append(Server().start())
    return _server[0]


def read(connection, count):
    return [plain(connection.read()) for _ in range(count)]


@test("messages of one publisher reach every subscriber in their order, across workers, patterns and pipelines")
def _():
    s, count = server(), 3000
    listeners = [s.connect(protocol=2 + i % 2) for i in range(12)]
    for i, x in enumerate(listeners):
        x.must("SUBSCRIBE" if i % 3 else "PSUBSCRIBE", "news" if i % 3 else "n*s")
    got = {}

    def listen(i):
        got[i] = [m[-1] for m in read(listeners[i], 2 * count)]

    threads = [threading.Thread(target=listen, args=(i,)) for i in range(len(listeners))]
    for t in threads:
        t.start()
    publishers = [s.connect(), s.connect()]

    def publish(name):
        for at in range(0, count, 50):
            replies = publishers[name].pipeline([("PUBLISH", "news", f"{name}:{i}") for i in range(at, at + 50)])
            equal({r[1] for r in replies}, {len(listeners)})

    senders = [threading.Thread(target=publish, args=(i,)) for i in range(2)]
    for t in senders:
        t.start()
    for t in senders + threads:
        t.join()
    for i, messages in got.items():
        for name in (b"0", b"1"):
            equal([int(m[2:]) for m in messages if m[:1] == name], list(range(count)), f"listener {i}, publisher {name}")
    for x in listeners + publishers:
        x.close()


@test("what was published before a client spoke reaches it before its reply")
def _():
    s = server()
    subscribers = [s.connect() for _ in range(4)]
    with s.connect() as x:
        for i in range(300):
            c = subscribers[i % 4]
            c.must("SUBSCRIBE", "a")
            equal(x.must("PUBLISH", "a", i), 1)
            c.send("UNSUBSCRIBE", "a")
            equal(read(c, 2), [[b"message", b"a", str(i).encode()], [b"unsubscribe", b"a", 0]])
            equal(x.must("PUBLISH", "a", "nobody"), 0)
    for c in subscribers:
        c.close()


@test("in RESP3 a client gets its own messages after the reply, also after that of EXEC")
def _():
    with server().connect(protocol=3) as c:
        equal(show(c.command("SUBSCRIBE", "me")), '>["subscribe", "me", :1]')
        equal([show(r) for r in c.pipeline([("PUBLISH", "me", "one"), ("PING",)])], [":1", '>["message", "me", "one"]'])
        equal(show(c.read()), "+PONG")
        for words in (("MULTI",), ("PING", "abc"), ("PUBLISH", "me", "two"), ("PUBLISH", "me", "three")):
            c.command(*words)
        equal(show(c.command("EXEC")), '["abc", :1, :1]')
        equal([m[2] for m in read(c, 2)], [b"two", b"three"])
        equal([show(r) for r in c.pipeline([("PUBLISH", "me", "last"), ("UNSUBSCRIBE", "me")])],
              [":1", '>["message", "me", "last"]'])
        equal(show(c.read()), '>["unsubscribe", "me", :0]')


@test("CLIENT REPLY OFF holds back neither confirmations nor messages")
def _():
    with server().connect(protocol=3) as c, server().connect() as x:
        c.send("CLIENT", "REPLY", "OFF")
        equal(show(c.command("SUBSCRIBE", "ch")), '>["subscribe", "ch", :1]')
        equal(x.must("PUBLISH", "ch", "hello"), 1)
        equal(show(c.read()), '>["message", "ch", "hello"]')
        equal(show(c.command("UNSUBSCRIBE", "ch")), '>["unsubscribe", "ch", :0]')
        equal(show(c.command("CLIENT", "REPLY", "ON")), "+OK")


@test("a subscriber that does not read is closed at client-output-buffer-limit pubsub; the others go on")
def _():
    with Server(client_output_buffer_limit=("pubsub", "4mb", "1mb", "60")) as s:
        slow, fast, x = s.connect(), s.connect(), s.connect()
        for c in (slow, fast):
            c.must("SUBSCRIBE", "ch")
        text, sent = "x" * 10000, 0
        while x.must("PUBLISH", "ch", text) == 2:
            equal(plain(fast.read())[2], text.encode())
            sent += 1
            true(sent < 5000, "50 MB were published and the slow subscriber is still there")
        true(sent >= 300, f"closed after {sent} messages of 10 kB already")
        equal(plain(fast.read())[2], text.encode())
        wait_until(lambda: s.info("clients")["pubsub_clients"] == "1", 30, "one subscriber left")
        for c in (slow, fast, x):
            c.close()


@test("a connection that ends, or says RESET, leaves its channels")
def _():
    s = server()
    with s.connect() as x:
        c, d = s.connect(), s.connect(protocol=3)
        for y in (c, d):
            y.must("SUBSCRIBE", "gone")
            y.must("PSUBSCRIBE", "g*")
            y.must("SSUBSCRIBE", "gone")
        equal(x.must("PUBSUB", "NUMSUB", "gone"), [b"gone", 2])
        equal(show(d.command("RESET")), "+RESET")
        equal(x.must("PUBSUB", "NUMSUB", "gone"), [b"gone", 1])
        c.close()
        wait_until(lambda: x.must("PUBSUB", "NUMPAT") == 0, 30, "no pattern left")
        equal(x.must("PUBSUB", "CHANNELS") + x.must("PUBSUB", "SHARDCHANNELS"), [])
        equal([s.info("stats")[f] for f in ("pubsub_channels", "pubsub_patterns", "pubsubshard_channels")], ["0"] * 3)
        d.close()


@test("a message of the master reaches subscribers of its replica, behind the writes before it")
def _():
    with Server() as master, Server(replicaof=("127.0.0.1", master.port)) as replica:
        wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 30, "the replica's link")
        wait_until(lambda: "state=online" in master.info("replication").get("slave0", ""), 30, "the replica is online")
        with master.connect() as x, replica.connect(protocol=3) as c, replica.connect() as own:
            c.must("SUBSCRIBE", "ch")
            c.must("SSUBSCRIBE", "shard")
            for i in range(50):
                x.must("SET", "k", i)
                equal(x.must("PUBLISH", "ch", i), 0)
                equal(plain(c.read()), [b"message", b"ch", str(i).encode()])
                equal(c.must("GET", "k"), str(i).encode())
            x.must("SPUBLISH", "shard", "s")
            equal(plain(c.read()), [b"smessage", b"shard", b"s"])
            for words in (("MULTI",), ("PUBLISH", "ch", "exec"), ("SET", "k", "v")):
                x.command(*words)
            equal(x.must("EXEC"), [0, b"OK"])
            equal(plain(c.read())[2], b"exec")
            equal(own.must("PUBLISH", "ch", "here"), 1)
            equal(plain(c.read())[2], b"here")
        wait_until(lambda: master.info("replication")["master_repl_offset"] == replica.info("replication")["master_repl_offset"],
                   30, "one offset on both")


@test("the first messages that a restarted node accepts reach subscribers on other nodes")
def _():
    with Cluster(3) as c, c.nodes[1].connect() as subscriber:
        subscriber.must("SUBSCRIBE", "news")
        for _ in range(3):
            c.nodes[0].restart(kill=True)
            with c.nodes[0].connect() as publisher:
                for number in range(20):
                    publisher.must("PUBLISH", "news", number)
            equal([int(message[2]) for message in read(subscriber, 20)], list(range(20)))


@test("subscribers of a shard channel are told when its slot leaves")
def _():
    if subject_is_redis():
        skip("made for Cairn's own nodes")
    with Cluster(3) as c:
        slot = 12182  # foo
        source = c.owner(slot)
        target = next(n for n in c.nodes if n is not source)
        names = {n: c.id_of(n) for n in c.nodes}
        subscribers = [source.connect(protocol=2 + i % 2) for i in range(4)]
        for x in subscribers:
            x.must("SSUBSCRIBE", "foo")
            x.must("SSUBSCRIBE", "{foo}2")
        for node in (target, source):
            with node.connect() as x:
                x.must("CLUSTER", "SETSLOT", slot, "NODE", names[target])
        for i, x in enumerate(subscribers):
            left = [x.read(), x.read()]
            equal(sorted(plain(m)[1] for m in left), [b"foo", b"{foo}2"])
            equal([(m[0], plain(m)[0], plain(m)[2]) for m in left],
                  [("*>"[i % 2], b"sunsubscribe", 1), ("*>"[i % 2], b"sunsubscribe", 0)])
            equal(show(x.command("SSUBSCRIBE", "foo")), f"-MOVED {slot} 127.0.0.1:{target.port}")
            x.close()
        with source.connect() as x:
            equal(x.must("PUBSUB", "SHARDCHANNELS"), [])


@test("subscriptions come and go while others publish: nobody gets a message after it has left")
def _():
    s, stop, problems = server(), threading.Event(), []

    def publish():
        with s.connect() as x:
            while not stop.is_set():
                x.pipeline([("PUBLISH", "busy", "m")] * 20)

    def churn():
        try:
            with s.connect() as c:
                for _ in range(400):
                    c.send_raw(encode(("SUBSCRIBE", "busy")) + encode(("PSUBSCRIBE", "b*")) + encode(("UNSUBSCRIBE", "busy")) +
                               encode(("PUNSUBSCRIBE", "b*")))
                    kinds = []
                    while not kinds or kinds[-1] != b"punsubscribe":
                        kinds.append(plain(c.read())[0])
                    true(b"message" not in kinds[kinds.index(b"unsubscribe"):], "a message after unsubscribe")
                equal(c.must("PING"), b"PONG")
        except (AssertionError, ConnectionLost) as e:
            problems.append(str(e))

    threads = [threading.Thread(target=publish)] + [threading.Thread(target=churn) for _ in range(4)]
    for t in threads:
        t.start()
    for t in threads[1:]:
        t.join()
    stop.set()
    threads[0].join()
    equal(problems, [])
