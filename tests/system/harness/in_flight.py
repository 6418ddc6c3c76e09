"""in_flight.py - keeps a command or script running while a test does something else, such as a failover."""
import contextlib
import time
from typing import Any, Iterator

from harness.resp import Connection
from harness.runner import equal, skip
from harness.server import Server, must, subject_is_redis, wait_until

OPTIONS: dict[str, Any] = {"busy_reply_threshold": 0, "repl_ping_replica_period": 3600}
LEAVE_WORKER = "redis.call('info', 'server')"
WAIT = "while redis.call('pubsub', 'numsub', 'go')[2] == 0 do end"


@contextlib.contextmanager
def script_running(node: Server, before: str, after: str, *keys: str) -> Iterator[None]:
    """A script waits between its two parts until the block ends. It must then succeed."""
    if subject_is_redis():
        skip("Redis runs nothing else during a script")
    with node.connect() as c, node.connect() as starter:
        c.pipeline([("MULTI",), ("EVAL", f"{LEAVE_WORKER} {before} {WAIT} {after} return 1", len(keys), *keys)])
        c.send("EXEC")
        wait_until(lambda: "cmdstat_pubsub|numsub" in node.info("commandstats"), 30, "the script waits")
        yield
        starter.command("SUBSCRIBE", "go")
        equal(c.read(), ("*", [(":", 1)]))


def take_over(replica: Server) -> None:
    """An attempt is given up after five seconds, which a busy machine may need."""
    for look in range(600):
        with replica.connect() as c:
            if c.must("ROLE")[0] == b"master":
                return
            if look % 60 == 0:
                c.command("CLUSTER", "FAILOVER")
        time.sleep(0.1)
    raise AssertionError("the replica has not taken over")


def send_slow(node: Server, c: Connection, *words: object) -> None:
    """Returns when the server has begun the command."""
    client = c.must("CLIENT", "ID")
    c.send(*words)
    wait_until(lambda: b"cmd=client" not in must(node, "CLIENT", "LIST", "ID", client), 30, "the command has begun")
