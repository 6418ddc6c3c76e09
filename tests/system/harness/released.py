"""
released.py - data folders that an earlier build wrote: what each holds, and how one is opened again on ports of today.

A key is told as "type expiry digest": the expiry in unix ms or -1, the digest of the whole value as a client reads it.
The parameter `release` names a folder in tests/released. The files of the first release are in tests/released itself.
"""
import hashlib
import json
import os
import re
import subprocess
import time
from collections.abc import Mapping
from pathlib import Path

from harness import dump
from harness.peers import refuse_in_first_tier
from harness.runner import equal, skip
from harness.server import ROOT, Server, free_port, temporary_folder

FOLDER = os.path.join(ROOT, "tests", "released")
DATABASES = 16
PORT = re.compile(r"(^port |127\.0\.0\.1[: ]|@)(\d+)", re.M)
RELEASED = "c948a89"            # version 0.1.0
RELEASED_0_6 = "0bc7193"        # version 0.6.17
RELEASED_0_8 = "dacc76a"        # version 0.8.0
FILTER_COMMANDS = {b"MBbloom--": "BF.SCANDUMP", b"MBbloomCF": "CF.SCANDUMP"}


def described(kind, value, expiry):
    return f"{kind.decode()} {expiry} {hashlib.sha256(repr(value).encode()).hexdigest()[:24]}"


def filter_chunks(connection, kind, key):
    chunks = [connection.must(FILTER_COMMANDS[kind], key, 0)]
    while cursor := chunks[-1][0]:
        chunks.append(connection.must(FILTER_COMMANDS[kind], key, cursor))
    return chunks


def values_of(connection, keys=None):
    """As dump.dump, but comparable between versions, which compress the DUMP of a filter differently."""
    return {key: (kind, filter_chunks(connection, kind, key) if kind in FILTER_COMMANDS else value, expiry)
            for key, (kind, value, expiry) in dump.dump(connection, keys).items()}


def keys_of(connection):
    """{key: description} of the connection's database."""
    return {key.decode("latin-1"): described(*what) for key, what in sorted(values_of(connection).items())}


def keys_on(nodes):
    """{key: description} of some masters or replicas of a cluster. No key may be on two of them."""
    found = {}
    for node in nodes:
        with node.connect() as c:
            c.must("READONLY")
            mine = keys_of(c)
        equal(sorted(set(found) & set(mine)), [], "keys on two nodes")
        found.update(mine)
    return found


def store_format(folder):
    """The format of a data directory. It is the name of a column family, which RocksDB's manifest stores after its length."""
    store = Path(folder, "store")
    manifest = (store / (store / "CURRENT").read_text().strip()).read_bytes()
    return max(map(int, re.findall(rb"\x08format-(\d)", manifest)), default=1)


def databases_of(server):
    """{number: {key: description}} of the databases that are not empty."""
    found = {}
    with server.connect() as c:
        for number in range(DATABASES):
            c.must("SELECT", number)
            if keys := keys_of(c):
                found[str(number)] = keys
    return found


def cluster_rows(server):
    """{node id: flags, master, epoch, slots} as this node knows them, without addresses and times."""
    rows = {}
    with server.connect() as c:
        for line in c.must("CLUSTER", "NODES").decode().splitlines():
            words = line.split(" ")
            flags = ",".join(f for f in words[2].split(",") if f != "fail?")
            rows[words[0]] = " ".join([flags, words[3], words[6], *words[8:]])
    return rows


def contents(release=""):
    """What each folder holds today: keys whose expiry has passed since are left out."""
    now = int(time.time() * 1000)
    with open(os.path.join(FOLDER, release, "contents.json")) as f:
        told = json.load(f)
    for folder in told.values():
        for keys in folder.get("databases", {}).values():
            for key in [k for k, what in keys.items() if 0 < int(what.split()[1]) < now]:
                del keys[key]
    return told


def extract(name: str, folder: str, release: str) -> None:
    subprocess.run(["tar", "-xJf", os.path.join(FOLDER, release, "data", name + ".tar.xz"), "-C", folder], check=True, timeout=60)


def unpack(*names, release=""):
    """{name: folder} of some of them, in new temporary folders."""
    folders = {}
    for name in names:
        folders[name] = temporary_folder("cairn-released")
        extract(name, folders[name], release)
    return folders


def renumber(folder, ports):
    """node.conf and nodes.conf name the ports of their first life. ports: {then: now}."""
    ports = ports | {then + 10000: now + 10000 for then, now in ports.items()}
    for name in ("node.conf", "nodes.conf"):
        path = os.path.join(folder, name)
        if not os.path.exists(path):
            continue
        with open(path) as f:
            text = f.read()
        text = PORT.sub(lambda m: m[1] + str(ports.get(int(m[2]), m[2])), text)
        with open(path, "w") as f:
            f.write(text)


def install(nodes: Mapping[str, Server], release: str) -> None:
    """Gives each of these new nodes the data directory of its name. They know each other by their ports of today."""
    recorded = contents(release)
    for name, node in nodes.items():
        extract(name, node.folder, release)
        renumber(node.folder, {recorded[other]["port"]: nodes[other].port for other in nodes})


def servers(told, *names, binary=None, release=""):
    """Servers, not started, on the data of these names; they know each other by their ports of today."""
    folders, ports = unpack(*names, release=release), {told[name]["port"]: free_port() for name in names}
    for folder in folders.values():
        renumber(folder, ports)
    return [Server(binary=binary, folder=folders[name], port=ports[told[name]["port"]], cluster=True) for name in names]


def released_server(commit: str = RELEASED) -> str:
    refuse_in_first_tier("the build of an older release")
    if program := os.environ.get("CAIRN_RELEASED_SERVER"):
        return program
    done = subprocess.run([os.path.join(ROOT, "tests", "released", "build"), commit], capture_output=True, text=True)
    if done.returncode == 77:
        skip(f"the git history does not have the commit {commit}")
    equal(done.returncode, 0, done.stderr[-1500:])
    return done.stdout.strip()
