"""hosts.py - a name service for servers that a test controls (hosts.c). Its names end in .test and are never sent to a real one."""
import os

from harness.library import shared_library
from harness.server import forget_folder, temporary_folder


class Hosts:
    """The names that servers see which are started with hosts.env."""

    def __init__(self) -> None:
        self.folder = temporary_folder("cairn-hosts")
        self.env = {"LD_PRELOAD": shared_library("hosts"), "HOSTS_FOLDER": self.folder}

    def point(self, name: str, *addresses: str) -> None:
        """Without addresses the name is unknown."""
        draft = os.path.join(self.folder, "draft")
        with open(draft, "w") as f:
            f.write("\n".join(addresses))
        os.replace(draft, os.path.join(self.folder, name))

    def stall(self) -> None:
        """From now on lookups block."""
        self.point("stalled")

    def __enter__(self) -> "Hosts":
        return self

    def __exit__(self, *_: object) -> None:
        forget_folder(self.folder)
