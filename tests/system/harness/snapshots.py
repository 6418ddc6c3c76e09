"""snapshots.py - cairn-snapshot, run as people run it, on repositories in folders of their own."""
import contextlib
import ctypes
import os
import random
import re
import subprocess
import threading
import time
from datetime import datetime, timezone
from typing import Iterator, Optional

from harness.cluster import Cluster
from harness.resp import ConnectionLost
from harness.runner import skip
from harness.server import SUBJECT, Server, must, subject_is_redis, temporary_folder, wait_until

TOOL = os.path.join(os.path.dirname(SUBJECT), "tools", "cairn-snapshot")


def need_tool() -> None:
    if subject_is_redis() or not os.path.exists(TOOL):
        skip("there is no cairn-snapshot beside the server under test")


class Repository:
    def __init__(self) -> None:
        self.path = os.path.join(temporary_folder("cairn-repository"), "backups")
        self.environment: dict[str, str] = {}

    def start(self, command: str, *words: object, password: Optional[str] = None,
              first: bool = False) -> "subprocess.Popen[str]":
        """words: options and what stands behind the repository; before it if `first`."""
        options = [str(w) for w in words if str(w).startswith("-")]
        others = [str(w) for w in words if not str(w).startswith("-")]
        environment = {k: v for k, v in os.environ.items() if k != "REDISCLI_AUTH"} | self.environment
        others = [*others, self.path] if first else [self.path, *others]
        if password is not None:
            environment["REDISCLI_AUTH"] = password
        return subprocess.Popen([TOOL, command, *options, *others], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                text=True, env=environment)

    def run(self, command: str, *words: object, status: int = 0, seconds: float = 240, password: Optional[str] = None,
            first: bool = False) -> str:
        """What it wrote. An exit status that is not the wanted one raises."""
        process = self.start(command, *words, password=password, first=first)
        out, errors = process.communicate(timeout=seconds)
        if process.returncode != status:
            raise AssertionError(f"cairn-snapshot {command} ended with {process.returncode}, not {status}:\n{out}{errors}")
        return out + errors

    def backup(self, node: Server, *options: object, **how: object) -> str:
        return self.run("backup", f"--port={node.port}", *options, **how)  # type: ignore[arg-type]

    def names(self) -> list[str]:
        return [line.split()[0] for line in self.run("list").split("\n\n")[0].splitlines()[1:]]

    def files(self) -> list[str]:
        """The files of nodes, by path."""
        return sorted(os.path.join(base, n) for base, _, names in os.walk(os.path.join(self.path, "files")) for n in names)

    def restore(self, name: str = "latest", *options: object, **server: object) -> Server:
        """A server that is not started yet, with the data folder that was restored."""
        node = Server(**server)                                            # type: ignore[arg-type]
        self.run("restore", *options, name, os.path.join(node.folder, "data"))
        node.folder = os.path.join(node.folder, "data")
        return node


def contents(file: bytes) -> bytes:
    """What a file holds: for a sealed segment of the log (persistence/README.md) its header and what follows it, decompressed."""
    if not file.startswith(b"CAIRNZST"):
        return file
    head, frame = file[:64], file[64:]
    raw = ctypes.create_string_buffer(min(int.from_bytes(head[48:56], "little"), 1 << 28))
    size = ctypes.CDLL("libzstd.so.1").ZSTD_decompress(raw, ctypes.c_size_t(len(raw)), frame, ctypes.c_size_t(len(frame)))
    return head + raw.raw[:size] if size >= 0 else file


@contextlib.contextmanager
def flipped(path: str, rng: random.Random) -> Iterator[None]:
    """One bit of the file is another one for a while. It is a bit that matters: a zstd frame has some that change nothing in it."""
    with open(path, "r+b") as f:
        whole = changed = f.read()
        while contents(changed) == contents(whole):
            at, bit = rng.randrange(len(whole)), 1 << rng.randrange(8)
            changed = whole[:at] + bytes([whole[at] ^ bit]) + whole[at + 1:]
        for file in (changed, whole):
            f.seek(at)
            f.write(file[at:at + 1])
            f.flush()
            if file is changed:
                yield


def copied(text: str) -> tuple[int, int]:
    """How many files a backup copied, and how many were there."""
    found = re.search(r"copied (\d+) files .*?, (\d+) \(.*were there", text)
    if found is None:
        raise AssertionError(f"no figures in {text!r}")
    return int(found[1]), int(found[2])


def utc(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, timezone.utc).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]


def archived(*nodes: Server) -> None:
    """Waits until the repository says of each node that it has everything that was written by now."""
    began = time.time()

    def is_done(node: Server) -> bool:
        asked, info = time.time(), node.info("archive")
        lag = int(info["archive_lag_seconds"])                    # whole seconds since the last complete round began
        return (info["archive_lag_bytes"], info["archive_last_error"]) == ("0", "") and lag >= 0 and asked - (lag + 1) >= began

    for node in nodes:
        wait_until(lambda: is_done(node), 60, "everything is archived")


def set_interval(node: Server, seconds: int) -> None:
    """Returns when the repository knows the new archive-interval."""
    must(node, "CONFIG", "SET", "archive-interval", seconds)
    wait_until(lambda: node.info("archive")["archive_settings_pending"] == "0", 60, "the round with the new interval is over")


def archiving(repository: Repository) -> dict[str, object]:
    return {"archive-repository": repository.path, "archive-interval": "1", "enable_debug_command": "yes"}


def digest(node: Server) -> object:
    with node.connect() as c:
        return c.must("DEBUG", "DIGEST")


def fill(node: Server, megabytes: int, prefix: str = "key") -> None:
    with node.connect() as c:
        for at in range(megabytes):
            c.pipeline([("SET", f"{prefix}:{at}:{i}", os.urandom(1000)) for i in range(1000)])


class Chain(threading.Thread):
    """Writes a number to one master and, once that is acknowledged, to the next: a backup may lack the end of it only."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(daemon=True)
        self.places = [(node, f"{{{cluster.tags_of(node)[0]}}}:chain") for node in cluster.nodes]
        self.number, self.stop, self.longest = 0, False, 0.0

    def run(self) -> None:
        connections = [node.connect() for node, _ in self.places]
        try:
            while not self.stop:
                self.number += 1
                for connection, (_, key) in zip(connections, self.places):
                    began = time.monotonic()
                    connection.must("SET", key, self.number)
                    self.longest = max(self.longest, time.monotonic() - began)
        except (OSError, ConnectionLost):
            pass


class Encrypted(Repository):
    """Each command names the key, but for those that only copy."""

    def __init__(self) -> None:
        super().__init__()
        self.key = os.path.join(temporary_folder("cairn-key"), "key")

    def start(self, command: str, *words: object, **how: object) -> "subprocess.Popen[str]":
        key = [] if command in ("push", "pull") or any(str(w).startswith("--key-file") for w in words) else [f"--key-file={self.key}"]
        return super().start(command, *key, *words, **how)  # type: ignore[arg-type]
