"""Keyspace notifications: the same events as Redis sends, in its order, once each, here and on replicas."""
import os
import random
import threading
import time

from harness import script
from harness.features import missing_for
from harness.resp import Connection, plain
from harness.runner import equal, test, true
from harness.server import SYSTEM, Server, redis, wait_until

SCRIPTS = os.path.join(SYSTEM, "commands")
# Without x: when a key that nobody asks for is found to have expired is a matter of chance.
CLASSES = "KEg$lshztmn"


class Listener:
    """Gets every event of a server; events() gives those of before the call, as (event, key)."""

    def __init__(self, server):
        self.events_of, self.publisher = server.connect(), server.connect()
        self.events_of.must("PSUBSCRIBE", "__keyevent@*")
        self.events_of.must("SUBSCRIBE", "end")

    def events(self):
        found = []
        self.publisher.must("PUBLISH", "end", "")
        while True:
            message = plain(self.events_of.read())
            if message[0] == b"message":
                return found
            found.append((message[2].split(b":", 1)[1].decode(), message[3]))

    def close(self):
        self.events_of.close()
        self.publisher.close()


class Side:
    """One server while a section is played on it."""

    def __init__(self, server):
        self.server, self.connections = server, {}
        self.use(1).must("FLUSHALL")
        self.listener = Listener(server)

    def use(self, number):
        if number not in self.connections:
            self.connections[number] = Connection(self.server.port)
        return self.connections[number]

    def play(self, line):
        connection = self.use(line.connection)
        if line.mode != "<":
            connection.send(*line.words)
        if line.mode == "&":
            wait_until(lambda: self.server.info("clients")["blocked_clients"] != "0", 30, f"line {line.number} blocks", 0.005)
        else:
            connection.read()

    def close(self):
        self.listener.close()
        for connection in self.connections.values():
            connection.close()


def compare(name, lines, servers):
    sides = [Side(s) for s in servers]
    differences = []
    for i, line in enumerate(lines):
        if isinstance(line, tuple):
            time.sleep(line[1])
            continue
        for side in sides:
            side.play(line)
        if i + 1 < len(lines) and not isinstance(lines[i + 1], tuple) and lines[i + 1].number == line.number:
            continue                                           # times 200 ...
        got, wanted = [side.listener.events() for side in sides]
        if got != wanted:
            differences.append(f"{name}, line {line.number}: {line.text[:80]}\n  Redis {wanted[:8]}\n  got   {got[:8]}")
    for side in sides:
        side.close()
    return differences


def is_here(lines):
    return not any(missing_for(*(w.decode("utf-8", "replace") for w in line.words[:3]))
                   for line in lines if not isinstance(line, tuple) and line.words)


def compare_script(name):
    servers = Server(notify_keyspace_events=CLASSES), redis(notify_keyspace_events=CLASSES)
    differences = []
    with servers[0], servers[1]:
        for section, lines in script.parse(os.path.join(SCRIPTS, name + ".txt")):
            if is_here(lines):
                differences += compare(section, lines, servers)
    true(not differences, "\n".join(differences[:10]))


for _name in ("string", "list", "hash", "set", "zset", "keys", "stream"):
    def _compare(name=_name):
        compare_script(name)
    test(f"the events of every line of the {_name} script are those of Redis")(_compare)


@test("each expired key is reported once, whoever finds it, and not long after its time")
def _():
    count = 20000
    with Server(notify_keyspace_events="Ex") as s:
        listener, stop = s.connect(), threading.Event()
        listener.must("SUBSCRIBE", "__keyevent@0__:expired")

        def read_some():
            with s.connect() as c:
                while not stop.is_set():
                    c.pipeline([("GET", f"k{random.randrange(count)}") for _ in range(50)])

        reader = threading.Thread(target=read_some)
        with s.connect() as c:
            start = int(time.time() * 1000) + 1000
            for at in range(0, count, 500):
                c.pipeline([("SET", f"k{i}", start + i // 20, "PXAT", start + i // 20) for i in range(at, at + 500)])
            reader.start()
            seen, delays = set(), []
            while len(seen) < count:
                key = plain(listener.read())[2]
                true(key not in seen, f"{key} is reported twice")
                seen.add(key)
                delays.append(time.time() * 1000 - start - int(key[1:]) // 20)
            stop.set()
            reader.join()
            c.must("PUBLISH", "__keyevent@0__:expired", "last")
            equal(plain(listener.read())[2], b"last")
        listener.close()
        true(min(delays) >= 0, "a key is reported before its time")
        true(sorted(delays)[count // 2] < 30000, f"half of the keys are reported {sorted(delays)[count // 2]} ms late")


@test("events come in the order of a key's changes, whoever makes them; those of EXEC behind its commit")
def _():
    with Server(notify_keyspace_events="KA") as s:
        writers, rounds = 4, 300
        listener = s.connect()
        listener.must("SUBSCRIBE", "__keyspace@0__:n")

        def write(i):
            with s.connect() as c:
                for _ in range(rounds):
                    for words in (("MULTI",), ("RPUSH", "n", i), ("LPOP", "n")):
                        c.command(*words)
                    equal(c.must("EXEC")[0], 1)

        threads = [threading.Thread(target=write, args=(i,)) for i in range(writers)]
        for t in threads:
            t.start()
        got = [plain(listener.read())[2] for _ in range(3 * writers * rounds)]
        for t in threads:
            t.join()
        equal(got, [b"rpush", b"lpop", b"del"] * (writers * rounds))
        listener.close()


@test("a replica reports what it applies; an expired key is there a deleted one")
def _():
    with Server(notify_keyspace_events="KEA") as master, \
            Server(notify_keyspace_events="KEA", replicaof=("127.0.0.1", master.port)) as replica:
        wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 30, "the replica's link")
        listener = Listener(replica)
        with master.connect() as c:
            for words in (("SET", "a", 1), ("RPUSH", "l", 1, 2), ("HSET", "h", "f", "v"), ("INCR", "a"), ("SADD", "s", "x"),
                          ("SREM", "s", "x"), ("SET", "gone", 1, "PX", 1)):
                c.must(*words)
            got = []

            def all_here():
                got.extend(listener.events())
                return ("del", b"gone") in got

            wait_until(all_here, 30, "the deletion of the expired key")
        equal(got, [("set", b"a"), ("rpush", b"l"), ("hset", b"h"), ("incrby", b"a"), ("sadd", b"s"), ("del", b"s"), ("set", b"gone"),
                    ("expire", b"gone"), ("del", b"gone")])
        listener.close()
