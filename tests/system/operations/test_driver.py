"""How tests/run and .ci/run start, count and end their jobs. test_tiers.py has how they choose the tests."""
import json
import os
import re
import signal

from harness.checkout import CHECKS, TOTALS, Checkout
from harness.runner import equal, test, true
from harness.server import wait_until


@test("tests/run adds up every kind of test, and starts the tests that measure time when all else has ended")
def _() -> None:
    with Checkout({"tests/lint": f"sleep 0.5; echo lint has ended >>calls; {TOTALS}"}) as c:
        rules, single, unit_programs, jobs_with_totals = 6, 12, 3, 7
        equal(c.run("all"), (0, f"{rules + single + 3 * unit_programs + 2 * jobs_with_totals} passed, 0 failed"), c.output)
        equal(c.output.splitlines()[-2],
              "checked besides the tests: 2 analyzed files, 2 files analyzed at full depth, 70 header compilations, 2 linted files")
        equal(c.lines("calls")[-1], "release one: timed", "the last call")
        true(any(call.endswith(" tests/fuzz/seeds/one") for call in c.lines("calls")), "the fuzzer gets its seeds")
        true("unit tests, tsan" in c.output and "slowest tests:" in c.output, c.output)


@test("tests/run shows how much of a build and of the whole run is done")
def _() -> None:
    with Checkout({"tests/driver/build": '[ $# = 1 ] && exit; echo "[3/4] Building"; until [ -e seen ]; do sleep 0.02; done'}) as c:
        c.append("tests/driver/progress.py", "INTERVAL_SECONDS = 0.05\n")
        c.replace("tests/costs.tsv", "1.00\tsetup\tbuild release, tests", "2.00\tsetup\tbuild release, tests")
        process = c.start("standard", "sim")
        assert process.stdout is not None
        line = next((line for line in process.stdout if "3/4" in line), "no line of progress")
        c.append("seen", "")
        process.communicate()
        true(re.fullmatch(r"----  50 % done after \d+:\d\d: build release, tests 3/4\n", line), line)


@test(".ci/run fails if either tier fails or the first leaves no results, and says why at its end")
def _() -> None:
    for program, script, reason in [("tests/layers", "echo '69 passed, 1 failed'", "layers"),
                                    ("build/fuzz/fuzz/fuzz_one", "exit 1", "fuzz_one"),
                                    ("tests/run", '[ "$1" = extended ] && exec /usr/bin/python3 -B tests/driver "$@"', "previous run")]:
        with Checkout({program: script}, ".ci/run") as c:
            status, last = c.run()
            true(status == 1 and last.endswith(" 1 failed") and reason in c.output.rpartition("\nfailed:\n")[2], c.output)
            true("build/tsan/unit/test_one " in c.lines("calls"), "the second tier runs")


@test(".ci/run passes a signal on to the first tier, and then does not start the second")
def _() -> None:
    with Checkout({"tests/system/run": "echo $$ >pid; exec sleep 600"}, ".ci/run") as c:
        process = c.start()
        wait_until(lambda: c.lines("pid"), what="the system tests run")
        process.terminate()
        output = process.communicate()[0]
        equal((process.returncode, output.count("\ntook ")), (128 + signal.SIGTERM, 1), output)
        true(not os.path.exists(f"/proc/{c.lines('pid')[0]}"), "the job has ended")


@test("work for the second tier runs at idle priority, cannot fail the first, and is cancelled before the tests that measure time")
def _() -> None:
    build = "case $1 in asan) exit 1 ;; tsan) cut -d' ' -f41 /proc/$$/stat >policy; echo $$ >pid; exec sleep 600 ;; esac"
    system = f'until [ -s pid ]; do sleep 0.02; done; grep -q timed "$2" && [ -e /proc/$(cat pid) ] && exit 1; {TOTALS}'
    with Checkout({"tests/driver/build": build, "tests/system/run": system}) as c:
        equal(c.run("standard", "system", "--prepare-extended"), (0, "4 passed, 0 failed"), c.output)
        equal((c.lines("policy"), [call for call in c.lines("calls") if "build fuzz" in call]), ([str(os.SCHED_IDLE)], []))


@test("tests/run builds the released versions before the system tests, and needs no git history for that")
def _() -> None:
    for status, wanted in [(77, (0, "6 passed, 0 failed")), (1, (1, "6 passed, 1 failed"))]:
        with Checkout({"tests/released/build": f'[ "$1" = c948a89 ] || exit 0; sleep 0.2; touch built; exit {status}',
                       "tests/system/run": f"[ -e built ] && {TOTALS}"}) as c:
            equal(c.run("extended", "system"), wanted, c.output)


@test("tests/run records the elapsed time and the CPU time of each step and each job")
def _() -> None:
    compute = "/usr/bin/python3 -c 'import time\nwhile time.process_time() < 0.1: pass'"
    with Checkout({"tests/headers": f"{compute}; sleep 0.3; {TOTALS}"}) as c:
        equal(c.run("layers")[0], 0, c.output)
        step = json.loads("".join(c.lines("build/logs/results.json")))["times"][-1]
        equal([job["name"] for job in step["jobs"]], ["layers", "headers"])
        true(all(0.1 <= each["cpu"] < each["elapsed"] for each in (step, step["jobs"][1])), str(step))


@test("tests/run computes at idle priority while system tests run at the normal one")
def _() -> None:
    policy = "cut -d' ' -f41 /proc/$$/stat"
    with Checkout({"tests/layers": f"{policy} >layers; until [ -s system ]; do sleep 0.02; done; {TOTALS}",
                   "tests/system/run": f"{policy} >system; until [ -s layers ]; do sleep 0.02; done; {TOTALS}"}) as c:
        equal(c.run("standard", "layers", "system"), (0, "6 passed, 0 failed"), c.output)
        equal(c.lines("layers") + c.lines("system"), [str(os.SCHED_IDLE), str(os.sched_getscheduler(0))])


@test("tests/run counts every way in which a job can fail")
def _() -> None:
    for kind, program, script, wanted in [
        ("layers", "tests/layers", "echo '5 passed, 2 failed'", "6 passed, 2 failed"),
        ("layers", "tests/layers", f"{TOTALS}; exit 1", "3 passed, 1 failed"),
        ("layers", "tests/layers", "", "1 passed, 1 failed"),
        ("layers", "tests/headers", "echo '5 passed, 2 failed'", "2 passed, 2 failed"),
        ("layers", "tests/driver/build", "exit 1", "0 passed, 1 failed"),
        ("layers", "tests/driver/build", "[ $# = 1 ]", "0 passed, 2 failed"),
        ("layers", "tests/driver/install", "exit 1", "0 passed, 2 failed"),
        ("layers", "tests/driver/install", '[ "$1" = compilers ]', "3 passed, 1 failed"),
        ("layers", "tests/driver/build", "rm -f tests/layers", "1 passed, 1 failed"),
        ("layers", "tests/driver/build", "rm build/release/test-programs.tsv", "0 passed, 1 failed"),
        ("layers", "tests/driver/build", "rm tests/system/catalog", "0 passed, 1 failed"),
        ("lint", "tests/lint", f'{TOTALS}; [ "$1" = --analyzer ]', "1 passed, 1 failed"),
        ("fuzz", "build/fuzz/fuzz/fuzz_one", "kill -9 $$", "0 passed, 1 failed"),
        ("fuzz", "tests/driver/build", "rm -f build/fuzz/fuzz/*", "0 passed, 1 failed"),
        ("unit", "build/release/unit/test_one", "echo '40%: Checks: 5, Failures: 1, Errors: 2'; exit 1", "8 passed, 3 failed"),
        ("unit", "build/release/unit/test_one", f"{CHECKS}; exit 23", "9 passed, 1 failed"),
        ("unit", "build/release/unit/test_one", "", "6 passed, 1 failed"),
        ("system", "tests/system/run", f'grep -q timed "$2" && exit 1; {TOTALS}', "6 passed, 1 failed"),
    ]:
        with Checkout({program: script}) as c:
            equal(c.run("ci", kind), (1, wanted), f"{program}: {script}")


@test("tests/run names the failed tests and their reasons again in its summary")
def _() -> None:
    lines = ["FAIL  group: a test (0.1 s)", "      the reason", "ok    group: another (0.1 s)", "1 passed, 1 failed"]
    with Checkout({"tests/lint": "".join(f"echo '{line}'; " for line in lines)}) as c:
        equal(c.run("lint")[0], 1, c.output)
        summary = c.output.rpartition("\nfailed:\n")[2]
        true("group: a test" in summary and "the reason" in summary and "another" not in summary, summary)


@test("tests/run ends a job at its time limit, and counts it as failed even if it then exits with status 0")
def _() -> None:
    with Checkout({"tests/lint": f"trap 'exit 0' TERM; {TOTALS}; sleep 600 & wait"}) as c:
        c.append("tests/driver/plan.py", "LIMIT_PER_CPU_SECOND = 2 - LIMIT_SECONDS\n")
        equal(c.run("long", "lint")[0], 1, c.output)
        true("took longer than 2 s" in c.output, c.output)


@test("tests/run with CI=true fails for a skip that is not in the list")
def _() -> None:
    expected = "skip  limits: protected mode serves the loopback only (0.1 s): this machine has no address but the loopback"
    for line, under_ci in [(expected, (0, "3 passed, 0 failed, 1 skipped")),
                           (expected.replace("no address", "no route"), (1, "3 passed, 1 failed")),
                           ("no name", (1, "3 passed, 1 failed"))]:
        with Checkout({"tests/layers": f"echo '{line}'; echo '2 passed, 0 failed, 1 skipped'"}) as c:
            equal(c.run("layers"), (0, "3 passed, 0 failed, 1 skipped"), line)
            equal(c.run("layers", CI="true"), under_ci, line)


@test("tests/run gives all jobs one seed, and refuses a seed or a kind that it does not know")
def _() -> None:
    with Checkout({"build/release/unit/test_one": f"echo $CAIRN_SEED >seed; {CHECKS}"}) as c:
        equal((c.run("quick", "unit", SEED="17")[0], c.lines("seed")), (0, ["17"]))
        equal(c.run("ci", CAIRN_SEED="random", SEED="17")[0], 0, c.output)
        seed, calls = int(c.lines("seed")[0]), "\n".join(c.lines("calls"))
        true(seed != 17 and c.output.startswith(f"CAIRN_SEED={seed}\n"), c.output)
        true(f" -seed={seed} " in calls and f"sim --regions --seeds {seed}.." in calls and f"model/run --seeds {seed}.." in calls, calls)
        equal([c.run(CAIRN_SEED="x")[0], c.run("units")[0], c.run("standard", "fuzz")[0], c.run("quick", "all")[0]], [2] * 4)


@test("tests/run leaves no process behind, at its end or when it is interrupted")
def _() -> None:
    daemon = "setsid sleep 600 & echo $! >>pids"
    for number in (0, signal.SIGINT, signal.SIGTERM):
        script = f"{daemon}; echo $$ >>pids; sleep 600" if number else f"{daemon}; echo $$ >>pids; {TOTALS}"
        with Checkout({"tests/layers": script, "tests/system/run": script}) as c:
            c.append("tests/driver/scheduler.py", "GRACE_SECONDS = 1\n")
            process = c.start("standard", "layers", "system")
            wait_until(lambda: len(c.lines("pids")) >= 4, what="both jobs run")
            if number:
                process.send_signal(number)
            last = process.communicate()[0].splitlines()[-1]
            equal((process.returncode, last), (128 + number, "0 passed, 1 failed") if number else (0, "6 passed, 0 failed"))
            equal([pid for pid in c.lines("pids") if os.path.exists(f"/proc/{pid}")], [], "processes that are left")
