"""A master that is merely busy, paused or no worse than its replicas keeps its role and its clients."""
import os
import time

from harness import http
from harness.in_sync import ask
from harness.runner import equal, side_by_side, test, true
from harness.server import REDIS, must, wait_until
from harness.sick_disk import HANG
from harness.sickness import HEALTH_TIMEOUT_MS, KEY, Shard, outlast_patience, sick_shard, wait_cause

LONG_MS = 2 * HEALTH_TIMEOUT_MS
BUSY_SCRIPT = """
redis.call('SET', KEYS[1], 'value')
local stop = os.clock() + ARGV[1] / 1000
while os.clock() < stop do end
"""


def check_no_failover(shard: Shard) -> None:
    equal([http.metrics(node)["cairn_cluster_failovers_total"][()] for node in shard.disks], [0] * len(shard.disks), "failovers")


def set_health_timeout(shard: Shard, milliseconds: int) -> None:
    for node in reversed(shard.disks):
        must(node, "CONFIG", "SET", "health-timeout", milliseconds)


@test("long commands, pauses and a frozen process are no stalls")
def _() -> None:
    with sick_shard(busy_reply_threshold=600000) as shard, shard.master.connect() as c:
        commands = [("EVAL", BUSY_SCRIPT, 1, KEY, LONG_MS), ("SET", KEY, "value"), ("DBSIZE",), ("INFO", "everything")]
        side_by_side(len(commands), lambda i: must(shard.master, *commands[i]))
        c.must("DEBUG", "SLEEP", LONG_MS / 1000)
        c.pipeline([("MULTI",), ("SET", KEY, "value"), ("DEBUG", "SLEEP", LONG_MS / 1000), ("EXEC",)])
        c.must("CLIENT", "PAUSE", LONG_MS, "ALL")
        c.must("SET", KEY, "value")

        shard.disks[shard.master].set(write=HEALTH_TIMEOUT_MS // 5)     # so that it is frozen inside a disk operation
        c.send("SET", KEY, "value")
        time.sleep(HEALTH_TIMEOUT_MS / 10000)
        shard.master.pause()
        shard.disks[shard.master].heal()
        outlast_patience()
        shard.master.resume()
        equal(c.read(), ("+", b"OK"))
        shard.check_roles_stay()
        equal(shard.master.info("health")["health_stalls"], "0")
        check_no_failover(shard)


@test("a slow disk under writes, flushes and a compaction is no stall, however long the requests take")
def _() -> None:
    with sick_shard(synchronous=False, appendfsync="always", workers=6) as shard:
        def work(number: int) -> None:
            with shard.master.connect(timeout=120) as c:
                for turn in range(8 if number > 0 else 1):
                    c.must("SET", f"{{b}}{number}:{turn}", os.urandom(20000))
                if number == 0:
                    c.must("DEBUG", "DRAIN")
                    c.must("DEBUG", "FLUSH-STORE")
                    c.must("COMPACT")
        delay_ms = HEALTH_TIMEOUT_MS // 5
        shard.disks[shard.master].set(sync=delay_ms, write=delay_ms, read=delay_ms // 4)
        side_by_side(12, work)
        shard.heal()
        equal(shard.master.info("health")["health_stalls"], "0")
        check_no_failover(shard)


@test("disks that are full, slow or hung on all nodes cause no failover, and the master serves what it can")
def _() -> None:
    with sick_shard(synchronous=False) as shard, shard.master.connect() as c:
        for sync, read, free_mb, cause in ((0, 0, 100, "disk_full"), (LONG_MS, 0, -1, "log_stalled"), (0, HANG, -1, "log_stalled")):
            for disk in reversed(shard.disks.values()):
                disk.set(sync=sync, read=read, free_mb=free_mb)
            wait_cause(shard.master, cause)
            shard.check_roles_stay()
            equal((c.must("GET", KEY), http.get(shard.master, "/health/ready")[0]), (b"value", 200))
            set_health_timeout(shard, 4 * HEALTH_TIMEOUT_MS)        # a master that recovers this much later than its replica is replaced
            shard.heal()
            outlast_patience()      # the replica has to hear of the recovery
            set_health_timeout(shard, HEALTH_TIMEOUT_MS)
        check_no_failover(shard)


@test("a sick master keeps its role while health-timeout is 0, and while its replica is nearly full too")
def _() -> None:
    with sick_shard() as shard:
        must(shard.master, "CONFIG", "SET", "health-timeout", 0)
        shard.disks[shard.master].fill()
        wait_cause(shard.master, "disk_full")
        shard.check_roles_stay()
        shard.disks[shard.replicas[0]].set(free_mb=260)
        wait_until(lambda: shard.replicas[0].info("health")["disk_free_bytes"] == str(260 << 20), 30, "the replica has measured its disk")
        outlast_patience()      # its offer to take over lapses
        must(shard.master, "CONFIG", "SET", "health-timeout", HEALTH_TIMEOUT_MS)
        shard.check_roles_stay()
        true(ask(shard.master, "SET", KEY, 1).startswith("-MISCONF"), "writes are refused")
        shard.disks[shard.replicas[0]].heal()
        shard.wait_replaced()


@test("a master whose syncs hang keeps serving if its only replica cannot prove its health, as Redis cannot")
def _() -> None:
    with sick_shard(synchronous=False, each={3: {"binary": REDIS}}, cluster_node_timeout=5000) as shard, shard.master.connect() as c:
        shard.disks[shard.master].set(sync=HANG, below="log")
        wait_cause(shard.master, "log_stalled")
        shard.check_roles_stay()
        equal(c.must("SET", KEY, "other"), b"OK")
        shard.heal()
