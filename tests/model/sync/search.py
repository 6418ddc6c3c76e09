"""search.py - visits every state of a small model, and finds the shortest way to a violation or to a stall."""
from __future__ import annotations

import collections
from typing import Callable, Hashable, Iterable, Optional, TypeVar

from plants import Verdict

State = TypeVar("State", bound=Hashable)
Steps = Callable[[State], Iterable[tuple[str, Optional[State]]]]        # a description and the next state; None is a violation
Item = TypeVar("Item")


def replaced(items: tuple[Item, ...], index: int, item: Item) -> tuple[Item, ...]:
    return *items[:index], item, *items[index + 1:]


def explore(first: dict[State, str], steps: Steps[State]) -> tuple[Verdict, dict[State, tuple[str, ...]]]:
    """Searches breadth first from the described first states. Also returns a shortest way to each state that it has seen."""
    paths: dict[State, tuple[str, ...]] = {state: (text,) for state, text in first.items()}
    queue = collections.deque(first)
    while queue:
        state = queue.popleft()
        for text, after in steps(state):
            if after is None:
                return Verdict(True, f"in {len(paths[state])} steps", (*paths[state], text)), paths
            if after not in paths:
                paths[after] = *paths[state], text
                queue.append(after)
    return Verdict(False, f"all {len(paths)} states"), paths


def find_violation(first: dict[State, str], steps: Steps[State]) -> Verdict:
    return explore(first, steps)[0]


def find_stall(first: dict[State, str], faults: Steps[State], repairs: Steps[State], serves: Callable[[State], bool]) -> Verdict:
    """A stall is a state from which no sequence of repairs leads to a state that serves."""
    verdict, paths = explore(first, lambda state: (*faults(state), *repairs(state)))
    if verdict.violated:
        return verdict
    sources = collections.defaultdict(list)
    for state in paths:
        for _, after in repairs(state):
            sources[after].append(state)
    recovers: set[State] = set()
    pending = [state for state in paths if serves(state)]
    while pending:
        state = pending.pop()
        if state not in recovers:
            recovers.add(state)
            pending += sources[state]
    for state, path in paths.items():
        if state not in recovers:
            return Verdict(True, f"a stall after step {len(path) - 1}", (*path, "the shard never serves again"))
    return verdict
