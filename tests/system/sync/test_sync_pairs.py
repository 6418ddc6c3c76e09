"""Synchronous replication outside a cluster: the set grows by itself, and only the operator makes it smaller."""
import contextlib
import os
import shutil
import socket
import time

from harness.in_sync import PATIENT_MS, Appender, ask, field, impatient, pair, wait_field, wait_in_sync
from harness.proxy import Proxy
from harness.replicas import follow, same_data, wait_caught_up, wait_linked, write_for
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import DidNotStart, Server, redis, wait_until


def starts(reply: str, beginning: str) -> None:
    true(reply.startswith(beginning), f"{reply!r} begins with {beginning!r}")


@test("a server without the directive has no record, no file and no term")
def off_by_default() -> None:
    with Server() as master, Server() as replica:
        follow(replica, master)
        for node in (master, replica):
            equal([field(node, name) for name in ("sync_state", "sync_term", "sync_members")], ["off", "0", "0"])
            true(not os.path.exists(os.path.join(node.folder, "syncset")), "there is no file")
            starts(ask(node, "SYNCSET", "RESET"), "-ERR synchronous replication is off")
            equal(ask(node, "CONFIG", "SET", "sync-replication", "no"), "OK")


@test("random commands reach a synchronous replica and its own replica, and the beats do not count in the offsets")
def same_stream() -> None:
    with pair(repl_apply_threads=2) as (master, replica), Server() as chained:
        follow(chained, replica)
        wait_field(chained, "sync_state", "on")
        write_for(master, 1.5, seed_of(31))
        same_data(replica, master)
        same_data(chained, master)
        equal([field(chained, "sync_state"), field(chained, "sync_is_member"), field(master, "sync_members")], ["on", "0", "2"])


@test("an acknowledged write is on the replica's disk, whatever appendfsync says")
def on_disk() -> None:
    with pair(appendfsync="no") as (master, _), master.connect() as c:
        for i in range(50):
            replies = c.pipeline([("MULTI",), ("SET", "k", i), ("EXEC",)])
            equal(replies[-1][0], "*")
            equal(c.pipeline([("MULTI",), ("WAITAOF", 0, 1, 0), ("EXEC",)])[-1][1][0][1], [(":", 1), (":", 1)])


@test("a silent member stops the pair until it returns or the master is reset")
def silent_member() -> None:
    with pair() as (master, replica):
        replica.pause()
        with master.connect() as c:
            c.send("SET", "k", "held")
            wait_field(master, "sync_held_clients", 1)
            with impatient(master):
                wait_field(master, "sync_state", "stalled")
                starts(ask(master, "GET", "k"), "-NOREPLICAS Not enough in-sync copies")
            replica.resume()
            equal(c.read(), ("+", b"OK"))
        wait_in_sync(master, replica)
        replica.kill()
        with impatient(master):
            wait_field(master, "sync_state", "stalled")
        equal(ask(master, "SYNCSET", "RESET"), "OK")
        equal([ask(master, "SET", "k", "alone"), field(master, "sync_members"), field(master, "sync_term")], ["OK", "1", "3"])
        replica.start()
        wait_in_sync(master, replica)
        equal(ask(replica, "GET", "k"), "alone")


@test("REPLICAOF NO ONE after kill -9 of the master loses nothing, and the former master serves nothing until it follows")
def promoted() -> None:
    with pair() as (master, replica):
        client = Appender([master, replica], "list")
        client.wait_for_progress()
        master.kill()
        equal(ask(replica, "REPLICAOF", "NO", "ONE"), "OK")
        client.wait_for_progress()
        client.check(replica)
        master.start()
        with impatient(master):
            wait_field(master, "sync_state", "stalled")
            starts(ask(master, "LLEN", "list"), "-NOREPLICAS")
        follow(master, replica)
        wait_in_sync(replica, master)
        same_data(master, replica)


@test("a master that is cut off serves no stale read after its replica was promoted")
def lease() -> None:
    with Server(sync_replication="yes", sync_replica_timeout=PATIENT_MS) as master, Proxy(master.port) as link, \
            Server(replicaof=["127.0.0.1", link.port]) as replica:
        wait_in_sync(master, replica)
        equal(ask(master, "SET", "k", "old"), "OK")
        link.mute = True
        equal(ask(replica, "SYNCSET", "RESET"), "OK")
        equal(ask(replica, "SET", "k", "new"), "OK")
        with master.connect(timeout=0.5) as c, contextlib.suppress(TimeoutError):
            equal(c.command("GET", "k")[0], "-", "the kind of the old master's reply")


@test("a promoted replica does not follow the master that it has replaced")
def refuses_old_term() -> None:
    with pair() as (master, replica):
        equal(ask(replica, "REPLICAOF", "NO", "ONE"), "OK")
        equal(ask(replica, "SET", "k", "new"), "OK")
        replica.restart(kill=True)                                   # its command line still names the old master
        wait_until(lambda: "has been replaced" in field(replica, "master_link_last_error"), 30, "the replica says why it does not follow")
        equal(ask(replica, "REPLICAOF", "NO", "ONE"), "OK")
        equal(ask(replica, "GET", "k"), "new")


class LosesTakeOver(Proxy):
    """The request to take over reaches the server, and nothing comes back from then on."""

    def from_client(self, so_far: int, data: bytearray, sink: socket.socket) -> bytearray | None:
        self.mute = self.mute or b"FAILOVER" in data
        return super().from_client(so_far, data, sink)


@test("a master that was reset after an interrupted FAILOVER does not follow the replica that took over unnoticed")
def reset_after_failover() -> None:
    with Server(sync_replication="yes", sync_replica_timeout=PATIENT_MS) as master, Server() as replica, \
            LosesTakeOver(replica.port) as link:
        equal(ask(replica, "CONFIG", "SET", "replica-announce-port", link.port), "OK")
        follow(replica, master)
        wait_in_sync(master, replica)
        equal(ask(master, "FAILOVER"), "OK")
        wait_field(replica, "role", "master")
        replica.kill()
        equal(ask(master, "FAILOVER", "ABORT"), "OK")
        equal([ask(master, "SYNCSET", "RESET"), ask(master, "SET", "k", "acknowledged")], ["OK", "OK"])
        replica.start()
        equal(ask(master, "REPLICAOF", "127.0.0.1", replica.port), "OK")
        wait_until(lambda: field(master, "master_link_status") == "up" or "has been replaced" in field(master, "master_link_last_error"),
                   30, "the survivor has met the other server")
        equal([ask(master, "REPLICAOF", "NO", "ONE"), ask(master, "GET", "k")], ["OK", "acknowledged"])


@test("SYNCSET RESET answers with an error and changes nothing if the new set cannot be saved")
def reset_not_saved() -> None:
    with pair() as (master, replica):
        for node, command in ((master, ("SYNCSET", "RESET")), (replica, ("SYNCSET", "RESET")), (replica, ("REPLICAOF", "NO", "ONE"))):
            path = os.path.join(node.folder, "syncset")
            os.rename(path, f"{path}.aside")
            os.mkdir(path)
            starts(ask(node, *command), "-ERR cannot save the file syncset")
            os.rmdir(path)
            os.rename(f"{path}.aside", path)
            equal([field(node, "sync_term"), field(node, "sync_members"), field(replica, "role")], ["1", "2", "slave"])
            true(f"127.0.0.1 {master.port}" in ask(replica, "CONFIG", "GET", "replicaof"), "the replica still names its master")
            wait_linked(replica)
            equal(ask(master, "SET", "k", "both"), "OK")


@test("FAILOVER swaps the roles of a pair under load, and every write is answered")
def failover() -> None:
    with pair() as (master, replica):
        client = Appender([master, replica], "list")
        for term in (2, 3, 4):
            client.wait_for_progress()
            equal(ask(master, "FAILOVER"), "OK")
            master, replica = replica, master
            wait_in_sync(master, replica)
            wait_field(replica, "master_failover_state", "no-failover")
            equal(field(master, "sync_term"), str(term))
        client.wait_for_progress()
        client.check(master)


@test("a pair goes on by itself after kill -9 of both servers")
def both_restart() -> None:
    with pair() as (master, replica):
        client = Appender([master], "list")
        client.wait_for_progress()
        replica.kill()
        master.restart(kill=True, sync_replication=None)             # the record counts, not the directive
        replica.start()
        client.wait_for_progress()
        client.check(master)
        wait_in_sync(master, replica)


@test("a member keeps its data when the master comes back without its log, or with an empty directory")
def empty_master() -> None:
    for lost in (("log", "store"), ("log", "store", "syncset")):
        with pair(replica_follow_empty_master="yes") as (master, replica):
            equal(ask(master, "SET", "k", "v"), "OK")
            master.kill()
            for name in lost:
                path = os.path.join(master.folder, name)
                (shutil.rmtree if os.path.isdir(path) else os.remove)(path)
            master.start()
            reason = "does not belong" if "syncset" in lost else "NOTERM"
            wait_until(lambda: reason in field(replica, "master_link_last_error"), 30, f"the replica says {reason}")
            if "syncset" not in lost:
                starts(ask(master, "SET", "k", "other"), "-")
            equal(ask(replica, "REPLICAOF", "NO", "ONE"), "OK")
            follow(master, replica)
            wait_in_sync(replica, master)
            equal(ask(master, "GET", "k"), "v")


@test("a replica that has lost its log takes its old place in the set")
def wiped_replica() -> None:
    with pair() as (master, replica):
        equal(ask(master, "SET", "k", "v"), "OK")
        replica.kill()
        for name in ("log", "store"):
            shutil.rmtree(os.path.join(replica.folder, name))
        replica.start()
        wait_in_sync(master, replica)
        equal([ask(master, "SET", "other", "v"), ask(replica, "GET", "k")], ["OK", "v"])


@test("the mode is turned on and off in a running pair, and only by CONFIG SET on the master")
def on_and_off() -> None:
    with Server(sync_replica_timeout=PATIENT_MS) as master, Server() as replica:
        follow(replica, master)
        client = Appender([master], "list")
        for _ in range(2):
            equal(ask(master, "CONFIG", "SET", "sync-replication", "yes"), "OK")
            wait_in_sync(master, replica)
            equal(ask(replica, "CONFIG", "SET", "sync-replication", "no"), "OK")
            client.wait_for_progress()
            wait_in_sync(master, replica)
            equal(ask(master, "CONFIG", "SET", "sync-replication", "no"), "OK")
            wait_field(replica, "sync_state", "off")
            replica.pause()
            client.wait_for_progress()
            replica.resume()
        client.check(master)
        equal(client.unknown, 0, "closed connections")
        wait_linked(replica)
        same_data(replica, master)
        equal(master.info("stats")["sync_full"], "1")
        with master.connect() as c:
            replies = c.pipeline([("MULTI",), ("CONFIG", "SET", "sync-replication", "yes"), ("EXEC",)])
        equal([replies[-1][1][0][0], field(master, "sync_state")], ["-", "off"])


@test("sync-min-copies keeps the state at starting, and stops a set that is too small")
def min_copies() -> None:
    with Server(sync_replication="yes", sync_min_copies=2) as master, Server() as replica:
        equal([field(master, "sync_state"), ask(master, "SET", "k", "v")], ["starting", "OK"])
        follow(replica, master)
        wait_in_sync(master, replica)
        replica.kill()
        equal(ask(master, "SYNCSET", "RESET"), "OK")
        wait_field(master, "sync_state", "stalled")
        starts(ask(master, "SET", "k", "w"), "-NOREPLICAS")
        equal(ask(master, "CONFIG", "SET", "sync-min-copies", "1"), "OK")
        wait_field(master, "sync_state", "on")
        equal(ask(master, "GET", "k"), "v")


@test("Redis follows a synchronous master asynchronously, and a replica with the directive follows Redis")
def beside_redis() -> None:
    with pair() as (master, _), redis() as peer, Server(sync_replication="yes") as cairn:
        follow(peer, master)
        equal(ask(master, "SET", "k", "v"), "OK")
        time.sleep(0.3)                                              # several beats, which Redis must not get
        wait_caught_up(peer, master)
        equal([ask(peer, "GET", "k"), field(master, "sync_members")], ["v", "2"])
        equal(ask(peer, "REPLICAOF", "NO", "ONE"), "OK")
        follow(cairn, peer)
        equal([ask(cairn, "GET", "k"), field(cairn, "sync_state")], ["v", "off"])


@test("a damaged syncset file stops the start with its name, and malformed announcements are refused")
def bad_input() -> None:
    with Server(sync_replication="yes") as master:
        for words in (("short", 1, 1), ("a" * 40, "x", 1), ("a" * 40, 1, -1), ("a" * 40, 1, 2 ** 64 - 1)):
            starts(ask(master, "REPLCONF", "SYNC", *words), "-ERR syntax")
        starts(ask(master, "SYNCSET", "OTHER"), "-ERR syntax")
        master.kill()
        os.truncate(os.path.join(master.folder, "syncset"), 70)
        try:
            master.start()
        except DidNotStart:
            true("syncset is damaged" in master.log_tail(), master.log_tail())
        else:
            raise AssertionError("the server has started")
