"""powercut.py - servers under the library of tests/power, which makes a disk forget what was not synced."""
import functools
import os
import shutil
import subprocess
import uuid

from harness.runner import equal, skip
from harness.server import ROOT, Server, temporary_folder


@functools.cache
def shim() -> str:
    """The path of the library, for LD_PRELOAD."""
    if shutil.which("gcc") is None:
        skip("gcc is not there to build the shim")
    out = os.path.join(temporary_folder("cairn-powercut"), "powercut.so")
    sources = [os.path.join(ROOT, "tests", "power", name) for name in ("powercut.c", "disk.c")]
    subprocess.run(["gcc", "-std=gnu23", "-O2", "-D_GNU_SOURCE", "-fPIC", "-shared", "-o", out, *sources, "-ldl", "-lpthread"],
                   check=True, timeout=120)
    return out


def boot_anew(*nodes: Server) -> None:
    """Gives the next start another boot id, which is all that tells the clone of a machine from its original."""
    library = shim()
    for node in nodes:
        env = dict(node.env or {})
        others = [name for name in env.get("LD_PRELOAD", "").split() if name != library]
        node.env = env | {"LD_PRELOAD": " ".join([library, *others]), "POWERCUT_BOOT": str(uuid.uuid4())}


class PoweredServer(Server):
    """A server on a disk that forgets; cut() pulls the plug."""

    def __init__(self, keep=0, **options):
        super().__init__(**options)
        self.fifo = os.path.join(temporary_folder(), "cut")
        os.mkfifo(self.fifo)
        self.keep = keep
        self.boots = 1

    def spawn(self):
        self.env = {"LD_PRELOAD": shim(), "POWERCUT_DIR": self.folder, "POWERCUT_FIFO": self.fifo,
                    "POWERCUT_KEEP": str(self.keep), "POWERCUT_BOOT": str(uuid.UUID(int=self.boots))}
        super().spawn()

    def cut(self):
        with open(self.fifo, "wb", buffering=0) as f:
            f.write(b"!")
        self.boots += 1
        equal(self.wait_end(), 99, "the status of a process whose power was cut")
        shutil.rmtree(os.path.join(self.folder, ".powercut"), ignore_errors=True)
