"""Looking at large keys gives right answers and holds up nobody: the checksums of `verify`, MEMORY USAGE and cairn-check."""
import time
from typing import Any

from harness.big_keys import check_folder, fill_commands, pour
from harness.data_sets import NUMBER, load
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection
from harness.runner import equal, test, true
from harness.server import Server, wait_until


def sums(c: Connection) -> Any:
    return c.must("INTEGRITY", "VIEW", "SUMS", c.must("INTEGRITY", "VIEW", "BEGIN")[0])[1]


@test("the checksum of a stream covers its last ID and its counters")
def _() -> None:
    with Server() as node, node.connect() as c:
        c.must("XADD", "stream", "7-0", "f", "v")
        for words in ((), ("ENTRIESADDED", 50), ("MAXDELETEDID", "5-0")):
            before = sums(c)
            c.must("XSETID", "stream", "999-0", *words)
            true(sums(c) != before, f"XSETID {words}")


@test("a new view interrupts the checksum of a large key on a replica")
def _() -> None:
    with Server() as master, Server() as replica, master.connect() as c:
        follow(replica, master)
        pour(c, fill_commands("zset", "large", 0, 500000))

        def is_interrupted() -> bool:
            """A busy machine may run the two commands in the other order, or far apart."""
            view = c.must("INTEGRITY", "VIEW", "BEGIN")[0]
            wait_caught_up(replica, master)
            with replica.connect() as reader:
                reader.send("INTEGRITY", "VIEW", "SUMS", view)
                time.sleep(0.02)
                c.must("INTEGRITY", "VIEW", "BEGIN")
                return "is being replaced" in str(reader.read())

        wait_until(is_interrupted, 60, "a checksum is interrupted")


@test("MEMORY USAGE counts the values of a hash with field expiry once, and no missing chunks of a bitmap")
def _() -> None:
    with Server() as node, node.connect() as c:
        pour(c, (("HSET", "hash", i, "v" * 1000) for i in range(2000)))
        pour(c, (("SETBIT", "bitmap", i * 100000000, 1) for i in range(9)))
        c.must("HEXPIRE", "hash", 1000, "FIELDS", 1, 0)
        true(2000000 < c.must("MEMORY", "USAGE", "hash") < 2500000, "the hash")
        true(c.must("MEMORY", "USAGE", "bitmap") < 2 * c.must("MEMORY", "USAGE", "bitmap", "SAMPLES", 0), "the bitmap")


@test("cairn-check reads 100,000 empty streams of one slot")
def _() -> None:
    with Server() as node:
        load(node, range(100000), "XADD", "{tag}" + NUMBER, "MAXLEN", 0, "*", "f", "v")
        node.stop()
        equal(check_folder(node)["keys"], 100000)
