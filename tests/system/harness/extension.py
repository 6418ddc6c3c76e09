"""extension.py - compiles a Python module of this folder from C, keeps it in build/harness, and loads it."""
import hashlib
import importlib.util
import os
import pathlib
import shutil
import subprocess
import sysconfig
from types import ModuleType

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]


def load(name: str) -> ModuleType | None:
    """Returns None if the machine has no compiler or no headers for Python, or if the source tree is read-only."""
    source, headers, compiler = HERE / f"{name}.c", pathlib.Path(sysconfig.get_path("include")), os.environ.get("CC", "cc")
    version = hashlib.sha256(source.read_bytes()).hexdigest()[:16]
    path = ROOT / "build" / "harness" / f"{name}-{version}{sysconfig.get_config_var('EXT_SUFFIX')}"
    if not path.exists():
        if not ((headers / "Python.h").exists() and shutil.which(compiler) and os.access(ROOT, os.W_OK)):
            return None
        path.parent.mkdir(parents=True, exist_ok=True)
        unfinished = path.with_suffix(f".{os.getpid()}")        # another run may compile it at the same time
        subprocess.run([compiler, "-O2", "-DNDEBUG", "-Wall", "-shared", "-fPIC", "-I", headers, "-o", unfinished, source], check=True)
        unfinished.rename(path)
    return importlib.util.module_from_spec(importlib.util.spec_from_file_location(name, path))
