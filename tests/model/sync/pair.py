"""pair.py - rule 20: every state of two servers outside a cluster, with an operator who resets only one of them.

A server may start as a master or as a replica of the other at any time, because its configuration file can be out of date. Terms alone
must then keep a replaced master from overwriting its successor. The operator keeps to the manual, and does not reset a server if the
other one has been reset since they were last connected.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_violation, replaced

NAMES = "AB"
TERMS_MAX = 8
RESET_LEAP = 2      # the other server may have taken the next term in a FAILOVER that this one has not heard of


class Record(NamedTuple):
    term: int
    master: int
    both: bool          # the other server is a member too


class Server(NamedTuple):
    record: Record
    is_master: bool
    complete: bool = True       # it has every acknowledged write


class State(NamedTuple):
    servers: tuple[Server, ...]
    linked: bool = True                 # the replica takes the master's stream
    was_reset: Optional[int] = None     # a server that was reset since the last connection
    invited: Optional[int] = None       # FAILOVER has asked this replica to take over, and the request is still on its way

    def put(self, index: int, server: Server) -> State:
        return self._replace(servers=replaced(self.servers, index, server))

    def has_term(self, index: int) -> bool:
        return self.servers[index].is_master and self.servers[index].record.master == index


Steps = Iterator[tuple[str, Optional[State]]]


def operator_steps(s: State, index: int, plant: str | None) -> Steps:
    n, name, apart = s.servers[index], NAMES[index], s._replace(linked=False)
    term = n.record.term + (plant == "pair_new_term" and n.record.master == index)
    started = apart._replace(invited=None) if s.invited == index else apart
    yield f"{name} starts as a master with term {term}", started.put(index, Server(n.record._replace(term=term), True, n.complete))
    yield f"{name} starts as a replica", started.put(index, n._replace(is_master=False))
    if s.invited == index and not n.is_master and n.record.both:
        record = Record(n.record.term + 1, index, True)
        yield f"{name} takes over in term {record.term}", started.put(index, Server(record, True, n.complete))
    if (n.record.both or n.record.master == index) and s.was_reset in (None, index):
        record = Record(n.record.term + (1 if plant == "pair_reset_by_one" else RESET_LEAP), index, False)
        yield f"{name} is reset and takes term {record.term}", apart.put(index, Server(record, True, n.complete))._replace(was_reset=index)


def master_steps(s: State, index: int) -> Steps:
    other = 1 - index
    n, replica, name = s.servers[index], s.servers[other], NAMES[index]
    if not replica.is_master and n.record.term >= replica.record.term:
        after = s.put(other, Server(n.record, False, n.complete))._replace(linked=True, was_reset=None, invited=None)
        text = f"{NAMES[other]} follows {name} in term {n.record.term}"
        yield (text, after) if n.complete else (f"{text}, and loses acknowledged writes", None)
    if s.linked and not n.record.both:
        yield f"{name} adds its replica to the set", s.put(index, n._replace(record=n.record._replace(both=True)))
    if s.linked and n.record.both:
        yield f"{name} steps down for a FAILOVER", s.put(index, n._replace(is_master=False))._replace(linked=False, invited=other)
    if s.linked or not n.record.both:
        yield f"{name} acknowledges a write", s.put(other, replica._replace(complete=s.linked)) if n.complete else None


def steps(s: State, plant: str | None) -> Steps:
    for index, n in enumerate(s.servers):
        if n.record.term < TERMS_MAX:
            yield from operator_steps(s, index, plant)
        if s.has_term(index):
            yield from master_steps(s, index)


def check(plant: str | None) -> Verdict:
    record = Record(1, 0, True)
    first = State((Server(record, True), Server(record, False)))
    return find_violation({first: "A is the master of B in term 1"}, lambda s: steps(s, plant))
