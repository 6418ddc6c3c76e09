"""rewind.py - rule 16: a rewind gives the master's data, for every short pair of diverged logs over two keys."""
from __future__ import annotations

import itertools
from typing import Optional

from plants import Verdict

Effects = tuple[tuple[str, str], ...]           # key, operation
Rows = dict[str, tuple[Optional[int], int]]     # key: its value (None if it was deleted) and the position of its last change

EFFECTS = list(itertools.product("xy", ("set", "incr", "del")))


def replay(rows: Rows, effects: Effects, start: int) -> Rows:
    """Skips the effects that a row already contains, as rule R1 of docs/internals/log-and-recovery.md says."""
    rows = dict(rows)
    for position, (key, operation) in enumerate(effects, start + 1):
        value, last_change = rows.get(key, (None, 0))
        if last_change < position:
            rows[key] = {"set": 10 * position, "incr": (value or 0) + 1, "del": None}[operation], position
    return rows


def values(rows: Rows) -> dict[str, int]:
    return {key: value for key, (value, _) in rows.items() if value is not None}


def logs_up_to(length: int) -> list[Effects]:
    return [log for size in range(length + 1) for log in itertools.product(EFFECTS, repeat=size)]


def rewind_is_right(plant: str | None, common: Effects, lost: Effects, new: Effects, later: Effects) -> bool:
    """The node has `common + lost`. The master opens its view after `common + new`, and streams `later` afterwards."""
    own, view, end = replay({}, common + lost, 0), replay({}, common + new, 0), replay({}, common + new + later, 0)
    position, touched = len(common + new), {key for key, _ in lost}
    stage = own | {key: row for key, row in replay(own, new, len(common)).items() if key not in touched}
    for key in touched:
        value, _ = (end if plant == "values_later" else view).get(key, (None, 0))
        if value is not None or plant != "absent_kept":
            stage[key] = value, max(position, own[key][1]) if plant == "old_positions" else position
    return values(replay(stage, later, position)) == values(end)


def check(plant: str | None) -> Verdict:
    cases = list(itertools.product(logs_up_to(1), logs_up_to(2), logs_up_to(2), logs_up_to(1)))
    for number, (common, lost, new, later) in enumerate(cases, 1):
        if not rewind_is_right(plant, common, lost, new, later):
            return Verdict(True, f"case {number}", (f"common {common}, lost {lost}, new {new}, later {later}",))
    return Verdict(False, f"all {len(cases)} cases")
