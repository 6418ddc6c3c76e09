"""messages.py - subscribers, and the checks that need no Redis: every message arrives once, and all subscribers see one order."""
from __future__ import annotations

from collections import Counter
from typing import Iterator, NamedTuple

from agreement.calls import Call, Reply, Step
from agreement.log import CONTROL
from agreement.theme import TAGS, Mode
from harness.resp import plain
from harness.server import Server

EVENTS = "KAn"
END = b"end"


class Message(NamedTuple):
    channel: bytes
    text: bytes

    @property
    def is_event(self) -> bool:
        return self.channel.startswith(b"__keyspace@")

    def __str__(self) -> str:
        return f"{self.channel.decode()} {self.text.decode()}"


class Subscriber:
    """Listens to all channels that the traffic uses, and to keyspace events."""

    def __init__(self, server: Server, protocol: int) -> None:
        self.connection = server.connect(protocol, timeout=120)
        self.connection.pipeline([("SUBSCRIBE", "news0"), ("SUBSCRIBE", CONTROL), ("PSUBSCRIBE", "news[1]"), ("PSUBSCRIBE", "__keyspace@*"),
                                  *(("SSUBSCRIBE", f"{{{tag}}}news") for tag in TAGS)])

    def close(self) -> None:
        self.connection.close()

    def until_end(self) -> list[Message]:
        """The messages before the one that `publish_end` has sent."""
        return list(iter(lambda: Message(*plain(self.connection.read())[-2:]), Message(CONTROL, END)))


def publish_end(server: Server) -> None:
    with server.connect() as c:
        c.must("PUBLISH", CONTROL, END)


def _answered(calls: list[Call], replies: list[Reply]) -> Iterator[tuple[Call, Reply]]:
    for call, reply in zip(calls, replies):
        if not call.inner:
            yield call, reply
        elif reply[0] == "*":
            yield from _answered(call.inner, reply[1])


def published(steps: list[Step]) -> list[Message]:
    """The messages whose PUBLISH or SPUBLISH was answered with a number."""
    found = []
    for step in steps:
        replies = [step.reply] if not step.ending else step.reply[1] or [] if step.reply[0] == "*" else []
        found += [Message(*call.words[1:]) for call, reply in _answered(step.calls, replies)
                  if call.command.name in ("PUBLISH", "SPUBLISH") and reply[0] == ":"]
    return found


def _check_once(received: list[Message], steps: list[Step], who: str) -> None:
    got, wanted = Counter(m for m in received if not m.is_event), Counter(published(steps))
    for message in (got - wanted) + (wanted - got):
        sender = next((step for step in steps if message.text.startswith(step.label.encode() + b" ")), None)
        raise AssertionError(f"{who} received '{message}' {got[message]} times instead of {wanted[message]}. It is from\n{sender}")


def _check_same_order(first: list[Message], second: list[Message], who: str) -> None:
    if first != second:
        at = next((i for i, (a, b) in enumerate(zip(first, second)) if a != b), min(len(first), len(second)))
        raise AssertionError(f"{who} received different sequences. From message {at} on:\n"
                             + "\n".join("  " + ", ".join(map(str, side[at:at + 6])) for side in (first, second)))


def check(steps: list[Step], first: list[Message], second: list[Message], on_replica: list[Message], mode: Mode) -> None:
    """The lists are what two subscribers of the master and one of the replica have received."""
    _check_once(first, steps, "A subscriber of the master")
    _check_once(on_replica, steps, "A subscriber of the replica")
    _check_same_order(first, second, "Two subscribers of the master")
    if not mode.cluster:          # A replica has events of its own ("Keyspace events"); in a cluster it gets messages from the bus.
        _check_same_order([m for m in first if not m.is_event], [m for m in on_replica if not m.is_event],
                          "The subscribers of the master and of the replica")
