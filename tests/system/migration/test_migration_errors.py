"""Wrong words and wrong states around slots that move: what this server says to them is what Redis 7.0 says."""
import socket

from harness.cluster import Cluster
from harness.migrate import Mover, Speaker
from harness.moving import SLOT, as_text, open_slot, text
from harness.proxy import Proxy
from harness.runner import equal, skip, test, true
from harness.server import REDIS, Server, subject_is_redis, wait_until

UNKNOWN = "f" * 40


class Story:
    """A cluster A, B, C (whose slot it is) and R, a replica of A; what its nodes answer, without what differs between two clusters."""

    def __init__(self, c):
        self.c, self.said = c, []
        self.a, self.b, self.owner, self.replica = c.nodes
        self.names = [(c.id_of(n), f"<{name}>") for n, name in zip(c.nodes, "ABCR")]
        self.names += [(n.address, f"<{name}:port>") for n, name in zip(c.nodes, "ABCR")]

    def neutral(self, reply):
        if isinstance(reply, list):
            return [self.neutral(r) for r in reply]
        for value, name in self.names if isinstance(reply, str) else ():
            reply = reply.replace(value, name)
        return reply

    def ask(self, node, *words):
        with node.connect(timeout=60) as x:
            return self.say(x, *words)

    def say(self, x, *words):
        reply = as_text(x.command(*words))
        self.said.append((self.neutral(" ".join(str(w)[:60] for w in words)), self.neutral(reply)))
        return reply

    def id(self, node):
        return self.c.id_of(node)


def cluster_with_replica(binary):
    c = Cluster(4, binaries=[binary] * 4, create=False)
    c.__enter__()
    try:
        for i, (first, last) in enumerate(((0, 5460), (5461, 10922), (10923, 16383))):
            equal(text(c.nodes[i], "CLUSTER", "ADDSLOTSRANGE", first, last), "OK")
            equal(text(c.nodes[i], "CLUSTER", "SET-CONFIG-EPOCH", i + 1), "OK")
        for node in c.nodes[1:]:
            equal(text(node, "CLUSTER", "MEET", "127.0.0.1", c.nodes[0].port), "OK")
        wait_until(lambda: all(len(c.table(n)) == 4 and "handshake" not in str(c.table(n)) for n in c.nodes), 60, "all know all")
        equal(text(c.nodes[3], "CLUSTER", "REPLICATE", c.id_of(c.nodes[0])), "OK")
        replica = c.id_of(c.nodes[3])
        wait_until(lambda: all("slave" in c.table(n)[replica]["flags"] for n in c.nodes), 60, "all know the replica")
        c.wait_ok(60)
    except BaseException:
        c.__exit__()
        raise
    return c


def words_of_setslot(s):
    for words in (
        (), (5,), ("abc", "STABLE"), (-1, "STABLE"), (16384, "STABLE"), (SLOT, "MIGRATING"), (SLOT, "IMPORTING"), (SLOT, "NODE"),
        (SLOT, "STABLE", "more"), (SLOT, "MIGRATING", UNKNOWN, "more"), (SLOT, "FOO", UNKNOWN),
        (SLOT, "MIGRATING", UNKNOWN), (SLOT, "MIGRATING", "short"), (SLOT, "migrating", s.id(s.replica)), (SLOT, "IMPORTING", s.id(s.a)),
        (SLOT, "IMPORTING", UNKNOWN), (5, "MIGRATING", s.id(s.a)), (5, "MIGRATING", UNKNOWN), (5, "IMPORTING", UNKNOWN),
        (5, "IMPORTING", "short"), (5, "IMPORTING", s.id(s.replica)), (SLOT, "NODE", UNKNOWN), (SLOT, "NODE", s.id(s.replica)),
        (5, "NODE", s.id(s.replica)), (SLOT, "NODE", s.id(s.owner)), (5, "stable")):
        s.ask(s.owner, "CLUSTER", "SETSLOT", *words)
    for words in ((5, "STABLE"), ("abc", "STABLE"), (5, "IMPORTING", UNKNOWN), (5, "NODE", s.id(s.a)), (5,)):
        s.ask(s.replica, "CLUSTER", "SETSLOT", *words)
    for words in (("COUNTKEYSINSLOT",), ("COUNTKEYSINSLOT", "abc"), ("COUNTKEYSINSLOT", -1), ("COUNTKEYSINSLOT", 16384),
                  ("COUNTKEYSINSLOT", 5, 6), ("COUNTKEYSINSLOT", 5), ("COUNTKEYSINSLOT", "05"), ("GETKEYSINSLOT",), ("GETKEYSINSLOT", 5),
                  ("GETKEYSINSLOT", "abc", 1), ("GETKEYSINSLOT", 5, "abc"), ("GETKEYSINSLOT", 5, -1), ("GETKEYSINSLOT", -1, 5),
                  ("GETKEYSINSLOT", 16384, 5), ("GETKEYSINSLOT", 16384, "abc"), ("GETKEYSINSLOT", 5, 0), ("GETKEYSINSLOT", SLOT, 0),
                  ("GETKEYSINSLOT", 5, 1, 2)):
        for node in (s.owner, s.replica):
            s.ask(node, "CLUSTER", *words)


def migrate(s, *words, node=None, port=None, host="127.0.0.1"):
    s.ask(node or s.owner, "MIGRATE", host, s.a.port if port is None else port, *words)
    s.said[-1] = (" ".join(["MIGRATE", host] + [str(w) for w in words]), s.said[-1][1])


def words_of_migrate(s, nobody):
    with s.owner.connect() as x, s.a.connect() as t:
        x.must("MSET", "{foo}1", "1", "{foo}2", "2", "{foo}3", "3")
        for words in ((), ("{foo}1",), ("{foo}1", 0), ("{foo}1", 0, "abc"), ("{foo}1", "abc", 10), ("{foo}1", "abc", "abc"),
                      ("{foo}1", 0, 100, "AUTH"), ("{foo}1", 0, 100, "AUTH2", "user"), ("{foo}1", 0, 100, "FOO"),
                      ("{foo}1", 0, 100, "KEYS", "{foo}2"), ("", 0, 100, "KEYS"), ("", 0, 100, "KEYS", "{foo}1", "bar"),
                      ("bar", 0, 100), ("{foo}none", 0, 100), ("", 0, 100), ("", 0, 100, "COPY", "KEYS", "{foo}none"),
                      ("{foo}1", 0, 5000), ("{foo}1", 1, 5000), ("{foo}1", -1, 5000), ("{foo}1", 0, 5000, "AUTH", "x"),
                      ("{foo}1", 0, 5000, "AUTH2", "default", "x")):
            migrate(s, *words)
        migrate(s, "{foo}1", 0, 500, port=nobody)
        migrate(s, "{foo}1", 0, -1, port=nobody)
        migrate(s, "{foo}1", 0, 500, port="abc")
        migrate(s, "{foo}1", 0, 500, port=99999)
        migrate(s, "{foo}1", 0, 500, port=0)
        migrate(s, "{foo}1", 0, 500, host="999.1.1.1")
        migrate(s, "{foo}1", 0, 500, host="")
        migrate(s, "{foo}1", 0, 500, port=s.replica.port)
        migrate(s, "{foo}1", 0, 500, "REPLACE", port=s.owner.port)   # to itself
        s.say(x, "MGET", "{foo}1", "{foo}2", "{foo}3")
        # keys of the slot are there already
        open_slot(s.c, s.owner, s.a)
        for words in (("ASKING",), ("SET", "{foo}2", "other")):
            s.say(t, *words)
        migrate(s, "", 0, 5000, "KEYS", "{foo}1", "{foo}2", "{foo}3")
        migrate(s, "{foo}2", 0, 5000)
        s.ask(s.owner, "CLUSTER", "SETSLOT", SLOT, "NODE", s.id(s.a))
        s.ask(s.owner, "CLUSTER", "GETKEYSINSLOT", SLOT, 10)
        s.ask(s.a, "CLUSTER", "COUNTKEYSINSLOT", SLOT)
        migrate(s, "{foo}2", 0, 5000, "REPLACE")
        s.say(x, "GET", "{foo}2")
        s.ask(s.owner, "CLUSTER", "SETSLOT", SLOT, "IMPORTING", s.id(s.a))
        s.ask(s.a, "CLUSTER", "SETSLOT", SLOT, "MIGRATING", s.id(s.owner))
        for node in (s.a, s.owner, s.b):
            equal(text(node, "CLUSTER", "SETSLOT", SLOT, "NODE", s.id(s.a)), "OK")


def deaf_and_dumb(s):
    """Targets that take the keys and say nothing, hang up, or speak nonsense."""
    with s.a.connect() as x, Proxy(s.b.port) as proxy:
        x.must("CLUSTER", "SETSLOT", SLOT, "STABLE")
        proxy.mute = True
        migrate(s, "{foo}1", 0, 300, node=s.a, port=proxy.port)
        for speech in (b"", b"\r\n", b"+", b"nonsense\r\n" * 3, b"-ERR one\r\n-ERR two\r\n-ERR three\r\n", b"$5\r\nhello\r\n"):
            with Speaker(speech) as speaker:
                migrate(s, "", 0, 1000, "COPY", "KEYS", "{foo}1", "{foo}3", node=s.a, port=speaker.port)
        s.say(x, "EXISTS", "{foo}1", "{foo}3")


def locked(s, binary):
    """A target that asks for a password."""
    with Server(binary=binary, requirepass="secret") as target:
        for words in ((), ("AUTH", "wrong"), ("AUTH2", "default", "wrong"), ("AUTH2", "nobody", "secret"), ("KEYS", "{foo}3"),
                      ("AUTH", "wrong", "KEYS", "{foo}1", "{foo}3"), ("COPY", "AUTH", "secret"), ("AUTH2", "default", "secret"),
                      ("REPLACE", "AUTH2", "default", "secret")):
            migrate(s, "" if "KEYS" in words else "{foo}1", 0, 5000, *words, node=s.a, port=target.port)
            s.ask(s.a, "MGET", "{foo}1", "{foo}3")
        s.ask(target, "KEYS", "*")


def story(binary, nobody):
    c = cluster_with_replica(binary)
    try:
        s = Story(c)
        words_of_setslot(s)
        words_of_migrate(s, nobody)
        deaf_and_dumb(s)
        locked(s, binary)
        return s.said
    finally:
        c.__exit__()


@test("SETSLOT, MIGRATE, COUNTKEYSINSLOT and GETKEYSINSLOT answer wrong words and states as Redis does")
def _():
    with Server() as nobody:
        pass
    ours, theirs = story(None, nobody.port), story(REDIS, nobody.port)
    wrong = [f"{words}: {said!r}, Redis {wanted!r}" for (words, said), (_, wanted) in zip(ours, theirs) if said != wanted]
    true(not wrong, "\n".join(wrong))
    equal(len(ours), len(theirs))


@test("MIGRATE to a port that accepts and says nothing, or stops amid its answer: IOERR, what was not acknowledged stays, others are served")
def _():
    if subject_is_redis():
        skip("a Redis stands still meanwhile")
    with Cluster(3, reader_threads="2") as c:               # one of them for what takes long
        owner = c.owner(SLOT)
        with owner.connect() as x:
            x.must("MSET", "{foo}1", "1", "{foo}2", "2")
            x.must("SET", "{foo}large", b"v" * (20 << 20))
            for keys, answer in ((("{foo}large",), b"+OK\r\n"), (("{foo}1", "{foo}2"), b"+OK\r\n+OK\r\n+O")):
                listener = socket.create_server(("127.0.0.1", 0))
                said = Mover(owner, listener.getsockname()[1], 300, *keys).end()
                true(said.startswith("-IOERR error or timeout"), said)
                x.must("SET", "{foo}1", "again")           # its keys are not held any more
                listener.close()
                listener = socket.create_server(("127.0.0.1", 0))
                mover = Mover(owner, listener.getsockname()[1], 60000, *keys)
                link, _ = listener.accept()
                listener.close()                            # there is no second time
                got = link.recv(65536)
                for i in range(50):
                    x.must("SET", "{foo}other", i)
                    equal(x.must("STRLEN", keys[0]), 20 << 20 if "large" in keys[0] else 5)
                    true(b"cluster_state:ok" in x.must("CLUSTER", "INFO") and len(x.must("KEYS", "*")) > 2, "long commands too")
                true(mover.is_alive(), "it waits")
                while "large" not in keys[0] and (got.count(b"RESTORE") < len(keys) or not got.endswith(b"\r\n")):
                    got += link.recv(65536)
                link.sendall(answer)
                link.close()
                true(mover.end().startswith("-IOERR error or timeout"), mover.said)
            equal(x.must("STRLEN", "{foo}large"), 20 << 20)
            equal(x.must("MGET", "{foo}1", "{foo}2", "{foo}other"), [None, b"2", b"49"], "the target had acknowledged one")
            x.must("DEL", "{foo}large", "{foo}2")
