"""tiers.py - decides which tests a command runs, and whether the tiers keep their budgets and their promises.

Every decision depends only on the files of the commit. None depends on the speed of the machine.
"""
from __future__ import annotations

import os
from typing import Iterable

import catalog
import changes
import plan
import record
from catalog import Test
from results import Results, read_list

FEATURES_PATH = "tests/features.txt"
# In CPU seconds from a fresh clone, with installations and builds. The second budget includes the first.
BUDGETS = {1: ("tests/run", 1200), 2: (".ci/run", 4800)}
CHANGED_SECONDS_MAX = 3000      # what CI spends besides its budget on changed tests of the last tier
FIRST_TIER_SUITES = ("layers", "unit", "sim", "seeds", "system", "system-epoll", "system-io_uring")    # others need more tools
SHOWN_MAX = 10

# The tiers that each word of the command line runs, and whether it adds the tests whose files have changed.
CHOICES = {
    "standard": ((1,), False),
    "quick": ((1,), False),
    "extended": ((2,), True),
    "ci": ((1, 2), True),
    "long": ((3,), False),
    "all": ((1, 2, 3), False),
    "changed": ((), True),
}


def _listed(lines: Iterable[str]) -> str:
    lines = list(lines)
    more = [f"and {len(lines) - SHOWN_MAX} more"] if len(lines) > SHOWN_MAX else []
    return "".join(f"\n      {line}" for line in lines[:SHOWN_MAX] + more)


def first_tier_of(suite: str) -> int:
    """The tier in which a new test begins."""
    return 1 if suite == "unit" else 2


class Tiers:
    def __init__(self, tests: list[Test], rows: dict[record.Key, record.Row]) -> None:
        self.tests, self.rows = tests, rows

    def tier_of(self, test: Test) -> int:
        return self.rows[test.key].tier if test.key in self.rows else first_tier_of(test.suite)

    def seconds_of(self, test: Test) -> float:
        return self.rows[test.key].seconds if test.key in self.rows else 0

    def up_to(self, tier: int) -> list[Test]:
        return [test for test in self.tests if self.tier_of(test) <= tier]

    def changed(self, own_work: bool = False) -> set[Test]:
        """The tests that are new or whose own files have changed. Raises UnknownBase."""
        files = {name for name in changes.changed_files(own_work) if not name.endswith((".md", "/CMakeLists.txt"))}
        files |= {os.path.dirname(name) + "/" for name in files}
        return {test for test in self.tests if not files.isdisjoint(test.files) or test.key not in self.rows}

    def choose(self, choice: str) -> list[Test]:
        tiers, with_changed = CHOICES[choice]
        first = min(tiers, default=1)       # the tiers before it have run already
        changed = self.changed(own_work=not tiers) if with_changed else set()
        return [test for test in self.tests if self.tier_of(test) in tiers or (self.tier_of(test) >= first and test in changed)]

    def total_seconds(self, tier: int) -> float:
        setup = [self.rows[key].seconds for key in self._setup_keys(tier) if key in self.rows]
        return sum(setup) + sum(map(self.seconds_of, self.up_to(tier)))

    def changed_seconds(self, own_work: bool = False) -> float:
        """What CI spends on changed tests of the last tier. Raises UnknownBase."""
        return sum(self.seconds_of(test) for test in self.changed(own_work) if self.tier_of(test) == 3)

    def _setup_keys(self, tier: int) -> set[record.Key]:
        return plan.setup_keys(self.up_to(tier), first_tier=tier == 1)

    def check(self, results: Results) -> None:
        """Counts each rule as a test. The methods below return their complaint, which is empty if the rule holds."""
        results.count_check(f"tiers: {record.PATH} has a row for every test, and no others", self._check_rows())
        for tier, (command, budget) in BUDGETS.items():
            results.count_check(f"tiers: {command} keeps its budget, with {self.total_seconds(tier):.0f} of {budget} CPU seconds",
                                self._check_budget(tier))
        results.count_check("tiers: tests/run has all unit tests and a system test of every feature, and only suites of the release build",
                            self._check_first())
        results.count_check("tiers: .ci/run has the linters, all fuzzers, new seeds, and tests of every suite", self._check_second())
        try:
            seconds = self.changed_seconds()
        except changes.UnknownBase as e:
            if changes.has_history():
                results.fail(f"tiers: {e}")
            else:       # the first tier must also pass in a source archive
                results.count_skip("tiers", f"the cost of the changed tests: {e}")
            return
        results.count_check(f"tiers: the changed tests of the last tier add {seconds:.0f} of at most {CHANGED_SECONDS_MAX} CPU seconds to "
                            ".ci/run", self._check_changed(seconds))

    def _check_rows(self) -> str:
        wanted = {test.key for test in self.tests} | self._setup_keys(2)
        wrong = [f"no row: {suite} {name}" for suite, name in sorted(wanted - set(self.rows))]
        wrong += [f"no such test: {suite} {name}" for suite, name in sorted(set(self.rows) - wanted) if suite != record.SETUP]
        advice = "run `tests/run changed`, and then `tests/run record`. If this machine skips a test, write its row by hand"
        return advice + _listed(wrong) if wrong else ""

    def _check_budget(self, tier: int) -> str:
        excess = self.total_seconds(tier) - BUDGETS[tier][1]
        if excess <= 0:
            return ""
        movable = [test for test in self.tests if self.tier_of(test) == tier and test.kind in ("system", "sanitized")]
        movable.sort(key=self.seconds_of, reverse=True)
        return (f"it is {excess:.1f} s over. Make a test cheaper, or move one to tier {tier + 1} in {record.PATH}. These cost the most:" +
                _listed(f"{self.seconds_of(test):6.1f} s  {test.suite} {test.name}" for test in movable[:SHOWN_MAX]))

    def _check_first(self) -> str:
        first = self.up_to(1)
        names = [test.name for test in first if test.suite == "system"]
        wrong = [f"no test of tier 1 matches this line of {FEATURES_PATH}: {pattern}" for pattern in read_list(FEATURES_PATH)
                 if not any(catalog.matches(name, [pattern]) for name in names)]
        wrong += [f"must be in tier 1: unit {test.name}" for test in self.tests if test.suite == "unit" and self.tier_of(test) > 1]
        wrong += [f"cannot be in tier 1: {test.suite} {test.name}" for test in first if test.suite not in FIRST_TIER_SUITES]
        return _listed(wrong)

    def _check_second(self) -> str:
        wrong = [f"must be in tier 1 or 2: {test.suite} {test.name}" for test in self.tests
                 if self.tier_of(test) > 2 and test.kind in ("layers", "lint", "fuzz", "seeds") and
                 not test.name.endswith(catalog.IN_FULL)]
        missing = {test.suite for test in self.tests} - {test.suite for test in self.up_to(2)}
        return _listed(wrong + [f"the suite {suite} has no test in tier 1 or 2" for suite in sorted(missing)])

    def _check_changed(self, seconds: float) -> str:
        if seconds <= CHANGED_SECONDS_MAX:
            return ""
        if self.changed_seconds(own_work=True) <= CHANGED_SECONDS_MAX:
            return f"{changes.BASE_PATH} is older than the current work; `tests/run record` moves it forward"
        return f"run `tests/run changed`, and then write the commit that has passed into {changes.BASE_PATH}"
