"""fork.py - rule 7: a new term forks the log's history only at a promotion or after a lossy start. Visits every state of two nodes.

A replica compares no bytes. It trusts the replication id and the positions at which the master's history left its ancestors, so equal
ids must mean equal logs. Either node may win a term at any time, and a master that was replaced may go on writing. A history remembers
few ancestors, so a needless fork costs a full sync of a replica that was away; that counts as a violation too.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_violation, replaced

NAMES = "AB"
WRITES_MAX, FORKS_MAX, ANCESTORS_MAX = 3, 3, 2


class Node(NamedTuple):
    is_master: bool
    log: tuple[int, ...] = ()
    synced: int = 0
    id: int = 0
    ancestors: tuple[tuple[int, int], ...] = ()     # id and end, the newest first

    def fork(self, new_id: int) -> Node:
        """The log is synced first, so that it can never be shorter than an ancestor."""
        return self._replace(id=new_id, ancestors=((self.id, len(self.log)), *self.ancestors)[:ANCESTORS_MAX], synced=len(self.log))

    def ends(self) -> dict[int, int]:
        return {self.id: len(self.log), **dict(self.ancestors)}


class State(NamedTuple):
    nodes: tuple[Node, ...]
    writes: int = 0
    forks: int = 0
    undisturbed: bool = True        # there has been no promotion and no power cut

    def put(self, index: int, node: Node) -> State:
        return self._replace(nodes=replaced(self.nodes, index, node))

    def fork(self, index: int) -> State:
        return self.put(index, self.nodes[index].fork(self.forks + 1))._replace(forks=self.forks + 1)


Steps = Iterator[tuple[str, Optional[State]]]


def branch_point(replica: Node, master: Node) -> int | None:
    theirs = master.ends()
    return next((min(end, theirs[id]) for id, end in replica.ends().items() if id in theirs), None)


def connect(s: State, index: int) -> Steps:
    """The replica keeps its log up to the branch point, and takes the rest from the master."""
    n, master, name = s.nodes[index], s.nodes[1 - index], NAMES[index]
    branch = branch_point(n, master)
    if branch is None and s.undisturbed:
        yield f"{name} needs a full sync, although its master was never replaced and has lost nothing", None
    elif n.log[:branch or 0] != master.log[:branch or 0]:
        yield f"{name} keeps {list(n.log[:branch])} as the beginning of {list(master.log)}", None
    elif branch != len(n.log):
        yield f"{name} rewinds or takes a full sync", s.put(index, master._replace(is_master=False, synced=len(master.log)))
    else:
        continued = n if n.id == master.id else n.fork(master.id)
        yield f"{name} continues the stream to {list(master.log)}", s.put(index, continued._replace(is_master=False, log=master.log))


def term_steps(s: State, index: int, plant: str | None) -> Steps:
    n, name, disturbed = s.nodes[index], NAMES[index], s._replace(undisturbed=False)
    if not n.is_master:
        promoted = disturbed.put(index, n._replace(is_master=True))
        yield f"{name} wins a term and is promoted", promoted if plant == "promoted_unforked" else promoted.fork(index)
        return
    yield f"{name} wins a new term with its whole log", s.fork(index) if plant == "fork_every_term" else s
    cut = disturbed.put(index, n._replace(log=n.log[:n.synced]))
    yield f"{name} loses power, and wins a new term with {list(n.log[:n.synced])}", cut if plant == "loss_unforked" else cut.fork(index)


def steps(s: State, plant: str | None) -> Steps:
    for index, n in enumerate(s.nodes):
        name = NAMES[index]
        yield f"{name} syncs its log", s.put(index, n._replace(synced=len(n.log)))
        if n.is_master and s.writes < WRITES_MAX:
            write = s.writes + 1
            yield f"{name} executes write {write}", s.put(index, n._replace(log=(*n.log, write)))._replace(writes=write)
        if not n.is_master:
            yield f"{name} loses power", s.put(index, n._replace(log=n.log[:n.synced]))
        if s.nodes[1 - index].is_master:
            yield from connect(s._replace(undisturbed=s.undisturbed and not n.is_master), index)
        if s.forks < FORKS_MAX:
            yield from term_steps(s, index, plant)


def check(plant: str | None) -> Verdict:
    return find_violation({State((Node(True), Node(False))): "A is the master of B"}, lambda s: steps(s, plant))
