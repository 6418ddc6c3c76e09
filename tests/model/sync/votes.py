"""votes.py - the elections that need no votes (rule 7): a shard that has a member and most of its witnesses gets a master again.

This part is about liveness. It visits every state of a shard of A, B and C, alone or with the masters D and E of two other shards. That
such elections are safe is shown by shard.py, where a member stands at any time and nobody votes. The operator sends TAKEOVER only if
most voters are dead; in every other state the shard must recover by itself.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple

from plants import Verdict
from search import find_stall

SHARD = frozenset("ABC")


class State(NamedTuple):
    others: frozenset[str]          # the voters of other shards
    witnesses: frozenset[str]
    has_slots: bool
    master: str = "A"               # of the newest term
    members: frozenset[str] = SHARD
    dead: frozenset[str] = frozenset()
    unknown: frozenset[tuple[str, str]] = frozenset()       # a voter, and a dead node that it has forgotten or has never heard of
    doubters: frozenset[str] = frozenset()                  # voters with a recorded vote to replace the master (cluster.md, V8)

    def voters(self) -> frozenset[str]:
        return self.others | {self.master} if self.has_slots else self.others

    def is_quorum(self, nodes: frozenset[str]) -> bool:
        return 2 * len((nodes & self.voters()) - self.dead) > len(self.voters())

    def can_have_term(self) -> bool:
        return bool(self.members - self.dead) and 2 * len(self.witnesses - self.dead) > len(self.witnesses)

    def serves(self) -> bool:
        return self.master in self.members - self.dead


Steps = Iterator[tuple[str, State]]


def any_fault(s: State) -> Steps:
    for node in sorted((SHARD | s.others) - s.dead):
        yield f"{node} dies", s._replace(dead=s.dead | {node})
    if s.serves():
        yield f"{s.master} restarts without its data", s._replace(members=s.members - {s.master})
    for voter in sorted(s.others - s.dead):
        if s.master in s.dead:
            yield f"{voter} has forgotten {s.master}, or has never heard of it", s._replace(unknown=s.unknown | {(voter, s.master)})
        for node in sorted(s.members - s.dead - {s.master}) if s.has_slots else ():
            yield f"{node} gets the vote of {voter} and dies", s._replace(dead=s.dead | {node}, doubters=s.doubters | {voter})


def faults(s: State) -> Steps:
    """No rule can help a shard that has lost all members or most witnesses."""
    return ((text, after) for text, after in any_fault(s) if after.can_have_term())


def wins_votes(s: State) -> bool:
    """A voter must know the master that is to be replaced. The master's own vote does not count beside that of a doubter."""
    willing = frozenset(voter for voter in s.voters() if (voter, s.master) not in s.unknown)
    return s.has_slots and (s.is_quorum(willing - {s.master}) or s.is_quorum(willing - s.doubters))


def grounds(s: State, plant: str | None) -> Iterator[str]:
    """The ways in which a member may come to stand for a term."""
    if wins_votes(s):
        yield "with votes"
    if s.master not in s.dead:
        if plant != "handover_votes" or not s.has_slots:
            yield "at the master's request"
    elif not s.is_quorum(s.voters()):
        if plant != "takeover_votes":
            yield "after TAKEOVER"
    elif not s.has_slots and s.is_quorum(frozenset(voter for voter in s.others if (voter, s.master) not in s.unknown)):
        yield "because the failed master has no slots"
    elif plant != "orphan_votes":
        yield "because most voters report the master as failing or unknown"


def repairs(s: State, plant: str | None) -> Steps:
    if s.serves():
        for node in sorted(SHARD - s.dead - s.members):
            yield f"{node} joins the set", s._replace(members=s.members | {node})
        for old in sorted(s.witnesses & s.dead):
            for new in sorted((SHARD | s.others) - s.dead - s.witnesses):
                yield f"{new} replaces the witness {old}", s._replace(witnesses=s.witnesses - {old} | {new})
        return
    for ground in grounds(s, plant):
        for node in sorted(s.members - s.dead):
            yield f"{node} wins a term {ground}", s._replace(master=node, unknown=frozenset(), doubters=frozenset())


def check(plant: str | None) -> Verdict:
    first = {
        State(frozenset("DE"), frozenset("ADE"), True): "A is the master of B and C; D and E are the masters of other shards",
        State(frozenset("DE"), frozenset("ADE"), False): "A is the master of B and C, and has no slots; D and E have them all",
        State(frozenset(), SHARD, True): "A is the master of B and C, and there is no other shard",
    }
    return find_stall(first, faults, lambda s: repairs(s, plant), State.serves)
