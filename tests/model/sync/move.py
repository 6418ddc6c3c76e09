"""move.py - rules 13 to 15: every state of two attempts to move one slot from one shard to another.

Here a shard is what shard.py shows it to be: a log whose uncommitted end may vanish in a failover. The slot has one key.
"""
from __future__ import annotations

import collections
from typing import Iterator, NamedTuple, Optional

from plants import Verdict

WRITES_MAX, JOBS_MAX = 3, 2
FIRST_VALUE = 9


class Slot(NamedTuple):
    """What a shard's log says about the slot."""
    state: str                                          # own, leaving, gone or none
    value: int                                          # of the key; 0: there is no key
    job: int = 0                                        # at the source: the job that takes the slot away
    decisions: frozenset[tuple[int, str]] = frozenset()     # at the target: job, and claimed or aborted


class Log(NamedTuple):
    committed: Slot
    latest: Slot


class Message(NamedTuple):
    kind: str           # finish, query, claimed or aborted
    job: int
    value: int = 0


class State(NamedTuple):
    source: Log
    target: Log
    sent: frozenset[Message]        # each may arrive at any time, any number of times
    truth: int                      # the value that clients must see
    writes: int
    jobs: int


Steps = Iterator[tuple[str, Optional[State]]]       # a description and the next state; None is a violation


def committed(slot: Slot) -> Log:
    return Log(slot, slot)


def client_steps(s: State, side: str, may_write: bool) -> Steps:
    """A reply waits for the commit, so a client's command commits the log of its side."""
    def after(slot: Slot) -> State:
        return s._replace(source=committed(slot)) if side == "source" else s._replace(target=committed(slot))

    slot = (s.source if side == "source" else s.target).latest
    yield f"the {side} shows {slot.value}", after(slot) if slot.value == s.truth else None
    for value in (s.writes + 1, 0) if may_write and s.writes < WRITES_MAX else ():
        command = f"SET {value}" if value else "DEL"
        yield f"the {side} acknowledges {command}", after(slot._replace(value=value))._replace(truth=value, writes=s.writes + 1)


def log_steps(s: State) -> Steps:
    yield "the source commits", s._replace(source=committed(s.source.latest))
    yield "the target commits", s._replace(target=committed(s.target.latest))
    yield "the source fails over and loses its tail", s._replace(source=committed(s.source.committed))
    yield "the target fails over and loses its tail", s._replace(target=committed(s.target.committed))


def source_steps(s: State, plant: str | None) -> Steps:
    def logs(slot: Slot) -> State:
        return s._replace(source=s.source._replace(latest=slot))

    slot = s.source.latest
    if plant == "slots_by_map" and slot.state != "own":
        yield "a new master of the source believes its map", s._replace(source=committed(Slot("own", slot.value)))
    if slot.state == "own" and s.jobs < JOBS_MAX:
        yield "the source marks the slot as leaving", logs(Slot("leaving", slot.value, s.jobs + 1))._replace(jobs=s.jobs + 1)
    if slot.state != "leaving":
        return
    if s.source.committed == slot or plant == "finish_early":
        yield "the source sends FINISH", s._replace(sent=s.sent | {Message("finish", slot.job, slot.value)})
    yield "the source sends QUERY", s._replace(sent=s.sent | {Message("query", slot.job)})
    if Message("claimed", slot.job) in s.sent:
        yield "the source deletes the keys", logs(Slot("gone", 0))
    if Message("aborted", slot.job) in s.sent or plant == "take_back":
        yield "the source serves the slot again", logs(Slot("own", slot.value))


def target_steps(s: State, plant: str | None) -> Steps:
    slot = s.target.latest
    for kind, job, value in sorted(s.sent):
        if kind not in ("finish", "query") or job in dict(slot.decisions):
            continue
        if kind == "finish":
            decided = Slot("own", value, decisions=slot.decisions | {(job, "claimed")})
        else:
            decided = slot._replace(decisions=slot.decisions | {(job, "aborted")})
        yield f"the target decides job {job} on {kind.upper()}", s._replace(target=s.target._replace(latest=decided))
    if s.target.committed == slot or plant == "answer_unheld":
        for job, decision in sorted(slot.decisions):
            yield f"the target answers {decision.upper()}", s._replace(sent=s.sent | {Message(decision, job)})


def key_by_key_steps(s: State) -> Steps:
    """MIGRATE as Redis has it, with every step committed. The source redirects clients to the target once it lacks the key."""
    source = s.source.latest
    if source.value:
        yield from client_steps(s, "source", True)
        restored = committed(s.target.latest._replace(value=source.value))
        yield "RESTORE is committed, then DEL", s._replace(target=restored, source=committed(source._replace(value=0)))
        yield "RESTORE is committed; the source fails over before DEL", s._replace(target=restored)
    elif s.source.committed == source:
        yield from client_steps(s, "target", True)


def steps(s: State, plant: str | None) -> Steps:
    if s.source.committed.state == "gone" and s.target.committed.state != "own":
        yield "no shard has the slot", None
    yield from log_steps(s)
    if plant == "key_by_key":
        yield from key_by_key_steps(s)
        return
    state = s.source.latest.state
    if state == "own" or state == "leaving" and plant == "leaving_reads":
        yield from client_steps(s, "source", state == "own")
    if s.target.latest.state == "own":
        yield from client_steps(s, "target", True)
    yield from source_steps(s, plant)
    yield from target_steps(s, plant)


def check(plant: str | None) -> Verdict:
    """Searches breadth first, so that a counterexample is a shortest one."""
    first = State(committed(Slot("own", FIRST_VALUE)), committed(Slot("none", 0)), frozenset(), FIRST_VALUE, 0, 0)
    paths: dict[State, tuple[str, ...]] = {first: ()}
    queue = collections.deque([first])
    while queue:
        s = queue.popleft()
        for text, after in steps(s, plant):
            if after is None:
                return Verdict(True, f"in {len(paths[s]) + 1} steps", (*paths[s], f"{text}; the key is {s.truth}"))
            if after not in paths:
                paths[after] = *paths[s], text
                queue.append(after)
    return Verdict(False, f"all {len(paths)} states")
