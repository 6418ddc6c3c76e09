"""The certificates of the HTTP port are replaced while the server runs."""
import http.client as http_client
import shutil
import ssl

from harness import http
from harness.certificates import certificate
from harness.http import cairn_only
from harness.netns import Network
from harness.runner import equal, side_by_side, test, true
from harness.server import Server, free_port


def presented(server: Server) -> str:
    return ssl.get_server_certificate(("127.0.0.1", server.options["metrics_port"]), timeout=30)


def pem_of(tls: dict[str, str]) -> str:
    with open(tls["tls_cert_file"]) as f:
        return f.read()


def use(server: Server, tls: dict[str, str]) -> None:
    with server.connect() as c:
        c.must("CONFIG", "SET", "tls-cert-file", tls["tls_cert_file"], "tls-key-file", tls["tls_key_file"])


@test("the metrics port presents the new certificate after CONFIG SET, and open connections go on")
def _() -> None:
    cairn_only()
    first, second, third = certificate(), certificate(), certificate()
    for tls_port in (0, free_port()):
        with Server(metrics_tls="yes", tls_port=tls_port, **http.with_port(**first)) as server:
            equal(presented(server), pem_of(first))
            context = ssl.create_default_context(cafile=first["tls_cert_file"])
            context.check_hostname = False
            early = http_client.HTTPSConnection("127.0.0.1", server.options["metrics_port"], timeout=30, context=context)
            early.connect()
            use(server, second)
            equal(presented(server), pem_of(second), "other files")
            for name in ("tls_cert_file", "tls_key_file"):
                shutil.copy(third[name], second[name])
            use(server, second)
            equal(presented(server), pem_of(third), "the same files with new contents")
            early.request("GET", "/health/live")
            equal(early.getresponse().read(), b"live\n", "a connection from before")
            equal(server.stop(), 0)
            early.close()
        second = certificate()


@test("CONFIG SET refuses files that the metrics port cannot use, and the port keeps its certificate")
def _() -> None:
    cairn_only()
    good, other = certificate(), certificate()
    with Server(metrics_tls="yes", **http.with_port(**good)) as server, server.connect() as c:
        for name, value in (("tls-cert-file", other["tls_cert_file"]), ("tls-key-file", server.folder + "/missing"),
                            ("tls-cert-file", ""), ("tls-ca-cert-file", good["tls_key_file"])):
            kind, text = c.command("CONFIG", "SET", name, value)
            true(kind == "-" and b"Unable to update TLS configuration" in text, f"{name} {value}: {text!r}")
            equal(c.must("CONFIG", "GET", name)[1].decode(), good[name.replace("-", "_")])
            equal(presented(server), pem_of(good), name)


@test("no request to the metrics port fails while its certificate is being replaced")
def _() -> None:
    cairn_only()
    pair = [certificate(), certificate()]
    with Server(metrics_tls="yes", **http.with_port(**pair[0])) as server:
        def work(number: int) -> None:
            for turn in range(100 if number == 0 else 20):
                if number == 0:
                    use(server, pair[turn % 2])
                else:
                    true(presented(server) in map(pem_of, pair), "one of the two certificates")
        side_by_side(3, work)
        equal(server.stop(), 0)


@test("the metrics port stops trusting an authority that CONFIG SET has replaced")
def _() -> None:
    cairn_only()
    old, new = certificate(), certificate()
    with Network(1) as net:
        server, = net.servers(metrics_bind="*", metrics_tls="yes", **http.with_port(**old))
        server.start()
        with server.connect() as c:
            def statuses(*setting: str) -> list[int]:
                c.must("CONFIG", "SET", *setting)
                with server.namespace.inside():
                    return [http.get(server, "/metrics", host=server.host, tls=tls)[0] for tls in (old, new)]

            equal(statuses("protected-mode", "yes"), [200, 403])
            equal(statuses("tls-ca-cert-file", new["tls_ca_cert_file"]), [403, 200])
            equal(statuses("tls-auth-clients", "no"), [403, 403])
