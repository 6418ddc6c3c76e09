"""costs.py - measures what each test costs, records it in a file, and lists the most expensive tests."""
import os
import time
from typing import NamedTuple

from harness import processors

SHOWN = 10
COLUMNS = ("cpu_s", "runner_cpu_s", "programs_cpu_s", "wall_s", "result", "test")


class Cost(NamedTuple):
    """All fields are in seconds."""
    wall: float = 0
    runner: float = 0           # the processor time of the test's Python code
    programs: float = 0         # the processor time of the servers and tools that it has started

    @property
    def cpu(self) -> float:
        return self.runner + self.programs

    def since(self, earlier: "Cost") -> "Cost":
        return Cost(*(max(0, now - then) for now, then in zip(self, earlier)))


def has_children() -> bool:
    try:
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return False
    return True


def so_far() -> Cost:
    """The kernel adds a child's time to its parent's only after the child has ended, so servers that still run are looked up."""
    times, own = os.times(), os.getpid()
    running = sum(p.seconds for p in processors.processes() if p.parent == own) if has_children() else 0
    return Cost(time.monotonic(), times.user + times.system, times.children_user + times.children_system + running)


class Record:
    """The costs of one run. Each line is written at once, so an interrupted run leaves its figures too."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.rows: list[tuple[Cost, str]] = []
        os.makedirs(os.path.dirname(os.path.abspath(path)), exist_ok=True)
        with open(path, "w", encoding="utf-8") as f:
            print(*COLUMNS, sep="\t", file=f)

    def add(self, name: str, result: str, cost: Cost) -> None:
        self.rows.append((cost, name))
        with open(self.path, "a", encoding="utf-8") as f:
            print(*(f"{seconds:.2f}" for seconds in (cost.cpu, cost.runner, cost.programs, cost.wall)), result, name, sep="\t", file=f)

    def summary(self) -> str:
        total = Cost(*map(sum, zip(*(cost for cost, _ in self.rows))))
        rows = [*sorted(self.rows, key=lambda row: -row[0].cpu)[:SHOWN], (total, f"all, as listed in {os.path.relpath(self.path)}")]
        return "\n".join([f"{'CPU s':>9} {'in Python':>9} {'wall s':>9}  the most expensive tests",
                          *(f"{cost.cpu:9.1f} {cost.runner:9.1f} {cost.wall:9.1f}  {name[:108]}" for cost, name in rows)])
