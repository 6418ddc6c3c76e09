"""page_cache.py - a page cache for servers that a test may empty, and that counts reads (page_cache.c)."""
import os
import struct
import time

from harness.library import shared_library
from harness.server import temporary_folder

COUNTERS = struct.Struct("=iii")
BLOCKS = 1 << 22


class PageCache:
    """That of a server which is started with cache.env."""

    def __init__(self) -> None:
        self.path = os.path.join(temporary_folder("cairn-page-cache"), "state")
        self.env = {"LD_PRELOAD": shared_library("page_cache"), "PAGE_CACHE_FILE": self.path}
        self.empty()

    def empty(self) -> None:
        with open(self.path, "r+b" if os.path.exists(self.path) else "wb") as f:
            f.write(bytes(COUNTERS.size + BLOCKS))

    def reads(self) -> tuple[int, int]:
        """Since it was emptied: the most that were under way at once, and how many were waited for from their beginning."""
        with open(self.path, "rb") as f:
            return COUNTERS.unpack(f.read(COUNTERS.size))[1:]

    def stays_empty(self) -> bool:
        """Empties it, and says whether nothing is read for a while."""
        self.empty()
        time.sleep(0.5)
        return self.reads() == (0, 0)
