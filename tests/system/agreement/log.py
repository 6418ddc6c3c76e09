"""log.py - reads a master's log as its replicas receive it."""
from __future__ import annotations

from dataclasses import dataclass

from harness.resp import plain, short
from harness.server import Server

CONTROL = b"control"              # The channel on which the test itself publishes.
END_KEY = b"end of burst"


@dataclass
class Effect:
    db: int
    words: list[bytes]

    def __str__(self) -> str:
        return f"(db {self.db}) " + short([repr(word)[2:-1] for word in self.words], 200)


Frame = list[Effect]              # One atomic change.


class Log:
    def __init__(self, master: Server) -> None:
        self.master, self.db = master, 0
        self.connection = master.connect(timeout=120)
        self.connection.send("SYNC")
        self.connection.exactly(int(self.connection.line().lstrip(b"\n$")))       # The RDB file is of no use here.

    def close(self) -> None:
        self.connection.close()

    def frames(self) -> list[Frame]:
        """Everything that was logged since the last call. The end is recognised by a write that this function makes."""
        with self.master.connect() as c:
            c.pipeline([("SET", END_KEY, ""), ("DEL", END_KEY)])
        frames: list[Frame] = []
        in_multi = False
        while True:
            words = plain(self.connection.read())
            name = words[0].upper()
            if words[1:2] == [END_KEY]:
                if name == b"DEL":
                    return frames
            elif name == b"SELECT":
                self.db = int(words[1])
            elif name in (b"MULTI", b"EXEC"):
                in_multi = name == b"MULTI"
                frames += [[]] * in_multi
            elif name not in (b"PING", b"REPLCONF") and words[:2] != [b"PUBLISH", CONTROL]:
                frames += [[]] * (not in_multi)
                frames[-1].append(Effect(self.db, [name, *words[1:]]))
