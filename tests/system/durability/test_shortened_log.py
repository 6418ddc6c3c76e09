"""A log that has lost writes which were synced: its end was cut off or damaged, or cairn-check has given it up."""
import pathlib
import struct
import subprocess

from harness.control import control_state
from harness.data_loss import CHECK, KEYS, fill, replication, shard, wait_healed
from harness.dump import scan_all
from harness.one_shard import make_shard
from harness.replicas import follow, wait_caught_up, wait_linked
from harness.resp import encode
from harness.runner import equal, test, true
from harness.server import Server, must, redis, wait_until

LATE = 10


def write(node: Server, prefix: str, count: int) -> None:
    with node.connect() as c:
        for i in range(count):
            c.must("SET", f"{prefix}{i:03}", "x")


def grow_to(node: Server, offset: int) -> None:
    """A master lets a replica resume only where one of its own writes ends."""
    write(node, "next", 2)
    missing = offset - int(replication(node, "master_repl_offset"))
    with node.connect() as c:
        c.must(*next(words for size in range(missing) if len(encode(words := ("SET", "last", "x" * size))) == missing))


def keys(node: Server) -> list[bytes]:
    with node.connect() as c:
        found = sorted(scan_all(c))
        equal(c.must("DBSIZE"), len(found), "the number of keys")
        return found


def wait_until_noted(node: Server) -> None:
    """The third record of newest-segment ends with the synced position."""
    note, end = pathlib.Path(node.folder, "log", "newest-segment"), int(replication(node, "master_repl_offset"))
    wait_until(lambda: struct.unpack("<Q", note.read_bytes()[64:72].ljust(8, b"\0"))[0] >= end, 30, "the sync is noted")


def check_log(node: Server, *options: str) -> int:
    return subprocess.run([CHECK, "log", *options, f"{node.folder}/log"], capture_output=True, check=False).returncode


def lose_end(node: Server, how: str) -> None:
    """The writes from late005 on are lost."""
    segment = max(pathlib.Path(node.folder, "log").glob("*.log"))
    data = segment.read_bytes()
    kept = data[:data.index(b"late005")]
    segment.write_bytes({"shortened": kept, "zeroed": kept.ljust(len(data), b"\0"), "repaired": data.replace(b"late005", b"Late005")}[how])
    equal(check_log(node), 1, "the status of cairn-check")
    if how == "repaired":
        equal(check_log(node, "--fix"), 0)


def lose_replicated_writes(master: Server, replica: Server, how: str) -> None:
    """The master starts again without the writes from late005 on, and takes others, before the replica can connect."""
    follow(replica, master)
    write(master, "late", LATE)
    wait_caught_up(replica, master)
    replica.pause()
    wait_until_noted(master)
    master.kill()
    lose_end(master, how)
    write(master.start(), "more", 2 * LATE)


def wait_refusing(replica: Server) -> None:
    wait_until(lambda: "lost the end of its log" in replication(replica, "master_link_last_error"), 30, "the replica refuses its master")
    equal([len(keys(replica)), replication(replica, "data_loss_detected")], [LATE, "1"])


def add_tests(how: str) -> None:
    @test(f"a replica keeps the writes that are missing from its master's {how} log, also across restarts, and can take over")
    def _() -> None:
        with Server() as master, Server(replicaof=["127.0.0.1", master.port]) as replica:
            lose_replicated_writes(master, replica, how)
            replica.resume()
            wait_refusing(replica)
            master.restart(kill=True)
            wait_refusing(replica.restart(kill=True))
            must(replica, "REPLICAOF", "NO", "ONE")
            follow(master, replica)
            equal(keys(master), [b"late%03d" % i for i in range(LATE)])

    @test(f"a Redis replica does not resume at its old offset from a master whose log was {how} and has grown again")
    def _() -> None:
        with Server(repl_ping_replica_period=3600) as master, redis() as replica:     # a Cairn replica sends a checksum of its log
            follow(replica, master)
            write(master, "late", LATE)
            wait_caught_up(replica, master)
            offset = int(replication(replica, "master_repl_offset"))
            replica.pause()
            wait_until_noted(master)
            master.kill()
            lose_end(master, how)
            grow_to(master.start(), offset)
            write(master, "more", 1)        # with equal offsets, the replica would count as caught up before it has reconnected
            replica.resume()
            wait_caught_up(replica, master)
            equal(keys(replica), keys(master))

    @test(f"a cluster master whose log was {how} hands over to the replica that has the lost writes")
    def _() -> None:
        with shard() as cluster:
            master, replica = cluster.nodes
            make_shard(cluster, fill)
            write(master, "late", LATE)
            wait_caught_up(replica, master)
            wait_until_noted(master)
            master.kill()
            lose_end(master, how)
            master.start()
            wait_healed(replica, master, KEYS + LATE)


for loss in ("shortened", "zeroed", "repaired"):
    add_tests(loss)


@test("a crash alone changes neither the replication ID nor the verdict of cairn-check, also after a full sync to a lower offset")
def _() -> None:
    with Server() as master, Server() as node:
        fill(node)
        for follows in (False, True):
            wait_until_noted(node)
            if follows:
                follow(node, master)
            before = replication(node, "master_replid")
            node.kill()
            equal(check_log(node), 0)
            equal(replication(node.start(), "master_replid2" if follows else "master_replid"), before)
            equal(control_state(node)["inexact"], "0", "a loss was recorded")


@test("with appendfsync always, the loss of a single acknowledged write is noticed although the crash followed at once")
def _() -> None:
    with Server(appendfsync="always") as node:
        write(node, "late", 6)
        node.kill()
        lose_end(node, "shortened")
        true("log_end_lost" in node.start().log_tail(99), "the warning")


@test("a replica gives up the writes that its master has lost after REPLICAOF or with replica-follow-empty-master")
def _() -> None:
    for is_configured in (False, True):
        with Server() as master, Server() as replica:
            lose_replicated_writes(master, replica, "shortened")
            replica.resume()
            wait_refusing(replica)
            must(replica, *(("CONFIG", "SET", "replica-follow-empty-master", "yes") if is_configured else
                            ("REPLICAOF", "127.0.0.1", master.port)))
            wait_linked(replica)
            write(master.restart(kill=True), "then", 1)
            wait_caught_up(replica, master)
            equal([keys(replica), replication(replica, "data_loss_detected")], [keys(master), "0"])


@test("a replica that never had the lost writes goes on following its master")
def _() -> None:
    with Server(repl_ping_replica_period=3600) as master, Server(replicaof=["127.0.0.1", master.port]) as replica:
        write(master, "early", 1)
        wait_caught_up(replica, master)
        replica.stop()
        write(master, "late", LATE)
        wait_until_noted(master)
        master.kill()
        lose_end(master, "shortened")
        true(int(replication(master.start(), "log_end_lost_offset")) > 0, "the master reports the loss")
        wait_caught_up(replica.start(), master)
        equal([keys(replica), replication(replica, "log_end_lost_offset")], [keys(master), "-1"])
