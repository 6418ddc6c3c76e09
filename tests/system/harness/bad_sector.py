"""A disk on which a test can make the reads of a server fail (bad_sector.c)."""
import os
import struct

from harness.library import shared_library
from harness.server import temporary_folder

STATE = struct.Struct("=qqqq")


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
            f.write(STATE.pack(read, 0, 0, 0))

    def fail_every(self, period: int) -> None:
        """From now on one of so many reads fails, also in the background. A second attempt would succeed."""
        with open(self.path, "r+b") as f:
            f.write(STATE.pack(0, 0, period, 0))

    def fail_once(self, read: int) -> None:
        """Only that read fails, counted from 1 and from now on, on whichever thread."""
        with open(self.path, "r+b") as f:
            f.write(STATE.pack(0, 0, 1 << 40, (1 << 40) - read))

    def heal(self) -> bool:
        """Returns whether a read has failed."""
        with open(self.path, "rb") as f:
            _, bad_block, period, reads = STATE.unpack(f.read())
        self.spoil(0)
        return bool(bad_block or 0 < period <= reads)
