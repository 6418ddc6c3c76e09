"""cache.py - a client that caches values during the traffic (CLIENT TRACKING). No value may stay in its cache after it has changed."""
from __future__ import annotations

import random
from typing import Callable, ContextManager

from agreement import traffic
from agreement.calls import Reply
from agreement.state import Disagreement
from harness import dump
from harness.resp import plain, show
from harness.server import Server

# What is cached of a key, by its type. The groups of a stream are left out, because Redis does not report their changes either.
READS: dict[bytes, Callable[[bytes], tuple[object, ...]]] = {**dump.READ, b"stream": lambda key: ("XRANGE", key, "-", "+")}


class Cache:
    def __init__(self, server: Server, keys: list[bytes], rng: random.Random) -> None:
        self.server, self.keys, self.rng = server, keys, random.Random(rng.random())
        self.values: dict[bytes, tuple[tuple[object, ...], Reply]] = {}       # For each key, the request and its reply.
        self.connection = server.connect(protocol=3, timeout=120)
        if server.cluster:
            self.connection.must("READONLY")
        self.connection.must("CLIENT", "TRACKING", "ON", *rng.choice(([], ["BCAST"])))

    def close(self) -> None:
        self.connection.close()

    def ask(self, *words: object) -> Reply:
        """Invalidations that arrive before the reply are applied first."""
        self.connection.send(*words)
        while (reply := self.connection.read())[0] == ">":
            keys = plain(reply)[1]
            for key in list(self.values) if keys is None else keys:
                self.values.pop(key, None)
        return reply

    def fill_one(self) -> None:
        key = self.rng.choice(self.keys)
        if key not in self.values:
            request = READS.get(self.ask("TYPE", key)[1], READS[b"string"])(key)
            self.values[key] = request, self.ask(*request)

    def filling(self) -> ContextManager[None]:
        return traffic.repeating(self.fill_one, 0.001)

    def check(self) -> int:
        """Call this when the traffic has ended. Returns the number of values that are still cached."""
        for key, (request, cached) in list(self.values.items()):
            current = self.ask(*request)
            self.ask("PING")
            if key in self.values and sorted(map(repr, _parts(cached))) != sorted(map(repr, _parts(current))):
                raise Disagreement(f"A client that cached {key.decode()} was not told of its change.\n"
                                   f"  Cached:  {show(cached)}\n  Current: {show(current)}", [key])
        return len(self.values)


def _parts(reply: Reply) -> list[object]:
    """Sets and hashes have no fixed order."""
    kind, value = reply
    return list(zip(value[::2], value[1::2])) if kind == "%" else value if kind == "~" else [reply]
