"""What operators see of synchronous replication: metrics, dashboards, alerts and the console."""
from harness import http
from harness.browser import Browser, Page, needs_browser
from harness.cluster import Cluster
from harness.prometheus import Prometheus, needs_prometheus, panels
from harness.runner import equal, test
from harness.server import Server, wait_until
from harness.shards import pairs

STAT_PANELS = ("State of the shards", "Fewest in-sync copies")


def state(page: Page, node: Server) -> list[str]:
    return next(row["State"].split("\n") for row in page["nodes"] if row["Node"] == node.address)


@test("alerts, dashboards and the console show a synchronous shard that is healthy, is stalled, and has one copy", seconds=300)
def _() -> None:
    needs_browser()
    needs_prometheus()
    cluster = Cluster(count=0, replicas=1)
    options = {"sync_replication": "yes", "cluster_node_timeout": 15000, "sync_replica_timeout": 3000}
    cluster.nodes = [Server(cluster=True, **http.with_port(**options)) for _ in range(6)]
    queries = {title: query for _, title, query in panels() if "cairn_sync_" in query}
    with cluster, Prometheus(cluster.nodes) as prometheus, Browser() as browser:
        def expect(worst_state: int, copies: int, alerts: set[str]) -> None:
            def seen() -> tuple[list[float], set[str]]:
                values = [value for title in STAT_PANELS for _, value in prometheus.query(queries[title])]
                return values, {name for name, _ in prometheus.alerts() if name.startswith(("CairnShard", "CairnSync"))}
            try:
                wait_until(lambda: seen() == ([worst_state, copies], alerts), 60, "Prometheus shows it", step=0.5)
            except AssertionError:
                equal(seen(), ([worst_state, copies], alerts))

        expect(0, 2, set())
        wait_until(lambda: all(prometheus.query(query) for query in queries.values()), 60, "every panel has data", step=0.5)
        master, replica = pairs(cluster)[0]
        browser.open(master)
        browser.wait("all is well", lambda page: page["severity"] == "good" and page["figures"]["Synchronous shards"] == "3 of 3" and
                     [state(page, master), state(page, replica)] == [["online", "in-sync set of 2"], ["online", "in the in-sync set"]])
        browser.photograph("sync-healthy")

        with master.connect() as c:
            c.must("CONFIG", "SET", "sync-min-copies", 2)
            wait_until(lambda: master.info("replication")["sync_members"] == "2", 60, "both nodes are members")
            replica.kill()
            expect(3, 2, {"CairnShardStalled"})
            page = browser.wait("the stall", lambda page: state(page, master)[0] == "stalled" and "Part of the cluster" in page["state"])
            equal((page["severity"], page["figures"]["Synchronous shards"]), ("bad", "2 of 3"))
            browser.photograph("sync-stalled")

            c.must("CONFIG", "SET", "sync-min-copies", 1)
            expect(0, 1, {"CairnShardHasOneCopy"})
            browser.wait("the single copy", lambda page: "1 node with no second copy" in page["state"] and
                         any(row.get("Event", "").startswith(f"Dropping {replica.address} from") for row in page["events"]))
            browser.photograph("sync-one-copy")

        replica.start()
        expect(0, 2, set())
