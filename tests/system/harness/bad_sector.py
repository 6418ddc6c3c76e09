"""A disk on which a test can make a block unreadable for the commands of a server (bad_sector.c)."""
import os
import struct

from harness.library import shared_library
from harness.server import temporary_folder

STATE = struct.Struct("=qq")


class BadSector:
    """Controls the disk of a server that is started with `env`."""

    def __init__(self) -> None:
        self.path = os.path.join(temporary_folder("cairn-bad-sector"), "state")
        self.env = {"LD_PRELOAD": shared_library("bad_sector"), "BAD_SECTOR_FILE": self.path}
        with open(self.path, "wb") as f:
            f.write(bytes(STATE.size))

    def spoil(self, read: int) -> None:
        """The block of that read, counted from 1 and from now on, will be unreadable."""
        with open(self.path, "r+b") as f:
            f.write(STATE.pack(read, 0))

    def heal(self) -> bool:
        """Returns whether a read has failed."""
        with open(self.path, "rb") as f:
            _, bad_block = STATE.unpack(f.read())
        self.spoil(0)
        return bool(bad_block)
