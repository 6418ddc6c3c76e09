"""founding.py - rules 4 to 7 of docs/internals/groups.md: every state of founding a group of three nodes, with a fault at any moment.

A fault ends a process. The node returns empty, or with the data of a standalone server. A restart of a node that has not joined is one of
these two, because such a node has saved nothing. What a node has heard may be any age, and the last hello of a process can arrive after
its end. wiping.py has the life of the group afterwards.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_stall, replaced

NAMES = "ABC"
FAULTS_MAX = 1      # two take about a minute


class Process(NamedTuple):
    run: int
    has_data: bool


Consent = tuple[Optional[Process], ...]


class Hello(NamedTuple):
    process: Process
    consent: Optional[Consent]
    group: str


class Node(NamedTuple):
    process: Process
    group: str = ""                                         # named after the process that founded it
    heard: tuple[Optional[Hello], ...] = (None,) * 3        # from each address
    late: tuple[Optional[Hello], ...] = (None,) * 3         # on its way here from a process that has ended


State = tuple[Node, ...]
Step = tuple[str, Optional[State]]


def consent_of(s: State, i: int, plant: str | None) -> Optional[Consent]:
    seen = tuple(s[i].process if k == i else hello.process if hello else None for k, hello in enumerate(s[i].heard))
    if s[i].group or any(hello and hello.group for hello in s[i].heard) or sum(p.has_data for p in seen if p) > 1:
        return None
    return seen if seen.count(None) <= (plant == "majority_founds") else None


def founder_of(consent: Consent, plant: str | None) -> int:
    return min((not p.has_data and plant != "first_founds", i) for i, p in enumerate(consent) if p)[1]


def hello_to(s: State, sender: int, receiver: int, plant: str | None) -> Hello:
    """Only its founder looks at a consent, so the others need not remember it."""
    consent = consent_of(s, sender, plant)
    return Hello(s[sender].process, consent if consent and founder_of(consent, plant) == receiver else None, s[sender].group)


def enter(s: State, i: int, group: str) -> Optional[State]:
    return replaced(s, i, Node(s[i].process, group)) if all(n.group in ("", group) for n in s) else None


def hear(s: State, i: int, sender: int, hello: Hello, plant: str | None) -> Step:
    text, node = f"{NAMES[i]} hears run {hello.process.run} of {NAMES[sender]}", s[i]
    if hello.group and not node.process.has_data:
        return f"{text}, and joins the group of {hello.group}", enter(s, i, hello.group)
    if hello.group and plant == "joins_with_data":
        return f"{text}, joins, and loses its data", None
    s = replaced(s, i, node._replace(heard=replaced(node.heard, sender, hello), late=replaced(node.late, sender, None)))
    own = consent_of(s, i, plant)
    given = [h.consent for h in s[i].heard if h]
    agreed = plant == "no_consent" or all(consent == own or (consent and plant == "any_consent") for consent in given)
    if own and agreed and founder_of(own, plant) == i:
        return f"{text}, and founds a group", enter(s, i, f"{NAMES[i]}{node.process.run}")
    return text, s


def messages(s: State, plant: str | None) -> Iterator[Step]:
    for i, node in enumerate(s):
        for sender, late in enumerate(node.late):
            if not node.group and sender != i:
                yield hear(s, i, sender, hello_to(s, sender, i, plant), plant)
            if late:
                yield hear(s, i, sender, late, plant)


def faults(s: State, plant: str | None) -> Iterator[Step]:
    for i in range(len(s) if sum(n.process.run for n in s) < FAULTS_MAX else 0):
        others = tuple(n if n.group else n._replace(late=replaced(n.late, i, hello_to(s, i, k, plant))) for k, n in enumerate(s))
        yield f"{NAMES[i]} returns empty", replaced(others, i, Node(Process(s[i].process.run + 1, False)))
        yield f"{NAMES[i]} returns with data of its own", replaced(others, i, Node(Process(s[i].process.run + 1, True)))


def is_settled(s: State) -> bool:
    """Only a node whose data has come too late, or two nodes with data, leave work for the operator."""
    if not any(n.group for n in s):
        return sum(n.process.has_data for n in s) > 1
    return all(n.group or (n.process.has_data and n.process.run > 0) for n in s)


def check(plant: str | None) -> Verdict:
    starts = {tuple(Node(Process(0, i == converted)) for i in range(3)): text
              for converted, text in ((None, "three empty nodes start"), (1, "three nodes start, and B has data"))}
    return find_stall(starts, lambda s: faults(s, plant), lambda s: messages(s, plant), is_settled)
