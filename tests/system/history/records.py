"""records.py - the operations that clients record, and the file format of a history (one JSON object on each line)."""
import dataclasses
import datetime
import enum
import json
import time
from collections.abc import Iterable

_WALL_CLOCK_AT_ZERO = time.time() - time.monotonic()


def now() -> float:
    """Seconds since 1970, so that times match the servers' logs, but never adjusted while the test runs."""
    return _WALL_CLOCK_AT_ZERO + time.monotonic()


def clock(seconds: float) -> str:
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).strftime("%H:%M:%S.%f")[:-3]


class Action(str, enum.Enum):
    APPEND = "append"           # adds `value` to a list; `length` is the reply
    RANGE = "range"             # reads a whole list into `elements`
    SET = "set"                 # writes `value` to a register
    DELETE = "delete"           # deletes a register; at most once for each key
    GET = "get"                 # reads a register into `value`


class Outcome(str, enum.Enum):
    OK = "ok"
    REFUSED = "refused"         # an error reply: the write must never take effect
    UNKNOWN = "unknown"         # no reply: the write may take effect at any later time, or never


class Source(str, enum.Enum):
    MASTER = "master"           # the operation must be linearizable
    REPLICA = "replica"         # a read after READONLY: it may be old, but what it shows must last
    FINAL = "final"             # the last read of a key, from its master, after all clients have stopped


@dataclasses.dataclass(slots=True)
class Operation:
    """`start` is taken before the request is sent and `end` after the reply has arrived. Every written value is unique."""
    action: Action
    key: str
    start: float
    end: float
    outcome: Outcome = Outcome.OK
    source: Source = Source.MASTER
    node: str = ""
    value: str | None = None
    length: int | None = None
    elements: tuple[str, ...] = ()

    def __str__(self) -> str:
        what = f"{len(self.elements)} elements" if self.action is Action.RANGE else self.value
        return (f"{self.action.value} {what} ({self.outcome.value}, {self.source.value} {self.node}, "
                f"{clock(self.start)} to {clock(self.end)})")


def save(history: Iterable[Operation], path: str) -> None:
    with open(path, "w") as f:
        for operation in sorted(history, key=lambda o: o.start):
            print(json.dumps({"at": clock(operation.start), **dataclasses.asdict(operation)}), file=f)
