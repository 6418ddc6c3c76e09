"""A command that keeps one slot for a long time stops neither the clients of other slots, nor the background work, nor monitoring."""
import contextlib
import socket
import time
from typing import Any, Iterator

from harness.big_keys import check_folder, fill_commands, pour
from harness.bounded import Watched
from harness.cluster import Cluster, take_all_slots
from harness.http import get, with_port
from harness.one_shard import make_shard
from harness.resp import plain
from harness.runner import equal, test, true
from harness.server import Server, free_port, must, wait_until

OPTIONS: dict[str, Any] = {"lua_time_limit": 100, "cluster_node_timeout": 120000}
KEY, SLOT = "b", 3300
LOWER, HIGHER = "f", "a"        # their slots are 3168 and 15495


@contextlib.contextmanager
def long_read(node: Server) -> Iterator[None]:
    with node.connect() as c, node.connect() as other:
        c.must("READONLY")
        c.send("EVAL_RO", "redis.log(redis.LOG_WARNING, 'reading') while true do redis.call('GET', KEYS[1]) end", 1, KEY)
        wait_until(lambda: "reading" in node.log_tail(20), 30, "the script runs")
        yield
        wait_until(lambda: other.command("SCRIPT", "KILL")[0] == "+", 30, "the script can be killed")
        true(b"killed" in c.read()[1], "the script has run until now")


@contextlib.contextmanager
def long_command(node: Server) -> Iterator[None]:
    """Unlike a script, it does not announce that it takes long: MIGRATE in a transaction keeps the slot until its target answers."""
    port = free_port()
    with socket.create_server(("127.0.0.1", port)) as target, node.connect() as c:
        target.settimeout(30)
        c.pipeline([("SET", KEY, "value"), ("MULTI",), ("MIGRATE", "127.0.0.1", port, KEY, 0, 600000, "COPY")])
        c.send("EXEC")
        with target.accept()[0] as link:
            yield
            if node.process is not None and node.process.poll() is None:
                link.sendall(b"+OK\r\n+OK\r\n")
                equal(plain(c.read()), [b"OK"])


@test("clients that wait for a long command leave the threads and the other slots free, and each is served once afterwards")
def _() -> None:
    requests = [("INCR", "{b}count"), ("MGET", LOWER, KEY), ("SCAN", 0), ("KEYS", "none")] * 40
    with Server() as node, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.connect()) for _ in requests]
        with long_command(node):
            for c, words in zip(clients, requests):
                c.send(*words)
            wait_until(lambda: int(node.info("clients")["blocked_clients"]) >= 72, 30, "all but eight transactions are held back")
            equal(must(node, "INCR", LOWER), 1)
        replies = [c.read() for c in clients]
        equal([reply for reply in replies if reply[0] == "-"], [])
        equal(sorted(reply[1] for reply in replies[::4]), list(range(1, 41)))


@test("COUNTKEYSINSLOT of a busy slot does not stop its worker")
def _() -> None:
    with Server(cluster=True, workers=1, **OPTIONS) as node, node.connect() as c:
        take_all_slots(c)
        with long_read(node):
            c.send("CLUSTER", "COUNTKEYSINSLOT", SLOT)
            equal(must(node, "INCR", LOWER), 1)
        equal(c.read(), (":", 0))


@test("RANDOMKEY does not wait for a busy slot that it does not choose")
def _() -> None:
    with Server(cluster=True, **OPTIONS) as node, node.connect() as c:
        take_all_slots(c)
        c.must("SET", HIGHER, 1)
        with long_read(node):
            equal(must(node, "RANDOMKEY"), HIGHER.encode())


@test("other slots are served and their keys expire while SWAPDB waits for a long command")
def _() -> None:
    with Server() as node, node.connect() as c:
        must(node, "SET", "{b}expires", 1, "PX", 500)
        with long_command(node):
            c.send("SWAPDB", 1, 2)
            time.sleep(1)
            for key in (LOWER, HIGHER):
                must(node, "SET", key, 1, "PX", 1)
            wait_until(lambda: int(node.info("stats")["expired_keys"]) >= 2, 30, "the keys expire")
        equal(c.read(), ("+", b"OK"))


@test("writes to other slots reach the disk during a long command, and kill -9 loses nothing of its slot")
def _() -> None:
    count, value = 12000, b"v" * 4000
    with Watched(wal_floor_bytes_max="1mb", wal_retention_bytes=0, wal_segment_bytes="1mb") as node:
        with long_command(node), node.connect() as c:
            for at in range(0, count, 50):
                c.pipeline([("SET", f"{{{(LOWER, HIGHER)[i % 2]}}}{i}", value) for i in range(at, at + 50)])
            true(int(node.info("cairn")["set_drained_objects"]) > count // 2, "most keys have been written")
            node.check_peak("SET")
            node.kill()
        node.start()
        equal((must(node, "GET", KEY), must(node, "DBSIZE")), (b"value", count + 1))
        node.stop()
        check_folder(node)


@test("the writer rests while the only changes are those of a long transaction")
def _() -> None:
    keys = [f"hash{i}" for i in range(40)]
    script = """for _, key in ipairs(KEYS) do redis.call('HSET', key, 0, ARGV[1]) redis.call('HGET', key, 1) end
                redis.log(redis.LOG_WARNING, 'written') while true do end"""
    with Server(maxmemory="16mb", enable_debug_command="yes", lua_time_limit=600000) as node, node.connect() as c:
        pour(c, [("HSET", key, *(word for field in range(500) for word in (field, "old"))) for key in keys])
        pour(c, [("DEBUG", "DRAIN"), ("DEBUG", "EVICT")])
        c.send("EVAL", script, len(keys), *keys, "v" * 100000)
        wait_until(lambda: "written" in node.log_tail(20), 30, "the script has written")
        began, before = time.monotonic(), int(node.info()["set_drains"])
        wait_until(lambda: int(node.info()["set_drains"]) > before + 20, 30, "the script's changes have made passes due")
        passes, seconds = int(node.info()["set_drains"]) - before, time.monotonic() - began
        node.kill()
        true(passes < 10 + 300 * seconds, f"{passes} passes in {seconds:.2f} seconds")


@test("neither MOVE of a large key nor FLUSHDB in a transaction stops the writer during a long command")
def _() -> None:
    for requests in ([("MOVE", HIGHER, 1)], [("SELECT", 1), ("MULTI",), ("FLUSHDB",), ("EXEC",)]):
        with Server(maxmemory="16mb") as node, node.connect() as c, node.connect() as other:
            pour(c, fill_commands("hash", HIGHER, 0, 60000))
            c.must("SAVE")
            with long_command(node):
                for words in requests:
                    other.send(*words)
                time.sleep(1)
                pour(c, (("SET", f"{{{LOWER}}}{i}", "v" * 4000) for i in range(3000)))
                wait_until(lambda: int(node.info("cairn")["set_drained_objects"]) > 1000, 30, "the keys are written")
            true(all(other.read()[0] != "-" for _ in requests), requests)


@test("the writer goes on during a long command in the slot of a key whose MOVE is being copied")
def _() -> None:
    with Server(maxmemory="16mb", enable_debug_command="yes") as node, node.connect() as c:
        pour(c, fill_commands("hash", "{b}moved", 0, 60000))
        pour(c, (("SAVE",), ("DEBUG", "HOLD-MOVES", "copy"), ("MOVE", "{b}moved", 1)))
        with long_command(node):
            c.must("DEBUG", "HOLD-MOVES", "nothing")
            time.sleep(1)
            pour(c, (("SET", f"{{{LOWER}}}{i}", "v" * 4000) for i in range(3000)))
            wait_until(lambda: int(node.info("cairn")["set_drained_objects"]) > 1000, 30, "the keys are written")
        with node.restart(kill=True).connect() as again:
            again.must("SELECT", 1)
            equal(len(again.must("HKEYS", "{b}moved")), 60000)
        node.stop()
        check_folder(node)


@test("the index of cold keys is rebuilt for the other slots during a long command")
def _() -> None:
    with Server() as node:
        must(node, "MSET", *(word for tag in (KEY, HIGHER) for i in range(1000) for word in (f"{{{tag}}}{i}", "old")))
        with long_command(node.restart()), node.connect() as c:
            pour(c, (("SET", f"{{{HIGHER}}}{i}", "new") for i in range(100)))
            wait_until(lambda: int(node.info("cairn")["set_key_index_bytes"]) > 0 and node.info("cairn")["set_key_index_building"] == "0",
                       30, "the index is built")
        must(node, "MSET", *(word for tag in (KEY, HIGHER) for i in range(1100) for word in (f"{{{tag}}}{i}", "new")))
        equal(must(node, "DBSIZE"), 2201)


@test("expiry goes on in a slot after a long command has interrupted it, and elsewhere while deleted rows wait for that slot")
def _() -> None:
    with Server(enable_debug_command="yes") as node, node.connect() as c:
        c.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        pour(c, fill_commands("hash", "{b}deleted", 0, 20000))
        c.must("SAVE")
        c.must("EVAL", "for i = 1, 100000 do redis.call('SET', '{b}' .. i, 1, 'PX', 1) end", 1, KEY)
        c.must("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        wait_until(lambda: node.info("stats")["expired_keys"] != "0", 30, "expiry has begun", step=0.002)
        c.must("DEL", "{b}deleted")
        with long_command(node):
            time.sleep(1)
            before = node.info("stats")["expired_keys"]
            c.must("SET", HIGHER, 1, "PX", 1)
            wait_until(lambda: node.info("stats")["expired_keys"] != before, 30, "the key in another slot expires")
        wait_until(lambda: c.must("DBSIZE") == 1, 30, "all keys expire")


@test("a full cache evicts from other slots during a long command")
def _() -> None:
    with Server(maxdata="4mb", maxmemory_policy="allkeys-random") as node, node.connect() as c:
        def write(first: int) -> None:
            equal(set(c.pipeline([("SET", f"{{{HIGHER}}}{i}", "v" * 4000) for i in range(first, first + 2000)])), {("+", b"OK")})

        write(0)
        wait_until(lambda: must(node, "DBSIZE") < 1050, 30, "eviction has begun")
        c.must("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxdata", "8mb")
        with long_command(node):
            c.must("CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxdata", "4mb")
            write(2000)
            wait_until(lambda: int(node.info("stats")["evicted_keys"]) > 2900, 30, "eviction goes on")


@test("the keys of later slots are counted for maxdata during a long command, and those of its own slot afterwards")
def _() -> None:
    def used() -> int:
        return int(node.info("cairn")["data_bytes"])

    with Server() as node:
        with node.connect() as c:                         # the lower slot takes so long to count that the command begins meanwhile
            pour(c, (("MSET", *(word for i in range(1000) for word in (f"{{{LOWER}}}{n}:{i}", ""))) for n in range(300)))
            pour(c, (("SETRANGE", key, 100 << 20, "end") for key in ("{b}long", HIGHER)))
        must(node.restart(), "CONFIG", "SET", "maxdata", "1gb")
        wait_until(lambda: used() > 0, 30, "the counting has begun")
        with long_command(node):
            wait_until(lambda: used() > 100 << 20, 30, "the higher slot is counted")
        wait_until(lambda: used() > 200 << 20, 30, "all slots are counted")


@test("a replica becomes master and takes writes while a long read holds one of its slots")
def _() -> None:
    with Cluster(2, create=False, **OPTIONS) as cluster:
        make_shard(cluster, lambda master: must(master, "SET", KEY, 1))
        master, replica = cluster.nodes
        wait_until(lambda: must(replica, "DBSIZE") == 1, 30, "the replica has the key")
        with long_read(replica):
            master.kill()
            must(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
            equal(must(replica, "INCR", "elsewhere"), 1)
        equal(must(replica, "INCR", KEY), 2)


@test("SETSLOT NODE, SLOT-STATS and the metrics of slots answer while a long read holds the slot")
def _() -> None:
    with Server(cluster=True, **with_port(**OPTIONS)) as node, node.connect() as c:
        take_all_slots(c)
        c.must("SET", KEY, 1)
        with long_read(node):
            c.must("CLUSTER", "SETSLOT", SLOT, "NODE", c.must("CLUSTER", "MYID"))
            equal(c.must("CLUSTER", "SLOT-STATS", "SLOTSRANGE", SLOT, SLOT)[0][1][:2], [b"key-count", 1])
            equal(get(node, "/metrics/slots")[0], 200)


@test("SLOT-STATS repeats the memory of a slot that a long read holds")
def _() -> None:
    with Server(cluster=True, cluster_slot_stats_enabled="yes", **OPTIONS) as node, node.connect() as c:
        take_all_slots(c)
        c.must("SET", KEY, 1)
        before = c.must("CLUSTER", "SLOT-STATS", "SLOTSRANGE", SLOT, SLOT)[0][1][-2:]
        true(before[0] == b"memory-bytes" and before[1] > 0, before)
        with long_read(node):
            equal(c.must("CLUSTER", "SLOT-STATS", "SLOTSRANGE", SLOT, SLOT)[0][1][-2:], before)
