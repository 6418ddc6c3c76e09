"""Steps that the tests of complete restores share: writing in a region, losing it, and asking what a restore gives."""
import time

from harness.in_sync import ask
from harness.regions import Regions
from harness.restoring import restored_content
from harness.runner import equal, true
from harness.server import Server, temporary_folder, wait_until
from harness.snapshots import Repository


def write(r: Regions, key: str) -> None:
    wait_until(lambda: any(ask(node, "SET", key, 1) == "OK" for node in r.masters()), 60, f"a master takes {key}")


def wait_archived(r: Regions, *others: Server) -> None:
    """The log of a master with a standby never rests, so only the time tells what is archived."""
    began = time.time()

    def is_done(node: Server) -> bool:
        end = max(int(node.info("replication")["master_repl_offset"]), 1)
        asked, info = time.time(), node.info("archive")
        has_archived = int(info["archive_lag_bytes"]) < end     # until then, the seconds count from the start of the first round
        return has_archived and asked - began - 1 >= int(info["archive_lag_seconds"]) >= 0

    for node in (*r.masters(), *others):
        wait_until(lambda: is_done(node), 60, "a round", 0.2)


def keys(repository: Repository, *options: str) -> str:
    return b" ".join(sorted(restored_content(repository, *options))).decode()


def refused(repository: Repository, reason: str, *options: str) -> None:
    text = repository.run("export", *options, "latest", temporary_folder() + "/dump.rdb", status=1)
    true(reason in text and "--allow-incomplete" in text, text)


def wait_restorable(node: Server, value: str) -> None:
    wait_until(lambda: node.info("archive")["archive_restorable"] == value, 60, f"archive_restorable is {value}")


def stop_standby(r: Regions) -> None:
    r.wait_caught_up()
    for node in r.standby:
        equal(node.stop(), 0)


def lose_active_region(r: Regions) -> None:
    r.kill(r.active)
    r.start(r.standby)
    r.promote()
    r.settle()
