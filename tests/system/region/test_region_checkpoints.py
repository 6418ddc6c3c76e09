"""What the failing full syncs of a standby node cost its master."""
from harness.regions import RegionCluster
from harness.runner import test
from harness.server import wait_until

CAPABILITIES = ("eof", "psync2", "cairn-files-1", "cairn-format-8", "cairn-functions")


@test("a master keeps at most four checkpoints for a standby node whose full syncs keep failing", seconds=180)
def _() -> None:
    with RegionCluster(shards=1, repl_copy_hold_seconds=3600) as r:
        master = r.east[0]
        positions: set[bytes] = set()

        def begin_and_give_up() -> int:
            with master.dial() as c:
                c.must("REPLCONF", "cairn-generation", 1, "standby", 1)
                c.must("REPLCONF", *(word for name in CAPABILITIES for word in ("capa", name)))
                c.send("PSYNC", "?", -1)
                if (answer := bytes(c.line()).strip()).startswith(b"+FULLRESYNC"):
                    positions.add(answer)
            return len(positions)

        wait_until(lambda: begin_and_give_up() >= 8, 120, "eight checkpoints have been taken")
        wait_until(lambda: 0 < int(master.info("replication")["copy_checkpoints"]) <= 4, 30, "the older ones are dropped")
