"""
Synchronous replication as a client sees it: which output waits for a commit, and what happens when the commit never comes.

A replica is stopped with SIGSTOP, and the time limits are long, so the master keeps waiting for it. No test sleeps to find out that a reply
is held: it waits until INFO counts the connection as held, and then looks whether any byte has arrived.
"""
import base64
import contextlib
import http.client as http_client
import select
import socket
import ssl
from typing import Any, Iterator, Sequence

from harness import http
from harness.certificates import certificate
from harness.cluster import Cluster
from harness.in_sync import field, wait_field, wait_in_sync
from harness.one_shard import make_shard
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, ConnectionLost, encode, plain
from harness.runner import equal, skip, test, true
from harness.server import PATIENCE, Server, free_port, subject_is_redis, wait_until

Words = Sequence[Any]

FOREVER_MS = 3600000
OPTIONS = {"sync_replication": "yes", "sync_replica_timeout": FOREVER_MS, "cluster_node_timeout": FOREVER_MS, "repl_timeout": 3600,
           "enable_debug_command": "yes"}
STALLED = ("-", b"NOREPLICAS Not enough in-sync copies")
LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"


def figure(server: Server, name: str) -> int:
    return int(field(server, name))


@contextlib.contextmanager
def shard(replicas: int = 1, **master_options: Any) -> Iterator[list[Server]]:
    """A master outside a cluster, and its replicas."""
    if subject_is_redis():
        skip("Redis has no synchronous replication")
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(Server(**{**OPTIONS, **master_options}))]
        for _ in range(replicas):
            nodes.append(stack.enter_context(Server(**OPTIONS)))
            follow(nodes[-1], nodes[0])
        wait_in_sync(*nodes)
        yield nodes


def is_silent(c: Connection) -> bool:
    if isinstance(c.socket, ssl.SSLSocket):     # session tickets make the socket readable too
        c.socket.setblocking(False)
        try:
            c.socket.recv(1)
        except ssl.SSLWantReadError:
            return True
        finally:
            c.socket.settimeout(PATIENCE)
        return False
    return c.at == len(c.buffer) and not select.select([c.socket], [], [], 0)[0]


def closes_without_a_reply(c: Connection) -> None:
    try:
        reply = c.read()
    except ConnectionLost:
        return
    raise AssertionError(f"the connection got {reply!r}")


class Clients:
    """Connections to one server whose output is expected to be held, each with the replies that it gets in the end."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.stack = contextlib.ExitStack()
        self.held: dict[str, tuple[Connection, Sequence[Any]]] = {}

    def __enter__(self) -> "Clients":
        return self

    def __exit__(self, *_: object) -> None:
        self.stack.close()

    def connect(self, *commands: Words, protocol: int = 2) -> Connection:
        c = self.stack.enter_context(self.server.connect(protocol, timeout=PATIENCE))
        for words in commands:
            c.must(*words)
        return c

    def expect(self, what: str, c: Connection, *replies: Any) -> None:
        self.held[what] = (c, replies)

    def send(self, what: str, words: Words, reply: Any, c: Connection | None = None) -> Connection:
        """Returns when the command has run, and its reply is held."""
        c = c or self.connect()
        c.send(*words)
        self.expect(what, c, reply)
        self.check_held()
        return c

    def check_held(self, others: int = 0) -> None:
        def all_held() -> bool:
            counted = figure(self.server, "sync_held_clients")
            equal([what for what, (c, _) in self.held.items() if not is_silent(c)], [], "output that did not wait")
            return counted == len(self.held) + others
        wait_until(all_held, 60, f"{', '.join(self.held)} are held", 0.005)

    def check_released(self) -> None:
        for what, (c, replies) in self.held.items():
            equal([plain(c.read()) for _ in replies], list(replies), what)
        self.held.clear()
        wait_until(lambda: figure(self.server, "sync_held_clients") == 0, 60, "no client is held")


def every_reply_waits(io_engine: str) -> None:
    with shard(io_engine=io_engine, maxmemory="64mb") as (master, replica), Clients(master) as clients:
        large = b"v" * 1000000
        clients.connect(("SET", "cold", "old"), ("SET", "large", large), ("DEBUG", "DRAIN"), ("DEBUG", "EVICT"))
        watcher = clients.connect(("WATCH", "k"), ("MULTI",), ("SET", "never", 1))
        replica.pause()
        clients.send("a write", ("SET", "k", "new"), b"OK")
        clients.send("a read", ("GET", "k"), b"new")
        clients.send("an error", ("LPOP", "k"), ("-", b"WRONGTYPE Operation against a key holding the wrong kind of value"))
        clients.send("a script", ("EVAL", "return redis.call('GET', KEYS[1])", 1, "k"), b"new")
        clients.send("EXEC", ("EXEC",), [b"new"], clients.connect(("MULTI",), ("GET", "k")))
        clients.send("EXEC that WATCH aborts", ("EXEC",), None, watcher)
        clients.send("KEYS", ("KEYS", "k"), [b"k"])
        clients.send("SCAN", ("SCAN", 0, "MATCH", "k", "COUNT", 100000), [b"0", [b"k"]])
        clients.send("DBSIZE", ("DBSIZE",), 3)
        clients.send("a read from the disk", ("GET", "cold"), b"old")
        clients.send("a spooled reply", ("MGET", *["large"] * 40), [large] * 40)
        true(int(master.info()["spooled_buffers"]) > 0, "the large reply is spooled")
        clients.send("FUNCTION LOAD", ("FUNCTION", "LOAD", LIBRARY), b"lib")
        clients.send("FUNCTION LIST", ("FUNCTION", "LIST", "LIBRARYNAME", "none"), [])
        clients.send("the timeout of a blocked client", ("BLPOP", "empty", 0.001), None)
        clients.send("FLUSHALL", ("FLUSHALL",), b"OK")
        replica.resume()
        clients.check_released()
        equal(figure(master, "sync_unknown_outcomes"), 0)
        true(figure(master, "sync_commit_usec") > 0, "the wait is measured")


@test("every reply that shows data waits until the replica has synced the log, with epoll")
def _() -> None:
    every_reply_waits("epoll")


@test("every reply that shows data waits until the replica has synced the log, with io_uring where the kernel has it")
def _() -> None:
    every_reply_waits("auto")


@test("wake-ups, keyspace events, invalidations and published messages wait for the commit")
def _() -> None:
    with shard(notify_keyspace_events="KEA") as (master, replica), Clients(master) as clients:
        events = clients.connect(("SUBSCRIBE", "__keyspace@0__:list"))
        news = clients.connect(("SUBSCRIBE", "news"))
        cache = clients.connect(("CLIENT", "TRACKING", "ON"), ("GET", "cached"), protocol=3)
        blocked = clients.connect()
        blocked.send("BLPOP", "list", 0)
        wait_until(lambda: master.info("clients")["blocked_clients"] == "1", 60, "the client is blocked")
        replica.pause()
        clients.expect("a wake-up", blocked, [b"list", b"job"])
        clients.expect("an event", events, [b"message", b"__keyspace@0__:list", b"rpush"])
        clients.send("RPUSH", ("RPUSH", "list", "job"), 1)
        clients.expect("an invalidation", cache, [b"invalidate", [b"cached"]])
        clients.send("SET", ("SET", "cached", 1), b"OK")
        clients.expect("a message", news, [b"message", b"news", b"done"])
        clients.send("PUBLISH", ("PUBLISH", "news", "done"), 1)
        replica.resume()
        clients.check_released()


@test("replies over TLS and to the console's key browser wait for the commit")
def _() -> None:
    port = free_port()
    tls = certificate(tls_port=port, tls_auth_clients="no")
    with shard(**tls, **http.with_port()) as (master, replica), Clients(master) as clients, Connection(port, timeout=PATIENCE) as secure:
        context = ssl.create_default_context(cafile=tls["tls_ca_cert_file"])
        context.check_hostname = False          # the certificate has a common name only
        secure.socket = context.wrap_socket(secure.socket)

        def browse(timeout_ms: int) -> tuple[int, bytes]:
            with contextlib.closing(http_client.HTTPConnection("127.0.0.1", master.options["metrics_port"], timeout=PATIENCE)) as c:
                c.request("POST", f"/console/commands?timeout_ms={timeout_ms}", encode(("GET", "k")),
                          {"Content-Type": "application/x-resp", "Authorization": "Basic " + base64.b64encode(b"default:").decode()})
                answer = c.getresponse()
                return answer.status, answer.read()

        replica.pause()
        clients.send("a write over TLS", ("SET", "k", "new"), b"OK", secure)
        equal(browse(300)[0], 504)
        replica.resume()
        clients.check_released()
        wait_until(lambda: browse(8000) == (200, b"$3\r\nnew\r\n"), 60, "the key browser shows the value")


@test("commands without data are answered while the shard waits, unless earlier output of their connection is held")
def _() -> None:
    with shard() as (master, replica), Clients(master) as clients:
        replica.pause()
        mixed = clients.connect()
        mixed.send_raw(b"".join(map(encode, [("PING",), ("SET", "k", 1), ("ECHO", "after"), ("WAIT", 1, 0), ("WAITAOF", 1, 1, 0)])))
        equal(mixed.read(), ("+", b"PONG"))
        clients.expect("a pipeline", mixed, b"OK", b"after", 1, [1, 1])
        quiet = clients.connect()
        quiet.send_raw(encode(("CLIENT", "REPLY", "SKIP")) + encode(("SET", "quiet", 1)))
        clients.expect("a write without a reply", quiet)
        clients.check_held()
        clients.send("a write without a reply", ("PING",), b"PONG", quiet)
        clients.connect(("PING",), ("INFO",), ("CONFIG", "SET", "maxclients", 900), ("CLIENT", "LIST"), ("HELLO", 3), ("ROLE",),
                        ("SELECT", 1), ("ACL", "WHOAMI"), ("SLOWLOG", "GET"), ("REPLCONF", "listening-port", 1), ("WAIT", 0, 0),
                        ("MULTI",), ("PING",), ("EXEC",), ("MULTI",), ("SET", "queued", 1), ("DISCARD",), ("SUBSCRIBE", "news"))
        clients.check_held()
        replica.resume()
        clients.check_released()


@test("a master whose lease has run out holds reads, although everything is committed")
def _() -> None:
    with shard(repl_ping_replica_period=3600) as (master, replica), Clients(master) as clients:
        reader = clients.connect(("SET", "k", "v"))
        replica.pause()

        def read_is_held() -> bool:
            reader.send("GET", "k")
            wait_until(lambda: not is_silent(reader) or figure(master, "sync_held_clients") == 1, 60, "the read has run", 0.005)
            return is_silent(reader) or not reader.read()

        wait_until(read_is_held, 60, "the lease runs out")
        info = master.info("replication")
        equal(info["sync_commit_offset"], info["master_repl_offset"])
        clients.expect("a read", reader, b"v")
        clients.check_held()
        replica.resume()
        clients.check_released()


@test("a connection stops executing its pipeline when a megabyte of its replies waits for a commit")
def _() -> None:
    with shard() as (master, replica), Clients(master) as clients:
        value = b"v" * 100000
        c = clients.connect(("SET", "k", value))
        replica.pause()
        clients.send("a write", ("SET", "other", 1), b"OK")
        c.send_raw(encode(("GET", "k")) * 150)
        clients.expect("a pipeline", c, *[value] * 150)
        for _ in range(20):                     # turns of the worker in which it could go on
            clients.check_held()
        calls = int(master.info("commandstats")["cmdstat_get"].split(",")[0].split("=")[1])
        true(calls < 100, f"{calls} reads were executed")
        replica.resume()
        clients.check_released()


@test("a replica holds a read of a write that another member has not synced")
def _() -> None:
    with shard(replicas=2) as (master, replica, slow), Clients(master) as writers, Clients(replica) as readers:
        slow.pause()
        writers.send("a write", ("SET", "k", "new"), b"OK")
        wait_until(lambda: "db0" in replica.info("keyspace"), 60, "the replica has the write")
        readers.send("a read", ("GET", "k"), b"new")
        slow.resume()
        writers.check_released()
        readers.check_released()


@test("a replica that is no member serves reads after a write that no client of the master waits for")
def _() -> None:
    if subject_is_redis():
        skip("Redis has no synchronous replication")
    with Cluster(count=2, create=False, **{**OPTIONS, "cluster_node_timeout": 120000}, appendfsync="no",
                 cluster_replica_no_failover="yes") as cluster:
        master, replica = cluster.nodes
        make_shard(cluster, lambda _: wait_field(master, "sync_members", 1))
        with Clients(master) as writers, Clients(replica) as readers:
            writer, reader = writers.connect(), readers.connect(("READONLY",))
            wait_until(lambda: writer.command("SET", "k", "v", "PX", 300)[0] == "+", 60, "the master has its term")
            wait_until(lambda: master.info("stats")["expired_keys"] == "1", 60, "the key expires")
            wait_caught_up(replica, master)
            wait_until(lambda: reader.command("GET", "k") == ("$", None), 60, "the replica answers")
            equal(figure(master, "sync_members"), 1)


@test("a replica that loses its master closes held reads, and refuses new ones while its log may not be committed")
def _() -> None:
    with shard(replicas=2) as (master, replica, slow), Clients(master) as writers, Clients(replica) as readers:
        slow.pause()
        writers.send("a write", ("SET", "k", "new"), b"OK")
        wait_until(lambda: "db0" in replica.info("keyspace"), 60, "the replica has the write")
        reader = readers.send("a read", ("GET", "k"), None)
        master.kill()
        closes_without_a_reply(reader)
        equal(readers.connect(("PING",)).command("GET", "k")[1].split()[0], b"MASTERDOWN")


@test("the end of a term closes the connections with held output, and only those")
def _() -> None:
    with shard() as (master, replica), Clients(master) as clients:
        idle = clients.connect(("SET", "before", 1))
        news = clients.connect(("SUBSCRIBE", "news"))
        replica.pause()
        clients.send("a write", ("SET", "k", 1), None)
        clients.expect("a message", news)
        clients.send("PUBLISH", ("PUBLISH", "news", "done"), None)
        idle.must("REPLICAOF", "127.0.0.1", replica.port)
        for c, _ in clients.held.values():
            closes_without_a_reply(c)
        equal(idle.must("PING"), b"PONG")
        wait_until(lambda: figure(master, "sync_held_clients") == 0, 60, "no client is held")
        equal(figure(master, "sync_unknown_outcomes"), 3)


@test("a connection whose reply is held for two node timeouts is closed")
def _() -> None:
    with shard() as (master, replica), Clients(master) as clients:
        replica.pause()
        writer = clients.send("a write", ("SET", "k", 1), None)
        clients.connect(("CONFIG", "SET", "cluster-node-timeout", 200, "sync-replica-timeout", 100))
        closes_without_a_reply(writer)
        equal((figure(master, "sync_unknown_outcomes"), figure(master, "sync_held_clients")), (1, 0))


@test("a stalled shard refuses commands, transactions and scripts without executing any part of them")
def _() -> None:
    with shard(sync_min_copies=2) as (master, replica), Clients(master) as clients:
        c = clients.connect(("SET", "n", 1))
        queued = clients.connect(("MULTI",), ("INCR", "n"), ("INCR", "n"))
        blocked = clients.connect()
        blocked.send("BLPOP", "list", 0)
        wait_until(lambda: master.info("clients")["blocked_clients"] == "1", 60, "the client is blocked")
        replica.pause()
        c.must("CONFIG", "SET", "sync-replica-timeout", 100)
        wait_field(master, "sync_state", "stalled")
        for words in (("INCR", "n"), ("GET", "n"), ("KEYS", "*"), ("FLUSHALL",), ("PUBLISH", "news", 1),
                      ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "n")):
            equal(c.command(*words), STALLED, words[0])
        equal(queued.command("EXEC"), ("-", b"EXECABORT Transaction discarded because of: " + STALLED[1]))
        waiter = next(line for line in c.must("CLIENT", "LIST").split(b"\n") if b"cmd=blpop" in line)
        equal(c.must("CLIENT", "UNBLOCK", waiter.split()[0][3:], "TIMEOUT"), 1)
        equal(blocked.read(), STALLED)
        c.must("CONFIG", "SET", "sync-replica-timeout", FOREVER_MS)
        replica.resume()
        wait_until(lambda: c.command("GET", "n") != STALLED, 60, "the shard commits again")
        equal(c.must("GET", "n"), b"1")


@test("a master that stops does not send the replies that are not committed")
def _() -> None:
    with shard(shutdown_timeout=0) as (master, replica), Clients(master) as clients:
        replica.pause()
        writer = clients.send("a write", ("SET", "k", 1), None)
        reader = clients.send("a read", ("GET", "k"), None)
        reader.socket.shutdown(socket.SHUT_WR)
        equal(master.stop(), 0)
        closes_without_a_reply(writer)
        closes_without_a_reply(reader)


@test("in a cluster, ASK and messages to other nodes wait for the commit, but MOVED and messages from other nodes do not")
def _() -> None:
    if subject_is_redis():
        skip("Redis has no synchronous replication")
    with Cluster(count=6, replicas=1, **{**OPTIONS, "cluster_node_timeout": 120000, "sync_replication": "no"}) as cluster:
        master, other = cluster.nodes[:2]       # the other shard stays asynchronous, so that single keys can move to it
        replica = wait_until(lambda: next((n for n in cluster.nodes if field(n, "master_port") == str(master.port)), None))
        with master.connect() as c:
            c.must("CONFIG", "SET", "sync-replication", "yes")
        wait_in_sync(master, replica)
        mine, theirs = cluster.tags_of(master)[0], cluster.tags_of(other)[0]
        with Clients(master) as clients, Clients(other) as far:
            near, remote = clients.connect(("SUBSCRIBE", "from-other")), far.connect(("SUBSCRIBE", "from-master"))
            slot = clients.connect(("SET", mine, 1)).must("CLUSTER", "KEYSLOT", mine)
            far.connect(("CLUSTER", "SETSLOT", slot, "IMPORTING", cluster.id_of(master)))
            clients.connect(("CLUSTER", "SETSLOT", slot, "MIGRATING", cluster.id_of(other)))
            replica.pause()
            clients.send("a write", ("DEL", mine), 1)
            clients.send("ASK", ("GET", mine), ("-", f"ASK {slot} {other.address}".encode()))
            clients.send("PUBLISH", ("PUBLISH", "from-master", "done"), 0)
            equal(clients.connect().command("GET", theirs)[1].split()[0], b"MOVED")
            far.connect(("PUBLISH", "from-other", "hello"))
            equal(plain(near.read()), [b"message", b"from-other", b"hello"])
            true(is_silent(remote), "the other node has not got the message")
            replica.resume()
            clients.check_released()
            equal(plain(remote.read()), [b"message", b"from-master", b"done"])


@test("MIGRATE sends a value only after it is committed")
def _() -> None:
    with shard() as (master, replica), Server() as target, master.connect() as writer, master.connect() as c, target.connect() as there:
        request = ("MIGRATE", "127.0.0.1", target.port, "k", 0)
        replica.pause()
        writer.send("SET", "k", "new")
        wait_until(lambda: "db0" in master.info("keyspace"), 30, "the write has run")
        c.send(*request, 200)
        wait_until(lambda: "cmdstat_migrate" in master.info("commandstats"), 30, "MIGRATE has ended")
        equal(there.must("GET", "k"), None)
        replica.resume()
        equal([c.read()[1][:5], c.must(*request, 30000), there.must("GET", "k")], [b"IOERR", b"OK", b"new"])
