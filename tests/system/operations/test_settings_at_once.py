"""CONFIG SET is in force as soon as it has replied OK, also during loading. When it is refused, it has changed nothing."""
import pathlib
import socket
import ssl

from harness.certificates import certificate
from harness.on_disk import need_cairn
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, encode
from harness.runner import equal, test, true
from harness.server import Server, free_port, must, temporary_folder, wait_until
from harness.snapshots import Repository


def refuse(c: Connection, *changes: object) -> None:
    """Sends the changes together with each of several that fail."""
    with socket.create_server(("127.0.0.1", 0)) as busy:
        for failing in (("port", busy.getsockname()[1]), ("appendonly", "no"), ("maxclients", 2_000_000_000)):
            equal(c.command("CONFIG", "SET", *changes, *failing)[0], "-", failing[0])


@test("a refused CONFIG SET keeps the password of the default user, all keys, and asynchronous replication")
def _() -> None:
    need_cairn()
    with Server(maxmemory_policy="allkeys-lru", maxdata="1gb") as node, node.connect() as c:
        c.pipeline([("SET", i, "x" * 100) for i in range(2000)])
        for _ in range(30):
            refuse(c, "maxdata", 1000)
        equal(c.must("DBSIZE"), 2000)
        refuse(c, "sync-replication", "yes")
        equal(node.info("replication")["sync_state"], "off")
        c.must("ACL", "SETUSER", "default", ">secret")
        users = c.must("ACL", "LIST")
        refuse(c, "requirepass", "new")
        equal(c.must("ACL", "LIST"), users)


@test("setting requirepass to the value that it has keeps the passwords of the default user, and never leaves it without one")
def _() -> None:
    need_cairn()
    with Server() as node, node.connect() as c:
        for password in ("", "first"):
            c.must("CONFIG", "SET", "requirepass", password)
            c.must("ACL", "SETUSER", "default", ">second")
            users = c.must("ACL", "LIST")
            c.must("CONFIG", "SET", "requirepass", password)
            equal(c.must("ACL", "LIST"), users)
        c.must("ACL", "SETUSER", "default", "nopass")
        c.must("CONFIG", "SET", "requirepass", "first")
        equal([c.command("AUTH", password)[0] for password in ("second", "first")], ["-", "+"])


@test("cluster directives that are set during loading apply when it ends")
def _() -> None:
    def try_to_connect() -> Connection | None:
        try:
            return node.dial()
        except ConnectionRefusedError:
            return None

    need_cairn()
    source = pathlib.Path(temporary_folder(), "source.aof")
    for count in (100_000, 1_000_000, 5_000_000):       # until loading takes long enough
        source.write_bytes(encode(("INCR", "n")) * count)
        node = Server(cluster=True, arguments=["--import", str(source)])
        node.spawn()
        with node:
            with wait_until(try_to_connect, 60, "the port is open", step=0.002) as c:
                named, tls, ping = c.pipeline([("CONFIG", "SET", "cluster-announce-hostname", "new.example"),
                                               ("CONFIG", "SET", "tls-cluster", "yes"), ("PING",)])
            equal([named[0], tls[0]], ["+", "-"])
            node.wait_ready()
            wait_until(lambda: b"new.example" in must(node, "CLUSTER", "NODES"), 30, "the name is announced")
        if ping[1].startswith(b"LOADING"):
            return
    true(False, "the node was never seen loading")


@test("the first connection after CONFIG SET tls-auth-clients gets the new setting")
def _() -> None:
    def is_served() -> bool:
        try:
            with client.wrap_socket(socket.create_connection(("127.0.0.1", port), 30)) as connection:
                connection.sendall(b"PING\r\n")
                return connection.recv(99) == b"+PONG\r\n"
        except OSError:
            return False

    port, client = free_port(), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname, client.verify_mode = False, ssl.CERT_NONE
    with Server(tls_port=port, **certificate()) as node:
        for value in ("no", "yes") * 5:
            must(node, "CONFIG", "SET", "tls-auth-clients", value)
            equal(is_served(), value == "no", value)


@test("a new archive-repository is tried without waiting for archive-interval")
def _() -> None:
    repository = Repository()
    with Server(archive_interval=86400) as node:
        repository.backup(node)
        for works in (False, True, False):
            must(node, "CONFIG", "SET", "archive-repository", repository.path if works else f"{repository.path}/missing")
            wait_until(lambda: (node.info("archive")["archive_last_error"] == "") == works, 30, "the repository is tried")


@test("min-replicas-to-write follows a new min-replicas-max-lag and a lost replica without delay")
def _() -> None:
    with Server(min_replicas_to_write=1, min_replicas_max_lag=1, repl_timeout=600) as master, Server() as replica, master.connect() as c:
        follow(replica, master)
        wait_until(lambda: c.command("SET", "k", 1)[0] == "+", 30, "the replica counts")
        replica.pause()
        wait_until(lambda: c.command("SET", "k", 1)[0] == "-", 30, "the replica lags")
        for lag, kind in ((600, "+"), (1, "-"), (600, "+")):
            equal(c.pipeline([("CONFIG", "SET", "min-replicas-max-lag", lag), ("SET", "k", 1)])[1][0], kind, f"with {lag} seconds")
        replica.kill()
        wait_until(lambda: b"connected_slaves:0" in c.must("INFO", "replication"), 30, "the replica is gone", step=0.001)
        equal(c.command("SET", "k", 1), ("-", b"NOREPLICAS Not enough good replicas to write."))


@test("a promoted replica that has more than its maxdata refuses the first write")
def _() -> None:
    need_cairn()
    with Server() as master, Server(maxdata="1mb") as replica:
        follow(replica, master)
        must(master, "SET", "large", "x" * 3_000_000)
        wait_caught_up(replica, master)
        wait_until(lambda: replica.info("cairn")["data_weighed"] == "1", 30, "the keys are measured")
        with replica.connect() as c:
            c.pipeline([("MULTI",), ("GET", "k"), ("EXEC",)])
            c.must("REPLICAOF", "NO", "ONE")
            equal(c.command("SET", "k", 1)[1][:3], b"OOM")


@test("a library that is too large after a restart says so, and works again when maxmemory is raised")
def _() -> None:
    need_cairn()
    code = "#!lua name=large\nlocal s = 'x' for i = 1, 26 do s = s .. s end redis.register_function('size', function() return #s end)"
    source = pathlib.Path(temporary_folder(), "source.aof")     # an import is not subject to the time limit of FUNCTION LOAD
    source.write_bytes(encode(("FUNCTION", "LOAD", code)))
    with Server(maxmemory="128mb", workers=1, arguments=["--import", str(source)]) as node, node.restart(kill=True).connect() as c:
        true(b"not enough memory" in c.command("FCALL", "size", 0)[1], "the error names the cause")
        c.must("CONFIG", "SET", "maxmemory", "2gb")
        equal(c.must("FCALL", "size", 0), 1 << 26)
