"""changes.py - what the git history says: the seed that belongs to this commit, and the files that have changed since the base commit."""
from __future__ import annotations

import hashlib
import os
import subprocess

from results import read_list

BASE_PATH = "tests/base-commit.txt"
NEW_SEEDS_FROM, NEW_SEEDS_BELOW = 100_000_000, 1_000_000_000       # far above the seeds that every run repeats


class UnknownBase(Exception):
    pass


def _git(*words: str) -> str | None:
    """None if the command fails, as it does in a source archive."""
    try:
        done = subprocess.run(["git", *words], capture_output=True, text=True, errors="replace")
    except OSError:
        return None
    return done.stdout.strip() if done.returncode == 0 else None


def commit() -> str | None:
    return _git("rev-parse", "--verify", "HEAD")


def has_history() -> bool:
    """A source archive has none, even if somebody has made it a repository, and a shallow clone has too little."""
    return _git("rev-parse", "--is-shallow-repository") == "false" and _git("rev-parse", "--verify", "HEAD^") is not None


def seed_of(name: str | None) -> int:
    digest = hashlib.sha256((name or "").encode()).digest()
    return NEW_SEEDS_FROM + int.from_bytes(digest[:8], "big") % (NEW_SEEDS_BELOW - NEW_SEEDS_FROM)


def _recorded_base() -> str:
    try:
        return " ".join(read_list(BASE_PATH))
    except OSError as e:
        raise UnknownBase(f"{BASE_PATH} cannot be read: {e}") from e


def _start_of_work() -> str | None:
    """The last commit that the origin's default branch has too. Without an origin, it is the first commit that was checked out here."""
    if shared := _git("merge-base", "HEAD", "refs/remotes/origin/HEAD"):
        return shared
    visited = _git("log", "--walk-reflogs", "--format=%H", "HEAD")
    return _git("merge-base", "HEAD", visited.split()[-1]) if visited else None


def _is_ancestor(earlier: str, later: str) -> bool:
    return _git("merge-base", "--is-ancestor", "--end-of-options", earlier, later) is not None


def later_base() -> str | None:
    """The commit at which the current work began, unless the recorded base is that commit or a later one of this branch."""
    start, base = _start_of_work(), _recorded_base()
    return None if start is None or (_is_ancestor(start, base) and _is_ancestor(base, "HEAD")) else start


def changed_files(own_work: bool = False) -> list[str]:
    """The files that differ from CAIRN_BASE or else from the recorded base commit, including those that are not committed yet.

    own_work: leave out the commits before the current work. CI must not, because all work is behind it in a fresh clone.
    """
    if named := os.environ.get("CAIRN_BASE"):
        base = _git("merge-base", "--end-of-options", named, "HEAD")
        if base is None:
            raise UnknownBase(f"the git history does not have the commit {named!r}, which CAIRN_BASE names")
    else:
        base = (own_work and later_base()) or _recorded_base()
        if not _is_ancestor(base, "HEAD"):      # a rebase leaves the old commit in this clone, but not in the next one
            raise UnknownBase(f"{BASE_PATH} names {base!r}, which is not in the history of this branch. In a shallow clone, run "
                              "`git fetch --unshallow` or set CAIRN_BASE=HEAD. Otherwise, `tests/run record` corrects the file")
    changed = _git("diff", "-z", "--name-only", base, "--")
    untracked = _git("ls-files", "-z", "--others", "--exclude-standard")
    if changed is None or untracked is None:
        raise UnknownBase("git cannot list the changed files")
    return [name for name in f"{changed}\0{untracked}".split("\0") if name]


def write_base(base: str) -> None:
    with open(BASE_PATH, encoding="utf-8-sig") as f:
        comments = [line for line in f if line.startswith("#")]
    with open(BASE_PATH, "w", encoding="utf-8") as f:
        f.writelines([*comments, base + "\n"])
