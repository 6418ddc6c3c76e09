"""The jobs of cairn-cluster and self-repair with a standby region."""
import contextlib
import json
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from harness.certificates import certificate, cli_words
from harness.cluster_tool import run, tool
from harness.in_sync import PATIENT_MS
from harness.regions import RegionCluster, RegionNode, wait_for_no
from harness.remote_shell import RemoteShell
from harness.runner import equal, skip, test, true
from harness.seeded import expect_keys, expect_state, write_keys
from harness.server import free_port, must, subject_is_redis, temporary_folder, wait_until
from harness.wide_link import WideLink


def says(text: str, part: str) -> None:
    true(part in text, f"{part!r} is missing in:\n{text}")


def addresses(nodes: Sequence[RegionNode]) -> list[str]:
    return [node.address for node in nodes]


@contextlib.contextmanager
def machines(**options: Any) -> Iterator[Callable[[str, int], list[RegionNode]]]:
    """Yields a function that starts empty nodes in a region. Those of a group list only each other."""
    if subject_is_redis():
        skip("Redis has no regions")
    with contextlib.ExitStack() as stack:
        def start(region: str, count: int) -> list[RegionNode]:
            nodes = [RegionNode(region, cluster_node_timeout=PATIENT_MS, sync_replica_timeout=PATIENT_MS, **options) for _ in range(count)]
            for node in nodes:
                if "group_name" in options:
                    node.options.update(group_nodes=addresses(nodes), group_bootstrap="yes" if region == "east" else "no")
                if "tls_cluster" in options:
                    node.options["tls_port"] = free_port()
                stack.enter_context(node)
            return nodes
        yield start


def standby_ids(node: RegionNode) -> set[str]:
    return {line.split(",")[0].removeprefix("id=") for line in node.info("standby").values()}


def expect_checks(node: RegionNode, **wanted: str) -> dict[str, Any]:
    report: dict[str, Any] = {}

    def difference() -> str:
        report.update(json.loads(run("check", node.address, "--json").stdout))
        return "" if wanted.items() <= report.get("checks", {}).items() else str(report)
    wait_for_no(difference, f"check reports {wanted}")
    return report


def promote(*words: str) -> str:
    """On a busy machine, a node may answer too late for one attempt."""
    printed = []

    def refusal() -> str:
        done = run("promote", *words)
        printed.append(done.stdout)
        return f"status {done.returncode}: {done.stderr}" if done.returncode != 0 else ""
    wait_for_no(refusal, "the promotion succeeds")
    return "".join(printed)


def restart(nodes: Sequence[RegionNode], *words: str, status: int = 0) -> list[str]:
    """Returns the regions of the restarted nodes, in their order."""
    regions = []

    def restart_one(address: str, region: str) -> None:
        regions.append(region)
        next(node for node in nodes if node.address == address).restart(kill=True)
    with contextlib.closing(RemoteShell(temporary_folder(), restart_one)) as shell:
        tool("restart", nodes[0].address, "--command", f"{shell.program} $CAIRN_NODE_ADDRESS $CAIRN_NODE_REGION", *words, status=status)
    return regions


@test("restart restarts a standby that is cut off from the active region, but not once it has been promoted", seconds=240)
def _() -> None:
    with RegionCluster(shards=1, copies=2) as r:
        r.wait_caught_up()
        r.cut_off(r.west)
        wait_until(lambda: r.east[0].state()["region_standby_nodes_reachable"] == "0", 60, "the standby is out of reach")
        equal(restart([*r.west, *r.east], "--region", "west"), ["west", "west"])

        r.promote("--ignore-active")
        equal(restart(r.nodes, "--region", "west", "--start-over", status=1), [])


@test("restart goes on with the other standby nodes if one cannot reach the active region after its restart", seconds=240)
def _() -> None:
    with RegionCluster(shards=1, copies=2) as r:
        r.wait_caught_up()

        def restart_behind_cut(address: str, _command: str) -> None:
            r.cut_off([node for node in r.west if node.address == address])
        with contextlib.closing(RemoteShell(temporary_folder(), restart_behind_cut)) as shell:
            tool("restart", r.east[0].address, "--region", "west", "--command", f"{shell.program} $CAIRN_NODE_ADDRESS")
        equal([must(node, "CONFIG", "GET", "masteruser")[1] for node in r.west], [b"cut", b"cut"], "both have restarted")


@test("remove forgets a running standby that is cut off from the active region, and says that it has kept its data", seconds=240)
def _() -> None:
    with RegionCluster(shards=1, copies=2) as r:
        write_keys(r.east[:1])
        r.wait_caught_up()
        r.cut_off(r.west)
        wait_until(lambda: r.east[0].state()["region_standby_nodes_reachable"] == "0", 60, "the standby is out of reach")
        done = run("remove", r.east[0].address, "--region", "west")
        true(done.returncode == 0, done.stdout + done.stderr)
        for node in r.west:
            says(done.stderr, f"{node.address} is running, but is cut off")
        equal(standby_ids(r.east[0]), set())
        expect_keys(r.east[:1], 1)


@test("remove makes a standby forget a node whose removal it has missed", seconds=240)
def _() -> None:
    with RegionCluster(shards=1, replicas=1) as r:
        r.wait_caught_up()
        r.cut_off(r.west)
        stale, stale_id = r.east[1], r.east[1].id
        wait_until(lambda: r.east[0].state()["region_standby_nodes_reachable"] == "0", 60, "the standby is out of reach")
        r.kill([stale])
        must(r.east[0], "CLUSTER", "FORGET", stale_id)
        true(stale_id.encode() in must(r.west[0], "CLUSTER", "NODES"), "the standby still lists the node")
        says(tool("remove", r.west[0].address, stale.address), "Make the standby region forget")
        true(stale_id.encode() not in must(r.west[0], "CLUSTER", "NODES"), "it has forgotten the node")


@test("a cluster is created with a standby, and both regions grow, change their nodes and settings, and shrink", seconds=600)
def _() -> None:
    with machines(cluster=True) as start:
        east, west = start("east", 2), start("west", 3)
        seed = east[0].address
        tool("create", seed, west[0].address, "--copies", 1, "--shards", 1)
        write_keys(east[:1])
        says(tool("add", seed, start("north", 1)[0].address, status=1), "at most two regions")
        says(tool("add", seed, east[1].address, status=1), "The standby region has no node for the new shard")
        says(tool("remove", seed, "--region", "east", status=1), "is the active region")
        says(tool("remove", seed, "--region", "wets", status=1), "no member is in the region")
        says(tool("promote", seed, status=1), "is not a standby node")
        says(tool("rebalance", west[0].address, status=1), "is in the standby region")

        says(tool("acl", seed, "setuser", "app", "on", ">secret"), "on 2 nodes")
        says(tool("config", seed, "set", "archive-interval", 7, "--region", "west"), "on 1 node")
        equal(tool("config", seed), "The nodes have the same settings.\n")
        expect_checks(east[0], settings="ok")
        says(tool("config", seed, "set", "archive-interval", 8, status=1), "each region has its own")
        says(tool("config", seed, "set", "region", "east", status=1), "cannot be renamed")

        tool("add", west[0].address, east[1].address, west[1].address)
        equal({node.state()["master_port"] for node in west[:2]}, {str(node.port) for node in east})
        equal([must(node, "CONFIG", "GET", "archive-interval")[1] for node in (east[1], west[1])], [b"60", b"7"])
        says(tool("remove", seed, west[0].address, status=1), "would have no standby copy")
        tool("replace", seed, west[0].address, west[2].address)
        report = expect_checks(east[0], nodes="ok", users="ok", standby="ok", promotion="warning")
        equal({master for master, lag in report["regions"]["lag_seconds"].items() if lag >= 0}, set(addresses(east)))
        says(tool("status", seed), f" s  standby {west[2].address}\n")
        equal(restart(west[1:], "--region", "west"), ["west", "west"])

        tool("remove", seed, east[1].address)
        expect_keys([east[0], *west[1:]], 3)
        tool("remove", seed, "--region", "west")
        equal((standby_ids(east[0]), [must(node, "DBSIZE") for node in west]), (set(), [0, 0, 0]))


@test("a standby node joins by its seeds, and a cut link stops neither self-repair nor jobs in the active region", seconds=600)
def _() -> None:
    with WideLink() as link, RegionCluster(shards=1, replicas=1, link=link, cluster_repair="yes", cluster_repair_replace_after=1000,
                                           cluster_repair_copies=2) as r, r.east[0].inside():
        master, replica = r.east
        spare = r.new_node("west", cluster_seeds=master.address).start()
        expect_state([spare], "seeds", "joined")
        wait_until(lambda: spare.state().get("region_role") == "standby" and spare.id in standby_ids(master), 60, "it is a standby node")
        gone = replica.id.encode()
        replica.kill()
        expect_state([master], "self_repair", "waiting", "there is no spare node")

        link.cut()
        successor = r.new_node("east", cluster_seeds=master.address).start()
        wait_until(lambda: gone not in must(master, "CLUSTER", "NODES"), 120, "the failed replica has been replaced")
        expect_state([master], "self_repair", "idle")
        wait_until(lambda: str(master.info("standby")).count("unreachable") == 2, 60, "the standby is missed, but not forgotten")
        expect_checks(master, standby="warning")
        says(tool("config", master.address, "set", "timeout", 900, status=1), "--region")
        tool("config", master.address, "set", "timeout", 900, "--region", "east")
        equal(restart([master, successor], status=1), ["east", "east"])
        tool("replace", master.address, successor.address, r.new_node("east").start().address)
        says(tool("switchover", master.address, status=1), "needs both regions")
        tool("remove", master.address, "--region", "west")
        equal(standby_ids(master), set())


@test("a group gets a standby with one command, is promoted there, and removes the lost region", seconds=600)
def _() -> None:
    with machines(group_name="main") as start:
        east, west = start("east", 3), start("west", 3)
        seed = east[0].address
        tool("create", *addresses(east))
        must(next(node for node in east if node.state()["role"] == "master"), "SET", "key", "value")
        says(tool("add", seed, *addresses(west[:2]), status=1), "a standby region needs 3 to 7 nodes")
        tool("add", seed, *addresses(west))
        says(tool("acl", seed, "setuser", "app", "on", ">secret", "--no-save"), "on 6 nodes")
        expect_checks(east[0], nodes="ok", copies="ok", users="ok", settings="ok", standby="ok")
        says(tool("switchover", west[0].address, "--to", "east"), "is active already")

        for node in east:
            node.kill()
        says(promote(west[0].address), "data until")
        equal(must(next(node for node in west if node.state()["role"] == "master"), "GETDEL", "key"), b"value")
        says(promote(west[0].address), "is active already")
        tool("remove", west[0].address, "--region", "east")
        expect_checks(west[0], nodes="ok", copies="ok", standby="not_applicable")


@test("over TLS, check finds two active regions, and jobs refuse to start from the older one", seconds=600)
def _() -> None:
    tls = certificate(tls_cluster="yes", tls_replication="yes")
    with machines(cluster=True, **tls) as start:
        east, west, login = start("east", 1)[0], start("west", 1)[0], cli_words(tls)
        tool("create", east.listed_address, west.listed_address, "--copies", 1, "--shards", 1, *login)
        east.kill()
        says(promote(west.listed_address, *login), f"  {west.listed_address}  16384 slots  data until ")
        with open(east.configuration_file(), "a") as f:
            f.write("tls-cluster no\n")         # The bus no longer connects the regions, but the tool reaches both.
        old = east.start().listed_address
        for seed in (old, west.listed_address):
            says(tool("check", seed, *login, status=1), "CRITICAL standby: Both regions are active. The region east is the older one")
        says(tool("remove", old, "--region", "west", *login, status=1), "does not know yet that the region west is active")
