"""push, pull and verify beside damaged files, a node that archives, and prune."""
import fcntl
import glob
import os
import pathlib

from harness.pushing import archive_rounds, folder_and_bucket, segments
from harness.runner import equal, test, true
from harness.s3_mock import Mock, Request
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving, fill


@test("pull does not replace a segment by the shorter one of an interrupted round, and push replaces that one")
def _() -> None:
    with Mock() as mock:
        folder, bucket = folder_and_bucket(mock)
        with Server(**archiving(folder)) as node:
            folder.backup(node)
            archived(node)
            node.stop()
            os.mkdir(obstacle := glob.glob(folder.path + "/log/*.run")[0] + ".tmp")
            node.start()
            must(node, "SET", "first", 1)
            wait_until(lambda: segments(folder), 30, "a segment is written but not counted")
            node.stop()
            folder.run("push", bucket.path)
            node.start()
            must(node, "SET", "second", bytes(range(256)))
            node.stop()
            os.rmdir(obstacle)
            node.start()
            archived(node)
        folder.run("pull", bucket.path, first=True)
        folder.run("push", bucket.path)
        for repository in (folder, bucket):
            with repository.restore("latest", "--until=latest") as restored:
                equal(must(restored, "DBSIZE"), 2)


@test("push fails for truncated files, keeps their good copies, and still sends a newer backup")
def _() -> None:
    with Mock() as mock:
        folder, bucket = folder_and_bucket(mock)
        with Server(**archiving(folder)) as node:
            fill(node, 1)
            folder.backup(node)
            archive_rounds(node, 1)
            folder.run("push", bucket.path)
            older = [max(folder.files(), key=os.path.getsize), segments(folder)[-1], *glob.glob(folder.path + "/snapshots/*")]
            archive_rounds(node, 1)
            folder.backup(node)
        for path in older:
            os.truncate(path, 20)
        true("3 damaged files" in folder.run("push", "--delete", bucket.path, status=1), "the reason")
        bucket.run("verify")
        equal(len(bucket.names()), 2)


@test("push --delete does not replace the last segment by a truncated one")
def _() -> None:
    with Mock() as mock:
        folder, bucket = folder_and_bucket(mock)
        with Server(**archiving(folder)) as node:
            folder.backup(node)
            archive_rounds(node, 1)
        folder.run("push", bucket.path)
        os.truncate(segments(folder)[-1], 20)
        folder.run("push", "--delete", bucket.path, status=1)
        bucket.run("verify")


@test("push sends no backup that needs a damaged file, but the others")
def _() -> None:
    with Mock() as mock, Server() as node:
        folder, bucket = folder_and_bucket(mock)
        folder.backup(node)
        fill(node, 1)
        folder.backup(node)
        os.truncate(max(folder.files(), key=os.path.getsize), 20)
        folder.run("push", bucket.path, status=1)
        equal(bucket.names(), folder.names()[:1])
        bucket.run("verify")


@test("push warns if the log has been pruned beyond what the bucket has")
def _() -> None:
    with Mock() as mock:
        folder, bucket = folder_and_bucket(mock)
        with Server(**archiving(folder)) as node:
            folder.backup(node)
            archive_rounds(node, 1)
            true("gap" not in folder.run("push", bucket.path), "no warning at first")
            archive_rounds(node, 2)
        for path in segments(folder)[:-1]:
            os.unlink(path)
        true("may have a gap" in folder.run("push", bucket.path), "the warning")


@test("prune is refused while a push has sent files but not yet their manifest")
def _() -> None:
    refusals: list[str] = []

    def prune_meanwhile(request: Request) -> None:
        if request.operation == "PutObject" and "/snapshots/" in request.name:
            refusals.append(bucket.start("prune", "--keep-last=5").communicate(timeout=60)[1])

    with Mock() as mock, Server() as node:
        folder, bucket = folder_and_bucket(mock)
        for _ in range(2):
            fill(node, 1)
            folder.backup(node)
            folder.run("push", bucket.path)
            mock.fault = prune_meanwhile
        equal(["another cairn-snapshot" in text for text in refusals], [True])
        bucket.run("verify")


@test("verify takes files that prune deletes meanwhile for no damage, but a needed file that disappears")
def _() -> None:
    def is_large_read(request: Request) -> bool:
        return request.operation == "GetObject" and len(mock.objects.get(request.name, b"")) > 500000

    def prune_meanwhile(request: Request) -> None:
        if is_large_read(request):
            mock.fault = lambda _: None
            bucket.run("prune", "--keep-last=1")

    def lose(request: Request) -> None:
        if is_large_read(request):
            del mock.objects[request.name]

    with Mock() as mock, Server() as node:
        bucket = mock.repository()
        for prefix in "abc":
            fill(node, 1, prefix)
            bucket.backup(node)
        mock.fault = prune_meanwhile
        true("backups:1" in bucket.run("verify", "--restore"), "it has followed prune")
        mock.fault = lose
        true("status:damaged" in bucket.run("verify", status=1), "the loss is found")


@test("verify reads the files of a backup that has replaced a pruned one meanwhile")
def _() -> None:
    def replace_by_damaged(request: Request) -> None:
        if request.operation == "GetObject" and "/files/" in request.name:
            mock.fault = lambda _: None
            fill(node, 1)
            bucket.backup(node)
            bucket.run("prune", "--keep-last=1")
            largest = max(mock.objects, key=lambda name: len(mock.objects[name]))
            mock.objects[largest] = bytes(len(mock.objects[largest]))

    with Mock() as mock, Server() as node:
        bucket = mock.repository()
        bucket.backup(node)
        mock.fault = replace_by_damaged
        true("status:damaged" in bucket.run("verify", status=1), "the damage is found")


@test("a test restore removes the data that a killed one has left, unless that is still in use")
def _() -> None:
    repository, scratch, killer = Repository(), temporary_folder(), pathlib.Path(temporary_folder(), "server")
    repository.environment = {"TMPDIR": temporary_folder()}
    with Server() as node:
        repository.backup(node)
    killer.write_text("#!/bin/sh\nkill -9 $PPID\n")
    killer.chmod(0o755)
    repository.run("verify", "--restore", f"--scratch={scratch}", f"--server={killer}", status=-9)
    (left,) = os.listdir(scratch)
    os.mkdir(os.path.join(scratch, "foreign"))
    for name in (left, "foreign"):
        os.utime(os.path.join(scratch, name), (0, 0))
    in_use = os.open(os.path.join(scratch, left), os.O_RDONLY)
    for operation, names in ((fcntl.LOCK_EX, [left, "foreign"]), (fcntl.LOCK_UN, ["foreign"])):
        fcntl.flock(in_use, operation)
        repository.run("verify", "--restore", f"--scratch={scratch}")
        equal(sorted(os.listdir(scratch)), names)
    os.close(in_use)
