"""Single shards and single folders of a cluster are restored by the steps that the tool prints."""
import os
import re
import shlex
import shutil

from harness import dump
from harness.cluster import Cluster, cli, take_all_slots
from harness.in_sync import ask, field, wait_field, wait_in_sync
from harness.moving import move
from harness.regions import RegionCluster
from harness.replicas import offset, wait_caught_up
from harness.restoring import KEYS, content, everywhere, restored_content
from harness.runner import equal, test, true
from harness.server import Server, free_port, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving, need_tool


def printed_commands(text: str) -> list[list[str]]:
    return [shlex.split(line) for line in text.splitlines() if line.startswith("    ")]


def server_of(words: list[str], **options: object) -> Server:
    """The server that a printed command starts, with the test's settings in place of the configuration file."""
    arguments = words[words.index("/etc/cairn/node.conf") + 1:]
    return Server(folder=arguments[1], arguments=arguments, cluster=True, **options)


def follow_steps(cluster: Cluster, text: str, **options: object) -> Server:
    seed, port = cluster.nodes[0], free_port()
    blanks = {"NEW-HOST": "127.0.0.1", "NEW-PORT": port, "HOST:PORT": seed.address, "IP:PORT": seed.address, "IP": "127.0.0.1",
              "PORT": seed.port, "CLUSTER-PORT": seed.port + 10000}
    for words in printed_commands(text):
        if words[0] == "runuser":
            cluster.nodes.append(server_of(words, port=port, **options).start())
        if "check" in words:
            cluster.wait_ok()
        if words[0] == "redis-cli":
            cli(*[blanks.get(word, word) for word in words[1:]])
    return cluster.nodes[-1]


def lose(cluster: Cluster, node: Server) -> None:
    name = cluster.id_of(node)
    node.kill()
    cluster.nodes.remove(node)
    wait_until(lambda: cluster.table(cluster.nodes[0])[name]["flags"] & {"fail", "fail?"}, 30, "the loss is noticed")


def add_replica(cluster: Cluster, master: Server, **options: object) -> Server:
    replica = cluster.add_server(**options)
    ask(replica, "CLUSTER", "MEET", "127.0.0.1", master.port)
    cluster.wait_ok()
    equal(ask(replica, "CLUSTER", "REPLICATE", cluster.id_of(master)), "OK")
    wait_field(replica, "master_link_status", "up")
    return replica


@test("a lost synchronous shard with the greatest epoch returns by the printed steps, and the cluster's archive goes on", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3, sync_replication="yes", **archiving(repository)) as cluster:
        lost = cluster.nodes[1]
        ask(lost, "CLUSTER", "BUMPEPOCH")
        for node in cluster.nodes:
            wait_in_sync(node)
        repository.backup(lost)
        everywhere(cluster.nodes, [("SET", key, "archived") for key in KEYS])
        archived(*cluster.nodes)
        wanted = content(cluster.nodes)
        lose(cluster, lost)
        text = repository.run("restore", "--node=2", "--until=all", "latest", temporary_folder())
        restored = follow_steps(cluster, text, **archiving(repository))
        wait_in_sync(restored, add_replica(cluster, restored))
        equal(dump.differences(wanted, content(cluster.nodes)), [])
        everywhere(cluster.nodes, [("SET", key, "later") for key in KEYS])
        archived(*cluster.nodes[:3])
        for until in ("latest", "all"):
            equal(dump.differences(content(cluster.nodes), restored_content(repository, f"--until={until}")), [], until)


@test("--until latest works when a lost master's slots were restored from the backup of a master that still runs", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        seed, former = cluster.nodes[:2]
        everywhere(cluster.nodes, [("SET", key, "backed up") for key in KEYS])
        repository.backup(seed)
        lost = cluster.add_server()
        ask(lost, "CLUSTER", "MEET", "127.0.0.1", seed.port)
        wait_until(lambda: all(cluster.id_of(a) in cluster.table(b) for a in cluster.nodes for b in cluster.nodes), 30, "all have met")
        cluster.wait_ok()
        move(cluster, former, lost, (6000, 8000))
        archived(seed, former)
        lose(cluster, lost)
        text = repository.run("restore", "--rejoin", f"--port={seed.port}", "latest", temporary_folder())
        restored = follow_steps(cluster, text, **archiving(repository))
        repository.backup(seed)
        everywhere(cluster.nodes, [("SET", key, "later") for key in KEYS])
        archived(*cluster.nodes)
        wanted = content(cluster.nodes)
        former.stop()
        archived(restored)
    equal(dump.differences(wanted, restored_content(repository, "--until=latest")), [])


@test("restore --rejoin finds a lost shard after a failover, leaves out its moved slots, and refuses while it has a node", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3) as cluster:
        seed, old = cluster.nodes[0], cluster.nodes[2]
        words = ["restore", "--rejoin", f"--port={seed.port}", "latest", temporary_folder()]
        everywhere(cluster.nodes, [("SET", key, "backed up") for key in KEYS])
        repository.backup(seed)
        true("has a working master" in repository.run(*words, status=1), "nothing is lost")
        equal(ask(old, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 15384, 16383, "NODE", cluster.id_of(seed)), "OK")
        wait_until(lambda: cluster.agree() and cluster.owner(16383) is seed, 60, "the slots have moved")
        everywhere([seed], [("SET", key, "later") for key in KEYS])
        new = add_replica(cluster, old)
        wait_until(lambda: ask(new, "CLUSTER", "FAILOVER", "TAKEOVER") == "OK", 30, "the failover")
        wait_until(lambda: cluster.agree() and cluster.table(seed)[cluster.id_of(old)]["master"] == cluster.id_of(new), 60, "the new roles")
        ask(old, "CONFIG", "SET", "cluster-replica-no-failover", "yes")
        wanted = content(cluster.nodes)
        lose(cluster, new)
        true("of the lost master is running" in repository.run(*words, status=1), "the replica may take over")
        lose(cluster, old)
        true("1000 slots of node 3" in (text := repository.run(*words)), text)
        follow_steps(cluster, text)
        equal(len(cluster.table(seed)), 3)
        equal(dump.differences(wanted, content(cluster.nodes)), [])
        repository.backup(seed)


@test("restore --rejoin takes the backup of another cluster only with --owner, and knows its own cluster after all IDs have changed")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(cluster=True) as own, own.connect() as c, Server(cluster=True) as stranger:
        take_all_slots(c)
        c.must("SET", "key", "value")
        repository.backup(own)
        owner, names = field(own, "master_replid")[:8], ["latest", *repository.names()]
        for name in names:
            words = ["restore", "--rejoin", f"--port={stranger.port}", name, temporary_folder()]
            true("is of another cluster" in (text := repository.run(*words, status=1)), text)
            repository.run(*words, f"--owner={owner}")
        own.stop()
        os.unlink(own.folder + "/nodes.conf")
        own.start()
        for name in names:
            repository.run("restore", "--rejoin", f"--port={own.port}", name, temporary_folder())


@test("a folder that is restored again belongs to the same cluster, or is refused")
def _() -> None:
    need_tool()
    repository, parent, ports = Repository(), temporary_folder() + "/it's here", [free_port() for _ in range(3)]
    with Cluster(3) as cluster:
        everywhere(cluster.nodes, [("SET", key, key) for key in KEYS])
        wanted = content(cluster.nodes)
        repository.backup(cluster.nodes[0])
        ask(cluster.nodes[0], "CONFIG", "SET", "archive-repository", repository.path)
        equal(repository.backup(cluster.nodes[0]).count("has no archive-repository"), 2)
    first, second = repository.names()
    steps = printed_commands(repository.run("restore", "--nodes=" + ",".join(f"127.0.0.1:{port}" for port in ports), first, parent))
    again = Cluster(0, create=False)
    again.nodes = [server_of(words, port=port) for words, port in zip(steps[1::2], ports)]
    equal(steps[::2], [["chown", "-R", "cairn:cairn", node.folder] for node in again.nodes])
    shutil.rmtree(folder := again.nodes[1].folder)
    respelled = "--nodes=" + ",".join(f"localhost:{port}@{port + 10000}" for port in ports)
    true("would not form one cluster" in repository.run("restore", respelled, "--node=2", second, folder, status=1), "another backup")
    repository.run("restore", respelled, "--node=2", first, folder)
    with again:
        again.wait_ok()
        equal(dump.differences(wanted, content(again.nodes)), [])


@test("a folder is not restored to another moment than the folders beside it")
def _() -> None:
    need_tool()
    repository, parent, ports = Repository(), temporary_folder(), [free_port() for _ in range(3)]
    with Cluster(3, **archiving(repository)) as cluster:
        repository.backup(cluster.nodes[0])
        everywhere(cluster.nodes, [("SET", key, "archived") for key in KEYS])
        archived(*cluster.nodes)
    words = ["restore", "--nodes=" + ",".join(f"127.0.0.1:{port}" for port in ports), "latest"]
    repository.run(*words, "--until=latest", parent)
    shutil.rmtree(folder := f"{parent}/127.0.0.1-{ports[1]}")
    for options in ([], ["--until=all"]):
        true("different moments" in (text := repository.run(*words, *options, "--node=2", folder, status=1)), text)
    with Server(folder=f"{parent}/127.0.0.1-{ports[0]}", port=ports[0], cluster=True):
        text = repository.run(*words, "--until=" + re.findall(r"with --until (\S+),", text)[0], "--node=2", folder)
    equal(text.count("cannot check"), 1, text)


@test("a replica follows a master whose folder was restored again only if the operator says so")
def _() -> None:
    need_tool()
    repository, cluster = Repository(), Cluster(2, create=False, repl_ping_replica_period=1)
    with Server(cluster=True) as node, node.connect() as c:
        take_all_slots(c)
        c.must("SET", "key", "backed up")
        repository.backup(node)
    master, replica = cluster.nodes
    words = ["restore", f"--nodes={master.address},{replica.address}", "--replicas=1", "latest"]

    def restore_master() -> None:
        master.kill()
        shutil.rmtree(master.folder)
        repository.run(*words, "--node=1", master.folder)
        master.start()

    for number, node in enumerate(cluster.nodes, 1):
        repository.run(*words, f"--node={number}", node.folder)
    with cluster:
        wait_field(replica, "master_link_status", "up")
        position = offset(replica)
        wait_until(lambda: offset(replica) > position, 30, "a ping")
        restore_master()
        wait_until(lambda: "was restored" in field(replica, "master_link_last_error"), 30, "the replica refuses")
        equal(ask(replica, "CONFIG", "SET", "replica-follow-empty-master", "yes"), "OK")
        wait_field(replica, "master_replid", field(master, "master_replid"))
        wait_field(replica, "master_link_status", "up")
        equal(ask(replica, "CONFIG", "SET", "replica-follow-empty-master", "no"), "OK")
        wait_until(lambda: ask(master, "SET", "key", "later") == "OK", 30, "the master takes writes")
        wait_caught_up(replica, master)
        restore_master()
        wait_until(lambda: "keeps its data" in field(replica, "master_link_last_error"), 30, "the replica refuses")
        wait_until(lambda: ask(master, "SET", "key", "discarded") == "OK", 30, "the restored master takes a write")
        equal(ask(replica, "CLUSTER", "FAILOVER", "FORCE"), "OK")
        wait_until(lambda: ask(replica, "GET", "key") == "later", 30, "the replica serves the write")
        wait_field(master, "master_link_status", "up")


@test("restore --rejoin brings a shard back after a switchover, but not while its standby copy is running", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with RegionCluster(shards=3) as r, Cluster(0, create=False) as active:
        r.wait_caught_up()
        r.switchover()
        r.wait_caught_up()
        active.nodes = list(r.west)
        seed, lost, copy = r.west[0], r.west[2], r.standby_of(r.west[2])
        everywhere(active.nodes, [("SET", key, "backed up") for key in KEYS])
        repository.backup(seed)
        wanted = content(active.nodes)
        words = ["restore", "--rejoin", f"--port={seed.port}", "latest", temporary_folder()]
        lose(active, lost)
        for node in active.nodes:       # nobody else is to be suspected
            ask(node, "CONFIG", "SET", "cluster-node-timeout", 60000)
        wait_until(lambda: seed.info("region")["region_standby_nodes_reachable"] == "3", 60, "the standby answers")
        true(f"the standby node {copy.id}" in (text := repository.run(*words, status=1)), text)
        ask(seed, "CONFIG", "SET", "cluster-node-timeout", 3000)
        name = copy.id
        copy.kill()
        wait_until(lambda: any(name in line and "unreachable" in line for line in seed.info("standby").values()), 60, "it is missed")
        restored = follow_steps(active, repository.run(*words), region="west")
        equal(dump.differences(wanted, content(active.nodes)), [])
        copy.wipe()
        ask(copy.start(), "CLUSTER", "MEET", seed.host, seed.port)
        wait_until(lambda: {node.state().get("cluster_slots_ok") for node in r.east} == {"16384"}, 60, "the standby knows the new master")
        wait_until(lambda: int(restored.info("region")["region_data_time_ms"]) > 0, 60, "the restored shard has a standby copy")
