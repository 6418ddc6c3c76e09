"""group.py - a replica group on loopback. Each node has ports of its own on 127.0.0.1, so every helper for a Server works on it."""
from __future__ import annotations

import contextlib
import os
import shutil
from typing import Any, Iterable

from harness.in_sync import PATIENT_MS
from harness.resp import Connection, ConnectionLost
from harness.runner import skip
from harness.server import Server, free_port, subject_is_redis, wait_until

NAME = "main"
UNREACHABLE = (OSError, ConnectionLost)


class GroupNode(Server):
    def __init__(self, witness: bool = False, proxy: bool = False, sentinel: bool = False, **options: Any) -> None:
        self.witness = witness
        self.proxy_port = free_port() if proxy else 0
        self.sentinel_port = free_port() if sentinel else 0
        super().__init__(proxy_port=self.proxy_port or None, sentinel_port=self.sentinel_port or None, **options)

    @property
    def listed_address(self) -> str:
        return f"127.0.0.1:{self.options['tls_port']}" if self.options.get("tls_cluster") == "yes" else str(self.address)

    @property
    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def connect_proxy(self, protocol: int = 2, timeout: float = 30.0) -> Connection:
        return Connection(self.proxy_port, timeout=timeout, protocol=protocol, password=self.password)

    def connect_sentinel(self, protocol: int = 2, timeout: float = 30.0) -> Connection:
        return Connection(self.sentinel_port, timeout=timeout, protocol=protocol, password=self.options.get("sentinel_password"))

    def info(self, section: str = "everything") -> dict[str, str]:
        """A master closes its clients when its term ends, and again when it becomes a replica. A node that has crashed still fails here."""
        for _ in range(2):
            with contextlib.suppress(ConnectionLost):
                return super().info(section)
        return super().info(section)

    def state(self) -> dict[str, str]:
        """INFO group and INFO replication, or nothing if the node does not answer."""
        with contextlib.suppress(*UNREACHABLE):
            return {**self.info("group"), **self.info("replication")}
        return {}

    def commits(self) -> bool:
        """A new master refuses commands until it has sync-min-copies, and holds their replies until all members have answered."""
        with contextlib.suppress(*UNREACHABLE), self.connect() as c:
            return bool(c.command("DBSIZE")[0] == ":")
        return False

    def wipe(self) -> None:
        """Kills the node and deletes everything but its server log."""
        self.kill()
        for entry in os.scandir(self.folder):
            if entry.is_dir():
                shutil.rmtree(entry.path)
            elif entry.path != self.log_path:
                os.unlink(entry.path)


class Group:
    """
    The last `witnesses` of the nodes hold no data. The options are directives for all nodes. To make nodes differ, change their `options`
    or `env` before the `with` statement. With start=False the test starts the nodes itself.
    """

    def __init__(self, count: int = 3, witnesses: int = 0, start: bool = True, proxy: bool = False, sentinel: bool = False,
                 **options: Any) -> None:
        if subject_is_redis():
            skip("Redis has no replica groups")
        self.options = {"group_name": NAME, "cluster_node_timeout": 3000, "sync_replica_timeout": PATIENT_MS,
                        "masterauth": options.get("requirepass"), "proxy": proxy, "sentinel": sentinel, **options}
        self.name = str(self.options["group_name"])
        self.starts = start
        self.created: list[GroupNode] = []
        self.nodes = [self.new_node(witness=i >= count - witnesses) for i in range(count)]

    def __enter__(self) -> Group:
        try:
            self.set_nodes(self.nodes)
            if self.starts:
                self.start()
        except BaseException as failure:
            self.__exit__(type(failure))
            raise
        return self

    def __exit__(self, failure: object = None, *_: object) -> None:
        for node in self.created:
            node.__exit__(failure)

    def new_node(self, **options: Any) -> GroupNode:
        """A node that is neither listed nor started. It ends with the group."""
        self.created.append(GroupNode(**{**self.options, **options}))
        return self.created[-1]

    def set_nodes(self, nodes: Iterable[GroupNode]) -> None:
        """Gives these nodes the list of themselves, for their next start, and by CONFIG SET if they are running."""
        self.nodes = list(nodes)
        listed = [node.listed_address for node in self.nodes]
        witnesses = [node.listed_address for node in self.nodes if node.witness]
        for node in self.nodes:
            node.options.update(group_nodes=listed, group_witnesses=witnesses or None)
            if node.is_running:
                with node.connect() as c:
                    c.must("CONFIG", "SET", "group-nodes", " ".join(listed), "group-witnesses", " ".join(witnesses))

    def start(self) -> GroupNode:
        """Starts the nodes that are not running, and returns the master of the healthy group."""
        for node in self.nodes:
            if not node.is_running:
                node.start()
        return self.wait_healthy()

    @property
    def data_nodes(self) -> list[GroupNode]:
        return [node for node in self.nodes if not node.witness]

    def others(self, node: GroupNode) -> list[GroupNode]:
        return [other for other in self.nodes if other is not node]

    def master(self, among: Iterable[GroupNode] | None = None) -> GroupNode:
        """Waits until one of these nodes serves as the master. Leave out paused nodes."""
        candidates = list(among or self.data_nodes)

        def serves(node: GroupNode) -> bool:
            state = node.state()
            return (state.get("group_role"), state.get("group_state"), state.get("sync_state")) == ("master", "ok", "on") and \
                node.commits()
        master: GroupNode = wait_until(lambda: next(filter(serves, candidates), None), 60, "a node serves as the master", 0.02)
        return master

    def replicas(self) -> list[GroupNode]:
        return [node for node in self.others(self.master()) if not node.witness]

    def wait_healthy(self) -> GroupNode:
        """Waits until all nodes agree on a master, every data node is in sync, and nothing is missing. Returns the master."""
        states: list[dict[str, str]] = []

        def healthy_master() -> GroupNode | None:
            states[:] = [node.state() for node in self.nodes]
            if any((s.get("group_state"), s.get("group_waiting_for"), s.get("master_link_status", "up")) != ("ok", "", "up")
                   for s in states) or len({(s["group_master"], s["group_term"]) for s in states}) > 1:
                return None
            wanted = ("master", "on", str(len(self.data_nodes)), str(len(self.nodes)))
            return next((node for node, s in zip(self.nodes, states)
                         if (s["group_role"], s["sync_state"], s["sync_members"], s["sync_witnesses"]) == wanted), None)
        try:
            master: GroupNode = wait_until(healthy_master, 60, "a healthy group")
        except AssertionError as e:
            details = [f"{node.address}: {s.get('group_waiting_for')}\n{node.log_tail(8)}" for node, s in zip(self.nodes, states)]
            raise AssertionError("\n".join([str(e), *details])) from None
        return master

    def fail_over(self, to: GroupNode | None = None) -> GroupNode:
        """A planned failover. Returns the new master when the group is healthy again."""
        old = self.wait_healthy()
        with old.connect() as c:
            c.must("FAILOVER", *(["TO", *to.listed_address.rsplit(":", 1)] if to else []), "TIMEOUT", PATIENT_MS)
        self.master([to] if to else self.others(old))
        return self.wait_healthy()
