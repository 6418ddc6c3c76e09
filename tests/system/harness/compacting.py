"""compacting.py - puts incompressible values into a store's files, and waits until their space is free again."""
import os
import random
from typing import Any, Sequence

from harness.resp import Connection
from harness.runner import equal, skip, true
from harness.seed import seed_of
from harness.server import Server, subject_is_redis, wait_until

MB = 1 << 20
VALUES, VALUE_BYTES = 3000, 4000


def cairn(**options: Any) -> Server:
    if subject_is_redis():
        skip("Redis has no files to compact")
    return Server(enable_debug_command="yes", **options)


def pour(c: Connection, commands: Sequence[Sequence[object]]) -> None:
    for first in range(0, len(commands), 200):
        equal([reply for reply in c.pipeline(commands[first:first + 200]) if reply[0] == "-"], [], "errors")


def values(count: int = VALUES) -> list[bytes]:
    """They cannot be compressed, and have 12 MB by default."""
    rng = random.Random(seed_of(1))
    return [rng.randbytes(VALUE_BYTES) for _ in range(count)]


def file_bytes(server: Server) -> int:
    total = 0
    for entry in os.scandir(os.path.join(server.folder, "store")):
        try:
            total += entry.stat().st_size if entry.name.endswith(".sst") else 0
        except FileNotFoundError:
            pass
    return total


def to_disk(server: Server, c: Connection) -> None:
    c.must("DEBUG", "DRAIN")
    c.must("DEBUG", "EVICT")
    true(file_bytes(server) > VALUES * VALUE_BYTES, f"only {file_bytes(server)} bytes are in files")


def await_shrinking(server: Server, what: str, below: int = 2 * MB) -> None:
    try:
        wait_until(lambda: file_bytes(server) < below, 60, f"the space of {what} is free")
    except AssertionError as failure:
        raise AssertionError(f"{failure}: {file_bytes(server)} bytes, {server.info('keyspace')}\n{server.log_tail()}") from None


def await_end(server: Server) -> dict[str, str]:
    wait_until(lambda: server.info("persistence")["compaction_in_progress"] == "0", 60, "the compaction has ended")
    return dict(server.info("persistence"))
