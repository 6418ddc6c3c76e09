"""searching.py - searches the archived log with `cairn-snapshot log`."""
from typing import NamedTuple

from harness.runner import equal
from harness.snapshots import Repository


class Line(NamedTuple):
    time: str
    entry: str
    owner: str
    db: str
    command: str


def search(repository: Repository, *options: str) -> list[Line]:
    process = repository.start("log", *options)
    out, errors = process.communicate(timeout=120)
    equal(process.returncode, 0, errors)
    return [Line(*line.split(None, 4)) for line in out.splitlines()[1:]]


def commands(repository: Repository, *options: str) -> list[str]:
    return [line.command for line in search(repository, *options)]
