"""plan.py - turns the chosen tests into the steps of a run: what is installed and built, with which settings tests run, and in which order.

Unit and system tests depend on time, so they run at normal priority, one suite after the other. They leave much of the processor unused.
Builds, linters, the simulator and the fuzzers give the same result at any speed, and take what is left.
"""
from __future__ import annotations

import dataclasses
import os
import pathlib
import re
from typing import Callable

from catalog import SUITES, Test
from record import SETUP, Key
from scheduler import Job, Queue, Step

LOGS = "build/logs"
# The time limit of a job that only computes, or that runs many tests with limits of their own. An idle job may stand still for as long as
# the tests keep the processor busy, so the limit grows with the cost of the whole run. It leaves room for a slow machine with one core.
LIMIT_SECONDS, LIMIT_PER_CPU_SECOND = 3600, 3

# Debian's RocksDB is not instrumented. The thread sanitizer's lock-order check ends at 64 locks held by one thread, while FLUSHDB and
# SWAPDB hold the locks of all slots. It would also sleep a second at the end of each process that has threads left.
TSAN_OPTIONS = "ignore_noninstrumented_modules=1 halt_on_error=1 detect_deadlocks=0 atexit_sleep_ms=20"
UNIT_ENVIRONMENT = {"CK_DEFAULT_TIMEOUT": "60", "CK_TIMEOUT_MULTIPLIER": "4", "ASAN_OPTIONS": "detect_leaks=1",
                    "UBSAN_OPTIONS": "print_stacktrace=1", "TSAN_OPTIONS": TSAN_OPTIONS}
# Servers with a sanitizer keep the processor busy, so three lanes are enough.
_SANITIZED = {"CAIRN_KILLS": "2", "CAIRN_LANES": os.environ.get("CAIRN_LANES") or "3"}
SYSTEM_ENVIRONMENTS = {
    "system-epoll": {"CAIRN_IO_ENGINE": "epoll"},
    "system-io_uring": {"CAIRN_IO_ENGINE": "io_uring"},
    # Tests that simulate a fault preload a library, which then comes before the sanitizer's.
    "system-asan": {**_SANITIZED, "ASAN_OPTIONS": "detect_leaks=0 verify_asan_link_order=0", "CAIRN_ROUNDS": "300"},
    "system-tsan": {**_SANITIZED, "TSAN_OPTIONS": TSAN_OPTIONS, "CAIRN_ROUNDS": "150"},
}
SIMULATION_ENVIRONMENT = {"MALLOC_CONF": "thp:always"}      # page faults are a fifth of the simulator's time otherwise
SIMULATION_SUMMARY = r"^(?:\d+ histories|found the planted|failover in node).*"

# In this order, the builds with sanitizers have the most time before they are needed.
TIMED_SUITES = ("system", "system-epoll", "system-io_uring", "unit", "system-asan", "unit-asan", "system-tsan", "unit-tsan")
COMPUTED_SUITES = {"layers": "layers and headers", "fuzz": "fuzzers", "sim": "simulator and models", "seeds": "new seeds",
                   "sim-asan": "simulator, asan", "lint": "linters and analyzer"}
RELEASED_COMMITS = ("c948a89", "0bc7193")      # system tests run their servers
NO_HISTORY = 77                                # the status of tests/released/build in a shallow clone; those tests are then skipped


@dataclasses.dataclass
class Settings:
    name: str = "run"           # begins the names of logs that a later tier must not overwrite
    first_tier: bool = False    # all tests are of the first tier, which may use only a few of Debian's packages
    compile_jobs: int = 1
    seed: int | None = None     # None: each test has its usual one
    fuzz_seconds: int = 0       # 0: a fixed number of runs
    scratch: str = ""           # a folder that is removed after the run


def _setup_job(settings: Settings, name: str, command: list[str]) -> Job:
    log = f"{LOGS}/{settings.name}-{re.sub(r'[ ,]+', '-', name)}.log"
    return Job(name, command, log, LIMIT_SECONDS, form="setup", keys=[(SETUP, name)])


def first_steps(settings: Settings) -> list[Step]:
    """What must be done before the tests can be listed."""
    install = _setup_job(settings, "install compilers", ["tests/driver/install", "compilers"])
    configure = _setup_job(settings, "configure release", ["tests/driver/build", "release"])
    installed = Step(install.name, Queue.INSTALL, lambda: [install])
    return [installed, Step(configure.name, Queue.COMPUTE, lambda: [configure], needs=[installed])]


def setup_keys(tests: list[Test], first_tier: bool) -> set[Key]:
    """The installations and builds that these tests need."""
    settings = Settings(first_tier=first_tier)
    plan = Plan(tests, settings, lambda _: 0)
    return {key for step in first_steps(settings) + plan.setup for job in step.make_jobs() for key in job.keys}


def _run_released_servers(tests: list[Test]) -> bool:
    """A test builds a missing server itself, but that would count as the test's time."""
    files = {name for test in tests for name in test.files if name.endswith(".py")}
    return any("released_server(" in pathlib.Path(name).read_text(encoding="utf-8") for name in files)


class Plan:
    def __init__(self, tests: list[Test], settings: Settings, seconds_of: Callable[[Test], float]) -> None:
        self.tests, self.settings, self.seconds_of = tests, settings, seconds_of
        self.limit = LIMIT_SECONDS + LIMIT_PER_CPU_SECOND * sum(map(seconds_of, tests)) + settings.fuzz_seconds
        self.has_timed = any(test.suite in TIMED_SUITES for test in tests)
        self.steps: list[Step] = []
        self.setup: list[Step] = []             # those of the steps that install or build
        self.installs: dict[str, Step] = {}
        self.builds: dict[str, Step] = {}
        self.released: Step | None = None       # builds the servers of older releases
        for suite in TIMED_SUITES:
            if chosen := self._of(suite):
                (self._add_unit_tests if suite.startswith("unit") else self._add_system_tests)(suite, chosen)
        for suite, title in COMPUTED_SUITES.items():
            if chosen := self._of(suite):
                self._add_computations(title, chosen)

    def prepare(self, later: list[Test]) -> None:
        """Works ahead for a later run. Ninja and the analyzer remember each file, so cancelling these jobs loses almost nothing."""
        commands = {f"build {preset}": self._build_command(preset, targets) for preset in ("asan", "tsan", "fuzz")
                    if (targets := self._targets(preset, later))}
        keys: dict[str, Key] = {name: (SETUP, name) for name in commands}
        for test in later:
            if "--shallow" in test.command:
                commands[test.name], keys[test.name] = list(test.command), test.key
        self._install("linters")
        required = [step for step in self.steps if step.queue in (Queue.INSTALL, Queue.COMPUTE)]
        for name, command in commands.items():
            job = dataclasses.replace(_setup_job(self.settings, f"prepare {name}", command), seconds=self.limit, whole_queue=True,
                                      form="ahead", keys=[keys[name]])
            self.steps.append(Step(job.name, Queue.COMPUTE, [job].copy, after=required, idle=True, optional=True))

    def _of(self, suite: str) -> list[Test]:
        return [test for test in self.tests if test.suite == suite]

    # ---- Installing and building ----

    def _add_setup(self, step: Step) -> Step:
        self.steps.append(step)
        self.setup.append(step)
        return step

    def _install(self, what: str) -> Step:
        if what not in self.installs:
            job = _setup_job(self.settings, f"install {what}", ["tests/driver/install", what])
            self.installs[what] = self._add_setup(Step(job.name, Queue.INSTALL, lambda: [job]))
        return self.installs[what]

    def _build_command(self, preset: str, targets: list[str]) -> list[str]:
        return ["tests/driver/build", preset, str(self.settings.compile_jobs), *targets]

    @staticmethod
    def _targets(preset: str, tests: list[Test]) -> list[str]:
        """Only what these tests run is built. The word "programs" stands for the server and the tools."""
        folder = f"build/{preset}/"
        words = {test.command[0] if test.command else folder + "programs" for test in tests if test.preset == preset}
        return sorted(word.removeprefix(folder) for word in words if word.startswith(folder))

    def _build(self, name: str, preset: str, targets: list[str]) -> Step:
        """The first build has normal priority, because no test can start without it. The others run while tests do."""
        if name not in self.builds:
            job = dataclasses.replace(_setup_job(self.settings, name, self._build_command(preset, targets)), seconds=self.limit,
                                      whole_queue=True)
            after = [*self.builds.values(), *([self._install("linters")] if preset == "fuzz" else [])]
            self.builds[name] = self._add_setup(Step(name, Queue.COMPUTE, lambda: [job], after=after,
                                                     idle=self.has_timed and bool(self.builds)))
        return self.builds[name]

    def _build_for(self, test: Test) -> Step:
        """The release build has two parts, so that the system tests can begin early."""
        if test.preset != "release":
            return self._build(f"build {test.preset}", test.preset, self._targets(test.preset, self.tests))
        if test.kind in ("system", "layers", "lint"):
            return self._build("build release, programs", "release", ["programs"])
        targets = [target for target in self._targets("release", self.tests) if target != "programs"]
        return self._build("build release, tests", "release", targets or ["sim/sim"])

    def _build_released(self, programs: Step) -> Step:
        if self.released is None:
            jobs = [dataclasses.replace(_setup_job(self.settings, f"build {commit}", ["tests/released/build", commit]),
                                        good_statuses=(0, NO_HISTORY)) for commit in RELEASED_COMMITS]
            self.released = self._add_setup(Step("build released versions", Queue.COMPUTE, lambda: jobs,
                                                 after=[self._install("clients"), programs]))
        return self.released

    # ---- Tests that depend on time ----

    def _add_unit_tests(self, suite: str, tests: list[Test]) -> None:
        jobs = [Job(f"{test.preset}/{test.name}", list(test.command), f"{LOGS}/{suite}-{test.name}.log", environment=UNIT_ENVIRONMENT,
                    form="check", keys=[test.key]) for test in sorted(tests, key=self.seconds_of, reverse=True)]
        self.steps.append(Step(f"unit tests, {SUITES[suite][1]}", Queue.TESTS, lambda: jobs, needs=[self._build_for(tests[0])],
                               after=[self._install("servers")]))

    def _add_system_tests(self, suite: str, tests: list[Test]) -> None:
        """Two steps: the tests that run side by side, and those that need a quiet machine."""
        build = self._build_for(tests[0])
        others = [self._install(what) for what in (("servers",) if self.settings.first_tier else ("servers", "clients", "peers"))]
        if not self.settings.first_tier and _run_released_servers(tests):
            others.append(self._build_released(build))
        for alone, queue, title in ((False, Queue.TESTS, "system tests"), (True, Queue.ALONE, "system tests that measure time")):
            if chosen := [test for test in tests if test.alone == alone]:
                job = self._system_job(f"{title}, {suite.partition('-')[2] or 'release'}", chosen)
                self.steps.append(Step(job.name, queue, self._with_list(job), needs=[build], after=others))

    def _system_job(self, title: str, tests: list[Test]) -> Job:
        suite, alone = tests[0].suite, tests[0].alone
        path = f"{LOGS}/{self.settings.name}-{suite}{'-alone' if alone else ''}"
        environment = {**SYSTEM_ENVIRONMENTS.get(suite, {}), "CAIRN_SERVER": os.path.abspath(f"build/{tests[0].preset}/cairn-server"),
                       "CAIRN_FIRST_TIER": "1" if self.settings.first_tier else ""}
        return Job(title, ["tests/system/run", "--from", f"{path}.txt", "--costs", f"{path}.tsv"], f"{path}.log", self.limit, environment,
                   whole_queue=True, form="live", keys=[test.key for test in tests], costs_file=f"{path}.tsv")

    @staticmethod
    def _with_list(job: Job) -> Callable[[], list[Job]]:
        def make_jobs() -> list[Job]:
            pathlib.Path(job.costs_file).unlink(missing_ok=True)
            pathlib.Path(job.command[2]).write_text("".join(f"{name}\n" for _, name in job.keys), encoding="utf-8")
            return [job]
        return make_jobs

    # ---- Jobs that only compute ----

    def _add_computations(self, title: str, tests: list[Test]) -> None:
        tests = sorted(tests, key=self.seconds_of, reverse=True)
        has_clang = any(test.counts for test in tests)      # the headers and the linters
        after = [self._install("linters")] if has_clang else []
        self.steps.append(Step(title, Queue.COMPUTE, lambda: [self._computation(test) for test in tests],
                               needs=[self._build_for(tests[0])], after=after, idle=self.has_timed))

    def _computation(self, test: Test) -> Job:
        log = f"{LOGS}/{test.suite}-{re.sub(r'[^a-z0-9_]+', '-', test.name.lower())}.log"
        job = Job(test.name, list(test.command), log, self.limit, keys=[test.key])
        if test.kind in ("layers", "lint"):
            return dataclasses.replace(job, form="totals", counts=test.counts)
        if test.kind == "fuzz":
            return dataclasses.replace(job, command=self._fuzzer_command(test), summary=r"^Done \d+ runs")
        name = test.name + (f" {test.command[-1]}" if test.kind == "seeds" else "")
        return dataclasses.replace(job, name=name, environment=SIMULATION_ENVIRONMENT, summary=SIMULATION_SUMMARY)

    def _fuzzer_command(self, test: Test) -> list[str]:
        settings, (program, runs) = self.settings, test.command
        name = os.path.basename(program)
        if settings.fuzz_seconds:
            effort = [f"-max_total_time={settings.fuzz_seconds}", f"-seed={settings.seed or 0}"]        # 0: libFuzzer chooses
        else:
            effort = [runs, f"-seed={settings.seed or 1}"]
        # libFuzzer writes what it finds into the first folder, and fails if the second one is missing.
        os.mkdir(corpus := os.path.join(settings.scratch, test.name))
        return [program, *effort, "-rss_limit_mb=4096", "-max_len=65536", f"-artifact_prefix={LOGS}/{name}-", corpus,
                f"tests/fuzz/seeds/{name.removeprefix('fuzz_')}"]
