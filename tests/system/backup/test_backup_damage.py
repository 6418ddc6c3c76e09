"""Damage does not get into a backup unnoticed, and an archive that does not work is noticed."""
import glob
import os
import random
import re

from harness.runner import equal, test, true
from harness.s3_mock import Mock
from harness.seed import seed
from harness.server import Server, temporary_folder, wait_until
from harness.snapshots import Encrypted, Repository, archived, archiving, digest, fill, need_tool

SEED = seed(53)


def flip(path: str, at: int) -> None:
    """As on a failing disk, the size and the time of the file stay."""
    was = os.stat(path)
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ 0x55]))
    os.utime(path, ns=(was.st_atime_ns, was.st_mtime_ns))


@test("a backup fails and names the file if a byte has changed in a node's sorted file, manifest or log")
def _() -> None:
    need_tool()
    rng = random.Random(SEED)
    with Server(**{"wal-segment-bytes": "1mb"}) as node:
        fill(node, 2)
        node.restart()
        fill(node, 3, "later")
        whole = Repository()
        whole.backup(node)
        files = re.findall(r"(\d+)  \S+  (\S+(?:\.sst|\.log|MANIFEST-\d+))$", whole.run("show", "--files"), re.M)
        true(all(any(kind in name for _, name in files) for kind in (".sst", ".log", "MANIFEST")), str(files))
        for size, name in files:
            if int(size) < 100:
                continue
            path, at = os.path.join(node.folder, name), 20 if "MANIFEST" in name else rng.randrange(48, int(size) // 2 + 49)
            if name.endswith(".sst") and int(size) < 1 << 20:
                at = 5                                            # in a small file only the first bytes are sure to be data
            flip(path, at)
            repository = Repository()
            text = repository.backup(node, status=1)
            true(os.path.basename(name) in text, f"seed {SEED}, byte {at} of {name}: {text}")
            equal(repository.names(), [])
            flip(path, at)


@test("the lag of an archive that has never worked grows, and that of a node without an archive stays -1")
def _() -> None:
    need_tool()
    with Server(**archiving(Repository())) as failing, Server() as without:
        wait_until(lambda: int(failing.info("archive")["archive_lag_seconds"]) >= 1, 60, "the lag grows")
        true("not a repository" in failing.info("archive")["archive_last_error"], "INFO says why")
        equal(without.info("archive")["archive_lag_seconds"], "-1")


@test("verify --restore starts a server on the backup and on the end of the archive, and fails if that is not possible")
def _() -> None:
    need_tool()
    repository, scratch = Repository(), temporary_folder()
    with Server(**archiving(repository)) as node, node.connect() as c:
        c.must("SET", "first", 1)
        repository.backup(node)
        digests = [digest(node)]
        for key in ("second", "third"):                           # a segment each
            archived(node)
            c.must("SET", key, 1)
        archived(node)
        digests.append(digest(node))
    text = repository.run("verify", "--restore", f"--scratch={scratch}")
    equal([found.encode() for found in re.findall(r"digest (\w+)", text)], digests, text)
    equal(os.listdir(scratch), [])
    true("could not be restored" in repository.run("verify", "--restore", "--server=false", status=1), "a server that does not start")
    for path in sorted(glob.glob(os.path.join(repository.path, "log", "*", "*.log")))[:-1]:
        os.unlink(path)
    true("status:gap" in repository.run("verify", status=1), "the log after the backup is missing")
    true(re.search(r"^  gap ", repository.run("list"), re.M), "list shows it too")
    true("gap" in repository.run("restore", "--until=latest", "latest", scratch, status=1), "and a restore refuses")


@test("prune deletes nothing if a byte has changed in a file that only the remaining backup has")
def _() -> None:
    for repository in (Repository(), Encrypted()):
        with Server() as node:
            for _round in range(2):
                older = repository.files()
                fill(node, 1)
                repository.backup(node)
        names, files = repository.names(), repository.files()
        for path in (path for path in files if path not in older and os.path.getsize(path) > 0):
            flip(path, os.path.getsize(path) - 1)
            true("nothing was deleted" in repository.run("prune", "--keep-last=1", status=1), path)
            flip(path, os.path.getsize(path) - 1)
            equal((repository.names(), repository.files()), (names, files))
        repository.run("prune", "--keep-last=1")
        equal(repository.names(), names[1:])


@test("prune downloads a remaining backup only if it replaces another one, and not the files that the two share")
def _() -> None:
    def downloads(rule: str) -> set[str]:
        mock.requests = []
        bucket.run("prune", rule)
        return {r.name for r in mock.requests if r.operation == "GetObject" and r.name in large}

    with Mock() as mock, Server() as node:
        bucket = mock.repository()
        fill(node, 1)
        bucket.backup(node.restart())
        shared = set(mock.objects)
        fill(node, 1, "other")
        bucket.backup(node)
        large = {name for name, content in mock.objects.items() if len(content) > 500000}
        equal(downloads("--keep-last=2"), set())
        equal(downloads("--keep-last=1"), large - shared)
        true(large & shared & set(mock.objects), "the backups share a large file")
