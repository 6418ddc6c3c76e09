"""__main__.py - the command line of tests/run: arguments and environment, the choice of tests, the run, the exit status."""
from __future__ import annotations

import collections
import contextlib
import dataclasses
import glob
import os
import random
import signal
import sys
import tempfile

import catalog
import changes
import plan
import record
import recording
from progress import Progress
from results import Results, read_list
from scheduler import Interrupted, Scheduler, handle_stop_signals
from tiers import BUDGETS, CHOICES, Tiers

CHECK = "tiers"     # the kind that checks tests/costs.tsv
KINDS = (CHECK, *catalog.KINDS)
SUBJECTS = tuple(sorted({"code", *catalog.SOURCE_SUBJECTS, *(path.split("/")[2] for path in glob.glob("tests/system/*/test_*.py"))}))
USAGE = f"""\
usage: tests/run [TIER] [KIND...] [SUBJECT...] [--list] [--prepare-extended] [--continue]
       tests/run record [--replace]

Installs what is missing, builds, runs the tests, and ends with the line "N passed, N failed[, N skipped]".

    tests/run               the first tier: the unit tests, short simulations, and system tests of every feature (also: standard, quick)
    tests/run extended      the second tier: linters, sanitizers, fuzzers, most other system tests, and changed tests of the last tier
    tests/run ci            the first two tiers, which .ci/run runs one after the other
    tests/run long          the last tier: long seed ranges, the largest data sets, and the analyzer at full depth
    tests/run all           all three tiers
    tests/run changed       the tests of any tier that are new, or whose files have changed
    tests/run record        writes the costs that the last run has measured into tests/costs.tsv; --replace overwrites the known ones too

Kinds and subjects narrow the choice, as in `tests/run long region` or `tests/run ci unit sim`. Without a tier they choose from all tiers.

    kinds       {' '.join(KINDS)}
    subjects    {' '.join(SUBJECTS[:len(SUBJECTS) // 2])}
                {' '.join(SUBJECTS[len(SUBJECTS) // 2:])}

    --list                  print the tier, the cost, the subject, the suite and the name of the chosen tests, and run none
    --prepare-extended      use idle processor time to build and analyze ahead for a later `tests/run extended`
    --continue              add to the results of the first tier, which has just run, and fail if it failed

    CI=true                           a skip fails the run unless tests/expected-skips.txt names it
    CAIRN_BASE=COMMIT                 files count as changed if they differ from this commit (default: tests/base-commit.txt)
    CAIRN_SEED=N or random            the seed of all random tests, and the first new seed of the simulator (default: by the commit)
    CAIRN_FRESH=N                     each mode of the simulator tries at least N new seeds
    CAIRN_SYSTEM="commands cluster"   only some groups of the system tests
    CAIRN_JOBS=N                      compile jobs (default: the number of cores)
    CAIRN_FUZZ_SECONDS=N              run each fuzzer for this long (default: the same short run every time)"""
OPTIONS = ("--list", "--prepare-extended", "--continue")
# These add or rename system tests, which then have no recorded tier.
LISTING_VARIABLES = ("CAIRN_FAULTS", "CAIRN_FAILOVERS", "CAIRN_DISASTERS", "CAIRN_MEMORY_LIMIT_MB", "VALKEY_JSON", "REDISBLOOM")
RESULTS_PATH = f"{plan.LOGS}/results.json"


class UsageError(Exception):
    pass


@dataclasses.dataclass
class Request:
    choice: str                 # one of CHOICES
    kinds: list[str]            # empty: all
    subjects: list[str]         # empty: all
    options: list[str]
    system_tests: list[str]     # words for tests/system/run; empty: all
    new_seeds: int              # 0: the usual number
    settings: plan.Settings


def number_from(name: str, default: int) -> int:
    text = os.environ.get(name) or str(default)
    if not (text.isascii() and text.isdigit()):
        raise UsageError(f"{name} must be a number, not {text!r}")
    return int(text)


def choose_seed() -> int | None:
    """Turns "random" and the alias SEED into one CAIRN_SEED for all jobs, so that one number replays the whole run."""
    wanted = os.environ.get("CAIRN_SEED") or os.environ.get("SEED")
    if not wanted:
        return None
    os.environ["CAIRN_SEED"] = str(random.SystemRandom().randrange(1, 1 << 30)) if wanted == "random" else wanted
    return number_from("CAIRN_SEED", 0)


def read_request(words: list[str], cores: int, scratch: str) -> Request:
    for word in words:
        if word not in (*CHOICES, *KINDS, *SUBJECTS, *OPTIONS):
            raise UsageError(f"{word!r} is not a tier, a kind, a subject or an option")
    for name in filter(os.environ.get, LISTING_VARIABLES):
        raise UsageError(f"{name} changes the list of tests, so it works only with tests/system/run")
    choices, kinds, subjects, options = ([word for word in words if word in known] for known in (CHOICES, KINDS, SUBJECTS, OPTIONS))
    if len(set(choices)) > 1:
        raise UsageError(f"name only one of: {' '.join(CHOICES)}")
    choice = choices[0] if choices else "all" if kinds or subjects else "standard"
    if "--prepare-extended" in options and CHOICES[choice] != CHOICES["standard"]:
        raise UsageError("--prepare-extended is an option of the first tier")
    settings = plan.Settings(name=choice, compile_jobs=number_from("CAIRN_JOBS", cores), seed=choose_seed(),
                             fuzz_seconds=number_from("CAIRN_FUZZ_SECONDS", 0), scratch=scratch)
    return Request(choice, kinds, subjects, options, os.environ.get("CAIRN_SYSTEM", "").split(), number_from("CAIRN_FRESH", 0), settings)


def first_new_seed(request: Request) -> int:
    return changes.seed_of(changes.commit()) if request.settings.seed is None else request.settings.seed


def narrow(request: Request, tests: list[catalog.Test]) -> list[catalog.Test]:
    names = catalog.system_names(request.system_tests) if request.system_tests else None
    return [test for test in tests if test.kind in (request.kinds or KINDS) and test.subject in (request.subjects or [test.subject]) and
            (names is None or test.command or test.name in names)]


def checks_tiers(request: Request) -> bool:
    """The check belongs to the first tier."""
    return 1 in CHOICES[request.choice][0] and CHECK in (request.kinds or KINDS) and not request.subjects


def describe_rest(request: Request, tiers: Tiers, chosen: list[catalog.Test]) -> str:
    last = max(CHOICES[request.choice][0], default=0)
    left = collections.Counter(tiers.tier_of(test) for test in set(narrow(request, tiers.tests)) - set(chosen))
    commands = {1: "tests/run", 2: ".ci/run", 3: "tests/run all"}
    parts = [f"{left[tier]} to `{command}`" for tier, command in commands.items() if left[tier] and tier > last]
    return "tests left to other tiers: " + (", ".join(parts) or "none")


def contents_of(request: Request, choice: str) -> str:
    return " ".join([choice, *request.kinds, *request.subjects, *request.system_tests, "at", changes.commit() or "no commit"])


def run_tests(request: Request, tiers: Tiers, chosen: list[catalog.Test], cores: int, results: Results) -> None:
    request.settings.first_tier = all(tiers.tier_of(test) == 1 for test in chosen)
    planned = plan.Plan(chosen, request.settings, tiers.seconds_of)
    keys = {test.key for test in chosen} | {key for step in planned.setup for job in step.make_jobs() for key in job.keys}
    if "--prepare-extended" in request.options:
        planned.prepare([test for test in tiers.tests if tiers.tier_of(test) == 2])
    if any(test.kind == "seeds" for test in chosen):
        source = f"the commit {(changes.commit() or 'that is unknown')[:15]}" if request.settings.seed is None else "CAIRN_SEED"
        print(f"new seeds begin at {first_new_seed(request)}, which comes from {source}")
    results.progress = Progress(planned.steps, tiers.rows, keys, results.began)
    try:
        Scheduler(planned.steps, cores, results).run()
    finally:
        results.record_times(planned.steps)


def install_and_choose(request: Request, cores: int, results: Results) -> tuple[Tiers, list[catalog.Test]] | None:
    """None: the tests cannot be listed, and `results` has the reason."""
    steps = plan.first_steps(request.settings)
    rows = record.read()
    results.progress = Progress(steps, {}, set(), results.began)
    try:
        Scheduler(steps, cores, results).run()
    finally:
        results.record_times(steps)
    if any(step.failed for step in steps):
        return None
    tiers = Tiers(catalog.load(first_new_seed(request), request.new_seeds), rows)
    return tiers, narrow(request, tiers.choose(request.choice))


def run(request: Request, cores: int, results: Results) -> None:
    found = install_and_choose(request, cores, results)
    if found is None:
        return
    tiers, chosen = found
    if not chosen and not checks_tiers(request) and request.choice != "changed":
        raise UsageError(f"`{request.choice}` has no test of these kinds and subjects")
    if checks_tiers(request):
        tiers.check(results)
    run_tests(request, tiers, chosen, cores, results)
    results.notes += recording.advice(tiers.rows, results.costs)
    if not request.kinds and not request.subjects and (tier := max(CHOICES[request.choice][0], default=0)) in BUDGETS:
        command, budget = BUDGETS[tier]
        results.notes.append(f"the recorded cost of {command} is {tiers.total_seconds(tier):.0f} of {budget} CPU seconds")
    results.notes.append(describe_rest(request, tiers, chosen) if chosen or checks_tiers(request) else "no such test has changed")
    if request.system_tests:
        results.notes.append(f"CAIRN_SYSTEM has left out all system tests but these: {' '.join(request.system_tests)}")


def run_and_report(request: Request, cores: int) -> int:
    if request.settings.seed is not None:
        print(f"CAIRN_SEED={request.settings.seed}")
    results = Results(read_list("tests/expected-skips.txt") if os.environ.get("CI") in ("true", "1") else None)
    if "--continue" in request.options:
        results.continue_from(RESULTS_PATH, contents_of(request, "standard"))
    status = 1
    try:
        run(request, cores, results)
    except Interrupted as e:
        results.fail(f"the run was interrupted by {e}")
        status = 128 + e.number
    except (catalog.CatalogError, record.RecordError, changes.UnknownBase, OSError) as e:
        results.fail(str(e))
    if results.passed == 0 and results.failed == 0 and request.choice != "changed":
        results.fail("no test ran")
    try:
        if request.kinds != [CHECK]:        # the check measures nothing, and `record` may still need the last measurements
            results.save(RESULTS_PATH, contents_of(request, request.choice))
    except OSError as e:
        results.fail(f"the results cannot be saved: {e}")
    results.print_summary()
    return status if results.failed else 0


def listed(request: Request, cores: int) -> tuple[Tiers, list[catalog.Test]]:
    """For the commands that run no test. What it takes to list the tests is reported on standard error."""
    with contextlib.redirect_stdout(sys.stderr):
        found = install_and_choose(request, cores, Results(None))
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    if found is None:
        raise catalog.CatalogError("the tests cannot be listed")
    return found


def dispatch(words: list[str], cores: int, scratch: str) -> int:
    if words[:1] == ["record"]:
        if words[1:] not in ([], ["--replace"]):
            raise UsageError("the only option of `record` is --replace")
        tiers, _ = listed(read_request([], cores, scratch), cores)
        return recording.update(tiers, RESULTS_PATH, replace="--replace" in words)
    request = read_request(words, cores, scratch)
    if "--list" not in request.options:
        return run_and_report(request, cores)
    tiers, chosen = listed(request, cores)
    for test in chosen:
        print(tiers.tier_of(test), f"{tiers.seconds_of(test):.2f}", test.subject, test.suite, test.name, sep="\t")
    return 0


def main(words: list[str]) -> int:
    if "--help" in words or "-h" in words:
        print(USAGE)
        return 0
    sys.stdout.reconfigure(line_buffering=True, errors="replace")       # type: ignore[attr-defined]
    os.makedirs(plan.LOGS, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="cairn-run-") as scratch:
        try:
            return dispatch(words, len(os.sched_getaffinity(0)), scratch)
        except UsageError as e:
            print(f"tests/run: {e} (see tests/run --help)", file=sys.stderr)
            return 2
        except (catalog.CatalogError, record.RecordError, changes.UnknownBase) as e:
            print(f"tests/run: {e}", file=sys.stderr)
            return 1


try:
    exit_status = main(sys.argv[1:])
    handle_stop_signals(lambda _: None)     # nothing is left to interrupt
except Interrupted as interruption:
    exit_status = 128 + interruption.number
sys.exit(exit_status)
