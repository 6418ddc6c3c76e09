"""steps.py - draws the steps of a client: single commands, scripts and transactions.

To learn the order of the steps from the log, a transaction or script can be *marked*: one of its commands writes the step's label to a
marker key. A single command cannot be marked; order.py explains how it is placed.
"""
from __future__ import annotations

import hashlib
import random
from typing import Iterator

from agreement import differences, table
from agreement.arguments import Draw, Payloads, family_of, library
from agreement.calls import Call, Step
from agreement.differences import Place
from agreement.theme import OPENERS, Theme
from harness import samples
from harness.resp import Connection, to_bytes

# The arguments are commands, each preceded by the number of its words. The reply is the list of their replies.
# Now and then the script is slow, so that the server holds back the requests that wait for its slots.
CALL_ALL = """local at, replies = 1, {}
while ARGV[at] do
    replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
    at = at + ARGV[at] + 1
end
if #ARGV % 29 == 0 then for _ = 1, 1e7 do end end
return replies"""
CALL_ALL_SHA = hashlib.sha1(CALL_ALL.encode()).hexdigest()
CALL_ALL_LIBRARY = f"""#!lua name=calls
local function call_all(KEYS, ARGV) {CALL_ALL} end
redis.register_function('call_all', call_all)
redis.register_function{{function_name = 'read_all', callback = call_all, flags = {{'no-writes'}}}}"""
WRITING_SCRIPTS = (("EVAL", CALL_ALL), ("EVAL", "#!lua\n" + CALL_ALL), ("EVALSHA", CALL_ALL_SHA), ("FCALL", "call_all"))
READING_SCRIPTS = (("EVAL_RO", CALL_ALL), ("EVALSHA_RO", CALL_ALL_SHA), ("FCALL_RO", "read_all"))

MARKER_TTL_MS = 10 ** 13          # The log holds the marker's deadline, which shows the clock that the step saw.
PAYLOAD_BYTES_MAX = 2000


def call_of(*words: object, keys: list[bytes]) -> Call:
    return Call(table.commands()[str(words[0])], [to_bytes(word) for word in words], keys)


def load_scripts(c: Connection) -> None:
    c.must("SCRIPT", "LOAD", CALL_ALL)
    c.must("FUNCTION", "LOAD", "REPLACE", CALL_ALL_LIBRARY)


def make_payloads(c: Connection) -> Payloads:
    """Dumps the small samples of every data type, and a library. The server is empty before and after."""
    values: dict[str, list[bytes]] = {}
    for kind, of_kind in samples.SAMPLES.items():
        for name, commands in of_kind.items():
            if not name.startswith(("large", "many")):
                c.pipeline(list(commands("sample")))
                payload = c.must("DUMP", "sample")
                if len(payload) <= PAYLOAD_BYTES_MAX and c.must("MEMORY", "USAGE", "sample") <= 4 * PAYLOAD_BYTES_MAX:
                    values.setdefault(kind, []).append(payload)
                c.must("DEL", "sample")
    c.must("FUNCTION", "LOAD", library("first", 0))
    functions = c.must("FUNCTION", "DUMP")
    c.must("FUNCTION", "FLUSH")
    return Payloads(values, functions)


class Author:
    """
    Writes the steps of one client for one burst. If the traffic is to be replayed, only client 0 may write without a marker, or use
    a command that the log may hold apart from the marker.
    """

    def __init__(self, client: int, theme: Theme, payloads: Payloads, serials: Iterator[int], rng: random.Random) -> None:
        self.client, self.theme, self.rng = client, theme, rng
        self.draw = Draw(theme, payloads, serials, rng)
        self.replayed = not theme.mode.short_ttls
        self.written: list[Step] = []
        self.free = client == 0 or not self.replayed

    def steps(self, count: int) -> list[Step]:
        if self.theme.private_keys:
            keys = range(self.client * count, self.client * count + count // 2)
            for key in keys:
                self.add_opening(key, [*self.openers(), "PEXPIRE", *["HPEXPIRE"] * ("hash" in self.theme.groups)])
            for key in keys:
                self.add_random(key)
        else:
            self.add_opening(0, [name for name in self.openers() for _ in range(3)])
            while len(self.written) < count:
                self.add_random(len(self.written) // self.theme.key_lifetime)
        return self.written

    def openers(self) -> list[str]:
        return [name for group in self.theme.groups for name in OPENERS.get(group, ())]

    def begin(self, first_key: int) -> Step:
        self.draw.tag, self.draw.first_key = self.rng.choice(self.theme.tags), first_key
        return self.add_step(self.theme.mode.databases[-1] if self.draw.chance(0.05) else 0)

    def add_step(self, db: int) -> Step:
        self.draw.label = f"{self.client}.{len(self.written)}"
        self.written.append(Step(self.client, self.draw.label, db, []))
        return self.written[-1]

    def add_opening(self, first_key: int, names: list[str]) -> None:
        step = self.begin(first_key)
        self.fill_transaction(step, [call for name in names if (call := self.try_command(table.commands()[name], Place.MULTI))])

    def add_random(self, first_key: int) -> None:
        step, kind = self.begin(first_key), self.rng.random()
        if kind < 0.45:
            step.calls = [self.command(not self.free, Place.ALONE)]
        elif kind < 0.65:
            self.fill_script(step)
        elif kind < 0.9:
            self.fill_transaction(step, self.queue())
        else:
            self.draw.command, self.draw.family = "WATCH", family_of(self.rng.choice(self.theme.groups))
            keys = [self.draw.key() for _ in range(self.rng.randrange(1, 3))]
            step.calls = [call_of("WATCH", *keys, keys=keys)]
            self.fill_transaction(self.add_step(step.db), self.queue(), watched=True)

    # ---- Commands ----

    def try_command(self, command: table.Command, place: Place) -> Call | None:
        if not self.free and command.writes and command.group in ("server", "scripting", "cluster"):
            return None
        words = self.draw.request(command)
        if self.replayed and differences.not_replayable(command.name, words, place, self.theme.mode):
            return None
        return Call(command, words, self.draw.keys)

    def command(self, reading: bool, place: Place) -> Call:
        while True:
            command = self.rng.choices(self.theme.commands, self.theme.weights)[0]
            if not (reading and command.writes) and not (place is Place.SCRIPT and "noscript" in command.flags):
                if call := self.try_command(command, place):
                    return call

    def mark(self, step: Step, calls: list[Call]) -> None:
        """The marker stands at a random place, so that a step may read or publish before its first write."""
        key = f"{{{self.draw.tag}}}marker".encode()
        calls.insert(self.rng.randrange(len(calls) + 1), call_of("SET", key, step.label, "PX", MARKER_TTL_MS, keys=[key]))
        step.marked = True

    # ---- Scripts and transactions ----

    def script(self, reading: bool, marked_step: Step | None = None) -> Call:
        inner = [self.command(reading, Place.SCRIPT) for _ in range(self.rng.randrange(1, 6))]
        name, body = self.rng.choice(READING_SCRIPTS + WRITING_SCRIPTS[:1] if reading else WRITING_SCRIPTS)
        if marked_step:
            self.mark(marked_step, inner)
        keys = list(dict.fromkeys(key for call in inner for key in call.keys))
        if self.draw.chance(0.25):
            keys = [key for key in keys if key.endswith(b"marker")]       # The script uses keys that it has not declared.
        call = call_of(name, body, len(keys), *keys, keys=keys)
        call.inner = inner
        return call

    def fill_script(self, step: Step) -> None:
        reading = self.draw.chance(0.2)
        marked = self.replayed and not reading and (not self.free or self.draw.chance(0.5))
        step.calls = [self.script(reading, step if marked else None)]

    def queue(self) -> list[Call]:
        reading = self.draw.chance(0.15)
        return [self.script(reading) if self.draw.chance(0.15) else self.command(reading, Place.MULTI)
                for _ in range(self.rng.randrange(1, 6))]

    def fill_transaction(self, step: Step, calls: list[Call], watched: bool = False) -> None:
        step.calls, step.ending = calls, "DISCARD" if self.draw.chance(0.02) else "EXEC"
        if not calls or (self.replayed and (watched or (step.writes and (not self.free or self.draw.chance(0.5))))):
            self.mark(step, calls)
