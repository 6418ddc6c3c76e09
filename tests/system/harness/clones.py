"""clones.py - clones the folder of a node, rolls it back, and reads what its peers remember of it."""
import contextlib
import re
import shutil
import signal
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from harness.cluster_tool import tool
from harness.in_sync import PATIENT_MS, ask, field, wait_in_sync
from harness.resp import ConnectionLost
from harness.runner import skip
from harness.server import Server, subject_is_redis, temporary_folder, wait_until


@contextlib.contextmanager
def shard(copies: int, synchronous: bool, **options: Any) -> Iterator[list[Server]]:
    """A cluster of one shard, with its master first. No node is taken for failed."""
    if subject_is_redis():
        skip("Redis does not notice copies of a node")
    options.update(cluster_node_timeout=PATIENT_MS, sync_replica_timeout=PATIENT_MS, sync_replication="yes" if synchronous else "no")
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(Server(cluster=True, **options)) for _ in range(copies)]
        tool("create", *[node.address for node in nodes], "--shards", 1, "--copies", copies, "--force")
        nodes.sort(key=lambda node: field(node, "role"))
        if synchronous and "cluster_replica_no_failover" not in options:
            wait_in_sync(*nodes)
        yield nodes


def snapshot_of(node: Server) -> str:
    folder = temporary_folder()
    node.process.send_signal(signal.SIGSTOP)
    wait_until(lambda: node.thread_state("server-log") == "T", 30, "the server stands still")
    shutil.copytree(node.folder, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("node.conf", "server.log"))
    node.process.send_signal(signal.SIGCONT)
    return str(folder)


def readdress(clone: Server, nodes: Sequence[Server], clones: Sequence[Server]) -> None:
    """Replaces the addresses of the nodes in the clone's nodes.conf by those of their clones."""
    text = (saved := Path(clone.folder, "nodes.conf")).read_text()
    for node, its_clone in zip(nodes, clones):
        text = text.replace(f":{node.port}@{node.port + 10000}", f":{its_clone.port}@{its_clone.port + 10000}")
    saved.write_text(text)


def roll_back(node: Server, snapshot: str) -> None:
    """Puts back only the files. A master that finds new folders takes a new replication ID, as it does after a reboot."""
    node.kill()
    for path in [path for path in Path(node.folder).rglob("*") if not path.is_dir()]:
        path.unlink()
    shutil.copytree(snapshot, node.folder, dirs_exist_ok=True)


def saved_by(peer: Server, pattern: str) -> int:
    saved = Path(peer.folder, "nodes.conf.peers")
    return max(map(int, re.findall(pattern, saved.read_text() if saved.exists() else "")), default=0)


def wait_position_saved(peer: Server, node: Server) -> None:
    """Waits until the peer has saved how far the node's log has come."""
    end, pattern = int(field(node, "master_repl_offset")), rf"{field(node, 'node_id')}-\d+-(\d+)"
    wait_until(lambda: saved_by(peer, pattern) >= end, 60, "the peer has saved the node's position")


def saved_version(peer: Server, node: Server) -> int:
    """The version of the node's nodes.conf that the peer has saved."""
    return saved_by(peer, rf"{field(node, 'node_id')}\S* (\d+)")


def version_in(folder: str) -> int:
    return int(re.findall(r"confVersion (\d+)", Path(folder, "nodes.conf").read_text())[0])


def serving_master(nodes: list[Any]) -> Any:
    def serves(node: Server) -> bool:
        with contextlib.suppress(OSError, ConnectionLost):
            return ask(node, "SET", "probe", 1) == "OK"
        return False
    return wait_until(lambda: next(filter(serves, nodes), None), 60, "a master serves")
