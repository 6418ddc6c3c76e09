"""pushing.py - a repository in a folder, its copy in a bucket, and a node that archives its log in rounds."""
import contextlib
import glob
from typing import Iterator

from harness.s3_mock import Mock
from harness.server import Server, must
from harness.snapshots import Repository, archived, archiving


def folder_and_bucket(mock: Mock) -> tuple[Repository, Repository]:
    folder, bucket = Repository(), mock.repository()
    folder.environment = bucket.environment
    return folder, bucket


def segments(folder: Repository) -> list[str]:
    return sorted(glob.glob(folder.path + "/log/*/*.log"))


def archive_rounds(node: Server, count: int) -> None:
    for _ in range(count):
        must(node, "INCR", "rounds")
        archived(node)


def restored_rounds(repository: Repository, *options: str) -> int:
    with repository.restore("latest", "--until=latest", *options) as restored:
        return int(must(restored, "GET", "rounds"))


@contextlib.contextmanager
def archiving_and_pushed(rounds: int) -> Iterator[tuple[Mock, Server, Repository, Repository]]:
    """A running node, its folder with a backup and so many later segments, and a bucket with a copy of them."""
    with Mock() as mock:
        folder, bucket = folder_and_bucket(mock)
        with Server(**archiving(folder)) as node:
            folder.backup(node)
            archive_rounds(node, rounds)
            folder.run("push", bucket.path)
            yield mock, node, folder, bucket


def metadata(folder: Repository) -> list[str]:
    return [glob.glob(f"{folder.path}/log/*{suffix}")[0] for suffix in (".run", "/history", "/notes")]
