"""JSON writes of valkey-json and RedisJSON 2, in a master's stream and in an append-only file (harness/modules.py)."""
import json
import os
import pathlib
import random
from typing import Any

from harness import peers
from harness.modules import VALKEY_JSON, json_module, redis_with_json, valkey_with_json
from harness.replicas import follow, offset, syncs, wait_caught_up, wait_linked
from harness.resp import encode
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import DidNotStart, Server, temporary_folder, wait_until

# A document, a command without its key, and the document that valkey-json makes of it.
WRITES = [
    ('{"a":1}', 'DEL $.a', '{}'),
    ('[1,2]', 'FORGET $[*]', '[]'),
    ('[1]', 'DEL', 'null'),
    ('{"o":{"p":{"n":5}},"k":1}', 'DEL $.o[?(@.n==5)]', '{"o":{"p":{"n":5}},"k":1}'),
    ('{"o":{"n":5},"k":1}', 'DEL $.o[?(@.n==5)]', '{"k":1}'),
    ('[1,"x",2,null]', 'DEL $[?(@!=1)]', '[1,"x",null]'),
    ('[1,2,3]', 'DEL $[*][?(1<@&&@<$[2])]', '[1,3]'),
    ('[{"t":[1,2]},{"t":[3]},{}]', 'DEL $[?(@.t[?(@==2)]||@.t[-1]>3)]', '[{"t":[3]},{}]'),
    ('[1,2,3]', 'DEL $[-9,1]', '[1,3]'),
    ('[1,2,3]', 'DEL $[::-1]', '[1,2,3]'),
    ('[1,2,3,4]', 'DEL $[3:0:-2]', '[1,3]'),
    ('{"s":"x","b":true,"d":1.5,"z":null,"l":[1]}', 'CLEAR $.*', '{"s":"","b":false,"d":0.0,"z":null,"l":[]}'),
    ('[1,2,3,4]', 'ARRTRIM $ -1 2', '[1,2,3]'),
    ('[1,2,3]', 'ARRTRIM . 0 -1', '[]'),
    ('[]', 'ARRINSERT $ -3 1 2', '[1,2]'),
    ('{"l":[1]}', 'ARRAPPEND $["l","l"] 2', '{"l":[1,2]}'),
    ('[1,2]', 'ARRPOP', '[1]'),
    ('[{},{}]', 'SET $[*].n 1', '[{"n":1},{"n":1}]'),
    ('[{"n":7},{}]', 'SET $[*].n 1', '[{"n":1},{"n":7}]'),
    ('{"a":{}}', 'SET $..n 1', '{"a":{}}'),
    ('{"a":{"a":1}}', 'SET $..a {"b":2}', '{"a":{"b":2}}'),
    ('{}', 'SET $.@type "t" NX', '{"@type":"t"}'),
    ('{}', "SET $['a\\q\"'] 1", '{"a\\\\q\\"":1}'),
    ('[1,2]', 'MSET $ [0] KEY $[1] 5 KEY $[0] 6', '[6]'),
    ('[1.5]', 'NUMINCRBY $[0] 1.5', '[3]'),
    ('[9223372036854775807]', 'NUMINCRBY $[0] 1', '[9.223372036854776e18]'),
    ('[9007199254740993]', 'NUMMULTBY $[0] 1', '[9007199254740992]'),
    ('"a"', 'STRAPPEND "b\\u0000c"', '"ab"'),
    ('[[true],[],[true]]', 'TOGGLE $[0,1,2][0]', '[[false],[],[true]]'),
]
EMPTYING = [("JSON.SET", "emptied", "$", '{"a":1}'), ("JSON.DEL", "emptied", "$.a")]


def send(server: Server, commands: list[Any]) -> None:
    with server.connect() as c:
        for words in commands:
            c.must(*words)


def document(server: Server, key: str) -> Any:
    with server.connect() as c:
        return json.loads(c.must("JSON.GET", key) or "null")


def all_writes() -> list[Any]:
    commands: list[Any] = []
    for key, (before, write, _) in enumerate(WRITES):
        name, *words = write.replace("KEY", str(key)).split()
        pair = [("JSON.SET", key, "$", before), (f"JSON.{name}", key, *words)]
        commands += [("MULTI",), *pair, ("EXEC",)] if key % 5 == 0 else pair
    return commands


def check_all_writes(server: Server) -> None:
    for key, (_, write, after) in enumerate(WRITES):
        equal(repr(document(server, str(key))), repr(json.loads(after)), write)


def importing(commands: list[Any], **options: str) -> Server:
    folder = temporary_folder()
    pathlib.Path(folder, "appendonly.aof").write_bytes(b"".join(map(encode, commands)))
    return Server(folder=folder, appendonly="yes", **options)


@test("the writes of valkey-json give its documents on a replica, on that one's replica, after kill -9, and in an import")
def _() -> None:
    with valkey_with_json(appendonly="yes") as master, Server(repl_apply_threads=2) as replica, Server() as chained:
        follow(replica, master)
        follow(chained, replica)
        with master.connect() as c:
            equal([reply for reply in c.pipeline(all_writes()) if reply[0] == "-"], [])
        wait_caught_up(chained, master)
        equal([syncs(master)[0], syncs(replica)[0]], [1, 1], "full syncs")
        if VALKEY_JSON:
            check_all_writes(master)
        master.stop()
        for node in (chained, replica):
            check_all_writes(node)
            check_all_writes(node.restart(kill=True))
        with Server(arguments=["--import", os.path.join(master.folder, "appendonlydir")]) as imported:
            check_all_writes(imported)


@test("after a promotion the writes are Cairn's own, and only a replica that still lacks writes of valkey-json takes a full sync")
def _() -> None:
    with valkey_with_json(repl_ping_replica_period=3600) as master, Server() as promoted, Server() as current, Server() as late:
        for node in (promoted, current, late):
            follow(node, master)
        send(master, [("SET", "a", 1)])
        wait_caught_up(late, master)
        late.stop()
        send(master, all_writes())
        for node in (promoted, current):
            wait_caught_up(node, master)
        send(promoted, [("REPLICAOF", "NO", "ONE"), *EMPTYING])
        promoted.restart()
        follow(current, promoted)
        equal(syncs(promoted), (0, 1))
        wait_linked(late.restart(replicaof=f"127.0.0.1 {promoted.port}"))
        equal(syncs(promoted), (1, 1))
        for node in (current, late):
            wait_caught_up(node, promoted)
            check_all_writes(node)
            equal(document(node, "emptied"), None)


@test("a write of valkey-json with an unclear result causes a full sync, and fails an import")
def _() -> None:
    commands = [("JSON.SET", "k", "$", "{}"), ("JSON.SET", "k", '$["a/b"]', "1")]
    with valkey_with_json() as master, Server() as replica:
        follow(replica, master)
        send(master, commands)
        wait_until(lambda: syncs(master)[0] == 2, what="the second full sync")
        wait_linked(replica)
        equal(document(replica, "k"), {"a": {"b": 1}} if VALKEY_JSON else None)
    try:
        with importing(commands, json_source_dialect="valkey"):
            true(False, "the import fails")
    except DidNotStart as refusal:
        true("cannot repeat a write of valkey-json" in str(refusal), str(refusal))


@test("a replica notices a JSON module that its master loads later")
def _() -> None:
    with peers.valkey9(enable_module_command="yes", repl_diskless_sync_delay=0) as master, Server() as replica:
        follow(replica, master)
        send(master, [("MODULE", "LOAD", *json_module()), *EMPTYING])
        wait_until(lambda: syncs(master)[0] == 2, what="the second full sync")
        wait_linked(replica)
        send(master, EMPTYING)
        wait_caught_up(replica, master)
        equal(document(replica, "emptied"), {})


@test("a document that JSON.DEL empties stays on a replica of RedisJSON 2, and is deleted on one of Redis 8")
def _() -> None:
    for version, stays in ((20809, True), (80000, False)):
        with redis_with_json(version) as master, Server() as replica:
            follow(replica, master)
            send(master, EMPTYING)
            wait_caught_up(replica, master)
            equal([document(replica, "emptied"), document(replica.restart(kill=True), "emptied")], [{} if stays else None] * 2)


@test("json-source-dialect decides whether an imported JSON.SET of the root keeps the expiry, and a guess is logged")
def _() -> None:
    commands = [("JSON.SET", "k", "$", "1"), ("PEXPIREAT", "k", 1 << 42), ("JSON.SET", "k", ".", "2")]
    for dialect, expiry in (("auto", 1 << 42), ("valkey", -1)):
        with importing(commands, json_source_dialect=dialect) as server, server.connect() as c:
            equal([c.must("JSON.GET", "k"), c.must("PEXPIRETIME", "k")], [b"2", expiry])
            equal("do not name their server" in server.log_tail(100), dialect == "auto")


# ---- Random writes against the real module ----

SCALARS = [0, 1, 2, -3, 1.5, 0.1, 2.0, 1e20, (1 << 63) - 1, 1 << 63, "", "x", "é", True, False, None]
STEPS = (".a .a .b .b .c .* .* [*] [0] [1] [-1] [-5] [1,0,1] [0:2] [1:] [:-1] [::2] [2:0:-1] ['a'] [\"b\",'c'] .['b'] ..a ..* ..[0] "
         "[?(@.a)] [?(@>0)] [?(@!=1)] [?(@.a!=null)] [?(@<=true)] [?(@.a>=$.b)] [?(1<@.b||(@.c&&@['a']=='x'))] [?(@.a[0]>0)] "
         "[?(@.b[?(@>0)])] .$a .").split() + ["[ 0 , 1 ]", "[?( @.a > 0 )]"]


def random_value(rng: random.Random, depth: int) -> Any:
    if rng.randrange(4) >= depth + (depth > 0):
        return rng.choice(SCALARS)
    children = {name: random_value(rng, depth - 1) for name in ("a", "b", "c", "$a") if rng.random() < 0.7}
    return rng.choice((children, list(children.values())))


def random_write(rng: random.Random, key: int) -> tuple[Any, ...]:
    def path() -> str:
        return rng.choice(("$", "$", "")) + "".join(rng.choices(STEPS, k=rng.choice((0, 1, 1, 2, 2, 3))))

    where, number, index = path(), rng.choice(SCALARS[:10]), rng.randrange(-3, 4)
    value = json.dumps(random_value(rng, 0 if ".." in where else 1))     # a full sync would hide the other writes of its turn
    writes: list[tuple[Any, ...]] = [("SET", value), ("SET", value, rng.choice(("NX", "XX"))), ("MSET", value, key, path(), 1), ("DEL",),
                                     ("TOGGLE",), ("STRAPPEND", '"y"'), ("NUMINCRBY", number), ("NUMMULTBY", number)]
    if ".." not in where:                                     # with nested matches, these use freed memory in valkey-json
        writes += [("CLEAR",), ("ARRAPPEND", value, 1), ("ARRINSERT", 0, value), ("ARRPOP", index),
                   ("ARRTRIM", index, rng.randrange(-2, 4))]
    name, *words = rng.choice(writes)
    return (f"JSON.{name}", key, where, *words)


def compare_random_writes() -> None:
    rng = random.Random(seed_of(1))
    with valkey_with_json() as master, Server() as replica, master.connect() as theirs:
        follow(replica, master)
        for turn in range(300):
            setting = [("JSON.SET", key, "$", json.dumps(random_value(rng, 3))) for key in range(100)]
            writes = [random_write(rng, key) for key in range(100)]
            theirs.pipeline([*setting, *(("EXPIRE", key, 9999) for key in range(100)), *writes])
            equal(theirs.must("WAIT", 1, 20000), 1, replica.log_tail())
            if turn % 30 == 0:
                wait_linked(replica.restart(kill=True, replicaof=f"127.0.0.1 {master.port}"))
            reads = [(name, key) for key in range(100) for name in ("JSON.GET", "PEXPIRETIME")]
            with replica.connect() as ours:
                for (_, key), *replies in zip(reads, ours.pipeline(reads), theirs.pipeline(reads)):
                    here, there = (json.loads(value) if isinstance(value, bytes) else value for _, value in replies)
                    equal(here, there, f"{writes[key]} on {setting[key][3]}")
        print(f"      {offset(master)} bytes, {syncs(master)[0]} full syncs")
        true(syncs(master)[0] < 30, "most turns need no full sync")


if VALKEY_JSON:
    test("random writes give the same documents and expiries as in valkey-json", seconds=600)(compare_random_writes)
