"""calls.py - finds out from the object files of a build which source file uses the functions and variables of which other one.

The includes do not show this, because a header can declare a function that a higher layer defines.
"""
from __future__ import annotations

import collections
import json
import os
import shlex
import subprocess
from typing import NamedTuple


class Call(NamedTuple):
    user: str
    symbol: str
    definers: list[str]     # more than one if several programs have a function of this name


def objects_of(root: str, build: str) -> dict[str, str]:
    """Maps the source files that the build has compiled to their object files. The copies that tests compile are left out."""
    try:
        with open(os.path.join(build, "compile_commands.json")) as f:
            entries = json.load(f)
    except FileNotFoundError:
        return {}
    found = {}
    for entry in entries:
        words = shlex.split(entry["command"])
        output = os.path.join(entry["directory"], words[words.index("-o") + 1])
        if os.path.exists(output) and not os.path.relpath(output, build).startswith(("tests/", "bench/")):
            found[os.path.relpath(entry["file"], root)] = output
    return found


def calls_between(objects: dict[str, str]) -> list[Call]:
    source_of = {output: source for source, output in objects.items()}
    listing = subprocess.run(["nm", "--extern-only", "--portability", "--print-file-name", *source_of],
                             capture_output=True, text=True, check=True).stdout
    definers, wanted = collections.defaultdict(list), []
    for line in listing.splitlines():
        output, _, rest = line.rpartition(": ")
        symbol, kind = rest.split()[:2]
        if kind in "Uwv":
            wanted.append((source_of[output], symbol))
        elif kind not in "WVu":         # C++ repeats its inline functions and templates in each file that uses them
            definers[symbol].append(source_of[output])
    return [Call(user, symbol, definers[symbol]) for user, symbol in wanted if symbol in definers]
