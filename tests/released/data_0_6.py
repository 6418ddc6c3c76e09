"""data_0_6.py - the data of version 0.6.17: store formats 5 and 6, and a synchronous cluster."""
import time

from harness import moving, released
from harness.big_keys import Command, check_folder, fill_commands
from harness.in_sync import field, impatient, wait_field, wait_in_sync
from harness.runner import equal, true
from harness.server import must
from harness.snapshots import Repository, archived, utc
from harness.sync_moving import MOVING, SyncCluster, ledger, tag_of
from recording import FAR_MS, LIBRARY, Recording, run, small_keys, standalone

# Each of these lists needs store format 5 by itself.
FORMAT_5: list[list[Command]] = [
    [("JSON.SET", "json", "$", '{"z":1,"a":[1.0,18446744073709551615,null,true],"o":{"s":"\\u00e9"}}')],
    [("BF.RESERVE", "bloom", 0.01, 100), ("BF.MADD", "bloom", *range(400))],
    [("CF.RESERVE", "cuckoo", 128), ("CF.INSERT", "cuckoo", "ITEMS", *range(300)), ("CF.DEL", "cuckoo", 7)],
    [*fill_commands("zset", "ranked", 0, 1500), ("DEBUG", "DRAIN"), ("DEBUG", "EVICT"), ("ZRANK", "ranked", "m700")],
    [*fill_commands("set", "old name", 0, 600), ("DEBUG", "DRAIN"), ("RENAME", "old name", "renamed")],
    [*fill_commands("hash", "timed", 0, 600), ("DEBUG", "DRAIN"), ("HPEXPIREAT", "timed", FAR_MS, "FIELDS", 2, "f1", "f2")],
    [*fill_commands("stream", "long stream", 0, 8300)],
]


def record_format_5(recording: Recording) -> None:
    for commands in FORMAT_5:
        with standalone() as server:
            run(server, *commands)
            server.stop()
            equal(released.store_format(server.folder), 5, str(commands[-1][:2]))
    with standalone() as server:
        for commands in FORMAT_5:
            run(server, *commands)
        run(server, ("SELECT", 3), *small_keys("", 1), *small_keys("", 2), ("HPEXPIREAT", "hash", FAR_MS, "FIELDS", 1, 2),
            ("XGROUP", "CREATE", "stream", "group", 0), ("XREADGROUP", "GROUP", "group", "reader", "COUNT", 1, "STREAMS", "stream", ">"))
        databases = released.databases_of(server)
        server.stop()
        true(check_folder(server)["ranked"] > 0, "the store has rank counts")
        recording.add("format-5", server.folder, port=server.port, databases=databases)


def record_format_6(recording: Recording) -> None:
    def move(key: str, hold: str) -> list[Command]:
        return [("HSET", key, *(word for i in range(70) for word in (f"f{i}", f"{i:010000}"))), ("DEBUG", "DRAIN"),
                ("DEBUG", "HOLD-MOVES", hold), ("MOVE", key, 1), ("SET", key, "the old name is used again"), ("SELECT", 1),
                ("HDEL", key, "f1"), ("HSET", key, "f2", "changed after the move")]

    repository = Repository()
    with standalone() as server:
        run(server, *small_keys("", 1), *move("moved", "NOTHING"))
        server.restart()
        run(server, *move("moving", "COPY"), ("DEBUG", "FLUSH-STORE"))
        run(server, *small_keys("", 2))
        equal(server.info()["set_moves_pending"], "1")
        server.kill()
        recording.add("format-6", server.folder, port=server.port)
        server.start()                  # Reading the key earlier would have completed its move.
        databases = recording.contents["format-6"]["databases"] = released.databases_of(server)
        repository.backup(server)
        recording.add("format-6-backup", repository.path, databases=databases)


def write_to_cluster(cluster: SyncCluster, turn: int) -> dict[str, str]:
    """Changes keys in every shard and in the slots that move. Returns all keys."""
    for slot in (0, MOVING[0], 100, 6000, 12000):
        run(cluster.owner(slot), *small_keys(f"{{{tag_of(slot)}}}", turn))
    return released.keys_on([shard.master for shard in cluster.shards])


def record_repository(recording: Recording, cluster: SyncCluster) -> None:
    """A backup, and an archive that continues through a failover and a slot migration."""
    repository = Repository()
    for node in cluster.nodes:
        must(node, "CONFIG", "SET", "archive-repository", repository.path, "archive-interval", 1)
    write_to_cluster(cluster, 1)
    for shard in cluster.shards:
        run(shard.master, ("FUNCTION", "LOAD", LIBRARY), ("DEBUG", "DRAIN"), ("DEBUG", "FLUSH-STORE"))
    moments = [{"words": ["latest"], "keys": write_to_cluster(cluster, 2)}]
    repository.backup(cluster.nodes[0])
    second = cluster.shard_of(6000)
    must(second.replica, "CLUSTER", "FAILOVER")
    wait_in_sync(second.replica, second.master)
    cluster.settle()
    moving.move(cluster, cluster.owner(0), cluster.owner(6000), (0, 0))
    cluster.settle()
    keys = write_to_cluster(cluster, 3)
    moments.append({"words": [f"--until={utc(time.time())}", "latest"], "keys": keys})
    archived(*(shard.master for shard in cluster.shards))
    for node in cluster.nodes:
        node.pause()
    recording.add("sync-backup", repository.path, moments=moments)
    for node in cluster.nodes:
        node.resume()


def record_cluster(recording: Recording, cluster: SyncCluster) -> None:
    """Kills all nodes while one shard hands slots to another, and the third has dropped its replica."""
    shards = {"source": cluster.shard_of(MOVING[0]), "target": cluster.shard_of(6000), "degraded": cluster.shard_of(12000)}
    source, target, degraded = shards.values()
    nodes = {f"sync-{name}-{role}": getattr(shard, role) for name, shard in shards.items() for role in ("master", "replica")}
    contents = {name: {"port": node.port, "id": cluster.id_of(node), "term": int(field(node, "sync_term"))} for name, node in nodes.items()}
    with impatient(degraded.master):
        degraded.replica.kill()
        wait_field(degraded.master, "sync_members", 1)
    recording.contents["sync-cluster"] = {"keys": write_to_cluster(cluster, 4)}
    true(cluster.begin(source, target, target.master, "claimed"), "the target has taken the slots, and has not told the source")
    true(":" in ledger(source.master), "the source has recorded the hand-over")
    for node in cluster.nodes:
        if node is not degraded.replica:
            node.pause()
    for name, node in nodes.items():
        node.kill()
        recording.add(name, node.folder, **contents[name])


def record(recording: Recording) -> None:
    record_format_5(recording)
    record_format_6(recording)
    cluster = SyncCluster()
    with cluster:
        cluster.settle()
        record_repository(recording, cluster)
        record_cluster(recording, cluster)
