"""modules.py - masters with a JSON or filter module.

VALKEY_JSON and REDISBLOOM may name the real modules. Otherwise verbatim_module.c stands in: it sends the same stream, but holds no data.
"""
import os

from harness import peers
from harness.library import shared_library
from harness.server import Server

VALKEY_JSON = os.environ.get("VALKEY_JSON")
REDISBLOOM = os.environ.get("REDISBLOOM")

JSON_WRITES = [f"json.{name}" for name in
               "set mset del forget clear toggle strappend numincrby nummultby arrappend arrinsert arrpop arrtrim".split()]
FILTER_WRITES = "bf.reserve bf.add bf.madd bf.insert cf.reserve cf.add cf.addnx cf.insert".split()
FILTER_SETTINGS = ("bf-error-rate=0.01 bf-initial-size=100 bf-expansion-factor=2 cf-bucket-size=2 cf-initial-size=1024 "
                   "cf-max-iterations=20 cf-expansion-factor=1 cf-max-expansions=32").split()


def json_module() -> list[str]:
    """The words that load valkey-json."""
    return [VALKEY_JSON] if VALKEY_JSON else [shared_library("verbatim_module"), "json", "10002", *JSON_WRITES]


def valkey_with_json(**options: object) -> Server:
    return peers.valkey9(arguments=["--loadmodule", *json_module()], repl_diskless_sync_delay=0, **options)


def redis_with_json(version: int) -> Server:
    words = [shared_library("verbatim_module"), "ReJSON", str(version), *JSON_WRITES]
    return peers.redis8(arguments=["--loadmodule", *words], repl_diskless_sync_delay=0)


def redis_with_filters(**options: object) -> Server:
    words = [REDISBLOOM] if REDISBLOOM else [shared_library("verbatim_module"), "bf", "80800", *FILTER_WRITES, *FILTER_SETTINGS]
    return peers.redis8(arguments=["--loadmodule", *words], repl_diskless_sync_delay=0, **options)
