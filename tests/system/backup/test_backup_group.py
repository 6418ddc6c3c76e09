"""Backups of a replica group: any node leads to the master, the group is one owner through its life, and a restore founds a new one."""
import json
import os
from typing import Any

from harness.group import Group
from harness.in_sync import ask
from harness.restoring import now
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until
from harness.snapshots import Repository, archived, archiving, need_tool


def write(node: Server, step: str) -> None:
    with node.connect() as c:
        c.must("SELECT", 3)
        c.must("RPUSH", "steps", step)


def steps_of(node: Server) -> list[str]:
    with node.connect() as c:
        c.must("SELECT", 3)
        return [step.decode() for step in c.must("LRANGE", "steps", 0, -1)]


def restored_steps(repository: Repository, *options: str) -> list[str]:
    with repository.restore("latest", *options) as restored:
        return steps_of(restored)


def owners(repository: Repository) -> list[dict[str, Any]]:
    return list(json.loads(repository.run("list", "--json"))["owners"])


def group_id(node: Server) -> str:
    return str(node.info("group")["group_id"])


@test("every moment of a group can be restored, through its conversion from a single server, failovers and a wiped node", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    moments: dict[str, str] = {}

    def note(node: Server, step: str) -> None:
        write(node, step)
        moments[step] = now()

    with Group(start=False, **options) as group:
        first = group.nodes[1]
        single = Server(folder=first.folder, port=first.port, **options).start()
        repository.backup(single)
        note(single, "single")
        old_name = owners(repository)[0]["id"]
        equal(single.stop(), 0)
        archived(group.start())     # the other nodes lack the log from before their full sync
        note(first, "converted")
        note(second := group.fail_over(), "handed over")
        log_start = second.info("replication")["repl_backlog_first_byte_offset"]
        second.kill()
        note(third := group.master(), "master killed")
        group.start()
        if second.info("replication")["repl_backlog_first_byte_offset"] != log_start:
            archived(third)         # after a rewind, `second` could not archive that write in its place
        third.wipe()
        note(fourth := group.start(), "master wiped")
        archived(fourth)
        note(group.fail_over(third), "wiped node leads")
        archived(third)
        equal([(o["id"], o["group_id"], o["cluster"], o["gaps"]) for o in owners(repository)],
              [(group_id(third)[:8], group_id(third), False, [])])
        for count, moment in enumerate(moments.values(), 1):
            equal(restored_steps(repository, f"--until={moment}", f"--owner={old_name}"), list(moments)[:count])
        repository.backup(fourth)
        note(last := group.fail_over(), "after the second backup")
        archived(last)
        repository.run("prune", "--keep-last=1")
        equal(len(repository.names()), 1)
        true("status:ok" in (text := repository.run("verify", "--restore", "--report", f"--port={third.port}")), text)
        equal(restored_steps(repository, "--until=latest", f"--owner={group.name}"), list(moments))


@test("the archive of a replaced master does not cover the time of a successor that does not archive")
def _() -> None:
    need_tool()
    repository = Repository()
    with Group() as group:
        old = group.master()
        repository.backup(old)
        old.options.update(archiving(repository))
        equal(ask(old, "CONFIG", "SET", "archive-interval", 1, "archive-repository", repository.path), "OK")
        write(old, "archived")
        covered = now()
        archived(old)
        old.pause()
        write(group.master(group.others(old)), "not archived")
        later = now()
        for node in group.others(old):
            node.kill()
        old.resume()
        old.restart().stop()      # each stop runs a last round of the archiver
    equal(restored_steps(repository, f"--until={covered}"), ["archived"])
    repository.run("restore", f"--until={later}", "latest", repository.path + ".restored", status=1)


@test("any node of a group leads the tool to the master, and without a master only --one-node takes a backup")
def _() -> None:
    need_tool()
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    with Group(witnesses=1, proxy=True, requirepass="secret", **options) as group:
        repository.environment["REDISCLI_AUTH"] = "secret"
        master, replica, witness = group.master(), group.replicas()[0], group.nodes[2]
        write(master, "kept")
        for asked, words, copied in ((replica, [], master), (witness, [], master), (witness, ["--from-replicas"], replica),
                                     (replica, ["--one-node"], replica)):
            must(copied, "CONFIG", "RESETSTAT")
            repository.backup(asked, *words)
            true("cmdstat_snapshot|read" in copied.info("commandstats"), f"the files came from the right node with {words}")
        repository.run("backup", f"--port={witness.proxy_port}")
        true("witness" in (text := repository.backup(witness, "--one-node", status=1)), text)
        for how in ("--into-empty", "--keys=*"):
            must(master, "FLUSHALL")
            repository.run("restore", how, f"--port={witness.port}", "latest")
            equal(steps_of(master), ["kept"])
            master = group.fail_over()
            equal(steps_of(master), ["kept"])
        equal(witness.info("archive")["archive_lag_seconds"], "-1")
        for node in group.others(replica):
            node.kill()
        true("--one-node" in (text := repository.backup(replica, "--timeout=3", status=1)), text)
        repository.backup(replica, "--one-node", "--allow-uncommitted")
        equal(len(owners(repository)), 1)
    equal(restored_steps(repository), ["kept"])


@test("a restored folder never joins its old group, and founds a new one, with the users of its moment, when all other nodes are empty")
def _() -> None:
    need_tool()
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    with Group(sync_replica_timeout=3000, **options) as group:
        master, restored = group.master(), group.replicas()[-1]
        old_id = group_id(master)
        write(master, "backed up")
        must(master, "ACL", "SETUSER", "deleted")
        must(master, "ACL", "SETUSER", "kept")
        repository.backup(master)
        must(master, "ACL", "DELUSER", "deleted")
        must(master, "ACL", "SETUSER", "added")
        moment = now()
        must(master, "ACL", "SETUSER", "later")
        archived(master)
        restored.wipe()
        os.unlink(restored.log_path)
        true("To found a new group" in (text := repository.run("restore", f"--until={moment}", "latest", restored.folder)), text)
        restored.start()
        wait_until(lambda: "data" in restored.info("group")["group_waiting_for"], 60, "the restored node says why it does not join")
        write(master, "old group")
        archived(master)
        equal(group_id(restored), "")
        for node in group.others(restored):
            node.wipe()
        true(group.start() is restored and group_id(restored) != old_id, "the restored node has founded another group")
        write(restored, "new group")
        equal(sorted(must(restored, "ACL", "USERS")), [b"added", b"default", b"kept"])
        repository.backup(restored)
        equal([(o["group_id"], o["origin"]) for o in owners(repository)], [(old_id, "original"), (group_id(restored), "restored")])
        equal(restored_steps(repository, "--until=latest", f"--owner={old_id}"), ["backed up", "old group"])
        equal(restored_steps(repository, f"--owner={group_id(restored)}"), ["backed up", "new group"])


@test("a restored group has its users although the backup is from before it had any")
def users_after_backup() -> None:
    need_tool()
    repository = Repository()
    options: dict[str, Any] = archiving(repository)
    with Group(start=False, **options) as group:
        first = group.nodes[0]
        single = Server(folder=first.folder, port=first.port, **options).start()
        write(single, "single")
        repository.backup(single)
        equal(single.stop(), 0)
        must(master := group.start(), "ACL", "SETUSER", "added")
        archived(master)
        for node in reversed(group.nodes):
            node.wipe()
        os.unlink(first.log_path)
        repository.run("restore", "--until=latest", "latest", first.folder)
        equal(sorted(must(group.start(), "ACL", "USERS")), [b"added", b"default"])


@test("a master that stops after its term has ended archives what it had committed, even if that is its first round")
def first_round_at_stop() -> None:
    repository = Repository()
    with Group(cluster_node_timeout=1000) as group:
        master = group.wait_healthy()
        repository.backup(master)
        write(master, "committed")
        for node in group.others(master):
            node.kill()
        wait_until(lambda: "group_master_ended" in master.log_tail(100), 60, "the master has lost its majority")
        must(master, "CONFIG", "SET", "archive-repository", repository.path)
        master.stop()
    equal(restored_steps(repository, "--until=latest"), ["committed"])
