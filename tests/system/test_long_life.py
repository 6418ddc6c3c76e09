"""Events that repeat throughout the life of a node leave nothing behind."""
import ssl

from harness.certificates import certificate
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
    tls, port = certificate(tls_auth_clients="no"), free_port()
    trust = ssl.create_default_context(cafile=tls["tls_ca_cert_file"])
    trust.check_hostname = False

    def reload_often() -> int:
        for _ in range(10):
            c.must("CONFIG", "SET", "tls-ca-cert-file", "/etc/ssl/certs/ca-certificates.crt")       # more than 1 MB in memory
            wait_until(lambda: node.info("tls")["tls_ca_cert_serial"] != serial, 30, "the large file is in use")
            c.must("CONFIG", "SET", "tls-ca-cert-file", tls["tls_ca_cert_file"])
            wait_until(lambda: node.info("tls")["tls_ca_cert_serial"] == serial, 30, "the small file is in use")
        return int(node.info("memory")["allocator_allocated"])

    with Server(tls_port=port, **tls) as node, Connection(port) as c:
        c.socket = trust.wrap_socket(c.socket)
        serial = node.info("tls")["tls_ca_cert_serial"]
        before = reload_often()
        growth = reload_often() - before
        true(growth < 6 << 20, f"{growth} bytes more")
