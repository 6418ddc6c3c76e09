"""manual.py - runs the examples of the documentation, and reads its pages.

An example is a block of the kind `console`: a line that begins with "$ " is a command, the lines after it are what it prints;
"..." stands for any lines. The commands of a page run in their order, in one folder, as on a terminal. Ports are replaced by free
ones. A command that prints something else is repeated for a while: servers and clusters take their time. Now and then the one before
it is repeated, too: on a busy machine a failover may give up.
"""
import glob
import os
import pty
import re
import signal
import subprocess
import time

from harness.server import PATIENCE, ROOT, SUBJECT, forget_folder, free_port, temporary_folder

AGAIN_S = 10
PORTS = re.compile(r"\b(6379|70\d\d)\b")


def pages() -> list[str]:
    """README and all pages below docs/, relative to the repository."""
    found = glob.glob(os.path.join(ROOT, "docs", "**", "*.md"), recursive=True)
    return ["README.md"] + sorted(os.path.relpath(path, ROOT) for path in found)


def text_of(page: str) -> str:
    with open(os.path.join(ROOT, page)) as f:
        return f.read()


def examples(page: str) -> list[tuple[str, str]]:
    """(command, what it prints) of all console blocks of a page."""
    found: list[tuple[str, list[str]]] = []
    for block in re.findall(r"^```console\n(.*?)^```$", text_of(page), re.S | re.M):
        for line in block.splitlines():
            if line.startswith("$ "):
                found.append((line[2:], []))
            else:
                found[-1][1].append(line)
    return [(command, "\n".join(lines)) for command, lines in found]


def _pattern(printed: str) -> "re.Pattern[str]":
    return re.compile(re.escape(printed).replace(re.escape("..."), ".*"), re.S)


class Terminal:
    """A folder, the programs that the manual speaks of, and ports of their own for those that it names."""

    def __init__(self) -> None:
        self.folder = temporary_folder("cairn-manual")
        self.work = os.path.join(self.folder, "work")
        self.ports: dict[str, str] = {}
        self.before = ""
        programs = os.path.join(self.folder, "bin")
        os.mkdir(self.work)
        os.mkdir(programs)
        for name, path in (("cairn-server", SUBJECT), ("cairn-cluster", os.path.join(ROOT, "tools", "cairn-cluster")),
                           ("cairn-snapshot", os.path.join(os.path.dirname(SUBJECT), "tools", "cairn-snapshot")),
                           ("cairn-check", os.path.join(os.path.dirname(SUBJECT), "tools", "cairn-check"))):
            os.symlink(path, os.path.join(programs, name))
        self.environment = dict(os.environ, PATH=programs + ":" + os.environ["PATH"], TERM="dumb")

    def _port(self, match: "re.Match[str]") -> str:
        if match[0] not in self.ports:
            self.ports[match[0]] = str(free_port())
        return self.ports[match[0]]

    def _run(self, command: str) -> str:
        ours, theirs = pty.openpty()
        process = subprocess.Popen(["bash", "-c", command], cwd=self.work, env=self.environment, stdin=subprocess.DEVNULL,
                                   stdout=theirs, stderr=theirs)
        os.close(theirs)
        printed = b""
        try:
            while part := os.read(ours, 65536):
                printed += part
        except OSError:             # the terminal's end: nobody has it open any more
            pass
        os.close(ours)
        process.wait()
        return re.sub("\r+\n", "\n", printed.decode(errors="replace")).strip("\n")        # INFO has a CR of its own

    def check(self, command: str, printed: str) -> None:
        """Raises unless the command prints that, sooner or later."""
        command, printed = PORTS.sub(self._port, command), PORTS.sub(self._port, printed)
        first, end, again = None, time.monotonic() + PATIENCE, time.monotonic() + AGAIN_S
        while True:
            got = self._run(command)
            if _pattern(printed).fullmatch(got):
                self.before = command
                return
            if time.monotonic() > again:
                self._run(self.before)
                again = time.monotonic() + AGAIN_S
            first = got if first is None else first
            if time.monotonic() > end:
                raise AssertionError(f"$ {command}\nexpected:\n{printed}\nfirst got:\n{first}\nat last:\n{got}")
            time.sleep(0.1)

    def close(self) -> None:
        """Ends the servers that were started here: those that work below the folder."""
        for entry in glob.glob("/proc/[0-9]*"):
            try:
                if os.readlink(entry + "/cwd").startswith(self.work):
                    os.kill(int(os.path.basename(entry)), signal.SIGKILL)
            except OSError:
                pass
        forget_folder(self.folder)

    def __enter__(self) -> "Terminal":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
