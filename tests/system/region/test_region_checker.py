"""The checker of the rounds between two regions, on histories whose verdict is known."""
import itertools

from harness.runner import equal, test
from history.region_checker import Loss, Reading, Write, check, keys_after

DISASTER = Loss({"east"}, 2, 100)


def chain(numbers: list[int], node: str = "east", after: list[int] | None = None) -> list[Write]:
    """Acknowledged writes, each built on the one before. Write n runs from second n for half a second."""
    whole = [*(after or []), *numbers]
    return [Write(n, node, n, n + 0.5, at, whole[at - 1] if at else None) for at, n in enumerate(whole) if n in numbers]


def kinds(writes: list[Write], numbers: list[int], *losses: Loss, keys: dict[str, int] | None = None, time: float = 1000) -> set[str]:
    reading = Reading(time, numbers, keys_after(numbers) if keys is None else keys)
    return {text.split(":")[0] for text in check(writes, reading, list(losses))}


@test("of all lists of four writes, the checker accepts only the whole one, and after a disaster the prefixes that have the promised data")
def _() -> None:
    writes = chain([1, 2, 3, 4])
    lists = [list(each) for length in range(6) for each in itertools.product(range(1, 5), repeat=length)]
    equal([each for each in lists if not kinds(writes, each)], [[1, 2, 3, 4]])
    equal([each for each in lists if not kinds(writes, each, DISASTER)], [[1], [1, 2], [1, 2, 3], [1, 2, 3, 4]])


@test("the checker excuses only the latest writes of the region that was lost")
def _() -> None:
    east = chain([1, 2, 3, 6])
    equal(kinds(east + chain([5, 7], "west", [1, 2]), [1, 2, 5, 7], DISASTER), set(), "both regions accept writes for a while")
    equal(kinds(east + chain([5, 7], "west", [1, 2]), [1, 2, 3, 6], DISASTER), {"lost"}, "the old region wins")
    equal(kinds(east + chain([7], "east", [1, 2]), [1, 2, 7], DISASTER), {"gap"}, "the old region loses writes and goes on")
    equal(kinds(east + chain([7], "east", [1, 2]), [1, 2, 7], DISASTER, Loss({"east"}, 2, 6.9)), set(), "it does so in a failover")
    equal(kinds(chain([1, 101]) + chain([102], "west", [1]), [1, 102], DISASTER), {"lost"}, "a later switchover loses a write")
    equal(kinds(east + chain([7], "west", [1, 2]), [1, 2, 3, 7], DISASTER), {"out of order"}, "a lost write comes back")


@test("the checker accepts either outcome of a write without a reply, but no write that was refused or applied twice")
def _() -> None:
    writes = [*chain([1]), Write(2, "east", 2)]
    equal(kinds(writes, [1]) | kinds(writes, [1, 2]) | kinds(chain([1, 2]), [1], time=2.2), set())
    equal(kinds(writes, [1, 2, 2]), {"duplicate"})
    equal(kinds(writes, [1, 3]), {"unwritten"})


@test("the checker finds a missing old key, a deleted key that is back, and keys of another moment")
def _() -> None:
    numbers = [1, 2, 3, 4, 5]
    keys = keys_after(numbers)
    for wrong in ({k: v for k, v in keys.items() if k != "old7"}, {**keys, "r1": 1}, keys_after(numbers[:-1]), {}):
        equal(kinds(chain(numbers), numbers, DISASTER, keys=wrong), {"mixed state"})
