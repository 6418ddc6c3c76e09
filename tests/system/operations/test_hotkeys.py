"""HOTKEYS: which keys cost most."""
from harness import peers
from harness.cluster import take_all_slots
from harness.dump import named
from harness.resp import encode
from harness.runner import equal, test, true
from harness.server import Server, wait_until


def report(c):
    return named(c.must("HOTKEYS", "GET")[0])


@test("HOTKEYS finds three busy keys among a hundred thousand, whichever worker serves them")
def _():
    with Server() as server, server.connect() as c, server.connect() as other:
        c.must("HOTKEYS", "START", "METRICS", 2, "CPU", "NET", "COUNT", 3)
        for turn in range(100):
            busy = [("GET", key) for key, times in (("a", 9), ("b", 6), ("c", 3)) for _ in range(times)]
            (c, other)[turn % 2].pipeline(busy + [("GET", f"rare:{turn}:{i}") for i in range(1000)])
        each = len(encode(("GET", "a")) + b"$-1\r\n")
        equal(report(c)[b"by-net-bytes"], [b"a", 900 * each, b"b", 600 * each, b"c", 300 * each])
        times = report(c)[b"by-cpu-time-us"][1::2]
        true(len(times) == 3 and times == sorted(times, reverse=True) and times[2] > 0, f"times: {times}")


@test("HOTKEYS counts the commands of a transaction for their own keys, and a script once")
def _():
    script = ("EVAL", "redis.call('GET', KEYS[1]) return 1", 1, "scripted")
    with Server() as server, server.connect() as c:
        c.must("HOTKEYS", "START", "METRICS", 1, "NET")
        c.pipeline([("MULTI",), ("INCR", "a"), ("INCR", "a"), ("INCR", "b"), ("EXEC",), script])
        each = len(encode(("INCR", "a"))) + 4
        equal(named(report(c)[b"by-net-bytes"]), {b"a": 2 * each, b"b": each, b"scripted": len(encode(script)) + 4})


@test("HOTKEYS takes samples, cuts long names and ends after its duration")
def _():
    with Server() as server, server.connect() as c:
        c.must("HOTKEYS", "START", "METRICS", 1, "NET", "SAMPLE", 10)
        c.pipeline([("GET", "k" * 2000)] * 2000)
        found = report(c)
        equal(found[b"by-net-bytes"], [b"k" * 1024, found[b"total-net-bytes"]])
        true(0.07 < found[b"total-net-bytes"] / found[b"net-bytes-all-commands-all-slots"] < 0.13, f"a tenth: {found}")
        c.must("HOTKEYS", "STOP")
        c.must("HOTKEYS", "START", "METRICS", 1, "NET", "DURATION", 1)
        wait_until(lambda: report(c)[b"tracking-active"] == 0, 30, "the recording ends")
        c.must("GET", "late")
        equal(report(c)[b"by-net-bytes"], [])


STARTS = ["", "count 3 x", "metrics", "metrics 0", "metrics x cpu", "metrics 3 cpu net cpu", "metrics 2 cpu", "metrics 2 net net",
          "metrics 1 other", "metrics 2 cpu other", "metrics 2 cpu net", "metrics 1 cpu sample 3", "metrics 1 cpu sample 2 slots 1 7",
          *("metrics 1 net " + more for more in (
              "count 0", "count 65", "count", "count 1", "duration 0", "duration 1000001", "sample 0", "slots 0", "slots 2 1",
              "slots 2 1 1", "slots 1 1 slots 1 2", "slots 1 16384", "slots 4 15495 1 2 3", "other 1"))]


def recording(c, words):
    """The replies of one recording, without the figures that depend on time."""
    start = ("HOTKEYS", "START", *words.split())
    replies = [c.command(*w) for w in (start, start, ("HOTKEYS", "RESET"), ("SET", "a", "1"), ("GET", "b"), ("HOTKEYS", "STOP"))]
    if replies[0][0] == "+":
        replies += [(name, None if name.endswith((b"-us", b"-ms")) else value) for name, value in report(c).items()]
    return replies + [c.command("HOTKEYS", word) for word in ("STOP", "RESET", "GET")]


@test("HOTKEYS has the errors and fields of Redis 8")
def _():
    with peers.redis8(cluster=True) as reference, Server(cluster=True) as subject:
        connections = [s.connect(protocol=3) for s in (subject, reference)]
        for c in connections:
            take_all_slots(c)
        for words in STARTS:
            equal(*(recording(c, words) for c in connections), words)
