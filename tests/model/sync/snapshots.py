"""snapshots.py - every state of a synchronous master whose disk is copied to another machine, or put back (docs/internals/identity.md).

Two machines can have the master's node ID. Its peers act as one: they admit one process, and remember one watermark. A log is its length.
A loss counts whenever some node could know of it, that is, if the replica is up or the peers have heard of a later state.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_violation, replaced

WRITES_MAX, VERSION_MAX = 2, 4
Disk = tuple[int, int]          # the version of nodes.conf and the log, which together are the watermark


class Machine(NamedTuple):
    disk: Optional[Disk] = None
    phase: str = "off"          # or "checking", "serving"
    as_found: Disk = (0, 0)     # the disk without the effects of a planted mistake


class State(NamedTuple):
    machines: tuple[Machine, ...] = (Machine((1, 0), "serving", (1, 0)), Machine())
    snapshot: Optional[Disk] = None
    remembered: Disk = (1, 0)
    clock: int = 1
    acknowledged: int = 0
    has_replica: bool = True    # it is up, and has every acknowledged write


Step = tuple[str, Optional[State]]


def with_machine(s: State, i: int, machine: Machine) -> State:
    return s._replace(machines=replaced(s.machines, i, machine))


def end_of_check(s: State, i: int, disk: Disk, plant: str | None) -> Iterator[Step]:
    """A machine that may not serve has no further step here. It gives up its ID, or its replica takes over."""
    has_rival = s.machines[1 - i].phase == "serving"
    is_behind = disk[1] < s.acknowledged
    if (has_rival and plant != "rival_admitted") or (disk < s.remembered and plant != "watermark_ignored"):
        return
    if is_behind and s.has_replica and plant != "replica_ignored":
        return
    if has_rival:
        yield f"machine {i} serves beside the other", None
    elif is_behind and (s.has_replica or s.machines[i].as_found < s.remembered):
        yield f"machine {i} serves without acknowledged writes", None
    elif not is_behind and s.clock < VERSION_MAX:
        confirmed = (s.clock + 1, disk[1])
        yield f"machine {i} is confirmed", with_machine(s, i, Machine(confirmed, "serving", confirmed))._replace(clock=s.clock + 1)


def machine_steps(s: State, i: int, plant: str | None) -> Iterator[Step]:
    m = s.machines[i]
    if m.phase == "off" and s.snapshot:
        yield f"machine {i} gets the snapshot", with_machine(s, i, Machine(s.snapshot, "off", s.snapshot))
    if m.disk is None:
        return
    yield f"a snapshot of machine {i} is taken", s._replace(snapshot=m.as_found)
    if m.phase == "off":
        disk = (s.clock + 1, m.disk[1]) if plant == "start_counts" else m.disk
        yield f"machine {i} starts", with_machine(s, i, m._replace(disk=disk, phase="checking"))
        return
    yield f"machine {i} stops", with_machine(s, i, m._replace(phase="off"))
    if m.phase == "checking":
        yield from end_of_check(s, i, m.disk, plant)
        return
    yield f"machine {i} pings its peers", s._replace(remembered=max(s.remembered, m.disk))
    if s.acknowledged < WRITES_MAX:
        disk = (m.disk[0], m.disk[1] + 1)
        yield f"machine {i} acknowledges a write", with_machine(s, i, Machine(disk, "serving", disk))._replace(acknowledged=disk[1])


def steps(s: State, plant: str | None) -> Iterator[Step]:
    yield "the replica is lost", s._replace(has_replica=False)
    for i in range(len(s.machines)):
        yield from machine_steps(s, i, plant)


def check(plant: str | None) -> Verdict:
    return find_violation({State(): "machine 0 is the master"}, lambda s: steps(s, plant))
