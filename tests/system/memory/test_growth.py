"""Scans, random draws and searches do no more work than they need, and the shortcuts that they take lose nothing."""
import os
import random
import subprocess

from harness.big_keys import fill_commands, pour
from harness.resp import Connection, plain
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import ROOT, Server, wait_until


def to_disk(c: Connection) -> None:
    pour(c, [("DEBUG", "DRAIN"), ("DEBUG", "EVICT")])


def blocks_used(server: Server) -> int:
    info = server.info()
    return int(info["store_cache_hits"]) + int(info["store_cache_misses"])


@test("bench/growth has a case for every command that uses data")
def _() -> None:
    done = subprocess.run([os.path.join(ROOT, "bench", "growth"), "--coverage"], capture_output=True, text=True, timeout=120, check=False)
    equal((done.returncode, done.stdout + done.stderr), (0, ""))


@test("a pattern that fixes the hash tag scans one slot, and other patterns with braces scan all")
def _() -> None:
    tagged = [b"{t}%d" % i for i in range(30)]
    with Server() as server, server.connect() as c:
        c.pipeline([("SET", key, 1) for key in [*tagged, "{u}1", "{}1", "{}2", "{u}{t}1", *range(1000)]])
        for pattern, keys, is_narrow in (("{t}*", tagged, True), ("{none}*", [], True), ("77", [b"77"], True),
                                         ("{}*", [b"{}1", b"{}2"], False), ("{?}1", [b"{t}1", b"{u}1"], False),
                                         ("*{t}1", [b"{t}1", b"{u}{t}1"], False)):
            pages = [c.must("SCAN", 0, "MATCH", pattern)]
            while pages[-1][0] != b"0":
                pages.append(c.must("SCAN", pages[-1][0], "MATCH", pattern))
            equal(sorted(key for _, page in pages for key in page), sorted(keys), pattern)
            equal(sorted(c.must("KEYS", pattern)), sorted(keys), pattern)
            equal(len(pages) <= 4, is_narrow, f"{pattern} in {len(pages)} pages")


@test("KEYS does not wait for a slot that has never had a key")
def _() -> None:
    with Server(busy_reply_threshold=10) as server, server.connect() as looping, server.connect() as c:
        c.must("SET", "b", 1)
        looping.send("EVAL", "while true do end", 1, "a")
        wait_until(lambda: c.command("GET", "a")[0] == "-", 20, "the script is busy")
        equal(c.must("KEYS", "*"), [b"b"])
        c.must("SCRIPT", "KILL")


@test("SPOP loads a set from disk while it changes and is evicted, and gives each member once")
def _() -> None:
    with Server(enable_debug_command="yes") as server, server.connect() as c:
        pour(c, fill_commands("set", "k", 0, 40000))
        popped = []
        for turn in range(40):
            if turn in (0, 10):
                to_disk(c)
            popped += c.must("SPOP", "k", 10)
            c.must("SADD", "k", f"m{40000 + turn}")
        before = blocks_used(server)
        popped += [plain(reply) for reply in c.pipeline([("SPOP", "k")] * 1000)]
        true(blocks_used(server) - before < 1000, "the draws no longer use the store")
        while left := c.must("SCARD", "k"):
            popped += c.must("SPOP", "k", left // 30 + 1)
            c.must("DEBUG", "DRAIN")
        equal(sorted(popped), sorted(b"m%d" % i for i in range(40040)))


@test("LREM and LINSERT keep a list right in memory, on disk, while it is being loaded, and after kill -9")
def _() -> None:
    rng = random.Random(seed_of(1))
    words = [b"%d" % i + b"x" * (i % 50) for i in range(1500)]
    model = rng.choices(words, k=6000)
    with Server(enable_debug_command="yes") as server:
        with server.connect() as c:
            c.must("RPUSH", "k", *model)
            for turn in range(1, 200):
                word, new, count = rng.choice(model), rng.choice(words), rng.randint(-2, 2)
                model.insert(model.index(word), new)
                equal(c.must("LINSERT", "k", "BEFORE", word, new), len(model))
                places = [i for i, each in enumerate(model) if each == word]
                places = places[:count] if count > 0 else places[count:]
                model = [each for i, each in enumerate(model) if i not in places]
                equal(c.must("LREM", "k", count, word), len(places))
                if turn % 7 == 0:
                    c.must("DEBUG", "DRAIN")
                if turn % 20 == 0:
                    to_disk(c)
                    equal(c.must("LRANGE", "k", 0, -1), model)
            before = blocks_used(server)
            c.pipeline([("LREM", "k", 0, "absent")] * 100)
            true(blocks_used(server) - before < 1000, "the searches no longer use the store")
        server.restart(kill=True)
        with server.connect() as c:
            equal(c.must("LRANGE", "k", 0, -1), model)
