"""Data folders that a released build wrote (tests/released) open whole, and again behind a restart by this build."""
import json

from harness import moving, released
from harness.big_keys import check_folder
from harness.cluster import Cluster, wait_for_replicas
from harness.control import control_state
from harness.group import Group
from harness.in_sync import ask, field, wait_field, wait_in_sync
from harness.regions import RegionCluster
from harness.released import RELEASED_0_6, RELEASED_0_8
from harness.runner import equal, skip, test, true
from harness.server import must, subject_is_redis, wait_until
from harness.sync_moving import MOVING, SyncCluster, ledger


def same(found, told, what):
    """Two {key: description}: says which keys differ."""
    different = sorted(k for k in set(found) | set(told) if found.get(k) != told.get(k))
    true(not different, f"{what}: {len(different)} keys differ: " + "; ".join(
        f"{k!r} was {told.get(k)}, is {found.get(k)}" for k in different[:4]))


def whole(server, told, what):
    found = released.databases_of(server)
    equal(sorted(found), sorted(told["databases"]), f"{what}: databases that hold something")
    for number, keys in told["databases"].items():
        same(found[number], keys, f"{what}, database {number}")
    with server.connect() as c:
        for number in range(released.DATABASES):
            c.must("SELECT", number)
            equal(c.must("DBSIZE"), len(told["databases"].get(str(number), {})), f"{what}: DBSIZE of database {number}")


def opens(name, release="", store_format=1):
    if subject_is_redis():
        skip("a folder of Cairn's")
    told = released.contents(release)[name]
    server, = released.servers({name: told}, name, release=release)
    equal(released.store_format(server.folder), store_format, "the format that the released build wrote")
    with server:
        whole(server, told, name)
        for kill in (False, True):
            with server.connect() as c:
                c.must("SELECT", 0)
                equal(c.must("INCR", "writes of today"), 1)
                c.must("DEL", "writes of today")
            server.restart(kill=kill)
            whole(server, told, f"{name}, restarted after {'kill -9' if kill else 'a clean stop'}")
        equal(server.stop(), 0)
        equal(released.store_format(server.folder), store_format, "the format after reading every key")
        check_folder(server)


@test("a released build's folder of several databases and every type opens whole after its clean stop")
def _():
    opens("standalone-stopped")


@test("a released build's folder of several databases and every type opens whole after its kill -9")
def _():
    opens("standalone-killed")


@test("a released build's log is replayed from compressed segments")
def _():
    opens("log-sealed")


@test("a directory of store format 5 opens whole, and keeps its format")
def _():
    opens("format-5", RELEASED_0_6, 5)


@test("a directory of store format 6, killed in the middle of a MOVE, opens whole and keeps its format")
def _():
    opens("format-6", RELEASED_0_6, 6)


@test("the rank counts, filters, documents, renamed keys and expiring fields of store format 5 can be queried and changed")
def _():
    if subject_is_redis():
        skip("a folder of Cairn's")
    server, = released.servers(released.contents(RELEASED_0_6), "format-5", release=RELEASED_0_6)
    true(check_folder(server)["ranked"] > 0, "the released build has stored rank counts")
    with server:
        with server.connect() as c:
            for words, reply in ((("ZRANK", "ranked", "m1400"), 1400), (("ZREMRANGEBYRANK", "ranked", 100, 199), 100),
                                 (("ZRANK", "ranked", "m1400"), 1300), (("JSON.NUMINCRBY", "json", "$.z", 1), b"[2]"),
                                 (("BF.MEXISTS", "bloom", *range(400)), [1] * 400), (("BF.ADD", "bloom", "new"), 1),
                                 (("CF.MEXISTS", "cuckoo", *range(8, 300)), [1] * 292), (("CF.DEL", "cuckoo", 8), 1),
                                 (("SREM", "renamed", "m5"), 1), (("RENAME", "renamed", "old name"), b"OK"), (("SCARD", "old name"), 599),
                                 (("HPERSIST", "timed", "FIELDS", 2, "f1", "f3"), [1, -1]),
                                 (("HEXPIRE", "timed", 100000, "FIELDS", 1, "f3"), [1]), (("XTRIM", "long stream", "MAXLEN", 100), 8200)):
                equal(c.must(*words), reply, str(words[:2]))
        changed = {"databases": released.databases_of(server)}
        whole(server.restart(kill=True), changed, "after the changes and kill -9")
        equal(server.stop(), 0)
        check_folder(server)


@test("a directory of store format 7 opens whole, and keeps its format")
def _() -> None:
    opens("format-7", RELEASED_0_8, 7)


@test("a directory of store format 8, killed with paged JSON in its store and in its log, opens whole and keeps its format")
def _() -> None:
    opens("format-8", RELEASED_0_8, 8)


@test("the ordered expiring fields of store format 7 and the paged JSON of format 8 can be queried and changed")
def _() -> None:
    if subject_is_redis():
        skip("a folder of Cairn's")
    server, = released.servers(released.contents(RELEASED_0_8), "format-8", release=RELEASED_0_8)
    with server:
        with server.connect() as c:
            plain_fields = [b"f%d" % i for i in range(200, 0, -1) if i not in (50, 150)]
            for words, reply in ((("HKEYS", "ordered"), [b"f50", b"f150", *plain_fields]),
                                 (("HPEXPIREAT", "ordered", 1, "FIELDS", 1, "f200"), [2]), (("HSET", "ordered", "f200", 1), 1),
                                 (("HKEYS", "ordered"), [b"f50", b"f150", *plain_fields[1:], b"f200"]),
                                 (("HPERSIST", "large", "FIELDS", 2, "f599", "f2"), [1, -1]),
                                 (("JSON.GET", "changed", "$.array[500]"), b'["inserted"]'),
                                 (("JSON.GET", "changed", '$.object["name 500"]'), b"[]")):
                equal(c.must(*words), reply, str(words[:2]))
            for key in ("stored", "changed"):
                wanted = json.loads(c.must("JSON.GET", key))
                wanted["object"]["name 1"] += 1
                wanted["object"]["today"] = True
                wanted["array"] = wanted["array"][300:701]
                wanted["string"] += "today"
                for name, *words in (("NUMINCRBY", '$.object["name 1"]', 1), ("SET", "$.object.today", "true"),
                                     ("ARRTRIM", "$.array", 300, 700), ("STRAPPEND", "$.string", '"today"')):
                    c.must("JSON." + name, key, *words)
                equal(json.dumps(json.loads(c.must("JSON.GET", key))), json.dumps(wanted), f"{key}, with the order of its members")
        changed = {"databases": released.databases_of(server)}
        whole(server.restart(kill=True), changed, "after the changes and kill -9")
        equal(server.stop(), 0)
        check_folder(server)


@test("every field of a released build's control files is read, and a start keeps the identity of the directory")
def _() -> None:
    if subject_is_redis():
        skip("a folder of Cairn's")
    told = released.contents(RELEASED_0_8)
    names = [name for name in told if "control" in told[name]]
    nodes = dict(zip(names, released.servers(told, *names, release=RELEASED_0_8)))
    for name, node in nodes.items():
        state = control_state(node)
        equal({key: state.get(key) for key in told[name]["control"]}, told[name]["control"], name)
    with nodes["format-8"] as server:
        equal(server.stop(), 0)
        equal(control_state(server)["directory_id"], told["format-8"]["control"]["directory_id"])


@test("a released build's replica has everything by itself, and goes on with its primary without a full sync")
def _():
    if subject_is_redis():
        skip("a folder of Cairn's")
    told = released.contents()
    primary, replica = released.servers(told, "primary", "replica")
    with replica:
        whole(replica, told["replica"], "the replica alone")
        with primary:
            whole(primary, told["primary"], "the primary")
            wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 60, "the replica follows")
            equal(primary.info("stats")["sync_full"], "0", "full syncs")
            with primary.connect() as c:
                c.must("SET", "new", "today")
                equal(c.must("WAIT", 1, 30000), 1, "replicas that have the new write")
                c.must("DEL", "new")
                equal(c.must("WAIT", 1, 30000), 1, "replicas that have the deletion")
            whole(replica, told["replica"], "the replica behind its primary")


def without_times(keys):
    """MIGRATE sends how long a key has still to live: each journey adds its own time to the expiry."""
    return {key: [kind, expiry != "-1", digest] for key, (kind, expiry, digest) in ((k, what.split()) for k, what in keys.items())}


@test("a released build's cluster, killed in two moves of slots: the same nodes, epochs and open slots, and no key is lost", seconds=240)
def _():
    if subject_is_redis():
        skip("a folder of Cairn's")
    told, names = released.contents(), ("cluster-source", "cluster-target", "cluster-replica")
    with Cluster(0, create=False) as c:
        c.nodes = released.servers(told, *names)
        source, target, replica = c.nodes
        for node in c.nodes:
            node.start()
        for _ in range(2):                                   # as it was left, and behind a restart by this build
            c.wait_ok()
            for node, name in zip(c.nodes, names):
                equal(released.cluster_rows(node), told[name]["rows"], f"the cluster as {name} knows it")
                wait_until(lambda node=node, name=name: moving.text(node, "CLUSTER", "COUNTKEYSINSLOT", moving.SLOT) == told[name]["open"],
                           30, f"{name} has its part of the open slot")
            moving.dropped(c, target, (0, 99))
            for node in c.nodes:
                node.restart(kill=True)
        c.wait_ok()
        moving.move_keys(source, target)
        for node in (target, source):
            equal(moving.text(node, "CLUSTER", "SETSLOT", moving.SLOT, "NODE", c.id_of(target)), "OK")
        c.wait_ok()
        same(without_times(released.keys_on((source, target))), without_times(told["cluster-source"]["cluster"]), "the cluster")
        wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 60, "the replica follows")


@test("a released build's synchronous cluster, killed in a hand-over of slots, keeps its in-sync sets and every write", seconds=240)
def _():
    if subject_is_redis():
        skip("a folder of Cairn's")
    told = released.contents(RELEASED_0_6)
    names = [f"sync-{shard}-{role}" for role in ("replica", "master") for shard in ("source", "target", "degraded")]
    nodes = released.servers(told, *names, release=RELEASED_0_6)
    _, _, dropped, source, target, only_member = nodes
    true(":" in ledger(source), "the released build has left a hand-over in its ledger")
    cluster = SyncCluster()
    cluster.nodes, cluster.create_it = nodes[:-1], False
    with cluster:
        wait_field(dropped, "sync_is_member", 0)
        refusal = ask(dropped, "CLUSTER", "FAILOVER", "TAKEOVER")
        true(refusal.startswith("-") and "in-sync" in refusal, f"a replica that lacks acknowledged writes answers {refusal}")
        cluster.nodes.append(only_member.start())
        wait_in_sync(only_member, dropped)
        cluster.settle()
        true(cluster.owner(MOVING[0]) is target, "the target keeps the slots that it had taken")
        cluster.wait_no_copies()
        wait_for_replicas(nodes)
        for name, node in zip(names, nodes):
            equal((cluster.id_of(node), node.info("stats")["sync_full"]), (told[name]["id"], "0"), f"the ID and the full syncs of {name}")
            true(int(field(node, "sync_term")) >= told[name]["term"], f"{name} has kept its term")
        same(released.keys_on(shard.replica for shard in cluster.shards), told["sync-cluster"]["keys"], "the replicas")
        moving.move(cluster, target, only_member, MOVING)
        cluster.settle()
        same(released.keys_on(shard.master for shard in cluster.shards), told["sync-cluster"]["keys"], "the masters, after another move")


@test("a released build's killed replica group with a witness keeps its identity, data and users, and fails over", seconds=240)
def _() -> None:
    told, group = released.contents(RELEASED_0_8), Group(witnesses=1, start=False)
    nodes = dict(zip(("group-master", "group-replica", "group-witness"), group.nodes))
    released.install(nodes, RELEASED_0_8)
    with group:
        first = group.start()
        for name, node in nodes.items():
            equal((node.state()["group_id"], node.info("stats")["sync_full"]), (told[name]["group_id"], "0"),
                  f"the group ID and the full syncs of {name}")
            true(int(node.state()["group_term"]) >= int(told[name]["group_term"]), f"{name} has kept its term")
        for node in group.data_nodes:
            whole(node, told["group"], node.state()["group_role"])
        must(first, "SET", "new", "today")
        first.kill()
        second = group.master()         # It needs the vote of the witness.
        with second.connect() as c:
            equal([c.must("GETDEL", "new"), c.must("FCALL", "hello", 0), c.must("AUTH", "reader", "secret")], [b"today", b"hi", b"OK"])
        group.start()
        whole(group.fail_over(first), told["group"], "the first master, after it has taken over again")


class ReleasedRegions(RegionCluster):
    """Its nodes know each other already."""

    def create(self) -> None:
        self.start(self.nodes)


@test("a released build's killed cluster keeps its active region, its standby follows, and a switchover loses no key", seconds=240)
def _() -> None:
    told, regions = released.contents(RELEASED_0_8), ReleasedRegions(shards=2)
    nodes = {f"region-{node.region}-{i % regions.shards}": node for i, node in enumerate(regions.nodes)}
    released.install(nodes, RELEASED_0_8)
    regions.exchange_roles()            # The released build has switched over to the west.
    with regions:
        regions.wait_caught_up()
        for name, node in nodes.items():
            equal((node.id, node.state()["region_generation"], node.info("stats")["sync_full"]),
                  (told[name]["id"], told[name]["region_generation"], "0"), f"ID, generation and full syncs of {name}")
            true("holdings_unknown" not in node.log_tail(1000), f"{name} has read its holdings")
        for side in (regions.active, regions.standby):
            same(released.keys_on(side), told["regions"]["keys"], f"the {side[0].region}")
        for key in ("{a}new", "{b}new"):
            must(regions.owner_of(key), "SET", key, "today")
        regions.switchover()
        regions.settle()
        for key in ("{a}new", "{b}new"):
            owner = regions.owner_of(key)
            equal([owner.region, must(owner, "GETDEL", key), must(owner, "FCALL", "hello", 0)], ["east", b"today", b"hi"])
        regions.wait_caught_up()
        for side in (regions.active, regions.standby):
            same(released.keys_on(side), told["regions"]["keys"], f"the {side[0].region}, after the switchover")
