"""Runs cairn-cluster of the build under test."""
import functools
import os
import subprocess

from harness.runner import equal
from harness.server import SUBJECT, temporary_folder

PROGRAM = os.path.join(os.path.dirname(SUBJECT), "tools", "cairn-cluster")


@functools.cache
def state_folder() -> str:
    return temporary_folder()


def environment(**variables: str) -> dict[str, str]:
    """The environment without the login and the files of the person who runs the tests."""
    variables = {"XDG_STATE_HOME": state_folder()} | variables
    return {k: v for k, v in os.environ.items() if k not in ("REDISCLI_AUTH", "CAIRN_USER", "CAIRN_PASSWORD")} | variables


def run(*words: object, stdin: str = "", **variables: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([PROGRAM, *map(str, words)], capture_output=True, text=True, timeout=600, env=environment(**variables),
                          input=stdin)


def tool(*words: object, status: int = 0, stdin: str = "", **variables: str) -> str:
    """Checks the exit status, and returns the standard output followed by the standard error."""
    done = run(*words, stdin=stdin, **variables)
    equal(done.returncode, status, done.stdout + done.stderr)
    return done.stdout + done.stderr
