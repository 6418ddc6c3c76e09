"""prune --all does not delete more than the operator meant."""
import os
import shutil
import signal
import subprocess
from pathlib import Path

from harness.copies import keys_by_owner, split_server
from harness.disk import fill_disk, own_disk
from harness.failing_call import FailingCall
from harness.pushing import folder_and_bucket
from harness.restoring import owners, refusal_of_latest, restored_keys
from harness.runner import equal, test, true
from harness.s3_mock import Mock
from harness.server import Server, free_port, must, temporary_folder
from harness.snapshots import TOOL, Encrypted, Repository, archived, archiving


def expect_no_second_deletion(repository: Repository, original: str, reason: str = "deleted already") -> None:
    true(reason in repository.run("prune", "--all", original, status=1), "the id means the other owner now")
    repository.run("verify")
    equal(restored_keys(repository), [b"moved"])
    (last,) = repository.names()
    true(f"delete {last}" in repository.run("prune", "--all", "--force", original), "the operator may mean it")


@test("a repeated prune --all does not delete the remaining owner, which has taken over the id")
def repeated_deletion() -> None:
    with Mock() as mock:
        for repository in (Repository(), Encrypted(), mock.repository()):
            original = split_server(repository)
            repository.run("prune", "--all", original)
            expect_no_second_deletion(repository, original)


@test("prune --all does not delete the remaining owner from a pushed or pulled copy either")
def repeated_in_copies() -> None:
    with Mock() as mock:
        folder, bucket = folder_and_bucket(mock)
        pulled = folder_and_bucket(mock)[0]
        original = split_server(folder)
        folder.run("push", bucket.path)
        folder.run("prune", "--all", original)
        folder.run("push", "--delete", bucket.path)
        pulled.run("pull", bucket.path, first=True)
        for repository in (pulled, bucket):
            expect_no_second_deletion(repository, original)


@test("a repeated prune --all does not delete the remaining owner on a full disk either, even if the first run did not end")
def repeated_on_full_disk() -> None:
    for frees_space in (True, False):
        with own_disk(16) as disk:
            repository = Repository()
            repository.path = f"{disk}/backups"
            original = split_server(repository)
            if not frees_space:
                shutil.copytree(repository.path, f"{disk}/links", copy_function=os.link)
            fill_disk(disk)
            repository.run("prune", "--all", original, status=0 if frees_space else 1)
            Path(disk, "filler").unlink()
            expect_no_second_deletion(repository, original, "deleted already" if frees_space else "was interrupted")
            equal(list(Path(repository.path).glob("deleting-*")), [])


def kill_each_call(has_other_owner: bool) -> None:
    calls, repository = FailingCall("kill"), Repository()
    repository.path, repository.environment = f"{calls.folder}/backups", calls.env
    with Server(**archiving(repository)) as old:
        repository.backup(old)
        name = f"--owner={owners(repository)[0]['id']}"
        must(old.restart(), "SET", "old", 1)
        old.stop()
    if has_other_owner:
        with repository.restore("latest", **archiving(repository)) as restored:
            repository.backup(restored)
            must(restored, "SET", "restored", 1)
            restored.stop()
    complete = shutil.copytree(repository.path, f"{temporary_folder()}/backups")
    subprocess.run([TOOL, "prune", "--all", name, complete], check=True, capture_output=True)

    def data_files(folder: str) -> list[str]:
        return sorted(str(path.relative_to(folder)) for path in Path(folder).glob("*/**/*") if path.is_file() and path.suffix != ".tmp")

    def work() -> None:
        with calls.failing():
            repository.start("prune", "--all", name).communicate(timeout=60)
        repository.start("prune", "--all", name).communicate(timeout=60)  # it is refused if the first one got to the end
        equal(data_files(repository.path), data_files(complete))
        equal(list(Path(repository.path).glob("deleting-*")), [])

    calls.sweep(work, 7)


@test("prune --all that is killed at any point deletes exactly that owner when it is repeated")
def interrupted_deletion() -> None:
    for has_other_owner in (True, False):
        kill_each_call(has_other_owner)


@test("a repeated prune --all keeps a backup that was taken after the interruption, with its log")
def backup_after_interruption() -> None:
    calls, repository = FailingCall("kill", "*/snapshots/*"), Repository()
    repository.path = f"{calls.folder}/backups"
    with Server(**archiving(repository)) as server:
        repository.backup(server)
        archived(server)
        name = f"--owner={owners(repository)[0]['id']}"
        repository.environment = calls.env
        while not list(Path(repository.path).glob("deleting-*")):
            calls.call += 1
            with calls.failing():
                repository.run("prune", "--all", name, status=-signal.SIGKILL)
        repository.backup(server)
        must(server, "SET", "later", 1)
        archived(server)
        true("continuing" in repository.run("prune", "--all", name), "it goes on with the first run")
        equal(restored_keys(repository, "--until=latest"), [b"later"])


@test("prune --all deletes each new server at one address")
def deletion_by_address() -> None:
    repository = Repository()
    with Server() as production:
        repository.backup(production)
    port = free_port()
    for _ in range(2):
        with repository.restore("latest", port=port) as staging:
            repository.backup(staging)
        repository.run("prune", "--all", f"--owner={staging.address}")
        equal(len(owners(repository)), 1)


@test("until a restored server has a backup, its address does not mean the lost one, and prune --all keeps its base")
def restored_without_backup() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as lost:
        repository.backup(lost)
        archived(lost)
        old_id = f"--owner={owners(repository)[0]['id']}"
    with repository.restore("latest", port=lost.port, **archiving(repository)) as restored:
        must(restored, "SET", "after", 1)
        archived(restored)
        true("two histories" in refusal_of_latest(repository, "--until=latest", f"--owner={lost.address}"), "both have had that address")
        equal(keys_by_owner(repository, "--until=latest"), [[], [b"after"]])
        true("take a backup" in repository.run("prune", "--all", old_id, status=1), "the new archive needs the old backup")
        repository.backup(restored)
    repository.run("prune", "--all", old_id)
    equal(restored_keys(repository, "--until=latest"), [b"after"])
