"""The whole life of a synchronous cluster. Only cairn-cluster and cairn-snapshot change it; the test starts, kills and observes servers.

The cluster is created on an older release and upgraded at once, so that the rest of its life tests this build.
"""
import contextlib
import re
from typing import Any

from harness.cluster import Cluster
from harness.cluster_tool import run, tool
from harness.moving import whole
from harness.moving_load import Writers
from harness.released import RELEASED_0_6, released_server
from harness.remote_shell import RemoteShell
from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, temporary_folder, wait_until
from harness.snapshots import Repository, archived, need_tool

# No node is failed over or dropped by accident on a busy machine. The node timeout is short only while a failure has to be detected.
PATIENT_MS, ALERT_MS = 20000, 4000
OPTIONS: dict[str, Any] = {"sync_replication": "yes", "sync_replica_timeout": PATIENT_MS, "cluster_node_timeout": PATIENT_MS, "workers": 1}


def zone_of(node: Server) -> str:
    return str(node.options["availability_zone"])


def is_master(node: Server) -> bool:
    return bool(node.info("replication")["role"] == "master")


class Operator:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster

    def running(self) -> list[Server]:
        return [node for node in self.cluster.nodes if node.process is not None and node.process.poll() is None]

    def start(self, zones: str, **options: Any) -> list[str]:
        return [self.cluster.add_server(availability_zone=zone, **OPTIONS | options).address for zone in zones]

    def command(self, name: str, *words: object, **how: Any) -> str:
        return tool(name, self.running()[0].address, *words, **how)

    def set_node_timeout(self, milliseconds: int) -> None:
        self.command("config", "set", "cluster-node-timeout", milliseconds)

    def check(self, shards: int) -> None:
        """The witnesses follow a change by themselves, a little later. The disk of the test machine may be nearly full."""
        words = ["check", self.running()[0].address, "--disk-free", "0"]
        try:
            wait_until(lambda: run(*words).returncode == 0, 120, "a clean check", 0.5)
        except AssertionError as failure:
            raise AssertionError(f"{failure}:\n{run(*words).stdout}") from None
        slots = [int(count) for count in re.findall(r"  (\d+) slots:", self.command("status"))]
        equal((len(slots), len(self.cluster.table(self.running()[0]))), (shards, 2 * shards), "the shards and the nodes")
        true(min(slots) > 0.8 * max(slots), f"the slots are balanced: {slots}")
        equal({node.info("replication")["sync_state"] for node in self.running()}, {"on"})

    def upgrade(self) -> None:
        due, folder = {node.address: node for node in self.running()}, temporary_folder()

        def install(address: str, _: str) -> None:
            node = due.pop(address)
            true(not is_master(node), f"{address} has handed over")
            node.binary = SUBJECT
            node.restart()

        with contextlib.closing(RemoteShell(folder, install)) as shell:
            self.command("restart", "--command", f'{shell.program} "$CAIRN_NODE_ADDRESS" install', XDG_STATE_HOME=folder)
        equal(list(due), [], "the nodes that were left out")

    def lose_zone(self, zone: str, writers: Writers) -> None:
        lost = [node for node in self.running() if zone_of(node) == zone]
        true(any(map(is_master, lost)) and not all(map(is_master, lost)), "the zone has masters and replicas")
        with writers.at_full_speed():
            for node in lost:
                node.kill()
        writers.more()
        true("CRITICAL nodes" in self.command("check", status=1), "check reports the dead nodes")
        for node in lost:
            self.command("replace", node.address, *self.start(zone, cluster_node_timeout=ALERT_MS))

    def lose_volume(self, writers: Writers) -> None:
        node = next(filter(is_master, self.running()))
        with writers.at_full_speed():
            node.kill()
        self.command("replace", node.address, *self.start(zone_of(node), port=node.port, cluster_node_timeout=ALERT_MS))

    def shrink(self, shards: int) -> None:
        """Two nodes stay in each zone, whichever shards they are in."""
        leaving = [node for zone in "abc" for node in [n for n in self.running() if zone_of(n) == zone][2:]]
        self.command("remove", *(node.address for node in leaving), "--shards", shards)
        for node in leaving:
            node.kill()


@test("a cluster is created, upgraded, grown, loses a zone and a volume, shrinks and is restored without losing a write", seconds=1200)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(0, create=False) as cluster:
        operator = Operator(cluster)
        tool("create", *operator.start("aabbcc", binary=released_server(RELEASED_0_6)))
        with Writers(cluster, count=2, pauses=True) as writers:
            operator.upgrade()
            repository.backup(cluster.nodes[0])
            operator.command("config", "set", "archive-interval", 1, "archive-repository", repository.path)
            operator.check(3)
            operator.command("add", *operator.start("abca"))
            operator.check(5)
            writers.more()

            operator.set_node_timeout(ALERT_MS)
            operator.check(5)
            operator.lose_zone("a", writers)
            operator.check(5)
            operator.lose_volume(writers)
            operator.set_node_timeout(PATIENT_MS)
            repository.backup(operator.running()[0])
            operator.check(5)
            writers.more()

            operator.upgrade()
            writers.more()
            operator.shrink(3)
            writers.more()
            for writer in writers.list:
                writer.stop()
        cluster.nodes = operator.running()
        writers.check()
        operator.check(3)
        operator.command("verify")
        archived(*filter(is_master, cluster.nodes))
        before = whole(cluster)

    # The last backup has five shards, so the restore replays the restarts and the shrinking from the archive.
    with Cluster(0, create=False) as restored:
        operator = Operator(restored)
        tool("create", *operator.start("abcabc"))
        repository.run("restore", "--until=latest", "--into-empty", f"--port={restored.nodes[0].port}", "latest")
        equal(whole(restored), before, "the restored data")
        Repository().backup(restored.nodes[0])
        operator.check(3)
    print(f"      {sum(writer.acknowledged for writer in writers.list)} acknowledged writes")
