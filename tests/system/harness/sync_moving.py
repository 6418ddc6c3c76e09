"""sync_moving.py - a cluster of synchronous shards on loopback, with clients whose history is checked, and moves that stop at a step."""
import contextlib
import os
from collections.abc import Iterator
from typing import Any, NamedTuple

from redis.crc import key_slot

from harness.cluster import Cluster
from harness.in_sync import ask
from harness.moving import ENDED, moves
from harness.resp import ConnectionLost
from harness.runner import equal, true
from harness.server import Server, wait_until
from history import checker
from history.clients import Workload

MOVING = (3, 5)         # these slots move; at first they belong to the first master
FOREVER_MS = 600000


def tag_of(slot: int) -> str:
    return next(tag for tag in (f"t{i}" for i in range(1000000)) if key_slot(tag.encode()) == slot)


class Shard(NamedTuple):
    id: str
    master: Server
    replica: Server


def ledger(node: Server) -> str:
    with contextlib.suppress(FileNotFoundError), open(os.path.join(node.folder, "slot-ledger")) as f:
        return f.read()
    return ""


def stop_at(node: Server, step: str) -> None:
    equal(ask(node, "DEBUG", "SLOT-MIGRATION-DELAY", FOREVER_MS, step), "OK")


def go_on(node: Server) -> None:
    equal(ask(node, "DEBUG", "SLOT-MIGRATION-DELAY", 0), "OK")


def has_stopped(node: Server, name: str) -> bool:
    with open(node.log_path) as f:
        return f"slot_migration_delayed name={name}" in f.read()


class SyncCluster(Cluster):
    """Three synchronous shards of two nodes. No failover happens by itself unless a test gives a short node timeout."""

    def __init__(self, **options: Any) -> None:
        self.options = {"sync_replication": "yes", "sync_replica_timeout": 30000, "cluster_node_timeout": 30000,
                        "enable_debug_command": "yes", "repl_diskless_sync_delay": 0, **options}
        super().__init__(6, replicas=1, **self.options)
        self.shards: list[Shard] = []

    def settle(self) -> None:
        """Waits until all nodes agree, no move is left in any job or ledger, and every shard can lose either node."""
        try:
            wait_until(lambda: not self._unsettled(), 90, "the cluster settles", 0.1)
        except AssertionError as e:
            raise AssertionError(f"{e}: {self._unsettled()}") from None

    def _unsettled(self) -> str:
        try:
            infos = {node: node.info("replication") for node in self.nodes}
            shards = [Shard(ask(master, "CLUSTER", "MYSHARDID"), master, replica) for master in self.nodes for replica in self.nodes
                      if infos[master]["role"] == "master" and infos[replica].get("master_port") == str(master.port)]
            if 2 * len({shard.id for shard in shards}) != len(self.nodes):
                return "not every shard has a master and a replica"
            for _, master, replica in shards:
                leads, follows = infos[master], infos[replica]
                in_sync = (leads["sync_state"], leads["sync_members"], follows["sync_is_member"]) == ("on", "2", "1") and \
                    3 <= int(leads["sync_witnesses"]) == int(leads["sync_witnesses_reachable"])
                is_off = leads["sync_state"] == "off" and ask(master, "CONFIG", "GET", "sync-replication").count("b'no'") == 1
                if follows["master_link_status"] != "up" or not (in_sync or is_off):
                    return f"{master.address} is not in sync with its replica"
                if ledger(master) != ledger(replica) or ":" in ledger(master):
                    return f"{master.address} has the ledger '{ledger(master)}', and its replica '{ledger(replica)}'"
            for node in self.nodes:
                if {row["address"]: ",".join(row["flags"] - {"myself"}) for row in self.table(node).values()} != \
                        {other.address: info["role"] for other, info in infos.items()}:
                    return f"{node.address} does not see every node healthy and in its role"
                if any(job["state"] not in ENDED for job in moves(node)):
                    return f"{node.address} has a running migration"
        except (OSError, ConnectionLost, AssertionError) as e:
            return repr(e)
        self.shards = shards
        return "" if self.agree() else "the nodes disagree about slots or epochs"

    def shard_of(self, slot: int) -> Shard:
        owner = self.owner(slot)
        return next(shard for shard in self.shards if owner in (shard.master, shard.replica))

    def other_shard(self, slot: int) -> Shard:
        owner = self.shard_of(slot)
        return next(shard for shard in self.shards if shard != owner)

    def begin(self, source: Shard, target: Shard, holder: Server, step: str) -> bool:
        """Starts to move MOVING and waits until the job stands at that step of `holder`. False if a failover has come in between."""
        stop_at(holder, step)
        if ask(source.master, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *MOVING, "NODE", self.id_of(target.master)) == "OK":
            name = moves(source.master)[0]["name"]
            wait_until(lambda: has_stopped(holder, name) or moves(source.master)[0]["state"] in ENDED, 90, f"the job reaches {step}", 0.02)
            if has_stopped(holder, name) and (step != "claimed" or moves(holder)[0]["state"] == "success"):
                return True
        go_on(holder)
        return False

    def wait_no_copies(self) -> None:
        """Only the owner's shard has keys of the slots that move."""
        owner = self.shard_of(MOVING[0])
        others = [node for node in self.nodes if node not in (owner.master, owner.replica)]
        wait_until(lambda: all(ask(node, "CLUSTER", "COUNTKEYSINSLOT", slot) == "0" for node in others for slot in MOVING), 60,
                   "the other shards delete their copies")


@contextlib.contextmanager
def checked_clients(c: SyncCluster, seed: int) -> Iterator[Workload]:
    """Clients of every node work on the slots that move and on one that stays. Afterwards their history must have no anomaly."""
    c.settle()
    with Workload(c.nodes, [tag_of(slot) for slot in (*MOVING, 100)], seed) as workload:
        workload.wait_for_writes()
        yield workload
        c.settle()
        workload.wait_for_writes()
    workload.read_finally()
    anomalies = checker.check(workload.history)
    true(not anomalies, checker.summary(anomalies))
    equal(workload.problems, [], "unexpected replies")
