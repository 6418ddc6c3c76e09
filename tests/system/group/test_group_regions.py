"""Replica groups and synchronous shards with a standby region."""
import contextlib
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import redis

from harness.group import NAME, UNREACHABLE
from harness.in_sync import ask, field, wait_field, wait_in_sync
from harness.node import node_command
from harness.regions import SLOTS, RegionCluster, RegionGroup, RegionNode, Regions, wait_for_no
from harness.runner import equal, test, true
from harness.server import must, wait_until

# No test here waits for a node to be marked as failed, so a busy machine need not cause a failover.
PATIENT_MS = 60000


def wait_complete(r: RegionGroup) -> RegionNode:
    """Waits until no running node misses anything, and returns the master."""
    r.settle()
    wait_for_no(lambda: "".join(node.state()["group_waiting_for"] for node in r.nodes if node.is_running), "the group is complete")
    master = r.masters()[0]
    wait_in_sync(master, *r.followers(master, r.active))
    wait_field(master, "sync_witnesses", 3)
    return master


def wait_value(node: RegionNode, key: str, value: bytes | None) -> None:
    def shows_it() -> bool:
        with node.connect() as c:
            return bool(c.pipeline([("READONLY",), ("GET", key)])[1][1] == value)
    wait_until(shows_it, 60, f"{key} is {value!r} on {node.address}")


def wait_promotable(r: Regions) -> None:
    r.wait_caught_up()
    wait_until(lambda: all(node.state()["region_held_slots"] == str(SLOTS) for node in r.standby if not node.witness), 60,
               "the standby holds all slots")


def switch_over(r: RegionGroup, master: RegionNode) -> None:
    """A master closes its clients when it stops serving, but this one must get its reply."""
    wait_for_no(lambda: ask(master, "CLUSTER", "REGION", "SWITCHOVER", r.standby[0].region).removeprefix("OK"), "the switchover succeeds")
    r.exchange_roles()


# ---- Clients ----

def ports_offered_by(node: RegionNode) -> set[int]:
    """The data port that its proxy port leads to, and all ports that its Sentinel port names."""
    with contextlib.suppress(*UNREACHABLE), node.connect_sentinel() as sentinel, node.connect_proxy() as proxy:
        instances = [sentinel.must("SENTINEL", "MASTER", NAME), *sentinel.must("SENTINEL", "REPLICAS", NAME),
                     *sentinel.must("SENTINEL", "SENTINELS", NAME), proxy.must("CONFIG", "GET", "port")]
        return {int(words[words.index(b"port") + 1]) for words in instances}
    return set()


def check_only_the_active_region_is_offered(r: RegionGroup) -> None:
    ports = {node.port for node in r.active if not node.witness} | {node.sentinel_port for node in r.active}
    for node in r.nodes:
        wait_until(lambda: ports_offered_by(node) == ports - {node.sentinel_port}, 60, f"{node.address} offers the active nodes")


@contextlib.contextmanager
def sentinel_clients(r: RegionGroup) -> Iterator[Callable[[RegionNode], None]]:
    """Yields a function that waits until each of three libraries has written to that master."""
    command, environment = node_command("sentinel_counters.js", "ioredis", *(str(node.sentinel_port) for node in r.nodes))
    python = redis.Sentinel([(node.host, node.sentinel_port) for node in r.nodes], socket_timeout=5).master_for(NAME)
    log = Path(r.east[0].folder, "clients.log")

    def wait_for_writes(master: RegionNode) -> None:
        def missing() -> str:
            with contextlib.suppress(redis.RedisError):
                python.incr("redis-py")
            late = [name for name, count in before.items() if must(master, "GET", name) == count]
            return f"{late}\n{log.read_text()[-1000:]}" if late else ""
        wait_value(master, "absent", None)
        before = {name: must(master, "GET", name) for name in ("redis-py", "ioredis", "node-redis")}
        wait_for_no(missing, f"all clients write to {master.address}")

    with log.open("w") as output, subprocess.Popen(command, env=environment, stdout=output, stderr=output) as process:
        try:
            yield wait_for_writes
        finally:
            process.kill()


@test("clients of the Sentinel and proxy ports follow a switchover and a promotion, and are never sent to the standby", seconds=300)
def _() -> None:
    with RegionGroup(witnesses=1, sentinel=True, proxy=True, cluster_node_timeout=PATIENT_MS) as r:
        master = wait_complete(r)
        check_only_the_active_region_is_offered(r)
        equal(must(master, "CONFIG", "GET", "sync-min-copies")[1], b"1", "the default counts the data nodes of one region")
        true("in this region" in ask(master, "CONFIG", "SET", "sync-min-copies", 3), "the standby counts as a copy")
        state = master.state()
        equal((state["group_nodes"], state["group_nodes_reachable"], state["group_quorum"]), ("3", "3", "2"))
        true(state["group_node5"].endswith(",region=west,standby=1"), state["group_node5"])
        with sentinel_clients(r) as wait_for_writes:
            wait_for_writes(master)
            must(master, "SET", "last", "acknowledged")
            switch_over(r, master)
            master = wait_complete(r)
            wait_for_writes(master)
            equal(must(master, "GET", "last"), b"acknowledged")
            check_only_the_active_region_is_offered(r)

            wait_promotable(r)
            r.kill(r.active)
            r.promote()
            wait_for_writes(wait_complete(r))


# ---- A disaster ----

def refuses_reads(node: RegionNode) -> bool:
    with contextlib.suppress(*UNREACHABLE):     # A master closes its clients when it is demoted.
        return ask(node, "GET", "key").startswith("-MASTERDOWN") and "AUTH" in field(node, "master_link_last_error")
    return False


@test("a promoted group has its data and users, and the old region saves its committed writes and rewinds", seconds=300)
def _() -> None:
    with RegionGroup(cluster_node_timeout=PATIENT_MS) as r:
        old = wait_complete(r)
        wait_value(old, "key", None)
        must(old, "SET", "key", "replicated")
        must(old, "ACL", "SETUSER", "kept", "on", "nopass", "+replconf")
        with old.connect() as c:
            c.must("AUTH", "kept", "any")
            true("NOPERM" in str(c.command("REPLCONF", "cairn-users", "?")), "a user who may not replicate has read the users")
        wait_promotable(r)
        for node in r.west:
            node.stop()
        must(old, "SET", "key", "unreplicated")
        must(old, "ACL", "SETUSER", "lost")
        r.kill(r.east)

        r.start(r.west)
        wait_value(r.west[0], "key", b"replicated")
        true(ask(r.west[0], "SET", "key", "refused").startswith("-READONLY"), "a standby node has accepted a write")
        r.promote()
        new = wait_complete(r)
        wait_value(new, "key", b"replicated")
        must(new, "SET", "other", "new")

        r.east[2].wipe()
        old.options["masterauth"] = "wrong"     # This delays its rewind.
        r.start(r.east)
        wait_until(lambda: [old.state().get(name) for name in ("region_role", "group_role")] == ["standby", "replica"], 60, "it follows")
        wait_until(lambda: refuses_reads(old), 60, "the old master hides its lost write")
        must(old, "CONFIG", "SET", "masterauth", "")
        wait_complete(r)
        for node in r.nodes:
            wait_value(node, "other", b"new")
            equal((must(node, "GET", "key"), must(node, "ACL", "USERS")), (b"replicated", [b"default", b"kept"]))
        for node in r.east[:2]:
            equal((field(node, "rewinds"), field(node, "lost_writes")), ("1", "1"))
            true(b"unreplicated" in Path(node.folder, field(node, "lost_writes_last_file")).read_bytes(), "the lost write was not saved")
        switch_over(r, new)
        wait_value(wait_complete(r), "other", b"new")


# ---- A synchronous shard of a cluster ----

@test("a shard becomes synchronous without its standby, which is sent only committed writes and serves them alone", seconds=300)
def _() -> None:
    with RegionCluster(shards=1, replicas=1, cluster_node_timeout=PATIENT_MS) as r:
        master, member, standby = r.nodes
        r.wait_caught_up()
        standby.stop()
        must(master, "CONFIG", "SET", "sync-replication", "yes")
        wait_in_sync(master, member)
        standby.start()
        must(master, "SET", "key", "committed")
        wait_value(standby, "key", b"committed")
        equal((field(master, "sync_members"), field(master, "sync_witnesses")), ("2", "1"))

        wait_promotable(r)
        member.pause()
        with master.connect() as c:
            c.send("SET", "key", "uncommitted")
            wait_field(master, "sync_held_clients", 1)
            # The bytes of several beats show that the master has had the chance to send the write.
            received = int(standby.info("stats")["total_net_repl_input_bytes"])
            wait_until(lambda: int(standby.info("stats")["total_net_repl_input_bytes"]) > received + 500, 60, "more beats arrive")
            equal(must(standby, "GET", "key"), b"committed")
            r.kill(r.east)
        standby.restart()
        wait_value(standby, "key", b"committed")

        r.promote()
        wait_in_sync(standby)
        r.start(r.east)
        r.settle()
        wait_value(master, "key", b"committed")
        equal((field(standby, "sync_members"), field(standby, "sync_witnesses")), ("1", "1"))
