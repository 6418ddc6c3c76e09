"""A promoted region does not archive here, and the tool asks the standby nodes that the newest backup records."""
from pathlib import Path

from harness.regions import RegionCluster, RegionGroup, Regions
from harness.restore_verdicts import keys, lose_active_region, refused, stop_standby, wait_archived, write
from harness.restoring import now
from harness.runner import equal, test, true
from harness.server import must, wait_until
from harness.snapshots import Repository, archiving

RUNNING = "is running and has not archived here"


def verify(repository: Repository) -> str:
    return "".join(repository.start("verify").communicate(timeout=60))


def archive_in_east(r: Regions) -> Repository:
    repository = Repository()
    for node in r.east:
        node.options.update(archiving(repository))
    return repository


def back_up(r: Regions, repository: Repository) -> None:
    r.wait_caught_up()
    repository.backup(r.east[0])
    write(r, "east")
    wait_archived(r)


def expect_no_gap(repository: Repository) -> None:
    wait_until(lambda: "has not archived here" in verify(repository), 60, "the archive is overdue", 1)
    repository.run("verify")
    equal(keys(repository, "--until=latest"), "east")


def expect_gap(repository: Repository) -> None:
    wait_until(lambda: "status:gap" in verify(repository), 60, "verify finds the promoted region", 1)
    for until in "--until=latest", "--until=all":
        refused(repository, RUNNING, until)
    equal(keys(repository, "--until=latest", "--allow-incomplete"), "east")


@test("a cluster's standby is a gap in the lost region's repository once it is promoted, but not before or in a rehearsal", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=2))
    with r:
        back_up(r, repository)
        r.wait_caught_up()

        def rehearse(*words: str) -> None:
            done = r.west[0].tool("rehearse", r.west[0].address, *words)
            true(done.returncode == 0, done.stdout + done.stderr)
        rehearse("begin", "--clients", "127.0.0.1")
        r.kill(r.east)
        expect_no_gap(repository)
        rehearse("end")
        expect_no_gap(repository)
        lose_active_region(r)
        write(r, "west")
        expect_gap(repository)


@test("a group's promoted region that archives into its own repository is a gap in that of the lost region", seconds=240)
def _() -> None:
    repository, own = archive_in_east(r := RegionGroup(witnesses=1)), Repository()
    for node in r.west:
        node.options.update(archiving(own))
    with r:
        back_up(r, repository)
        r.wait_caught_up()
        lose_active_region(r)
        own.backup(r.west[0])
        write(r, "west")
        expect_gap(repository)
        own.run("verify")


@test("a promoted region is a gap from its promotion on, although the old region goes on archiving", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    with r:
        back_up(r, repository)
        before = now()
        wait_archived(r)
        r.wait_caught_up()
        lose_active_region(r)
        write(r, "west")
        r.east[0].options["cluster_secret"] = "this-cuts-the-old-region-off"
        Path(r.east[0].folder, "node.conf").unlink()
        r.start(r.east)
        r.exchange_roles()
        write(r, "east")
        after = now()
        wait_archived(r)
        refused(repository, RUNNING, f"--until={after}")
        expect_gap(repository)
        equal(keys(repository, f"--until={before}"), "east")


@test("a standby that needs a password and has outlived the active region may have been promoted", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    with r:
        back_up(r, repository)
        r.wait_caught_up()
        r.kill(r.east)
        must(standby := r.west[0], "CONFIG", "SET", "requirepass", "secret")
        wait_until(lambda: "status:gap" in verify(repository), 60, "verify cannot rule out a promotion", 1)
        refused(repository, f"standby node at {standby.address} needs a password", "--until=latest")
        repository.run("verify", f"--host={standby.host}", f"--port={standby.port}", password="secret")


def promote_and_remove(r: Regions) -> None:
    repository = archive_in_east(r)
    with r:
        back_up(r, repository)
        stop_standby(r)
        lose_active_region(r)
        write(r, "test")
        r.kill(r.west)
        r.exchange_roles()
        r.start(r.east)
        r.settle()
        wait_until(lambda: r.east[0].tool("remove", r.east[0].address, "--region", "west").returncode == 0, 60, "the removal", 1)
        wait_archived(r)
        r.kill(r.east)
        r.start(r.west)
        wait_until(lambda: any(node.state().get("role") == "master" for node in r.west), 60, "the removed region has a master")
        expect_no_gap(repository)


@test("a promoted region that a cluster has removed is no gap in production's repository", seconds=240)
def _() -> None:
    promote_and_remove(RegionCluster(shards=1))


@test("a promoted region that a group has removed is no gap in production's repository", seconds=240)
def _() -> None:
    promote_and_remove(RegionGroup(witnesses=1))
