"""The jobs of cairn-cluster when a name is wrong, or when the nodes change behind their back."""
import os
import random
import signal
import subprocess

from harness.cluster import Cluster
from harness.cluster_tool import PROGRAM, environment, run, tool
from harness.in_sync import ask
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until


def create(c: Cluster, shards: int) -> None:
    tool("create", *(n.address for n in c.nodes), "--shards", shards)


@test("restart skips no node that has restarted for another reason, or whose command has failed")
def _() -> None:
    with Cluster(2, create=False) as c:
        create(c, shards=1)
        master, replica = sorted(c.nodes, key=lambda n: n.info("replication")["role"])
        state, words = temporary_folder(), ["restart", master.address, "--command", "exit 3"]
        replica.kill()
        tool(*words, "--timeout", 1, status=1, XDG_STATE_HOME=state)
        for _ in ("it was down", "its command has failed"):
            replica.restart(kill=True)
            text = tool(*words, status=1, XDG_STATE_HOME=state)
            true(f"the command for {replica.address} ended with status 3" in text, text)


@test("remove and replace fail and change nothing when a name cannot be that of a removed node")
def _() -> None:
    with Cluster(2, create=False) as c:
        create(c, shards=1)
        seed, spare = c.nodes[0], c.add_server()
        must(spare, "CLUSTER", "MEET", "127.0.0.1", seed.port)
        wait_until(lambda: all(c.id_of(spare) in c.table(n) for n in c.nodes), 30, "the spare has joined")
        for words in (["replace", seed.address, "f" * 40, spare.address], ["remove", seed.address, spare.address, "host-without-port"],
                      ["remove", seed.address, spare.address, "f" * 40]):
            text = tool(*words, status=1)
            true("no member" in text and "[1/" not in text, text)


@test("an interrupted removal can be repeated although the cluster has forgotten one of its nodes")
def _() -> None:
    with Cluster(3, create=False) as c:
        create(c, shards=1)
        master, first, second = sorted(c.nodes, key=lambda n: (n.info("replication")["role"], n.port))
        words = ["remove", master.address, c.id_of(first), c.id_of(second), "--copies", "1"]
        must(second, "ACL", "SETUSER", "default", "-cluster|reset")
        true("NOPERM" in tool(*words, status=1), "the second node refuses")
        equal(len(c.table(master)), 2)
        must(second, "ACL", "SETUSER", "default", "+@all")
        true("leave it out" in tool(*words, status=1, XDG_STATE_HOME=temporary_folder()), "on another machine")
        with Cluster(3) as other:
            true("leave it out" in tool("remove", other.nodes[0].address, *words[2:], status=1), "in another cluster")
        tool(*words)
        equal(len(c.table(master)), 1)


@test("between two migrations, add notices that a stranger has the address of the new shard's replica", seconds=400)
def _() -> None:
    with Cluster(4, create=False, slot_migration_max_mb_per_sec=1) as c:
        create(c, shards=2)
        for node in c.nodes:
            must(node, "ACL", "SETUSER", "app", "on", ">secret")
        for i in range(240):
            must(c.owner_of(f"key{i}"), "SET", f"key{i}", random.Random(i).randbytes(200_000))
        new = [c.add_server(), c.add_server()]
        with subprocess.Popen([PROGRAM, "add", c.nodes[0].address, *(n.address for n in new)], env=environment(), text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
            try:
                wait_until(lambda: any(must(n, "CLUSTER", "GETSLOTMIGRATIONS") for n in new), 120, "the first migration begins")
                os.kill(process.pid, signal.SIGSTOP)
                master, replica = sorted(new, key=lambda n: n.info("replication")["role"])
                replica.kill()
                for node in c.nodes[:4]:
                    must(node, "CONFIG", "SET", "slot-migration-max-mb-per-sec", 1000)
                with Server(port=replica.port) as stranger:
                    os.kill(process.pid, signal.SIGCONT)
                    text = process.communicate(timeout=300)[0]
                    true(process.returncode == 1 and f"{stranger.address} belongs to another cluster" in text, text)
                    equal(must(stranger, "ACL", "USERS"), [b"default"])
                    equal(len(must(master, "CLUSTER", "GETSLOTMIGRATIONS")), 1, "no further slots go to a single copy")
            finally:
                process.kill()


@test("a server that does not know AUTH cannot make the tool print the password")
def _() -> None:
    with Server(cluster=True, arguments=["--rename-command", "AUTH", "LOGIN"]) as node:
        done = run("create", node.address, REDISCLI_AUTH="open-sesame")
        true(done.returncode == 1 and "unknown command" in done.stderr and "open-sesame" not in done.stderr, done.stderr)


@test("add names the ban of a node whose removal was interrupted, and succeeds once the ban has ended", seconds=300)
def _() -> None:
    with Cluster(5, create=False) as c:
        create(c, shards=2)
        spare = next(n for n in c.nodes if n.info("replication")["role"] == "slave")
        others, old_id = [n for n in c.nodes if n is not spare], c.id_of(spare)
        must(spare, "CLUSTER", "RESET", "SOFT")
        for node in others:
            must(node, "CLUSTER", "FORGET", old_id)
        text = tool("add", others[0].address, spare.address, "--timeout", 10, status=1)
        true("for a minute after forgetting it" in text.splitlines()[-1] and "tls-cluster" not in text, text)
        tool("add", others[0].address, spare.address)
        equal([len(c.table(node)) for node in c.nodes], [5] * 5)


@test("remove says that a node which the cluster cannot reach has to be stopped, and works afterwards", seconds=120)
def _() -> None:
    with Cluster(3, create=False) as c:
        create(c, shards=1)
        master, _, replica = sorted(c.nodes, key=lambda n: (n.info("replication")["role"], n.port))
        node_id = c.id_of(replica)
        must(replica, "CONFIG", "SET", "cluster-secret", "x" * 40)  # so it hears no other node
        wait_until(lambda: any(line.startswith(node_id) and "fail " in line for line in ask(master, "CLUSTER", "NODES").splitlines()),
                   30, "the cluster has marked it as failed")
        words = ("remove", master.address, node_id, "--copies", 2, "--timeout", 3)
        true("repair its network, or stop it" in (text := tool(*words, status=1)), text)
        replica.stop()
        tool(*words)
