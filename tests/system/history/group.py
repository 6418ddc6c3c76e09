"""group.py - the stage, the clients and the faults of a history on a replica group."""
import contextlib
import random
from collections.abc import Iterator
from typing import Any

from harness.cluster import fields
from harness.netns import Network
from harness.resp import Connection, plain
from history.clients import Client, Command, Reader, Workload, Writer
from history.faults import Faults, Round
from history.records import Operation, Source
from history.stage import Node, Stage

PROXY_PORT = 6380       # in each node's own network namespace


class GroupStage(Stage):
    """A node in each namespace, of which the last `witnesses` hold no data. `shards` pairs the master with each of its replicas."""

    def __init__(self, network: Network, rng: random.Random, witnesses: int, **more: Any) -> None:
        super().__init__(network, rng, True, cluster_enabled=None, group_name="main", proxy_port=PROXY_PORT, **more)
        self.data_nodes = self.nodes[:len(self.nodes) - witnesses]
        for node in self.nodes:
            node.options.update(group_nodes=" ".join(n.address for n in self.nodes),
                                group_witnesses=" ".join(n.address for n in self.nodes if n not in self.data_nodes) or None)

    def create(self) -> None:
        """A group founds itself."""

    def describe(self, node: Node) -> str:
        return str(node.ask("INFO", "group", "replication", "health")[1].decode())

    def _unsettled(self) -> str:
        infos = {}
        for node in self.nodes:
            node.check_alive()
            info = infos[node] = fields(self.describe(node).encode())
            if (info.get("group_state"), info.get("group_waiting_for")) != ("ok", ""):
                return f"{node.address} waits for {info.get('group_waiting_for')}"
            if info["health_status"] != "ok":
                return f"the health of {node.address} is {info['health_status']}"
            if node in self.data_nodes and (info["sync_is_member"], info.get("master_link_status", "up")) != ("1", "up"):
                return f"{node.address} is not in sync"
        masters = [node for node in self.nodes if infos[node]["group_role"] == "master"]
        if len(masters) != 1 or len({(info["group_master"], info["group_term"]) for info in infos.values()}) != 1:
            return "the nodes disagree about the master"
        found = [infos[masters[0]]["sync_" + name] for name in ("state", "members", "witnesses", "witnesses_reachable")]
        if found != ["on", str(len(self.data_nodes)), str(len(self.nodes)), str(len(self.nodes))]:
            return f"the master's state, members, witnesses and reachable witnesses are {found}"
        self.failovers += bool(self.shards) and self.shards[0][0] is not masters[0]
        self.shards = [(masters[0], node) for node in self.data_nodes if node is not masters[0]]
        return ""

    def partner(self, node: Node) -> Node:
        master, replica = self.shards[0]
        return replica if node is master else master

    def owner_of(self, key: object, seen_by: object = None) -> Node:
        return self.shards[0][0]


class ProxyPort:
    """Whatever a client reads here must be as new as on the master."""

    def __init__(self, node: Node) -> None:
        self.node, self.address = node, f"{node.host}:{PROXY_PORT}"

    def dial(self, **options: Any) -> Connection:
        with self.node.namespace.inside():
            return Connection(PROXY_PORT, **options)


class DataPortClient(Client):
    """A replica answers reads on its data port too, so a read must be linearizable only if the node was the master before and after it."""

    def perform_read(self, operation: Operation, command: Command) -> Any:
        replies = self.exchange(operation, [("ROLE",), command, ("ROLE",)])
        if not replies:
            return None
        before, value, after = map(plain, replies)
        if (before[0], after[0]) != (b"master", b"master"):
            operation.source = Source.REPLICA
        return value


class DataPortWriter(DataPortClient, Writer):
    pass


class DataPortReader(DataPortClient, Reader):
    pass


def group_workload(stage: GroupStage, seed: int, pause_seconds: float) -> Workload:
    workload = Workload([ProxyPort(node) for node in stage.nodes], ["t0", "t1"], seed, pause_seconds, kinds=(Writer, Reader))
    workload.add_clients(stage.data_nodes, (DataPortWriter, DataPortReader))
    return workload


class GroupFaults(Faults):
    def special_rounds(self) -> list[Round]:
        return [self.wipe_data, self.wipe_folder, self.wipe_folder]

    def victim(self) -> Node:
        return self.master() if self.rng.random() < 0.6 else self.rng.choice(self.stage.nodes)

    @contextlib.contextmanager
    def planned_failover(self, node: Node) -> Iterator[None]:
        """The command may be refused, for example because the node is no longer the master."""
        master, replica = self.rng.choice(self.stage.shards)
        options = self.rng.choice([(), ("TO", replica.host, replica.port)])
        if master.running and not master.stands_still():
            self.stage.note(f"FAILOVER {options} on {master.host}: {master.ask('FAILOVER', *options)}")
        yield

    def wipe_folder(self, at_once: bool = False) -> None:
        """The node returns as a stranger, and rejoins by itself."""
        self.stage.settle()
        node = self.master() if at_once else self.victim()
        if self.kill_and_wipe(node, "wipe_folder") and not at_once:
            self.hold()
        node.start()
        self.stage.settle()
