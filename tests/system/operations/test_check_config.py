"""cairn-server --check-config gives the verdict of a start, and both accept what the images of Redis 8 and Valkey write."""
import os
import pathlib
import subprocess

from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, free_port, temporary_folder

# Lines are separated by semicolons. The data folder is FOLDER/data, and does not exist yet.
REFUSED = [
    "user app on +@nosuch", "user app on -ts.add", "user a on;user a off", "aclfile ../bad.acl", "aclfile missing.acl",
    "aclfile ../good.acl;user a on", "rename-command nosuch x", "rename-command get set", "dir FOLDER/good.acl", "dir FOLDER/a/b/c",
    "logfile nowhere/log", "logfile FOLDER", "import FOLDER/missing.rdb", "import FOLDER", "port 0", 'bind ""', "bind 127.0.0.1 127.0.0.1",
    "unixsocket nowhere/s", "unixsocket ../good.acl", "unixsocket " + "s" * 200, "unixsocket s;unixsocketgroup no-such-group",
    "tls-port OTHER", "tls-port OTHER;tls-cert-file ../good.acl;tls-key-file ../good.acl", "metrics-port OWN",
    "metrics-port OTHER;metrics-tls yes", "cluster-enabled yes;tls-cluster yes", "cluster-enabled yes;cluster-port OWN",
    "cluster-enabled yes;cluster-config-file a/b/nodes.conf", "cluster-enabled yes;bind localhost",
    'cluster-enabled yes;cluster-config-file ""', "cluster-enabled yes;cluster-config-file a/", "logfile a/",
    "import FOLDER/good.acl", "import FOLDER/bad.aof",
    "loadmodule other.so", "loadmodule redisbloom.so INITIAL_SIZE", "bf-error-rate 2", "bf-nosuch 1"]
ACCEPTED = [
    "import FOLDER/good.aof",
    "aclfile ../good.acl;logfile FOLDER/data/log.txt;unixsocket s;rename-command get fetch;metrics-port OTHER",
    "cluster-enabled yes;cluster-config-file a/nodes.conf;bind 127.0.0.1 -127.0.0.1", "tls-cert-file missing;tls-cluster yes;pidfile a/b"]


class FromFile(Server):
    """A server that has no settings but those of its file."""

    def __init__(self, lines: str, port: int, other_port: int = 0) -> None:
        super().__init__(folder=temporary_folder(), port=port)
        self.file = pathlib.Path(self.folder, "node.conf")
        text = f"bind 127.0.0.1;metrics-bind 127.0.0.1;port OWN;dir FOLDER/data;{lines};".replace(";", "\n")
        self.file.write_text(text.replace("OWN", str(port)).replace("OTHER", str(other_port)).replace("FOLDER", self.folder))
        pathlib.Path(self.folder, "good.acl").write_text("user app on nopass +get\n")
        pathlib.Path(self.folder, "bad.acl").write_text("user app on nopass +gte\n")
        pathlib.Path(self.folder, "good.aof").write_bytes(b"*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n")
        pathlib.Path(self.folder, "bad.aof").write_text("no commands\n")

    def command_line(self) -> list[str]:
        return [SUBJECT, str(self.file)]

    def check(self) -> int:
        before = sorted(os.listdir(self.folder))
        done = subprocess.run([SUBJECT, "--check-config", self.file], capture_output=True, text=True, timeout=60, check=False)
        equal(sorted(os.listdir(self.folder)), before, "the check leaves nothing behind")
        true(done.returncode == 0 or len(done.stderr) > 50, f"a refusal has a reason: {done}")
        return done.returncode


@test("--check-config refuses the settings that a start refuses")
def _() -> None:
    ports = free_port(), free_port()
    for lines in REFUSED:
        server = FromFile(lines, *ports)
        equal(server.check(), 1, f"the check of {lines}")
        equal(subprocess.run(server.command_line(), capture_output=True, timeout=60, check=False).returncode, 1, f"the start with {lines}")


@test("--check-config accepts the settings that a start accepts, also while that server runs")
def _() -> None:
    for lines in ACCEPTED:
        server = FromFile(lines, free_port(), free_port())
        equal(server.check(), 0, lines)
        with server:
            equal(server.check(), 0, lines)


@test("the lines for the modules of Redis 8 and Valkey cause warnings, set the filter defaults, and survive CONFIG REWRITE")
def _() -> None:
    lines = ["bf-error-rate 0.02", "loadmodule /m//redisbloom.so INITIAL_SIZE 400 ERROR_RATE 0.1", "search-timeout 500",
             'search-ext-load ""', "ts-duplicate-policy block", "json.max-path-limit 128", "bf.bloom-capacity 100",
             *(f"loadmodule /m/{name}.so" for name in "rejson redisearch redistimeseries libjson libvalkey_bloom libsearch".split())]
    with FromFile(";".join(lines), free_port()) as server, server.connect() as c:
        equal([c.must("CONFIG", "GET", name)[1] for name in ("bf-error-rate", "bf-initial-size")], [b"0.02", b"400"])
        equal([server.log_tail(100).count(text) for text in ("loads nothing", "search-* have no effect")], [7, 1])
        c.must("CONFIG", "SET", "bf-initial-size", 100)
        c.must("CONFIG", "REWRITE")
        equal([line for line in lines if line not in server.file.read_text()], [])
        equal(server.check(), 0)
        with server.restart().connect() as again:
            equal(again.must("CONFIG", "GET", "bf-initial-size")[1], b"100")
