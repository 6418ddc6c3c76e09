"""__main__.py - the command line of tests/run: arguments and environment, the run, the exit status."""
from __future__ import annotations

import os
import random
import sys
import tempfile

from plan import KINDS, LOGS, TIERS, Plan, Settings
from results import Results, read_list
from scheduler import Interrupted, Scheduler

USAGE = f"""\
usage: tests/run [quick | standard | extended | all] [KIND...] [--prepare-extended] [--continue]

    tests/run                     the standard tier: every feature, in the release build
    tests/run extended            the extended tier: static analyzer, sanitizers, fuzzers, long seed ranges and the largest data sets
    tests/run all                 both tiers
    tests/run quick               a part of every kind but the last, in a few minutes
    tests/run unit system ...     some of: {' '.join(KINDS)}; of both tiers unless one is named

    --prepare-extended            use idle processor time to build and analyze ahead for a later `tests/run extended`
    --continue                    add to the results of the previous run, and fail if that run failed

Installs what is missing, builds, runs the tests, and ends with the line "N passed, N failed[, N skipped]".

    CI=true                           a skip fails the run unless tests/expected-skips.txt names it
    CAIRN_SEED=N or random            the seed of all random tests (default: the same seeds every time)
    CAIRN_SYSTEM="commands cluster"   only some groups of the system tests
    CAIRN_JOBS=N                      compile jobs (default: the number of cores)
    CAIRN_FUZZ_SECONDS=N              run each fuzzer for this long (default: the same short run every time)
    CAIRN_FRESH=N                     N more seeds for the simulator and the model, from CAIRN_SEED or a random seed on"""
SEEDS_AFTER_CAIRN_SEED = 100
OPTIONS = ("--prepare-extended", "--continue")
RECORD = f"{LOGS}/results.json"


class UsageError(Exception):
    pass


def number_from(name: str, default: int) -> int:
    text = os.environ.get(name) or str(default)
    if not (text.isascii() and text.isdigit()):
        raise UsageError(f"{name} must be a number, not {text!r}")
    return int(text)


def random_seed() -> int:
    return random.SystemRandom().randrange(1, 1 << 30)


def choose_seed() -> int | None:
    """Turns "random" and the alias SEED into one CAIRN_SEED for all jobs, so that one number replays the whole run."""
    wanted = os.environ.get("CAIRN_SEED") or os.environ.get("SEED")
    if not wanted:
        return None
    os.environ["CAIRN_SEED"] = str(random_seed()) if wanted == "random" else wanted
    return number_from("CAIRN_SEED", 0)


def read_settings(words: list[str], cores: int, scratch: str) -> Settings:
    tiers, kinds = {word for word in words if word in TIERS}, [word for word in words if word not in (*TIERS, *OPTIONS)]
    if len(tiers) > 1:
        raise UsageError(f"name only one of: {' '.join(TIERS)}")
    tier = tiers.pop() if tiers else "all" if kinds else "standard"
    if "--prepare-extended" in words and tier != "standard":
        raise UsageError("--prepare-extended is an option of the standard tier")
    known = list(TIERS[tier])
    for word in kinds:
        if word not in known:
            raise UsageError(f"{word!r} is not one of: {' '.join(known)}")
    seed = choose_seed()
    first = random_seed() if seed is None else seed
    fresh = number_from("CAIRN_FRESH", 0 if seed is None else SEEDS_AFTER_CAIRN_SEED)
    return Settings(kinds=kinds or known, tier=tier, prepare_extended="--prepare-extended" in words,
                    compile_jobs=number_from("CAIRN_JOBS", cores), seed=seed,
                    fresh_seeds=range(first, first + fresh), fuzz_seconds=number_from("CAIRN_FUZZ_SECONDS", 0),
                    system_tests=os.environ.get("CAIRN_SYSTEM", "").split(), scratch=scratch)


def run(settings: Settings, cores: int, continued: bool) -> int:
    os.makedirs(LOGS, exist_ok=True)
    if settings.seed is not None:
        print(f"CAIRN_SEED={settings.seed}")
    results = Results(read_list("tests/expected-skips.txt") if os.environ.get("CI") in ("true", "1") else None)
    if continued:
        results.continue_from(RECORD)
    steps, status = Plan(settings).steps, 1
    try:
        Scheduler(steps, cores, results).run()
    except Interrupted as e:
        results.fail(f"the run was interrupted by {e}")
        status = 128 + e.number
    if results.passed == 0 and results.failed == 0:
        results.fail("no test ran")
    results.record_times(steps)
    try:
        results.save(RECORD)
    except OSError as e:
        results.fail(f"the results cannot be saved: {e}")
    results.print_summary()
    return status if results.failed else 0


def main(words: list[str]) -> int:
    if "--help" in words or "-h" in words:
        print(USAGE)
        return 0
    sys.stdout.reconfigure(line_buffering=True, errors="replace")       # type: ignore[attr-defined]
    cores = len(os.sched_getaffinity(0))
    with tempfile.TemporaryDirectory(prefix="cairn-run-") as scratch:
        try:
            settings = read_settings(words, cores, scratch)
        except UsageError as e:
            print(f"tests/run: {e} (see tests/run --help)", file=sys.stderr)
            return 2
        return run(settings, cores, "--continue" in words)


sys.exit(main(sys.argv[1:]))
