"""Streams under random commands: the replies are those of Redis 8, and replicas and restarts have all that a client can see."""
import random
import time
from typing import Any

from harness import dump
from harness.peers import redis8
from harness.random_streams import StreamCommands, Words
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.resp import Connection, plain, short
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server, wait_until

TIMES = (b"idle", b"inactive", b"seen-time", b"active-time")
NOT_COMPARED = (b"radix-tree-keys", b"radix-tree-nodes", b"nacked-count", b"idmp-duration", b"idmp-maxsize", b"pids-tracked",
                b"iids-tracked", b"iids-added", b"iids-duplicates")


def without_times(value: Any) -> Any:
    """A reply of XINFO. Of a consumer's time only whether it has one is left."""
    if not isinstance(value, list) or not value:
        return value
    if value[0] not in (b"length", b"name"):
        return [without_times(item) for item in value]
    fields = {name: item for name, item in zip(value[::2], value[1::2]) if name not in NOT_COMPARED}
    if isinstance(fields.get(b"pending"), list):
        fields[b"pending"] = [[*row[:-2], row[-1]] for row in fields[b"pending"]]
    return {name: item >= 0 if name in TIMES else without_times(item) for name, item in fields.items()}


def timeless(words: Words, reply: Any) -> Any:
    if reply[0] == "-":
        return reply[1].replace(b"an ID, '+', or '$'", b"an ID or '$'")          # Cairn has the text of Redis 7.2
    if words[0] == "XINFO":
        return without_times(plain(reply))
    if words[0] == "XPENDING" and len(words) > 3:
        return [[entry, consumer, idle >= 0, count] for entry, consumer, idle, count in plain(reply)]
    return reply


def compare(cairn: Connection, redis: Connection, commands: list[Words]) -> None:
    for words, got, wanted in zip(commands, cairn.pipeline(commands), redis.pipeline(commands)):
        equal(timeless(words, got), timeless(words, wanted), short(words))


@test("random stream commands, some with wrong words, give the replies of Redis 8")
def _() -> None:
    rng = random.Random(seed_of(27))
    with Server() as server, redis8(appendonly="no") as reference, server.connect() as c, reference.connect() as r:
        for _ in range(30):
            commands = StreamCommands(rng)
            compare(c, r, [["FLUSHALL"], ["SET", "text", "x"], *(commands.next_command() for _ in range(300))])


@test("approximate trims remove what Redis 8 removes, by the entries and bytes of its nodes")
def _() -> None:
    rng = random.Random(seed_of(81))
    with Server() as server, redis8(appendonly="no") as reference, server.connect() as c, reference.connect() as r:
        for _ in range(25):
            commands: list[Words] = [["DEL", "s"], ["CONFIG", "SET", "stream-node-max-bytes", rng.choice([0, 300, 4096, 4096]),
                                                    "stream-node-max-entries", rng.choice([1, 7, 100, 100, 300])]]
            sizes, ms = rng.sample([0, 3, 30, 70, 150, 1000, 5000], rng.randrange(1, 4)), 0
            for _ in range(500):
                ms += rng.choice([1, 1, 200, 10**6])
                trim = [*rng.choice([["MAXLEN", "~", rng.choice([0, 20, 20, 20, 150, 150, 150, 150])], ["MINID", "~", ms * 3 // 4]]),
                        *rng.choice([[], [], ["LIMIT", rng.randrange(200)]])]
                pairs = [word for name in rng.choice(["a", "a", "a", "ab", "c"])
                         for word in (name, rng.choice(["v" * rng.choice(sizes), rng.randrange(-2**60, 2**60) >> rng.randrange(61)]))]
                commands += [["XADD", "s", *(trim if rng.random() < 0.1 else []), f"{ms}-{rng.randrange(3)}", *pairs], ["XLEN", "s"]]
                if rng.random() < 0.01:
                    commands.append(["XTRIM", "s", *trim])
            compare(c, r, commands)


@test("approximate trims agree with Redis 8 after exact trims, and with DELREF and ACKED, if all entries have one size")
def _() -> None:
    rng = random.Random(seed_of(82))
    with Server() as server, redis8(appendonly="no") as reference, server.connect() as c, reference.connect() as r:
        for turn in range(20):
            value = "v" * rng.choice([1, 150, 1000])
            commands: list[Words] = [["DEL", "s"], ["XGROUP", "CREATE", "s", "g", "$", "MKSTREAM"]][:1 + turn % 2]
            for seq in range(1000, 1600):
                commands.append(["XADD", "s", f"{seq}-0", "f", value])
                if seq > 1200 and seq % 40 == 0:
                    exact, refs = rng.choice([("~", []), ("~", []), ("=", []), ("~", ["DELREF"]), ("~", ["ACKED"])])
                    limit = rng.choice([[], ["LIMIT", rng.randrange(150)]]) if exact == "~" and (turn % 2 == 0 or refs != ["ACKED"]) else []
                    commands.append(["XTRIM", "s", "MAXLEN", exact, rng.randrange(110, 200), *limit, *refs])
            compare(c, r, commands)


def full(server: Server, keys: tuple[str, ...] = ("s0", "s1")) -> list[Any]:
    with server.connect() as c:
        return [dump.named(c.must("XINFO", "STREAM", key, "FULL", "COUNT", 0)) if c.must("EXISTS", key) else None for key in keys]


def seen_to_the_second(value: Any) -> Any:
    """A consumer that got nothing is logged once a second. All other times are exact."""
    if isinstance(value, dict):
        return {name: seen_to_the_second(item) for name, item in value.items()}
    if not isinstance(value, list):
        return value
    return [item // 1000 if at > 0 and value[at - 1] == b"seen-time" else seen_to_the_second(item) for at, item in enumerate(value)]


@test("a replica and a restart have all that XINFO STREAM FULL shows, times included")
def _() -> None:
    rng = random.Random(seed_of(25))
    with Server() as master, Server(replicaof=["127.0.0.1", master.port]) as replica:
        wait_linked(replica)
        commands = StreamCommands(rng, spoil=0.02)
        for turn in range(40):
            with master.connect() as c:
                batch = [commands.next_command() for _ in range(60)]
                c.pipeline([["MULTI"], *batch, ["EXEC"]] if turn % 4 == 0 else batch)
            wait_caught_up(replica, master)
            wanted = seen_to_the_second(full(master))
            equal(seen_to_the_second(full(replica)), wanted, "the replica")
            if turn % 20 == 19:
                for server in (master, replica):
                    server.restart(kill=True)
                    equal(seen_to_the_second(full(server)), wanted, "after kill -9")
                wait_linked(replica)


@test("delivery counts and times of a history that was read again reach a Redis 8 replica")
def _() -> None:
    with Server() as master, redis8(appendonly="no") as replica, master.connect() as c:
        follow(replica, master)
        c.must("XGROUP", "CREATE", "s0", "g", 0, "MKSTREAM")
        c.pipeline([("XADD", "s0", f"{i}-1", "f", "v") for i in range(1, 2501)])
        c.must("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s0", ">")
        c.must("XDEL", "s0", "3-1")
        for count in (5, 0):
            c.must("XREADGROUP", "GROUP", "g", "c", "COUNT", count, "STREAMS", "s0", 0)
        wait_caught_up(replica, master)
        got, wanted = (dump.named(full(server)[0][b"groups"][0])[b"pending"] for server in (replica, master))
        equal([row[3] for row in wanted[:7]], [3, 3, 1, 3, 3, 2, 2])
        equal(got, wanted)


@test("COPY and MOVE keep the pending entries of deleted and trimmed messages, on a Redis 8 replica, a Cairn replica and after kill -9")
def _() -> None:
    def shown(server: Server, key: str) -> Any:
        with server.connect() as c:
            return without_times(c.must("XINFO", "STREAM", key, "FULL", "COUNT", 0))

    removals: dict[str, list[Any]] = {"deleted": ["XDEL", "2-1", "5-1", "6-1"], "trimmed": ["XTRIM", "MAXLEN", 3],
                                      "emptied": ["XTRIM", "MAXLEN", 0]}
    with Server() as master, Server() as ours, redis8(appendonly="no") as theirs:
        follow(ours, master)
        follow(theirs, master)
        wait_linked(ours)
        wait_linked(theirs)
        with master.connect() as c:
            for key, (verb, *words) in removals.items():
                c.pipeline([("XADD", key, f"{i}-1", "f", i) for i in range(1, 8)])
                for group in ("g", "h"):
                    c.must("XGROUP", "CREATE", key, group, 0)
                    for consumer in "abab":
                        c.must("XREADGROUP", "GROUP", group, consumer, "COUNT", 2, "STREAMS", key, ">")
                c.must("XGROUP", "CREATE", key, "unused", "$")
                c.must(verb, key, *words)
                c.must("COPY", key, f"{key} copy", "DB", 1)
            c.must("SELECT", 1)
            equal([c.must("MOVE", f"{key} copy", 0) for key in removals], [1, 1, 1])
        for replica in (ours, theirs):
            wait_caught_up(replica, master)
        master.restart(kill=True)
        for key in removals:
            for server in (master, ours, theirs):
                equal([group[b"pel-count"] for group in shown(server, f"{key} copy")[b"groups"]], [7, 7, 0], key)
                equal(shown(server, f"{key} copy"), shown(master, key), key)
        copies = tuple(f"{key} copy" for key in removals)
        equal(full(ours, copies), full(master, copies), "the times too")


@test("a consumer that polls in vain is logged once a second, and is not idle after a restart")
def _() -> None:
    def seen_ms(server: Server) -> int:
        return int(dump.named(dump.named(full(server)[0][b"groups"][0])[b"consumers"][0])[b"seen-time"])

    with Server() as server:
        with server.connect() as c:
            c.must("XGROUP", "CREATE", "s0", "g", 0, "MKSTREAM")
            c.must("XGROUP", "CREATECONSUMER", "s0", "g", "c")
            created_ms, before, began = seen_ms(server), int(server.info("replication")["master_repl_offset"]), time.time()

            def polled_later() -> bool:
                c.pipeline([("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s0", ">")] * 100)
                return seen_ms(server) // 1000 > created_ms // 1000
            wait_until(polled_later, 30, "a poll in a later second")
        logged = int(server.info("replication")["master_repl_offset"]) - before
        true(logged < 150 * (time.time() - began + 1), f"{logged} bytes were logged")
        last_ms = seen_ms(server)
        server.restart(kill=True)
        equal(seen_ms(server) // 1000, last_ms // 1000)
