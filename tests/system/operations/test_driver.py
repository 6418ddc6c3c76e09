"""tests/run and .ci/run themselves, in a copy of tests/driver whose builds and test programs are shell scripts."""
import json
import os
import shutil
import signal
import subprocess

from harness.runner import equal, test, true
from harness.server import ROOT, forget_folder, temporary_folder, wait_until

CHECKS = "echo '100%: Checks: 3, Failures: 0, Errors: 0'"
TOTALS = "echo '2 passed, 0 failed'"
PROGRAMS = {
    "tests/driver/install": "", "tests/driver/build": "", "tests/layers": TOTALS, "tests/lint": TOTALS, "tests/system/run": TOTALS,
    "tests/model/run": "", "tests/model/sync/run": "", "tests/headers": "echo '70 passed, 0 failed'", "tests/released/build": "",
    "build/release/sim/sim": "", "build/asan/sim/sim": "", "build/fuzz/fuzz/fuzz_one": "",
    "build/release/unit/test_one": CHECKS, "build/asan/unit/test_one": CHECKS, "build/tsan/unit/test_one": CHECKS,
}


class Checkout:
    """Every program appends its command line to the file `calls` and then does what `scripts` or PROGRAMS say."""

    def __init__(self, scripts: dict[str, str] | None = None, command: str = "tests/run") -> None:
        self.folder, self.command = temporary_folder(), command
        shutil.copytree(os.path.join(ROOT, ".ci"), self.path(".ci"))
        shutil.copytree(os.path.join(ROOT, "tests", "driver"), self.path("tests/driver"))
        for name in ("run", "quick.txt", "expected-skips.txt"):
            shutil.copy(os.path.join(ROOT, "tests", name), self.path("tests"))
        with open(self.path("tests/driver/simulations.py"), "a") as f:
            f.write("STANDARD, EXTENDED = STANDARD[:2], EXTENDED[:2]\n")
        for name, script in {**PROGRAMS, **(scripts or {})}.items():
            os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
            with open(self.path(name), "w") as f:
                f.write(f'#!/bin/sh\necho "{name} $*" >>calls\n{script}\n')
            os.chmod(self.path(name), 0o755)

    def __enter__(self) -> "Checkout":
        return self

    def __exit__(self, *_: object) -> None:
        forget_folder(self.folder)

    def path(self, name: str) -> str:
        return os.path.join(self.folder, name)

    def lines(self, name: str) -> list[str]:
        if not os.path.exists(self.path(name)):
            return []
        with open(self.path(name)) as f:
            return f.read().splitlines()

    def start(self, *words: str, **environment: str) -> subprocess.Popen:
        """In a session of its own, where its idle jobs do not have to yield to the other system tests."""
        return subprocess.Popen([self.path(self.command), *words], env={"PATH": os.environ["PATH"], **environment},
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True)

    def run(self, *words: str, **environment: str) -> tuple[int, str]:
        """The exit status and the last line. The whole output stays in self.output."""
        process = self.start(*words, **environment)
        self.output = process.communicate()[0]
        return process.returncode, self.output.splitlines()[-1]


def checks_of(c: Checkout) -> list[str]:
    """The calls that are not installations or builds, without the fuzzer's temporary folder."""
    return sorted(call.split(" -artifact")[0] for call in c.lines("calls") if not call.split()[0].endswith(("/build", "/install")))


@test("tests/run adds up every kind of test, and starts the tests that measure time when all else has ended")
def _() -> None:
    with Checkout({"tests/lint": f"sleep 0.5; echo lint has ended >>calls; {TOTALS}"}) as c:
        status, last = c.run("all")
        calls = c.lines("calls")
        alone = [call for call in calls if "--alone" in call]
        single = sum(call.split()[0].endswith(("/lint", "/headers", "/sim", "model/run", "sync/run", "fuzz_one")) for call in calls)
        equal((status, last), (0, f"{single + 3 * 3 + 2 * (1 + 2 * len(alone))} passed, 0 failed"), c.output)
        equal(c.output.splitlines()[-2], "checked besides the tests: 2 analyzed files, 70 header compilations, 2 linted files")
        equal((len(alone), calls[-len(alone):]), (6, alone), "the last calls")
        true(any(call.endswith(" tests/fuzz/seeds/one") for call in calls), "the fuzzer gets its seeds")
        true("unit tests, tsan" in c.output and "slowest tests:" in c.output, c.output)


@test("every check belongs to exactly one tier, and .ci/run counts those of both")
def _() -> None:
    with Checkout() as whole, Checkout() as first, Checkout() as second, Checkout(command=".ci/run") as ci:
        equal([first.run()[0], second.run("extended")[0]], [0, 0], first.output + second.output)
        equal(ci.run(), whole.run("all"), ci.output)
        equal(sorted(checks_of(first) + checks_of(second)), checks_of(whole))
        equal([call for call in first.lines("calls") if any(word in call for word in ("asan", "tsan", "fuzz", " --analyzer"))], [])


@test("a kind of test runs in both tiers unless one is named")
def _() -> None:
    for words, presets in [([], ["asan", "release", "tsan"]), (["standard"], ["release"]), (["extended"], ["asan", "tsan"])]:
        with Checkout() as c:
            equal((c.run("unit", *words)[0], [call.split("/")[1] for call in checks_of(c)]), (0, presets), c.output)


@test(".ci/run fails if either tier fails or the first leaves no results, and says why at its end")
def _() -> None:
    for program, script, reason in [("tests/headers", "echo '69 passed, 1 failed'", "headers"),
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
    system = f'until [ -s pid ]; do sleep 0.02; done; [ "$1" = --alone ] && [ -e /proc/$(cat pid) ] && exit 1; {TOTALS}'
    with Checkout({"tests/driver/build": build, "tests/system/run": system}) as c:
        equal(c.run("standard", "system", "--prepare-extended", CAIRN_SYSTEM="one"), (0, "4 passed, 0 failed"), c.output)
        equal((c.lines("policy"), [call for call in c.lines("calls") if "build fuzz" in call]), ([str(os.SCHED_IDLE)], []))


@test("tests/run builds the released versions before the system tests, and needs no git history for that")
def _() -> None:
    for status, wanted in [(77, (0, "12 passed, 0 failed")), (1, (1, "12 passed, 1 failed"))]:
        with Checkout({"tests/released/build": f'[ "$1" = c948a89 ] || exit 0; sleep 0.2; touch built; exit {status}',
                       "tests/system/run": f"[ -e built ] && {TOTALS}"}) as c:
            equal(c.run("standard", "system"), wanted, c.output)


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
    with Checkout({"tests/lint": f"{policy} >lint; until [ -s system ]; do sleep 0.02; done; {TOTALS}",
                   "tests/system/run": f"{policy} >system; until [ -s lint ]; do sleep 0.02; done; {TOTALS}"}) as c:
        equal(c.run("standard", "lint", "system", CAIRN_SYSTEM="one"), (0, "5 passed, 0 failed"), c.output)
        equal(c.lines("lint") + c.lines("system"), [str(os.SCHED_IDLE), str(os.sched_getscheduler(0))])


@test("tests/run counts every way in which a job can fail")
def _() -> None:
    for kind, program, script, wanted in [
        ("layers", "tests/layers", "echo '5 passed, 2 failed'", "6 passed, 2 failed"),
        ("layers", "tests/layers", f"{TOTALS}; exit 1", "3 passed, 1 failed"),
        ("layers", "tests/layers", "", "1 passed, 1 failed"),
        ("layers", "tests/headers", "echo '5 passed, 2 failed'", "2 passed, 2 failed"),
        ("layers", "tests/driver/build", "exit 1", "0 passed, 2 failed"),
        ("layers", "tests/driver/install", "exit 1", "3 passed, 2 failed"),
        ("layers", "tests/driver/build", "rm tests/layers", "1 passed, 1 failed"),
        ("lint", "tests/lint", f'{TOTALS}; [ "$1" = --analyzer ]', "1 passed, 1 failed"),
        ("fuzz", "build/fuzz/fuzz/fuzz_one", "kill -9 $$", "0 passed, 1 failed"),
        ("fuzz", "tests/driver/build", "rm build/fuzz/fuzz/*", "0 passed, 1 failed"),
        ("unit", "build/release/unit/test_one", "echo '40%: Checks: 5, Failures: 1, Errors: 2'; exit 1", "2 passed, 3 failed"),
        ("unit", "build/release/unit/test_one", f"{CHECKS}; exit 23", "3 passed, 1 failed"),
        ("unit", "build/release/unit/test_one", "", "0 passed, 1 failed"),
        ("system", "tests/system/run", f'[ "$1" = --alone ] && exit 1; {TOTALS}', "2 passed, 1 failed"),
    ]:
        with Checkout({program: script}) as c:
            equal(c.run("quick", kind), (1, wanted), f"{program}: {script}")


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
        with open(c.path("tests/driver/plan.py"), "a") as f:
            f.write("COMPUTE_SECONDS = 2\n")
        equal(c.run("lint")[0], 1, c.output)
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
        equal(c.run("quick", CAIRN_SEED="random", SEED="17")[0], 0, c.output)
        seed, calls = int(c.lines("seed")[0]), "\n".join(c.lines("calls"))
        true(seed != 17 and c.output.startswith(f"CAIRN_SEED={seed}\n"), c.output)
        true(f" -seed={seed} " in calls and f"sim --seeds {seed}.." in calls and f"model/run --seeds {seed}.." in calls, calls)
        equal([c.run(CAIRN_SEED="x")[0], c.run("units")[0], c.run("standard", "fuzz")[0], c.run("quick", "all")[0]], [2] * 4)


@test("tests/run leaves no process behind, at its end or when it is interrupted")
def _() -> None:
    daemon = "setsid sleep 600 & echo $! >>pids"
    for number in (0, signal.SIGINT, signal.SIGTERM):
        script = f"{daemon}; echo $$ >>pids; sleep 600" if number else f"{daemon}; echo $$ >>pids; {TOTALS}"
        with Checkout({"tests/lint": script, "tests/system/run": script}) as c:
            with open(c.path("tests/driver/scheduler.py"), "a") as f:
                f.write("GRACE_SECONDS = 1\n")
            process = c.start("standard", "lint", "system", CAIRN_SYSTEM="one")
            wait_until(lambda: len(c.lines("pids")) >= 4, what="both jobs run")
            if number:
                process.send_signal(number)
            last = process.communicate()[0].splitlines()[-1]
            equal((process.returncode, last), (128 + number, "0 passed, 1 failed") if number else (0, "5 passed, 0 failed"))
            equal([pid for pid in c.lines("pids") if os.path.exists(f"/proc/{pid}")], [], "processes that are left")
