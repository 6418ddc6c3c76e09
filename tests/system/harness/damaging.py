"""damaging.py - damages known values in a node's files, and runs the scrub and the salvage."""
import glob
import os
import random
from typing import Any

from harness.server import Server, wait_until

KEYS = [f"key{i}" for i in range(3000)]
OPTIONS: dict[str, Any] = {"enable_debug_command": "yes", "scrub_rate": 0}


def value_of(key: str) -> bytes:
    return f"<{key}>".encode() + random.Random(key).randbytes(100)


def must(node: Server, *words: object) -> Any:
    with node.connect() as c:
        return c.must(*words)


def fill(node: Server) -> None:
    with node.connect() as c:
        c.pipeline([("SET", key, value_of(key)) for key in KEYS])


def field(node: Server, name: str) -> str:
    return str(node.info().get(name))


def flip(node: Server, pattern: str, text: bytes) -> None:
    """Changes the last byte of the text, in the newest file that has it."""
    for path in sorted(glob.glob(os.path.join(node.folder, pattern)), reverse=True):
        with open(path, "r+b") as f:
            at = f.read().find(text)
            if at >= 0:
                f.seek(at + len(text) - 1)
                f.write(bytes([text[-1] ^ 0x55]))
                return
    raise AssertionError(f"no file has {text!r}")


def scrub(node: Server) -> str:
    before = int(field(node, "scrubs"))
    must(node, "INTEGRITY", "SCRUB")
    wait_until(lambda: int(field(node, "scrubs")) > before and field(node, "scrub_in_progress") == "0", 30, "the scrub ends")
    return field(node, "scrub_last_status")


def salvage(node: Server, *words: str) -> tuple[set[str], dict[bytes, Any]]:
    reply = must(node, "INTEGRITY", *words)
    figures = dict(zip(reply[::2], reply[1::2]))
    return {name.decode() for _, name in figures[b"keys"]}, figures
