"""start.py - rule 17: every state of a shard of three nodes in which the mode is being turned on, while masters are still elected as usual.

A master that was replaced may not know it, so two nodes can each create a set. The witnesses of a set act as one here, and a change of
the record reaches them at once; shard.py shows that they may be treated so. Once a record is marked on, only the master of that set's
newest term may answer clients. Any other node would serve stale reads, or accept writes that are lost when it steps down.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_violation, replaced

NAMES = "ABC"
EPOCHS_MAX, SETS_MAX, TERMS_MAX = 3, 2, 2


class Record(NamedTuple):
    origin: int
    term: int
    serial: int
    master: int
    members: frozenset[int]
    on: bool = False

    def is_newer_than(self, other: Record) -> bool:
        return (self.term, self.serial) > (other.term, other.serial)


class Node(NamedTuple):
    master: int                                 # in its slot map; a master names itself
    epoch: int                                  # of that master's claim
    record: Optional[Record] = None
    leads: bool = False                         # it holds the term of its record
    savers: frozenset[int] = frozenset()        # the nodes that have saved its record as replicas of its present epoch

    def is_in(self, record: Optional[Record]) -> bool:
        return self.record is not None and record is not None and self.record.origin == record.origin

    def is_on(self) -> bool:
        return self.record is not None and self.record.on

    def learn(self, record: Record) -> Node:
        if self.record is not None and not record.is_newer_than(self.record):
            return self
        return self._replace(record=record, leads=False, savers=frozenset())


class State(NamedTuple):
    nodes: tuple[Node, ...]
    stored: tuple[Record, ...] = ()     # at the witnesses, by origin
    epoch: int = 1                      # the greatest one
    sets: int = 0                       # how many were created

    def put(self, index: int, node: Node) -> State:
        return self._replace(nodes=replaced(self.nodes, index, node))


Steps = Iterator[tuple[str, Optional[State]]]


def claim(s: State, index: int, savers: frozenset[int] = frozenset()) -> State:
    return s.put(index, s.nodes[index]._replace(master=index, epoch=s.epoch + 1, savers=savers))._replace(epoch=s.epoch + 1)


def follow(s: State, index: int, master: int) -> State:
    return s.put(index, Node(master, s.nodes[master].epoch, s.nodes[index].record))


def propose(s: State, index: int, record: Record) -> State:
    """The witnesses refuse a record of an old term, and its master learns theirs. They ignore an old record of the same term."""
    n, stored = s.nodes[index], s.stored[record.origin]
    if stored.term > record.term:
        return s.put(index, n.learn(stored))
    newest = record if record.is_newer_than(stored) else stored
    return s.put(index, n._replace(record=record, leads=True))._replace(stored=replaced(s.stored, record.origin, newest))


def leave(s: State, index: int) -> State:
    """The node takes a new copy id, so no record of its set lists it any more."""
    def without(record: Record) -> Record:
        return record._replace(members=record.members - {index}) if s.nodes[index].is_in(record) else record
    nodes = tuple(n._replace(record=n.record and without(n.record)) for n in s.nodes)
    return s._replace(nodes=nodes, stored=tuple(map(without, s.stored))).put(index, s.nodes[index]._replace(record=None))


def adopt(s: State, index: int, record: Optional[Record]) -> State:
    """A replica hears which record its master has, if any. It changes sets only until it knows that its own is on."""
    if not s.nodes[index].is_in(record):
        if s.nodes[index].is_on():
            return s
        s = leave(s, index)
    return s.put(index, s.nodes[index].learn(record)) if record else s


def map_steps(s: State, index: int, plant: str | None) -> Steps:
    """Ordinary elections and the slot map."""
    n, name = s.nodes[index], NAMES[index]
    if n.master != index and n.record is None:
        if any(record.on for record in s.stored):
            yield f"{name} wins an ordinary election and answers a client, although a set is on", None
        elif s.epoch < EPOCHS_MAX:
            yield f"{name} wins an ordinary election", claim(s, index)
    if s.epoch < EPOCHS_MAX and n.master == index and n.epoch < s.epoch:
        yield f"{name} takes a new epoch without a vote", claim(s, index, n.savers if plant == "saved_before_epoch" else frozenset())
    resists = n.record is not None and n.record.on and n.record.master == index       # rule 12
    for other, m in enumerate(s.nodes):
        if other == index or m.master != other:
            continue
        if m.epoch > n.epoch and not resists:
            yield f"{name} hears the claim of {NAMES[other]} and follows it", follow(s, index, other)
        elif n.record and n.record.master == other != n.master and (n.record.on or n.master in n.record.members | {index}):
            yield f"{name} follows {NAMES[other]}, the master of its record", follow(s, index, other)
    if n.master != index and s.nodes[n.master].master == n.master and s.nodes[n.master].record is None:
        yield f"{name} replicates {NAMES[n.master]} asynchronously", adopt(s, index, None)


def term_steps(s: State, index: int, plant: str | None) -> Steps:
    n, name = s.nodes[index], NAMES[index]
    if n.record is None:
        if n.master == index and s.sets < SETS_MAX:
            record = Record(0 if plant == "no_origin" else s.sets, 1, 0, index, frozenset({index}))
            stored = s.stored if record.origin < len(s.stored) else (*s.stored, record)
            yield f"{name} creates a set", propose(s._replace(stored=stored, sets=s.sets + 1), index, record)
        return
    newest = s.stored[n.record.origin]
    if newest.is_newer_than(n.record):
        yield f"{name} learns a newer record from the witnesses", s.put(index, n.learn(newest))
    elif index in n.record.members and newest.term < TERMS_MAX and (n.master == index or s.epoch < EPOCHS_MAX):
        won = s.put(index, n._replace(savers=frozenset())) if n.master == index else claim(s, index)
        yield f"{name} wins term {newest.term + 1}", propose(won, index, n.record._replace(term=newest.term + 1, serial=0, master=index))


def may_turn_on(s: State, index: int, plant: str | None) -> bool:
    others = {other for other in range(len(s.nodes)) if other != index}
    if plant == "on_before_master":
        others = {other for other in others if s.nodes[other].master != other or s.nodes[other].epoch > s.nodes[index].epoch}
    if plant == "on_before_replica":
        others = {other for other in others if s.nodes[other].master == other}
    return others <= s.nodes[index].savers


def master_steps(s: State, index: int, record: Record, plant: str | None) -> Steps:
    n, name = s.nodes[index], NAMES[index]
    changed = record._replace(serial=record.serial + 1)
    for other, m in enumerate(s.nodes):
        if other == index:
            continue
        after = adopt(s, other, record) if m.master == index else s.put(other, m.learn(record)) if m.is_in(record) else s
        held = after.nodes[other].record
        saved = held is not None and (held.origin, held.term) == (record.origin, record.term)
        if plant != "saved_any_epoch":      # a node that knows only an older claim of this master may still leave it for another
            saved = saved and (m.master, m.epoch) == (index, n.epoch)
        savers = n.savers | {other} if saved else n.savers - {other}
        yield f"{name} sends its record to {NAMES[other]}", after.put(index, after.nodes[index]._replace(savers=savers))
        if m.master == index and m.record == record and other not in record.members:
            yield f"{name} adds {NAMES[other]} to the set", propose(s, index, changed._replace(members=record.members | {other}))
    if not record.on and may_turn_on(s, index, plant):
        yield f"{name} marks its record as on", propose(s, index, changed._replace(on=True))


def may_answer(s: State, index: int) -> bool:
    """A master with a record needs a lease from every other member."""
    n = s.nodes[index]
    if n.master != index or n.record is None:
        return n.master == index
    members = [s.nodes[member] for member in n.record.members]
    return n.leads and all(m.master == index and m.record and m.is_in(n.record) and m.record.term == n.record.term for m in members)


def steps(s: State, plant: str | None) -> Steps:
    for index, n in enumerate(s.nodes):
        for record in s.stored:
            if record.on and may_answer(s, index) and not (n.is_in(record) and record.master == index):
                yield f"{NAMES[index]} answers a client, although the set of {NAMES[record.master]} is on", None
        yield from map_steps(s, index, plant)
        yield from term_steps(s, index, plant)
        if n.leads and n.record:
            yield from master_steps(s, index, n.record, plant)


def check(plant: str | None) -> Verdict:
    return find_violation({State((Node(0, 1),) * len(NAMES)): "A is the asynchronous master of B and C"}, lambda s: steps(s, plant))
