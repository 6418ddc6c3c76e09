"""runner.py - tests are functions named by a sentence; one line each; a total at the end.

    @test("a restart keeps every key")
    def _():
        ...

A test fails by raising, and leaves out what cannot be done here with skip("why"). Every test has a time limit. Tests run
in lanes side by side (lanes.py); test(..., alone=True) is one that measures time and needs the machine for itself.
test(..., extended=True) is one that `tests/run` leaves to its second tier; README.md says when that is allowed.
"""
import concurrent.futures
import fnmatch
import glob
import importlib.util
import os
import re
import signal
import sys
import traceback

from harness import costs, lanes, thread_errors

_IMPORT_OF_TESTS = re.compile(r"\n *(?:from|import) [\w., ]*\btest_\w+")

_tests = []


class Skipped(Exception):
    pass


class TooSlow(BaseException):
    """Not an Exception, so that no test swallows it."""


class Test:
    def __init__(self, name, group, run, seconds, alone, extended):
        self.name, self.group, self.run, self.seconds, self.alone = name, group, run, seconds, alone
        self.extended, self.folder = extended, ""


def test(name, seconds=120, alone=False, extended=False):
    def register(function):
        _tests.append(Test(name, function.__module__.replace("test_", ""), function, seconds, alone, extended))
        return function
    return register


def load(top):
    """Registers the tests of all files test_<group>.py below a folder. No such file may import another, and each group exists once."""
    for path in sorted(glob.glob(os.path.join(top, "**", "test_*.py"), recursive=True)):
        module, known = os.path.basename(path)[:-3], len(_tests)
        if module in sys.modules:
            sys.exit(f"{path}: another folder has a group of this name")
        with open(path, encoding="utf-8") as f:
            if found := _IMPORT_OF_TESTS.search(f.read()):
                sys.exit(f"{path}: {found[0].strip()}: test files do not import each other; move what they share to harness/")
        spec = importlib.util.spec_from_file_location(module, path)
        sys.modules[module] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(sys.modules[module])
        for each in _tests[known:]:
            each.folder = os.path.relpath(os.path.dirname(path), top)


def skip(why):
    raise Skipped(why)


def equal(got, wanted, what=""):
    if got != wanted:
        raise AssertionError(f"{what + ': ' if what else ''}expected {wanted!r}, got {got!r}"[:2000])


def side_by_side(count, work):
    """Runs work(0) to work(count - 1), each on a thread, and raises what the first of them raised."""
    with concurrent.futures.ThreadPoolExecutor(count) as threads:
        list(threads.map(work, range(count)))


def true(condition, what):
    if not condition:
        raise AssertionError(what)


def _alarm(_signal, _frame):
    raise TooSlow()


def _run_one(each):
    before = costs.so_far()
    signal.signal(signal.SIGALRM, _alarm)
    signal.alarm(2 * each.seconds)      # twice: the machine may be a slow one
    try:
        with thread_errors.fail_test():
            each.run()
        result, detail = "passed", ""
    except Skipped as e:
        result, detail = "skipped", str(e)
    except TooSlow:
        result, detail = "failed", f"took longer than {2 * each.seconds} s\n" + traceback.format_exc(limit=-6)
    except (KeyboardInterrupt, SystemExit):
        raise
    except BaseException as e:
        where = traceback.extract_tb(e.__traceback__)[-1]
        detail = f"{type(e).__name__}: {e}\n(at {where.filename.rsplit('/', 1)[-1]}:{where.lineno})"
        result = "failed"
    finally:
        signal.alarm(0)
    return result, detail, costs.so_far().since(before)


def _matches(pattern, each):
    """A "^" stands for the beginning, so "^faults:" leaves out the group file_faults. A "/" at the end marks a folder."""
    if pattern.endswith("/"):
        return os.path.basename(pattern[:-1]) == each.folder
    return pattern == each.group or fnmatch.fnmatch(f"^{each.group}: {each.name}".lower(), f"*{pattern.lower()}*")


def run(patterns, ports, use_ports, costs_path, list_only=False, alone=None, extended=None):
    """
    ports: first and last of them; use_ports(lane, lanes) takes a part of them for this process.
    costs_path: the file that gets the cost of each test.
    alone: True runs only the chosen tests that measure time, False only the others.
    extended: the same for the tests of the second tier.
    """
    unmatched = [p for p in patterns if not any(_matches(p, t) for t in _tests)]
    chosen = [t for t in _tests if (not patterns or any(_matches(p, t) for p in patterns)) and alone in (None, t.alone)]
    chosen = [t for t in chosen if extended in (None, t.extended)]
    for pattern in unmatched:
        print(f"FAIL  no test's name contains {pattern!r}")
    if list_only:
        for each in chosen:
            print(f"{each.group}: {each.name}")
        return 1 if unmatched else 0
    counts = {"passed": 0, "failed": len(unmatched), "skipped": 0}
    failures = []
    record = costs.Record(costs_path)

    def report(each, result, detail, cost, printed):
        record.add(f"{each.group}: {each.name}", result, cost)
        counts[result] += 1
        sys.stdout.write(printed)
        mark = {"passed": "ok  ", "failed": "FAIL", "skipped": "skip"}[result]
        print(f"{mark}  {each.group}: {each.name} ({cost.wall:.1f} s)" + (f": {detail}" if result == "skipped" else ""))
        if result == "failed":
            failures.append(f"{each.group}: {each.name}")
            print("      " + detail.rstrip().replace("\n", "\n      "))
        sys.stdout.flush()

    lanes.run(chosen, ports, _run_one, use_ports, report)
    if chosen:
        print("\n" + record.summary())
    if failures:
        print("\nfailed:\n  " + "\n  ".join(failures))
    print(f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
    return 1 if counts["failed"] else 0
