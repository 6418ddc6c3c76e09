"""on_disk.py - moves keys out of memory, counts the blocks that are read for them, and compares the replies with those of Redis."""
from harness.big_keys import Command
from harness.runner import equal, skip
from harness.server import Server, must, subject_is_redis

OPTIONS = {"maxmemory": "16mb", "enable_debug_command": "yes", "loglevel": "verbose"}
MONTH = 2592000


def blocks_read(server: Server) -> int:
    info = server.info("cairn")
    return int(info["store_cache_hits"]) + int(info["store_cache_misses"])


def need_cairn() -> None:
    if subject_is_redis():
        skip("it looks at Cairn's files")


def same_replies(server: Server, reference: Server, commands: list[Command]) -> None:
    with server.connect() as c, reference.connect() as r:
        for command, got, wanted in zip(commands, c.pipeline(commands), r.pipeline(commands)):
            equal(got, wanted, str(command[:6]))


def to_disk(*nodes: Server) -> None:
    for node in nodes:
        must(node, "DEBUG", "DRAIN")
        must(node, "DEBUG", "EVICT")
