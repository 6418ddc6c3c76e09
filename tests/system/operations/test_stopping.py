"""A clean stop: replicas catch up, a cluster master hands over, and the archive gets the end of the log."""
import os
import signal
import threading
import time

from harness.cluster import Cluster, wait_for_replicas
from harness.replicas import wait_caught_up, wait_linked
from harness.resp import ConnectionLost
from harness.runner import equal, test, true
from harness.server import Server, redis, wait_until
from harness.snapshots import Repository, need_tool

BATCH = 200


def log_of(node: Server) -> str:
    with open(node.log_path, errors="replace") as f:
        return f.read()


def keys_of(node: Server) -> int:
    with node.connect() as c:
        return int(c.must("DBSIZE"))


class Load(threading.Thread):
    """Writes new keys until the connection ends, and counts every reply."""

    def __init__(self, node: Server, name: str) -> None:
        super().__init__(daemon=True)
        self.connection, self.prefix, self.acknowledged = node.connect(), name, 0

    def run(self) -> None:
        try:
            with self.connection as c:
                while True:
                    for i in range(self.acknowledged, self.acknowledged + BATCH):
                        c.send("SET", f"{self.prefix}{i}", "v" * 2000)
                    for _ in range(BATCH):
                        c.read()
                        self.acknowledged += 1
        except (OSError, ConnectionLost):
            pass


def writes_are_paused(node: Server) -> bool:
    with node.connect(timeout=0.3) as c:
        try:
            c.command("SET", "probe", "1")
        except TimeoutError:
            return True
    return False


def stop_under_load(master: Server, replica: Server, stall: bool) -> None:
    wait_linked(replica)
    loads = [Load(master, f"{n}:") for n in range(2)]
    if stall:
        replica.pause()
    for load in loads:
        load.start()
    wait_until(lambda: all(load.acknowledged >= 4000 for load in loads), 30, "more is written than the sockets hold")
    master.process.send_signal(signal.SIGTERM)
    if stall:
        wait_until(lambda: writes_are_paused(master), 30, "writes are paused")
        true(keys_of(master) >= 8000, "reads go on")
        replica.resume()
    equal(master.wait_end(), 0)
    with replica.connect() as c:
        for load in loads:
            load.join()
            equal(c.must("EXISTS", f"{load.prefix}{load.acknowledged - 1}"), 1, "the last acknowledged write")
    true("shutdown_replica_lags" not in log_of(master), log_of(master))


@test("a master that is stopped under load leaves its replica every acknowledged write, also if the replica stalls")
def _() -> None:
    for make, stall in ((Server, False), (Server, True), (redis, True)):
        with Server(shutdown_timeout=100, repl_diskless_sync_delay=0) as master, make(replicaof=["127.0.0.1", master.port]) as replica:
            stop_under_load(master, replica, stall)


@test("a stop waits for a stalled replica until shutdown-timeout or NOW, and SHUTDOWN ABORT cancels it")
def _() -> None:
    with Server(shutdown_timeout=1000) as master, Server(replicaof=["127.0.0.1", master.port]) as replica:
        for timeout, words in ((1000, ["NOW"]), (1, [])):
            wait_linked(replica)
            with master.connect() as stopper, master.connect() as writer, master.connect() as c:
                c.must("SET", "a", "0")
                equal(c.must("WAIT", 1, 0), 1)
                replica.pause()
                c.must("SET", "a", "1")
                stopper.send("SHUTDOWN")
                wait_until(lambda: master.info("clients")["blocked_clients"] == "1", 30, "the client waits for the stop")
                wait_until(lambda: writes_are_paused(master), 30, "writes are paused")
                writer.send("INCR", "a")
                c.must("CLIENT", "UNPAUSE")
                true(writes_are_paused(master), "CLIENT UNPAUSE does not end this pause")
                c.must("SHUTDOWN", "ABORT")
                equal(stopper.read(), ("-", b"ERR Errors trying to SHUTDOWN. Check logs."))
                equal(writer.read()[1], 2, "the write that waited")
                equal(c.command("SHUTDOWN", "ABORT"), ("-", b"ERR No shutdown in progress."))
                c.must("CONFIG", "SET", "shutdown-timeout", timeout)
                stopper.send("SHUTDOWN", *words)
                equal(master.wait_end(), 0)
            true("shutdown_replica_lags" in master.log_tail(12), master.log_tail())
            replica.resume()
            master.start()
            wait_caught_up(replica, master)


@test("shutdown-on-sigterm save writes an RDB file, and a stop that cannot write it is cancelled unless it is forced")
def _() -> None:
    with Server(shutdown_on_sigterm="save") as node:
        dump = os.path.join(node.folder, "dump.rdb")
        equal(node.stop(), 0)
        true(os.path.isfile(dump), "the file is there")
        node.start()
        with node.connect() as c:
            c.must("CONFIG", "SET", "shutdown-on-sigterm", "default")
            os.remove(dump)
            os.mkdir(os.path.join(node.folder, "temp-dump.rdb"))  # where the file is written first
            equal(c.command("SHUTDOWN", "SAVE"), ("-", b"ERR Errors trying to SHUTDOWN. Check logs."))
            c.must("SET", "a", "1")
            c.send("SHUTDOWN", "SAVE", "FORCE")
            equal(node.wait_end(), 0)


@test("a clean stop archives the end of the log")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(archive_interval=3600) as node:
        repository.backup(node)
        with node.connect() as c:
            c.must("CONFIG", "SET", "archive-repository", repository.path)
            wait_until(lambda: node.info("archive")["archive_lag_seconds"] != "-1", 30, "the first round")
            c.must("SET", "last", "write")
        equal(node.stop(), 0)
    with repository.restore("latest", "--until=latest") as restored, restored.connect() as c:
        equal(c.must("GET", "last"), b"write")


class ShardLoad(threading.Thread):
    """Appends to one list on whichever node serves it, and measures the longest time between two acknowledged writes."""

    def __init__(self, nodes: list[Server], key: str) -> None:
        super().__init__(daemon=True)
        self.nodes, self.key, self.done = nodes, key, threading.Event()
        self.acknowledged: list[bytes] = []
        self.longest_pause = 0.0

    def run(self) -> None:
        attempt, last = 0, time.monotonic()
        while not self.done.wait(0.005):
            attempt += 1
            try:
                with self.nodes[attempt % len(self.nodes)].connect() as c:
                    while not self.done.wait(0.002):
                        value = f"{attempt}:{len(self.acknowledged)}".encode()
                        if c.command("RPUSH", self.key, value)[0] != ":":
                            break
                        self.acknowledged.append(value)
                        self.longest_pause, last = max(self.longest_pause, time.monotonic() - last), time.monotonic()
            except (OSError, ConnectionLost):
                pass


def role_of(node: Server) -> str:
    return str(node.info("replication")["role"])


@test("a rolling restart of three masters and three replicas under load loses no write and needs no failure detection", seconds=200)
def _() -> None:
    with Cluster(6, replicas=1, shutdown_on_sigterm="failover", shutdown_timeout=60, cluster_node_timeout=60000) as cluster:
        wait_for_replicas(cluster.nodes)
        loads = [ShardLoad(cluster.nodes, key) for key in "bca"]
        equal([cluster.owner_of(load.key) for load in loads], cluster.nodes[:3], "one key for each master")
        for load in loads:
            load.start()
        for node in cluster.nodes:  # the masters come first, so every shard fails over twice
            equal(role_of(node), "master")
            equal(node.stop(), 0)
            true("shutdown_failover_done" in log_of(node), node.log_tail())
            node.start()
            wait_linked(node)
            cluster.wait_ok()
            counts = [len(load.acknowledged) for load in loads]
            wait_until(lambda: all(len(load.acknowledged) > n for load, n in zip(loads, counts)), 30, "every shard takes writes")
        for load in loads:
            load.done.set()
            load.join()
            with cluster.owner_of(load.key).connect() as c:
                equal(set(load.acknowledged) - set(c.must("LRANGE", load.key, 0, -1)), set(), "lost writes")
        equal([n.info("stats")["sync_full"] for n in cluster.nodes], ["0"] * 6, "full syncs")
        pause = max(load.longest_pause for load in loads)
        print(f"      the longest pause of a shard: {pause:.2f} s")
        true(pause < float(os.environ.get("CAIRN_PAUSE_MAX", "30")), f"a shard took no write for {pause:.2f} s")

        first = cluster.nodes[0]  # without a majority nobody can take over, and the stop does not wait for that
        for node in cluster.nodes[1:3]:
            node.kill()
        with first.connect() as c:
            c.send("SHUTDOWN", "FAILOVER")
            equal(first.wait_end(), 0)
        true("no replica can be elected" in first.log_tail(), first.log_tail())
