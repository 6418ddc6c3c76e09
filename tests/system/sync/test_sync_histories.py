"""Histories of real clients on a cluster under faults: with synchronous replication they have no anomaly, and without it they do.

CAIRN_FAULTS=N adds tests with N rounds of faults in all. history/README.md describes the method.
"""
import contextlib
import itertools
import os
import random
from collections.abc import Callable, Iterable, Iterator

from harness.netns import Network
from harness.replicas import offset
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import wait_until
from harness.shards import role
from history import checker, records
from history.clients import Workload
from history.faults import Faults, Round
from history.stage import Stage

ROUNDS_PER_CLUSTER = 24


@contextlib.contextmanager
def cluster(seed: int, synchronous: bool, **options: object) -> Iterator[tuple[Faults, Workload]]:
    rng = random.Random(seed)
    with Network(6) as network, Stage(network, rng, synchronous, **options) as stage:
        workload = Workload(stage.nodes, stage.spread_tags(2), seed)
        try:
            yield Faults(stage, workload.tags, rng, workload.hurry), workload
        except BaseException:
            records.save(list(workload.history), os.path.join(stage.folder, "history"))
            raise


def anomalies_of(faults: Faults, workload: Workload) -> list[checker.Anomaly]:
    workload.read_finally()
    found = checker.check(workload.history)
    unknown = sum(o.outcome is records.Outcome.UNKNOWN for o in workload.history)
    reads = sum(o.action in (records.Action.RANGE, records.Action.GET) for o in workload.history)
    print(f"      {faults.counts.total()} faults, {faults.stage.failovers} failovers, {faults.slots_moved} slots moved, "
          f"{workload.count()} acknowledged writes, {unknown} with unknown outcome, {reads} reads, {len(found)} anomalies")
    return found


def no_anomalies(faults: Faults, workload: Workload) -> None:
    found = anomalies_of(faults, workload)
    true(not found, checker.summary(found))
    equal(workload.problems, [], "unexpected replies")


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


def play(seed: int, rounds: Callable[[Faults], Iterable[Round]]) -> None:
    with cluster(seed, synchronous=os.environ.get("CAIRN_SYNC") != "no") as (faults, workload):
        with workload:
            workload.wait_for_writes()
            faults.run(rounds(faults), workload.wait_for_writes)
        print("      " + ", ".join(f"{name} {count}" for name, count in sorted(faults.counts.items())))
        no_anomalies(faults, workload)


@test("with synchronous replication a kill, a pause, a partition, a power cut, a wiped disk and a slot move cause no anomaly", seconds=300)
def _() -> None:
    play(seed_of(1), lambda f: [*map(f.alone, [f.kill, f.pause, f.partition, f.wide_power_cut]), f.wipe_data, f.migrate_slot])


def add_long_test(number: int, rounds: int) -> None:
    @test(f"long run, cluster {number:03}: {rounds} rounds of random faults cause no anomaly", seconds=600)
    def _() -> None:
        play(seed_of(1) * 1000 + number, lambda faults: itertools.islice(faults.rounds(), rounds))


_wanted = int(os.environ.get("CAIRN_FAULTS", "0"))
for _number, _done in enumerate(range(0, _wanted, ROUNDS_PER_CLUSTER), 1):
    add_long_test(_number, min(ROUNDS_PER_CLUSTER, _wanted - _done))
