"""When changes are flushed: early if replaying them would be expensive, and late if each dirties a whole chunk."""
import random

from harness.replicas import follow, offset, wait_caught_up, wait_linked
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server, must, wait_until


@test("short but expensive commands move the recovery position of a master and of its replica")
def _() -> None:
    with Server() as master, Server() as replica:
        follow(replica, master)
        wait_linked(replica)
        must(master, "JSON.SET", "d", "$", str([[0]] * 50000))
        first, rounds = offset(master), 0

        def has_moved() -> bool:
            nonlocal rounds
            rounds += 1
            must(master, "JSON.NUMINCRBY", "d", "..*", 1)
            wait_caught_up(replica, master)
            return all(int(node.info()["wal_floor"]) > first for node in (master, replica))

        wait_until(has_moved, 120, "the recovery positions", step=0.01)
        master.restart(kill=True)
        equal(must(master, "JSON.GET", "d", "[-1][0]"), b"%d" % rounds)


@test("a filter or bitmap that fits in memory is not flushed again and again, although it exceeds the usual amount of changes")
def _() -> None:
    offsets = random.Random(seed_of(110)).sample(range(8 * 20000000), 20000)
    loads: list[tuple[list[tuple[object, ...]], tuple[object, ...]]] = [
        ([("BF.RESERVE", "k", 0.001, 10000000), *(("BF.MADD", "k", *offsets[i::5]) for i in range(5))], ("BF.CARD", "k")),
        ([("SETBIT", "k", at, 1) for at in offsets], ("BITCOUNT", "k"))]
    for commands, count in loads:
        with Server(maxmemory="64mb") as server:
            with server.connect() as c:
                c.pipeline(commands)
            true(server.io_counter("wchar") < 70000000, f"{commands[0][0]}: {server.io_counter('wchar')} bytes were written for 20 MB")
            server.restart(kill=True)
            equal(must(server, *count), len(offsets))
