"""The console when something is wrong: down looks down, unknown looks unknown, and the events say what happened."""
import glob
import os
import random
import time

from harness import http
from harness.browser import Browser, Page, needs_browser
from harness.cluster import Cluster, wait_for_replicas
from harness.prometheus import Prometheus, needs_prometheus
from harness.runner import equal, test, true
from harness.server import Server, wait_until

MEASURED = ("Keys", "Commands/s", "Memory", "Clients")
DOWN_COLOURS, UNKNOWN_COLOURS = ("#d92b20", "#3a0a08"), ("#b4b8be", "#6b7078")


def cluster_with_consoles(count: int, replicas: int, **options: object) -> Cluster:
    cluster = Cluster(count=0, replicas=replicas)
    cluster.nodes = [Server(cluster=True, **http.with_port(**options)) for _ in range(count)]
    return cluster


def must(node: Server, *words: object) -> None:
    with node.connect() as c:
        c.must(*words)


def row(page: Page, node: Server) -> dict[str, str]:
    return next((r for r in page["nodes"] if r["Node"] == node.address), {})


def state(page: Page, node: Server) -> str:
    return row(page, node).get("State", "").split("\n")[0]


def painted(page: Page, colours: tuple[str, ...]) -> int:
    return sum(page["colours"].get(colour, 0) for colour in colours)


def events(page: Page) -> list[str]:
    return [r.get("Event", "") for r in page["events"]]


def has_no_figures(page: Page, node: Server) -> None:
    equal([row(page, node)[column] for column in MEASURED], ["unknown"] * len(MEASURED), node.address)


@test("the console shows a failover, a dead shard and its own node's death as what they are", seconds=300)
def _() -> None:
    needs_browser()
    with cluster_with_consoles(6, 1, cluster_allow_replica_migration="no") as cluster, Browser() as browser:
        here, master = cluster.nodes[0], cluster.owner_of("foo")
        must(master, "SET", "foo", "1")
        must(here, "SET", "b", "1")
        wait_for_replicas(cluster.nodes)
        browser.open(here)
        healthy = browser.wait("all is well", lambda page: page["severity"] == "good" and page["figures"]["Keys"] == "2")
        equal((healthy["figures"]["Nodes"], healthy["figures"]["Slots served"]), ("3 masters, 3 replicas", "16,384 of 16,384"))
        equal(painted(healthy, DOWN_COLOURS + UNKNOWN_COLOURS), 0)
        browser.photograph("healthy")

        _, successor = cluster.fail_over("foo")
        page = browser.wait("the failover", lambda page: row(page, successor)["Role"] == "master" and state(page, master) == "down"
                            and "serves all slots (1 node down)" in page["state"] and f"{master.address} is down." in events(page))
        equal([page["figures"][name] for name in ("Nodes", "Slots served", "Keys")], ["3 masters, 2 replicas", "16,384 of 16,384", "2"])
        equal((row(page, master)["Role"], row(page, master)["Slots"], page["severity"]), ("former master", "", "bad"))
        equal(page["colours"], healthy["colours"], "the shards keep their colours")
        equal([r["Reported by"] for r in page["events"] if r["Kind"] == "failover"], [successor.address])
        has_no_figures(page, master)
        browser.photograph("after-failover")

        successor.kill()
        page = browser.wait("the dead shard", lambda page: state(page, successor) == "down" and "The cluster is down" in page["state"])
        equal((page["severity"], page["figures"]["Nodes"], page["figures"]["Keys"]), ("bad", "2 masters, 2 replicas", "at least 1"))
        equal((page["figures"]["Slots with a working master"], painted(page, DOWN_COLOURS)), ("10,923 of 16,384", 5461))
        equal([row(page, node)["Role"] for node in (master, successor)], ["former master", "master"])
        true("failover" in [r["Kind"] for r in page["events"]], "the events of a dead node stay")
        has_no_figures(page, successor)
        equal(browser.do("violations"), [])
        browser.photograph("dead-shard")

        must(here, "CONFIG", "SET", "cluster-require-full-coverage", "no")
        page = browser.wait("a cluster that goes on without the shard", lambda page: page["state"].startswith("Part of the cluster"))
        equal((page["severity"], page["figures"]["Slots served"]), ("bad", "10,923 of 16,384"))

        here.kill()
        page = browser.wait("no answer", lambda page: page["state"].startswith("The state is unknown"))
        equal(set(page["figures"].values()) | {r["State"] for r in page["nodes"]} | {r["now"] for r in page["rates"].values()}, {"unknown"})
        equal(painted(page, UNKNOWN_COLOURS), 16384)
        browser.photograph("no-answer")


@test("the console does not count slots as served whose masters are dead but cannot be marked as failed", seconds=200)
def _() -> None:
    needs_browser()
    with cluster_with_consoles(3, 0) as cluster, Browser() as browser:
        for node in cluster.nodes[1:]:
            node.kill()
        page = browser.open(cluster.nodes[0])
        equal([state(page, node) for node in cluster.nodes], ["online", "unreachable", "unreachable"])
        equal((page["severity"], painted(page, UNKNOWN_COLOURS)), ("bad", 16384 - 5461))
        true("5,461 of 16,384" in page["figures"].values(), str(page["figures"]))
        has_no_figures(page, cluster.nodes[1])


@test("the console shows a sick node with its cause, and its recovery", seconds=200)
def _() -> None:
    needs_browser()
    with Server(**http.with_port(disk_free_min="1000000gb")) as node, Browser() as browser:
        browser.open(node)
        page = browser.wait("the event", lambda page: "The node is sick: disk_full." in events(page))
        equal((page["severity"], page["nodes"][0]["State"].split("\n")), ("bad", ["sick", "disk full"]))
        must(node, "CONFIG", "SET", "disk-free-min", 0)
        browser.wait("the recovery", lambda page: page["severity"] == "good" and "The node is healthy again." in events(page))


@test("the console says so when it lacks a permission, and shows everything to a user who has it", seconds=200)
def _() -> None:
    needs_browser()
    with cluster_with_consoles(3, 0) as cluster, Browser() as browser:
        here = cluster.nodes[0]
        for node in cluster.nodes:
            must(node, "ACL", "SETUSER", "admin", "on", ">secret", "~*", "+@all")
            must(node, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@read", "+info")
        must(cluster.nodes[2], "ACL", "SETUSER", "default", "-info")
        page = browser.open(here)
        equal(([state(page, node) for node in cluster.nodes], page["severity"]), (["online", "online", "no permission"], "warning"))
        has_no_figures(page, cluster.nodes[2])
        browser.photograph("no-permission-on-one-node")

        for rule in ("-cluster", "-@all"):
            with here.connect() as c:
                c.must("AUTH", "admin", "secret")
                c.must("ACL", "SETUSER", "default", rule)
            page = browser.open(here)
            true(page["state"].startswith("The state is unknown. NOPERM") and page["severity"] != "good", page["state"])
            equal(set(page["figures"].values()), {"unknown"}, rule)
        browser.photograph("no-permission")

        browser.sign_in("app", "secret")
        browser.wait("a user without CLUSTER sees no more", lambda page: "The state is unknown. NOPERM User app" in page["state"])
        browser.do("press", "Sign out")
        browser.sign_in("admin", "secret")
        browser.wait("the administrator sees it all", lambda page: page["severity"] == "good" and len(page["nodes"]) == 3)


@test("the console has the throughput, slot moves and backups from before it was opened, also of nodes without an HTTP port", seconds=200)
def _() -> None:
    needs_browser()
    cluster = Cluster(count=2, loglevel="warning")
    cluster.nodes.append(Server(cluster=True, **http.with_port()))
    with cluster, Browser() as browser:
        busy, other, here = cluster.nodes

        def history() -> list[int]:
            return [int(rate) for rate in busy.info("history")["history_commands_per_sec"].split()]

        with busy.connect() as c:
            wait_until(lambda: c.pipeline([("PING",)] * 2000) and max(history(), default=0) >= 1000, 60, "the load is recorded", step=0.2)
            c.must("SNAPSHOT", "REPORT", "SAVED", int(time.time() * 1000))
            c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 99, "NODE", cluster.id_of(other))
        wait_until(lambda: "state=success" in str(busy.info("events")), 60, "the slots have moved")
        wait_until(lambda: history()[-1] < 1000, 60, "the load is over", step=0.5)
        peak, steps = max(history()), len(history())
        page = browser.open(here)
        commands = page["rates"]["Commands per second"]
        true(commands["points"] >= steps and int(commands["note"].split()[1].replace(",", "")) >= peak, f"{commands}, {peak}, {steps}")
        found = [(r["Reported by"], r["Event"]) for r in page["events"] if r["Kind"] in ("move", "backup")]
        equal(found, [(busy.address, "Moved slots to another master (slots: 100, keys: 0)."), (busy.address, "A backup was saved.")])
        equal([name for name in busy.info("everything") if name.startswith(("event_", "history_"))], [], "only when asked for by name")


def flip_a_byte(node: Server, text: bytes) -> str:
    """Damages the database file that has the text, and returns its name."""
    for path in glob.glob(os.path.join(node.folder, "store", "*.sst")):
        with open(path, "r+b") as f:
            if (at := f.read().find(text)) >= 0:
                f.seek(at)
                f.write(bytes([text[0] ^ 0x55]))
                return os.path.basename(path)
    raise AssertionError("no file has the value")


@test("a damaged node is labelled in the console, and both damage alerts fire even if it was damaged before the first scrape", seconds=240)
def _() -> None:
    needs_browser()
    needs_prometheus()
    with cluster_with_consoles(3, 0, scrub_rate=0) as cluster, Browser() as browser:
        def damage(node: Server) -> str:
            values, tag = [random.Random(i).randbytes(200) for i in range(1000)], cluster.tags_of(node)[0]
            cluster.wait_ok()
            must(node, "MSET", *(word for i, value in enumerate(values) for word in (f"{{{tag}}}{i}", value)))
            equal(node.stop(), 0)
            name = flip_a_byte(node, values[500][100:120])
            node.start()
            return name

        def scrub(node: Server) -> None:
            must(node, "INTEGRITY", "SCRUB")
            wait_until(lambda: node.info()["damaged"] == "1", 60, "the scrub finds the damage")

        def alerts_of(*nodes: Server) -> set[tuple[str, str]]:
            return {(name, f"127.0.0.1:{node.options['metrics_port']}") for node in nodes for name in ("CairnDamaged", "CairnDamageFound")}

        here, early, late = cluster.nodes
        names = [damage(early), damage(late)]
        scrub(early)
        with Prometheus(cluster.nodes) as prometheus:
            def firing() -> set[tuple[str, str]]:
                return {alert for alert in prometheus.alerts() if "Damage" in alert[0]}

            wait_until(lambda: len(prometheus.query("cairn_damaged")) == 3 and firing() == alerts_of(early), 60, "the first alerts", 0.5)
            scrub(late)
            wait_until(lambda: firing() == alerts_of(early, late), 60, "the second node's alerts", 0.5)
        browser.open(here)
        page = browser.wait("the labels", lambda page: [state(page, node) for node in cluster.nodes] == ["online", "damaged", "damaged"]
                            and "2 nodes damaged" in page["state"])
        equal(page["severity"], "bad")
        for node, name in zip((early, late), names):
            true({"Kind": "damage", "Reported by": node.address, "Event": f"The database file {name} is damaged."}
                 in [{column: r[column] for column in ("Kind", "Reported by", "Event")} for r in page["events"]], str(page["events"]))
        browser.photograph("damaged")
