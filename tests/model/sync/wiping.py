"""wiping.py - rules 10 to 12 of docs/internals/groups.md: every short history of a group of three whose nodes are wiped and join again.

A wiped node takes the record of any other node, however old. A master adds or removes any witness, which covers every list that it may
have. Each request reaches any subset of the nodes. No node may win a term without the last acknowledged write.
"""
from __future__ import annotations

import itertools
from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_violation, replaced

STEPS_MAX = 5


class Record(NamedTuple):
    version: tuple[int, int]        # term and serial
    members: frozenset[str]         # copy ids
    witnesses: frozenset[str]       # node ids


class Node(NamedTuple):
    id: str
    copy: str
    record: Record
    promise: int
    has_write: bool
    leads: bool = False


Nodes = tuple[Node, ...]
State = tuple[int, Nodes]           # with the number of steps so far


def is_majority(nodes: Nodes, reached: tuple[int, ...], record: Record, plant: str | None) -> bool:
    if plant == "majority_of_list":
        return 2 * len(reached) > len(nodes)
    return 2 * sum(nodes[k].id in record.witnesses for k in reached) > len(record.witnesses)


def store(nodes: Nodes, reached: tuple[int, ...], record: Record, plant: str | None) -> Nodes:
    """The master is the first of those reached. It goes on only if the record is stored."""
    stored = is_majority(nodes, reached, record, plant)
    return tuple(n._replace(record=record, promise=record.version[0], leads=stored and k == reached[0]) if k in reached else n
                 for k, n in enumerate(nodes))


def changes(nodes: Nodes, master: Node) -> Iterator[tuple[str, Record]]:
    record = master.record._replace(version=(master.promise, master.record.version[1] + 1))
    for copy in sorted(record.members - {master.copy}):
        yield f"drops member {copy}", record._replace(members=record.members - {copy})
    for name in sorted((record.witnesses | {n.id for n in nodes}) - {master.id}):
        yield f"{'removes' if name in record.witnesses else 'adds'} witness {name}", record._replace(witnesses=record.witnesses ^ {name})


def acts(nodes: Nodes, i: int, plant: str | None) -> Iterator[tuple[str, Optional[Nodes]]]:
    node, others = nodes[i], [k for k in range(len(nodes)) if k != i]
    for source in (nodes[k] for k in others):
        new_id = node.id if plant == "id_from_address" else node.id + "'"
        blank = Node(new_id, node.copy + "'", source.record, source.record.version[0], False)
        yield f"{node.id} is wiped, and joins with the record of {source.id}", replaced(nodes, i, blank)
    if node.leads and node.record.members <= {n.copy for n in nodes if n.promise <= node.promise}:
        yield f"{node.id} acknowledges a write", tuple(n._replace(has_write=n.copy in node.record.members) for n in nodes)
    for reached in ((i, *some) for count in range(len(nodes)) for some in itertools.combinations(others, count)):
        names, promise = " and ".join(nodes[k].id for k in reached), max(nodes[k].promise for k in reached)
        if node.leads and promise == node.promise:
            for text, record in changes(nodes, node):
                yield f"{node.id} {text}, which reaches {names}", store(nodes, reached, record, plant)
        elif (node.copy in node.record.members and is_majority(nodes, reached, node.record, plant) and
              all(nodes[k].record.version <= node.record.version for k in reached)):
            first = node.record._replace(version=(promise + 1, 0))
            yield f"{node.id} wins term {promise + 1} with {names}", store(nodes, reached, first, plant) if node.has_write else None


def steps(state: State, plant: str | None) -> Iterator[tuple[str, Optional[State]]]:
    count, nodes = state
    for i in range(len(nodes)):
        for text, after in acts(nodes, i, plant):
            if after is None or count + 1 < STEPS_MAX:
                yield text, None if after is None else (count + 1, after)


def check(plant: str | None) -> Verdict:
    record = Record((1, 0), frozenset("ABC"), frozenset("ABC"))
    first: State = 0, tuple(Node(name, name, record, 1, True, name == "A") for name in "ABC")
    return find_violation({first: "A is the master of A, B and C"}, lambda state: steps(state, plant))
