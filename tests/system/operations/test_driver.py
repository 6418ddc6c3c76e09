"""tests/run itself, in a copy of tests/driver whose builds and test programs are shell scripts."""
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
    "tests/model/run": "", "tests/model/sync/run": "",
    "build/release/sim/sim": "", "build/asan/sim/sim": "", "build/fuzz/fuzz/fuzz_one": "",
    "build/release/unit/test_one": CHECKS, "build/asan/unit/test_one": CHECKS, "build/tsan/unit/test_one": CHECKS,
}


class Checkout:
    """Every program appends its command line to the file `calls` and then does what `scripts` or PROGRAMS say."""

    def __init__(self, scripts: dict[str, str] | None = None) -> None:
        self.folder = temporary_folder()
        shutil.copytree(os.path.join(ROOT, "tests", "driver"), self.path("tests/driver"))
        for name in ("run", "quick.txt", "expected-skips.txt"):
            shutil.copy(os.path.join(ROOT, "tests", name), self.path("tests"))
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
        return subprocess.Popen([self.path("tests/run"), *words], env={"PATH": os.environ["PATH"], **environment},
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True)

    def run(self, *words: str, **environment: str) -> tuple[int, str]:
        """The exit status and the last line. The whole output stays in self.output."""
        process = self.start(*words, **environment)
        self.output = process.communicate()[0]
        return process.returncode, self.output.splitlines()[-1]


@test("tests/run adds up every kind of test, and starts the tests that measure time when all else has ended")
def _() -> None:
    with Checkout({"tests/lint": f"sleep 0.5; echo lint has ended >>calls; {TOTALS}"}) as c:
        status, last = c.run()
        calls = c.lines("calls")
        alone = [call for call in calls if "--alone" in call]
        single = sum(call.split()[0].endswith(("/build", "/sim", "model/run", "sync/run", "fuzz_one")) for call in calls)
        equal((status, last), (0, f"{single + 3 * 3 + 2 * (2 + 2 * len(alone))} passed, 0 failed"), c.output)
        equal((len(alone), calls[-len(alone):]), (5, alone), "the last calls")
        true(any(call.endswith(" tests/fuzz/seeds/one") for call in calls), "the fuzzer gets its seeds")
        true("unit tests, tsan" in c.output and "slowest tests:" in c.output, c.output)


@test("tests/run computes at idle priority while system tests run at the normal one")
def _() -> None:
    policy = "cut -d' ' -f41 /proc/$$/stat"
    with Checkout({"tests/lint": f"{policy} >lint; until [ -s system ]; do sleep 0.02; done; {TOTALS}",
                   "tests/system/run": f"{policy} >system; until [ -s lint ]; do sleep 0.02; done; {TOTALS}"}) as c:
        equal(c.run("lint", "system", CAIRN_SYSTEM="one"), (0, "7 passed, 0 failed"), c.output)
        equal(c.lines("lint") + c.lines("system"), [str(os.SCHED_IDLE), str(os.sched_getscheduler(0))])


@test("tests/run counts every way in which a job can fail")
def _() -> None:
    for kind, program, script, wanted in [
        ("lint", "tests/lint", "echo '5 passed, 2 failed'", "6 passed, 2 failed"),
        ("lint", "tests/lint", f"{TOTALS}; exit 1", "3 passed, 1 failed"),
        ("lint", "tests/lint", "", "1 passed, 1 failed"),
        ("lint", "tests/driver/build", "exit 1", "0 passed, 2 failed"),
        ("lint", "tests/driver/install", "exit 1", "3 passed, 1 failed"),
        ("fuzz", "build/fuzz/fuzz/fuzz_one", "kill -9 $$", "1 passed, 1 failed"),
        ("fuzz", "tests/driver/build", "rm build/fuzz/fuzz/*", "1 passed, 1 failed"),
        ("lint", "tests/driver/build", "rm tests/lint", "1 passed, 1 failed"),
        ("unit", "build/release/unit/test_one", "echo '40%: Checks: 5, Failures: 1, Errors: 2'; exit 1", "3 passed, 3 failed"),
        ("unit", "build/release/unit/test_one", f"{CHECKS}; exit 23", "4 passed, 1 failed"),
        ("unit", "build/release/unit/test_one", "", "1 passed, 1 failed"),
        ("system", "tests/system/run", f'[ "$1" = --alone ] && exit 1; {TOTALS}', "3 passed, 1 failed"),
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
        with Checkout({"tests/lint": f"echo '{line}'; echo '2 passed, 0 failed, 1 skipped'"}) as c:
            equal(c.run("lint"), (0, "3 passed, 0 failed, 1 skipped"), line)
            equal(c.run("lint", CI="true"), under_ci, line)


@test("tests/run gives all jobs one seed, and refuses a seed or a kind that it does not know")
def _() -> None:
    with Checkout({"build/release/unit/test_one": f"echo $CAIRN_SEED >seed; {CHECKS}"}) as c:
        equal((c.run("quick", "unit", SEED="17")[0], c.lines("seed")), (0, ["17"]))
        equal(c.run("quick", CAIRN_SEED="random", SEED="17")[0], 0, c.output)
        seed, calls = int(c.lines("seed")[0]), "\n".join(c.lines("calls"))
        true(seed != 17 and c.output.startswith(f"CAIRN_SEED={seed}\n"), c.output)
        true(f" -seed={seed} " in calls and f"sim --seeds {seed}.." in calls and f"model/run --seeds {seed}.." in calls, calls)
        equal([c.run(CAIRN_SEED="x")[0], c.run("units")[0]], [2, 2])


@test("tests/run leaves no process behind, at its end or when it is interrupted")
def _() -> None:
    daemon = "setsid sleep 600 & echo $! >>pids"
    for number in (0, signal.SIGINT, signal.SIGTERM):
        script = f"{daemon}; echo $$ >>pids; sleep 600" if number else f"{daemon}; echo $$ >>pids; {TOTALS}"
        with Checkout({"tests/lint": script, "tests/system/run": script}) as c:
            with open(c.path("tests/driver/scheduler.py"), "a") as f:
                f.write("GRACE_SECONDS = 1\n")
            process = c.start("quick", "lint", "system")
            wait_until(lambda: len(c.lines("pids")) >= 4, what="both jobs run")
            if number:
                process.send_signal(number)
            last = process.communicate()[0].splitlines()[-1]
            equal((process.returncode, last), (128 + number, "1 passed, 1 failed") if number else (0, "7 passed, 0 failed"))
            equal([pid for pid in c.lines("pids") if os.path.exists(f"/proc/{pid}")], [], "processes that are left")
