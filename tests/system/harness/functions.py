"""functions.py - small function libraries, and the list of those that a server has."""
from typing import Any

from harness.server import Server


def library(name: str, result: object) -> str:
    return (f"#!lua name={name}\n"
            f"redis.register_function{{function_name='{name}', callback=function() return {result} end, flags={{'no-writes'}}}}")


def listed(server: Server) -> Any:
    with server.connect() as c:
        found = c.must("FUNCTION", "LIST", "WITHCODE")
    return sorted([lib[:5] + [sorted(lib[5])] + lib[6:] for lib in found])


def names(server: Server) -> list[bytes]:
    return [lib[1] for lib in listed(server)]
