"""cairn-snapshot push and pull never destroy the backups or the archived log of the other side."""
import os
import shutil
from typing import Optional

from harness.runner import equal, test, true
from harness.s3_mock import Mock, Request, Response, error
from harness.server import Server
from harness.snapshots import Repository, archived, archiving


def local(mock: Mock) -> Repository:
    repository = Repository()
    repository.environment = dict(mock.environment)
    return repository


def write(node: Server, key: str) -> None:
    with node.connect() as c:
        c.must("SET", key, 1)


def latest_keys(repository: Repository) -> list[bytes]:
    with repository.restore("latest", "--until=latest") as restored, restored.connect() as c:
        return sorted(c.must("KEYS", "*"))


@test("push finds the files of a repository that is named with a trailing slash or through symbolic links")
def _() -> None:
    with Mock() as mock, Server() as node:
        bucket, repository = mock.repository(), local(mock)
        repository.backup(node)
        repository.run("push", bucket.path)
        wanted, path = dict(mock.objects), repository.path
        os.symlink(path, path + "-link")
        os.rename(path + "/files", path + "-files")
        os.symlink(path + "-files", path + "/files")
        for repository.path in (path + "/", path + "//", path + "/.", path + "-link", os.path.relpath(path)):
            repository.run("push", "--delete", bucket.path)
            equal(sorted(mock.objects), sorted(wanted), repository.path)
            mock.objects.clear()
        mock.objects.update(wanted)
        os.rename(path + "-files", path + "-unmounted")
        true("cannot follow the link" in repository.run("push", "--delete", bucket.path, status=1), "the cause")
        equal(mock.objects, wanted)


@test("push --delete from a repository that is newer than all backups in the bucket is refused")
def _() -> None:
    with Mock() as mock, Server() as node:
        bucket, old, new = mock.repository(), local(mock), local(mock)
        old.backup(node)
        old.run("push", bucket.path)
        wanted = dict(mock.objects)
        for where, status in ((f"--socket={node.folder}/none", 1), (f"--port={node.port}", 0)):
            new.run("backup", where, status=status)
            true("would remove every backup" in new.run("push", "--delete", bucket.path, status=1), "the cause")
            equal(mock.objects, wanted)
        new.run("push", bucket.path)
        new.run("push", bucket.path)
        true("would remove every backup" in new.run("push", "--delete", bucket.path, status=1), "after a plain push")
        new.run("pull", bucket.path, first=True)
        new.run("prune", "--keep-last=1")
        new.run("push", "--delete", bucket.path)
        equal(bucket.names(), new.names())


@test("a copy of a repository goes on with push --delete after it has pruned the backups that it was copied with")
def _() -> None:
    with Mock() as mock, Server() as node:
        bucket, first, copy = mock.repository(), local(mock), local(mock)
        first.backup(node)
        first.run("push", bucket.path)
        shutil.copytree(first.path, copy.path, copy_function=shutil.copy, dirs_exist_ok=True)
        for _ in range(3):
            copy.backup(node)
            copy.run("prune", "--keep-last=2")
            copy.run("push", "--delete", bucket.path)
            equal(bucket.names(), copy.names())


@test("a push --delete that fails at any request leaves a whole backup in the bucket")
def _() -> None:
    with Mock() as mock, Server() as node:
        bucket, repository = mock.repository(), local(mock)
        repository.backup(node)
        repository.run("push", bucket.path)
        write(node, "new")
        repository.backup(node)
        repository.run("prune", "--keep-last=1")
        before, mock.requests = dict(mock.objects), []
        repository.run("push", "--delete", bucket.path)
        requests = len(mock.requests) - 1
        true("/locks/" in mock.requests[-1].name, "the last request only removes the lock, which would also expire")
        equal(bucket.names(), repository.names())
        for served in range(requests):
            mock.objects, mock.requests = dict(before), []
            mock.fault = lambda _: error(403, "AccessDenied") if len(mock.requests) > served else None
            repository.run("push", "--delete", bucket.path, status=1)
            mock.fault = lambda _: None
            true(bucket.names() and "status:ok" in bucket.run("verify"), f"after {served} requests")


@test("push and pull of an older copy do not shorten the archived log")
def _() -> None:
    with Mock() as mock, Server() as node:
        bucket, repository, older = mock.repository(), local(mock), local(mock)
        repository.backup(node)
        node.restart(**archiving(repository))
        write(node, "a")
        archived(node)
        repository.run("push", bucket.path)
        older.run("pull", bucket.path, first=True)
        write(node, "b")
        archived(node)
        node.stop()
        repository.run("pull", bucket.path, first=True)
        equal(latest_keys(repository), [b"a", b"b"])
        repository.run("push", bucket.path)
        older.run("push", bucket.path)
        equal(latest_keys(bucket), [b"a", b"b"])


@test("a pull from a bucket into which a node is archiving gives a whole copy")
def _() -> None:
    def archive_more(request: Request) -> Optional[Response]:
        if request.operation == "GetObject" and "/files/" in request.name:
            mock.fault = lambda _: None
            write(node, "b")
            archived(node)
        return None

    with Mock() as mock, Server(env=mock.environment) as node:
        bucket, copy = mock.repository(), local(mock)
        bucket.backup(node)
        node.restart(**archiving(bucket))
        write(node, "a")
        archived(node)
        mock.fault = archive_more
        copy.run("pull", bucket.path, first=True)
        copy.run("verify")
        equal([latest_keys(copy), latest_keys(bucket)], [[b"a"], [b"a", b"b"]])


@test("a location in object storage with . or .. as a folder is refused")
def _() -> None:
    with Mock() as mock, Server() as node:
        for folder in ("./cairn", "a/../cairn", "cairn/."):
            true("cannot be named" in mock.repository(folder).backup(node, status=1), folder)
        mock.repository(".hidden/v1.").backup(node)
