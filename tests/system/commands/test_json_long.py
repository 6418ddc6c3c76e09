"""Long JSON documents, which are stored as pages: they behave like short ones, and a command costs what it touches."""
import json
import random
from typing import Any

from harness import dump, released
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.runner import equal, test, true
from harness.seed import seed, seed_of
from harness.server import Server, must

SEED = seed(65)
STEPS = [".m0", ".m1", ".m77", ".new", "[0]", "[-1]", "[333]", "[-9999]", "[5:400:90]", "[-1,0,0]", "[9::-4]", "..m3", "[?(@.m0 == 3)]",
         "[?(@ == $.d.m0[5])]", '[?(@ =~ "y$")]']


def random_value(rng: random.Random, is_long: bool) -> Any:
    if not is_long:
        return rng.choice([None, True, 3, "y", [1], {}, {"m0": 3}, {"m1": None, "new": {"m3": 1}}])
    return rng.choice([list(range(700)), {f"m{i}": random_value(rng, False) for i in range(300)}, "x" * rng.choice([1990, 5000]),
                       [list(range(400)), {"m0": 3, "m1": "x" * 3000}]])


def random_command(rng: random.Random) -> tuple[object, ...]:
    """None stands for the key."""
    def path() -> str:
        return "$.d" + rng.choice([".m0", ".m1", ".m2", ".*"]) + "".join(rng.choices(STEPS, k=rng.choice([0, 0, 1, 1, 2])))

    value, index = json.dumps(random_value(rng, rng.random() < 0.2)), rng.choice([0, 1, -1, -300, 444, 700, 9999])
    choices: list[tuple[object, ...]] = [
        ("GET",), ("GET", path()), ("RESP",), ("TYPE",), ("STRLEN",), ("ARRLEN",), ("OBJLEN",), ("OBJKEYS",), ("ARRINDEX", 650),
        ("DEBUG MEMORY",), ("SET", value), ("SET", value, "NX"), ("MERGE", value), ("DEL",), ("CLEAR",), ("TOGGLE",), ("NUMINCRBY", 1),
        ("STRAPPEND", '"0123456789y"'), ("ARRAPPEND", value, 1), ("ARRINSERT", index, value), ("ARRPOP", index),
        ("ARRTRIM", index, rng.choice([-2, 500])), ("MSET", value, None, path(), 1, None, path(), value)]
    name, *words = rng.choice(choices)
    return (*f"JSON.{name}".split(), None, path(), *words)


@test("a long JSON document gives the replies of a short one, also from disk, and is the same on a replica and after a crash")
def _() -> None:
    rng = random.Random(seed_of(SEED))
    with Server(set_dirty_bytes_max="256kb") as master, Server() as replica:
        with master.connect() as c:
            for number in range(60):
                shared = {f"m{i}": random_value(rng, True) for i in range(3)}
                c.must("JSON.SET", f"short{number}", "$", json.dumps({"d": shared}))
                c.must("JSON.SET", f"long{number}", "$", json.dumps({"d": shared, "padding": "x" * 70000}))
        master.restart()
        follow(replica, master)
        wait_linked(replica)
        with master.connect() as c:
            for number in range(60):
                keys = f"short{number}", f"long{number}"
                for _ in range(30):
                    words = random_command(rng)
                    short, long = (c.command(*(key if word is None else word for word in words)) for key in keys)
                    true(short == long, f"{str(words)[:200]}: {str(short)[:200]} and {str(long)[:200]}")
                    true(c.must("JSON.GET", keys[0], "d") == c.must("JSON.GET", keys[1], "d"), f"the documents after {str(words)[:200]}")
            wanted = dump.dump(c)
        wait_caught_up(replica, master)
        master.restart(kill=True)
        for node in (master, replica):
            with node.connect() as c:
                equal(dump.differences(wanted, dump.dump(c)), [])


@test("a JSON document changes its form as it grows or is replaced, keeps its expiry, and needs store format 8 only when it is long")
def _() -> None:
    text = json.dumps("x" * 40000)
    with Server() as server:
        must(server, "JSON.SET", "d", "$", f"[{text}]")
        must(server, "EXPIRE", "d", 10000)
        equal(released.store_format(server.folder), 5)
        with server.connect() as c:
            c.must("JSON.ARRAPPEND", "d", "$", text, 1)
            equal(released.store_format(server.folder), 8)
            c.must("JSON.ARRTRIM", "d", "$", -1, -1)
            c.must("COPY", "d", "shrunk")
            c.must("COPY", "d", "emptied")
            c.must("JSON.DEL", "emptied", "$[0]")
            c.must("JSON.MSET", "d", "$[0]", 2, "d", "$", f"[{text},{text}]", "d", "$[0]", 3, "d", "$", text)
            equal([c.must("JSON.STRAPPEND", "d", text) for _ in range(2)], [80000, 120000])
        server.restart(kill=True)
        equal(must(server, "JSON.MGET", "d", "shrunk", "emptied", "."), [json.dumps("x" * 120000).encode(), b"[1]", None])
        true(must(server, "TTL", "d") > 0, "the expiry is kept")


@test("small commands on a long JSON document read and write a small part of it")
def _() -> None:
    rng = random.Random(seed_of(SEED))
    items = [rng.randbytes(50).hex() for _ in range(30000)]
    with Server(enable_debug_command="yes") as server:
        must(server, "JSON.SET", "d", "$", json.dumps({"table": dict(enumerate(items)), "list": items, "text": "".join(items)}))
        server.restart()
        read, written = server.io_counter("rchar"), server.io_counter("wchar")
        for line in ("SCAN 0", "TYPE d", "EXPIRE d 1000", "JSON.GET d $.list[20000]", "JSON.SET d $.table.new 1", "JSON.STRLEN d text",
                     'JSON.MERGE d $ {"table":{"7":null}}', "JSON.ARRAPPEND d $.* 1", "JSON.ARRPOP d list 0", 'JSON.STRAPPEND d text "x"',
                     "JSON.MSET d list[9] 1 d list[9999] 2", "DEBUG DRAIN"):
            must(server, *line.split())
        read, written = server.io_counter("rchar") - read, server.io_counter("wchar") - written
        true(read < 1500000 and written < 1500000, f"of 9 MB, {read} bytes were read and {written} written")


@test("a JSONPath filter evaluates the root once, and counts the text that its regular expression reads")
def _() -> None:
    with Server() as server, server.connect(timeout=120) as c:
        c.must("JSON.SET", "d", "$", json.dumps({**{f"m{i}": {"v": i} for i in range(20000)}, "limit": 19998}))
        equal(c.must("JSON.GET", "d", "$[?(@.v > $.limit && $..limit)].v"), b"[19999]")
        c.must("JSON.SET", "d", "$", json.dumps([("a" * 29999 + " ") * 3 + "@ b"]))
        for pattern in ("[a-z]+@b", "[a-z]{30000}", r"^(a{15000}).*?\1\1"):
            true("too much work" in str(c.command("JSON.STRLEN", "d", f"$[?(@ =~ {json.dumps(pattern)})]")), pattern)
        for pattern in ("^[a ]+@ b$", "[0-9a-f]{64} @", r"\x{2000}|@", "(?<=@ )b", ".*b"):
            equal(c.must("JSON.STRLEN", "d", f"$[?(@ =~ {json.dumps(pattern)})]"), [90003], pattern)
