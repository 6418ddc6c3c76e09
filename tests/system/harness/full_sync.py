"""full_sync.py - makes a full sync necessary, makes it take a while, and watches its progress."""
import random

from harness.replicas import offset
from harness.server import Server, wait_until

BULK = 60                                     # MB, for copies that shall take a while
SHORT_LOG = {"wal_segment_bytes": 65536, "wal_retention_bytes": 0, "enable_debug_command": "yes"}


def figure(server, name):
    return int(server.info("replication")[name])


def bulk(server, megabytes=BULK, seed=1):
    """Strings that do not compress."""
    rng = random.Random(seed)
    with server.connect() as c:
        for i in range(megabytes):
            c.pipeline([("SET", f"bulk:{i}:{j}", rng.randbytes(8192)) for j in range(128)])


def attach(replica, port):
    with replica.connect() as c:
        c.must("REPLICAOF", "127.0.0.1", port)


def received(replica):
    return int(replica.info("replication").get("master_sync_read_bytes", 0))


def write_and_flush(node: Server) -> None:
    with node.connect() as c:
        for _ in range(4):
            for i in range(10):
                c.must("SET", f"{{filler}}{i}", bytes(100000))
            c.must("DEBUG", "DRAIN")


def outrun_replicas(node: Server) -> None:
    """Writes until the log no longer has its present end."""
    end = offset(node)

    def is_trimmed() -> bool:
        write_and_flush(node)
        return int(node.info("replication")["repl_backlog_first_byte_offset"]) > end + 1
    wait_until(is_trimmed, 60, "the log is trimmed", 0.2)
