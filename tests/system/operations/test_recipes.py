"""The users that the manual tells people to create can do their documented jobs. Their rules are taken from the manual's own text."""
import http.client
import os
import re
import subprocess

from harness.cluster import Cluster, wait_for_replicas
from harness.http import get, with_port
from harness.runner import equal, test, true
from harness.server import ROOT, Server, temporary_folder, wait_until
from harness.snapshots import TOOL, Repository, need_tool

ADMIN = "admins-password"
LIBRARY = "#!lua name=recipes\nredis.register_function('one', function() return 1 end)"


def page(name: str) -> str:
    with open(os.path.join(ROOT, "docs", name)) as f:
        return f.read().replace("\\|", "|")


def recipes(user: str) -> list[list[str]]:
    found = [rules.split() for rules in re.findall(rf"`user {user} (on [^`]*)`", page("users.md"))]
    true(found, f"users.md has the user {user}")
    return found


def password(user: str) -> str:
    return next(rule[1:] for rule in recipes(user)[0] if rule.startswith(">"))


def restrict(node: Server, **users: list[str]) -> None:
    """Creates the users and gives the default user a password, so that nothing works without logging in."""
    with node.connect() as c:
        for name, rules in users.items():
            c.must("ACL", "SETUSER", name, *rules)
        c.must("CONFIG", "SET", "masteruser", "link", "masterauth", password("link"), "requirepass", ADMIN)
    node.password = ADMIN


def run_as(user: str, repository: Repository, command: str, node: Server, *words: str) -> str:
    return repository.run(command, f"--port={node.port}", f"--user={user}", *words, password=password(user))


def cluster_tool_as(user: str, command: str, node: Server, *options: str) -> None:
    done = subprocess.run([os.path.join(ROOT, "tools", "cairn-cluster"), command, node.address, *options, "--user", user],
                          env=os.environ | {"REDISCLI_AUTH": password(user)}, capture_output=True, text=True, timeout=120)
    equal(done.returncode, 0, done.stdout + done.stderr)


def console(node: Server, target: str, *words: str) -> str:
    """The reply that a visitor gets who has not signed in."""
    c = http.client.HTTPConnection("127.0.0.1", node.options["metrics_port"], timeout=60)
    body = f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
    c.request("POST", "/console/commands" + (f"?node={target}" if target else ""), body, {"Content-Type": "application/x-resp"})
    response = c.getresponse()
    text = response.read().decode()
    c.close()
    return text if response.status == 200 else f"-{response.status} {text}"


def nothing_was_denied(nodes: list[Server]) -> None:
    for node in nodes:
        with node.connect() as c:
            equal(c.must("ACL", "LOG"), [], node.address)


@test("the manual's users replicate, fail over, back up, restore and import on a server without a cluster")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server() as master, Server() as replica:
        for node in (master, replica):
            restrict(node, link=recipes("link")[0], backup=recipes("backup")[0], restore=recipes("restore")[0])
        with master.connect() as m, replica.connect() as r:
            m.pipeline([("SET", "a", 1), ("SELECT", 3), ("SET", "b", 2), ("FUNCTION", "LOAD", LIBRARY)])
            r.must("REPLICAOF", "127.0.0.1", master.port)
            wait_for_replicas([master, replica])
            run_as("backup", repository, "backup", master)
            run_as("backup", repository, "verify", master, "--report")
            true(master.info("backup")["backup_verified_time"] != "0", "the report has arrived")
            m.must("FAILOVER")
            wait_until(lambda: master.info("replication").get("master_link_status") == "up", 60, "the roles have changed")
            rdb = os.path.join(temporary_folder(), "dump.rdb")
            repository.run("export", "latest", rdb)
            files = Repository()
            files.path = rdb
            r.must("SELECT", 3)
            for source, command, words in ((repository, "restore", ("--keys=*", "latest")), (repository, "restore", ("--keys=b", "latest")),
                                           (files, "import", ())):
                r.pipeline([("FLUSHALL",), ("FUNCTION", "FLUSH")])
                run_as("restore", source, command, replica, *words)
                equal(r.must("GET", "b"), b"2", command)
        nothing_was_denied([master, replica])


@test("the manual's users move slots, back up, report, restore and feed the console in a cluster", seconds=240)
def _() -> None:
    need_tool()
    repository, cluster = Repository(), Cluster(create=False, replicas=1)
    cluster.nodes = [Server(cluster=True, cluster_node_timeout=15000, **with_port()) for _ in range(6)]
    with cluster:
        cluster.create()
        masters = cluster.nodes[:3]
        first, second, _ = masters
        for node in cluster.nodes:
            restrict(node, link=recipes("link")[-1], **{user: recipes(user)[0] for user in ("backup", "restore", "slots", "verify")})
        with first.connect() as c:
            key = f"{{{cluster.tags_of(first)[0]}}}"
            c.pipeline([("SET", key + "string", 1), ("HSET", key + "hash", "a", 1), ("XADD", key + "stream", "*", "a", 1),
                        ("XGROUP", "CREATE", key + "stream", "g", 0), ("FUNCTION", "LOAD", LIBRARY)])
        for command, *options in (["rebalance", "--weight", f"{first.address}=0.0001"], ["cancel"], ["status"]):
            cluster_tool_as("slots", command, first, *options)
        wait_until(cluster.agree, 60, "all nodes know the new owners")
        for node in masters:
            with node.connect() as c:
                c.must("CLIENT", "KILL", "TYPE", "replica")                # they log in again, now as the manual's user
        for node in masters:
            wait_until(lambda: "state=online" in node.info("replication").get("slave0", ""), 60, "the replica is back")
        wait_for_replicas(cluster.nodes)
        cluster_tool_as("verify", "verify", first)
        run_as("backup", repository, "backup", first, "--from-replicas")
        run_as("backup", repository, "backup", first)
        run_as("backup", repository, "verify", first, "--report")
        true(all(node.info("backup")["backup_verified_time"] != "0" for node in masters), "every master has the report")
        for option in ("--into-empty", "--keys={*"):
            for node in masters:
                with node.connect() as c:
                    c.pipeline([("FLUSHALL",), ("FUNCTION", "FLUSH")])
            run_as("restore", repository, "restore", first, option, "latest")
            with cluster.owner_of(key).connect() as c:
                equal(c.must("EXISTS", key + "string", key + "hash", key + "stream"), 3)
        for target in ("", cluster.id_of(second)):
            for words in ("INFO", "CLUSTER SHARDS", "CLUSTER INFO", "CLUSTER KEYSLOT a", "CLUSTER GETSLOTMIGRATIONS",
                          "CLUSTER SLOT-STATS SLOTSRANGE 0 9"):
                reply = console(first, target, *words.split())
                true(not reply.startswith("-"), f"{words}: {reply}")
        equal(get(first, "/redis-cluster/node/" + second.address)[0], 200)
        nothing_was_denied(cluster.nodes)
        with first.connect() as c:
            c.must("ACL", "SETUSER", "link", "reset", *recipes("link")[0])
        true(console(first, "", "CLUSTER", "SHARDS").startswith("*3"), "the console shows the cluster with a user who may only replicate")
        true("sign in" in console(first, "", "GET", "a"), "and no keys")


@test("the help of backup and backup.md ask for no permission that the manual's users lack")
def _() -> None:
    need_tool()
    granted = {rule for user in ("backup", "restore") for rule in recipes(user)[0]}
    for text in (subprocess.run([TOOL, "backup", "--help"], capture_output=True, text=True).stdout, page("backup.md")):
        for rules in re.findall(r"\+snapshot(?: \+[a-z|-]+)*", text):
            equal(set(rules.split()) - granted, set())


@test("verify --report fails if a node refuses the report")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server() as node:
        restrict(node, backup=[*recipes("backup")[0], "-snapshot|report"])
        run_as("backup", repository, "backup", node)
        text = repository.run("verify", "--report", f"--port={node.port}", "--user=backup", password=password("backup"), status=1)
        true("NOPERM" in text, text)
