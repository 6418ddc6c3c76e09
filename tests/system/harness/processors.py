"""processors.py - reads from /proc who has used the processors, and how much of their time is left for more tests."""
import contextlib
import os
from collections.abc import Iterator
from typing import NamedTuple

TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")


class Process(NamedTuple):
    pid: int
    parent: int
    seconds: float              # the processor time of all its threads
    is_background: bool         # it runs at idle priority


def processes() -> Iterator[Process]:
    for name in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{name}/stat", "rb", buffering=0) as f:
                fields = f.read(1024).rpartition(b")")[2].split()
        except OSError:         # it has ended
            continue
        yield Process(int(name), int(fields[1]), (int(fields[11]) + int(fields[12])) / TICKS_PER_SECOND, int(fields[38]) == os.SCHED_IDLE)


class Usage(NamedTuple):
    """Counters that only grow. The difference between two readings describes the time between them."""
    idle_seconds: float                     # of the processors that this process may use
    background_seconds: dict[int, float]    # of each process that gives way to this one
    throttled: int                          # how often the container has used up its quota

    def spare_seconds_since(self, earlier: "Usage") -> float:
        """The processor time that further tests could have had without delaying anything of their own priority."""
        if self.throttled > earlier.throttled:
            return 0
        background = sum(seconds - earlier.background_seconds.get(pid, 0) for pid, seconds in self.background_seconds.items())
        return self.idle_seconds - earlier.idle_seconds + background


def _times_throttled() -> int:
    for path in ("/sys/fs/cgroup/cpu.stat", "/sys/fs/cgroup/cpu/cpu.stat"):
        with contextlib.suppress(OSError), open(path) as f:
            return sum(int(line.split()[1]) for line in f if line.startswith("nr_throttled "))
    return 0


def usage() -> Usage:
    allowed = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    with open("/proc/stat") as f:
        idle = sum(int(words[4]) + int(words[5]) for words in map(str.split, f) if words[0] in allowed)       # idle and iowait
    has_priority = os.sched_getscheduler(0) != os.SCHED_IDLE
    return Usage(idle / TICKS_PER_SECOND, {p.pid: p.seconds for p in processes() if p.is_background and has_priority}, _times_throttled())
