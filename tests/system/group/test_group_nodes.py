"""Founding a replica group, changing its nodes, and the configurations and data directories that it refuses."""
import os
import subprocess
from pathlib import Path

from harness.group import Group, GroupNode
from harness.in_sync import Appender, ask
from harness.runner import equal, test, true
from harness.server import PATIENCE, SUBJECT, Server, free_port, temporary_folder, wait_until


def refuses_to_start(words: list[str], *parts: str) -> None:
    """The check of the configuration and the start both fail with a message that has these parts."""
    for check in (["--check-config"], []):
        done = subprocess.run([SUBJECT, *check, *words], capture_output=True, text=True, timeout=PATIENCE)
        true(done.returncode == 1 and all(part in done.stderr for part in parts), f"{check + words}: {done.returncode} {done.stderr}")


def waits_for(node: GroupNode, *parts: str) -> None:
    try:
        wait_until(lambda: all(part in node.state().get("group_waiting_for", "") for part in parts), 30, f"a complaint about {parts}")
    except AssertionError as e:
        raise AssertionError(f"{e}: {node.state().get('group_waiting_for')}") from None


def run_standalone(node: GroupNode, *commands: tuple[object, ...]) -> None:
    server = Server(folder=node.folder).start()
    with server.connect() as c:
        for command in commands:
            c.must(*command)
    equal(server.stop(), 0)


@test("directives that contradict a group are refused by name, at the start and by the check")
def _() -> None:
    port, other = free_port(), free_port()
    a, b, c, d = (f"127.0.0.{n}:{port}" for n in range(1, 5))
    base = f"--bind 127.0.0.1 --port {port} --dir {temporary_folder()}"
    group = f"--group-name main --group-nodes {a} {b} {c}"
    for words, *parts in [
        ("--group-name main", "group-nodes"), (f"--group-nodes {a} {b} {c}", "needs group-name"), ("--group-name a,b", "group-name"),
        (f"--proxy-port {other}", "proxy-port needs group-name"), (f"--group-name main --group-nodes {a} {b}", "group-nodes"),
        (f"{group} {a}", "group-nodes", a), (f"{group} no-port", "group-nodes", "no-port"),
        (f"{group} --group-witnesses {d}", "group-witnesses", d), (f"{group} --group-witnesses {a} {b}", "group-witnesses"),
        (f"{group} --cluster-enabled yes", "cluster-enabled"), (f"{group} --replicaof 127.0.0.1 {other}", "replicaof"),
        (f"{group} --sync-replication no", "sync-replication"), (f"{group} --sync-min-copies 4", "sync-min-copies"),
        (f"{group} --requirepass secret", "masterauth"), (f"{group} --port {other}", "does not list this node"),
        (f"{group} --tls-replication yes", "tls-port"), (f"{group} --tls-port {other} --tls-proxy-port {free_port()}", "tls-replication"),
        (f"{group} --port 60000", "cluster-port"),
    ]:
        refuses_to_start(f"{base} {words}".split(), *parts)
    done = subprocess.run([SUBJECT, "--check-config", *f"{base} {group} --replica-priority 0".split()], capture_output=True, text=True)
    true(done.returncode == 0 and "replica-priority has no effect" in done.stdout + done.stderr, done.stdout + done.stderr)


@test("the defaults of a group follow its list, and CONFIG REWRITE saves only what the operator has set")
def _() -> None:
    path = Path(temporary_folder(), "node.conf")
    path.touch()
    with Group(start=False, arguments=[str(path)]) as group:
        node = group.nodes[0].start()
        with node.connect() as c:
            def copies() -> object:
                return c.must("CONFIG", "GET", "sync-min-copies")[1]
            equal((copies(), c.must("CONFIG", "GET", "sync-replication")[1]), (b"2", b"yes"))
            c.must("CONFIG", "REWRITE")
            equal([name in path.read_text() for name in ("group-nodes", "sync-min-copies", "sync-replication")], [True, False, False])
            c.must("CONFIG", "SET", "group-witnesses", group.nodes[2].address)
            equal(copies(), b"1")
            for name, value in (("group-nodes", node.address), ("sync-min-copies", 3), ("group-name", "other"), ("port", free_port())):
                equal(c.command("CONFIG", "SET", name, value)[0], "-", name)
            c.must("CONFIG", "REWRITE")
            c.must("CONFIG", "SET", "group-witnesses", "", "sync-min-copies", 1)
            c.must("CONFIG", "REWRITE")
        equal(ask(node.restart(), "CONFIG", "GET", "sync-min-copies").count("b'1'"), 1)


@test("a group says what keeps it from being founded, serves nothing meanwhile, and is founded by the only node with data")
def _() -> None:
    with Group(start=False) as group:
        first, second, third = group.nodes
        run_standalone(second, ("SELECT", 9), ("SET", "a", "kept"))
        run_standalone(third, ("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"))
        first.start()
        second.start()
        waits_for(first, third.address)
        third.start()
        waits_for(first, second.address, third.address, "data")
        for node in group.nodes:
            true(ask(node, "SET", "b", 1).startswith("-MASTERDOWN"), "a node without a group refuses writes")
        true("has not joined" in (text := ask(first, "SYNCSET", "RESET")), text)
        third.wipe()
        third.restart(kill=True, databases=4)
        waits_for(first, third.address, "databases")
        third.restart(databases=None, group_name="other")
        waits_for(first, third.address, "group-name")
        third.restart(group_name=group.name)
        equal(group.wait_healthy(), second)
        with group.fail_over().connect() as c:
            c.must("SELECT", 9)
            equal(c.must("GET", "a"), b"kept")


@test("nodes are added, wiped, replaced and removed while the group serves")
def _() -> None:
    with Group(sync_replica_timeout=2000) as group:
        first, second, third = group.nodes
        added, replacement = group.new_node(), group.new_node(witness=True)
        writer = Appender([*group.nodes, added], "list")

        def settle(*nodes: GroupNode) -> None:
            group.set_nodes(nodes)
            group.start()
            writer.wait_for_progress()
        settle(first, second, third, added)
        group.master().wipe()
        settle(first, second, third, added)
        third.kill()
        settle(first, second, replacement, added)
        master = group.master()
        remaining = group.others(master)
        equal(ask(master, "CONFIG", "SET", "group-nodes", " ".join(node.address for node in remaining)), "OK")
        settle(*remaining)
        writer.check(group.master())
        true(ask(master, "SET", "a", 1).startswith("-"), "a removed node accepts no write")


@test("the directory of a cluster node does not start in a group")
def _() -> None:
    with Server(cluster=True) as server, Group(start=False) as group:
        before = ask(server, "CLUSTER", "MYID")
        equal(ask(server, "CLUSTER", "ADDSLOTS", 1), "OK")
        server.stop()
        refuses_to_start([*group.nodes[0].command_line()[1:], "--dir", server.folder], "nodes.conf", "cluster")
        equal(ask(server.start(), "CLUSTER", "MYID"), before)


@test("the directory of a group starts alone only without nodes.conf, and its changes never reach the group when it is put back")
def _() -> None:
    with Group(start=False) as group:
        run_standalone(group.nodes[0], ("CONFIG", "SET", "sync-replication", "yes"))
        node = group.start()
        equal(ask(node, "SET", "a", "of the group"), "OK")
        for each in group.nodes:
            each.kill()
        conf = os.path.join(node.folder, "nodes.conf")
        for more in ([], ["--cluster-enabled", "yes"], ["--cluster-config-file", "other.conf"]):
            refuses_to_start(Server(folder=node.folder).command_line()[1:] + more, "group-name", conf)
        os.rename(conf, conf + ".saved")
        run_standalone(node, ("SET", "a", "foreign"))
        os.rename(conf + ".saved", conf)
        true(group.start() is not node, "the changed copy is not elected")
        wait_until(lambda: ask(node, "GET", "a") == "of the group", 30, "the node has the group's data again")
        node.stop()
        os.unlink(conf)
        run_standalone(node, ("SET", "a", "foreign"))
        waits_for(node.start(), "data")
        true(ask(node, "GET", "a").startswith("-MASTERDOWN"), "a node with data of its own does not join")
