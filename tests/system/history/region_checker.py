"""region_checker.py - judges the state of a slot after promotions and switchovers.

Write number n is one transaction on one slot. It reads the last element of the slot's list, appends n, sets one register and deletes
another. So each reply names the state that the write was built on, and the list determines all other keys of the slot.
"""
import dataclasses
import math
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

REGISTERS = 7
OLD_KEYS = 100      # in each slot; they are written once, before the first round


@dataclasses.dataclass
class Write:
    """A write that was refused is not recorded. One without a reply may take effect at any time, or never."""
    number: int
    node: str
    start: float
    end: float = math.inf       # of an acknowledged write, which also has the next two
    position: int = -1
    previous: int | None = None


class Reading(NamedTuple):
    """All keys of a slot at one moment. It must include the writes that were acknowledged before `time`."""
    time: float
    numbers: list[int]
    keys: dict[str, int]


class Loss(NamedTuple):
    """A failure that may lose the latest of the writes that these nodes acknowledged in this period."""
    nodes: Collection[str]
    since: float
    until: float

    def covers(self, write: Write) -> bool:
        return write.node in self.nodes and write.end >= self.since and write.start <= self.until


def registers_of(number: int) -> tuple[str, str]:
    """The register that this write sets, and the one that it deletes."""
    return f"r{number % REGISTERS}", f"r{(number + 3) % REGISTERS}"


def keys_after(numbers: Iterable[int]) -> dict[str, int]:
    keys = {f"old{i}": i for i in range(OLD_KEYS)}
    for number in numbers:
        changed, deleted = registers_of(number)
        keys[changed] = number
        keys.pop(deleted, None)
    return keys


def lost_writes(writes: Iterable[Write], reading: Reading) -> list[Write]:
    kept = set(reading.numbers)
    return [write for write in writes if write.end < reading.time and write.number not in kept]


def _impossible_states(writes: dict[int, Write], reading: Reading) -> Iterator[str]:
    expected = keys_after(reading.numbers)
    if wrong := sorted(key for key in {*expected, *reading.keys} if expected.get(key) != reading.keys.get(key)):
        yield f"mixed state: {len(wrong)} keys do not fit the list, such as {wrong[0]}"
    if len(set(reading.numbers)) < len(reading.numbers):
        yield "duplicate: a write is in the list twice"
    for position, (previous, number) in enumerate(zip([None, *reading.numbers], reading.numbers)):
        write = writes.get(number)
        if write is None:
            yield f"unwritten: {number} was refused or never sent"
        elif write.end != math.inf and (write.position, write.previous) != (position, previous):
            yield f"out of order: {write} is at {position}, after {previous}"


def _unexcused_losses(writes: dict[int, Write], reading: Reading, losses: list[Loss]) -> Iterator[str]:
    kept = [writes[number] for number in reading.numbers if number in writes and writes[number].end <= reading.time]
    last_kept = [max((write.start for write in kept if loss.covers(write)), default=-math.inf) for loss in losses]
    for write in lost_writes(writes.values(), reading):
        if not any(loss.covers(write) for loss in losses):
            yield f"lost: {write}"
        elif not any(loss.covers(write) and write.end > last for loss, last in zip(losses, last_kept)):
            yield f"gap: {write} is lost, but a later write is not"


def check(writes: Iterable[Write], reading: Reading, losses: list[Loss]) -> list[str]:
    """The anomalies of one slot. Each begins with its kind and a colon."""
    by_number = {write.number: write for write in writes}
    return [*_impossible_states(by_number, reading), *_unexcused_losses(by_number, reading, losses)]
