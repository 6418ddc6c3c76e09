"""
redis-cli --cluster fix after moves that were broken off at any step, by hand-made mistakes too: nothing is open afterwards, every slot has
one owner, no key is lost or on two nodes. A cluster of three Redis 7.0 passes this too.
"""
import os

from harness import dump
from harness.cluster import Cluster, cli
from harness.moving import as_text, same, text, whole
from harness.open_slots import (WIDTH, Slot, all_keys_moved, both_open, by_hand, fixes, importing_forgotten, importing_only, is_closed,
                                migrating_forgotten, migrating_only, some_keys_moved, some_keys_on_both_sides, target_told, third_imports,
                                third_imports_and_target_does_not, third_imports_with_keys)
from harness.runner import equal, test, true
from harness.server import REDIS, subject_is_redis, wait_until


# ---- What was done before the tool, or the operator, stopped ----

def source_told_first(s):
    all_keys_moved(s)
    s.set(s.owner, "NODE", s.c.id_of(s.target))


def two_import(s):
    s.importing(s.target)
    s.importing(s.third)


def imports_from_the_wrong_node(s):
    s.importing(s.target, s.third)


def two_owners(s):
    """The target takes the slot with an epoch that does not win."""
    equal(text(s.owner, "CLUSTER", "BUMPEPOCH").split()[0] in ("BUMPED", "STILL"), True)
    with s.target.connect() as x:              # nothing is heard in between
        for words in (("MULTI",), ("CLUSTER", "DELSLOTS", s.number), ("CLUSTER", "ADDSLOTS", s.number)):
            x.must(*words)
        equal(as_text(x.command("EXEC")), ["OK", "OK"])


def nobody_and_keys_on_one(s):
    s.nobody()


def nobody_and_keys_on_two(s):
    some_keys_moved(s)
    for node in (s.owner, s.target):
        s.set(node, "STABLE")
    s.nobody()


def nobody_and_still_open(s):
    some_keys_moved(s)
    s.nobody()


def nobody_and_no_keys(s):
    with s.owner.connect() as x:
        x.must("DEL", *s.names)
    s.names = []
    s.nobody()


SCENARIOS = [migrating_only, importing_only, both_open, some_keys_moved, some_keys_on_both_sides, all_keys_moved, target_told,
             source_told_first, third_imports, third_imports_with_keys, third_imports_and_target_does_not, importing_forgotten,
             migrating_forgotten, two_import, imports_from_the_wrong_node, two_owners, nobody_and_keys_on_one, nobody_and_keys_on_two,
             nobody_and_still_open, nobody_and_no_keys]

# Where the target has most keys redis-cli makes it the owner first, and a Redis that hears of that before the tool has moved the
# rest drops its keys (docs/internals/cluster.md, known limits): so some_keys_on_both_sides only from Cairn.
MIXED = [some_keys_moved, target_told, importing_forgotten, nobody_and_keys_on_two]

# ---- Putting it right ----

def broken_off(binaries, scenarios):
    """{scenario: how many runs of fix it took}, of those that took more than one."""
    with Cluster(3, binaries=binaries, create=False, enable_debug_command="yes") as c:
        by_hand(c)
        runs, everything = {}, {}
        for number, scenario in enumerate(scenarios):
            slot = Slot(c, number)
            with slot.owner.connect() as x:
                keys = dump.dump(x, [n.encode() for n in slot.names])
            try:
                scenario(slot)
                keys = keys if slot.names else {}
                runs[scenario.__name__] = fixes(c)
                equal(sum(text(n, "CLUSTER", "COUNTKEYSINSLOT", number) for n in c.nodes), len(keys), "keys in the slot")
            except AssertionError as e:
                raise AssertionError(f"{scenario.__name__}: {e}") from e
            everything.update(keys)
        same(whole(c), everything)
        return {name: count for name, count in runs.items() if count > 1}


@test("redis-cli --cluster fix after whatever a move can be broken off by, in one run", seconds=300)
def _():
    equal(broken_off([None] * 3, SCENARIOS), {})


@test("redis-cli --cluster fix moves the rest of a slot's keys between Cairn and Redis, to either side")
def _():
    if subject_is_redis():
        return
    for binaries in ([REDIS, None, None], [None, REDIS, None]):
        some = MIXED + [some_keys_on_both_sides] * (binaries[0] is None)
        equal(broken_off(binaries, SCENARIOS if "CAIRN_ALL" in os.environ else some), {}, binaries)


def values_differ(s):
    s.open()
    s.move(s.names[:2], "COPY")
    with s.target.connect() as x:
        x.must("ASKING")
        x.must("SET", s.key("a"), "another")
    s.move(s.names[3:])


@test("redis-cli --cluster fix does not choose between two values of a key; --cluster-replace takes the owner's")
def _():
    with Cluster(3, binaries=[None, REDIS, None], create=False, enable_debug_command="yes") as c:
        by_hand(c)
        slot = Slot(c, 0)
        before = whole(c)
        values_differ(slot)
        out = cli("--cluster", "fix", c.nodes[2].address, check=False)
        true("Value of key" in out or "--cluster-replace" in out, out[-1500:])
        for node, value in ((slot.owner, "1"), (slot.target, "another")):
            with node.connect() as x:
                x.must("ASKING")
                equal(x.must("GET", slot.key("a")).decode(), value)
        cli("--cluster", "fix", c.nodes[2].address, "--cluster-replace")
        wait_until(lambda: is_closed(c), 20, "nothing is open")
        same(whole(c), before)


@test("redis-cli --cluster fix --cluster-fix-with-unreachable-masters covers a dead master's slots; when it comes back, another fix moves its keys")
def _():
    with Cluster(3, create=False, cluster_node_timeout=1500) as c:
        by_hand(c)
        slots = [Slot(c, 0), Slot(c, 1)]
        before = whole(c)
        slots[1].open()
        slots[1].move(slots[1].names[:3])
        dead = c.nodes[0]
        dead.kill()
        wait_until(lambda: "fail" in c.table(c.nodes[1])[by_port(c, dead)]["flags"], 60, "its death is known")
        out = cli("--cluster", "fix", c.nodes[1].address, stdin=b"yes\n" * 20, check=False)
        true("unreachable" in out.lower(), out[-1500:])
        equal(sum(last - first + 1 for first, last, port, _ in c.slot_map(c.nodes[1]) if port == dead.port), WIDTH, "not without the option")
        cli("--cluster", "fix", c.nodes[1].address, "--cluster-fix-with-unreachable-masters", "--cluster-yes", stdin=b"yes\n" * 20)
        wait_until(lambda: is_closed(c), 60, "nothing is open")
        dead.start()
        wait_until(c.agree, 60, "it yields")
        fixes(c)
        same(whole(c), before)


def by_port(c, node):
    return next(i for i, row in c.table(c.nodes[1]).items() if row["address"] == node.address)
