"""recording.py - brings tests/costs.tsv up to date with what a run has measured, and says when that is due."""
from __future__ import annotations

import json

import changes
import record
from record import Key, RecordError, Row
from results import Results
from tiers import Tiers, first_tier_of

ADVICE_ROWS_MAX = 10


def advice(rows: dict[Key, Row], measured: dict[Key, float]) -> list[str]:
    """Lines for the summary of a run. An outdated cost is no failure, because a measurement depends on the machine and its load."""
    outdated = record.outdated(rows, measured)
    dearer = sorted(((seconds, key) for key, seconds in outdated.items() if seconds > rows[key].seconds), reverse=True)
    if not dearer:
        return []
    return [f"these cost at least twice what {record.PATH} says; if a change has caused that, run `tests/run record`:",
            *(f"{seconds:7.1f} s instead of {rows[key].seconds:.1f}: {key[0]} {key[1]}" for seconds, key in dearer[:ADVICE_ROWS_MAX])]


def _measured(results_path: str) -> dict[Key, float]:
    try:
        with open(results_path) as f:
            return {(suite, name): seconds for suite, name, seconds in json.load(f)["costs"]}
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, KeyError) as e:
        raise RecordError(f"the measurements in {results_path} cannot be read; run the tests again ({e})") from e


def _group_of(key: Key) -> Key:
    return key[0], key[1].partition(":")[0]


def _tier_of_new(key: Key, rows: dict[Key, Row], added: list[Key], gone: list[Key]) -> int:
    """If a group has lost one test and gained one, that test was renamed, and keeps its tier."""
    def of_its_group(keys: list[Key]) -> list[Key]:
        return [other for other in keys if _group_of(other) == _group_of(key)]

    if key[0] == record.SETUP:
        return 0
    return rows[of_its_group(gone)[0]].tier if len(of_its_group(gone)) == len(of_its_group(added)) == 1 else first_tier_of(key[0])


def _move_base(tiers: Tiers) -> None:
    if not (base := changes.later_base()):
        return
    try:
        dropped = [test for test in tiers.changed() - tiers.changed(own_work=True) if tiers.tier_of(test) == 3]
    except changes.UnknownBase:
        dropped = []
    changes.write_base(base)
    print(f"{changes.BASE_PATH}: moved to {base}, where the current work began")
    if dropped:
        print(f"CI no longer runs {len(dropped)} tests of the last tier that changed before that commit. If CI has not passed on it yet, "
              f"undo this with `git checkout {changes.BASE_PATH}`.")


def update(tiers: Tiers, results_path: str, replace: bool) -> int:
    """Adds the new tests, corrects outdated costs and removes the tests that are gone. No test changes its tier. Returns the status.

    replace: take every measurement as it is, which makes the measuring machine the reference.
    """
    rows, exist = tiers.rows, {test.key for test in tiers.tests}
    measured = {key: seconds for key, seconds in _measured(results_path).items() if key in exist or key[0] == record.SETUP}
    if replace and not measured:
        raise RecordError("there are no measurements; run the tests first")
    if replace:
        wanted = {key: seconds for key, seconds in measured.items() if not record.looks_cached(rows, key, seconds)}
        for _, name in sorted(set(measured) - set(wanted)):
            print(f"kept the cost of {name!r}, because the run seems to have used a cache or installed packages")
    else:
        factor = record.slowness(rows, measured)
        print(f"this machine takes {factor:.2f} times the recorded CPU time" if factor else
              "the last run had too few recorded tests to compare this machine's speed, so its costs are not converted")
        wanted = {key: seconds for key, seconds in record.converted(rows, measured).items() if key not in rows}
        wanted |= record.outdated(rows, measured)
    added = [key for key in wanted if key not in rows]
    unmeasured = {_group_of(key) for key in exist - set(rows) - set(added)}     # such a test may be a renamed one, and needs the old tier
    gone = [key for key in rows if key not in exist and key[0] != record.SETUP and _group_of(key) not in unmeasured]
    for key in added:
        rows[key] = Row(_tier_of_new(key, rows, added, gone), 0)
        print(f"added to tier {rows[key].tier or '-'}: {key[0]} {key[1]}")
    for key, seconds in wanted.items():
        rows[key].seconds = round(seconds, 2)
    for key in gone:
        print(f"removed from tier {rows.pop(key).tier}: {key[0]} {key[1]}")
    record.write(rows)
    print(f"{record.PATH}: {len(added)} rows added, {len(wanted) - len(added)} updated, {len(gone)} removed")
    _move_base(tiers)
    results = Results(None)
    tiers.check(results)
    return 1 if results.failed else 0
