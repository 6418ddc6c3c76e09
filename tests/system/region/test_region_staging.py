"""Clones of the machines of both regions, which have practised a switchover and then reach production."""
import time

from harness.clones import readdress, snapshot_of, version_in
from harness.cluster_tool import tool
from harness.in_sync import ask
from harness.regions import RegionCluster, RegionGroup, Regions
from harness.restore_verdicts import write
from harness.runner import equal, test, true
from harness.server import must, wait_until

PRODUCTION, STAGING = "the-secret-of-production", "the-secret-of-the-clones"


def copy_disks(r: Regions, staging: Regions) -> None:
    later_version = max(version_in(node.folder) for node in r.nodes) + 2 ** 21  # closer starts cannot be told apart
    wait_until(lambda: time.time() * 1024_000 > later_version, 60, "the originals have run for a moment")
    for node, clone in zip(r.nodes, staging.nodes):
        clone.folder = snapshot_of(node)


def expect_no_promotion(r: Regions) -> None:
    write(r, "after")
    equal({node.state()["region_generation"] for node in r.nodes if node.is_running}, {"1"})


@test("a clone that has become active does not demote a group whose standby is down", seconds=300)
def _() -> None:
    with RegionGroup(cluster_secret=PRODUCTION) as r:
        staging = RegionGroup(cluster_secret=STAGING)
        try:
            copy_disks(r, staging)
            staging.set_nodes(staging.nodes)
            staging.start(staging.nodes)
            staging.settle()
            staging.switchover()
            staging.settle()
            clone, = staging.masters()
            staging.kill(staging.nodes)
            r.kill(r.west)
            original = r.nodes[staging.nodes.index(clone)]
            listed = [entry.replace(original.address, clone.address) for entry in original.options["group_nodes"]]
            clone.options.update(cluster_secret=PRODUCTION, group_nodes=listed)
            clone.start()
            for node in r.east:
                wait_until(lambda: "Ignoring a process" in node.log_tail(100), 60, "the clone is refused")
            expect_no_promotion(r)
        finally:
            staging.__exit__()


@test("a clone that has become active does not demote a cluster through a node that has never met its original", seconds=300)
def _() -> None:
    with RegionCluster(shards=1, replicas=1, cluster_secret=PRODUCTION) as r:
        staging = RegionCluster(shards=1, replicas=1, cluster_secret=STAGING)
        try:
            copy_disks(r, staging)
            for clone in staging.nodes:
                readdress(clone, r.nodes, staging.nodes)
            staging.start(staging.nodes)
            staging.settle()
            staging.switchover()
            staging.settle()
            (master,), (original,), (clone,) = r.masters(), r.west, staging.west
            original_id = original.id
            r.kill([original])
            late = r.new_node("east").start()
            must(late, "CLUSTER", "MEET", master.host, master.port)
            wait_until(lambda: original_id in str(late.info("standby")), 60, "the new node hears of the standby")
            must(clone, "CONFIG", "SET", "cluster-secret", PRODUCTION)
            must(clone, "CLUSTER", "MEET", late.host, late.port)
            must(late, "CLUSTER", "MEET", clone.host, clone.port)
            wait_until(lambda: "Ignoring a process" in late.log_tail(100), 60, "the clone is refused")
            wait_until(lambda: "handshake" not in ask(late, "CLUSTER", "NODES"), 60, "the new node gives up")
            expect_no_promotion(r)
        finally:
            staging.__exit__()


@test("a new node of clones that have become active does not demote a cluster while the real standby answers", seconds=300)
def _() -> None:
    with RegionCluster(shards=1, cluster_secret=PRODUCTION) as r:
        staging = RegionCluster(shards=1, cluster_secret=STAGING)
        try:
            copy_disks(r, staging)
            for clone in staging.nodes:
                readdress(clone, r.nodes, staging.nodes)
            staging.start(staging.nodes)
            staging.settle()
            staging.switchover()
            staging.settle()
            clones, (clone,) = list(staging.nodes), staging.masters()
            staging.kill(staging.east)  # a node that had heard this clone would take its original for an old copy
            stranger = staging.new_node("west").start()
            must(stranger, "CLUSTER", "MEET", clone.host, clone.port)
            wait_until(lambda: stranger.state().get("region_generation") == "2" and r.east[0].id in str(stranger.info("standby")), 60,
                       "the new node joins the clones")
            staging.kill(clones)
            equal(stranger.stop(), 0)
            readdress(stranger, clones, r.nodes)
            must(stranger.start(), "CONFIG", "SET", "cluster-secret", PRODUCTION)
            wait_until(lambda: "state=reachable" in str(stranger.info("standby")) or "Ignoring" in stranger.log_tail(100), 60,
                       "it reaches production")
            time.sleep(2)  # the refusal of its activation leaves no trace
            expect_no_promotion(r)
        finally:
            staging.__exit__()


@test("removing the standby from clones of the active region leaves the real standby alone", seconds=300)
def _() -> None:
    with RegionCluster(shards=1, replicas=1, cluster_secret=PRODUCTION) as r:
        staging = RegionCluster(shards=1, replicas=1, copies=0, cluster_secret=STAGING)
        try:
            write(r, "key")
            r.wait_caught_up()
            copy_disks(r, staging)
            for clone in staging.nodes:
                readdress(clone, r.east, staging.nodes)
            staging.start(staging.nodes)
            seed, (standby,) = staging.east[0], r.west
            wait_until(lambda: "unreachable" in str(seed.info("standby")), 60, "the clones miss the standby")
            tool("remove", seed.address, "--region", "west")
            true(standby.id not in str(seed.info("standby")), "the clones have forgotten the standby")
            equal((standby.state()["master_link_status"], must(standby, "DBSIZE")), ("up", 1))
        finally:
            staging.__exit__()
