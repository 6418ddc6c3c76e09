"""The checker of histories, on histories whose anomalies are known."""
import itertools
import math
import random

from harness.runner import equal, test, true
from harness.seed import seed_of
from history.checker import Kind, check
from history.records import Action, Operation, Outcome, Source

UNKNOWN, REFUSED, REPLICA = Outcome.UNKNOWN, Outcome.REFUSED, Source.REPLICA


def append(start: int, end: int, value: str, length: int | None = None, outcome: Outcome = Outcome.OK) -> Operation:
    return Operation(Action.APPEND, "k", start, end, outcome, value=value, length=length)


def see(start: int, end: int, elements: str, source: Source = Source.MASTER) -> Operation:
    return Operation(Action.RANGE, "k", start, end, source=source, elements=tuple(elements))


def put(start: float, end: float, value: str | None, outcome: Outcome = Outcome.OK) -> Operation:
    return Operation(Action.SET if value else Action.DELETE, "k", start, end, outcome, value=value)


def get(start: float, end: float, value: str | None, source: Source = Source.MASTER) -> Operation:
    return Operation(Action.GET, "k", start, end, source=source, value=value)


def kinds(history: list[Operation]) -> set[Kind]:
    return {anomaly.kind for anomaly in check(history)}


# What a history shows, its operations, the final contents of the key, and the anomalies.
LISTS: list[tuple[str, list[Operation], str, set[Kind]]] = [
    ("appends one after the other", [append(1, 2, "a", 1), see(3, 4, "a"), append(5, 6, "b", 2)], "ab", set()),
    ("concurrent appends in either order", [append(1, 4, "a", 2), append(2, 3, "b", 1)], "ba", set()),
    ("reads during an append", [append(1, 6, "a", 1), see(2, 3, ""), see(4, 5, "a")], "a", set()),
    ("an unanswered append that never happens", [append(1, 2, "a", outcome=UNKNOWN)], "", set()),
    ("an unanswered append that happens late", [append(1, 2, "a", outcome=UNKNOWN), append(3, 4, "b", 1), see(5, 6, "b")], "ba", set()),
    ("a replica that lags", [append(1, 2, "a", 1), see(3, 4, "", REPLICA)], "a", set()),
    ("a lost append", [append(1, 2, "a", 1), append(3, 4, "b", 1)], "b", {Kind.LOST}),
    ("a lost key", [append(1, 2, "a", 1)], "", {Kind.LOST}),
    ("a read that misses an acknowledged append", [append(1, 2, "a", 1), see(3, 4, "")], "a", {Kind.STALE}),
    ("a read that goes back", [append(1, 9, "a", 1), see(2, 3, "a"), see(4, 5, "")], "a", {Kind.STALE}),
    ("a master behind its replica", [append(1, 9, "a", 1), see(2, 3, "a", REPLICA), see(4, 5, "")], "a", {Kind.STALE}),
    ("a master shows what vanishes", [append(1, 2, "a", outcome=UNKNOWN), see(3, 4, "a")], "", {Kind.VANISHED}),
    ("a replica shows what vanishes", [append(1, 2, "a", outcome=UNKNOWN), see(3, 4, "a", REPLICA)], "", {Kind.VANISHED}),
    ("an append applied twice", [append(1, 2, "a", 1)], "aa", {Kind.DUPLICATE}),
    ("an append applied twice on a replica", [append(1, 2, "a", 1), see(3, 4, "aa", REPLICA)], "a", {Kind.DUPLICATE}),
    ("a refused append that happens", [append(1, 2, "a", outcome=REFUSED)], "a", {Kind.PHANTOM}),
    ("an element that nobody wrote", [], "a", {Kind.PHANTOM}),
    ("an element before its append", [see(1, 2, "a", REPLICA), append(3, 4, "a", 1)], "a", {Kind.PHANTOM, Kind.REORDERED}),
    ("appends against the order of time", [append(1, 2, "a", 2), append(3, 4, "b", 1)], "ba", {Kind.REORDERED}),
    ("a wrong length in the reply", [append(1, 2, "a", 2)], "a", {Kind.REORDERED}),
    ("a replica with another order", [append(1, 4, "a", 1), append(2, 3, "b", 2), see(5, 6, "ba", REPLICA)], "ab", {Kind.REORDERED}),
]
REGISTERS: list[tuple[str, list[Operation], str | None, set[Kind]]] = [
    ("writes one after the other", [get(0, 1, None), put(2, 3, "a"), get(4, 5, "a"), put(6, 7, "b")], "b", set()),
    ("concurrent writes in either order", [put(1, 3, "a"), put(2, 4, "b")], "a", set()),
    ("an unanswered write that happens late", [put(1, 2, "a", UNKNOWN), put(3, 4, "b"), get(5, 6, "b")], "a", set()),
    ("a replica that lags", [put(1, 2, "a"), put(3, 4, "b"), get(5, 6, "a", REPLICA), get(5, 6, None, REPLICA)], "b", set()),
    ("a deletion", [put(1, 2, "a"), put(3, 4, None), get(5, 6, None)], None, set()),
    ("a deletion before the first write", [put(1, 2, None), get(3, 4, None), put(5, 6, "a")], "a", set()),
    ("a lost write", [put(1, 2, "a"), put(3, 4, "b")], "a", {Kind.LOST}),
    ("a lost key", [put(1, 2, "a")], None, {Kind.LOST}),
    ("a deleted key that comes back", [put(1, 2, "a"), put(3, 4, None)], "a", {Kind.LOST}),
    ("a read of an overwritten value", [put(1, 2, "a"), put(3, 4, "b"), get(5, 6, "a")], "b", {Kind.STALE}),
    ("a key that is missing for a while", [put(1, 2, "a"), get(3, 4, None)], "a", {Kind.STALE}),
    ("a master shows what vanishes", [put(1, 2, "a"), put(3, 4, "b", UNKNOWN), get(5, 6, "b")], "a", {Kind.VANISHED}),
    ("a replica shows what vanishes", [put(1, 2, "a"), put(3, 4, "b", UNKNOWN), get(5, 6, "b", REPLICA)], "a", {Kind.VANISHED}),
    ("a refused write that happens", [put(1, 2, "a", REFUSED)], "a", {Kind.PHANTOM}),
    ("a value that nobody wrote", [], "a", {Kind.PHANTOM}),
]


@test("the checker names each anomaly of a list, and accepts what concurrency allows")
def _() -> None:
    for name, history, final, wanted in LISTS:
        equal(kinds(history + [see(100, 101, final, Source.FINAL)]), wanted, name)


@test("the checker names each anomaly of a register, and accepts what concurrency allows")
def _() -> None:
    for name, history, final, wanted in REGISTERS:
        equal(kinds(history + [get(100, 101, final, Source.FINAL)]), wanted, name)


@test("the checker refuses a history in which a key has no final read")
def _() -> None:
    try:
        check([append(1, 2, "a", 1)])
    except ValueError:
        return
    raise AssertionError("the history was accepted")


def linearizable(history: list[Operation], value: str | None = None) -> bool:
    """Tries every order. An unanswered write has no end, so it may also come after everything else."""
    first_end = min((o.end if o.outcome is Outcome.OK else math.inf for o in history), default=math.inf)
    return not history or any(linearizable([other for other in history if other is not o], o.value) for o in history
                              if o.start <= first_end and (o.action is not Action.GET or o.value == value))


@test("the checker agrees with an exhaustive search on random histories of a register")
def _() -> None:
    rng = random.Random(seed_of(1))
    verdicts = []
    for _ in range(3000):
        spans = ((start, start + rng.uniform(0, 5)) for start in (rng.uniform(0, 10) for _ in itertools.count()))
        values: list[str | None] = [*"abc"[:rng.randint(1, 3)]]
        history = [put(*next(spans), value, rng.choice([Outcome.OK, Outcome.OK, UNKNOWN])) for value in values]
        history += [get(*next(spans), rng.choice([None, *values])) for _ in range(rng.randint(0, 3))]
        history.append(get(100, 101, rng.choice(values), Source.FINAL))
        verdicts.append(linearizable(history))
        equal(not check(history), verdicts[-1], "\n".join(str(o) for o in history))
    true(500 < sum(verdicts) < 2500, f"{sum(verdicts)} of the histories are linearizable, so the test shows little")
