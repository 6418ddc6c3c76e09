"""Slots that move between synchronous shards: no acknowledged write is lost and no read is stale, whichever side fails at any step."""
import itertools
import os
import shutil
import subprocess

from harness.cluster import cli
from harness.in_sync import ask, field, wait_field
from harness.moving import as_text, dropped, fill, finished, healthy, move, moves, reshard, same, whole
from harness.peers import program
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server, wait_until
from harness.shards import role
from harness.sync_moving import MOVING, Shard, SyncCluster, checked_clients, go_on, ledger, stop_at, tag_of
from history.clients import Workload

SLOT = MOVING[0]
# The steps of DEBUG SLOT-MIGRATION-DELAY, and the side on which the job stops.
STEPS = {"streaming": "source", "leaving": "source", "claiming": "target", "claimed": "target"}
KILLED, PAUSED, SHARD_KILLED, REPLACED = "is killed", "is paused", "is killed with its replica", "is failed over by command"


# ---- Faults ----

def takes_over(victim: Shard) -> bool:
    """False if a busy machine has cost the replica its place in the in-sync set."""
    wait_until(lambda: role(victim.replica) == "master" or field(victim.replica, "sync_is_member") == "0", 90, "the replica takes over")
    return bool(role(victim.replica) == "master")


def strike(victim: Shard, fault: str, holder: Server, step: str, workload: Workload) -> bool:
    """Returns when the slots are served again, the victim is back and nothing is delayed any more. False: there was no failover."""
    if fault == REPLACED:
        wait_until(lambda: role(victim.replica) == "master" or not ask(victim.replica, "CLUSTER", "FAILOVER"), 90, "the failover", 0.5)
    elif fault == PAUSED:
        victim.master.pause()
    else:
        victim.master.kill()
    if fault == SHARD_KILLED:
        victim.replica.kill()
        victim.master.start()
        victim.replica.start()
    if STEPS[step] == "source" and (holder is not victim.master or fault == REPLACED):
        go_on(holder)       # a target stays where it is until the source's successor has asked it
    replaced = fault == SHARD_KILLED or takes_over(victim)
    if replaced:
        workload.wait_for_writes()
    if fault == PAUSED:
        victim.master.resume()
    elif fault == KILLED:
        victim.master.start()
    go_on(holder)
    return replaced


def fail_at(c: SyncCluster, workload: Workload, fault: str, side: str, step: str) -> None:
    for _ in range(5):
        c.settle()
        shards = {"source": c.shard_of(SLOT), "target": c.other_shard(SLOT)}
        holder = shards[STEPS[step]].master
        if not c.begin(shards["source"], shards["target"], holder, step):
            continue
        workload.hurry()
        if strike(shards[side], fault, holder, step, workload):
            c.settle()
            equal(c.shard_of(SLOT).id, shards["target" if step == "claimed" else "source"].id, f"the owner after a fault in step {step}")
            c.wait_no_copies()
            return
    raise AssertionError(f"the job has not reached step {step} in five attempts")


def add_fault_test(fault: str, side: str, steps: tuple[str, ...]) -> None:
    @test(f"the {side}'s master {fault} in step {', '.join(steps)}: one shard has the slots, and clients see no anomaly", seconds=600)
    def _() -> None:
        with SyncCluster(cluster_node_timeout=1000) as c, checked_clients(c, seed_of(1)) as workload:
            for step in steps:
                fail_at(c, workload, fault, side, step)


for _fault, _side in itertools.product((KILLED, PAUSED, SHARD_KILLED, REPLACED), ("source", "target")):
    add_fault_test(_fault, _side, tuple(STEPS))
# These parts of the tests above are cheap enough for an earlier tier.
add_fault_test(PAUSED, "target", ("leaving", "claiming"))
add_fault_test(SHARD_KILLED, "source", ("claimed",))


# ---- While the outcome is open ----

@test("reads of a leaving slot wait for the target's answer, also in MULTI and scripts, and other slots are served")
def _() -> None:
    with SyncCluster() as c:
        c.settle()
        source, target, key = c.shard_of(SLOT), c.other_shard(SLOT), tag_of(SLOT)
        equal(ask(source.master, "SET", key, "old"), "OK")
        with source.master.connect() as plain, source.master.connect() as script, source.master.connect() as multi:
            multi.pipeline([("MULTI",), ("GET", key)])
            true(c.begin(source, target, source.master, "leaving"), "the job stops before FINISH")
            true("leaving=" in ledger(source.replica), "the replica has saved the ledger")
            plain.send("GET", key)
            script.send("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, key)
            multi.send("EXEC")
            wait_until(lambda: source.master.info("clients")["blocked_clients"] == "3", 60, "all three reads wait")
            true("TRYAGAIN" in ask(source.master, "EVAL_RO", f"return redis.call('GET', '{key}')", 0), "an undeclared key is refused")
            equal(ask(source.master, "SET", tag_of(100), "served"), "OK")
            go_on(source.master)
            for reader in plain, script, multi:
                equal(as_text(reader.read()), f"-MOVED {SLOT} {target.master.address}")
        equal(ask(target.master, "GET", key), "old")
        equal(finished(source.master)["state"], "success")


@test("the source never takes slots back from a silent target shard, unless the operator abandons the migration", seconds=240)
def _() -> None:
    with SyncCluster(cluster_require_full_coverage="no") as c:
        c.settle()
        source, target, key = c.shard_of(SLOT), c.other_shard(SLOT), tag_of(SLOT)
        equal(ask(source.master, "SET", key, "kept"), "OK")
        true(c.begin(source, target, target.master, "claiming"), "the job stops after FINISH")
        name = moves(source.master)[0]["name"]
        target.replica.kill()
        target.master.kill()
        true("Too late" in ask(source.master, "CLUSTER", "CANCELSLOTMIGRATIONS"), "it cannot be cancelled")
        true("SYNCSLOTS ABANDON" in ask(source.master, "CLUSTER", "FORGET", moves(source.master)[0]["target_node"]), "the way out is named")
        source.master.restart()
        wait_until(lambda: [(job["name"], job["state"]) for job in moves(source.master)] == [(name, "handing-over")], 60, "it is resumed")
        wait_until(lambda: ask(source.master, "GET", tag_of(100)) == "None", 90, "other slots are served")
        with source.master.connect() as reader:
            reader.send("GET", key)
            wait_until(lambda: source.master.info("clients")["blocked_clients"] == "1", 60, "the read waits")
            true("does not wait" in ask(source.master, "CLUSTER", "SYNCSLOTS", "ABANDON", "0" * 40), "another name is refused")
            true(ask(source.master, "CLUSTER", "SYNCSLOTS", "ABANDON", name).startswith(("OK", "-TRYAGAIN")), "it is abandoned")
            equal(as_text(reader.read()), "kept")
        equal(finished(source.master)["state"], "failed")


# ---- redis-cli ----

def migrate_calls(c: SyncCluster) -> int:
    return sum("cmdstat_migrate" in node.info("commandstats") for node in c.nodes)


@test("reshard of redis-cli 7 and 8 and of valkey-cli moves whole slots between synchronous shards while clients work", seconds=300)
def _() -> None:
    with SyncCluster() as c, checked_clients(c, seed_of(1)) as workload:
        for tool in "redis-cli", program("redis-server", "redis-cli"), program("valkey-server", "valkey-cli"):
            c.settle()
            source, target = c.shard_of(SLOT), c.other_shard(SLOT)
            done = subprocess.run([tool, "--cluster", "reshard", source.master.address, "--cluster-from", c.id_of(source.master),
                                   "--cluster-to", c.id_of(target.master), "--cluster-slots", "8", "--cluster-yes"],
                                  capture_output=True, text=True, timeout=240)
            equal(done.returncode, 0, done.stdout[-1500:] + done.stderr)
            equal({job["slot_ranges"]: job["state"] for job in moves(source.master)[:8]}, {f"{s}-{s}": "success" for s in range(8)})
            equal(c.owner(SLOT, source.master), target.master)
            workload.wait_for_writes()
        healthy(c)
        equal(migrate_calls(c), 0)
        c.wait_no_copies()


@test("SETSLOT MIGRATING reports a migration that fails, and redis-cli --cluster fix closes what an interrupted reshard leaves")
def _() -> None:
    with SyncCluster() as c:
        c.settle()
        fill(c, 200)
        source, target, key = c.shard_of(SLOT), c.other_shard(SLOT), tag_of(SLOT)
        equal(ask(source.master, "SET", key, "value"), "OK")
        before, migrating = whole(c), ("CLUSTER", "SETSLOT", SLOT, "MIGRATING", c.id_of(target.master))
        with source.master.connect() as x:
            true("not allowed inside a transaction" in str(as_text(x.pipeline([("MULTI",), migrating, ("EXEC",)])[-1])), "MULTI")
            stop_at(source.master, "streaming")
            x.send(*migrating)
            wait_until(lambda: [job["state"] for job in moves(source.master)] == ["streaming"], 60, "the keys are at the target")
            equal(ask(source.master, "CLUSTER", "CANCELSLOTMIGRATIONS"), "OK")
            equal(as_text(x.read()), f"-ERR The migration of slot {SLOT} has not succeeded: cancelled")
        go_on(source.master)
        c.settle()
        wait_until(lambda: ask(target.master, "CLUSTER", "SETSLOT", SLOT, "IMPORTING", c.id_of(source.master)) == "OK", 60, "it opens")
        cli("--cluster", "fix", source.master.address, "--cluster-yes")
        healthy(c)
        equal(c.shard_of(SLOT), source)
        same(before, whole(c))


@test("a new synchronous shard gets its first slots and survives its master, and rebalance empties it for del-node", seconds=300)
def _() -> None:
    with SyncCluster() as c:
        c.settle()
        source, key = c.shard_of(SLOT), tag_of(SLOT)
        equal(ask(source.master, "SET", key, "value"), "OK")
        first, second = c.add_server(**c.options), c.add_server(**c.options)
        cli("--cluster", "add-node", first.address, source.master.address)
        wait_until(lambda: all(len(c.table(node)) == 7 and c.slot_map(node) == c.slot_map(first) for node in c.nodes[:7]), 60, "it joins")
        cli("--cluster", "add-node", second.address, source.master.address, "--cluster-slave", "--cluster-master-id", c.id_of(first))
        c.settle()
        move(c, source.master, first, MOVING)
        c.settle()
        first.kill()
        equal(ask(second, "CLUSTER", "FAILOVER", "FORCE"), "OK")
        wait_until(lambda: role(second) == "master", 120, "the replica takes over")
        first.start()
        c.settle()
        equal(ask(second, "GET", key), "value")
        cli("--cluster", "rebalance", source.master.address, "--cluster-weight", f"{c.id_of(second)}=0", "--cluster-threshold", "0.001")
        c.settle()
        for node in first, second:
            cli("--cluster", "del-node", source.master.address, c.id_of(node))
            node.kill()
        equal(ask(c.owner(SLOT), "GET", key), "value")
        equal([job["state"] for job in moves(c.owner(SLOT))][:1], ["success"])


# ---- The ledger ----

@test("a replica gets the ledger after a full sync, and a node with a damaged ledger does not start")
def _() -> None:
    with SyncCluster() as c:
        c.settle()
        source, target = c.shard_of(SLOT), c.other_shard(SLOT)
        move(c, source.master, target.master, MOVING)
        c.settle()
        true(" stale=3-5 " in ledger(source.replica) and " taken=3-5 " in ledger(target.replica), ledger(source.replica))
        source.replica.kill()
        for entry in os.scandir(source.replica.folder):
            if entry.is_dir():
                shutil.rmtree(entry.path)
        with open(os.path.join(source.replica.folder, "slot-ledger"), "w") as f:
            f.write("1 damaged")
        source.replica.spawn()
        true(source.replica.wait_end() != 0 and "slot-ledger is damaged" in source.replica.log_tail(), source.replica.log_tail())
        os.remove(os.path.join(source.replica.folder, "slot-ledger"))
        source.replica.start()
        c.settle()
        true(" stale=3-5 " in ledger(source.replica), ledger(source.replica))


@test("a master does not start without its ledger, and starts with a copy of its replica's", seconds=240)
def _() -> None:
    with SyncCluster() as c:
        c.settle()
        source, target = c.shard_of(SLOT), c.other_shard(SLOT)
        move(c, source.master, target.master, MOVING)
        c.settle()
        master, replica = target.master, target.replica
        master.kill()
        os.remove(os.path.join(master.folder, "slot-ledger"))
        master.spawn()
        true(master.wait_end() != 0 and "slot-ledger is missing" in master.log_tail(), master.log_tail())
        shutil.copy(os.path.join(replica.folder, "slot-ledger"), master.folder)
        master.start()
        c.settle()


@test("slots that have moved between synchronous shards move to and from an asynchronous one as before", seconds=240)
def _() -> None:
    with SyncCluster() as c:
        c.settle()
        first = c.shard_of(0)
        second, third = (shard for shard in c.shards if shard != first)
        for slot in range(4):
            equal(ask(first.master, "RPUSH", tag_of(slot), "a", "b"), "2")
        before = whole(c)
        move(c, first.master, second.master, (0, 3))
        c.settle()
        equal(ask(third.master, "CONFIG", "SET", "sync-replication", "no"), "OK")
        wait_field(third.master, "sync_state", "off")
        reshard(c, second.master, third.master, 2)
        c.wait_ok()
        move(c, second.master, third.master, (2, 3))
        reshard(c, third.master, first.master, 2)
        c.wait_ok()
        move(c, third.master, first.master, (2, 3))
        equal(migrate_calls(c), 2)
        for shard in second, third:
            dropped(c, shard.master, (0, 3))
        c.settle()
        for shard in c.shards:
            true(ledger(shard.master).endswith(" taken= stale= away="), ledger(shard.master))
        same(before, whole(c))
