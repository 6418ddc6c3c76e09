"""What one server reports about its own health."""
import os
import re
import signal

from harness import http
from harness.in_sync import ask
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder, wait_until
from harness.sick_disk import FAIL, HANG, SickDisk
from harness.sickness import HEALTH_TIMEOUT_MS, causes, outlast_patience, wait_cause, wait_healthy


def server_with_disk(**options: object) -> tuple[Server, SickDisk]:
    http.cairn_only()
    server = Server(**http.with_port(health_timeout=HEALTH_TIMEOUT_MS, enable_debug_command="yes", **options))
    return server, SickDisk(server, steady=True)


@test("an idle server notices each kind of disk fault and its end, and its HTTP port answers meanwhile")
def _() -> None:
    server, disk = server_with_disk()
    faults = [(lambda: disk.set(sync=HANG, below="log"), "log_stalled"), (lambda: disk.set(read=HANG, below="store"), "store_stalled"),
              (lambda: disk.set(write=FAIL, below="store"), "store_stalled"), (lambda: disk.set(metadata=HANG), "log_stalled"),
              (disk.fill, "disk_full")]
    with server, server.connect() as c:
        for begin, cause in faults:
            begin()
            wait_cause(server, cause)
            equal([http.get(server, path)[0] for path in ("/health", "/health/ready", "/health/live")], [503, 200, 200])
            found = http.metrics(server)
            equal((found["cairn_healthy"][()], found["cairn_health_cause"][(("cause", cause),)]), (0, 1))
            true(cause.encode() in c.must("INFO", "health"), "INFO names the cause")
            disk.heal()
            wait_healthy(server)
            equal(http.get(server, "/health")[0], 200)
        equal(server.info("health")["health_stalls"], "4")


@test("a read or a write that hangs on the store's files is noticed although the probe succeeds")
def _() -> None:
    server, disk = server_with_disk()
    with server, server.connect() as c:
        c.must("SET", "key", "value")
        for write, read, command, operation in ((HANG, 0, ("DEBUG", "DRAIN"), "store-write"), (0, HANG, ("GET", "key"), "store-read")):
            c.must("DEBUG", "EVICT")
            c.must("DEBUG", "EVICT-BLOCKS")
            disk.set(write=write, read=read, below="store/0")
            c.send(*command)
            wait_cause(server, "store_stalled")
            equal(server.info("health")["health_waiting_for"], operation)
            disk.heal()
            true(c.read()[0] != "-", "the command succeeds")
            wait_healthy(server)


@test("health-timeout follows the node timeout, and changes while the disk hangs")
def _() -> None:
    server, disk = server_with_disk()
    with server:
        disk.set(sync=HANG)
        wait_cause(server, "log_stalled")
        must(server, "CONFIG", "SET", "health-timeout", 0)
        wait_healthy(server)
        must(server, "CONFIG", "SET", "health-timeout", -1, "cluster-node-timeout", 1500)
        wait_cause(server, "log_stalled")
        equal(server.info("health")["health_timeout_ms"], "1500")
        true("between 100 and" in ask(server, "CONFIG", "SET", "health-timeout", 15), "a number that looks like seconds is refused")


@test("a server reports a crash loop after three short runs, until it has run for a while or stopped cleanly")
def _() -> None:
    server, _disk = server_with_disk()
    with server:
        for _round in range(2):
            server.restart(health_timeout=600000)
            equal([causes(server)] + [causes(server.restart(kill=True)) for _ in range(3)], [set(), set(), set(), {"crashing"}])
        must(server, "CONFIG", "SET", "health-timeout", HEALTH_TIMEOUT_MS)
        wait_healthy(server)
        equal(causes(server.restart(kill=True)), set())


@test("a hung disk with only the server log and the archive stops nobody, and the log counts the lines that it has dropped")
def _() -> None:
    other_disk = os.path.realpath(temporary_folder())
    path = os.path.join(other_disk, "events.log")
    server, disk = server_with_disk(logfile=path, archive_repository=os.path.join(other_disk, "archive"), archive_interval=1)

    def logged() -> str:
        with open(path) as f:
            return f.read()
    with server, server.connect() as c:
        disk.hang(below=other_disk)
        equal({reply[0] for reply in c.pipeline([("SET", "key", 1), *[("DEBUG", "LOG", f"line-{i}") for i in range(1000)]])}, {"+"})
        outlast_patience()
        equal(causes(server), set())
        disk.heal()
        dropped = int(wait_until(lambda: re.search(r"log_lines_dropped count=(\d+)", logged()), 30, "the log reports the loss")[1])
        wait_until(lambda: logged().count("line-") + dropped >= 1000, 30, "all other lines are written")

        disk.set(write=300, below=path)
        c.must("DEBUG", "LOG", "last words")
        os.kill(server.pid, signal.SIGABRT)
        equal(server.wait_end(), -signal.SIGABRT)
        true("last words" in logged(), "an abort waits for a slow log")
