"""run.py - plays rounds of faults under a workload, and judges the history."""
import contextlib
import os
from collections.abc import Iterable, Iterator

from harness.runner import equal, true
from history import checker, records
from history.clients import Workload
from history.faults import Faults, Round

ROUNDS_PER_STAGE = 20
THROTTLED_SECONDS = 0.2     # a pause between a client's operations at which several stages fit on one processor


def long_runs() -> list[tuple[int, int]]:
    """The number and the rounds of each test that CAIRN_FAULTS asks for."""
    wanted = int(os.environ.get("CAIRN_FAULTS", "0"))
    return [(number, min(ROUNDS_PER_STAGE, wanted - done)) for number, done in enumerate(range(0, wanted, ROUNDS_PER_STAGE), 1)]


@contextlib.contextmanager
def saved_on_failure(workload: Workload, folder: str) -> Iterator[None]:
    try:
        yield
    except BaseException:
        records.save(list(workload.history), os.path.join(folder, "history"))
        raise


def anomalies_of(faults: Faults, workload: Workload) -> list[checker.Anomaly]:
    workload.read_finally()
    found = checker.check(workload.history)
    unknown = sum(o.outcome is records.Outcome.UNKNOWN for o in workload.history)
    reads = sum(o.action in (records.Action.RANGE, records.Action.GET) for o in workload.history)
    print(f"      {faults.counts.total()} faults ({faults.outlasted} lasting), {faults.stage.failovers} failovers, "
          f"{faults.slots_moved} slots moved, {workload.count()} acknowledged writes, {unknown} with unknown outcome, {reads} reads, "
          f"{len(found)} anomalies")
    return found


def no_anomalies(faults: Faults, workload: Workload) -> None:
    found = anomalies_of(faults, workload)
    true(not found, checker.summary(found))
    equal(workload.problems, [], "unexpected replies")
    true(faults.counts["full_disk"] > 0 or not workload.met_full_disk, "no write is refused for lack of space unless a disk was full")


def play(faults: Faults, workload: Workload, rounds: Iterable[Round]) -> None:
    with workload:
        workload.wait_for_writes()
        faults.run(rounds, workload.wait_for_writes)
    print("      " + ", ".join(f"{name} {count}" for name, count in sorted(faults.counts.items())))
    no_anomalies(faults, workload)
