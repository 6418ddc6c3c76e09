"""cairn-snapshot push and pull: a repository's copy in object storage."""
import os
import random
import signal

from harness import s3
from harness.runner import equal, test, true
from harness.s3_mock import Mock
from harness.server import Server, wait_until
from harness.snapshots import Repository, digest, fill, flipped, need_tool

PLACE = f"s3://{s3.BUCKET}/some/folder"


def pulled(storage: s3.S3) -> Repository:
    copy = Repository()
    copy.environment = storage.environment
    copy.run("pull", PLACE, first=True)
    return copy


@test("a repository goes to object storage and back, whole, and only what is new the second time", seconds=240)
def _() -> None:
    need_tool()
    with s3.S3() as storage, Server(enable_debug_command="yes") as node:
        repository = Repository()
        repository.environment = storage.environment
        fill(node, 40)                                            # a file of several parts
        repository.backup(node)
        text = repository.run("push", PLACE)
        true(" 0 were there already" in text, text)
        with node.connect() as c:
            c.must("SET", "new", 1)
        repository.backup(node)
        before = len(storage.objects())
        text = repository.run("push", PLACE)
        true("(0 bytes)" not in text and " 0 were there already" not in text, text)
        true(len(storage.objects()) > before, "the second backup is there too")
        copy = pulled(storage)
        true("status:ok" in copy.run("verify"), "whole")
        equal(copy.names(), repository.names())
        wanted = digest(node)
        with copy.restore(enable_debug_command="yes") as restored:
            equal(digest(restored), wanted)
        repository.run("prune", "--keep-last=1")
        repository.run("push", "--delete", PLACE)
        equal(len([n for n in storage.objects() if "/snapshots/" in n]), 1)
        equal(len([n for n in storage.objects() if "/files/" in n]), len(repository.files()))


@test("requests that fail are sent again; an upload that was interrupted leaves no backup, and goes on", seconds=240)
def _() -> None:
    need_tool()
    with s3.S3() as storage, Server() as node:
        repository = Repository()
        repository.environment = storage.environment
        fill(node, 40)
        repository.backup(node)
        storage.fault = lambda number: "SlowDown" if number % 3 == 0 else "cut" if number % 3 == 1 else ""
        repository.run("push", PLACE)
        true("status:ok" in pulled(storage).run("verify"), "whole in spite of it")
        storage.fault = None
        fill(node, 40, "more")
        repository.backup(node)
        process = repository.start("push", "--rate=10mb", PLACE)
        seen = storage.requests
        wait_until(lambda: storage.requests > seen + 3, 60, "the upload is under way", 0.002)
        process.send_signal(signal.SIGKILL)
        process.communicate()
        copy = pulled(storage)
        true("status:ok" in copy.run("verify"), "what is there is whole")
        equal(copy.names(), repository.names()[:1])
        repository.run("push", PLACE)
        equal(pulled(storage).names(), repository.names())


@test("a wrong secret, a place that holds nothing and a damaged object are reported", seconds=240)
def _() -> None:
    need_tool()
    with s3.S3() as storage, Server() as node:
        repository = Repository()
        repository.environment = dict(storage.environment, AWS_SECRET_ACCESS_KEY="wrong")
        repository.backup(node)
        true("SignatureDoesNotMatch" in repository.run("push", PLACE, status=1), "a wrong secret")
        repository.environment = storage.environment
        true("holds no repository" in repository.run("pull", PLACE, status=1, first=True), "nothing is there")
        true("not s3://BUCKET/FOLDER" in repository.run("push", "/some/folder", status=1), "no address")
        with flipped(max(repository.files(), key=os.path.getsize), random.Random(1)):
            true("is damaged in the source" in repository.run("push", PLACE, status=1), "a damaged file")
    with Mock() as mock:
        copy = Repository()
        copy.environment = repository.environment = mock.environment
        repository.run("push", PLACE)
        name = next(name for name, content in mock.objects.items() if "/files/" in name and content)
        mock.objects[name] = bytes([mock.objects[name][0] ^ 1]) + mock.objects[name][1:]
        true("is damaged in the object storage" in copy.run("pull", PLACE, status=1, first=True), "a damaged object")
        equal(copy.names(), [])
