"""stage.py - the servers of one episode, and the connections that observe them."""
from __future__ import annotations

import contextlib
import select
import time
from typing import Iterator

from agreement import messages, state
from agreement.log import END_KEY, Log
from agreement.messages import Subscriber
from agreement.theme import Mode
from harness.cluster import Cluster, take_all_slots, wait_for_replicas
from harness.server import PATIENCE, Server, wait_until

OPTIONS = {"enable_debug_command": "yes", "notify_keyspace_events": messages.EVENTS, "workers": 3, "repl_diskless_sync_delay": 0,
           "stream_node_max_entries": 5,          # Approximate trims then have an effect on short streams too.
           "busy_reply_threshold": 600000}        # A loaded machine must not make a script count as too slow.
CLUSTER_OPTIONS = {"cluster_node_timeout": 600000, "cluster_replica_no_failover": "yes", "cluster_allow_replica_migration": "no"}


class Stage:
    """A master and its replica. In a cluster the master has all slots, and a third node is a master without slots."""

    def __init__(self, mode: Mode, stack: contextlib.ExitStack) -> None:
        self.mode = mode
        self.cluster: Cluster | None = None
        if mode.cluster:
            self.cluster = stack.enter_context(Cluster(3, create=False, **OPTIONS, **CLUSTER_OPTIONS))
            self.master, self.replica = self.cluster.nodes[:2]
            self._form(self.cluster)
        else:
            self.master = stack.enter_context(Server(**OPTIONS))
            self.replica = stack.enter_context(Server(replicaof=f"127.0.0.1 {self.master.port}", **OPTIONS))
        self._observe()
        stack.callback(self._stop_observing)

    def _form(self, cluster: Cluster) -> None:
        with self.master.connect() as master, self.replica.connect() as replica:
            for node in cluster.nodes[1:]:
                master.must("CLUSTER", "MEET", "127.0.0.1", node.port)
            take_all_slots(master)
            wait_until(lambda: replica.command("CLUSTER", "REPLICATE", cluster.id_of(self.master))[0] == "+", 60, "the replica is set up")
        cluster.wait_ok()

    def _observe(self) -> None:
        wait_for_replicas([self.master, self.replica])
        with self.master.connect() as master, self.replica.connect() as replica:
            # In a cluster, messages are lost until the master has connected its bus to a node that has just started.
            replica.must("SUBSCRIBE", "probe")
            wait_until(lambda: master.command("PUBLISH", "probe", "") and select.select([replica.socket], [], [], 0.05)[0], 60,
                       "messages reach the replica", 0)
        self.log = Log(self.master)
        self.subscribers = [Subscriber(self.master, 2), Subscriber(self.master, 3), Subscriber(self.replica, 2)]

    def _stop_observing(self) -> None:
        self.log.close()
        for subscriber in self.subscribers:
            subscriber.close()

    @contextlib.contextmanager
    def unobserved(self) -> Iterator[None]:
        """For what breaks the observers' connections: a restart, or a slot move."""
        self._stop_observing()
        yield
        if self.cluster:
            self.cluster.wait_ok()
        self._observe()

    def set_active_expiry(self, on: bool) -> None:
        with self.master.connect() as c:
            c.must("DEBUG", "SET-ACTIVE-EXPIRE", int(on))

    def restart(self, server: Server) -> None:
        server.restart(kill=True)
        with self.master.connect() as c:
            wait_until(lambda: c.command("SET", END_KEY, "")[0] == "+", 60, "the master accepts writes")
            c.must("DEL", END_KEY)

    def read_master(self, tags: list[str] | None = None) -> state.State:
        """Expired keys and fields are counted until they are removed, so this waits until the counts match what can be read."""
        end = time.monotonic() + PATIENCE
        while (stale := state.stale_count(found := state.read(self.master, self.mode, tags))) is not None:
            if time.monotonic() > end:
                raise stale
            time.sleep(0.01)
        return found

    def read_replica(self, tags: list[str] | None = None) -> state.State:
        wanted = int(self.master.info("replication")["master_repl_offset"])
        wait_until(lambda: int(self.replica.info("replication")["master_repl_offset"]) >= wanted, 60, "the replica catches up", 0.002)
        return state.read(self.replica, self.mode, tags)

    def ended_servers(self) -> list[Server]:
        return [s for s in (self.cluster.nodes if self.cluster else (self.master, self.replica)) if s.process.poll() is not None]

    def crash_reports(self) -> str:
        time.sleep(1)             # A server that crashes may still be writing its report.
        return "".join(f"\nA server ended with status {s.process.returncode}:\n{s.log_tail(80)}" for s in self.ended_servers())
