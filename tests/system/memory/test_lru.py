"""LRU eviction compares the keys of all slots, although it reads only a few slots at a time."""
import binascii
import contextlib
import time
from collections.abc import Iterator

from harness.resp import Connection
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until

KEYS = sorted((f"key{i:05}" for i in range(12000)), key=lambda key: binascii.crc_hqx(key.encode(), 0) % 16384)    # by slot


def for_each(c: Connection, keys: list[str], command: str, *words: object) -> None:
    for at in range(0, len(keys), 500):
        equal([reply for reply in c.pipeline([(command, key, *words) for key in keys[at:at + 500]]) if reply[0] == "-"], [], "errors")


def cool(c: Connection) -> None:
    c.must("DEBUG", "DRAIN")
    c.must("DEBUG", "EVICT")


@contextlib.contextmanager
def old_cache(policy: str, expiring: list[str]) -> Iterator[tuple[Server, Connection]]:
    """A server with KEYS on disk, all of which were last used in an earlier second."""
    if subject_is_redis():
        skip("Redis has no maxdata")
    with Server(enable_debug_command="yes", maxdata="1gb", maxmemory_policy=policy) as server, server.connect() as c:
        # The evictor lags by the few kilobytes that a worker has not passed on. Only writes after the weighing leave a known rest: one key.
        wait_until(lambda: server.info("cairn")["data_weighed"] == "1", 30, "the data set is weighed")
        for_each(c, KEYS, "HSET", "field", "x" * 50)
        for_each(c, expiring, "EXPIRE", 3600)
        cool(c)
        time.sleep(1.1)
        yield server, c


def evict(server: Server, c: Connection, count: int) -> None:
    """Lowers maxdata until about so many keys have gone. Eviction keeps a 64th of maxdata free."""
    keys = c.must("DBSIZE")
    c.must("CONFIG", "SET", "maxdata", int(server.info("cairn")["data_bytes"]) * (keys - count) // keys * 64 // 63)
    wait_until(lambda: c.must("DBSIZE") <= keys - count + 1, 60, "the keys are evicted")


def expect_survivors(c: Connection, keys: list[str]) -> None:
    left = c.must("EXISTS", *keys)
    true(left >= 0.9 * len(keys), f"{left} of {len(keys)} keys that were read are left")


@test("slots whose keys were all read lately keep them while other slots have old keys, in memory and on disk")
def _() -> None:
    for on_disk in (False, True):
        with old_cache("allkeys-lru", []) as (server, c):
            for_each(c, KEYS[:4000], "HGET", "field")
            if on_disk:
                cool(c)
            evict(server, c, 2000)
            expect_survivors(c, KEYS[:4000])


@test("volatile-lru compares a key only with other keys that have an expiry")
def _() -> None:
    with old_cache("volatile-lru", KEYS[:6000]) as (server, c):
        for_each(c, KEYS[:2000] + KEYS[6000:], "HGET", "field")
        cool(c)
        evict(server, c, 1000)
        expect_survivors(c, KEYS[:2000])
        equal(c.must("EXISTS", *KEYS[6000:]), 6000)


@test("a key that was chosen for a later eviction stays if it is used before then")
def _() -> None:
    with old_cache("allkeys-lru", []) as (server, c):
        evict(server, c, 5)
        for_each(c, KEYS[:700], "HGET", "field")
        evict(server, c, 500)
        expect_survivors(c, KEYS[:700])
