"""user_namespace.py - runs a test that makes network namespaces for a user who is not root.

Such a user may make them inside a user namespace. A process cannot leave that again, so the test gets a runner of its own.
"""
import os
import re
import subprocess
import sys

RUNNER = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "run")
# A thread can return only to a network namespace that belongs to its user namespace, so the runner begins in a new one.
ENTER = ["unshare", "--user", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]


def run(title: str) -> tuple[str, str] | None:
    """The result of the test with this title and its reason, or None if a user namespace cannot be made or would not help."""
    if os.geteuid() == 0 or subprocess.run([*ENTER, "true"], capture_output=True).returncode != 0:
        return None
    done = subprocess.run([*ENTER, sys.executable, RUNNER, "--from", "-", "--costs", os.devnull], input=title, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace")
    if done.returncode == 0 and done.stdout.endswith("\n1 passed, 0 failed, 0 skipped\n"):
        return "passed", ""
    if done.returncode == 0 and (skipped := re.search(r"(?m)^skip  .* \(\d+\.\d s\): (.*)", done.stdout)):
        return "skipped", skipped[1]
    return "failed", done.stdout
