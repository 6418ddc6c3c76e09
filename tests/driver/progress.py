"""progress.py - prints how far a run has come, at regular intervals. The share that is done is measured in recorded costs."""
from __future__ import annotations

import os
import re
import time

from record import Key, Row
from scheduler import Job, Step

INTERVAL_SECONDS = 20
NINJA_STATUS = re.compile(rb"^\[(\d+)/(\d+)\] ", re.M)
LOG_TAIL_BYTES = 4096


def measured_in(job: Job) -> list[tuple[Key, float, float, str]]:
    """The key, the CPU time, the elapsed time and the result of each system test that the job has finished."""
    try:
        with open(job.costs_file, encoding="utf-8") as f:
            rows = [line[:-1].split("\t") for line in f if line.endswith("\n")][1:]
    except OSError:
        return []
    return [((job.keys[0][0], name), float(cpu), float(wall), result) for cpu, _, _, wall, result, name in rows]


def _ninja_status(job: Job) -> tuple[int, int] | None:
    try:
        with open(job.log, "rb") as f:
            f.seek(max(0, os.fstat(f.fileno()).st_size - LOG_TAIL_BYTES))
            found = NINJA_STATUS.findall(f.read())
    except OSError:
        return None
    return (int(found[-1][0]), int(found[-1][1])) if found and int(found[-1][1]) else None


def _clock(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


class Progress:
    def __init__(self, steps: list[Step], rows: dict[Key, Row], keys: set[Key], began: float) -> None:
        """keys: everything that the steps will install, build and test."""
        self.steps, self.rows, self.began = [step for step in steps if not step.optional], rows, began
        self.total = self._seconds(list(keys))
        self.shown = time.monotonic()

    def _seconds(self, keys: list[Key]) -> float:
        return sum(self.rows[key].seconds for key in keys if key in self.rows)

    def _state_of(self, step: Step) -> tuple[float, str]:
        """The recorded seconds that a step has done, and its count of files or tests."""
        jobs = step.jobs or []
        ended = [job for job in jobs if job.ended]
        done = self._seconds([key for job in ended for key in job.keys])
        if len(jobs) != 1:
            return done, f" {len(ended)}/{len(jobs)}"
        job = jobs[0]
        if job.started and not job.ended and job.costs_file:
            finished = [key for key, *_ in measured_in(job)]
            return self._seconds(finished), f" {len(finished)}/{len(job.keys)}"
        if job.started and not job.ended and (status := _ninja_status(job)):
            return self._seconds(job.keys) * status[0] / status[1], f" {status[0]}/{status[1]}"
        return done, ""

    def show(self) -> None:
        if time.monotonic() - self.shown < INTERVAL_SECONDS:
            return
        self.shown = time.monotonic()
        states = [(step, *self._state_of(step)) for step in self.steps]
        running = [step.name + count for step, _, count in states if any(job.started and not job.ended for job in step.jobs or [])]
        share = f"{100 * sum(done for _, done, _ in states) / self.total:.0f} % done" if self.total else "running"
        print(f"----  {share} after {_clock(self.shown - self.began)}: {'; '.join(running)}")
