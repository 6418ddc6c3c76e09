"""A cluster or group and a copy of all its machines share a repository, and have no archive that would show both at work."""
from collections.abc import Sequence

from harness.cluster import Cluster, cli
from harness.copies import (back_up_move_and_original, copy_folders, keys_by_owner, promote_rebooted_standby, run_for_a_while,
                            start_old_region_alone, write_keys)
from harness.group import Group
from harness.powercut import PoweredServer, boot_anew
from harness.regions import RegionCluster
from harness.restoring import everywhere, owners, refusal_of_latest, restored_keys
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder
from harness.snapshots import Repository


def expect_apart_by_backups(repository: Repository, masters: Sequence[Server], copy_is_first: bool) -> None:
    """masters: of the original and of the copy. Only one shard takes a write."""
    for master, key in zip(masters, ("production", "staging")):
        equal(cli("-c", "-p", master.port, "SET", key, 1).strip(), "OK")
    for master in reversed(masters) if copy_is_first else masters:
        repository.backup(master)
    true("--owner" in refusal_of_latest(repository), "either may be the real one")
    repository.run("prune", "--force", "--keep-last=1")
    equal(keys_by_owner(repository), [[b"production"], [b"staging"]])


@test("the backups of a cluster's copy neither replace nor prune those of the original, also after its reboot")
def cluster_without_archive() -> None:
    for copy_is_first, reboots in ((False, False), (True, False), (False, True), (True, True)):
        repository, copy = Repository(), Cluster(3, create=False)
        with Cluster(3) as cluster:
            repository.backup(cluster.nodes[0])
            if reboots:
                boot_anew(*cluster.nodes)
            copy_folders(cluster.nodes, copy.nodes)
            with copy:
                cluster.wait_ok()
                copy.wait_ok()
                expect_apart_by_backups(repository, (cluster.nodes[0], copy.nodes[0]), copy_is_first)


@test("the backups of a group's copy neither replace nor prune those of the original")
def group_without_archive() -> None:
    for copy_is_first in (False, True):
        repository = Repository()
        with Group() as group, Group(start=False) as copy:
            repository.backup(group.wait_healthy())
            copy_folders(group.nodes, copy.nodes)
            expect_apart_by_backups(repository, (group.master(), copy.start()), copy_is_first)


@test("a cluster stays one owner when one machine or all of them reboot")
def reboots_without_archive() -> None:
    repository = Repository()
    with Cluster(3) as cluster:
        for number, rebooted_nodes in enumerate(([], cluster.nodes, cluster.nodes[:1], cluster.nodes)):
            boot_anew(*rebooted_nodes)
            for node in rebooted_nodes:
                node.restart(kill=True)
            cluster.wait_ok()
            everywhere(cluster.nodes, [("SET", f"key{number}", "1")])
            repository.backup(cluster.nodes[0])
            repository.run("prune", "--force", "--keep-last=2")
    equal(restored_keys(repository), [b"key0", b"key1", b"key2", b"key3"])


@test("an original that takes no writes keeps its backups beside those of its copy")
def quiet_original() -> None:
    repository, copy = Repository(), Cluster(3, create=False)
    with Cluster(3) as cluster:
        common = write_keys(cluster, "common")
        copy_folders(cluster.nodes, copy.nodes)
        with copy:
            cluster.wait_ok()
            copy.wait_ok()
            staging = write_keys(copy, "staging")
            run_for_a_while()
            repository.backup(cluster.nodes[0])
            repository.backup(copy.nodes[0])
    repository.run("prune", "--force", "--keep-last=1")
    equal(keys_by_owner(repository), [common, common + staging])


@test("the original keeps its id if some or all of its masters reboot after it has been copied")
def reboot_after_copy() -> None:
    for reboots in (1, 3):
        repository, copy = Repository(), Cluster(3, create=False)
        with Cluster(3) as cluster:
            repository.backup(cluster.nodes[0])
            original = owners(repository)[0]["id"]
            copy_folders(cluster.nodes, copy.nodes)
            cluster.wait_ok()
            production = write_keys(cluster, "production")
            boot_anew(*cluster.nodes[:reboots])
            for node in cluster.nodes[:reboots]:
                node.restart()
            with copy:
                cluster.wait_ok()
                copy.wait_ok()
                staging = write_keys(copy, "staging")
                repository.backup(copy.nodes[0])
                repository.backup(cluster.nodes[0])
        equal(keys_by_owner(repository), [production, staging])
        equal(restored_keys(repository, f"--owner={original}"), production)


@test("the backups of a cluster are not those of a replaced region when its copy has switched over")
def copy_switches_over() -> None:
    repository, copy = Repository(), RegionCluster(1)
    with RegionCluster(1) as regions:
        copy_folders(regions.nodes, copy.nodes)
        regions.settle()
        try:
            copy.start(copy.nodes)
            copy.wait_caught_up()
            must(copy.masters()[0], "SET", "staging", 1)
            copy.switchover()
            copy.settle()
            must(regions.masters()[0], "SET", "production", 1)
            for side in (regions, copy):
                repository.backup(side.masters()[0])
        finally:
            copy.__exit__()
    repository.run("prune", "--force", "--keep-last=1")
    equal(keys_by_owner(repository), [[b"production"], [b"staging"]])


@test("a power cut just after a backup does not make the server look like an old copy of itself")
def power_cut_after_backup() -> None:
    repository = Repository()
    with PoweredServer(appendfsync="no") as server:
        must(server, "SET", "before", 1)
        repository.backup(server)
        server.cut()
        server.start()
        must(server, "SET", "after", 1)
        repository.backup(server)
    equal(keys_by_owner(repository), [[b"after", b"before"]])


@test("a cluster stays one owner when its replaced region was backed up, its promoted one has rebooted, and it switches back")
def back_after_disaster() -> None:
    repository = Repository()
    with RegionCluster(1) as r:
        east, west = r.nodes
        repository.backup(east)
        r.wait_caught_up()
        east.kill()
        r.promote()
        r.settle()
        repository.backup(west)
        boot_anew(east, west)
        west.restart()
        r.settle()
        must(west, "SET", "promoted", 1)
        start_old_region_alone(r)
        repository.backup(east)
        r.exchange_roles()
        west.start()
        r.wait_caught_up()
        r.switchover()
        r.settle()
        repository.backup(east)
    equal(keys_by_owner(repository), [[b"promoted"]])
    repository.run("prune", "--force", "--keep-last=1")
    equal(keys_by_owner(repository), [[b"promoted"]])


@test("a standby that was rebooted before its promotion stays a second owner until the operator deletes the old region's backups")
def rebooted_standby() -> None:
    """The repository would be the same if the promoted machines were copies, and had removed production only in their own network."""
    repository = Repository()
    with RegionCluster(1) as r:
        east, west = r.nodes
        repository.backup(east)
        promote_rebooted_standby(r)
        repository.backup(west)
        start_old_region_alone(r)
        repository.backup(east)
    true("prune --all --owner" in refusal_of_latest(repository), "the refusal names the way out")
    equal(keys_by_owner(repository), [[b"lost"], [b"promoted"]])
    repository.run("prune", "--all", f"--owner={east.address}")
    equal(restored_keys(repository), [b"promoted"])


@test("after prune, a rebooted server is not listed as split off from its copy")
def pruned_siblings() -> None:
    repository = Repository()
    with Server() as server:
        repository.backup(server)
        back_up_move_and_original(repository, server)
        boot_anew(server)
        repository.backup(server.restart())
    repository.run("prune", "--force", "--keep-last=1")
    equal(repository.run("list").count("the copy or the original of"), 2)
    equal(keys_by_owner(repository), [[b"left"], [b"moved"]])


@test("prune keeps the last backup of a cluster, and restore names it, while the later ones may be of its copy")
def original_not_backed_up() -> None:
    repository, copy = Repository(), Cluster(3, create=False)
    with Cluster(3) as cluster:
        repository.backup(cluster.nodes[0])
        keys = write_keys(cluster, "common")
        repository.backup(cluster.nodes[0])
        own = repository.names()[1]
        copy_folders(cluster.nodes, copy.nodes)
        with copy:
            copy.wait_ok()
            everywhere(copy.nodes, [("DEL", key.decode()) for key in keys])
            for _ in range(2):
                repository.backup(copy.nodes[0])
                true("may be of a copy" in repository.run("prune", "--keep-last=1"), "prune says why it keeps another backup")
                equal(repository.names()[:-1], [own])
        output = repository.run("restore", "--node=1", "latest", temporary_folder() + "/restored")
        true(f"rebooted after backup {own}" in output, output)
        true(f"would delete {own}" in repository.run("prune", "--keep-last=1", "--force", "--dry-run"), "the operator may know better")
        cluster.wait_ok()
        repository.backup(cluster.nodes[0])
    repository.run("prune", "--keep-last=1")
    true(own not in repository.names(), "the original has a later backup")
    equal(keys_by_owner(repository), [[], keys])
