"""cairn-snapshot notices when another node answers at the address of the one that it means."""
import contextlib
import os
import re
import time
from pathlib import Path
from typing import Callable, Iterator

from harness.cluster import Cluster, take_all_slots
from harness.data_loss import fill, shard, wipe
from harness.in_sync import ask, wait_field
from harness.one_shard import make_shard
from harness.peers import redis8, valkey9
from harness.proxy import Proxy
from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, free_port, temporary_folder, wait_until
from harness.snapshots import Repository, need_tool

IDLE_S = 0.6        # the tool checks a connection that it has not used for half a second


def backup_of_one_key() -> Repository:
    need_tool()
    repository = Repository()
    with Server() as node:
        ask(node, "SET", "key", "value")
        repository.backup(node)
    return repository


@contextlib.contextmanager
def behind_proxy(make: Callable[..., Server], cluster: bool = True) -> Iterator[tuple[Server, Server, Proxy]]:
    """A node whose address is that of a proxy, and a stranger to which the proxy can be turned."""
    with make(cluster=cluster) as node, make(cluster=cluster) as stranger, Proxy(node.port) as proxy:
        if cluster:
            equal(ask(node, "CONFIG", "SET", "cluster-announce-port", proxy.port), "OK")
            for server in (node, stranger):
                with server.connect() as c:
                    take_all_slots(c)
        yield node, stranger, proxy


def restore_around(repository: Repository, port: int, change: Callable[[], object]) -> tuple[int, str]:
    """Calls `change` after the tool has connected to the target, and before it sends a key."""
    folder = temporary_folder()
    os.mkfifo(folder + "/go")
    with open(folder + "/server", "w") as f:
        f.write(f'#!/bin/sh\ncat {folder}/go\nexec {SUBJECT} "$@"\n')
    os.chmod(f.name, 0o755)
    process = repository.start("restore", "--keys=key", f"--port={port}", f"--server={f.name}", "latest")
    with open(folder + "/go", "w"):
        change()
        time.sleep(IDLE_S)
    errors = process.communicate(timeout=60)[1]
    return process.returncode, errors


@test("backup and verify --report refuse a stranger at the address of a master")
def _() -> None:
    need_tool()
    repository = Repository()
    with behind_proxy(Server) as (node, stranger, proxy):
        repository.backup(node)
        proxy.target = stranger.port
        for words in (["backup"], ["verify", "--report"]):
            text = repository.run(*words, f"--port={node.port}", status=1)
            true(f"expected node {ask(node, 'CLUSTER', 'MYID')}" in text, text)
    equal(len(repository.names()), 1)


@test("a restore refuses a stranger at the address of a Cairn, Redis or Valkey master, also for a user without CLUSTER NODES")
def _() -> None:
    repository = backup_of_one_key()
    for make in (Server, redis8, valkey9):
        with behind_proxy(make) as (node, stranger, proxy):
            for rule in ("+cluster|nodes", "-cluster|nodes"):
                equal([ask(server, "ACL", "SETUSER", "default", rule) for server in (node, stranger)], ["OK"] * 2)
                for proxy.target, status in ((stranger.port, 1), (node.port, 0)):
                    text = repository.run("restore", "--keys=key", f"--port={node.port}", "latest", status=status)
                    equal("expected node" in text, status == 1, text)
                equal((ask(node, "DEL", "key"), ask(stranger, "DBSIZE")), ("1", "0"))


@test("a restore that connects again accepts its restarted target, but not a stranger")
def _() -> None:
    repository = backup_of_one_key()
    for cluster, reason in ((False, "another server answers"), (True, "expected node")):
        with behind_proxy(Server, cluster) as (node, stranger, proxy):
            def exchange() -> None:
                proxy.target = stranger.port
                proxy.cut()

            status, text = restore_around(repository, proxy.port, exchange)
            equal((status, reason in text, ask(stranger, "DBSIZE")), (1, True, "0"), text)
            proxy.target = node.port
            status, text = restore_around(repository, proxy.port, lambda: node.restart(kill=True))
            equal((status, ask(node, "GET", "key")), (0, "value"), text)


@test("a restore follows a redirection only to a node of the same cluster")
def _() -> None:
    repository = backup_of_one_key()
    with Cluster(2, create=False) as cluster, Server(cluster=True) as stranger, Proxy(stranger.port) as proxy:
        source, target = cluster.nodes
        for node in (source, stranger):
            with node.connect() as c:
                take_all_slots(c)
        ask(target, "CONFIG", "SET", "cluster-announce-port", proxy.port, "cluster-announce-bus-port", target.port + 10000)
        ask(target, "CLUSTER", "MEET", "127.0.0.1", source.port)
        cluster.wait_ok()
        slot = ask(source, "CLUSTER", "KEYSLOT", "key")
        for node, state, other in ((target, "IMPORTING", source), (source, "MIGRATING", target)):
            wait_until(lambda: ask(node, "CLUSTER", "SETSLOT", slot, state, cluster.id_of(other)) == "OK", 30, state)
        for rule in ("+cluster|nodes", "-cluster|nodes"):
            equal([ask(node, "ACL", "SETUSER", "default", rule) for node in (source, target, stranger)], ["OK"] * 3)
            for proxy.target, status in ((stranger.port, 1), (target.port, 0)):
                text = repository.run("restore", "--keys=key", f"--port={source.port}", "latest", status=status)
                equal("belongs to another cluster" in text, status == 1, text)
        equal((ask(target, "DBSIZE"), ask(stranger, "DBSIZE")), ("1", "0"))


@test("a replica is backed up while its master is unreachable, but not with the data of its former shard")
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(2, create=False) as cluster:
        master, replica = cluster.nodes
        make_shard(cluster, lambda node: ask(node, "SET", "key", "value"))
        other = cluster.add_server(cluster_announce_port=free_port())
        ask(other, "CLUSTER", "MEET", "127.0.0.1", replica.port)
        wait_until(lambda: cluster.id_of(other) in ask(replica, "CLUSTER", "NODES"), 30, "the handshake is complete")
        equal(ask(replica, "CLUSTER", "SAVECONFIG"), "OK")
        ask(master, "ACL", "SETUSER", "default", "-psync")
        for cut_off in (lambda: ask(master, "CLIENT", "KILL", "TYPE", "replica"), replica.restart):
            cut_off()
            wait_field(replica, "master_link_status", "down")
            true("has lost its master" in repository.backup(replica, "--one-node"), "a warning")
        wait_until(lambda: ask(replica, "CLUSTER", "REPLICATE", cluster.id_of(other)) == "OK", 30, "the replica changes its shard")
        true("has not received its master's data" in repository.backup(replica, "--one-node", status=1), "the reason")


@test("a cluster master that has lost its data refuses a backup")
def _() -> None:
    need_tool()
    repository = Repository()
    with shard() as cluster:
        master, replica = cluster.nodes
        make_shard(cluster, fill)
        replica.kill()
        master.kill()
        wipe(master)
        wait_field(master.start(), "data_loss_detected", 1)
        for options in ([], ["--one-node"], ["--allow-uncommitted"]):
            true("this master has lost data" in (text := repository.backup(master, *options, status=1)), text)
    equal(repository.names(), [])


@test("a backup through a master that has not heard of its replacement fails")
def _() -> None:
    need_tool()
    options = {"cluster_node_timeout": 60000}
    with Cluster(3, **options) as cluster:
        old, witness, replica = cluster.nodes[0], cluster.nodes[1], cluster.add_server(**options)
        ask(replica, "CLUSTER", "MEET", "127.0.0.1", old.port)
        cluster.wait_ok()
        equal(ask(replica, "CLUSTER", "REPLICATE", cluster.id_of(old)), "OK")
        wait_field(replica, "master_link_status", "up")
        old.stop()                                        # with other bus ports, only clients can reach it
        conf = Path(old.folder, "nodes.conf")
        conf.write_text(re.sub(r"@\d+", f"@{free_port()}", conf.read_text()))
        old.arguments = ["--cluster-port", str(free_port())]
        old.start()
        wait_until(lambda: ask(replica, "CLUSTER", "FAILOVER", "TAKEOVER") == "OK", 30, "the takeover")
        wait_until(lambda: cluster.owner(0, witness) is replica, 30, "another master knows of it")
        true("slot 0 has been replaced" in (text := Repository().backup(old, status=1)), text)
