"""cluster-repair: the cluster replaces lost copies and grows by itself, and knows when to do nothing."""
import os
import re
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Sequence, TypeVar

from harness.certificates import certificate
from harness.cluster_tool import tool
from harness.http import cairn_only, get
from harness.in_sync import PATIENT_MS
from harness.netns import Network
from harness.runner import equal, test, true
from harness.seeded import (assign_slots, expect, expect_keys, expect_shards, expect_state, id_of, log_of, lose_volume, pods, rows_of,
                            write_keys)
from harness.server import ROOT, Server, free_port, must, temporary_folder
from harness.sync_moving import go_on, stop_at

Node = TypeVar("Node", bound=Server)


def configure(nodes: Sequence[Server], *words: object) -> None:
    for node in nodes:
        must(node, "CONFIG", "SET", *words)


def in_charge(nodes: Sequence[Node]) -> Node:
    """Waits until all nodes name the same master, and that master has nothing left to do."""
    leaders: list[Node] = []

    def is_agreed() -> bool:
        infos = {node: node.info("repair") for node in nodes}
        named = {info["self_repair_in_charge"] for info in infos.values()}
        leaders[:] = [node for node in nodes if infos[node]["self_repair_state"] == "idle" and named == {id_of(node)}]
        return bool(leaders)
    expect(nodes, is_agreed, "one idle node is in charge")
    return leaders[0]


def can_fail_over(node: Server) -> bool:
    info = node.info("replication")
    return (info["sync_state"], info["sync_members"]) == ("on", "2") and int(info["sync_witnesses_reachable"]) >= 3


def replicas_of(master: Server, nodes: Sequence[Node]) -> list[Node]:
    rows, wanted = rows_of(master), id_of(master)
    return [node for node in nodes if rows[id_of(node)][3] == wanted]


def without(nodes: Sequence[Node], *gone: Server) -> list[Node]:
    return [node for node in nodes if node not in gone]


def is_empty_master(node: Server) -> bool:
    row = rows_of(node)[id_of(node)]
    return "master" in row[2] and not row[8:]


def expect_everywhere(nodes: Sequence[Server], state: str, reason: str = "") -> None:
    for node in nodes:
        expect_state([node], "self_repair", state, reason)


def found(nodes: Sequence[Server], shards: int, copies: int = 2) -> None:
    """Only the slots are assigned by hand. Self-repair gives the other nodes their roles."""
    assign_slots(nodes[:shards])
    expect_shards(nodes, *[copies] * shards)
    write_keys(nodes)
    expect_keys(nodes, copies)


def production_settings() -> dict[str, Any]:
    path = os.path.join(temporary_folder(), "users.acl")
    with open(os.path.join(ROOT, "docs", "production.md")) as page, open(path, "w") as users:
        users.writelines(re.findall(r"^ *(user \w+ on .*\n)", page.read(), re.MULTILINE))
    return dict(certificate(), tls_port=free_port(), tls_cluster="yes", tls_replication="yes", aclfile=path, masteruser="link",
                masterauth="links-password", cluster_repair_auth="admins-password", shutdown_on_sigterm="failover")


@test("with TLS, users and synchronous shards, a master that lost its volume becomes a replica and new nodes become a shard", seconds=400)
def _() -> None:
    # A TLS handshake with a named node has to fit into a quarter of the node timeout.
    with pods(cluster_repair="yes", sync_replication="yes", sync_replica_timeout=PATIENT_MS, cluster_node_timeout=10000,
              **production_settings()) as p:
        nodes = [p.add("admins-password", cluster_announce_hostname=f"pod-{i}.test") for i in range(4)]
        p.publish(nodes)
        found(nodes, 2)
        expect(nodes, lambda: all(node.readiness() == "ready" for node in nodes), "all nodes are ready")

        leader = in_charge(nodes)
        configure([leader], "cluster-repair-auth", "")
        expect_state([leader], "self_repair", "blocked", "must name an administrator")
        expect(nodes, lambda: all(map(can_fail_over, nodes)), "the shards have their members and witnesses")
        lose_volume(leader)
        leader.start_at(next(p.addresses))
        expect_shards(nodes, 2, 2)
        expect_keys(nodes, 2)

        nodes += [p.add("admins-password", cluster_announce_hostname=f"pod-{i}.test") for i in (4, 5)]
        expect_shards(nodes, 2, 2, 2)
        leader = in_charge(nodes)
        expect_keys(nodes, 2)
        shares = [sum(shard[1][1::2]) - sum(shard[1][::2]) + len(shard[1]) // 2 for shard in must(leader, "CLUSTER", "SHARDS")]
        true(len(shares) == 3 and min(shares) > 4000, f"the slots are spread: {shares}")
        equal(set(re.findall(r"self_repair_step kind=(\w+)", "".join(map(log_of, nodes)))), {"replicate", "remove", "move"})
        true(any("self_repair_step kind=move" in str(node.info("events")) for node in nodes), "the console gets the steps")

        expect(nodes, lambda: all(node.readiness() == "ready" for node in nodes), "all nodes are ready")
        equal(leader.stop(), 0)
        true("shutdown_failover_done" in log_of(leader), "the master has handed over")


@test("a pause outlasts restarts and the node in charge, a spare waits its time, and the replaced master returns empty", seconds=400)
def _() -> None:
    with pods(cluster_repair="yes") as p:
        nodes = [p.add() for _ in range(7)]
        p.publish(nodes)
        found(nodes, 3)
        leader, spare = in_charge(nodes), next(filter(is_empty_master, nodes))
        former_id, rest = id_of(leader), without(nodes, leader)

        must(spare, "CLUSTER", "REPAIR", "PAUSE")
        expect_everywhere(nodes, "paused")
        for node in nodes:
            node.kill()
        for node in nodes:
            node.start()
        expect_shards(nodes, 2, 2, 2)
        configure(nodes, "cluster-repair-replace-after", 0)
        leader.kill()
        expect(rest, lambda: all("fail" in row[2] and not row[8:] for row in (rows_of(node)[former_id] for node in rest)), "the failover")
        expect_everywhere(rest, "paused")
        true('cairn_self_repair_info{state="paused"' in get(spare, "/metrics", host=spare.host)[1], "the metric shows the pause")

        configure(rest, "cluster-repair-replace-after", 600000)
        must(rest[0], "CLUSTER", "REPAIR", "RESUME")
        expect_state(rest, "self_repair", "waiting", leader.address)
        equal((is_empty_master(spare), spare.readiness()), (True, "needed as a copy"))
        configure(rest, "cluster-repair-replace-after", 3000)
        expect_shards(rest, 2, 2, 2)

        must(spare, "CLUSTER", "REPAIR", "PAUSE")
        expect_everywhere(rest, "paused")
        leader.start()
        expect_state([leader], "seeds", "removed", "paused")
        equal((must(leader, "DBSIZE") > 0, leader.readiness()), (True, "not joined"))
        must(spare, "CLUSTER", "REPAIR", "RESUME")
        expect_shards(nodes, 2, 2, 2)
        true(is_empty_master(leader) and id_of(leader) != former_id, "it has joined as a new node")
        expect_keys(nodes, 2)


@test("a shard without a copy waits for the operator, and is repaired when a copy returns", seconds=300)
def _() -> None:
    with pods(cluster_repair="yes", cluster_require_full_coverage="no") as p:
        nodes = [p.add() for _ in range(6)]
        p.publish(nodes)
        found(nodes, 3)
        master = in_charge(nodes)
        replica, = replicas_of(master, nodes)
        ids, slots, rest = {id_of(master), id_of(replica)}, rows_of(master)[id_of(master)][8:], without(nodes, master)
        master.kill()
        lose_volume(replica)
        replica.start()
        configure(rest, "cluster-repair-replace-after", 0)
        expect_state([replica], "seeds", "joined")
        expect_state(rest, "self_repair", "blocked", master.address)
        for node in without(rest, replica):
            equal(sorted(rows_of(node)[each][8:] for each in ids), [[], slots], "the shard keeps its nodes and its slots")
        equal((is_empty_master(replica), replica.readiness()), (True, "needed as a copy"))
        master.start()
        expect_shards(nodes, 2, 2, 2)
        expect_keys(nodes, 2)


@test("a master in charge forgets a wiped node that only the older members know", seconds=300)
def _() -> None:
    with pods(cluster_repair="yes") as p:
        nodes = [p.add() for _ in range(6)]
        p.publish(nodes)
        found(nodes, 3)
        newcomer, = replicas_of(master := in_charge(nodes), nodes)
        wiped_id, rest = id_of(newcomer), without(nodes, newcomer)
        configure(rest, "cluster-repair", "no")
        lose_volume(newcomer)
        newcomer.options["cluster_seeds"] = ""
        newcomer.start()
        expect(rest, lambda: all("noaddr" in rows_of(node)[wiped_id][2] for node in rest), "the wiped node has lost its address")
        must(newcomer, "CLUSTER", "MEET", master.host, master.port)
        expect([newcomer], lambda: set(map(id_of, nodes)) == set(rows_of(newcomer)), "it knows the nodes that are running")
        must(newcomer, "CLUSTER", "REPLICATE", id_of(master))
        expect([newcomer], lambda: newcomer.info("replication")["master_link_status"] == "up", "it has a copy")
        must(newcomer, "CLUSTER", "FAILOVER")
        expect_shards(nodes, 2, 2, 2)
        expect_keys(nodes, 2)


def replace_across_partition(net: Network, shards: int, copies: int, **options: str) -> list[Server]:
    """The node in charge is cut off, with a spare unless both are its witnesses. They are forgotten, and return as new spares."""
    cairn_only()
    nodes: list[Server] = net.servers(cluster_repair="yes", cluster_repair_copies=copies, cluster_repair_spares=2, workers=1,
                                      repl_diskless_sync_delay=0, **options)
    for node in nodes:
        node.options["cluster_seeds"] = " ".join(seed.address for seed in nodes)
        node.start()
    found(nodes, shards, copies)
    leader = in_charge(nodes)
    expect(nodes, lambda: leader.info("cluster")["single_point_of_failure"] == "0", "the shard can fail over")
    witnesses = leader.info("cluster")["sync_witness_ids"]
    minority = [leader] + [node for node in nodes if is_empty_master(node) and id_of(node) not in witnesses][:1]
    majority, members, steps = without(nodes, *minority), set(map(id_of, nodes)), log_of(leader).count("self_repair_step ")
    configure(nodes, "cluster-repair-replace-after", 0)
    net.partition(majority, minority)
    expect_shards(majority, *[copies] * shards)
    expect_state([leader], "self_repair", "waiting", "no majority")
    equal((set(rows_of(leader)), all(map(is_empty_master, minority[1:]))), (members, True), "the minority has changed nothing")
    net.heal()
    expect_shards(nodes, *[copies] * shards)
    expect_keys(nodes, copies)
    equal(log_of(leader).count("self_repair_step "), steps, "the forgotten master has begun no step")
    return nodes


@test("the only master of a synchronous cluster is no majority by itself, and steps down when it has been forgotten", seconds=400)
def _() -> None:
    with Network(5) as net:
        replace_across_partition(net, shards=1, copies=3, sync_replication="yes", sync_replica_timeout=PATIENT_MS)


@test("the minority of a partition does nothing, and two nodes in charge lose no key", seconds=400)
def _() -> None:
    with Network(8) as net:
        nodes = replace_across_partition(net, shards=3, copies=2)
        first, second, third = sorted((node for node in nodes if rows_of(node)[id_of(node)][8:]), key=id_of)
        victim, = replicas_of(third, nodes)
        rest = without(nodes, victim)
        net.cut(first, second)
        expect(nodes, lambda: all(n.info("repair")["self_repair_in_charge"] == id_of(n) for n in (first, second)), "both are in charge")
        victim.kill()
        expect(rest, lambda: replicas_of(third, rest), "the shard gets a replica")
        net.join(first, second)
        expect_shards(rest, 2, 2, 2)
        expect_keys(rest, 2)


@test("self-repair fills the gap that a migrating replica leaves, and holds still for an operator's command", seconds=300)
def _() -> None:
    with pods(cluster_repair="yes", cluster_repair_copies=3, cluster_allow_replica_migration="yes", enable_debug_command="yes") as p:
        nodes = [p.add() for _ in range(6)]
        p.publish(nodes)
        found(nodes, 2, copies=3)
        orphan = in_charge(nodes)
        lost = replicas_of(orphan, nodes)
        for node in lost:
            lose_volume(node)
        expect([orphan], lambda: replicas_of(orphan, without(nodes, *lost)), "a replica migrates")
        for node in lost:
            node.start()
        expect_shards(nodes, 3, 3)
        expect_keys(nodes, 3)

        in_charge(nodes)
        shard = [orphan, *replicas_of(orphan, nodes)]
        rest, steps = without(nodes, *shard), [log_of(node).count("self_repair_step ") for node in nodes]
        stop_at(orphan, "streaming")        # otherwise the command might end before every node has noticed its hold
        with ThreadPoolExecutor(1) as pool:
            removal = pool.submit(tool, "remove", rest[0].address, *map(id_of, shard))
            try:
                expect_everywhere(rest, "waiting", "holds self-repair back")
            finally:
                go_on(orphan)
                removal.result()
        expect_shards(rest, 3)
        expect_keys(rest, 3)
        for node in shard:
            expect_state([node], "seeds", "removed")
        equal([log_of(node).count("self_repair_step ") for node in nodes], steps)
