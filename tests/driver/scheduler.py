"""scheduler.py - runs the jobs of a test run side by side, each as a process group with a log of its own.

A run is a list of steps. A step's jobs are made when the steps that it needs have passed, and start in the order of the list as soon as
their queue has room.

(1) Every job that starts is reported exactly once, unless the run is interrupted.
(2) A job of the queue ALONE runs when nothing else does, after all other steps.
(3) When run() returns or raises, no descendant of this process is left.
(4) An optional step never prolongs the run: it is cancelled as soon as only optional steps and the queue ALONE remain.
"""
from __future__ import annotations

import contextlib
import ctypes
import dataclasses
import enum
import os
import signal
import subprocess
import time
from typing import Callable, Protocol

POLL_SECONDS = 0.05
GRACE_SECONDS = 10.0            # between SIGTERM and SIGKILL
KILL_SECONDS = 30.0             # how long to wait for killed processes: an idle one needs the processor even to die
PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

_prctl = ctypes.CDLL(None).prctl


class Queue(enum.Enum):
    INSTALL = enum.auto()       # waits for the network
    TESTS = enum.auto()         # waits for servers, timeouts and the disk
    COMPUTE = enum.auto()       # only needs a processor
    ALONE = enum.auto()         # measures time


@dataclasses.dataclass(eq=False)
class Job:
    name: str
    command: list[str]
    log: str
    seconds: float = 900                    # the time limit
    environment: dict[str, str] = dataclasses.field(default_factory=dict)
    whole_queue: bool = False               # no other job of its queue runs beside it
    form: str = "status"                    # how results.py reads the log
    summary: str = ""                       # a regular expression for the line of the log that is shown after success
    counts: str = ""                        # what the totals in its log count, if that is not tests
    good_statuses: tuple[int, ...] = (0,)
    keys: list[tuple[str, str]] = dataclasses.field(default_factory=list)      # its rows in tests/costs.tsv
    costs_file: str = ""                    # where it writes the cost of each test, if it runs several
    # Set by the scheduler:
    started: float = 0
    ended: float = 0
    cpu_seconds: float = 0
    status: int | None = None               # negative: a signal
    timed_out: bool = False
    passed: bool = False


@dataclasses.dataclass(eq=False)
class Step:
    name: str
    queue: Queue
    make_jobs: Callable[[], list[Job]]
    needs: list[Step] = dataclasses.field(default_factory=list)     # it is left out if one of these fails
    after: list[Step] = dataclasses.field(default_factory=list)     # it only waits for these
    idle: bool = False                      # its jobs get only the processor time that nothing else wants
    optional: bool = False                  # it works ahead for a later run, which completes the work and judges it
    # Set by the scheduler:
    jobs: list[Job] | None = None
    failed: bool = False

    def waiting(self) -> list[Job]:
        return [job for job in self.jobs or [] if not job.started]

    def done(self) -> bool:
        return self.jobs is not None and all(job.ended for job in self.jobs)


class Observer(Protocol):
    def job_running(self, job: Job) -> None: ...
    def job_ended(self, job: Job) -> bool: ...              # True if it passed
    def step_left_out(self, step: Step, why: str) -> None: ...
    def time_passed(self) -> None: ...


class Interrupted(Exception):
    def __init__(self, number: int) -> None:
        super().__init__(signal.Signals(number).name)
        self.number = number


def interrupt(number: int) -> None:
    raise Interrupted(number)


def handle_stop_signals(handle: Callable[[int], None]) -> None:
    for number in STOP_SIGNALS:
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:       # nohup
            signal.signal(number, lambda received, _: handle(received))


def _prepare_child(idle: bool) -> None:
    # A new group, but no new session: Linux shares processor time between sessions first, whatever the priorities inside them.
    os.setpgid(0, 0)
    _prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
    if idle:
        os.nice(19)
        with contextlib.suppress(OSError):      # a sandbox may refuse this; the nice value is nearly as good
            os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))


def _signal_group(leader: int, number: int) -> None:
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(leader, number)


def _children() -> list[int]:
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError), open(f"/proc/{pid}/stat", "rb") as f:
            if int(f.read().rsplit(b")", 1)[1].split()[1]) == os.getpid():
                found.append(int(pid))
    return found


class Scheduler:
    def __init__(self, steps: list[Step], cores: int, observer: Observer) -> None:
        self.steps, self.observer = steps, observer
        self.room = {Queue.INSTALL: 1, Queue.TESTS: 2 * cores, Queue.COMPUTE: cores, Queue.ALONE: 1}
        self.running: dict[int, tuple[Step, Job, subprocess.Popen]] = {}
        self.stop_signal = 0

    def run(self) -> None:
        """Raises Interrupted after SIGINT, SIGTERM or SIGHUP. After its end, these signals raise it at once."""
        _prctl(PR_SET_CHILD_SUBREAPER, 1)       # a server that a job leaves behind becomes our child, even if it is a daemon
        handle_stop_signals(lambda received: setattr(self, "stop_signal", received))
        try:
            while not all(step.done() for step in self.steps):
                if self.stop_signal:
                    raise Interrupted(self.stop_signal)
                self._open_steps()
                self._cancel_optional_steps()
                for queue in Queue:
                    self._fill(queue)
                time.sleep(POLL_SECONDS)
                self._watch()
                self.observer.time_passed()
        finally:
            self._end_descendants()
            handle_stop_signals(interrupt)
        if self.stop_signal:
            raise Interrupted(self.stop_signal)

    # ---- Starting ----

    def _open_steps(self) -> None:
        for step in self.steps:
            if step.jobs is not None or not all(other.done() for other in step.needs + step.after):
                continue
            broken = [other.name for other in step.needs if other.failed]
            step.jobs = [] if broken else step.make_jobs()
            if not step.jobs:
                step.failed = True
                self.observer.step_left_out(step, f"{broken[0]} failed" if broken else "there is nothing to run")

    def _fill(self, queue: Queue) -> None:
        if queue == Queue.ALONE and not all(step.done() for step in self.steps if step.queue != queue):
            return
        for step in (step for step in self.steps if step.queue == queue):
            for job in step.waiting():
                beside = [other for its_step, other, _ in self.running.values() if its_step.queue == queue]
                if len(beside) >= self.room[queue] or (beside and any(each.whole_queue for each in (job, *beside))):
                    return
                self._start(step, job)

    def _start(self, step: Step, job: Job) -> None:
        job.started = time.monotonic()
        with open(job.log, "wb") as log:
            try:
                process = subprocess.Popen(job.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                           env={**os.environ, **job.environment}, preexec_fn=lambda: _prepare_child(step.idle))
                self.running[process.pid] = (step, job, process)
                return
            except OSError as e:
                log.write(f"{e}\n".encode())
        self._finish(step, job, 127)

    # ---- Ending ----

    def _cancel_optional_steps(self) -> None:
        if not all(step.done() or step.optional or step.queue == Queue.ALONE for step in self.steps):
            return
        for step in (step for step in self.steps if step.optional):
            step.jobs = [job for job in step.jobs or [] if job.started]
            for job in step.jobs:
                job.seconds = min(job.seconds, time.monotonic() - job.started)      # _watch() ends it like any job that is late

    def _finish(self, step: Step, job: Job, status: int) -> None:
        job.status, job.ended = status, time.monotonic()
        job.passed = self.observer.job_ended(job)
        if not job.passed:
            step.failed = True

    def _watch(self) -> None:
        with contextlib.suppress(ChildProcessError):
            while (ended := os.wait4(-1, os.WNOHANG))[0]:
                pid, status, usage = ended
                if pid in self.running:
                    step, job, process = self.running.pop(pid)
                    process.returncode = os.waitstatus_to_exitcode(status)
                    job.cpu_seconds = usage.ru_utime + usage.ru_stime
                    _signal_group(pid, signal.SIGKILL)      # what it left behind would disturb the next jobs
                    self._finish(step, job, process.returncode)
        for pid, (_, job, _) in self.running.items():
            self.observer.job_running(job)
            late = time.monotonic() - job.started - job.seconds
            if late > GRACE_SECONDS:
                _signal_group(pid, signal.SIGKILL)
            elif late > 0 and not job.timed_out:
                job.timed_out = True
                _signal_group(pid, signal.SIGTERM)

    def _end_descendants(self) -> None:
        """Interrupted jobs get some time to remove their servers and folders. Killing a child hands us its children."""
        for pid in self.running:
            _signal_group(pid, signal.SIGTERM)
        kill_from = time.monotonic() + (GRACE_SECONDS if self.running else 0)
        with contextlib.suppress(ChildProcessError):
            while time.monotonic() < kill_from + KILL_SECONDS:          # a child of sudo cannot be killed
                if os.waitpid(-1, os.WNOHANG)[0]:
                    continue
                for pid in _children() if time.monotonic() >= kill_from else []:
                    with contextlib.suppress(PermissionError):
                        os.kill(pid, signal.SIGKILL)
                time.sleep(POLL_SECONDS)
