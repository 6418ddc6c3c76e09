"""Backups and the log archive with long backlogs, large values and slow object storage."""
import contextlib
import os
import pathlib
import random
import subprocess
import time
from typing import Any, Optional

from harness.runner import equal, test, true
from harness.s3_mock import Mock, Request, Response, error
from harness.server import Server, must, wait_until
from harness.snapshots import Repository, archived, archiving, digest

MB = 1 << 20
SHORT_LOG: dict[str, Any] = {"wal_retention_bytes": 0, "wal_floor_bytes_max": "1mb", "wal_segment_bytes": "1mb"}
NO_RETRIES = {"AWS_MAX_ATTEMPTS": "1"}


def write(node: Server, megabytes: int) -> None:
    with node.connect() as c:
        for _ in range(megabytes * 4):
            c.pipeline([("SET", "value", bytes(MB // 4)), ("INCR", "writes")])


def let_log_go(node: Server) -> None:
    """Gives the node every chance to delete the log that nothing holds."""
    write(node, 3)
    must(node, "DEBUG", "FLUSH-STORE")
    time.sleep(2)


def is_segment(request: Request, operation: str) -> bool:
    return request.operation == operation and request.name.endswith(".log")


def expect_complete_archive(repository: Repository, node: Server) -> None:
    archived(node)
    equal(node.info("archive")["archive_gaps"], "0")
    with repository.restore("latest", "--until=latest", enable_debug_command="yes") as restored:
        equal(digest(restored), digest(node))


def unnamed_bytes(pid: int, mark: str) -> int:
    """The size of the open files of a process whose description contains the mark."""
    sizes = {}
    with contextlib.suppress(OSError):
        for path in pathlib.Path(f"/proc/{pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                if mark in os.readlink(path):
                    sizes[path.stat().st_ino] = path.stat().st_blocks * 512
    return sum(sizes.values())


@test("a backlog is archived without a gap although every third upload fails and the node is killed half way")
def _() -> None:
    uploads: list[str] = []

    def every_third(request: Request) -> Optional[Response]:
        if not is_segment(request, "PutObject"):
            return None
        uploads.append(request.name)
        return error(503, "SlowDown") if len(uploads) % 3 == 0 else None

    with Mock() as mock:
        repository = mock.repository()
        with Server(env=repository.environment | NO_RETRIES, **SHORT_LOG, **archiving(repository)) as node:
            repository.backup(node)
            archived(node)
            mock.fault = lambda _: error(503, "SlowDown")
            write(node, 70)
            mock.fault = lambda request: every_third(request) if len(uploads) < 3 else error(503, "SlowDown")
            wait_until(lambda: len(uploads) == 3, 60, "two parts are uploaded")
            let_log_go(node)
            node.kill()
            mock.fault = every_third
            node.start()
            expect_complete_archive(repository, node)
            equal(uploads.count(uploads[0]), 1, "the first part is uploaded once")


@test("a node that restarts while its repository is away keeps the log for it")
def _() -> None:
    repository = Repository()
    with Server(**SHORT_LOG, **archiving(repository)) as node:
        repository.backup(node)
        archived(node)
        os.rename(repository.path, repository.path + "-away")
        write(node, 5)
        node.restart()
        let_log_go(node)
        os.rename(repository.path + "-away", repository.path)
        expect_complete_archive(repository, node)


@test("a repository that has never answered holds no more log than archive-lag-max")
def _() -> None:
    with Server(archive_lag_max="2mb", **SHORT_LOG, **archiving(Repository())) as node:
        for i in range(48):
            must(node, "SET", "value", random.Random(i).randbytes(MB // 4))
        wait_until(lambda: int(node.info("cairn")["wal_bytes"]) < 8 * MB, 60, "the log is shortened")


@test("a change that exceeds archive-lag-max is uploaded without a gap, and not through memory")
def _() -> None:
    in_memory: list[int] = []

    def slowly(request: Request) -> None:
        if request.operation == "CreateMultipartUpload":
            in_memory.append(unnamed_bytes(node.pid, "memfd:"))
            let_log_go(node)

    with Mock() as mock:
        repository = mock.repository()
        with Server(env=repository.environment, archive_lag_max="8mb", **SHORT_LOG, **archiving(repository)) as node:
            repository.backup(node)
            archived(node)
            mock.fault = slowly
            must(node, "SET", "large", random.Random(1).randbytes(20 * MB))
            expect_complete_archive(repository, node)
    equal(in_memory, [0])


@test("prune does not download the archived log that it deletes, and counts its size")
def _() -> None:
    with Mock() as mock:
        repository = mock.repository()
        with Server(env=repository.environment, **archiving(repository)) as node:
            repository.backup(node)
            must(node, "SET", "value", random.Random(1).randbytes(3 * MB))
            archived(node)
        owner = repository.run("prune", "--keep-last=1", "--dry-run").split(" of ")[1].split()[0]
        mock.requests.clear()
        text = repository.run("prune", "--all", f"--owner={owner}")
        true("files, 3." in text, text)
        equal({r.operation for r in mock.requests if r.name.endswith(".log")}, {"DeleteObject"})


@test("a backup survives an upload that takes longer than the node's timeout")
def _() -> None:
    delays = [4]
    with Mock() as mock, Server(timeout=2) as node:
        repository = mock.repository()
        mock.fault = lambda r: time.sleep(delays.pop()) if delays and r.operation == "PutObject" and "/files/" in r.name else None
        repository.backup(node)
        equal((delays, len(repository.names())), ([], 1))


@test("restoring many large keys needs temporary space for only a few of them")
def _() -> None:
    repository, count, peak = Repository(), 32, 0
    with Server(enable_debug_command="yes") as node, Server(enable_debug_command="yes") as target:
        for i in range(count):
            must(node, "SET", i, random.Random(i).randbytes(2 * MB))
        repository.backup(node, "--rate=0")
        tool = repository.start("restore", "--keys=*", f"--port={target.port}", "latest")
        while tool.returncode is None:
            peak = max(peak, unnamed_bytes(tool.pid, "(deleted)"))
            with contextlib.suppress(subprocess.TimeoutExpired):
                tool.communicate(timeout=0.01)
        equal((tool.returncode, digest(target)), (0, digest(node)))
    true(peak < 24 * MB, f"{peak // MB} MB of temporary files")
