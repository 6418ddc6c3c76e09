"""regions.py - a cluster or a replica group in two regions. The region "east" is active at first, and "west" is its standby.

    with RegionCluster(shards=2) as r:              on loopback; r.east and r.west are lists of nodes
        must(r.owner_of("key"), "SET", "key", 1)
        r.wait_caught_up()
        r.kill(r.active)
        r.promote()                                 now r.active is r.west
        r.start(r.standby)
        r.settle()
        r.switchover()

With link=WideLink(...), each region lives in one of its namespaces. A client of a node is in that node's region.
"""
from __future__ import annotations

import binascii
import contextlib
import re
import signal
import subprocess
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, Self

from harness import cluster_tool
from harness.cluster import fields
from harness.group import NAME, UNREACHABLE, GroupNode
from harness.in_sync import PATIENT_MS
from harness.resp import Connection
from harness.runner import skip
from harness.server import must, subject_is_redis, wait_until
from harness.wide_link import HOSTS, WideLink

NAMES = ("east", "west")
CUT_OFF_OPTIONS = ("cluster_secret", "masteruser", "masterauth", "user")     # a new node needs them to join nodes that are cut off
SLOTS = 16384
State = dict[str, str]


def slot_of(key: str) -> int:
    tag = key.partition("{")[2].partition("}")[0]
    return binascii.crc_hqx((tag or key).encode(), 0) % SLOTS


def wait_for_no(obstacle: Callable[[], str], what: str) -> None:
    """Waits until the function returns "". Otherwise the failure shows what it returns."""
    try:
        wait_until(lambda: not obstacle(), 90, what, 0.2)
    except AssertionError as e:
        raise AssertionError(f"{e}: {obstacle()}") from None


class RegionNode(GroupNode):
    def __init__(self, region: str, link: WideLink | None = None, **options: Any) -> None:
        self.region = region
        self.host = HOSTS[NAMES.index(region)] if link else "127.0.0.1"
        self.inside: Any = link.spaces[NAMES.index(region)].inside if link else contextlib.nullcontext
        super().__init__(region=region, **({"bind": self.host, "protected_mode": "no"} if link else {}), **options)

    @property
    def address(self) -> str:
        return f"{self.host}:{self.port}"

    @property
    def id(self) -> str:
        return str(must(self, "CLUSTER", "MYID").decode())

    def spawn(self) -> None:
        with self.inside():
            super().spawn()

    def dial(self, **options: Any) -> Connection:
        with self.inside():
            return Connection(self.port, self.host, **options)

    def state(self) -> State:
        """The sections of INFO about roles, and CLUSTER INFO, or nothing if the node does not answer."""
        with contextlib.suppress(*UNREACHABLE), self.connect() as c:
            replies = c.pipeline([("INFO", "replication", "region", "group"), ("CLUSTER", "INFO")])
            return dict(fields(b"".join(text for kind, text in replies if kind != "-")))
        return {}

    def tool(self, *words: object) -> subprocess.CompletedProcess[str]:
        """Runs cairn-cluster in this node's region."""
        with self.inside():
            return cluster_tool.run(*words, **({"REDISCLI_AUTH": self.password} if self.password else {}))


class Regions:
    """What clusters and groups share. To make nodes differ, change their `options` or `env` before the `with` statement."""

    def __init__(self, shards: int, synchronous: bool, link: WideLink | None, options: dict[str, Any]) -> None:
        if subject_is_redis():
            skip("Redis has no regions")
        self.shards, self.synchronous, self.link = shards, synchronous, link
        self.options = {"cluster_node_timeout": 3000, "sync_replica_timeout": PATIENT_MS, "masterauth": options.get("requirepass"),
                        **options}
        self.east: list[RegionNode] = []
        self.west: list[RegionNode] = []
        self.active, self.standby = self.east, self.west

    def __enter__(self) -> Self:
        try:
            self.create()
            self.settle()
        except BaseException as failure:
            self.__exit__(type(failure))
            raise
        return self

    def __exit__(self, failure: object = None, *_: object) -> None:
        for node in self.nodes:
            node.__exit__(failure)

    def create(self) -> None:
        raise NotImplementedError

    @property
    def nodes(self) -> list[RegionNode]:
        return self.east + self.west

    def new_node(self, region: str, **options: Any) -> RegionNode:
        """A node that is neither started nor a member. It ends with the others."""
        node = RegionNode(region, self.link, **{**self.options, **options})
        (self.east, self.west)[NAMES.index(region)].append(node)
        return node

    def start(self, nodes: Iterable[RegionNode]) -> None:
        for node in nodes:
            if not node.is_running:
                node.start()

    def kill(self, nodes: Iterable[RegionNode]) -> None:
        """All at the same moment."""
        running = [node for node in nodes if node.is_running]
        for node in running:
            node.process.kill()
        for node in running:
            node.wait_end()

    def cut_off(self, nodes: list[RegionNode], secret: str = "the-secret-behind-the-cut") -> None:
        """Restarts the nodes so that they reach only each other, while the tools reach all."""
        self.kill(nodes)
        for node in nodes:
            user = "cut on >x ~* &* +@all"
            node.options.update(cluster_secret=secret, masteruser="cut", masterauth="x", user=user if node.cluster else user.split())
            Path(node.folder, "node.conf").unlink(missing_ok=True)
        self.start(nodes)

    def reconnect(self, nodes: list[RegionNode]) -> None:
        """Ends cut_off without a restart. The other nodes have neither a secret nor a password."""
        for node in nodes:
            must(node, "CONFIG", "SET", "cluster-secret", "", "masteruser", "", "masterauth", "")
            node.options.update(cluster_secret=None, masteruser=None, masterauth=None)
            Path(node.folder, "node.conf").unlink(missing_ok=True)

    # ---- Roles ----

    def masters(self) -> list[RegionNode]:
        return [node for node in self.active if node.state().get("role") == "master"]

    def followers(self, master: RegionNode, among: Iterable[RegionNode]) -> list[RegionNode]:
        return [node for node in among if node.state().get("master_port") == str(master.port)]

    def standby_of(self, master: RegionNode) -> RegionNode:
        return self.followers(master, self.standby)[0]

    def exchange_roles(self) -> None:
        """Notes that the standby region has become the active one."""
        self.active, self.standby = self.standby, self.active

    def promote(self, *options: str) -> str:
        return self._activate(self.standby, "promote", *options)

    def switchover(self) -> str:
        return self._activate(self.active, "switchover", "--to", self.standby[0].region)

    def _activate(self, nodes: list[RegionNode], command: str, *options: str) -> str:
        """Returns the tool's output. On a busy machine nodes may lag or seem silent, so a refusal is printed and the command repeated."""
        node, refusals = next(node for node in nodes if node.is_running), []

        def output() -> str:
            done = node.tool(command, node.address, *options, "--yes")
            if done.returncode != 0:
                refusals.append(done.stderr.strip())
                print(f"      {command} is repeated after: {done.stderr.strip()}")
            return done.stdout if done.returncode == 0 else ""
        try:
            text: str = wait_until(output, 90, f"cairn-cluster {command} succeeds", 1)
        except AssertionError as failure:
            raise AssertionError(f"{failure}: {refusals[-1:]}") from None
        self.exchange_roles()
        return text

    # ---- Waiting ----

    def settle(self, nodes: Iterable[RegionNode] | None = None) -> None:
        """Waits until these nodes, or all running ones, agree on the active region, it serves, and each data node leads or follows."""
        chosen = list(nodes or (node for node in self.nodes if node.is_running))
        wait_for_no(lambda: self._unsettled(chosen), "the regions settle")

    def wait_caught_up(self) -> None:
        """Waits until every running replica in either region has what its master had logged when this began."""
        self.settle()
        ends = {s["master_replid"]: int(s["master_repl_offset"]) for s in map(RegionNode.state, self.masters())}

        def has_all(state: State) -> bool:
            return state.get("master_replid") in ends and int(state["master_repl_offset"]) >= ends[state["master_replid"]]
        wait_until(lambda: all(has_all(node.state()) for node in self.nodes if node.is_running and not node.witness), 60,
                   "the replicas have caught up")

    def _unsettled(self, nodes: list[RegionNode]) -> str:
        states = {node: node.state() for node in nodes}
        masters = {str(node.port) for node in nodes if node in self.active and states[node].get("role") == "master"}
        for node, state in states.items():
            if node.process.poll() not in (None, 0, -signal.SIGKILL):
                raise AssertionError(f"{node.address} ended with status {node.process.returncode}:\n{node.log_tail()}")
            wanted = {"region_active": self.active[0].region, "region_generation": states[nodes[0]].get("region_generation")}
            if node in self.active:
                wanted["cluster_state" if node.cluster else "group_state"] = "ok"
            if str(node.port) not in masters and not node.witness:
                wanted["master_link_status"] = "up"
                if state.get("master_port") not in masters:
                    return f"{node.address} in {node.region} follows no active master\n{node.log_tail(8)}"
            if self.synchronous and node in self.active and not node.witness:
                wanted.update(sync_state="on", sync_is_member="1")
            if wrong := {name: state.get(name) for name in wanted if state.get(name) != wanted[name]}:
                return f"{node.address} in {node.region} has {wrong}\n{node.log_tail(8)}"
        return "" if len(masters) == self.shards else f"there are {len(masters)} masters"


class RegionCluster(Regions):
    """Each shard has a master and `replicas` in the east, and `copies` nodes in the west. Node i of a region is in shard i % shards."""

    def __init__(self, shards: int = 3, replicas: int = 0, copies: int = 1, synchronous: bool = False, link: WideLink | None = None,
                 **options: Any) -> None:
        super().__init__(shards, synchronous, link, {"cluster": True, "sync_replication": "yes" if synchronous else None, **options})
        for region, count in zip(NAMES, (1 + replicas, copies)):
            for _ in range(shards * count):
                self.new_node(region)

    def create(self) -> None:
        self.start(self.nodes)
        masters = self.east[:self.shards]
        for i, node in enumerate(masters):
            must(node, "CLUSTER", "SET-CONFIG-EPOCH", i + 1)
            must(node, "CLUSTER", "ADDSLOTSRANGE", SLOTS * i // self.shards, SLOTS * (i + 1) // self.shards - 1)
        for i, node in enumerate(self.nodes):
            for other in self.nodes[:i]:
                must(node, "CLUSTER", "MEET", other.host, other.port)
            if i >= self.shards:        # one at a time, because spares would choose their shards themselves
                self.replicate(node, masters[i % self.shards])
        ids = {node.id for node in self.nodes}
        for node in self.nodes:     # as cairn-cluster does, because a test may kill the nodes that would introduce the others
            saved = Path(node.folder, node.options.get("cluster_config_file", "nodes.conf"))
            wait_until(lambda: ids <= set(re.findall(r"(?m)^\w+", saved.read_text())), 60, f"{node.address} has saved all nodes")

    def replicate(self, node: RegionNode, master: RegionNode) -> None:
        def refusal() -> str:
            with node.connect() as c:
                kind, text = c.command("CLUSTER", "REPLICATE", master.id)
            return str(text) if kind == "-" else ""
        wait_for_no(refusal, f"{node.address} accepts {master.address} as its master")

    def owner_of(self, key: str) -> RegionNode:
        ranges = must(next(node for node in self.active if node.is_running), "CLUSTER", "SLOTS")
        port = next(master[1] for first, last, master, *_ in ranges if first <= slot_of(key) <= last)
        return next(node for node in self.nodes if node.port == port)


class RegionGroup(Regions):
    """Each region has `count` nodes, of which the last `witnesses` hold no data. The east founds the group before the west is listed."""

    def __init__(self, count: int = 3, witnesses: int = 0, link: WideLink | None = None, **options: Any) -> None:
        super().__init__(1, True, link, {"group_name": NAME, **options})
        for region in NAMES:
            for i in range(count):
                self.new_node(region, witness=i >= count - witnesses)

    def create(self) -> None:
        self.set_nodes(self.east)
        self.start(self.east)
        wait_until(lambda: all(node.state().get("group_state") == "ok" for node in self.east), 60, "the group is founded")
        self.set_nodes(self.nodes)
        self.start(self.west)

    def set_nodes(self, nodes: list[RegionNode]) -> None:
        listed = [f"{node.region}/{node.listed_address}" for node in nodes]
        witnesses = [node.listed_address for node in nodes if node.witness]
        for node in nodes:
            node.options.update(group_nodes=listed, group_witnesses=witnesses or None)
            if node.is_running:
                must(node, "CONFIG", "SET", "group-nodes", " ".join(listed), "group-witnesses", " ".join(witnesses))


def start_with_files_from_before_standby(r: Regions, nodes: list[RegionNode]) -> None:
    for node in nodes:
        node.options.update(region=None, group_nodes=[node.listed_address for node in r.east])
        Path(node.folder, "node.conf").unlink(missing_ok=True)
    r.start(nodes)
