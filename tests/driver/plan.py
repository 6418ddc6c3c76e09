"""plan.py - the steps of a run: what is built, which tests run with which settings, and in which order.

Unit and system tests depend on time, so they run at normal priority, one kind after the other. They leave much of the processor unused.
Builds, linters, the simulator and the fuzzers give the same result at any speed, and take what is left.
"""
from __future__ import annotations

import dataclasses
import glob
import os
from typing import Callable

from results import read_list
from scheduler import Job, Queue, Step

KINDS = ("layers", "lint", "unit", "sim", "fuzz", "system", "sanitized")
LOGS = "build/logs"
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
             {"ASAN_OPTIONS": "detect_leaks=0", "CAIRN_ROUNDS": "300"}),
    "tsan": (["random commands give Redis' replies in RESP2", "mixtures", KILL_TEST, MOVE_TEST, PERMIT_TEST, BLOCK_TEST],
             {"TSAN_OPTIONS": TSAN_OPTIONS, "CAIRN_ROUNDS": "150"}),
}

# The broken rules of synchronous replication that the simulator must find (tests/sim/sync/plants.c).
SYNC_PLANTS = ("replica_unsynced master_unsynced any_replica ack_any_term read_unheld replica_unheld no_lease lease_ignored "
               "lease_forgotten held_kept outsider_stands old_record_wins promise_volatile store_old_term follow_old_term "
               "no_first_record resume drop_early below_minimum join_behind join_at_commit join_late witnesses_jump changes_overlap "
               "witness_forgets no_copy_id off_at_once").split()
SYNC_MOVING_PLANTS = "finish_early leaving_reads take_back query_not_binding done_early slots_by_map".split()

# What a run of the simulator shows, and its arguments. The longest come first.
SIMULATIONS = [
    ("simulated failovers keep their promises over seeds 1..5000", "--failover --seeds 1..5000"),
    ("simulated failovers keep their promises over seeds 5001..10000", "--failover --seeds 5001..10000"),
    ("simulated slot migrations keep their promises over 400 seeds", "--moving --seeds 601..1000 --all-cells"),
    ("simulated synchronous shards lose no write and serve no stale read over 1000 seeds", "--sync --seeds 1..1000"),
    ("simulated synchronous shards recover from the loss of new masters over 500 seeds", "--sync --new-masters --seeds 1..500"),
    ("simulated slot moves between synchronous shards lose no write over 300 seeds", "--sync --moving --seeds 1..300"),
    ("the simulated cluster keeps its promises over 300 seeds", "--seeds 1..300"),
    ("the simulated cluster of a hundred nodes keeps its promises", "--seed 1 --nodes 100 --seconds 15"),
    ("simulated failovers among a hundred nodes keep their promises", "--failover --seed 1 --nodes 100 --seconds 15"),
    ("a simulated failover takes at most 1.3 node timeouts", "--measure --seeds 1..400 --timeout 2000 --limit 1.3"),
    ("a simulated cluster of 120 nodes settles in time after each fault, and is quiet at rest", "--large --nodes 120"),
    ("simulated failovers under the rules for large clusters keep their promises", "--failover --seeds 1..15 --nodes 36"),
    *[(f"failovers take at most 1.3 node timeouts when a {outage} is lost", f"--lose {outage} --seeds 1..100 --limit 1.3")
      for outage in ("minority", "machine", "zone")],
    ("a candidate that loses and leaves its shard blocks no later election", "--lost-election --seeds 1..100"),
    ("a replica that has missed its master's last claim takes over all its slots", "--last-claim --seeds 1..500"),
    ("nodes that return empty or exchange their addresses erase no last copy", "--last-copy --seeds 1..400"),
    *[(f"the simulator finds planted bug {bug} of a replica", f"--last-copy --seeds 1..2000 --plant {bug}") for bug in (1, 2, 4)],
    ("a second planned failover during the first keeps the promises", "--failover --seed 7004238"),
    ("a master that dies after its last message keeps the promises", "--failover --seed 7037235"),
    *[(f"the simulator finds planted bug {bug}", f"--seeds 1..400 --plant {bug}") for bug in (1, 2, 4, 8)],
    *[(f"the simulator finds planted bug {bug}", f"--failover --seeds 1..1200 --plant {bug}") for bug in (16, 32, 64, 128, 256, 512)],
    ("the simulator finds lost writes or stale reads without synchronous replication", "--sync --seeds 1..100 --plant mode_off"),
    *[(f"the simulator finds planted bug {name}", f"--sync --seeds 1..10000 --plant {name}") for name in SYNC_PLANTS],
    *[(f"the simulator finds planted bug {name}", f"--sync --moving --seeds 1..10000 --plant {name}") for name in SYNC_MOVING_PLANTS],
]
QUICK_SIMULATIONS = [
    ("simulated failovers keep their promises over 300 seeds", "--failover --seeds 1..300"),
    ("simulated slot migrations keep their promises over 50 seeds", "--moving --seeds 601..650"),
    ("the simulated cluster keeps its promises over 50 seeds", "--seeds 1..50"),
    ("simulated synchronous shards lose no write and serve no stale read over 100 seeds", "--sync --seeds 1..100"),
    ("the simulator finds planted bug 16", "--failover --seeds 1..1200 --plant 16"),
]
SIMULATION_SUMMARY = r"^(?:\d+ histories|found the planted|failover in node).*"


@dataclasses.dataclass
class Settings:
    kinds: list[str]
    quick: bool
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


class Plan:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.steps: list[Step] = []
        self.builds: dict[str, Step] = {}
        self.has_tests = any(kind in settings.kinds for kind in ("unit", "system", "sanitized"))
        self.packages = self._install("packages", settings.kinds, [])
        self._add_tests()
        self._add_computations()

    def _wants(self, kind: str) -> bool:
        return kind in self.settings.kinds

    def _add(self, step: Step) -> Step:
        self.steps.append(step)
        return step

    def _add_tests(self) -> None:
        """In this order the builds with sanitizers have the most time before they are needed."""
        settings = self.settings
        if self._wants("system") or self._wants("sanitized"):
            self.peers = self._install("peers", [], [self.packages])
        if self._wants("system"):
            self._system("release", "release", read_list("tests/quick.txt") if settings.quick else settings.system_tests, {}, 4200)
            for engine in () if settings.quick or settings.system_tests else ("epoll", "io_uring"):
                self._system(engine, "release", IO_ENGINE_TESTS, {"CAIRN_IO_ENGINE": engine}, 900)
        if self._wants("unit"):
            self._unit("release")
        for preset in () if settings.quick else SANITIZED:
            if self._wants("sanitized"):
                tests, environment = SANITIZED[preset]
                lanes = os.environ.get("CAIRN_LANES") or "3"
                self._system(preset, preset, tests, {**environment, "CAIRN_KILLS": "2", "CAIRN_LANES": lanes}, 1200)
            if self._wants("unit"):
                self._unit(preset)

    def _add_computations(self) -> None:
        quick = self.settings.quick
        if self._wants("layers"):
            self._compute("layers", "release", lambda: [Job("layers", ["tests/layers"], _log("layers"), form="totals")])
        if self._wants("fuzz"):
            self._compute("fuzzers", "fuzz", self._fuzzers)
        if self._wants("sim"):
            self._compute("simulator and model", "release", self._simulations)
            if "asan" in self.builds:
                self._compute("simulator, asan", "asan", lambda: [
                    Job("the simulated cluster is clean under the address sanitizer", ["build/asan/sim/sim", "--seeds", "1..20"],
                        _log("sim-asan"), summary=SIMULATION_SUMMARY)])
        if self._wants("lint"):
            command = ["tests/lint", "--changed"] if quick else ["tests/lint"]
            self._compute("lint", "release", lambda: [Job("lint", command, _log("lint"), form="totals")])

    # ---- Installing and building ----

    def _install(self, what: str, arguments: list[str], after: list[Step]) -> Step:
        job = Job(f"install {what}", ["tests/driver/install", what, *arguments], _log(f"install-{what}"), 1800, form="setup")
        return self._add(Step(job.name, Queue.INSTALL, lambda: [job], after=after))

    def _build(self, preset: str) -> Step:
        """Nearly everything waits for the release build, so it has normal priority and the other builds start after it."""
        if preset not in self.builds:
            job = Job(f"{preset} builds without a warning", ["tests/driver/build", preset, str(self.settings.compile_jobs)],
                      _log(f"build-{preset}"), COMPUTE_SECONDS, whole_queue=True)
            self.builds[preset] = self._add(Step(f"build {preset}", Queue.COMPUTE, lambda: [job], after=[self.packages],
                                                 idle=self.has_tests and preset != "release"))
        return self.builds[preset]

    # ---- Tests that depend on time ----

    def _unit(self, preset: str) -> None:
        def jobs() -> list[Job]:
            names = [os.path.basename(path) for path in _programs(f"build/{preset}/unit/test_*")]
            names.sort(key=lambda name: name.removeprefix("test_") not in UNIT_LONGEST)
            return [Job(f"{preset}/{name}", [f"build/{preset}/unit/{name}"], _log(f"unit-{preset}-{name}"),
                        environment=UNIT_ENVIRONMENT, form="check") for name in names]
        self._add(Step(f"unit tests, {preset}", Queue.TESTS, jobs, needs=[self._build(preset)]))

    def _system(self, name: str, preset: str, tests: list[str], environment: dict[str, str], seconds: int) -> None:
        """Two steps: the tests that run side by side, and those that need a quiet machine."""
        environment = {**environment, "CAIRN_SERVER": os.path.abspath(f"build/{preset}/cairn-server")}

        def add(queue: Queue, option: str, title: str, log: str) -> None:
            job = Job(title, ["tests/system/run", option, *tests], _log(log), seconds, environment, whole_queue=True, form="live")
            self._add(Step(title, queue, lambda: [job], needs=[self._build(preset)], after=[self.peers]))
        add(Queue.TESTS, "--together", f"system tests, {name}", f"system-{name}")
        add(Queue.ALONE, "--alone", f"system tests that measure time, {name}", f"system-{name}-alone")

    # ---- Jobs that only compute ----

    def _compute(self, name: str, preset: str, make_jobs: Callable[[], list[Job]]) -> None:
        seconds = COMPUTE_SECONDS + self.settings.fuzz_seconds
        self._add(Step(name, Queue.COMPUTE, lambda: [dataclasses.replace(job, seconds=seconds) for job in make_jobs()],
                       needs=[self._build(preset)], idle=self.has_tests))

    def _simulations(self) -> list[Job]:
        runs = list(QUICK_SIMULATIONS if self.settings.quick else SIMULATIONS)
        models = [("the rules of recovery hold in random histories with crashes, and planted mistakes are found", "tests/model/run"),
                  ("the rules of synchronous replication hold in their model, and planted mistakes are found", "tests/model/sync/run")]
        if fresh := self.settings.fresh_seeds:
            seeds = f"{fresh[0]}..{fresh[-1]}"
            runs += [(f"the simulated cluster keeps its promises over seeds {seeds}", f"--seeds {seeds}"),
                     (f"simulated failovers keep their promises over seeds {seeds}", f"--failover --seeds {seeds}"),
                     (f"simulated synchronous shards keep their guarantees over seeds {seeds}", f"--sync --seeds {seeds}")]
            models += [(f"the rules of recovery hold over seeds {seeds}", f"tests/model/run --seeds {seeds}"),
                       (f"the rules of synchronous replication hold over seeds {seeds}", f"tests/model/sync/run --seeds {seeds}")]
        huge_pages = {"MALLOC_CONF": "thp:always"}      # page faults are a fifth of the simulator's time otherwise
        return [*[Job(name, ["build/release/sim/sim", *arguments.split()], _log(f"sim-{number}"), environment=huge_pages,
                      summary=SIMULATION_SUMMARY) for number, (name, arguments) in enumerate(runs, 1)],
                *[Job(name, command.split(), _log(f"model-{number}"), summary=SIMULATION_SUMMARY)
                  for number, (name, command) in enumerate(models, 1)]]

    def _fuzzers(self) -> list[Job]:
        settings, jobs = self.settings, []
        if settings.fuzz_seconds:
            effort = [f"-max_total_time={settings.fuzz_seconds}", f"-seed={settings.seed or 0}"]        # 0: libFuzzer chooses
        else:
            effort = [f"-runs={200 if settings.quick else 5000}", f"-seed={settings.seed or 1}"]
        for program in _programs("build/fuzz/fuzz/fuzz_*"):
            name = os.path.basename(program)
            # libFuzzer writes what it finds into the first folder, and fails if the second one is missing.
            os.mkdir(corpus := os.path.join(settings.scratch, name))
            jobs.append(Job(name, [program, *effort, "-rss_limit_mb=4096", "-max_len=65536", f"-artifact_prefix={LOGS}/{name}-",
                                   corpus, f"tests/fuzz/seeds/{name.removeprefix('fuzz_')}"], _log(name), summary=r"^Done \d+ runs"))
        return jobs
