"""redis-py's own cache: reads come from it until another client writes. Takes a port, and Redis or RedisCluster."""
import sys
import time

import redis
from redis.cache import CacheConfig

kind, address = getattr(redis, sys.argv[2]), {"host": "127.0.0.1", "port": int(sys.argv[1])}
caching, writer = kind(protocol=3, cache_config=CacheConfig(), **address), kind(**address)
owner = writer.get_node_from_key("k").redis_connection if kind is redis.RedisCluster else writer

for value in (b"one", b"two"):
    writer.set("k", value)
    end = time.monotonic() + 60
    while caching.get("k") != value:
        assert time.monotonic() < end, "the cache stays stale"
    before = owner.info("commandstats")["cmdstat_get"]["calls"]
    assert [caching.get("k") for _ in range(100)] == [value] * 100
    assert owner.info("commandstats")["cmdstat_get"]["calls"] == before, "reads reach the server"
