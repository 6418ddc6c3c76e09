"""Imports and exports meet files that are half copied, changed since, or not what the operator meant. None of that passes as success."""
import fcntl
import os
import pathlib

from harness.failing_call import FailingCall
from harness.lost_files import KEYS, refusal, shell, write
from harness.restoring import restored_content
from harness.runner import equal, test, true
from harness.server import Server, must, redis, temporary_folder
from harness.snapshots import Repository


def stopped_redis() -> Server:
    """Its keys are in an append-only directory."""
    source = redis().start()
    write(source, "a")
    source.stop()
    return source


@test("a repeated import notices commands that were appended to the source after the first one")
def _() -> None:
    source = stopped_redis()
    files = pathlib.Path(source.folder, "appendonlydir")
    in_place = Server(folder=source.folder)
    named = [Server(arguments=["--import", str(path)]) for path in (files, f"{files}/", files / "appendonly.aof.manifest")]
    for node in (in_place, *named):
        equal([must(node.start().restart(), "DBSIZE"), node.stop(), "has changed" in node.log_tail(99)], [KEYS, 0, False])
    with max(files.glob("*.incr.aof")).open("ab") as f:
        f.write(b"*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n")
    for node in named:
        true("is not imported" in refusal(node), node.arguments[1])
    with in_place.start():
        true("has changed since it was imported" in in_place.log_tail(99), "the warning")


@test("a first start refuses an empty dump, an empty base file and a missing manifest, and imports the copy once it is whole")
def _() -> None:
    for damage, options, cause in ((": >dump.rdb", {"appendonly": "no"}, "dump.rdb is empty"),
                                   ("truncate -s0 appendonlydir/*.rdb", {}, "not an RDB file"),
                                   ("cp whole/*.rdb dump.rdb; touch -d yesterday dump.rdb; rm appendonlydir/*.manifest", {}, "no manifest"),
                                   ("rm appendonlydir/*.manifest", {}, "no manifest")):
        source = stopped_redis()
        shell(source, f"cp -a appendonlydir whole; {damage}")
        true(cause in refusal(Server(folder=source.folder, **options)), damage)
        shell(source, "rm -rf dump.rdb appendonlydir; mv whole appendonlydir")
        with Server(folder=source.folder) as node:
            equal(must(node, "DBSIZE"), KEYS, damage)
    for damage in (": >dump.rdb", "ln -s nowhere dump.rdb"):
        node = Server(appendonly="yes")
        shell(node, damage)
        with node:
            true("starts without data" in node.log_tail(99), damage)


@test("an append-only directory that cannot be listed stops a first start, and causes a warning after its import")
def _() -> None:
    source, disk = stopped_redis(), FailingCall(pattern="opendir */appendonlydir")
    node = Server(folder=disk.folder, env=disk.env)
    shell(node, f"cp -a {source.folder}/appendonlydir .; rm appendonlydir/*.manifest")
    for disk.call in (1, 2, 3):
        with disk.failing():
            true("cannot list" in refusal(node), f"listing {disk.call}")
    shell(node, f"cp -a {source.folder}/appendonlydir .")
    node.start().stop()
    disk.call = 1
    with disk.failing(), node.start():
        equal([must(node, "DBSIZE"), "cannot tell whether" in node.log_tail(99)], [KEYS, True])


@test("export writes through a symbolic link, and replaces neither a pipe, a file of the repository nor the work of another export")
def _() -> None:
    repository = Repository()
    node = Server().start()
    write(node, "a")
    repository.backup(node)
    node.stop()
    folder = pathlib.Path(node.folder)
    shell(node, "mkfifo pipe; echo old >real; ln -s real link; echo other >real.unfinished")
    true("not a regular file" in repository.run("export", "latest", folder / "pipe", status=1), "a pipe")
    manifest = os.path.join(repository.path, "snapshots", repository.names()[0])
    true("belong to the repository" in repository.run("export", "latest", manifest, status=1), "the backup's manifest")
    with (folder / "real.unfinished").open() as other:
        fcntl.flock(other, fcntl.LOCK_EX)
        true("another export" in repository.run("export", "latest", folder / "link", status=1), "a running export")
        equal(other.read(), "other\n")
    repository.run("export", "latest", folder / "link")
    equal([(folder / "link").is_symlink(), (folder / "real").read_bytes()[:5], list(folder.glob("real.*"))], [True, b"REDIS", []])


@test("a restore into a running server works although TMPDIR is longer than the path of a socket may be")
def _() -> None:
    repository = Repository()
    with Server() as source:
        must(source, "SET", "a", 1)
        repository.backup(source)
    (scratch := pathlib.Path(temporary_folder(), "long" * 30)).mkdir()
    repository.environment = {"TMPDIR": str(scratch)}
    equal([list(restored_content(repository)), list(scratch.iterdir())], [[b"a"], []])
