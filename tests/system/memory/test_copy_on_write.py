"""Spooled buffers on btrfs, where a write to space that was allocated long before can find the disk full."""
import contextlib
import glob
import io
import os
import shutil
import signal
import subprocess
from typing import Callable, Iterator

from harness.resp import encode
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, temporary_folder, wait_until

MB = 1 << 20


@contextlib.contextmanager
def server_on_btrfs() -> Iterator[tuple[Server, str]]:
    if subject_is_redis() or shutil.which("mkfs.btrfs") is None:
        skip("this needs Cairn and btrfs-progs")
    image, disk = os.path.join(temporary_folder(), "image"), temporary_folder()
    with open(image, "wb") as f:
        f.truncate(300 * MB)
    subprocess.run(["mkfs.btrfs", "-q", image], check=True, capture_output=True)
    if subprocess.run(["mount", "-o", "loop", image, disk], capture_output=True).returncode != 0:
        skip("btrfs cannot be mounted here")
    try:
        os.mkdir(disk + "/data")
        os.symlink(image + ".log", disk + "/data/server.log")
        with Server(folder=disk + "/data", maxmemory="64mb", disk_free_min="20mb") as server:
            yield server, disk
    finally:
        subprocess.run(["umount", "-l", disk], check=False)


def fill_until_refused(server: Server, disk: str, used: int, write: Callable[[], None]) -> None:
    """
    Whether btrfs honours an allocation depends on the kernel, and ZFS never does. So this takes the space beyond `used` bytes away from
    the spool file. It fills the disk before each write, because btrfs finds a little space again after each commit.
    """
    def is_refused() -> bool:
        subprocess.run(["sync", "-f", disk], check=False)
        with open(disk + "/other", "ab", buffering=0) as f:
            for size in (MB, 4096):
                with contextlib.suppress(OSError):
                    while True:
                        f.write(bytes(size))
        write()
        return "continues in memory" in server.log_tail(1000)

    for link in glob.glob(f"/proc/{server.pid}/fd/*"):
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(link).endswith("(deleted)"):
                subprocess.run(["fallocate", "--punch-hole", f"--offset={used}", "--length=100MiB", link], check=False)
    wait_until(is_refused, 60, "the disk refuses a write")
    os.unlink(disk + "/other")
    subprocess.run(["btrfs", "filesystem", "sync", disk], check=True)


@test("a transaction whose spool file finds btrfs full continues in memory, and loses no byte")
def _() -> None:
    values: list[bytes] = []
    with server_on_btrfs() as (server, disk), server.connect() as c:
        def queue() -> None:
            values.append(b"%07d " % len(values) * 4000)
            c.must("ECHO", values[-1])

        c.must("MULTI")
        while int(server.info()["spool_file_bytes"]) < len(values) * 32000 + 3 * MB:      # the file has just grown
            for _ in range(20):
                queue()
        fill_until_refused(server, disk, len(values) * 32100, queue)
        for _ in range(300):
            queue()
        true(c.must("EXEC") == values, "the replies are the values")


@test("a request that is being received into a spool file when btrfs fills up arrives whole")
def _() -> None:
    value = bytes(range(251)) * 120000
    request = io.BytesIO(encode(["ECHO", value]))
    with server_on_btrfs() as (server, disk), server.connect() as c:
        c.send_raw(request.read(20 * MB))
        fill_until_refused(server, disk, 20 * MB, lambda: c.send_raw(request.read(32000)))
        c.send_raw(request.read())
        true(c.read() == ("$", value), "the reply is the value")


@test("a SIGBUS that has nothing to do with a spool file still ends the server")
def _() -> None:
    with Server() as server:
        server.process.send_signal(signal.SIGBUS)
        equal(server.wait_end(60), -signal.SIGBUS)
