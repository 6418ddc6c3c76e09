"""replay.py - runs the steps of a burst on Redis, one at a time in the order of Cairn's log, and compares replies and messages.

A step that only reads must get its reply at some point of its window; that is linearizability. WATCH is checked in the same spirit:
if EXEC succeeded, Redis watches for the shortest time that the log allows and must succeed; if EXEC was aborted, Redis watches for
the longest time and must abort too.
"""
from __future__ import annotations

from collections import Counter

from agreement import differences, replies, traffic
from agreement.calls import Reply, Step
from agreement.log import CONTROL
from agreement.messages import Message
from agreement.order import Boundary, Order
from agreement.state import Disagreement
from harness.resp import plain, show, to_bytes
from harness.server import Server


def _was_aborted(step: Step) -> bool:
    return step.ending == "EXEC" and step.reply[1] is None


def _is_walk(step: Step) -> bool:
    return not step.ending and step.calls[0].command.name in ("KEYS", "SCAN") and step.reply[0] == "*"


def _judge_walk(step: Step, listings: list[set[bytes]]) -> str | None:
    """Outside a transaction, KEYS and SCAN let other commands run while they walk over the slots (difference "KEYS and SCAN")."""
    cursor, keys = plain(step.reply) if step.calls[0].command.name == "SCAN" else (b"0", plain(step.reply))
    missing = set.intersection(*listings) - set(keys) if cursor == b"0" else set()
    invented = set(keys).difference(*listings)
    if missing or invented or len(set(keys)) < len(keys):
        return f"{step.calls[0]}\n  Cairn lists {len(keys)} keys, leaves out {missing} and adds {invented}"
    return None


class Replay:
    def __init__(self, redis: Server, order: Order, clients: list[list[Step]], counts: Counter[str]) -> None:
        self.redis, self.order, self.counts = redis, order, counts
        self.connections = [redis.connect(traffic.protocol_of(client)) for client in range(len(clients))]
        self.steps = {step.label: step for steps in clients for step in steps}
        self.following = {a.label: b for steps in clients for a, b in zip(steps, steps[1:])}
        self.unexplained: dict[str, str] = {}     # The reads whose reply Redis has not given yet, with the first difference.
        self.walks: dict[str, list[set[bytes]]] = {}      # For each KEYS or SCAN that is running, what Redis lists at each point.

    def run(self) -> None:
        try:
            for at, entry in enumerate(self.order.entries):
                if isinstance(entry, Step):
                    self.require(entry, self.compare(entry))
                    self.counts["writes compared"] += 1
                else:
                    self.cross(entry, at)
                self.unexplained = {label: text for label, text in self.unexplained.items() if self.compare(self.steps[label])}
                for label, listings in self.walks.items():
                    listings.append(self.list_keys(self.steps[label]))
        finally:
            for c in self.connections:
                c.close()

    def require(self, step: Step, difference: str | None) -> None:
        if difference:
            keys = [key for call in step.leaves() for key in call.keys if key.decode() in difference.partition("\n")[0]]
            raise Disagreement(f"Cairn and Redis reply differently to {difference}\nin step {step}", keys)

    def ask(self, client: int, db: int, label: str, requests: list[list[bytes]]) -> Reply:
        """Returns the last reply. A message with the label comes first, so that the messages can be attributed to their steps."""
        return self.ask_all(client, db, label, requests)[-1]

    def ask_all(self, client: int, db: int, label: str, requests: list[list[bytes]]) -> list[Reply]:
        return self.connections[client].pipeline([[b"PUBLISH", CONTROL, label.encode()], [b"SELECT", to_bytes(db)], *requests])[2:]

    def compare(self, step: Step) -> str | None:
        if not step.ending:
            question = replies.question(step.calls[0], step.reply)
            answers = self.ask_all(step.client, step.db, step.label, question.requests)
            if other := differences.without_other_types(step.calls[0], step.reply, answers[0]):
                question = replies.question(other, step.reply)
                answers = self.ask_all(step.client, step.db, step.label, question.requests)
            return question.judge(answers)
        if step.reply[0] == "*" and step.reply[1] is not None:
            question = replies.combined(step.calls, step.reply[1])
            wanted = self.ask(step.client, step.db, step.label, [[b"MULTI"], *question.requests, [b"EXEC"]])
            if wanted[0] == "*" and wanted[1] is not None:
                return question.judge(wanted[1])
        else:
            wanted = self.ask(step.client, step.db, step.label, [[b"MULTI"], [b"EXEC"]] if _was_aborted(step) else step.requests())
        return None if wanted == step.reply else f"{step.ending}\n  Cairn: {show(step.reply)}\n  Redis: {show(wanted)}"

    def list_keys(self, step: Step) -> set[bytes]:
        words = step.calls[0].words
        listed = plain(self.ask(step.client, step.db, "", [words + [b"COUNT", b"1000000"] * (words[0] == b"SCAN")]))
        return set(listed[1] if words[0] == b"SCAN" else listed)

    def changed_for_cairn_only(self, aborted: Step, end: int) -> bool:
        """Whether Cairn had a reason to abort the transaction that Redis does not have."""
        watch = next(step for step in self.steps.values() if self.following.get(step.label) is aborted)
        start = next(at for at, entry in enumerate(self.order.entries) if isinstance(entry, Boundary) and entry.opens is watch)
        return any(differences.is_no_change_on_redis(effect, watch.db, watch.calls[0].keys, self.redis.cluster)
                   for entry in self.order.entries[start:end] if isinstance(entry, Step) for effect in self.order.logged[entry.label])

    def cross(self, boundary: Boundary, at: int) -> None:
        if step := boundary.closes:
            self.require(step, self.unexplained.get(step.label))
            if step.label in self.walks:
                self.require(step, _judge_walk(step, self.walks.pop(step.label)))
            if _was_aborted(step):
                if (difference := self.compare(step)) and not self.changed_for_cairn_only(step, at):
                    self.require(step, difference)
                self.counts["aborted transactions compared"] += 1
            elif step.is_watch and not _was_aborted(self.following[step.label]):
                self.require(step, self.compare(step))
        step = boundary.opens
        self.ask(boundary.client, boundary.db, "", [traffic.boundary(boundary.client, step.label if step else "")])
        if step is None or step.label in self.order.logged or _was_aborted(step):
            return
        if step.is_watch:
            if _was_aborted(self.following[step.label]):
                self.require(step, self.compare(step))
        elif not step.writes or (step.ending and step.reply[0] != "*"):
            self.counts["reads compared"] += 1
            if _is_walk(step):
                self.walks[step.label] = [self.list_keys(step)]
                return
            if difference := self.compare(step):
                self.unexplained[step.label] = difference
        elif isinstance(after := self.order.entries[at + 1], Boundary) and after.closes is step:
            self.require(step, self.compare(step))
            self.counts["writes compared"] += 1
        else:
            # The step changed nothing while others ran. Trying it on Redis at a wrong place could change the data there.
            self.counts["writes without effect not compared"] += 1

    # ---- Messages ----

    def check_messages(self, received: list[Message], from_redis: list[Message]) -> None:
        """Cairn's subscriber must have received what Redis' subscriber received, in the same order."""
        by_step: list[tuple[str, list[Message]]] = [("", [])]
        for message in from_redis:
            if message.channel == CONTROL:
                by_step.append((message.text.decode(), []))
            elif self.has_place(message):
                by_step[-1][1].append(message)
        received = [message for message in received if self.has_place(message)]
        at = 0
        for label, wanted in by_step:
            got = [_as_replayed(message) for message in received[at:at + len(wanted)]]
            if got != wanted and not (self.has_msetex(label) and sorted(got) == sorted(wanted)):
                shown = [", ".join(map(str, side)) for side in (received[max(0, at - 2):at], received[at:at + len(wanted) + 2], wanted)]
                before = next((self.steps[name] for name, _ in reversed(by_step[:by_step.index((label, wanted))]) if name), None)
                raise AssertionError(f"Cairn and Redis send different messages for {self.steps.get(label, 'a boundary')}\n"
                                     f"  Before: {shown[0]}\n  Cairn:  {shown[1]}\n  Redis:  {shown[2]}\nThe step before: {before}")
            at += len(wanted)
        if at < len(received):
            raise AssertionError(f"Only Cairn sends the messages {', '.join(map(str, received[at:at + 6]))}.")
        self.counts["messages compared"] += at

    def has_msetex(self, label: str) -> bool:
        """Redis reports the TTL of MSETEX before the value, and Cairn after it (difference "Keyspace events")."""
        return label in self.steps and any(call.command.name == "MSETEX" for call in self.steps[label].leaves())

    def has_place(self, message: Message) -> bool:
        """A cluster does not log messages, so a step that only publishes has no place in the order. messages.py checks these."""
        return message.is_event or message.text.split()[0].decode() in self.order.logged


def _as_replayed(message: Message) -> Message:
    return Message(message.channel, b"srem") if message.text == b"spop" else message
