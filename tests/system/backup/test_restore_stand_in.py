"""A promoted replica's archive stands in for its master's only for the time in which it had every acknowledged write."""
import contextlib
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from harness.cluster_tool import tool
from harness.group import UNREACHABLE
from harness.in_sync import ask, field, wait_in_sync
from harness.netns import Network
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.restore_verdicts import keys, refused
from harness.restoring import now
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until
from harness.snapshots import Repository, archived, archiving
from harness.threads import thread_stopped


@test("a promoted replica that was cut off does not stand in for the last moments of its master")
def _() -> None:
    repository = Repository()
    with Server() as old, Server(**archiving(repository)) as new:
        follow(new, old)
        repository.backup(old)
        must(old, "SET", "a", 1)
        received = now()
        must(old, "SET", "b", 1)
        wait_caught_up(new, old)
        new.stop()
        must(old, "SET", "lost", 1)
        moment = now()
        old.kill()
        must(new.start(), "REPLICAOF", "NO", "ONE")
        archived(new)
    equal(keys(repository, f"--until={received}"), "a")
    refused(repository, "may not have received", f"--until={moment}")


def lose_master(old: Server, new: Server, fall_behind: Callable[[], None], come_back: Callable[[], None]) -> tuple[Repository, str]:
    """Kills a master that has not archived, and promotes its replica. Returns the moment before the kill."""
    repository = Repository()
    must(new, "CONFIG", "SET", "archive-repository", repository.path, "archive-interval", 1)
    wait_linked(new)
    repository.backup(old)
    must(old, "SET", "a", 1)
    wait_caught_up(new, old)
    fall_behind()
    moment = now()
    old.kill()
    come_back()
    wait_until(lambda: new.info("replication")["master_link_status"] == "down", 60, "the link ends")
    must(new, "REPLICAOF", "NO", "ONE")
    archived(new)
    return repository, f"--until={moment}"


@test("a promoted replica stands in for the last moments of a killed master if it was waiting for writes")
def _() -> None:
    with Server() as old, Server() as new:
        follow(new, old)
        repository, until = lose_master(old, new, lambda: time.sleep(1), lambda: None)
    equal(keys(repository, until), "a")


@test("a promoted replica does not stand in for the last moments of a killed master if it was lagging")
def _() -> None:
    def fall_behind() -> None:
        new.pause()
        for _ in range(300):
            must(old, "SET", "large", "x" * 100000)
        must(old, "SET", "lost", 1)

    with Server() as old, Server() as new:
        follow(new, old)
        repository, until = lose_master(old, new, fall_behind, new.resume)
    refused(repository, "may not have received", until)


@test("a restore to the time after a master was killed under load has every acknowledged write, or is refused")
def _() -> None:
    acknowledged, outage = [], []

    def count() -> None:
        with contextlib.suppress(*UNREACHABLE), old.connect() as c:
            while True:
                acknowledged.append(c.must("INCR", "counter"))

    def begin_load() -> None:
        pool.submit(count)
        wait_until(lambda: len(acknowledged) > 100, 60, "the master takes writes")

    with ThreadPoolExecutor() as pool, Server() as old, Server() as new:
        follow(new, old)
        repository, _ = lose_master(old, new, begin_load, lambda: outage.append(f"--until={now()}"))
    with Server() as target:
        restore = repository.start("restore", "--into-empty", f"--port={target.port}", *outage, "latest")
        errors = restore.communicate()[1]
        if restore.returncode == 0:
            true(int(ask(target, "GET", "counter")) >= acknowledged[-1], "the restore has the last write")
        else:
            true("may not have received" in errors, errors)


@test("a promoted replica does not stand in for an idle master that has acknowledged one more write and was killed before it sent it")
def _() -> None:
    def write_and_die() -> None:
        time.sleep(1)  # the master says that it is idle
        with thread_stopped(old, "repl-feed"):
            must(old, "SET", "lost", 1)
            moments.append(now())
            old.process.kill()

    moments: list[str] = []
    with Server() as old, Server() as new:
        follow(new, old)
        repository, _ = lose_master(old, new, write_and_die, lambda: None)
    refused(repository, "may not have received", f"--until={moments[0]}")


@test("a promoted replica does not stand in for a master that has dropped it, or was restarted, and has taken a write before it died")
def _() -> None:
    for disconnect in (lambda: must(old, "CLIENT", "KILL", "TYPE", "replica"), lambda: old.restart(kill=True)):
        def lose_write(disconnect: Callable[[], object] = disconnect) -> None:
            time.sleep(0.5)  # the master says that it is idle
            new.pause()
            disconnect()
            must(old, "SET", "lost", 1)

        with Server() as old, Server() as new:
            follow(new, old)
            repository, until = lose_master(old, new, lose_write, new.resume)
        refused(repository, "may not have received", until)


@test("outside a cluster, a synchronous replica does not stand in for a master that has gone on alone")
def _() -> None:
    def go_on_alone() -> None:
        wait_in_sync(old, new)
        must(new, "CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")
        must(new, "CLIENT", "KILL", "TYPE", "master")
        must(old, "SYNCSET", "RESET")
        must(old, "SET", "lost", 1)

    with Server(sync_replication="yes") as old, Server(sync_replication="yes") as new:
        follow(new, old)
        repository, until = lose_master(old, new, go_on_alone, lambda: None)
    refused(repository, "may not have received", until)


@test("a cluster's replica does not stand in for a master that has run again between two of its attempts to connect")
def _() -> None:
    repository = Repository()
    with Server(cluster=True) as master, Server(cluster=True) as replica:
        tool("create", master.address, replica.address, "--shards", 1, "--copies", 2, "--force")
        master, replica = sorted((master, replica), key=lambda node: field(node, "role"))
        repository.backup(master)
        for node in (master, replica):  # the master forgets this at its restart, so its write is not archived
            must(node, "CONFIG", "SET", "archive-repository", repository.path, "archive-interval", 1)
        archived(master)
        master.kill()
        wait_until(lambda: "refused" in replica.log_tail(5), 60, "an attempt to connect fails")
        with thread_stopped(replica, "repl-link"):
            master.start()
            wait_until(lambda: ask(master, "SET", "lost", 1) == "OK", 60, "the master serves", 0.01)
            moment = now()
            master.kill()
        must(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
        archived(replica)
    refused(repository, "may not have received", f"--until={moment}")


@test("a replica that is promoted just after a partition stands in for its idle master until then, and no longer")
def _() -> None:
    def received_bytes() -> int:
        return int(new.info("stats")["total_net_repl_input_bytes"])

    repository = Repository()
    with Network(2) as net:
        old, new = net.servers(cluster_enabled="no", archive_repository=repository.path, archive_interval=3600)
        with old, new, old.namespace.inside():
            must(new, "REPLICAOF", old.host, old.port)
            wait_linked(new)
            repository.backup(old)
            must(old, "SET", "a", 1)
            wait_caught_up(new, old)
            idle, before = now(), received_bytes()
            wait_until(lambda: received_bytes() > before + 120, 60, "the master sends its time twice")
            net.partition([old], [new])
            must(old, "SET", "lost", 1)
            cut_off = now()
            old.kill()
            must(new, "REPLICAOF", "NO", "ONE")
            must(new, "CONFIG", "SET", "archive-interval", 1)
            archived(new)
    equal(keys(repository, f"--until={idle}"), "a")
    refused(repository, "may not have received", f"--until={cut_off}")


@test("a promoted replica does not stand in for a killed master whose connection was reset after a partition")
def _() -> None:
    def fall_behind() -> None:
        net.partition([old], [new])
        must(old, "SET", "lost", 1)
        time.sleep(2.5)
        old.kill()
        wait_until(lambda: "FIN-WAIT" not in subprocess.check_output(["ss", "-tn"], text=True), 60, "its kernel forgets the link", 0.2)

    with Network(2) as net:
        old, new = net.servers(cluster_enabled="no")
        with old, new, old.namespace.inside():
            with open("/proc/sys/net/ipv4/tcp_orphan_retries", "w") as setting:
                setting.write("1")
            must(new, "REPLICAOF", old.host, old.port)
            repository, until = lose_master(old, new, fall_behind, net.heal)
    refused(repository, "may not have received", until)
