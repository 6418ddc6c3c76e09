"""The conditions on hash fields that only Valkey has work for clients, and in the stream of a Valkey master."""
import itertools
from typing import Any

from harness.peers import valkey9
from harness.replicas import follow, wait_caught_up
from harness.runner import equal, test
from harness.server import Server
from test_migration_overtaken import must

WHEN = 4000000000
COMMANDS = [*(f"HEXPIREAT {WHEN + shift} {words} FIELDS 2 plain timed"
              for shift, words in itertools.product((-1, 0, 1), ("XX GT", "XX LT", "LT XX", "NX GT", "GT LT"))),
            *(f"HSETEX {of_key} {of_fields} FIELDS 1 {field} changed"
              for of_key, of_fields, field in itertools.product(("NX", "XX", "NX XX"), ("", "FNX", "FXX"), ("timed", "new")))]
MALFORMED = ["HPERSIST FIELD 1 timed", "HSETEX KEEPTTL KEEPTTL FIELDS 1 timed changed"]     # Valkey accepts and replicates them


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
    return {key: (must(node, "HMGET", key, *fields), must(node, "HEXPIRETIME", key, "FIELDS", 3, *fields))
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
