"""arguments.py - turns a command of the table into a random request.

syntax.py chooses the shape of the request. The table VALUES says what each placeholder stands for. A placeholder that is not in the
table fails the test, so the author of a new command has to say which values are worth trying.
"""
from __future__ import annotations

import binascii
import itertools
import random
import time
from dataclasses import dataclass
from typing import Callable, Iterator, TypeVar

from agreement import syntax, table
from agreement.theme import Theme
from harness.random_commands import FAR_MS
from harness.resp import to_bytes

T = TypeVar("T")

SHORT_TTL_MS_MAX = 12
SHORT_DEADLINE_MS_MAX = 60        # An absolute deadline is drawn before the burst starts, so it has to reach further.
LONG_TTL_S_MIN = 10 ** 10         # A long relative TTL ends after every absolute deadline, so the two can be told apart.
LONG_TTL_S_STEP = 10 ** 5         # Long TTLs differ by more than a test takes, so GT and LT do not depend on the clock.
PAST_MS = 1000
CROWD_NAMES = 170                 # A collection is packed up to 128 entries.
BIG_STRING_BYTES = 256 << 10      # A longer string is stored in chunks.
EMPTY_DIGEST = "2d06800538d394c2"

WRONG_WORDS = ("-1", "0", "x", "", "99999999999999999999")
SORT_PATTERNS = ("weight*", "string*", "hash*->m0")
COUNTED = {"numkeys": "key", "numfields": "field", "numids": "id", "num-vertices": "longitude"}
FAMILIES = {"sorted_set": "zset", "hyperloglog": "hll"}
# Families of keys with restricted content, and the ordinary families of their types. Ranges by name are defined only if all scores are
# equal ("lex"), and the order by distance only if all differ ("geo"). A numeric SORT needs numbers, because Redis 7.2 and 8 disagree on
# whether an empty string is one.
PURE = {"lex": "zset", "geo": "zset", "numlist": "list", "numset": "set", "weight": "string"}
NUMERIC = {"RPUSH": "numlist", "LPOP": "numlist", "SADD": "numset", "SREM": "numset", "INCRBY": "weight"}
SPOILED = ("count", "index", "start", "stop", "end", "increment", "score", "min", "max", "id", "seconds", "milliseconds", "offset", "limit")


@dataclass(frozen=True)
class Payloads:
    """Serialized values for RESTORE, by key family, and for FUNCTION RESTORE."""
    values: dict[str, list[bytes]]
    functions: bytes


def library(name: str, version: int) -> str:
    return f"#!lua name={name}\nredis.register_function('{name}', function() return {version} end)"


def family_of(group: str) -> str:
    return FAMILIES.get(group, group)


class Draw:
    """The state of one client's generator, and of the request that it is drawing."""

    def __init__(self, theme: Theme, payloads: Payloads, serials: Iterator[int], rng: random.Random) -> None:
        self.theme, self.payloads, self.serials, self.rng = theme, payloads, serials, rng
        self.tag = theme.tags[0]                  # The hash tag of all keys in a cluster.
        self.first_key = 0                        # The lowest number in the names of the keys that are in use.
        self.label = ""                           # The step that the request belongs to.
        self.command = ""
        self.family = ""                          # Keys of one family usually have one type.
        self.literals: set[str] = set()
        self.crowd = False
        self.keys: list[bytes] = []

    def chance(self, probability: float) -> bool:
        return self.rng.random() < probability

    def one_of(self, *choices: T) -> T:
        return self.rng.choice(choices)

    # ---- Requests ----

    def request(self, command: table.Command) -> list[bytes]:
        self.command, self.crowd, self.keys = command.name, False, []
        if command.name in table.FIXED:
            return self.rng.choice(table.FIXED[command.name]).encode().split()
        sentence = syntax.draw(command.syntax, self.rng, self.repetitions)
        while not self.is_useful(command, {token.name for token in sentence}):
            sentence = syntax.draw(command.syntax, self.rng, self.repetitions)
        self.literals = {token.name for token in sentence if token.is_literal}
        self.family = self.choose_family(command)
        return [to_bytes(word) for word in itertools.chain(command.name.split("|"), (self.word(token, sentence) for token in sentence))]

    def is_useful(self, command: table.Command, names: set[str]) -> bool:
        if command.name.startswith("GEOSEARCH"):          # A polygon has no centre, and the other shapes need one.
            return ("BYPOLYGON" in names) != bool(names & {"FROMMEMBER", "FROMLONLAT"})
        return self.theme.clock_ids or not names & {"IDMP", "IDMPAUTO"}          # They need the ID `*`.

    def repetitions(self, group: syntax.Group, before: list[syntax.Token]) -> int:
        names = {token.name for token in syntax.tokens(group)}
        if names == {"weight"} or (names == {"id"} and self.command in ("XREAD", "XREADGROUP")):
            return sum(token.name == "key" for token in before) - 1
        if names == {"longitude", "latitude"}:
            return self.one_of(1, 2, 2, 3, 5)
        if names & {"field", "member", "element", "id", "item"} and self.command != "XADD" and self.chance(self.theme.crowd_chance):
            self.crowd = True
            return self.rng.randrange(40, 300)
        return self.one_of(0, 0, 1, 1, 2, 3)

    def word(self, token: syntax.Token, sentence: list[syntax.Token]) -> object:
        if token.is_literal:
            return "5-*" if token.name == "*" and not self.theme.clock_ids else token.name
        if token.is_key:
            self.keys.append(self.key())
            return self.keys[-1]
        if token.name in COUNTED:
            return sum(other.name == COUNTED[token.name] for other in sentence)
        waits_forever = token.name == "milliseconds" and "BLOCK" in self.literals         # That is what 0 would mean here.
        if token.name in SPOILED and not self.crowd and not waits_forever and self.chance(self.theme.error_chance):
            return self.rng.choice(WRONG_WORDS)
        return generator_of(self.command, token.name)(self)

    # ---- Keys ----

    def choose_family(self, command: table.Command) -> str:
        if self.by_lex or (command.name in ("ZADD", "ZREM") and "INCR" not in self.literals and self.chance(0.25)):
            return "lex"
        if command.name in ("SORT", "SORT_RO"):
            return self.one_of("list", "set", "zset") if "ALPHA" in self.literals else self.one_of("numlist", "numset")
        if command.name in NUMERIC and self.chance(0.2):
            return NUMERIC[command.name]
        if command.group == "string" and command.name != "LCS" and self.chance(0.2):
            return "bitmap"                       # Only these strings become big; LCS would take too long on them.
        has_type = command.group in (*table.TYPE_GROUPS, *table.MODULE_GROUPS)
        return family_of(command.group if has_type else self.rng.choice(self.theme.groups))

    def key(self) -> bytes:
        family = self.family
        if self.command == "SORT" and self.keys:
            family = "list"
        elif "STOREDIST" in self.literals and len(self.keys) == (0 if self.command == "GEOSEARCHSTORE" else 1):
            family = "zset"
        elif family in PURE and self.theme.mode.short_ttls and self.chance(0.3):
            family = PURE[family]                 # A replica must agree even where Redis does not define the result.
        elif family not in (*PURE, "bitmap") and self.chance(self.theme.error_chance):
            family = self.one_of("string", "list", "set", "zset", "hash", "stream")
        return f"{{{self.any_tag()}}}{family}{self.first_key + self.rng.randrange(self.theme.keys)}".encode()

    def any_tag(self) -> str:
        return self.tag if self.theme.mode.cluster else self.rng.choice(self.theme.tags)

    # ---- Elements ----

    def name(self) -> object:
        number = self.rng.randrange(CROWD_NAMES if self.crowd or self.chance(0.05) else self.theme.names)
        return number if self.family == "numset" or (self.family == "set" and self.keys[0].endswith(b"0")) else f"m{number}"

    def value(self) -> object:
        kind = self.rng.random()
        if kind < 0.6 or self.crowd or self.family in PURE:
            return self.rng.randrange(CROWD_NAMES if self.crowd else self.theme.names)
        if kind < 0.9:
            return "v" * self.rng.randrange(20)
        if kind < 0.98:           # These differ before their first zero byte, because Redis' SORT ALPHA compares no further.
            return b"\xff%x" % self.rng.getrandbits(48) + self.rng.randbytes(self.rng.randrange(70))
        return "L" * self.rng.randrange(700, 2500)

    def index(self) -> int:
        return self.rng.randrange(-6, 6) if self.chance(0.8) else self.rng.randrange(-200, 200)

    def count(self) -> int:
        return self.rng.randrange(5) if self.chance(0.85) else self.rng.randrange(200)

    def offset(self) -> int:
        """A position in a string, in bytes."""
        return BIG_STRING_BYTES + self.index() if self.family == "bitmap" and self.chance(self.theme.crowd_chance) else self.count()

    @property
    def by_lex(self) -> bool:
        return "LEX" in self.command or "BYLEX" in self.literals

    def score(self) -> object:
        """Sums of these scores are exact, in whichever order they are added."""
        return 0 if self.family == "lex" else self.one_of("inf", "-inf") if self.chance(0.03) else self.rng.randrange(-20, 20) / 2

    def bound(self) -> object:
        """One end of a range of a sorted set."""
        if self.by_lex:
            return self.one_of("-", "+", f"[{self.name()}", f"({self.name()}")
        if "BYSCORE" in self.literals or self.command.endswith("SCORE") or self.command == "ZCOUNT":
            return self.one_of("-inf", "+inf", self.score(), f"({self.score()}")
        return self.index()

    def entry_id(self) -> str:
        return f"{self.one_of(4, 6) if self.chance(0.02) else 5}-{self.rng.randrange(CROWD_NAMES if self.crowd else 4 * self.theme.names)}"

    # ---- Times ----

    def ttl(self, unit_ms: int) -> int:
        if unit_ms == 1 and self.chance(self.theme.short_chance):
            return self.one_of(1, 1, 2, 3, self.rng.randrange(1, SHORT_TTL_MS_MAX))
        if self.chance(0.05):
            return 0
        seconds = LONG_TTL_S_MIN + self.rng.randrange(100) * 10 ** 9 + next(self.serials) % 10 ** 4 * LONG_TTL_S_STEP
        return seconds * 1000 // unit_ms

    def deadline(self, unit_ms: int) -> int:
        if unit_ms == 1 and self.chance(self.theme.short_chance):
            return int(time.time() * 1000) + self.rng.randrange(SHORT_DEADLINE_MS_MAX)
        return (PAST_MS if self.chance(0.05) else FAR_MS + self.rng.randrange(20) * 500) // unit_ms

    def idle_ms(self) -> int:
        return self.rng.randrange(4) if self.theme.mode.short_ttls else self.one_of(0, 0, 0, 10 ** 9)


Generator = Callable[[Draw], object]


def _for(names: str, generator: Generator) -> dict[str, Generator]:
    return dict.fromkeys(names.split(), generator)


def _any_of(*choices: object) -> Generator:
    return lambda d: d.rng.choice(choices)


# What a placeholder stands for. `COMMAND:name` takes precedence over `X*:name`, by the command's first letter, and that over `name`.
VALUES: dict[str, Generator] = {
    **_for("value element pivot ifeq-value ifne-value", Draw.value),
    **_for("field member member1 member2", Draw.name),
    **_for("index start stop end increment decrement rank LREM:count SRANDMEMBER:count HRANDFIELD:count ZRANDMEMBER:count", Draw.index),
    **_for("integer lowerbound upperbound", Draw.index),
    **_for("count limit len num-matches min-match-len offset frequency entriesread RESTORE:seconds XCLAIM:ms", Draw.count),
    **_for("ifdeq-digest ifdne-digest", _any_of(EMPTY_DIGEST)),
    **_for("db destination-db SELECT:index index1 index2", lambda d: d.rng.choice(d.theme.mode.databases)),
    # Times
    "seconds": lambda d: d.ttl(1000),
    "milliseconds": lambda d: d.ttl(1),
    "unix-time-seconds": lambda d: d.deadline(1000),
    "unix-time-milliseconds": lambda d: d.deadline(1),
    "ttl": lambda d: 0 if d.chance(0.5) else d.deadline(1) if "ABSTTL" in d.literals else d.ttl(1),
    "timeout": _any_of(0.002, 0.01),
    # Strings and bitmaps
    "SETRANGE:offset": Draw.offset,
    **_for("SETBIT:offset GETBIT:offset BITFIELD:offset BITFIELD_RO:offset", lambda d: 8 * d.offset() + d.rng.randrange(8)),
    **_for("bit SETBIT:value", _any_of(0, 1)),
    "BITFIELD:value": Draw.index,
    "encoding": _any_of("u1", "u7", "i5", "i16", "u63", "i64"),
    **_for("INCRBYFLOAT:increment HINCRBYFLOAT:increment float", _any_of(1, -1, 0.5, 0.1, "1e3")),
    "PFADD:element": lambda d: d.rng.randrange(100000),
    "subcommand": _any_of("ENCODING", "TODENSE"),
    # Sorted sets and places
    **_for("score ZINCRBY:increment", Draw.score),
    **_for("min max ZRANGE:start ZRANGE:stop", Draw.bound),
    "weight": _any_of(1, 1, -1, 0, 2),
    "longitude": lambda d: f"{d.rng.uniform(10, 12):.5f}",
    "latitude": lambda d: f"{d.rng.uniform(40, 42):.5f}",
    **_for("radius width height", _any_of(30, 100, 400, 100000)),
    # Streams
    **_for("id last-id lastid max-deleted-id", Draw.entry_id),
    "X*:start": lambda d: d.one_of("-", "-", d.entry_id(), "(" + d.entry_id()),
    "X*:end": lambda d: d.one_of("+", "+", d.entry_id(), "(" + d.entry_id()),
    "XADD:id": lambda d: d.entry_id() if d.chance(0.1) else "5-*",
    "XREAD:id": lambda d: d.one_of("0", "$", "+", d.entry_id()),
    "XREADGROUP:id": lambda d: d.one_of(">", ">", ">", "0", d.entry_id()),
    "X*:milliseconds": _any_of(2, 10),
    "XCLAIM:unix-time-milliseconds": lambda d: 1000 + d.count(),
    "threshold": lambda d: d.entry_id() if "MINID" in d.literals else d.rng.randrange(12 * d.theme.names),
    "entries-added": lambda d: d.rng.randrange(200),
    "min-idle-time": Draw.idle_ms,
    "group": _any_of("g0", "g0", "g1"),
    "consumer": _any_of("c0", "c1", "c2"),
    "producer-id": _any_of("p0", "p1"),
    "idempotent-id": _any_of("i0", "i1", "i2", "i3"),
    "idmp-duration": _any_of(1000, 2000),
    "idmp-maxsize": _any_of(2, 100),
    # JSON documents and filters
    "path": _any_of("$", "$", "$", ".", "$.a", ".a", "$..a", "$.list", "list", "$.list[0]", "$.list[-1:]", "$.*", "$..*", "$.new", "$.a.a",
                    "$.list[?(@ > 1)]", "$..[0]"),
    "json": _any_of('{"a":{"a":1,"b":true},"list":[1,2.5,"x",[3],{"a":"y"}]}', '{"a":null,"list":[]}', "[1,[2]]", '"text"', "7", "true"),
    "number": _any_of(1, -2, 0.5, 3),
    **_for("indent newline space", _any_of("", " ")),
    "item": Draw.name,
    "capacity": _any_of(4, 8, 100, 3000),
    **_for("error error_rate", _any_of(0.1, 0.001)),
    **_for("expansion bucketsize maxiterations", _any_of(1, 2, 4)),
    "iterator": _any_of(0, 1, 3, 5),
    "data": _any_of(b"\x00\x00", b"\x07\xff"),
    # Keys of any type
    "cursor": _any_of(0),
    "pattern": _any_of("*", "*1", "m?", "*[0-2]*"),
    **_for("SORT:pattern SORT_RO:pattern", lambda d: d.one_of("#", *(f"{{{d.any_tag()}}}{keys}" for keys in SORT_PATTERNS))),
    "type": _any_of("string", "list", "set", "zset", "hash", "stream"),
    "slot": lambda d: slot_of(d.tag),
    "RESTORE:serialized-value": lambda d: d.rng.choice(d.payloads.values.get(d.family) or d.payloads.values["string"]),
    # Messages and functions
    "channel": _any_of("news0", "news1"),
    "shardchannel": lambda d: f"{{{d.tag}}}news",
    "message": lambda d: f"{d.label} {next(d.serials)}",
    **_for("library-name library-name-pattern", _any_of("first", "second")),
    "function-code": lambda d: library(d.one_of("first", "second"), d.count()),
    "FUNCTION|RESTORE:serialized-value": lambda d: d.payloads.functions,
}


def slot_of(tag: str) -> int:
    return binascii.crc_hqx(tag.encode(), 0) % 16384


def generator_of(command: str, placeholder: str) -> Generator:
    for name in (f"{command}:{placeholder}", f"{command[0]}*:{placeholder}", placeholder):
        if name in VALUES:
            return VALUES[name]
    raise AssertionError(f"The placeholder '{placeholder}' of {command} has no generator. Add one to VALUES in agreement/arguments.py.")
