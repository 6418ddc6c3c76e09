"""Power cuts: what no fsync made durable is gone (tests/power), and a ledger says what must not be."""
import contextlib
import os
import random

from harness.ledger import Ledger
from harness.powercut import PoweredServer
from harness.runner import equal, skip, test, true
from harness.seed import seed
from harness.server import DidNotStart, subject_is_redis

SEED = seed(9)
CUTS = int(os.environ.get("CAIRN_CUTS", "6"))


def cut_loop(policy, seed, partly=False, lose_seconds=None, **options):
    print(f"      seed {seed}")
    rng = random.Random(seed)
    if subject_is_redis():
        options.pop("maxmemory", None)
    with PoweredServer(appendfsync=policy, **options) as server:
        ledger = Ledger(server, seed)
        for _ in range(CUTS):
            when = ledger.run(rng.uniform(0.3, 1.5), server.cut)
            server.keep = rng.randrange(1, 1 << 32) if partly else 0
            server.start()
            ledger.check(None if lose_seconds is None else when - lose_seconds)
        print(f"      {CUTS} cuts, {ledger.acknowledged} acknowledged, {ledger.missing} missing, "
              f"{ledger.extra} unanswered ones present")
        true(ledger.acknowledged > 5 * CUTS, "the writers wrote too little to show anything")
        if lose_seconds is None:
            equal(ledger.missing, 0, "missing")


@test("a power cut loses nothing acknowledged with appendfsync always", seconds=240)
def _():
    cut_loop("always", SEED)


@test("a power cut that leaves torn tails loses nothing acknowledged with appendfsync always", seconds=240)
def _():
    cut_loop("always", SEED + 1, partly=True)


@test("a power cut loses nothing acknowledged with appendfsync always and a memory far too small", seconds=240)
def _():
    cut_loop("always", SEED + 2, partly=True, maxmemory="32mb")


@test("a power cut with appendfsync everysec loses at most the last seconds, and of each client only the newest", seconds=240)
def _():
    cut_loop("everysec", SEED + 3, lose_seconds=5)


@test("a power cut with appendfsync everysec and torn tails leaves a prefix of each client's writes", seconds=240)
def _():
    cut_loop("everysec", SEED + 4, partly=True, lose_seconds=5, maxmemory="32mb")


@test("the power cut itself is real: with appendfsync no something is lost", seconds=120)
def _():
    with PoweredServer(appendfsync="no") as server:
        ledger = Ledger(server, SEED + 5)
        when = ledger.run(1.0, server.cut)
        server.start()
        ledger.check(when - 3600)
        true(ledger.missing > 0, "a cut without any fsync lost nothing: the shim does not see the writes")


@test("a master takes a new replication ID after a power cut even if its first start fails")
def _() -> None:
    if subject_is_redis():
        skip("Redis takes a new ID at every start")
    with PoweredServer(appendfsync="always") as server:
        with server.connect() as c:
            c.must("SET", "key", 1)
        before = server.info("replication")["master_replid"]
        server.cut()
        with contextlib.suppress(DidNotStart):
            server.restart(kill=True, aclfile=os.path.join(server.folder, "missing"))
        equal(server.process.poll(), 1, "the status of the first start")
        after = server.restart(kill=True, aclfile=None).info("replication")["master_replid"]
        true(after != before, "the ID is the old one")
        equal(server.restart().info("replication")["master_replid"], after, "the ID after one more start")
