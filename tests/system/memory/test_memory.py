"""How maxmemory is shared between objects and RocksDB's block cache."""
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until

MB = 1 << 20
MAXMEMORY = 128 * MB
OWN_SHARE = 80 * MB                                           # of objects: less the cache, the clients and two write buffers


def small_server() -> Server:
    if subject_is_redis():
        skip("Redis has no block cache")
    return Server(maxmemory=str(MAXMEMORY))


def figure(server: Server, name: str) -> int:
    return int(server.info()[name])


def fill(server: Server, keys: int) -> None:
    """Each takes about a kilobyte."""
    with server.connect(timeout=120) as c:
        for base in range(0, keys, 1000):
            c.pipeline([("SET", f"key:{i}", f"{i:09}" * 100) for i in range(base, base + 1000)])


def read_back(server: Server, keys: int, least: int) -> None:
    """While the keys are written, the writer's copies may take part of the objects' memory. Afterwards the objects get it back."""
    def loaded() -> bool:
        with server.connect(timeout=120) as c:
            for base in range(0, keys, 1000):
                if figure(server, "set_bytes") > least:
                    return True
                c.must("EXISTS", *(f"key:{i}" for i in range(base, base + 1000)))
        return False
    wait_until(loaded, what=f"more than {least} bytes of objects")


@test("objects borrow the memory that the block cache does not use")
def _() -> None:
    with small_server() as server:
        wait_until(lambda: figure(server, "set_budget_bytes") > OWN_SHARE, what="the loan")
        fill(server, 90_000)
        read_back(server, 90_000, OWN_SHARE + 4 * MB)


@test("on a small node objects borrow nothing from the block cache")
def _() -> None:
    with small_server() as server, server.connect() as c:
        c.must("CONFIG", "SET", "maxmemory", "32mb")
        equal(figure(server, "set_budget_bytes"), 14 * MB)  # less the cache, the clients and two write buffers


@test("objects give memory back when a walk fills the block cache, with no further command")
def _() -> None:
    with small_server() as server, server.connect(timeout=120) as c:
        fill(server, 200_000)
        read_back(server, 200_000, OWN_SHARE + 16 * MB)
        equal(len(c.must("KEYS", "*")), 200_000)
        true(figure(server, "store_cache_bytes") > 24 * MB, "the walk has not filled the cache")
        wait_until(lambda: figure(server, "set_bytes") < OWN_SHARE + 2 * MB, what="the eviction")


@test("an idle server frees memory when maxmemory is lowered")
def _() -> None:
    with small_server() as server, server.connect() as c:
        fill(server, 90_000)
        c.must("CONFIG", "SET", "maxmemory", "32mb")
        wait_until(lambda: figure(server, "set_bytes") < 32 * MB, what="the eviction")
        equal(c.must("GET", "key:7"), b"000000007" * 100)


@test("an idle node whose memory is nearly full writes its changed keys, so that later reads find room")
def _() -> None:
    with small_server() as server, server.connect() as c:
        for base in range(0, 1_000_000, 1000):
            if figure(server, "set_bytes") > figure(server, "set_budget_bytes") * 0.92:
                break
            c.pipeline([("SET", f"key:{i}", f"{i:09}" * 100) for i in range(base, base + 1000)])
        c.must("SET", "last", "changed")
        wait_until(lambda: figure(server, "set_dirty_bytes") == 0, 60, "no changed keys are left in memory")
        equal(figure(server, "set_evictions"), 0)
