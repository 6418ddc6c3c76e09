"""
offered.py - what a build offers to those who use it: commands, directives, fields of INFO, metrics, log events, words of the tools.

The same questions are put to each released build (once, by tests/released/record) and to today's.
"""
import contextlib
import glob
import os
import re
import subprocess
from http.client import HTTPConnection

from harness.in_sync import PATIENT_MS, wait_in_sync
from harness.resp import plain
from harness.server import SUBJECT, Server, free_port, wait_until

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
                found["cluster info"] = {line.split(":")[0] for line in c.must("CLUSTER", "INFO").decode().splitlines()}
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
                c.command("NO SUCH COMMAND")
                c.command("INCR", "k")
            servers += [master, replica]
        yield servers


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


def programs(root):
    """{program or subcommand: [words of its help]} of the build under test, whose sources are in `root`."""
    tools = os.path.join(os.path.dirname(SUBJECT), "tools")
    snapshot = os.path.join(tools, "cairn-snapshot")
    calls = {"cairn-server": [SUBJECT], "cairn-check": [os.path.join(tools, "cairn-check")],
             "cairn-cluster": [os.path.join(root, "tools", "cairn-cluster")]}
    calls.update((f"cairn-snapshot {name}", [snapshot, name]) for name in re.findall(r"(?m)^  ([a-z]+) ", help_of(snapshot)))
    return {name: words_of(help_of(*call)) for name, call in calls.items()}
