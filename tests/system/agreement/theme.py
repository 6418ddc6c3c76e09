"""theme.py - what one burst of traffic concentrates on.

Commands that are drawn evenly from the whole table rarely meet on one key. Each burst therefore takes a few data types, a part of
their commands and a few keys, and has its own mix of sizes and TTLs. This technique is known as swarm testing.
"""
from __future__ import annotations

import random
from dataclasses import dataclass

from agreement import table

TAGS = [f"t{number}" for number in range(8)]
WIPING = ("FLUSHALL", "FLUSHDB", "CLUSTER|FLUSHSLOT", "FUNCTION|FLUSH", "FUNCTION|RESTORE", "SCRIPT|FLUSH")
CLUSTER_ONLY = ("CLUSTERSCAN", "CLUSTER|COUNTKEYSINSLOT", "CLUSTER|GETKEYSINSLOT", "CLUSTER|FLUSHSLOT", "CLUSTER|INFO")
STANDALONE_ONLY = ("SELECT", "SWAPDB", "MOVE")
ROTATION = ("hash", "stream", *table.TYPE_GROUPS, "hash")       # Hashes and streams have the most state.
MODULE_ROTATION = (*ROTATION[:3], "json", *ROTATION[3:6], "bf", *ROTATION[6:9], "cf", *ROTATION[9:])

# The commands that give a burst something to work on, by group. Each burst begins with them and goes on using them.
OPENERS = {"stream": ("XADD", "XGROUP|CREATE", "XREADGROUP"), "hash": ("HSET",), "list": ("RPUSH",), "set": ("SADD",),
           "sorted_set": ("ZADD",), "geo": ("GEOADD",), "string": ("SET",), "bitmap": ("SETBIT",), "hyperloglog": ("PFADD",),
           "json": ("JSON.SET",), "bf": ("BF.INSERT",), "cf": ("CF.INSERT",)}


@dataclass(frozen=True)
class Mode:
    cluster: bool
    short_ttls: bool              # Without short TTLs the traffic can be replayed on Redis.

    @property
    def databases(self) -> tuple[int, ...]:
        return (0,) if self.cluster else (0, 1)

    def allows(self, command: table.Command) -> bool:
        if command.group in table.MODULE_GROUPS:
            return self.short_ttls
        return command.name not in (STANDALONE_ONLY if self.cluster else CLUSTER_ONLY)


@dataclass(frozen=True)
class Theme:
    mode: Mode
    groups: list[str]
    commands: list[table.Command]
    weights: list[float]
    tags: list[str]               # The hash tags of the keys.
    keys: int                     # How many keys each type has under each tag.
    key_lifetime: int             # After so many steps a client goes on to other keys, so that no later write covers a fault.
    names: int                    # How many different fields and members most requests use.
    crowd_chance: float           # How often a request has so many elements that a packed collection becomes big, or the reverse.
    error_chance: float           # How often an argument is invalid, or a key is taken from another type.
    short_chance: float           # How many of the TTLs are a few milliseconds.
    private_keys: bool            # Each key is set up to expire and then meets exactly one step, whose result nothing overwrites.
    active_expiry: bool           # Without it, only commands come across expired keys and fields.
    pause_ms: int                 # How long a client may pause between two batches, so that TTLs end during the burst.
    clock_ids: bool               # Whether XADD takes IDs from the clock.


def _weight(command: table.Command, mode: Mode, groups: list[str], share: float, rng: random.Random) -> float:
    """`share` is the part of the groups' commands that the burst uses."""
    if mode.short_ttls and command.name in ("PEXPIRE", "HPEXPIRE") and command.group in (*groups, "generic"):
        return rng.choice((2, 6))
    if command.name in (name for group in groups for name in OPENERS.get(group, ())):
        return 6
    if command.group in groups:
        return (3 if command.writes else 1) * rng.choice((1, 1, 3)) * (rng.random() < share)
    if command.group in (*table.TYPE_GROUPS, *table.MODULE_GROUPS):
        return 0.005
    if command.name in ("PUBLISH", "SPUBLISH"):
        return rng.choice((0.5, 6 * share))
    return rng.choice((0.3, 1) if command.group == "generic" else (0, 0.1, 0.5)) * (rng.random() < share / 2)


def choose(mode: Mode, number: int, may_wipe: bool, rng: random.Random) -> Theme:
    """The theme of burst `number`. Consecutive bursts go through all data types."""
    rotation = MODULE_ROTATION if mode.short_ttls else ROTATION
    groups = [rotation[number % len(rotation)], *rng.sample(rotation, rng.choice((0, 0, 1)))]
    commands = [c for c in table.generated() if mode.allows(c) and (may_wipe or c.name not in WIPING)]
    share = rng.choice((0.3, 0.6, 1))
    private = mode.short_ttls and rng.random() < 0.3
    return Theme(mode, groups, commands, [_weight(c, mode, groups, share, rng) for c in commands],
                 tags=rng.sample(TAGS, 1 if private else rng.choice((1, 1, 2, 3))),
                 keys=1 if private else rng.choice((1, 1, 2)),
                 key_lifetime=1000 if "stream" in groups or not mode.short_ttls else rng.choice((5, 10, 1000)),
                 names=rng.choice((1, 2) if private else (2, 3, 12)),
                 crowd_chance=rng.choice((0, 0, 0.03, 0.2)),
                 error_chance=rng.choice((0.005, 0.02, 0.02, 0.15)),
                 short_chance=rng.choice((0.3, 0.7)) if mode.short_ttls else 0,
                 private_keys=private,
                 active_expiry=not private and rng.random() < 0.6,
                 pause_ms=rng.choice((2, 4, 8) if private else (0, 4, 8)) if mode.short_ttls else 0,
                 clock_ids=rng.random() < 0.2)
