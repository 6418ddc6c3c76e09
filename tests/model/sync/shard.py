"""shard.py - rules 1 to 11 and 18 for one shard: what each node does on a client's command and on each message.

Nodes A to C may hold data, and D and E may only be witnesses. A log is a tuple of write numbers. Any node may stand for a term at any
time, so nothing here depends on failure detection or on the slot map. Every reply must extend one history, and a master's reply must
contain everything that any client saw before the command began. Asynchronous service is not modelled: the nodes go on following the rules
under a record that is marked off, and no later master may then answer under one that is marked on.
"""
from __future__ import annotations

import dataclasses
import enum
from typing import Callable, Iterable, NamedTuple

DATA_NODES, NODES = 3, 5
NAMES = "ABCDE"
LEASE = 3           # in ticks of the model's clock
ANY_AGE = -1        # a read on a replica may be stale

Log = tuple[int, ...]
Member = tuple[int, int]        # node, copy id
Witness = tuple[int, int]       # node, node id


class Violation(Exception):
    pass


class Role(enum.Enum):
    NONE = enum.auto()
    CANDIDATE = enum.auto()
    MASTER = enum.auto()
    REPLICA = enum.auto()


class Mark(enum.Enum):
    ON = enum.auto()
    STOPPING = enum.auto()
    OFF = enum.auto()


class Record(NamedTuple):
    term: int
    serial: int
    members: frozenset[Member]
    witnesses: frozenset[Witness]
    mark: Mark = Mark.ON

    def is_newer_than(self, other: Record) -> bool:
        return (self.term, self.serial) > (other.term, other.serial)

    def is_majority(self, answers: set[Witness]) -> bool:
        return 2 * len(self.witnesses & answers) > len(self.witnesses)

    def __str__(self) -> str:
        def names(nodes: Iterable[tuple[int, int]]) -> str:
            return "".join(NAMES[index] for index, _ in sorted(nodes))
        return f"{self.term}.{self.serial} {self.mark.name.lower()} members {names(self.members)} witnesses {names(self.witnesses)}"


NO_RECORD = Record(0, 0, frozenset(), frozenset())


class Message(NamedTuple):
    sender: int
    receiver: int
    handler: Callable[..., None]        # called with the receiving node, the sender and the arguments
    arguments: tuple[object, ...]


@dataclasses.dataclass
class Node:
    index: int

    # On disk, together with log[:synced].
    id: int = 0
    copy: int = 0
    promise: int = 0
    record: Record = NO_RECORD
    log: Log = ()
    synced: int = 0

    # In memory.
    process: int = 0
    role: Role = Role.NONE
    term: int = 0
    commit: int = 0
    held: list[tuple[Log, int]] = dataclasses.field(default_factory=list)   # what a reply shows, and the least that it must show
    lease_end: int = 0
    lease_holder: int | None = None
    beat: int = 0
    promised_by: set[Witness] = dataclasses.field(default_factory=set)

    # In a master's memory.
    acked: dict[Member, int] = dataclasses.field(default_factory=dict)
    leases: dict[Member, int] = dataclasses.field(default_factory=dict)
    joiner: tuple[Member, int] | None = None        # and the position that it must acknowledge
    stored: Record | None = None
    stored_by: set[Witness] = dataclasses.field(default_factory=set)

    @property
    def member(self) -> Member:
        return self.index, self.copy

    @property
    def witness(self) -> Witness:
        return self.index, self.id

    def other_members(self) -> list[Member]:
        return sorted(self.record.members - {self.member})

    def adopt(self, promise: int, record: Record) -> None:
        self.promise = max(self.promise, promise)
        if record.is_newer_than(self.record):
            self.record = record


class Shard:
    def __init__(self, plant: str | None, minimum: int, members: int, trace: list[str] | None = None) -> None:
        """A is the master of the first `members` nodes, and the witnesses are A, D and E. `minimum` is sync-min-copies."""
        self.plant, self.minimum, self.trace = plant, minimum, trace
        self.nodes = [Node(index) for index in range(NODES)]
        self.net: list[Message] = []
        self.now = self.writes = self.answered = 0
        self.shown: Log = ()        # the longest log that any client has seen
        self.shown_term = 0
        self.off_term = 0           # in which a record was first marked off
        first = Record(1, 0, frozenset((index, 0) for index in range(members)), frozenset((index, 0) for index in (0, 3, 4)))
        for n in self.nodes:
            n.promise, n.record = 1, first
        self.lead(self.nodes[0], 1)
        self.nodes[0].stored = first

    def note(self, n: Node, text: str, *arguments: object) -> None:
        if self.trace is not None:
            self.trace.append(f"{NAMES[n.index]} {text % arguments}")

    def send(self, n: Node, receiver: int, handler: Callable[..., None], *arguments: object) -> None:
        self.net.append(Message(n.index, receiver, handler, arguments))

    def send_all(self, n: Node, handler: Callable[..., None], *arguments: object) -> None:
        self.net += [Message(n.index, receiver, handler, arguments) for receiver in range(NODES) if receiver != n.index]

    def become(self, n: Node, role: Role, term: int = 0) -> None:
        n.role, n.term, n.commit = role, term, 0
        if self.plant != "held_kept":
            n.held = []

    def lead(self, n: Node, term: int) -> None:
        self.become(n, Role.MASTER, term)
        n.acked, n.leases, n.joiner, n.stored, n.stored_by = {}, {}, None, None, set()

    # ---- Replies: rules 1 to 4 ----

    def awaited(self, n: Node, stored: Record) -> frozenset[Member]:
        """The replicas that the master waits for."""
        members = n.record.members if self.plant == "drop_early" else stored.members | n.record.members
        if self.plant == "join_late":
            members = stored.members
        elif n.joiner:
            members |= {n.joiner[0]}
        return members - {n.member}

    def advance_commit(self, n: Node) -> bool:
        """Returns whether the master may release output."""
        if n.stored is None:
            return False
        awaited = self.awaited(n, n.stored)
        positions = [n.acked.get(member, -1) for member in awaited]
        if self.plant == "any_replica" and positions:
            positions = [max(positions)]
        reached = min(positions + [len(n.log) if self.plant == "master_unsynced" else n.synced])
        n.commit = max(n.commit, reached)
        return reached >= 0 and (self.plant == "no_lease" or all(n.leases.get(member, 0) > self.now for member in awaited))

    def release(self, n: Node) -> None:
        if n.role is Role.REPLICA or n.role is Role.MASTER and self.advance_commit(n):
            while n.held and len(n.held[0][0]) <= n.commit:
                self.reply(n, *n.held.pop(0))

    def reply(self, n: Node, log: Log, at_least: int) -> None:
        self.note(n, "answers a client: %s", list(log))
        if self.off_term and n.term > self.off_term and n.record.mark is Mark.ON and n.role is Role.MASTER:
            raise Violation(f"the mode is on in term {n.term}, but the master of term {self.off_term} has turned it off")
        common = min(len(log), len(self.shown))
        if log[:common] != self.shown[:common]:
            raise Violation(f"lost: clients saw {list(self.shown)} and then {list(log)}")
        if len(log) < at_least:
            raise Violation(f"stale: {list(log)} after {list(self.shown[:at_least])}")
        if len(log) > len(self.shown):
            self.shown, self.shown_term = log, n.term
        self.answered += at_least != ANY_AGE

    def write(self, n: Node) -> None:
        if n.role is Role.MASTER:
            self.writes += 1
            n.log += (self.writes,)
            n.held.append((n.log, len(self.shown)))
            self.note(n, "executes write %d", self.writes)

    def read(self, n: Node) -> None:
        if n.role not in (Role.MASTER, Role.REPLICA):
            return
        at_least = len(self.shown) if n.role is Role.MASTER else ANY_AGE
        if self.plant == ("read_unheld" if n.role is Role.MASTER else "replica_unheld"):
            self.reply(n, n.log, min(at_least, 0))
            return
        n.held.append((n.log, at_least))
        self.release(n)

    def sync(self, n: Node) -> None:
        n.synced = len(n.log)
        self.acknowledge(n)
        self.release(n)

    def feed(self, n: Node) -> None:
        """The master sends its log with a beat, and repeats a record that is not stored yet."""
        if n.role is not Role.MASTER:
            return
        for replica in self.nodes[:DATA_NODES]:
            if replica is not n:
                self.send(n, replica.index, self.on_feed, replica.process, n.term, n.log, n.commit, self.now)
        if n.stored != n.record:
            self.send_all(n, self.on_store, n.record)

    def on_feed(self, n: Node, sender: int, process: int, term: int, log: Log, commit: int, beat: int) -> None:
        if process != n.process:        # a connection ends with its process
            return
        if term < n.promise and self.plant != "follow_old_term":
            self.refuse(n, sender)
            return
        if (n.role, n.term) != (Role.REPLICA, term):
            n.promise = max(n.promise, term)
            self.become(n, Role.REPLICA, term)
            if n.log != log[:len(n.log)]:       # a rewind or a full sync is one durable step
                self.note(n, "rewinds from %s to %s", list(n.log), list(log))
                n.log, n.synced = log, len(log)
        n.log = max(n.log, log, key=len)
        n.commit, n.beat = max(n.commit, commit), beat
        n.lease_end, n.lease_holder = self.now + LEASE, sender
        self.acknowledge(n)
        self.release(n)

    def acknowledge(self, n: Node) -> None:
        if n.role is Role.REPLICA and n.lease_holder is not None:
            self.send(n, n.lease_holder, self.on_ack, n.term, n.copy, len(n.log) if self.plant == "replica_unsynced" else n.synced, n.beat)

    def on_ack(self, n: Node, sender: int, term: int, copy: int, position: int, beat: int) -> None:
        if n.role is Role.MASTER and (term == n.term or self.plant == "ack_any_term"):
            member = sender, copy
            n.acked[member] = max(n.acked.get(member, 0), position)
            n.leases[member] = max(n.leases.get(member, 0), beat + LEASE)
            self.release(n)

    # ---- Terms: rules 5 to 7 ----

    def stand(self, n: Node) -> None:
        if n.role is Role.MASTER:
            return
        if n.member not in n.record.members and self.plant != "outsider_stands":
            self.send_all(n, self.on_ask, 0, n.record)      # term 0 only asks for a newer record
            return
        n.promise += 1
        self.become(n, Role.CANDIDATE, n.promise)
        n.promised_by = {n.witness}
        self.note(n, "stands for term %d with %s", n.term, n.record)
        self.send_all(n, self.on_ask, n.term, n.record)

    def refuse(self, n: Node, sender: int) -> None:
        self.send(n, sender, self.on_refusal, n.promise, n.record)

    def on_ask(self, n: Node, sender: int, term: int, record: Record) -> None:
        if term <= n.promise or n.record.is_newer_than(record) and self.plant != "old_record_wins":
            self.refuse(n, sender)
            return
        n.promise = term
        self.become(n, Role.NONE)
        self.send(n, sender, self.on_promise, term, n.id)

    def on_refusal(self, n: Node, sender: int, promise: int, record: Record) -> None:
        if promise > n.promise or record.is_newer_than(n.record) and n.role is not Role.REPLICA:
            self.become(n, Role.NONE)
        n.adopt(promise, record)

    def on_promise(self, n: Node, sender: int, term: int, node_id: int) -> None:
        if (n.role, n.term) == (Role.CANDIDATE, term):
            n.promised_by.add((sender, node_id))
            if sender == n.lease_holder:
                n.lease_end = 0
            self.try_to_win(n)

    def try_to_win(self, n: Node) -> None:
        lease_is_over = self.now >= n.lease_end or self.plant == "lease_ignored"
        if n.role is Role.CANDIDATE and n.record.is_majority(n.promised_by) and lease_is_over:
            self.lead(n, n.term)
            self.note(n, "wins term %d with the log %s", n.term, list(n.log))
            self.propose(n, n.record._replace(term=n.term, serial=0))
            if self.plant == "no_first_record":
                n.stored = n.record

    # ---- Changes of the record: rules 8 to 10 ----

    def propose(self, n: Node, record: Record) -> None:
        n.record, n.stored_by = record, set()
        self.note(n, "proposes %s", record)
        self.send_all(n, self.on_store, record)
        self.on_stored(n, n.index, record, n.id)

    def on_store(self, n: Node, sender: int, record: Record) -> None:
        if record.term < n.promise and self.plant != "store_old_term":
            self.refuse(n, sender)
            return
        if record.term > n.term or n.role is Role.CANDIDATE and record.is_newer_than(n.record):
            self.become(n, Role.NONE)
        n.adopt(record.term, record)
        self.send(n, sender, self.on_stored, record, n.id)
        if self.plant == "witness_forgets" and n.index >= DATA_NODES and n.witness not in n.record.witnesses:
            n.promise, n.record = 0, NO_RECORD

    def all_members_have(self, n: Node) -> bool:
        """Only members stand, so the last record is void once all of them have the next. The server uses this only to repair the list."""
        answered = {index for index, _ in n.stored_by}
        return n.stored is not None and all(index in answered for index, _ in n.stored.members | n.record.members)

    def on_stored(self, n: Node, sender: int, record: Record, node_id: int) -> None:
        if n.role is Role.MASTER and record == n.record != n.stored:
            n.stored_by.add((sender, node_id))
            if record.is_majority(n.stored_by) or self.all_members_have(n):
                n.stored = record
                self.note(n, "knows that %d.%d is stored", record.term, record.serial)
                self.release(n)

    def may_change(self, n: Node) -> bool:
        return n.role is Role.MASTER and n.stored is not None and (n.stored == n.record or self.plant == "changes_overlap")

    def change_members(self, n: Node, members: frozenset[Member]) -> None:
        self.propose(n, n.record._replace(serial=n.record.serial + 1, members=members))

    def drop(self, n: Node, choice: int) -> None:
        """Drops one of the other members, and gives up on a replica that is joining."""
        others = n.other_members()
        if self.may_change(n) and others and (len(n.record.members) > self.minimum or self.plant == "below_minimum"):
            self.change_members(n, n.record.members - {others[choice % len(others)]})
        if n.role is Role.MASTER:
            n.joiner = None

    def join(self, n: Node, choice: int) -> None:
        """Takes the next step of adding one of the replicas that are not members."""
        if n.role is not Role.MASTER:
            return
        if n.joiner is None:
            outsiders = sorted(set(n.acked) - n.record.members)
            if not outsiders:
                return
            position = 0 if self.plant == "join_behind" else n.commit if self.plant == "join_at_commit" else len(n.log)
            n.joiner = outsiders[choice % len(outsiders)], position
        member, position = n.joiner
        if self.may_change(n) and n.acked[member] >= position:
            n.joiner = None
            self.change_members(n, n.record.members | {member})

    def change_witness(self, n: Node, choice: int, second_choice: int) -> None:
        """Adds one witness or removes one."""
        if not self.may_change(n):
            return
        known = sorted(n.record.witnesses | {other.witness for other in self.nodes})
        witnesses = n.record.witnesses ^ {known[choice % len(known)]}
        if self.plant == "witnesses_jump":      # a failover in another shard replaces one voter with another
            witnesses ^= {known[second_choice % len(known)]}
        if len(witnesses) >= 3 and witnesses != n.record.witnesses:
            self.propose(n, n.record._replace(serial=n.record.serial + 1, witnesses=witnesses))

    # ---- Turning it off: rule 18 ----

    def turn_off(self, n: Node) -> None:
        """Takes the next step. A node acts on the last one at once, whether or not the record gets stored."""
        if not self.may_change(n):
            return
        mark = Mark.STOPPING if n.record.mark is Mark.ON and self.plant != "off_at_once" else Mark.OFF
        self.propose(n, n.record._replace(serial=n.record.serial + 1, mark=mark))
        if mark is Mark.OFF:
            self.off_term = self.off_term or n.term

    # ---- Restarts: rules 3, 7 and 11 ----

    def crash(self, n: Node, choice: int) -> None:
        """The node restarts with some part of its unsynced log."""
        role, term, stored = n.role, n.term, n.stored
        n.log = n.log[:n.synced + choice % (len(n.log) - n.synced + 1)]
        n.synced, n.process, n.held = len(n.log), n.process + 1, []
        n.lease_end, n.lease_holder = 0 if self.plant == "lease_forgotten" else self.now + LEASE, None
        self.become(n, Role.NONE)
        self.note(n, "restarts with the log %s", list(n.log))
        if self.plant == "promise_volatile":
            n.promise = n.record.term
        if self.plant == "resume" and role is Role.MASTER:
            self.lead(n, term)
            n.stored = stored

    def wipe(self, n: Node, whole_folder: bool) -> None:
        n.role, n.log, n.synced = Role.NONE, (), 0
        n.copy += self.plant != "no_copy_id"
        if whole_folder:
            n.id, n.promise, n.record = n.id + 1, 0, NO_RECORD
        self.note(n, "loses its %s", "whole folder" if whole_folder else "data, but not nodes.conf")
        self.crash(n, 0)
