"""sick_disk.py - makes the disk of a running server slow, hung, failing or full (sick_disk.c)."""
import errno
import os
import struct

from harness.library import shared_library
from harness.server import Server, temporary_folder

HANG = 2**31 - 1        # As a delay: until the disk is changed again.
FAIL = -errno.EIO       # As a delay: the call fails at once.

NUMBERS = struct.Struct("=5i")
PREFIX_BYTES = 512


class SickDisk:
    """The disk of one server. Create it before the server starts. It is healthy at first, and keeps its state across restarts."""

    def __init__(self, server: Server, steady: bool = False) -> None:
        """A steady disk passes no sync or direct I/O on to the real one, whose pauses on a busy machine would look like stalls."""
        self.folder = os.path.realpath(server.folder)
        self.state = os.path.join(temporary_folder("cairn-sick-disk"), "state")
        with open(self.state, "wb") as f:
            f.write(bytes(NUMBERS.size + PREFIX_BYTES))
        self.heal()
        others = server.env.get("LD_PRELOAD", "")
        server.env = {**server.env, "LD_PRELOAD": f"{shared_library('sick_disk')} {others}".strip(), "SICK_DISK_FILE": self.state}
        if steady:
            server.env["SICK_DISK_STEADY"] = "1"

    def set(self, sync: int = 0, write: int = 0, read: int = 0, metadata: int = 0, free_mb: int = -1, below: str = "") -> None:
        """
        Replaces the whole state. Each kind of call takes that many milliseconds longer; `metadata` stands for statvfs, rename, unlink
        and ftruncate. Only paths that begin with `below` are delayed, which is absolute or relative to the data folder.
        """
        prefix = os.path.normpath(os.path.join(self.folder, below)).encode()
        with open(self.state, "r+b") as f:
            os.pwrite(f.fileno(), NUMBERS.pack(sync, write, read, metadata, free_mb) + prefix.ljust(PREFIX_BYTES, b"\0"), 0)

    def hang(self, below: str = "") -> None:
        self.set(sync=HANG, write=HANG, read=HANG, metadata=HANG, below=below)

    def fill(self) -> None:
        """The disk reports less free space than the server reserves. Writes still succeed."""
        self.set(free_mb=100)

    def heal(self) -> None:
        self.set()
