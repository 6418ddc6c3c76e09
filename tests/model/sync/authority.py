"""authority.py - every state of a promotion that is abandoned or kept while the link is down (docs/internals/regions.md, R1 to R4, R8).

The east has two nodes, of which the second may be down. The west has been promoted. If it is removed, it must never demote the east.
Only a node that has missed the removal and waited in vain for the other one may follow it, and must not serve then.
Otherwise the east must give way in the end, even if the promoted node has been replaced by one that the east has never met.
"""
from __future__ import annotations

from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_stall, replaced


class State(NamedTuple):
    views: tuple[str, ...] = ("member", "member")   # of the promoted node, or "removed", or "unknown"
    adopted: tuple[bool, ...] = (False, False)
    second: str = "up"                              # or "down", "starting", or "alone" if it has given up waiting for the first
    is_provisional: bool = False                    # the second node has adopted the activation, but serves no clients
    is_removed: bool = False
    is_replaced: bool = False
    has_link: bool = False


Step = tuple[str, Optional[State]]


def faults(s: State, plant: str | None) -> Iterator[Step]:
    yield "the second node stops", s._replace(second="down")
    if s.second == "starting":
        yield "the second node does not reach the first", s._replace(second="alone")
    yield "the promoted node is replaced", s._replace(is_replaced=True)
    if not s.has_link:
        view = "unknown" if plant == "removal_forgotten" else "removed"
        yield "the operator removes the west", s._replace(is_removed=True, views=(view, s.views[1] if s.second == "down" else view))


def repairs(s: State, plant: str | None) -> Iterator[Step]:
    yield "the link returns", s._replace(has_link=True)
    if s.second == "down":
        yield "the second node starts", s._replace(second="starting")
    if s.second in ("starting", "alone"):
        yield "the second node hears the first", s._replace(second="up", views=("removed",) * 2 if "removed" in s.views else s.views)
    if s.second == "alone" and s.has_link and s.views[1] == "member" and not s.adopted[1]:
        yield "node 1 adopts the activation alone", s._replace(adopted=(s.adopted[0], True), is_provisional=True)
    if s.is_provisional and ((s.second == "up" and s.adopted[0]) or plant == "adoption_final"):
        yield "node 1 leads clients to the west", None if s.is_removed else s._replace(is_provisional=False)
    for i, view in enumerate(s.views):
        listens = i == 0 or s.second == "up" or (s.second == "starting" and plant == "adopts_at_start")
        from_west = s.has_link and view == "member" and not (s.is_replaced and plant == "known_senders_only")
        if listens and (from_west or (s.adopted[1 - i] and view != "removed" and s.second != "alone")):
            yield f"node {i} adopts the activation", None if s.is_removed else s._replace(adopted=replaced(s.adopted, i, True))


def check(plant: str | None) -> Verdict:
    return find_stall({State(): "the west is promoted while the link is down"}, lambda s: faults(s, plant), lambda s: repairs(s, plant),
                      lambda s: s.is_removed or (all(s.adopted) and not s.is_provisional))
