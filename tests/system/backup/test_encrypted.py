"""An encrypted repository of backups: everything works with its key, nothing is readable without."""
import os
import random

from harness import s3
from harness.runner import equal, test, true
from harness.seed import seed
from harness.server import Server, temporary_folder, wait_until
from harness.snapshots import Encrypted, Repository, copied, digest, flipped, need_tool

SEED = seed(31)
SECRET = "a word that nobody else should read"


def fill(node: Server, count: int = 2000) -> None:
    with node.connect() as c:
        c.pipeline([("SET", f"key:{i}", f"{SECRET} {i}") for i in range(count)])


def all_files(repository: Repository) -> list[str]:
    return sorted(os.path.join(base, n) for base, _, names in os.walk(repository.path) for n in names if n != "lock")


def archived(node: Server) -> None:
    wait_until(lambda: (node.info("archive")["archive_lag_bytes"], node.info("archive")["archive_last_error"]) == ("0", ""), 60,
               "everything is archived")


@test("a backup with a key shows nothing without it, and is restored with it; its key file is made with the repository")
def _() -> None:
    need_tool()
    repository = Encrypted()
    with Server(enable_debug_command="yes") as node:
        fill(node)
        true("created a key" in repository.backup(node), "a new key")
        equal(os.stat(repository.key).st_mode & 0o777, 0o400)
        with node.connect() as c:
            c.must("SET", "new", SECRET)
            c.must("SAVE")
        text = repository.backup(node)
        true(copied(text)[0] > 0 and "created a key" not in text, text)
        for path in all_files(repository):
            with open(path, "rb") as f:
                content = f.read()
            true(all(word not in content for word in (SECRET.encode(), b"key:1", node.address.encode())), f"{path} shows something")
        true("status:ok" in repository.run("verify"), "whole")
        equal(len(repository.names()), 2)
        with node.connect() as c:
            c.must("DEL", "key:7")
        true("1 keys restored" in repository.run("restore", "--keys=key:7", f"--port={node.port}", "latest"), "a key comes back")
        wanted = digest(node)
        repository.run("prune", "--keep-last=1")
    true("status:ok" in repository.run("verify"), "whole after prune")
    with repository.restore(enable_debug_command="yes") as restored:
        equal(digest(restored), wanted)
    dump = os.path.join(temporary_folder("cairn-export"), "dump.rdb")
    repository.run("export", "latest", dump)
    true(os.path.getsize(dump) > 1000, "exported")


@test("a missing, a wrong, a damaged and a needless key are named as what they are")
def _() -> None:
    need_tool()
    repository, plain = Encrypted(), Repository()
    other, damaged = (os.path.join(temporary_folder("cairn-key"), name) for name in ("other", "damaged"))
    with open(other, "w", encoding="ascii") as f:
        f.write("ab" * 32)
    with open(damaged, "w", encoding="ascii") as f:
        f.write("ab" * 31)
    with Server() as node:
        fill(node, 10)
        repository.backup(node)
        plain.backup(node)
        for command, words in (("list", ()), ("verify", ()), ("show", ()), ("prune", ("--keep-last=1",)),
                               ("restore", ("latest", repository.path + "-x")), ("backup", (f"--port={node.port}",))):
            true("with another key" in repository.run(command, f"--key-file={other}", *words, status=1), f"{command}, another key")
            true("holds no key" in repository.run(command, f"--key-file={damaged}", *words, status=1), f"{command}, damaged")
            true("No such file" in repository.run(command, f"--key-file={other}-x", *words, status=1), f"{command}, no key file")
            without = Repository()
            without.path = repository.path
            true("is encrypted: specify its key file" in without.run(command, *words, status=1), f"{command}, no key")
        true("is not encrypted" in plain.backup(node, f"--key-file={other}", status=1), "a key for what has none")
    with open(os.path.join(plain.path, "cairn-repository"), encoding="ascii") as f:
        equal(f.read(), "cairn-repository 1\n")


@test("one flipped bit in any file of an encrypted repository is found, and never restored")
def _() -> None:
    need_tool()
    rng, repository = random.Random(SEED), Encrypted()
    with Server() as node:
        fill(node)
        repository.backup(node)
    for path in all_files(repository):
        with flipped(path, rng):
            text = repository.run("verify", status=1)
            true(any(word in text for word in ("damaged", "altered", "another key", "truncated", "later")), f"seed {SEED}, {path}: {text}")
            folder = os.path.join(temporary_folder("cairn-restored"), "data")
            repository.run("restore", "latest", folder, status=1)
            true(not os.path.exists(folder) or os.listdir(folder) == [], "nothing is left of it")
    true("status:ok" in repository.run("verify"), "whole again")


@test("a server archives its log encrypted, and nothing without the key; --until restores from it")
def _() -> None:
    need_tool()
    repository = Encrypted()
    with Server() as first:
        repository.backup(first)
    with Server(**{"archive-repository": repository.path, "archive-interval": "1", "enable_debug_command": "yes"}) as node:
        fill(node, 10)
        wait_until(lambda: "is encrypted" in node.info("archive")["archive_last_error"], 30, "it says that a key is missing")
        true(not os.path.exists(os.path.join(repository.path, "log")), "and has written nothing")
        with node.connect() as c:
            c.must("CONFIG", "SET", "archive-key-file", repository.key)
        repository.backup(node)
        fill(node)
        archived(node)
        wanted = digest(node)
    log = [path for path in all_files(repository) if f"{os.sep}log{os.sep}" in path]
    true(len(log) >= 3, str(log))
    for path in log:
        with open(path, "rb") as f:
            equal(f.read(8), b"CAIRNENC", path)
    true("status:ok" in repository.run("verify") and "LOG FROM" in repository.run("list"), "whole")
    with repository.restore("latest", "--until=latest", enable_debug_command="yes") as restored:
        equal(digest(restored), wanted)
    for path in log:
        with flipped(path, random.Random(SEED)):
            true("status:damaged" in repository.run("verify", status=1), f"seed {SEED}: a bit of {path}")
    repository.run("prune", "--keep-last=1")
    true("status:ok" in repository.run("verify"), "whole after prune")


@test("push and pull copy an encrypted repository without its key, and mix no two", seconds=240)
def _() -> None:
    need_tool()
    place = f"s3://{s3.BUCKET}/secret"
    with s3.S3() as storage, Server(enable_debug_command="yes") as node:
        repository, copy, plain = Encrypted(), Encrypted(), Repository()
        for one in (repository, copy, plain):
            one.environment = storage.environment
        fill(node)
        repository.backup(node)
        repository.run("push", place)
        copy.run("pull", place, first=True)
        copy.key = repository.key
        true("status:ok" in copy.run("verify"), "whole")
        with copy.restore(enable_debug_command="yes") as restored:
            equal(digest(restored), digest(node))
        plain.backup(node)
        true("choose another location" in plain.run("push", place, status=1), "a repository without a key into that place")
        true("not a copy of that repository" in plain.run("pull", place, status=1, first=True), "and from there into one")
        true("status:ok" in plain.run("verify"), "which is as it was")


@test("two backups that run at the same time into an encrypted repository can both be restored")
def _() -> None:
    need_tool()
    repository = Encrypted()
    with Server(enable_debug_command="yes") as node, node.connect() as c:
        repository.backup(node)
        c.pipeline([("SET", "large", os.urandom(2 << 20)), ("DEBUG", "DRAIN")])
        slow = repository.start("backup", f"--port={node.port}", "--rate=500kb")
        wait_until(lambda: os.listdir(os.path.join(repository.path, "unfinished")), 30, "the first one copies a file")
        repository.backup(node)
        equal((slow.communicate(timeout=60)[1], slow.returncode), ("", 0))
        repository.run("prune", "--keep-last=2")
        repository.run("verify")
        for name in repository.names():
            with repository.restore(name, enable_debug_command="yes") as restored:
                equal(digest(restored), digest(node))
