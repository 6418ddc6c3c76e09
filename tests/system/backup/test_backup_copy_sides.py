"""Which shards form one cluster, and which cluster is the original, when copies of all machines archive into the same repository."""
import contextlib
from typing import Any

from harness.cluster import Cluster
from harness.copies import (archive_for_a_while, copy_data, copy_folders, copy_of, keys_by_owner, promote_rebooted_standby,
                            run_for_a_while, start_old_region_alone, write_keys)
from harness.group import Group
from harness.in_sync import ask, field
from harness.one_shard import make_shard
from harness.powercut import boot_anew
from harness.regions import RegionCluster, RegionNode
from harness.replicas import wait_caught_up
from harness.restoring import now, owners, refusal_of_latest, restored_keys
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving


def first_backup(repository: Repository, cluster: Cluster) -> str:
    """Returns the id of its owner."""
    repository.backup(cluster.nodes[0])
    archived(*cluster.nodes)
    return str(owners(repository)[0]["id"])


@test("two copies that start together are not mixed, and a backup tells them apart")
def two_copies() -> None:
    repository = Repository()
    first, second = (Cluster(3, create=False, **archiving(repository)) for _ in range(2))
    with Cluster(3, **archiving(repository)) as cluster:
        first_backup(repository, cluster)
        for copy in (first, second):
            copy_folders(cluster.nodes, copy.nodes)
        with contextlib.ExitStack() as stack:
            for node in (first.nodes[0], *second.nodes, *first.nodes[1:]):
                stack.enter_context(node)
            sides = {"production": cluster, "qa": first, "staging": second}
            for side in sides.values():
                side.wait_ok()
            keys = [write_keys(side, name) for name, side in sides.items()]
            archive_for_a_while(*cluster.nodes, *first.nodes, *second.nodes)
            for owner in owners(repository)[1:]:
                refusal = refusal_of_latest(repository, "--until=latest", f"--owner={owner['id']}")
                true("cannot be told apart" in refusal, refusal)
            for side in sides.values():
                repository.backup(side.nodes[0])
            archived(*cluster.nodes, *first.nodes, *second.nodes)
    repository.run("prune", "--force", "--keep-last=1")
    equal(keys_by_owner(repository), keys)
    equal(keys_by_owner(repository, "--until=latest"), keys)


@test("a copy of a copy is an owner of its own")
def copy_of_copy() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        first_backup(repository, cluster)
        with copy_of(cluster, repository) as copy:
            archive_for_a_while(*cluster.nodes, *copy.nodes)
            repository.backup(copy.nodes[0])
            with copy_of(copy, repository) as inner:
                keys = [write_keys(cluster, "production"), write_keys(inner, "qa"), write_keys(copy, "staging")]
                archive_for_a_while(*cluster.nodes, *copy.nodes, *inner.nodes)
    equal(keys_by_owner(repository, "--until=latest"), keys)


def boot_after_copy(writes_first: bool) -> tuple[Repository, str, list[list[bytes]]]:
    """The copy starts while the original is down. Returns the original's first id, and the keys of the original and of the copy."""
    repository = Repository()
    copy = Cluster(3, create=False, **archiving(repository))
    with Cluster(3, **archiving(repository)) as cluster:
        original = first_backup(repository, cluster)
        copy_folders(cluster.nodes, copy.nodes)
        cluster.wait_ok()
        earlier = write_keys(cluster, "earlier") if writes_first else []
        for node in cluster.nodes:
            node.stop()
        with copy:
            copy.wait_ok()
            archive_for_a_while(*copy.nodes)
            boot_anew(*cluster.nodes)
            for node in cluster.nodes:
                node.start()
            cluster.wait_ok()
            keys = [earlier + write_keys(cluster, "production"), write_keys(copy, "staging")]
            archive_for_a_while(*cluster.nodes, *copy.nodes)
    return repository, original, keys


@test("a cluster keeps its id when it boots again after old copies were started during its outage")
def outage() -> None:
    repository, original, keys = boot_after_copy(writes_first=True)
    equal(keys_by_owner(repository, "--until=latest"), keys)
    equal(restored_keys(repository, "--until=latest", f"--owner={original}"), keys[0])


@test("the old id names neither cluster if both have booted from the same state")
def undecided() -> None:
    repository, original, keys = boot_after_copy(writes_first=False)
    equal(keys_by_owner(repository, "--until=latest"), keys)
    refusal = refusal_of_latest(repository, f"--owner={original}")
    true("names more than one" in refusal and refusal.count("the copy or the original of") == 2, refusal)
    equal([owner["origin"] for owner in owners(repository)], ["split", "split"])


@test("the copy of a replica is an owner of its own, even if it restarts before its promotion")
def restarted_replica() -> None:
    repository = Repository()
    copy = Cluster(2, create=False, **archiving(repository))
    with Cluster(2, create=False, **archiving(repository)) as cluster:
        master, replica = cluster.nodes
        make_shard(cluster, lambda node: None)
        cluster.wait_ok()
        repository.backup(master)
        wait_caught_up(replica, master)
        copy_folders(cluster.nodes, copy.nodes)
        cluster.wait_ok()
        with copy.nodes[1] as twin:
            twin.restart()
            must(twin, "CLUSTER", "FAILOVER", "TAKEOVER")
            wait_until(lambda: copy.info(twin)["cluster_state"] == "ok" and field(twin, "role") == "master", 60, "the copy serves")
            must(master, "SET", "production", 1)
            must(twin, "SET", "staging", 1)
            archive_for_a_while(master, twin)
    equal(keys_by_owner(repository, "--until=latest"), [[b"production"], [b"staging"]])


@test("a copy that was switched off does not take its original's place when a master of the original archives nothing")
def brief_master() -> None:
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    with Group(**options) as group:
        repository.backup(group.wait_healthy())
        with Group(start=False, **options) as copy:
            copy_folders(group.nodes, copy.nodes)
            masters = group.wait_healthy(), copy.start()
            must(masters[0], "SET", "production", 1)
            must(masters[1], "SET", "staging", 1)
            archive_for_a_while(*masters)
            repository.backup(masters[1])
        brief, last = group.replicas()
        must(brief, "CONFIG", "SET", "archive-repository", "")
        for successor in (brief, last):
            group.fail_over(successor)
            wait_until(lambda: masters[0].info("archive")["archive_restorable"] == "-1", 60, "the old master has ended its archive")
            run_for_a_while()
            equal(keys_by_owner(repository), [[], [b"staging"]])
        archived(last)
    equal(restored_keys(repository, "--until=latest", f"--owner={owners(repository)[0]['id']}"), [b"production"])


@test("the promoted copy of a standby does not replace production while the real standby goes on")
def promoted_copy_of_standby() -> None:
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    with RegionCluster(shards=1, **options) as r:
        twins = [RegionNode(node.region, **r.options) for node in r.nodes]
        repository.backup(r.east[0])
        r.wait_caught_up()
        copy_folders(r.nodes, twins)
        r.settle()
        with twins[1] as copy:
            wait_until(lambda: copy.tool("promote", copy.address, "--yes").returncode == 0, 60, "the copy is promoted", 0.5)
            wait_until(lambda: ask(copy, "SET", "staging", 1) == "OK", 60, "the copy takes a write")
            must(r.east[0], "SET", "production", 1)
            r.wait_caught_up()
            r.west[0].kill()
            repository.backup(copy)
            archived(copy)
        own, production = repository.names()[0], f"--owner={owners(repository)[0]['id']}"
        true("--owner" in refusal_of_latest(repository), "either may be the real one")
        r.start(r.west)
        r.wait_caught_up()
        r.switchover()
        r.settle()
        must(r.west[0], "SET", "switched", 1)
        moment = now()
        archived(r.west[0])
        wait_until(lambda: r.west[0].info("archive")["archive_restorable"] == "1", 60, "the new master has checked the repository")
        equal(restored_keys(repository, f"--until={moment}", production), [b"production", b"switched"])
    repository.run("prune", "--force", "--keep-last=1")
    true(own in repository.names(), "production's backup is kept")


@test("the promoted copy of a standby stays apart if the real standby is promoted before production's next round")
def two_promotions() -> None:
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    with RegionCluster(shards=1, **options) as r:
        east, west = r.nodes
        twins = [RegionNode(node.region, **r.options) for node in r.nodes]
        repository.backup(east)
        r.wait_caught_up()
        copy_folders(r.nodes, twins)
        r.wait_caught_up()
        must(east, "CONFIG", "SET", "archive-repository", "")
        with twins[1] as copy:
            wait_until(lambda: copy.tool("promote", copy.address, "--yes").returncode == 0, 60, "the copy is promoted", 0.5)
            wait_until(lambda: ask(copy, "SET", "staging", 1) == "OK", 60, "the copy takes a write")
            moment = now()
            archived(copy)
        east.kill()
        r.promote()
        r.settle()
        must(west, "SET", "promoted", 1)
        archived(west)
    true("--owner" in refusal_of_latest(repository, f"--until={moment}"), "the copy's data is not that of production")


@test("the backup of a master's idle clone does not become the latest when that master fails just afterwards")
def idle_clone() -> None:
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    with Group(**options) as group, Group(start=False) as copy:
        own = repository.backup(group.wait_healthy()).split(":")[0]
        copy_folders(group.nodes, copy.nodes)
        master = group.wait_healthy()
        must(master, "SET", "production", 1)
        clone = copy.nodes[group.nodes.index(master)].start()
        archived(master)
        for replica in group.others(master):        # so that the master's last round is before the backup, and the failover after it
            replica.pause()
        master.kill()
        repository.backup(clone, "--one-node", "--allow-uncommitted")
        for replica in group.others(master):
            replica.resume()
        archived(group.master(group.others(master)))
    equal(restored_keys(repository, "--until=latest", f"--owner={owners(repository)[0]['id']}"), [b"production"])
    repository.run("prune", "--force", "--keep-last=1")
    true(own in repository.names(), "the original's backup is kept")


@test("a server keeps its id and its backups if it loses power after its copy's backup, and before its own next round")
def fails_before_round() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as server:
        repository.backup(server)
        archived(server)
        own, production = repository.names()[0], f"--owner={owners(repository)[0]['id']}"
        server.restart(**{"archive-repository": ""}).stop()
        with Server(folder=copy_data(server, temporary_folder())) as copy:
            must(server.start(), "SET", "production", 1)
            must(copy, "SET", "staging", 1)
            repository.backup(copy)
        boot_anew(server)
        archived(server.restart(kill=True, **archiving(repository)))
    equal(restored_keys(repository, "--until=latest", production), [b"production"])
    repository.run("prune", "--force", "--keep-last=1")
    true(own in repository.names(), "the original's backup is kept")


@test("a standby that was rebooted before its promotion is a second owner only until the old region has stepped down")
def rebooted_standby() -> None:
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    with RegionCluster(shards=1, **options) as r:
        east, west = r.nodes
        repository.backup(east)
        old_id = f"--owner={owners(repository)[0]['id']}"
        promote_rebooted_standby(r)
        archived(west)
        start_old_region_alone(r)
        archived(east)
        wait_until(lambda: len(owners(repository)) == 2, 60, "the old region has archived after the promotion", 0.3)
        true("--owner" in refusal_of_latest(repository, "--until=latest"), "the promoted region may be a copy")
        true("more than one" in refusal_of_latest(repository, "--until=latest", old_id), "the old id could mean either")
        equal(keys_by_owner(repository, "--until=latest"), [[b"lost"], [b"promoted"]])
        r.exchange_roles()
        west.start()
        r.wait_caught_up()
        wait_until(lambda: len(owners(repository)) == 1, 60, "the regions are one owner again", 0.3)
        equal(restored_keys(repository, "--until=latest", old_id), [b"promoted"])


@test("the copy of a stopped group stays apart if its master has handed over, and the original starts only afterwards")
def stopped_for_imaging() -> None:
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    with Group(**options) as group, Group(start=False, **options) as copy:
        repository.backup(group.wait_healthy())
        archived(group.master())
        copy_folders(group.nodes, copy.nodes)
        for node in group.nodes:
            node.kill()
        master = copy.start()
        must(master, "SET", "staging", 1)
        repository.backup(master)
        archived(master)
        for node in copy.others(master):
            must(node, "CONFIG", "SET", "archive-repository", "")
        copy.fail_over()
        wait_until(lambda: master.info("archive")["archive_restorable"] == "-1", 60, "the archive shows that it has stepped down")
        for node in copy.nodes:
            node.kill()
        must(group.start(), "SET", "production", 1)
        for _ in range(2):
            archive_for_a_while(group.master())
    # The copy's last master has not archived, so its latest moment is incomplete.
    equal(keys_by_owner(repository, "--until=latest", "--allow-incomplete"), [[b"production"], [b"staging"]])
