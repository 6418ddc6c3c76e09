"""Histories of real clients on a cluster under faults: with synchronous replication they have no anomaly, and without it they do.

CAIRN_FAULTS=N adds tests with N rounds of faults in all. history/README.md describes the method.
"""
import contextlib
import itertools
import os
import random
from collections.abc import Iterator

from harness.netns import Network
from harness.replicas import offset
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import wait_until
from harness.shards import role
from history import checker, records
from history.clients import PAUSE_SECONDS, Workload
from history.faults import Faults
from history.lasting import LastingFaults
from history.run import THROTTLED_SECONDS, anomalies_of, long_runs, no_anomalies, play, saved_on_failure
from history.stage import Stage

SYNCHRONOUS = os.environ.get("CAIRN_SYNC") != "no"


@contextlib.contextmanager
def cluster(seed: int, synchronous: bool, pause_seconds: float = PAUSE_SECONDS, **options: object) -> Iterator[tuple[Faults, Workload]]:
    rng = random.Random(seed)
    with Network(6) as network, Stage(network, rng, synchronous, **options) as stage:
        workload = Workload(stage.nodes, stage.spread_tags(2), seed, pause_seconds)
        with saved_on_failure(workload, stage.folder):
            yield Faults(stage, workload.tags, rng, workload.hurry), workload


def master_dies_while_its_replica_is_cut_off(faults: Faults, workload: Workload) -> None:
    """The master acknowledges writes that its replica does not get, and dies. An asynchronous replica then takes over."""
    stage = faults.stage
    with workload:
        workload.wait_for_writes()
        while True:
            stage.settle()
            master, replica = stage.shards[0]
            with faults.during(faults.cut_shard, master):
                before = workload.count(node=master)
                wait_until(lambda: workload.count(node=master) > before + 40 or role(master) != "master", 60, "the master goes on alone")
                if role(master) != "master":        # a busy machine has caused a failover
                    continue
                with faults.during(faults.kill, master):
                    if stage.synchronous:
                        faults.hold()
                    else:
                        wait_until(lambda: role(replica) == "master", 60, "the replica takes over")
            break
        stage.settle()
        workload.wait_for_writes()


@test("without synchronous replication the checker finds the writes that a failover loses", seconds=240)
def _() -> None:
    with cluster(seed_of(1), synchronous=False) as (faults, workload):
        master_dies_while_its_replica_is_cut_off(faults, workload)
        kinds = {anomaly.kind for anomaly in anomalies_of(faults, workload)}
        true(checker.Kind.LOST in kinds, f"it found only {kinds}")


@test("with synchronous replication the same failure causes no anomaly", seconds=240)
def _() -> None:
    with cluster(seed_of(1), synchronous=True) as (faults, workload):
        master_dies_while_its_replica_is_cut_off(faults, workload)
        no_anomalies(faults, workload)


def replicated_appends(stage: Stage, workload: Workload) -> set[tuple[str, str]]:
    """The keys and values of the appends that have been acknowledged so far. When it returns, the replicas have them too."""
    appends = {(o.key, str(o.value)) for o in list(workload.history)
               if o.action is records.Action.APPEND and o.outcome is records.Outcome.OK}
    for master, replica in stage.shards:
        end = offset(master)
        wait_until(lambda: offset(replica) >= end, 60, "the replica catches up")
    return appends


def missing_appends(stage: Stage, appends: set[tuple[str, str]]) -> set[tuple[str, str]]:
    found: set[tuple[str, str]] = set()
    keys = sorted({key for key, _ in appends})
    for master, _ in stage.shards:
        with master.connect() as c:
            for key, (kind, elements) in zip(keys, c.pipeline([("LRANGE", key, 0, -1) for key in keys])):
                found.update((key, element.decode()) for _, element in (elements if kind == "*" else []))
    return appends - found


@test("without synchronous replication, masters that return empty or exchange their addresses lose no replicated write", seconds=300)
def _() -> None:
    with cluster(seed_of(1), synchronous=False, cluster_node_timeout=4000) as (faults, workload), workload:
        stage = faults.stage
        for fault in (lambda: faults.wipe_folder(at_once=True), faults.exchange_addresses, lambda: faults.wipe_data(at_once=True)):
            before = workload.count()
            wait_until(lambda: workload.count() > before + 200, 60, "the clients write")
            appends = replicated_appends(stage, workload)
            appends -= missing_appends(stage, appends)        # an earlier fault may have taken them before they were replicated
            fault()
            true(len(appends) > 0, "there is something to lose")
            equal(missing_appends(stage, appends), set())


@test("with synchronous replication a kill, a pause, a partition, a power cut, a wiped disk and a slot move cause no anomaly", seconds=300)
def _() -> None:
    with cluster(seed_of(1), SYNCHRONOUS) as (f, workload):
        play(f, workload, [*map(f.alone, [f.kill, f.pause, f.partition, f.wide_power_cut]), f.wipe_data, f.migrate_slot])


@test("a cluster serves again by itself, without anomalies, during sick disks, a crash loop, blocked ports and lost zones", seconds=600)
def _() -> None:
    with cluster(seed_of(1), True, THROTTLED_SECONDS, sync_replica_timeout=3000) as (faults, workload):
        lasting = LastingFaults(faults, workload)
        play(faults, workload, [*lasting.of_masters(), lasting.one_zone_after_another])


def add_long_test(number: int, rounds: int) -> None:
    @test(f"long run, cluster {number:03}: {rounds} rounds of random faults cause no anomaly", seconds=900)
    def _() -> None:
        with cluster(seed_of(1) * 1000 + number, SYNCHRONOUS, THROTTLED_SECONDS) as (faults, workload):
            lasting = LastingFaults(faults, workload)
            play(faults, workload, itertools.islice(faults.rounds([*lasting.kinds(), lasting.one_zone_after_another]), rounds))


for _number, _rounds in long_runs():
    add_long_test(_number, _rounds)
