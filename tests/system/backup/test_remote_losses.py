"""A repository that has lost files does not damage its copy, and is repaired from it."""
import glob
import os
import pathlib
import shutil
from typing import Iterator

from harness.clock import Clock
from harness.disk import fill_disk, own_disk
from harness.pushing import archive_rounds, archiving_and_pushed, folder_and_bucket, metadata, segments
from harness.runner import equal, test, true
from harness.s3_mock import Mock
from harness.server import Server, must
from harness.snapshots import Encrypted, Repository, archiving, fill


def pushed(mock: Mock) -> Iterator[tuple[Repository, str]]:
    """A plain and an encrypted repository with three segments between two backups, and the place of its copy."""
    encrypted = Encrypted()
    for folder, key_file in ((Repository(), ""), (encrypted, encrypted.key)):
        folder.environment, mock.objects = dict(mock.environment), {}
        with Server(**archiving(folder), archive_key_file=key_file) as node:
            fill(node, 1)
            folder.backup(node)
            archive_rounds(node, 3)
            folder.backup(node)
        folder.run("push", mock.repository().path)
        yield folder, mock.repository().path


@test("push --delete keeps the copies of lost files, and pull brings them back")
def _() -> None:
    with Mock() as mock:
        for folder, place in pushed(mock):
            wanted, files, log = dict(mock.objects), folder.files(), segments(folder)
            texts = [*metadata(folder), *glob.glob(f"{folder.path}/snapshots/*")]
            for lost in (files[:1], files, log[-2:-1], log[-1:], log, *([path] for path in texts)):
                for path in lost:
                    os.unlink(path)
                can_tell = lost[0] not in files or not isinstance(folder, Encrypted)
                text = folder.run("push", "--delete", place, status=1 if can_tell else 0)
                true(("needs notes" if lost[0].endswith("/notes") else "the source lacks") in text, text)
                true(mock.objects == wanted, f"the bucket has changed without {lost}")
                folder.run("pull", place, first=True)
                true(all(map(os.path.exists, lost)), lost)
            folder.run("verify")


@test("push --delete follows a prune of backups, of the first segments and of a whole run, but not their loss")
def _() -> None:
    encrypted = Encrypted()
    for folder, key_file in ((Repository(), ""), (encrypted, encrypted.key)):
        with Mock() as mock, Clock() as clock:
            def check_push() -> None:
                true(" 0 deleted" not in folder.run("push", "--delete", place), "something is deleted")
                equal([name for name in mock.objects if not os.path.exists(f"{folder.path}/{name.split('/', 1)[1]}")], [])

            clock.set(-7200)                              # prune keeps the log of the hour before a backup
            folder.environment, place = dict(mock.environment), mock.repository().path
            with Server(env=clock.env, **archiving(folder), archive_key_file=key_file) as node:
                folder.backup(node)
                for _round in range(3):
                    must(node, "INCR", "rounds")
                    node.restart()
                clock.set(0)
                folder.backup(node)
                node.stop()
            folder.run("push", place)
            os.unlink(segments(folder)[0])
            true("prune has no record" in folder.run("push", "--delete", place, status=1), "the older backup needs that segment")
            folder.run("pull", place, first=True)
            folder.run("prune", "--keep-last=1")
            equal(len(segments(folder)), 1)
            check_push()
            folder.run("prune", "--all", f"--owner={node.address}")
            check_push()


@test("neither push nor pull replaces the metadata of the archived log with an empty, zeroed or truncated file")
def _() -> None:
    with Mock() as mock:
        for folder, place in pushed(mock):
            wanted = dict(mock.objects)
            for path, size in ((path, size) for path in metadata(folder) for size in (0, os.path.getsize(path))):
                os.truncate(path, 0)
                os.truncate(path, size)
                true("is damaged in the source" in folder.run("push", place, status=1), path)
                true(mock.objects == wanted, f"{path} was copied")
                folder.run("pull", place, first=True)
                mock.objects[next(name for name in wanted if name.endswith(os.path.basename(path)))] = bytes(size)
                true("is damaged in the source" in folder.run("pull", place, first=True, status=1), path)
                folder.run("verify")
                folder.run("push", place)
            for path in metadata(folder)[:2]:
                os.truncate(path, os.path.getsize(path) - 9)
            true("2 damaged files" in folder.run("push", place, status=1) and mock.objects == wanted, "truncated files are not copied")


@test("pull leaves out a backup that has a damaged or missing file or a damaged manifest, and copies the others")
def _() -> None:
    with Mock() as mock, Server() as node:
        bucket = mock.repository()
        must(node, "SET", "first", 1)
        bucket.backup(node)
        fill(node, 1)
        bucket.backup(node)
        names, whole = bucket.names(), dict(mock.objects)
        largest, manifest = max(whole, key=lambda name: len(whole[name])), next(name for name in whole if name.endswith(names[1]))
        for mock.objects in (whole | {largest: whole[largest][::-1]}, whole | {manifest: whole[manifest][:-5]},
                             {name: whole[name] for name in whole if name != largest}):
            folder, _ = folder_and_bucket(mock)
            folder.run("pull", bucket.path, first=True, status=1)
            equal(folder.names(), names[:1])
            folder.run("verify")


@test("push --delete replaces a log that a restarted node has archived again in other pieces")
def _() -> None:
    with archiving_and_pushed(3) as (_, node, folder, bucket):
        node.stop()
        shutil.rmtree(folder.path + "/log")
        archive_rounds(node.start(), 2)
        node.stop()
        folder.run("push", "--delete", bucket.path)
        with bucket.restore("latest", "--until=latest") as restored:
            equal(must(restored, "GET", "rounds"), b"5")


@test("push --delete keeps the log after the newest backup if the folder has lost its beginning or all of it")
def _() -> None:
    with archiving_and_pushed(2) as (mock, node, folder, bucket):
        node.stop()
        folder.run("push", bucket.path)                   # the stop has updated the .run file
        wanted = dict(mock.objects)
        for damage in (lambda: os.unlink(segments(folder)[0]), lambda: shutil.rmtree(folder.path + "/log")):
            damage()
            true("the source lacks" in folder.run("push", "--delete", bucket.path, status=1) and mock.objects == wanted, "it is kept")


@test("push --delete keeps a lost backup after prune has removed its files, and trusts no damaged record")
def _() -> None:
    for folder in (Repository(), Encrypted()):
        with Mock() as mock, Server() as node:
            def check_kept(name: str) -> None:
                true(f"lacks snapshots/{name}" in (text := folder.run("push", "--delete", place, status=1)), text)
                true(mock.objects == wanted, "nothing was deleted")

            folder.environment, place = dict(mock.environment), mock.repository().path
            for _round in range(4):
                must(node, "INCR", "rounds")
                folder.backup(node)
            folder.run("push", place)
            wanted, names = dict(mock.objects), folder.names()
            folder.run("prune", "--keep-last=1", "--dry-run")
            os.unlink(f"{folder.path}/snapshots/{names[1]}")
            folder.run("prune", "--keep-last=2")
            check_kept(names[1])
            record = pathlib.Path(folder.path, "pruned")
            record.write_text(record.read_text().replace("sum ", f"snapshots/{names[1]}\nsum "))
            check_kept(names[0])
            folder.run("push", "--delete", "--assume-pruned", place)
            equal([os.path.basename(name) for name in mock.objects if "/snapshots/" in name], names[2:])


@test("prune on a full disk frees space, and records what it has deleted")
def _() -> None:
    with Mock() as mock, Server() as node, own_disk(16) as disk:
        folder, bucket = folder_and_bucket(mock)
        folder.path = disk + "/backups"
        for _round in range(2):
            fill(node, 1)
            folder.backup(node)
        folder.run("push", bucket.path)
        fill_disk(disk)
        folder.run("prune", "--keep-last=1")
        folder.run("push", "--delete", bucket.path)
        equal(len(bucket.names()), 1)


@test("push --delete without the key keeps the newest backup if its manifest is lost, although another one was pruned")
def _() -> None:
    with Mock() as mock, Server() as node:
        folder, place = Encrypted(), mock.repository().path
        folder.environment = dict(mock.environment)
        for _round in range(3):
            fill(node, 1)
            folder.backup(node)
        folder.run("push", place)
        folder.run("prune", "--keep-last=2")
        wanted, lost = dict(mock.objects), folder.names()[-1]
        os.unlink(f"{folder.path}/snapshots/{lost}")
        true(f"lacks snapshots/{lost}" in folder.run("push", "--delete", place, status=1), "the error names the manifest")
        true(mock.objects == wanted, "nothing was deleted")
