"""random_streams.py - random stream commands on few keys and near IDs, so that trims, deletions and groups meet; some have wrong words."""
import random
from collections.abc import Callable
from typing import Any

Words = list[Any]
WRONG_WORDS = ("-1", "0", "x", "", "-", "+", "$", ">", "~", "=", "(", "(1", "1-", "1-*", "0-0", "LIMIT", "COUNT", "99999999999999999999")
REFS: tuple[Words, ...] = ([], [], [], ["KEEPREF"], ["DELREF"], ["ACKED"])


class StreamCommands:
    """No reply depends on the clock, except for the times in those of XINFO and XPENDING."""

    def __init__(self, rng: random.Random, spoil: float = 0.1) -> None:
        self.rng, self.spoil, self.ms = rng, spoil, 20

    def key(self) -> str:
        return self.rng.choices(["s0", "s1", "missing", "text"], [20, 10, 1, 1])[0]

    def id(self) -> str:
        return f"{self.ms + 1 - self.rng.randrange(12)}{self.rng.choice(['-1', '-1', '-1', '', '-2'])}"

    def ids(self) -> Words:
        return [self.id() for _ in range(self.rng.randrange(1, 4))]

    def maybe(self, *words: Any) -> Words:
        return list(words) if self.rng.random() < 0.3 else []

    def trim(self) -> Words:
        r = self.rng
        return [*r.choice([["MAXLEN", r.randrange(10)], ["MINID", self.id()]]), *r.choice(REFS)]

    def add(self, key: str) -> Words:
        self.ms += 1
        options = [*self.maybe(*self.trim()), *(["NOMKSTREAM"] if key == "missing" else [])]
        return ["XADD", key, *options, f"{self.ms}-1", "f", self.ms]

    def well_formed(self) -> Words:
        r, k = self.rng, self.key()
        group, consumer, ids = f"g{r.randrange(2)}", f"c{r.randrange(3)}", self.ids()
        place = r.choice([0, "$", self.id(), self.id()])
        read = self.maybe("ENTRIESREAD", r.choice([-1, 0, r.randrange(self.ms), 10**6]))
        choices: list[tuple[float, Callable[[], Words]]] = [
            (12, lambda: self.add(k)),
            (2, lambda: ["XDEL", k, *ids]),
            (1, lambda: ["XTRIM", k, *self.trim()]),
            (1, lambda: ["XDELEX", k, *r.choice(REFS), "IDS", len(ids), *ids]),
            (1, lambda: ["XACKDEL", k, group, *r.choice(REFS), "IDS", len(ids), *ids]),
            (0.5, lambda: ["XSETID", k, self.id(), *self.maybe("ENTRIESADDED", r.randrange(30)), *self.maybe("MAXDELETEDID", self.id())]),
            (1, lambda: [r.choice(["XRANGE", "XREVRANGE"]), k, r.choice(["-", "+", "(" + self.id()]), self.id(), *self.maybe("COUNT", 2)]),
            (1, lambda: ["XREAD", *self.maybe("COUNT", 2), "STREAMS", k, self.key(), self.id(), r.choice([self.id(), "$", "+"])]),
            (2, lambda: ["XGROUP", "CREATE", k, group, place, *(self.maybe("MKSTREAM") if k != "missing" else []), *read]),
            (1, lambda: ["XGROUP", "SETID", k, group, place, *read]),
            (1, lambda: ["XGROUP", r.choice(["CREATECONSUMER", "DELCONSUMER"]), k, group, consumer]),
            (0.3, lambda: ["XGROUP", "DESTROY", k, group]),
            (6, lambda: ["XREADGROUP", "GROUP", group, consumer, "COUNT", r.randrange(4), *self.maybe("NOACK"), "STREAMS", k, ">"]),
            (3, lambda: ["XREADGROUP", "GROUP", group, consumer, *self.maybe("COUNT", 2), "STREAMS", k, r.choice([0, self.id()])]),
            (1, lambda: ["XREADGROUP", "GROUP", group, consumer, "COUNT", 2, "STREAMS", k, self.key(), ">", r.choice([0, ">"])]),
            (2, lambda: ["XACK", k, group, *ids]),
            (3, lambda: ["XCLAIM", k, group, consumer, r.choice([0, 0, 10**13]), *ids, *self.maybe("FORCE"), *self.maybe("JUSTID"),
                         *self.maybe("RETRYCOUNT", r.randrange(9)), *self.maybe(r.choice(["IDLE", "TIME"]), 5000),
                         *self.maybe("LASTID", self.id())]),
            (2, lambda: ["XAUTOCLAIM", k, group, consumer, r.choice([0, 0, 10**13]), r.choice([0, self.id()]), *self.maybe("COUNT", 2),
                         *self.maybe("JUSTID")]),
            (2, lambda: ["XPENDING", k, group, *self.maybe("-", "+", 5, *self.maybe(consumer))]),
            (6, lambda: ["XINFO", "GROUPS", k]),
            (1, lambda: ["XINFO", "CONSUMERS", k, group]),
            (1, lambda: ["XINFO", "STREAM", k, *self.maybe("FULL", *self.maybe("COUNT", 2))]),
            (0.3, lambda: ["COPY", "s0", "s1", "REPLACE"]),
            (0.2, lambda: ["DEL", r.choice(["s0", "s1"])]),
        ]
        return r.choices([make for _, make in choices], [weight for weight, _ in choices])[0]()

    def next_command(self) -> Words:
        words = self.well_formed()
        while words[0][0] == "X" and len(words) > 2 and self.rng.random() < self.spoil:
            at = self.rng.randrange(2, len(words))
            words[at:at + 1] = self.rng.choice([[], [self.rng.choice(WRONG_WORDS)], [self.rng.choice(WRONG_WORDS)]])
        if words[:2] == ["XGROUP", "CREATE"] and words[4:5] in (["-"], ["+"]):     # Cairn has always accepted these, and Redis does not
            return self.next_command()
        return words
