"""CLUSTER REGION on real servers. tests/unit/cluster/test_promotion.c has the faults at each step of the protocol."""
import os

from harness.cluster import fields
from harness.group import UNREACHABLE
from harness.in_sync import PATIENT_MS
from harness.regions import RegionCluster, RegionGroup, RegionNode, Regions, wait_for_no
from harness.runner import equal, test, true
from harness.server import must, wait_until


def region(node: RegionNode, subcommand: str) -> dict[str, str]:
    return dict(fields(must(node, "CLUSTER", "REGION", subcommand)))


def refusal(node: RegionNode, *words: object) -> str:
    with node.connect() as c:
        kind, text = c.command(*words)
    return str(text) if kind == "-" else ""


def expect_refusal(node: RegionNode, command: str, part: str) -> None:
    text = refusal(node, *command.split())
    true(part in text, f"{command}: {text!r} lacks {part!r}")


def activate(r: Regions, node: RegionNode, *words: object) -> None:
    """Repeats the command, because an overloaded machine can make an attempt time out."""
    def obstacle() -> str:
        try:
            return refusal(node, "CLUSTER", "REGION", *words)
        except UNREACHABLE as e:        # the former master of a group closes its clients
            return repr(e)
    wait_for_no(obstacle, "the standby becomes active")
    r.exchange_roles()
    r.settle()


def there_and_back(r: Regions) -> None:
    must(r.masters()[0], "SET", "key", "before")
    wait_for_no(lambda: region(r.east[0], "PLAN")["refusal"], "a switchover is possible")
    equal(region(r.east[0], "STATUS")["generation"], "1")
    must(r.masters()[0], "SET", "key", "last")
    activate(r, r.east[0], "SWITCHOVER", "west")
    equal(must(r.masters()[0], "SET", "key", "west", "GET"), b"last")
    must(r.east[0], "CLUSTER", "REGION", "SWITCHOVER", "west")
    equal(region(r.east[0], "STATUS")["role"], "standby")
    r.wait_caught_up()
    r.kill(r.west)
    activate(r, r.east[-1], "PROMOTE")
    equal(must(r.masters()[0], "GET", "key"), b"west")


@test("CLUSTER REGION checks its arguments, switches a synchronous cluster over and promotes the former region")
def _() -> None:
    with RegionCluster(shards=1, replicas=1, copies=2, synchronous=True, cluster_node_timeout=PATIENT_MS) as r:
        for words in "MOVE", "STATUS NOW", "PROMOTE NOW", "SWITCHOVER", "SWITCHOVER west FORCE", "SWITCHOVER west TIMEOUT":
            expect_refusal(r.east[0], f"CLUSTER REGION {words}", "CLUSTER REGION takes")
        for timeout in "0", "60001", "soon":
            expect_refusal(r.east[0], f"CLUSTER REGION SWITCHOVER west TIMEOUT {timeout}", "1 to 60000 milliseconds")
        expect_refusal(r.east[0], "CLUSTER REGION SWITCHOVER north", "no standby region of that name")
        expect_refusal(r.west[0], "CLUSTER REGION SWITCHOVER west", "to a node of the active region east")
        expect_refusal(r.east[0], "CLUSTER REGION ABORT FORCE", "takes part in no promotion")
        there_and_back(r)


@test("a group switches over, and a witness coordinates its promotion")
def _() -> None:
    with RegionGroup(witnesses=1, cluster_node_timeout=PATIENT_MS) as r:
        there_and_back(r)


def restart_in_stage(node: RegionNode, stage: str, attempt: str) -> None:
    """As if the node had been killed in that stage of a switchover."""
    node.stop()
    with open(os.path.join(node.folder, "nodes.conf"), "r+") as file:
        text = file.read().rstrip("\n").partition(" attempts ")[0]
        file.seek(0)
        file.write(f"{text} attempts {stage},{attempt},{attempt}\n")
    node.start()
    equal(region(node, "STATUS")["state"], stage)


@test("a prepared node applies nothing and a master that has yielded serves nothing, until they know the outcome")
def _() -> None:
    with RegionCluster(shards=1, replicas=1, cluster_node_timeout=PATIENT_MS) as r:
        master, coordinator, standby = r.nodes
        coordinator_id = coordinator.id
        r.wait_caught_up()
        r.kill([coordinator])
        restart_in_stage(standby, "prepared", f"2:{coordinator_id}")
        must(master, "SET", "key", 1)
        wait_until(lambda: "may have committed" in refusal(standby, "CLUSTER", "REGION", "ABORT"), 60, "the coordinator counts as gone")
        equal((standby.state()["master_link_status"], must(standby, "DBSIZE")), ("down", 0))
        r.start([coordinator])
        r.wait_caught_up()
        equal(must(standby, "DBSIZE"), 1)

        r.kill([coordinator])
        restart_in_stage(master, "yielded", f"4:{coordinator_id}")
        with master.connect() as writer:
            writer.send("FLUSHALL")
            wait_until(lambda: "may have committed" in refusal(master, "CLUSTER", "REGION", "ABORT"), 60, "the coordinator counts as gone")
            expect_refusal(master, "GET key", "CLUSTERDOWN")
            equal(must(master, "DBSIZE"), 1)
            must(master, "CLUSTER", "REGION", "ABORT", "FORCE")
            equal(writer.read()[0], "+")
        r.settle()
        equal(must(master, "INCR", "key"), 1)
