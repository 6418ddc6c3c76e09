"""repair.py - rule 10: the members of a shard replace witnesses that are gone, in every state of a small system.

A is the master, B is its replica, and the witnesses are A, C and D. A takes C and D for dead and replaces them, but they may be alive
and answer anybody. A and B may stand for a term at any moment, and a master may drop the other member. Two things must never happen: a term
is won twice, or a node wins a later term than one in which it was dropped.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple

from plants import Verdict
from search import explore, find_violation, replaced

NAMES = "ABCD"
LISTS = ("ACD", "ABCD", "ABD", "AB", "A")       # the witnesses on the way of the repair
TERM_MAX = 3


class Record(NamedTuple):
    term: int
    serial: int
    members: str
    witnesses: str


class Node(NamedTuple):
    promise: int
    record: Record
    leads: bool = False
    stored: Record | None = None


class State(NamedTuple):
    nodes: tuple[Node, ...]
    wins: frozenset[tuple[int, str]] = frozenset()      # term, node
    drops: frozenset[tuple[int, str]] = frozenset()


Steps = Iterator[tuple[str, State | None]]


def checked(s: State) -> State | None:
    won_twice = len({term for term, _ in s.wins}) < len(s.wins)
    return None if won_twice or any(name == winner and term < won for term, name in s.drops for won, winner in s.wins) else s


def is_majority(record: Record, names: set[str]) -> bool:
    return 2 * len(names & set(record.witnesses)) > len(record.witnesses)


def groups(me: str, others: list[str]) -> Iterator[set[str]]:
    """The sets of nodes that a request may reach."""
    for bits in range(1 << len(others)):
        yield {me, *(name for at, name in enumerate(others) if bits >> at & 1)}


def stand(s: State, at: int, alive: str) -> Steps:
    me, record, term = NAMES[at], s.nodes[at].record, s.nodes[at].promise + 1
    if me not in record.members or term > TERM_MAX:
        return
    willing = [name for name, n in zip(NAMES, s.nodes) if name in alive and name != me and n.promise < term and n.record[:2] <= record[:2]]
    for group in groups(me, [name for name in willing if name in record.witnesses]):
        nodes = tuple(Node(term, n.record) if name in group else n for name, n in zip(NAMES, s.nodes))
        if is_majority(record, group):
            nodes = replaced(nodes, at, Node(term, record._replace(term=term, serial=0), True))
            yield f"{me} wins term {term} with {record}", checked(s._replace(nodes=nodes, wins=s.wins | {(term, me)}))
        elif len(group) == 1:
            yield f"{me} stands for term {term} in vain", s._replace(nodes=nodes)


def is_stored(plant: str | None, master: Node, group: set[str]) -> bool:
    if master.stored is None or plant == "no_repair":
        return is_majority(master.record, group)
    needed = master.record.members if plant == "repair_drops" else master.stored.members
    alone = plant == "repair_alone" and master.record.members == master.stored.members
    return is_majority(master.record, group) or set(needed) <= group or alone


def store(plant: str | None, s: State, at: int, alive: str) -> Steps:
    me, master = NAMES[at], s.nodes[at]
    record = master.record
    willing = [name for name, n in zip(NAMES, s.nodes) if name in alive and name != me and n.promise <= record.term]
    for group in groups(me, [name for name in willing if name in "AB" + record.witnesses]):
        nodes = tuple(Node(record.term, record) if name in group - {me} else n for name, n in zip(NAMES, s.nodes))
        after = s._replace(nodes=nodes)
        if is_stored(plant, master, group | {name for name, n in zip(NAMES, s.nodes) if n.record == record}):
            drops = {(record.term, name) for name in "AB" if name not in record.members}
            after = State(replaced(nodes, at, master._replace(stored=record)), s.wins, s.drops | drops)
        yield f"{me} sends {record} to {sorted(group)}", checked(after)


def change(plant: str | None, s: State, at: int) -> Steps:
    master = s.nodes[at]
    record = master.record._replace(serial=master.record.serial + 1)
    later = LISTS[LISTS.index(record.witnesses) + 1:] if record.term == 1 else ()
    proposals = [record._replace(witnesses=witnesses) for witnesses in (later if plant == "repair_jumps" else later[:1])]
    for proposal in [*proposals, record._replace(members=NAMES[at])] if len(record.members) > 1 else []:
        yield f"{NAMES[at]} proposes {proposal}", s._replace(nodes=replaced(s.nodes, at, master._replace(record=proposal)))


def steps(plant: str | None, s: State, alive: str) -> Steps:
    for at, n in enumerate(s.nodes[:2]):
        yield from stand(s, at, alive)
        if n.leads and n.record.term < TERM_MAX:
            yield from change(plant, s, at) if n.stored == n.record else store(plant, s, at, alive)


def check(plant: str | None) -> Verdict:
    record = Record(1, 0, "AB", LISTS[0])
    first = {State((Node(1, record, True, record), *[Node(1, record)] * 3)): f"A leads with {record}"}
    verdict, reached = explore(first, lambda s: steps(plant, s, "AB"))
    if not verdict.violated and not any(s.wins for s in reached):
        return Verdict(True, "a stall", ("C and D are gone for good", "no term can ever be won again"))
    return find_violation(first, lambda s: steps(plant, s, NAMES))
