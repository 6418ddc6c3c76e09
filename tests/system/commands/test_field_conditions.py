"""The conditions on hash fields that only Valkey has work for clients, and in the stream of a Valkey master."""
import itertools
from typing import Any

from harness.peers import redis8, valkey9
from harness.replicas import follow, wait_caught_up
from harness.runner import equal, test
from harness.server import Server, must

WHEN = 4000000000
COMMANDS = [*(f"HEXPIREAT {WHEN + shift} {words} FIELDS 2 plain timed"
              for shift, words in itertools.product((-1, 0, 1), ("XX GT", "XX LT", "LT XX", "NX GT", "GT LT"))),
            *(f"HSETEX {of_key} {of_fields} FIELDS 1 {field} changed"
              for of_key, of_fields, field in itertools.product(("NX", "XX", "NX XX"), ("", "FNX", "FXX"), ("timed", "new")))]
MALFORMED = ["HPERSIST FIELD 1 timed", "HSETEX KEEPTTL KEEPTTL FIELDS 1 timed changed",     # Valkey accepts and replicates them
             "HSETEX EX 9000 EX 99000 FIELDS 1 timed changed", f"HSETEX PXAT {WHEN}000 PXAT {WHEN + 5}000 FIELDS 1 timed changed"]


def run(node: Server, commands: list[str]) -> list[Any]:
    """Each command meets a hash and a missing key. The texts of errors are not compared."""
    replies = []
    with node.connect() as c:
        for key, (command, exists) in enumerate(itertools.product(commands, (True, False))):
            if exists:
                c.must("HSET", key, "plain", 1, "timed", 2)
                c.must("HEXPIREAT", key, WHEN, "FIELDS", 1, "timed")
            name, *words = command.split()
            reply = c.command(name, key, *words)
            replies.append((command, exists, "error" if reply[0] == "-" else reply))
    return replies


def contents(node: Server) -> dict[bytes, Any]:
    fields = ("plain", "timed", "new")
    return {key: (must(node, "HMGET", key, *fields), must(node, "HPEXPIRETIME", key, "FIELDS", 3, *fields))
            for key in must(node, "KEYS", "*")}


@test("XX with GT or LT in HEXPIRE, and NX and XX in HSETEX, do what they do in Valkey")
def _() -> None:
    with valkey9() as valkey, Server() as node:
        for ours, theirs in zip(run(node, COMMANDS), run(valkey, COMMANDS)):
            equal(ours, theirs)
        equal(contents(node.restart(kill=True)), contents(valkey))


@test("a replica of Valkey applies those conditions, and has the same data after kill -9")
def _() -> None:
    with valkey9(repl_diskless_sync_delay=0) as valkey, Server() as replica:
        follow(replica, valkey)
        run(valkey, COMMANDS + MALFORMED)
        wait_caught_up(replica, valkey)
        equal(contents(replica.restart(kill=True)), contents(valkey))


@test("a replica of Valkey takes the last of two expiries in MSETEX")
def _() -> None:
    with valkey9(repl_diskless_sync_delay=0) as valkey, Server() as replica:
        follow(replica, valkey)
        must(valkey, "MSETEX", 1, "key", "value", "EX", 9000, "EX", 99000)
        wait_caught_up(replica, valkey)
        equal(must(replica.restart(kill=True), "PEXPIRETIME", "key"), must(valkey, "PEXPIRETIME", "key"))


@test("the latest expiry of a field is that of Redis")
def _() -> None:
    commands = [f"HPEXPIREAT {2**46 - less} FIELDS 1 plain" for less in (0, 1, 2)]
    with redis8() as redis, Server() as node:
        equal(run(node, commands), run(redis, commands))
