"""The console: the page that a node serves, in a browser."""
import os
import subprocess
import time

from harness import http
from harness.browser import needs_browser
from harness.cluster import Cluster
from harness.runner import equal, test
from harness.server import HERE, ROOT, Server, wait_until

PASSWORD = "a:b%\u00e9"


@test("the console shows the cluster to everybody, and a signed-in user moves slots, fails over and saves there")
def _():
    modules = needs_browser()
    cluster = Cluster(create=False)
    settings = {"requirepass": PASSWORD, "masterauth": PASSWORD, "maxmemory_policy": "allkeys-lfu"}
    cluster.nodes = [Server(cluster=True, **http.with_port(**settings)) for _ in range(4)]
    with cluster:
        first, second, third, replica = cluster.nodes

        def cli(*words):
            return cluster.cli("--no-auth-warning", "-a", PASSWORD, *words)

        cli("--cluster", "create", first.address, second.address, third.address, "--cluster-yes")
        cli("--cluster", "add-node", replica.address, first.address, "--cluster-slave")
        wait_until(lambda: cluster.info(replica)["cluster_known_nodes"] == "4" and cluster.info(first)["cluster_state"] == "ok", 60,
                   "all nodes know each other")
        cli("-c", "-p", third.port, "SET", "foo", "bar")
        cli("-c", "-p", first.port, "SET", "<img src=x onerror=alert(1)>", "x" * 10000)
        with cluster.owner_of("{busy}hot").connect() as c:
            c.must("SET", "{busy}hot", "1")
            for _ in range(20):
                c.pipeline([("GET", "{busy}hot")] * 500)
        with first.connect() as c:
            c.must("SNAPSHOT", "REPORT", "SAVED", int(time.time() * 1000))
            c.must("SNAPSHOT", "REPORT", "VERIFIED", int((time.time() - 3 * 86400 - 60) * 1000))
        with second.connect() as c:                      # so that there is something to rebalance
            c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 6000, 6999, "NODE", cluster.id_of(first))
            wait_until(lambda: b"success" in c.must("CLUSTER", "GETSLOTMIGRATIONS")[0], 60, "the slots have moved")
        done = subprocess.run(["node", os.path.join(HERE, "..", "node", "console.js"), str(first.options["metrics_port"]), PASSWORD],
                              capture_output=True, text=True, timeout=240, env={**os.environ, "NODE_PATH": modules})
        equal(done.stdout.split(), ["everybody", "users", "phones", "done"], done.stderr)


@test("the console's scripts have no type errors")
def _():
    modules = needs_browser()
    done = subprocess.run([os.path.join(modules, ".bin", "tsc"), "--noEmit", "--allowJs", "--checkJs", "--strict", "--target", "es2022",
                           "--module", "es2022", "--lib", "es2023,dom,dom.iterable",
                           os.path.join(ROOT, "server", "http", "console", "main.js")],
                          capture_output=True, text=True, timeout=240)
    equal(done.stdout, "")
