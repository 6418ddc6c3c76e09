"""The archive has every write after quick handovers, as when a Helm release is uninstalled and all nodes stop at once."""
import signal
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, cast

from harness.cluster import Cluster
from harness.group import Group, GroupNode
from harness.in_sync import ask, wait_in_sync
from harness.moving_replicas import add_replica
from harness.restore_verdicts import keys
from harness.runner import equal, test
from harness.server import Server, must, wait_until
from harness.snapshots import Repository, archived, archiving

DELAYS_MS = (2, 3, 5, 8, 12, 18)  # a handover takes about that long, so some replicas win their election while they are stopping


def options(repository: Repository) -> dict[str, Any]:
    return {**archiving(repository), "shutdown_on_sigterm": "failover", "cluster_node_timeout": 3000}


def stop_together(repository: Repository, nodes: Sequence[Server], settle: Callable[[], Server]) -> None:
    """`settle` returns the master once it can hand over."""
    repository.backup(settle())
    for count, delay_ms in enumerate(DELAYS_MS, 1):
        must(master := settle(), "SET", count, 1)
        master.process.send_signal(signal.SIGTERM)
        time.sleep(delay_ms / 1000)
        for node in nodes:
            if node is not master:
                node.process.send_signal(signal.SIGTERM)
        equal([node.wait_end() for node in nodes], [0] * len(nodes))
        equal(keys(repository, "--until=all").split(), [str(i + 1) for i in range(count)], f"after a delay of {delay_ms} ms")
        for node in nodes:
            node.start()
    archived(settle())
    equal([line for line in repository.run("list").splitlines() if line.startswith("  gap")], [], "once the nodes run again")


def stop_shard_together(synchronous: bool) -> None:
    def linked_replica() -> Server | None:
        return next((node for node in cluster.nodes if node.info("replication").get("master_link_status") == "up"), None)

    def settle() -> Server:
        replica = wait_until(linked_replica, 60, "one node follows the other")
        master: Server = next(node for node in cluster.nodes if node is not replica)
        cluster.wait_ok()
        if synchronous:
            wait_in_sync(master, replica)
        return master

    settings = {**options(repository := Repository()), "sync_replication": "yes" if synchronous else "no"}
    with Cluster(1, create=False, **settings) as cluster:
        must(cluster.nodes[0], "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        cluster.wait_ok()
        add_replica(cluster, cluster.nodes[0], **settings)
        stop_together(repository, cluster.nodes, settle)


@test("the latest state can be restored after a master has handed over to a replica that was stopping too", seconds=300)
def _() -> None:
    stop_shard_together(synchronous=False)


@test("the latest state can be restored after a synchronous successor has stopped before its first commit", seconds=300)
def _() -> None:
    stop_shard_together(synchronous=True)


@test("the latest state can be restored after a group's new master has stopped before it had a lease", seconds=300)
def _() -> None:
    with Group(**options(repository := Repository())) as group:
        stop_together(repository, group.nodes, group.wait_healthy)


def hand_over_at_once(plain: Server, brief: Server, promote: Callable[[Server, Server], object]) -> None:
    """Only `brief` archives. Its terms are usually shorter than the second for which its archiver sleeps."""
    repository = Repository()

    def take_over(old: Server, new: Server, key: int) -> None:
        promote(old, new)
        wait_until(lambda: ask(new, "SET", key, 1) == "OK", 30, "the new master takes a write")

    def ended_runs() -> int:
        return sum("stepped-down yes" in notes.read_text() for notes in Path(repository.path).glob("log/*/notes"))

    repository.backup(plain)
    must(brief, "CONFIG", "SET", "archive-repository", repository.path)
    for count in 1, 2, 3:
        take_over(plain, brief, count)
        take_over(brief, plain, count)
        wait_until(lambda: ended_runs() == count, 30, "the former master has archived its term")
    brief.stop()
    equal(keys(repository, "--until=all", "--allow-incomplete"), "1 2 3")


@test("a synchronous master archives its writes although it hands over right after its promotion", seconds=300)
def _() -> None:
    def promote(old: Server, new: Server) -> None:
        wait_in_sync(old, new)
        must(new, "CLUSTER", "FAILOVER")

    settings = {"sync_replication": "yes", "cluster_node_timeout": 3000}
    with Cluster(1, create=False, **settings) as cluster:
        must(plain := cluster.nodes[0], "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        cluster.wait_ok()
        hand_over_at_once(plain, add_replica(cluster, plain, **settings), promote)


@test("a group's master archives its writes although it hands over right after its promotion", seconds=300)
def _() -> None:
    with Group() as group:
        plain = group.wait_healthy()
        hand_over_at_once(plain, group.others(plain)[0], lambda _, new: group.fail_over(cast(GroupNode, new)))
