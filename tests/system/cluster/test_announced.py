"""What a node reports about itself, as Valkey 9 does: addresses for clients, its zone, its certificates, and the format of its log."""
import datetime
import json
import os
import re
import shutil
import subprocess
import time
from typing import Any

from harness.certificates import certificate
from harness.cluster import Cluster
from harness.peers import program, valkey9
from harness.replicas import follow
from harness.resp import Connection, expect, show
from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, free_port, temporary_folder, wait_until

ANNOUNCED = {"cluster-announce-client-ipv4": "192.0.2.7", "cluster-announce-client-ipv6": "2001:db8::7",
             "cluster-announce-client-port": 258, "cluster-announce-client-tls-port": 515, "availability-zone": "eu-west-1a"}


def announce(node: Server, on: bool = True) -> None:
    with node.connect() as c:
        c.must("CONFIG", "SET", *(word for name, value in ANNOUNCED.items() for word in (name, value if on else type(value)())))


def seen(c: Connection, name: bytes, key: str) -> list[Any]:
    """How one node appears in CLUSTER SLOTS, SHARDS and NODES, and in a redirection."""
    [slots] = [master for _, _, master, *_ in c.must("CLUSTER", "SLOTS") if master[2] == name]
    [shards] = [node for shard in c.must("CLUSTER", "SHARDS") for node in shard[b"nodes"] if node[b"id"] == name]
    [line] = [line for line in c.must("CLUSTER", "NODES").splitlines() if line.startswith(name)]
    return [slots[0], slots[1], slots[3], [shards.get(field) for field in (b"ip", b"endpoint", b"port", b"tls-port", b"availability-zone")],
            line.split()[1].split(b"@")[0], show(c.command("GET", key)).split()[-1]]


def wanted(ip: bytes) -> list[Any]:
    return [ip, 258, {b"availability-zone": b"eu-west-1a"}, [ip, ip, 258, None, b"eu-west-1a"], ip + b":258", ip.decode() + ":258"]


def wait_seen(observer: Server, name: bytes, key: str, expected: list[Any]) -> None:
    with observer.connect(3) as c:
        try:
            wait_until(lambda: seen(c, name, key) == expected, 30, "the announcement has arrived")
        except AssertionError:
            equal(seen(c, name, key), expected, observer.binary)


@test("addresses for clients and the zone travel between Cairn and Valkey in both directions, survive a restart and can be withdrawn")
def _() -> None:
    with Cluster(3, binaries=[SUBJECT, SUBJECT, program("valkey-server", "valkey-server")]) as cluster:
        first, second, valkey = cluster.nodes
        names = {node: (cluster.id_of(node).encode(), cluster.tags_of(node)[0]) for node in (first, valkey)}
        with second.connect(3) as c:
            before = seen(c, *names[first])
        for node in (first, valkey):
            announce(node)
        for observer, node in ((second, first), (valkey, first), (second, valkey), (first, valkey)):
            wait_seen(observer, *names[node], wanted(b"192.0.2.7"))
        for observer in (second, valkey):         # the TLS port is passed on, but shown only for a node that has one
            with observer.connect() as c:
                c.must("CLUSTER", "SAVECONFIG")
            with open(os.path.join(observer.folder, "nodes.conf")) as f:
                equal(f.read().count(",client-tls-port=515"), 2)
        first.pause()
        second.restart()                          # it can know only what its nodes.conf says
        with second.connect(3) as c:
            equal(seen(c, *names[first])[:5], wanted(b"192.0.2.7")[:5])
        first.resume()
        announce(first, on=False)
        for observer in (second, valkey):
            wait_seen(observer, *names[first], before)


@test("a client that connects over IPv6 is given the IPv6 address, and invalid addresses are refused as in Valkey")
def _() -> None:
    with Server(cluster=True, bind="127.0.0.1 -::1") as server, server.connect() as c, valkey9(appendonly="no") as reference, \
            reference.connect() as v:
        announce(server)
        wait_until(lambda: b" 192.0.2.7:258@" in c.must("CLUSTER", "NODES"), 30, "the IPv4 address is announced")
        if has_ipv6_loopback():
            with Connection(server.port, host="::1") as six:
                true(b" 2001:db8::7:258@" in six.must("CLUSTER", "NODES"), "the IPv6 address is announced")
        for setting in ("cluster-announce-client-ipv4 ::1", "cluster-announce-client-ipv6 1.2.3.4", "cluster-announce-client-port 65536",
                        "log-format xml", "log-timestamp-format now"):
            equal(c.command("CONFIG", "SET", *setting.split()), v.command("CONFIG", "SET", *setting.split()))
        equal((c.must("HELLO")[-2:], server.info("server")["availability_zone"]), ([b"availability_zone", b"eu-west-1a"], "eu-west-1a"))
        c.must("CONFIG", "SET", "availability-zone", "a, b\r\nc:d")
        equal(server.info("server")["availability_zone"], "a, b")
        c.must("CLUSTER", "SAVECONFIG")
        server.restart()                          # such a zone must not get into nodes.conf


def has_ipv6_loopback() -> bool:
    if not os.path.exists("/proc/net/if_inet6"):
        return False
    with open("/proc/net/if_inet6") as f:
        return "0" * 31 + "1" in f.read()


@test("Redis 8 is never sent the IPv4 address for clients, which it would take for its internal secret")
def _() -> None:
    def secret() -> Any:
        return r.must("DEBUG", "INTERNAL_SECRET")

    with Server(cluster=True, cluster_announce_client_ipv4="0.0.0.1", cluster_node_timeout=1000) as server, server.connect() as c, \
            Server(cluster=True, binary=program("redis-server", "redis-server"), enable_debug_command="yes") as other, other.connect() as r:
        before = secret()
        r.must("CLUSTER", "MEET", "127.0.0.1", server.port)
        wait_until(lambda: re.search(rb"pong_received:([4-9]|\d\d)", c.must("CLUSTER", "INFO")), 30, "several pings were answered")
        equal(secret(), before)
        true(f" 127.0.0.1:{other.port}@".encode() in c.must("CLUSTER", "NODES"), "the secret is not taken for an address")


def log_lines(server: Server) -> list[bytes]:
    with open(server.log_path, "rb") as f:
        return f.read().splitlines()


@test("in the default log format a message is one line of text, whatever bytes it holds")
def _() -> None:
    with Server() as server, server.connect() as c:
        c.must("EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", 0, b"a\r\n1:M forged \x1b[2J \xc3\xa4 \xff end")
        lines = [line.decode() for line in log_lines(server) if b"forged" in line]
        true(len(lines) == 1 and lines[0].startswith(f"{server.pid}:M ") and lines[0].isprintable(), str(lines))
        true("\u00e4 \\xff end" in lines[0], lines[0])


@test("with log-format json and logfmt every line has the fields of Valkey, whatever bytes the message holds")
def _() -> None:
    with Server(log_format="json", log_timestamp_format="iso8601", enable_debug_command="yes", env={"TZ": "NST3:30"}) as server, \
            server.connect() as c, valkey9(appendonly="no", log_format="json", repl_diskless_sync_delay=0) as reference:
        c.must("DEBUG", "LOG", b'a "quote"\\ \x01 \xc3\xa4 \xff\xed\xa0\x80 end')
        follow(server, reference)
        lines = [json.loads(line) for line in log_lines(server)]
        equal({tuple(line) for line in lines}, {tuple(json.loads(log_lines(reference)[-1]))})
        true(any(line["message"].endswith('a "quote"\\ \x01 \u00e4 ' + "\ufffd" * 4 + " end") for line in lines), str(lines))
        equal([lines[0]["role"], lines[-1]["role"], lines[0]["pid"]], ["primary", "replica", server.pid])
        when = datetime.datetime.fromisoformat(lines[0]["timestamp"])
        true(abs(when.timestamp() - time.time()) < 600 and lines[0]["timestamp"].endswith("-03:30"), lines[0]["timestamp"])
        expect(c, [("CONFIG SET log-format logfmt log-timestamp-format milliseconds", "+OK"), ('DEBUG LOG x="1"', "+OK")])
        form = rb'pid=\d+ role=replica timestamp="\d{13}" level=warning message=".*x=\\"1\\""'
        true(any(re.fullmatch(form, line) for line in log_lines(server)), str(log_lines(server)[-3:]))


@test("INFO tls shows the serial numbers and the remaining time of the certificates in use, as Valkey 9.1 does")
def _() -> None:
    def serials(server: Server) -> dict[str, str]:
        return {name: value for name, value in server.info("tls").items() if name.endswith("serial")}

    own, other = certificate(), certificate()
    options = {**own, "tls_client_cert_file": other["tls_cert_file"], "tls_client_key_file": other["tls_key_file"]}
    with Server() as plain, valkey9(appendonly="no") as reference:
        equal(plain.info("tls"), reference.info("tls"))
    with Server(tls_port=free_port(), **options) as server, valkey9(tls_port=free_port(), appendonly="no", **options) as reference:
        before = serials(server)
        equal(before, serials(reference))
        left = [int(value) for name, value in server.info("tls").items() if name.endswith("seconds")]
        true(len(left) == 3 and all(2 * 86400 - 600 < seconds <= 2 * 86400 for seconds in left), str(left))
        folder = temporary_folder()               # it has an authority that expires first
        subprocess.run(["openssl", "req", "-x509", "-key", own["tls_key_file"], "-days", "1", "-subj", "/CN=early", "-set_serial", "171",
                        "-out", os.path.join(folder, "early.pem")], check=True, capture_output=True)
        subprocess.run(["openssl", "rehash", folder], check=True, capture_output=True)
        shutil.copy(other["tls_cert_file"], own["tls_cert_file"])
        shutil.copy(other["tls_key_file"], own["tls_key_file"])
        equal(serials(server), before, "files that were not loaded do not count")
        with server.connect() as c:
            c.must("CONFIG", "SET", "tls-ca-cert-dir", folder)
        after = {**before, "tls_server_cert_serial": before["tls_client_cert_serial"], "tls_ca_cert_serial": "AB"}
        wait_until(lambda: serials(server) == after, 30, "the new certificates are in use")
