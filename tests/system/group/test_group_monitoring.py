"""Health checks, metrics, alerts, the dashboard and the console of a replica group."""
import json

from harness import http
from harness.browser import Browser, needs_browser
from harness.group import Group, GroupNode
from harness.in_sync import ask
from harness.manual import text_of
from harness.prometheus import Prometheus, needs_prometheus, panels
from harness.runner import equal, test
from harness.server import wait_until


def monitored_group(start: bool = True) -> Group:
    group = Group(witnesses=1, start=start, cluster_node_timeout=5000)
    for node in group.nodes:
        node.options.update(http.with_port())
    return group


def wait_for_codes(node: GroupNode, health: int, ready: int) -> None:
    wait_until(lambda: [http.get(node, path)[0] for path in ("/health", "/health/ready")] == [health, ready], 30,
               f"the status codes {health} and {ready} on {node.address}")


@test("health checks, INFO, panels and alerts follow a group from its founding to the loss of its majority", seconds=240)
def _() -> None:
    needs_prometheus()
    with monitored_group(start=False) as group, Prometheus(group.nodes) as prometheus:
        def wait_for_alerts(*names: str) -> None:
            wanted = {"CairnGroup" + name for name in names}
            wait_until(lambda: {name for name, _ in prometheus.alerts() if name.startswith(("CairnGroup", "CairnCluster"))} == wanted, 60,
                       f"the alerts {wanted}", step=0.5)
        witness = group.nodes[-1].start()
        wait_for_codes(witness, 503, 503)
        master, replica = group.start(), group.replicas()[0]
        for node, role in ((master, "master"), (replica, "slave"), (witness, "witness")):
            wait_for_codes(node, 200, 200)
            health = json.loads(http.get(node, "/health")[1])
            equal((health["role"], health["group_state"]), (role, "ok"))
        equal([name for name in master.info("group") if not name[-1].isdigit() and f"`{name}`" not in text_of("docs/monitoring.md")], [])
        equal(ask(master, "SET", "a", 1), "OK")
        for _, title, query in panels(["group"]):
            wait_until(lambda: prometheus.query(query), 60, f"data in the panel {title}", step=0.5)
        equal(ask(replica, "CONFIG", "SET", "maxdata", "1gb", "notify-keyspace-events", "KEA"), "OK")
        wait_for_alerts("SettingsDiffer")
        wait_until(lambda: master.state()["group_node1"].endswith("differs=maxdata+notify-keyspace-events"), 30, "the master names both")
        equal(ask(replica, "CONFIG", "SET", "maxdata", 0, "notify-keyspace-events", ""), "OK")
        master.kill()
        wait_for_alerts("Failover", "Incomplete")
        witness.kill()
        wait_for_alerts("Failover", "Down")
        wait_for_codes(replica, 503, 503)


@test("the console of a witness shows its group, fails it over, and says what it waits for", seconds=240)
def _() -> None:
    needs_browser()
    with monitored_group() as group, Browser() as browser:
        master, replica, witness = group.nodes
        equal(ask(master, "MSET", "a", 1, "b", 2), "OK")
        browser.open(witness)
        page = browser.wait("a healthy group", lambda page: page["state"] == "The group main is ok")
        equal([(row["Node"], row["Role"]) for row in page["nodes"]],
              [(master.address, "master"), (replica.address, "replica"), (witness.address, "witness")])
        equal([page["figures"][name] for name in ("Master", "Nodes", "In-sync copies", "Keys")], [master.address, "3 of 3", "2 of 2", "2"])
        browser.sign_in("default", "any")
        browser.do("press", "Fail over …")
        browser.do("press", "Yes")
        browser.wait("the new master", lambda page: page["figures"].get("Master") == replica.address and page["severity"] == "good")
        browser.photograph("group")
        master.kill()
        browser.wait("a missing node", lambda page: "serves (" in page["state"] and master.address in page["state"])
        replica.kill()
        browser.wait("an outage", lambda page: "has no serving master" in page["state"] and page["severity"] == "bad")
        browser.photograph("group-down")
