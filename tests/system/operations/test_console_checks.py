"""The console's findings and plans, and whose permissions they use."""
import base64
import json

from harness import http
from harness.browser import Browser, needs_browser
from harness.cluster import Cluster
from harness.runner import equal, test, true
from harness.server import Server, must

LINK_RULES = "+psync +replconf +ping +info +cluster|shards +cluster|info +cluster|slot-stats +cluster|getslotmigrations".split()


@test("a console with a token asks to sign in, and then shows the shards, the findings and the planner's next step", seconds=300)
def _() -> None:
    needs_browser()
    cluster = Cluster(count=0, replicas=1)
    cluster.nodes = [Server(cluster=True, availability_zone=zone, cluster_allow_replica_migration="no",
                            **http.with_port(metrics_token="token")) for zone in "abcdef"]
    with cluster, Browser() as browser:
        here, replica = cluster.nodes[0], cluster.nodes[-1]
        for node in cluster.nodes:
            must(node, "ACL", "SETUSER", "admin", "on", ">secret", "~*", "+@all")
        page = browser.open(here, "?disk-free=0&accept=backup")
        true(page["state"].startswith("Sign in") and "Bearer" not in page["everything"] and "Nodes" not in page["visible"], page["visible"])
        equal(browser.do("violations"), [])
        browser.photograph("sign-in")

        browser.sign_in("admin", "secret")
        page = browser.wait("a clean check", lambda page: page["findings-count"] == "No findings" and "no step" in page["next-step"]
                            and [row["Shard"] for row in page["nodes"]] == ["1", "", "2", "", "3", ""])
        equal([row["Role"] for row in page["nodes"]], ["master", "replica"] * 3)
        equal({row["Node"]: (row["Zone"], row["Version"], row["Latency"][-3:], row["Free disk"][-1]) for row in page["nodes"]},
              {n.address: (n.options["availability_zone"], n.info("server")["cairn_version"], " ms", "B") for n in cluster.nodes})

        must(here, "ACL", "SETUSER", "<img/src=x/onerror=alert(1)>")
        spare = cluster.add_server(availability_zone="g")
        must(spare, "ACL", "SETUSER", "admin", "on", ">secret", "~*", "+@all")
        must(spare, "CLUSTER", "MEET", "127.0.0.1", here.port)
        replica.kill()
        page = browser.wait("the next step", lambda page: "next step" in page["next-step"] and spare.address in page["next-step"]
                            and any("is down" in f and replica.address in f and "cairn-cluster replace" in f for f in page["findings"]))
        true(any("<img/src=x/onerror=alert(1)> is missing" in f for f in page["findings"]), str(page["findings"]))
        equal((page["checks"]["disk"], browser.do("violations")), ("not checked", []))
        browser.photograph("findings")
        must(here, "CLUSTER", "REPAIR", "PAUSE")
        must(here, "CONFIG", "SET", "cluster-repair", "yes")
        browser.wait("the state of self-repair", lambda page: page["next-step"].startswith("Self-repair: paused"))
        browser.do("press", "Sign out")
        browser.wait("the form alone", lambda page: page["state"].startswith("Sign in") and not page["findings"])


@test("the console's checks have no more permissions than their caller")
def _() -> None:
    http.cairn_only()
    with Server(cluster=True, **http.with_port(metrics_token="token")) as node:
        def post(login: str, path: str = "check", **headers: str) -> tuple[int, str]:
            scheme = "Basic " + base64.b64encode(login.encode()).decode() if ":" in login else "Bearer " + login
            return http.get(node, "/console/" + path, method="POST",
                            headers={"Authorization": scheme, "Content-Type": "application/x-resp", **headers})

        def checks(login: str) -> list[str]:
            status, text = post(login)
            equal(status, 200, text)
            return [json.loads(text)["report"]["checks"][name] for name in ("health", "users", "settings")]

        must(node, "ACL", "SETUSER", "admin", "on", ">secret", "+@all")
        must(node, "ACL", "SETUSER", "link", "on", "nopass", *LINK_RULES)
        for masteruser in ("link", "admin"):
            must(node, "CONFIG", "SET", "masteruser", masteruser, "masterauth", "secret")
            equal(checks("token"), ["ok", "unknown", "unknown"])
        equal(must(node, "ACL", "LOG"), [])
        equal([checks(login) for login in ("admin:secret", "link:")], [["ok"] * 3, ["ok", "unknown", "unknown"]])
        for path in ("check", "rebalance"):
            equal([post(login, path)[0] for login in ("wrong", "admin:wrong", "admin:", "nobody:", ":")], [401, 403, 403, 403, 403])
            equal(post("default:", path, Host="other.example")[0], 403)
        equal(post("token", "check?accept=everything")[0], 400)
