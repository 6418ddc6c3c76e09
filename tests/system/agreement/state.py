"""state.py - everything that clients can observe of a server's data, and how two such states differ."""
from __future__ import annotations

import re
from typing import Any

from agreement.arguments import slot_of
from agreement.theme import TAGS, Mode
from harness import dump, orders
from harness.resp import Connection, plain
from harness.server import Server

# The index is (aspect, database, name), for example ("key", 0, b"{t1}hash0"), ("count", 1, b"expires") or ("library", 0, b"first").
State = dict[tuple[str, int, bytes], Any]

LENGTH = {b"string": "STRLEN", b"list": "LLEN", b"set": "SCARD", b"hash": "HLEN", b"zset": "ZCARD", b"stream": "XLEN",
          b"ReJSON-RL": "JSON.TYPE", b"MBbloom--": "BF.CARD", b"MBbloomCF": "CF.DEBUG"}
DIFFERENCES_SHOWN = 4


class Disagreement(AssertionError):
    """Two servers differ. `keys` names the keys whose history explains it."""

    def __init__(self, text: str, keys: list[bytes]) -> None:
        super().__init__(text)
        self.keys = keys


def _stream_details(c: Connection, key: bytes) -> tuple[Any, Any]:
    groups = [dump.named(group) for group in dump.named(c.must("XINFO", "STREAM", key, "FULL", "COUNT", 0))[b"groups"]]
    return [g[b"lag"] for g in groups], [[(entry[0], entry[2]) for entry in g[b"pending"]] for g in groups]


def _read_keys(c: Connection, db: int, keys: list[bytes], state: State) -> None:
    content = dump.dump(c, keys)
    lengths = c.pipeline([(LENGTH[entry[0]], key) for key, entry in content.items()])
    for (key, entry), length in zip(content.items(), lengths):
        state["key", db, key] = dump.comparable(entry)
        state["length", db, key] = plain(length)
        if entry[0] in orders.SCANS:
            state["order", db, key] = orders.read(c, entry[0], key).names
        if entry[0] == b"stream":
            state["lags", db, key], state["delivery times", db, key] = _stream_details(c, key)


def read(server: Server, mode: Mode, tags: list[str] | None = None) -> State:
    """The state of the keys with these hash tags, or of all keys. Counts and functions are always included."""
    state: State = {}
    with server.connect(timeout=120) as c:
        if server.cluster:
            c.must("READONLY")
        for db in mode.databases:
            c.must("SELECT", db)
            keys = dump.scan_all(c)
            _read_keys(c, db, [k for k in keys if tags is None or k[1:].partition(b"}")[0].decode() in tags], state)
            counts = re.search(rb"db%d:keys=(\d+),expires=(\d+)" % db, c.must("INFO", "keyspace"))
            state["count", db, b"keys"], state["count", db, b"expires"] = map(int, counts.groups()) if counts else (0, 0)
            state["count", db, b"DBSIZE"], state["count", db, b"SCAN"] = c.must("DBSIZE"), len(set(keys))
        for tag in TAGS if server.cluster else ():
            state["slot count", 0, tag.encode()] = c.must("CLUSTER", "COUNTKEYSINSLOT", slot_of(tag))
        for library in map(dump.named, c.must("FUNCTION", "LIST", "WITHCODE")):
            state["library", 0, library[b"library_name"]] = library[b"library_code"]
    return state


def without(state: State, *aspects: str) -> State:
    return {name: value for name, value in state.items() if name[0] not in aspects}


def check_orders_after_eviction(server: Server, state: State) -> int:
    """Every command that lists a collection must still give the order in `state`, which is this server's. Returns how many were read."""
    found = [(db, key, names) for (aspect, db, key), names in state.items() if aspect == "order"]
    with server.connect(timeout=120) as c:
        if server.cluster:
            c.must("READONLY")
        orders.evict(c)
        for db, key, names in found:
            c.must("SELECT", db)
            if wrong := orders.deviations(c, state["key", db, key][0], key, orders.Order(c.must("OBJECT", "ENCODING", key), names)):
                raise Disagreement(f"After eviction, {key.decode()} (db {db}) has another order in: {', '.join(wrong)}.", [key])
    return len(found)


def stale_count(state: State) -> Disagreement | None:
    """Describes a count of keys or fields that does not match what can be read, if there is one."""
    for (aspect, db, name), value in state.items():
        if aspect == "key" and value[0] == b"hash" and state["length", db, name] != sum(isinstance(pair, tuple) for pair in value[1]):
            return Disagreement(f"HLEN {name.decode()} (db {db}) stays at {state['length', db, name]} for {value[1]}", [name])
        if aspect == "count" and name != b"expires" and value != state["count", db, b"SCAN"]:
            return Disagreement(f"{name.decode()} of db {db} stays at {value}, but SCAN finds {state['count', db, b'SCAN']} keys.", [])
    return None


def check_counts(state: State, who: str) -> None:
    """In a state of all keys, the counters must match the keys themselves."""
    for db in {db for _, db, _ in state}:
        entries = [entry for (aspect, where, _), entry in state.items() if (aspect, where) == ("key", db)]
        wanted = {b"keys": len(entries), b"DBSIZE": len(entries), b"SCAN": len(entries), b"expires": sum(e[2] >= 0 for e in entries)}
        got = {what: state["count", db, what] for what in wanted}
        if got != wanted:
            raise AssertionError(f"{who} counts {got} in database {db}, but holds {wanted}.")


def _narrow(left: Any, right: Any) -> tuple[str, Any, Any]:
    """The path to the first place at which two nested values differ, and what they hold there."""
    if isinstance(left, (list, tuple, bytes)) and type(left) is type(right) and len(repr(left)) + len(repr(right)) > 300:
        at = next((i for i, (a, b) in enumerate(zip(left, right)) if a != b), min(len(left), len(right)))
        if len(left) != len(right) or isinstance(left, bytes):
            return f"[{at}:] of {len(left)} and {len(right)}", left[at:at + 4], right[at:at + 4]
        path, left, right = _narrow(left[at], right[at])
        return f"[{at}]{path}", left, right
    if isinstance(left, dict) and isinstance(right, dict):
        return "", {k: v for k, v in left.items() if right.get(k) != v}, {k: v for k, v in right.items() if left.get(k) != v}
    return "", left, right


def check_equal(left: State, right: State, who: str) -> None:
    names = sorted((name for name in left.keys() | right.keys() if left.get(name) != right.get(name)), key=lambda n: (n[0] != "key", n))
    if not names:
        return
    lines = [f"{who} differ in {len(names)} places:"]
    for aspect, db, name in names[:DIFFERENCES_SHOWN]:
        path, a, b = _narrow(left.get((aspect, db, name)), right.get((aspect, db, name)))
        lines.append(f"  {aspect} {name.decode()} (db {db}){path}: {repr(a)[:400]}\n    against {repr(b)[:400]}")
    raise Disagreement("\n".join(lines), [names[0][2]])
