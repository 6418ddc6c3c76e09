"""Runs `cairn-check control` on a server's data directory."""
import subprocess

from harness.big_keys import CHECK
from harness.runner import equal
from harness.server import Server


def control(node: Server, *options: str, status: int = 0) -> str:
    done = subprocess.run([CHECK, "control", *options, node.folder], capture_output=True, text=True, timeout=60, check=False)
    equal(done.returncode, status, done.stderr)
    return done.stdout + done.stderr


def control_state(node: Server) -> dict[str, str]:
    return dict(line.split(":", 1) for line in control(node).splitlines())
