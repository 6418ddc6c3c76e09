"""catalog.py - lists every test that exists, with its subject and its own files.

The system tests list themselves, and configuring the release build lists the unit tests and the fuzzers. Nothing has to be compiled first.
"""
from __future__ import annotations

import dataclasses
import fnmatch
import functools
import glob
import os
import pathlib
import re
import subprocess
from typing import Iterator

import simulations

PROGRAMS_LIST = "build/release/test-programs.tsv"       # written by cmake/room.cmake
IN_FULL = " at full depth"      # ends the name of a check of which CI has a shorter form
# A slow fuzzer is two tests, so that CI can have a short run of it.
FUZZ_RUNS, SHORT_FUZZ_RUNS = 5000, 500
SLOW_FUZZERS = ("fuzz_activation", "fuzz_bus", "fuzz_config", "fuzz_inherit")
CHECKERS = ("agreement", "history")                     # folders of tests/system that tests import
PROGRAM_FOLDERS = ("lua", "node", "python", "ruby")     # folders of tests/system with programs that tests run

# A suite is one way to run tests. This maps each suite to its kind, which the command line can name, and to the preset that it needs.
SUITES = {
    "layers": ("layers", "release"),
    "lint": ("lint", "release"),
    "unit": ("unit", "release"),
    "unit-asan": ("unit", "asan"),
    "unit-tsan": ("unit", "tsan"),
    "sim": ("sim", "release"),
    "sim-asan": ("sim", "asan"),
    "seeds": ("seeds", "release"),
    "fuzz": ("fuzz", "fuzz"),
    "system": ("system", "release"),
    "system-epoll": ("system", "release"),
    "system-io_uring": ("system", "release"),
    "system-asan": ("sanitized", "asan"),
    "system-tsan": ("sanitized", "tsan"),
}
KINDS = tuple(dict.fromkeys(kind for kind, _ in SUITES.values()))

# The system tests that run again in other suites, as shell patterns for "group: name". Those for the sanitizers reach the most code.
_NETWORK = ["*protocol*", "limits: *", "output_limits: *", "*connections*", "faults: *", "*pipelines*"]
_CONCURRENT = ["*mixtures*", "*kill -9 loses nothing acknowledged with appendfsync everysec*",
               "*clients of several workers move and change their keys*", "*adding one long element does not copy*",
               "*deferred commands, transactions and scripts take effect exactly once*"]
REPEATED = {
    "system-epoll": _NETWORK,
    "system-io_uring": _NETWORK,
    "system-asan": ["*commands*", "*random*", *_CONCURRENT],
    "system-tsan": ["*random commands give Redis' replies in RESP2*", *_CONCURRENT],
}

# A system test's subject is its folder. That of a unit test or a fuzzer comes from the first of these patterns that its source matches.
SOURCE_SUBJECTS = {
    "region": ["*group_regions*", "*standby*", "*adoption*", "*promotion*", "*activation*", "*attempt*"],
    "group": ["*group*", "*census*", "*sentinel*", "*proxy*"],
    "sync": ["*_sync_*", "*witness*", "*_term.c", "*roster*", "*commit_gate*"],
    "migration": ["*slot_command*", "*arriv*", "*ledger*", "*_range.c"],
    "replication": ["*_copy*", "*_repl.c", "*replica_*", "*rewind*", "*_follow.c", "*_wave.c", "*lost_writes*"],
    "backup": ["*snapshot*", "*archive*", "*encrypted*", "*_s3.c"],
    "interop": ["*_rdb.c", "*valkey*", "*fuzz_dialect*", "*_lzf.c"],
    "scripts": ["*_lua_*"],
    "cluster": ["*/cluster/*", "*_cluster_*", "*_bus.c", "*nodes_conf*", "*holdings*", "*inherit*", "*findings*"],
    "durability": ["*/persistence/*", "*_crash*", "*_store_*", "*_log.c", "*_control.c", "*check_rows*", "*stage_kill*"],
    "operations": ["*/tools/*", "*_config*", "*_http*", "*operator_input*", "*supervise*"],
    "clients": ["*_resp*", "*_reply.c", "*_users.c", "*tls_pipe*", "*net_client*"],
    "engine": ["*"],
}


class CatalogError(Exception):
    pass


@dataclasses.dataclass(frozen=True)
class Test:
    """The smallest thing that has a cost and a tier: a system test, a unit test program, a fuzzer, a run of the simulator or a linter."""
    suite: str
    name: str
    subject: str
    files: tuple[str, ...]              # its own files, without the product or the harness; "FOLDER/" is each source file in a folder
    command: tuple[str, ...] = ()       # empty for a system test
    alone: bool = False                 # it measures time, so nothing may run beside it
    counts: str = ""                    # what its output counts, if that is not tests

    @property
    def key(self) -> tuple[str, str]:
        return self.suite, self.name

    @property
    def kind(self) -> str:
        return SUITES[self.suite][0]

    @property
    def preset(self) -> str:
        return SUITES[self.suite][1]


def matches(text: str, patterns: list[str] | tuple[str, ...]) -> bool:
    return any(fnmatch.fnmatchcase(text, pattern) for pattern in patterns)


def _code_checks() -> list[Test]:
    return [
        Test("layers", "layers", "code", ("tests/layers", "tests/structure/"), ("tests/layers",)),
        Test("layers", "headers", "code", ("tests/headers",), ("tests/headers",), counts="header compilations"),
        Test("lint", "linters", "code", ("tests/lint",), ("tests/lint", "--no-analyzer"), counts="linted files"),
        Test("lint", "static analyzer", "code", ("tests/lint",), ("tests/lint", "--analyzer", "--shallow"), counts="analyzed files"),
        Test("lint", "static analyzer" + IN_FULL, "code", (".clang-tidy", "tests/lint.h"), ("tests/lint", "--analyzer"),
             counts="files analyzed at full depth"),
    ]


def _programs() -> Iterator[Test]:
    try:
        with open(PROGRAMS_LIST) as f:
            rows = [line.split() for line in f]
    except OSError as e:
        raise CatalogError(f"the unit tests and fuzzers cannot be listed: {e}") from e
    written = {*glob.glob("tests/unit/**/test_*.c", recursive=True), *glob.glob("tests/fuzz/fuzz_*.c")}
    if forgotten := sorted(written - {source for row in rows for source in row[2:]}):
        raise CatalogError(f"{forgotten[0]} would never run: add it to the CMakeLists.txt of its folder")
    for kind, name, *sources in rows:
        subject = next(subject for subject, patterns in SOURCE_SUBJECTS.items() if matches(sources[0], patterns))
        if kind == "fuzz":
            files = (*sources, f"tests/fuzz/seeds/{name.removeprefix('fuzz_')}/")
            whole = Test("fuzz", name, subject, files, (f"build/fuzz/fuzz/{name}", f"-runs={FUZZ_RUNS}"))
            if name in SLOW_FUZZERS:
                yield dataclasses.replace(whole, command=(whole.command[0], f"-runs={SHORT_FUZZ_RUNS}"))
                whole = dataclasses.replace(whole, name=name + IN_FULL)
            yield whole
            continue
        own = tuple(source for source in sources if source.startswith("tests/"))
        for suite in ("unit", "unit-asan", "unit-tsan"):
            yield Test(suite, name, subject, own, (f"build/{SUITES[suite][1]}/unit/{name}",))


def _simulations(first_new_seed: int, new_seeds: int) -> Iterator[Test]:
    for suite, runs in (("sim", simulations.RUNS), ("sim-asan", simulations.SANITIZED),
                        ("seeds", simulations.with_new_seeds(first_new_seed, new_seeds))):
        for run in runs:
            yield Test(suite, run.name, run.subject, tuple(f"{folder}/" for folder in run.folders), run.command(SUITES[suite][1]))


@functools.cache
def _programs_of_system_tests() -> list[str]:
    return [name for folder in PROGRAM_FOLDERS for depth in ("*", "*/*") for name in glob.glob(f"tests/system/{folder}/{depth}")]


def _files_of_system_test(path: str) -> tuple[str, ...]:
    """The test's file, the files beside it that are not tests, the checkers that it imports, and the programs that it names."""
    text = pathlib.Path(path).read_text(encoding="utf-8")
    folders = [os.path.dirname(path), *(f"tests/system/{name}" for name in CHECKERS if re.search(rf"(?m)^(from|import) {name}\b", text))]
    shared = [name for folder in folders for name in glob.glob(f"{folder}/*") if not os.path.basename(name).startswith("test_")]
    programs = [name for name in _programs_of_system_tests() if name.split("/")[3] in text]       # a file, or its folder
    return (path, *sorted(filter(os.path.isfile, shared + programs)))


def _system_tests(patterns: list[str]) -> list[Test]:
    done = subprocess.run(["tests/system/run", "--catalog", *patterns], capture_output=True, text=True, errors="replace")
    if done.returncode != 0 or not done.stdout:
        lines = [line for line in (done.stdout + done.stderr).splitlines() if "\t" not in line]
        raise CatalogError("the system tests cannot be listed:\n      " + "\n      ".join(lines[-10:]))
    rows = [line.split("\t") for line in done.stdout.splitlines()]
    if misplaced := [path for path, _, _ in rows if not re.fullmatch(r"tests/system/\w+/test_\w+\.py", path)]:
        raise CatalogError(f"{misplaced[0]} has no subject: a system test belongs in tests/system/SUBJECT/")
    files = {path: _files_of_system_test(path) for path in {row[0] for row in rows}}
    tests = [Test("system", name, path.split("/")[2], files[path], alone=how == "alone") for path, how, name in rows]
    return tests + [dataclasses.replace(test, suite=suite) for suite, chosen in REPEATED.items() for test in tests
                    if matches(test.name.lower(), [pattern.lower() for pattern in chosen])]


def load(first_new_seed: int, new_seeds: int) -> list[Test]:
    """new_seeds: how many seeds each mode of the simulator tries from first_new_seed on, or 0 for the usual number."""
    return [*_code_checks(), *_programs(), *_simulations(first_new_seed, new_seeds), *_system_tests([])]


def system_names(patterns: list[str]) -> set[str]:
    """The system tests that tests/system/run would choose for these words."""
    return {test.name for test in _system_tests(patterns)}
