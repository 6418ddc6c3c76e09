"""Commands that change very many pending entries of a stream stay within the memory, and their changes survive kill -9."""
from typing import Any

from harness.big_keys import fill_commands, pour
from harness.bounded import SECONDS, Watched, elements_in
from harness.resp import Connection
from harness.runner import equal, test

COUNT = 200_000             # the changes of so many pending entries take more than 100 MB
IDS = [f"{i + 1}-0" for i in range(COUNT)]


def run(server: Watched, c: Connection, *words: Any) -> list[str]:
    """Returns the IDs in the reply."""
    c.send(*words)
    ids = [word.decode() for word in elements_in(c, 2) if word.endswith(b"-0") and word != b"0-0"]
    server.check_peak(words[:8])
    return ids


def pending(c: Connection, group: str) -> dict[str, int]:
    """How many entries each consumer has."""
    return {name.decode(): int(count) for name, count in c.must("XPENDING", "s", group)[3] or []}


def deliver_all(server: Watched, c: Connection, *groups: str) -> None:
    pour(c, fill_commands("stream", "s", 0, COUNT))
    for group in groups:
        c.must("XGROUP", "CREATE", "s", group, 0)
        equal(run(server, c, "XREADGROUP", "GROUP", group, "first", "STREAMS", "s", ">"), IDS)


@test("all pending entries of a long stream are read again, claimed and released in bounded memory", seconds=2 * SECONDS)
def _() -> None:
    half = COUNT // 2
    with Watched() as server:
        with server.client() as c:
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
            deliver_all(server, c, "a", "b", "c", "d")
            equal([c.must("XACK", "s", "a", *IDS[1:]), c.must("XGROUP", "DELCONSUMER", "s", "b", "first")], [COUNT - 1, COUNT])
            server.check_peak("XACK and DELCONSUMER")
            equal(c.must("XTRIM", "s", "MAXLEN", half, "DELREF"), half)
            server.check_peak("XTRIM")
            equal(c.must("XACKDEL", "s", "c", "DELREF", "IDS", half - 3, *IDS[half:-3]), [1] * (half - 3))
            server.check_peak("XACKDEL")
        server.restart(kill=True)
        with server.client() as c:
            equal([pending(c, group) for group in "abcd"], [{}, {}, {"first": 3}, {"first": 3}])
            equal([entry[0].decode() for entry in c.must("XRANGE", "s", "-", "+")], IDS[-3:])
