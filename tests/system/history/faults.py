"""faults.py - the faults, and the loop that chooses them at random.

A simple fault is a context manager that breaks something around a victim and repairs it at the end of the block, so that two of them
can overlap. Wipes and slot moves start from a settled cluster, because they must stay within what synchronous replication promises.
"""
import collections
import contextlib
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import ContextManager

from harness.server import wait_until
from harness.sick_disk import HANG
from history.stage import NODE_TIMEOUT, POWER_CUT_STATUS, Node, Stage

Fault = Callable[[Node], ContextManager[None]]
Round = Callable[[], None]


class Faults:
    def __init__(self, stage: Stage, tags: list[str], rng: random.Random, hurry: Callable[[], None]) -> None:
        self.stage, self.tags, self.rng, self.hurry = stage, tags, rng, hurry
        self.counts: collections.Counter[str] = collections.Counter()
        self.slots_moved = 0
        self.outlasted = 0      # faults during which every slot was seen to accept writes again
        self.simple: list[Fault] = [self.kill, self.shutdown, self.pause, self.power_cut, self.wide_power_cut, self.isolation,
                                    self.partition, self.mute, self.deaf, self.cut_shard, self.cut_replication, self.one_way_bus,
                                    self.planned_failover, self.slow_disk, self.hung_disk, self.full_disk]

    def special_rounds(self) -> list[Round]:
        return [self.wipe_data, self.wipe_folder, self.exchange_addresses, self.migrate_slot, self.migrate_slot, self.reshard]

    def rounds(self, more: list[Round]) -> Iterator[Round]:
        """Every kind of round comes once, in random order, before any is repeated."""
        kinds = self.special_rounds() + more + [self.alone(fault) for fault in self.simple] + [self.overlap] * 5
        while True:
            yield from self.rng.sample(kinds, len(kinds))

    def run(self, rounds: Iterable[Round], settled: Callable[[], None]) -> None:
        """Plays rounds of one or two faults. `settled` is called whenever the cluster has been given time to recover."""
        for play in rounds:
            play()
            if self.rng.random() < 0.6:
                self.stage.settle()
                settled()
            else:
                time.sleep(self.rng.uniform(0, NODE_TIMEOUT))
        self.stage.settle()
        settled()

    def note(self, name: str, detail: str) -> None:
        self.counts[name] += 1
        self.stage.note(f"{name} {detail}")

    def victim(self) -> Node:
        master, replica = self.rng.choice(self.stage.shards)
        return master if self.rng.random() < 0.7 else replica

    def master(self) -> Node:
        return self.rng.choice(self.stage.shards)[0]

    def others(self, node: Node) -> list[Node]:
        return [other for other in self.stage.nodes if other is not node]

    def hold(self) -> None:
        """Sometimes too short for a failover, sometimes about as long as one, and often longer."""
        time.sleep(self.rng.uniform(*self.rng.choice([(0, 0.8), (0.8, 1.6), (1.6, 3), (1.6, 3)])) * NODE_TIMEOUT)

    @contextlib.contextmanager
    def during(self, fault: Fault, node: Node) -> Iterator[None]:
        self.note(fault.__name__, node.host)
        with fault(node):
            yield
        self.stage.note(f"end of {fault.__name__} {node.host}")

    # ---- Rounds ----

    def alone(self, fault: Fault) -> Round:
        def play() -> None:
            self.hurry()
            with self.during(fault, self.victim()):
                self.hold()
        return play

    def overlap(self) -> None:
        """A second fault, usually in the same shard, begins during the first. Either may end first."""
        node = self.victim()
        first, second = self.rng.sample(self.simple, 2)
        with contextlib.ExitStack() as one, contextlib.ExitStack() as two:
            self.hurry()
            one.enter_context(self.during(first, node))
            self.hold()
            two.enter_context(self.during(second, self.rng.choice([node, self.stage.partner(node), self.victim()])))
            self.hold()
            self.rng.choice([one, two]).close()
            time.sleep(self.rng.uniform(0, 1.5) * NODE_TIMEOUT)

    # ---- Processes ----

    @contextlib.contextmanager
    def down(self, nodes: list[Node]) -> Iterator[None]:
        """The nodes have ended, and start again at the end of the block."""
        yield
        for node in nodes:
            node.check_alive()
        stopped = [node for node in nodes if not node.running]
        for node in stopped:
            node.spawn()
        for node in stopped:
            node.wait_ready()

    def kill(self, node: Node) -> ContextManager[None]:
        node.kill()
        return self.down([node])

    def shutdown(self, node: Node) -> ContextManager[None]:
        if node.running:
            node.resume()
            node.disk.heal()
            node.stop()
        return self.down([node])

    @contextlib.contextmanager
    def pause(self, node: Node) -> Iterator[None]:
        if node.running:
            node.pause()
        yield
        if node.running:
            node.resume()

    def power_cut(self, *nodes: Node) -> ContextManager[None]:
        running = [node for node in nodes if node.running]
        for node in running:
            node.cut_power()
        for node in running:
            if node.wait_end() != POWER_CUT_STATUS:
                raise AssertionError(f"{node.address} ended with status {node.process.returncode}:\n{node.log_tail()}")
        return self.down(self.rng.sample(nodes, len(nodes)))

    def wide_power_cut(self, node: Node) -> ContextManager[None]:
        """A whole shard, or the whole cluster."""
        return self.power_cut(*self.rng.choice([[node, self.stage.partner(node)], self.stage.nodes]))

    @contextlib.contextmanager
    def planned_failover(self, node: Node) -> Iterator[None]:
        """The command may be refused, for example because the node is no replica at the moment."""
        option = self.rng.choice([(), (), ("FORCE",), ("TAKEOVER",)])
        replica = self.stage.partner(node)
        if replica.running and not replica.stands_still():
            self.stage.note(f"CLUSTER FAILOVER {''.join(option)} on {replica.host}: {replica.ask('CLUSTER', 'FAILOVER', *option)}")
        yield

    # ---- Disks. A node's disk also heals when the node is stopped or started ----

    @contextlib.contextmanager
    def slow_disk(self, node: Node) -> Iterator[None]:
        sync, write = self.rng.choice([(100, 0), (700, 0), (1500, 0), (50, 50), (0, 300), (0, 1500)])
        self.stage.note(f"syncs take {sync} ms, and writes {write} ms")
        node.disk.set(sync=sync, write=write)
        yield
        node.disk.heal()

    @contextlib.contextmanager
    def hung_disk(self, node: Node) -> Iterator[None]:
        """Its syncs hang, or its reads, or everything; in the whole folder, or only in the log."""
        calls = self.rng.choice([["sync"], ["read"], ["sync", "write", "read", "metadata"]])
        below = self.rng.choice(["", "", "log"])
        self.stage.note(f"calls that hang in /{below}: {' '.join(calls)}")
        node.disk.set(below=below, **dict.fromkeys(calls, HANG))
        yield
        node.disk.heal()

    @contextlib.contextmanager
    def full_disk(self, node: Node) -> Iterator[None]:
        node.disk.fill()
        yield
        node.disk.heal()

    # ---- The network ----

    def between(self, side: list[Node], rest: list[Node]) -> ContextManager[None]:
        return self.stage.silenced([*itertools.product(side, rest), *itertools.product(rest, side)])

    def isolation(self, node: Node) -> ContextManager[None]:
        return self.between([node], self.others(node))

    def partition(self, node: Node) -> ContextManager[None]:
        side = [node, *self.rng.sample(self.others(node), self.rng.choice([1, min(2, len(self.stage.nodes) - 2)]))]
        self.stage.note("one side is " + " ".join(n.host for n in side))
        return self.between(side, [n for n in self.stage.nodes if n not in side])

    def cut_shard(self, node: Node) -> ContextManager[None]:
        return self.between([node], [self.stage.partner(node)])

    def mute(self, node: Node) -> ContextManager[None]:
        return self.stage.silenced([(node, other) for other in self.others(node)])

    def deaf(self, node: Node) -> ContextManager[None]:
        return self.stage.silenced([(other, node) for other in self.others(node)])

    def cut_replication(self, node: Node) -> ContextManager[None]:
        """The cluster bus keeps working."""
        partner = self.stage.partner(node)
        return self.stage.port_blocked([(node, partner), (partner, node)], bus=False)

    def one_way_bus(self, node: Node) -> ContextManager[None]:
        """The node answers pings but cannot send any, or the other way round. Replication keeps working."""
        outgoing = self.rng.random() < 0.5
        return self.stage.port_blocked([(node, other) if outgoing else (other, node) for other in self.others(node)], bus=True)

    # ---- Lost disks and addresses. With at_once, a master returns before it can have been failed over ----

    def wipe_data(self, at_once: bool = False) -> None:
        """The node keeps its nodes.conf, and so its identity and role, but returns without any data."""
        self.stage.settle()
        node = self.master() if at_once else self.victim()
        if self.kill_and_wipe(node, "wipe_data", keep=("nodes.conf",)) and not at_once:
            self.hold()
        node.start()
        self.stage.settle()

    def wipe_folder(self, at_once: bool = False) -> None:
        """The node returns at the same address as a stranger, and replaces its former self as the manual describes."""
        self.stage.settle()
        node = self.master() if at_once else self.victim()
        partner, old_id = self.stage.partner(node), self.stage.id_of(node)
        wiped = self.kill_and_wipe(node, "wipe_folder")
        if not at_once:
            self.hold()
        node.start()
        if wiped:
            partner_id = self.stage.id_of(partner)
            wait_until(lambda: all(self.stage.table(n)[partner_id]["slots"] for n in self.others(node)), 60, "its partner is the master")
            for other in self.others(node):
                other.ask("CLUSTER", "FORGET", old_id)
            node.ask("CLUSTER", "MEET", partner.host, partner.port)
            wait_until(lambda: node.ask("CLUSTER", "REPLICATE", partner_id)[0] == "+", 60, "the new node becomes a replica", 0.2)
        self.stage.settle()

    def exchange_addresses(self) -> None:
        """Two masters restart at each other's address. One is back first, so the other's replica meets it before it learns the news."""
        self.stage.settle()
        first, second = (master for master, _ in self.rng.sample(self.stage.shards, 2))
        self.note("exchange_addresses", f"{first.host} {second.host}")
        self.hurry()
        first.kill()
        second.kill()
        first.exchange_data(second)
        first.start()
        time.sleep(self.rng.uniform(1, 2) * NODE_TIMEOUT)
        second.start()
        self.stage.settle()

    def kill_and_wipe(self, node: Node, name: str, keep: tuple[str, ...] = ()) -> bool:
        """On a busy machine the node may have dropped its partner since the cluster settled. Then it is only killed."""
        self.hurry()
        node.kill()
        safe = not (self.stage.synchronous and node.is_only_member())
        self.note(name if safe else "kill", node.host)
        if safe:
            node.wipe(keep)
        return safe

    # ---- Slot moves ----

    def migrate_slot(self) -> None:
        """CLUSTER MIGRATESLOTS. The move may fail."""
        slot, source, target = self.choose_move()
        target_id = self.stage.id_of(target)
        self.note("migrate_slot", f"{slot} from {source.host} to {target.host}")
        self.hurry()
        self.stage.note(f"the reply is {source.ask('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', target_id)}")
        self.disturb_move(source, target)
        self.end_move(slot, target)

    def end_move(self, slot: int, target: Node) -> None:
        self.stage.settle()
        self.slots_moved += self.stage.owner(slot) in (target, self.stage.partner(target))

    def choose_move(self) -> tuple[int, Node, Node]:
        """A slot with traffic leaves the master that has most of them."""
        self.stage.settle()
        slots = collections.defaultdict(list)
        for tag in self.tags:
            slots[self.stage.owner_of(tag)].append(self.stage.nodes[0].ask("CLUSTER", "KEYSLOT", tag)[1])
        source = max(slots, key=lambda node: len(slots[node]))
        targets = [master for master, replica in self.stage.shards if source not in (master, replica)]
        return self.rng.choice(slots[source]), source, self.rng.choice(targets)

    def disturb_move(self, source: Node, target: Node) -> None:
        if self.rng.random() < 0.8:
            time.sleep(0.001 * 2 ** self.rng.uniform(0, 8))
            with self.during(self.rng.choice([self.kill, self.pause, self.power_cut, self.isolation]), self.rng.choice([source, target])):
                self.hold()

    def reshard(self) -> None:
        """The commands that redis-cli --cluster reshard sends for one slot. If they are interrupted, the slot is closed again."""
        slot, source, target = self.choose_move()
        source_id, target_id = self.stage.id_of(source), self.stage.id_of(target)
        self.note("reshard", f"{slot} from {source.host} to {target.host}")

        def sent(node: Node, *words: object) -> bool:
            reply = node.ask(*words)
            self.stage.note(f"{node.host}: {' '.join(str(word) for word in words[:4])}: {reply}")
            return reply[0] != "-"

        def move() -> None:
            going = sent(target, "CLUSTER", "SETSLOT", slot, "IMPORTING", source_id) and \
                sent(source, "CLUSTER", "SETSLOT", slot, "MIGRATING", target_id)
            while going:
                kind, keys = source.ask("CLUSTER", "GETKEYSINSLOT", slot, 10)
                if kind != "-" and not keys:
                    all(sent(node, "CLUSTER", "SETSLOT", slot, "NODE", target_id) for node in (target, source))
                going = kind != "-" and bool(keys) and \
                    sent(source, "MIGRATE", target.host, target.port, "", 0, 5000, "KEYS", *[key for _, key in keys])

        mover = threading.Thread(target=move, daemon=True)
        self.hurry()
        mover.start()
        if self.stage.synchronous:
            self.disturb_move(source, target)
        mover.join()
        self.end_move(slot, target)
        for master, _ in self.stage.shards:
            master.ask("CLUSTER", "SETSLOT", slot, "STABLE")
