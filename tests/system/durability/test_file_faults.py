"""Each file operation of a tool or a server fails in turn. Success means that the work is done, and a failure loses nothing."""
import contextlib
import os
import shutil
import signal
import subprocess
from typing import Any, Iterator

from harness.big_keys import CHECK, Command, fill_commands, pour
from harness.failing_call import FailingCall
from harness.replicas import wait_caught_up
from harness.resp import ConnectionLost
from harness.runner import equal, test, true
from harness.s3_mock import Mock
from harness.server import DidNotStart, Server, redis, temporary_folder, wait_until
from harness.snapshots import TOOL, Repository, archived, archiving, digest, need_tool

OPTIONS: dict[str, Any] = {"enable_debug_command": "yes", "repl_diskless_sync_delay": 0, "maxmemory": "64mb"}
SECONDS = 900


def write(node: Server, name: str) -> object:
    """Adds keys to the database files and to the log. Returns the digest."""
    with node.connect() as c:
        pour(c, (*fill_commands("hash", name, 0, 300), ("DEBUG", "DRAIN"), ("INCR", "counter"), ("HDEL", name, "f1")))
    return digest(node)


@contextlib.contextmanager
def node_on(disk: FailingCall, **options: Any) -> Iterator[Server]:
    """A server that is not started yet. Its folder stays."""
    need_tool()
    os.makedirs(disk.folder + "/data", exist_ok=True)
    node = Server(folder=disk.folder + "/data", env=disk.env, **OPTIONS | options)
    try:
        yield node
    finally:
        node.kill()


def repository_on(disk: FailingCall) -> Repository:
    need_tool()
    repository = Repository()
    repository.path, repository.environment = disk.folder + "/backups", dict(disk.env)
    return repository


def succeeds(disk: FailingCall, repository: Repository, *words: str) -> bool:
    with disk.failing():
        process = repository.start(*words)
        errors = process.communicate(timeout=120)[1]
    is_reported = (process.returncode == 1 and errors) or process.returncode == -signal.SIGKILL
    true(process.returncode == 0 or is_reported, f"status {process.returncode}: {errors}")
    return bool(process.returncode == 0)


def restored_digest(repository: Repository) -> object:
    with repository.restore(**OPTIONS) as restored:
        return digest(restored)


def files_of(folder: str) -> dict[str, int]:
    return {os.path.join(base, name): os.path.getsize(os.path.join(base, name)) for base, _, names in os.walk(folder) for name in names}


@test("a restore gives all data, or fails and can be repeated", seconds=SECONDS)
def _() -> None:
    def restore() -> None:
        words = ("restore", "--until=latest", "latest", disk.folder + "/data")
        if not succeeds(disk, repository, *words):
            repository.run(*words, status=int(os.path.exists(disk.folder + "/data/store")))     # it was killed when it was complete
        with node_on(disk) as restored:
            equal(digest(restored.start()), wanted)

    repository = repository_on(disk := FailingCall())
    with Server(**OPTIONS) as node:
        write(node, "first")
        repository.backup(node)
        wanted = write(node.restart(**archiving(repository)), "second")
        archived(node)
    disk.sweep(restore, 11)


@test("a restore into a folder that is in use changes nothing there", seconds=SECONDS)
def _() -> None:
    repository = repository_on(disk := FailingCall())
    with node_on(disk) as node:
        repository.backup(node.start())
    before = files_of(node.folder)

    def restore() -> None:
        equal(succeeds(disk, repository, "restore", "latest", node.folder), False)
        equal(files_of(node.folder), before)

    disk.sweep(restore)


@test("a backup is whole if the tool reports success, whichever operation on the repository fails", seconds=SECONDS)
def _() -> None:
    def back_up() -> None:
        if not succeeds(disk, repository, "backup", f"--port={node.port}"):
            repository.backup(node)
        repository.run("verify")
        equal(restored_digest(repository), wanted)

    repository = repository_on(disk := FailingCall())
    with Server(**OPTIONS) as node:
        wanted = write(node, "first")
        disk.sweep(back_up, 9)


@test("a backup is whole if the tool reports success, whichever operation of the server fails", seconds=SECONDS)
def _() -> None:
    def back_up() -> None:
        repository = Repository()
        with node_on(disk) as node:
            wanted = write(node.start(), "first")
            if succeeds(disk, repository, "backup", f"--port={node.port}"):
                equal(restored_digest(repository), wanted)
            equal(digest(node.restart(kill=True)), wanted)

    (disk := FailingCall()).sweep(back_up, 7)


def two_backups(repository: Repository) -> None:
    with Server(**OPTIONS) as node:
        for name in ("first", "second"):
            write(node, name)
            repository.backup(node)
            archived(node.restart(**archiving(repository)))


@test("prune keeps what it should", seconds=SECONDS)
def _() -> None:
    def prune() -> None:
        if not succeeds(disk, repository, "prune", "--keep-last=1"):
            repository.run("prune", "--keep-last=1")
        equal(repository.names(), newest)
        repository.run("verify")

    two_backups(repository := repository_on(disk := FailingCall()))
    newest = repository.names()[-1:]
    disk.sweep(prune, 5)


@test("push --delete deletes nothing that the repository has", seconds=SECONDS)
def _() -> None:
    def push() -> None:
        succeeds(disk, repository, "push", "--delete", mock.repository().path)
        true(mock.objects == wanted, "the bucket has changed")

    two_backups(repository := repository_on(disk := FailingCall()))
    with Mock() as mock:
        repository.environment |= mock.environment
        repository.run("push", mock.repository().path)
        wanted = dict(mock.objects)
        disk.sweep(push, 7)


def start_twice(disk: FailingCall, wanted: object, **options: Any) -> None:
    """A start with a failing call is refused or has all data. The next one has all data."""
    with node_on(disk, **options) as node:
        try:
            with disk.failing():
                node.start()
            equal(digest(node), wanted, "the first start")
        except (DidNotStart, ConnectionLost, ConnectionError):
            true(node.wait_end() != 0 and disk.failed, node.log_tail())
        equal(digest(node.restart(kill=True)), wanted, "the second start")


@test("a start after kill -9 fails or has all data", seconds=SECONDS)
def _() -> None:
    with node_on(disk := FailingCall()) as node:
        write(node.start(), "first")
        with node.connect() as c:
            c.must("SAVE")                                    # a start that overlooks its own data would import this
        wanted = write(node, "second")
    disk.sweep(lambda: start_twice(disk, wanted), 17)


@test("a first start on the files of Redis fails or imports the newest of them", seconds=SECONDS)
def _() -> None:
    disk = FailingCall()
    with redis(enable_debug_command="yes") as source, source.connect() as c:
        pour(c, (("SET", "old", 1), ("SAVE",), ("DEBUG", "SLEEP", 0.05), ("SET", "new", 2)))
        equal(source.stop(), 0)
        shutil.copytree(source.folder, disk.folder + "/data")
        with Server(folder=source.folder, **OPTIONS) as healthy:
            wanted = digest(healthy)
    disk.sweep(lambda: start_twice(disk, wanted, appendonly=None), 15)


def sweep_full_sync(disk: FailingCall, step: int) -> None:
    def has_ended(replica: Server) -> bool:
        return replica.process.poll() is not None or replica.info("replication")["master_link_status"] == "up"

    def sync() -> None:
        with node_on(disk) as replica:
            with contextlib.suppress(ConnectionLost, ConnectionError):
                with replica.start().connect() as c, disk.failing():
                    if c.command("REPLICAOF", "127.0.0.1", master.port)[0] == "-":
                        c.must("REPLICAOF", "127.0.0.1", master.port)
                    wait_until(lambda: has_ended(replica), 15, "the replica has the copy, or has ended")
                equal(digest(replica), wanted)
            wait_caught_up(replica.restart(kill=True, replicaof=["127.0.0.1", master.port]), master)
            equal(digest(replica), wanted, "after a restart")

    with node_on(disk) as old:
        write(old.start(), "old")
    with Server(**OPTIONS) as master:
        wanted = write(master, "first")
        disk.sweep(sync, step)


@test("a full sync ends with the master's data", seconds=SECONDS)
def _() -> None:
    sweep_full_sync(FailingCall(), 17)


@test("a replica keeps the data of a full sync after RocksDB has created a column family and reported a failure", seconds=SECONDS)
def _() -> None:
    sweep_full_sync(FailingCall(pattern="mkdir /data/store"), 1)


@test("a replica does not repeat a full sync for ever after its disk was full for a moment", seconds=SECONDS)
def _() -> None:
    sweep_full_sync(FailingCall("ENOSPC", "fdatasync /data/store/*.sst"), 1)


@test("an acknowledged FLUSHDB, SWAPDB, MOVE or FUNCTION LOAD is kept", seconds=SECONDS)
def _() -> None:
    def state_of(node: Server) -> object:
        with node.connect() as c:
            return [digest(node), c.must("FUNCTION", "LIST"), [line.split(",")[0] for line in node.info("keyspace").values()]]

    def run() -> None:
        done = 0
        with node_on(disk, appendfsync="always") as node:
            with node.start().connect() as c, disk.failing(), contextlib.suppress(ConnectionLost, ConnectionError):
                while done < len(commands) and c.command(*commands[done])[0] != "-":
                    done += 1
                node.stop()
            true(state_of(node.restart(kill=True)) in states[done:done + 2], f"the data are wrong after {done} commands")

    commands: list[Command] = [
        ("RPUSH", "list", *["x" * 1000] * 1000), ("RENAME", "list", "renamed"), ("MOVE", "renamed", 1), ("MSET", *range(3000)),
        ("SWAPDB", 0, 2), ("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)"), ("SELECT", 2),
        ("FLUSHDB",), ("SET", "after", 1)]
    with Server(**OPTIONS) as healthy, healthy.connect() as h:
        states = [state_of(healthy)]
        for command in commands:
            h.must(*command)
            states.append(state_of(healthy))
    (disk := FailingCall()).sweep(run, 19)


@test("the archived log has every write once the node reports no lag", seconds=SECONDS)
def _() -> None:
    def archive() -> None:
        with Server(env=disk.env, **OPTIONS) as node:
            repository.backup(node)
            wanted = write(node, "first")
            try:
                with disk.failing():
                    archived(node.restart(**archiving(repository)))
            except (DidNotStart, ConnectionLost, ConnectionError):
                archived(node.restart(kill=True))
        repository.run("verify")
        with repository.restore("latest", "--until=latest", **OPTIONS) as restored:
            equal(digest(restored), wanted)

    repository = repository_on(disk := FailingCall())
    disk.sweep(archive, 11)


@test("SAVE keeps a dump that the server has not written", seconds=SECONDS)
def _() -> None:
    def save() -> None:
        with node_on(disk) as node, node.start().connect() as c:
            with open(node.folder + "/dump.rdb", "wb") as f:
                f.write(bytes(12345))
            with disk.failing(), contextlib.suppress(ConnectionLost):
                c.command("SAVE")
        true(12345 in files_of(node.folder).values(), "it is gone")

    (disk := FailingCall()).sweep(save)


@test("a start without --import after an import has failed halfway does not serve a part of the data")
def _() -> None:
    need_tool()
    with open(os.path.join(temporary_folder(), "broken.aof"), "wb") as f:
        f.write(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n" * 10000 + b"*3\r\nnot RESP\r\n")
    node = Server()
    for path in (f.name, None):
        with contextlib.suppress(DidNotStart):
            node.restart(kill=True, **{"import": path})
    true("to start empty" in node.log_tail(), node.log_tail())
    os.remove(node.folder + "/cairn.import")
    with node.start(), node.connect() as c:
        equal(c.must("DBSIZE"), 0)


@test("a tool that cannot write its report fails")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server() as node, open("/dev/full", "wb") as full:
        repository.backup(node)
        node.stop()
        for words in ((TOOL, "list", repository.path), (CHECK, "store", node.folder)):
            done = subprocess.run(words, stdout=full, stderr=subprocess.PIPE, text=True, timeout=60, check=False)
            equal((done.returncode, "standard output" in done.stderr), (1, True), done.stderr)


@test("a failed write to RocksDB's LOG costs only that line")
def _() -> None:
    disk = FailingCall("ENOSPC", "*write* */store/LOG")
    disk.call = 1
    with disk.failing(), node_on(disk) as node:
        before = write(node.start(), "hash")
        with open(node.folder + "/store/LOG") as f:
            true(f.read().endswith("\n"), "a later warning was written")
        equal(digest(node.restart()), before)
    true(disk.failed, "a call has failed")
