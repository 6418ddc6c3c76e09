"""cairn-cluster config and acl change all nodes, save the change, print no secret, and lock nobody out."""
import os
import re
import socket
from pathlib import Path

from harness import manual
from harness.certificates import certificate, cli_words
from harness.cluster import Cluster
from harness.cluster_tool import tool
from harness.group import Group
from harness.one_shard import make_shard
from harness.proxy import Proxy
from harness.runner import equal, skip, test, true
from harness.server import Server, free_port, subject_is_redis, temporary_folder, wait_until
from harness.snapshots import Repository


def needs_cairn() -> None:
    if subject_is_redis():
        skip("about Cairn's tools")


def ask(node: Server, *words: object) -> list[bytes]:
    with node.connect() as c:
        return c.must(*words)


def values(nodes: list[Server], name: str) -> list[str]:
    return [ask(node, "CONFIG", "GET", name)[1].decode() for node in nodes]


def files(nodes: list[Server]) -> list[str]:
    return [Path(node.configuration_file()).read_text() for node in nodes]


def accepts(node: Server, user: str, password: str) -> bool:
    with node.dial() as c:
        return c.command("AUTH", user, password)[0] == "+"


def quietly(*words: object, status: int = 0, stdin: str = "") -> str:
    """Runs the tool, which must print neither a hash nor a password. The passwords of these tests end in "-secret"."""
    text = tool(*words, status=status, stdin=stdin)
    equal(re.findall(r"(?<!cluster)-secret|[0-9a-f]{64}", text), [], text)
    return text


def refused(reason: str, *words: object) -> None:
    text = quietly(*words, status=1)
    true(reason in text and "nothing was changed" in text, text)


@test("config shows differences, sets and saves on all nodes, and changes nothing if a node refuses, cannot save or is down")
def _() -> None:
    needs_cairn()
    with Cluster(2, create=False) as cluster:
        make_shard(cluster, lambda _: None)
        nodes, config = cluster.nodes, ("config", cluster.nodes[0].address)
        equal(tool(*config), "The nodes have the same settings.\n")
        ask(nodes[1], "CONFIG", "SET", "timeout", 500)
        equal(sorted(tool(*config).splitlines()), [f"    0  on {nodes[0].address}", f"    500  on {nodes[1].address}", "timeout differs:"])
        before = files(nodes)
        true("  -> 600" in tool(*config, "set", "timeout", 600, "--simulate"), "the plan")
        equal((values(nodes, "timeout"), files(nodes)), (["0", "500"], before))
        tool(*config, "SET", "Timeout", 500, "slowlog-log-slower-than", -1)
        true(all("timeout 500\n" in text and "slower-than -1\n" in text for text in files(nodes)), "also saved where it was set before")
        equal(tool(*config, "get", "timeou?"), "timeout 500\n")
        for node, zone in zip(nodes, "ab"):
            ask(node, "CONFIG", "SET", "availability-zone", zone)
        refused("its own availability-zone", *config, "set", "availability-zone", "a")

        refused("has no directive", *config, "set", "timeout", 1, "timeuot", 1)
        refused("CONFIG SET failed", *config, "set", "timeout", 1, "appendfsync", "often")
        refused("its own port", *config, "set", "port", free_port())
        refused("its own cluster-announce-ip", *config, "set", "cluster-announce-ip", "127.0.0.1")
        tool(*config, "set", "timeout", status=2)
        true("empty line" in tool(*config, "set", "requirepass", "--file", "-", stdin="\n", status=1), "an unset variable")
        path = nodes[1].configuration_file()
        os.remove(path)
        os.mkdir(path)
        refused(nodes[1].address + ": ERR", *config, "set", "timeout", 1)
        equal(values(nodes, "timeout"), ["500"] * 2)
        true("not saved" in tool(*config, "set", "timeout", 700, "--no-save"), "the result")
        nodes[1].kill()
        refused(nodes[1].address, *config, "set", "timeout", 1)
        true("timeout 700" in tool(*config, "get", "timeout", status=1), "the rest is still shown")


@test("config hides every secret directive, and undoes a setting after which it cannot connect")
def _() -> None:
    needs_cairn()
    secrets = re.findall(r'(?m)^ +S\("([\w-]+)", [^,]+, [^,]*SECRET', manual.text_of("server/conf/directives.c"))
    secrets.remove("sentinel-password")         # only a group has it
    options = certificate(tls_auth_clients="no", cluster_secret="a-long-enough-secret", cluster_secret_accept="another-long-secret")
    with Server(tls_port=free_port(), **options, **{name: "a-secret" for name in secrets}) as node:
        config = ("config", f"127.0.0.1:{node.options['tls_port']}", *cli_words(options)[:3], "-a", "a-secret")
        true("requirepass (hidden)" in quietly(*config, "get", "*"), "the directive is listed")
        refused("no configuration file", *config, "set", "sentinel-password", "b-secret")
        refused("a new connection", *config, "set", "tls-auth-clients", "yes", "--no-save")
        equal(values([node], "tls-auth-clients"), ["no"])


@test("config turns on archiving with one command, which fails if a master cannot archive")
def _() -> None:
    needs_cairn()
    repository = Repository()
    with Cluster(2, create=False) as cluster:
        make_shard(cluster, lambda _: None)
        command = ("config", cluster.nodes[1].address, "set", "archive-repository", repository.path)
        true(cluster.nodes[0].address + " cannot archive" in tool(*command, status=1), "there is no repository yet")
        repository.backup(cluster.nodes[0])
        tool(*command)
        equal(cluster.nodes[0].info("archive")["archive_last_error"], "")
        true(all(repository.path in text for text in files(cluster.nodes)), "the replica has saved it too")


class Cutting(Proxy):
    """Drops the connection in place of a request that has all of these words."""
    words: tuple[bytes, ...] = ()

    def from_client(self, so_far: int, data: bytearray, sink: socket.socket) -> bytearray:
        if self.words and all(word in data for word in self.words):
            sink.shutdown(socket.SHUT_RDWR)
        return data


@test("config changes the only password so that the nodes can log in wherever it is cut off, and the same command finishes the change")
def _() -> None:
    needs_cairn()
    with Cluster(2, create=False) as cluster, Cutting(cluster.nodes[0].port) as one, Cutting(cluster.nodes[1].port) as two:
        make_shard(cluster, lambda _: None)
        nodes, config, old = cluster.nodes, ("config", cluster.nodes[0].address), "first-secret"
        for node, proxy in zip(nodes, (one, two)):
            ask(node, "CONFIG", "SET", "cluster-announce-port", proxy.port)
        wait_until(lambda: f":{two.port}@" in str(ask(nodes[0], "CLUSTER", "NODES")), 60, "the new port is known")
        last = max(one, two, key=lambda proxy: proxy.port)
        refused("set requirepass and masterauth", *config, "set", "requirepass", old)
        refused("would refuse the new login", *config, "set", "masterauth", old)
        for _turn in range(2):
            quietly(*config, "set", "--file", "-", stdin=f"requirepass\r\n{old}\r\nmasterauth\n{old}")
        for number, last.words in enumerate([(b"SETUSER",), (b"SET", b"masterauth"), (b"SET", b"requirepass")]):
            new = f"{number}-secret"
            command = (*config, "-a", old, "set", "requirepass", new, "masterauth", new)
            true("incomplete" in quietly(*command, status=1), "one node was changed")
            for node in nodes:
                node.password = new if accepts(node, "default", new) else old
            true(all(accepts(node, "default", password) for node in nodes for password in values(nodes, "masterauth")), str(last.words))
            last.words = ()
            quietly(*command)
            nodes[1].kill()
            nodes[1].password = new
            nodes[1].start()
            equal([(accepts(node, "default", old), accepts(node, "default", new)) for node in nodes], [(False, True)] * 2)
            old = new
        wait_until(lambda: nodes[1].info("replication")["master_link_status"] == "up", 60, "the replica logs in")


@test("acl creates, copies and deletes users on all nodes, and refuses to lock out the nodes or its own user")
def _() -> None:
    needs_cairn()
    users = Path(temporary_folder(), "users.acl")
    users.write_text("")
    with Cluster(1, create=False) as cluster:
        cluster.add_server(aclfile=users)
        make_shard(cluster, lambda _: None)
        nodes, acl, config = cluster.nodes, ("acl", cluster.nodes[0].address), ("config", cluster.nodes[0].address)
        quietly(*acl, "setuser", "app", "on", ">app-secret", "--simulate")
        true("user app" not in quietly(*acl), "nothing was created")
        quietly(*acl, "setuser", "app", "on >app-secret ~* +@all", "-@dangerous", "-append", "-hset")
        true(all("-@dangerous -append -hset" in text for text in (files(nodes)[0], users.read_text())), "each node has saved it its way")
        refused("Unknown command", *acl, "setuser", "app", "+nonsense")
        refused("password rule", *acl, "setuser", "app", "#no-secret")
        tool(*acl, "setuser", "app", "(~a +get)", status=2)
        true("empty password" in tool(*acl, "setuser", "app", "--file", "-", stdin=">\n", status=2), "an unset variable")

        quietly(*acl, "setuser", "link", "on", ">old-secret", "+@all")
        refused("permission for psync", *config, "set", "masteruser", "app", "masterauth", "app-secret")
        quietly(*config, "set", "masteruser", "link", "masterauth", "old-secret")
        for words in (("setuser", "link", "off"), ("setuser", "link", "resetpass", ">new-secret"), ("deluser", "link")):
            refused("could no longer log in", *acl, *words)
        refused("permission for psync", *acl, "setuser", "link", "-@admin")
        refused("lock you out", *acl, "setuser", "default", "off")
        refused("your own user", *acl, "setuser", "default", "-acl")
        quietly(*acl, "setuser", "link", ">new-secret")
        quietly(*config, "set", "masterauth", "new-secret")
        ask(nodes[0], "ACL", "SETUSER", "link", "<old-secret")
        equal(["warning" in quietly(*acl, "setuser", "link", "<old-secret") for _ in range(2)], [False, True])
        equal([accepts(node, "link", "old-secret") for node in nodes], [False] * 2)

        quietly(*acl, "setuser", "repair", "on", ">repair-secret", "+@all")
        quietly(*config, "set", "cluster-repair-user", "repair", "cluster-repair-auth", "repair-secret")
        refused("self-repair could no longer log in", *acl, "deluser", "repair")

        ask(nodes[0], "ACL", "SETUSER", "app", "(~a +get)")
        ask(nodes[1], "ACL", "SETUSER", "stray")
        equal(re.findall(r"user (\w+) differs", quietly(*acl)), ["app", "stray"])
        wanted = ask(nodes[0], "ACL", "LIST")
        quietly(*acl, "copy")
        equal([ask(node, "ACL", "LIST") for node in nodes], [wanted] * 2)
        for _turn in range(2):
            quietly(*acl, "deluser", "app")
        true("user app" not in files(nodes)[0] + users.read_text(), "the deletion is saved")
        for _turn in range(2):
            quietly(*acl, "setuser", "default", "resetpass", ">admin-secret")
        true("NOAUTH" in tool(*acl, status=1), "the password is needed now")


@test("config and acl reach the master, the replica and the witness of a group")
def _() -> None:
    needs_cairn()
    with Group(3, witnesses=1) as group:
        nodes: list[Server] = list(group.nodes)
        acl, config = ((command, group.replicas()[0].address, "--no-save") for command in ("acl", "config"))
        equal(tool(*config), "The nodes have the same settings.\n")
        quietly(*acl, "setuser", "link", "on", ">old-secret", "+@all")
        wait_until(lambda: all(accepts(node, "link", "old-secret") for node in nodes), 60, "the shared user arrives")
        quietly(*config, "set", "masteruser", "link", "masterauth", "old-secret", "timeout", 600)
        equal(values(nodes, "timeout"), ["600"] * 3)
        quietly(*acl, "setuser", "link", ">new-secret")
        equal([accepts(node, "link", "new-secret") for node in nodes], [True] * 3)
        refused("permission for proxy", *acl, "setuser", "link", "-proxy")
        refused("share the default user", *config, "set", "requirepass", "admin-secret")
