"""How the nodes of a replica group find each other: by host names and IPv6 addresses, and when one is a copy of another."""
import shutil
import socket

from harness.group import Group
from harness.in_sync import ask
from harness.runner import equal, test
from harness.server import wait_until


def has_ipv6() -> bool:
    try:
        with socket.create_server(("::1", 0), family=socket.AF_INET6):
            return True
    except OSError:
        return False


@test("a group is founded under a host name and an IPv6 address, and fails over to both")
def names() -> None:
    hosts = ["127.0.0.1", "localhost", "[::1]" if has_ipv6() else "127.0.0.1"]
    with Group(start=False, bind=["127.0.0.1", "-::1"], cluster_node_timeout=15000) as group:
        listed = [f"{host}:{node.port}" for host, node in zip(hosts, group.nodes)]
        for node in group.nodes:
            node.options["group_nodes"] = listed
            node.start()
        for i, master in enumerate(group.nodes):
            if i > 0:
                equal(ask(group.nodes[i - 1], "FAILOVER", "TO", hosts[i].strip("[]"), master.port, "TIMEOUT", 60000), "OK")
            wait_until(lambda: all((s.get("group_master"), s.get("group_waiting_for")) == (listed[i], "")
                                   for s in (node.state() for node in group.nodes)), 60, f"all nodes follow {listed[i]}")
            equal(ask(master, "INCR", "masters"), str(i + 1))


@test("a node that starts on an old copy of the master's directory joins under a new id, and gets the later writes")
def copied_directory() -> None:
    with Group() as group:
        original, copy = group.master(), group.new_node()
        equal(ask(original, "INCR", "writes"), "1")
        original.kill()
        shutil.copytree(original.folder, copy.folder, dirs_exist_ok=True)
        equal(ask(group.start(), "INCR", "writes"), "2")
        group.set_nodes([*group.nodes, copy])
        group.start()
        group.fail_over(copy)
        equal(ask(copy, "GET", "writes"), "2")
