"""The archive and the backups of two regions: each moment is restored from the region that was active."""
import time
from typing import Any

from harness.in_sync import ask
from harness.regions import RegionCluster, RegionGroup, RegionNode, Regions
from harness.restoring import now, refusal_of_latest, restored_content
from harness.runner import equal, test, true
from harness.server import must, temporary_folder, wait_until
from harness.snapshots import Repository, archiving, need_tool

KEYS = ("a", "b")       # of two different shards


class Steps:
    """Each step writes a key of its name in every shard."""

    def __init__(self) -> None:
        self.moments: dict[str, str] = {}

    def write(self, r: Regions, step: str) -> None:
        for key in KEYS:
            wait_until(lambda: any(ask(node, "SET", f"{{{key}}}{step}", 1) == "OK" for node in r.masters()), 60, "a master takes the write")
        self.moments[step] = now()
        wait_archived(r, step)

    def until(self, step: str) -> str:
        return f"--until={self.moments[step]}"


def has_archived(node: RegionNode, moment: float) -> bool:
    """The log of a master with a standby never rests, so only the time tells what is archived."""
    asked, lag = time.time(), int(node.info("archive")["archive_lag_seconds"])
    return lag >= 0 and asked - (lag + 1) >= moment


def wait_archived(r: Regions, what: str) -> None:
    moment = time.time()
    wait_until(lambda: [has_archived(node, moment) for node in r.masters()] == [True] * r.shards, 60, f"{what} is archived", 0.2)


def expect(repository: Repository, steps: str, *options: str) -> None:
    wanted = sorted(f"{{{key}}}{step}".encode() for key in KEYS for step in steps.split())
    equal(sorted(restored_content(repository, *options)), wanted, " ".join(options))


def split_and_return(r: Regions, repository: Repository) -> None:
    """The regions run in turns and so do not meet, as if their link were cut."""
    steps = Steps()
    repository.backup(r.west[0])
    steps.write(r, "shared")
    r.wait_caught_up()
    for node in r.west:
        equal(node.stop(), 0)
    steps.write(r, "lost")
    repository.backup(r.east[0])
    r.kill(r.east)

    r.start(r.west)
    r.promote()
    r.settle()
    steps.write(r, "promoted")
    r.kill(r.west)

    r.exchange_roles()
    r.start(r.east)
    r.settle()
    for node in (r.east * 5 if isinstance(r, RegionCluster) else []):
        outbid(node, r.east)
    steps.write(r, "stale")
    repository.backup(r.east[0])
    r.kill(r.east)                                              # if it outlived the west by 30 seconds, the restores would be refused
    equal(repository.run("list").count("(replaced region)"), 1)
    expect(repository, "shared lost")
    expect(repository, "shared lost", steps.until("lost"))
    for until in (steps.until("promoted"), "--until=latest", "--until=all"):
        expect(repository, "shared promoted", until)
    for until, name in ((steps.until("stale"), "latest"), ("--until=latest", repository.names()[-1])):
        repository.run("export", until, name, temporary_folder() + "/dump.rdb", status=1)

    r.exchange_roles()
    r.start(r.east)
    r.start(r.west)
    r.wait_caught_up()
    wait_archived(r, "the time in which the west was down")     # the east's log begins after it, with the rewind
    r.switchover()
    r.settle()
    steps.write(r, "back")
    expect(repository, "shared promoted", steps.until("stale"))
    repository.run("prune", "--keep-last=1")
    expect(repository, "shared promoted back", "--until=latest")
    repository.run("verify", "--report", f"--port={r.east[0].port}")


def outbid(node: RegionNode, nodes: list[RegionNode]) -> None:
    """Raises the node's epoch, and has the archive note it for the slot of one key."""
    epoch = int(must(node, "CLUSTER", "BUMPEPOCH").split()[1])
    wait_until(lambda: all(int(n.state()["cluster_current_epoch"]) >= epoch for n in nodes), 60, "all nodes know the epoch")
    slot = must(node, "CLUSTER", "KEYSLOT", KEYS[node is nodes[0]])
    must(node, "CLUSTER", "DELSLOTS", slot)
    must(node, "CLUSTER", "ADDSLOTS", slot)
    wait_until(lambda: node.state()["cluster_state"] == "ok", 60, "the node serves again")


@test("a restore of a cluster takes nothing from the old region after a promotion, although that has higher epochs", seconds=400)
def _() -> None:
    need_tool()
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    with RegionCluster(shards=2, cluster_node_timeout=20000, **options) as r:
        true("is a standby node" in (text := repository.backup(r.west[0], "--one-node", status=1)), text)
        true("has no replica" in (text := repository.backup(r.west[0], "--from-replicas", status=1)), text)
        split_and_return(r, repository)


@test("a restore of a group takes nothing from the old region after a promotion", seconds=400)
def _() -> None:
    need_tool()
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    with RegionGroup(witnesses=1, **options) as r:
        true("is a standby node" in (text := Repository().backup(r.west[0], "--one-node")), text)
        split_and_return(r, repository)


@test("each region can have a repository of its own, which covers the time in which it is active", seconds=240)
def _() -> None:
    need_tool()
    east, west, steps = Repository(), Repository(), Steps()
    r = RegionCluster(shards=1)
    r.east[0].options.update(archiving(east))
    r.west[0].options.update(archiving(west))
    with r:
        east.backup(r.east[0])
        steps.write(r, "east")
        r.wait_caught_up()
        r.switchover()
        r.settle()
        west.backup(r.west[0])
        steps.write(r, "west")
    true("has not archived here" in (text := refusal_of_latest(east, "--until=latest")), text)
    expect(east, "east", "--until=latest", "--allow-incomplete")
    expect(west, "east west", "--until=latest")
