"""Histories of real clients on a replica group under faults, through its data ports and its proxy ports.

CAIRN_FAULTS=N adds tests with N rounds of faults in all. history/README.md describes the method.
"""
import contextlib
import itertools
import random
from collections.abc import Iterator

from harness.netns import Network
from harness.runner import test, true
from harness.seed import seed_of
from history.clients import Workload
from history.group import GroupFaults, GroupStage, group_workload
from history.lasting import LastingFaults
from history.run import THROTTLED_SECONDS, long_runs, play, saved_on_failure

LAYOUTS = [(3, 0), (3, 1), (3, 0), (3, 1), (5, 2)]      # nodes, and how many of them hold no data


@contextlib.contextmanager
def group(seed: int, nodes: int, witnesses: int) -> Iterator[tuple[GroupFaults, Workload]]:
    rng = random.Random(seed)
    with Network(nodes) as network:
        stage = GroupStage(network, rng, witnesses)
        workload = group_workload(stage, seed, THROTTLED_SECONDS)
        with stage, saved_on_failure(workload, stage.folder):
            yield GroupFaults(stage, workload.tags, rng, workload.hurry), workload


@test("in a group an isolated master, a hung disk, a pause, a power cut, a wiped node and FAILOVER cause no anomaly", seconds=400)
def _() -> None:
    with group(seed_of(1), 3, 0) as (f, workload):
        play(f, workload, [*map(LastingFaults(f, workload).replaced, [f.isolation, f.hung_disk, f.pause]),
                           f.alone(f.wide_power_cut), f.wipe_folder, f.alone(f.planned_failover)])
        true(all(workload.count(node=port) > 0 for port in workload.nodes), "writes were acknowledged through every proxy port")


def add_long_test(number: int, rounds: int) -> None:
    @test(f"long run, group {number:03}: {rounds} rounds of random faults cause no anomaly", seconds=900)
    def _() -> None:
        with group(seed_of(1) * 1000 + number, *LAYOUTS[number % len(LAYOUTS)]) as (faults, workload):
            play(faults, workload, itertools.islice(faults.rounds(LastingFaults(faults, workload).kinds()), rounds))


for _number, _rounds in long_runs():
    add_long_test(_number, _rounds)
