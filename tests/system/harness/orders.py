"""The order in which a server returns the elements of a hash, set or sorted set."""
from typing import Any, NamedTuple

from .resp import Connection
from .runner import true

COMPACT = (b"listpack", b"listpackex", b"intset")
SCANS = {b"hash": "HSCAN", b"set": "SSCAN", b"zset": "ZSCAN"}


class Order(NamedTuple):
    encoding: bytes
    names: list[bytes]


def scan_pages(c: Connection, kind: bytes, key: Any, count: int) -> list[list[bytes]]:
    pages: list[list[bytes]] = []
    cursor = b"0"
    while cursor != b"0" or not pages:
        cursor, page = c.must(SCANS[kind], key, cursor, "COUNT", count)
        true(int(cursor) < 2**31, f"the cursor {cursor!r} of {key!r} fits an int")
        pages.append(page if kind == b"set" else page[::2])
    return pages


def read(c: Connection, kind: bytes, key: Any) -> Order:
    encoding = c.must("OBJECT", "ENCODING", key)
    if kind == b"zset":
        return Order(encoding, c.must("ZSCAN", key, 0, "COUNT", 10**9)[1][::2])
    return Order(encoding, c.must("HKEYS" if kind == b"hash" else "SMEMBERS", key))


def deviations(c: Connection, kind: bytes, key: Any, order: Order) -> list[str]:
    """The commands whose replies do not have this order."""
    names = order.names
    pages = scan_pages(c, kind, key, len(names) // 4 + 1)
    agrees = {"the scan": [name for page in pages for name in page] == names,
              "the first page": order.encoding not in COMPACT or pages == [names],
              "the same read": read(c, kind, key) == order}
    if kind == b"hash":
        agrees["HVALS"] = c.must("HVALS", key) == c.must("HMGET", key, *names)
        agrees["HGETALL"] = c.must("HGETALL", key)[::2] == names
    elif kind == b"set":
        agrees["SINTER"] = c.must("SINTER", key) == names
    elif order.encoding in COMPACT:
        agrees["ZRANGE"] = c.must("ZRANGE", key, 0, -1) == names
    return [what for what, holds in agrees.items() if not holds]


def evict(c: Connection) -> None:
    c.must("DEBUG", "DRAIN")
    c.must("DEBUG", "EVICT")
