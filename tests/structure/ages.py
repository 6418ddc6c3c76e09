"""ages.py - finds out from the git history which files were added after a given commit. A file that was moved keeps its age.

Git recognises a move by the similarity of two files, which fades as the file is edited. Moves are therefore followed commit by commit.
"""
from __future__ import annotations

import os
import subprocess

NAME_STATUS = ("--find-renames", "-l0", "--name-status", "--diff-filter=ADR")


def _git(root: str, *words: str) -> str:
    return subprocess.run(["git", "-C", root, "-c", "core.quotePath=false", *words], capture_output=True, text=True, check=True).stdout


def _follow(old: set[str], listing: str) -> set[str]:
    """Returns the paths that the files `old` have after one change, which `listing` describes in the form of NAME_STATUS."""
    rows = [line.split("\t") for line in listing.splitlines() if line]
    moved = {row[2] for row in rows if row[0].startswith("R") and row[1] in old}
    # A file that changes its folder and keeps its name has moved, however much the same commit edits it.
    deleted_names = {os.path.basename(row[1]) for row in rows if row[0] == "D" and row[1] in old}
    moved |= {row[1] for row in rows if row[0] == "A" and os.path.basename(row[1]) in deleted_names}
    return (old - {row[1] for row in rows}) | moved


def added_after(root: str, commit: str, followed_from: str) -> list[str] | None:
    """Returns the tracked files that are newer than `commit`, or None if the history does not reach back to it.

    The history from `commit` to `followed_from` counts as one change, so a file that was both moved and rewritten in it is new.
    """
    for ancestor in (commit, followed_from):
        if subprocess.run(["git", "-C", root, "merge-base", "--is-ancestor", ancestor, "HEAD"], capture_output=True).returncode != 0:
            return None
    old = set(_git(root, "ls-tree", "-r", "--name-only", followed_from).splitlines())
    old -= set(_git(root, "diff", "--find-renames", "-l0", "--name-only", "--diff-filter=A", commit, followed_from).splitlines())
    commits = _git(root, "log", "--reverse", "--topo-order", "--format=%x00", *NAME_STATUS, f"{followed_from}..HEAD")
    for listing in [*commits.split("\0"), _git(root, "diff", *NAME_STATUS, "HEAD")]:
        old = _follow(old, listing)
    return [name for name in _git(root, "ls-files").splitlines() if name not in old and os.path.isfile(os.path.join(root, name))]
