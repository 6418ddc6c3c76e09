"""newcomer.py - rule 17: every state of a node that becomes a replica while its master is turning the mode on.

The master learns its replicas from the cluster bus, which may be cut while the replication link works. It waits only for the replicas that
it knows, so no other node may hold its data without the record: such a node could win an ordinary election. The set already exists when
the node joins. start.py has the elections themselves.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_violation


class State(NamedTuple):
    on: bool = False            # the master has marked its record as on
    known: bool = False         # the master's slot map lists the node as its replica
    saved: bool = False         # the master has heard that the node has saved the record
    follows: bool = False
    has_data: bool = False      # so it may stand for election
    has_record: bool = False


def steps(s: State, plant: str | None) -> Iterator[tuple[str, Optional[State]]]:
    if not s.on and (s.saved or not s.known):
        yield "the master marks its record as on", s._replace(on=True)
    if not s.follows:
        yield "the node gets CLUSTER REPLICATE", s._replace(follows=True)
        return
    yield "the master hears on the bus that the node is its replica", s._replace(known=True)
    yield "the node announces itself, and gets the record and then the data", s._replace(has_record=True, has_data=True)
    if s.known:
        yield "the node saves the record from the bus", s._replace(has_record=True, saved=True)
    if not s.on and (s.known or plant == "serves_unknown"):
        yield "the node gets the data without announcing itself", s._replace(has_data=True)
    if s.on and s.has_data and not s.has_record:
        yield "the node wins an ordinary election, although the set is on", None


def check(plant: str | None) -> Verdict:
    return find_violation({State(): "a master has created a set"}, lambda s: steps(s, plant))
