"""A repository in object storage: every command of cairn-snapshot works on it, and masters archive their log there."""
import glob
import os
import random
import socket
import time

from harness import s3
from harness.clock import Clock
from harness.cluster import Cluster
from harness.runner import equal, test, true
from harness.server import Server, temporary_folder, wait_until
from harness.snapshots import Chain, Repository, archived, archiving, digest, fill, flipped, need_tool, utc


def bucket(storage: s3.S3) -> Repository:
    need_tool()
    repository = Repository()
    repository.path = f"s3://{s3.BUCKET}/some/folder"
    repository.environment = dict(storage.environment, TMPDIR=temporary_folder())
    return repository


def objects(storage: s3.S3, folder: str) -> list[str]:
    return [name for name in storage.objects() if f"/{folder}/" in name]


def content_paths(storage: s3.S3) -> list[str]:
    return glob.glob(storage.folder + "/**/*._S3rver_object", recursive=True)


@test("backups go straight to object storage, and are verified, pruned, restored and pulled from there", seconds=240)
def _() -> None:
    with s3.S3() as storage, Server(enable_debug_command="yes") as node:
        repository = bucket(storage)
        true("holds no repository" in repository.run("list", status=1), "nothing is there")
        fill(node, 40)
        repository.backup(node)
        fill(node, 1, "more")
        storage.fault = lambda number: "SlowDown" if number % 4 == 0 else "cut" if number % 4 == 1 else ""
        true(" 0 (0 bytes) were there already" not in repository.backup(node), "the second one shares files")
        storage.fault = None
        files, names = len(objects(storage, "files")), repository.names()
        repository.run("prune", "--keep-last=1")
        equal((repository.names(), len(objects(storage, "files")) < files), (names[1:], True))
        with flipped(max(content_paths(storage), key=os.path.getsize), random.Random(1)):
            true("is damaged" in repository.run("verify", status=1), "a flipped bit")
        true("status:ok" in repository.run("verify"), "whole")
        copy = Repository()
        copy.environment = storage.environment
        copy.run("pull", repository.path, first=True)
        for source in (repository, copy):
            with source.restore(enable_debug_command="yes") as restored:
                equal(digest(restored), digest(node))
        equal((objects(storage, "locks"), os.listdir(repository.environment["TMPDIR"])), ([], []), "what is left behind")


@test("MinIO accepts every kind of request: files in parts, lists of more than a page, deletions", seconds=240)
def _() -> None:
    need_tool()
    with s3.minio() as environment, Server(enable_debug_command="yes") as node:
        repository, folder = Repository(), Repository()
        repository.path = f"s3://{s3.BUCKET}/folder"
        repository.environment = folder.environment = environment
        folder.backup(node)
        place, name = os.path.split(folder.files()[0])
        for i in range(1100):                                 # as if interrupted backups had left them
            os.link(os.path.join(place, name), os.path.join(place, f"{name[:2]}{i:010x}{name[12:]}"))
        folder.run("push", repository.path)
        fill(node, 40)
        repository.backup(node)
        true("freed 1100 files" in repository.run("prune", "--keep-last=2"), "those of both pages")
        true("status:ok" in repository.run("verify"), "whole")
        with repository.restore(enable_debug_command="yes") as restored:
            equal(digest(restored), digest(node))


@test("what push has sent is a repository to restore from and to go on with")
def _() -> None:
    with s3.S3() as storage, Server(enable_debug_command="yes") as node:
        repository, folder = bucket(storage), Repository()
        folder.environment = storage.environment
        fill(node, 1)
        folder.backup(node)
        folder.run("push", repository.path)
        with repository.restore(enable_debug_command="yes") as restored:
            equal(digest(restored), digest(node))
        repository.backup(node)
        equal(len(repository.names()), 2)


@test("prune keeps out of a bucket while a backup runs, and after a killed one until its lock is stale")
def _() -> None:
    with s3.S3() as storage, Server() as node, Clock() as clock:
        repository = bucket(storage)
        fill(node, 5)
        process = repository.start("backup", f"--port={node.port}", "--rate=1kb")
        try:
            wait_until(lambda: objects(storage, "locks") and glob.glob(node.folder + "/snapshots/*"), 60, "the backup runs")
            true("another cairn-snapshot uses" in repository.run("prune", "--keep-last=1", status=1), "while it runs")
        finally:
            process.kill()
            process.communicate()
        equal((repository.names(), os.listdir(repository.environment["TMPDIR"])), ([], []), "what it has left")
        repository.backup(node)
        true("delete the object locks/shared-" in repository.run("prune", "--keep-last=1", status=1), "just after it")
        clock.set(11 * 60)
        repository.environment.update(clock.env)
        repository.run("prune", "--keep-last=1")
        equal(objects(storage, "locks"), [])


@test("a cluster that archives to an encrypted bucket is restored to an instant: no write without the one before it", seconds=240)
def _() -> None:
    with s3.S3() as storage:
        repository, key = bucket(storage), os.path.join(temporary_folder(), "key")
        with Cluster(3, env=storage.environment, archive_key_file=key, **archiving(repository)) as cluster:
            repository.backup(cluster.nodes[0], f"--key-file={key}")
            chain, instants = Chain(cluster), []
            chain.start()
            for _ in range(3):
                least = chain.number + 200
                wait_until(lambda: chain.number > least, 60, "writes go on")
                instants.append((time.time() + 0.001, least))
            chain.stop = True
            chain.join()
            time.sleep(0.02)                                      # the log counts whole milliseconds
            for node in cluster.nodes:
                with node.connect() as c:
                    c.must("FLUSHALL")
                archived(node)
        for instant, least in instants:
            with Server() as one, one.connect() as c:
                repository.run("restore", f"--key-file={key}", f"--until={utc(instant)}", "--keys=*", f"--port={one.port}", "latest")
                numbers = [int(c.must("GET", name)) for _, name in chain.places]
            true(numbers == sorted(numbers, reverse=True) and max(least, numbers[0] - 1) <= numbers[-1], f"{numbers}, at least {least}")
        true("status:ok" in repository.run("verify", f"--key-file={key}"), "whole")
        for path in content_paths(storage):
            with open(path, "rb") as f:
                true(b":chain" not in f.read(), f"{path} is in clear")


@test("object storage that never answers stops neither the clients nor the shutdown")
def _() -> None:
    need_tool()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        environment = dict(s3.S3().environment, AWS_ENDPOINT_URL=f"http://127.0.0.1:{silent.getsockname()[1]}")
        silent.settimeout(60)
        with Server(env=environment, archive_repository="s3://backups/x", shutdown_timeout=1) as node, silent.accept()[0]:
            fill(node, 2)
            equal(node.stop(), 0)
