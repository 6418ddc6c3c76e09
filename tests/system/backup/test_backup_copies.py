"""A cluster or group that is started from copies of all machines, and shares the repository of its original."""
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness.cluster import Cluster
from harness.copies import archive_for_a_while, copy_data, copy_folders, copy_of
from harness.group import Group
from harness.in_sync import wait_field
from harness.one_shard import make_shard
from harness.powercut import boot_anew
from harness.replicas import wait_caught_up
from harness.restoring import everywhere, now, owners, refusal_of_latest, restored_keys
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving


@test("a copy of a whole cluster is an owner of its own, and neither replaces nor prunes the original's backups")
def staging() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        everywhere(cluster.nodes, [("SET", "common", "1")])
        repository.backup(cluster.nodes[0])
        backed_up = cluster.nodes[0].info("backup")["backup_saved_time"]
        archived(*cluster.nodes)
        with copy_of(cluster, repository) as copy:
            everywhere(cluster.nodes, [("SET", "production", "1")])
            everywhere(copy.nodes, [("SET", "staging", "1")])
            archive_for_a_while(*cluster.nodes, *copy.nodes)
            true("--owner" in refusal_of_latest(repository, "--until=latest"), "either may be the real one")
            repository.backup(copy.nodes[0])
            repository.run("verify", "--report", f"--port={cluster.nodes[0].port}")
            equal(cluster.nodes[0].info("backup")["backup_verified_time"], backed_up, "the copy's backup is not reported to the original")
            repository.run("prune", "--force", "--keep-last=1")
            archived(*cluster.nodes, *copy.nodes)
            production, other = (owner["id"] for owner in owners(repository))
            equal(restored_keys(repository, "--until=latest", f"--owner={production}"), [b"common", b"production"])
            equal(restored_keys(repository, "--until=latest", f"--owner={other}"), [b"common", b"staging"])
            true("warning" not in repository.backup(cluster.nodes[0]), "the original's backup is current")
    equal(restored_keys(repository, f"--owner={production}"), [b"common", b"production"])


@test("a restore just after the start of a copy waits for the original's next round")
def at_once() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository) | {"archive-interval": "12"}) as cluster:
        repository.backup(cluster.nodes[0])
        with copy_of(cluster, repository) as copy:
            everywhere(cluster.nodes, [("SET", "production", "1")])
            everywhere(copy.nodes, [("SET", "staging", "1")])
            repository.backup(copy.nodes[0])
            with ThreadPoolExecutor() as pool:
                refusals = list(pool.map(lambda options: refusal_of_latest(repository, *options), [(), ("--until=all",)]))
            true(all("--owner" in refusal for refusal in refusals), str(refusals))


def archived_at_start(server: Server) -> None:
    wait_until(lambda: server.info("archive")["archive_restorable"] == "1", 60, "the first round is over")


@test("a restore or a prune is refused while the original of a copied folder may still archive")
def long_interval() -> None:
    repository = Repository()
    with Server(**archiving(repository) | {"archive-interval": "3600"}) as original:
        must(original, "SET", "common", 1)
        repository.backup(original)
        original.stop()
        copy = Server(**archiving(repository))
        copy_data(original, copy.folder)
        archived_at_start(original.start())
        with copy:
            must(copy, "SET", "staging", 1)
            archived(copy)
            equal(restored_keys(repository), [b"common"], "the backup is from before the copy")
            true("may still be running" in refusal_of_latest(repository, "--until=latest"), "either may be the real one")
            equal(restored_keys(repository, "--until=latest", "--allow-incomplete"), [b"common", b"staging"])
            repository.backup(copy)
            true("may still be running" in repository.run("prune", "--keep-last=1", status=1), "the original's backup stays")


@test("a copy that has stopped stays apart when its original fails over afterwards")
def failover_after_copy() -> None:
    repository = Repository()
    with Cluster(2, create=False, **archiving(repository)) as cluster:
        master, replica = cluster.nodes
        make_shard(cluster, lambda node: None)
        cluster.wait_ok()
        repository.backup(master)
        archived(master)
        with copy_of(cluster, repository) as copy:
            must(master, "SET", "production", 1)
            must(copy.nodes[0], "SET", "staging", 1)
            both_ran = now()
            archive_for_a_while(master, copy.nodes[0])
        wait_caught_up(replica, master)
        must(replica, "CLUSTER", "FAILOVER")
        wait_field(replica, "role", "master")
        archived(replica)
    production, _ = (owner["id"] for owner in owners(repository))
    for moment in (both_ran, "latest"):
        equal(restored_keys(repository, f"--until={moment}", f"--owner={production}"), [b"production"])


def add_group_test(with_master: bool) -> None:
    @test(f"a copy of a group {'with' if with_master else 'without'} its master is an owner of its own")
    def _() -> None:
        repository = Repository()
        options: dict[str, Any] = archiving(repository)
        with Group(**options) as group, Group(start=False, **options) as copy:
            master = group.wait_healthy()
            must(master, "SET", "common", 1)
            repository.backup(master)
            archive_for_a_while(master)
            copy_folders(group.nodes, copy.nodes)
            twins = [twin for node, twin in zip(group.nodes, copy.nodes) if with_master or node is not master]
            for twin in twins:
                twin.start()
            masters = group.master(), copy.master(twins)
            must(masters[0], "SET", "production", 1)
            must(masters[1], "SET", "staging", 1)
            archive_for_a_while(*masters)
            true("--owner" in refusal_of_latest(repository, "--until=latest"), "either may be the real one")
            repository.backup(masters[1])
            true("--owner" in refusal_of_latest(repository), "the copy's backup is not the original's latest")
        production, other = (owner["id"] for owner in owners(repository))
        equal(restored_keys(repository, "--until=latest", f"--owner={production}"), [b"common", b"production"])
        equal(restored_keys(repository, "--until=latest", f"--owner={other}"), [b"common", b"staging"])


add_group_test(True)
add_group_test(False)


@test("a cluster and its copy that both boot at the same time are not mixed in a restore")
def both_rebooted() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        everywhere(cluster.nodes, [("SET", "common", "1")])
        repository.backup(cluster.nodes[0])
        archived(*cluster.nodes)
        boot_anew(*cluster.nodes)
        with copy_of(cluster, repository) as copy:
            everywhere(copy.nodes, [("SET", "staging", "1")])
            archive_for_a_while(*cluster.nodes, *copy.nodes)
            for owner in owners(repository):
                refusal = refusal_of_latest(repository, "--until=latest", f"--owner={owner['id']}")
                true("cannot be told apart" in refusal, refusal)
            equal(restored_keys(repository), [b"common"])


@test("a copy that boots after its original has rebooted is an owner of its own")
def copy_boots_later() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        repository.backup(cluster.nodes[0])
        archived(*cluster.nodes)
        boot_anew(*cluster.nodes)
        with copy_of(cluster, repository, later=True) as copy:
            everywhere(cluster.nodes, [("SET", "production", "1")])
            everywhere(copy.nodes, [("SET", "staging", "1")])
            archive_for_a_while(*cluster.nodes, *copy.nodes)
    production, other = (owner["id"] for owner in owners(repository))
    equal(restored_keys(repository, "--until=latest", f"--owner={production}"), [b"production"])
    equal(restored_keys(repository, "--until=latest", f"--owner={other}"), [b"staging"])


def pruned_after_reboots(runs_beside_first: bool) -> tuple[Repository, dict[str, list[bytes]]]:
    """A cluster and its copy reboot their masters in turn. Returns the keys of each owner's newest backup, which prune must have kept."""
    repository = Repository()
    with Cluster(3, **archiving(repository) | {"cluster_node_timeout": 60000}) as cluster:
        repository.backup(cluster.nodes[0])
        archived(*cluster.nodes)
        with copy_of(cluster, repository) as copy:
            everywhere(cluster.nodes, [("SET", f"production{i}", "1") for i in range(20)])
            everywhere(copy.nodes, [("SET", f"staging{i}", "1") for i in range(20)])
            if runs_beside_first:
                archive_for_a_while(*cluster.nodes, *copy.nodes)
            for nodes in ([cluster.nodes[0], *copy.nodes[1:]], [copy.nodes[0], *cluster.nodes[1:]]):
                boot_anew(*nodes)
                for node in nodes:
                    node.restart()
                cluster.wait_ok()
                copy.wait_ok()
                archived(*nodes)
                archive_for_a_while(*cluster.nodes, *copy.nodes)
            repository.backup(cluster.nodes[0])
            repository.backup(copy.nodes[0])
            archived(*cluster.nodes, *copy.nodes)
    repository.run("prune", "--force", "--keep-last=1")
    keys = {owner["id"]: restored_keys(repository, f"--owner={owner['id']}") for owner in owners(repository)}
    equal(sorted(keys.values()), [sorted(f"{side}{i}".encode() for i in range(20)) for side in ("production", "staging")])
    return repository, keys


@test("the shards of a cluster and its copy are not mixed after both have rebooted masters and prune has deleted the time before")
def reboots_in_any_order() -> None:
    """On a slow machine the two overlap for long enough before the reboots, so that the repository can tell them apart after all."""
    repository, keys = pruned_after_reboots(runs_beside_first=False)
    for owner, expected in keys.items():
        if "cannot be told apart" not in refusal_of_latest(repository, "--until=all", f"--owner={owner}"):
            equal(restored_keys(repository, "--until=all", f"--owner={owner}"), expected)


@test("a master that reboots soon after its cluster's copy has started stays with the original")
def reboot_after_copy() -> None:
    repository, keys = pruned_after_reboots(runs_beside_first=True)
    for owner, expected in keys.items():
        equal(restored_keys(repository, "--until=all", f"--owner={owner}"), expected)


@test("old copies of all machines that start when their cluster has stopped do not take its place")
def outdated() -> None:
    repository = Repository()
    copy = Cluster(3, create=False, **archiving(repository))
    with Cluster(3, **archiving(repository)) as cluster:
        everywhere(cluster.nodes, [("SET", "common", "1")])
        repository.backup(cluster.nodes[0])
        archived(*cluster.nodes)
        copy_folders(cluster.nodes, copy.nodes)
        cluster.wait_ok()
        everywhere(cluster.nodes, [("SET", "production", "1")])
        archived(*cluster.nodes)
    with copy:
        copy.wait_ok()
        everywhere(copy.nodes, [("SET", "staging", "1")])
        archived(*copy.nodes)
        true("--owner" in refusal_of_latest(repository, "--until=latest"), "either may be the real one")
        repository.backup(copy.nodes[0])
        archived(*copy.nodes)
    repository.run("prune", "--force", "--keep-last=1")
    production, other = (owner["id"] for owner in owners(repository))
    equal(restored_keys(repository, "--until=all", f"--owner={production}"), [b"common", b"production"])
    equal(restored_keys(repository, "--until=latest", f"--owner={other}"), [b"common", b"staging"])


@test("a cluster whose folders have all been moved stays one owner")
def moved() -> None:
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        everywhere(cluster.nodes, [("SET", "before", "1")])
        repository.backup(cluster.nodes[0])
        archived(*cluster.nodes)
        for node in cluster.nodes:
            node.stop()
            node.folder = copy_data(node, temporary_folder())
            node.start()
        cluster.wait_ok()
        everywhere(cluster.nodes, [("SET", "after", "1")])
        archive_for_a_while(*cluster.nodes)
    equal(len(owners(repository)), 1)
    equal(restored_keys(repository, "--until=latest"), [b"after", b"before"])
