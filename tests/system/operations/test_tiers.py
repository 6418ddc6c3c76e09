"""Which tests each command of tests/run chooses, how the budgets are checked, and how costs are recorded."""
import os
import re
import shutil
from unittest import mock

from harness import node, peers, released
from harness.checkout import Checkout
from harness.runner import equal, test, true

COSTS = "tests/costs.tsv"
LARGE_TESTS = ["release four: large", "release three: large"]


def calls_of(c: Checkout, *words: str, **environment: str) -> list[str]:
    equal(c.run(*words, **environment)[0], 0, c.output)
    return c.test_calls()


def names_of(c: Checkout, *words: str, **environment: str) -> list[str]:
    equal(c.run(*words, "--list", **environment)[0], 0, c.output)
    return sorted(line.split("\t")[4] for line in c.output.splitlines() if line.startswith("3\t"))


def refusal_of(c: Checkout, *words: str, **environment: str) -> str:
    equal(c.run(*words, **environment)[0], 1, c.output)
    return c.output


def rows_of(c: Checkout) -> dict[str, str]:
    """{"suite name": "tier seconds"}"""
    return {" ".join(row[2:]): " ".join(row[:2]) for row in (line.split("\t") for line in c.lines(COSTS)) if len(row) == 4}


@test("every test belongs to exactly one tier, and .ci/run runs and counts those of the first two")
def _() -> None:
    with Checkout() as c:
        first, passed = calls_of(c), int(c.output.splitlines()[-1].split()[0])
        second, passed = calls_of(c, "extended"), passed + int(c.output.splitlines()[-1].split()[0])
        last = calls_of(c, "long")
        equal(calls_of(c, "ci"), sorted(first + second))
        equal(calls_of(c, "all"), sorted(first + second + last))
        equal(last, ["build/release/sim/sim --regions --seeds 3..9", *LARGE_TESTS, "tests/lint --analyzer"])
        c.command = ".ci/run"
        equal(c.run(), (0, f"{passed} passed, 0 failed"), c.output)
        equal(sorted(set(c.test_calls())), sorted(first + second))      # the analyzer may have been started ahead, too
        true("tests left to other tiers: 4 to `tests/run all`\n" in c.output, c.output)


@test("the first tier installs and builds only what it needs, and says how many tests it leaves out")
def _() -> None:
    with Checkout({"tests/system/run": 'echo "$CAIRN_FIRST_TIER" >>first; echo "1 passed, 0 failed"'}) as c:
        equal(c.run(CAIRN_JOBS="3")[0], 0, c.output)
        equal(sorted(c.setup_calls()), ["tests/driver/build release", "tests/driver/build release 3 programs",
                                        "tests/driver/build release 3 sim/sim unit/test_one", "tests/driver/install compilers",
                                        "tests/driver/install servers"])
        equal(c.lines("first"), ["1", "1"])
        true("tests left to other tiers: 14 to `.ci/run`, 4 to `tests/run all`\n" in c.output, c.output)
        true("the recorded cost of tests/run is 12 of 1200 CPU seconds\n" in c.output, c.output)


@test("a test of the first tier fails if it asks for a peer, a package from npm or an older release")
def _() -> None:
    for ask in (lambda: peers.program("minio-server", "minio"), lambda: node.modules_with("redis"), released.released_server):
        with mock.patch.dict(os.environ, CAIRN_FIRST_TIER="1"):
            try:
                answer = ask()
            except AssertionError as e:
                answer = str(e)
        true(answer.endswith("so it cannot be in tier 1 of tests/costs.tsv"), answer)


@test("kinds and subjects narrow a tier, and choose from all tiers if none is named")
def _() -> None:
    with Checkout() as c:
        for words, presets in [([], ["asan", "release", "tsan"]), (["standard"], ["release"]), (["extended"], ["asan", "tsan"])]:
            equal([call.split("/")[1] for call in calls_of(c, "unit", *words)], presets)
        equal(calls_of(c, "long", "region"), ["build/release/sim/sim --regions --seeds 3..9", "release three: large"])
        equal(calls_of(c, "long", "region", "sync", "system"), LARGE_TESTS)
        equal(calls_of(c, "sync"), ["release four: large", "release one: short", "release one: timed"])
        equal(calls_of(c, "system", CAIRN_SYSTEM="large"), LARGE_TESTS)
        equal([c.run("long", "clients")[0], c.run("regions")[0]], [2, 2])


@test("CI also runs the tests of the last tier whose files differ from the base commit")
def _() -> None:
    with Checkout() as c:
        c.append("tests/system/region/README.md", "text\n")
        c.append("tests/sim/plan/model.c", "code\n")
        equal(names_of(c, "ci"), [])
        equal(c.run("changed"), (0, "0 passed, 0 failed"), c.output)
        c.append("tests/system/region/test_three.py", "# changed\n")
        middle = c.commit()
        c.append("tests/sim/regions/new.c", "code\n")
        equal(names_of(c, "ci"), ["long", "three: large"])
        equal(names_of(c, "ci", CAIRN_BASE=middle), ["long"])
        c.append("tests/system/sync/shared.py", "")
        equal(calls_of(c, "changed", "sync"), ["release four: large", "release one: short", "release one: timed"])
        equal(names_of(c), [], "the first tier")
        c.command = ".ci/run"
        true(set(LARGE_TESTS) <= set(calls_of(c)), c.output)
        true("does not have the commit 'nothing'" in refusal_of(c, CAIRN_BASE="nothing"), c.output)


@test("the checkers that a system test imports and the programs that it names count as its files")
def _() -> None:
    with Checkout() as c:
        c.append("tests/system/region/test_three.py", "from history.rounds import play\n")
        c.append("tests/system/sync/test_four.py", 'run("client.js")\n')
        base = c.commit()
        c.append("tests/system/node/other.js", "")
        c.append("tests/system/history/checker.py", "")
        equal(names_of(c, "ci", CAIRN_BASE=base), ["three: large"])
        c.append("tests/system/node/client.js", "")
        equal(names_of(c, "ci", CAIRN_BASE=base), ["four: large", "three: large"])


@test("the first tier passes in a source archive without the git history")
def _() -> None:
    with Checkout() as c:
        shutil.rmtree(c.path(".git"))
        true("release one: short" in calls_of(c) and c.output.endswith(" 0 failed, 1 skipped\n"), c.output)


@test("the check of the tiers fails for an exceeded budget, a missing or stale row, and a test in the wrong tier")
def _() -> None:
    with Checkout() as c:
        good = c.path(COSTS).read_text()
        c.append("tests/system/region/test_three.py", "# changed\n")
        for old, new, reason in [
            ("1\t1.00\tsystem\tone: short", "1\t1189\tsystem\tone: short", ""),
            ("1\t1.00\tsystem\tone: short", "1\t1189.5\tsystem\tone: short", "it is 0.5 s over. Make a test cheaper"),
            ("1.00\tsetup\tbuild release, programs", "1190\tsetup\tbuild release, programs", "with 1201 of 1200 CPU seconds"),
            ("1.00\tsetup\tbuild tsan", "4767\tsetup\tbuild tsan", ""),
            ("1.00\tsetup\tbuild tsan", "4768\tsetup\tbuild tsan", "with 4801 of 4800 CPU seconds: it is 1.0 s over"),
            ("1.00\tsystem\tthree", "3001\tsystem\tthree", "add 3001 of at most 3000 CPU seconds to .ci/run: run `tests/run changed`"),
            ("1.00\tsystem\tfour", "9000\tsystem\tfour", ""),
            ("four: large", "four: huge", "no row: system four: large\n      no such test: system four: huge"),
            ("-\t1.00\tsetup\tbuild asan\n", "", "no row: setup build asan"),
            ("1\t1.00\tsystem\tone: short", "2\t1.00\tsystem\tone: short", "no test of tier 1 matches this line of tests/features.txt"),
            ("1\t1.00\tunit\t", "2\t1.00\tunit\t", "must be in tier 1: unit test_one"),
            ("2\t1.00\tunit-asan", "1\t1.00\tunit-asan", "cannot be in tier 1: unit-asan test_one"),
            ("2\t1.00\tlint\tlinters", "3\t1.00\tlint\tlinters", "must be in tier 1 or 2: lint linters"),
            ("2\t1.00\tsystem-tsan", "3\t1.00\tsystem-tsan", "the suite system-tsan has no test in tier 1 or 2"),
            ("1\t1.00\tlayers\tlayers", "4\t1.00\tlayers\tlayers", "tests/costs.tsv:1: expected a tier from 1 to 3"),
            ("1\t1.00\tlayers\tlayers", "1 1.00 layers layers", "with tabs between them"),
            ("unit\ttest_one", "layers\tlayers", "tests/costs.tsv:2: an earlier row has the same test"),
            ("\n", "\r\n", ""),
        ]:
            c.path(COSTS).write_text(good)
            c.replace(COSTS, old, new)
            true(c.run("tiers")[0] == bool(reason) and reason in c.output, f"{new!r}: {c.output}")


@test("a run fails if a test would be left out unnoticed")
def _() -> None:
    with Checkout() as c:
        c.append("tests/unit/base/test_forgotten.c", "")
        true("test_forgotten.c would never run" in refusal_of(c, "long"), c.output)
        c.path("tests/unit/base/test_forgotten.c").unlink()
        equal([c.run("long", CAIRN_FAULTS="9")[0], c.run("standard", "unit")[0]], [2, 0], c.output)
        true("they are of 'standard unit at " in refusal_of(c, "extended", "--continue"), c.output)
        c.append("tests/system/catalog", "tests/system/./test_top.py\ttogether\ttop: no folder\n")
        true("test_top.py has no subject" in refusal_of(c, "all"), c.output)
        c.replace("tests/system/run", "exec grep", "exit 0; grep")
        true("the system tests cannot be listed" in refusal_of(c, "record"), c.output)


@test("the new seeds of each mode are printed, stay the same for a commit, and change with the next one")
def _() -> None:
    with Checkout() as c:
        calls = calls_of(c, "seeds")
        first = int(re.findall(r"^new seeds begin at (\d+), which comes from the commit ", c.output, re.M)[0])
        ranges = [f"--seeds {first}..{first + 1}", f"--seeds {first + 2}..{first + 9}"]
        equal(calls, [f"{program} {seeds}" for program in ("build/release/sim/sim --regions", "tests/model/run") for seeds in ranges])
        true(f"ok    regions over new seeds {first}..{first + 1} " in c.output, c.output)
        equal(calls_of(c, "seeds"), calls)
        c.commit()
        equal(set(calls_of(c, "seeds")) & set(calls), set())
        equal(calls_of(c, "standard", "seeds", CAIRN_SEED="7", CAIRN_FRESH="50")[1], "tests/model/run --seeds 7..56")


@test("tests/run record adds new tests at the speed of the reference machine, removes old ones, and changes no tier")
def _() -> None:
    with Checkout() as c:
        true("run the tests first" in refusal_of(c, "record", "--replace"), c.output)
        for number in range(6):
            c.append("tests/system/catalog", f"tests/system/sync/test_four.py\ttogether\tfour: number {number}\n")
            c.append(COSTS, f"3\t{30 if number == 5 else 20 if number else 2}\tsystem\tfour: number {number}\n")
        c.replace("tests/system/catalog", "four: large", "four: new")
        c.append("tests/system/catalog", "tests/system/sync/test_one.py\ttogether\tone: added\n")
        c.append("tests/system/sync/test_four.py", "# changed\n")
        before = rows_of(c)
        true("no row: system four: new" in refusal_of(c, "record") and "system four: large" in rows_of(c), c.output)
        equal(c.run("changed", COST="10")[0], 0, c.output)
        true("20.0 s instead of 2.0: system four: number 0\n" in c.output, c.output)
        equal([c.run("tiers")[0], c.run("record")[0]], [1, 0], c.output)
        del before["system four: large"]
        wanted = {name: f"{row.split()[0]} {float(row.split()[1]):.2f}" for name, row in before.items()}
        equal(rows_of(c), wanted | {"system four: new": "3 20.00", "system four: number 0": "3 20.00", "system one: added": "2 20.00"})
        equal([c.run("sync", COST="0.3")[0], c.run("record", "--replace")[0]], [0, 0], c.output)
        equal([rows_of(c)[f"system one: {name}"] for name in ("short", "timed")], ["1 0.30", "1 0.50"], "a timed test occupies both cores")
        equal(rows_of(c)["setup build release, programs"], "- 1.00", "a build that had nothing to do")


@test("tests/run record moves the base commit to where the current work began, and never backward")
def _() -> None:
    with Checkout() as c:
        c.append("tests/system/region/test_three.py", "# changed\n")
        published = c.commit()
        c.git("update-ref", "refs/remotes/origin/HEAD", "HEAD")
        equal([names_of(c, "ci"), names_of(c, "changed")], [["three: large"], []], "CI repeats earlier work until the base has moved")
        latest = c.commit()
        c.git("branch", "pushed")
        c.git("branch", "--set-upstream-to", "pushed")
        equal((c.run("record")[0], c.lines("tests/base-commit.txt")), (0, ["# The base", published]), c.output)
        true("CI no longer runs 1 tests of the last tier" in c.output, c.output)
        equal(names_of(c, "ci"), [])
        c.replace("tests/base-commit.txt", published, latest)
        equal((c.run("record")[0], c.lines("tests/base-commit.txt")[1]), (0, latest), c.output)
        c.git("commit", "--amend", "--allow-empty", "-m", "Another change")
        true("is not in the history of this branch" in refusal_of(c, "tiers"), c.output)
        equal((c.run("record")[0], c.lines("tests/base-commit.txt")[1]), (0, published), c.output)
