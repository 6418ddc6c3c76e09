"""Backup repositories that a released build wrote (tests/released) stay restorable."""
import glob
import json
import os
import subprocess
from pathlib import Path
from typing import Any

from harness import released
from harness.group import Group
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder
from harness.snapshots import Repository, need_tool

ARCHIVE = os.path.join(released.FOLDER, "repositories", "c948a89")


def unpack(name: str) -> tuple[Repository, list[Any]]:
    folder, repository = temporary_folder(), Repository()
    subprocess.run(["tar", "-xJf", ARCHIVE + ".tar.xz", "-C", folder], check=True, timeout=60)
    repository.path = os.path.join(folder, name)
    with open(ARCHIVE + ".json") as f:
        return repository, json.load(f).get(name, [])


def unpack_of(release: str, name: str) -> tuple[Repository, Any]:
    repository = Repository()
    repository.path = released.unpack(name, release=release)[name]
    return repository, released.contents(release)[name]


def formats_of_notes(repository: Repository) -> set[str]:
    return {Path(path).read_text().splitlines()[0] for path in glob.glob(repository.path + "/log/*/notes")}


def check(node: Server, moment: Any) -> None:
    with node.connect() as c:
        equal(released.keys_of(c), moment["keys"], str(moment["words"]))
        equal(c.must("FCALL", "hello", 0), b"hi")


@test("a released build's plain repository of a cluster is restored to its backup and to later moments")
def _() -> None:
    need_tool()
    repository, moments = unpack("plain")
    true("status:ok" in repository.run("verify"), "it is whole")
    for moment in moments:
        with Server() as node:
            repository.run("restore", "--into-empty", f"--port={node.port}", *moment["words"])
            check(node, moment)
    text = repository.run("export", "--until=latest", "latest", os.path.join(temporary_folder(), "dump.rdb"), status=1)
    true("--added-masters" in text, f"a master that the backup lacks is not left out silently: {text}")


@test("a released build's encrypted repository is restored to its backups and through a failover, also after a prune")
def _() -> None:
    need_tool()
    repository, moments = unpack("encrypted")
    key = "--key-file=" + os.path.join(os.path.dirname(repository.path), "key")
    true("status:ok" in repository.run("verify", "--restore", key), "it is whole")
    for moment in moments:
        with repository.restore(moment["words"][-1], key, *moment["words"][:-1]) as node:
            check(node, moment)
    repository.run("prune", "--keep-last=1", key)
    with repository.restore("latest", key, "--until=latest") as node:
        check(node, moments[-1])


@test("damage that a released build backed up unnoticed in a log or a sorted file fails verify and every kind of restore")
def _() -> None:
    need_tool()
    repository, folder = unpack("damaged-log")[0], temporary_folder()
    true("in this backup is damaged" in repository.run("restore", "latest", folder, status=1), "the log does not reach its end")
    equal(os.listdir(folder), [])
    true(".log was already damaged" in repository.run("verify", status=1), "verify reads every frame")
    repository = unpack("damaged-store")[0]
    true(".sst was already damaged" in repository.run("verify", status=1), "verify reads every block")
    true(".sst was already damaged" in repository.run("restore", "latest", folder, status=1), "a folder is not made of it")
    equal(os.listdir(folder), [])
    true("could not be restored" in repository.run("verify", "--restore", status=1), "the drill reads every block")
    with Server() as node:
        for words in (["--into-empty"], ["--keys=*:*"]):
            repository.run("restore", *words, f"--port={node.port}", "latest", status=1)


@test("a released build's backup of store format 6 is restored with all its databases")
def _() -> None:
    need_tool()
    repository, contents = unpack_of(released.RELEASED_0_6, "format-6-backup")
    true("status:ok" in repository.run("verify"), "it is whole")
    node = repository.restore()
    equal(released.store_format(node.folder), 6)
    with node:
        equal(released.databases_of(node), contents["databases"])


@test("a released build's repository of a synchronous cluster is restored to its backup, and through a failover and a slot migration")
def _() -> None:
    need_tool()
    repository, contents = unpack_of(released.RELEASED_0_6, "sync-backup")
    true("status:ok" in repository.run("verify"), "it is whole")
    equal(len(contents["moments"]), 2)
    for moment in contents["moments"]:
        with Server() as node:
            repository.run("restore", "--into-empty", f"--port={node.port}", *moment["words"])
            check(node, moment)


@test("a released build's backup of store format 8 is restored with its paged JSON and its expiring fields")
def _() -> None:
    need_tool()
    repository, contents = unpack_of(released.RELEASED_0_8, "format-8-backup")
    true("status:ok" in repository.run("verify"), "it is whole")
    node = repository.restore()
    equal(released.store_format(node.folder), 8)
    with node:
        equal(released.databases_of(node), contents["databases"])


@test("a released build's repository of a replica group is restored with its users, to its backup and through a failover")
def _() -> None:
    need_tool()
    repository, contents = unpack_of(released.RELEASED_0_8, "group-backup")
    equal((formats_of_notes(repository), len(contents["moments"])), ({"cairn-notes 2"}, 3))
    true("status:ok" in repository.run("verify"), "it is whole")
    for moment in contents["moments"]:
        with repository.restore(moment["words"][-1], *moment["words"][:-1]) as node:
            check(node, moment)
    with Group(witnesses=1, start=False) as group:
        repository.run("restore", *contents["moments"][-1]["words"], group.nodes[0].folder)
        check(master := group.start(), contents["moments"][-1])
        equal(must(master, "AUTH", "reader", "secret"), b"OK")


@test("a released build's repository of a cluster in two regions is restored to its backup and through a switchover")
def _() -> None:
    need_tool()
    repository, contents = unpack_of(released.RELEASED_0_8, "region-backup")
    equal((formats_of_notes(repository), len(contents["moments"])), ({"cairn-notes 3"}, 3))
    true("status:ok" in repository.run("verify"), "it is whole")
    for moment in contents["moments"]:
        with Server() as node:
            repository.run("restore", "--into-empty", f"--port={node.port}", *moment["words"])
            check(node, moment)
