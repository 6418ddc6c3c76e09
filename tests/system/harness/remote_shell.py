"""A stand-in for ssh. It connects to nothing, and passes its host and command to a function of the test."""
import os
import shlex
import threading
from collections.abc import Callable
from pathlib import Path

from harness import thread_errors


class RemoteShell:
    """Creates the program `ssh` in a folder. It serves one call at a time, and exits with 1 and fails the test if the function raises."""

    def __init__(self, folder: str, run: Callable[[str, str], None]) -> None:
        self.program, self.requests, self.replies = (Path(folder, name) for name in ("ssh", "ssh-requests", "ssh-replies"))
        os.mkfifo(self.requests)
        os.mkfifo(self.replies)
        requests, replies = shlex.quote(str(self.requests)), shlex.quote(str(self.replies))
        self.program.write_text(f'#!/bin/sh\necho "$*" > {requests}\nread status < {replies}\nexit "$status"\n')
        self.program.chmod(0o755)
        self.thread = threading.Thread(target=self._serve, args=(run,), daemon=True)
        self.thread.start()

    def _serve(self, run: Callable[[str, str], None]) -> None:
        # Both pipes stay open for reading and writing, so that a caller which is killed blocks nobody.
        with self.requests.open("r+b", buffering=0) as requests, self.replies.open("r+b", buffering=0) as replies:
            while request := requests.readline().decode().strip():
                host, _, command = request.partition(" ")
                try:
                    run(host.removeprefix("root@"), command)
                    replies.write(b"0\n")
                except Exception as e:
                    thread_errors.report(e)
                    replies.write(b"1\n")

    def close(self) -> None:
        self.requests.write_text("\n")
        self.thread.join()
