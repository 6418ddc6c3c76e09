"""Backups of clusters: from replicas, through reshards, with function libraries, and restored with one command."""
import glob
import os
import shlex

from harness import dump
from harness.cluster import Cluster, cli, wait_for_replicas
from harness.restoring import KEYS, content, everywhere, masters, now, restored_content
from harness.runner import equal, test, true
from harness.server import Server, free_port, temporary_folder, wait_until
from harness.snapshots import Chain, Repository, archived, archiving, need_tool

LIBRARY = "#!lua name=shop\nredis.register_function('hello', function() return 'hi' end)"


def hello(node: Server) -> object:
    with node.connect() as c:
        return c.must("FCALL", "hello", 0)


@test("a cluster is backed up from its replicas at one moment, and one command prepares the folders of all its nodes", seconds=240)
def _() -> None:
    need_tool()
    repository, of_one = Repository(), Repository()
    with Cluster(6, replicas=1) as cluster:
        everywhere(cluster.nodes, [("FUNCTION", "LOAD", LIBRARY), *[("SET", key, key) for key in KEYS]])
        wait_for_replicas(cluster.nodes)
        wanted, owners = content(cluster.nodes), masters(cluster.nodes)
        replicas = [node for node in cluster.nodes if node not in owners]
        of_one.backup(replicas[0], "--one-node")
        master = next(node for node in owners if str(node.port) == replicas[0].info("replication")["master_port"])
        equal(dump.differences(content([master]), restored_content(of_one)), [])
        for node in replicas[:2]:
            of_one.backup(node, "--one-node")
        names = of_one.names()
        of_one.run("prune", "--keep-last=1")
        equal(of_one.names(), names[1:], "each shard keeps a backup")
        only_masters = Cluster(0, create=False)
        only_masters.nodes = owners
        chain = Chain(only_masters)
        chain.start()
        wait_until(lambda: chain.number > 10, 60, "the chain is being written")
        repository.backup(replicas[1], "--from-replicas")
        chain.stop = True
        chain.join()
        true(not any("cmdstat_snapshot|read" in node.info("commandstats") for node in owners), "no file is read from a master")
    ports, folder = [(free_port(), free_port()) for _ in range(6)], temporary_folder()
    addresses = ",".join(f"127.0.0.1:{port}@{bus}" for port, bus in ports)
    true("takes 3 addresses" in repository.run("restore", f"--nodes={addresses}", "latest", folder, status=1), "--replicas is missing")
    text = repository.run("restore", f"--nodes={addresses}", "--replicas=1", "latest", folder)
    again = Cluster(0, create=False)
    for words in (shlex.split(line) for line in text.splitlines() if line.startswith("cairn-server ")):
        again.nodes.append(Server(folder=words[2], port=int(words[words.index("--port") + 1]), arguments=words[1:]))
    with again:
        again.wait_ok(60)
        wait_for_replicas(again.nodes)
        equal([hello(node) for node in masters(again.nodes)], [b"hi"] * 3)
        equal([node.info("replication")["connected_slaves"] for node in masters(again.nodes)], ["1"] * 3)
        found = content(again.nodes)
    numbers = [int(found.pop(key.encode())[1]) for _, key in chain.places]          # type: ignore[index]
    true(numbers == sorted(numbers, reverse=True) and numbers[0] - numbers[-1] <= 1, f"not one moment: {numbers}")
    equal(dump.differences(wanted, found), [])


@test("function libraries come back on every master, by restore, by export and by import")
def _() -> None:
    need_tool()
    repository, file = Repository(), os.path.join(temporary_folder(), "dump.rdb")
    with Server() as node, node.connect() as c:
        c.must("FUNCTION", "LOAD", LIBRARY)
        c.must("SET", "key", "value")
        repository.backup(node)
    with Cluster(3) as cluster:
        repository.run("restore", "--into-empty", f"--port={cluster.nodes[0].port}", "latest")
        equal([hello(node) for node in cluster.nodes], [b"hi"] * 3)
        true("holds keys" in repository.run("restore", "--into-empty", f"--port={cluster.nodes[0].port}", "latest", status=1), "not twice")
        of_cluster, of_file = Repository(), Repository()
        of_cluster.backup(cluster.nodes[0])
        of_cluster.run("export", "latest", file)
        of_file.path = file
        everywhere(cluster.nodes, [("FUNCTION", "LOAD", "REPLACE", LIBRARY.replace("'hi'", "'newer'"))])
        true("which stays" in of_file.run("import", f"--port={cluster.nodes[0].port}"), "a warning")
        equal([hello(node) for node in cluster.nodes], [b"newer"] * 3)
        of_file.run("import", "--replace", f"--port={cluster.nodes[0].port}")
        equal([hello(node) for node in cluster.nodes], [b"hi"] * 3)


@test("each slot comes from the master that owned it at that moment, when masters are added, emptied and removed", seconds=240)
def _() -> None:
    need_tool()
    repository, history = Repository(), []
    with Cluster(3, **archiving(repository)) as cluster:
        def write(value: str) -> None:
            everywhere(cluster.nodes, [("DEL", key) if i % 7 == len(history) else ("SET", key, value) for i, key in enumerate(KEYS)])
            history.append((now(), content(cluster.nodes)))

        write("at the backup")
        repository.backup(cluster.nodes[0])
        write("after the backup")
        leaving, added = cluster.owner(0), cluster.add_server(**archiving(repository))
        cli("--cluster", "add-node", added.address, leaving.address)
        cluster.wait_ok()
        with leaving.connect() as c:
            c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 5460, "NODE", cluster.id_of(added))
        wait_until(lambda: cluster.agree() and cluster.owner(0) is added, 60, "the slots have moved")
        leaving.__exit__()                                        # perhaps before it has archived that its keys are gone
        cluster.nodes.remove(leaving)
        write("after the removal")
        source, key = cluster.owner_of("{half}"), "{half}1"
        with source.connect() as c, added.connect() as target:
            true(source is not added, "the slot is another master's")
            slot = c.must("CLUSTER", "KEYSLOT", key)
            c.must("MSET", key, 1, "{half}2", 2)
            wanted = content(cluster.nodes)
            target.must("CLUSTER", "SETSLOT", slot, "IMPORTING", cluster.id_of(source))
            c.must("CLUSTER", "SETSLOT", slot, "MIGRATING", cluster.id_of(added))
            c.must("MIGRATE", "127.0.0.1", added.port, key, 0, 60000)
        history.append((now(), wanted))
        archived(*cluster.nodes)
    for moment, wanted in [*history[2:], ("latest", wanted), ("all", wanted)]:
        equal(dump.differences(wanted, restored_content(repository, f"--until={moment}")), [], moment)
    nodes, folder = [Server(cluster=True) for _ in range(3)], temporary_folder()
    addresses = "--nodes=" + ",".join(node.address for node in nodes)
    true("key by key" in repository.run("restore", "--until=latest", addresses, "latest", folder, status=1), "a slot on two nodes")
    repository.run("restore", f"--until={history[2][0]}", addresses, "latest", folder)
    again = Cluster(0, create=False)
    again.nodes = nodes
    for node in nodes:
        node.folder = os.path.join(folder, f"127.0.0.1-{node.port}")
    with again:
        again.wait_ok(60)
        equal(dump.differences(history[2][1], content(nodes)), [])


@test("a restore is refused, and list says so, if slots have moved to a master that does not archive", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        repository.backup(cluster.nodes[0])
        source, added = cluster.owner(0), cluster.add_server()
        cli("--cluster", "add-node", added.address, source.address)
        cluster.wait_ok()
        with source.connect() as c:
            c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 100, "NODE", cluster.id_of(added))
        wait_until(lambda: cluster.agree() and cluster.owner(0) is added, 60, "the slots have moved")
        moment = now()
        archived(*cluster.nodes[:3])
    for until in (moment, "latest", "all"):
        text = repository.run("export", f"--until={until}", "latest", os.path.join(temporary_folder(), "dump.rdb"), status=1)
        true("slot 0 had moved to a master whose log" in text, text)
    true("slot 0 had moved" in repository.run("list"), "list")


@test("a replica that is removed from its cluster, and goes on archiving its empty data, changes no restore", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        replica = cluster.add_server(**archiving(repository))
        cli("--cluster", "add-node", replica.address, cluster.nodes[0].address, "--cluster-slave")
        wait_until(lambda: replica.info("replication").get("master_link_status") == "up", 60, "the replica follows")
        repository.backup(cluster.nodes[0])
        cli("--cluster", "del-node", cluster.nodes[0].address, cluster.id_of(replica))
        everywhere(cluster.nodes[:3], [("SET", key, key) for key in KEYS])
        wanted = content(cluster.nodes[:3])
        archived(*cluster.nodes)
    equal(repository.run("list").count("Owner "), 1)
    equal(dump.differences(wanted, restored_content(repository, "--until=latest")), [])


@test("a master archives when its slots begin to move, however long its interval is", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3) as cluster:
        repository.backup(cluster.nodes[0])
        everywhere(cluster.nodes, [("CONFIG", "SET", "archive-interval", "3600", "archive-repository", repository.path)])
        source, target = cluster.owner(0), cluster.owner(16383)
        wait_until(lambda: len(glob.glob(os.path.join(repository.path, "log", "*", "notes"))) == 3, 60, "the first round is over")
        everywhere([source], [("SET", key, key) for key in KEYS])
        with source.connect() as c, target.connect() as other:
            other.must("CLIENT", "PAUSE", 60000, "WRITE")         # so the move does not end, and no slot changes its owner
            c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 5460, "NODE", cluster.id_of(target))
        wait_until(lambda: source.info("archive")["archive_lag_bytes"] == "0", 60, "the writes are archived")
        true(cluster.owner(0) is source, "the slots have not moved")


@test("a master that is emptied and reset while its archiver is stuck does not claim its old slots for its new history", seconds=240)
def _() -> None:
    need_tool()
    repository, pipe = Repository(), os.path.join(temporary_folder(), "key")
    with Cluster(3, **archiving(repository)) as cluster:
        everywhere(cluster.nodes, [("SET", key, key) for key in KEYS])
        repository.backup(cluster.nodes[0])
        moment, wanted = now(), content(cluster.nodes)
        archived(*cluster.nodes)
        leaving, target = cluster.owner(0), cluster.owner(16383)
        os.mkfifo(pipe)
        with leaving.connect() as c:
            c.must("CONFIG", "SET", "archive-key-file", pipe)
            with open(pipe, "w"):                                 # the archiver waits for the key until this is closed
                c.must("CONFIG", "SET", "archive-key-file", "")
                c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 5460, "NODE", cluster.id_of(target))
                wait_until(lambda: leaving.info("replication").get("master_link_status") == "up", 60, "it follows the new owner")
                c.must("CLUSTER", "RESET")
        wait_until(lambda: len(glob.glob(os.path.join(repository.path, "log", "*", "notes"))) == 4, 60, "it archives its new history")
        archived(leaving)
    equal(dump.differences(wanted, restored_content(repository, f"--until={moment}")), [])
