"""Disasters, promotions and switchovers under recorded writers, over a long link that loses packets (history/README.md)."""
import functools
import os
import random
from typing import Any

from harness.regions import RegionCluster, RegionGroup
from harness.runner import test
from harness.seed import seed_of
from harness.wide_link import WideLink
from history.region_rounds import Round, Rounds, random_round

ROUNDS_PER_TEST = 5
OPTIONS = {"workers": 1, "cluster_node_timeout": 10000, "sync_replica_timeout": 5000}
CLUSTER = functools.partial(RegionCluster, replicas=1, copies=2, cluster_replica_validity_factor=0, cluster_allow_replica_migration="no")
KINDS: dict[str, Any] = {"asynchronous cluster": CLUSTER, "synchronous cluster": functools.partial(CLUSTER, synchronous=True),
                         "group": RegionGroup, "group with witnesses": functools.partial(RegionGroup, witnesses=1)}


def play(kind: str, rng: random.Random, rounds: list[Round], **options: Any) -> None:
    with WideLink(80, 0.01, rng.randrange(1 << 30)) as link, KINDS[kind](link=link, **{**OPTIONS, **options}) as regions:
        Rounds(regions, rng).play(rounds)


@test("an asynchronous cluster that is cut off during slot moves loses only its latest writes, and none on the way back", seconds=600)
def _() -> None:
    # On a busy machine a replica might take over by itself, and lose writes at a moment that the checker does not know.
    play("asynchronous cluster", random.Random(seed_of(1)), [Round("cut", moves=True, laggard=True)], copies=1,
         cluster_replica_no_failover="yes")


@test("a synchronous cluster that dies during slot moves and a failover loses only its latest writes", seconds=600)
def _() -> None:
    play("synchronous cluster", random.Random(seed_of(2)), [Round("kill", moves=True, failover="forced")])


@test("a group that is cut off during a failover loses only its latest writes", seconds=600)
def _() -> None:
    play("group with witnesses", random.Random(seed_of(3)), [Round("cut", failover="planned")])


def register_long_run(number: int, count: int) -> None:
    kind = list(KINDS)[number % len(KINDS)]

    @test(f"long run, regions {number + 1}: {kind}, {count} rounds", seconds=1800)
    def _() -> None:
        rng = random.Random(f"{seed_of(4)} {number}")
        play(kind, rng, [random_round(rng, "cluster" in kind) for _ in range(count)], cluster_node_timeout=3000, sync_replica_timeout=1000)


WANTED = int(os.environ.get("CAIRN_DISASTERS", "0"))
for done in range(0, WANTED, ROUNDS_PER_TEST):
    register_long_run(done // ROUNDS_PER_TEST, min(ROUNDS_PER_TEST, WANTED - done))
