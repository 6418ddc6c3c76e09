"""JSON writes whose paths select values inside each other, compared with a model that changes a tree of Python objects."""
import copy
import json
import pathlib
import random
from collections.abc import Callable, Iterator
from typing import Any

from harness import released
from harness.modules import redis_with_json
from harness.replicas import follow, syncs, wait_caught_up, wait_linked
from harness.resp import encode
from harness.runner import equal, test, true
from harness.seed import seed, seed_of
from harness.server import Server, must, temporary_folder

SEED = seed(66)
DELETED = object()
Place = tuple[Any, ...]     # the names and indexes that lead to a value


def children(value: Any) -> list[Any]:
    return list(value) if isinstance(value, dict) else list(range(len(value))) if isinstance(value, list) else []


SELECTORS: dict[str, Callable[[Any], list[Any]]] = {
    "[*]": children,
    "['a']": lambda v: [name for name in children(v) if name == "a"],
    "[0]": lambda v: children(v)[:1] if isinstance(v, list) else [],
    "[-1]": lambda v: children(v)[-1:] if isinstance(v, list) else [],
    "[0:2]": lambda v: children(v)[:2] if isinstance(v, list) else [],
    "[-1,0]": lambda v: children(v)[-1:] + children(v)[:1] if isinstance(v, list) else [],
    "[?(@[0] || @ == 7)]": lambda v: [i for i in children(v) if v[i] == 7 or (isinstance(v[i], list) and v[i])],
}


def select(value: Any, steps: list[str], place: Place = ()) -> Iterator[Place]:
    if not steps:
        yield place
        return
    for child in SELECTORS[steps[0].lstrip(".")](value):
        yield from select(value[child], steps[1:], (*place, child))
    for child in children(value) if steps[0].startswith("..") else []:
        yield from select(value[child], steps, (*place, child))


def merged(value: Any, patch: Any) -> Any:
    if not isinstance(patch, dict):
        return patch
    old = value if isinstance(value, dict) else {}
    return {name: merged(old.get(name), patch[name]) if name in patch else old[name]
            for name in old | patch if patch.get(name, 0) is not None}


def changed(value: Any, words: tuple[Any, ...], times: int) -> Any:
    """Only insertions are repeated for a value that is selected several times."""
    match words, value:
        case ("DEL",), _:
            return DELETED
        case ("SET" | "MSET", new), _:
            return new
        case ("MERGE", patch), _:
            return merged(value, patch)
        case _, bool():
            return value != (words == ("TOGGLE",))
        case ("CLEAR",), int() | list() | dict():
            return type(value)()
        case ("NUMINCRBY" | "STRAPPEND", more), int() | str() if type(more) is type(value):
            return value + more
        case ("NUMMULTBY", factor), int():
            return value * factor
        case ("NUMPOWBY", exponent), int():
            return value ** exponent
        case ("ARRAPPEND", new), list():
            return value + [new] * times
        case ("ARRINSERT", 0, new), list():
            return [new] * times + value
        case ("ARRPOP", index), list():
            return value[1:] if index == 0 else value[:-1]
        case ("ARRTRIM", first, last), list():
            return value[first:last + 1]
    return value


def applied(value: Any, words: tuple[Any, ...], places: list[Place]) -> Any:
    """Inner values change first."""
    inside: dict[Any, list[Place]] = {}
    for place in filter(None, places):
        inside.setdefault(place[0], []).append(place[1:])
    value = copy.copy(value)
    for child in sorted(inside, reverse=True):
        value[child] = applied(value[child], words, inside[child])
        if value[child] is DELETED:
            del value[child]
    return changed(value, words, places.count(())) if () in places else value


def random_value(rng: random.Random, depth: int, width: int = 0) -> Any:
    """Some arrays and objects get `width` more children, which gives them pages of their own in a long document."""
    if depth == 0 or rng.random() < 0.25:
        return rng.choice([0, 7, 7, 2, "s", True, False, None])
    items = [random_value(rng, depth - 1, width) for _ in range(rng.randrange(4))]
    items[1:1] = ["x" * 300] * rng.choice([0, 0, width])
    return items if rng.random() < 0.6 else dict(zip("abcdefghijklmnopqrstuvwxyz", items))


def random_words(rng: random.Random) -> tuple[Any, ...]:
    new = random_value(rng, 2)
    choices: list[tuple[Any, ...]] = [
        ("CLEAR",), ("CLEAR",), ("DEL",), ("TOGGLE",), ("SET", new), ("MSET", new), ("MERGE", {"a": new, "b": random_value(rng, 1)}),
        ("NUMINCRBY", 5), ("NUMMULTBY", 3), ("NUMPOWBY", 2), ("STRAPPEND", "t"), ("ARRAPPEND", new), ("ARRINSERT", 0, new),
        ("ARRPOP", rng.choice([0, -1])), ("ARRTRIM", rng.randrange(3), rng.randrange(3))]
    return rng.choice(choices)


def text_of(value: Any) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


@test("overlapping JSON edits agree with a model in short and long documents, on a replica, and after a crash")
def _() -> None:
    rng, wanted, overlaps = random.Random(seed_of(SEED)), {}, 0
    with Server(appendfsync="no") as master, Server(appendfsync="no") as replica:
        follow(replica, master)
        wait_linked(replica)
        with master.connect() as c:
            for key in range(1500):
                is_long = key % 4 == 0
                value = [random_value(rng, 4, 20 * is_long) for _ in range(2)]
                c.must("JSON.SET", key, "$", text_of({"d": value, "padding": "x" * 66000 * is_long}))
                for _ in range(3):
                    steps = [rng.choice(["..", "..", ""]) + rng.choice(list(SELECTORS)) for _ in range(rng.choice([1, 1, 2]))]
                    words, places = random_words(rng), list(select(value, steps))
                    if not places:
                        continue
                    overlaps += not {place[:-1] for place in places}.isdisjoint(places)
                    c.must(f"JSON.{words[0]}", key, "$.d" + "".join(steps), *map(text_of, words[1:]))
                    before, value = value, applied(value, words, places)
                    equal(c.must("JSON.GET", key, "d"), text_of(value), f"{words} at {steps} of {str(before)[:500]}")
                wanted[key] = text_of(value)
        true(overlaps > 500, f"only {overlaps} paths selected a value and its parent")
        wait_caught_up(replica, master)
        for is_restarted in (False, True):
            for node in (master, replica):
                if is_restarted:
                    node.restart(kill=True)
                found = must(node, "JSON.MGET", *wanted, "d")
                equal([key for key in wanted if found[key] != wanted[key]], [])


CLEARING = [("JSON.SET", "k", "$", '{"a":[7,"secret",true]}'), ("EXPIRE", "k", 100000), ("JSON.CLEAR", "k", "$..*"),
            ("JSON.ARRAPPEND", "k", "$.a", 1)]


def clear_on(chain: list[Server]) -> None:
    """Each server replicates the one before it."""
    for master, replica in zip(chain, chain[1:]):
        follow(replica, master)
        wait_linked(replica)
    before = syncs(chain[0])
    for words in CLEARING:
        must(chain[0], *words)
    for replica in chain[1:]:
        wait_caught_up(replica, chain[0])
    equal(syncs(chain[0]), before)


def expect_through_crash(server: Server, array: bytes) -> None:
    equal(must(server, "JSON.GET", "k", "a"), array)
    server.restart(kill=True)
    equal(must(server, "JSON.GET", "k", "a"), array, "after a crash")


@test("an array that a path selects several times grows each time, and each reply has its new length")
def _() -> None:
    with Server() as server:
        must(server, "JSON.SET", "doc", "$", "[[1],[]]")
        equal(must(server, "JSON.ARRAPPEND", "doc", "$[0,1,0]", 8, 9), [3, 2, 5])
        equal(must(server, "JSON.ARRINSERT", "doc", "$[1,1]", 0, 7), [3, 4])
        equal(must(server, "JSON.ARRLEN", "doc", "$[*]"), [5, 4])


@test("a recursive JSON.CLEAR of a Redis master or an append-only file empties arrays, also on the replica of a replica")
def _() -> None:
    with redis_with_json(80800) as master, Server() as replica, Server() as last:
        clear_on([master, replica, last])
        expect_through_crash(last, b"[1]")
        expect_through_crash(replica, b"[1]")
    folder = temporary_folder()
    pathlib.Path(folder, "appendonly.aof").write_bytes(b"".join(map(encode, CLEARING)))
    with Server(folder=folder, appendonly="yes") as imported:
        expect_through_crash(imported, b"[1]")
        true(must(imported, "TTL", "k") > 0, "the expiry is kept")


@test("JSON.CLEAR in the log and the stream of version 0.8.1 keeps its old result, and such a replica gets the new one", seconds=1800)
def _() -> None:
    program = released.released_server("dacc76a")
    with Server(binary=program) as old, Server() as new:
        clear_on([old, new])
        old.kill()
        expect_through_crash(new, b'[0,"secret",true,1]')
        with Server(folder=old.folder) as upgraded:
            expect_through_crash(upgraded, b'[0,"secret",true,1]')
    with Server() as new, Server(binary=program) as old:
        clear_on([new, old])
        expect_through_crash(old, b"[1]")
