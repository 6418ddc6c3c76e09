"""region_rounds.py - rounds of a disaster, a promotion, the old region's return and a switchover, under recorded writers."""
from __future__ import annotations

import collections
import contextlib
import glob
import math
import os
import random
import re
import shutil
import tempfile
import threading
import time
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from harness.group import UNREACHABLE
from harness.in_sync import ask
from harness.regions import SLOTS, RegionCluster, RegionNode, Regions, slot_of, wait_for_no
from harness.runner import equal, true
from harness.server import wait_until
from history.records import clock, now
from history.region_checker import Loss, Reading, check, lost_writes
from history.region_clients import Writers, read_slot

TAGS = ["b", "f", "c", "g", "a", "d"]       # two in each third of the slots


class Round(NamedTuple):
    disaster: str           # "cut" or "kill"
    moves: bool = False     # slots are moving until the disaster
    failover: str = ""      # begins before the disaster: "planned", "forced" after a crash, or "automatic" after a crash
    laggard: bool = False   # the standby nodes of one shard are down from some moment until the disaster
    switchovers: int = 1


def random_round(rng: random.Random, is_cluster: bool) -> Round:
    failovers = ["", "planned", "automatic", *(["forced"] if is_cluster else [])]
    return Round(rng.choice(["cut", "kill"]), is_cluster and rng.random() < 0.75, rng.choice(failovers), rng.random() < 0.4,
                 rng.choice([1, 1, 2]))


def _try(node: RegionNode, *words: object) -> str:
    try:
        return ask(node, *words)
    except UNREACHABLE as e:
        return f"-{e!r}"


class Rounds:
    def __init__(self, regions: Regions, rng: random.Random) -> None:
        assert regions.link is not None
        self.regions, self.link, self.rng = regions, regions.link, rng
        self.is_cluster = isinstance(regions, RegionCluster)
        self.writers = Writers(regions, TAGS if self.is_cluster else TAGS[:2])
        self.losses: list[Loss] = []
        self.lost: set[int] = set()
        self.replicated = 0.0           # every node has the writes that were acknowledged before this time
        self.journal: list[str] = []
        self.counts: collections.Counter[str] = collections.Counter()

    def play(self, rounds: Iterable[Round]) -> None:
        with self.writers, self._evidence_on_failure():
            self._verify()
            for each in rounds:
                self._note(str(each))
                self._disaster(each)
                self._promote_and_return()
                self._verify()
                for _ in range(each.switchovers):
                    self._note(self.regions.switchover())
                    self._verify()
                self.counts.update({"rounds": 1, "switchovers": each.switchovers, "failovers begun": int(bool(each.failover))})
        self.counts["acknowledged writes"] = sum(w.end != math.inf for tag in self.writers.tags for w in self.writers.of(tag))
        self.counts["lost and saved"] = len(self.lost)
        print("      " + ", ".join(f"{count} {name}" for name, count in self.counts.items()))

    # ---- Faults ----

    def _disaster(self, plan: Round) -> None:
        regions = self.regions
        pairs = wait_until(lambda: [(node, replica) for node in regions.masters() for replica in regions.followers(node, regions.active)],
                           60, "a master has a replica")
        master, successor = self.rng.choice(pairs)
        laggards = regions.followers(self.rng.choice(pairs)[0], regions.standby) if plan.laggard else []
        with self._moving_slots() if plan.moves else contextlib.nullcontext():
            time.sleep(self.rng.uniform(0, 1))
            self._note(f"killing the standby nodes {[node.address for node in laggards]}")
            regions.kill(laggards)
            moves = self.counts["slot moves begun"] + self.rng.randint(1, 4) * plan.moves
            wait_until(lambda: self.counts["slot moves begun"] >= moves, 60, "slots move")
            time.sleep(self.rng.uniform(0, 0.5))
            if plan.failover:
                self._fail_over(plan.failover, master, successor)
            time.sleep(self.rng.uniform(2.5, 8) if plan.failover == "automatic" else 3 * self.rng.random() ** 2)
            self._note(f"the disaster: {plan.disaster} {regions.active[0].region}")
            if plan.disaster == "cut":
                self.link.cut()
            else:
                regions.kill(regions.active)
        regions.start(laggards)

    def _fail_over(self, kind: str, master: RegionNode, successor: RegionNode) -> None:
        self._note(f"{kind} failover of {master.address}")
        if kind == "planned":
            self._note(_try(successor, "CLUSTER", "FAILOVER") if self.is_cluster else _try(master, "FAILOVER"))
            return
        master.kill()
        if not self.regions.synchronous:        # the master may also have imported what other nodes acknowledged
            self.losses.append(Loss({node.address for node in self.regions.active}, self.replicated, now()))
        if kind == "forced":
            self._note(_try(successor, "CLUSTER", "FAILOVER", "FORCE"))

    @contextlib.contextmanager
    def _moving_slots(self) -> Iterator[None]:
        stopping, rng = threading.Event(), random.Random(self.rng.random())
        ids = {node: node.id for node in self.regions.active}

        def move() -> None:
            while not stopping.wait(rng.uniform(0, 0.3)):
                slot, masters = slot_of(rng.choice(TAGS)), self.regions.masters()
                for source in (node for node in masters if len(masters) > 1 and slot in self._own_slots(node)):
                    target = rng.choice([node for node in masters if node is not source])
                    words = rng.choice([("MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE"), ("SETSLOT", slot, "MIGRATING")])
                    reply = _try(source, "CLUSTER", *words, ids[target])
                    self._note(f"{words[0]} {slot} from {source.address} to {target.address}: {reply}")
                    self.counts["slot moves begun"] += reply == "OK"
                    break
        thread = threading.Thread(target=move, daemon=True)
        thread.start()
        try:
            yield
        finally:
            stopping.set()
            thread.join()

    def _promote_and_return(self) -> None:
        regions, plans = self.regions, []

        def refusal() -> str:
            plans.append(_try(regions.standby[0], "CLUSTER", "REGION", "PLAN"))
            return "" if "possible:1" in plans[-1] else plans[-1]
        wait_for_no(refusal, "a promotion is possible")
        self._note(plans[-1])
        promised = min(int(ms) for ms in re.findall(r"data_time_ms=(\d+)", plans[-1])) / 1000
        self._note(regions.promote())
        self._count_shards()
        regions.settle(regions.active)
        self.writers.wait_for_writes()
        self._note("the old region returns")
        self.link.heal()
        regions.start(self.rng.sample(regions.standby, len(regions.standby)))
        regions.settle()
        self.losses.append(Loss({node.address for node in regions.standby}, max(self.replicated, promised), now()))

    def _count_shards(self) -> None:
        """A promotion divides a shard if two of its copies each have the newest state of some slots."""
        if self.is_cluster:
            shards = int(wait_until(self.regions.active[0].state, 60, "the coordinator answers")["cluster_size"])
            self.counts["divided shards"] += shards - self.regions.shards
            self.regions.shards = shards

    # ---- Checks ----

    def _own_slots(self, node: RegionNode) -> list[int]:
        words = next((line.split() for line in _try(node, "CLUSTER", "NODES").splitlines() if "myself" in line), [])
        ranges = [word.split("-") for word in words[8:] if word[0] != "["]
        return [slot for ends in ranges for slot in range(int(ends[0]), int(ends[-1]) + 1)]

    def _verify(self) -> None:
        """Every copy of every slot, in both regions."""
        self.writers.wait_for_writes()
        self.replicated = now()
        self.regions.wait_caught_up()
        if self.is_cluster:
            wait_for_no(self._misplaced, "every slot has one owner, and only its shard has its keys")
        for tag in self.writers.tags:
            for node, reading in self._readings(tag).items():
                anomalies = check(self.writers.of(tag), reading, self.losses)
                true(not anomalies, "\n".join([f"{len(anomalies)} anomalies in slot {slot_of(tag)} on {node.address}", *anomalies[:5]]))
                self.lost.update(write.number for write in lost_writes(self.writers.of(tag), reading))
        equal(sorted(self.lost - self._saved()), [], "lost writes that no node has saved")
        self._note("verified")

    def _misplaced(self) -> str:
        owned = {master: self._own_slots(master) for master in self.regions.masters()}
        if sorted(slot for slots in owned.values() for slot in slots) != list(range(SLOTS)):
            return f"the masters claim {[len(slots) for slots in owned.values()]} slots"
        for master, slots in owned.items():
            for slot in set(map(slot_of, TAGS)).difference(slots):
                if _try(master, "CLUSTER", "COUNTKEYSINSLOT", slot) != "0":
                    return f"{master.address} has keys of slot {slot}"
        return ""

    def _readings(self, tag: str) -> dict[RegionNode, Reading]:
        nodes = [node for node in self.regions.nodes if not node.witness]
        found: dict[RegionNode, Reading] = {}

        def lack() -> str:
            found.update({node: reading for node in nodes if (reading := read_slot(node, tag, self.replicated))})
            master = next((node for node in self.regions.masters() if node in found), None)
            shard = {master, *self.regions.followers(master, nodes)} if master else set(nodes)
            is_complete = shard <= set(found) and not shard.isdisjoint(self.regions.standby)
            return "" if is_complete else f"only {[node.address for node in found]} do"
        wait_for_no(lack, f"all nodes of its shard, in both regions, serve reads of slot {slot_of(tag)}")
        return found

    def _saved(self) -> set[int]:
        numbers: set[int] = set()
        for path in (path for node in self.regions.nodes for path in glob.glob(os.path.join(node.folder, "lost-writes-*.resp"))):
            with open(path, "rb") as f:
                numbers.update(map(int, re.findall(rb"\nw(\d+)\r", f.read())))
        return numbers

    # ---- Diagnosis ----

    def _note(self, text: str) -> None:
        self.journal.append(f"{clock(now())} {text}")

    @contextlib.contextmanager
    def _evidence_on_failure(self) -> Iterator[None]:
        try:
            yield
        except BaseException:
            folder = tempfile.mkdtemp(prefix="cairn-regions-failed-")
            files: dict[str, Iterable[object]] = {f"slot-{slot_of(tag)}": self.writers.of(tag) for tag in self.writers.tags}
            files["journal"] = [*self.journal, *self.losses]
            for node in self.regions.nodes:
                name = f"{node.region}-{node.port}"
                shutil.copy(node.log_path, os.path.join(folder, name + ".log"))
                files[name + ".state"] = [_try(node, "CLUSTER", "REGION", "NODES"), *node.state().items()]
            for name, lines in files.items():
                with open(os.path.join(folder, name), "w") as f:
                    print(*lines, sep="\n", file=f)
            print(f"      the logs, the journal and the writes are in {folder}")
            raise
