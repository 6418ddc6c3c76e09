"""powercut.py - builds the library of tests/power, which makes a disk forget what was not synced."""
import functools
import os
import shutil
import subprocess

from harness.runner import skip
from harness.server import ROOT, temporary_folder


@functools.cache
def shim() -> str:
    """The path of the library, for LD_PRELOAD."""
    if shutil.which("gcc") is None:
        skip("gcc is not there to build the shim")
    out = os.path.join(temporary_folder("cairn-powercut"), "powercut.so")
    sources = [os.path.join(ROOT, "tests", "power", name) for name in ("powercut.c", "disk.c")]
    subprocess.run(["gcc", "-std=gnu11", "-O2", "-D_GNU_SOURCE", "-fPIC", "-shared", "-o", out, *sources, "-ldl", "-lpthread"],
                   check=True, timeout=120)
    return out
