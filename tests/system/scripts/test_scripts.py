"""Scripts beside other clients: what waits for a long one, what ends it, what a crash leaves of it."""
import hashlib
import threading
import time

from harness.cluster import Cluster
from harness.resp import Connection, ConnectionLost, plain, show
from harness.runner import equal, test, true
from harness.server import Server, free_port, wait_until

LOOP = "while true do end"
BUSY = "-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."


def wait_busy(c: Connection, key: str) -> None:
    wait_until(lambda: c.command("GET", key)[0] == "-", 20, f"BUSY for {key}")


@test("a script that loops keeps its own slots; other keys are served, and SCRIPT KILL ends it")
def _() -> None:
    with Server(busy_reply_threshold=200) as s, s.connect() as a, s.connect() as b, s.connect() as c:
        b.must("SET", "a", 1)
        equal(show(b.command("SCRIPT", "KILL")), "-NOTBUSY No scripts in execution right now.")
        a.send("EVAL", "redis.call('GET', KEYS[1]) " + LOOP, 1, "a")
        time.sleep(0.1)
        began = time.monotonic()
        equal(show(b.command("GET", "a")), BUSY)                   # it waits until the threshold, then it is told
        true(time.monotonic() - began < 10, "the refusal is late")
        equal(show(b.command("SET", "a", 2)), BUSY)
        equal(show(b.command("EVAL", "return 1", 1, "a")), BUSY)
        b.must("MULTI")
        b.must("GET", "a")
        equal(b.command("EXEC")[0], "-")
        equal(b.must("PING"), b"PONG")
        for i in range(200):
            equal(c.must("SET", f"other:{i}", i), b"OK")
        equal(c.must("EVAL", "return redis.call('GET', KEYS[1])", 1, "other:7"), b"7")
        equal(show(b.command("FUNCTION", "KILL")), BUSY)
        running = b.must("FUNCTION", "STATS")[1]
        equal(running[3][0], b"EVAL")
        equal(b.must("SCRIPT", "KILL"), b"OK")
        true(show(a.read()).startswith("-ERR Script killed by user with SCRIPT KILL... script: "), "the killed script's reply")
        equal(b.must("GET", "a"), b"1")
        equal(a.must("EVAL", "return 1", 0), 1)


@test("SCRIPT KILL and FUNCTION KILL end a loop while every worker is asked for its slot")
def _() -> None:
    loop = "#!lua name=l\nredis.register_function('loop', function(keys) while true do redis.call('GET', keys[1]) end end)"
    with Server(busy_reply_threshold=100, workers=2) as s, s.connect() as b, s.connect() as other:
        b.must("FUNCTION", "LOAD", loop)
        b.must("SET", "a", 1)
        for words, kind in ((("EVAL", "redis.call('GET', KEYS[1]) " + LOOP, 1, "a"), "SCRIPT"), (("FCALL", "loop", 1, "a"), "FUNCTION")):
            runner = s.connect()
            crowd = [s.connect() for _ in range(12)]
            runner.send(*words)
            wait_busy(b, "a")
            for c in crowd:
                c.send("GET", "a")
            for c in crowd:
                true(show(c.read()).startswith("-BUSY"), "a client that needs the slot is not told")
            for c in crowd:
                for _ in range(50):
                    c.send("GET", "a")
            began = time.monotonic()
            equal(other.must("SET", "b", kind), b"OK")
            equal(b.must(kind, "KILL"), b"OK")
            true(f"killed by user with {kind} KILL" in show(runner.read()), "the loop's reply")
            true(time.monotonic() - began < 10, "the loop goes on")
            for c in crowd:
                for _ in range(50):
                    true(show(c.read()).startswith(("-BUSY", '"1"')), "a client that was refused or served")
                equal(c.must("GET", "a"), b"1")


@test("while a script without declared keys is busy, PING says so and data are served")
def _() -> None:
    with Server(busy_reply_threshold=100) as s, s.connect() as a, s.connect() as b:
        a.send("EVAL", LOOP, 0)
        wait_until(lambda: show(b.command("PING")) == BUSY, 20, "PING to be refused")
        equal(b.must("SET", "k", 1), b"OK")
        equal(b.must("SCRIPT", "KILL"), b"OK")
        a.read()
        equal(b.must("PING"), b"PONG")


@test("maxmemory of one byte refuses writes, as people use it, unless a script says allow-oom")
def _() -> None:
    oom = "-OOM command not allowed when used memory > 'maxmemory'."
    with Server() as s, s.connect() as c:
        c.must("SET", "k", 1)
        c.must("CONFIG", "SET", "maxmemory", 1)
        equal(show(c.command("SET", "k", 2)), oom)
        true(show(c.command("EVAL", "return redis.call('SET', KEYS[1], 2)", 1, "k")).startswith(oom), "a script's write")
        equal(c.command("EVAL", "#!lua\nreturn 1", 0)[1].split()[0], b"OOM")
        equal(c.must("GET", "k"), b"1")
        equal(c.must("EVAL", "#!lua flags=allow-oom\nreturn redis.call('SET', KEYS[1], 3)", 1, "k"), b"OK")
        equal(c.must("DEL", "k"), 1)
        c.must("CONFIG", "SET", "maxmemory", "100mb")
        equal(c.must("SET", "k", 2), b"OK")


@test("texts that cjson and cmsgpack make do not depend on the thread that runs the script")
def _() -> None:
    code = ("local t = {} for i = 1, 40 do t['field' .. i] = {id = i, name = 'x'} end "
            "return redis.sha1hex(cjson.encode(t) .. cmsgpack.pack(t))")
    with Server(workers=4) as s:
        found = set()
        for _ in range(16):
            with s.connect() as c:
                found.add(c.must("EVAL", code, 0))
        equal(len(found), 1)


@test("FUNCTION KILL ends a function, and no pcall keeps it alive")
def _() -> None:
    code = """#!lua name=l
redis.register_function('loop', function(keys)
  while true do pcall(function() while true do redis.pcall('GET', keys[1]) end end) end
end)"""
    with Server(busy_reply_threshold=100) as s, s.connect() as a, s.connect() as b:
        b.must("FUNCTION", "LOAD", code)
        a.send("FCALL", "loop", 1, "a")
        wait_busy(b, "a")
        equal(show(b.command("GET", "a")), BUSY.replace("SCRIPT KILL", "FUNCTION KILL"))
        equal(show(b.command("SCRIPT", "KILL")), BUSY.replace("SCRIPT KILL", "FUNCTION KILL"))
        running = b.must("FUNCTION", "STATS")[1]
        equal((running[1], running[3]), (b"loop", [b"FCALL", b"loop", b"1", b"a"]))
        equal(b.must("FUNCTION", "KILL"), b"OK")
        true(show(a.read()).startswith("-ERR Script killed by user with FUNCTION KILL"), "the killed function's reply")
        equal(b.must("FUNCTION", "STATS")[1], None)


@test("a script that has written is not killed: it ends, or the server does and keeps nothing of it")
def _() -> None:
    wait = "redis.call('SET', KEYS[1], 'half') while redis.call('EXISTS', KEYS[2]) == 0 do end redis.call('SET', KEYS[1], 'whole')"
    with Server(busy_reply_threshold=100) as s:
        with s.connect() as a, s.connect() as b:
            a.send("EVAL", "redis.call('SET', KEYS[1], 'half') for i = 1, 4e8 do end return redis.call('SET', KEYS[1], 'whole')", 1, "a")
            wait_busy(b, "a")
            equal(b.command("SCRIPT", "KILL")[1].split()[0], b"UNKILLABLE")
            equal(plain(a.read()), b"OK")
            equal(b.must("GET", "a"), b"whole")
            a.send("EVAL", wait, 2, "{a}1", "{a}2")
            wait_busy(b, "{a}1")
            equal(b.command("SCRIPT", "KILL")[1].split()[0], b"UNKILLABLE")
            b.send("SHUTDOWN", "NOSAVE")
            s.wait_end()
        s.start()
        with s.connect() as c:
            equal((c.must("GET", "{a}1"), c.must("GET", "a")), (None, b"whole"))


@test("whatever a crash interrupts, a script's changes are there as a whole or not at all", seconds=120)
def _() -> None:
    code = "for i = 1, 50 do redis.call('INCR', KEYS[1] .. i) end return redis.call('INCR', KEYS[1])"
    with Server(appendfsync="always") as s:
        s.connect().must("SET", "k", 0)
        for _ in range(5):
            confirmed = [0]

            def write(seen: list[int]) -> None:
                try:
                    with s.connect() as c:
                        while True:
                            seen[0] = c.must("EVAL", code, 1, "k")
                except (ConnectionLost, OSError):
                    pass

            writer = threading.Thread(target=write, args=(confirmed,))
            writer.start()
            time.sleep(0.3)
            s.kill()
            writer.join()
            s.start()
            with s.connect() as c:
                values = [int(v or 0) for v in c.must("MGET", "k", *[f"k{i}" for i in range(1, 51)])]
            equal(len(set(values)), 1, "the counters of one script")
            true(values[0] >= confirmed[0], f"{values[0]} of {confirmed[0]} confirmed scripts")


@test("scripts that name each other's keys only while they run neither hang nor lose a change", seconds=120)
def _() -> None:
    code = "for i = 1, 20 do redis.call('INCR', 'k' .. (i * ARGV[1] % 97)) end return redis.call('INCR', 'total')"
    with Server(workers=3) as s:
        def run(step: int) -> None:
            with s.connect() as c:
                for _ in range(300):
                    c.must("EVAL", code, 0, step)

        clients = [threading.Thread(target=run, args=(step,)) for step in (5, 7, 89, 96)]
        for client in clients:
            client.start()
        for client in clients:
            client.join()
        with s.connect() as c:
            equal(int(c.must("GET", "total")), 1200)
            equal(sum(int(v or 0) for v in c.must("MGET", *[f"k{i}" for i in range(97)])), 24000)


@test("scripts of one transaction may use the same keys without declaring them")
def _() -> None:
    with Server() as s, s.connect() as c:
        c.must("MULTI")
        for key in ("one", "two", "one"):
            c.must("EVAL", f"return redis.call('INCR', '{key}')", 1, "declared")
        equal(c.must("EXEC"), [1, 1, 2])


@test("a script may read expired keys and fields before it writes")
def _() -> None:
    with Server(enable_debug_command="yes") as s, s.connect() as c:
        c.must("DEBUG", "SET-ACTIVE-EXPIRE", "0")
        for key in ("old", "declared"):
            c.must("SET", key, "1", "PX", 1)
        c.must("HSET", "hash", "stays", "1", "goes", "1")
        c.must("HPEXPIRE", "hash", 1, "FIELDS", 1, "goes")
        time.sleep(0.01)
        script = """local seen = {redis.call('GET', 'old'), redis.call('EXISTS', KEYS[1]), redis.call('HGET', 'hash', 'goes'),
                    redis.call('HLEN', 'hash')}
                    redis.call('SET', 'new', 1)
                    return {tostring(seen[1]), seen[2], tostring(seen[3]), redis.call('INCR', 'old'), redis.call('INCR', KEYS[1])}"""
        equal(c.must("EVAL", script, 1, "declared"), [b"false", 0, b"false", 1, 1])


@test("in a cluster a script has the slots of its declared keys")
def _() -> None:
    with Cluster(3) as c:
        key = c.tags_of(c.nodes[0])[0]
        other = c.tags_of(c.nodes[1])[0]
        with c.nodes[0].connect() as a:
            equal(a.must("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, f"{{{key}}}a"), b"OK")
            equal(a.must("EVAL", "return redis.call('SET', KEYS[1] .. 'b', 1)", 1, f"{{{key}}}a"), b"OK")
            equal(a.command("EVAL", "return 1", 1, f"{{{other}}}")[1].split()[0], b"MOVED")
            equal(a.command("EVAL", "return 1", 2, f"{{{key}}}", f"{{{other}}}")[1].split()[0], b"CROSSSLOT")
            reply = show(a.command("EVAL", "return redis.call('SET', ARGV[1], 1)", 1, f"{{{key}}}", f"{{{other}}}"))
            true("attempted to access a non local key in a cluster node" in reply, reply)
            reply = show(a.command("EVAL", "#!lua flags=no-cluster\nreturn 1", 0))
            equal(reply, "-ERR Can not run script on cluster, 'no-cluster' flag is set.")


@test("scripts with a header are refused where their flags say so")
def _() -> None:
    with Server() as s, s.connect() as c:
        c.must("CONFIG", "SET", "min-replicas-to-write", 1)
        equal(show(c.command("EVAL", "#!lua\nreturn 1", 0)), "-NOREPLICAS Not enough good replicas to write.")
        equal(c.must("EVAL", "#!lua flags=no-writes\nreturn 1", 0), 1)
        equal(c.must("EVAL", "return redis.call('GET', 'k')", 0), None)
        equal(c.command("EVAL", "return redis.call('SET', 'k', 1)", 0)[1].split()[0], b"NOREPLICAS")
        c.must("CONFIG", "SET", "min-replicas-to-write", 0, "replica-serve-stale-data", "no")
        c.must("REPLICAOF", "127.0.0.1", free_port())
        equal(c.command("EVAL", "return 1", 0)[1].split()[0], b"MASTERDOWN")
        equal(c.command("EVAL", "#!lua\nreturn 1", 0)[1].split()[0], b"READONLY")
        equal(c.command("EVAL", "#!lua flags=no-writes\nreturn 1", 0)[1].split()[0], b"MASTERDOWN")
        stale = "#!lua flags=no-writes,allow-stale\n"
        equal(c.must("EVAL", stale + "return 1", 0), 1)
        true("on a stale replica" in show(c.command("EVAL", stale + "return redis.call('GET', KEYS[1])", 1, "k")), "a stale read")


@test("scripts that say no-writes run while writes are paused, also in a transaction")
def _() -> None:
    reads = "#!lua flags=no-writes\nreturn %s"
    with Server() as s, s.connect() as a, s.connect() as b:
        b.must("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function{function_name='f', callback=function() return 5 end, "
                                   "flags={'no-writes'}}")
        sha = b.must("SCRIPT", "LOAD", reads % 2)
        a.must("CLIENT", "PAUSE", 60000, "WRITE")
        equal([b.must("EVAL", reads % 1, 0), b.must("EVALSHA", sha, 0), b.must("EVAL_RO", "return 3", 0), b.must("FCALL", "f", 0)],
              [1, 2, 3, 5])
        b.must("MULTI")
        b.must("EVAL", reads % 4, 0)
        equal(b.must("EXEC"), [4])
        b.send("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, "k")
        time.sleep(0.3)
        equal(a.must("EXISTS", "k"), 0)
        a.must("CLIENT", "UNPAUSE")
        equal(plain(b.read()), b"OK")


@test("EXEC goes by the flags that its functions have when it runs, not when they were queued")
def _() -> None:
    library = "#!lua name=l\nredis.register_function{function_name='f', callback=function(keys) return redis.call(%s) end, flags={%s}}"
    reads, writes = library % ("'EXISTS', keys[1]", "'no-writes'"), library % ("'INCR', keys[1]", "")
    with Server() as s, s.connect() as a, s.connect() as b:
        for queued, replaced in ((writes, reads), (reads, writes)):
            a.must("CLIENT", "UNPAUSE")
            a.must("FUNCTION", "LOAD", "REPLACE", queued)
            b.pipeline([("MULTI",), ("FCALL", "f", 1, "k")])
            a.must("FUNCTION", "LOAD", "REPLACE", replaced)
            a.must("CLIENT", "PAUSE", 600000, "WRITE")
            b.send("EXEC")
            if replaced == reads:
                equal(plain(b.read()), [0])
        time.sleep(0.3)
        equal(a.must("EXISTS", "k"), 0, "keys written during the pause")
        a.must("CLIENT", "UNPAUSE")
        equal(plain(b.read()), [1])


@test("INFO counts scripts, functions and their memory")
def _() -> None:
    with Server() as s, s.connect() as c:
        for i in range(20):
            c.must("SCRIPT", "LOAD", f"return {i}")
        c.must("FUNCTION", "LOAD", "#!lua name=a\nredis.register_function('f', function() end) "
               "redis.register_function('g', function() end)")
        c.must("FCALL", "f", 0)
        found = s.info("memory")
        names = ("number_of_cached_scripts", "number_of_functions", "number_of_libraries")
        equal([found[n] for n in names], ["20", "2", "1"])
        true(int(found["used_memory_lua"]) > 10000, "used_memory_lua")
        c.must("SCRIPT", "FLUSH")
        equal(s.info("memory")["number_of_cached_scripts"], "0")


@test("the script cache evicts the least recently used scripts, and counts them")
def _() -> None:
    texts = ["return 'by EVALSHA'", "return 'by EVAL'", "return 'inside MULTI'", "return 'unused'"]
    shas = [hashlib.sha1(text.encode()).hexdigest() for text in texts]
    with Server() as s, s.connect() as c, s.connect() as other:
        c.pipeline([("EVAL", text, 0) for text in texts])
        for first in range(0, 10400, 400):
            other.pipeline([("EVAL", f"return {i}", 0) for i in range(first, first + 400)])
            equal(other.must("SCRIPT", "EXISTS", *shas[:3]), [1, 1, 1], f"after {first + 400} other scripts")
            c.pipeline([("EVALSHA", shas[0], 0), ("EVAL", texts[1], 0), ("MULTI",), ("EVALSHA_RO", shas[2], 0), ("EXEC",)])
        equal(c.must("SCRIPT", "EXISTS", shas[3]), [0])
        equal(int(s.info("stats")["evicted_scripts"]) + int(s.info("memory")["number_of_cached_scripts"]), 10404)
        c.must("CONFIG", "RESETSTAT")
        equal(s.info("stats")["evicted_scripts"], "0")


@test("WAITAOF in a script or function returns its counts without waiting")
def _() -> None:
    body = "redis.call('SET', 'k', 1) return redis.call('WAITAOF', 1, 1, 0)"
    with Server() as s, s.connect() as c:
        c.must("FUNCTION", "LOAD", f"#!lua name=waits\nredis.register_function('wait', function() {body} end)")
        for words in (("EVAL", body, 1, "k"), ("FCALL", "wait", 1, "k")):
            true(c.must(*words) in ([0, 0], [1, 0]), words[0])
