"""More clients are ready at once than libuv takes from epoll in one call, so it reports some of them twice in one turn."""
import contextlib
import os
import resource
import signal
from collections.abc import Iterator

from harness.resp import plain
from harness.runner import equal, skip, test
from harness.server import Server

CLIENTS = 1030                                                # libuv takes 1024
VALUE_BYTES = 20000                                           # more than one batched read takes


@contextlib.contextmanager
def open_files_allowed(count: int) -> Iterator[None]:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < count:
        skip(f"this test needs {count} open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, count), hard))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


@test("long requests of more than a thousand clients that arrive in the same moment are all read in order")
def _() -> None:
    with open_files_allowed(4 * CLIENTS), Server(workers=1) as server, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(server.connect()) for _ in range(CLIENTS)]
        values = [b"%08d\r\n" % i * (VALUE_BYTES // 10) for i in range(CLIENTS)]
        for i, c in enumerate(clients):
            c.must("PING", "x" * (40000 if i < 10 else 1))    # after a long request, a client's next one is not read in a batch
        os.kill(server.pid, signal.SIGSTOP)
        try:
            for i, c in enumerate(clients):
                c.send("SET", i, values[i])
        finally:
            os.kill(server.pid, signal.SIGCONT)
        for i, c in enumerate(clients):
            equal(plain(c.read()), b"OK", f"client {i}")
            equal(c.must("GET", i), values[i], f"client {i}")
