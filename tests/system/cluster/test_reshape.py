"""cairn-cluster create, add, remove, replace and restart, on clusters and groups."""
import contextlib
import os
import random
import signal
import subprocess
from collections.abc import Iterator, Sequence
from typing import Any

from harness.certificates import certificate, cli_words
from harness.cluster import Cluster
from harness.cluster_tool import PROGRAM, environment, tool
from harness.group import Group, GroupNode
from harness.in_sync import PATIENT_MS, Appender
from harness.released import RELEASED_0_6, released_server
from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, free_port, must, temporary_folder, wait_until
from harness.shards import fill, read_back

LIBRARY = "#!lua name=shop\nredis.register_function('answer', function() return 42 end)"


def says(text: str, part: str) -> None:
    true(part in text, f"{part!r} is missing in:\n{text}")


def addresses(nodes: Sequence[Server]) -> list[str]:
    return [n.address for n in nodes]


def in_zones(zones: str, **options: Any) -> Cluster:
    c = Cluster(len(zones), create=False, **options)
    for node, zone in zip(c.nodes, zones):
        node.options["availability_zone"] = zone
    return c


def shards(c: Cluster) -> list[list[Server]]:
    """Each master followed by its replicas. Without any waiting, the members must be exactly c.nodes, and all must be at work."""
    nodes = {c.id_of(n): n for n in c.nodes}
    for node in c.nodes:
        equal(set(c.table(node)), set(nodes), f"the members that {node.address} knows")
        equal((c.info(node)["cluster_state"], node.info("replication").get("master_link_status", "up")), ("ok", "up"))
    table = c.table(c.nodes[0])
    return [[nodes[m], *(nodes[r] for r in nodes if table[r]["master"] == m)] for m in nodes if table[m]["slots"]]


def zones_per_shard(c: Cluster) -> list[int]:
    return [len({n.options["availability_zone"] for n in shard}) for shard in shards(c)]


def discard(c: Cluster, *nodes: Server) -> None:
    for node in nodes:
        c.nodes.remove(node)
        node.kill()


@contextlib.contextmanager
def running(*words: object, **variables: str) -> Iterator[Any]:
    command = ["env", "--default-signal=INT", PROGRAM, *map(str, words)]     # A shell ignores that signal for tests in the background.
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          env=environment(**variables), process_group=0) as process:
        try:
            yield process
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)


def with_kills(*words: object) -> None:
    """Runs a command again and again, and kills it each time it has begun its second step."""
    for _ in range(40):
        with running(*words) as process:
            lines = []
            for line in process.stdout:
                lines.append(line)
                if line.startswith("[2/"):
                    break
            else:
                equal(process.wait(), 0, "".join(lines))
                return
    raise AssertionError(f"the command does not come to an end: {lines}")


class Restarter:
    """The operator's command prints the node and waits, and the test restarts that node."""

    def __init__(self, nodes: Sequence[Server]) -> None:
        self.nodes, self.folder = nodes, temporary_folder()
        self.restarted: list[Server] = []
        self.pipe = os.path.join(self.folder, "done")
        os.mkfifo(self.pipe)
        self.words = ["restart", nodes[0].address, "--command", 'echo "NODE $CAIRN_NODE_PORT $CAIRN_NODE_ZONE"; read line <> "$PIPE"']

    def run(self, killed_after: int = 0) -> None:
        text = ""
        with running(*self.words, XDG_STATE_HOME=self.folder, PIPE=self.pipe) as process:
            for line in process.stdout:
                text += line
                if not line.startswith("NODE "):
                    continue
                _, port, zone = line[:-1].split(" ", 2)
                node = next(n for n in self.nodes if n.port == int(port))
                equal(zone, node.options.get("availability_zone", ""))
                true(node.info("replication")["role"] != "master", f"{node.address} has handed over:\n{text}")
                node.binary = SUBJECT
                node.restart(kill=True)
                self.restarted.append(node)
                if len(self.restarted) == killed_after:
                    says(tool(*self.words, status=1, XDG_STATE_HOME=self.folder), "another restart")
                    return
                with open(self.pipe, "w") as f:
                    f.write("\n")
            equal(process.wait(), 0, text)
        equal(sorted(addresses(self.restarted)), sorted(addresses(self.nodes)), "each node was restarted once")
        equal(os.listdir(os.path.join(self.folder, "cairn")), [])


@test("a synchronous cluster is created, grown, changed and shrunk by commands that are killed after every step", seconds=400)
def _() -> None:
    with in_zones("aabbcc", sync_replication="yes", sync_replica_timeout=PATIENT_MS) as c:
        says(tool("create", *addresses(c.nodes), "--simulate"), c.nodes[5].address)
        equal([len(c.table(n)) for n in c.nodes], [1] * 6)
        with_kills("create", *addresses(c.nodes))
        equal(zones_per_shard(c), [2] * 3)
        equal({shard[0].options["availability_zone"] for shard in shards(c)}, set("abc"))
        fill(c, 200)
        for shard in shards(c):
            must(shard[0], "FUNCTION", "LOAD", LIBRARY)
        new = [c.add_server(availability_zone=zone) for zone in "ab"]
        writer = Appender(c.nodes, "list")
        with_kills("add", c.nodes[0].address, *addresses(new))
        equal(zones_per_shard(c), [2] * 4)
        equal([(must(s[0], "FCALL", "answer", 0), s[0].info("replication")["sync_members"]) for s in shards(c)], [(42, "2")] * 4)
        says(tool("add", c.nodes[0].address, *addresses(new)), "Nothing to do")

        old = c.owner_of("list")
        successor = c.add_server(availability_zone=old.options["availability_zone"])
        writer.nodes.append(successor)
        with_kills("replace", next(n for n in c.nodes if n is not old).address, old.address, successor.address)
        equal((must(old, "DBSIZE"), len(c.table(old))), (0, 1))
        discard(c, old)
        leaving = next(shard for shard in shards(c) if successor in shard)
        with_kills("remove", next(n for n in c.nodes if n not in leaving).address, *addresses(leaving))
        discard(c, *leaving)
        equal(zones_per_shard(c), [2] * 3)
        writer.wait_for_progress()
        writer.check(c.owner_of("list"))
        read_back(c.nodes[0].port, 200)


@test("unsafe changes of an asynchronous cluster are refused, and dead nodes are replaced", seconds=400)
def _() -> None:
    with in_zones("abcabc") as c, Server(cluster=True) as foreign, Server() as single:
        tool("create", *addresses(c.nodes))
        fill(c, 200)
        before = shards(c)
        seed, (master, replica) = before[0][0].address, before[1]
        must(foreign, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        for words, reason in ((["add", seed, foreign.address], "another cluster"), (["create", seed, foreign.address], "already"),
                              (["add", seed, single.address], "cluster-enabled"), (["remove", seed, replica.address], "cop"),
                              (["remove", seed, *addresses(c.nodes)], "cairn-cluster: "), (["remove", seed, "f" * 40], "no member"),
                              (["restart", seed, "--command", "exit 3"], "status 3"),
                              (["restart", seed, "--command", "true", "--timeout", 1], "same process")):
            says(tool(*words, status=1, XDG_STATE_HOME=temporary_folder()), reason)
        equal(shards(c), before)

        discard(c, master)
        successor = c.add_server(availability_zone=master.options["availability_zone"])
        wait_until(lambda: replica.info("replication")["role"] == "master", 30, "the replica takes over")
        tool("replace", seed, master.address, successor.address)
        true({replica, successor} in map(set, shards(c)), "the new node has taken the place")
        says(tool("replace", seed, master.address, successor.address), "Nothing to do")

        lost = c.id_of(successor)
        discard(c, successor)
        emptied = c.add_server(port=successor.port, availability_zone=successor.options["availability_zone"])
        wait_until(lambda: "noaddr" in c.table(before[0][0])[lost]["flags"], 30, "the old node has lost its address")
        tool("replace", seed, emptied.address, emptied.address)
        true({replica, emptied} in map(set, shards(c)), "the node with the new disk has taken its old place")
        read_back(replica.port, 200)

        discard(c, replica, emptied)
        tool("remove", seed, replica.address, emptied.address, "--timeout", 2, status=1)
        equal(len(c.table(c.nodes[0])), 6, "a shard without a running copy is not forgotten")


@test("over TLS, a new node gets and saves the users and settings, and a migration shows its time left", seconds=400)
def _() -> None:
    tls = certificate(tls_cluster="yes", tls_replication="yes")
    login = [*cli_words(tls), "--user", "admin", "--pass", "secret"]
    with Cluster(0, create=False) as c:
        users = os.path.join(temporary_folder(), "users.acl")
        with open(users, "w") as f:
            f.write("user stranger on nopass +@all\n")
        first, *_, new = [c.add_server(tls_port=free_port(), aclfile=users if i == 3 else None, **tls) for i in range(4)]
        named = [f"localhost:{n.options['tls_port']}" for n in c.nodes]
        must(first, "ACL", "SETUSER", "admin", "on", ">secret", "~*", "&*", "+@all")
        must(first, "ACL", "SETUSER", "app", "on", ">other", "~app:*", "+get", "(~log:* +rpush)")
        must(first, "CONFIG", "SET", "masteruser", "admin", "masterauth", "secret", "archive-interval", 7, "requirepass", "closed")
        tool("create", *named[:3], "--copies", 1, *login)
        for node in c.nodes:
            node.password = "closed"
        tool("add", named[0], named[3], *login)
        new.restart(kill=True)
        c.wait_ok()
        for words in (["ACL", "LIST"], ["CONFIG", "GET", "archive-*", "masterauth"]):
            equal(must(new, *words), must(first, *words))

        tag = c.tags_of(new)[0]
        with new.connect() as x:
            x.pipeline([("SET", f"{{{tag}}}{i}", random.Random(i).randbytes(1000)) for i in range(6000)])
            x.must("CONFIG", "SET", "slot-migration-max-mb-per-sec", 1)
        with running("remove", named[3], named[3], *login) as process:
            true(any("ETA" in line for line in process.stdout), "the time left is shown")
            process.send_signal(signal.SIGINT)
            equal(process.wait(), 130)
        tool("remove", named[3], named[3], *login)
        equal(must(c.owner_of(tag), "DBSIZE"), 6000)
        tool("add", named[0], named[3], "--replica-of", named[0], *login)
        equal([len(shard) for shard in shards(c)], [2, 1, 1])


@test("add takes back a node that was forgotten, and gives it no slots while it cannot archive", seconds=400)
def _() -> None:
    with Cluster(2, create=False) as c:
        first, new = c.nodes
        tool("create", first.address, "--copies", 1, "--shards", 1)
        must(first, "CLUSTER", "MEET", "127.0.0.1", new.port)
        c.wait_ok()
        wait_until(lambda: c.id_of(new) in c.table(first), 30, "the nodes know each other")
        must(first, "CLUSTER", "FORGET", c.id_of(new))
        repository = os.path.join(first.folder, "backups")
        subprocess.run([os.path.join(os.path.dirname(PROGRAM), "cairn-snapshot"), "backup", "-p", str(first.port), repository],
                       check=True, capture_output=True)
        first.restart()  # this ends the ban of the forgotten node
        tool("config", first.address, "set", "archive-interval", 1, "archive-repository", "backups")  # inside each data directory
        with running("add", first.address, new.address) as process:
            true(any("before it can archive" in line for line in process.stdout), "the reason is shown")
            equal(c.table(new)[c.id_of(new)]["slots"], [])
            os.symlink(repository, os.path.join(new.folder, "backups"))
            equal(process.wait(), 0)
        equal(len(shards(c)), 2)


@test("restart upgrades a released version, hands masters over and back, and continues after it was killed", seconds=400)
def _() -> None:
    with Cluster(6, binaries=[released_server(RELEASED_0_6)] * 6, create=False, sync_replication="yes") as c:
        tool("create", *addresses(c.nodes))
        before, writer, restarter = shards(c), Appender(c.nodes, "list"), Restarter(c.nodes)
        restarter.run(killed_after=4)
        restarter.run()
        equal(shards(c), before)
        writer.check(c.owner_of("list"))


@test("a group is founded, restarted, and changes its nodes", seconds=400)
def _() -> None:
    def start_new(witness: bool = False) -> GroupNode:
        node = g.new_node(witness=witness)
        node.options.update(group_nodes=addresses([*g.nodes, node]), group_witnesses=node.address if witness else None)
        writer.nodes.append(node.start())
        return node

    with Group(availability_zone="$(exit);`exit`") as g:
        tool("create", *addresses(g.nodes))
        equal({must(n, "CONFIG", "GET", "group-bootstrap")[1] for n in g.nodes}, {b"no"})
        writer = Appender(g.nodes, "list")
        Restarter(g.nodes).run()
        says(tool("remove", *addresses(g.nodes[:2]), status=1), "3 to 7 nodes")

        old, new = g.master(), start_new()
        says(tool("replace", old.address, old.address, new.address, "--simulate"), "Fail over")
        equal(old.state()["group_nodes"], "3")
        tool("replace", old.address, old.address, new.address)
        old.kill()
        g.nodes = [*g.others(old), new]
        g.wait_healthy()

        g.nodes.append(start_new(witness=True))
        tool("add", new.address, g.nodes[-1].address)
        equal(g.nodes[-1].state()["group_role"], "witness")
        new.kill()
        g.nodes.remove(new)
        tool("remove", g.nodes[0].address, new.address)
        writer.wait_for_progress()
        writer.check(g.wait_healthy())
