"""What INFO, readiness, the alerts, the dashboard and the console show of a standby region."""
from harness import http
from harness.browser import Browser, Page, needs_browser
from harness.prometheus import Prometheus, needs_prometheus, panels
from harness.regions import RegionCluster, RegionGroup, RegionNode
from harness.runner import equal, test, true
from harness.server import Server, must, wait_until


def figure(node: RegionNode, name: str) -> float:
    return float(node.info("region")[f"region_{name}"])


def wait_advancing(node: RegionNode) -> None:
    before = figure(node, "data_time_ms")
    wait_until(lambda: figure(node, "data_time_ms") > before and figure(node, "standby_copies_online") > 0, 60, "the standby advances")


def check_falls_behind(node: RegionNode) -> None:
    wait_until(lambda: figure(node, "standby_copies_online") == 0, 60, "the link is down")
    data_time, lag = figure(node, "data_time_ms"), figure(node, "lag_seconds")
    wait_until(lambda: figure(node, "lag_seconds") > lag + 0.5, 60, "the lag grows")
    equal(figure(node, "data_time_ms"), data_time)


@test("both regions report the lag of a group, which keeps growing when the other side is dead, also after a restart", seconds=240)
def _() -> None:
    with RegionGroup(witnesses=1, cluster_node_timeout=8000) as r:
        (master,) = r.masters()
        for node in (master, r.west[0]):
            wait_advancing(node)
        equal([figure(node, "lag_seconds") for node in (*r.followers(master, r.east), r.east[2], r.west[2])], [-1] * 3)
        r.kill(r.west)
        check_falls_behind(master)
        true(figure(master, "data_time_ms") > 0, "the master remembers the last report")
        wait_until(lambda: (figure(master, "standby_nodes"), figure(master, "standby_nodes_reachable")) == (3, 0), 60, "they are missed")
        r.kill(r.east)
        r.start(r.west[:1])
        wait_until(lambda: r.west[0].state().get("region_held_slots") == "16384", 60, "the standby node knows what it has")
        check_falls_behind(r.west[0])
        true(figure(r.west[0], "data_time_ms") > 0, "it knows the time of its data")
    with Server(cluster=True) as plain:
        true(b"# Region" not in must(plain, "INFO", "everything"), "a node without a region has no such section")


def standby_rows(page: Page) -> list[dict[str, str]]:
    return [row for row in page["nodes"] if row.get("Role") == "standby"]


@test("the dashboard and the console show a standby, which stays ready and raises no false alert without the active region", seconds=400)
def _() -> None:
    needs_prometheus()
    needs_browser()
    about_roles = {"CairnClusterDown", "CairnSlotsNotServed", "CairnMasterWithoutReplica", "CairnReplicaLinkDown", "CairnShardStalled",
                   "CairnShardHasOneCopy", "CairnSinglePointOfFailure", "CairnSyncStillStarting"}
    r = RegionCluster(shards=2, cluster_node_timeout=20000)     # or the spare might replace a copy that is only slow
    for node in r.nodes:
        node.options.update(http.with_port())
    with r, Browser() as browser:
        spare = r.new_node("west", **http.with_port()).start()
        must(spare, "CLUSTER", "MEET", r.east[0].host, r.east[0].port)
        wait_until(lambda: all(node.state().get("region_standby_nodes") == "3" for node in r.nodes), 60, "all know the spare")
        for node in r.nodes[:4]:
            wait_advancing(node)
        browser.open(r.east[0])
        page = browser.wait("the standby", lambda page: page["severity"] == "good" and len(standby_rows(page)) == 3)
        equal((page["figures"]["Active region"], page["figures"]["Nodes"]), ("east", "2 masters, 0 replicas"))
        equal([row["Behind"][-2:] for row in standby_rows(page)], [" s", " s", ""])
        browser.photograph("standby")
        with Prometheus(r.nodes) as prometheus:
            wait_until(lambda: all(prometheus.query(query) for _, _, query in panels(["regions"])), 60, "all panels show something", 0.5)
            r.kill(r.east)
            r.west[0].restart()
            for node in r.west:
                must(node, "CONFIG", "SET", "cluster-node-timeout", 5000)
            browser.open(r.west[0])
            page = browser.wait("the lost region", lambda page: "The active region east does not answer" in page["state"]
                                and page["figures"]["Standby lag"].endswith(" s"))
            browser.photograph("active-region-lost")
            equal([http.get(node, "/health/ready")[0] for node in r.west[:2]], [200] * 2)
            with r.west[0].connect() as c:
                c.must("READONLY")
                equal(c.must("EXISTS", "b"), 0, "the restarted node serves reads")
            wait_until(lambda: len(prometheus.query("cairn_cluster_slots_ok == 0 and cairn_cluster_slots_ok offset 3s == 0")) == 3, 60,
                       "the rules have seen that the standby misses the masters", 0.5)
            alerts = prometheus.query('ALERTS and on (instance) cairn_region_info{role="standby"}')
            equal({labels["alertname"] for labels, _ in alerts} & about_roles, set())
