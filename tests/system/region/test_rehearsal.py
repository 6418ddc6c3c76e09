"""A rehearsal cannot affect production or its backups, and a real promotion is refused beside a working active region."""
import contextlib
import os
import pathlib
import socket
import subprocess

from harness.cluster_tool import run, tool
from harness.in_sync import ask
from harness.regions import RegionCluster, RegionGroup, RegionNode, Regions, wait_for_no
from harness.resp import Connection
from harness.restoring import restored_content
from harness.runner import equal, test, true
from harness.server import must, temporary_folder, wait_until
from harness.snapshots import Repository, archiving, need_tool
from harness.wide_link import HOSTS, WideLink


def says(text: str, part: str) -> None:
    true(part in text, f"{part!r} is missing in:\n{text}")


def write(nodes: list[RegionNode], key: str) -> RegionNode:
    """Returns the node that has accepted the key."""
    master: RegionNode = wait_until(lambda: next((node for node in nodes if node.is_running and ask(node, "SET", key, 1) == "OK"), None),
                                    90, f"a master accepts {key}")
    return master


def wait_complete(r: Regions) -> None:
    r.wait_caught_up()
    wait_until(lambda: all(node.witness or node.state()["region_held_slots"] != "0" for node in r.west), 60, "the standby holds its slots")


def keys_of(nodes: list[RegionNode]) -> set[bytes]:
    return {key for node in nodes if not node.witness for key in must(node, "KEYS", "*")}


def expect_state(nodes: list[RegionNode], role: str, rehearsal: int) -> None:
    equal({(state["region_role"], state["region_rehearsal"]) for state in map(RegionNode.state, nodes)}, {(role, str(rehearsal))})


def rehearse(node: RegionNode, *words: str) -> None:
    """On a busy machine, a node may answer too late for one attempt."""
    for _ in range(3):
        if (done := node.tool("rehearse", node.address, *words)).returncode == 0:
            return
        print(f"      rehearse is repeated after: {done.stderr.strip()}")
    raise AssertionError(done.stderr)


def try_jobs_across(r: Regions) -> None:
    """Whatever these jobs report, they must leave the nodes of the other side alone."""
    east, west = r.east[0], r.west[0]
    for own, other in ((west, east), (east, west)):
        run("config", own.address, "set", "slowlog-max-len", 7, "--region", other.region, "--no-save", "--timeout", 1)
        equal(must(other, "CONFIG", "GET", "slowlog-max-len")[1], b"128")
        tool("switchover", own.address, "--yes", "--timeout", 1, status=1)
    says(tool("promote", west.address, status=1), "is in a rehearsal")
    run("remove", west.address, "--region", "east", "--no-save", "--timeout", 5)


def rehearse_beside_production(r: Regions, repository: Repository) -> None:
    east, west = r.east[0], r.west[0]
    write(r.east, "before")
    repository.backup(east)
    wait_complete(r)
    full_syncs = [node.info("stats")["sync_full"] for node in r.east]
    says(tool("rehearse", east.address, "begin", status=1), "is not a standby node")
    rehearse(west, "begin")
    write(r.west, "test")
    r.kill(r.west)
    r.start(r.west)
    master = write(r.west, "restarted")
    expect_state(r.west, "active", 1)
    write(r.east, "during")
    for words in (["SNAPSHOT", "BEGIN"], ["CONFIG", "REWRITE"], ["ACL", "SAVE"], ["MIGRATE", east.host, east.port, "restarted", 0, 1000]):
        says(ask(master, *words), "in a rehearsal")
        with master.connect() as c:
            says(str(c.pipeline([["MULTI"], words, ["EXEC"]])[-1]), "EXECABORT")
    says(ask(master, "REPLCONF", "cairn-generation", master.state()["region_generation"], "standby", 0), "in a rehearsal")
    with east.connect() as subscriber:
        subscriber.must("SUBSCRIBE", "news")
        must(master, "PUBLISH", "news", "test")
        try_jobs_across(r)
        must(east, "PUBLISH", "news", "real")
        equal(subscriber.read()[1][2][1], b"real")
    equal((keys_of(r.east), keys_of(r.west)), ({b"before", b"during"}, {b"before", b"test", b"restarted"}))
    tool("acl", west.address, "--region", "west", "--no-save", "setuser", "trial", "on", ">trial")
    equal(ask(master, "AUTH", "trial", "trial"), "OK")
    history = master.state()["master_replid"]
    with master.connect() as application:
        application.must("GET", "restarted")
        says(tool("rehearse", west.address, "end", status=1), "an application is connected")

    r.kill(r.west[-1:])     # it returns as a promoted node among real ones
    says(tool("rehearse", west.address, "end", "--force", status=1), "does not answer")
    r.start(r.west)
    says(tool("rehearse", west.address, "begin", status=1), "earlier rehearsal")
    says(tool("promote", west.address, status=1), f"{r.west[-1].address} is in a rehearsal")
    rehearse(east, "end")
    wait_complete(r)
    expect_state(r.west, "standby", 0)
    equal({node.state()["region_generation"] for node in r.nodes}, {"1"})
    equal([node.info("stats")["sync_full"] for node in r.east], full_syncs)
    equal([path for node in r.west for path in pathlib.Path(node.folder).glob("*rehearsal*")], [])
    equal(list(pathlib.Path(repository.path).rglob(f"*{history}*")), [])
    equal([node for node in r.nodes if ask(node, "AUTH", "trial", "trial") == "OK"], [])
    repository.backup(east)
    equal(set(restored_content(repository)), {b"before", b"during"})
    r.switchover()
    r.settle()  # a synchronous replica refuses reads until it has reached its new master
    equal(keys_of(r.west), {b"before", b"during"})


@test("a cluster's rehearsal with the link up and a shared repository leaves production alone, and the standby works again", seconds=400)
def _() -> None:
    need_tool()
    repository = Repository()
    r = RegionCluster(shards=2, cluster_secret="s" * 32, **archiving(repository))
    r.west[0].options["cluster_config_file"] = os.path.join(temporary_folder(), "elsewhere.conf")
    with r:
        rehearse_beside_production(r, repository)


@test("a group's rehearsal with the link up and a shared repository leaves production alone, and the standby works again", seconds=400)
def _() -> None:
    need_tool()
    repository = Repository()
    with RegionGroup(witnesses=1, cluster_node_timeout=6000, sync_replica_timeout=6000, **archiving(repository)) as r:
        rehearse_beside_production(r, repository)


@test("an unpromoted rehearsal leads nobody to production, a failed copy changes nothing, and a disaster finds the real data", seconds=300)
def _() -> None:
    with RegionCluster(shards=1) as r:
        east, west = r.nodes
        write(r.east, "real")
        wait_complete(r)
        says(ask(east, "CLUSTER", "REGION", "REHEARSE", "10.0.0.1"), "Only a standby node")
        says(ask(west, "CLUSTER", "REGION", "PROMOTE", "REHEARSAL"), "not in a rehearsal")
        for wrong in ("", "host", "10.0.0.1,", "10.0.0.0/33", "::/129", "10.0.0.1:1"):
            tool("rehearse", west.address, "begin", "--clients", wrong, status=2)
            says(ask(west, "CLUSTER", "REGION", "REHEARSE", wrong), "address")
        unreadable = pathlib.Path(west.folder, "store", "broken")
        unreadable.symlink_to("nowhere")
        says(tool("rehearse", west.address, "begin", status=1), "rehearsal_failed")
        expect_state(r.west, "standby", 0)
        unreadable.unlink()
        with west.connect() as c:
            c.send("CLUSTER", "REGION", "REHEARSE", "10.0.0.1")
            wait_until(lambda: "in a rehearsal" in west.state().get("master_link_last_error", ""), 60, "production refuses the copy")
        for words in (["SET", "test", 1], ["GET", "real"], ["CLUSTER", "SLOTS"]):
            says(ask(west, *words), "not been promoted")
        rehearse(west, "begin")
        must(west, "FLUSHALL")
        r.kill(r.east)
        rehearse(west, "end")
        r.promote()
        equal(keys_of(r.west), {b"real"})


@test("a rehearsal ends although a node has lost its data directory meanwhile", seconds=300)
def _() -> None:
    with RegionCluster(shards=1, copies=2) as r:
        kept, wiped = r.west
        wait_complete(r)
        rehearse(kept, "begin")
        wiped.wipe()
        wiped.start()
        says(tool("rehearse", kept.address, "end"), "has lost its data directory")
        expect_state([kept], "standby", 0)


def is_served(node: RegionNode, port: int, source: str) -> bool:
    with contextlib.suppress(ConnectionError), socket.create_connection((node.host, port), 60, (source, 0)) as s:
        s.sendall(b"PING\r\n")
        return s.recv(100) == b"+PONG\r\n"
    return False


@test("a rehearsal that began without the link accepts only the named clients on all ports when the link returns", seconds=400)
def _() -> None:
    with WideLink() as link, RegionGroup(link=link, proxy=True, sentinel=True) as r:
        west = r.west[0]
        write(r.east, "real")
        wait_complete(r)
        link.cut()
        rehearse(west, "begin", "--clients", "fd00::/8,10.98.0.64/27")
        link.heal()
        with r.east[0].inside():
            subprocess.run(["ip", "-batch", "-"], input=b"".join(b"address add 10.98.0.%d/24 dev wide\n" % i for i in (95, 96)), check=True)
            for port in (west.port, west.proxy_port, west.sentinel_port):
                wait_until(lambda: is_served(west, port, "10.98.0.95"), 60, "a named client is served")
                equal([source for source in (HOSTS[0], "10.98.0.96") if is_served(west, port, source)], [])
        with west.inside(), Connection(west.sentinel_port, west.host) as sentinel, Connection(west.proxy_port, west.host) as proxy:
            proxy.must("SET", "test", 1)
            named = str([sentinel.must("SENTINEL", what, "main") for what in ("MASTER", "REPLICAS", "SENTINELS")])
            true(HOSTS[0] not in named, named)
        rehearse(west, "end")
        wait_complete(r)
        equal(keys_of(r.nodes), {b"real"})


def cut_between_nodes(r: Regions) -> None:
    """The bus is cut and replication cannot log in, but the tool reaches both regions."""
    write(r.east, "shared")
    wait_complete(r)
    for own, others in ((r.west[0], r.east), (r.east[0], r.west)):
        with own.inside():
            rules = "".join(f"rule add to {node.host} dport {node.port + 10000} blackhole\n" for node in others)
            subprocess.run(["ip", "-batch", "-"], input=rules, text=True, check=True)
    for node in r.west:
        must(node, "CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")
        must(node, "CLIENT", "KILL", "TYPE", "master")
    wait_for_no(lambda: "" if "possible:1" in (plan := ask(r.west[0], "CLUSTER", "REGION", "PLAN")) else plan, "the east seems lost")


def promote(west: RegionNode, *options: str, refusal: str = "") -> None:
    done = west.tool("promote", west.address, *options)
    equal(done.returncode, int(bool(refusal)), done.stderr)
    says(done.stderr, "the active region east still answers")
    says(done.stderr, refusal)


@test("promote warns if the tool reaches a cluster's idle active region, and refuses if that serves or does not tell", seconds=300)
def _() -> None:
    with WideLink() as link, RegionCluster(shards=1, link=link) as r:
        east, west = r.nodes
        cut_between_nodes(r)
        with subprocess.Popen(["nsenter", f"--net=/proc/{east.pid}/ns/net", "redis-cli", "-h", east.host, "-p", str(east.port), "-r", "-1",
                               "-i", "0.05", "GET", "shared"], stdout=subprocess.DEVNULL) as reader:
            try:
                promote(west, "--simulate", refusal="is serving clients")
            finally:
                reader.kill()
        must(east, "ACL", "SETUSER", "default", "-info")
        promote(west, refusal="does not show")
        must(east, "ACL", "SETUSER", "default", "+info")
        promote(west)
        write(r.west, "promoted")


@test("promote refuses if the tool reaches a group's active region with newer writes, unless --ignore-active is given", seconds=300)
def _() -> None:
    with WideLink() as link, RegionGroup(link=link, sync_min_copies=1) as r:
        cut_between_nodes(r)
        promote(r.west[0], "--simulate")
        write(r.east, "newer")
        promote(r.west[0], "--yes", "--force", refusal="writes that the standby lacks")
        expect_state(r.west, "standby", 0)
        promote(r.west[0], "--ignore-active")
        write(r.west, "promoted")
