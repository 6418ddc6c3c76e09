"""stage.py - three masters with a replica each, in network namespaces and on disks that forget, and the means to break them.

Everything that a failure needs for its diagnosis is in one folder: each node's data and log, the journal of faults, and the history.
"""
import contextlib
import os
import random
import re
import shutil
import signal
import subprocess
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from harness.cluster import Cluster, fields
from harness.netns import Namespace, Network, NetworkServer
from harness.powercut import shim
from harness.resp import ConnectionLost
from harness.server import forget_folder, must, temporary_folder, wait_until
from harness.sick_disk import SickDisk
from history.records import clock, now

NODE_TIMEOUT = 1.0
POWER_CUT_STATUS = 99
OWN_RECORD = re.compile(r"\*\d+/\w{40}:\w+:\d+:\d+:\w+:([\w.+]+):")      # in nodes.conf; the group is the members (cluster/model/syncset.h)
OPTIONS = {"cluster_node_timeout": int(NODE_TIMEOUT * 1000), "cluster_replica_validity_factor": 0, "cluster_require_full_coverage": "no",
           "cluster_allow_replica_migration": "no", "repl_diskless_sync_delay": 0, "repl_timeout": 4, "repl_ping_replica_period": 1}
SYNC_OPTIONS = {"sync_replication": "yes", "sync_replica_timeout": 500}


def _retried(question: Callable[..., Any], *arguments: Any) -> Any:
    """On a busy machine, any master may find its disk stalled and close its clients for a moment."""
    def answer() -> list[Any]:
        with contextlib.suppress(OSError, ConnectionLost):
            return [question(*arguments)]
        return []
    return wait_until(answer, 60, "the node answers", 0.2)[0]


class Node(NetworkServer):
    """A server under the library of tests/power. Its log lies outside its data folder, and so survives power cuts and wipes."""

    def __init__(self, namespace: Namespace, host: str, folder: str, rng: random.Random, **options: Any) -> None:
        os.mkdir(folder)
        super().__init__(namespace, host, folder=folder, **options)
        self.rng, self.boots, self.fifo = rng, 1, folder + ".power"
        os.mkfifo(self.fifo)
        self.disk = SickDisk(self)
        self.preload = f"{self.env.pop('LD_PRELOAD')} {shim()}"     # for the server only, not for the programs that start it

    @property
    def log_path(self) -> str:
        return self.folder + ".log"

    @property
    def running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def command_line(self) -> list[str]:
        words = super().command_line()
        keep = self.rng.choice([0, self.rng.randrange(1, 1 << 32)])
        program = words.index(self.binary)
        return [*words[:program], "env", f"LD_PRELOAD={self.preload}", f"POWERCUT_DIR={self.folder}", f"POWERCUT_FIFO={self.fifo}",
                f"POWERCUT_KEEP={keep}", f"POWERCUT_BOOT={uuid.UUID(int=self.boots)}", *words[program:]]

    def spawn(self) -> None:
        shutil.rmtree(os.path.join(self.folder, ".powercut"), ignore_errors=True)
        self.disk.heal()
        super().spawn()

    def cut_power(self) -> None:
        """Returns at once; the process ends when it has taken back what was not synced."""
        self.resume()
        descriptor = os.open(self.fifo, os.O_WRONLY | os.O_NONBLOCK)
        os.write(descriptor, b"!")
        os.close(descriptor)
        self.disk.heal()
        self.boots += 1

    def wipe(self, keep: tuple[str, ...] = ()) -> None:
        for entry in os.scandir(self.folder):
            if entry.name not in keep:
                shutil.rmtree(entry.path) if entry.is_dir() else os.remove(entry.path)

    def exchange_data(self, other: "Node") -> None:
        """Both nodes are down. Each gets the other's data and identity, and keeps its address."""
        aside = self.folder + ".aside"
        for node in (self, other):
            os.remove(node.configuration_file())
        for source, target in ((self.folder, aside), (other.folder, self.folder), (aside, other.folder)):
            os.rename(source, target)
        self.boots, other.boots = other.boots, self.boots

    def ask(self, *words: Any) -> tuple[str, Any]:
        """The reply, or an error reply if the node does not answer."""
        try:
            with self.connect(timeout=5) as connection:
                return connection.command(*words)
        except (OSError, ConnectionLost) as e:
            return "-", repr(e).encode()

    def is_master(self) -> bool:
        return b"role:master" in self.ask("INFO", "replication")[1]

    def is_only_member(self) -> bool:
        """Whether the node has saved a record that has no other member. A master saves a record before it proposes it."""
        with open(os.path.join(self.folder, "nodes.conf")) as f:
            text = f.read()
        record = OWN_RECORD.search(text)
        if record is None and self.address in (self.options.get("group_witnesses") or "").split():
            return False
        if record is None:
            raise AssertionError(f"the nodes.conf of {self.address} has no record of its shard")
        return [member.split(".")[0] for member in record[1].split("+")] == re.findall(r"^(\w{40}) \S+ myself", text, re.MULTILINE)

    def set_zone(self, name: str) -> None:
        _retried(must, self, "CONFIG", "SET", "availability-zone", name)
        _retried(must, self, "CONFIG", "REWRITE")

    def check_alive(self) -> None:
        if self.process.poll() not in (None, 0, -signal.SIGKILL, POWER_CUT_STATUS):
            raise AssertionError(f"{self.address} ended with status {self.process.returncode}:\n{self.log_tail()}")


def _shared_view(nodes: str) -> list[tuple[str, ...]]:
    """The parts of CLUSTER NODES on which all nodes should agree: address, flags, and a master's epoch and slots."""
    rows = [line.replace("myself,", "").split() for line in nodes.splitlines()]
    return sorted((row[1].split("@")[0], row[2], row[6] if row[2] == "master" else "", *(s for s in row[8:] if s[0] != "["))
                  for row in rows)


class Stage(Cluster):
    """It takes the first six namespaces of the network. If the block fails, the folder stays and its name is printed."""

    def __init__(self, network: Network, rng: random.Random, synchronous: bool, **more: Any) -> None:
        super().__init__(0, replicas=1)
        self.network, self.synchronous, self.cli = network, synchronous, network.cli
        self.folder = temporary_folder("cairn-history")
        options = {**OPTIONS, **(SYNC_OPTIONS if synchronous else {}), **more}
        self.nodes: list[Node] = [Node(space, f"10.99.0.{i}", f"{self.folder}/node{i}", random.Random(rng.random()), **options)
                                  for i, space in enumerate(network.spaces[:6], 1)]
        network.nodes = self.nodes
        self.shards: list[tuple[Node, Node]] = []       # each master with its replica, when the cluster last settled
        self.failovers = 0                              # at least: two between one settling and the next cancel out

    def __enter__(self) -> "Stage":
        try:
            for node in self.nodes:
                node.start()
            self.create()
            self.settle()
        except BaseException as e:
            self.__exit__(e)
            raise
        return self

    def __exit__(self, failure: object = None, *_: object) -> None:
        for node in self.nodes:
            if failure and node.running:
                node.resume()
                self.note(f"at the end, {node.address}:\n{self.describe(node)}")
        for node in self.nodes:
            node.kill()
        if failure:
            os.rename(self.folder, self.folder + "-failed")
            print(f"      the logs, the journal and the history are in {self.folder}-failed")
        self.network.nodes = []
        forget_folder(self.folder)

    def describe(self, node: Node) -> str:
        return "\n".join(node.ask(*words)[1].decode() for words in (("CLUSTER", "NODES"), ("INFO", "replication", "health", "cluster")))

    def note(self, text: str) -> None:
        with open(os.path.join(self.folder, "journal"), "a") as f:
            print(clock(now()), text, file=f)

    # ---- State ----

    def settle(self) -> None:
        """Waits until all nodes agree, every replica follows its master, and every shard can lose either of its nodes."""
        try:
            wait_until(lambda: not self._unsettled(), 60, "the cluster recovers", 0.2)
        except AssertionError as e:
            raise AssertionError(f"{e}: {self._unsettled()}") from None
        self.note("settled: " + ", ".join(f"{master.host} > {replica.host}" for master, replica in self.shards))

    def _unsettled(self) -> str:
        """Why the cluster has not settled, or "". It asks each node only once, so that a busy machine does not prolong the check."""
        infos, tables = {}, {}
        for node in self.nodes:
            node.check_alive()
            try:
                with node.connect() as connection:
                    info, state, table = connection.pipeline([("INFO", "replication", "health"), ("CLUSTER", "INFO"), ("CLUSTER", "NODES")])
            except (OSError, ConnectionLost) as e:
                return f"{node.address}: {e!r}"
            if fields(state[1]).get("cluster_state") != "ok":
                return f"the cluster is down for {node.address}"
            infos[node], tables[node] = fields(info[1]), _shared_view(table[1].decode())
            if infos[node]["health_status"] != "ok":
                return f"the health of {node.address} is {infos[node]['health_status']}"
        shards = [(master, replica) for master in self.nodes for replica in self.nodes
                  if infos[master]["role"] == "master" and infos[replica].get("master_host") == master.host]
        if len({master for master, _ in shards}) != 3:
            return "there are not three masters with a replica each"
        for master, replica in shards:
            if reason := self._unsettled_shard(infos[master], infos[replica]):
                return f"{master.address}: {reason}"
        roles = sorted((node.address, infos[node]["role"]) for node in self.nodes)
        for node in self.nodes:
            if [row[:2] for row in tables[node]] != roles:
                return f"{node.address} does not see every node healthy and in its role"
            if tables[node] != tables[self.nodes[0]]:
                return "the nodes disagree about slots or epochs"
        self.failovers += sum((replica, master) in self.shards for master, replica in shards)
        self.shards = shards
        return ""

    def _unsettled_shard(self, master: dict[str, str], replica: dict[str, str]) -> str:
        if replica["master_link_status"] != "up" or "state=online" not in master.get("slave0", ""):
            return "its replica does not follow it"
        if self.synchronous and (master["sync_state"], master["sync_members"], replica["sync_is_member"]) != ("on", "2", "1"):
            return f"sync_state is {master['sync_state']} with {master['sync_members']} members"
        if self.synchronous and not 3 <= int(master["sync_witnesses"]) == int(master["sync_witnesses_reachable"]):
            return f"it reaches {master['sync_witnesses_reachable']} of {master['sync_witnesses']} witnesses"
        return ""

    def table(self, node: Node) -> Any:
        return _retried(super().table, node)

    def id_of(self, node: Node) -> Any:
        return _retried(super().id_of, node)

    def slot_map(self, node: Node) -> Any:
        return _retried(super().slot_map, node)

    def owner_of(self, key: object, seen_by: object = None) -> Any:
        return _retried(super().owner_of, key, seen_by)

    def partner(self, node: Node) -> Node:
        """The other node of the same shard."""
        return next(a if b is node else b for a, b in self.shards if node in (a, b))

    def spread_tags(self, per_shard: int) -> list[str]:
        with self.nodes[0].connect() as connection:
            slots = {f"t{i}": connection.must("CLUSTER", "KEYSLOT", f"t{i}") for i in range(50)}
        ranges = self.slot_map(self.nodes[0])
        return [tag for first, last, *_ in ranges for tag in [t for t, slot in slots.items() if first <= slot <= last][:per_shard]]

    # ---- The network ----

    @contextlib.contextmanager
    def silenced(self, links: list[tuple[Node, Node]]) -> Iterator[None]:
        """Packets from the first node of each pair to the second are lost: they go to a hardware address that nobody has."""
        self._ip(links, "neighbour replace {host} dev wire lladdr 02:00:00:00:00:01 nud permanent")
        yield
        self._ip(links, "neighbour flush to {host} dev wire nud all")

    @contextlib.contextmanager
    def port_blocked(self, links: list[tuple[Node, Node]], bus: bool) -> Iterator[None]:
        """The first node of each pair cannot send to the second's bus port or client port. Connections in the other direction work."""
        rule = "to {host} ipproto tcp dport " + ("{bus}" if bus else "{port}") + " blackhole"
        self._ip(links, "rule add " + rule)
        yield
        self._ip(links, "rule delete " + rule)

    def _ip(self, links: list[tuple[Node, Node]], command: str) -> None:
        for node in dict.fromkeys(source for source, _ in links):
            targets = [target for source, target in links if source is node]
            lines = "".join(command.format(host=to.host, port=to.port, bus=to.port + 10000) + "\n" for to in targets)
            with node.namespace.inside():
                subprocess.run(["ip", "-batch", "-"], input=lines, text=True, check=True, timeout=60)
