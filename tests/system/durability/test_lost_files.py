"""Files of a data directory are deleted or emptied, as cleanup jobs do it. The node keeps what it can, and hides no loss."""
import contextlib
import os
import pathlib
import time
from typing import Any

from harness.big_keys import CHECK, check_folder
from harness.control import control, control_state
from harness.in_sync import pair, wait_in_sync
from harness.lost_files import KEYS, refusal, shell, write
from harness.on_disk import need_cairn
from harness.replicas import follow, wait_caught_up
from harness.runner import equal, skip, test, true
from harness.server import Server, must, wait_until
from harness.snapshots import Repository

OPTIONS: dict[str, Any] = {"wal_segment_bytes": 65536}


@test("a stopped node starts without log segments whose changes are all in the store, after --fix if none is left")
def _() -> None:
    for damage in ("rm $(ls log/*.log | head -2)", "truncate -s0 $(ls log/*.log | head -1)", "rm log/*.log", "truncate -s0 log/*.log"):
        with Server(**OPTIONS) as node:
            write(node, "a")
            history = node.info("replication")["master_replid"]
            node.stop()
            shell(node, damage)
            if "head" not in damage:
                true("cairn-check log --fix" in refusal(node), damage)
                shell(node, f"'{CHECK}' log --fix log 2>&1 | grep -c 'take a backup' >/dev/null")
            write(node.start(), "b")
            true("log_beginning_lost" in node.log_tail(20), damage)
            equal([must(node.restart(kill=True), "DBSIZE"), node.info("replication")["master_replid"] == history],
                  [2 * KEYS, "head" in damage], damage)
            node.stop()
            check_folder(node)


@test("a node refuses to start without log that its store needs, and starts when the files are back")
def _() -> None:
    for lost, kill in (("$(ls log/*.log | head -1)", True), ("log/*.log", True), ("log/*.log", False), ("log/*", True)):
        with Server(**OPTIONS) as node:
            write(node, "a")
            history = node.info("replication")["master_replid"]
            if not kill:
                with node.connect() as c:
                    c.send("SHUTDOWN", "NOSAVE")
                    wait_until(lambda: node.process.poll() is not None, 60, "the node has stopped")
            node.kill()
            pathlib.Path(node.folder, "aside").mkdir()
            shell(node, f"mv {lost} aside")
            for _attempt in range(2):
                true("log" in refusal(node), lost)
            shell(node, "mv aside/* log")
            equal([must(node.start(), "DBSIZE"), node.info("replication")["master_replid"]], [KEYS, history], lost)


@test("after kill -9, a start and cairn-check notice that the newest segment is gone, until it is back or --fix gives it up")
def _() -> None:
    for damage, fsync in (("rm", "no"), ("truncate -s0", "everysec"), ("truncate -s20", "always")):
        with Server(appendfsync=fsync, **OPTIONS) as node:
            write(node, "a")
            node.kill()
            newest = max(pathlib.Path(node.folder).glob("log/*.log"))
            content = newest.read_bytes()
            shell(node, f"{damage} log/{newest.name}")
            for _attempt in range(2):
                true(f"/{newest.name}, at position" in refusal(node), damage)
            shell(node, f"'{CHECK}' log log >report 2>&1 || grep -q 'newest segment' report; grep -q status:damaged report")
            newest.write_bytes(content)
            shell(node, f"'{CHECK}' log log >report")
            equal(must(node.start(), "DBSIZE"), KEYS, damage)
            write(node, "b")
            node.kill()
            shell(node, f"{damage} $(ls log/*.log | tail -1); '{CHECK}' log --fix log >report")
            true(KEYS < must(node.start().restart(kill=True), "DBSIZE") < 2 * KEYS, damage)


LOG_MISHAPS = ("rm log/*.log", "truncate -s0 log/*.log", "rm $(ls log/*.log | sed -n 2p)", "for f in log/*.log; do cp $f x; mv x $f; done")


@test("a running master or replica that loses its log saves its data in the store, and survives kill -9 afterwards")
def _() -> None:
    for damage in LOG_MISHAPS[:-1]:                       # a replaced file is harmless if the next write begins a new segment
        with Server(**OPTIONS) as master, Server(replicaof=["127.0.0.1", master.port], **OPTIONS) as replica:
            wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 60, "the replica is online")
            for count, node in enumerate((replica, master), 1):
                write(master, f"{count}:")
                wait_caught_up(replica, master)
                shell(node, damage)
                must(master, "SET", count, 1)
                wait_caught_up(replica, master)
                wait_until(lambda: "log_damaged" in node.log_tail(99), 30, f"{damage} is noticed")
                time.sleep(2)                             # until the node has looked at all segments
                wait_until(lambda: node.info("integrity")["damaged"] == "0", 30, f"{damage} is repaired")
                equal(must(node.restart(kill=True), "DBSIZE"), count * (KEYS + 1), damage)


@test("a node that is stopped directly after it has lost its log starts with all its data")
def _() -> None:
    for damage in LOG_MISHAPS:
        with Server(**OPTIONS) as node:
            write(node, "a")
            shell(node, damage)
            write(node, "b")
            equal([node.stop(), must(node.start(), "DBSIZE")], [0, 2 * KEYS], damage)


@test("a running node reports deleted files of its store by itself and in a scrub, and stops with status 1", seconds=300)
def _() -> None:
    mishaps = ("rm store/CURRENT", "rm store/MANIFEST-*", "truncate -s0 store/MANIFEST-*", "rm $(ls -S store/*.sst | head -1)")
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(Server()) for _ in mishaps]
        for node, damage in zip(nodes, mishaps):
            write(node, "a")
            shell(node.restart(), damage)
        for node, damage in zip(nodes, mishaps):
            wait_until(lambda: node.info("integrity")["damaged"] == "1", 120, f"{damage} is noticed", step=0.5)
            must(node, "INTEGRITY", "SCRUB")
            wait_until(lambda: node.info("integrity")["scrub_last_status"] == "damaged", 30, f"the scrub finds {damage}")
            equal(node.stop(), 1, damage)


@test("a backup fails if a file of the store has been emptied")
def _() -> None:
    with Server() as node:
        write(node, "a")
        shell(node.restart(), "truncate -s0 $(ls -S store/*.sst | head -1)")
        true("damaged" in Repository().backup(node, status=1), "the cause")
        node.kill()


@test("a replica keeps its data when its master comes back with only an old dump, and a store with imported keys cannot be lost silently")
def _() -> None:
    with Server() as master, Server() as replica:
        follow(replica, master)
        write(master, "a")
        must(master, "SAVE")
        write(master, "b")
        wait_caught_up(replica, master)
        master.stop()
        shell(master, "rm -r log store")
        master.start()
        wait_until(lambda: "came back empty" in replica.info("replication").get("master_link_last_error", ""), 30, "the replica refuses")
        equal([must(master.restart(kill=True), "DBSIZE"), must(replica, "DBSIZE")], [KEYS, 2 * KEYS])
        master.stop()
        shell(master, "rm -r store")
        true("do not belong together" in refusal(master), "the cause")


@test("a start that is refused for missing files does not begin to import an old dump, which would delete them when they are back")
def _() -> None:
    with Server() as node:
        must(node, "SAVE")
        write(node, "a")
        node.stop()
        shell(node, "mkdir aside; mv store log/*.log aside")
        for _attempt in range(2):
            true("no segment holds it" in refusal(node), "the cause")
        shell(node, "mv aside/store .; mv aside/* log")
        equal(must(node.start(), "DBSIZE"), KEYS)


@test("an idle node survives the loss of its whole log folder, and then of its new, empty segment")
def _() -> None:
    with Server() as node:
        write(node, "a")
        for damage in ("mv log gone", "rm log/*.log", "truncate -s0 log/*.log"):
            shell(node, damage)
            wait_until(lambda: any(path.stat().st_size for path in pathlib.Path(node.folder).glob("log/*.log")) and
                       pathlib.Path(node.folder, "log/history").exists(), 30, f"{damage} is repaired")
        write(node, "b")
        true(pathlib.Path(node.folder, "log/newest-segment").exists(), "the next loss would be noticed")
        equal(must(node.restart(kill=True), "DBSIZE"), 2 * KEYS)


@test("a replica keeps its data although its emptied master has taken writes and restarted before they meet")
def _() -> None:
    for damage in ("rm -r ./*", "rm -r log store"):
        with Server() as master, Server(replicaof=["127.0.0.1", master.port]) as replica:
            write(master, "a")
            must(master, "SAVE")
            write(master, "b")
            wait_caught_up(replica, master)
            replica.stop()
            master.stop()
            shell(master, damage)
            must(master.start(), "SET", "new", 1)
            master.restart(kill=True)
            replica.start()
            wait_until(lambda: "came back empty" in replica.info("replication").get("master_link_last_error", ""), 30, damage)
            equal(must(replica, "DBSIZE"), 2 * KEYS, damage)
            follow(replica, master)
            with master.connect() as c:
                equal(c.pipeline([("SET", "new", 2), ("WAIT", 1, 30000)])[1], (":", 1), damage)
            equal(master.restart().info("replication")["started_empty"], "0", damage)


@test("a synchronous master refuses to start without its syncset file, until it is back or the operator gives up the set")
def _() -> None:
    need_cairn()
    with pair() as (master, replica):
        write(master, "a")
        master.kill()
        shell(master, "mv syncset aside")
        true("syncset is missing" in refusal(master), "the cause")
        shell(master, "mv aside syncset")
        wait_in_sync(master.start(), replica)
        master.kill()
        replica.kill()
        shell(replica, "rm syncset")
        equal(replica.start().info("replication")["role"], "slave")
        shell(master, "rm syncset")
        control(master, "--forget", "syncset")
        wait_in_sync(master.start(), replica)
        equal(must(master, "DBSIZE"), KEYS)


@test("neither cairn-check log --fix nor a second server touches the log of a running node, even without the lock files")
def _() -> None:
    with Server() as node:
        write(node, "a")
        for damage in ("true", "rm cairn.lock store/LOCK"):
            shell(node, damage)
            shell(node, f"if '{CHECK}' log --fix log >report 2>&1; then exit 1; fi; grep -q 'another process' report")
        shell(node, "touch cairn.import")                 # as during an import, whose data a start discards
        true("another process" in refusal(Server(folder=node.folder)), "the cause")
        shell(node, "rm cairn.import")
        equal(must(node.restart(kill=True), "DBSIZE"), KEYS)


@test("a new log does not inherit the copy id of the one that was deleted")
def _() -> None:
    need_cairn()
    with Server(cluster=True) as node:
        before = control_state(node)["copy_id"]
        node.stop()
        shell(node, "rm -r store log/history log/*.log")
        node.start()
        true(control_state(node)["copy_id"] != before, "the node would pass for a copy that still has its data")


@test("a manifest that cannot be read fails the scrub and the stop")
def _() -> None:
    with Server() as node:
        write(node, "a")
        shell(node, "rm store/CURRENT; mkdir store/CURRENT")
        must(node, "INTEGRITY", "SCRUB")
        wait_until(lambda: node.info("integrity")["scrub_last_status"] == "failed", 30, "the scrub has failed")
        equal(node.stop(), 1)


@test("the files that root creates with cairn-check log --fix belong to the owner of the log")
def _() -> None:
    if os.geteuid() != 0:
        skip("it needs root")
    with Server() as node:
        write(node, "a")
        node.stop()
        shell(node, f"rm log/*.log; chown -R 65534 log; '{CHECK}' log --fix log >report 2>&1")
        equal({path.stat().st_uid for path in pathlib.Path(node.folder).glob("log/*")}, {65534})
