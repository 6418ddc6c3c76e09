"""A promoted region does not archive here, and the tool asks the standby nodes that the newest backup records."""
import socket
from pathlib import Path

from harness.regions import RegionCluster, RegionGroup, RegionNode, Regions
from harness.restore_verdicts import keys, lose_active_region, refused, stop_standby, wait_archived, write
from harness.restoring import now
from harness.runner import equal, test, true
from harness.s3_mock import Mock
from harness.server import must, wait_until
from harness.snapshots import Repository, archiving

RUNNING = "is running and has not archived here"
LOST_CONTACT = "had lost contact with its standby"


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


def rehearse(r: Regions, *words: str) -> None:
    done = r.west[0].tool("rehearse", r.west[0].address, *words)
    true(done.returncode == 0, done.stdout + done.stderr)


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
        rehearse(r, "begin", "--clients", "127.0.0.1")
        r.kill(r.east)
        expect_no_gap(repository)
        rehearse(r, "end")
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


def run_on_in_east(r: Regions) -> tuple[str, str]:
    """Returns an archived moment of each kind: with the regions in contact, and with the standby cut off."""
    in_contact = now()
    wait_archived(r)
    r.wait_caught_up()
    r.restart_east_cut_off()
    cut_off = now()
    wait_archived(r)
    return in_contact, cut_off


def promote_beside_east(r: Regions) -> str:
    """Returns a moment after a write to the west, which the east's archive covers too."""
    r.promote("--ignore-active")
    write(r, "west")
    r.exchange_roles()
    moment = now()
    wait_archived(r)
    return moment


@test("a promoted region is a gap from its promotion on, although the old region goes on archiving", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    with r:
        back_up(r, repository)
        in_contact, cut_off = run_on_in_east(r)
        after = promote_beside_east(r)
        refused(repository, RUNNING, f"--until={after}")
        expect_gap(repository)
        equal(keys(repository, f"--until={cut_off}"), "east")

        r.west[0].restart()     # it forgets when it was promoted
        wait_until(lambda: r.west[0].state().get("region_active_since_exact") == "0", 60, "the promoted master is back")
        for moment in after, cut_off:
            refused(repository, RUNNING, f"--until={moment}")
        equal(keys(repository, f"--until={in_contact}"), "east")


def lock(node: RegionNode) -> tuple[str, str]:
    """Returns the options that name the node."""
    must(node, "CONFIG", "SET", "requirepass", "secret")
    return f"--host={node.host}", f"--port={node.port}"


@test("a standby that is cut off and cannot be asked may have been promoted while the old region goes on archiving", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    with r:
        back_up(r, repository)
        in_contact, cut_off = run_on_in_east(r)
        repository.run("verify")
        named = lock(west := r.west[0])
        refused(repository, LOST_CONTACT, f"--until={cut_off}")
        true(LOST_CONTACT in repository.run("verify", *named, password="wrong", status=1), "a refused login proves nothing")
        repository.run("verify", *named, password="secret")

        equal(west.stop(), 0)
        west.start()
        after = promote_beside_east(r)
        lock(west)
        r.east[0].restart(kill=True)
        wait_archived(r)
        for until in after, "latest", "all":
            refused(repository, LOST_CONTACT, f"--until={until}")
        with Mock() as mock:
            bucket = mock.repository()
            repository.environment = bucket.environment
            repository.run("push", bucket.path)
            refused(bucket, LOST_CONTACT, f"--until={after}")
        true(RUNNING in repository.run("verify", *named, password="secret", status=1), "the named node tells of its promotion")
        equal(keys(repository, f"--until={in_contact}"), "east")

        r.kill(r.west)
        true("have not heard their standby region since" in repository.run("verify"), "an unreachable standby causes a warning")
        with socket.create_server((west.host, west.port)):      # like a TLS port, it does not answer the tool
            refused(repository, LOST_CONTACT, f"--until={after}")


@test("a standby that needs a password is no gap during a rehearsal, or once it is in contact again", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    with r:
        back_up(r, repository)
        r.wait_caught_up()
        rehearse(r, "begin", "--clients", "127.0.0.1")
        wait_until(lambda: any(Path(repository.path).glob("log/*/standby-heard")), 60, "the master records the loss of contact")
        moment = now()
        wait_archived(r)
        lock(west := r.west[0])
        repository.run("verify")
        equal(keys(repository, f"--until={moment}"), "east")

        with west.dial() as c:
            c.pipeline([("AUTH", "secret"), ("CONFIG", "SET", "requirepass", "")])
        rehearse(r, "end")
        r.wait_caught_up()
        lock(west)
        wait_until(lambda: "status:ok" in verify(repository), 60, "the master records the contact", 1)
        equal(keys(repository, f"--until={moment}"), "east")


@test("a promoted region that needs a password and archives here is no gap, although the backup lists it as the standby", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    r.west[0].options.update(archiving(repository))
    with r:
        back_up(r, repository)
        r.wait_caught_up()
        lose_active_region(r)
        write(r, "west")
        moment = now()
        wait_archived(r)
        lock(r.west[0])
        for until in moment, "latest":
            equal(keys(repository, f"--until={until}"), "east west")


@test("a standby that needs a password and has outlived the active region may have been promoted", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    with r:
        back_up(r, repository)
        r.wait_caught_up()
        r.kill(r.east)
        named = lock(r.west[0])
        wait_until(lambda: "status:gap" in verify(repository), 60, "verify cannot rule out a promotion", 1)
        refused(repository, f"is gone, and the node at {r.west[0].address} needs a password", "--until=latest")
        repository.run("verify", *named, password="secret")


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
