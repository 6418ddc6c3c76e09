"""clients.py - clients that append to lists and write and read registers, and record what they see.

Each client stays with one node, whatever happens to it, and no partition separates the two. So a master that has been replaced keeps
getting reads and writes, which is how stale reads and lost writes come about. A write is never sent twice.
"""
import collections
import itertools
import random
import sys
import threading
import time
from collections.abc import Sequence
from typing import Any, Protocol

from harness.resp import Connection, ConnectionLost, plain
from harness.server import wait_until
from history.records import Action, Operation, Outcome, Source, now

WRITES_PER_KEY = 30         # then the next key is used, so that reads stay short and many keys have a final read
PAUSE_SECONDS = 0.05        # the mean time between two operations of a client
REDIRECTED_SECONDS = 1.0    # how long a client leaves a slot alone after MOVED or READONLY
REFUSALS = ("MOVED", "ASK", "TRYAGAIN", "CLUSTERDOWN", "LOADING", "NOREPLICAS", "MASTERDOWN", "READONLY")
APPEND_SCRIPT = "return redis.call('RPUSH', KEYS[1], ARGV[1])"

Command = tuple[Any, ...]


class Endpoint(Protocol):
    @property
    def address(self) -> str: ...

    def dial(self, **options: Any) -> Connection: ...


class Workload:
    """The clients of all nodes, the keys that they share, and their history. Each hash tag has one current list and register."""

    def __init__(self, nodes: Sequence[Endpoint], tags: list[str], seed: int, pause_seconds: float = PAUSE_SECONDS,
                 kinds: Sequence[type["Client"]] = ()) -> None:
        self.nodes, self.tags, self.pause_seconds = nodes, tags, pause_seconds
        self.history: list[Operation] = []
        self.problems: list[str] = []
        self.acknowledged: collections.Counter[tuple[str, str]] = collections.Counter()       # by node and tag
        self.stopping = False
        self.met_full_disk = False
        self.hurried_until = 0.0
        self.hurried = threading.Condition()
        self.newest_write = dict.fromkeys(tags, 0.0)        # when the newest acknowledged write was sent
        self.lock = threading.Lock()
        self.writes: collections.Counter[tuple[str, str]] = collections.Counter()             # by tag and type
        self.deleted: set[str] = set()
        self.values = itertools.count(1)
        self.rng = random.Random(seed)
        self.clients: list[Client] = []
        self.add_clients(nodes, kinds or (Writer, Writer, Reader, ReplicaReader))

    def add_clients(self, nodes: Sequence[Endpoint], kinds: Sequence[type["Client"]]) -> None:
        self.clients += [kind(self, node, self.rng.random()) for node in nodes for kind in kinds]

    def __enter__(self) -> "Workload":
        for client in self.clients:
            client.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping = True
        for client in self.clients:
            client.join()

    def key(self, tag: str, kind: str, age: int = 0) -> str:
        return f"{{{tag}}}{kind}:{max(0, self.writes[tag, kind] // WRITES_PER_KEY - age)}"

    def first_delete(self, key: str) -> bool:
        with self.lock:
            first = key not in self.deleted
            self.deleted.add(key)
        return first

    def hurry(self) -> None:
        """Clients stop pausing for a moment, so that a fault that follows meets operations in flight."""
        self.hurried_until = now() + 2 * PAUSE_SECONDS
        with self.hurried:
            self.hurried.notify_all()
        time.sleep(PAUSE_SECONDS)

    def count(self, tag: str | None = None, node: Endpoint | None = None) -> int:
        """The number of acknowledged writes."""
        with self.lock:
            return sum(n for (address, t), n in self.acknowledged.items() if tag in (None, t) and (node is None or node.address == address))

    def wait_for_writes(self) -> None:
        began = now()
        wait_until(lambda: min(self.newest_write.values()) > began, 60, "every slot accepts writes")

    def read_finally(self) -> None:
        """Adds the final read of every key to the history. The clients must have stopped."""
        unread = {o.key: Action.RANGE if o.action in (Action.APPEND, Action.RANGE) else Action.GET for o in self.history}
        readers = [FinalReader(self, node, 0) for node in self.nodes]

        def read_the_rest() -> bool:
            for key, action in list(unread.items()):
                if any(reader.connect() and reader.read(action, key) for reader in readers):
                    del unread[key]
            return not unread

        try:
            wait_until(read_the_rest, 60, "every key can be read")
        finally:
            for reader in readers:
                reader.close()


class Client(threading.Thread):
    source = Source.MASTER
    timeout = 10.0

    def __init__(self, workload: Workload, node: Endpoint, seed: float) -> None:
        super().__init__(daemon=True)
        self.workload, self.node, self.rng = workload, node, random.Random(seed)
        self.connection: Connection | None = None
        self.redirected: dict[str, float] = {}

    def step(self, tag: str) -> None:
        raise NotImplementedError

    def run(self) -> None:
        try:
            while not self.workload.stopping:
                moment = now()
                tags = [tag for tag in self.workload.tags if self.redirected.get(tag, 0) < moment]
                if not tags or not self.connect():
                    time.sleep(2 * self.workload.pause_seconds)
                    continue
                self.step(self.rng.choice(tags))
                if now() > self.workload.hurried_until:
                    with self.workload.hurried:
                        self.workload.hurried.wait(self.rng.uniform(0, 2 * self.workload.pause_seconds))
        except Exception as e:
            self.workload.problems.append(f"a client of {self.node.address} failed: {e!r}")
        finally:
            self.close()

    def connect(self) -> bool:
        if self.connection is None:
            try:
                self.connection = self.node.dial(timeout=self.timeout)
                if self.source is Source.REPLICA and self.connection.command("READONLY")[0] == "-":
                    self.close()
            except (OSError, ConnectionLost):
                self.close()
        return self.connection is not None

    def close(self) -> None:
        if self.connection is not None:
            self.connection.close()
            self.connection = None

    def exchange(self, operation: Operation, commands: list[Command]) -> list[Any]:
        """Sends the commands, completes the operation's times and outcome, and returns the replies if it has succeeded."""
        assert self.connection
        operation.node, operation.source, operation.start = self.node.address, self.source, now()
        try:
            replies = self.connection.pipeline(commands)
            if (error := _first_error(replies)).startswith("ASK "):
                operation.node = error.split()[2]
                target = next(node for node in self.workload.nodes if node.address == operation.node)
                with target.dial(timeout=self.timeout) as connection:
                    replies = connection.pipeline([("ASKING",), *commands])
        except (OSError, ConnectionLost):
            self.close()
            operation.end, operation.outcome = now(), Outcome.UNKNOWN
            return []
        operation.end = now()
        if error := _first_error(replies):
            operation.outcome = Outcome.REFUSED
            if error.startswith(("MOVED", "READONLY")):
                self.redirected[_tag_of(operation.key)] = operation.end + self.rng.uniform(0.5, 1) * REDIRECTED_SECONDS
            elif error.startswith("MISCONF"):
                self.workload.met_full_disk = True
            elif not error.startswith(REFUSALS):
                self.workload.problems.append(f"{operation} was answered with {error}")
            return []
        return list(replies)

    def perform(self, operation: Operation, commands: list[Command]) -> Any:
        """The same, but returns only the value of the last reply."""
        replies = self.exchange(operation, commands)
        return plain(replies[-1]) if replies else None

    def perform_read(self, operation: Operation, command: Command) -> Any:
        return self.perform(operation, [command])

    def read(self, action: Action, key: str) -> bool:
        operation = Operation(action, key, 0, 0)
        reply = self.perform_read(operation, ("LRANGE", key, 0, -1) if action is Action.RANGE else ("GET", key))
        if operation.outcome is not Outcome.OK:
            return False
        if action is Action.RANGE:
            operation.elements = tuple(sys.intern(element.decode()) for element in reply)
        else:
            operation.value = None if reply is None else reply.decode()
        self.workload.history.append(operation)
        return True

    def read_something(self, tag: str) -> None:
        action, kind = self.rng.choice([(Action.RANGE, "list"), (Action.GET, "register")])
        self.read(action, self.workload.key(tag, kind, age=int(self.rng.random() < 0.2)))


class Writer(Client):
    """Waits long for each reply, so that it also sees an acknowledgement that a node sends after a fault. It reads now and then."""

    def step(self, tag: str) -> None:
        workload, choice = self.workload, self.rng.random()
        value = str(next(workload.values))
        if choice < 0.55:
            key = workload.key(tag, "list")
            push = ("RPUSH", key, value)
            forms: list[list[Command]] = [[push], [push], [("EVAL", APPEND_SCRIPT, 1, key, value)], [("MULTI",), push, ("EXEC",)]]
            self.write(Operation(Action.APPEND, key, 0, 0, value=value), "list", self.rng.choice(forms))
        elif choice < 0.57 and workload.first_delete(key := workload.key(tag, "register", age=1)):
            self.write(Operation(Action.DELETE, key, 0, 0), "register", [("DEL", key)])
        elif choice < 0.9:
            key = workload.key(tag, "register")
            self.write(Operation(Action.SET, key, 0, 0, value=value), "register", [("SET", key, value)])
        else:
            self.read_something(tag)

    def write(self, operation: Operation, kind: str, commands: list[Command]) -> None:
        reply = self.perform(operation, commands)
        self.workload.history.append(operation)
        if operation.outcome is Outcome.OK:
            if operation.action is Action.APPEND:
                operation.length = reply[0] if isinstance(reply, list) else reply
            workload, tag = self.workload, _tag_of(operation.key)
            with workload.lock:
                workload.writes[tag, kind] += 1
                workload.acknowledged[operation.node, tag] += 1
                workload.newest_write[tag] = max(workload.newest_write[tag], operation.start)


class Reader(Client):
    """Gives up soon and asks again, so that a paused master finds a recent read when it wakes up."""
    timeout = 0.3

    def step(self, tag: str) -> None:
        self.read_something(tag)


class ReplicaReader(Reader):
    source = Source.REPLICA
    timeout = 10.0


class FinalReader(Client):
    source = Source.FINAL


def _tag_of(key: str) -> str:
    return key[1:key.index("}")]


def _first_error(replies: list[tuple[str, Any]]) -> str:
    """Also looks inside the reply to EXEC."""
    for kind, value in replies:
        if kind == "-":
            return value.decode()
        if kind == "*" and value and value[0][0] == "-":
            return value[0][1].decode()
    return ""
