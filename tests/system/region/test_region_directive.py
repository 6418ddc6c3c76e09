"""The `region` directive, and what clients of each region see."""
import os

from harness.in_sync import ask
from harness.regions import RegionCluster, RegionNode
from harness.runner import equal, test, true
from harness.server import must, wait_until


def read_only(node: RegionNode, key: str) -> object:
    with node.connect() as c:
        return c.pipeline([("READONLY",), ("GET", key)])[1][1]


@test("a standby node is hidden, cannot take over, and keeps its region and its reads without the directive and the master")
def _() -> None:
    with RegionCluster(shards=1) as r:
        master, copy = r.east[0], r.west[0]
        must(master, "SET", "key", "value")
        wait_until(lambda: read_only(copy, "key") == b"value", 60, "the standby serves the key")
        wait_until(lambda: master.state()["region_standby_nodes"] == "1", 60, "the master knows the standby")
        for view in ("NODES", "SLOTS", "SHARDS"):
            true(copy.id not in str(must(master, "CLUSTER", view)), view)
        for node, name, reason in ((master, "west", "owns slots"), (copy, "", "needs a region"), (copy, "w" * 27, "up to 26"),
                                   (copy, "we,st", "letters")):
            true(reason in ask(node, "CONFIG", "SET", "region", name), reason)
            equal(must(node, "CONFIG", "GET", "region")[1].decode(), node.region)
        r.kill([master])
        copy.stop()
        del copy.options["region"]
        os.remove(copy.configuration_file())        # it is written again from the options
        copy.start()
        wait_until(lambda: read_only(copy, "key") == b"value", 60, "the standby serves the key without its master")
        equal(copy.state()["region_name"], "west")
        true("standby" in ask(copy, "CLUSTER", "FAILOVER", "TAKEOVER"), "the takeover is refused")
