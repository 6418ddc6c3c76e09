"""library.py - builds the small shared libraries of this folder."""
import functools
import os
import subprocess

from harness.server import HERE, temporary_folder


@functools.cache
def shared_library(name: str) -> str:
    """Compiles NAME.c, once in each process, and returns the path of the library."""
    path = os.path.join(temporary_folder(), name + ".so")
    subprocess.run([os.environ.get("CC", "cc"), "-O1", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", path, os.path.join(HERE, name + ".c"),
                    "-ldl"], check=True)
    return path
