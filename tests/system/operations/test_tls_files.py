"""Certificates are half replaced, or TLS settings mistyped, while a node runs. It keeps what works, and refuses what would not."""
import contextlib
import os
import shutil
import socket
import ssl
import subprocess

from harness.certificates import RSA, certificate, cli_words
from harness.on_disk import need_cairn
from harness.runner import equal, test, true
from harness.server import Server, free_port, must, temporary_folder, wait_until


def is_refused(node: Server, name: str, value: str) -> bool:
    with node.connect() as c:
        return b"Unable to update TLS configuration" in c.command("CONFIG", "SET", name, value)[1]


@test("a replica reconnects and MIGRATE works while the key file is wrong or missing")
def _() -> None:
    need_cairn()
    tls, port, target_port = certificate(tls_replication="yes", tls_cluster="yes"), free_port(), free_port()
    with Server(tls_port=port, **tls) as master, Server(replicaof=["127.0.0.1", port], **tls) as replica, \
            Server(tls_port=target_port, **tls) as target:
        wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 60, "the replica is online")
        for key, damage in (("wrong", lambda path: shutil.copy(certificate()["tls_key_file"], path)), ("missing", os.unlink)):
            damage(tls["tls_key_file"])
            equal([is_refused(node, "tls-cert-file", tls["tls_cert_file"]) for node in (master, replica)], [True, True], key)
            equal(must(master, "CLIENT", "KILL", "TYPE", "replica"), 1)
            must(master, "SET", key, 1)
            wait_until(lambda: must(replica, "EXISTS", key), 30, "the replica is back")
            must(master, "MIGRATE", "127.0.0.1", target_port, key, 0, 10000)
        equal([must(target, "DBSIZE"), replica.log_tail(99).count("tls_files_unusable")], [2, 1])


@test("a key of another algorithm and a list without any TLS version are refused, and replication without a CA causes a warning")
def _() -> None:
    need_cairn()
    with Server(tls_port=free_port(), **certificate(RSA, tls_replication="yes", tls_auth_clients="no")) as node:
        key = os.path.join(temporary_folder(), "ec.pem")
        subprocess.run(["openssl", "ecparam", "-genkey", "-name", "prime256v1", "-out", key], check=True, timeout=60)
        true(is_refused(node, "tls-key-file", key), "the key")
        equal([is_refused(node, "tls-protocols", text) for text in ("TLS1.3", "TLSv1", "tlsv1.3", "")], [True, True, False, False])
        true("tls_without_ca" not in node.log_tail(99), "there is a CA")
        must(node, "CONFIG", "SET", "tls-ca-cert-file", "")
        true("tls_without_ca" in node.log_tail(99), "the warning")


@test("after a reload, the bus does not resume the session of a client that has no certificate")
def _() -> None:
    need_cairn()
    port, client = free_port(), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname, client.verify_mode, client.maximum_version = False, ssl.CERT_NONE, ssl.TLSVersion.TLSv1_2
    with Server(cluster=True, tls_port=port, **certificate(tls_cluster="yes", tls_auth_clients="no")) as node:
        serial = node.info("tls")["tls_server_cert_serial"]
        must(node, "CONFIG", "SET", *(word for name, path in certificate().items() for word in (name.replace("_", "-"), path)))
        wait_until(lambda: node.info("tls")["tls_server_cert_serial"] != serial, 30, "the new certificate is in use")
        with client.wrap_socket(socket.create_connection(("127.0.0.1", port), 30)) as first, \
                socket.create_connection(("127.0.0.1", port + 10000), 30) as bus, contextlib.suppress(ssl.SSLError, ConnectionError):
            client.wrap_socket(bus, session=first.session).close()
            raise AssertionError("the bus has accepted the client")


def expired_copy(tls: dict[str, str]) -> str:
    """A certificate for the same key that was valid until yesterday."""
    path = os.path.join(temporary_folder(), "expired.pem")
    subprocess.run(["openssl", "x509", "-in", tls["tls_cert_file"], "-signkey", tls["tls_key_file"], "-days", "-1", "-out", path],
                   check=True, capture_output=True, timeout=60)
    return path


@test("an expired certificate and ciphers that do not fit the key are refused while the old settings work, and cause a warning at a start")
def _() -> None:
    need_cairn()
    tls = certificate(RSA, tls_protocols="TLSv1.2")
    changes = (("tls-cert-file", expired_copy(tls), "has expired"), ("tls-ciphers", "ECDHE-ECDSA-AES128-GCM-SHA256", "no shared cipher"))
    with Server(tls_port=(port := free_port()), **tls) as node:
        for name, value, cause in changes:
            true(is_refused(node, name, value) and cause in node.log_tail(9), name)
        equal([is_refused(node, "tls-ciphers", "AES128-SHA"), is_refused(node, "tls-protocols", "TLSv1.3"),
               is_refused(node, "tls-ciphersuites", "TLS_AES_128_CCM_SHA256"), is_refused(node, "tls-ciphersuites", "")], [False] * 4)
        ping = subprocess.run(["redis-cli", "-p", str(port), *cli_words(tls), "PING"], capture_output=True, check=True, timeout=60)
        equal([ping.stdout, "tls_settings_unusable" in node.log_tail(99)], [b"PONG\n", False])
    for name, value, cause in changes:
        with Server(tls_port=free_port(), **{**tls, name.replace("-", "_"): value}) as node:
            true("tls_settings_unusable" in node.log_tail(99) and cause in node.log_tail(99), name)
            equal(is_refused(node, "tls-session-caching", "no"), False, "a change that makes nothing worse")


@test("a replica reconnects with the certificate that it had when its file is replaced by an expired one")
def _() -> None:
    need_cairn()
    tls, port = certificate(tls_replication="yes"), free_port()
    with Server(tls_port=port, **tls) as master:
        for directive in ("tls-cert-file", "tls-client-cert-file"):
            path = shutil.copy(tls["tls_cert_file"], temporary_folder())
            own = {directive.replace("-", "_"): path, directive.replace("-", "_").replace("cert", "key"): tls["tls_key_file"]}
            with Server(replicaof=["127.0.0.1", port], **{**tls, **own}) as replica:
                wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 60, "the replica is online")
                shutil.copy(expired_copy(tls), path)
                true(is_refused(replica, directive, path) and f"{directive} has expired" in replica.log_tail(9), directive)
                must(master, "CLIENT", "KILL", "TYPE", "replica")
                must(master, "SET", directive, 1)
                wait_until(lambda key=directive: must(replica, "EXISTS", key), 30, "the replica is back")
                true("tls_files_unusable" in replica.log_tail(99), "the warning")


@test("with tls-auto-reload-interval, a renewed certificate is loaded as soon as its key is there too")
def _() -> None:
    need_cairn()
    tls, renewed, port = certificate(tls_auth_clients="no"), certificate(), free_port()
    with Server(tls_port=port, tls_auto_reload_interval=1, **tls) as node:
        first = ssl.get_server_certificate(("127.0.0.1", port))
        shutil.copy(renewed["tls_cert_file"], tls["tls_cert_file"])
        wait_until(lambda: "TLS settings refused" in node.log_tail(99), 30, "the node has seen half of the renewal")
        equal(ssl.get_server_certificate(("127.0.0.1", port)), first)
        shutil.copy(renewed["tls_key_file"], tls["tls_key_file"])
        wait_until(lambda: ssl.get_server_certificate(("127.0.0.1", port)) != first, 30, "the new certificate is in use")
