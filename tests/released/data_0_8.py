"""data_0_8.py - the data of version 0.8.0: store formats 7 and 8, a replica group, and a cluster with a standby region."""
import json
import time
import uuid
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from harness import released
from harness.big_keys import Command, fill_commands
from harness.control import control_state
from harness.group import Group
from harness.powercut import shim
from harness.regions import RegionCluster
from harness.restoring import now
from harness.runner import equal
from harness.server import Server, must, wait_until
from harness.snapshots import Repository
from recording import FAR_MS, LIBRARY, Recording, run, small_keys, standalone

TAGS = ("{a}", "{b}")       # They belong to different shards.
ORDERED_FIELDS = [f"f{i}" for i in range(200, 0, -1)]       # They are too many to be packed, and few enough to keep their order.

FORMAT_7: list[Command] = [
    ("HSET", "ordered", *(word for name in ORDERED_FIELDS for word in (name, name.upper()))),
    ("HPEXPIREAT", "ordered", FAR_MS + 1, "FIELDS", 1, "f150"), ("HPEXPIREAT", "ordered", FAR_MS, "FIELDS", 1, "f50"),
    *fill_commands("hash", "large", 0, 600), ("HPEXPIREAT", "large", FAR_MS, "FIELDS", 2, "f1", "f599")]


def paged_json(key: str) -> Command:
    """A document with an object, an array and a string that each need several pages. The object's names are not in sorted order."""
    document = {"object": {f"name {999 - i}": i for i in range(1000)}, "array": [{"n": i, "padding": "p" * 50} for i in range(1000)],
                "string": "\u00e9 0123456789" * 1000, "small": [1.5, None, True]}
    return "JSON.SET", key, "$", json.dumps(document)


def json_changes(key: str) -> list[Command]:
    return [("JSON.ARRINSERT", key, "$.array", 500, '"inserted"'), ("JSON.DEL", key, '$.object["name 500"]'),
            ("JSON.SET", key, "$.object.added", 1), ("JSON.STRAPPEND", key, "$.string", '"end"')]


def on_another_boot(*nodes: Server) -> None:
    """A killed node that starts in a new boot assumes a power cut. With this, every test sees that, also on the recording machine."""
    for node in nodes:
        node.env = {"LD_PRELOAD": shim(), "POWERCUT_BOOT": str(uuid.UUID(int=1))}


def add_node(recording: Recording, name: str, node: Server, **contents: object) -> None:
    recording.add(name, node.folder, port=node.port, control=control_state(node), **contents)


def record_format_7(recording: Recording) -> None:
    with standalone() as server:
        run(server, *FORMAT_7)
        databases = released.databases_of(server)
        equal((server.stop(), released.store_format(server.folder)), (0, 7))
        add_node(recording, "format-7", server, databases=databases)


def record_format_8(recording: Recording) -> None:
    repository, server = Repository(), standalone()
    on_another_boot(server)
    with server:
        run(server, *FORMAT_7, paged_json("stored"), paged_json("changed"), ("PEXPIREAT", "stored", FAR_MS), ("DEBUG", "DRAIN"),
            ("DEBUG", "FLUSH-STORE"))
        run(server, *json_changes("changed"), ("SELECT", 3), paged_json("logged"), *small_keys("", 1))
        databases = released.databases_of(server)
        server.kill()
        equal(released.store_format(server.folder), 8)
        add_node(recording, "format-8", server, databases=databases)
        repository.backup(server.start())
        recording.add("format-8-backup", repository.path, databases=databases)


def record_nodes(recording: Recording, nodes: Mapping[str, Server], describe: Callable[[Any], dict[str, str]]) -> None:
    """
    Kills all nodes at one moment, and packs their directories. They must not have archived yet: a directory that has done so notices
    that it has been copied, and begins a history of its own.
    """
    contents = {name: describe(node) for name, node in nodes.items()}
    for node in nodes.values():
        node.pause()
    for name, node in nodes.items():
        node.kill()
        add_node(recording, name, node, **contents[name])


def record_repository(recording: Recording, name: str, nodes: Sequence[Server], write: Callable[[int], dict[str, str]],
                      change_masters: Callable[[], object]) -> None:
    """A backup, and an archive that continues through a change of masters. write(turn) changes some keys and returns all."""
    def wait_archived() -> None:
        moment = time.time()
        for node in nodes:
            if node.info("replication")["role"] == "master":
                wait_until(lambda: 0 <= int(node.info("archive")["archive_lag_seconds"]) < time.time() - moment - 2, 60, "it is archived")

    repository = Repository()
    for node in nodes:
        must(node, "CONFIG", "SET", "archive-repository", repository.path, "archive-interval", 1)
    moments = [{"words": ["latest"], "keys": write(3)}]
    repository.backup(nodes[0])
    moments.append({"keys": write(4), "words": [f"--until={now()}", "latest"]})
    wait_archived()
    change_masters()
    moments.append({"keys": write(5), "words": [f"--until={now()}", "latest"]})
    wait_archived()
    for node in nodes:
        node.pause()
    recording.add(name, repository.path, moments=moments)


def record_group(recording: Recording) -> None:
    def write(turn: int) -> dict[str, str]:
        run(group.master(), *small_keys("", turn))
        with group.master().connect() as c:
            return dict(released.keys_of(c))

    group = Group(witnesses=1, enable_debug_command="yes")
    on_another_boot(*group.nodes)
    with group:
        write(1)
        run(group.master(), *FORMAT_7, paged_json("paged"), ("FUNCTION", "LOAD", LIBRARY),
            ("ACL", "SETUSER", "reader", "on", ">secret", "~*", "+@read"), ("DEBUG", "DRAIN"), ("DEBUG", "FLUSH-STORE"))
        master = group.fail_over()
        run(master, *json_changes("paged"))
        write(2)
        recording.contents["group"] = {"databases": released.databases_of(master)}
        record_nodes(recording, {"group-master": master, "group-replica": group.replicas()[0], "group-witness": group.nodes[2]},
                     lambda node: {name: node.state()[name] for name in ("group_id", "group_term")})
        group.start()
        record_repository(recording, "group-backup", group.data_nodes, write, group.fail_over)


def record_regions(recording: Recording) -> None:
    def write(turn: int) -> dict[str, str]:
        for tag in TAGS:
            run(regions.owner_of(tag), *small_keys(tag, turn))
        return dict(released.keys_on(regions.masters()))

    def switch_over() -> None:
        regions.wait_caught_up()
        regions.switchover()
        regions.settle()

    regions = RegionCluster(shards=2, enable_debug_command="yes", cluster_node_timeout=30000)
    on_another_boot(*regions.nodes)
    with regions:
        write(1)
        run(regions.owner_of(TAGS[0]), paged_json(TAGS[0] + "paged"))
        for master in regions.masters():
            run(master, ("FUNCTION", "LOAD", LIBRARY), ("DEBUG", "DRAIN"), ("DEBUG", "FLUSH-STORE"))
        switch_over()
        run(regions.owner_of(TAGS[0]), *json_changes(TAGS[0] + "paged"))
        recording.contents["regions"] = {"keys": write(2)}
        regions.wait_caught_up()
        nodes = {f"region-{node.region}-{i % regions.shards}": node for i, node in enumerate(regions.nodes)}
        record_nodes(recording, nodes, lambda node: {"id": node.id, "region_generation": node.state()["region_generation"]})
        regions.start(regions.nodes)
        regions.settle()
        record_repository(recording, "region-backup", regions.nodes, write, switch_over)


def record(recording: Recording) -> None:
    record_format_7(recording)
    record_format_8(recording)
    record_group(recording)
    record_regions(recording)
