"""Nodes that find each other through seeds, and questions about the cluster that they make."""
import contextlib
import os
from typing import Any, Callable, Iterator, Sequence

from harness.hosts import Hosts
from harness.http import cairn_only, get
from harness.resp import Connection
from harness.runner import equal
from harness.server import Server, forget_folder, free_port, must, temporary_folder, wait_until

SERVICE = "cairn.test"
KEYS = [f"key:{i}" for i in range(200)]


class Pod(Server):
    """A node with a loopback address of its own, which may change."""
    host = ""

    @property
    def address(self) -> str:
        return f"{self.host}:{self.port}"

    def start_at(self, last: int) -> "Pod":
        self.host = f"127.0.0.{last}"
        self.options.update(bind=self.host, bind_source_addr=self.host, metrics_bind=self.host)
        with contextlib.suppress(FileNotFoundError):
            os.remove(os.path.join(self.folder, "node.conf"))
        self.start()
        return self

    def dial(self, **options: Any) -> Connection:
        return Connection(self.port, host=self.host, **options)

    def readiness(self) -> str:
        status, text = get(self, "/health/ready", host=self.host)
        equal(status, 200 if text == "ready\n" else 503, text)
        return str(text.strip())


class Pods:
    """As in Kubernetes, all nodes have the same ports and settings, and one name stands for all their addresses."""

    def __init__(self, hosts: Hosts, options: dict[str, Any]) -> None:
        self.hosts, self.port, self.addresses = hosts, free_port(), iter(range(11, 99))
        self.options = {"cluster_seeds": SERVICE, "cluster_node_timeout": 3000, "workers": 1, "protected_mode": "no",
                        "repl_diskless_sync_delay": 0, "metrics_port": free_port(), **options}
        self.all: list[Pod] = []

    def add(self, password: str | None = None, **options: Any) -> Pod:
        pod = Pod(port=self.port, cluster=True, env=self.hosts.env, **{**self.options, **options})
        pod.password = password
        self.all.append(pod)
        return pod.start_at(next(self.addresses))

    def publish(self, nodes: Sequence[Pod]) -> None:
        self.hosts.point(SERVICE, "127.0.0.99", *(pod.host for pod in nodes))      # nobody listens at the first address


@contextlib.contextmanager
def pods(**options: Any) -> Iterator[Pods]:
    cairn_only()
    with Hosts() as hosts:
        made = Pods(hosts, options)
        try:
            yield made
        finally:
            for pod in made.all:
                pod.__exit__()


def lose_volume(node: Server) -> None:
    node.kill()
    forget_folder(node.folder)
    node.folder = temporary_folder()


def log_of(node: Server) -> str:
    with open(node.log_path, errors="replace") as f:
        return f.read()


def id_of(node: Server) -> str:
    return str(must(node, "CLUSTER", "MYID").decode())


def rows_of(node: Server) -> dict[str, list[str]]:
    return {line[:40]: line.split() for line in must(node, "CLUSTER", "NODES").decode().splitlines()}


def expect(nodes: Sequence[Server], condition: Callable[[], object], what: str) -> None:
    """Waits for the condition. A failure shows what the nodes were waiting for."""
    try:
        wait_until(condition, 120, what, 0.2)
    except AssertionError as e:
        states = "\n".join(f"{node.address} {list(node.info('repair').values())}" for node in nodes)
        raise AssertionError(f"{e}\n{states}\n{must(nodes[0], 'CLUSTER', 'NODES').decode()}") from None


def expect_state(nodes: Sequence[Server], task: str, state: str, reason: str = "") -> None:
    """Waits until one of the nodes reports this state of "seeds" or "self_repair"."""
    def is_reported() -> bool:
        return any(info[f"{task}_state"] == state and reason in info[f"{task}_reason"] for info in (node.info("repair") for node in nodes))
    expect(nodes, is_reported, f"{task} is {state}: {reason}")


def copies_of_shards(nodes: Sequence[Server]) -> list[int] | None:
    """The sorted numbers of copies, provided that exactly these nodes make a healthy cluster and agree on its shape."""
    ids, shapes = set(map(id_of, nodes)), []
    for node in nodes:
        rows = rows_of(node)
        if set(rows) != ids or any("fail" in row[2] or row[7] != "connected" for row in rows.values()):
            return None
        if node.info("replication").get("master_link_status") == "down" or b"cluster_state:ok" not in must(node, "CLUSTER", "INFO"):
            return None
        shapes.append(sorted(1 + sum(other[3] == row[0] for other in rows.values()) for row in rows.values() if row[8:]))
    return shapes[0] if shapes.count(shapes[0]) == len(shapes) else None


def expect_shards(nodes: Sequence[Server], *copies: int) -> None:
    expect(nodes, lambda: copies_of_shards(nodes) == list(copies), f"{len(nodes)} nodes have shards of {copies} copies")


def assign_slots(masters: Sequence[Server]) -> None:
    """The first master founds the cluster, and the others join it through their seeds."""
    for i, master in enumerate(masters):
        must(master, "CLUSTER", "ADDSLOTSRANGE", 16384 * i // len(masters), 16384 * (i + 1) // len(masters) - 1)
        expect(masters, lambda: all(node.info("repair")["cluster_joined"] == "1" for node in masters), "the masters have joined")


def accepted_keys(nodes: Sequence[Server], command: Callable[[str], list[str]], reply: Callable[[str], bytes]) -> set[str]:
    found: set[str] = set()
    for node in nodes:
        with node.connect() as c:
            found.update(key for key in KEYS if key not in found and c.command(*command(key))[1] == reply(key))
    return found


def write_keys(nodes: Sequence[Server]) -> None:
    expect(nodes, lambda: accepted_keys(nodes, lambda key: ["SET", key, key], lambda _: b"OK") == set(KEYS), "all keys are written")


def key_count(node: Server) -> int:
    """Unlike DBSIZE, this also works while a synchronous shard is stalled."""
    return int(node.info("keyspace").get("db0", "keys=0").split(",")[0].removeprefix("keys="))


def expect_keys(nodes: Sequence[Server], copies: int) -> None:
    expect(nodes, lambda: accepted_keys(nodes, lambda key: ["GET", key], str.encode) == set(KEYS), "all keys are served")
    expect(nodes, lambda: sum(map(key_count, nodes)) == copies * len(KEYS), f"each key has {copies} copies")
