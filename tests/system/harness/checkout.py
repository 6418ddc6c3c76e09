"""checkout.py - a small repository with a copy of tests/driver, whose builds and test programs are shell scripts."""
import os
import pathlib
import shutil
import subprocess

from harness.server import ROOT, forget_folder, temporary_folder

CHECKS = "echo '100%: Checks: 3, Failures: 0, Errors: 0'"
TOTALS = "echo '2 passed, 0 failed'"
PROGRAMS = {
    "tests/driver/install": "", "tests/driver/build": "", "tests/layers": TOTALS, "tests/lint": TOTALS, "tests/system/run": TOTALS,
    "tests/model/run": "", "tests/headers": "echo '70 passed, 0 failed'", "tests/released/build": "",
    "build/release/sim/sim": "", "build/asan/sim/sim": "", "build/fuzz/fuzz/fuzz_one": "",
    "build/release/unit/test_one": CHECKS, "build/asan/unit/test_one": CHECKS, "build/tsan/unit/test_one": CHECKS,
}
# The stand-in for tests/system/run lists its tests like the real one. For each test that it is given, it reports the CPU time $COST.
SYSTEM_RUNNER = "\n".join([
    '[ "$1" = --catalog ] && exec grep -F -- "$2" tests/system/catalog',
    r'{ echo heading; sed "s/^/${COST:-1}\t0\t0\t0.25\tpassed\t/" "$2"; } >"$4"',
    'sed "s|^|$(basename "$(dirname "$CAIRN_SERVER")")$CAIRN_IO_ENGINE |" "$2" >>calls',
])
SYSTEM_TESTS = (
    "tests/system/sync/test_one.py\ttogether\tone: short\n"
    "tests/system/sync/test_one.py\talone\tone: timed\n"
    "tests/system/clients/test_two.py\ttogether\ttwo: protocol mixtures\n"
    "tests/system/region/test_three.py\ttogether\tthree: large\n"
    "tests/system/sync/test_four.py\ttogether\tfour: large\n"
)
SIMULATIONS = (
    'MODES, MEASURING_MODES, MODELS = [Mode("regions", "--regions", 8)], [], [Mode("model", "", 8, program=RECOVERY_MODEL)]\n'
    'RUNS, SANITIZED = [Run("short", "--seeds 1..2"), Run("long", "--regions --seeds 3..9")], [Run("clean", "--seed 1")]\n'
)
# {tier: {suite: names}}. Each costs one second.
ROWS = {
    "1": {"layers": ["layers"], "unit": ["test_one"], "sim": ["short"], "seeds": ["regions over new seeds", "model over new seeds"],
          "system": ["one: short", "one: timed"]},
    "2": {"layers": ["headers"], "lint": ["linters", "static analyzer"], "unit-asan": ["test_one"], "unit-tsan": ["test_one"],
          "sim-asan": ["clean"], "seeds": ["regions over more new seeds", "model over more new seeds"], "fuzz": ["fuzz_one"],
          **{suite: ["two: protocol mixtures"] for suite in ("system", "system-epoll", "system-io_uring", "system-asan", "system-tsan")}},
    "3": {"lint": ["static analyzer at full depth"], "sim": ["long"], "system": ["three: large", "four: large"]},
    "-": {"setup": ["configure release", *(f"install {what}" for what in ("compilers", "servers", "clients", "linters", "peers")),
                    *(f"build {what}" for what in ("release, programs", "release, tests", "asan", "tsan", "fuzz", "c948a89", "0bc7193"))]},
}
FILES = {
    ".gitignore": "/*\n!/tests\n",
    "tests/system/catalog": SYSTEM_TESTS,
    **{line.split("\t")[0]: "" for line in SYSTEM_TESTS.splitlines()},
    "tests/system/clients/test_two.py": "released_server()\n",
    "build/release/test-programs.tsv": "unit\ttest_one\ttests/unit/base/test_one.c\nfuzz\tfuzz_one\ttests/fuzz/fuzz_one.c\n",
    "tests/features.txt": "# A feature\none: sh*\n",
    "tests/costs.tsv": "".join(f"{tier}\t1.00\t{suite}\t{name}\n" for tier, suites in ROWS.items() for suite, names in suites.items()
                               for name in names),
}


class Checkout:
    """Every program appends its command line to the file `calls` and then does what `scripts` or PROGRAMS say.

    The system tests' runner appends the build and the name of each test instead.
    """

    def __init__(self, scripts: dict[str, str] | None = None, command: str = "tests/run") -> None:
        self.folder, self.command, self.output = temporary_folder(), command, ""
        shutil.copytree(os.path.join(ROOT, ".ci"), self.path(".ci"))
        shutil.copytree(os.path.join(ROOT, "tests", "driver"), self.path("tests/driver"))
        for name in ("run", "expected-skips.txt"):
            shutil.copy(os.path.join(ROOT, "tests", name), self.path("tests"))
        self.append("tests/driver/simulations.py", SIMULATIONS)
        for name, text in FILES.items():
            self.append(name, text)
        for name, script in {**PROGRAMS, **(scripts or {})}.items():
            self.path(name).unlink(missing_ok=True)
            beginning = SYSTEM_RUNNER if name == "tests/system/run" else f'echo "{name} $*" >>calls'
            self.append(name, f"#!/bin/sh\n{beginning}\n{script}\n")
            self.path(name).chmod(0o755)
        self.git("init", "--template=")
        self.append("tests/base-commit.txt", f"# The base\n{self.commit()}\n")

    def __enter__(self) -> "Checkout":
        return self

    def __exit__(self, *_: object) -> None:
        forget_folder(self.folder)

    def path(self, name: str) -> pathlib.Path:
        return pathlib.Path(self.folder, name)

    def append(self, name: str, text: str) -> None:
        self.path(name).parent.mkdir(parents=True, exist_ok=True)
        with self.path(name).open("a") as f:
            f.write(text)

    def replace(self, name: str, old: str, new: str) -> None:
        text = self.path(name).read_text()
        assert old in text, f"{name} lacks {old!r}"
        self.path(name).write_text(text.replace(old, new))

    def lines(self, name: str) -> list[str]:
        return self.path(name).read_text().splitlines() if self.path(name).exists() else []

    def git(self, *words: str) -> str:
        return subprocess.run(["git", "-C", self.folder, "-c", "user.name=test", "-c", "user.email=test@example.invalid", *words],
                              env={"PATH": os.environ["PATH"]}, check=True, capture_output=True, text=True).stdout.strip()

    def commit(self) -> str:
        self.git("add", ".")
        self.git("commit", "--allow-empty", "-m", "A change")
        return self.git("rev-parse", "HEAD")

    def start(self, *words: str, **environment: str) -> subprocess.Popen:
        """In a session of its own, where its idle jobs do not have to yield to the other system tests."""
        self.path("calls").unlink(missing_ok=True)
        return subprocess.Popen([self.path(self.command), *words], env={"PATH": os.environ["PATH"], **environment},
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                start_new_session=True)

    def run(self, *words: str, **environment: str) -> tuple[int, str]:
        """The exit status and the last line. The whole output stays in self.output."""
        process = self.start(*words, **environment)
        self.output = process.communicate()[0]
        return process.returncode, self.output.splitlines()[-1]

    def setup_calls(self) -> list[str]:
        return [call for call in self.lines("calls") if call.split()[0].endswith(("/build", "/install"))]

    def test_calls(self) -> list[str]:
        """The other calls of the last run, sorted, and without the fuzzer's temporary folder."""
        return sorted(call.split(" -artifact")[0].strip() for call in self.lines("calls") if call not in self.setup_calls())
