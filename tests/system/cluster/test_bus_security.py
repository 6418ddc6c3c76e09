"""cluster-secret, and changes of the secret and of TLS on clusters and groups that are serving clients."""
import contextlib
import hashlib
import hmac
import itertools
import json
import signal
import socket
import subprocess
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from harness.certificates import certificate, cli_words
from harness.cluster import Cluster, cli
from harness.cluster_tool import PROGRAM, environment, run, tool
from harness.group import Group
from harness.in_sync import PATIENT_MS
from harness.resp import Connection
from harness.runner import equal, skip, test, true
from harness.server import REDIS, SUBJECT, Server, free_port, must, subject_is_redis, wait_until

MARK = "s3cr3t"
FIRST, SECOND, AWKWARD = f"first-{MARK}-0123456789", f"second-{MARK}-0123456789", f"#a \"quoted\" \\ {MARK} with 'wörds'"


def cluster(count: int = 3, **options: Any) -> Cluster:
    if subject_is_redis():
        skip("Redis has neither a cluster secret nor a rolling change of TLS")
    return Cluster(count, **{"cluster_node_timeout": 15000, **options})


def with_tls_ports(c: Cluster, tls: dict[str, str]) -> Cluster:
    for node in c.nodes:
        node.options.update(tls, tls_port=free_port(), cluster_port=node.port + 10000)
    return c


def says(printed: str, part: str) -> None:
    true(part in printed and MARK not in printed, printed)


def field(nodes: Sequence[Server], name: str) -> set[str]:
    return {node.info("cluster")[name] for node in nodes}


def wait_connected(nodes: Sequence[Server]) -> None:
    wait_until(lambda: all(len(must(node, "CLUSTER", "LINKS")) == 2 * (len(nodes) - 1) and
                           b"disconnected" not in must(node, "CLUSTER", "NODES") for node in nodes), 60, "all nodes are connected")


@contextlib.contextmanager
def undisturbed_clients(port: int, subscriber: Server) -> Iterator[None]:
    """One connection writes and publishes. It may see no error, and another node must deliver every message in order."""
    stop = threading.Event()

    def work() -> int:
        with Connection(port) as c:
            for number in itertools.count(1):
                equal(c.must("INCR", "counter"), number)
                c.must("PUBLISH", "news", number)
                if stop.wait(0.002):
                    break
            c.must("DEL", "counter")
        return number

    with subscriber.connect() as listener, ThreadPoolExecutor() as pool:
        listener.must("SUBSCRIBE", "news")
        sent = pool.submit(work)
        try:
            yield
        finally:
            stop.set()
        for number in range(1, sent.result() + 1):
            equal(int(listener.read()[1][2][1]), number, "the next published message")


def clients_of(c: Cluster) -> "contextlib.AbstractContextManager[None]":
    owner = c.owner_of("counter")
    wait_connected(c.nodes)
    return undisturbed_clients(owner.port, next(node for node in c.nodes if node is not owner))


@test("a server without the secret stays outside, whichever side sends the MEET, and both sides say why")
def _() -> None:
    with cluster(1, create=False, cluster_secret=FIRST) as c:
        member = c.nodes[0]
        for secret, here, there in ((None, "has no cluster-secret", "this node has none"), (SECOND, "has another", "has another")):
            with Server(cluster=True, cluster_secret=secret) as stranger:
                must(stranger, "CLUSTER", "MEET", "127.0.0.1", member.port)
                wait_until(lambda: here in member.info("cluster")["bus_last_auth_failure"], what="the member's reason")
                wait_until(lambda: there in stranger.log_tail(), what="the stranger's reason")
                must(member, "CLUSTER", "MEET", "127.0.0.1", stranger.port)
                wait_until(lambda: stranger.info("cluster")["bus_last_auth_failure"].startswith("from"), what="the member's attempt")
                equal([c.info(node)["cluster_stats_messages_received"] for node in (member, stranger)], ["0", "0"])


@test("the handshake has its documented form, and a message with a wrong tag closes the link unread")
def _() -> None:
    key, ours = hmac.digest(b"cairn cluster bus 1", FIRST.encode(), hashlib.sha256), b"n" * 32

    def proof(kind: bytes, theirs: bytes) -> bytes:
        return hmac.digest(key, kind + ours + theirs, hashlib.sha256)

    with cluster(1, create=False, cluster_secret=FIRST) as c:
        nonces = set()
        for _ in range(2):
            with socket.create_connection(("127.0.0.1", c.nodes[0].port + 10000), 30) as s, s.makefile("rb") as answers:
                s.sendall(b"CA1H" + ours + proof(b"H", bytes(32)))
                kind, theirs = answers.read(4), answers.read(32)
                equal((kind, answers.read(32)), (b"CA1W", proof(b"W", theirs)))
                ping = (b"RCmb\0\0\x08\xd0\0\1".ljust(40, b"\0") + b"a" * 40).ljust(2256, b"\0")
                s.sendall(b"CA1C" + ours + proof(b"C", theirs) + ping + bytes(16))
                equal(answers.read(), b"")
                nonces.add(theirs)
        equal(len(nonces), 2)
        says(c.nodes[0].info("cluster")["bus_last_auth_failure"], "a message was changed")


@test("the secret of a cluster is turned on, changed and turned off unnoticed by clients, survives kill -9, and is never shown")
def _() -> None:
    with cluster(slowlog_log_slower_than=0, slowlog_max_len=10000, loglevel="debug") as c:
        seed = next(node for node in c.nodes if node is not c.owner_of("counter"))
        check = ("check", seed.address, "--copies", 1, "--accept", "backup,zones,failover,disk")
        says(tool(*check), "The bus is open")
        says(tool("secret", seed.address, "set", FIRST, "--simulate"), "would be applied")
        says(json.loads(tool(*check, "--json"))["notes"][0], "The bus is open")
        with seed.connect() as monitor, clients_of(c):
            monitor.must("MONITOR")
            says(tool("secret", seed.address, "set", FIRST), "saved on 3 nodes")
            equal((field(c.nodes, "bus_secret"), json.loads(tool(*check, "--json"))["notes"]), ({"on"}, []))
            says(tool("config", seed.address, "set", "cluster-secret", SECOND), "saved on 3 nodes")
            says(tool("secret", seed.address, "set", "--file", "-", stdin=AWKWARD + "\r\n"), "saved on 3 nodes")
            must(seed, "ECHO", "the end")
            while "the end" not in (line := str(monitor.read())):
                true(MARK not in line, line)
        says(str(must(seed, "SLOWLOG", "GET", -1)), "cluster-secret-accept")
        says(tool("config", seed.address, "get", "cluster-secret") + str(seed.info()) + Path(seed.log_path).read_text(), "(hidden)")
        equal(field(c.nodes, "bus_auth_failures"), {"0"})
        true(SECOND not in Path(seed.configuration_file()).read_text(), "the old secret is gone")
        equal(must(seed.restart(kill=True), "CONFIG", "GET", "cluster-secret")[1].decode(), AWKWARD)
        with clients_of(c):
            tool("secret", seed.address, "off")
        equal((field(c.nodes, "bus_secret"), field(c.nodes, "bus_open")), ({"off"}, {"1"}))


@test("a change of the secret that is killed in any step leaves nodes that can restart, and another change completes it")
def _() -> None:
    with cluster() as c:
        seed = c.nodes[0].address
        tool("secret", seed, "set", AWKWARD)
        for step, node in enumerate(c.nodes):
            with subprocess.Popen([PROGRAM, "secret", seed, "generate"], stdout=subprocess.PIPE, env=environment()) as change:
                assert change.stdout is not None
                for _ in range(step + 1):
                    change.stdout.readline()
                change.send_signal(signal.SIGKILL)
            node.restart(kill=True)
            wait_connected(c.nodes)
        tool("secret", seed, "set", FIRST)
        for node in c.nodes:
            must(node, "CONFIG", "SET", "cluster-secret-accept", f"{FIRST} {SECOND}")
        must(c.nodes[1], "CONFIG", "SET", "cluster-secret", SECOND)
        says(run("check", seed).stdout, "is not complete")
        says(tool("config", seed, "set", "cluster-secret-accept", "", status=1), "cairn-cluster secret")
        c.wait_ok()
        with clients_of(c):
            tool("secret", seed, "set", AWKWARD)
        equal(field(c.nodes, "bus_secret"), {"on"})


@test("a change of the secret closes the links that a server with the former one has opened")
def _() -> None:
    with cluster(1, create=False) as c, socket.create_connection(("127.0.0.1", c.nodes[0].port + 10000), 30) as s:
        tool("secret", c.nodes[0].address, "set", FIRST)
        equal(s.recv(1), b"")
        other = c.add_server(cluster_secret=FIRST)
        must(other, "CLUSTER", "MEET", "127.0.0.1", c.nodes[0].port)
        wait_connected(c.nodes)
        must(c.nodes[0], "CONFIG", "SET", "cluster-secret", SECOND)
        wait_until(lambda: all(b"disconnected" in must(node, "CLUSTER", "NODES") for node in c.nodes), what="both links are closed")
        tool("secret", other.address, "set", SECOND)
        wait_connected(c.nodes)


@test("a new secret reaches a node that has lost its own, but neither opens the others nor admits a stranger that it has met")
def lost_secret() -> None:
    with cluster(cluster_secret=FIRST) as c, Server(cluster=True) as stranger:
        seed, closed, forgetful = c.nodes[0].address, c.nodes[:2], c.nodes[2]
        must(forgetful, "CONFIG", "SET", "cluster-secret", "")
        must(stranger, "CLUSTER", "MEET", "127.0.0.1", forgetful.port)
        name = must(stranger, "CLUSTER", "MYID")
        wait_until(lambda: name in must(forgetful, "CLUSTER", "NODES"), 60, "the open node knows the stranger")
        for address in (seed, forgetful.address):
            says(tool("secret", address, "set", SECOND, status=1), f"knows {stranger.address}")
        stranger.kill()
        must(forgetful, "CLUSTER", "FORGET", name)
        with ThreadPoolExecutor() as pool:
            change = pool.submit(tool, "secret", seed, "set", SECOND)
            while not change.done():
                equal(field(closed, "bus_open"), {"0"})
            change.result()
        wait_connected(c.nodes)
        equal(field(c.nodes, "bus_secret"), {"on"})


@test("a stranger that a repaired node has passed on does not get the next secret")
def stranger_by_gossip() -> None:
    with cluster(cluster_secret=FIRST) as c, Server(cluster=True) as stranger:
        seed, forgetful = c.nodes[0], c.nodes[2]
        must(forgetful, "CONFIG", "SET", "cluster-secret", "")
        must(stranger, "CLUSTER", "MEET", "127.0.0.1", forgetful.port)
        name = must(stranger, "CLUSTER", "MYID")
        wait_until(lambda: name in must(forgetful, "CLUSTER", "NODES"), 60, "the open node knows the stranger")
        must(forgetful, "CONFIG", "SET", "cluster-secret", FIRST)
        wait_until(lambda: all(name in must(node, "CLUSTER", "NODES") for node in c.nodes), 60, "gossip has spread the stranger")
        says(tool("secret", seed.address, "set", SECOND, status=1), f"{stranger.address} has no secret")
        equal(must(stranger, "CONFIG", "GET", "cluster-secret")[1], b"")
        stranger.kill()
        for node in c.nodes:
            must(node, "CLUSTER", "FORGET", name)
        tool("secret", seed.address, "set", SECOND)


@test("unusable secrets, a Redis node and a missing node are refused before anything changes")
def _() -> None:
    with cluster(binaries=[None, None, REDIS]) as c:
        seed = c.nodes[0]
        for secret in (MARK, FIRST + "\x1b", MARK * 100):
            says(tool("secret", seed.address, "set", secret, status=1), "a secret must")
            for name in ("--cluster-secret", "--cluster-secret-accept"):
                done = subprocess.run([SUBJECT, "--check-config", name, secret], capture_output=True, text=True)
                equal(done.returncode, 1)
                says(done.stdout + done.stderr, "a secret must")
        for secret in ("", FIRST + "\n", FIRST + " "):
            says(tool("secret", seed.address, "set", secret, status=1), "a secret must")
        says(tool("secret", seed.address, FIRST, status=2), "expected generate")
        says(tool("config", seed.address, "set", "timeout", 0, "cluster-secret", FIRST, status=1), "nothing was changed")
        says(tool("secret", seed.address, "generate", status=1), f"{c.nodes[2].address} is not Cairn")
        c.nodes[2].kill()
        says(tool("secret", seed.address, "generate", status=1), "every node must take part")
        equal(field(c.nodes[:2], "bus_secret"), {"off"})


@test("add gives the secret to a node that has none, and refuses a node that has another")
def _() -> None:
    with cluster(cluster_secret=FIRST) as c:
        seed, new = c.nodes[0].address, c.add_server(cluster_secret=SECOND)
        says(tool("add", seed, new.address, "--replica-of", seed, status=1), f"{new.address} has another cluster-secret")
        must(new, "CONFIG", "SET", "cluster-secret", "")
        tool("add", seed, new.address, "--replica-of", seed)
        new.restart(kill=True)
        wait_connected(c.nodes)


@test("a group with a witness gets a secret unnoticed by clients, and then admits only a node without another secret")
def _() -> None:
    with Group(witnesses=1, proxy=True, cluster_node_timeout=15000) as group:
        master = group.master()
        with undisturbed_clients(group.nodes[2].proxy_port, group.replicas()[0]):
            for words in (["generate"], ["set", FIRST]):
                tool("secret", master.address, *words, "--no-save")
        equal(field(group.nodes, "bus_open"), {"0"})
        new = group.new_node(cluster_secret=SECOND)
        new.options["group_nodes"] = [node.address for node in (*group.nodes, new)]
        says(tool("add", master.address, new.start().address, "--no-save", status=1), "has another cluster-secret")
        must(new, "CONFIG", "SET", "cluster-secret", "")
        tool("add", master.address, new.address, "--no-save")
        equal(new.state()["sync_is_member"], "1")
        says(tool("secret", master.address, "generate", status=1), f"{new.address} has cluster-secret on its command line")


def check_ports(c: Cluster, tls: dict[str, str]) -> None:
    """Every node names plain ports to a plain client, and TLS ports to a TLS client."""
    for words, ports in (([], [n.port for n in c.nodes]), (cli_words(tls), [n.options["tls_port"] for n in c.nodes])):
        for port in ports:
            listed = cli(*words, "-p", port, "CLUSTER", "NODES")
            true(all(f":{other}@" in listed for other in ports), listed)


@test("TLS is turned on and off in a synchronous cluster unnoticed by clients, and slots move meanwhile", seconds=240)
def _() -> None:
    tls = certificate()
    options = {"sync_replication": "yes", "sync_replica_timeout": PATIENT_MS, "cluster_secret": FIRST}
    with with_tls_ports(cluster(4, create=False, **options), tls) as c:
        seed = c.nodes[0].address
        tool("create", *[node.address for node in c.nodes], "--shards", 2)
        c.wait_ok()
        with clients_of(c):
            for state, ports in (("on", [n.options["tls_port"] for n in c.nodes]), ("off", [n.port for n in c.nodes])):
                tool("tls", seed, state)
                equal(field(c.nodes, "bus_tls"), {state})
                links = [info for node in c.nodes if (info := node.info("replication"))["role"] == "slave"]
                equal([(info["master_link_status"], int(info["master_port"]) in ports) for info in links], [("up", True)] * 2)
                check_ports(c, tls)
                tool("move", seed, "--range", "0-0", "--to", c.owner(16383 if state == "on" else 1).address)
        equal(sum(int(node.info("stats")["sync_full"]) for node in c.nodes), 2, "only the first synchronizations were full ones")


@test("nodes with and without tls-cluster form a cluster and give clients the right ports, while they accept both")
def _() -> None:
    tls = certificate(tls_cluster_optional="yes")
    c = with_tls_ports(cluster(create=False), tls)
    c.nodes[0].options["tls_cluster"] = "yes"
    with c:
        tool("create", *[node.address for node in c.nodes], "--copies", 1)
        c.nodes[1].restart(kill=True)
        c.wait_ok()
        check_ports(c, tls)
        says(tool("config", c.nodes[0].address, "set", "tls-cluster-optional", "no", status=1), "cairn-cluster tls")
        tool("tls", c.nodes[0].address, "on")
        equal(field(c.nodes, "bus_open"), {"0"})
        says(tool("add", c.nodes[0].address, c.add_server().address, status=1), "needs tls-cluster yes")


@test("a replica that cannot reach its master's TLS port goes back to the plain one, however often the change is tried")
def _() -> None:
    with with_tls_ports(cluster(2, create=False, cluster_announce_tls_port=free_port()), certificate()) as c:
        tool("create", *[node.address for node in c.nodes], "--shards", 1)
        replica = next(node for node in c.nodes if node is not c.owner(0))
        for _ in range(2):
            says(tool("tls", replica.address, "on", "--timeout", 2, status=1), "Go back to the former links")
            wait_until(lambda: replica.info("replication")["master_link_status"] == "up", what="the replica is connected again")
            equal({must(node, "CONFIG", "GET", name)[1] for node in c.nodes for name in ("tls-cluster", "tls-replication")}, {b"no"})
        for node in c.nodes:
            must(node, "CONFIG", "SET", "cluster-announce-tls-port", 0)
        tool("tls", replica.address, "on")


@test("a certificate that the other nodes refuse stops the change to TLS without disturbing clients")
def _() -> None:
    tls, other = certificate(), certificate()
    c = with_tls_ports(cluster(), tls)
    c.nodes[2].options.update(tls_client_cert_file=other["tls_cert_file"], tls_client_key_file=other["tls_key_file"])
    with c, clients_of(c):
        says(tool("tls", c.nodes[0].address, "on", "--timeout", 2, status=1), "Go back to the former links")
        equal({must(node, "CONFIG", "GET", "tls-cluster")[1] for node in c.nodes}, {b"no"})
        must(c.nodes[2], "CONFIG", "SET", "tls-client-cert-file", "", "tls-client-key-file", "")
        tool("tls", c.nodes[0].address, "on")


@test("TLS is turned on in a group unnoticed by the clients of a proxy port")
def _() -> None:
    with Group(start=False, proxy=True, cluster_node_timeout=15000, **certificate()) as group:
        for node in group.nodes:
            node.options.update(tls_port=free_port(), cluster_port=node.port + 10000,
                                group_nodes=[f"{n.address}@{n.port + 10000}" for n in group.nodes])
        master, (entry, other) = group.start(), group.replicas()
        with undisturbed_clients(entry.proxy_port, other):
            tool("tls", master.address, "on", "--no-save")
        other.restart(kill=True, tls_cluster="yes", tls_replication="yes")
        equal(group.wait_healthy(), master)
        equal({int(node.state()["master_port"]) for node in (entry, other)}, {master.options["tls_port"]})
        with entry.connect_proxy() as c:
            true(b"laddr=127.0.0.1:%d " % master.options["tls_port"] in c.must("CLIENT", "INFO"), "a new client is forwarded over TLS")


@test("the secret and TLS reach a standby region, which can then take over")
def _() -> None:
    c = with_tls_ports(cluster(2, create=False), certificate())
    east, west = c.nodes
    east.options["region"], west.options["region"] = "east", "west"
    with c:
        tool("create", east.address, west.address, "--copies", 1, "--shards", 1)
        tool("secret", east.address, "generate")
        tool("tls", west.address, "on")
        equal(field(c.nodes, "bus_secret") | field(c.nodes, "bus_tls"), {"on"})
        must(east, "SET", "key", "value")
        tool("switchover", east.address, "--to", "west", "--yes")
        equal(must(west, "GET", "key"), b"value")
