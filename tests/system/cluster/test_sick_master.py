"""A master that cannot serve is replaced, although it still answers on the bus. Its clients notice, and it returns as a replica."""
import contextlib
import os
import subprocess

from harness import http
from harness.group import Group
from harness.in_sync import Appender, ask, field
from harness.netns import Network, NetworkServer
from harness.resp import Connection, ConnectionLost
from harness.runner import equal, test, true
from harness.server import REDIS, Server, must, temporary_folder, wait_until
from harness.shards import complaints
from harness.sick_disk import HANG, SickDisk
from harness.sickness import HEALTH_TIMEOUT_MS, KEY, causes, outcome, outlast_patience, sick_shard, wait_cause
from harness.threads import thread_stopped


def waiting_clients(node: Server) -> list[Connection]:
    blocked, subscriber = node.connect(), node.connect()
    blocked.send("BLPOP", "{b}nothing", 0)
    subscriber.must("SUBSCRIBE", "news")
    wait_until(lambda: node.info("clients")["blocked_clients"] == "1", 30, "the client is blocked")
    return [blocked, subscriber]


def check_closed(clients: list[Connection]) -> None:
    for c in clients:
        with c:
            equal(outcome(c), "closed")


def hang_workers(clients: list[Connection]) -> None:
    """With one client on each worker, and a disk whose writes hang."""
    for c in clients:
        c.send("SET", "{b}late", 1)


@test("a synchronous master whose syncs hang, or whose disk is full, is replaced without losing a write")
def _() -> None:
    with sick_shard() as shard:
        writer = Appender([shard.master, *shard.replicas], "{b}numbers")
        writer.wait_for_progress()
        clients = waiting_clients(shard.master)
        shard.disks[shard.master].set(sync=HANG)
        former = shard.wait_replaced()
        check_closed(clients)
        true("log_stalled" in causes(former), "the cause")
        writer.wait_for_progress()
        writer.check(shard.master)
        wait_until(lambda: shard.master.info("health")["health_takeovers"] == "1", 30, "the takeover is counted")
        shard.heal()

        with shard.master.connect() as c:
            c.must("CONFIG", "SET", "health-timeout", 10000)        # after half of this, it would use force and close its clients
            shard.disks[shard.master].fill()
            shard.wait_replaced()
            wait_until(lambda: c.command("GET", KEY)[1].startswith(b"MOVED"), 30, "a planned failover redirects its clients")
        writer.check(shard.master)
        shard.heal()


@test("a master whose disk, workers and server log all hang closes its clients, and acknowledges nothing when they recover")
def _() -> None:
    with sick_shard(synchronous=False, logfile="events.log", loglevel="debug", repl_ping_replica_period=1) as shard:
        writers = [shard.master.connect() for _ in range(4)]
        clients = waiting_clients(shard.master)
        shard.disks[shard.master].hang()
        hang_workers(writers)
        clients.append(shard.master.connect())
        former = shard.wait_replaced()
        check_closed([*clients, former.connect()])
        equal([http.get(former, path)[0] for path in ("/health", "/health/ready", "/health/live")], [503, 503, 200])
        wait_until(lambda: http.metrics(former)["cairn_health_fenced"] == {(): 1}, 30, "the watchdog keeps the former master fenced")
        shard.heal()
        check_closed(writers)
        equal(must(former, "GET", "{b}late"), None)
        with open(os.path.join(former.folder, "events.log")) as f:
            true("health_changed status=" in f.read(), "the lines were written afterwards")


def redirects(node: Server) -> bool:
    """A sick master may still fence itself after its replica has taken over, until it learns of that."""
    with contextlib.suppress(ConnectionLost):
        return ask(node, "GET", KEY).startswith("-MOVED")
    return False


@test("an idle master whose store cannot be read is replaced by the replica that has room, and then redirects")
def _() -> None:
    with sick_shard(replicas=2) as shard:
        full, roomy = sorted(shard.replicas, key=shard.cluster.id_of)       # the smaller id would win a tie
        shard.disks[full].fill()
        wait_cause(full, "disk_full")
        shard.disks[shard.master].set(read=HANG, below="store")
        former = shard.wait_replaced()
        equal((shard.master.port, causes(former)), (roomy.port, {"store_stalled"}))
        wait_until(lambda: http.metrics(former)["cairn_health_fenced"] == {(): 0}, 30, "the former master accepts clients")
        wait_until(lambda: redirects(former), 30, "it redirects them")
        shard.heal()


@test("a replica with a full disk is not elected ahead of a healthy one when the master dies")
def _() -> None:
    with sick_shard(replicas=2, cluster_node_timeout=3000) as shard:
        full, roomy = sorted(shard.replicas, key=shard.cluster.id_of)
        shard.disks[full].fill()
        wait_cause(full, "disk_full")
        shard.master.kill()
        shard.wait_replaced()
        equal((shard.master.port, http.metrics(full)["cairn_cluster_failovers_total"]), (roomy.port, {(): 0}))


@test("with nodes.conf on another disk, a master is replaced whichever of its disks hangs")
def _() -> None:
    other_disk = os.path.realpath(temporary_folder())
    each = {i: {"cluster_config_file": os.path.join(other_disk, f"nodes-{i}.conf")} for i in range(4)}
    with sick_shard(each=each, cluster_node_timeout=3000, sync_replica_timeout=1000, health_timeout=-1) as shard:
        writers = [shard.master.connect() for _ in range(4)]
        shard.disks[shard.master].hang()
        hang_workers(writers)
        former = shard.wait_replaced()
        check_closed([*writers, former.connect()])
        shard.heal()

        clients = [*waiting_clients(shard.master), shard.master.connect()]
        shard.disks[shard.master].hang(below=other_disk)
        clients[-1].send("CLUSTER", "SAVECONFIG")       # the bus thread waits for this, so the master cannot resign
        shard.wait_replaced()
        check_closed(clients)
        shard.heal()


@test("the master of a replica group is replaced if one of its workers hangs, and if its disk does")
def _() -> None:
    group = Group(health_timeout=HEALTH_TIMEOUT_MS, sync_replica_timeout=1000)
    disks = {node: SickDisk(node, steady=True) for node in group.nodes}
    with group:
        first = group.master()
        must(first, "SET", KEY, "value")
        clients = waiting_clients(first)
        with thread_stopped(first, "worker-0"):
            second = group.master(group.others(first))
            check_closed([*clients, first.connect(), first.connect()])
        true("health_changed status=workers_stalled" in first.log_tail(200), "the cause is logged")
        group.wait_healthy()

        clients = waiting_clients(second)
        disks[second].hang()
        equal(must(group.master(group.others(second)), "GET", KEY), b"value")
        check_closed(clients)
        disks[second].heal()
        true(group.wait_healthy() is not second, "the former master is a replica")


@test("a master that crashes soon after each start is replaced")
def _() -> None:
    with sick_shard(cluster_node_timeout=15000, health_timeout=5000) as shard:
        def crash_unless_replaced() -> bool:
            if field(shard.replicas[0], "role") == "master":
                return True
            shard.master.restart(kill=True)
            return False
        wait_until(crash_unless_replaced, 60, "the replica has taken over", 1.5)
        wait_until(lambda: ask(shard.replicas[0], "DBSIZE") == "1", 30, "the new master has stored its term, and has the key")
        shard.wait_replaced()
        shard.wait_whole()


def refuse_new_connections(source: NetworkServer, target: NetworkServer) -> None:
    """Connections that exist keep working, because new ones come from other source ports."""
    with source.namespace.inside():
        with open("/proc/sys/net/ipv4/ip_local_port_range", "w") as f:
            f.write("61000 65000")
        subprocess.run(["ip", "rule", "add", "to", target.host, "ipproto", "tcp", "sport", "61000-65000", "dport", str(target.port),
                        "blackhole"], check=True)


@test("a master is replaced if it cannot dial the bus, or if no new connection reaches its client port")
def _() -> None:
    with Network(4) as net, sick_shard(network=net, cluster_node_timeout=3000) as shard:
        first, second = net.nodes[0], net.nodes[3]
        for node in net.nodes[1:]:
            net.close_bus_port(first, node)
        shard.wait_replaced()
        for node in net.nodes[1:]:
            net.close_bus_port(first, node, "del")
        shard.heal()

        outlast_patience()      # only a port that was once open counts as blocked
        refuse_new_connections(first, second)
        shard.check_roles_stay()
        for node in net.nodes[1:3]:
            refuse_new_connections(node, second)
        shard.wait_replaced()
        equal(shard.master.port, first.port)


@test("Redis masters elect the successor of a sick master")
def _() -> None:
    with sick_shard(synchronous=False, each={1: {"binary": REDIS}, 2: {"binary": REDIS}}, cluster_node_timeout=5000) as shard:
        shard.disks[shard.master].hang()
        shard.wait_replaced()
        shard.heal()
        equal([complaints(node) for node in shard.cluster.nodes[1:3]], [[], []])
