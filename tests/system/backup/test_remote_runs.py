"""A repository and its copy have different versions of the same archived run."""
import glob
import os
import shutil
from pathlib import Path

from harness.cluster import Cluster
from harness.moving_replicas import open_slot
from harness.pushing import archive_rounds, archiving_and_pushed, folder_and_bucket, metadata, restored_rounds, segments
from harness.restoring import now, restored_content
from harness.runner import equal, test, true
from harness.s3_mock import Mock
from harness.server import Server, must
from harness.snapshots import Encrypted, Repository, archived, archiving


@test("push and pull do not mix the segments of a run with those of an earlier run of the same name")
def _() -> None:
    with archiving_and_pushed(3) as (mock, node, folder, bucket):
        node.stop()
        shutil.rmtree(folder.path + "/log")
        archive_rounds(node.start(), 1)
        folder.backup(node)
        node.stop()
        whole, own = dict(mock.objects), segments(folder)
        first = min(name for name in whole if name.endswith(".log"))
        for mock.objects in ({name: whole[name] for name in whole if name != first}, whole):     # prune may have removed the first one
            log = {name: content for name, content in mock.objects.items() if "/log/" in name}
            for command in ("push", "pull"):
                true("in other pieces" in folder.run(command, bucket.path, first=command == "pull", status=1), command)
            true(log == {name: content for name, content in mock.objects.items() if "/log/" in name}, "the bucket's log is unchanged")
            equal((segments(folder), bucket.names()), (own, folder.names()))
        for repository in (folder, bucket):
            repository.run("verify")
        folder.run("push", "--delete", bucket.path)
        bucket.run("verify")
        equal(restored_rounds(bucket), 4)


@test("pull does not take back the time that the archive of an idle master has reached")
def _() -> None:
    encrypted = Encrypted()
    for folder, key_file in ((Repository(), ""), (encrypted, encrypted.key)):
        with Mock() as mock, Server(**archiving(folder), archive_key_file=key_file) as node:
            folder.environment, place, key = dict(mock.environment), mock.repository().path, [f"--key-file={key_file}"] * bool(key_file)
            folder.backup(node)
            archive_rounds(node, 1)
            folder.run("push", *key, place)
            later = now()
            node.stop()
            folder.run("pull", *key, place, first=True)
            folder.restore("latest", f"--until={later}")


@test("pull does not replace lost notes of a run with ones from before a slot was opened")
def _() -> None:
    with Mock() as mock:
        folder, bucket = folder_and_bucket(mock)
        with Cluster(3, **archiving(folder)) as cluster:
            source, target, third = cluster.nodes
            must(source, "MSET", "{b}0", 0, "{b}1", 1)
            folder.backup(source)
            archived(*cluster.nodes)
            folder.run("push", bucket.path)
            open_slot(cluster, source, target)
            must(source, "MIGRATE", "127.0.0.1", target.port, "{b}1", 0, 30000)
            must(third, "SET", "{a}", 2)
            archived(*cluster.nodes)
            (notes,) = glob.glob(f"{folder.path}/log/{source.info('replication')['master_replid']}*/notes")
        os.unlink(notes)
        text = folder.start("pull", bucket.path, first=True).communicate(timeout=60)[1]
        equal(sorted(restored_content(folder, "--until=latest")), [b"{a}", b"{b}0", b"{b}1"])
        true("notes is older than" in text, text)
        true("notes is missing" in (text := folder.run("verify", status=1)), text)


@test("pull brings back the lost notes of a single server from an older copy")
def _() -> None:
    with archiving_and_pushed(1) as (_, node, folder, bucket):
        archive_rounds(node, 1)
        node.stop()
        os.unlink(metadata(folder)[2])
        folder.run("pull", bucket.path, first=True)
        folder.run("push", bucket.path)
        equal(restored_rounds(bucket), 2)


@test("push and pull copy the record of a clean stop, and do not miss it in a copy by an earlier version")
def clean_stop() -> None:
    with archiving_and_pushed(1) as (_, node, folder, bucket):
        node.stop()
        folder.run("push", bucket.path)
        [path] = glob.glob(folder.path + "/log/*/stopped")
        record = Path(path).read_bytes()
        os.unlink(path)
        folder.run("pull", bucket.path, first=True)
        equal(Path(path).read_bytes(), record)
        os.unlink(path)
        folder.run("push", "--delete", bucket.path)
        bucket.run("verify")
