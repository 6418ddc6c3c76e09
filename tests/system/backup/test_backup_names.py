"""Backups of several servers that are taken in the same millisecond, as by jobs that cron starts together."""
import contextlib
import time

from harness.library import shared_library
from harness.runner import equal, test
from harness.s3_mock import Mock
from harness.server import Server, must
from harness.snapshots import Repository

JOBS = 4


def check_simultaneous_backups(repository: Repository) -> None:
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(Server()) for _ in range(JOBS)]
        for node in nodes:
            must(node, "SET", "port", node.port)
            repository.backup(node)
        usual = repository.environment
        repository.environment = usual | {"LD_PRELOAD": shared_library("still_clock"), "STILL_CLOCK_S": str(int(time.time()) + 1),
                                          "ASAN_OPTIONS": "verify_asan_link_order=0"}
        jobs = [repository.start("backup", f"--port={node.port}") for node in nodes]
        outputs = [job.communicate(timeout=120) for job in jobs]
        repository.environment = usual
        equal([job.returncode for job in jobs], [0] * JOBS, str(outputs))
        for node, (printed, _) in zip(nodes, outputs):
            with repository.restore(printed.split(":")[0]) as restored:
                equal(must(restored, "GET", "port"), str(node.port).encode())
    equal(len(repository.names()), 2 * JOBS)
    repository.run("verify")


@test("backups that are taken in the same millisecond get different names, and each name has its own server's data")
def in_folder() -> None:
    check_simultaneous_backups(Repository())


@test("simultaneous backups get different names in a bucket too, and prune deletes the claim to a name that a killed backup has left")
def in_bucket() -> None:
    with Mock() as mock:
        bucket = mock.repository()
        check_simultaneous_backups(bucket)
        equal([name for name in mock.objects if "/locks/" in name], [])
        mock.objects["cairn/locks/name-20270101-000000-000-0123456789abcdef"] = b""
        bucket.run("prune", "--keep-last=1")
        equal([name for name in mock.objects if "/locks/" in name], [])
