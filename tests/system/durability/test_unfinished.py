"""Nothing of a transaction reaches the disk before its commit, however much it has written to RocksDB's memtable by then."""
import time

from harness.runner import equal, test
from harness.server import Server, wait_until


def kill_during(server: Server, script: str) -> None:
    """Runs the script on the key "k", kills the server before the script ends, and starts it again."""
    server.stop()                                             # so that recovery does not make the key anew from the log
    server.start()
    with server.connect() as c:
        c.send("EVAL", script + " redis.log(redis.LOG_WARNING, 'all ' .. 'written') while true do end", 1, "k")
        wait_until(lambda: "all written" in server.log_tail(), 120, "the script has made its changes")
        time.sleep(1)                                         # for a flush that should not happen
        server.kill()
    server.start()


@test("no edit of a long string by an unfinished script survives kill -9")
def _() -> None:
    for chunks in (60, 2000):                                 # the second is more than stays in memory
        with Server(maxmemory="64mb") as server:
            with server.connect() as c:
                c.must("SETBIT", "k", chunks * 131072, 1)
            kill_during(server, f"for i = 1, 5000 do redis.call('SETBIT', KEYS[1], i % {chunks} * 131072 + 131072 - i, 1) end")
            with server.connect() as c:
                equal(c.must("BITCOUNT", "k"), 1)


@test("no field that an unfinished script has written and scanned survives kill -9")
def _() -> None:
    with Server(maxmemory="64mb") as server:
        with server.connect() as c:
            c.must("HSET", "k", *(word for i in range(1000) for word in (i, "old")))
        kill_during(server, "for i = 1, 500 do redis.call('HSET', KEYS[1], i, string.rep('n', 100000)) "
                            "redis.call('HSCAN', KEYS[1], 0, 'COUNT', 1) end")
        with server.connect() as c:
            equal({len(value) for value in c.must("HVALS", "k")}, {3})
