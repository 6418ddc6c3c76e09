"""newcomer.py - rule 17: every state of a node that becomes a replica before or while its master turns the mode on.

The master learns its replicas from the cluster bus, which may be cut while the replication link works. So a node of another shard,
according to the master's slot map, may hold the master's data without the record. It could win an ordinary election. start.py has the
elections themselves.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_violation


class State(NamedTuple):
    capable: bool               # the node can keep a record; Redis and older versions cannot
    created: bool = False       # the master has created a set
    on: bool = False            # and has marked its record as on
    answered: bool = False      # the node has answered a PING that was sent after the set was created
    known: bool = False         # the master's slot map lists the node as its replica
    saved: bool = False         # the master has heard that the node has saved the record
    follows: bool = False
    has_data: bool = False      # so it may stand for election
    has_record: bool = False


def steps(s: State, plant: str | None) -> Iterator[tuple[str, Optional[State]]]:
    if not s.created:
        yield "the master creates a set", s._replace(created=True)
    elif not s.on and (s.answered or plant == "on_despite_silence") and (s.saved or not s.known):
        yield "the master marks its record as on", s._replace(on=True)
    yield "the node answers a PING, and names its master", s._replace(answered=s.created, known=s.follows)
    if not s.follows:
        yield "the node gets CLUSTER REPLICATE", s._replace(follows=True)
        return
    yield "the node leaves the shard", s._replace(follows=False, has_data=False, has_record=False)
    if s.created and s.capable:
        yield "the node announces itself, and gets the record and then the data", s._replace(has_record=True, has_data=True)
    if s.created and s.capable and s.known:
        yield "the node saves the record from the bus", s._replace(has_record=True, saved=True)
    is_served = (s.known or plant == "serves_unknown") and (not s.capable or plant == "serves_capable")
    if not s.on and (not s.created or is_served):
        yield "the node gets the data without announcing itself", s._replace(has_data=True)
    if s.on and s.has_data and not s.has_record:
        yield "the node wins an ordinary election, although the set is on", None


def check(plant: str | None) -> Verdict:
    starts = {State(capable): f"a master is asynchronous, and knows a {kind} node of another shard"
              for capable, kind in ((True, "Cairn"), (False, "Redis"))}
    return find_violation(starts, lambda s: steps(s, plant))
