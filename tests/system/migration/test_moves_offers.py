"""The end of an atomic migration, from the source's offer until the claim is settled, while other things happen to both sides."""
import time
from concurrent.futures import ThreadPoolExecutor

from harness.cluster import Cluster
from harness.cluster_tool import tool
from harness.in_sync import ask
from harness.moving import fill, moves, ranges_of, start, whole
from harness.moving_replicas import OPTIONS, SLOT, add_replica
from harness.netns import Network
from harness.replicas import wait_caught_up
from harness.resp import encode
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until
from harness.shards import pairs, ready

FIRST_SLOTS = (0, 5461, 10923)                                # of the three masters


def state_of(node: Server, operation: str) -> str:
    return str(next((job["state"] for job in moves(node) if job["operation"] == operation), ""))


def await_export(node: Server) -> str:
    wait_until(lambda: state_of(node, "EXPORT") in ("success", "failed", "cancelled"), 60, "the migration ends")
    return state_of(node, "EXPORT")


def offset_on_bus(observer: Server, name: str) -> int:
    nodes = [dict(zip(node[::2], node[1::2])) for shard in must(observer, "CLUSTER", "SHARDS") for node in shard[3]]
    return int(next((node[b"replication-offset"] for node in nodes if node[b"id"] == name.encode()), 0))


def offer_to_slow_target(cluster: Cluster, source: Server, target: Server) -> None:
    """Returns when FINISH has arrived at the target, which answers it after 8 s or when its delay is set to 0."""
    must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 8000, "finish")
    start(cluster, source, target, (0, 100))
    wait_until(lambda: "step=finish" in target.log_tail(10000), 30, "FINISH has arrived")


def add_circle_test(size: int, count: int) -> None:
    @test(f"{size} masters that each hand over {count} slots in a circle at the same moment all succeed")
    def _() -> None:
        with Cluster(3, **OPTIONS) as cluster:
            fill(cluster, 600)
            before, circle = whole(cluster), cluster.nodes[:size]
            for node in circle:
                must(node, "DEBUG", "SLOT-MIGRATION-DELAY", 8000, "finish")
            for i, node in enumerate(circle):
                start(cluster, node, circle[(i + 1) % size], (FIRST_SLOTS[i], FIRST_SLOTS[i] + count - 1))
            wait_until(lambda: all("step=finish" in node.log_tail(10000) for node in circle), 30, "every master has offered its slots")
            for node in circle:
                must(node, "DEBUG", "SLOT-MIGRATION-DELAY", 0)
            equal([await_export(node) for node in circle], ["success"] * size)
            wait_until(cluster.agree, 20, "all know the new owners")
            true(all(cluster.owner(FIRST_SLOTS[i]) is circle[(i + 1) % size] for i in range(size)), "the slots have moved")
            equal(whole(cluster), before)


add_circle_test(2, 1000)
add_circle_test(3, 1000)
add_circle_test(2, 5461)                                      # all that the first master has


@test("an import waits until the target of the node's own migration has answered")
def _() -> None:
    with Cluster(3, **OPTIONS) as cluster:
        middle, last, first = cluster.nodes
        epoch = cluster.info(middle)["cluster_my_epoch"]
        offer_to_slow_target(cluster, middle, last)
        start(cluster, first, middle, (16000, 16100))
        wait_until(lambda: first.log_tail(10000).count("state=streaming") > 1, 30, "the offer has been put off")
        equal(cluster.info(middle)["cluster_my_epoch"], epoch)
        must(last, "DEBUG", "SLOT-MIGRATION-DELAY", 0)
        equal([await_export(middle), await_export(first)], ["success"] * 2)


@test("SETSLOT NODE waits until the target of the node's own migration has answered, and is refused in a transaction")
def _() -> None:
    with Cluster(3, **OPTIONS) as cluster:
        middle, last, first = cluster.nodes
        take = ("CLUSTER", "SETSLOT", 16000, "NODE", cluster.id_of(middle))
        offer_to_slow_target(cluster, middle, last)
        must(middle, "CLUSTER", "SETSLOT", 16000, "IMPORTING", cluster.id_of(first))
        with middle.connect() as waiting, middle.connect() as other:
            waiting.send_raw(encode(take))
            kind, message = other.pipeline([("MULTI",), take, ("EXEC",)])[-1][1][0]
            true(kind == "-" and message.startswith(b"TRYAGAIN"), str(message))
            must(last, "DEBUG", "SLOT-MIGRATION-DELAY", 0)
            equal(waiting.read_many(1)[0][0], "+")
        true(cluster.owner(0, middle) is last and cluster.owner(16000, middle) is middle, "the answer came before the new epoch")


@test("the source and its successor keep the keys of a slot until a majority has accepted the target's claim")
def _() -> None:
    with Cluster(4, **OPTIONS) as cluster:
        source, target, *others = cluster.nodes
        replica, target_id = add_replica(cluster, source), cluster.id_of(target)
        must(source, "SET", "{b}", 1)
        wait_caught_up(replica, source)
        must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 8000, "reserved")
        start(cluster, source, target, (SLOT, SLOT))
        wait_until(lambda: "step=reserved" in target.log_tail(10000), 30, "the target is about to claim the slot")
        try:
            for node in others:
                node.pause()
            must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 0)
            wait_until(lambda: all(str(SLOT) in cluster.table(node)[target_id]["slots"] for node in (source, replica)), 30,
                       "the source's shard has heard the claim")
            true(state_of(source, "EXPORT") != "success", "the migration has not ended")
            source.restart(kill=True)
            wait_caught_up(replica, source)
            time.sleep(0.5)                                   # a deletion would have happened by now
            equal(must(source, "CLUSTER", "COUNTKEYSINSLOT", SLOT), 1)
            must(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
            time.sleep(0.5)
            equal(must(replica, "CLUSTER", "COUNTKEYSINSLOT", SLOT), 1)
        finally:
            for node in others:
                node.resume()
        wait_until(lambda: must(replica, "CLUSTER", "COUNTKEYSINSLOT", SLOT) == 0, 30, "the copy is deleted")
        equal(must(target, "GET", "{b}"), b"1")


def take_over_after_unheard_move(has_keys: bool) -> None:
    with Network(4) as net, Cluster(4, create=False, network=net, **OPTIONS) as cluster:
        source, target, other, replica = cluster.nodes
        net.cli("--cluster", "create", source.address, target.address, other.address, "--cluster-yes")
        net.cli("--cluster", "add-node", replica.address, source.address, "--cluster-slave", "--cluster-master-id", cluster.id_of(source))
        cluster.wait_ok()
        must(source, "SET", "{b}" if has_keys else "{3560}", 1)  # the second is in slot 0
        wait_caught_up(replica, source)
        for node in (source, target, other):
            net.cut_bus(replica, node)
        start(cluster, source, target, (SLOT, SLOT))
        equal(await_export(source), "success")
        wait_until(lambda: ask(target, "SET", "{b}", 2) == "OK", 30, "the target accepts writes")
        wait_until(lambda: must(replica, "CLUSTER", "COUNTKEYSINSLOT", SLOT) == 0, 30, "any deletion has reached the replica")
        wait_caught_up(replica, source)
        must(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
        equal(cluster.table(replica)[cluster.id_of(replica)]["slots"], [f"0-{SLOT - 1}", f"{SLOT + 1}-{FIRST_SLOTS[1] - 1}"])
        for node in (source, target, other):
            net.cut_bus(replica, node, "del")
        wait_until(lambda: ask(target, "GET", "{b}") == "2" and cluster.agree(), 30, "the target serves the slot")


@test("a replica that only the stream has told of a move does not take the slot back in a takeover, whether or not it had keys")
def _() -> None:
    for has_keys in (True, False):
        take_over_after_unheard_move(has_keys)


def takes_over_gained_slot(returns: bool) -> None:
    with Network(4) as net, Cluster(4, create=False, network=net, **OPTIONS) as cluster:
        source, target, other, replica = cluster.nodes
        master = source if returns else target
        net.cli("--cluster", "create", source.address, target.address, other.address, "--cluster-yes")
        net.cli("--cluster", "add-node", replica.address, master.address, "--cluster-slave", "--cluster-master-id", cluster.id_of(master))
        cluster.wait_ok()
        must(source, "SET", "{b}", 1)
        wait_caught_up(replica, master)
        for node in (source, target, other):
            net.cut_bus(replica, node)
        start(cluster, source, target, (SLOT, SLOT))
        equal(await_export(source), "success")
        if returns:
            wait_until(lambda: ask(target, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", cluster.id_of(source)) == "OK", 30,
                       "the slot begins to return")
            equal(await_export(target), "success")
        must(master, "SET", "{b}", 2)
        wait_caught_up(replica, master)
        must(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
        true(int(cluster.info(replica)["cluster_my_epoch"]) > int(cluster.info(master)["cluster_my_epoch"]), "it has the greater epoch")
        for node in (source, target, other):
            net.cut_bus(replica, node, "del")
        wait_until(lambda: ask(replica, "GET", "{b}") == "2" and cluster.agree(), 30, "the replica serves the slot")
        equal(must(master, "ROLE")[0], b"slave")


@test("a takeover lasts although only the stream has told the replica that its master has claimed a slot")
def _() -> None:
    takes_over_gained_slot(returns=False)


@test("a takeover lasts although only the stream has told the replica that a slot has left its master and returned")
def _() -> None:
    takes_over_gained_slot(returns=True)


@test("a migration waits for a replica of the target that could take over but is not connected, and fails if it loses its link at the end")
def _() -> None:
    with Cluster(3, **OPTIONS) as cluster:
        source, target, _ = cluster.nodes
        must(source, "SET", "{b}", 1)
        must(target, "SET", "{c}", 1)
        replica = add_replica(cluster, target)
        wait_until(lambda: offset_on_bus(target, cluster.id_of(replica)) > 0, 30, "the target knows that its replica has a copy")
        must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 8000, "finish")
        start(cluster, source, target, (SLOT, SLOT))
        wait_until(lambda: "step=finish" in target.log_tail(10000), 30, "FINISH has arrived")
        must(replica, "CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")
        must(target, "CLIENT", "KILL", "TYPE", "replica")
        wait_until(lambda: target.info("replication")["connected_slaves"] == "0", 30, "the link is down")
        must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 0)
        equal(await_export(source), "failed")
        true("is not connected" in moves(source)[0]["message"], str(moves(source)))

        start(cluster, source, target, (SLOT, SLOT))
        time.sleep(0.5)                                       # it would have ended by now
        equal(must(source, "GET", "{b}"), b"1")
        must(replica, "CONFIG", "SET", "masteruser", "", "masterauth", "")
        equal(await_export(source), "success")
        equal(must(replica, "CLUSTER", "COUNTKEYSINSLOT", SLOT), 1)


def hold_at(step: str, cluster: Cluster, source: Server, target: Server) -> str:
    """Begins to move the slot of a new key, and returns that key when the target has stopped at the step."""
    key: str = cluster.tags_of(source)[0]
    slot = must(source, "CLUSTER", "KEYSLOT", key)
    must(source, "SET", key, 1)
    must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 30000, step)
    start(cluster, source, target, (slot, slot))
    wait_until(lambda: f"step={step}" in target.log_tail(10000), 30, f"the target has reached the step {step}")
    return key


@test("a migration fails, and its source keeps the keys, when the target's claim stays unconfirmed")
def _() -> None:
    with Network(4) as net, Cluster(4, network=net, enable_debug_command="yes", cluster_node_timeout="2000") as cluster:
        source, target, *others = cluster.nodes
        key = hold_at("reserved", cluster, source, target)
        for node in others:
            net.cut(node, target)
        must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 0)
        equal(await_export(source), "failed")
        true("may end up on either side" in moves(source)[0]["message"], str(moves(source)))
        equal(must(source, "CLUSTER", "COUNTKEYSINSLOT", must(source, "CLUSTER", "KEYSLOT", key)), 1)


@test("the node timeouts for which writes wait for a silent target begin when it is asked to take the slots")
def _() -> None:
    with Cluster(3, enable_debug_command="yes", cluster_node_timeout="1000", cluster_require_full_coverage="no") as cluster:
        source, target, _ = cluster.nodes
        key = hold_at("finish", cluster, source, target)
        target.pause()
        try:
            equal(must(source, "INCR", key), 2)
        finally:
            target.resume()
        equal(await_export(source), "failed")
        true("has been silent" in moves(source)[0]["message"], str(moves(source)))


@test("a target whose claim nobody has heard reports a failure when it learns that the source has taken the slots back")
def _() -> None:
    with Network(3) as net, Cluster(3, network=net, enable_debug_command="yes", cluster_node_timeout="1000") as cluster:
        source, target, other = cluster.nodes
        hold_at("reserved", cluster, source, target)
        net.partition([source, other], [target])
        must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 0)
        equal(await_export(source), "failed")
        net.heal()
        wait_until(lambda: state_of(target, "IMPORT") in ("success", "failed"), 60, "the import ends")
        equal(state_of(target, "IMPORT"), "failed")


@test("cairn-cluster move succeeds if the target freezes after its claim, and its successor has the slots")
def _() -> None:
    with Cluster(6, replicas=1, enable_debug_command="yes", cluster_node_timeout="2000") as cluster, ThreadPoolExecutor() as pool:
        ready(cluster)
        (source, _), (target, successor), _ = pairs(cluster)
        slot = ranges_of(cluster, source)[0][0]
        must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 30000, "claimed")
        moving = pool.submit(tool, "move", source.address, "--to", target.address, "--range", f"{slot}-{slot}")
        wait_until(lambda: "step=claimed" in target.log_tail(10000), 30, "the target has claimed the slot")
        wait_caught_up(successor, target)
        target.pause()
        try:
            must(successor, "CLUSTER", "FAILOVER", "FORCE")
            equal(await_export(source), "success")
        finally:
            target.resume()
        moving.result()
        true(cluster.owner(slot, source) is successor, "the successor has the slot")


@test("the slots come back, and the target is replaced, when it dies after a claim that only the source has heard", seconds=240)
def _() -> None:
    with Network(8) as net, Cluster(8, replicas=1, network=net, enable_debug_command="yes", cluster_node_timeout="4000") as cluster:
        ready(cluster)
        (source, _), (target, successor), *_ = pairs(cluster)
        key = hold_at("reserved", cluster, source, target)
        slot = must(source, "CLUSTER", "KEYSLOT", key)
        for node in set(cluster.nodes) - {source, target}:
            net.cut(node, target)
        must(target, "DEBUG", "SLOT-MIGRATION-DELAY", 0)
        wait_until(lambda: not any(first <= slot <= last for first, last in ranges_of(cluster, source)), 30, "the source hears the claim")
        target.kill()
        equal(await_export(source), "failed")
        wait_until(lambda: all(cluster.info(node)["cluster_state"] == "ok" for node in (source, successor)), 60, "the cluster serves")
        wait_until(lambda: ask(source, "SET", f"{{{key}}}probe", 1) == "OK", 60, "a majority has heard that the source has the slot again")
        equal(must(source, "INCR", key), 2)
