"""Somebody sets the machine's clock: an hour back, an hour ahead. What waits, waits as long as it was meant to."""
import os

from harness.clock import Clock
from harness.resp import show
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until

HOUR = 3600


def link_is_up(replica):
    return replica.info("replication")["master_link_status"] == "up"


def time_of(c):
    return int(c.must("TIME")[0])


@test("a replica connects again after its primary's restart although the clock was set back, and both stop when told")
def _():
    if subject_is_redis():
        skip("Redis waits by the wall clock")
    with Clock() as clock, Server(env=clock.env) as primary:
        with Server(env=clock.env, replicaof=["127.0.0.1", str(primary.port)]) as replica:
            wait_until(lambda: link_is_up(replica), 30, "the replica is connected")
            primary.stop()
            wait_until(lambda: not link_is_up(replica), 30, "the replica has lost its primary")
            with replica.connect() as c:
                before = time_of(c)
                clock.set(-HOUR)
                true(time_of(c) < before - HOUR // 2, "the clock was not moved")
            primary.start()
            with primary.connect() as c:
                c.must("SET", "after", "x")
            wait_until(lambda: link_is_up(replica), 30, "the replica is connected again")
            with replica.connect() as c:
                wait_until(lambda: c.must("GET", "after") == b"x", 30, "the replica has the new key")
            equal(replica.stop(), 0)
        equal(primary.stop(), 0)


@test("changed keys go to disk and the log is shortened although the clock was set back")
def _():
    if subject_is_redis():
        skip("about Cairn's log")
    with Clock() as clock, Server(env=clock.env, wal_floor_bytes_max="32mb", wal_retention_bytes="16mb") as server:
        clock.set(-HOUR)                                          # while the writer waits
        with server.connect() as c:
            for _ in range(30):
                c.pipeline([("SET", f"key:{i % 50}", os.urandom(1000)) for i in range(4000)])
        wait_until(lambda: server.disk_bytes() < 100 << 20, 30, "120 MB of changes to 50 keys take less than 100 MB")


@test("CLIENT PAUSE ends in time although the clock was set back")
def _():
    if subject_is_redis():
        skip("Redis waits by the wall clock")
    with Clock() as clock, Server(env=clock.env) as server, server.connect(timeout=60) as c:
        c.must("CLIENT", "PAUSE", "500")
        clock.set(-HOUR)
        equal(show(c.command("SET", "k", "v")), "+OK")


@test("a clock set ahead closes no idle client and no replica's connection")
def _():
    if subject_is_redis():
        skip("Redis closes them")
    with Clock() as clock, Server(env=clock.env, timeout="600") as primary:
        with Server(env=clock.env, replicaof=["127.0.0.1", str(primary.port)]) as replica, primary.connect() as idle:
            wait_until(lambda: link_is_up(replica), 30, "the replica is connected")
            clock.set(HOUR)
            with primary.connect() as c:                      # two rounds of what looks after clients once a second
                ticks = int(primary.info("server")["uptime_in_seconds"])
                wait_until(lambda: int(primary.info("server")["uptime_in_seconds"]) >= ticks + 3, 30, "three seconds have passed")
                c.must("SET", "k", "v")
            equal(show(idle.command("PING")), "+PONG")
            true(link_is_up(replica), "the replica was cut off")
            equal(primary.info("stats")["sync_full"], "1")
