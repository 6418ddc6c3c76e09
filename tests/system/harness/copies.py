"""copies.py - starts a second cluster or group from copies of all data folders, and looks at the repository that the two share."""
import contextlib
import shutil
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from harness.cluster import Cluster
from harness.powercut import boot_anew
from harness.regions import RegionCluster
from harness.restoring import everywhere, owners, restored_keys
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving

OVERLAP_S = 3  # persistence/timeline/copies.h


def copy_data(node: Server, folder: str) -> str:
    """Leaves out the configuration, which names the old folder."""
    return shutil.copytree(node.folder, folder, ignore=shutil.ignore_patterns("node.conf"), dirs_exist_ok=True)


def copy_folders(nodes: Sequence[Server], twins: Sequence[Server]) -> None:
    """The nodes are stopped for that. The twins have other ports, and know only each other's."""
    for node in nodes:
        node.stop()
    for node, twin in zip(nodes, twins):
        copy_data(node, twin.folder)
        text = Path(twin.folder, "nodes.conf").read_text()
        for old, new in zip(nodes, twins):
            text = text.replace(f":{old.port}@{old.port + 10000},", f":{new.port}@{new.port + 10000},")
        Path(twin.folder, "nodes.conf").write_text(text)
    for node in nodes:
        node.start()


@contextlib.contextmanager
def copy_of(cluster: Cluster, repository: Repository, later: bool = False) -> Iterator[Cluster]:
    copy = Cluster(len(cluster.nodes), create=False, **archiving(repository))
    copy_folders(cluster.nodes, copy.nodes)
    if later:
        archived(*cluster.nodes)
        archive_for_a_while(*cluster.nodes)
    with copy:
        cluster.wait_ok()
        copy.wait_ok()
        yield copy


def back_up_move_and_original(repository: Repository, server: Server) -> None:
    """The server's folder is copied and started elsewhere. Then both take a write of their own, and are backed up."""
    server.stop()
    with Server(folder=copy_data(server, temporary_folder())) as moved:
        must(moved, "SET", "moved", 1)
        repository.backup(moved)
    must(server.start(), "SET", "left", 1)
    repository.backup(server)


def split_server(repository: Repository) -> str:
    """Leaves two owners that come from one server. Returns the option that named it, which now means the one with the key "left"."""
    with Server() as server:
        repository.backup(server)
        original = f"--owner={owners(repository)[0]['id']}"
        back_up_move_and_original(repository, server)
    return original


def promote_rebooted_standby(r: RegionCluster) -> None:
    """Each region has one node. Both lose power, and only the standby comes back."""
    r.wait_caught_up()
    r.kill(r.nodes)
    boot_anew(*r.west)
    r.start(r.west)
    r.promote()
    r.settle()
    must(r.west[0], "SET", "promoted", 1)


def start_old_region_alone(r: RegionCluster) -> None:
    """Each region has one node. The old one does not hear of the promotion, and takes a write."""
    r.west[0].stop()
    r.exchange_roles()
    r.east[0].start()
    r.settle()
    must(r.east[0], "SET", "lost", 1)


def run_for_a_while() -> None:
    until = time.monotonic() + OVERLAP_S
    wait_until(lambda: time.monotonic() > until, 30, "the nodes have run for longer than a failover takes")


def archive_for_a_while(*nodes: Server) -> None:
    run_for_a_while()
    archived(*nodes)


def keys_by_owner(repository: Repository, *options: str) -> list[list[bytes]]:
    return sorted(restored_keys(repository, *options, f"--owner={owner['id']}") for owner in owners(repository))


def write_keys(cluster: Cluster, name: str) -> list[bytes]:
    """Writes to every shard, and returns the keys in order."""
    keys = [f"{name}{i}" for i in range(10)]
    everywhere(cluster.nodes, [("SET", key, "1") for key in keys])
    return [key.encode() for key in keys]
