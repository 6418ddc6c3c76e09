"""Settings and the files around the process, as compose files, manifests, init scripts and logrotate have them."""
import hashlib
import os
import socket
import subprocess

from harness.resp import show
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until


class FromFile(Server):
    """A server whose file is the test's own text; {port} and {folder} are put in."""

    def __init__(self, text, name="node.conf", extra=(), **more):
        super().__init__(**more)
        self.extra = list(extra)
        self.path = os.path.join(self.folder, name)
        with open(self.path, "w") as f:
            f.write(text.replace("{port}", str(self.port)).replace("{folder}", self.folder))

    def command_line(self):
        return [self.binary, self.path] + self.extra


BASE = "port {port}\nbind 127.0.0.1\ndir {folder}\n"


def refused(server, *words):
    """The server does not start; its last words name the cause."""
    try:
        server.spawn()
        true(server.wait_end(60) != 0, "it ended with 0")
        text = server.log_tail()
        for word in words:
            true(word in text, f"{word!r} is not in:\n{text}")
    finally:
        server.__exit__()


@test("cluster-config-file may be a path, and its folder is made")
def _():
    if subject_is_redis():
        skip("it does not make the folder")
    for name in ("{folder}/state/nodes.conf", "state/nodes.conf"):
        with FromFile(BASE + f"cluster-enabled yes\ncluster-config-file {name}\n") as server:
            wait_until(lambda: os.path.exists(os.path.join(server.folder, "state", "nodes.conf")), 60, "the file")
            with server.connect() as c:
                mine = c.must("CLUSTER", "MYID")
            server.restart()
            with server.connect() as c:
                equal(c.must("CLUSTER", "MYID"), mine, "the node's name after a restart")


@test("an empty bind listens nowhere: the unix socket only, or no start")
def _():
    refused(FromFile('port {port}\nbind ""\ndir {folder}\n'), "Configured to not listen anywhere")
    server = FromFile('port {port}\nbind ""\ndir {folder}\nunixsocket {folder}/s\n')
    try:
        server.spawn()
        path = os.path.join(server.folder, "s")
        if len(path) > 100:
            skip("the path of the temporary folder is too long for a socket")

        def answers():
            with socket.socket(socket.AF_UNIX) as s:
                try:
                    s.connect(path)
                    s.sendall(b"PING\r\n")
                    return s.recv(100) == b"+PONG\r\n"
                except OSError:
                    return False
        wait_until(answers, 60, "PONG over the socket")
        with socket.socket() as s:
            true(s.connect_ex(("127.0.0.1", server.port)) != 0, "the port is open")
    finally:
        server.__exit__()


@test("TLS that is enabled without a port is refused, not served as plain text")
def _():
    if subject_is_redis():
        skip("it reads no TOML")
    refused(FromFile('port = {port}\nbind = ["127.0.0.1"]\ndir = "{folder}"\n[tls]\nenabled = true\n', "node.toml"), "tls.port")


@test("a bus port that TOML gives as an offset follows a port of the command line")
def _():
    if subject_is_redis():
        skip("it reads no TOML")
    text = 'port = 1\nbind = ["127.0.0.1"]\ndir = "{folder}"\n[cluster]\nenabled = true\nbus_port_offset = 10000\n'
    server = FromFile(text, "node.toml")
    server.extra = ["--port", str(server.port)]
    with server, server.connect() as c:
        equal(c.must("CONFIG", "GET", "cluster-port")[1], str(server.port + 10000).encode())


@test("the log names settings that have no effect, and is silent about a stock file")
def _():
    if subject_is_redis():
        skip("there they have one")
    with FromFile(BASE + "active-expire-effort 7\nio-threads 4\nactiverehashing yes\nlazyfree-lazy-user-del yes\nhz 10\n") as server:
        lines = [line for line in open(server.log_path) if "has no effect" in line]
        equal(len(lines), 2, "".join(lines))
        true("active-expire-effort 7" in lines[0] and "io-threads 4" in lines[1], "".join(lines))
        with server.connect() as c:
            c.must("CONFIG", "SET", "active-expire-effort", "8")
        wait_until(lambda: "active-expire-effort 8 has no effect" in open(server.log_path).read(), 30, "the line of CONFIG SET")


@test("the event log goes on under its name after it was rotated away")
def _():
    server = FromFile(BASE + "logfile {folder}/events.log\n")
    path = os.path.join(server.folder, "events.log")
    with server, server.connect() as c:
        for i in (1, 2):
            os.rename(path, f"{path}.{i}")
            c.must("SAVE")
            wait_until(lambda: os.path.exists(path) and "DB saved on disk" in open(path).read(), 30, "a new log")
        os.unlink(path)
        c.must("SAVE")
        wait_until(lambda: os.path.exists(path), 30, "a new log after one was removed")


@test("a second start that fails leaves the first one's pid file alone")
def _():
    with FromFile(BASE + "pidfile {folder}/node.pid\n") as server:
        path = os.path.join(server.folder, "node.pid")
        equal(int(open(path).read()), server.pid)
        other = os.path.join(server.folder, "other")       # another folder, the same port
        os.mkdir(other)
        done = subprocess.run(server.command_line() + ["--dir", other], capture_output=True, timeout=120, cwd=server.folder)
        true(done.returncode != 0, "a second server on the same port")
        equal(int(open(path).read()), server.pid, "after a start that found the port taken")
        equal(server.stop(), 0)
        true(not os.path.exists(path), "a clean end leaves the pid file")


@test("CONFIG REWRITE keeps the mode of the file")
def _():
    with FromFile(BASE + "requirepass secret\n") as server:
        server.password = "secret"
        for mode in (0o600, 0o640, 0o664):
            os.chmod(server.path, mode)
            with server.connect() as c:
                c.must("CONFIG", "SET", "timeout", str(mode))
                c.must("CONFIG", "REWRITE")
            equal(oct(os.stat(server.path).st_mode & 0o7777), oct(mode))
            true(f"timeout {mode}" in open(server.path).read(), "what was rewritten")


class WithNames(Server):
    """A server that finds these lines in /etc/hosts: in a mount namespace of its own, the machine's file is not touched."""

    def __init__(self, names, **options):
        super().__init__(**options)
        self.hosts = os.path.join(self.folder, "hosts")
        with open(self.hosts, "w") as f:
            f.write(names)

    def command_line(self):
        return ["unshare", "--mount", "--propagation", "private", "sh", "-c", f'mount --bind {self.hosts} /etc/hosts && exec "$@"',
                "sh"] + super().command_line()


@test("replicaof tries every address that a name has")
def _():
    if subject_is_redis():
        skip("it tries the first one only")
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode != 0:
        skip("mount namespaces are not permitted here")
    for here in ("127.0.0.3", "127.0.0.4"):                             # whichever is tried first, once it is the wrong one
        with Server(bind=f"127.0.0.1 {here}") as master:
            with WithNames("127.0.0.3 both.example\n127.0.0.4 both.example\n", replicaof=["both.example", str(master.port)]) as replica:
                wait_until(lambda: replica.info("replication").get("master_link_status") == "up", 60, "the link")


@test("a renamed command has its new name for clients and scripts, and its own in the log and for replicas")
def _():
    refused(FromFile(BASE + "rename-command GET set\n"), "command name already exists")
    renamed = ["SET", "s3t", "CONFIG", "admin-config", "LPUSH", "lp", "FLUSHALL", ""]
    words = [w for i in range(0, len(renamed), 2) for w in ("--rename-command", renamed[i], renamed[i + 1])]
    with Server(arguments=words) as master, Server(replicaof=["127.0.0.1", str(master.port)]) as replica:
        with master.connect() as c:
            equal(show(c.command("S3T", "a", "1")), "+OK")
            equal(show(c.command("SET", "a", "2"))[:23], "-ERR unknown command 'S")
            equal(show(c.command("FLUSHALL"))[:20], "-ERR unknown command")
            equal(show(c.command("lp", "l", "x")), ":1")
            for each in (("MULTI",), ("s3t", "b", "1"), ("lp", "l", "y")):
                c.must(*each)
            equal(len(c.must("EXEC")), 2)
            equal(show(c.command("EVAL", "return redis.call('s3t', KEYS[1], '7')", "1", "c")), "+OK")
            true(show(c.command("EVAL", "return redis.call('set', KEYS[1], '8')", "1", "c")).startswith("-ERR Unknown"), "in a script")
            equal(c.must("admin-config", "GET", "timeout"), [b"timeout", b"0"])
        with replica.connect() as r:
            wait_until(lambda: r.must("MGET", "a", "b", "c") == [b"1", b"1", b"7"], 60, "what the replica has")
            equal(r.must("LRANGE", "l", "0", "-1"), [b"y", b"x"])
        if subject_is_redis():
            skip("its append-only file has the new names, and cannot be read without them")
        master.arguments = []
        master.restart(kill=True)
        with master.connect() as c:
            equal(c.must("MGET", "a", "b", "c"), [b"1", b"1", b"7"])
            equal(c.must("LRANGE", "l", "0", "-1"), [b"y", b"x"])
            equal(show(c.command("s3t", "a", "1"))[:20], "-ERR unknown command")


@test("the default user's line that a Redis writes into its file changes nothing")
def _():
    sum_of_secret = hashlib.sha256(b"secret").hexdigest()
    for lines in ("user default on nopass ~* &* +@all\n", "user default on nopass sanitize-payload ~* &* +@all\n",
                  f"requirepass secret\nuser default on #{sum_of_secret} ~* &* +@all\n"):
        server = FromFile(BASE + lines)
        server.password = "secret" if "secret" in lines else None
        with server, server.connect() as c:
            equal(c.must("SET", "a", "1"), b"OK", lines)


@test("connections to the master and to other nodes leave from bind-source-addr")
def _():
    with Server() as master, Server(replicaof=["127.0.0.1", str(master.port)], bind_source_addr="127.0.0.7") as replica:
        wait_until(lambda: replica.info("replication").get("master_link_status") == "up", 60, "the link")
        with master.connect() as c:
            true(b"addr=127.0.0.7:" in c.must("CLIENT", "LIST"), "where the replica comes from")
    with Server(cluster=True) as first, Server(cluster=True, bind_source_addr="127.0.0.7") as second, second.connect() as c:
        c.must("CLUSTER", "MEET", "127.0.0.1", first.port)
        with first.connect() as other:
            wait_until(lambda: len(other.must("CLUSTER", "NODES").splitlines()) == 2, 60, "the second node")
            if not subject_is_redis():          # a node is known by the address that its links come from
                true(b"127.0.0.7:" in other.must("CLUSTER", "NODES"), other.must("CLUSTER", "NODES").decode())


@test("a master that accepts and says nothing is given up after repl-timeout, and tried again")
def _():
    if subject_is_redis():
        skip("it has no master_link_last_error")
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        silent.listen(8)
        with Server(replicaof=["127.0.0.1", str(silent.getsockname()[1])], repl_timeout="1") as replica:
            for _ in range(2):
                silent.settimeout(120)
                other, _ = silent.accept()
                with other:
                    other.settimeout(120)
                    while other.recv(4096):             # its PING, then the end
                        pass
            wait_until(lambda: "repl-timeout" in replica.info("replication").get("master_link_last_error", ""), 60, "the reason")
