"""
released.py - data folders that an earlier build wrote: what each holds, and how one is opened again on ports of today.

A key is told as "type expiry digest": the expiry in unix ms or -1, the digest of the whole value as a client reads it.
"""
import hashlib
import json
import os
import re
import subprocess
import time

from harness import dump
from harness.runner import equal, skip
from harness.server import ROOT, Server, free_port, temporary_folder

FOLDER = os.path.join(ROOT, "tests", "released")
DATABASES = 16
RELEASED = "c948a89"


def described(kind, value, expiry):
    return f"{kind.decode()} {expiry} {hashlib.sha256(repr(value).encode()).hexdigest()[:24]}"


def keys_of(connection):
    """{key: description} of the connection's database."""
    return {key.decode("latin-1"): described(*what) for key, what in sorted(dump.dump(connection).items())}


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


def contents():
    """What each folder holds today: keys whose expiry has passed since are left out."""
    now = int(time.time() * 1000)
    with open(os.path.join(FOLDER, "contents.json")) as f:
        told = json.load(f)
    for folder in told.values():
        for keys in folder.get("databases", {}).values():
            for key in [k for k, what in keys.items() if 0 < int(what.split()[1]) < now]:
                del keys[key]
    return told


def unpack(*names):
    """{name: folder} of some of them, in new temporary folders."""
    folders = {}
    for name in names:
        folders[name] = temporary_folder("cairn-released")
        subprocess.run(["tar", "-xJf", os.path.join(FOLDER, "data", name + ".tar.xz"), "-C", folders[name]], check=True, timeout=60)
    return folders


def renumber(folder, ports):
    """node.conf and nodes.conf name the ports of their first life. ports: {then: now}."""
    for name in ("node.conf", "nodes.conf"):
        path = os.path.join(folder, name)
        if not os.path.exists(path):
            continue
        with open(path) as f:
            text = f.read()
        for then, now in ports.items():
            text = text.replace(f"127.0.0.1:{then}@{then + 10000}", f"127.0.0.1:{now}@{now + 10000}")
            text = re.sub(rf"(?m)^(port|replicaof 127\.0\.0\.1) {then}$", rf"\1 {now}", text)
        with open(path, "w") as f:
            f.write(text)


def servers(told, *names, binary=None):
    """Servers, not started, on the data of these names; they know each other by their ports of today."""
    folders, ports = unpack(*names), {told[name]["port"]: free_port() for name in names}
    for folder in folders.values():
        renumber(folder, ports)
    return [Server(binary=binary, folder=folders[name], port=ports[told[name]["port"]], cluster=True) for name in names]


def released_server() -> str:
    if program := os.environ.get("CAIRN_RELEASED_SERVER"):
        return program
    done = subprocess.run([os.path.join(ROOT, "tests", "released", "build"), RELEASED], capture_output=True, text=True)
    if done.returncode == 77:
        skip(f"the git history does not have the commit {RELEASED}")
    equal(done.returncode, 0, done.stderr[-1500:])
    return done.stdout.strip()
