"""Commands that choose at random do so uniformly and independently, wherever the data is.

The server's generator is not seeded by the test. Every threshold is so wide that a correct server fails it less than once in 10^9 runs.
"""
import math
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from harness.resp import Connection, plain
from harness.runner import equal, test, true
from harness.server import Server, wait_until

Words = Sequence[Any]
SIGMAS = 7.0
SIZE = 400
DISK_SIZE = 1100                              # so many elements do not fit into the memory of small_server
ADD: dict[str, Callable[[str, list[bytes]], Words]] = {
    "set": lambda key, names: ("SADD", key, *names),
    "hash": lambda key, names: ("HSET", key, *(word for name in names for word in (name, "v"))),
    "zset": lambda key, names: ("ZADD", key, *(word for name in names for word in (len(name), name))),
}
REMOVE = {"set": "SREM", "hash": "HDEL", "zset": "ZREM"}
SCAN = {"set": "SSCAN", "hash": "HSCAN", "zset": "ZSCAN"}
DRAW = {"set": "SRANDMEMBER", "hash": "HRANDFIELD", "zset": "ZRANDMEMBER"}


def assert_uniform(drawn: Sequence[Any], population: Sequence[Any], what: str) -> None:
    """Pearson's chi-square test, with the Wilson-Hilferty approximation of its upper tail."""
    seen, free = Counter(drawn), len(population) - 1
    expected = len(drawn) / len(population)
    true(expected >= 10, f"{what}: enough draws for the test")
    equal(set(seen) - set(population), set(), f"{what}: drawn, but not there")
    chi_square = sum((seen[each] - expected) ** 2 / expected for each in population)
    limit = free * (1 - 2 / (9 * free) + SIGMAS * math.sqrt(2 / (9 * free))) ** 3
    true(chi_square < limit, f"{what}: chi-square {chi_square:.0f} is below {limit:.0f}")


def assert_independent(drawn: Sequence[bytes], ordered: Sequence[bytes], what: str) -> None:
    """Where a draw lies in the order of a scan says nothing about the next draw."""
    part = {name: i * 5 // len(ordered) for i, name in enumerate(ordered)}
    pairs = [(part[a], part[b]) for a, b in zip(drawn[::2], drawn[1::2])]
    assert_uniform(pairs, [(a, b) for a in range(5) for b in range(5)], f"{what}, consecutive draws")


def skewed_names(count: int) -> list[bytes]:
    """Most names share a long prefix, and the others are short."""
    return [b"%d" % i if i % 10 == 0 else b"z" * 40 + b"%d" % i for i in range(count)]


def scanned(c: Connection, kind: str, key: str) -> list[bytes]:
    _, words = c.must(SCAN[kind], key, 0, "COUNT", 10**6)
    return list(words if kind == "set" else words[::2])


def draw(c: Connection, words: Words, total: int, each: int = 1) -> list[bytes]:
    replies = [plain(reply) for reply in c.pipeline([words] * (total // each))]
    return [name for reply in replies for name in (reply if isinstance(reply, list) else [reply])]


def to_disk(c: Connection) -> None:
    c.must("DEBUG", "DRAIN")
    c.must("DEBUG", "EVICT")


def situations(c: Connection, kind: str) -> Iterator[tuple[str, list[bytes]]]:
    """Makes the key `k` with DISK_SIZE elements in several ways, and gives them in the order of a scan."""
    c.must(*ADD[kind]("k", skewed_names(DISK_SIZE)[:800]))
    to_disk(c)
    c.must(*ADD[kind]("k", skewed_names(DISK_SIZE)[800:]))
    yield "partly on disk", scanned(c, kind, "k")
    c.must(*ADD[kind]("k", skewed_names(8 * DISK_SIZE)))
    names = scanned(c, kind, "k")
    c.must(REMOVE[kind], "k", *names[2 * DISK_SIZE:], *names[:2 * DISK_SIZE:2])
    to_disk(c)
    yield "after deletions in the order of a scan", scanned(c, kind, "k")
    c.must("DEL", "k")


def small_server() -> Server:
    """With so little memory that no collection is fetched from the store as a whole."""
    return Server(enable_debug_command="yes", maxmemory="1mb")


@test("SRANDMEMBER, HRANDFIELD and ZRANDMEMBER are uniform in memory")
def _() -> None:
    with Server() as server, server.connect() as c:
        for kind, command in DRAW.items():
            for size in (40, SIZE):
                c.must(*ADD[kind]("k", skewed_names(size)))
                names = scanned(c, kind, "k")
                for count in (None, 4, -4, size // 2, -size):
                    what = f"{command} {count} of {size}"
                    drawn = draw(c, (command, "k", *([count] if count else [])), 12 * SIZE, abs(count or 1))
                    assert_uniform(drawn, names, what)
                    assert_independent(drawn, names, what)
                c.must("DEL", "k")


@test("SRANDMEMBER, HRANDFIELD and ZRANDMEMBER are uniform on disk")
def _() -> None:
    with small_server() as server, server.connect() as c:
        for kind, command in DRAW.items():
            for situation, names in situations(c, kind):
                for count in ({"set": None, "hash": 10, "zset": -10}[kind], DISK_SIZE // 2, -DISK_SIZE):
                    what = f"{command} {count} {situation}"
                    drawn = draw(c, (command, "k", *([count] if count else [])), 10 * DISK_SIZE, abs(count or 1))
                    assert_uniform(drawn, names, what)
                    assert_independent(drawn, names, what)


def pop_and_put_back(c: Connection, count: int, total: int) -> list[bytes]:
    script = """local all = {}
        for i = 1, ARGV[2] do
            local some = ARGV[1] == '1' and {redis.call('SPOP', KEYS[1])} or redis.call('SPOP', KEYS[1], ARGV[1])
            redis.call('SADD', KEYS[1], unpack(some))
            for _, name in ipairs(some) do all[#all + 1] = name end
        end
        return all"""
    return draw(c, ("EVAL", script, 1, "k", count, 200 // count), total, 200)


@test("SPOP is uniform and independent of earlier pops, in memory and on disk")
def _() -> None:
    def check(c: Connection, situation: str, names: list[bytes], counts: Sequence[int]) -> None:
        for count in counts:
            drawn = pop_and_put_back(c, count, 10 * max(len(names), SIZE))
            assert_uniform(drawn, names, f"SPOP {count} {situation}")
            assert_independent(drawn, names, f"SPOP {count} {situation}")

    with Server() as server, server.connect() as c:
        for size in (40, SIZE):
            c.must(*ADD["set"]("k", skewed_names(size)))
            check(c, "in memory", scanned(c, "set", "k"), (1, 4, 20))
    with small_server() as server, server.connect() as c:
        for counts, (situation, names) in zip(((1, 10, 100), (10,)), situations(c, "set")):
            check(c, situation, names, counts)


@test("the first pops from equal sets on disk are independent")
def _() -> None:
    with Server(enable_debug_command="yes") as server, server.connect() as c:
        c.must(*ADD["set"]("k", skewed_names(SIZE)))
        names = scanned(c, "set", "k")
        c.pipeline([("COPY", "k", f"k{i}") for i in range(250)])
        to_disk(c)
        winners = [plain(reply) for reply in c.pipeline([("SPOP", f"k{i}", 4) for i in range(250)])]
        assert_independent([name for some in winners for name in some], names, "SPOP 4")


@test("HRANDFIELD draws uniformly from the fields that have not expired")
def _() -> None:
    with Server(enable_debug_command="yes") as server, server.connect() as c:
        c.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        names = skewed_names(2000)
        c.must(*ADD["hash"]("k", names))
        for live in (100, 10, 0):
            c.must("HPEXPIRE", "k", 1, "FIELDS", len(names) - live, *names[live:])
            wait_until(lambda: len(c.must("HKEYS", "k")) == live, 30, "the fields have expired")
            equal(sorted(c.must("HRANDFIELD", "k", 1000)), sorted(names[:live]))
            for count in (None, 2, -2, -100) if live else ():
                drawn = draw(c, ("HRANDFIELD", "k", *([count] if count else [])), 1200, abs(count or 1))
                equal(len(drawn), 1200)
                assert_uniform(drawn, names[:live], f"HRANDFIELD {count} of {live} live fields")
        equal([c.must("HRANDFIELD", "k"), c.must("HRANDFIELD", "k", -5)], [None, []])


@test("RANDOMKEY is uniform within a slot and over slots, in memory and on disk")
def _() -> None:
    with Server(enable_debug_command="yes") as server, server.connect() as c:
        keys = [b"{one slot}%d" % i for i in range(SIZE - 50)] + [b"alone:%d" % i for i in range(50)]
        doomed = [b"{one slot}doomed%d" % i for i in range(3 * SIZE)]
        c.pipeline([("SET", key, 1) for key in keys + doomed])
        c.must("DEL", *doomed)
        assert_uniform(draw(c, ("RANDOMKEY",), 12 * SIZE), keys, "in memory")
        to_disk(c)
        drawn: list[bytes] = []
        for _ in range(40):                   # a key that is drawn comes into memory
            drawn += draw(c, ("RANDOMKEY",), SIZE // 4)
            c.must("DEBUG", "EVICT")
        assert_uniform(drawn, keys, "mostly on disk")
