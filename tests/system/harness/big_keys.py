"""Helpers for tests of large keys: filling them, moving them out of memory, and checking a stopped node's folder."""
import os
import subprocess
from typing import Any, Iterable, Iterator, Sequence

from .resp import Connection
from .runner import equal
from .server import SUBJECT, Server

CHECK = os.path.join(os.path.dirname(SUBJECT), "tools", "cairn-check")
Command = Sequence[Any]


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


def restart(server: Server) -> None:
    """After a clean stop every key is on disk only."""
    server.stop()
    server.start()


def check_folder(server: Server) -> dict[str, int]:
    """Runs cairn-check on a stopped node, which must find nothing. Returns the row counts of database 0."""
    done = subprocess.run([CHECK, "store", server.folder], capture_output=True, text=True, timeout=120, check=False)
    equal(done.returncode, 0, f"cairn-check: {done.stderr}")
    lines = [line for line in done.stdout.splitlines() if line.startswith("database_0_rows:")]
    return {name: int(value) for line in lines for name, value in (pair.split("=") for pair in line.split(":")[1].split(","))}
