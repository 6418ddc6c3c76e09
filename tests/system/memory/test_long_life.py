"""Events that repeat throughout the life of a node leave nothing behind."""
import pathlib
import ssl

from harness.certificates import RSA, certificate
from harness.resp import Connection
from harness.runner import equal, test, true
from harness.server import Server, free_port, wait_until


@test("a client that leaves during CLIENT PAUSE is closed, and its write is not run")
def _() -> None:
    with Server() as node, node.connect() as c, node.connect() as patient:
        c.must("CLIENT", "PAUSE", 100000, "WRITE")
        patient.send("INCR", "n")
        for _ in range(20):
            with node.connect() as hasty:
                hasty.must("PING")
                hasty.send("INCR", "n")
        wait_until(lambda: b"connected_clients:2\r" in c.must("INFO", "clients"), 20, "the clients are closed")
        c.must("CLIENT", "UNPAUSE")
        equal(patient.read(), (":", 1))


@test("reloading the certificates frees the old ones, and their connections go on")
def _() -> None:
    tls, port = certificate(RSA, tls_auth_clients="no"), free_port()
    large = certificate(RSA)
    chain = pathlib.Path(large["tls_cert_file"])
    chain.write_text(chain.read_text() * 150)       # more than 1 MB in memory
    trust = ssl.create_default_context(cafile=tls["tls_ca_cert_file"])
    trust.check_hostname = False

    def reload_often() -> int:
        for files in [large, tls] * 10:
            serial = node.info("tls")["tls_server_cert_serial"]
            c.must("CONFIG", "SET", "tls-cert-file", files["tls_cert_file"], "tls-key-file", files["tls_key_file"])
            wait_until(lambda: node.info("tls")["tls_server_cert_serial"] != serial, 30, "the new files are in use")
        return int(node.info("memory")["allocator_allocated"])

    with Server(tls_port=port, **tls) as node, Connection(port) as c:
        c.socket = trust.wrap_socket(c.socket)
        before = reload_often()
        growth = reload_often() - before
        true(growth < 6 << 20, f"{growth} bytes more")
