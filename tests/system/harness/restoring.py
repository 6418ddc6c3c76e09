"""restoring.py - the content of a cluster, and the content that a restore of its backup gives."""
import json
import os
import time
from typing import Any

from harness import dump
from harness.server import Server, temporary_folder
from harness.snapshots import Repository, utc

KEYS = [f"key:{i}" for i in range(600)]
APART_S = 0.02                      # the log counts whole milliseconds


def masters(nodes: list[Server]) -> list[Server]:
    return [node for node in nodes if node.info("replication")["role"] == "master"]


def content(nodes: list[Server]) -> dict[bytes, object]:
    found: dict[bytes, object] = {}
    for node in masters(nodes):
        with node.connect() as c:
            found.update(dump.dump(c))
    return found


def everywhere(nodes: list[Server], commands: list[tuple[str, ...]]) -> None:
    """Each master takes the commands that are its own."""
    for node in masters(nodes):
        with node.connect() as c:
            c.pipeline(commands)


def restored_content(repository: Repository, *options: str) -> dict[bytes, object]:
    with Server() as one:
        repository.run("restore", "--into-empty", f"--port={one.port}", *options, "latest")
        return content([one])


def now() -> str:
    time.sleep(APART_S)
    moment = utc(time.time())
    time.sleep(APART_S)
    return moment


def owners(repository: Repository) -> list[dict[str, Any]]:
    return list(json.loads(repository.run("list", "--json"))["owners"])


def refusal_of_latest(repository: Repository, *options: str) -> str:
    return repository.run("restore", *options, "latest", os.path.join(temporary_folder(), "restored"), status=1)


def restored_keys(repository: Repository, *options: str) -> list[bytes]:
    return sorted(restored_content(repository, *options))
