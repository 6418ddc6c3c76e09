"""region_clients.py - the recorded writers of region_checker.py. Each slot has one in each region, which only uses that region's nodes.

The writers of the standby region never stop trying, so the checker notices a node that accepts a write when it should not.
"""
from __future__ import annotations

import contextlib
import itertools
import threading
from typing import Any

from harness.group import UNREACHABLE
from harness.regions import RegionNode, Regions, wait_for_no
from harness.resp import Connection, plain
from history.records import now
from history.region_checker import REGISTERS, Reading, Write, keys_after, registers_of

PAUSE_SECONDS, REFUSED_SECONDS = 0.05, 0.2
NAMES = [*keys_after([]), *(f"r{i}" for i in range(REGISTERS))]


def _transaction(connection: Connection, *commands: tuple[object, ...]) -> Any:
    """The replies, or None if the transaction was refused."""
    reply = connection.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]
    return None if reply[0] == "-" else plain(reply)


def read_slot(node: RegionNode, tag: str, time: float) -> Reading | None:
    """None if the node does not serve reads of the slot."""
    with contextlib.suppress(*UNREACHABLE), node.connect() as c:
        c.command("READONLY")
        if found := _transaction(c, ("LRANGE", f"{{{tag}}}list", 0, -1), ("MGET", *(f"{{{tag}}}{name}" for name in NAMES))):
            return Reading(time, [int(text[1:]) for text in found[0]], {name: int(value) for name, value in zip(NAMES, found[1]) if value})
    return None


class Writers:
    def __init__(self, regions: Regions, tags: list[str]) -> None:
        self.regions, self.tags = regions, tags
        self.writes: dict[str, dict[int, Write]] = {tag: {} for tag in tags}
        self.last_success: dict[tuple[str, str], float] = {}
        self.numbers = itertools.count(1)
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self._run, args=(tag, [node for node in side if not node.witness]), daemon=True)
                        for tag in tags for side in (regions.east, regions.west)]

    def __enter__(self) -> Writers:
        for tag in self.tags:
            wait_for_no(lambda: "" if any(self._fill(node, tag) for node in self.regions.masters()) else tag, "the old keys are written")
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def of(self, tag: str) -> list[Write]:
        return list(self.writes[tag].copy().values())

    def wait_for_writes(self) -> None:
        """Until the active region has acknowledged a new write to every slot."""
        since, region = now(), self.regions.active[0].region
        wait_for_no(lambda: " ".join(tag for tag in self.tags if self.last_success.get((tag, region), 0) < since),
                    f"{region} accepts writes to every slot")

    def _fill(self, node: RegionNode, tag: str) -> bool:
        with contextlib.suppress(*UNREACHABLE), node.connect() as c:
            return bool(_transaction(c, *(("SET", f"{{{tag}}}{name}", value) for name, value in keys_after([]).items())))
        return False

    def _run(self, tag: str, nodes: list[RegionNode]) -> None:
        for node in itertools.cycle(nodes):
            with contextlib.suppress(*UNREACHABLE), node.connect(timeout=10) as c:
                while self._write(c, node, tag) and not self.stopping.wait(PAUSE_SECONDS):
                    continue
            if self.stopping.wait(REFUSED_SECONDS):
                return

    def _write(self, connection: Connection, node: RegionNode, tag: str) -> bool:
        number, start, prefix = next(self.numbers), now(), f"{{{tag}}}"
        changed, deleted = registers_of(number)
        self.writes[tag][number] = Write(number, node.address, start)
        replies = _transaction(connection, ("LINDEX", prefix + "list", -1), ("RPUSH", prefix + "list", f"w{number}"),
                               ("SET", prefix + changed, number), ("DEL", prefix + deleted))
        if replies is None:
            del self.writes[tag][number]
            return False
        self.writes[tag][number] = Write(number, node.address, start, now(), replies[1] - 1, int(replies[0][1:]) if replies[0] else None)
        self.last_success[tag, node.region] = start
        return True
