"""batches.py - gives a checker many files at once, because starting it often takes longer than checking a file."""
from __future__ import annotations

import concurrent.futures
import os
import subprocess
from typing import Callable

BATCH_FILES_MAX = 64


def complaint(command: list[str], folder: str) -> str:
    """Runs a checker in a folder. The result is empty only if the exit status is 0."""
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, errors="replace")
    return "" if done.returncode == 0 else done.stdout + done.stderr or f"{command[0]} ended with status {done.returncode}"


def check_all(files: list[str], check: Callable[[list[str]], str], files_max: int = BATCH_FILES_MAX) -> dict[str, str]:
    """Maps each file to the complaint about it, which is empty if it passed. A batch that fails is halved until the files are known."""
    def bisect(batch: list[str]) -> dict[str, str]:
        found = check(batch)
        if not found or len(batch) == 1:
            return dict.fromkeys(batch, found)
        return bisect(batch[:len(batch) // 2]) | bisect(batch[len(batch) // 2:])

    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = pool.map(bisect, [files[at:at + files_max] for at in range(0, len(files), files_max)])
        return {name: found for result in results for name, found in result.items()}


def print_result(name: str, found: str) -> None:
    print(f"FAIL  {name}\n      " + found.strip().replace("\n", "\n      ") if found else f"ok    {name}")
