"""staging.py - every state of a node whose whole cluster is cloned, as a real peer sees it (docs/internals/identity.md, rule 12).

The original and the clone both start, save and write, and both are confirmed, each by its own cluster. The peer hears only the original.
Either may turn up at a new address. The peer must refuse a process that never had the state that it remembers, and must admit the
original unless that has started more often than its leaps record.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_violation, replaced

LEAPS_MAX, STARTS_MAX, WRITES_MAX = 2, 4, 2
VERSIONS_PER_START = 10
Watermark = tuple[int, int]     # the version of nodes.conf, and the length of the log
FIRST = (VERSIONS_PER_START, 0)


class Disk(NamedTuple):
    watermark: Watermark = FIRST
    leaps: tuple[tuple[Watermark, int], ...] = ()
    past: frozenset[Watermark] = frozenset([FIRST])     # all states that it has had; only the checker knows them


class State(NamedTuple):
    disks: tuple[Disk, ...] = (Disk(),)                 # the original, and the clone once it has started
    remembered: Watermark = FIRST
    starts: int = 1


Step = tuple[str, Optional[State]]


def start_of(watermark: Watermark) -> int:
    return watermark[0] // VERSIONS_PER_START


def advanced(disk: Disk, watermark: Watermark) -> Disk:
    return disk._replace(watermark=watermark, past=disk.past | {watermark})


def started(disk: Disk, starts: int, plant: str | None) -> Disk:
    version = starts * VERSIONS_PER_START
    found = (disk.watermark[0], WRITES_MAX) if plant == "versions_only" else disk.watermark
    return advanced(disk._replace(leaps=(*disk.leaps, (found, version))[-LEAPS_MAX:]), (version, disk.watermark[1]))


def is_admitted(disk: Disk, remembered: Watermark, plant: str | None) -> bool:
    if disk.watermark < remembered:     # rule 3: it is confirmed, and yet behind
        return False
    if plant != "leaps_ignored" and any(found < remembered and remembered[0] < to for found, to in disk.leaps):
        return False
    begins_later = len(disk.leaps) == LEAPS_MAX and start_of(remembered) < start_of(disk.leaps[0][0])
    return not begins_later or plant == "unverified_trusted"


def machine_steps(s: State, i: int, plant: str | None) -> Iterator[Step]:
    name, disk = ("the original", "the clone")[i], s.disks[i]
    version, length = disk.watermark
    unseen_starts = len({start_of(each) for each in disk.past if start_of(each) > start_of(s.remembered)})
    if is_admitted(disk, s.remembered, plant) and s.remembered not in disk.past:
        yield f"{name} is admitted at a new address", None
    if i == 0 and not is_admitted(disk, s.remembered, plant) and unseen_starts <= LEAPS_MAX:
        yield f"{name} is refused at a new address", None
    if s.starts < STARTS_MAX:
        yield f"{name} restarts", s._replace(disks=replaced(s.disks, i, started(disk, s.starts + 1, plant)), starts=s.starts + 1)
    if version % VERSIONS_PER_START == 0:
        yield f"{name} saves nodes.conf", s._replace(disks=replaced(s.disks, i, advanced(disk, (version + 1, length))))
    if length < WRITES_MAX:
        yield f"{name} writes", s._replace(disks=replaced(s.disks, i, advanced(disk, (version, length + 1))))


def steps(s: State, plant: str | None) -> Iterator[Step]:
    yield "the peer hears the original", s._replace(remembered=s.disks[0].watermark)
    if len(s.disks) == 1 and s.starts < STARTS_MAX:
        yield "a clone starts", s._replace(disks=(s.disks[0], started(s.disks[0], s.starts + 1, plant)), starts=s.starts + 1)
    for i in range(len(s.disks)):
        yield from machine_steps(s, i, plant)


def check(plant: str | None) -> Verdict:
    return find_violation({State(): "the peer knows the original"}, lambda s: steps(s, plant))
