"""plan.py - the steps of a run: what is built, which tests run with which settings, and in which order.

Unit and system tests depend on time, so they run at normal priority, one kind after the other. They leave much of the processor unused.
Builds, linters, the simulator and the fuzzers give the same result at any speed, and take what is left.
"""
from __future__ import annotations

import dataclasses
import glob
import os
from typing import Callable

import simulations
from results import read_list
from scheduler import Job, Queue, Step

KINDS = ("layers", "lint", "unit", "sim", "fuzz", "system", "sanitized")
# The kinds that each choice has. Every check belongs to one of "standard" and "extended"; "quick" is a sample of both.
TIERS = {
    "quick": ("layers", "lint", "unit", "sim", "fuzz", "system"),
    "standard": ("layers", "lint", "unit", "sim", "system"),
    "extended": ("lint", "unit", "sim", "fuzz", "system", "sanitized"),
    "all": KINDS,
}
LOGS = "build/logs"
SYSTEM_SECONDS = 4200
COMPUTE_SECONDS = 4200      # an idle job may stand still for as long as the tests keep the processor busy

# Debian's RocksDB is not instrumented. The thread sanitizer's lock-order check ends at 64 locks held by one thread, while FLUSHDB and
# SWAPDB hold the locks of all slots. It would also sleep a second at the end of each process that has threads left.
TSAN_OPTIONS = "ignore_noninstrumented_modules=1 halt_on_error=1 detect_deadlocks=0 atexit_sleep_ms=20"
UNIT_ENVIRONMENT = {"CK_DEFAULT_TIMEOUT": "60", "CK_TIMEOUT_MULTIPLIER": "4", "ASAN_OPTIONS": "detect_leaks=1",
                    "UBSAN_OPTIONS": "print_stacktrace=1", "TSAN_OPTIONS": TSAN_OPTIONS}
UNIT_LONGEST = ("scan", "stage_kill", "sweep", "keyspace", "order", "checkpoint", "admin", "crash", "crash_elements")   # they start first

IO_ENGINE_TESTS = ["protocol", "^limits:", "output_limits", "connections", "^faults:", "pipelines"]
KILL_TEST = "kill -9 loses nothing acknowledged with appendfsync everysec"
MOVE_TEST = "clients of several workers move and change their keys"
PERMIT_TEST = "deferred commands, transactions and scripts take effect exactly once"
BLOCK_TEST = "adding one long element does not copy"
# The server itself under the sanitizers, on the tests that reach the most code. These keep the processor busy: three lanes are enough.
SANITIZED = {
    "asan": (["commands", "random", "mixtures", KILL_TEST, MOVE_TEST, PERMIT_TEST, BLOCK_TEST],
             # Tests that simulate a fault preload a library, which then comes before the sanitizer's.
             {"ASAN_OPTIONS": "detect_leaks=0 verify_asan_link_order=0", "CAIRN_ROUNDS": "300"}),
    "tsan": (["random commands give Redis' replies in RESP2", "mixtures", KILL_TEST, MOVE_TEST, PERMIT_TEST, BLOCK_TEST],
             {"TSAN_OPTIONS": TSAN_OPTIONS, "CAIRN_ROUNDS": "150"}),
}

RELEASED_COMMITS = ("c948a89", "0bc7193")      # system tests run their servers
NO_HISTORY = 77                                # the status of tests/released/build in a shallow clone; those tests are then skipped
EXTENDED_BUILDS = {"asan": "tested", "tsan": "tested", "fuzz": "fuzzers"}      # the part of each preset that is built
SIMULATION_SUMMARY = r"^(?:\d+ histories|found the planted|failover in node).*"


@dataclasses.dataclass
class Settings:
    kinds: list[str]
    tier: str                   # one of TIERS
    prepare_extended: bool
    compile_jobs: int
    seed: int | None            # None: each test has its usual one
    fresh_seeds: range          # more seeds for the simulator and the model
    fuzz_seconds: int           # 0: a fixed number of runs
    system_tests: list[str]     # empty: all
    scratch: str                # a folder that is removed after the run


def _log(name: str) -> str:
    return f"{LOGS}/{name}.log"


def _programs(pattern: str) -> list[str]:
    return [path for path in sorted(glob.glob(pattern)) if os.path.isfile(path) and os.access(path, os.X_OK)]


def _simulator_jobs(runs: list[tuple[str, str]], preset: str, log: str) -> list[Job]:
    huge_pages = {"MALLOC_CONF": "thp:always"}      # page faults are a fifth of the simulator's time otherwise
    return [Job(name, [f"build/{preset}/sim/sim", *arguments.split()], _log(f"{log}-{number}"), environment=huge_pages,
                summary=SIMULATION_SUMMARY) for number, (name, arguments) in enumerate(runs, 1)]


class Plan:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.steps: list[Step] = []
        self.builds: dict[tuple[str, str], Step] = {}
        self.peers: list[Step] = []         # they provide the other programs that system tests run
        self.quick = settings.tier == "quick"
        self.standard = settings.tier != "extended"
        self.extended = settings.tier in ("extended", "all")
        self.has_tests = any(kind in settings.kinds for kind in ("unit", "system", "sanitized"))
        self.analyzes = self._wants("lint") and settings.tier != "standard"
        tools = ["analyzer", "fuzz"] if settings.prepare_extended else ["analyzer"] if self.analyzes else []
        self.compilers = self._install("compilers", [], [])
        self.packages = self._install("packages", settings.kinds + tools, [self.compilers])
        self._add_tests()
        self._add_computations()
        if settings.prepare_extended:
            self._add_preparations()

    def _wants(self, kind: str) -> bool:
        return kind in self.settings.kinds

    def _add(self, step: Step) -> Step:
        self.steps.append(step)
        return step

    def _add_tests(self) -> None:
        """In this order the builds with sanitizers have the most time before they are needed."""
        if self._wants("system") or self._wants("sanitized"):
            self.peers.append(self._install("peers", [], [self.packages]))
        if self._wants("system"):
            self._add_system_tests()
        if self._wants("unit") and self.standard:
            self._unit("release")
        for preset in SANITIZED if self.extended else ():
            if self._wants("sanitized"):
                tests, environment = SANITIZED[preset]
                lanes = os.environ.get("CAIRN_LANES") or "3"
                self._system(preset, preset, tests, {**environment, "CAIRN_KILLS": "2", "CAIRN_LANES": lanes}, 1200)
            if self._wants("unit"):
                self._unit(preset)

    def _add_system_tests(self) -> None:
        chosen = self.settings.system_tests
        if self.quick:
            self._system("release", "release", read_list("tests/quick.txt"), {}, SYSTEM_SECONDS)
        elif self.standard:
            if not chosen:      # otherwise the few tests that need these programs build them
                self.peers.append(self._build_released())
            self._system("release", "release", ["--standard", *chosen], {}, SYSTEM_SECONDS)
            for engine in () if chosen else ("epoll", "io_uring"):
                self._system(engine, "release", IO_ENGINE_TESTS, {"CAIRN_IO_ENGINE": engine}, 900)
        if self.extended:
            self._system("large", "release", ["--extended", *chosen], {}, SYSTEM_SECONDS)

    def _add_computations(self) -> None:
        if self._wants("layers"):
            self._compute("layers and headers", "release", lambda: [
                Job("layers", ["tests/layers"], _log("layers"), form="totals"),
                Job("headers", ["tests/headers"], _log("headers"), form="totals", counts="header compilations")])
        if self._wants("lint") and self.standard:
            self._lint("lint", "--no-analyzer", "linted files")
        if self._wants("fuzz"):
            self._compute("fuzzers", "fuzz", self._fuzzers)
        if self._wants("sim") and self.standard:
            self._compute("simulator and models", "release", self._simulations)
        if self._wants("sim") and self.extended:
            self._compute("simulator, long runs", "release", lambda: _simulator_jobs(simulations.EXTENDED, "release", "sim-long"))
            if self._wants("unit") or self._wants("sanitized"):     # alone, it is not worth the build
                self._compute("simulator, asan", "asan", lambda: _simulator_jobs(simulations.SANITIZED, "asan", "sim-asan"))
        if self.analyzes:
            self._lint("static analyzer", "--analyzer", "analyzed files")

    def _add_preparations(self) -> None:
        """Ninja and the analyzer remember each file that they have finished, so cancelling these jobs loses almost nothing."""
        commands = {preset: self._build_command(preset, part) for preset, part in EXTENDED_BUILDS.items()}
        commands["analyzer"] = ["tests/lint", "--analyzer"]
        required = [step for step in self.steps if step.queue in (Queue.INSTALL, Queue.COMPUTE)]
        for name, command in commands.items():
            jobs = [Job(f"prepare {name}", command, _log(f"prepare-{name}"), COMPUTE_SECONDS, whole_queue=True, form="ahead")]
            self._add(Step(jobs[0].name, Queue.COMPUTE, jobs.copy, after=required, idle=True, optional=True))

    # ---- Installing and building ----

    def _setup_log(self, name: str) -> str:
        """Both tiers install and build, and the second must not overwrite a log that explains a failure of the first."""
        return _log(name if self.standard else f"{name}-extended")

    def _install(self, what: str, arguments: list[str], after: list[Step]) -> Step:
        job = Job(f"install {what}", ["tests/driver/install", what, *arguments], self._setup_log(f"install-{what}"), 1800, form="setup")
        return self._add(Step(job.name, Queue.INSTALL, lambda: [job], after=after))

    def _build_command(self, preset: str, part: str) -> list[str]:
        return ["tests/driver/build", preset, str(self.settings.compile_jobs), part]

    def _build(self, preset: str, part: str = "all") -> Step:
        """The first build has normal priority, because no test can start without it. The others run while tests do."""
        part = EXTENDED_BUILDS.get(preset, part)
        if (preset, part) not in self.builds:
            name = f"build {preset}" + (", programs" if part == "programs" else "")
            job = Job(name, self._build_command(preset, part), self._setup_log(f"build-{preset}-{part}"), COMPUTE_SECONDS,
                      whole_queue=True, form="setup")
            installed = self.compilers if preset == "release" else self.packages
            self.builds[preset, part] = self._add(Step(name, Queue.COMPUTE, lambda: [job], after=[installed, *self.builds.values()],
                                                       idle=self.has_tests and bool(self.builds)))
        return self.builds[preset, part]

    def _build_released(self) -> Step:
        jobs = [Job(f"build {commit}", ["tests/released/build", commit], _log(f"build-{commit}"), COMPUTE_SECONDS, form="setup",
                    good_statuses=(0, NO_HISTORY)) for commit in RELEASED_COMMITS]
        programs = self._build("release", "programs")
        return self._add(Step("build released versions", Queue.COMPUTE, lambda: jobs, after=[self.packages, programs]))

    # ---- Tests that depend on time ----

    def _unit(self, preset: str) -> None:
        def jobs() -> list[Job]:
            names = [os.path.basename(path) for path in _programs(f"build/{preset}/unit/test_*")]
            names.sort(key=lambda name: name.removeprefix("test_") not in UNIT_LONGEST)
            return [Job(f"{preset}/{name}", [f"build/{preset}/unit/{name}"], _log(f"unit-{preset}-{name}"),
                        environment=UNIT_ENVIRONMENT, form="check") for name in names]
        self._add(Step(f"unit tests, {preset}", Queue.TESTS, jobs, needs=[self._build(preset)], after=[self.packages]))

    def _system(self, name: str, preset: str, tests: list[str], environment: dict[str, str], seconds: int) -> None:
        """Two steps: the tests that run side by side, and those that need a quiet machine."""
        environment = {**environment, "CAIRN_SERVER": os.path.abspath(f"build/{preset}/cairn-server")}

        def add(queue: Queue, option: str, title: str, log: str) -> None:
            job = Job(title, ["tests/system/run", option, *tests], _log(log), seconds, environment, whole_queue=True, form="live")
            self._add(Step(title, queue, lambda: [job], needs=[self._build(preset, "programs")], after=self.peers))
        add(Queue.TESTS, "--together", f"system tests, {name}", f"system-{name}")
        add(Queue.ALONE, "--alone", f"system tests that measure time, {name}", f"system-{name}-alone")

    # ---- Jobs that only compute ----

    def _compute(self, name: str, preset: str, make_jobs: Callable[[], list[Job]]) -> None:
        seconds = COMPUTE_SECONDS + self.settings.fuzz_seconds
        self._add(Step(name, Queue.COMPUTE, lambda: [dataclasses.replace(job, seconds=seconds) for job in make_jobs()],
                       needs=[self._build(preset)], after=[self.packages], idle=self.has_tests))

    def _lint(self, name: str, option: str, counts: str) -> None:
        command = ["tests/lint", option, *(["--changed"] if self.quick else [])]
        self._compute(name, "release", lambda: [Job(name, command, _log(name.replace(" ", "-")), form="totals", counts=counts)])

    def _simulations(self) -> list[Job]:
        runs = list(simulations.QUICK if self.quick else simulations.STANDARD)
        models = [("the rules of recovery hold in random histories with crashes, and planted mistakes are found", "tests/model/run"),
                  ("the rules of synchronous replication hold in their model, and planted mistakes are found", "tests/model/sync/run")]
        if fresh := self.settings.fresh_seeds:
            seeds = f"{fresh[0]}..{fresh[-1]}"
            runs += [(f"the simulated cluster keeps its promises over seeds {seeds}", f"--seeds {seeds}"),
                     (f"simulated failovers keep their promises over seeds {seeds}", f"--failover --seeds {seeds}"),
                     (f"simulated synchronous shards keep their guarantees over seeds {seeds}", f"--sync --seeds {seeds}")]
            models += [(f"the rules of recovery hold over seeds {seeds}", f"tests/model/run --seeds {seeds}"),
                       (f"the rules of synchronous replication hold over seeds {seeds}", f"tests/model/sync/run --seeds {seeds}")]
        return [*[Job(name, command.split(), _log(f"model-{number}"), summary=SIMULATION_SUMMARY)
                  for number, (name, command) in enumerate(models, 1)], *_simulator_jobs(runs, "release", "sim")]

    def _fuzzers(self) -> list[Job]:
        settings, jobs = self.settings, []
        if settings.fuzz_seconds:
            effort = [f"-max_total_time={settings.fuzz_seconds}", f"-seed={settings.seed or 0}"]        # 0: libFuzzer chooses
        else:
            effort = [f"-runs={200 if self.quick else 5000}", f"-seed={settings.seed or 1}"]
        for program in _programs("build/fuzz/fuzz/fuzz_*"):
            name = os.path.basename(program)
            # libFuzzer writes what it finds into the first folder, and fails if the second one is missing.
            os.mkdir(corpus := os.path.join(settings.scratch, name))
            jobs.append(Job(name, [program, *effort, "-rss_limit_mb=4096", "-max_len=65536", f"-artifact_prefix={LOGS}/{name}-",
                                   corpus, f"tests/fuzz/seeds/{name.removeprefix('fuzz_')}"], _log(name), summary=r"^Done \d+ runs"))
        return jobs
