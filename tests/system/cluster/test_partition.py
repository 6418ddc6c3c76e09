"""Networks that break: six nodes in namespaces of their own, partitions, single links, stops and kill -9, under writers that
count what WAIT confirmed."""
import os
import random
import time

from harness import dump
from harness.cluster import fields
from harness.netns import Network
from harness.resp import show
from harness.runner import equal, skip, test, true
from harness.seed import seed_of
from harness.server import subject_is_redis, wait_until
from harness.shards import TIMEOUT_MS, Confirmed, nothing_lost, pairs, ready, role, settled, six_in, stop_all

T = TIMEOUT_MS / 1000


def equal_pairs(c):
    for master, replica in pairs(c):
        with master.connect() as m, replica.connect() as r:
            r.must("READONLY")
            equal(dump.differences(dump.dump(r), dump.dump(m)), [], f"{replica.address} against {master.address}")


def writers_for(c, per_shard=1):
    return [Confirmed(c.nodes, tag) for master, _ in pairs(c) for tag in c.tags_of(master, per_shard)]


def healed(c, writers, counts):
    """One map everywhere, replicas that stream, and every writer goes on."""
    c.wait_ok()
    wait_until(lambda: settled(c), 60, "every replica streams")
    counts = counts or [len(w.confirmed) for w in writers]
    wait_until(lambda: all(len(w.confirmed) > n + 5 for w, n in zip(writers, counts)), 60, "every writer goes on")


@test("a partition: the minority's master stops in time, the majority fails over, and all agree after it", seconds=240, alone=True)
def _():
    with Network(6) as net, six_in(net) as c:
        ready(c)
        (lonely, heir), (_, stray), _ = pairs(c)
        majority = [n for n in c.nodes if n not in (lonely, stray)]
        writers = writers_for(c, 2)
        mine = [Confirmed([lonely], writers[0].tag, 100, "stays")]                  # it knows no other node
        for w in writers + mine:
            w.start()
        wait_until(lambda: all(len(w.confirmed) > 20 for w in writers + mine), 30, "everybody writes")
        began = net.partition(majority, [lonely, stray])
        try:
            wait_until(lambda: role(heir) == "master" and all(c.info(n)["cluster_state"] == "ok" for n in majority), 40,
                       "the majority goes on under another master")
            wait_until(lambda: any(w.last_accepted(heir.port) for w in writers), 30, "it accepts writes")
            equal(role(lonely), "master")
            equal(c.info(lonely)["cluster_state"], "fail")
            took = max((w.last_accepted(lonely.port, began) or began) - began for w in writers + mine)
            first = min(w.accepted[i][1] for w in writers for i in range(len(w.accepted)) if w.accepted[i][0] == heir.port) - began
            print(f"      the old master accepted for {took / T:.2f} node timeouts, the new one from {first / T:.2f} on")
            if not subject_is_redis():            # Redis takes up to 1.5
                true(took < T + 0.2, f"the old master accepted writes for {took:.2f} s")
        finally:
            net.heal()
        wait_until(lambda: role(lonely) == "slave", 40, "the old master follows")
        stop_all(mine)
        healed(c, writers, None)
        stop_all(writers)
        wait_until(lambda: settled(c), 60, "every replica streams")
        nothing_lost(c, writers + mine)
        equal_pairs(c)


@test("a link between master and replica that breaks, while both reach all others, moves nothing", seconds=240)
def _():
    with Network(6) as net, six_in(net, repl_timeout="3", repl_ping_replica_period="1") as c:
        ready(c)
        (master, replica), *_ = pairs(c)
        before = c.slot_map(c.nodes[0])
        with master.connect() as m, replica.connect() as r:
            for i, tag in enumerate(c.tags_of(master, 20)):
                m.must("SET", tag, i)
            net.cut(master, replica)
            wait_until(lambda: fields(r.must("INFO", "replication"))["master_link_status"] == "down", 60, "the link is down")
            wait_until(lambda: fields(m.must("INFO", "replication"))["connected_slaves"] == "0", 60, "on both sides")
            end = time.monotonic() + 3 * T
            while time.monotonic() < end:
                equal(role(master), "master")
                equal(show(m.command("SET", f"{{{c.tags_of(master)[0]}}}n", "1")), "+OK")
                time.sleep(0.1)
            net.join(master, replica)
        c.wait_ok()
        ready(c)
        equal(c.slot_map(c.nodes[0]), before)
        equal_pairs(c)


@test("rounds of partitions, stops and kill -9 lose no write that WAIT confirmed", seconds=400)
def _():
    seed = seed_of(7)
    rng = random.Random(seed)
    with Network(6) as net, six_in(net) as c:
        ready(c)
        writers = writers_for(c)
        for w in writers:
            w.start()
        try:
            for turn in range(int(os.environ.get("CAIRN_ROUNDS", "5"))):
                counts = [len(w.confirmed) for w in writers]
                what = rng.choice(["partition", "stop", "kill", "replica", "alone"])
                master, replica = rng.choice(pairs(c))
                victim = replica if what == "replica" else master
                pause = rng.uniform(0.3, 3) * T
                if what == "kill":
                    victim.kill()
                    time.sleep(pause)
                    victim.start()
                elif what == "stop":
                    victim.pause()
                    time.sleep(pause)
                    victim.resume()
                else:                             # with another node, which may be its replica, or alone
                    away = [victim] if what == "alone" else [victim, rng.choice([n for n in c.nodes if n is not victim])]
                    net.partition([n for n in c.nodes if n not in away], away)
                    time.sleep(pause)
                    net.heal()
                try:
                    healed(c, writers, counts)
                except AssertionError as e:
                    raise AssertionError(f"seed {seed}, round {turn}, {what} for {pause:.1f} s: {e}") from e
        finally:
            stop_all(writers)
        time.sleep(1)
        wait_until(lambda: settled(c), 60, f"every replica streams (seed {seed})")
        print(f"      {sum(len(w.confirmed) for w in writers)} confirmed writes")
        nothing_lost(c, writers)
        equal_pairs(c)


@test("cluster-replica-validity-factor: a replica that was cut off for too long does not take over", seconds=240)
def _():
    if subject_is_redis():
        skip("a real Redis goes by the same rule")
    with Network(6) as net, six_in(net, cluster_replica_validity_factor="1", repl_ping_replica_period="1", repl_timeout="4") as c:
        ready(c)
        (master, replica), *_ = pairs(c)
        others = [n for n in c.nodes if n not in (master, replica)]
        net.cut(master, replica)                  # only these two: nobody thinks that one of them fails
        with replica.connect() as r:
            wait_until(lambda: int(fields(r.must("INFO", "replication")).get("master_last_io_seconds_ago", -1)) < 0 and
                       int(fields(r.must("INFO", "replication")).get("master_link_down_since_seconds", -1)) >= 2 * T + 2, 60,
                       "its data are old")
            name = c.id_of(master)
            master.kill()
            wait_until(lambda: all("fail" in c.table(n)[name]["flags"] for n in others), 60, "the master fails")
            end = time.monotonic() + 5 * T
            while time.monotonic() < end:
                equal(r.must("ROLE")[0], b"slave", "the role of a replica with old data")
                time.sleep(0.1)
            r.must("CONFIG", "SET", "cluster-replica-validity-factor", "0")
            wait_until(lambda: r.must("ROLE")[0] == b"master", 60, "it leads: its age does not matter any more")
