"""A promoted region does not archive here, and the tool asks the standby nodes that the repository records."""
import json
import re
import socket
import time
from pathlib import Path

from harness import released
from harness.cluster_tool import tool
from harness.regions import CUT_OFF_OPTIONS, RegionCluster, RegionGroup, RegionNode, Regions
from harness.restore_verdicts import keys, lose_active_region, refused, stop_standby, wait_archived, write
from harness.restoring import now
from harness.runner import equal, test, true
from harness.s3_mock import Mock
from harness.server import SUBJECT, Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archiving

RUNNING = "is running and has not archived here"
LOST_CONTACT = "has not answered the masters since"
LASTING_GAP = "The standby was promoted some time later"


def verify(repository: Repository) -> str:
    return "".join(repository.start("verify").communicate(timeout=60))


def records(repository: Repository) -> list[Path]:
    return sorted(Path(repository.path).glob("log/*/standby"), key=lambda path: path.stat().st_mtime)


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


def heard_moment(r: Regions) -> str:
    """Returns an archived moment after which every standby node has answered."""
    in_contact, later_ms = now(), time.time() * 1000 + 100

    def has_heard_standby() -> bool:
        rows = [line.split() for line in must(r.east[0], "CLUSTER", "REGION", "NODES").decode().splitlines()]
        return all(int(row[5]) > later_ms for row in rows if "standby" in row[2])
    wait_until(has_heard_standby, 60, "the standby has answered since")
    wait_archived(r)
    r.wait_caught_up()
    return in_contact


def run_on_in_east(r: Regions) -> tuple[str, str]:
    """Returns an archived moment of each kind: with the regions in contact, and with the standby cut off."""
    in_contact = heard_moment(r)
    r.cut_off(r.west)
    wait_until(lambda: r.east[0].state()["region_standby_nodes_reachable"] == "0", 60, "the standby is out of reach")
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
        gap_begins = re.findall(r"gap:owner \w+, (.{23}) to ", verify(repository))
        true(len(gap_begins) == 1 and cut_off < gap_begins[0] <= after, f"verify shows the gap from the promotion on: {gap_begins}")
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
        true("WRONGPASS" in repository.run("verify", *named, password="wrong", status=1), "a refused login proves nothing")
        repository.run("verify", *named, password="secret")
        repository.run("export", f"--until={cut_off}", *named, "latest", temporary_folder() + "/dump.rdb", password="secret")
        with Server() as target:
            words = "--into-empty", f"--until={cut_off}", f"--port={target.port}", "latest"
            true("--source" in repository.run("restore", *words, status=1), "the error says how to name the node")
            repository.run("restore", f"--source=redis://:secret@{west.address}", *words)
            equal(must(target, "KEYS", "*"), [b"east"])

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
        wait_until(lambda: " now " not in records(repository)[0].read_text(), 60, "the master records the cut")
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


@test("the region that a promotion has replaced is no standby yet, so it is no gap although it needs a password", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    r.west[0].options.update(archiving(repository))
    with r:
        back_up(r, repository)
        run_on_in_east(r)
        r.promote("--ignore-active")
        write(r, "west")
        new = r.new_node("west", **{name: r.west[0].options[name] for name in CUT_OFF_OPTIONS}, **archiving(repository))
        tool("replace", r.west[0].address, r.west[0].address, new.start().address)
        r.kill([r.west.pop(0)])
        wait_archived(r)
        moment = now()
        wait_archived(r)
        for node in r.nodes:
            lock(node)
        for until in moment, "latest":
            equal(keys(repository, f"--until={until}"), "east west")


@test("silent standby nodes are no gap while they are too few for a promotion, and cause a warning once they are enough", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=2, copies=2))
    with r:
        back_up(r, repository)
        r.cut_off(r.west[:1])
        for node in r.west:
            lock(node)
        wait_until(lambda: r.east[0].state()["region_standby_nodes_reachable"] == "3", 60, "the node is out of reach")
        wait_archived(r)
        text = repository.run("verify") + repository.run("list")
        true("standby" not in text, text)

        r.kill(r.west[:2])
        wait_until(lambda: "have not heard a part of their standby" in repository.run("verify"), 60, "verify warns", 0.5)
        true("no answer of the standby is on record since" in repository.run("list"), "list shows the time")
        true("standby_silent_since_ms" in json.loads(repository.run("list", "--json"))["owners"][0], "and so does its JSON")


@test("a named node leads to the running half of a standby whose other half is down", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1, copies=4))
    with r:
        back_up(r, repository)
        r.kill(r.west[2:])
        wait_until(lambda: r.east[0].state()["region_standby_nodes_reachable"] == "2", 60, "the nodes are out of reach")
        wait_archived(r)
        for named in [lock(node) for node in (r.east[0], *r.west[:2])]:
            repository.run("verify", *named, password="secret")


@test("a standby node that is cut off from its region does not answer for the others, nor they for it", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1, copies=3))
    with r:
        back_up(r, repository)
        run_on_in_east(r)
        alone, *others = r.west
        r.cut_off([alone], secret="this-cuts-one-node-off-the-others")
        wait_until(lambda: alone.state().get("region_standby_nodes_reachable") == "1", 60, "the node is alone")
        named, majority, _ = map(lock, r.west)
        repository.run("verify", *named, password="secret")     # it lists the others, which accept the same login
        for node in others:
            with node.dial() as c:
                c.pipeline([("AUTH", "secret"), ("CONFIG", "SET", "requirepass", "another")])
        true(LOST_CONTACT in repository.run("verify", *named, password="secret", status=1), "the others may have been promoted")
        text = repository.run("verify", *majority, password="another", status=1)
        true(f"{alone.address} {LOST_CONTACT}" in text, "and so may this one, by force")
        r.kill(others)
        repository.run("verify", *named, password="secret")


def force_minority(r: Regions) -> tuple[str, str]:
    """Promotes the last standby node alone. Returns a moment before it was cut off, and one after it has taken a write."""
    before = heard_moment(r)
    r.cut_off([forced := r.west[-1]])
    words = "promote", forced.address, "--force", "--ignore-active", "--yes"
    wait_until(lambda: forced.tool(*words).returncode == 0, 90, "the promotion", 1)
    wait_until(lambda: forced.state().get("cluster_state") == "ok", 60, "the promoted node serves")
    must(forced, "SET", "west", 1)
    after = now()
    wait_archived(r)
    return before, after


@test("a minority of the standby that was promoted by force is a gap while it needs a password, and after the link returns", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1, copies=3))
    with r:
        back_up(r, repository)
        before, after = force_minority(r)
        refused(repository, RUNNING, f"--until={after}")
        lock(forced := r.west[-1])
        for until in after, "latest":
            refused(repository, f"{forced.address} {LOST_CONTACT}", f"--until={until}")
        equal(keys(repository, f"--until={before}"), "east")

        with forced.dial() as c:
            c.pipeline([("AUTH", "secret"), ("CONFIG", "SET", "requirepass", "")])
        r.reconnect([forced])
        wait_until(lambda: "\nsuccessor " in records(repository)[-1].read_text(), 60, "the old master records the promotion")
        r.kill(r.nodes)
        refused(repository, LASTING_GAP, f"--until={after}")
        equal(keys(repository, f"--until={before}"), "east")


@test("a standby node that is down does not turn the time before a switchover into a gap", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1, copies=3))
    with r:
        back_up(r, repository)
        r.kill([r.west.pop()])
        wait_until(lambda: r.east[0].state()["region_standby_nodes_reachable"] == "2", 60, "the node is out of reach")
        moment = now()
        time.sleep(2)       # the log has later frames, which the standby receives
        r.switchover()
        wait_until(lambda: re.search(r"\nsuccessor 2 [1-9]", records(repository)[-1].read_text()), 60, "the fork is recorded")
        r.kill(r.nodes)
        equal(keys(repository, f"--until={moment}"), "east")


@test("a standby that a new generation has never heard may have been promoted", seconds=240)
def _() -> None:
    repository = Repository()
    r = RegionCluster(shards=1)
    r.west[0].options.update(archiving(repository))
    with r:
        r.wait_caught_up()
        r.switchover()
        r.settle()
        repository.backup(west := r.west[0])
        write(r, "west")
        wait_archived(r)
        r.wait_caught_up()
        r.cut_off(r.east)
        equal(west.stop(), 0)
        records(repository)[-1].write_text("damaged")       # the master writes it again, and has never heard the standby
        west.start()
        r.promote("--ignore-active")
        write(r, "east")
        r.exchange_roles()
        after = now()
        wait_archived(r)
        lock(r.east[0])
        refused(repository, LOST_CONTACT, f"--until={after}")


@test("a master repairs its record of the standby, and one that stays damaged or missing rules out no promotion", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    with r:
        back_up(r, repository)
        moment, record = heard_moment(r), records(repository)[-1]
        whole = record.read_text()
        record.unlink()
        wait_until(record.exists, 60, "the master writes a missing record")
        record.write_text(whole.replace("east", "west"))
        wait_until(lambda: "region east" in record.read_text(), 60, "the master writes a damaged record")

        equal(r.east[0].stop(), 0)
        record.write_text(whole.replace("east", "west"))
        true("the file was altered" in repository.run("verify", status=1), "verify reports the damage")
        r.kill(r.west)
        refused(repository, "the file was altered", f"--until={moment}")
        equal(keys(repository, f"--until={moment}", "--allow-incomplete"), "east")

        record.unlink()
        true("have not heard their standby region" in repository.run("verify"), "the standby counts as silent")
        r.west[0].start()
        equal(keys(repository, f"--until={moment}"), "east")
        lock(r.west[0])
        refused(repository, LOST_CONTACT, f"--until={moment}")


@test("the notes of a region that has never removed a standby keep the format that version 0.8 reads", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1, copies=0))
    with r:
        back_up(r, repository)
        true("\nunconfirmed\n" in records(repository)[-1].read_text(), "the master cannot rule out a standby")
        equal({notes.read_text().splitlines()[0] for notes in Path(repository.path).glob("log/*/notes")}, {"cairn-notes 3"})


@test("a standby that was added after the last backup is asked too", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1, copies=0))
    with r:
        back_up(r, repository)
        tool("add", r.east[0].address, r.new_node("west").start().address)
        run_on_in_east(r)
        refused(repository, RUNNING, f"--until={promote_beside_east(r)}")


@test("the active nodes of version 0.8 are asked for the standby, which neither their archive nor their backup names", seconds=1800)
def _() -> None:
    r = RegionCluster(shards=1, binary=released.released_server("dacc76a"))
    repository = archive_in_east(r)
    with r:
        back_up(r, repository)
        in_contact = heard_moment(r)
        r.kill(r.west)
        r.west[0].binary = SUBJECT      # version 0.8 has no cluster-secret for the cut
        r.cut_off(r.west)
        after = promote_beside_east(r)
        equal(records(repository), [])
        refused(repository, RUNNING, f"--until={after}")
        r.west[0].restart()     # it no longer knows when it was promoted, and neither does version 0.8
        wait_until(lambda: r.west[0].state().get("region_active_since_exact") == "0", 60, "the promoted master is back")
        refused(repository, RUNNING, f"--until={after}")
        equal(keys(repository, f"--until={in_contact}"), "east")
        lock(r.east[0])
        true("older than version 0.9" in repository.run("verify"), "the tool says that it cannot find out")


@test("the time of a promoted region that did not archive here stays a gap once the old one steps down or is active again", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    with r:
        back_up(r, repository)
        in_contact, _ = run_on_in_east(r)
        after = promote_beside_east(r)
        r.exchange_roles()
        r.reconnect(r.west)
        r.wait_caught_up()

        def expect_lasting_gap() -> None:
            refused(repository, LASTING_GAP, f"--until={after}")
            true(LASTING_GAP in repository.run("list"), "list shows the gap")
            equal(keys(repository, f"--until={after}", "--allow-incomplete"), "east")
            equal(keys(repository, f"--until={in_contact}"), "east")

        r.kill(r.west)
        wait_until(lambda: "was promoted" in repository.run("list"), 60, "the old master records that it has stepped down", 0.5)
        expect_lasting_gap()
        r.start(r.west)
        r.wait_caught_up()
        r.switchover()
        r.settle()
        wait_archived(r)
        expect_lasting_gap()


@test("a backup that the old region takes after a promotion is not silently the latest, and does not prune the one before", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    with r:
        back_up(r, repository)
        run_on_in_east(r)
        promote_beside_east(r)
        repository.backup(r.east[0])
        wait_archived(r)
        refused(repository, RUNNING)
        true("the last before the standby fell silent" in repository.run("prune", "--keep-last=1"), "prune keeps the earlier backup")
        r.exchange_roles()
        r.reconnect(r.west)
        wait_until(lambda: "(possibly replaced region)" in repository.run("list"), 60, "the old master records the promotion", 0.5)
        r.kill(r.nodes)
        refused(repository, LASTING_GAP)
        equal(keys(repository, "--allow-incomplete"), "east")
        repository.run("prune", "--keep-last=1")
        equal(len(json.loads(repository.run("list", "--json"))["backups"]), 2)


@test("without an archive, a backup that the old region takes after a promotion is not silently the latest either", seconds=240)
def _() -> None:
    repository = Repository()
    with RegionCluster(shards=1) as r:
        write(r, "east")
        r.wait_caught_up()
        r.cut_off(r.west)
        wait_until(lambda: r.east[0].state()["region_standby_nodes_reachable"] == "0", 60, "the standby is out of reach")
        repository.backup(r.east[0])
        equal(keys(repository), "east")
        r.promote("--ignore-active")
        write(r, "west")
        equal(keys(repository), "east", "this backup is from before the promotion")

        repository.backup(r.east[0])
        refused(repository, RUNNING)
        true(RUNNING in repository.run("verify", status=1), "verify agrees")
        r.west[0].restart()     # it no longer knows when it was promoted
        wait_until(lambda: r.west[0].state().get("region_active_since_exact") == "0", 60, "the promoted master is back")
        refused(repository, RUNNING)
        lock(west := r.west[0])
        refused(repository, LOST_CONTACT)
        equal(keys(repository, "--allow-incomplete"), "east")

        with west.dial() as c:
            c.pipeline([("AUTH", "secret"), ("CONFIG", "SET", "requirepass", "")])
        r.reconnect(r.west)
        r.wait_caught_up()
        r.switchover()
        r.settle()
        refused(repository, RUNNING)
        repository.backup(r.east[0])
        equal(keys(repository), "east west")


@test("verify reports a region that has become active and has a backup, but does not archive", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    with r:
        back_up(r, repository)
        r.switchover()
        r.settle()
        repository.backup(west := r.west[0])
        true(RUNNING in repository.run("verify", status=1), "its later writes cannot be restored")
        tool("config", west.address, "set", "archive-repository", "", "--region", "west")
        repository.backup(west)
        repository.run("verify", f"--port={west.port}")


@test("a standby that needs a password and has outlived the active region may have been promoted", seconds=240)
def _() -> None:
    repository = archive_in_east(r := RegionCluster(shards=1))
    with r:
        back_up(r, repository)
        r.wait_caught_up()
        r.kill(r.east)
        named = lock(r.west[0])
        wait_until(lambda: "status:gap" in verify(repository), 60, "verify cannot rule out a promotion", 1)
        refused(repository, f"{r.west[0].address} has outlived the active region", "--until=latest")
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
