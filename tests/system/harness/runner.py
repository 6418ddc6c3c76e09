"""runner.py - tests are functions named by a sentence; one line each; a total at the end.

    @test("a restart keeps every key")
    def _():
        ...

A test fails by raising, and leaves out what cannot be done here with skip("why"). Every test has a time limit. Tests run
in lanes side by side (lanes.py); test(..., alone=True) is one that measures time and needs the machine for itself.
The tier of each test is in tests/costs.tsv.
"""
import concurrent.futures
import fnmatch
import glob
import importlib.util
import inspect
import os
import re
import signal
import sys
import traceback

from harness import costs, lanes, thread_errors, user_namespace

_IMPORT_OF_TESTS = re.compile(r"\n *(?:from|import) [\w., ]*\btest_\w+")

_tests = []


class Skipped(Exception):
    pass


class NoNamespaces(Skipped):
    """The test could not make a network namespace. A user namespace may still permit that."""

    def __init__(self, error):
        super().__init__(f"network namespaces are not permitted here: {str(error)[:150]}")


class TooSlow(BaseException):
    """Not an Exception, so that no test swallows it."""


class Test:
    def __init__(self, name, group, run, seconds, alone):
        self.name, self.group, self.run, self.seconds, self.alone = name, group, run, seconds, alone
        self.folder, self.title = "", f"{group}: {name}"


def test(name, seconds=120, alone=False):
    if not isinstance(name, str) or not name:
        raise TypeError('a test needs a name, as in @test("a restart keeps every key")')

    def register(function):
        if inspect.isgeneratorfunction(function) or inspect.iscoroutinefunction(function):
            raise TypeError(f"{name}: calling a generator or a coroutine would not run its body")
        _tests.append(Test(name, function.__module__.removeprefix("test_"), function, seconds, alone))
        return function
    return register


def _check_names(path, names):
    """The name identifies a test in tests/costs.tsv."""
    for name in names:
        if names.count(name) > 1 or name != " ".join(name.split()):
            sys.exit(f"{path}: {name!r}: a test needs a name of its own, with single spaces between its words")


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
        try:
            spec.loader.exec_module(sys.modules[module])
        except SystemExit:
            sys.exit(f"{path}: the file calls exit() when it is loaded; a test that cannot run here calls skip()")
        _check_names(path, [each.name for each in _tests[known:]])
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
        if isinstance(e, NoNamespaces):
            signal.alarm(0)             # the other runner has its own limit
            result, detail = user_namespace.run(each.title) or (result, detail)
    except TooSlow:
        result, detail = "failed", f"took longer than {2 * each.seconds} s\n" + traceback.format_exc(limit=-6)
    except (KeyboardInterrupt, SystemExit):
        raise
    except BaseException as e:
        places = [f"{frame.filename.rsplit('/', 1)[-1]}:{frame.lineno}" for frame in traceback.extract_tb(e.__traceback__)[1:]]
        detail = f"{type(e).__name__}: {e}\n(at {', from '.join(reversed(places[:3] + places[3:][-3:]))})"
        result = "failed"
    finally:
        signal.alarm(0)
    return result, detail, costs.so_far().since(before)


def _matches(pattern, each):
    """A "^" stands for the beginning, so "^faults:" leaves out the group file_faults. A "/" at the end marks a folder."""
    if pattern.endswith("/"):
        return os.path.basename(pattern[:-1]) == each.folder
    return pattern == each.group or fnmatch.fnmatch(f"^{each.title}".lower(), f"*{pattern.lower()}*")


def choose(patterns, titles=None, alone=None):
    """
    Returns the tests that match a pattern, or all without patterns, and a message for each pattern or title that no test has.
    titles: only the tests with exactly these titles.
    alone: True takes only the tests that measure time, False only the others.
    """
    missing = [f"no test's name contains {p!r}" for p in patterns if not any(_matches(p, t) for t in _tests)]
    missing += [f"no test is named {title!r}" for title in sorted((titles or set()) - {t.title for t in _tests})]
    chosen = [t for t in _tests if (not patterns or any(_matches(p, t) for p in patterns)) and alone in (None, t.alone)]
    return [t for t in chosen if titles is None or t.title in titles], missing


def run(chosen, failed, ports, use_ports, costs_path):
    """
    failed: the number of failures so far.
    ports: first and last of them; use_ports(lane, lanes) takes a part of them for this process.
    costs_path: the file that gets the cost of each test.
    """
    counts = {"passed": 0, "failed": failed, "skipped": 0}
    failures = []
    record = costs.Record(costs_path)

    def report(each, result, detail, cost, printed):
        record.add(each.title, result, cost)
        counts[result] += 1
        sys.stdout.write(printed)
        mark = {"passed": "ok  ", "failed": "FAIL", "skipped": "skip"}[result]
        print(f"{mark}  {each.title} ({cost.wall:.1f} s)" + (f": {detail}" if result == "skipped" else ""))
        if result == "failed":
            failures.append(each.title)
            print("      " + detail.rstrip().replace("\n", "\n      "))
        sys.stdout.flush()

    lanes.run(chosen, ports, _run_one, use_ports, report)
    if chosen:
        print("\n" + record.summary())
    if failures:
        print("\nfailed:\n  " + "\n  ".join(failures))
    print(f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
    return 1 if counts["failed"] else 0
