"""XREADGROUP with CLAIM (Redis 8.4): a consumer takes idle pending entries together with new ones."""
import random
from typing import Any

from harness import dump
from harness.peers import redis8
from harness.replicas import wait_caught_up, wait_linked
from harness.resp import Connection, plain, short
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server, wait_until

HOUR_MS = 3_600_000
READ = ("XREADGROUP", "GROUP", "g")


def entries(reply: Any) -> list[Any]:
    """The entries of all streams in a reply, with idle times in whole hours."""
    streams = reply.items() if isinstance(reply, dict) else reply or []
    return [[key, *entry[:2], entry[2] // HOUR_MS, entry[3]] if len(entry) == 4 else [key, *entry]
            for key, some in streams for entry in some]


def pending(c: Connection, key: str) -> list[Any]:
    return [(entry, owner, count) for entry, owner, _, count in c.must("XPENDING", key, "g", "-", "+", 10 ** 6)]


def random_command(rng: random.Random, hours: list[int]) -> list[Any]:
    """No two entries are idle for equally long, because their order would then depend on the clock."""
    key, consumer, entry = rng.choice("st"), rng.choice("abc"), f"1-{rng.randrange(60)}"
    options = [*rng.choice([[], ["COUNT", rng.randrange(4)]]), *rng.choice([[], [], ["NOACK"]])]
    streams = rng.choice([[key, ">"], [key, ">"], ["s", "t", ">", ">"], ["s", "t", ">", "0"]])
    idle = rng.choice([1, 1, 1, 1, 500, 1500]) * HOUR_MS if rng.random() < 0.95 else rng.choice(["-1", "x", 2 ** 63 - 1])
    words: list[Any] = rng.choices([
        ["XADD", key, "1-*", "f", rng.randrange(9)],
        ["XCLAIM", key, "g", consumer, 0, entry, "IDLE", hours.pop() * HOUR_MS + HOUR_MS // 2, "JUSTID"],
        [*READ, consumer, "CLAIM", idle, *options, "STREAMS", *streams],
        ["XACK", key, "g", entry],
        ["XDEL", key, entry],
        ["XREAD", "CLAIM", 1, "STREAMS", key, 0]], [15, 50, 15, 2, 2, 1])[0]
    return words


@test("XREADGROUP CLAIM gives the replies of Redis 8, and the same pending entries after kill -9 and on replicas of both kinds")
def _() -> None:
    rng = random.Random(seed_of(84))
    hours = rng.sample(range(1, 2001), 2000)
    with Server() as server, Server(replicaof=["127.0.0.1", server.port]) as replica, redis8(appendonly="no") as reference, \
            redis8(appendonly="no", replicaof=["127.0.0.1", server.port]) as foreign:
        for each in (server, reference):
            with each.connect() as c:
                c.pipeline([["XGROUP", "CREATE", key, "g", 0, "MKSTREAM"] for key in "st"])
        claimed = 0
        for protocol in (2, 3):
            wait_linked(replica)
            wait_linked(foreign)
            commands = [random_command(rng, hours) for _ in range(700)]
            with server.connect(protocol) as c, reference.connect(protocol) as r:
                for words, got, wanted in zip(commands, c.pipeline(commands), r.pipeline(commands)):
                    if words[0] != "XREADGROUP" or wanted[0] == "-":
                        equal(got, wanted, short(words))
                        continue
                    equal((got[0], entries(plain(got))), (wanted[0], entries(plain(wanted))), short(words))
                    claimed += sum(len(entry) == 5 and entry[3] > 0 for entry in entries(plain(got)))
                expected = [pending(r, key) for key in "st"]
            wait_caught_up(replica, server)
            wait_caught_up(foreign, server)
            server.restart(kill=True)
            for each in (server, replica, foreign):
                with each.connect() as c:
                    equal([pending(c, key) for key in "st"], expected, each.binary)
            with server.connect() as c, replica.connect() as copy:
                equal(dump.differences(dump.dump(c), dump.dump(copy)), [])
        true(claimed > 50, f"{claimed} entries were claimed")


@test("a blocked XREADGROUP CLAIM is served when an entry becomes idle or is released, also behind a consumer without CLAIM")
def _() -> None:
    def block(connection: Connection, *words: Any) -> None:
        before = int(server.info("clients")["blocked_clients"])
        connection.send(*READ, *words, "BLOCK", 0, "STREAMS", "s", ">")
        wait_until(lambda: int(server.info("clients")["blocked_clients"]) > before, 30, "the consumer blocks")

    with Server() as server, server.connect() as c, server.connect() as first, server.connect() as second:
        c.must("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
        block(first, "first")
        block(second, "second", "CLAIM", 300)     # nothing is pending yet
        c.must("XADD", "s", "1-1", "f", "v")
        equal(plain(first.read()), [[b"s", [[b"1-1", [b"f", b"v"]]]]])
        [[_, [[entry, _, idle_ms, deliveries]]]] = plain(second.read())
        equal((entry, idle_ms >= 300, deliveries), (b"1-1", True, 1))
        block(first, "first")
        block(second, "third", "CLAIM", HOUR_MS)
        c.must("XNACK", "s", "g", "FAIL", "IDS", 1, "1-1")
        equal(plain(second.read())[0][1][0][0], b"1-1")
        equal(pending(c, "s"), [(b"1-1", b"third", 3)])
        equal(c.must(*READ, "fourth", "CLAIM", HOUR_MS, "BLOCK", 150, "STREAMS", "s", ">"), None)


@test("XREADGROUP CLAIM finds each idle entry of a long pending list on disk, past deleted and fresh ones")
def _() -> None:
    count = 10000
    with Server(enable_debug_command="yes") as server, server.connect() as c:
        c.pipeline([["XADD", "s", f"1-{i}", "f", i] for i in range(count)])
        c.must("XGROUP", "CREATE", "s", "g", 0)
        c.must(*READ, "dead", "STREAMS", "s", ">")
        idle = [b"1-%d" % i for i in range(count) if i % 3 == 0]
        c.must("XCLAIM", "s", "g", "dead", 0, *idle, "IDLE", 2 * HOUR_MS, "JUSTID")
        c.must("XDEL", "s", *idle[:2000])
        server.restart()
        with server.connect() as d:
            taken: list[bytes] = []
            while some := entries(d.must(*READ, "heir", "COUNT", 100, "CLAIM", HOUR_MS, "STREAMS", "s", ">")):
                equal(len(some), min(100, len(idle) - 2000 - len(taken)))
                taken += [entry[1] for entry in some]
            equal(taken, idle[2000:])
