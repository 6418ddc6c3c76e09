"""Stops one thread of a server, as a debugger does."""
import contextlib
import ctypes
import os
from collections.abc import Iterator
from pathlib import Path

from harness.runner import skip
from harness.server import Server, wait_until

SEIZE, INTERRUPT, DETACH, ANY_THREAD = 0x4206, 0x4207, 17, 0x40000000


@contextlib.contextmanager
def thread_stopped(node: Server, name: str) -> Iterator[None]:
    """Inside the block, the server may be sent SIGKILL, but it ends only afterwards."""
    ptrace = ctypes.CDLL(None).ptrace
    for task in Path(f"/proc/{node.pid}/task").iterdir():
        with contextlib.suppress(OSError):      # another thread may end meanwhile
            if (task / "comm").read_text() == name + "\n":
                break
    thread = int(task.name)
    if ptrace(SEIZE, thread, None, None) != 0:
        skip("tracing a child process is not permitted here")
    wait_until(lambda: node.thread_state(name) == "S", 30, f"{name} is idle, so that it holds no lock", 0.005)
    ptrace(INTERRUPT, thread, None, None)
    os.waitpid(thread, ANY_THREAD)
    try:
        yield
    finally:
        if ptrace(DETACH, thread, None, None) != 0:  # it has been killed, and its tracer must collect it
            os.waitpid(thread, ANY_THREAD)
