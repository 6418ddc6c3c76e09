"""The commands of an append-only file give the data that Redis had, whatever the clock and this server's limits say."""
import contextlib
import os
import random
import subprocess
import time
from typing import Any, Callable

from harness import dump, peers
from harness.big_keys import Command
from harness.random_commands import Commands
from harness.random_newer import NewerCommands
from harness.random_streams import StreamCommands
from harness.resp import encode
from harness.runner import equal, test, true
from harness.seed import seed
from harness.server import DidNotStart, Server, redis, wait_until

SEED = seed(71)
ROUNDS = int(os.environ.get("CAIRN_ROUNDS", "600"))


def importer(*commands: Command, **options: Any) -> Server:
    """A server that is not started yet, with these commands in its appendonly.aof."""
    server = Server(**options)
    with open(os.path.join(server.folder, "appendonly.aof"), "wb") as f:
        f.writelines(encode(command) for command in commands)
    return server


@test("an import of an append-only folder keeps the keys whose TTL was extended, and the others expire afterwards", seconds=120)
def _() -> None:
    def create(*names: str) -> None:
        r.pipeline([words for name in names for words in (("HSET", name, "a", 1), ("PEXPIRE", name, 5000))])

    with redis(auto_aof_rewrite_percentage=0) as source, source.connect() as r:
        create("in the base")
        r.must("BGREWRITEAOF")
        create("in the increment", "not extended")
        r.must("EVAL", "for i = 1, 100000 do redis.call('INCR', 'counter') end", 0)      # the import takes a while
        equal([r.must("EXPIRE", "in the base", 10000), r.must("PERSIST", "in the increment")], [1, 1])
        wait_until(lambda: source.info("persistence")["aof_rewrite_in_progress"] == "0", 30, "the base is written")
        last_ms = r.must("PEXPIRETIME", "not extended")
        source.stop()
        wait_until(lambda: time.time() * 1000 > last_ms, 30, "the first TTLs have run out")
        with Server(folder=source.folder) as server, server.connect() as c:
            equal([c.must("HGET", name, "a") for name in ("in the base", "in the increment")], [b"1", b"1"])
            wait_until(lambda: c.must("DBSIZE") == 3, 30, "the other key is deleted in the background")


@test("relative TTLs in an append-only file count from the import")
def _() -> None:
    with redis() as source, source.connect() as r:
        r.must("SET", "k", "v")
        payload = r.must("DUMP", "k")
    commands: list[Command] = [("RESTORE", "a", 1000_000, payload), ("EVAL", "redis.call('SETEX', KEYS[1], 1000, 'v')", 1, "b"),
                               ("SET", "c", "v"), ("EVAL", "redis.call('EXPIRE', KEYS[1], redis.call('TTL', 'b'))", 1, "c")]
    with importer(*commands) as server, server.connect() as c:
        equal([900 < c.must("TTL", key) <= 1000 for key in "abc"], [True] * 3)


@test("nothing is evicted during an import")
def _() -> None:
    def for_all(call: str) -> Command:
        return ("EVAL", f"for i = 1, 5000 do redis.call({call}) end", 0)

    commands = [for_all("'HSET', i, 'a', 1"), for_all("'SET', 'filler' .. i, string.rep('x', 4000)"), *[("INCR", "n")] * 300000,
                for_all("'DEL', 'filler' .. i"), for_all("'HSET', i, 'b', 2")]
    with importer(*commands, maxdata="4mb", maxmemory_policy="allkeys-random") as server, server.connect() as c:
        equal({length for _, length in c.pipeline([("HLEN", i + 1) for i in range(5000)])}, {2})
        c.must("CONFIG", "SET", "maxdata", "100kb")
        wait_until(lambda: c.must("DBSIZE") < 5000, 30, "keys are evicted after the import")


@test("a command that fails inside a transaction fails the import, and a failed SELECT does so even with import-skip-unknown")
def _() -> None:
    for text, cause in (("MULTI; MGET a b; SELECT 20; SET k v; EXEC", "DB index"), ("NOCOMMAND x; SELECT 20; SET k v", "DB index"),
                        ("MULTI; SETRANGE s 2000000 x; SET k v; EXEC", "maximum allowed size")):
        server = importer(*(line.split() for line in text.split(";")), import_skip_unknown="yes", proto_max_bulk_len="1mb")
        with contextlib.suppress(DidNotStart), server:
            raise AssertionError(f"the server has accepted {text}")
        true(cause in server.log_tail(), server.log_tail())


def add_random_test(name: str, start: Callable[..., Server], kind: Any) -> None:
    @test(f"the append-only file that {name} writes for random commands and transactions gives its data", seconds=240)
    def _() -> None:
        print(f"      CAIRN_SEED={SEED}")
        rng = random.Random(SEED)
        commands, streams = kind(rng, restarts=True), StreamCommands(rng)
        with start(auto_aof_rewrite_percentage=0) as source:
            with source.connect() as r:
                for _ in range(ROUNDS):
                    batch = [commands.next_command()[0] for _ in range(20)] + [streams.next_command() for _ in range(5)]
                    forms = [rng.choice(([words], [["MULTI"], words, ["INCR", "n"], ["EXEC"]])) for words in batch]
                    r.pipeline([words for form in forms for words in form])
                r.pipeline([("MULTI",), ("XADD", "capped", "MAXLEN", "~", 9, "LIMIT", 100, "*", "a", "b"), ("INCR", "n"), ("EXEC",)])
                r.pipeline([("XADD", "rewound", 5, "a", "b"), ("XDEL", "rewound", 5), ("XSETID", "rewound", 3)])
            with source.restart().connect() as r:
                wanted = dump.dump(r)
            source.stop()
            with Server(folder=source.folder) as server, server.connect() as c:
                equal(dump.differences(dump.dump(c), wanted, entries_read=False), [])


add_random_test("Redis 7", redis, Commands)
add_random_test("Redis 8", peers.redis8, NewerCommands)
add_random_test("Valkey 9", peers.valkey9, Commands)


@test("a first start that fails because Redis still has the port does not keep the next one from importing")
def _() -> None:
    with redis(appendonly="no") as old, old.connect() as c:
        new = Server(folder=old.folder, port=old.port)
        equal(subprocess.run(new.command_line(), capture_output=True, timeout=60, check=False).returncode, 1)
        c.pipeline([("SET", "k", "v"), ("SAVE",)])
        old.stop()
        with new, new.connect() as imported:
            equal(imported.must("GET", "k"), b"v")
