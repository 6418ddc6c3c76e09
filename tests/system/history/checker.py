"""checker.py - finds the anomalies in a history of list appends and register reads and writes.

Each key is checked separately, which suffices because linearizability is a local property. No search is needed: the final contents of a
list give the order of its appends, and a register whose values are unique can be checked by comparing pairs of values (Gibbons and
Korach, "Testing Shared Memories", 1997).
"""
import bisect
import collections
import dataclasses
import enum
import itertools
import math
from collections.abc import Iterable, Iterator

from history.records import Action, Operation, Outcome, Source


class Kind(str, enum.Enum):
    LOST = "lost writes"
    STALE = "stale reads"
    VANISHED = "reads of writes that vanished"
    DUPLICATE = "duplicates"
    PHANTOM = "values that were refused or not yet written"
    REORDERED = "writes out of order"


@dataclasses.dataclass(frozen=True)
class Anomaly:
    kind: Kind
    key: str
    time: float
    text: str


def check(history: Iterable[Operation]) -> list[Anomaly]:
    """All anomalies, the earliest first. Every key needs exactly one final read."""
    by_key = collections.defaultdict(list)
    for operation in history:
        if operation.outcome is Outcome.OK or operation.action not in (Action.RANGE, Action.GET):
            by_key[operation.key].append(operation)
    found: list[Anomaly] = []
    for key, operations in by_key.items():
        finals = [o for o in operations if o.source is Source.FINAL]
        if len(finals) != 1:
            raise ValueError(f"{key} has {len(finals)} final reads")
        found.extend(_check_list(operations, finals[0]) if finals[0].action is Action.RANGE else _check_register(operations))
    return sorted(found, key=lambda anomaly: anomaly.time)


def summary(anomalies: list[Anomaly], examples: int = 3) -> str:
    lines = []
    for kind in Kind:
        found = [a for a in anomalies if a.kind is kind]
        if found:
            lines.append(f"{len(found)} {kind.value}")
            lines.extend(f"    {a.key}: {a.text}" for a in found[:examples])
    return "\n".join(lines)


def _anomaly(kind: Kind, operation: Operation, text: str) -> Anomaly:
    return Anomaly(kind, operation.key, operation.start, f"{operation} {text}")


def _phantom(read: Operation, value: str | None, write: Operation | None) -> Anomaly | None:
    if write is None:
        return _anomaly(Kind.PHANTOM, read, f"shows {value}, which nobody wrote")
    if write.outcome is Outcome.REFUSED or write.start > read.end:
        return _anomaly(Kind.PHANTOM, read, f"shows {write}")
    return None


# ---- Lists ----

def _check_list(operations: list[Operation], final: Operation) -> Iterator[Anomaly]:
    appends = {o.value: o for o in operations if o.action is Action.APPEND}
    reads = [o for o in operations if o.action is Action.RANGE]
    place: dict[str | None, int] = {value: i for i, value in reversed(list(enumerate(final.elements)))}
    acknowledged = [o for o in appends.values() if o.outcome is Outcome.OK]
    kept = [o for o in acknowledged if o.value in place]

    yield from (_anomaly(Kind.LOST, o, "is missing at the end") for o in acknowledged if o.value not in place)
    yield from (_anomaly(Kind.REORDERED, o, f"was answered with length {o.length}, but is element {place[o.value] + 1}")
                for o in kept if o.length != place[o.value] + 1)
    yield from _wrong_elements(reads, appends)

    lasting = []
    for read in reads:
        if read.elements == final.elements[:len(read.elements)]:
            lasting.append(read)
        elif gone := [value for value in read.elements if value not in place]:
            yield _anomaly(Kind.VANISHED, read, f"shows {gone[0]}, which is missing at the end")
        elif len(set(read.elements)) == len(read.elements):
            yield _anomaly(Kind.REORDERED, read, "is no prefix of the final list")

    # Each of these operations proves that the list had a certain length when it ended.
    proofs = sorted([(o, place[o.value] + 1) for o in kept] + [(o, len(o.elements)) for o in lasting], key=lambda proof: proof[0].end)
    ends = [o.end for o, _ in proofs]
    longest = list(itertools.accumulate(proofs, lambda a, b: b if b[1] > a[1] else a))
    for o in operations:
        before = bisect.bisect_left(ends, o.start)
        if before == 0:
            continue
        proof, length = longest[before - 1]
        if o.action is Action.APPEND and place.get(o.value, length) < length:
            yield _anomaly(Kind.REORDERED, o, f"stands before the end of the earlier {proof}")
        elif o.action is Action.RANGE and o.source is not Source.REPLICA and length > 0 and final.elements[length - 1] not in o.elements:
            yield _anomaly(Kind.STALE, o, f"misses the earlier {proof}")


def _wrong_elements(reads: list[Operation], appends: dict[str | None, Operation]) -> Iterator[Anomaly]:
    """Duplicates and phantoms, each reported for the first read that shows it."""
    seen: set[str] = set()
    repeated: set[str] = set()
    for read in sorted(reads, key=lambda o: o.end):
        for value, count in collections.Counter(read.elements).items():
            if count > 1 and value not in repeated:
                repeated.add(value)
                yield _anomaly(Kind.DUPLICATE, read, f"shows {value} {count} times")
            if value not in seen:
                seen.add(value)
                if anomaly := _phantom(read, value, appends.get(value)):
                    yield anomaly


# ---- Registers ----

@dataclasses.dataclass
class _Version:
    """One value of a register. It was written no later than `certain`, and was still there no earlier than the start of `last`."""
    write: Operation | None                 # None for the state before the first write
    certain: float
    last: Operation | None

    @property
    def needed(self) -> float:
        return self.last.start if self.last else -math.inf

    def observe(self, read: Operation) -> None:
        self.certain = min(self.certain, read.end)
        if read.source is not Source.REPLICA and read.start > self.needed:
            self.last = read


def _check_register(operations: list[Operation]) -> Iterator[Anomaly]:
    versions = {o.value: _Version(o, o.end if o.outcome is Outcome.OK else math.inf, o)
                for o in operations if o.action in (Action.SET, Action.DELETE)}
    initial = _Version(None, -math.inf, None)
    reads = [o for o in operations if o.action is Action.GET]

    for read in (o for o in reads if o.value is not None):
        version = versions.get(read.value)
        if anomaly := _phantom(read, read.value, version.write if version else None):
            yield anomaly
        elif version:
            version.observe(read)

    # A missing key is either not yet written or deleted. It counts as deleted only if it cannot be the former.
    written = min((v.certain for value, v in versions.items() if value is not None), default=math.inf)
    deleted = versions.get(None)
    for read in (o for o in reads if o.value is None and o.source is not Source.REPLICA):
        if deleted and read.start > written and not _phantom(read, None, deleted.write):
            deleted.observe(read)
        else:
            initial.observe(read)

    # Two values conflict if each was certain before the other was last needed: then each must precede the other.
    certain = sorted((v for v in [initial, *versions.values()] if v.certain < math.inf), key=lambda v: v.certain)
    for old, new in itertools.combinations(certain, 2):
        if old is initial and new is deleted:
            continue
        if old.certain < new.needed and new.certain < old.needed:
            yield _conflict(old, new)


def _conflict(old: _Version, new: _Version) -> Anomaly:
    """The history cannot tell whether `new` was lost or only missed, unless the final read shows `old`."""
    assert old.last and new.write
    if new.write.outcome is not Outcome.OK:
        return _anomaly(Kind.VANISHED, new.write, f"was read, but the later {old.last} shows an older value")
    if old.last.source is Source.FINAL:
        return _anomaly(Kind.LOST, new.write, f"is missing at the end: {old.last}")
    return _anomaly(Kind.STALE, old.last, f"misses the earlier {new.write}")
