"""record.py - tests/costs.tsv, which has the tier and the cost of every test, and the cost of every installation and build.

A row has four fields with tabs between them: the tier, the CPU seconds, the suite and the name. Installations and builds have the suite
"setup" and the tier "-", because they belong to the first tier that needs them.

The costs are those of one reference machine. A measurement from another machine is converted by comparing the tests that it has repeated.
"""
from __future__ import annotations

import dataclasses
import os
import re
import statistics

PATH = "tests/costs.tsv"
HEADING = "# The tier and the cost in CPU seconds of every test. tests/README.md explains how to change this file.\n"
SETUP = "setup"
ROW = re.compile(r"([123-])\t(\d+(?:\.\d+)?)\t([^\t]+)\t([^\t]+)")
SECONDS_MIN = 0.01
COMPARABLE_SECONDS_MIN = 0.2    # the clock of a process is too coarse for cheaper tests
COMPARABLE_TESTS_MIN = 5
DRIFT_FACTOR, DRIFT_SECONDS_MIN = 2, 10     # a cost is outdated if a measurement differs by both

Key = tuple[str, str]           # the suite and the name


class RecordError(Exception):
    pass


@dataclasses.dataclass
class Row:
    tier: int                   # 0 for an installation or a build
    seconds: float


def read() -> dict[Key, Row]:
    rows: dict[Key, Row] = {}
    try:
        with open(PATH, encoding="utf-8-sig") as f:
            lines = f.read().splitlines()
    except (OSError, UnicodeDecodeError) as e:
        raise RecordError(f"{PATH} cannot be read: {e}") from e
    for number, line in enumerate(lines, 1):
        if not line.strip() or line.startswith("#"):
            continue
        found = ROW.fullmatch(line.rstrip())
        if not found or (found[1] == "-") != (found[3] == SETUP):
            raise RecordError(f"{PATH}:{number}: expected a tier from 1 to 3, the seconds, a suite and a name, with tabs between them, "
                              f"not {line[:60]!r}")
        if (found[3], found[4]) in rows:
            raise RecordError(f"{PATH}:{number}: an earlier row has the same test")
        rows[found[3], found[4]] = Row(0 if found[1] == "-" else int(found[1]), float(found[2]))
    return rows


def write(rows: dict[Key, Row]) -> None:
    with open(PATH + ".new", "w", encoding="utf-8") as f:
        f.write(HEADING)
        for (suite, name), row in sorted(rows.items()):
            f.write(f"{row.tier or '-'}\t{max(row.seconds, SECONDS_MIN):.2f}\t{suite}\t{name}\n")
    os.replace(PATH + ".new", PATH)


def slowness(rows: dict[Key, Row], measured: dict[Key, float]) -> float | None:
    """How many seconds of the measuring machine equal one recorded second. None: too few tests can be compared."""
    ratios = [seconds / rows[key].seconds for key, seconds in measured.items()
              if key in rows and key[0] != SETUP and min(seconds, rows[key].seconds) >= COMPARABLE_SECONDS_MIN]
    return statistics.median(ratios) if len(ratios) >= COMPARABLE_TESTS_MIN else None


def converted(rows: dict[Key, Row], measured: dict[Key, float]) -> dict[Key, float]:
    factor = slowness(rows, measured) or 1
    return {key: seconds / factor for key, seconds in measured.items()}


def looks_cached(rows: dict[Key, Row], key: Key, seconds: float) -> bool:
    """Installations, builds and linters cost almost nothing when they are repeated, but their rows are for a fresh clone."""
    return key[0] in (SETUP, "lint") and key in rows and DRIFT_FACTOR * seconds <= rows[key].seconds


def outdated(rows: dict[Key, Row], measured: dict[Key, float]) -> dict[Key, float]:
    """The converted measurements that are far from their rows."""
    def is_far(key: Key, seconds: float) -> bool:
        low, high = sorted((seconds, rows[key].seconds))
        return high >= DRIFT_FACTOR * low and high - low >= DRIFT_SECONDS_MIN and not looks_cached(rows, key, seconds)

    return {key: seconds for key, seconds in converted(rows, measured).items() if key in rows and is_far(key, seconds)}
