"""lasting.py - rounds in which a fault lasts until the shard serves again by itself.

Each starts from a settled cluster or group, so that it is the only failure.
"""
import contextlib
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import ContextManager

from harness.server import wait_until
from history.clients import Workload
from history.faults import Fault, Faults, Round
from history.stage import NODE_TIMEOUT, Node

REPLACE_SECONDS = 120       # repeated handovers for one cause are held back for about a minute


class LastingFaults:
    def __init__(self, faults: Faults, workload: Workload) -> None:
        self.faults, self.workload, self.stage, self.rng = faults, workload, faults.stage, faults.rng

    def of_masters(self) -> list[Round]:
        f = self.faults
        return [*map(self.replaced, [f.hung_disk, f.full_disk, self.crash_loop, self.blocked_client_port]),
                *map(self.endured, [f.slow_disk, self.cannot_dial_bus])]

    def kinds(self) -> list[Round]:
        return [*self.of_masters(), self.replaced(self.faults.hung_disk), self.hung_replica]

    # ---- Rounds ----

    def replaced(self, fault: Fault) -> Round:
        """Another node must take over."""
        return lambda: self.on_master(fault, must_be_replaced=True)

    def endured(self, fault: Fault) -> Round:
        """The master may keep its role if it serves."""
        return lambda: self.on_master(fault, must_be_replaced=False)

    def on_master(self, fault: Fault, must_be_replaced: bool) -> None:
        self.stage.settle()
        master = self.stage.owner_of(self.rng.choice(self.workload.tags))
        successors = [node for shard in self.stage.shards if master in shard for node in shard if node is not master]
        self.faults.hurry()
        with self.faults.during(fault, master):
            if self.is_second_failure([master]):
                return
            if must_be_replaced:
                wait_until(lambda: any(node.is_master() for node in successors), REPLACE_SECONDS, f"{master.host} is replaced", 0.2)
            else:
                time.sleep(3 * NODE_TIMEOUT)
            self.wait_for_service()

    def hung_replica(self) -> None:
        self.stage.settle()
        replica = self.rng.choice(self.stage.shards)[1]
        with self.faults.during(self.faults.hung_disk, replica):
            if not self.is_second_failure([replica]):
                self.faults.hold()
                self.wait_for_service()

    def one_zone_after_another(self) -> None:
        """Each zone has a master and another shard's replica. After a zone has returned, the cluster must spread its masters again."""
        self.stage.settle()
        zones = [[master, self.stage.shards[i - 1][1]] for i, (master, _) in enumerate(self.stage.shards)]
        for name, zone in zip("abc", zones):
            for node in zone:
                node.set_zone(name)
        for zone in zones[:2]:
            wait_until(lambda: self.are_masters_spread(zones), REPLACE_SECONDS, "every zone has one master", NODE_TIMEOUT)
            self.faults.note("zone_loss", " ".join(node.host for node in zone))
            self.faults.hurry()
            with self.faults.power_cut(*zone):
                if not self.is_second_failure(zone):
                    self.wait_for_service()
        for node in self.stage.nodes:
            node.set_zone("")

    def are_masters_spread(self, zones: list[list[Node]]) -> bool:
        self.stage.settle()
        return all(sum(master in zone for master, _ in self.stage.shards) == 1 for zone in zones) and \
            all(b"single_point_of_failure:0" in master.ask("INFO", "cluster")[1] for master, _ in self.stage.shards)

    def is_second_failure(self, victims: list[Node]) -> bool:
        """On a busy machine, a master may have dropped its replica between the settling and the fault."""
        found = self.stage.synchronous and any(node.is_only_member() for node in victims)
        if found:
            self.stage.note("the fault has hit the only member of a shard, which may therefore stop")
        return found

    def wait_for_service(self) -> None:
        self.workload.wait_for_writes()
        self.faults.outlasted += 1
        self.stage.note("every slot accepts writes")

    # ---- Faults ----

    def cannot_dial_bus(self, node: Node) -> ContextManager[None]:
        return self.stage.port_blocked([(node, other) for other in self.faults.others(node)], bus=True)

    def blocked_client_port(self, node: Node) -> ContextManager[None]:
        """The node's own clients still reach it, and must not read anything stale."""
        return self.stage.port_blocked([(other, node) for other in self.faults.others(node)], bus=False)

    @contextlib.contextmanager
    def crash_loop(self, node: Node) -> Iterator[None]:
        """The node is killed soon after each start, and started again at once."""
        over = threading.Event()

        def crash() -> None:
            node.restart(kill=True)
            while not over.wait(0.7 * NODE_TIMEOUT):
                node.check_alive()
                node.restart(kill=True)

        with ThreadPoolExecutor(1) as pool:
            crashing = pool.submit(crash)
            try:
                yield
            finally:
                over.set()
                crashing.result()
