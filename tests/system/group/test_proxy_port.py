"""The proxy port of every node leads to the master, gives a client no rights but its own, and closes when the node cannot serve."""
from __future__ import annotations

import contextlib
import os
import socket
import ssl
import subprocess
from typing import Any

from harness.certificates import certificate
from harness.group import UNREACHABLE, Group, GroupNode
from harness.in_sync import ask
from harness.netns import Network
from harness.resp import Connection, encode, show
from harness.runner import equal, test, true
from harness.server import Server, free_port, wait_until
from harness.sick_disk import SickDisk

PATIENT: dict[str, Any] = {"proxy": True, "cluster_node_timeout": 10000}


def figure(node: GroupNode, name: str) -> int:
    return int(node.info("proxy")["proxy_" + name])


def wait_figure(node: GroupNode, name: str, wanted: int) -> None:
    wait_until(lambda: figure(node, name) == wanted, 60, f"proxy_{name} is {wanted}", 0.02)


def wait_blocked(master: GroupNode, count: int) -> None:
    wait_until(lambda: master.info("clients")["blocked_clients"] == str(count), 60, f"{count} blocked clients", 0.02)


def ready(group: Group) -> tuple[GroupNode, GroupNode]:
    """Returns the master and a replica when all proxy ports listen."""
    master = group.wait_healthy()
    for node in group.nodes:
        wait_figure(node, "listening", 1)
    return master, group.replicas()[0]


def is_refused(node: GroupNode) -> bool:
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", node.proxy_port)) != 0


def answer(node: GroupNode, *words: object) -> str:
    """The reply to one command on a new connection to the proxy port, or "" if that fails."""
    with contextlib.suppress(*UNREACHABLE), Connection(node.proxy_port) as c:
        return str(show(c.command(*words)))
    return ""


def fails(c: Connection, code: str, *words: object) -> None:
    kind, text = c.command(*words)
    true(kind == "-" and text.decode().startswith(code), f"{words} answered {text!r}, not {code}")


@test("a client of any proxy port has its own address and only its own rights, and is never local")
def _() -> None:
    with Group(witnesses=1, requirepass="secret", enable_debug_command="local", enable_protected_configs="local", **PATIENT) as group:
        master, replica = ready(group)
        term, witness = int(master.info("group")["group_term"]), group.nodes[2]
        equal(ask(master, "DEBUG", "SLEEP", 0), "OK")
        for node in group.nodes:
            with Connection(node.proxy_port) as c:
                address = b"addr=127.0.0.1:%d " % c.socket.getsockname()[1]
                fails(c, "NOAUTH", "SET", "intruder", 1)
                fails(c, "WRONGPASS", "AUTH", f"user{node.port}", "wrong")
                c.must("AUTH", "secret")
                true(address in c.must("CLIENT", "INFO"), "CLIENT INFO shows the client's address")
                true(address.decode() in str(c.must("ACL", "LOG", 1)), "ACL LOG shows the client's address")
                true(b"tcp_port:%d\r" % master.port in c.must("INFO", "server"), "the master answers")
                fails(c, "ERR PROXY CLIENT needs", "PROXY", "CLIENT", term, "127.0.0.1:1")
                c.must("RESET")
                fails(c, "NOAUTH", "GET", "intruder")
                c.must("AUTH", "secret")
                fails(c, "ERR DEBUG command not allowed", "DEBUG", "SLEEP", 0)
                fails(c, "ERR CONFIG SET failed", "CONFIG", "SET", "dbfilename", "other.rdb")
        with master.connect() as c, replica.connect() as other:
            fails(other, "TRYAGAIN", "PROXY", "CLIENT", term, "127.0.0.1:1")
            fails(c, "TRYAGAIN", "PROXY", "CLIENT", term + 1, "127.0.0.1:1")
            fails(c, "TRYAGAIN", "PROXY", "CLIENT", term, "127.0.0.1:1", "0" * 40)
            for wrong in ("", "name:1", "127.0.0.1", "127.0.0.1:65536", "127.0.0.1:1 user=x", "[:1", "::1:1", "1" * 100):
                fails(c, "ERR The client's address", "PROXY", "CLIENT", term, wrong)
            c.must("ACL", "SETUSER", "node", "on", ">own", "~*", "+@all", "-proxy")
            for password in ("own", "wrong"):       # the first logs in, so a byte that passed would have the node's rights
                equal(ask(witness, "CONFIG", "SET", "masteruser", "node", "masterauth", password), "OK")
                true("MASTERDOWN" in (text := answer(witness, "SET", "intruder", 1)), text)
            true("proxy_failed" in witness.log_tail() and "NOPERM" in witness.log_tail(), witness.log_tail())
            equal((c.must("EXISTS", "intruder"), figure(witness, "connections_failed")), (0, 2))
    with Server() as single:
        equal(ask(single, "PROXY", "CLIENT", 1, "127.0.0.1:1"), "-ERR This instance is not in a replica group")


def check_backpressure(entry: GroupNode, c: Connection) -> None:
    value = os.urandom(1 << 20)
    c.must("SET", "large", value)
    c.send_raw(encode(["GET", "large"]) * 24)
    held = wait_until(lambda: figure(entry, "buffer_bytes"), 60, "the client's socket is full")
    true(held <= 64 << 10, f"{held} bytes are held for one client")
    equal(answer(entry, "PING"), "+PONG")
    true(all(c.read() == ("$", value) for _ in range(24)), "the replies are intact")
    wait_figure(entry, "buffer_bytes", 0)


@test("forwarding has backpressure, and passes on a half-close, a blocked client's departure, a last error and CLIENT KILL")
def _() -> None:
    with Group(**PATIENT) as group:
        master, entry = ready(group)
        with entry.connect_proxy() as c:
            check_backpressure(entry, c)
        true(figure(entry, "request_bytes") > 1 << 20 and figure(entry, "reply_bytes") > 23 << 20, "the bytes are counted")
        with entry.connect_proxy() as c:
            c.send_raw(b"INCR n\r\n" * 3)
            c.socket.shutdown(socket.SHUT_WR)
            equal(c.socket.makefile("rb").read(), b":1\r\n:2\r\n:3\r\n")
        with entry.connect_proxy() as c:
            c.send("BLPOP", "jobs", 0)
            wait_blocked(master, 1)
        wait_blocked(master, 0)
        with entry.connect_proxy() as c:
            c.send_raw(b"*1\r\n$wrong\r\n")
            true(c.read()[1].startswith(b"ERR Protocol error") and c.closed_by_server(60), "the error, and then the end")
        with entry.connect_proxy() as c:
            c.must("PING")
            equal(ask(master, "CLIENT", "KILL", "127.0.0.1:%d" % c.socket.getsockname()[1]), "OK")
            true(c.closed_by_server(60), "CLIENT KILL reaches the client")
        wait_figure(entry, "forwarded_clients", 0)
        wait_figure(master, "served_clients", 0)
        with entry.connect_proxy() as c:
            c.must("PING")
            equal(entry.stop(), 0)


@test("many clients in one turn get their own replies, from a master that is listed by name, with the permissions of the manual")
def _() -> None:
    user = "link on >secret +psync +replconf +ping +info +proxy".split()
    with Group(start=False, masteruser="link", masterauth="secret", user=user, **PATIENT) as group, contextlib.ExitStack() as stack:
        for node in group.nodes:
            node.options["group_nodes"] = [f"localhost:{listed.port}" for listed in group.nodes]
        group.start()
        _, entry = ready(group)
        clients = [stack.enter_context(entry.connect_proxy()) for _ in range(150)]
        equal({c.must("ACL", "WHOAMI") for c in clients}, {b"default"})
        texts = [os.urandom(200 * i) for i in range(len(clients))]
        entry.in_one_turn(clients, [encode(["ECHO", text]) for text in texts])
        true([c.read()[1] for c in clients] == texts, "each client has its own reply")


@test("a majority without a master answers waiting clients with an error, and stops listening")
def _() -> None:
    with Group(count=5, witnesses=3, proxy=True) as group:
        ready(group)
        witness = group.nodes[-1]
        for node in group.data_nodes:
            node.kill()
        with witness.connect_proxy() as c:
            fails(c, "MASTERDOWN", "PING")
            true(c.closed_by_server(60), "the client is closed")
        wait_until(lambda: is_refused(witness), 60, "the port is closed")
        wait_figure(witness, "waiting_clients", 0)
        true(figure(witness, "connections_failed") > 0, "the refusal is counted")


@test("maxclients of both nodes applies to forwarded clients, and a taken proxy port stops the start")
def _() -> None:
    with Group(**PATIENT) as group:
        master, entry = ready(group)
        for limited in (entry, master):
            with limited.connect() as admin, contextlib.ExitStack() as stack:
                clients = [stack.enter_context(entry.connect_proxy()) for _ in range(12)]
                equal([c.must("PING") for c in clients], [b"PONG"] * 12)
                admin.must("CONFIG", "SET", "maxclients", 12)
                with Connection(entry.proxy_port) as c:
                    equal(c.read(), ("-", b"ERR max number of clients reached"))
                stack.close()
                wait_until(lambda: answer(entry, "PING") == "+PONG", 60, "the places are free again")
                admin.must("CONFIG", "SET", "maxclients", 100)
        entry.kill()
        with socket.create_server(("127.0.0.1", entry.proxy_port)):
            entry.spawn()
            equal(entry.wait_end(), 1)
        true("proxy-port: cannot listen" in entry.log_tail(), entry.log_tail())


@test("protected mode of the entry node and of the master keeps other machines out of the proxy port")
def _() -> None:
    def from_afar(node: GroupNode) -> bytes:
        with socket.create_connection(("127.0.0.1", node.proxy_port), 30, ("10.99.0.1", 0)) as s:
            s.sendall(b"PING\r\n")
            return s.recv(7)

    with Network(1) as network, network.spaces[0].inside(), Group(protected_mode="yes", **PATIENT) as group:
        master, entry = ready(group)
        equal((from_afar(master), answer(entry, "PING")), (b"-DENIED", "+PONG"))
        for on_master, on_entry, wanted in (("no", "yes", b"-DENIED"), ("yes", "no", b"-DENIED"), ("no", "no", b"+PONG\r\n")):
            equal(ask(master, "CONFIG", "SET", "protected-mode", on_master), "OK")
            equal(ask(entry, "CONFIG", "SET", "protected-mode", on_entry), "OK")
            equal(from_afar(entry), wanted)


def connect_tls(node: GroupNode, own: dict[str, str] | None) -> Connection:
    context = ssl.create_default_context(cafile=node.options["tls_ca_cert_file"])
    context.check_hostname = False
    if own is not None:
        context.load_cert_chain(own["tls_cert_file"], own["tls_key_file"])
    c = Connection(node.options["tls_proxy_port"])
    c.socket = context.wrap_socket(c.socket)
    return c


@test("tls-proxy-port checks certificates at the entry node, takes up new ones, and never forwards in plain text")
def _() -> None:
    tls, other = certificate(), certificate()
    group = Group(witnesses=1, tls_replication="yes", tls_cluster="yes", **tls, **PATIENT)
    for node in group.nodes:
        node.options.update(tls_port=free_port(), tls_proxy_port=free_port())
    with group:
        master, entry = ready(group)
        for node in group.nodes:
            for stranger in (None, other):
                with contextlib.suppress(*UNREACHABLE), connect_tls(node, stranger) as c:
                    raise AssertionError(f"a stranger got {c.command('PING')}")
        true("cmdstat_proxy" not in master.info("commandstats"), "the master has heard of no stranger")
        with connect_tls(entry, tls) as c:
            check_backpressure(entry, c)
            c.send("BLPOP", "jobs", 0)
            wait_blocked(master, 1)
        wait_blocked(master, 0)
        with entry.connect_proxy() as c:
            c.send("INCR", "n")
            c.socket.shutdown(socket.SHUT_WR)
            equal(c.read(), (":", 1))
        ask(group.nodes[2], "CONFIG", "SET", "tls-replication", "no")
        with connect_tls(group.nodes[2], tls) as c:
            true(b"laddr=127.0.0.1:%d " % master.options["tls_port"] in c.must("CLIENT", "INFO"), "the way to the master is encrypted")
        for node in group.nodes:
            node.options.update(other)
            equal(ask(node, "CONFIG", "SET", *(w for name, file in other.items() for w in (name.replace("_", "-"), file))), "OK")
        for node in group.nodes:
            with connect_tls(node, other) as c:
                equal(c.must("GET", "n"), b"1")


@test("a planned failover closes the idle, blocked and subscribed clients of all proxy ports, which then lead to the new master")
def _() -> None:
    with Group(**PATIENT) as group, contextlib.ExitStack() as stack:
        master, _ = ready(group)
        clients = []
        for node in group.nodes:
            for words in (["PING"], ["SUBSCRIBE", "news"], ["BLPOP", "jobs", "0"]):
                clients.append(stack.enter_context(node.connect_proxy()))
                clients[-1].send(*words)
        wait_figure(master, "served_clients", 9)
        wait_blocked(master, 3)
        group.fail_over()
        true(all(c.closed_by_server(60) for c in clients), "all clients are closed")
        equal([answer(node, "INCR", "n") for node in group.nodes], [":1", ":2", ":3"])


@test("new clients wait for the successor of a master that stands still, no request is repeated, and a minority stops listening")
def _() -> None:
    with Group(proxy=True, cluster_node_timeout=5000) as group, contextlib.ExitStack() as stack:
        old, entry = ready(group)
        survivors, open_before = group.others(old), stack.enter_context(entry.connect_proxy())
        open_before.must("SET", "acknowledged", 1)
        old.pause()
        open_before.send("SET", "sent to the old master", 1)
        with entry.connect_proxy() as impatient:
            impatient.send("SET", "given up", 1)
        waiting = [stack.enter_context(node.connect_proxy()) for node in survivors]
        for c in waiting:
            c.send("PING")
        equal([c.read() for c in waiting], [("+", b"PONG")] * 2)
        true(open_before.closed_by_server(60), "the old master's client is closed")
        master = group.master(survivors)
        equal(waiting[0].must("KEYS", "*"), [b"acknowledged"])
        old.kill()
        survivors[1 - survivors.index(master)].kill()
        true(waiting[survivors.index(master)].closed_by_server(60), "a master without a majority closes its clients")
        wait_until(lambda: is_refused(master), 60, "the port is closed")
        wait_figure(master, "listening", 0)
        group.start()
        wait_until(lambda: answer(master, "GET", "acknowledged") == '"1"', 60, "the port serves again")


@test("a node whose disk hangs keeps forwarding, and follows a failover or stops listening")
def _() -> None:
    group = Group(count=5, witnesses=2, proxy=True, sync_replica_timeout=2000, sync_min_copies=1)
    disks = {node: SickDisk(node, steady=True) for node in group.data_nodes}
    with group:
        master, entry = ready(group)
        disks[entry].hang()
        wait_until(lambda: answer(entry, "SET", "key", 1) == "+OK", 60, "a write through the sick node")
        master.kill()
        group.master(node for node in group.data_nodes if node not in (master, entry))
        wait_until(lambda: is_refused(entry) or answer(entry, "GET", "key") == '"1"', 60, "the sick node follows or closes its port")
        disks[entry].heal()
        wait_until(lambda: answer(entry, "GET", "key") == '"1"', 60, "the healed node forwards")


@test("a node with a proxy port reserves two descriptors for each client")
def _() -> None:
    with Group(start=False, **PATIENT) as group:
        node = group.nodes[0]
        node.arguments, node.binary = ["--nofile=256:256", *without_privilege(), node.binary], "prlimit"
        with node.start().connect() as c:
            equal(c.must("CONFIG", "GET", "maxclients"), [b"maxclients", b"80"])
            fails(c, "ERR CONFIG SET failed", "CONFIG", "SET", "maxclients", 81)


def without_privilege() -> list[str]:
    """The command that keeps root from raising its hard limits."""
    words = ["setpriv", "--bounding-set=-sys_resource", "--inh-caps=-sys_resource"]
    return words if subprocess.run([*words, "true"], capture_output=True).returncode == 0 else []
