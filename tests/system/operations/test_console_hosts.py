"""The console's commands and the Host header: a web page whose name points at the node (DNS rebinding) cannot send any."""
import base64
import http.client
import random
from typing import Optional

from harness.cluster import Cluster
from harness.http import get, with_port
from harness.runner import equal, skip, test, true
from harness.seed import seed_of
from harness.server import Server, subject_is_redis

FOREIGN = ["other.example", "other.example:9121", "localhost.other.example", "127.0.0.1.other.example", "notlocalhost", "local",
           "localhost:1@other.example", "localhost:x", "[other.example]", "[::1", "[::1]x", "[]", "[", ":80", ".", "*", "x" * 2000]


def post(server: Server, host: str, login: Optional[str] = "default:", command: str = "INCR n", node: str = "",
         token: str = "") -> tuple[int, str]:
    """Sends a command to the server's own port on loopback, with that Host header."""
    headers = {"Host": host, "Content-Type": "application/x-resp"}
    if login is not None:
        headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
    if token:
        headers["Authorization"] = f"Bearer {token}"
    words = command.split()
    body = f"*{len(words)}\r\n" + "".join(f"${len(w)}\r\n{w}\r\n" for w in words)
    c = http.client.HTTPConnection("127.0.0.1", server.options["metrics_port"], timeout=30)
    try:
        c.request("POST", "/console/commands" + (f"?node={node}" if node else ""), body, headers)
        answer = c.getresponse()
        return answer.status, answer.read().decode()
    finally:
        c.close()


def needs_cairn() -> None:
    if subject_is_redis():
        skip("Redis has no console")


@test("without a password the console takes commands only under an address, localhost, an announced name or a listed one")
def _() -> None:
    needs_cairn()
    settings = with_port(cluster_announce_hostname="db-0.example", replica_announce_ip="copy.example")
    with Server(**settings) as server, server.connect() as c:
        for host in FOREIGN:
            status, text = post(server, host)
            equal((status, "metrics-allowed-hosts" in text), (403, True), host)
        equal(post(server, "other.example", "default:made-up")[0], 403, "a password that the user does not need")
        equal(post(server, "other.example", None, "INFO")[0], 403, "nobody signed in")
        rng = random.Random(seed_of(1))
        for _ in range(200):
            host = "".join(rng.choices(["[", "]", ":", ".", "1", "%", "@", "localhost", "::1"], k=rng.randrange(6))) + "z"
            equal(post(server, host)[0], 403, host)
        equal(c.must("EXISTS", "n"), 0)
        for host in ["127.0.0.1", "192.0.2.7:9121", "[::1]", "[2001:db8::1]:80", "localhost", "LocalHost.:1", "DB-0.example:9121",
                     "copy.example"]:
            equal(post(server, host)[0], 200, host)
        equal(get(server, "/metrics", headers={"Host": "other.example"})[0], 200, "Prometheus uses any name")

        c.must("CONFIG", "SET", "metrics-allowed-hosts", "console.example other.example.")
        equal([post(server, host)[0] for host in ("console.example", "other.example:443", "example")], [200, 200, 403])
        for wrong in ("other.example:443", "http://other.example", "*.example", "x" * 256, " ".join(["a"] * 65)):
            true("metrics-allowed-hosts" in str(c.command("CONFIG", "SET", "metrics-allowed-hosts", wrong)), f"{wrong} is refused")
        c.must("CONFIG", "SET", "metrics-allowed-hosts", "*")
        equal(post(server, "any.example")[0], 200)
        c.must("CONFIG", "SET", "metrics-allowed-hosts", "", "metrics-token", "secret")
        equal(post(server, "any.example")[0], 403)
        equal(post(server, "any.example", None, "INFO", token="secret")[0], 200)


@test("a password opens the console under any name, but not for a user who has none, here or on another node")
def _() -> None:
    needs_cairn()
    cluster = Cluster(0)
    cluster.nodes = [Server(cluster=True, **with_port()) for _ in range(3)]
    with cluster, cluster.nodes[0].connect() as c, cluster.nodes[1].connect() as other:
        first, second = cluster.nodes[0], cluster.id_of(cluster.nodes[1])
        c.must("ACL", "SETUSER", "default", ">secret")
        c.must("ACL", "SETUSER", "guest", "on", "nopass", "+@all")
        other.must("ACL", "SETUSER", "visitor", "on", "nopass", "+@all")
        equal(post(first, "other.example", "default:secret", "PING"), (200, "+PONG\r\n"))
        equal(post(first, "other.example", "default:secret", "PING", second), (200, "+PONG\r\n"))
        true("WRONGPASS" in post(first, "other.example", "default:wrong", "PING")[1], "a wrong password is reported as such")
        equal(post(first, "other.example", "guest:x", "PING")[0], 403)
        for login in ("default:wrong", "visitor:x"):
            equal(post(first, "other.example", login, "PING", second)[0], 403, login)
            equal(post(first, "localhost", login, "PING", second)[0], 200, login)
