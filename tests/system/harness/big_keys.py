"""Helpers for tests of large keys: filling them, moving them out of memory, and checking a stopped node's folder."""
import os
import subprocess
from typing import Any, Iterable, Iterator, Sequence

from .resp import Connection
from .runner import equal
from .server import ROOT, SUBJECT, Server, temporary_folder

CHECK = os.path.join(os.path.dirname(SUBJECT), "tools", "cairn-check")
Command = Sequence[Any]
RELEASED_KEYS = {"zset": 20000, "hash": 1500, "stream": 300}  # each key is named after its type


def fill_commands(kind: str, key: str, first: int, count: int) -> Iterator[Command]:
    """Commands that add the elements number first to first + count - 1 to a key of that type."""
    for start in range(first, first + count, 1000):
        numbers = range(start, min(start + 1000, first + count))
        if kind == "zset":
            yield ("ZADD", key, *(word for i in numbers for word in (i, f"m{i}")))
        elif kind == "hash":
            yield ("HSET", key, *(word for i in numbers for word in (f"f{i}", i)))
        elif kind == "set":
            yield ("SADD", key, *(f"m{i}" for i in numbers))
        elif kind == "list":
            yield ("RPUSH", key, *(f"e{i}" for i in numbers))
        elif kind == "string":
            yield ("APPEND", key, "".join(f"{i:0100}" for i in numbers))
        else:
            yield ("EVAL", "for i = ARGV[1] + 1, ARGV[2] + 1 do redis.call('XADD', KEYS[1], i .. '-0', 'n', i) end", 1, key,
                   numbers[0], numbers[-1])


def pour(c: Connection, commands: Iterable[Command]) -> None:
    for command in commands:
        c.must(*command)


def fill_released(c: Connection) -> None:
    """What tests/released/make-large has written."""
    for kind, count in RELEASED_KEYS.items():
        pour(c, fill_commands(kind, kind, 0, count))
    pour(c, (*fill_commands("hash", "timed", 0, 600), ("HPEXPIREAT", "timed", 4102444800000, "FIELDS", 2, "f1", "f2")))


def released_folder() -> str:
    """A new copy of the folder of store format 4 that a released server made with fill_released."""
    folder: str = temporary_folder("cairn-released")
    archive = os.path.join(ROOT, "tests", "released", "large", "da27521.tar.xz")
    subprocess.run(["tar", "-xJf", archive, "-C", folder], check=True, timeout=60)
    return folder


def restart(server: Server) -> None:
    """After a clean stop every key is on disk only."""
    server.stop()
    server.start()


def check_folder(server: Server, db: int = 0) -> dict[str, int]:
    """Runs cairn-check on a stopped node, which must find nothing. Returns the row counts of one database."""
    done = subprocess.run([CHECK, "store", server.folder], capture_output=True, text=True, timeout=120, check=False)
    equal(done.returncode, 0, f"cairn-check: {done.stderr}")
    lines = [line for line in done.stdout.splitlines() if line.startswith(f"database_{db}_rows:")]
    return {name: int(value) for line in lines for name, value in (pair.split("=") for pair in line.split(":")[1].split(","))}
