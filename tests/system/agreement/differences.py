"""differences.py - where the replay on Redis cannot expect equal results, each with its reason.

Nothing belongs here that is a fault of Cairn. An entry is behaviour that Redis leaves undefined, an order that the log does not show, or
a difference that docs/compatibility.md lists. The mode with short TTLs sends all of these requests.
"""
from __future__ import annotations

import enum

from agreement.arguments import PAST_MS
from agreement.calls import Call, Reply
from agreement.log import Effect
from agreement.replies import flat
from agreement.theme import Mode
from harness.resp import plain

Place = enum.Enum("Place", "ALONE MULTI SCRIPT")


def _has_passed(words: list[bytes]) -> bool:
    return any(option in (b"EX", b"PX", b"EXAT", b"PXAT") and time.isdigit() and int(time) <= PAST_MS
               for option, time in zip(words, words[1:]))


def not_replayable(name: str, words: list[bytes], place: Place, mode: Mode) -> str | None:
    """The reason why this request is not sent if the traffic is to be replayed."""
    if name in ("FUNCTION|FLUSH", "FUNCTION|RESTORE") or (name in ("FUNCTION|LOAD", "FUNCTION|DELETE") and place is Place.ALONE):
        return "A call that overlaps a change of the libraries can use the old ones and still follow the change in the log."
    if name == "SCRIPT|FLUSH":
        return "The script cache is not logged, so the log does not say which EVALSHA came first."
    if name in ("CLUSTERSCAN", "DELIFEQ", "CLUSTER|FLUSHSLOT") or {b"BYPOLYGON", b"NOSCORES"} & set(words):
        return "It is a command or an option of Valkey."
    if name == "HSETEX" and words[2] in (b"NX", b"XX"):
        return "It is an option of Valkey. test_field_conditions.py compares it with that server."
    if name == "XREADGROUP" and b"CLAIM" in words:
        return "Idle times, and the order of entries delivered in the same millisecond, depend on the clock (test_stream_claim.py)."
    if b"BLOCK" in words and place is Place.ALONE and (name == "XREADGROUP" or {b"$", b"+"} & set(words)):
        return "It acts twice, when it starts to wait and when it is served, so it has no single place in the order."
    if name in ("SET", "MSETEX", "HSETEX") and _has_passed(words):
        return "The keyspace events differ (difference 'Keyspace events'), and the key expires like one with a short TTL."
    if name == "BITFIELD" and b"FAIL" in words and not {b"SET", b"INCRBY"} & set(words[:words.index(b"FAIL")]):
        return "If all writes fail, only Cairn replicates and reports the longer string (difference 'Failed BITFIELD writes')."
    if name in ("XADD", "XTRIM") and b"~" in words:
        return "After XDEL or an exact trim, a trim can stop at another entry than in Redis (difference 'Approximate trimming')."
    if name == "XIDMPRECORD" or (name == "XADD" and {b"IDMP", b"IDMPAUTO"} & set(words)):
        return "Idempotent IDs need entry IDs from the clock, which Redis cannot be given. test_redis8_streams.py compares them."
    if name in ("SORT", "SORT_RO") and (b"BY" in words or b"GET" in words):
        if b"BY" in words and (b"ALPHA" in words or b"weight" not in words[words.index(b"BY") + 1]):
            return "The order is not defined for equal strings or without weights, and Redis 7.2 and 8 accept different numbers."
    return None


def is_no_change_on_redis(effect: Effect, db: int, keys: list[bytes], cluster: bool) -> bool:
    """
    Whether the effect changes the groups or last ID of one of these streams, or the encoding of one of these HyperLogLogs. On Cairn that
    aborts a transaction that watches the key. On Redis it does not (difference "WATCH").
    """
    if cluster and effect.words[0] in (b"FLUSHDB", b"FLUSHALL"):
        return True               # A fault of Redis 8.8: a flush inside a transaction misses watched keys in other slots.
    at = {b"XACK": 1, b"XCLAIM": 1, b"XSETID": 1, b"XCFGSET": 1, b"XGROUP": 2, b"PFDEBUG": 2}.get(effect.words[0])
    return at is not None and effect.db == db and effect.words[at] in keys


def without_other_types(call: Call, got: Reply, wanted: Reply) -> Call | None:
    """
    A client that waits for several keys is served by Cairn even if one of the others has got a wrong type meanwhile. Redis replies with
    an error (difference "Blocking commands"). This then returns the call with missing keys in place of those that Cairn did not serve.
    """
    if "blocking" not in call.command.flags or got[0] not in "*%" or not got[1] or wanted[0] != "-" or b"WRONGTYPE" not in wanted[1]:
        return None
    unserved = set(call.keys) - set(flat(plain(got)))
    return Call(call.command, [word + b" missing" if word in unserved else word for word in call.words], call.keys)
