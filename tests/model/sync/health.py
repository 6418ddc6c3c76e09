"""health.py - the replacement of a sick master (cluster.md, N), in every state of a shard of two nodes.

The master reports its sickness, the replica proves its own health and offers to take over, and the master fences itself and accepts. An
offer and an acceptance can be delayed or lost. The shard is asynchronous, which is the harder case, because no term stops a replaced
master. The model checks that:

- a master that has been replaced does not serve;
- no master is replaced if it has never been sick, or if the replica's disk has been as bad as its own all along;
- two handovers do not follow each other without the hold-down;
- a shard with a healthy copy gets a healthy master while the fault lasts.

Time is reduced to the order of events. Every acceptance has lapsed when the fence ends, and when a restarted master begins to serve.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_stall

DISK_FAULTS = ("a hung disk", "a slow disk", "a full disk")
CRASH_LOOP, NO_DIALING, BLOCKED_PORT = "a crash loop", "no way to dial", "a blocked port"


class State(NamedTuple):
    fault: str = ""             # of the master
    shared: bool = False        # the replica has it too, and has not noticed yet
    deserved: bool = False      # the master has had a fault that the replica did not have, or the replica has recovered first
    blind: bool = False         # the replica cannot reach the master's client port
    judged: bool = False        # the master holds itself to be sick
    heard: bool = False         # the replica knows that
    proven: bool = False        # and has tested itself since
    electable: bool = True
    offer: bool = False         # one is on its way
    acceptance: bool = False    # one that has not lapsed is on its way or has arrived
    fenced: bool = False
    starting: bool = False
    held_down: bool = False

    def is_settled(self) -> bool:
        """The master serves, and no copy is better."""
        return (not self.fault or self.shared) and not self.fenced and not self.starting


Steps = Iterator[tuple[str, Optional[State]]]


def faults(s: State, plant: str | None) -> Steps:
    if not s.fault:
        for fault in (*DISK_FAULTS, CRASH_LOOP, NO_DIALING, BLOCKED_PORT):
            yield f"the master has {fault}", s._replace(fault=fault, deserved=True)
        for fault in DISK_FAULTS:
            yield f"both nodes have {fault}", s._replace(fault=fault, shared=True)
    else:
        yield "the fault ends", s._replace(fault="", shared=False, deserved=s.deserved or s.judged or s.heard)
    if s.fault and plant == "sick_drops":
        yield "the master blames the replica and drops it", s._replace(electable=False)
    yield "the replica loses its way to the master's port", s._replace(blind=True)
    yield "the master restarts", s._replace(judged=False, fenced=False, starting=True)
    yield "the offer is lost", s._replace(offer=False)


def finds_fault(s: State, plant: str | None) -> bool:
    if s.fault == CRASH_LOOP:
        return plant != "restarts_ignored"
    return bool(s.fault) or (s.blind and plant == "one_observer")


def can_tell(s: State, plant: str | None) -> bool:
    return (s.fault, plant) not in (("a hung disk", "needs_disk"), (NO_DIALING, "needs_dialing"))


def take_over(s: State) -> tuple[str, State | None]:
    if not s.fenced and not s.starting:
        return "the replica takes over while the master serves", None
    if not s.deserved:
        return "the replica takes over, although it is no better", None
    if s.held_down:
        return "the replica takes over right after the last handover", None
    return "the replica takes over, and the former master follows it", State(held_down=True)


def repairs(s: State, plant: str | None) -> Steps:
    yield "the master judges itself", s._replace(judged=finds_fault(s, plant))
    if can_tell(s, plant):
        yield "the replica hears the judgement", s._replace(heard=s.judged, proven=s.proven and s.judged)
    if s.heard and not s.shared:
        yield "the replica proves its health", s._replace(proven=True)
    if s.heard and s.electable and (s.proven or plant == "no_proof") and (not s.held_down or plant == "no_hold_down"):
        yield "the replica offers to take over", s._replace(offer=True)
    if s.offer and s.judged and can_tell(s, plant):
        yield "the master accepts", s._replace(offer=False, acceptance=True, fenced=plant != "no_fence")
    if s.acceptance and s.electable:
        yield take_over(s)
    if s.fenced or s.starting:
        yield "the master serves again", s._replace(fenced=False, starting=False, acceptance=s.acceptance and plant == "accepted_for_ever")
    yield "the hold-down ends", s._replace(held_down=False)


def check(plant: str | None) -> Verdict:
    first = {State(): "the master and its replica are healthy"}
    return find_stall(first, lambda s: faults(s, plant), lambda s: repairs(s, plant), State.is_settled)
