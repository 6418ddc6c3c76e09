"""An S3 service that misbehaves in the ways that Amazon documents: every response is complete or is retried, and nothing is left behind."""
import dataclasses
import hashlib
import os
import signal
import threading
import time
from typing import Callable, Optional

from harness.runner import equal, test, true
from harness.s3_mock import Mock, Request, Response, Upload, document, error
from harness.server import Server, wait_until
from harness.snapshots import Repository, digest, fill, need_tool

Fault = Callable[[Mock, Request], Response]
LARGE = "files/ab/" + "ab" * 16 + ".0e63dedd4583f197"        # the name ends with XXH3 of the content


def changed(change: Callable[[bytes], bytes]) -> Fault:
    """The request is executed, and its response has status 200 and another body."""
    return lambda mock, request: Response(200, change(mock.execute(request).body))


def cut_without_length(mock: Mock, request: Request) -> Response:
    return dataclasses.replace(mock.execute(request), cut_at=5, has_length=False)


def refused(status: int, code: str) -> Fault:
    return lambda mock, request: error(status, code)


BAD_LISTINGS: dict[str, Fault] = {
    "an error with status 200": refused(200, "InternalError"),
    "no body": changed(lambda page: b""),
    "cut after an entry": changed(lambda page: page[:page.find(b"</Contents>") + 11]),
    "cut before the last tag": changed(lambda page: page[:page.rindex(b"<")]),
    "a page of HTML": changed(lambda page: b"<html><body>Please sign in</body></html>"),
    "an empty root element": changed(lambda page: b"<ListBucketResult/>"),
    "fewer entries than it counts": lambda mock, request: document("ListBucketResult", KeyCount=3, IsTruncated="false"),
    "truncated without a token": lambda mock, request: document("ListBucketResult", IsTruncated="true"),
    "a dropped connection": lambda mock, request: dataclasses.replace(mock.execute(request), cut_at=60),
    "cut without a length": cut_without_length,
}


class Nth:
    """Applies a fault to the n-th request of an operation, from 0."""

    def __init__(self, mock: Mock, operation: str, fault: Fault, n: int = 0) -> None:
        self.mock, self.operation, self.fault, self.left = mock, operation, fault, n
        mock.fault = self

    def __call__(self, request: Request) -> Optional[Response]:
        if request.operation != self.operation:
            return None
        self.left -= 1
        return self.fault(self.mock, request) if self.left == -1 else None

    @property
    def happened(self) -> bool:
        return self.left < 0


def three_backups(mock: Mock) -> Repository:
    repository = mock.repository()
    with Server() as node, node.connect() as c:
        for i in range(3):
            c.must("SET", i, "value")
            repository.backup(node)
    return repository


def folder_with_a_large_file(mock: Mock) -> tuple[Repository, bytes]:
    """A local repository whose one file needs two parts."""
    need_tool()
    folder, content = Repository(), hashlib.shake_128(b"large").digest(1 << 20) * 16 + b"end"
    folder.environment = dict(mock.environment)
    os.makedirs(os.path.dirname(os.path.join(folder.path, LARGE)))
    for name, data in (("cairn-repository", b"cairn-repository 1\n"), (LARGE, content)):
        with open(os.path.join(folder.path, name), "wb") as f:
            f.write(data)
    return folder, content


@test("prune deletes nothing when any one of its listings is incomplete, and succeeds when the retry is complete")
def _() -> None:
    with Mock() as mock:
        repository = three_backups(mock)
        before, seen = dict(mock.objects), len(mock.requests)
        repository.run("prune", "--keep-last=9")
        listings = sum(r.operation == "ListObjectsV2" for r in mock.requests[seen:])
        true(any("continuation-token" in r.query for r in mock.requests[seen:]), "a listing has several pages")
        for number, (what, fault) in enumerate(BAD_LISTINGS.items()):
            nth = Nth(mock, "ListObjectsV2", fault, number % listings)
            repository.environment["AWS_MAX_ATTEMPTS"] = ""
            repository.run("prune", "--keep-last=9")
            equal((nth.happened, mock.objects == before), (True, True), what)
        repository.environment["AWS_MAX_ATTEMPTS"] = "1"
        faults = list((BAD_LISTINGS | {"status 404": refused(404, "NoSuchKey")}).items())
        for n in range(listings):
            for what, fault in faults if n < 2 else faults[n % 3::3]:
                Nth(mock, "ListObjectsV2", fault, n)
                repository.run("prune", "--keep-last=9", status=1)
                true(mock.objects == before, f"listing {n}: {what}")
        mock.fault = lambda r: document("ListBucketResult", IsTruncated="true", NextContinuationToken="again") if r.query else None
        true("does not end" in repository.run("list", status=1), "a listing that repeats its token")


@test("an error with status 200 is not taken for an object, for a stored object or for a stale lock")
def _() -> None:
    with Mock() as mock, Server() as node:
        repository = mock.repository()
        for n in range(3):
            nth = Nth(mock, "PutObject", refused(200, "InternalError"), n)
            repository.backup(node)
            true(nth.happened, "a PUT was refused")
        for n, fault in enumerate((refused(200, "InternalError"), cut_without_length) * 2):
            nth = Nth(mock, "GetObject", fault, n)
            true("status:ok" in repository.run("verify") and nth.happened, f"GET {n} was retried")
        mock.objects["cairn/locks/shared-1"] = str(int(time.time())).encode()
        for fault in (refused(200, "InternalError"), cut_without_length, changed(lambda body: b"")):
            mock.fault = lambda r: Nth(mock, "GetObject", fault)(r) if r.name.endswith("shared-1") else None
            true("another cairn-snapshot" in repository.run("prune", "--keep-last=1", status=1), "the lock holds")


@test("a multipart upload survives every temporary error, and counts only when its whole result has arrived")
def _() -> None:
    with Mock() as mock:
        folder, content = folder_with_a_large_file(mock)
        unfinished: list[Fault] = [lambda mock, request: Response(200, b'<?xml version="1.0"?>\n   '), refused(200, "InternalError"),
                                   lambda mock, request: Response(200, b"<CompleteMultipartUploadResult><Key>")]
        faults = [("UploadPart", refused(400, "RequestTimeout")), ("UploadPart", refused(400, "BadDigest")),
                  ("UploadPart", lambda mock, request: Response(200)), ("CreateMultipartUpload", refused(200, "SlowDown")),
                  ("CompleteMultipartUpload", changed(lambda body: body[:-5])),        # the retry is answered with NoSuchUpload
                  *(("CompleteMultipartUpload", fault) for fault in unfinished)]
        for number, (operation, fault) in enumerate(faults):
            mock.objects.clear()
            nth = Nth(mock, operation, fault)
            folder.run("push", "s3://backups/x")
            equal((nth.happened, mock.objects.get("x/" + LARGE) == content, mock.uploads), (True, True, {}), f"fault {number}")
        mock.objects.clear()
        folder.environment["AWS_MAX_ATTEMPTS"] = "2"
        mock.fault = lambda r: unfinished[0](mock, r) if r.operation == "CompleteMultipartUpload" else None
        true("failed 2 times: the response is incomplete" in folder.run("push", "s3://backups/x", status=1), "it never completes")
        equal((list(mock.objects), mock.uploads), ([], {}))


@test("errors that a retry cannot cure are reported at once, with what to do")
def _() -> None:
    with Mock() as mock:
        for response, words in ((error(301, "PermanentRedirect", **{"x-amz-bucket-region": "eu-west-1"}), "set AWS_REGION=eu-west-1"),
                                (error(403, "RequestTimeTooSkewed"), "correct this machine's clock"),
                                (error(404, "NoSuchBucket"), "create the bucket"),
                                (error(403, "AccessDenied"), "status 403 AccessDenied says the mock\n")):
            mock.fault = lambda request: response
            mock.requests.clear()
            text = mock.repository().run("list", status=1)
            equal((words in text, len(mock.requests)), (True, 1), text)


@test("a signal aborts the multipart upload and removes the lock, and the command ends by that signal")
def _() -> None:
    with Mock() as mock, Server(enable_debug_command="yes") as node:
        repository, (folder, _) = mock.repository(), folder_with_a_large_file(mock)
        fill(node, 18)
        for number, start in ((signal.SIGTERM, lambda: repository.start("backup", f"--port={node.port}", "--rate=0")),
                              (signal.SIGHUP, lambda: folder.start("push", "s3://backups/x"))):
            if signal.getsignal(number) == signal.SIG_IGN:                     # under nohup
                number = signal.SIGTERM
            stalled, ended = threading.Event(), threading.Event()

            def stall(mock: Mock, request: Request) -> Response:
                stalled.set()
                ended.wait(60)
                return error(500, "InternalError")

            Nth(mock, "UploadPart", stall, 1)
            process = start()
            true(stalled.wait(60), "the second part is being sent")
            process.send_signal(number)
            process.communicate(timeout=60)
            ended.set()
            equal((process.returncode, mock.uploads, [n for n in mock.objects if "/locks/" in n]), (-number, {}, []))
        process = repository.start("backup", f"--port={node.port}", "--rate=1kb")
        wait_until(lambda: node.info("backup")["backups_running"] == "1" and any("/locks/" in n for n in list(mock.objects)), 60, "it runs")
        process.terminate()
        process.communicate(timeout=60)
        equal((process.returncode, [n for n in mock.objects if "/locks/" in n]), (-signal.SIGTERM, []), "while it reads from the node")
        repository.backup(node, "--rate=0")
        with repository.restore(enable_debug_command="yes") as restored:
            equal(digest(restored), digest(node))


@test("prune aborts the repository's old uploads, and leaves recent ones and those of others")
def _() -> None:
    with Mock() as mock:
        repository, old = three_backups(mock), time.time() - 25 * 3600
        stay = {"recent": Upload("cairn/" + LARGE, time.time() - 3600), "neighbour": Upload("cairn2/" + LARGE, old),
                "foreign": Upload("cairn/files/holiday.mp4", old)}
        mock.uploads = stay | {f"old{i}": Upload("cairn/" + LARGE, old) for i in range(9)}
        true("would abort 9 unfinished uploads" in repository.run("prune", "--keep-last=9", "--dry-run"), "a dry run")
        Nth(mock, "ListMultipartUploads", refused(403, "AccessDenied"))
        true("Allow s3:ListBucketMultipartUploads" in repository.run("prune", "--keep-last=9"), "a policy that does not allow it")
        equal(len(mock.uploads), 12)
        Nth(mock, "ListMultipartUploads", changed(lambda page: page[:-9]), 1)
        true("aborted 9 unfinished uploads" in repository.run("prune", "--keep-last=9"), "all pages")
        equal(mock.uploads, stay)
