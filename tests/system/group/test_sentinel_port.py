"""The Sentinel port: its replies beside those of Redis Sentinel, its events, who may connect, and when it stops listening."""
import contextlib
import re
import select
import ssl
from pathlib import Path
from typing import Any, Iterator

from harness import peers
from harness.certificates import certificate
from harness.group import UNREACHABLE, Group, GroupNode
from harness.netns import Network
from harness.resp import Connection, ConnectionLost, encode, plain, show
from harness.runner import equal, skip, test, true
from harness.server import Server, free_port, must, subject_is_redis, temporary_folder, wait_until
from harness.sick_disk import SickDisk

# The replies to these requests are equal, except for numbers and ids.
REQUESTS = """
HELLO; HELLO 4; HELLO x; HELLO 2 what; ROLE; ROLE x; PING; PING x; PING x y; AUTH default x; AUTH; AUTH a b c; SELECT 0; GET key
CLIENT; CLIENT ID; CLIENT GETNAME; CLIENT SETNAME n; CLIENT GETNAME; CLIENT SETINFO lib-name x; CLIENT SETINFO what x; CLIENT SETNAME
CLIENT MAINT_NOTIFICATIONS on; INFO sentinel; INFO replication; SENTINEL; SENTINEL what; SENTINEL MYID; SENTINEL MASTERS; SENTINEL MASTER
SENTINEL get-master-addr-by-name main; SENTINEL get-master-addr-by-name other; SENTINEL MASTER main; SENTINEL MASTER MAIN
SENTINEL REPLICAS main; SENTINEL SLAVES main; SENTINEL REPLICAS other; SENTINEL SENTINELS main; SENTINEL CKQUORUM main
UNSUBSCRIBE; SUBSCRIBE; SUBSCRIBE a; SUBSCRIBE a; PSUBSCRIBE a*; PING; PING x; UNSUBSCRIBE b; UNSUBSCRIBE; UNSUBSCRIBE; PUNSUBSCRIBE; PING
"""


def new_group(**options: Any) -> Group:
    if subject_is_redis():
        skip("Redis has no replica groups")
    return Group(sentinel=True, **options)


def ask(node: GroupNode, *words: str) -> Any:
    """The reply in RESP3, or None if the port is closed."""
    with contextlib.suppress(*UNREACHABLE), node.connect_sentinel(protocol=3) as c:
        return c.must(*words)
    return None


def announced_port(node: GroupNode) -> int | None:
    master = ask(node, "SENTINEL", "MASTER", "main")
    return int(master[b"port"]) if master and master[b"flags"] == b"master" else None


def all_are_up(c: Connection) -> bool:
    instances = [each for kind in ("REPLICAS", "SENTINELS") for each in c.must("SENTINEL", kind, "main")]
    return [(each[b"flags"], each.get(b"master-link-status")) for each in instances] == 2 * [(b"slave", b"ok")] + 2 * [(b"sentinel", None)]


def events_until(c: Connection, last: str) -> list[str]:
    events: list[str] = []
    while last not in events:
        events.append(b" ".join(plain(c.read())[-2:]).decode())
    return events


@contextlib.contextmanager
def redis_sentinel() -> Iterator[Server]:
    """One of three real Sentinels that watch a master with two replicas."""
    with contextlib.ExitStack() as stack:
        master = stack.enter_context(peers.redis8(repl_diskless_sync_delay=0))
        replicas = [stack.enter_context(peers.redis8(replicaof=["127.0.0.1", master.port])) for _ in range(2)]
        wait_until(lambda: all(r.info("replication")["master_link_status"] == "up" for r in replicas), 60, "the replicas follow")
        for _ in range(3):
            file = Path(temporary_folder(), "sentinel.conf")
            file.write_text(f"sentinel monitor main 127.0.0.1 {master.port} 2\n")
            sentinel = stack.enter_context(peers.redis8(folder=str(file.parent), arguments=[str(file), "--sentinel"], appendonly=None))
        yield sentinel


@test("the replies have the shapes of Redis Sentinel's, in RESP2 and RESP3")
def _() -> None:
    def shape(c: Connection, request: str) -> str:
        reply = c.command(*request.split())
        text = re.sub(r"sentinel_tilt_since_seconds:-", "sentinel_tilt_since_seconds:", show(reply, None))
        return text if "SUBSCRIBE" in request else re.sub(r"[0-9a-f]{40}|\d+", "N", text)

    with new_group(cluster_node_timeout=15000) as group, redis_sentinel() as real:
        wait_until(lambda: announced_port(group.nodes[1]), 60, "the port listens")
        for protocol in (3, 2):
            with group.nodes[1].connect_sentinel(protocol) as ours, real.connect(protocol) as theirs:
                wait_until(lambda: protocol == 2 or all_are_up(ours) and all_are_up(theirs), 60, "all instances are known")
                for request in re.split("; |\n", REQUESTS.strip()):
                    equal(shape(ours, request), shape(theirs, request), f"{request} in RESP{protocol}")
                true(b"\r\nredis_mode:sentinel\r\n" in ours.must("INFO", "server"), "INFO does not name the mode")
                true(show(ours.command("SENTINEL", "FAILOVER", "main")).startswith("-ERR The Sentinel port is read-only"), "no refusal")
                equal(ours.must("QUIT"), b"OK")
                true(ours.closed_by_server(60), "QUIT left the connection open")


@test("a replica and a witness announce a failover, and the port is closed while there is no majority")
def _() -> None:
    with new_group(witnesses=1, cluster_node_timeout=6000) as group:     # a port that stands still for most of this closes its clients
        old = group.master()
        new, witness = group.others(old)
        wait_until(lambda: all(announced_port(node) == old.port for node in group.nodes), 60, "all nodes name the master")
        equal([int(replica[b"port"]) for replica in ask(witness, "SENTINEL", "REPLICAS", "main")], [new.port])
        equal({int(peer[b"port"]) for peer in ask(old, "SENTINEL", "SENTINELS", "main")}, {new.sentinel_port, witness.sentinel_port})
        with new.connect_sentinel(2, 60) as first, witness.connect_sentinel(3, 60) as second:
            for c in (first, second):
                c.must("PSUBSCRIBE", "*")
            must(old, "PUBLISH", "+switch-master", "from an application")
            old.kill()
            described = f"slave {old.address} 127.0.0.1 {old.port} @ main 127.0.0.1 {new.port}"
            for c in (first, second):
                equal([event for event in events_until(c, "+sdown " + described) if "sdown" not in event],
                      [f"+switch-master main 127.0.0.1 {old.port} 127.0.0.1 {new.port}", "+slave " + described])
            must(new, "SET", "key", "the announced master serves")
            equal(ask(witness, "SENTINEL", "MASTER", "main")[b"config-epoch"].decode(), new.state()["group_term"])

            witness.kill()
            true(first.closed_by_server(60), "a node without a majority keeps its subscriber")
            with contextlib.suppress(ConnectionRefusedError), new.connect_sentinel():
                raise AssertionError("a node without a majority listens")
        master = group.start()
        wait_until(lambda: all(announced_port(node) == master.port for node in group.nodes), 60, "all ports listen again")
        with witness.connect_sentinel():
            equal(witness.stop(), 0)


@test("a master that was frozen, or whose disk hangs, stops naming itself on its Sentinel port", seconds=240)
def _() -> None:
    group = new_group()
    disks = {node: SickDisk(node, steady=True) for node in group.nodes}
    with group:
        old = group.master()
        wait_until(lambda: announced_port(old), 60, "the port listens")
        with old.connect_sentinel(3) as c:
            old.pause()
            group.master(group.others(old))
            c.send("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main")
            old.resume()
            with contextlib.suppress(*UNREACHABLE):
                true(int(plain(c.read())[1]) != old.port, "the reply is from before the pause")

        old = group.wait_healthy()
        with old.connect() as writer:
            disks[old].hang()
            writer.send("SET", "key", "value")
            new = group.master(group.others(old))

        def is_truthful() -> bool:
            with contextlib.suppress(ConnectionError, ConnectionLost), old.connect_sentinel() as c:       # A timeout fails the test.
                return bool(int(c.must("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main")[1]) == new.port)
            return True
        wait_until(is_truthful, 60, "the port names the new master or is closed")


@test("a client that passed its role check on a master without a term is closed when that node becomes a replica")
def _() -> None:
    with new_group() as group:
        old = group.master()
        for node in group.others(old):
            node.kill()
        wait_until(lambda: "group_master_ended" in old.log_tail(100), 60, "the master has closed its clients")
        with old.connect() as c:
            equal(c.must("ROLE")[0], b"master")
            old.pause()
            for node in group.others(old):
                node.start()
            group.master(group.others(old))
            old.resume()
            group.wait_healthy()
            true(c.closed_by_server(30), "the client stays connected to a replica")


def connect_tls(node: GroupNode, with_certificate: bool = True) -> Connection:
    context = ssl.create_default_context(cafile=node.options["tls_ca_cert_file"])
    context.check_hostname = False
    if with_certificate:
        context.load_cert_chain(node.options["tls_cert_file"], node.options["tls_key_file"])
    c = Connection(node.options["tls_sentinel_port"])
    c.socket = context.wrap_socket(c.socket)
    return c


@test("the TLS port checks certificates and the password, names TLS ports, and follows CONFIG SET")
def _() -> None:
    group = new_group(sentinel_password="first", requirepass="data", cluster_node_timeout=15000, **certificate())
    for node in group.nodes:
        node.options.update(tls_port=free_port(), tls_sentinel_port=free_port())
    with group:
        old, (new, node) = group.master(), group.replicas()
        wait_until(lambda: announced_port(node) == old.port, 60, "the plain port names the plain port")
        with contextlib.suppress(*UNREACHABLE), connect_tls(node, with_certificate=False) as c:
            raise AssertionError(f"a client without a certificate got {c.command('PING')}")
        with connect_tls(node) as c:
            equal([show(c.command(*words)).split()[0] for words in (["ROLE"], ["AUTH", "data"], ["AUTH", "first"])],
                  ["-NOAUTH", "-WRONGPASS", "+OK"])
            equal({len(plain(reply)) for reply in c.pipeline([["SENTINEL", "REPLICAS", "main"]] * 1000)}, {2})
            c.must("SUBSCRIBE", "+switch-master")
            changed = certificate(sentinel_password="second")
            must(node, "CONFIG", "SET", *[word for name, value in changed.items() for word in (name.replace("_", "-"), value)])
            node.options.update(changed)
            group.fail_over(new)
            equal(plain(c.read())[2].decode(), f"main 127.0.0.1 {old.options['tls_port']} 127.0.0.1 {new.options['tls_port']}")
        with connect_tls(node) as c:
            equal([c.command("AUTH", password)[0] for password in ("first", "second")], ["-", "+"])
            equal(int(c.must("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main")[1]), new.options["tls_port"])


@test("protected mode keeps other machines off the Sentinel port until one of the two passwords is set")
def _() -> None:
    with Network(1) as network, network.spaces[0].inside(), new_group(bind=["127.0.0.1", "10.99.0.1"], cluster_node_timeout=15000) as group:
        node = group.replicas()[0]
        wait_until(lambda: announced_port(node), 60, "the port serves the loopback")
        with Connection(node.sentinel_port, "10.99.0.1") as c:
            true(show(c.read()).startswith("-DENIED Redis is running in protected mode"), "no refusal")
        for directives, reply in ((["sentinel-password", "x"], "-NOAUTH"), (["sentinel-password", "", "requirepass", "x"], "+PONG")):
            must(node, "CONFIG", "SET", *directives)
            with Connection(node.sentinel_port, "10.99.0.1") as c:
                equal(show(c.command("PING")).split()[0], reply)


@test("the limits on connections, unread replies, buffers and idle time hold, and spare a subscriber")
def _() -> None:
    with new_group(cluster_node_timeout=15000) as group, contextlib.ExitStack() as stack:
        node = group.replicas()[0]
        wait_until(lambda: announced_port(node), 60, "the port listens")
        admin, subscriber = stack.enter_context(node.connect()), stack.enter_context(node.connect_sentinel(3))
        subscriber.must("SUBSCRIBE", "+switch-master")

        def connections() -> int:
            return int(re.findall(rb"connected_clients:(\d+)", subscriber.must("INFO", "clients"))[0])

        with node.connect_sentinel() as c:
            requests = encode(["PING", "x" * 1000])
            for _ in range(100_000):
                if not select.select([], [c.socket], [], 1)[1]:
                    break
                c.send_raw(requests)
            else:
                raise AssertionError("the server read 100 MB from a client that reads nothing")
            equal(connections(), 2)
        wait_until(lambda: connections() == 1, 60, "the connection is gone")

        with contextlib.ExitStack() as many:
            for _ in range(500):
                c = many.enter_context(node.connect_sentinel())
                with contextlib.suppress(*UNREACHABLE):
                    c.command("SUBSCRIBE", *[f"{number:0240}" for number in range(64)])
                    c.send_raw(b"x" * 16000)
            wait_until(lambda: 100 < connections() < 480, 60, "some of the connections with large buffers are closed")
        wait_until(lambda: connections() == 1, 60, "the connections are gone")

        true("lists every replica" in show(admin.command("CONFIG", "SET", "replica-announced", "no")), "a directive is silently ignored")
        admin.must("CONFIG", "SET", "maxclients", 10)
        idle = [stack.enter_context(node.connect_sentinel(3)) for _ in range(9)]
        with node.connect_sentinel() as c:
            equal(show(c.read()), "-ERR max number of clients reached")
        must(node, "CONFIG", "SET", "timeout", 1)           # The data port still accepts a connection.
        true(all(c.closed_by_server(60) for c in idle), "idle connections stay open")
        equal(connections(), 1)
