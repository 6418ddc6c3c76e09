"""A transfer that makes steady progress is not taken for a silent one, and a migration that cannot catch up ends."""
import socket
import time
from typing import Any

from harness.cluster import Cluster
from harness.moving import ENDED, moves, start, state
from harness.moving_replicas import MB, OPTIONS, SLOT
from harness.proxy import Proxy
from harness.resp import encode
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until

SMALL_BUFFER = (socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)


@test("the idle timeout does not close a client that is receiving a long reply, but does once the reply is complete")
def _() -> None:
    size, received = 40 * MB, 0
    with Server() as node, socket.socket() as client:
        must(node, "SETRANGE", "long", size - 1, "x")
        must(node, "CONFIG", "SET", "timeout", 3)
        client.setsockopt(*SMALL_BUFFER)
        client.settimeout(60)
        client.connect(("127.0.0.1", node.port))
        client.sendall(b"GET long\r\n")
        while data := client.recv(MB):
            received += len(data)
            time.sleep(len(data) / (8 * MB))
        equal(received, size + len(f"${size}\r\n\r\n"))


@test("the timeout of MIGRATE does not count the time in which a slow link drains the socket")
def _() -> None:
    with Server(rdbcompression="no") as source, Server() as target, Proxy(target.port) as link:
        link.listener.setsockopt(*SMALL_BUFFER)
        link.upload_rate = 400000
        must(source, "SET", "long", b"x" * 3 * MB)
        equal(must(source, "MIGRATE", "127.0.0.1", link.port, "long", 0, 4000), b"OK")
        true(link.given > 3 * MB, "the value was not compressed")
        equal(must(target, "STRLEN", "long"), 3 * MB)


@test("an import goes on while one request takes more than a minute to arrive", seconds=400)
def _() -> None:
    with Cluster(3, **OPTIONS) as cluster, cluster.nodes[1].connect() as c:
        source, target, _ = cluster.nodes
        c.must("CLUSTER", "SYNCSLOTS", "ESTABLISH", 2, "a" * 40, cluster.id_of(source), cluster.id_of(target), SLOT, SLOT)
        request = encode(("HSET", "{b}", "field", "value"))
        for byte in request:
            c.socket.sendall(bytes([byte]))
            time.sleep(65 / len(request))
        equal(c.must("CLUSTER", "SYNCSLOTS", "BARRIER"), b"OK")
        equal(must(target, "CLUSTER", "COUNTKEYSINSLOT", SLOT), 1)


def migrate_under_load(key: str, writes_per_second: int, burst: int = 0) -> tuple[dict[str, Any], int]:
    """The migration may send ten writes in a second. Returns its result, and the number of the slot's keys on the node that owns it."""
    with Cluster(3, slot_migration_max_mb_per_sec=1, **OPTIONS) as cluster, cluster.nodes[0].connect() as c:
        source, target, _ = cluster.nodes
        c.must("SET", "{b}first", b"x" * 4 * MB)
        began, writes, value = time.monotonic(), 0, b"x" * (MB // 10)
        start(cluster, source, target, (SLOT, SLOT))
        wait_until(lambda: moves(source)[0]["view_pause_us"] > 0, 30, "the migration has taken its snapshot", step=0.01)
        target.pause()  # so the migration cannot end before the burst has arrived
        equal({kind for kind, _ in c.pipeline([("SET", "{b}", value)] * burst)} - {"+"}, set(), "errors in the burst")
        target.resume()

        def has_ended_under_load() -> bool:
            nonlocal writes
            while writes < (time.monotonic() - began) * writes_per_second:
                c.must("SET", key, value)
                writes += 1
            true(writes < 10000, "the migration still holds the log after 1000 MB")
            return state(source) in ENDED

        wait_until(has_ended_under_load, 300, "the migration ends", step=0.2)
        return moves(source)[0], must(target if state(source) == "success" else source, "EXISTS", "{b}", "{b}first")


@test("a migration fails with the reason if clients write faster than it may send, and the source keeps the slot", seconds=400)
def _() -> None:
    result, keys = migrate_under_load("{b}", 14)
    true("written faster" in result["message"] and keys == 2, result)


@test("a migration that falls far behind fails without finishing its round", seconds=400)
def _() -> None:
    result, keys = migrate_under_load("{b}", 50)
    true("written faster" in result["message"] and keys == 2, result)


@test("a migration catches up with a burst although another slot is written faster than it may send", seconds=400)
def _() -> None:
    result, keys = migrate_under_load("{f}", 40, burst=400)
    true(result["state"] == "success" and keys == 2, result)
