"""results.py - reads the logs of jobs, counts their tests, and prints the progress and the summary of a run.

A job's `form` says what its log holds:

    status    nothing to count: the job is one test, which passes if the exit status is 0
    setup     the same, but success is not counted as a test
    check     the output of a Check program
    totals    a line for each test and "N passed, N failed[, N skipped]" at the end; only what did not pass is shown
    live      the same, and every line is shown as it appears
    ahead     work for a later run: nothing is counted, not even a failure

Compiled headers and linted files are not tests. Their job counts as one test, and their numbers are reported on a line of their own.
Whatever the log says, a counted job that ran out of time or ended with another status than 0 counts at least one failure.
"""
from __future__ import annotations

import fnmatch
import json
import re
import time

from progress import Progress, measured_in
from record import Key
from scheduler import Job, Queue, Step

TOTALS = re.compile(r"^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$", re.M)
CHECK_TOTALS = re.compile(r"Checks: (\d+), Failures: (\d+), Errors: (\d+)")
TIMED_TEST = re.compile(r"^(?:ok  |FAIL)  (.*) \((\d+\.\d) s\)$", re.M)
SKIPPED_TEST = re.compile(r"^skip  (.*)$", re.M)
TROUBLE = re.compile(r"\berror\b|\bError\b|ERROR|FAILED|SUMMARY|undefined|Test unit|:[FE]:")
FAILED_TEST = re.compile(r"^FAIL  .*(?:\n {6}.*){0,8}", re.M)      # with the first lines of its reason
SAVED = ("passed", "failed", "skipped", "checked", "failures", "skips", "times")
SLOWEST_SHOWN = 10
REFERENCE_CORES = 2             # a test that must run alone occupies this many for its whole time
REPEATED_FAILURES_MAX = 5       # of each job, in the summary


def read_list(path: str) -> list[str]:
    """The lines of a file, without comments and empty ones."""
    with open(path, encoding="utf-8-sig", errors="replace") as f:
        return [line for line in map(str.strip, f) if line and not line.startswith("#")]


def _log_bytes(job: Job, start: int = 0) -> bytes:
    try:
        with open(job.log, "rb") as f:
            f.seek(start)
            return f.read()
    except FileNotFoundError:       # somebody removed build/; a log without totals is a failure
        return b""


class Results:
    def __init__(self, expected_skips: list[str] | None) -> None:
        """expected_skips: patterns for "group: name: reason", and any other skip is a failure. None: every skip is allowed."""
        self.expected_skips = expected_skips
        self.began = time.monotonic()
        self.passed = self.failed = self.skipped = 0
        self.checked: dict[str, int] = {}       # by Job.counts
        self.times: list[dict] = []             # of each step, with its jobs
        self.failures: list[str] = []
        self.skips: list[str] = []
        self.durations: list[tuple[float, str]] = []
        self.shown_bytes: dict[Job, int] = {}
        self.costs: dict[Key, float] = {}       # the CPU seconds of what has passed
        self.notes: list[str] = []              # lines for the summary
        self.progress: Progress | None = None

    def fail(self, what: str, count: int = 1) -> None:
        self.failed += count
        self.failures.append(what)
        print(f"FAIL  {what}")

    def count_check(self, title: str, complaint: str) -> None:
        if complaint:
            self.fail(f"{title}: {complaint}")
        else:
            self.passed += 1
            print(f"ok    {title}")

    def count_skip(self, job_name: str, what: str) -> None:
        if self.expected_skips is None or any(fnmatch.fnmatchcase(what, pattern) for pattern in self.expected_skips):
            self.skipped += 1
            self.skips.append(f"{what} [{job_name}]")
        else:
            self.fail(f"{job_name}: a skip that is not in tests/expected-skips.txt: {what}")

    # ---- What the scheduler reports ----

    def time_passed(self) -> None:
        if self.progress:
            self.progress.show()

    def job_running(self, job: Job) -> None:
        if job.form != "live":
            return
        if job not in self.shown_bytes:
            print(f"\n== {job.name} ({job.started - self.began:.0f} s)")
        fresh = _log_bytes(job, self.shown_bytes.setdefault(job, 0))
        if not job.ended:
            fresh = fresh[:fresh.rfind(b"\n") + 1]
        self.shown_bytes[job] += len(fresh)
        for line in fresh.decode(errors="replace").splitlines():
            if not TOTALS.match(line):
                print(line)

    def job_ended(self, job: Job) -> bool:
        if job.form == "ahead":
            return True
        self.job_running(job)
        text, failed_before = _log_bytes(job).decode(errors="replace"), self.failed
        read = {"status": self._read_status, "setup": self._read_status, "check": self._read_check,
                "totals": self._read_totals, "live": self._read_totals}[job.form]
        note = read(job, text)
        if self.failed > failed_before:
            return False
        if note is None or job.status not in job.good_statuses or job.timed_out:
            lines = text.splitlines()
            for line in [*[line for line in lines[:-10] if TROUBLE.search(line)][:15], *lines[-10:]]:
                print("      " + line[:300])
            how = f"took longer than {job.seconds:.0f} s" if job.timed_out else f"ended with status {job.status}"
            self.fail(f"{job.name}: {how}{' and counted no tests' if note is None else ''} (see {job.log})")
            return False
        self.passed += job.form == "status" or bool(job.counts)
        print(f"ok    {job.name}{': ' + note if note else ''} ({job.ended - job.started:.1f} s, CPU {job.cpu_seconds:.1f} s)")
        return True

    def step_left_out(self, step: Step, why: str) -> None:
        self.fail(f"{step.name}: not run, because {why}")

    # ---- Logs. Each reader counts, and returns a note for the job's line, or None if the log lacks its totals. ----

    def _read_status(self, job: Job, text: str) -> str | None:
        return (re.findall(job.summary, text, re.M) or [""])[-1] if job.summary else ""

    def _read_check(self, job: Job, text: str) -> str | None:
        suites = [[int(number) for number in found] for found in CHECK_TOTALS.findall(text)]
        checks, failed = sum(suite[0] for suite in suites), sum(suite[1] + suite[2] for suite in suites)
        self.passed += checks - failed
        self.durations.append((job.ended - job.started, job.name))
        if failed:
            for line in re.findall(r"^.*:[FE]:.*$", text, re.M)[:10]:
                print("      " + line)
            self.fail(f"{job.name}: {failed} of {checks} (see {job.log})", failed)
        return str(checks) if checks else None

    def _read_totals(self, job: Job, text: str) -> str | None:
        if job.form == "totals":
            for line in text.splitlines():
                if not line.startswith("ok ") and not TOTALS.match(line):
                    print(line)
        self.durations += [(float(seconds), f"{name} [{job.name}]") for name, seconds in TIMED_TEST.findall(text)]
        totals = TOTALS.findall(text)
        if not totals:
            return None
        passed, failed, skipped = (int(number or 0) for number in totals[-1])
        if job.counts:
            self.checked[job.counts] = self.checked.get(job.counts, 0) + passed + failed
        else:
            self.passed += passed
        if failed:
            self.fail(f"{job.name}: {failed} of them (see {job.log})", failed)
            for found in FAILED_TEST.findall(text)[:REPEATED_FAILURES_MAX]:     # the end of a long run may be all that a reader gets
                self.failures += ["  " + line[:300] for line in found.splitlines()]
        named = [re.sub(r" \(\d+\.\d s\):", ":", line, count=1) for line in SKIPPED_TEST.findall(text)]
        for what in named + ["a test that the log does not name"] * (skipped - len(named)):
            self.count_skip(job.name, what)
        return str(passed)

    # ---- The record of a run ----

    def record_times(self, steps: list[Step]) -> None:
        def times_of(name: str, jobs: list[Job]) -> dict:
            start, end = min(job.started for job in jobs), max(job.ended for job in jobs)
            return {"name": name, "start": round(start - self.began, 2), "elapsed": round(end - start, 2),
                    "cpu": round(sum(job.cpu_seconds for job in jobs), 2)}

        for step in steps:
            if ended := [job for job in step.jobs or [] if job.ended]:
                self.times.append({**times_of(step.name, ended), "jobs": [times_of(job.name, [job]) for job in ended]})
            for job in ended:
                self._record_costs(job, step.queue == Queue.ALONE)

    def _record_costs(self, job: Job, alone: bool) -> None:
        """A build can take several jobs, in both tiers, and costs their sum."""
        if job.costs_file:
            self.costs |= {key: max(cpu, REFERENCE_CORES * wall if alone else 0) for key, cpu, wall, result in measured_in(job)
                           if result == "passed"}
        elif job.passed:
            self.costs[job.keys[0]] = self.costs.get(job.keys[0], 0) + job.cpu_seconds

    def save(self, path: str, contents: str) -> None:
        """contents: says which tests have run, for continue_from()."""
        with open(path, "w") as f:
            json.dump({"contents": contents, "elapsed": round(time.monotonic() - self.began, 2),
                       **{name: getattr(self, name) for name in SAVED},
                       "costs": [[*key, round(seconds, 2)] for key, seconds in self.costs.items()]}, f, indent=1)

    def continue_from(self, path: str, contents: str) -> None:
        """Starts from the counts, the failures and the clock of the run that saved this file."""
        try:
            with open(path) as f:
                saved = json.load(f)
            if saved["contents"] != contents:
                raise ValueError(f"they are of {saved['contents']!r}, not of {contents!r}")
            vars(self).update({name: saved[name] for name in SAVED})
            self.costs = {(suite, name): seconds for suite, name, seconds in saved["costs"]}
            self.began -= saved["elapsed"]
        except (OSError, ValueError, KeyError) as e:
            self.fail(f"the results of the previous run cannot be read from {path}: {e}")

    # ---- The end ----

    def _print_times(self) -> None:
        print(f"\n{'step':<44}{'start':>8}{'elapsed':>9}{'CPU':>7}  (seconds; steps overlap)")
        for step in sorted(self.times, key=lambda step: step["start"]):
            print("{name:<44}{start:8.0f}{elapsed:9.0f}{cpu:7.0f}".format(**step))
        if self.durations:
            print("\nslowest tests:")
        for seconds, name in sorted(self.durations, reverse=True)[:SLOWEST_SHOWN]:
            print(f"{seconds:7.1f} s  {name}")

    def print_summary(self) -> None:
        self._print_times()
        for title, lines in (("skipped", self.skips), ("failed", self.failures)):
            if lines:
                print(f"\n{title}:\n  " + "\n  ".join(lines))
        print(f"\ntook {time.monotonic() - self.began:.0f} s, CPU {sum(step['cpu'] for step in self.times):.0f} s; logs are in build/logs")
        for line in self.notes:
            print(line)
        if self.checked:
            print("checked besides the tests: " + ", ".join(f"{count} {what}" for what, count in sorted(self.checked.items())))
        print(f"{self.passed} passed, {self.failed} failed" + (f", {self.skipped} skipped" if self.skipped else ""))
