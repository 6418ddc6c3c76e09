"""
offered.py - what a build offers to those who use it: commands, directives, fields of INFO, metrics, HTTP routes, log events and options.

The same questions are put to each released build (once, by tests/released/record-interface) and to today's.
"""
import contextlib
import glob
import json
import os
import re
import subprocess
from collections.abc import Iterator
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from harness.certificates import certificate
from harness.group import Group
from harness.http import get
from harness.in_sync import PATIENT_MS, wait_in_sync
from harness.regions import RegionCluster
from harness.resp import plain
from harness.server import SUBJECT, Server, free_port, must, wait_until
from harness.snapshots import Repository, archiving

VARYING = re.compile(r"^(cmdstat|latency_percentiles_usec|errorstat)_(?!set$|ERR$)")
SOURCES = ("base", "engine", "persistence", "cluster", "server")
TEXT = r'"(?:[^"\\]|\\.)*"'
EVENT = re.compile(r"log_event\([^\"]*?((?:" + TEXT + r"|\s|PRI\w+|[A-Z_]+_FORMAT\b)+)")


def commands(connection):
    """{name or container|name: arity}"""
    found = {}

    def add(rows):
        for row in rows:
            found[row[0].decode()] = row[1]
            add(row[9] if len(row) > 9 else [])
    add(plain(connection.command("COMMAND")))
    return found


def directives(connection, names):
    """{name: value} of those that CONFIG GET knows, aliases included."""
    found = {}
    for name in names:
        for key, value in zip(*[iter(connection.must("CONFIG", "GET", name))] * 2):
            found[key.decode()] = value.decode()
    return found


def info_fields(*servers):
    """{section: [fields]}, and those of CLUSTER INFO: a value of parts, as of db0, gives a name for each part, too."""
    found = {}
    for server in servers:
        with server.connect() as c:
            c.command("NO SUCH COMMAND")  # errorstats lists only errors that have occurred
            lines = c.must("INFO", "everything").decode().splitlines()
        section = None
        for line in lines:
            if line.startswith("# "):
                section = found.setdefault(line[2:].lower(), set())
            elif ":" in line:
                name, value = line.split(":", 1)
                if not VARYING.match(name):
                    section.update([name], (f"{name}.{part}" for part in re.findall(r"(?:^|,)([\w.-]+)=", value)))
        if server.cluster:
            with server.connect() as c:
                found.setdefault("cluster info", set()).update(re.findall(r"(?m)^[^:\s]+", c.must("CLUSTER", "INFO").decode()))
    return {section: sorted(fields) for section, fields in found.items()}


def metrics(*servers):
    """{metric: [labels]}"""
    found = {}
    for server in servers:
        with contextlib.closing(HTTPConnection("127.0.0.1", server.options["metrics_port"], timeout=60)) as http:
            http.request("GET", "/metrics")
            for name, labels in re.findall(r"(?m)^(\w+)(.*)", http.getresponse().read().decode()):
                found.setdefault(name, set()).update(re.findall(r'[{,](\w+)="', labels))
    return {name: sorted(labels) for name, labels in found.items()}


@contextlib.contextmanager
def servers_of_each_role():
    """An asynchronous and a synchronous master, each with a replica, a key and a failed command, and a node of a cluster."""
    with contextlib.ExitStack() as stack:
        def start(**options):
            return stack.enter_context(Server(metrics_port=free_port(), **options))

        servers = [start(cluster=True)]
        for mode in ("no", "yes"):
            master = start(sync_replication=mode, sync_replica_timeout=PATIENT_MS)
            replica = start(sync_replication=mode, replicaof=["127.0.0.1", master.port])
            wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 60, "the replica follows")
            wait_until(lambda: "state=online" in master.info("replication").get("slave0", ""), 60, "the master lists it")
            if mode == "yes":
                wait_in_sync(master, replica)
            with master.connect() as c:
                c.must("SET", "k", "v")
                c.command("INCR", "k")
            servers += [master, replica]
        yield servers


@contextlib.contextmanager
def nodes_of_a_group() -> Iterator[list[Server]]:
    """A master, a replica and a witness with all their ports. The group has an archive and a backup."""
    repository = Repository()
    options: dict[str, Any] = archiving(repository) | certificate()
    group = Group(witnesses=1, proxy=True, sentinel=True, **options)
    for node in group.nodes:
        node.options.update(metrics_port=free_port(), tls_port=free_port())
    with group:
        repository.backup(group.master())
        yield list(group.nodes)


@contextlib.contextmanager
def nodes_of_two_regions() -> Iterator[list[Server]]:
    """The master of a cluster with one shard, and its standby."""
    regions = RegionCluster(shards=1)
    for node in regions.nodes:
        node.options.update(metrics_port=free_port())
    with regions:
        yield list(regions.nodes)


# The key begins the names of the two parts of offered.json that have the fields of INFO and the metrics of these servers.
DEPLOYMENTS = {"": servers_of_each_role, "group_": nodes_of_a_group, "region_": nodes_of_two_regions}


@contextlib.contextmanager
def cluster_of_one_node() -> Iterator[Server]:
    """It owns a single slot, so that /metrics/slots is short."""
    with Server(cluster=True, metrics_port=free_port(), cluster_require_full_coverage="no", cluster_slot_stats_enabled="yes") as node:
        must(node, "CLUSTER", "ADDSLOTS", must(node, "CLUSTER", "KEYSLOT", "k"))
        wait_until(lambda: b"cluster_state:ok" in must(node, "CLUSTER", "INFO"), 60, "the cluster is up")
        must(node, "SET", "k", "v")
        yield node


def members_of(value: object, path: str = "") -> set[str]:
    """The paths of all members in a JSON value, without the positions in arrays."""
    if isinstance(value, dict):
        return {found for name, child in value.items() for found in (f"{path}.{name}", *members_of(child, f"{path}.{name}"))}
    return {found for child in value for found in members_of(child, path)} if isinstance(value, list) else set()


def routes(node: Server) -> dict[str, list[str]]:
    """{path: [the status of a GET, and the JSON members or the metrics in its response]} of the routes that the page / lists."""
    arguments = {"/redis-cluster/node/": node.address, "/redis-cluster/key-slot": "?key=k"}
    found = {}
    for path in re.findall(r"(?m)^/\S*", get(node, "/")[1]):
        status, text = get(node, path + arguments.get(path, ""))
        names = members_of(json.loads(text)) if text.startswith(("{", "[")) else set()
        if path == "/metrics/slots":
            names = set(re.findall(r"(?m)^\w+", text))
        found[path] = [f"status {status}", *sorted(names)]
    return found


def sentinel_commands(root: str) -> dict[str, list[str]]:
    """{command: [subcommands]} of the Sentinel port. It has no COMMAND, so they are read from the sources."""
    found: dict[str, list[str]] = {}
    for name, subcommand in re.findall(r'(?m)^    \{"(\w+)", (?:NULL|"([\w-]+)"), ', Path(root, "server/sentinel/commands.c").read_text()):
        found.setdefault(name, []).extend([subcommand] if subcommand else [])
    return found


def events(root):
    """{event: [fields]} of the log: what is written as "name field=..." or "name: field=...", read from the sources."""
    found = {}
    for folder in SOURCES:
        for path in glob.glob(os.path.join(root, folder, "**", "*.c*"), recursive=True):
            with open(path) as f:
                source = f.read()
            for pieces in EVENT.findall(source):
                text = "".join(piece[1:-1] for piece in re.findall(TEXT, pieces))
                fields = re.findall(r"(?:^| )([a-z_]+)=", text)
                name = re.match(r"[A-Za-z][\w ]*(?=$|:| \w+=|;)", text)
                if name and (fields or "_" in name[0]):
                    found.setdefault(re.sub(r" \w+$", "", name[0]) if text[name.end():].startswith("=") else name[0], set()).update(fields)
    return {event: sorted(fields) for event, fields in found.items()}


def help_of(*command):
    """What a program prints when it is asked for help, or called wrongly."""
    done = subprocess.run([*command, "--help"], capture_output=True, timeout=60)
    return (done.stdout + done.stderr).decode()


def words_of(text):
    """Options and commands that a help text names."""
    parts = re.findall(r"(?m)^  ([a-z]+) +[\[-]", text) + re.findall(r"(?<=[{,])[a-z]+(?=[,}])", text)
    return sorted(set(re.findall(r"(?<![\w-])--?[a-z][\w-]*", text) + parts))


def synopses(program: str, text: str) -> dict[str, list[str]]:
    """{program and subcommand: [options and keywords]}, from a help text in which each synopsis is a line of its own."""
    found: dict[str, set[str]] = {}
    for name, synopsis in re.findall(r"(?m)^  ([a-z]+)((?: \S+)*)", text):
        found.setdefault(f"{program} {name}", set()).update(re.findall(r"(?<![\w-])-*[a-z][\w-]*", synopsis))
    return {name: sorted(words) for name, words in found.items()}


def programs() -> dict[str, list[str]]:
    """{program or subcommand: [words of its help]} of the build under test."""
    tools = os.path.join(os.path.dirname(SUBJECT), "tools")
    helps = {name: help_of(os.path.join(tools, name)) for name in ("cairn-check", "cairn-cluster", "cairn-kube")}
    found = {name: words_of(text) for name, text in {"cairn-server": help_of(SUBJECT), **helps}.items()}
    found |= synopses("cairn-check", helps["cairn-check"]) | synopses("cairn-cluster", helps["cairn-cluster"])
    found["cairn-kube"] += re.findall(r"(?m)^  ([a-z]+) ", helps["cairn-kube"])
    snapshot = os.path.join(tools, "cairn-snapshot")
    for name in re.findall(r"(?m)^  ([a-z]+) ", help_of(snapshot)):
        found[f"cairn-snapshot {name}"] = words_of(help_of(snapshot, name))
    return found
