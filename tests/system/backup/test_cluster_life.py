"""A cluster's random life is restored to random moments. CAIRN_LIVES=N repeats the events of the life N times."""
import glob
import json
import os
import random
from typing import Any

from harness import dump
from harness.cluster import Cluster
from harness.life import Life, Period
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server
from harness.snapshots import Repository, archived, archiving, need_tool, utc

MOMENTS = 20
HEARD_S = 1  # how long before its death a replica may last have heard from its master
EVENTS = ["planned_failover", "crash", "reshard", "reshard_key_by_key", "add_master", "remove_master", "backup", "drill", "repository_away"]
MOVES = {"reshard", "reshard_key_by_key", "add_master", "remove_master"}
ENDS = {"crash", "planned_failover", "repository_away", "remove_master"}


def events(rng: random.Random) -> list[str]:
    """Each once. A master is added before one is removed, so that three are always left to vote."""
    order = rng.sample(EVENTS, len(EVENTS))
    first, second = sorted([order.index("add_master"), order.index("remove_master")])
    order[first], order[second] = "add_master", "remove_master"
    return order


def restore(repository: Repository, target: Server, period: Period, at: float) -> str:
    """The reason if the restore is refused; otherwise it must be exact."""
    with target.connect() as c:
        c.must("FLUSHALL")
        process = repository.start("restore", "--into-empty", f"--port={target.port}", f"--until={utc(at)}", "latest")
        text = "".join(process.communicate(timeout=240))
        if process.returncode != 0:
            equal(process.returncode, 1, text)
            return text
        equal(dump.differences(period.content, dump.dump(c)), [], f"{utc(at)}, during {period.event}")
    return ""


def within(ranges: list[Any], at: float) -> list[Any]:
    return [r for r in ranges if r["from_ms"] <= round(at * 1000) <= r["to_ms"]]


def has_cause(gap: Any, periods: list[Period]) -> bool:
    """The causes in this life are a master that ends before it has archived a move of its slots, and a link that ends in a reset."""
    begin, end = gap["from_ms"] / 1000, gap["to_ms"] / 1000
    if "may not have received" in gap["reason"] and any(p.was_reset and p.begin - HEARD_S <= begin and end <= p.end for p in periods):
        return True
    return any(move.event in MOVES and begin <= move.end and end >= move.begin and ending.event in ENDS and end <= ending.end
               for at, move in enumerate(periods) for ending in periods[at:])


@test("a cluster's random life is restored to twenty moments, each exactly or with the true reason why not", seconds=900)
def _() -> None:
    need_tool()
    rng, repository = random.Random(seed_of(27)), Repository()
    with Cluster(6, replicas=1, **archiving(repository)) as cluster:
        life = Life(cluster, repository, rng)
        try:
            for event in ["backup", "reshard", "backup"]:
                life.live_through(event)
            for _ in range(int(os.environ.get("CAIRN_LIVES", "1"))):
                for event in events(rng):
                    life.live_through(event)
            repository.run("prune", f"--keep-last={len(repository.names()) - 1}")
            archived(*life.masters(), *life.removed)
        finally:
            for node in life.removed:
                node.__exit__()
    listed = json.loads(repository.run("list", "--json"))
    owner, = [o for o in listed["owners"] if o["origin"] == "original"]
    oldest = listed["backups"][0]["time_ms"] / 1000
    for gap in owner["gaps"]:
        if gap["from_ms"] / 1000 < life.periods[-1].end:
            true(has_cause(gap, life.periods), f"a gap without a cause: {gap} in {[(p.event, utc(p.begin)) for p in life.periods]}")
    true("status:ok" in repository.run("verify"), "the repository is whole")
    moments = [(p, round(rng.uniform(p.begin, p.end), 3)) for p in (life.periods * MOMENTS)[:max(MOMENTS, len(life.periods))]]
    with Server() as target:
        for period, at in moments:
            reason, gaps = restore(repository, target, period, at), within(owner["gaps"], at)
            true((reason == "") == bool(within(owner["restorable"], at)), f"list and restore disagree about {utc(at)}: {reason}")
            true(reason == "" or ("no backup from before" in reason if at < oldest else gaps), f"{utc(at)}, {period.event}: {reason}")
        lost = rng.choice(sorted(glob.glob(os.path.join(repository.path, "log", "*", "*.log"))))
        os.unlink(lost)
        for period, at in rng.sample([(p, at) for p, at in moments if within(owner["restorable"], at)], 2):
            reason = restore(repository, target, period, at)
            true(reason == "" or os.path.dirname(lost) in reason or "has a gap" in reason, f"without {lost}: {reason}")
