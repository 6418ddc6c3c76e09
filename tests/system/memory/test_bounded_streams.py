"""Commands that change very many pending entries of a stream stay within the memory, and their changes survive kill -9."""
from typing import Any

from harness.big_keys import fill_commands, pour
from harness.bounded import SECONDS, Watched
from harness.resp import Connection
from harness.runner import equal, test, true

COUNT = 200_000             # the changes of so many pending entries take more than 100 MB
IDS = [f"{i + 1}-0" for i in range(COUNT)]


def run(server: Watched, c: Connection, *words: Any) -> list[str]:
    """Returns the IDs in the reply."""
    reply = c.must(*words)
    entries = reply[0][1] if words[0] == "XREADGROUP" else reply[1] if words[0] == "XAUTOCLAIM" else reply
    ids = [entry[0].decode() for entry in entries]
    server.check_peak(words[:8])
    return ids


def pending(c: Connection, group: str) -> dict[str, int]:
    """How many entries each consumer has."""
    return {name.decode(): int(count) for name, count in c.must("XPENDING", "s", group)[3] or []}


def deliver_all(server: Watched, c: Connection, *groups: str) -> None:
    for group in groups:
        c.must("XGROUP", "CREATE", "s", group, 0)
        equal(run(server, c, "XREADGROUP", "GROUP", group, "first", "STREAMS", "s", ">"), IDS)


@test("XREADGROUP, XAUTOCLAIM and XACK of many entries write their changes in pieces, which survive kill -9", seconds=SECONDS)
def _() -> None:
    count = 60_000
    with Watched(maxmemory="16mb") as server:
        with server.client() as c:
            pour(c, (*fill_commands("stream", "s", 0, count), ("XGROUP", "CREATE", "s", "g", 0)))
            for words in (("XREADGROUP", "GROUP", "g", "first", "STREAMS", "s", ">"),
                          ("XAUTOCLAIM", "s", "g", "second", 0, 0, "COUNT", count, "JUSTID"), ("XACK", "s", "g", *IDS[3:count])):
                before = int(server.info("cairn")["set_early_writes"])
                c.must(*words)
                true(int(server.info("cairn")["set_early_writes"]) > before, f"{words[0]} has kept all its changes in memory")
                server.check_peak(words[0])
        server.restart(kill=True)
        with server.client() as c:
            equal([pending(c, "g"), c.must("XLEN", "s")], [{"second": 3}, count])


@test("all pending entries of a long stream are read again, claimed and released in bounded memory", seconds=2 * SECONDS)
def _() -> None:
    half = COUNT // 2
    with Watched() as server:
        with server.client() as c:
            pour(c, fill_commands("stream", "s", 0, COUNT))
            deliver_all(server, c, "g")
            equal(run(server, c, "XREADGROUP", "GROUP", "g", "first", "STREAMS", "s", 0), IDS)
            equal(run(server, c, "XAUTOCLAIM", "s", "g", "second", 0, 0, "COUNT", COUNT), IDS)
            equal(run(server, c, "XCLAIM", "s", "g", "third", 0, *IDS[:half]), IDS[:half])
            equal(run(server, c, "XREADGROUP", "GROUP", "g", "fourth", "CLAIM", 0, "STREAMS", "s", ">"), IDS[half:] + IDS[:half])
            equal(c.must("XNACK", "s", "g", "FAIL", "IDS", COUNT - 10, *IDS[10:]), COUNT - 10)
            server.check_peak("XNACK")
        server.restart(kill=True)
        with server.client() as c:
            equal(pending(c, "g"), {"fourth": 10})
            equal([c.must("XPENDING", "s", "g", i, i, 1)[0][3] for i in (IDS[0], IDS[-1])], [5, 4])
            equal(c.must("XPENDING", "s", "g")[0], COUNT)


@test("all pending entries of a long stream are acknowledged, deleted and trimmed in bounded memory", seconds=2 * SECONDS)
def _() -> None:
    half = COUNT // 2
    with Watched() as server:
        with server.client() as c:
            pour(c, fill_commands("stream", "s", 0, COUNT))
            deliver_all(server, c, "a")     # each of these commands copies all rows of the stream, so a group is filled only when needed
            equal(c.must("XACK", "s", "a", *IDS[1:]), COUNT - 1)
            server.check_peak("XACK")
            deliver_all(server, c, "b")
            equal(c.must("XGROUP", "DELCONSUMER", "s", "b", "first"), COUNT)
            server.check_peak("DELCONSUMER")
            deliver_all(server, c, "c", "d")
            equal(c.must("XTRIM", "s", "MAXLEN", half, "DELREF"), half)
            server.check_peak("XTRIM")
            equal(c.must("XACKDEL", "s", "c", "DELREF", "IDS", half - 3, *IDS[half:-3]), [1] * (half - 3))
            server.check_peak("XACKDEL")
        server.restart(kill=True)
        with server.client() as c:
            equal([pending(c, group) for group in "abcd"], [{}, {}, {"first": 3}, {"first": 3}])
            equal([entry[0].decode() for entry in c.must("XRANGE", "s", "-", "+")], IDS[-3:])
