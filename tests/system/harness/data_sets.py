"""data_sets.py - builds a data folder once for all tests of a run, and loads many keys with the client in C."""
import atexit
import contextlib
import fcntl
import math
import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable

from harness.runner import equal, true
from harness.server import ROOT, SUBJECT, Server, temporary_folder

NUMBER = "__next_int__"
PIPELINE_MAX = 1000         # bench/load accepts no more

# The runner imports the tests before it forks, so all lanes have the same folder.
_originals, _owner = tempfile.mkdtemp(prefix="cairn-data-sets-"), os.getpid()


@atexit.register
def _remove_originals() -> None:
    if os.getpid() == _owner:
        shutil.rmtree(_originals, ignore_errors=True)


def copy_of(build: Callable[[], contextlib.AbstractContextManager[Server]], variant: str = "") -> str:
    """
    Returns a new copy of the data folder that the server from build() leaves after a clean stop. The first caller in a run builds it
    while the others wait. A data set is identified by the name of `build` and by `variant`, which must name all else that it depends on.
    """
    original = os.path.join(_originals, f"{build.__module__}.{build.__qualname__}-{variant}")
    with open(original + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(original):
            unfinished = tempfile.mkdtemp(dir=_originals)
            with build() as server:
                equal(server.stop(), 0, "the exit status of the server that has built the data set")
                os.rename(server.folder, unfinished)
            os.rename(unfinished, original)
    folder: str = temporary_folder()
    shutil.copytree(original, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("server.log", "node.conf"))
    return folder


def digits(number: int) -> str:
    """The text that load() puts in the place of NUMBER."""
    return f"{number:012}"


def load(server: Server, numbers: range, *words: object) -> None:
    """Sends a command once for each of the consecutive numbers, in order and on one connection. No reply may be an error."""
    equal(numbers.step, 1, "the step of the numbers")
    program = os.path.join(os.path.dirname(SUBJECT), "bench", "load")
    if not os.path.exists(program):         # the server under test is Redis or a released version
        program = os.path.join(ROOT, "build", "release", "bench", "load")
    true(os.path.exists(program), f"{program} is missing: build the target load")
    pipeline = math.gcd(len(numbers), PIPELINE_MAX)         # the program sends only whole pipelines
    options = ("-p", server.port, "-c", 1, "-P", pipeline, "-f", numbers.start, "-r", numbers.stop, "-n", len(numbers))
    environment = {**os.environ, "LSAN_OPTIONS": "detect_leaks=0"}      # it does not free its buffers before it ends
    done = subprocess.run([program, *map(str, options + words)], env=environment, capture_output=True, text=True, check=False)
    equal(done.returncode, 0, done.stderr)
