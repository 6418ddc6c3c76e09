"""cairn-cluster connects as redis-cli does: with TLS, client certificates and passwords. It never reports a failure as success."""
import contextlib
import os
import socket

from harness.certificates import certificate, cli_words
from harness.cluster import Cluster
from harness.cluster_tool import tool
from harness.migrate import Speaker
from harness.one_shard import make_shard
from harness.proxy import Proxy
from harness.runner import equal, skip, test, true
from harness.server import Server, free_port, subject_is_redis, temporary_folder, wait_until


@test("cairn-cluster moves slots over TLS with a client certificate and REDISCLI_AUTH, and says which option is missing")
def _() -> None:
    if subject_is_redis():
        skip("the tool moves whole slots")
    options = certificate(tls_cluster="yes", requirepass="p@ss", masterauth="p@ss", cluster=True)
    tls, login = cli_words(options), {"REDISCLI_AUTH": "p@ss"}
    with Server(tls_port=free_port(), **options) as a, Server(tls_port=free_port(), **options) as b:
        first, second = (f"127.0.0.1:{node.options['tls_port']}" for node in (a, b))
        with a.connect() as c:
            c.must("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            c.must("CLUSTER", "MEET", "127.0.0.1", b.options["tls_port"])
        for node in (a, b):
            with node.connect() as c:
                wait_until(lambda: b"cluster_state:ok" in c.must("CLUSTER", "INFO") and
                           c.must("CLUSTER", "NODES").count(b"master") == 2, 60, "the nodes know each other")
        tool("move", first, "--to", second, "--range", "0-99", *tls, **login)
        true("100 slots: 0-99" in tool("status", second, *tls, "-a", "p@ss"), "they have moved")
        password_file = os.path.join(temporary_folder(), "password")
        for encoding in ("utf-8-sig", "utf-16"):
            with open(password_file, "w", encoding=encoding, newline="") as f:
                f.write("p@ss\r\n")
            tool("status", first, *tls, "--user", "default", "--password-file", password_file)
        tool("status", f"rediss://default:p%40ss@{first}", *tls[1:])
        tool("status", first, *tls, "--tls-ciphersuites", "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384", **login)
        true("does not list" in tool("status", first, *tls, "--tls-ciphersuites", "NONE", status=1, **login), "another suite is refused")
        tool("status", first, *tls, "--askpass", stdin="p@ss\n", REDISCLI_AUTH="wrong")
        tool("status", first, "--tls", "--insecure", *tls[3:], CAIRN_PASSWORD="p@ss", REDISCLI_AUTH="wrong")
        for words, advice in (([], "require --tls"), (["--tls", *tls[3:]], "--cacert names"), (tls[:3], "require --cert and --key"),
                              (tls[1:], "only used with --tls"), (["--tls", "--cacert", "/no/file"], "/no/file")):
            true(advice in tool("status", first, *words, status=1, **login), advice)
        true("NOAUTH" in tool("status", first, *tls, status=1), "without the password")


@test("cairn-cluster works with a cluster without passwords although REDISCLI_AUTH is set")
def _() -> None:
    if subject_is_redis():
        skip("the tool moves whole slots")
    with Server(cluster=True) as node:
        true("0 slots" in tool("status", node.address, REDISCLI_AUTH="for another cluster"), "the status")


@test("cairn-cluster moves nothing with --simulate or a negative --slots, and fails while a master is down")
def _() -> None:
    if subject_is_redis():
        skip("the tool moves whole slots")
    with Cluster(3) as cluster:
        a, b, c = cluster.nodes
        before = sorted(tool("status", a.address).splitlines())
        for which in (("--range", "0-99"), ("--from", a.address, "--slots", 100)):
            true("100 slots: 0-99" in tool("move", a.address, "--to", b.address, *which, "--simulate"), "the plan")
        tool("move", a.address, "--to", b.address, "--from", a.address, "--slots", -1, status=2)
        for half in ("5-", "-5", "5-6-"):
            true("not a slot range" in tool("move", a.address, "--to", b.address, f"--range={half}", status=1), half)
        tool("cancel", a.address, "--simulate", status=2)
        equal(sorted(tool("status", a.address).splitlines()), before)
        c.kill()
        with a.connect() as connection:
            wait_until(lambda: b"master,fail " in connection.must("CLUSTER", "NODES"), 60, "the master is flagged")
        for command in ("status", "cancel", "rebalance", "verify"):
            true("is down" in tool(command, a.address, status=1), command)


@test("cairn-cluster takes options in any order and abbreviated, and rebalances by bytes")
def _() -> None:
    if subject_is_redis():
        skip("the tool moves whole slots")
    with Cluster(3) as cluster, cluster.nodes[0].connect() as c:
        a, b = (node.address for node in cluster.nodes[:2])
        plan = tool("move", a, "--from", a, "--to", b, "--slots", 8, "--simulate")
        equal(tool("--si", "--f", a, "move", f"--to={b}", "-aunused", a, "--sl=08", "--w", "ignored", "--ti", 0.5, "--no"), plan)
        equal(tool("move", a, "--to", b, "--r", "0-6", "--r=7", "--si"), plan)
        for wrong in (["--s"], ["-a", "--simulate"], ["--simulate=yes"], ["--json"], [b], ["--pasword=secret"]):
            true("secret" not in tool("move", a, "--to", b, "--range", "0-7", *wrong, status=2), str(wrong))
        tool("acl", a, "setuser", "slots", "on", ">secret", "+cluster|nodes", "+cluster|migrateslots", "+cluster|getslotmigrations")
        for words in (("move", a, "--to", b, "--range", "0-7"), ("rebalance", a)):
            true("success" in tool(*words, "--user", "slots", "-a", "secret"), "the user needs no permission for INFO")
        for tag in cluster.tags_of(cluster.nodes[0], 60):
            c.must("SET", f"{{{tag}}}", os.urandom(500_000))
        c.must("SAVE")
        equal(tool("rebalance", a), "nothing to move\n")
        wait_until(lambda: f"{a} ->" in tool("rebalance", a, "--by", "bytes", "--simulate"), 60, "the sizes are known")
        tool("rebalance", a, "--by", "bytes")
        wait_until(lambda: c.must("DBSIZE") < 60, 60, "the first master has given keys away")


def run_on_reply(command: str, reply: bytes) -> str:
    """Runs the tool against a server that sends these bytes and closes the connection. The tool must fail."""
    with Speaker(reply) as server:
        return tool(command, f"127.0.0.1:{server.port}", status=1)


@test("cairn-cluster verify fails if the list of nodes is cut off, or if a replica has lost its address")
def _() -> None:
    master = b"a" * 40 + b" :0@0 myself,master - 0 0 1 connected 0-16383\n"
    nodes = master + b"b" * 40 + b" :0@0 slave,noaddr " + b"a" * 40 + b" 0 0 1 disconnected\n"
    header = b"$%d\r\n" % len(nodes)
    true("connection was closed" in run_on_reply("verify", header + nodes[:len(master) + 2]), "the cut")
    true("replica bbbbbbbb was NOT compared" in run_on_reply("verify", header + nodes + b"\r\n"), "the replica")


@test("cairn-cluster cancel asks every master even if one of them fails")
def _() -> None:
    ports = (free_port(), free_port())
    nodes = b"".join(b"%040d 127.0.0.1:%d@0 master - 0 0 1 connected %d\n" % (i, port, i) for i, port in enumerate(ports))
    text = run_on_reply("cancel", b"$%d\r\n%s\r\n" % (len(nodes), nodes))
    equal([f":{port}: " in text for port in ports], [True, True], text)


@test("cairn-cluster verify keeps a replica's view in use while it waits for the master's checksums")
def _() -> None:
    def calls() -> int:
        return int(replica.info("commandstats")["cmdstat_integrity|view"].split(",")[0].split("=")[1])

    class Delaying(Proxy):
        def from_client(self, so_far: int, data: bytearray, sink: socket.socket) -> bytearray:
            if b"SUMS" in data:
                before = calls()
                with contextlib.suppress(AssertionError):
                    wait_until(lambda: calls() >= before + 2, 10, "the view is touched")
                touches.append(calls() - before)
            return data

    touches: list[int] = []
    with Cluster(2, create=False) as cluster, Delaying(cluster.nodes[0].port) as proxy, cluster.nodes[0].connect() as c:
        make_shard(cluster, lambda _: c.must("CONFIG", "SET", "cluster-announce-port", proxy.port))
        replica = cluster.nodes[1]
        tool("verify", replica.address)
        true(min(touches) >= 2, str(touches))


@test("cairn-cluster fails at a node outside the cluster, while slots are on their way elsewhere, and before a dead master is marked")
def _() -> None:
    if subject_is_redis():
        skip("the tool moves whole slots")
    with Server(cluster=True) as stranger:
        true("no master owns the slots 0-16383" in tool("status", stranger.address), "the warning")
        for command in ("verify", "rebalance", "cancel"):
            true("is it a member" in tool(command, stranger.address, status=1), command)
    with Cluster(3) as cluster, cluster.nodes[0].connect() as c, cluster.nodes[1].connect() as target:
        first = cluster.nodes[0].address
        c.must("CONFIG", "SET", "slot-migration-max-mb-per-sec", 1)
        for i in range(600):
            c.must("SET", f"{{b}}{i}", os.urandom(100_000))
        c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3300, "NODE", target.must("CLUSTER", "MYID"))
        true("still running" in tool("rebalance", first, status=1), "a new plan")
        true("still running" in tool("move", first, "--to", first, "--range", "3299-3301", status=1), "a move back")
        tool("move", first, "--to", first, "--range", "0-9")
        tool("cancel", first)
        for node in cluster.nodes[1:]:
            node.kill()
        for command in ("verify", "rebalance"):
            text = tool(command, first, status=1)
            true(any(node.address in text.partition("cairn-cluster:")[2] for node in cluster.nodes[1:]), text)
