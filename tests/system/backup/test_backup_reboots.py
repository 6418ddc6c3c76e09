"""A rebooted machine begins a new history, and the repository cannot tell it from a copy at once."""
from harness.clock import Clock
from harness.group import Group
from harness.powercut import boot_anew
from harness.replicas import wait_caught_up
from harness.restoring import now, owners, refusal_of_latest, restored_keys
from harness.runner import equal, test, true
from harness.server import Server, must, temporary_folder
from harness.snapshots import Repository, archived, archiving, set_interval


@test("a master begins a history after a reboot, so that the clone of its machine does not add to its archive")
def rebooted() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as server:
        must(server, "SET", "before", 1)
        repository.backup(server)
        archived(server)
        first = server.info("replication")["master_replid"]
        server.restart()
        equal(server.info("replication")["master_replid"], first)
        server.stop()
        stopped = now()
        boot_anew(server)
        server.start()
        equal(server.info("replication")["master_replid2"], first)
        must(server, "SET", "after", 1)
        archived(server)
    equal(len(owners(repository)), 1)
    equal(restored_keys(repository, f"--until={stopped}"), [b"before"])
    equal(restored_keys(repository, "--until=latest"), [b"after", b"before"])


@test("a server that reboots more often than a history can name is not restored silently without its later writes")
def many_reboots() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as server:
        repository.backup(server)
        archived(server)
        with repository.restore("latest", **archiving(repository)) as rival:
            archived(rival)
        for number in range(18):
            boot_anew(server)
            must(server.restart(**{"archive-repository": temporary_folder()}), "SET", f"key{number}", 1)
        archived(server.restart(**archiving(repository)))
        for options in ([], [f"--owner={server.address}"]):
            true("too many replication IDs" in refusal_of_latest(repository, "--until=latest", *options), "later writes are missing")
        first = f"--owner={owners(repository)[0]['id']}"
        equal(restored_keys(repository, "--until=latest", "--allow-incomplete", first), [])
        true("--allow-incomplete" not in repository.run("verify", "--restore", status=1), "verify has no such option")
        repository.backup(server)
    equal(len(restored_keys(repository, f"--owner={owners(repository)[-1]['id']}")), 18)
    for options in ([], ["--until=latest"]):
        true("too many replication IDs" in refusal_of_latest(repository, *options, first), "both were backed up at one address")
        equal(restored_keys(repository, *options, first, "--allow-incomplete"), [])
    repository.run("verify", "--restore")


@test("after more failovers than a history can name, the old id of a pair is refused, but not that of another server")
def many_switches() -> None:
    repository = Repository()
    with Server() as unrelated, Server() as master, Server(replicaof=f"127.0.0.1 {master.port}") as replica:
        for server in (unrelated, master):
            must(server, "SET", "old", 1)
            repository.backup(server)
        for number in range(17):
            must(master, "SET", "old", number)
            wait_caught_up(master, replica)
            must(replica, "REPLICAOF", "NO", "ONE")
            must(master, "REPLICAOF", "127.0.0.1", replica.port)
            master, replica = replica, master
        must(master, "SET", "new", 1)
        wait_caught_up(master, replica)
        repository.backup(master)
    true("too many replication IDs" in refusal_of_latest(repository, f"--owner={replica.address}"), "the old master is a replica now")
    equal(restored_keys(repository, f"--owner={unrelated.address}"), [b"old"])
    equal(restored_keys(repository, f"--owner={master.address}"), [b"new", b"old"])


@test("a group that has had more replication IDs than a history can name is told why it needs a backup")
def many_failovers() -> None:
    repository = Repository()
    with Group(3, witnesses=1, **archiving(repository)) as group:
        repository.backup(group.wait_healthy())
        archived(group.master())
        for node in group.data_nodes:
            must(node, "CONFIG", "SET", "archive-repository", "")
        for number in range(18):
            must(group.fail_over(), "SET", f"key{number}", 1)
        node = group.master()
        must(node, "CONFIG", "SET", "archive-repository", repository.path)
        archived(node)
        true("too many replication IDs" in refusal_of_latest(repository, "--until=latest"), "the group has lost no data")
        repository.backup(node)
    equal(len(restored_keys(repository)), 18)


@test("verify --restore passes while a restore still waits for the original of a rebooted server")
def verify_after_reboot() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as server:
        repository.backup(server)
        archived(server)
        set_interval(server, 900)
        server.kill()
        boot_anew(server)
        repository.backup(server.start())
        true("may be a copy" in refusal_of_latest(repository), "the original's next round is far away")
        repository.run("verify", "--restore")


@test("after a clean reboot, restore and prune do not depend on archive-interval")
def clean_reboot() -> None:
    repository = Repository()
    with Server(**archiving(repository) | {"archive-interval": "3600"}) as server:
        repository.backup(server)
        server.stop()
        boot_anew(server)
        must(server.start(), "SET", "after", 1)
        repository.backup(server)
        equal(restored_keys(repository), [b"after"])
        repository.run("prune", "--keep-last=2")
        repository.run("verify")


@test("prune keeps the last backup before a reboot until there is a backup from 8 days later")
def kept_for_a_week() -> None:
    repository = Repository()
    with Clock() as clock, Server(env=clock.env) as server:
        repository.environment = clock.env
        repository.backup(server)
        server.stop()
        boot_anew(server)
        server.start()
        for days, count in ((0, 2), (7, 2), (8, 1)):
            clock.set(days * 86400)
            repository.backup(server)
            repository.run("prune", "--keep-last=1")
            equal(len(repository.names()), count, f"backups after {days} days")
