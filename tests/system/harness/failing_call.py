"""Makes one file operation of a program fail (failing_call.c), and repeats some work for each of its operations."""
import contextlib
import errno
import itertools
import os
import shutil
import struct
from typing import Callable, Iterator

from harness.library import shared_library
from harness.runner import true
from harness.seed import seed
from harness.server import temporary_folder

STATE = struct.Struct("=q512s")
FAILURES = {"EIO": errno.EIO, "ENOSPC": errno.ENOSPC, "kill": 0}


class FailingCall:
    """Controls the programs that are started with `env`. Only their files below `folder` are affected."""

    def __init__(self, failure: str = "EIO", pattern: str = "*") -> None:
        home = os.path.realpath(temporary_folder("cairn-failing-call"))
        self.state, self.folder, self.saved = (os.path.join(home, name) for name in ("state", "disk", "saved"))
        self.env = {"LD_PRELOAD": shared_library("failing_call"), "FAILING_CALL_FILE": self.state, "FAILING_CALL_FOLDER": self.folder,
                    "FAILING_CALL_ERROR": str(FAILURES[os.environ.get("CAIRN_FAILURE", failure)]), "FAILING_CALL_PATTERN": pattern}
        self.call, self.failed = 0, ""
        os.mkdir(self.folder)
        with open(self.state, "wb") as f:
            f.write(bytes(STATE.size))

    @contextlib.contextmanager
    def failing(self) -> Iterator[None]:
        """The call whose turn it is fails inside this block. `failed` then names it, or is empty if there were fewer calls."""
        with open(self.state, "r+b") as f:
            os.pwrite(f.fileno(), STATE.pack(self.call, b""), 0)
            try:
                yield
            finally:
                os.pwrite(f.fileno(), bytes(8), 0)
                self.failed = STATE.unpack(f.read())[1].rstrip(b"\0").decode()

    def sweep(self, work: Callable[[], object], step: int = 1) -> None:
        """Runs the work for every `step`-th call, each time on the files that the folder has now. CAIRN_STEP=1 takes every call."""
        step = int(os.environ.get("CAIRN_STEP", step))
        print(f"      CAIRN_SEED={(first := seed(0))}")
        os.rename(self.folder, self.saved)
        for self.call in itertools.count(1 + first % step, step):
            shutil.rmtree(self.folder, ignore_errors=True)
            shutil.copytree(self.saved, self.folder)
            try:
                work()
            except (AssertionError, OSError) as failure:
                raise AssertionError(f"with a failure of call {self.call} ({self.failed}): {failure}") from failure
            if not self.failed:
                break
        print(f"      about {self.call} calls")
        true(self.call > 2 * step, "hardly any call has failed")
