"""The helpers of tests/lint and tests/headers: which files count as new, and which files of a batch have failed."""
import os
import pathlib
import runpy
import subprocess
import tempfile

from harness.runner import equal, test
from harness.server import ROOT


def helper(name: str) -> dict:
    return runpy.run_path(os.path.join(ROOT, "tests", "structure", name))


def commit(folder: str, files: dict[str, str]) -> str:
    """Commits a tree of exactly these files, each filled with one word, and returns the commit's name."""
    def git(*words: str) -> str:
        return subprocess.run(["git", "-C", folder, "-c", "user.name=test", "-c", "user.email=test@example.invalid", *words],
                              env={"PATH": os.environ["PATH"]}, check=True, capture_output=True, text=True).stdout.strip()
    git("init")
    git("rm", "-r", "--ignore-unmatch", ".")
    for name, word in files.items():
        path = pathlib.Path(folder, name)
        path.parent.mkdir(exist_ok=True)
        path.write_text(f"{word}\n" * 20)
    git("add", ".")
    git("commit", "-m", "A change")
    return git("rev-parse", "HEAD")


@test("a file keeps its age when it is moved and rewritten")
def _() -> None:
    added_after = helper("ages.py")["added_after"]
    with tempfile.TemporaryDirectory() as folder:
        released = commit(folder, {"old.c": "one", "other.c": "two"})
        followed_from = commit(folder, {"old.c": "one", "other.c": "two", "new.c": "three"})
        commit(folder, {"a/renamed.c": "one", "a/other.c": "four", "a/new.c": "three"})
        commit(folder, {"a/renamed.c": "five", "a/other.c": "four", "a/new.c": "three", "old.c": "six"})
        equal(added_after(folder, released, followed_from), ["a/new.c", "old.c"])
        equal(added_after(folder, "0" * 40, followed_from), None)


@test("a batch of files that fails is narrowed down to the faulty ones")
def _() -> None:
    files, faulty = [str(number) for number in range(150)], {"0", "63", "64", "149"}
    results = helper("batches.py")["check_all"](files, lambda batch: " ".join(faulty.intersection(batch)))
    equal(results, {name: name if name in faulty else "" for name in files})
