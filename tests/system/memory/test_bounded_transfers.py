"""A key that is larger than the memory passes through other nodes, files, backups and the tools in bounded memory."""
import contextlib
import os
import subprocess
import tempfile
import time

from harness.big_keys import CHECK
from harness.bounded import BOUND, COUNT, KEY_BYTES, MB, SECONDS, Watched, anonymous_bytes, ask, fill
from harness.cluster import take_all_slots
from harness.resp import Connection
from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, temporary_folder
from harness.snapshots import TOOL, Repository, archived, archiving, need_tool

ALL = list(range(COUNT))
RANDOM_BYTES = 4096
LIMITS = {"proto_max_bulk_len": 2 * KEY_BYTES, "client_query_buffer_limit": 2 * KEY_BYTES}


def has_list(server: Watched, key: str, what: str) -> None:
    with server.client() as c:
        true(ask(c, "LRANGE", key, 0, -1) == ALL, f"{what}: the list has other elements")
    server.check_peak(what)


def run_bounded(*words: object) -> str:
    """Runs a tool, which must succeed within the bound of a server. Returns what it has printed."""
    peak = 0
    with tempfile.TemporaryFile("w+") as out, subprocess.Popen([str(word) for word in words], stdout=out, stderr=out) as process:
        while process.poll() is None:
            with contextlib.suppress(OSError):
                peak = max(peak, anonymous_bytes(process.pid))
            time.sleep(0.005)
        out.seek(0)
        text = out.read()
    equal(process.returncode, 0, f"{words}: {text}")
    if os.environ.get("CAIRN_SHOW_PEAKS"):
        print(f"      {peak // MB:4} MB anonymous: {words}", flush=True)
    true(peak <= BOUND, f"{words}: {peak // MB} MB of memory, which is more than {BOUND // MB} MB")
    return text


def fill_random(c: Connection, key: str, megabytes: int) -> None:
    """A list that does not compress."""
    for _ in range(2 * megabytes):
        c.must("RPUSH", key, *(os.urandom(RANDOM_BYTES) for _ in range(MB // 2 // RANDOM_BYTES)))


@test("MIGRATE moves a key that is larger than the memory, and the target keeps it through kill -9, in bounded memory", seconds=SECONDS)
def _() -> None:
    with Watched() as source, Watched(**LIMITS) as target, source.client() as c:
        fill(c, "list", "l")
        equal([c.must("MIGRATE", "127.0.0.1", target.port, "l", 0, SECONDS * 1000), c.must("DBSIZE")], [b"OK", 0])
        source.check_peak("MIGRATE")
        target.restart(kill=True)
        has_list(target, "l", "the target")


@test("a transaction that is larger than the memory is archived, verified, searched, restored and checked in bounded memory",
      seconds=SECONDS)
def _() -> None:
    need_tool()
    for encrypted in (False, True):
        repository, key_file = Repository(), os.path.join(temporary_folder(), "key")
        with open(key_file, "w") as f:
            f.write(os.urandom(32).hex())
        key = [f"--key-file={key_file}"] if encrypted else []
        with Watched(**archiving(repository), archive_key_file=key_file if encrypted else None) as node, node.client() as c:
            fill(c, "list", "l")
            run_bounded(TOOL, "backup", *key, "--rate=0", f"--port={node.port}", repository.path)
            c.must("EVAL", "redis.call('COPY', 'l', 'other') redis.call('COPY', 'l', 'copy')", 0)
            archived(node)
            node.check_peak("the archive")
        true("status:ok" in run_bounded(TOOL, "verify", *key, repository.path), "the repository is whole")
        true("copy" in run_bounded(TOOL, "log", *key, "--keys=copy", "--limit=1", repository.path), "the search finds the key")
        restored = Watched()
        run_bounded(TOOL, "restore", *key, "--until=latest", repository.path, "latest", restored.folder)
        true("status:ok" in run_bounded(CHECK, "store", restored.folder), "the database agrees with the log")
        true("status:ok" in run_bounded(CHECK, "log", os.path.join(restored.folder, "log")), "the log is whole")
        with restored:
            has_list(restored, "copy", "the restored node")


@test("a key that is larger than the memory is restored into a running node, exported and imported in bounded memory", seconds=SECONDS)
def _() -> None:
    need_tool()
    repository, dump = Repository(), os.path.join(temporary_folder(), "dump.rdb")
    with Watched(**LIMITS) as node, node.client() as c:
        fill_random(c, "l", KEY_BYTES // MB)
        wanted = c.must("DEBUG", "DIGEST")
        repository.backup(node, "--rate=0", seconds=SECONDS)
        run_bounded(TOOL, "export", repository.path, "latest", dump)
        for words in (("restore", "--keys=l", repository.path, "latest"), ("import", dump)):
            c.must("FLUSHALL")
            run_bounded(TOOL, words[0], f"--port={node.port}", *words[1:])
            equal(c.must("DEBUG", "DIGEST"), wanted, words[0])
            node.check_peak(words[0])


@test("a key that is too large for the target is named with the directives to raise, and is restored after that")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(proto_max_bulk_len="1mb", client_query_buffer_limit="1mb") as node, node.connect() as c:
        c.must("SET", "small", 1)
        fill_random(c, "large", 20)
        repository.backup(node)
        c.must("FLUSHALL")
        for directive in ("proto-max-bulk-len", "client-query-buffer-limit"):
            text = repository.run("restore", "--keys=*", f"--port={node.port}", "latest", status=1)
            true("key 'large': it has 209" in text and directive in text, text)
            c.must("CONFIG", "SET", directive, "30mb")
        repository.run("restore", "--keys=*", f"--port={node.port}", "latest")
        equal([c.must("LLEN", "large"), c.must("GET", "small")], [20 * MB // RANDOM_BYTES, b"1"])


@test("a cluster's backup with a key beyond the default proto-max-bulk-len is exported, by a server with little memory", seconds=SECONDS)
def _() -> None:
    need_tool()
    repository, folder = Repository(), temporary_folder()
    wrapper, started, dump = (os.path.join(folder, name) for name in ("server", "started", "dump.rdb"))
    with open(wrapper, "w") as f:
        f.write(f'#!/bin/sh\necho "$@" >> {started}\nexec {SUBJECT} "$@"\n')
    os.chmod(wrapper, 0o700)
    with Server(cluster=True) as node, node.connect() as c:
        take_all_slots(c)
        fill_random(c, "l", 520)
        repository.backup(node, "--rate=0")
        machine = int(node.info("memory")["total_system_memory"])
    true("1 keys in" in run_bounded(TOOL, "export", f"--server={wrapper}", repository.path, "latest", dump), "the key is counted")
    true(os.path.getsize(dump) > 520 * MB, "the file holds the key")
    os.remove(dump)
    with open(started) as f:
        memories = [int(line.split("--maxmemory ")[1].split()[0]) for line in f]
    true(len(memories) == 2 and max(memories) <= max(machine // 16, 16 * MB), f"maxmemory {memories} on a machine with {machine}")
