"""in_sync.py - looking at a synchronous shard, and a client that notes which of its writes were acknowledged."""
import contextlib
import threading
import time
from typing import Iterable, Iterator

from harness.resp import ConnectionLost
from harness.runner import equal, true
from harness.server import Server, wait_until

PATIENT_MS = 60000      # A sync-replica-timeout at which no replica is taken for silent because the machine is busy.


def field(node: Server, name: str) -> str:
    return str(node.info("replication").get(name))


def wait_field(node: Server, name: str, value: object, seconds: float = 30) -> None:
    wait_until(lambda: field(node, name) == str(value), seconds, f"{name}:{value} on port {node.port}", 0.02)


def wait_in_sync(master: Server, *replicas: Server) -> None:
    """Exactly these nodes are the members, each of them knows it, and the promise holds."""
    def complete() -> bool:
        found = [node.info("replication") for node in (master, *replicas)]
        return found[0]["role"] == "master" and all(i.get("master_link_status") == "up" for i in found[1:]) and \
            all((i["sync_state"], i["sync_members"], i["sync_is_member"], i["sync_term"]) ==
                ("on", str(len(found)), "1", found[0]["sync_term"]) for i in found)
    wait_until(complete, 60, f"port {master.port} leads an in-sync set of {len(replicas) + 1}", 0.02)


def ask(node: Server, *words: object) -> str:
    """The reply of one command on a new connection as text. An error begins with "-"."""
    with node.connect() as c:
        kind, value = c.command(*words)
    text = value.decode() if isinstance(value, bytes) else str(value)
    return "-" + text if kind == "-" else text


@contextlib.contextmanager
def impatient(master: Server) -> Iterator[None]:
    """For a while the master gives up on a silent replica quickly."""
    equal(ask(master, "CONFIG", "SET", "sync-replica-timeout", 200), "OK")
    yield
    equal(ask(master, "CONFIG", "SET", "sync-replica-timeout", PATIENT_MS), "OK")


class Appender(threading.Thread):
    """Appends rising numbers to a list, on whichever of the nodes takes them, until it is stopped."""

    def __init__(self, nodes: Iterable[Server], key: str) -> None:
        super().__init__(daemon=True)
        self.nodes, self.key = list(nodes), key
        self.acknowledged: list[int] = []
        self.unknown = 0
        self.number = 0
        self.stopping = threading.Event()
        self.start()

    def run(self) -> None:
        while not self.stopping.is_set():
            for node in self.nodes:
                self.append_to(node)
            time.sleep(0.02)

    def append_to(self, node: Server) -> None:
        try:
            c = node.connect(timeout=20)
        except OSError:
            return
        with c:
            try:
                while not self.stopping.is_set():
                    self.number += 1
                    if c.command("RPUSH", self.key, self.number)[0] != ":":
                        return
                    self.acknowledged.append(self.number)
                    time.sleep(0.001)
            except (OSError, ConnectionLost):
                self.unknown += 1

    def wait_for_progress(self, writes: int = 20) -> None:
        wanted = len(self.acknowledged) + writes
        wait_until(lambda: len(self.acknowledged) >= wanted, 60, f"{writes} more writes are acknowledged", 0.01)

    def stop(self) -> None:
        self.stopping.set()
        self.join(60)
        true(not self.is_alive(), "the client has stopped")

    def check(self, master: Server) -> None:
        """Stops, and compares: every acknowledged number is in the list, once and in order."""
        self.stop()
        with contextlib.suppress(AssertionError):
            wait_until(lambda: not ask(master, "LLEN", self.key).startswith("-"), 30, "the master serves the list")
        true(not (reply := ask(master, "LLEN", self.key)).startswith("-"), f"the master answers {reply}\n{master.log_tail(30)}")
        with master.connect() as c:
            found = [int(number) for number in c.must("LRANGE", self.key, 0, -1)]
        equal(found, sorted(set(found)), "the order of the list")
        equal(sorted(set(self.acknowledged) - set(found)), [], "acknowledged writes that are missing")


@contextlib.contextmanager
def pair(**options: object) -> Iterator[tuple[Server, Server]]:
    """Only the master has the directive."""
    options["sync_replica_timeout"] = PATIENT_MS
    with Server(sync_replication="yes", **options) as master, Server(replicaof=["127.0.0.1", master.port], **options) as replica:
        wait_in_sync(master, replica)
        yield master, replica
