"""A standby region keeps a complete copy of every slot while slots move, nodes crash, and full syncs replace their data."""
from __future__ import annotations

import itertools
import os
import pathlib
from typing import Any

from harness.library import shared_library
from harness.powercut import PoweredServer
from harness.regions import SLOTS, RegionCluster, RegionGroup, RegionNode, slot_of, wait_for_no
from harness.replicas import offset, wait_linked
from harness.rewinding import counters, log_of
from harness.runner import equal, test, true
from harness.server import must, temporary_folder, wait_until
from harness.snapshots import digest

SYNC_STEP = int(os.environ.get("CAIRN_SYNC_STEP", "7"))       # With 1, the process is killed at every sync of a joint switch.
HALF = SLOTS // 2
LOW, HIGH, OTHER_HIGH = "b", "a", "d"       # keys in the slots of the first and of the second of two shards
STEADY: dict[str, Any] = {"cluster_node_timeout": 120_000, "enable_debug_command": "yes"}
SHORT_LOG = {"wal_segment_bytes": "64kb", "wal_floor_bytes_max": "64kb", "wal_retention_bytes": 0, "region_log_retention_bytes": 0,
             "repl_copy_hold_seconds": 0}


class PoweredNode(RegionNode, PoweredServer):
    pass


def held(node: RegionNode) -> int:
    return int(node.info("region")["region_held_slots"])


def ancestors(node: RegionNode) -> str:
    return str(node.info("replication")["master_ancestors"])


def has_key(node: RegionNode, key: str) -> bool:
    return bool(must(node, "CLUSTER", "COUNTKEYSINSLOT", slot_of(key)))


def move(key: str, source: RegionNode, target: RegionNode) -> None:
    """With a standby, SETSLOT MIGRATING moves the whole slot."""
    def refusal() -> str:
        with source.connect(timeout=120) as c:
            kind, text = c.command("CLUSTER", "SETSLOT", slot_of(key), "MIGRATING", target.id)
        return str(text) if kind == "-" else ""
    wait_for_no(refusal, f"the slot of {key} moves")


def wait_waiting(node: RegionNode, slots: int, master: RegionNode) -> None:
    def difference() -> str:
        info = node.info("region")
        is_explained = f"master {master.id}, which has no reachable standby node" in info.get("region_waiting_reason", "")
        return "" if is_explained and int(info["region_waiting_slots"]) == slots else str(info)
    wait_for_no(difference, "the node waits, and says for which shard")


def wait_held(nodes: list[RegionNode], counts: list[int]) -> None:
    wait_for_no(lambda: "" if (found := [held(node) for node in nodes]) == counts else str(found), f"the nodes hold {counts} slots")
    wait_until(lambda: all(pathlib.Path(node.folder, "holdings").exists() for node in nodes), 60, "the holdings are durable")


def check_copies(r: RegionCluster) -> None:
    r.wait_caught_up()
    for master in r.masters():
        equal(digest(r.standby_of(master)), digest(master), "the standby's data")
        equal(must(r.standby_of(master), "FUNCTION", "DUMP"), must(master, "FUNCTION", "DUMP"), "the standby's functions")


def fill(r: RegionCluster) -> None:
    for key in (LOW, HIGH):
        must(r.owner_of(key), "SET", key, "old")
    wait_held(r.west, [HALF, HALF])
    r.wait_caught_up()


def outrun(master: RegionNode, key: str) -> None:
    """Writes until the log has lost its present end."""
    end = offset(master)

    def is_gone() -> bool:
        must(master, "SET", key, os.urandom(70_000))
        must(master, "DEBUG", "DRAIN")
        return int(master.info("replication")["repl_backlog_first_byte_offset"]) > end + 1
    wait_until(is_gone, 60, "the master's log moves on", 0.1)


@test("a standby node that is killed just after its first mark still holds the slots")
def _() -> None:
    r = RegionCluster(shards=1, **STEADY)
    master, copy = r.nodes
    with master, copy:
        must(copy, "CLUSTER", "MEET", master.host, master.port)
        r.replicate(copy, master)
        wait_linked(copy)  # its full sync has brought no holdings
        must(master, "CLUSTER", "ADDSLOTSRANGE", 0, SLOTS - 1)
        wait_until(lambda: copy.info("region").get("region_held_slots") == str(SLOTS), 60, "the first mark arrives", 0.001)
        true(pathlib.Path(copy.folder, "holdings").exists(), "the file is there before the mark")
        wait_until(lambda: int(master.info("region")["region_data_time_ms"]) > 0, 60, "the mark is acknowledged", 0.001)
        r.kill(r.nodes)
        equal(held(copy.start()), SLOTS)


@test("a standby node keeps a moved slot until another has it, also after a power cut, and a promotion finds it there", seconds=300)
def _() -> None:
    r = RegionCluster(shards=2, **STEADY)
    r.west[0] = keeper = PoweredNode("west", appendfsync="no", **r.options)
    with r:
        (source, target), late = r.east, r.west[1]
        fill(r)
        late.kill()
        move(LOW, source, target)
        wait_until(lambda: keeper.info("region")["region_waiting_slots"] == "1", 60, "the node waits")
        move(LOW, target, source)
        must(source, "SET", LOW, "back")
        late.start()
        check_copies(r)

        late.kill()
        move(LOW, source, target)
        must(source, "FLUSHALL")
        move(HIGH, target, source)
        wait_waiting(keeper, 1, target)
        time_ms = keeper.info("region")["region_data_time_ms"]
        r.kill(r.east)
        keeper.cut()
        r.start(r.west)
        equal([held(keeper), held(late), keeper.info("region")["region_data_time_ms"]], [HALF, HALF, time_ms], "the holdings")
        r.promote()
        r.settle()
        equal([must(keeper, "GET", LOW), must(late, "GET", HIGH)], [b"back", b"old"], "the keys after the promotion")

        target.start()      # It has the newest copy of the slot in its own region, but its new master does not have the slot.
        wait_waiting(target, 1, keeper)
        true(has_key(target, LOW), "the former master keeps the slot")
        source.start()      # Its full sync and the other node's rewind need each other.
        check_copies(r)
        equal([held(source), held(target), counters(target)["rewinds"]], [HALF, HALF, 1], f"the holdings and rewinds\n{log_of(target)}")
        true("standby_copy_prepared" in log_of(target), "the rewind has switched together with the full sync")


@test("a stream gives way to a full sync if its node and another full sync wait for each other", seconds=300)
def _() -> None:
    r = RegionCluster(shards=2, **STEADY)
    r.east[1].options.update(SHORT_LOG, repl_copy_files="no")
    for node in r.west:
        node.options["cluster_node_timeout"] = 1000
    with r:
        (first, second), (streaming, late) = r.east, r.west
        fill(r)
        late.kill()
        move(LOW, first, second)
        move(HIGH, second, first)
        outrun(second, OTHER_HIGH)
        wait_waiting(streaming, 1, second)
        with streaming.connect() as c:
            c.must("READONLY")
            true(str(c.command("GET", HIGH)[1]).count("MOVED") == 1, "a slot that has not arrived in the stream is not served")
        late.start()
        check_copies(r)
        true(all("standby_copy_prepared" in log_of(node) for node in r.west), "both nodes have switched together")
        equal([has_key(streaming, HIGH), has_key(late, LOW), held(streaming), held(late)], [True, True, HALF, HALF], "the exchange")


@test("one of two standby copies fetches a new shard for which both wait, and gives its slot back when the shard is emptied", seconds=300)
def _() -> None:
    with RegionCluster(shards=1, copies=2, **STEADY) as r:
        old, new = r.east[0], r.new_node("east").start()
        must(old, "SET", LOW, "old")
        wait_held(r.west, [SLOTS, SLOTS])
        must(old, "CLUSTER", "MEET", new.host, new.port)
        wait_until(lambda: new.state().get("cluster_state") == "ok", 60, "the new master has joined")
        move(LOW, old, new)
        wait_until(lambda: sorted(map(held, r.west)) == [1, SLOTS - 1], 90, "each shard has a copy")
        true(has_key(r.standby_of(new), LOW), "the key is in the new shard's copy")
        move(LOW, new, old)
        wait_until(lambda: sorted(map(held, r.west)) in ([0, SLOTS], [SLOTS, SLOTS]), 90, "the slot is back")
        true(has_key(r.standby_of(old), LOW), "the key is in the old shard's copy")


def crash_in_exchange(r: RegionCluster, trigger: pathlib.Path, sync: int) -> bool:
    """The two standby nodes exchange their shards, and the first is killed at that sync. False if it has finished before.

    On a slow machine the nodes may return to their shards instead, because one shard is without a copy for a moment.
    """
    victim, partner = r.west
    former, future = r.east if has_key(victim, LOW) else reversed(r.east)
    former_id = former.id
    former.pause()
    must(partner, "CLUSTER", "REPLICATE", former_id)
    wait_until(lambda: offset(future) > offset(partner), 60, "a copy of the master would be newer than the partner's data")
    r.replicate(victim, future)
    wait_until(lambda: victim.info("region")["region_waiting_slots"] == str(HALF) or r.followers(former, [victim]), 60,
               "the first copy waits")
    trigger.with_suffix(".new").write_bytes(b"." * sync)
    trigger.with_suffix(".new").rename(trigger)
    former.resume()
    wait_for_no(lambda: "" if not victim.is_running or victim.state().get("master_link_status") == "up"
                else f"{victim.log_tail()}\n{partner.log_tail()}", f"the exchange ends at sync {sync}")
    has_crashed = not victim.is_running
    for node in r.east:
        node.pause()
    victim.kill()
    trigger.unlink()
    victim.start()
    wait_until(lambda: all(has_key(victim, key) or has_key(partner, key) for key in (LOW, HIGH)), 60, "the region has both shards")
    wait_held(r.west, [HALF, HALF])
    for node in r.east:
        node.resume()
    check_copies(r)
    equal(sorted(map(ancestors, r.west)), sorted(map(ancestors, r.east)), "the ancestors of the logs")
    return has_crashed or r.standby_of(former) is victim


@test("full syncs that switch together lose no slot without the active region, at whichever sync a node is killed", seconds=900)
def _() -> None:
    trigger = pathlib.Path(temporary_folder(), "kill")
    r = RegionCluster(shards=2, **STEADY)
    r.west[0].env = {"LD_PRELOAD": shared_library("slow_sync"), "SLOW_SYNC_FILE": str(trigger)}
    with r:
        must(r.east[0], "FUNCTION", "LOAD", "#!lua name=first\nredis.register_function('first', function() return 1 end)")
        for _ in range(2):
            r.switchover()
            r.wait_caught_up()
        true(all(map(ancestors, r.east)), "the switchovers have given the logs ancestors")
        fill(r)
        last = next(sync for sync in itertools.count(1, SYNC_STEP) if not crash_in_exchange(r, trigger, sync))
        true(last > 1, "the node has crashed at least once")


@test("a standby node of a group knows its holdings after kill -9, and claims none from a damaged file", seconds=300)
def _() -> None:
    with RegionGroup(witnesses=1) as r:
        nodes = intact, damaged = r.west[:2]
        wait_held(nodes, [SLOTS, SLOTS])
        r.kill(r.east)
        wait_until(lambda: intact.state()["master_link_status"] == "down", 60, "the stream has ended")
        time_ms = intact.info("region")["region_data_time_ms"]
        r.kill(nodes)
        os.truncate(pathlib.Path(damaged.folder, "holdings"), 60)
        r.start(nodes)
        equal([held(intact), intact.info("region")["region_data_time_ms"], held(damaged)], [SLOTS, time_ms, 0], "the holdings")
        true("holdings_unknown" in log_of(damaged), "the damage is logged")
        r.start(r.east)
        wait_held(nodes, [SLOTS, SLOTS])
