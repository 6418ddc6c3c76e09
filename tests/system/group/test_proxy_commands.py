"""The command scripts of commands/, through the proxy port of a replica, beside a real redis-server."""
import glob
import os

from harness import script
from harness.group import Group
from harness.runner import test, true
from harness.server import SYSTEM, Server, redis, wait_until

STEP = int(os.environ.get("CAIRN_STEP", "13"))
SHOW_REPLICAS = ("WAIT 0 10", "!ROLE")      # the master of a group has replicas, and the reference has none


@test("commands through the proxy port of a replica get the same replies as from Redis", seconds=900)
def _() -> None:
    sections = [section for path in sorted(glob.glob(os.path.join(SYSTEM, "commands", "*.txt"))) for section in script.parse(path)]
    rounds = [(name, [line for line in lines if getattr(line, "text", "") not in SHOW_REPLICAS], protocol)
              for name, lines in sections for protocol in (2, 3)][::STEP]
    with Group(proxy=True, cluster_node_timeout=10000, maxclients=200) as group, redis(appendonly="no", maxclients=200) as reference:
        entry = group.replicas()[0]
        wait_until(lambda: entry.info("proxy")["proxy_listening"] == "1", 60, "the proxy port listens")
        port = Server(port=entry.proxy_port, folder=entry.folder)
        found = [f"{name} (RESP{protocol}): {difference}"
                 for name, lines, protocol in rounds for difference in script.play(lines, port, reference, protocol, False)]
        true(not found, f"{len(found)} differences\n" + "\n".join(found[:20]))
        true(int(entry.info("proxy")["proxy_request_bytes"]) > 0, "the replica has forwarded the commands")
