"""open_slots.py - the states in which an interrupted move by SETSLOT leaves a slot, and their repair with redis-cli."""
from redis.crc import key_slot

from harness.cluster import cli
from harness.moving import rows_of, text
from harness.runner import equal, true
from harness.server import wait_until

WIDTH = 100                                    # slots of each of the first two nodes; the third has the others


class Slot:
    """One slot of the first node, with six keys, and what can be done to it."""

    def __init__(self, c, number):
        self.c, self.number = c, number
        self.owner, self.target, self.third = c.nodes[:3]
        self.tag = next(t for t in (f"t{i}" for i in range(10 ** 7)) if key_slot(t.encode()) == number)
        k = self.key
        with self.owner.connect() as x:
            x.must("MSET", k("a"), "1", k("b"), "2", k("c"), "x" * 5000)
            x.must("RPUSH", k("list"), *range(300))
            x.must("HSET", k("hash"), *[str(i) for i in range(600)])
            x.must("ZADD", k("zset"), "1.5", "m")
            x.must("PEXPIRE", k("b"), 3600000)
        self.names = [k(n) for n in ("a", "b", "c", "list", "hash", "zset")]

    def key(self, name):
        return f"{{{self.tag}}}{name}"

    def set(self, node, *words):
        equal(text(node, "CLUSTER", "SETSLOT", self.number, *words), "OK")

    def importing(self, node, source=None):
        self.set(node, "IMPORTING", self.c.id_of(source or self.owner))

    def migrating(self, target=None):
        self.set(self.owner, "MIGRATING", self.c.id_of(target or self.target))

    def open(self):
        self.importing(self.target)
        self.migrating()

    def move(self, names, *options, to=None):
        equal(text(self.owner, "MIGRATE", "127.0.0.1", (to or self.target).port, "", 0, 60000, *options, "KEYS", *names), "OK")

    def nobody(self):
        """The slot has no owner in anybody's eyes."""
        for node in self.c.nodes:
            equal(text(node, "CLUSTER", "DELSLOTS", self.number), "OK")


def migrating_only(s):
    s.migrating()


def importing_only(s):
    s.importing(s.target)


def both_open(s):
    s.open()


def some_keys_moved(s):
    s.open()
    s.move(s.names[:3])


def some_keys_on_both_sides(s):
    s.open()
    s.move(s.names[:2], "COPY")
    s.move(s.names[2:5])


def all_keys_moved(s):
    s.open()
    s.move(s.names)


def target_told(s):
    all_keys_moved(s)
    s.set(s.target, "NODE", s.c.id_of(s.target))


def third_imports(s):
    s.open()
    s.importing(s.third)


def third_imports_with_keys(s):
    s.open()
    s.importing(s.third)
    s.move(s.names[:2], to=s.third)
    s.move(s.names[2:4])


def third_imports_and_target_does_not(s):
    s.migrating()
    s.importing(s.third)
    s.move(s.names[:3], to=s.third)


def importing_forgotten(s):
    some_keys_moved(s)
    s.set(s.target, "STABLE")


def migrating_forgotten(s):
    some_keys_moved(s)
    s.set(s.owner, "STABLE")


def by_hand(c):
    """The first two nodes have WIDTH slots each, so that what changes there is quickly checked; the epochs differ."""
    ranges = ((0, WIDTH - 1), (WIDTH, 2 * WIDTH - 1), (2 * WIDTH, 16383))
    for i, (node, (first, last)) in enumerate(zip(c.nodes, ranges)):
        equal(text(node, "CLUSTER", "ADDSLOTSRANGE", first, last), "OK")
        equal(text(node, "CLUSTER", "SET-CONFIG-EPOCH", len(c.nodes) - i), "OK")
        if i > 0:
            equal(text(node, "CLUSTER", "MEET", "127.0.0.1", c.nodes[0].port), "OK")
    wait_until(lambda: all(len(c.table(n)) == len(c.nodes) for n in c.nodes), 60, "all know all")
    c.wait_ok(60)


def is_closed(c):
    return c.agree() and not any("[" in row for n in c.nodes if n.process.poll() is None for row in rows_of(c, n))


def fixes(c, most=3):
    """How many runs it took until nothing is open, every slot is covered and all agree."""
    for count in range(1, most + 1):
        out = cli("--cluster", "fix", c.nodes[2].address, "--cluster-yes", stdin=b"yes\n" * 20, check=False)
        try:
            wait_until(lambda: is_closed(c), 0, "nothing is open, one map")
            return count
        except AssertionError:
            true(count < most, out[-3000:])
    return most
