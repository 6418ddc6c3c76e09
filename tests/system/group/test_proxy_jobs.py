"""A job that a forwarded worker has popped reaches it when the forwarding node stops, and the workers of a dead node take no jobs."""
import contextlib
import itertools
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

from harness.group import UNREACHABLE, Group, GroupNode
from harness.in_sync import PATIENT_MS
from harness.resp import encode
from harness.runner import equal, test, true
from harness.server import must, wait_until


def wait_field(node: GroupNode, name: str, wanted: int) -> None:
    wait_until(lambda: node.info()[name] == str(wanted), 60, f"{name} is {wanted}", 0.02)


def ready(group: Group) -> list[GroupNode]:
    """The master comes first."""
    master = group.wait_healthy()
    for node in group.nodes:
        wait_field(node, "proxy_listening", 1)
    return [master, *group.others(master)]


def work(entry: GroupNode, depth: int, fetched: list[int]) -> None:
    """Sends `depth` requests at a time, until the connection ends."""
    with contextlib.suppress(*UNREACHABLE), entry.connect_proxy(timeout=120) as c:
        while True:
            c.send_raw(encode(["BRPOP", "queue", 0]) * depth)
            for _ in range(depth):
                fetched.append(int(c.read()[1][1][1]))


def produce(master: GroupNode, done: threading.Event) -> int:
    with master.connect() as c:
        for count in itertools.count(0, 5):
            if done.is_set():
                break
            c.must("LPUSH", "queue", *range(count, count + 5))
    return count


@test("clean restarts of replicas lose no job of their forwarded workers, whether these are blocked or pipeline their requests")
def _() -> None:
    with Group(proxy=True, cluster_node_timeout=PATIENT_MS, shutdown_timeout=60) as group, ThreadPoolExecutor(9) as pool:
        for turn in range(4):
            master, *replicas = ready(group)
            entry, done = replicas[turn % 2], threading.Event()
            fetched: list[int] = []
            workers = [pool.submit(work, entry, depth, fetched) for depth in (1, 1, 1, 1, 1, 1, 3, 20)]
            producer = pool.submit(produce, master, done)
            try:
                wait_until(lambda: len(fetched) > 200, 60, "the workers fetch jobs")
                equal(entry.stop(), 0)
            finally:
                done.set()
            entry.start()
            for worker in workers:
                worker.result()
            count, left = producer.result(), must(master, "LPOP", "queue", 10 ** 9) or []
            equal(set(range(count)) - {*fetched, *map(int, left)}, set(), "the lost jobs")


@test("a stopping node delivers replies that wait for a commit or for a slow client, but only until shutdown-timeout")
def _() -> None:
    job = os.urandom(12 << 20)
    with Group(proxy=True, cluster_node_timeout=PATIENT_MS, shutdown_timeout=60) as group:
        master, entry, other = ready(group)
        must(master, "LPUSH", "queue", job, job, job)
        with entry.connect_proxy() as single, entry.connect_proxy() as blocked, entry.connect_proxy() as idle:
            idle.must("PING")
            other.pause()
            single.send("RPOP", "queue")
            blocked.send_raw(encode(["RPOP", "queue"]) + encode(["BRPOP", "empty", 0]))
            wait_field(master, "blocked_clients", 1)
            wait_until(lambda: master.info("commandstats").get("cmdstat_rpop", "").startswith("calls=2,"), 60, "both jobs are popped")
            blocked.send("RPOP", "queue")
            entry.process.send_signal(signal.SIGTERM)
            true(idle.closed_by_server(60), "an idle client is closed at once")
            wait_field(master, "blocked_clients", 0)
            other.resume()
            for c in (single, blocked):
                c.send("RPOP", "queue")
                true(c.read() == ("$", job) and c.closed_by_server(60), "the job arrives, and then the connection ends")
        equal(entry.wait_end(), 0)
        entry.options["shutdown_timeout"] = 1
        entry.start()
        ready(group)
        equal(must(master, "LLEN", "queue"), 1)
        with entry.connect_proxy() as deaf:
            deaf.send("RPOP", "queue")
            wait_until(lambda: must(master, "LLEN", "queue") == 0, 60, "the job is popped")
            equal(entry.stop(), 0)
        true("shutdown_replies_undelivered clients=1" in entry.log_tail(), entry.log_tail())


@test("the master closes the forwarded clients of an unreachable node, and no others at the same address")
def _() -> None:
    with Group(witnesses=1, proxy=True) as group:
        master, replica, witness = ready(group)
        with witness.connect_proxy() as dead, replica.connect_proxy() as alive:
            for count, c in enumerate((dead, alive), 1):
                c.send("BRPOP", "queue", 0)
                wait_field(master, "blocked_clients", count)
            witness.pause()
            wait_field(master, "blocked_clients", 1)
            must(master, "LPUSH", "queue", "first", "second")
            equal((alive.read()[1][1][1], must(master, "LLEN", "queue")), (b"first", 1))
            witness.resume()
            true(dead.closed_by_server(60), "the worker is disconnected when its node returns")
        ready(group)
        with witness.connect_proxy() as c:
            equal(c.must("RPOP", "queue"), b"second")
