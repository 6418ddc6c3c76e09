"""calls.py - what a client sends. A call is one command. A step must be atomic: it is a single call, or a transaction of calls."""
from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from agreement import table
from harness.resp import short, to_bytes

Reply = tuple[str, Any]


@dataclass
class Call:
    """One command. If it is a script, `inner` holds the commands that the script calls."""
    command: table.Command
    words: list[bytes]
    keys: list[bytes]
    inner: list[Call] = field(default_factory=list)

    def request(self) -> list[bytes]:
        return self.words + script_arguments([call.words for call in self.inner])

    def leaves(self) -> list[Call]:
        return self.inner or [self]

    def __str__(self) -> str:
        if not self.inner:
            return short([repr(word)[2:-1] or '""' for word in self.words], 200)
        shebang = ["#!lua"] * self.words[1].startswith(b"#!")
        return f"{short([self.words[0], *shebang, *self.words[2:]])} ({'; '.join(map(str, self.inner))})"


@dataclass
class Step:
    client: int
    label: str
    db: int
    calls: list[Call]
    ending: str = ""              # EXEC or DISCARD if the calls are queued after MULTI.
    marked: bool = False
    reply: Reply = ("", None)     # The reply to the last request, once the step has been sent.

    def requests(self) -> list[list[bytes]]:
        requests = [call.request() for call in self.calls]
        return [[b"MULTI"], *requests, [self.ending.encode()]] if self.ending else requests

    def leaves(self) -> list[Call]:
        return [leaf for call in self.calls for leaf in call.leaves()]

    @property
    def writes(self) -> bool:
        return any(leaf.command.writes for leaf in self.leaves())

    @property
    def is_watch(self) -> bool:
        return self.calls[0].command.name == "WATCH"

    def __str__(self) -> str:
        calls = "; ".join(map(str, self.calls))
        return f"{self.label} (db {self.db}): " + (f"MULTI; {calls}; {self.ending}" if self.ending else calls)


def script_arguments(requests: list[list[bytes]]) -> list[bytes]:
    return [word for words in requests for word in (to_bytes(len(words)), *words)]
