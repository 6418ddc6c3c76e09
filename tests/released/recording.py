"""recording.py - packs the directories that a release has written, and notes what each of them holds."""
import glob
import json
import os
import pathlib
import re
import subprocess
from typing import Any

from harness.big_keys import Command, pour
from harness.server import Server

FAR_MS = 4102444800000          # 2100-01-01
LIBRARY = "#!lua name=shop\nredis.register_function('hello', function() return 'hi' end)"


def small_keys(prefix: str, turn: int) -> list[Command]:
    """Creates or changes a key of every type."""
    return [("SET", prefix + "string", turn, "PXAT", FAR_MS), ("RPUSH", prefix + "list", turn), ("SADD", prefix + "set", turn),
            ("HSET", prefix + "hash", turn, "v"), ("ZADD", prefix + "zset", turn, turn), ("XADD", prefix + "stream", f"{turn}-1", "f", "v"),
            ("JSON.SET", prefix + "json", "$", f"[{turn}]"), ("BF.ADD", prefix + "bloom", turn), ("CF.ADD", prefix + "cuckoo", turn)]


def run(server: Server, *commands: Command) -> None:
    with server.connect() as c:
        pour(c, commands)


def standalone() -> Server:
    """A server that starts from a configuration file in its directory."""
    return Server(cluster=True, cluster_enabled="no", enable_debug_command="yes")


def write_json(path: str, value: object) -> None:
    text = json.dumps(value, indent=1, sort_keys=True)
    pathlib.Path(path).write_text(re.sub(r"\[\n[^\[\]{}]*\]", lambda words: json.dumps(json.loads(words[0])), text) + "\n")


class Recording:
    """The directories of one release, and what each of them holds."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.contents: dict[str, Any] = {}
        os.makedirs(os.path.join(folder, "data"))

    def add(self, name: str, directory: str, **contents: object) -> None:
        self.contents[name] = contents
        for path in map(pathlib.Path, glob.glob(directory + "/node.conf") + glob.glob(directory + "/store/OPTIONS-*")):
            path.write_text(path.read_text().replace(directory, "."))
        subprocess.run(["tar", "-C", directory, "--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner",
                        "--exclude=server.log", "--exclude=store/LOG*", "-cJf", f"{self.folder}/data/{name}.tar.xz", "."], check=True)
