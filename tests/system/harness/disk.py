"""disk.py - a disk that a test has for itself, and can fill."""
import contextlib
import subprocess
from typing import Iterator

from harness.runner import skip
from harness.server import temporary_folder


def small_disk(megabytes: int) -> str:
    """A folder on a file system of its own; the caller unmounts it."""
    folder = temporary_folder("cairn-small-disk")
    done = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs", folder], capture_output=True, text=True)
    if done.returncode != 0:
        skip("mounting a small tmpfs is not permitted here: " + done.stderr.strip()[:100])
    return folder


@contextlib.contextmanager
def own_disk(megabytes: int) -> Iterator[str]:
    """The same, unmounted at the end of the block."""
    folder = small_disk(megabytes)
    try:
        yield folder
    finally:
        subprocess.run(["umount", "-l", folder], check=False)


def fill_disk(folder: str) -> None:
    with contextlib.suppress(OSError), open(f"{folder}/filler", "wb", buffering=0) as filler:
        while True:
            filler.write(bytes(1024))
