"""The control file of a real server: a full disk, damage, and the way to an older version and back."""
import contextlib
import os
import pathlib
import subprocess

from harness.control import control, control_state
from harness.data_loss import CHECK, KEYS, fill, keys_of, replication, wait_refusal, wipe
from harness.disk import own_disk
from harness.lost_files import refusal
from harness.released import released_server
from harness.replicas import follow, syncs, wait_caught_up, wait_linked
from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, must, wait_until


def path_of(node: Server) -> pathlib.Path:
    return pathlib.Path(node.folder, "log", "control")


@test("the control file is updated on a disk that has no free block")
def _() -> None:
    with own_disk(64) as folder, Server() as master, Server(folder=folder, disk_free_min=0) as replica:
        fill(master)
        follow(replica, master)
        master.kill()
        wipe(master)
        with open(os.path.join(folder, "filler"), "wb", buffering=0) as filler, contextlib.suppress(OSError):
            while True:
                filler.write(bytes(1 << 20))
        equal(os.statvfs(folder).f_bavail, 0)
        master.start()
        wait_refusal(replica)
        replica.kill()
        equal(control_state(replica)["refused_replid"], replication(master, "master_replid"))


@test("a running server writes its control file again when that is deleted or emptied")
def _() -> None:
    with Server() as node:
        before, size = control_state(node), path_of(node).stat().st_size
        for damage in (os.unlink, lambda path: os.truncate(path, 0)):
            damage(path_of(node))
            wait_until(lambda: path_of(node).exists() and path_of(node).stat().st_size == size, 30, "the file is back")
            equal(control_state(node.restart(kill=True)), before)


@test("a replica does not start without its control file; after cairn-check log --fix it takes a full sync, but not from an empty master")
def _() -> None:
    with Server() as master, Server(replicaof=["127.0.0.1", master.port]) as replica:
        fill(master)
        wait_linked(replica)
        wait_caught_up(replica, master)
        log = str(path_of(replica).parent)
        for state, damage in (("missing", os.unlink), ("damaged", lambda path: os.truncate(path, 100))):
            replica.kill()
            damage(path_of(replica))
            true(f"log/control is {state}" in refusal(replica), "the start names the cause")
            true(f"log/control is {state}" in control(replica, status=1), "the tool names the cause")
            equal([subprocess.run([CHECK, "log", *words, log], capture_output=True).returncode for words in ([], ["--fix"], [])], [1, 0, 0])
            if state == "missing":
                wait_linked(replica.start())
                equal(syncs(master), (2, 0))
        shared_id = replication(master, "master_replid")
        master.kill()
        wipe(master)
        master.start()
        wait_refusal(replica.start())
        replica.restart(replicaof=None)
        own_id = replication(replica, "master_replid")
        equal([keys_of(replica), own_id == shared_id, replication(replica, "master_replid2")], [KEYS, False, shared_id])
        equal(replication(replica.restart(), "master_replid"), own_id, "the next start continues that history")


@test("a replica keeps its role through an upgrade and a downgrade, which an older version refuses until it is prepared", seconds=900)
def _() -> None:
    old = released_server()
    with Server(old) as master, Server(old, replicaof=["127.0.0.1", master.port]) as replica:
        wait_linked(replica)
        for turn, binary in enumerate((SUBJECT, old, SUBJECT), 1):
            replica.kill()
            replica.binary = binary
            if binary == old:
                true("has format 2" in refusal(replica), "the older version names the cause")
                control(replica, "--downgrade")
            equal([control_state(replica)["follows"], path_of(replica).exists()], ["1", False])
            must(master, "INCR", "turn")
            wait_linked(replica.start())
            wait_caught_up(replica, master)
            equal([int(must(replica, "GET", "turn")), syncs(master)], [turn, (1, turn)])
            equal(os.path.exists(f"{replica.folder}/replica"), binary == old)


@test("cairn-check control changes nothing while a server runs, and refuses what it does not know")
def _() -> None:
    with Server() as node:
        for words in (["--downgrade"], ["--forget", "syncset"]):
            true("another process" in control(node, *words, status=1), str(words))
        for words in (["--forget"], ["--forget", "everything"], ["--other"]):
            true("usage" in control(node, *words, status=2), str(words))
