"""replies.py - what Redis is asked in place of a request, and whether its replies agree with the one that Cairn gave.

Most requests are sent unchanged and must get the same reply, byte for byte. The table RULES has the others: those whose reply depends
on chance, on the clock, or on the order of a hash table. Chance is removed by telling Redis what Cairn chose.
"""
from __future__ import annotations

import os
import re
from collections import Counter
from dataclasses import dataclass
from typing import Any, Callable

from agreement.arguments import LONG_TTL_S_MIN
from agreement.calls import Call, Reply, script_arguments
from harness import dump, script
from harness.resp import plain, show

Words = list[bytes]

REPLAY_DELAY_MS_MAX = 600_000
LONG_FRACTION = re.compile(rb"-?[0-9]+\.[0-9]{8,}")
SHOWN = 600                       # The characters of a reply in a failure message.


@dataclass
class Question:
    """The requests for Redis, and a function that describes the disagreement, if there is one, given Redis' replies."""
    requests: list[Words]
    judge: Callable[[list[Reply]], str | None]


@dataclass
class Check:
    requests: list[Words]
    agrees: Callable[[list[Reply]], bool]


Rule = Callable[[Words, Reply], Check]


def _viewed(view: Callable[[Reply], object]) -> Rule:
    """The request is sent unchanged, and the replies must look the same through the view."""
    return lambda words, got: Check([words], lambda wanted: got[0] == wanted[0][0] and view(got) == view(wanted[0]))


def flat(value: Any) -> list[Any]:
    """The strings and numbers in a nested value."""
    if isinstance(value, dict):
        value = list(value.items())
    return [] if value is None else [leaf for item in value for leaf in flat(item)] if isinstance(value, (list, tuple)) else [value]


def _items(value: Any, pairs: bool) -> list[Any]:
    items = flat(value)
    return list(zip(items[::2], items[1::2])) if pairs else items


exact = _viewed(lambda reply: reply)
unordered = _viewed(lambda reply: script.ordered(reply, "~"))
unordered_pairs = _viewed(lambda reply: script.ordered(reply, "%"))
same_type = _viewed(lambda reply: reply[1] is None)


# ---- Chance ----

def _everything(words: Words) -> tuple[Words, bool]:
    """The request for all elements of the collection that `words` samples or scans, and whether they are pairs."""
    pairs = words[0] in (b"HSCAN", b"ZSCAN") and b"NOVALUES" not in words or words[-1] in (b"WITHVALUES", b"WITHSCORES")
    if words[0].startswith(b"Z"):
        return [b"ZRANGE", words[1], b"0", b"-1", *[b"WITHSCORES"] * pairs], pairs
    return [b"SMEMBERS" if words[0].startswith(b"S") else b"HGETALL" if pairs else b"HKEYS", words[1]], pairs


def random_elements(words: Words, got: Reply) -> Check:
    request, pairs = _everything(words)
    drawn = _items(plain(got), pairs)

    def agrees(wanted: list[Reply]) -> bool:
        return (got[0] == wanted[0][0] and len(drawn) == len(_items(plain(wanted[0]), pairs))
                and set(drawn) <= set(_items(plain(wanted[1]), pairs)) and (words[2:3] < [b"0"] or len(set(drawn)) == len(drawn)))

    return Check([words, request], agrees)


def random_key(words: Words, got: Reply) -> Check:
    return Check([[b"KEYS", b"*"]], lambda wanted: got[1] in (plain(wanted[0]) or [None]))


def popped_members(words: Words, got: Reply) -> Check:
    members = flat(plain(got))
    count = int(words[2]) if len(words) > 2 else 1
    if not members:
        return exact(words, got)
    return Check([[b"SCARD", words[1]], [b"SREM", words[1], *members]],
                 lambda wanted: wanted[0][0] == ":" and min(count, wanted[0][1]) == wanted[1][1] == len(members))


def scan_page(words: Words, got: Reply) -> Check:
    """The first page must be a part of Redis' whole scan, and all of it if the cursor says so."""
    pairs = words[0] in (b"HSCAN", b"ZSCAN") and b"NOVALUES" not in words
    cursor, page = plain(got)

    def agrees(wanted: list[Reply]) -> bool:
        if wanted[0][0] != "*":
            return False
        sides = [_items(page, pairs), _items(plain(wanted[0])[1], pairs)]
        if words[0] == b"ZSCAN":  # Redis prints the same score with more or fewer digits, depending on the set's encoding.
            sides = [[(member, float(score)) for member, score in side] for side in sides]
        mine, everything = map(Counter, sides)
        return mine == everything if cursor == b"0" else mine <= everything

    return Check([[*words, b"COUNT", b"1000000"]], agrees)


def keys_in_slot(words: Words, got: Reply) -> Check:
    return Check([words, [*words[:3], b"1000"]],
                 lambda wanted: len(got[1]) == len(wanted[0][1]) and set(plain(got)) <= set(plain(wanted[1])))


# ---- The clock ----

def _times(unit_ms: int, absolute: bool) -> Rule:
    """The replay runs later than the traffic. That shifts every remaining TTL, and the deadlines that were given as a TTL."""
    def close(a: int, b: int) -> bool:
        shifted = min(a, b) * unit_ms >= (LONG_TTL_S_MIN * 1000 if absolute else 0)
        return a == b or (shifted and abs(a - b) * unit_ms < REPLAY_DELAY_MS_MAX)

    def rule(words: Words, got: Reply) -> Check:
        mine = flat(plain(got))
        return Check([words], lambda wanted: got[0] == wanted[0][0] and len(mine) == len(flat(plain(wanted[0])))
                     and all(map(close, mine, flat(plain(wanted[0])))))

    return rule


def added_entry(words: Words, got: Reply) -> Check:
    return exact([got[1] if word == b"*" and got[1] else word for word in words], got)


def _pending_without_times(reply: Reply) -> object:
    rows = plain(reply)
    return [row[:2] + row[3:] for row in rows] if rows and isinstance(rows[0], list) else reply


def _fields(value: Any, *left_out: bytes) -> dict[bytes, Any]:
    return {name: item for name, item in dump.named(value).items() if name not in left_out}


def _consumers_without_times(reply: Reply) -> object:
    return [_fields(consumer, b"idle", b"inactive") for consumer in plain(reply)]


def _stream_without_times(reply: Reply) -> object:
    info = dump.named(plain(reply))
    if b"entries" in info:
        return dump.stream(info), [dump.named(group)[b"lag"] for group in info[b"groups"]]
    return [info[name] for name in (b"length", b"last-generated-id", b"max-deleted-entry-id", b"entries-added", b"recorded-first-entry-id",
                                    b"groups", b"first-entry", b"last-entry")]


def without_blocking(words: Words, got: Reply) -> Check:
    at = words.index(b"BLOCK") if b"BLOCK" in words else len(words)
    return exact(words[:at] + words[at + 2:], got)


def _libraries(reply: Reply) -> object:
    return sorted(sorted(map(repr, flat(library))) for library in plain(reply))


def _for(names: str, rule: Rule) -> dict[str, Rule]:
    return dict.fromkeys(names.split(), rule)


RULES: dict[str, Rule] = {
    **_for("SRANDMEMBER HRANDFIELD ZRANDMEMBER", random_elements),
    **_for("SCAN HSCAN SSCAN ZSCAN", scan_page),
    "RANDOMKEY": random_key,
    "SPOP": popped_members,
    "CLUSTER|GETKEYSINSLOT": keys_in_slot,
    "HGETALL": unordered_pairs,
    # Cairn prints coordinates with 17 decimals, as Redis 7.2 does. Redis 8 prints fewer (difference "Redis 7.2 behaviour").
    **_for("GEOPOS GEOSEARCH GEORADIUS GEORADIUS_RO GEORADIUSBYMEMBER GEORADIUSBYMEMBER_RO", _viewed(script.neutral)),
    **_for("PUBSUB|CHANNELS PUBSUB|SHARDCHANNELS", unordered),
    "FUNCTION|LIST": _viewed(_libraries),
    **_for("TTL HTTL", _times(1000, absolute=False)),
    **_for("PTTL HPTTL", _times(1, absolute=False)),
    **_for("EXPIRETIME HEXPIRETIME", _times(1000, absolute=True)),
    **_for("PEXPIRETIME HPEXPIRETIME", _times(1, absolute=True)),
    "XADD": added_entry,
    "XREAD": without_blocking,
    "XPENDING": _viewed(_pending_without_times),
    "XINFO|CONSUMERS": _viewed(_consumers_without_times),
    "XINFO|STREAM": _viewed(_stream_without_times),
    # These describe the server or its way to store a value, not the data.
    **_for("DUMP FUNCTION|DUMP FUNCTION|STATS OBJECT|ENCODING OBJECT|IDLETIME OBJECT|REFCOUNT MEMORY|USAGE MEMORY|STATS INFO CLIENT|LIST "
           "CLUSTER|INFO SLOWLOG|GET TIME LASTSAVE ROLE WAIT WAITAOF", same_type),
}


def _plain_scores(reply: Reply) -> Reply:
    """Removes the differences "Negative zero" and "Digits of scores". Two texts become equal only if they are the same double."""
    kind, value = reply
    if isinstance(value, list):
        return kind, list(map(_plain_scores, value))
    if isinstance(value, bytes) and LONG_FRACTION.fullmatch(value):
        return kind, repr(float(value)).encode()
    return kind, b"0" if value == b"-0" else value


def question(call: Call, got: Reply) -> Question:
    if call.inner and got[0] == "*":
        inner = combined(call.inner, got[1])
        return Question([call.words + script_arguments(inner.requests)],
                        lambda wanted: inner.judge(wanted[0][1]) if wanted[0][0] == "*" else _difference(call, got, wanted))
    default = unordered if "nondeterministic_output_order" in call.command.tips else exact
    view = _plain_scores if call.command.group == "sorted_set" else lambda reply: reply
    check = (exact if got[0] == "-" else RULES.get(call.command.name, default))(call.request(), view(got))
    return Question(check.requests, lambda wanted: None if check.agrees(list(map(view, wanted))) else _difference(call, got, wanted))


def combined(calls: list[Call], replies: list[Reply]) -> Question:
    """The question for the commands of a transaction or script."""
    questions = [question(call, reply) for call, reply in zip(calls, replies, strict=True)]

    def judge(wanted: list[Reply]) -> str | None:
        rest = iter(wanted)
        return next(filter(None, [each.judge([next(rest) for _ in each.requests]) for each in questions]), None)

    return Question([words for each in questions for words in each.requests], judge)


def _difference(call: Call, got: Reply, wanted: list[Reply]) -> str:
    """Of long replies it shows the part where they begin to differ."""
    cairn, redis = show(got, None), ", ".join(show(reply, None) for reply in wanted)
    start = max(0, len(os.path.commonprefix([cairn, redis])) - SHOWN // 2)
    return f"{call}\n  Cairn: {'...' * (start > 0)}{cairn[start:start + SHOWN]}\n  Redis: {'...' * (start > 0)}{redis[start:start + SHOWN]}"
