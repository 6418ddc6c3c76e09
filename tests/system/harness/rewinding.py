"""rewinding.py - makes the histories of two nodes diverge, and brings the former master back as a replica."""
import contextlib
from typing import Any, Callable, Iterator, Sequence

from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, ConnectionLost
from harness.runner import equal, skip
from harness.server import Server, subject_is_redis
from harness.snapshots import digest

OPTIONS: dict[str, Any] = {"enable_debug_command": "yes", "repl_ping_replica_period": 3600}
Writes = Callable[[Connection], object]


def writes(*lines: str | Sequence[object]) -> Writes:
    """Commands, none of which may fail. A string is split at blanks."""
    return lambda c: [c.must(*(line.split() if isinstance(line, str) else line)) for line in lines]


def run(server: Server, action: Writes) -> None:
    with server.connect(timeout=120) as c:
        action(c)


@contextlib.contextmanager
def pair(shared: Writes = writes("SET shared 1"), make: Callable[..., Server] = Server, **options: Any) -> Iterator[tuple[Server, Server]]:
    """A master and its replica, which has all that `shared` writes."""
    if subject_is_redis():
        skip("Redis does not rewind")
    with make(**OPTIONS | options) as master, make(**OPTIONS | options) as replica:
        follow(replica, master)
        run(master, shared)
        yield master, replica


def diverge(old: Server, new: Server, lost: Writes, later: Writes = writes("SET later 1")) -> None:
    """Promotes the replica `new`. Only `old` gets the writes `lost`, and only `new` the writes `later`."""
    wait_caught_up(new, old)
    run(new, writes("REPLICAOF NO ONE"))
    run(old, lost)
    run(new, later)


def counters(server: Server) -> dict[str, int]:
    info = server.info("replication")
    return {name: int(info[name]) for name in ("rewinds", "rewind_keys", "rewind_fallbacks")}


def rejoin(old: Server, new: Server, rewinds: bool = True, through: Any = None) -> int:
    """`old` becomes a replica of `new`, by a rewind or by a fallback, and gets the same data. Returns how many keys it has fetched."""
    before = counters(old)
    follow(old, through or new)
    wait_caught_up(old, new)
    after = counters(old)
    equal([after[name] - before[name] for name in ("rewinds", "rewind_fallbacks")], [int(rewinds), int(not rewinds)],
          f"rewinds and fallbacks\n{old.log_tail(12)}\n{new.log_tail(6)}")
    equal(digest(old), digest(new), "the digest of the data")
    return after["rewind_keys"] - before["rewind_keys"]


def log_of(server: Server) -> str:
    with open(server.log_path, errors="replace") as f:
        return f.read()


def has_ended_or_is_linked(server: Server) -> bool:
    try:
        return server.process.poll() is not None or server.info("replication")["master_link_status"] == "up"
    except (OSError, ConnectionLost):
        return False
