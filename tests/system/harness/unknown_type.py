"""unknown_type.py - a module for redis-server whose values no other server knows (unknown_type.c)."""
from harness.library import shared_library


def unknown_type() -> str:
    """The path of the module, for the directive loadmodule. UNKNOWN.SET key makes a value, of type "unknown-1"."""
    return shared_library("unknown_type")
