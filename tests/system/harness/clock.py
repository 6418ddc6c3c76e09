"""clock.py - a wall clock for servers that a test may set (clock.c)."""
import os
import struct

from harness.library import shared_library
from harness.server import forget_folder, temporary_folder


class Clock:
    """The wall clock of the servers that are started with clock.env."""

    def __init__(self):
        self.folder = temporary_folder("cairn-clock")
        self.offset = os.path.join(self.folder, "offset")
        self.set(0)
        self.env = {"LD_PRELOAD": shared_library("clock"), "CLOCK_FILE": self.offset}

    def set(self, seconds):
        with open(self.offset, "r+b" if os.path.exists(self.offset) else "wb") as f:
            f.write(struct.pack("=q", seconds))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        forget_folder(self.folder)
