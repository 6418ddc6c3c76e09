"""Parts of the log archive disappear, with or without a running node."""
import glob
import os
import shutil
import time

from harness.pushing import archive_rounds, archiving_and_pushed, folder_and_bucket, metadata, restored_rounds, segments
from harness.replicas import follow, wait_caught_up
from harness.restoring import restored_keys
from harness.runner import equal, test, true
from harness.s3_mock import Mock, error
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving, set_interval, utc


@test("a running master whose archive is pruned completely begins a new one, and other owners can be restored")
def _() -> None:
    with Mock() as mock:
        for repository in (Repository(), mock.repository()):
            options = {"env": mock.environment, **archiving(repository)}
            with Server(**options) as pruned, Server(**options) as other:
                for node in (other, pruned):
                    repository.backup(node)
                    archive_rounds(node, 1)
                repository.run("prune", "--all", f"--owner=127.0.0.1:{pruned.port}")
                archive_rounds(pruned, 2)
                repository.backup(pruned)
                archive_rounds(pruned, 1)
                equal([restored_rounds(repository, f"--owner=127.0.0.1:{node.port}") for node in (pruned, other)], [4, 1])
            repository.run("verify")


@test("a master writes lost or emptied metadata of its run again, also after a restart")
def _() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as node:
        repository.backup(node)
        archive_rounds(node, 2)
        text, history, notes = metadata(repository)
        for path in (history, notes):
            os.unlink(path)
            wait_until(lambda: os.path.exists(path), 30, f"{path} is written again")
        for rounds, damage in ((3, lambda: os.truncate(history, 0)), (4, lambda: os.unlink(text))):
            node.stop()
            damage()
            archive_rounds(node.start(), 1)
            equal([restored_rounds(repository), node.info("archive")["archive_gaps"]], [rounds, "0"])
            repository.run("verify")


@test("a master reports that its run was removed, and its next run continues a copy of the old one")
def _() -> None:
    with archiving_and_pushed(2) as (_, node, folder, bucket):
        os.rename(folder.path + "/log", temporary_folder())
        archive_rounds(node, 1)
        equal(node.info("archive")["archive_gaps"], "1")
        folder.run("push", bucket.path)
        node.stop()
        shutil.rmtree(metadata(folder)[0].removesuffix(".run"))
        archive_rounds(node.start(), 1)
        node.stop()
        folder.run("push", bucket.path)
        folder.run("pull", bucket.path, first=True)
        equal([restored_rounds(folder), restored_rounds(bucket)], [4, 4])


@test("the lost text of a new master's run fails verify, log and a restore of the latest moment, until there is a newer backup")
def _() -> None:
    with Mock() as mock:
        folder, bucket = folder_and_bucket(mock)
        with Server(**archiving(folder)) as old, Server() as new:
            follow(new, old)
            folder.backup(old)
            moment = utc(time.time())
            archive_rounds(old, 1)
            wait_caught_up(new, old)
            old.stop()
            must(new, "REPLICAOF", "NO", "ONE")
            must(new, "CONFIG", "SET", "archive-repository", folder.path, "archive-interval", 1)
            archive_rounds(new, 1)
            (text,) = glob.glob(f"{folder.path}/log/{new.info('replication')['master_replid']}*.run")
            new.restart()
            os.unlink(text)
            folder.run("push", bucket.path)
            for repository in (folder, bucket):
                for words in (("verify",), ("log",), ("restore", "--until=latest", "latest", temporary_folder())):
                    true(".run is missing" in repository.run(*words, status=1), words)
                repository.run("restore", f"--until={moment}", "latest", temporary_folder())
            folder.backup(new)
            folder.run("log")


@test("an interrupted prune of a restored copy does not count as damage")
def _() -> None:
    with Mock() as mock:
        bucket = mock.repository()
        options = {"env": mock.environment, **archiving(bucket)}
        with Server(**options) as original:
            bucket.backup(original)
            archive_rounds(original, 1)
            with bucket.restore(**options) as copy:
                bucket.backup(copy)
                archive_rounds(copy, 2)
        mock.fault = lambda asked: error(403, "AccessDenied") if asked.operation == "DeleteObject" and asked.name.endswith(".log") else None
        bucket.run("prune", "--all", f"--owner=127.0.0.1:{copy.port}", status=1)
        bucket.run("verify")
        equal(restored_rounds(bucket), 1)


@test("a node that was rolled back leaves the later segments of its run alone, also if the text of that run is lost")
def _() -> None:
    repository, earlier = Repository(), temporary_folder()
    with Server(**archiving(repository)) as node:
        repository.backup(node)
        archive_rounds(node, 1)
        node.stop()
        shutil.copytree(node.folder, earlier, dirs_exist_ok=True)
        archive_rounds(node.start(), 2)
        node.stop()
        wanted = segments(repository)
        os.unlink(metadata(repository)[0])
        shutil.rmtree(node.folder + "/store")
        shutil.copytree(earlier, node.folder, dirs_exist_ok=True)
        node.start()
        wait_until(lambda: "that this node lacks" in node.info("archive")["archive_last_error"], 30, "the node refuses")
    equal(segments(repository), wanted)


@test("a round that has failed is repeated long before archive-interval is over")
def early_retry() -> None:
    repository = Repository()
    with Server(**archiving(repository) | {"archive-interval": "3600"}) as node:
        wait_until(lambda: node.info("archive")["archive_last_error"] != "", 60, "the repository does not exist yet")
        with Server() as other:
            repository.backup(other)
        wait_until(lambda: node.info("archive")["archive_last_error"] == "", 60, "the next attempt succeeds")


@test("a master archives again what a repository has lost by going back to an earlier state")
def set_back() -> None:
    repository, earlier = Repository(), os.path.join(temporary_folder(), "earlier")
    with Server(**archiving(repository)) as node:
        repository.backup(node)
        archived(node)
        node.pause()
        shutil.copytree(repository.path, earlier)
        node.resume()
        must(node, "SET", "lost", 1)
        archived(node)
        set_interval(node, 3600)
        os.rename(repository.path, earlier + ".later")
        os.rename(earlier, repository.path)
        must(node, "SET", "next", 1)
        node.stop()
    repository.run("verify")
    equal(restored_keys(repository, "--until=latest"), [b"lost", b"next"])
