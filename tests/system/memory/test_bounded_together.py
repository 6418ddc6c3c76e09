"""The bound on memory holds while many large commands run at once, because they take turns (engine/set/txn/permit.h)."""
import contextlib
import random
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness.bounded import ELEMENT_BYTES, SECONDS, Watched, element, fill
from harness.cluster import take_all_slots
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, plain
from harness.runner import equal, skip, test, true
from harness.seed import seed_of
from harness.server import Server, subject_is_redis, wait_until

CLIENTS, COUNT = 32, 750
VALUE = b"".join(map(element, range(COUNT)))
ENDLESS = "local kept = string.rep('x', 8e6) while true do end"
Words = tuple[Any, ...]


def together(server: Server, work: Callable[[Connection, int], Any], clients: int = CLIENTS) -> list[Any]:
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(clients) as threads:
        connections = [stack.enter_context(server.connect(timeout=SECONDS)) for _ in range(clients)]
        return list(threads.map(work, connections, range(clients)))


def own(words: Words, client: int) -> Words:
    """An @ in a word stands for the client's hash tag."""
    return tuple(word.replace("@", f"{{{client}}}") if isinstance(word, str) else word for word in words)


def all_run(server: Watched, wanted: Any, *commands: Words) -> None:
    """Every client sends the commands for its own keys. `wanted` is the reply to the last one."""
    right = together(server, lambda c, i: plain(c.pipeline([own(words, i) for words in commands])[-1]) == wanted)
    names = [words[0] for words in commands]
    true(all(right), f"the replies to {names}")
    server.check_peak(names)


@test("many unions, copies, sorts and restores of large sets at once take bounded memory", seconds=SECONDS)
def _() -> None:
    with Watched() as server, server.client() as c:
        for i in range(CLIENTS):
            fill(c, "set", f"{{{i}}}set", range(COUNT))
        all_run(server, COUNT, ("SUNIONSTORE", "@to", "@set", "@none"))
        all_run(server, 1, ("COPY", "@set", "@to", "REPLACE"))
        all_run(server, [element(i) for i in range(COUNT)], ("SORT", "@to", "ALPHA"))
        all_run(server, COUNT, ("EVAL", "return #redis.call('SMEMBERS', KEYS[1])", 1, "@set"))
        payload = c.must("DUMP", "{0}set")
        all_run(server, COUNT, ("RESTORE", "@to", 0, payload, "REPLACE"), ("SCARD", "@to"))


@test("many writes of long strings at once take bounded memory, also in transactions that have already written", seconds=SECONDS)
def _() -> None:
    with Watched() as server:
        all_run(server, b"OK", ("SET", "@string", VALUE))
        all_run(server, len(VALUE), ("BITOP", "NOT", "@to", "@string"))
        all_run(server, [1, 1], ("MULTI",), ("INCR", "@n"), ("COPY", "@string", "@to", "REPLACE"), ("EXEC",))
        all_run(server, VALUE, ("GET", "@to"))


@test("many reads and changes of large JSON documents on disk at once take bounded memory", seconds=SECONDS)
def _() -> None:
    document = '["' + random.Random(1).randbytes(1_500_000).hex() + '"]'
    with Watched() as server:
        all_run(server, b"OK", ("JSON.SET", "@json", "$", document))
        all_run(server, [2], ("JSON.ARRAPPEND", "@json", "$", 1))
        all_run(server, [2], ("JSON.ARRLEN", "@json", "$"))


@test("the interpreters of many threads do not keep the garbage of their scripts", seconds=SECONDS)
def _() -> None:
    script = "local t = {} for i = 1, 2000 do t[i] = ARGV[1] .. i end return #t"
    with Watched() as server:
        all_run(server, 2000, ("EVAL", script, 1, "@key", element(0)))
        kept = int(server.info()["used_memory_lua"])
        true(kept < 2000 * ELEMENT_BYTES, f"the interpreters keep {kept} bytes")


@test("the memory limit of scripts follows maxmemory from the first command on, and as soon as CONFIG SET has replied")
def _() -> None:
    large = ("EVAL", "return #string.rep('x', 70e6)", 0)
    with Watched(maxmemory="16mb") as server, server.connect() as c:
        refused = c.command(*large)
        true(refused[0] == "-" and b"not enough memory" in refused[1], f"the first reply is {refused}")
        for _ in range(2):
            equal(c.pipeline([("CONFIG", "SET", "maxmemory", "2gb"), large])[1], (":", 70_000_000))
            equal(c.pipeline([("CONFIG", "SET", "maxmemory", "16mb"), large])[1], refused)


# ---- Taking turns ----

@contextlib.contextmanager
def small_node(**options: Any) -> Iterator[Server]:
    if subject_is_redis():
        skip("Redis runs one command at a time")
    with Server(maxmemory="16mb", enable_debug_command="yes", **options) as server:
        yield server


def waits(server: Server) -> int:
    return int(server.info("cairn")["set_permit_waits"])


@test("small commands go on while large ones wait for their turn, and those lock nothing meanwhile", seconds=SECONDS)
def _() -> None:
    with small_node(busy_reply_threshold=200) as server, contextlib.ExitStack() as stack:
        script, c, *writers = (stack.enter_context(server.connect(timeout=SECONDS)) for _ in range(50))
        script.send("EVAL", ENDLESS, 1, "script")
        wait_until(lambda: c.command("GET", "script")[0] == "-", 60, "the script is busy")
        for writer in writers:
            writer.send("APPEND", "{k}log", VALUE[:700_000])
        wait_until(lambda: int(server.info("cairn")["reader_jobs_queued"]) >= 40, 60, "the writers queue up")
        equal([c.must("INCR", "{k}n"), c.must("SET", "{k}medium", VALUE[:100_000])], [1, b"OK"])
        c.must("SCRIPT", "KILL")
        equal(sorted(plain(writer.read()) for writer in writers), [700_000 * (i + 1) for i in range(len(writers))])


@test("a deferred script that never ends delays other large commands, but does not stop them", seconds=SECONDS)
def _() -> None:
    with small_node(busy_reply_threshold=200) as server, contextlib.ExitStack() as stack:
        first, deferred, c = (stack.enter_context(server.connect(timeout=60)) for _ in range(3))
        first.send("EVAL", ENDLESS, 1, "first")
        wait_until(lambda: c.command("GET", "first")[0] == "-", 60, "the first script is busy")
        deferred.send("EVAL", ENDLESS, 1, "deferred")
        wait_until(lambda: waits(server) > 0, 60, "the second script is deferred")
        c.must("SCRIPT", "KILL")
        wait_until(lambda: c.command("GET", "deferred")[0] == "-", 60, "the second script is busy")
        equal(c.must("SET", "large", VALUE), b"OK")
        c.must("SCRIPT", "KILL")


@test("a script that has copied a key to another server is not run again when it has to wait", seconds=SECONDS)
def _() -> None:
    script = "#!lua\nredis.call('MIGRATE', '127.0.0.1', ARGV[1], KEYS[1], 0, 60000, 'COPY') return #string.rep('x', 8e6)"
    with small_node(cluster=True, busy_reply_threshold=200) as server, Server() as target, contextlib.ExitStack() as stack:
        endless, copier, c = (stack.enter_context(server.connect(timeout=60)) for _ in range(3))
        take_all_slots(c)
        c.must("SET", "key", 1)
        endless.send("EVAL", ENDLESS, 1, "endless")
        wait_until(lambda: c.command("GET", "endless")[0] == "-", 60, "the script is busy")
        equal(copier.must("EVAL", script, 1, "key", target.port), 8_000_000)
        equal(waits(server), 1)
        c.must("SCRIPT", "KILL")


READ_THEN_WRITE = "local n = #redis.call('SUNION', KEYS[1], KEYS[1]) return {redis.call('INCR', KEYS[2]), n}"
WRITE_THEN_READ = "return {redis.call('INCR', KEYS[2]), redis.call('SUNIONSTORE', ARGV[1], KEYS[1])}"


def count_once(c: Connection, client: int, rng: random.Random, size: int) -> Any:
    """Does large work and one INCR in a random way. Returns the new count and the size of the client's set."""
    incr, union = ("INCR", "@n"), ("SUNIONSTORE", "@to", "@set")
    ways: list[tuple[list[Words], Callable[[list[Any]], Any]]] = [
        ([incr, union], lambda replies: replies),
        ([("SET", "@to", VALUE[:size * ELEMENT_BYTES]), incr, ("SCARD", "@set")], lambda replies: replies[1:]),
        ([("MULTI",), incr, union, ("EXEC",)], lambda replies: replies[-1]),
        ([("WATCH", "@n"), ("MULTI",), ("PUBLISH", "news", 1), union, incr, ("EXEC",)], lambda replies: replies[-1][:0:-1]),
        ([("EVAL", READ_THEN_WRITE, 2, "@set", "@n")], lambda replies: replies[0]),
        ([("EVAL", WRITE_THEN_READ, 2, "@set", "@n", f"{{{client ^ 1}}}undeclared")], lambda replies: replies[0])]
    commands, result_of = rng.choice(ways)
    return result_of([plain(reply) for reply in c.pipeline([own(words, client) for words in commands])])


@test("deferred commands, transactions and scripts take effect exactly once, on a replica and after kill -9", seconds=SECONDS)
def _() -> None:
    seed, clients, rounds = seed_of(1), 12, 12

    def work(c: Connection, client: int) -> None:
        rng, size = random.Random(seed * 100 + client), (30, 60, 160)[client % 3]
        fill(c, "set", f"{{{client}}}set", range(size))
        for count in range(1, rounds + 1):
            equal(count_once(c, client, rng, size), [count, size])

    with small_node(workers=3) as master, small_node() as replica:
        follow(replica, master)
        with master.connect(timeout=SECONDS) as c:
            c.must("SUBSCRIBE", "news")
            together(master, work, clients)
            c.send("PING")
            messages = sum(1 for _ in iter(lambda: plain(c.read())[0], b"pong"))
        true(waits(master) > 0, "commands had to wait")
        calls = {name: text.split(",")[0] for name, text in master.info("commandstats").items()}
        equal([calls["cmdstat_incr"], calls["cmdstat_watch"]], [f"calls={clients * rounds}", f"calls={messages}"])
        wait_caught_up(replica, master)
        with master.connect(timeout=SECONDS) as c, replica.connect(timeout=SECONDS) as r:
            wanted = c.must("DEBUG", "DIGEST")
            equal(r.must("DEBUG", "DIGEST"), wanted)
        master.restart(kill=True)
        with master.connect(timeout=SECONDS) as c:
            equal(c.must("DEBUG", "DIGEST"), wanted)
