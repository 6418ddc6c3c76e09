"""lost_files.py - changes a data directory with shell commands, and reads why the server then refuses to start."""
import os
import subprocess

from harness.on_disk import need_cairn
from harness.runner import equal
from harness.server import Server

KEYS = 40


def write(node: Server, prefix: str) -> None:
    """The keys fill several segments."""
    need_cairn()
    with node.connect() as c:
        for i in range(KEYS):
            c.must("SET", f"{prefix}{i}", b"v" * 10000)


def shell(node: Server, command: str) -> None:
    subprocess.run(["sh", "-ec", command], cwd=node.folder, check=True, timeout=60)


def refusal(node: Server) -> str:
    done = subprocess.run(node.command_line(), cwd=node.folder, env={**os.environ, **node.env}, capture_output=True, text=True,
                          timeout=30, check=False)
    equal(done.returncode, 1, done.stderr)
    return done.stderr
