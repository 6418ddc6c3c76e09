"""promotion.py - every state of a switchover and of promotions that overlap (docs/internals/regions.md, "Promotion and switchover").

A and M are the active region, in which M is the master. X, Y and Z are the standby. A request can arrive at any time after it was sent,
more than once, or never, which covers every cut of a link. A node can restart at any time, and a timeout can fire at any time. The operator
promotes whenever the protocol lets them, even while the old region is alive, but never uses FORCE.
"""
from __future__ import annotations

import itertools
from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_stall, replaced

NAMES = "AMXYZ"
A, M, X, Y, Z = range(5)
PAUSE, PREPARE, YIELD = "pause", "prepare", "yield"


class Node(NamedTuple):
    generation: int = 1
    promised: int = 0
    joined: Optional[int] = None                # the coordinator of the last attempt that it joined
    open: frozenset[int] = frozenset()          # the coordinators of the attempts whose outcome it does not know
    yielded: bool = False
    complete: bool = True                       # it has every write that M has acknowledged
    changed: frozenset[int] = frozenset()       # the attempts to which it reported data that it has changed since


class Attempt(NamedTuple):
    base: int
    generation: int
    members: frozenset[int]
    phases: tuple[str, ...]                     # those whose requests have been sent
    running: bool = True
    committed: bool = False
    answered: frozenset[int] = frozenset()
    saw_undecided: bool = False


class State(NamedTuple):
    regions: tuple[frozenset[int], ...]
    operators: tuple[int, ...]                  # the nodes that get a command: SWITCHOVER for A, and PROMOTE for the others
    nodes: tuple[Node, ...] = (Node(),) * len(NAMES)
    attempts: tuple[Optional[Attempt], ...] = (None,) * len(NAMES)      # by coordinator
    served: frozenset[int] = frozenset()        # the attempts whose activation a node of the new active region has adopted

    def put(self, index: int, node: Node) -> State:
        return self._replace(nodes=replaced(self.nodes, index, node))

    def put_attempt(self, by: int, attempt: Attempt) -> State:
        return self._replace(attempts=replaced(self.attempts, by, attempt))

    def begun(self) -> dict[int, Attempt]:
        return {by: attempt for by, attempt in enumerate(self.attempts) if attempt}

    def target(self, by: int) -> frozenset[int]:
        return self.regions[by != M]

    def is_standby(self, index: int) -> bool:
        by = next((by for by, a in self.begun().items() if a.committed and a.generation == self.nodes[index].generation), M)
        return index not in self.target(by)


Steps = Iterator[tuple[str, Optional[State]]]


def joined(n: Node, by: int, a: Attempt) -> Node:
    return n._replace(promised=a.generation, joined=by, open=n.open | {by})


def left(n: Node, by: int) -> Node:
    return n._replace(open=n.open - {by}, yielded=n.yielded and by != A)


def stopped(a: Attempt) -> Attempt:
    return a._replace(running=False, answered=frozenset(), saw_undecided=False)


def asked(s: State, by: int, a: Attempt, phase: str) -> frozenset[int]:
    return a.members & s.target(by) if phase == PREPARE else a.members - s.target(by)


def begin(s: State, by: int, plant: str | None) -> Steps:
    n, region = s.nodes[by], s.target(by)
    if s.attempts[by] or s.is_standby(by) == (by == A) or by == A and n.generation > 1:
        return
    for size in range(1 if plant == "promote_minority" else len(region) // 2 + 1, len(region) + 1):
        for some in itertools.combinations(sorted(region), size):
            members = frozenset(some) | (s.regions[0] if by == A else frozenset())
            if by not in members:
                continue
            for known in {n.promised, max(s.nodes[i].promised for i in members)}:       # the survey may be out of date
                number = max(known, n.generation) + 1
                number += (number - n.generation) % 2 == 0 and plant != "shared_numbers"
                a = Attempt(n.generation, number, members, (PAUSE if by == A else PREPARE,))
                text = f"{NAMES[by]} begins generation {number} with {''.join(NAMES[i] for i in sorted(members))}"
                yield text, s.put_attempt(by, a).put(by, joined(n, by, a))


def request(s: State, by: int, a: Attempt, phase: str, index: int, plant: str | None) -> Steps:
    n, own = s.nodes[index], s.attempts[index]
    if n.generation != a.base or index != by and own and own.running and plant != "coordinator_joins":
        return
    if by not in n.open:
        if a.generation <= n.promised and plant != "joins_again":
            return
        n = joined(n, by, a)
    if phase == PREPARE and by == A and index == min(a.members & s.target(by)) and not n.complete and plant != "no_catch_up":
        return
    if a.running and phase == a.phases[-1]:
        a = a._replace(answered=a.answered | {index}, saw_undecided=a.saw_undecided or len(n.open) > 1)
    text = f"{NAMES[index]} answers the request of {NAMES[by]} to {phase}"
    yield text, s.put(index, n._replace(yielded=n.yielded or phase == YIELD)).put_attempt(by, a)


def adopt(s: State, index: int, by: int, a: Attempt, text: str) -> tuple[str, Optional[State]]:
    n, own = s.nodes[index], s.attempts[index]
    if by in n.changed:
        return f"{text}, but no longer has the data that it reported", None
    if index in s.target(by):
        if any(other != by and s.begun()[other].base == a.base for other in s.served):
            return f"{text}, which overrules an activation that may have served", None
        s = s._replace(served=s.served | {by})
    after = s.put(index, Node(a.generation, n.promised, changed=n.changed | n.open - {by}))
    return text, after.put_attempt(index, stopped(own)) if own else after


def advance(s: State, by: int, a: Attempt, plant: str | None) -> Steps:
    if not a.running or a.answered != asked(s, by, a, a.phases[-1]):
        return
    if a.saw_undecided and not s.target(by) <= a.members and plant != "undecided_ignored":
        return
    text = f"{NAMES[by]} commits generation {a.generation}"
    if by == A and len(a.phases) < (2 if plant == "no_yield" else 3):
        phases = (PAUSE, PREPARE, YIELD)[:len(a.phases) + 1]
        yield f"A asks its members to {phases[-1]}", s.put_attempt(by, a._replace(phases=phases, answered=frozenset()))
    elif any(other.committed and other.generation == a.generation for other in s.begun().values()):
        yield f"{text}, which exists already", None
    elif by == A and not s.nodes[min(a.members & s.target(by))].complete:
        yield f"{text}, and loses an acknowledged write", None
    else:
        yield adopt(s.put_attempt(by, a._replace(committed=True)), by, by, a, text)


def faults(s: State, plant: str | None) -> Steps:
    """Everything that need not happen."""
    for by in s.operators:
        yield from begin(s, by, plant)
    for by, a in s.begun().items():
        yield from advance(s, by, a, plant)
        for phase in a.phases:
            for index in asked(s, by, a, phase):
                yield from request(s, by, a, phase, index, plant)
    master, switchover = s.nodes[M], s.attempts[A]
    if A in s.operators and master.generation == 1 and not master.open:
        if switchover and switchover.committed:
            yield "M acknowledges a write after the switchover", None
        yield "M acknowledges a write", s.put(X, s.nodes[X]._replace(complete=False))
    if not s.nodes[X].complete and not s.nodes[X].open:
        yield "X catches up", s.put(X, s.nodes[X]._replace(complete=True))
    if master.open and (not master.yielded or plant == "yield_expires") and master.generation == 1:
        yield "M restarts, or its pause ends", s.put(M, left(master, A))
    if plant == "promise_expires":
        yield "X follows again", s.put(X, s.nodes[X]._replace(open=frozenset(), changed=s.nodes[X].changed | s.nodes[X].open))


def repairs(s: State, plant: str | None) -> Steps:
    """What happens by itself once all nodes run and reach each other."""
    attempts = s.begun()
    for by, a in attempts.items():
        if a.running:
            yield f"{NAMES[by]} restarts or gives up", s.put_attempt(by, stopped(a)).put(by, left(s.nodes[by], by))
    for index, other in itertools.permutations(s.regions[0] | s.regions[1] if A in s.operators else s.regions[1], 2):
        n, peer = s.nodes[index], s.nodes[other]
        for by in n.open - peer.open - {index}:
            knows = other == by or peer.joined == by or plant == "anybody_aborts"
            if knows and peer.generation == n.generation and plant != "never_asks":
                after = left(n, by)._replace(changed=n.changed | ({by} if attempts[by].running or attempts[by].committed else set()))
                yield f"{NAMES[index]} learns from {NAMES[other]} that {NAMES[by]} will not commit", s.put(index, after)
        if peer.generation > n.generation:
            by = next(by for by, a in attempts.items() if a.committed and a.generation == peer.generation)
            if other in n.open and attempts[other].generation > peer.generation:
                yield f"{NAMES[index]} sees that {NAMES[other]} has adopted another activation", s.put(index, left(n, other))
            elif plant == "adopts_older" or all(attempts[k].generation <= peer.generation for k in n.open):
                yield adopt(s, index, by, attempts[by], f"{NAMES[index]} adopts generation {peer.generation}")


def is_settled(s: State) -> bool:
    return not any(n.open for n in s.nodes) and len({s.nodes[i].generation for i in s.regions[1]}) == 1


def check(plant: str | None) -> Verdict:
    active = frozenset({A, M})
    first = {State((active, frozenset({X})), (A, X, M)): "a switchover, and a promotion in each region",
             State((active, frozenset({X, Y})), (A, Y)): "a switchover and a promotion",
             State((active, frozenset({X, Y, Z})), (X, Z)): "two promotions"}
    return find_stall(first, lambda s: faults(s, plant), lambda s: repairs(s, plant), is_settled)
