"""world.py - the network around the model's shard, the steps that histories are made of, and the checks after the last fault.

Messages are delayed, reordered, repeated and lost, and links fail in one direction or both.
"""
from __future__ import annotations

from typing import Callable

from shard import DATA_NODES, LEASE, NODES, Message, Node, Role, Shard, Violation

IN_FLIGHT_MAX, LATE_MAX, LATE_CHOICES = 60, 30, 40
SETTLE_HOPS, SERVE_TRIES = 20, 6


class World(Shard):
    def __init__(self, plant: str | None, minimum: int, members: int, trace: list[str] | None = None) -> None:
        super().__init__(plant, minimum, members, trace)
        self.cut: set[tuple[int, int]] = set()      # sender, receiver
        self.late: list[Message] = []               # these may still arrive, at any time
        self.wipes = 0

    # ---- The network ----

    def receive(self, message: Message) -> None:
        message.handler(self.nodes[message.receiver], message.sender, *message.arguments)

    def flow(self, hops: int) -> None:
        """Delivers the messages in flight, and the answers to them, for this many hops. Messages on a cut link wait."""
        for _ in range(hops):
            in_flight, self.net, moved = self.net[-IN_FLIGHT_MAX:], [], False
            for message in in_flight:
                if (message.sender, message.receiver) in self.cut:
                    self.net.append(message)
                    continue
                moved = True
                if len(in_flight) < 3:      # some messages arrive a second time
                    self.late.append(message)
                self.receive(message)
            if not moved:
                return

    def settle(self) -> None:
        self.flow(SETTLE_HOPS)
        self.net = []

    def split(self, side_bits: int, choice: int) -> None:
        """Cuts the nodes in `side_bits` off, mostly in both directions. Messages in flight are usually lost, or arrive much later."""
        side = {i for i in range(NODES) if side_bits >> i & 1}
        self.cut = {(i, j) for i in side for j in range(NODES) if j not in side}
        if choice % 4:
            self.cut |= {(j, i) for i, j in self.cut}
        if choice % 3:
            self.late, self.net = self.late[-LATE_MAX:] + self.net, []

    def deliver_late(self, choice: int) -> None:
        """An old message arrives, across any cut. It may have arrived before."""
        if self.late:
            self.receive(self.late[-1 - choice % min(LATE_CHOICES, len(self.late))])

    def tick(self, choice: int) -> None:
        self.now += 1 + choice % LEASE
        for n in self.nodes[:DATA_NODES]:
            self.try_to_win(n)

    def wipe(self, n: Node, whole_folder: bool) -> None:
        self.wipes += 1
        super().wipe(n, whole_folder)

    # ---- Longer steps, without which random histories would seldom get anywhere ----

    def sync_all(self) -> None:
        for n in self.nodes[:DATA_NODES]:
            self.sync(n)

    def serve(self, n: Node, choice: int) -> None:
        """A write and everything that it takes to commit it, as far as the links allow."""
        reaches_all = n.role is Role.MASTER and all((n.index, i) not in self.cut for i, _ in n.record.members)
        if n.commit == len(n.log) and (choice % 2 or reaches_all):
            self.write(n)
        self.feed(n)
        self.flow(1)
        self.sync_all()
        self.flow(1)

    def go_on(self, n: Node, choice: int) -> None:
        """What a master does about a fault: it drops the members that it cannot reach, and serves."""
        for _ in range(2):
            silent = [at for at, (i, _) in enumerate(n.other_members()) if (n.index, i) in self.cut or (i, n.index) in self.cut]
            if silent:
                self.drop(n, silent[0])
                self.flow(2)
        self.serve(n, choice)

    def take_over(self, n: Node, waits_for_lease: bool, choice: int) -> None:
        self.stand(n)
        self.flow(2)
        if waits_for_lease:
            self.tick(LEASE - 1)
        self.flow(2)
        self.go_on(n, choice)

    # ---- Checks ----

    def inspect(self) -> None:
        """After each step: reads from every idle master that is behind, and compares the newest master's log with what clients saw."""
        for n in self.nodes[:DATA_NODES]:
            if n.role is Role.MASTER and n.commit == len(n.log) < len(self.shown):
                self.read(n)
            if n.role is Role.MASTER and n.term > self.shown_term and n.log[:len(self.shown)] != self.shown:
                raise Violation(f"lost: clients saw {list(self.shown)}, and the newest master has {list(n.log)}")

    def repair(self, n: Node, dead: int | None, choice: int) -> None:
        """One round of replication, after which the master drops or replaces a member that is gone."""
        self.feed(n)
        self.settle()
        self.sync_all()
        self.settle()
        gone = [at for at, (i, copy) in enumerate(n.other_members()) if self.nodes[i].copy != copy or i == dead]
        if n.role is Role.MASTER:
            n.acked = {(i, copy): position for (i, copy), position in n.acked.items() if self.nodes[i].copy == copy}
            n.joiner = n.joiner if n.joiner and n.joiner[0] in n.acked else None
        if gone and len(n.record.members) > self.minimum:
            self.drop(n, gone[0])
        elif gone:
            self.join(n, choice)

    def comes_to_serve(self, n: Node, dead: int | None) -> bool:
        self.now += LEASE
        self.stand(n)
        self.settle()
        answered = self.answered
        for attempt in range(SERVE_TRIES if n.role is Role.MASTER else 0):
            self.repair(n, dead, attempt)
            self.read(n)
            if self.answered > answered and attempt > 0:
                return True
        return False

    def heal(self, first: int, dead: int | None = None) -> None:
        """The faults end. Some member must serve again, unless the history destroyed more copies than sync-min-copies allows for.

        If the shard has a member to spare, one node then dies for good, and the shard must serve once more.
        """
        self.cut = {(i, j) for i in range(NODES) for j in range(NODES) if dead in (i, j)}
        self.settle()
        for turn in range(4 * DATA_NODES):
            n = self.nodes[(first + turn) % DATA_NODES]
            if n.index != dead and self.comes_to_serve(n, dead):
                if dead is None and not self.wipes and len(n.record.members) > self.minimum and n.record == n.stored:
                    self.heal(first, (first + self.writes) % NODES)
                return
        if self.wipes < self.minimum:
            raise Violation("the shard never serves again")


# The steps of a history: each gets the world, a node and two random numbers.
ACTIONS: dict[str, Callable[[World, Node, int, int], None]] = {
    "serve": lambda w, n, a, b: w.serve(n, b),
    "go_on": lambda w, n, a, b: w.go_on(n, b),
    "write": lambda w, n, a, b: w.write(n),
    "read": lambda w, n, a, b: w.read(n),
    "sync": lambda w, n, a, b: w.sync(n),
    "feed": lambda w, n, a, b: w.feed(n),
    "deliver": lambda w, n, a, b: w.deliver_late(a),
    "tick": lambda w, n, a, b: w.tick(a),
    "stand": lambda w, n, a, b: w.stand(n),
    "take_over": lambda w, n, a, b: w.take_over(n, a % 2 == 1, b),
    "drop": lambda w, n, a, b: w.drop(n, a),
    "join": lambda w, n, a, b: w.join(n, a),
    "witness": lambda w, n, a, b: w.change_witness(n, a, b),
    "turn_off": lambda w, n, a, b: w.turn_off(n),
    "split": lambda w, n, a, b: w.split(a, b),
    "crash": lambda w, n, a, b: w.crash(n, a),
    "wipe": lambda w, n, a, b: w.wipe(n, a % 2 == 1),
}
