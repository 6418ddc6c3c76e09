"""A server leaves other people's files in its data directory alone, and is careful with the configuration files that it shares."""
import concurrent.futures
import os
import pathlib
import subprocess
import unittest.mock

from harness.replicas import follow, wait_caught_up
from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, free_port, temporary_folder, wait_until
from harness.snapshots import Repository, need_tool


def create(folder: str, *names: str) -> list[pathlib.Path]:
    paths = [pathlib.Path(folder, name) for name in names]
    for path in paths:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("content")
    return paths


@test("a server removes only its own files from the folders that it uses for temporary files")
def _() -> None:
    need_tool()
    master, replica = Server(repl_diskless_sync_delay=0), Server()
    foreign, own = [], []
    for name in ("snapshots", "receive"):
        os.symlink(temporary_folder(), os.path.join(replica.folder, name))
    for node in (master, replica):
        foreign += create(node.folder, "snapshots/monday.rdb", "snapshots/2026/dump.rdb", "snapshots/20261231/store/1.sst",
                          "copies/dump.rdb", "receive/list.txt", "rewind/notes/a")
        own += create(node.folder, "snapshots/7/store/1.sst", "snapshots/cairn-temporary-0/log/history", f"copies/{'a' * 40}/0.sst",
                      "receive/0.sst", "rewind/0.sst")
    with master, replica, master.connect() as c:
        wait_until(lambda: not any(path.exists() for path in own), 30, "the own files are gone")  # a thread removes those of a full sync
        c.must("SET", "key", 1)
        follow(replica, master)
        wait_caught_up(replica, master)
        for node in (replica, master):
            Repository().backup(node)
            equal(node.stop(), 0)
        equal([path for path in foreign if not path.exists()], [])


@test("an include with a wildcard in a folder that cannot be read is refused")
def _() -> None:
    need_tool()
    folder = temporary_folder()
    os.symlink("loop", folder + "/loop")                      # unlike missing permissions, this also stops root
    for name, status in (("missing", 0), ("loop", 1)):
        pathlib.Path(folder, "cairn.conf").write_text(f"include {folder}/{name}/*.conf\n")
        done = subprocess.run([SUBJECT, "--check-config", folder + "/cairn.conf"], capture_output=True, text=True, timeout=60, check=False)
        equal((done.returncode, "cannot list" in done.stdout + done.stderr), (status, status == 1), done.stdout + done.stderr)


@test("each of several ACL SAVE commands at the same time saves the changes before it")
def _() -> None:
    def add_users(client: int) -> None:
        with node.connect() as c:
            for i in range(50):
                c.must("ACL", "SETUSER", f"user-{client}-{i}")
                c.must("ACL", "SAVE")
                true(f"user-{client}-{i} " in path.read_text(), "the user is not in the file")

    path = pathlib.Path(temporary_folder(), "users.acl")
    path.touch()
    with Server(aclfile=path) as node, concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(add_users, range(4)))


@test("CONFIG REWRITE saves changes that an included file would override")
def _() -> None:
    need_tool()
    node = Server()
    main, common = create(node.folder, "main.conf", "common.conf")
    common.write_text(f"maxdata 1mb\ntimeout 200\nreplicaof 127.0.0.1 {free_port()}\ntcp-keepalive 300\n")
    main.write_text(f"port {node.port}\nbind 127.0.0.1\ntimeout 100\nsave 900 1\ninclude {common}\nsave 300 10\n")
    with unittest.mock.patch.object(node, "command_line", lambda: [SUBJECT, main]), node:
        with node.connect() as c:
            c.pipeline([("CONFIG", "SET", "maxdata", 0, "timeout", 400), ("REPLICAOF", "NO", "ONE"), ("CONFIG", "REWRITE")])
        first = main.read_text()
        true("keepalive" not in first, first)
        with node.restart().connect() as c:
            equal([c.must("CONFIG", "GET", name)[1] for name in ("maxdata", "timeout")] + c.must("ROLE")[:1], [b"0", b"400", b"master"])
            c.must("CONFIG", "REWRITE")
        equal(main.read_text(), first)
