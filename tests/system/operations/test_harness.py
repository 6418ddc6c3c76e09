"""The parts of the harness on which other tests rely: the RESP client's loops in C, the admission of tests, their costs, and data sets."""
import contextlib
import pathlib
import socket
import subprocess
import sys
from collections.abc import Iterator
from typing import Any
from unittest import mock

from harness import costs, resp, runner, user_namespace
from harness.data_sets import NUMBER, copy_of, digits, load
from harness.lanes import Admission
from harness.processors import Usage
from harness.runner import equal, side_by_side, skip, test, true
from harness.server import HERE, Server, must, temporary_folder

REPLIES = [
    b"+OK\r\n", b"+a\rb\r\n", b"-ERR no\r\n", b":-7\r\n", b":9223372036854775807\r\n", b"$0\r\n\r\n", b"$4\r\n\r\n\0\xff\r\n", b"$-1\r\n",
    b"*-1\r\n", b"*0\r\n", b"*3\r\n:1\r\n*2\r\n$1\r\na\r\n-ERR inside\r\n,1.5\r\n", b"*3\r\n+a\r\n_\r\n#t\r\n", b"=5\r\ntxt:a\r\n",
    b"%1\r\n+key\r\n~1\r\n(1\r\n", b">1\r\n:0\r\n", b"*1\r\n" * 40 + b":1\r\n"]
WORDS = ["", "\u00e9", b"\0\r\n", b"x" * 1000, 0, 10, -1, 2 ** 63 - 1, 2 ** 70, 0.1, True, None]


def read_in_pieces(*pieces: bytes) -> list[Any]:
    with mock.patch.object(socket, "create_connection") as connect:
        connect.return_value.recv.side_effect = pieces
        reply = resp.Connection(0).read()
    return [reply, resp.plain(reply)]


@test("the RESP client gives the same results with and without its loops in C, wherever a reply is split")
def _() -> None:
    if resp.native is None:
        skip("the headers for Python are not installed")
    data = b"*%d\r\n" % len(REPLIES) + b"".join(REPLIES)
    with mock.patch.object(resp, "native", None):
        wanted, request = read_in_pieces(data), resp.encode(WORDS)
    equal([read_in_pieces(data), resp.encode(WORDS)], [wanted, request])
    for at in range(1, len(data)):
        equal(read_in_pieces(data[:at], data[at:]), wanted, f"split at byte {at}")


@test("more tests are admitted one by one while the processors have spare time, and fewer when they have none")
def _() -> None:
    admission, limits = Admission(3, 5), []
    for running, spare_cores in ((3, 2), (4, 1), (5, 1), (5, 0), (5, 0.1), (5, 0), (4, 1)):
        admission.adjust(running, spare_cores)
        limits.append(admission.limit)
    equal(limits, [4, 5, 5, 4, 3, 3, 5])


@test("the time of jobs at idle priority is spare time, and a container that has used up its quota has none")
def _() -> None:
    earlier = Usage(idle_seconds=100, background_seconds={1: 10, 2: 50}, throttled=3)
    later = Usage(idle_seconds=101, background_seconds={1: 12, 3: 4}, throttled=3)
    equal([later.spare_seconds_since(earlier), later._replace(throttled=4).spare_seconds_since(earlier)], [7, 0])


@test("the processor time of a program is counted while it runs, and not again when it ends")
def _() -> None:
    program = "import sys, time\nwhile time.process_time() < 0.3: pass\nprint(flush=True)\nsys.stdin.read()"
    before = costs.so_far()
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        running = costs.so_far().since(before).programs
    ended = costs.so_far().since(before).programs
    true(running > 0.25 and 0.25 < ended < running + 0.25, f"{running} s while it ran, and {ended} s in the end")


@test("a test file that imports another is refused")
def _() -> None:
    for line in ("from test_other import helper", "import backup.test_other", "from backup import test_other"):
        path = pathlib.Path(temporary_folder(), "test_importer.py")
        path.write_text(f'"""A test file."""\n{line}\n')
        try:
            runner.load(str(path.parent))
        except SystemExit as refusal:
            true("do not import each other" in str(refusal), str(refusal))
        else:
            true(False, f"{line} was accepted")


@test("a test file is refused if it exits when it is loaded, or has a test without a usable name or body")
def _() -> None:
    for code, reason in [("raise SystemExit(0)", "calls exit()"), ("test('a ')(lambda: 0)", "single spaces"),
                         ("test('a')(lambda: 0); test('a')(lambda: 0)", "a name of its own"),
                         ("test(lambda: 0)", "a test needs a name"), ("test('a')(lambda: (yield))", "would not run its body")]:
        path = pathlib.Path(temporary_folder(), "test_faulty.py")
        path.write_text(f"from harness.runner import test\n{code}\n")
        program = f"from harness import runner; runner.load({str(path.parent)!r})"
        done = subprocess.run([sys.executable, "-B", "-c", program], cwd=pathlib.Path(HERE).parent, capture_output=True, text=True)
        true(done.returncode == 1 and reason in done.stderr, f"{code}: {done.stderr}")


@test("a test that runs in a user namespace passes only if its own runner says so")
def _() -> None:
    with mock.patch("os.geteuid", return_value=1000):
        passing = user_namespace.run("harness: a test file that imports another is refused")
        missing = user_namespace.run("harness: no such test")
    if passing is None or missing is None:
        skip("user namespaces are not permitted here")
        return
    equal((passing, missing[0]), (("passed", ""), "failed"))


@test("a data set is built once for callers that ask at the same time, each gets its own copy, and a failed build is not kept")
def _() -> None:
    builds, folders = [], []

    @contextlib.contextmanager
    def counter() -> Iterator[Server]:
        with Server() as server:
            builds.append(server)
            must(server, "SET", "n", len(builds))
            yield server
        true(len(builds) > 1, "the first build fails at its very end")

    with contextlib.suppress(AssertionError):
        folders.append(copy_of(counter))
    side_by_side(2, lambda _: folders.append(copy_of(counter)))
    equal([len(builds), len(folders)], [2, 2])
    for folder in folders:
        with Server(folder=folder) as server:
            equal(must(server, "INCR", "n"), 3)


@test("the client in C sends a command exactly once for each number, and an error reply fails the test")
def _() -> None:
    with Server() as server:
        load(server, range(7, 1257), "RPUSH", "list", NUMBER)
        equal(must(server, "LRANGE", "list", 0, -1), [digits(i).encode() for i in range(7, 1257)])
        try:
            load(server, range(1), "INCR", "list")
        except AssertionError as failure:
            true("WRONGTYPE" in str(failure), str(failure))
        else:
            true(False, "the error was not reported")
