"""folders.py - the folders of the product, and which of them may use which. tests/layers holds the includes and calls against this.

A library is a folder with a CMakeLists.txt. A large library has sub-folders in layers: each may use the layers before it, and the files
that lie directly in the library's folder come last. Sub-folders that share a layer may use each other.
"""
from __future__ import annotations

import os
from typing import NamedTuple

C_FILES_MAX = 36        # in one folder; about 30 is large

ENGINE = ["engine/key", "engine/store", "engine/set", "engine/json", "engine/type"]
# The server's libraries in their order: each may use those before it.
SERVER = ["server/conf", "server/node", "server/client", "server/run", "server/net", "server/stat", "server/acl", "server/pubsub",
          "server/script", "server/integrity", "server/watchdog",
          "server/replication", "server/snapshot", "server/cluster", "server/group", "server/proxy",
          "server/sentinel", "server/migration", "server/repair", "server/http", "server/cmd", "server/import", "server"]
BELOW_SERVER = {"base", *ENGINE, "persistence", "cluster"}

# The libraries that each library may use.
USES: dict[str, set[str]] = {
    "base": set(),
    "engine/key": {"base"},
    "engine/store": {"base", "engine/key"},
    "engine/set": {"base", "engine/key", "engine/store"},
    "engine/json": {"base"},
    "engine/type": {"base", "engine/key", "engine/store", "engine/set", "engine/json"},
    "persistence": {"base", *ENGINE},
    "cluster": {"base"},
    **{folder: BELOW_SERVER | set(SERVER[:at]) for at, folder in enumerate(SERVER)},
    "tools": BELOW_SERVER,
    "tools/cli": {"base"},
    "tools/cluster": {"base", "cluster", "tools", "tools/cli"},
    "tools/kube": {"base", "cluster", "persistence", "tools", "tools/cli", "tools/cluster"},
    "tools/snapshot": BELOW_SERVER | {"tools", "tools/cli"},
}

# The layers inside a library, from the bottom up. "." stands for the library's own folder, where that is not the last layer.
LAYERS: dict[str, list[str]] = {
    "base": [".", "net"],

    "engine/store": ["rocksdb"],

    "engine/set": ["object", "slot", "cache", "writer", "txn txn/rows", "copy", "maintain"],

    "engine/type": ["common", "string", "list", "hash", "sets", "zset", "stream", "filter", "json"],

    "persistence": [".", "rdb", "encrypted", "s3", "timeline"],

    # Elections, claims and terms depend on each other by design.
    "cluster": ["model", "bus failover group identity ownership placement region sync", "plan", "admin", "check"],

    "server/script": ["vm/core", "vm/legacy", "vm"],

    "server/replication": ["wire", "state", "sync", "master", "replica"],

    "server/cmd": ["common", "keys", "string", "collection", "stream", "module", "client", "cluster", "admin"],

    "tools/snapshot": ["common", "repository", "client", "timeline", "restore", "backup", "maintain"],
}

# The symbols that may be used from a lower layer, each with its reason.
UPWARD_SYMBOLS: dict[str, str] = {
    "type_of": "The table of types names every type, and the code that the types share looks up the row of a value in it.",
}

# A header named *_priv.h belongs to the layer of its folder. These are also included by the folders given here.
SHARED_PRIVATE_HEADERS: dict[str, set[str]] = {
    # It describes Lua's structures, not Cairn's, and all code inside that fence works on them.
    "server/script/vm/core/vm_priv.h": {"server/script/vm", "server/script/vm/legacy"},
    "server/node/node_priv.h": {"server", "server/import", "server/run", "server/net"},
    "server/client/client_priv.h": {"server/net"},
}

# The headers of other projects that only some folders may include. bench/ compares designs of the store that the product does not have.
OUTSIDE_HEADERS: dict[str, tuple[str, ...]] = {
    r"rocksdb/c\.h": ("engine/store", "bench", "tests"),
    r"rocksdb/(?!c\.h).*": ("engine/store/rocksdb", "bench", "tests"),
    r"uv\.h": ("server", "tests", "bench"),
    r"openssl/.*": ("base/net", "server", "tests", "tools", "persistence/encrypted", "persistence/s3"),
    r"curl/.*": ("persistence/s3", "tools/kube", "tests"),
    r"microhttpd\.h": ("server", "tests"),
    r"(lua.*|lauxlib)\.h": ("server/script", "tests", "bench"),
}


class Fence(NamedTuple):
    """Outside its comments, a file of the product may match the pattern only if it lies in the folder or below it."""
    folder: str
    what: str
    pattern: str


# A new version of Lua or RocksDB may change these things without notice, so only one folder may depend on them.
FENCES = [
    Fence("server/script/vm", "Lua's internal functions and private fields", r"\blua[A-KM-Z]_\w+|\bi_ci\b"),
    Fence("server/script/vm", "the linker's replacements of Lua's functions", r"\b__(wrap|real)_lua\w+"),
    Fence("server/script/vm", "Lua's bytecode", r"\b(lua_dump|lua_load|luaL_load\w+|luaL_do\w+)\b"),
    Fence("server/script", "the headers of server/script/vm", r'"server/script/vm/'),
    Fence("engine/store/rocksdb", "RocksDB's C++ interface and struct layouts", r"\brocksdb::|\bstruct rocksdb_\w+ \{"),
    Fence("engine/store/rocksdb", "RocksDB's block formats", r'/rocksdb/(block_trailer|varint)\.h"'),
    Fence("engine/store/rocksdb", "the names of RocksDB's files", r'["/](CURRENT"|IDENTITY"|MANIFEST-|OPTIONS-)'),
    Fence("engine/store/rocksdb", "the wording of RocksDB's errors",
          r'"(Corruption|IO error|Result incomplete|Operation aborted|Invalid argument"|block checksum|External file)'),
    Fence("engine/store", "the headers of engine/store/rocksdb", r'"engine/store/rocksdb/'),
    # The layers of the working set share these headers, so they cannot be private to one of them.
    Fence("engine/set", "the headers with the state of the working set",
          r'"engine/set/(object/obj_state|txn/internal|maintain/(lru|sample|repair_revived)|'
          r'slot/(?!cause|journal|keyspace|long_hold|scan|watches)\w+|'
          r'cache/(?!maxdata|memory)\w+|writer/(?!durable)\w+)\.h"'),
]


def library_of(path: str) -> str | None:
    """The library that holds a file, or None for a file outside the product."""
    return max((library for library in USES if path.startswith(library + "/")), key=len, default=None)


def layer_of(path: str) -> int | None:
    """The number of a file's layer within its library, or None if LAYERS does not have its folder."""
    library = library_of(path)
    if library is None:
        return None
    folder = os.path.relpath(os.path.dirname(path), library)
    return next((number for number, layer in enumerate([*LAYERS.get(library, []), "."]) if folder in layer.split()), None)


def may_use(user: str, used: str) -> bool:
    """Whether the file `user` of the product may include or call the file `used`."""
    library = library_of(user)
    if library != library_of(used):
        return library is not None and library_of(used) in USES[library]
    own, other = layer_of(user), layer_of(used)
    return own is not None and other is not None and other <= own


def may_see_private(user: str, header: str) -> bool:
    same_layer = (library_of(user), layer_of(user)) == (library_of(header), layer_of(header))
    return same_layer or os.path.dirname(user) in SHARED_PRIVATE_HEADERS.get(header, ())
