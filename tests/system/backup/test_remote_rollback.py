"""A machine is rolled back together with its repository, and then takes other writes under the same replication ID."""
import os
import shutil
from typing import Callable

from harness.in_sync import ask
from harness.pushing import segments
from harness.runner import equal, test, true
from harness.s3_mock import Mock
from harness.server import Server, temporary_folder
from harness.snapshots import Encrypted, Repository, archived, archiving, need_tool


def disk_snapshot(*folders: str) -> Callable[[], None]:
    """Returns the function that rolls back. The folders keep their inodes, so the server does not take them for a copy."""
    copies = {folder: shutil.copytree(folder, temporary_folder() + "/copy") for folder in folders}

    def roll_back() -> None:
        for folder, copy in copies.items():
            for path in [os.path.join(parent, name) for parent, _, names in os.walk(folder) for name in names]:
                os.unlink(path)
            shutil.copytree(copy, folder, dirs_exist_ok=True)
    return roll_back


def write_segments(node: Server, *keys: str) -> None:
    for key in keys:
        ask(node.start(), "SET", key, 1)
        node.stop()


@test("push and pull copy nothing between two histories of one run, whichever is longer, with and without the key")
def _() -> None:
    encrypted = Encrypted()
    for folder, key_file in ((Repository(), ""), (encrypted, encrypted.key)):
        with Mock() as mock, Server(**archiving(folder), archive_key_file=key_file) as node:
            folder.environment, place = dict(mock.environment), mock.repository().path
            keys = [[], [f"--key-file={key_file}"]] if key_file else [[]]
            folder.backup(node)
            ask(node, "SET", "common", 1)
            node.stop()
            roll_back = disk_snapshot(node.folder, folder.path)
            write_segments(node, "old", "same")
            folder.run("push", place)
            roll_back()
            wanted = dict(mock.objects)
            for key in keys:
                true("lacks the end" in (text := folder.run("push", "--delete", *key, place, status=1)), text)
            for name in ("new", "same", "more"):
                write_segments(node, name)
                own = segments(folder)
                for words in (command + key for command in (["push"], ["push", "--delete"], ["pull"]) for key in keys):
                    true("different writes" in (text := folder.run(*words, place, first=words[0] == "pull", status=1)), text)
                true(mock.objects == wanted and segments(folder) == own, "neither side has changed")
            folder.run("push", place + "-new")


@test("a restore does not continue the backup of a server that was rolled back with the log of the undone writes")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as node:
        repository.backup(node)
        archived(node)
        node.stop()
        roll_back = disk_snapshot(node.folder)
        write_segments(node, "old", "same", "more")
        roll_back()
        node.options["archive-repository"] = ""
        write_segments(node, "new", "same")
        repository.backup(node.start())
    true("different writes" in (text := repository.run("restore", "--until=all", "latest", temporary_folder(), status=1)), text)
    for words, wanted in ((["latest"], [b"new", b"same"]), ([repository.names()[0], "--until=all"], [b"more", b"old", b"same"])):
        with repository.restore(*words) as restored, restored.connect() as c:
            equal(sorted(c.must("KEYS", "*")), wanted)
