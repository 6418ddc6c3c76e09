"""move.py - rules 13 to 15: every state of two attempts to move one slot from one shard to another.

Here a shard is what shard.py shows it to be: members that agree on whatever is committed. The slot has one key. The ledger is a file
beside the log, and a rewind can skip its marks. So a failover may pair any uncommitted ledger with any uncommitted value, even one of
an earlier term, and a reply to a client commits only the value. The source's slot map is assumed to be as old as it can be.
"""
from __future__ import annotations

import itertools
from typing import Iterator, NamedTuple, Optional

from plants import Verdict
from search import find_violation

WRITES_MAX, JOBS_MAX = 2, 2
FIRST_VALUE = 9


class Ledger(NamedTuple):
    state: str          # plain, leaving, stale or taken
    job: int = 0        # at the source: the job that takes the slot away; at the target: the job whose claim it still remembers


class Shard(NamedTuple):
    ledger: Ledger                  # at the master
    value: int                      # of the key at the master; 0: there is no key
    ledgers: frozenset[Ledger]      # what the members may hold
    values: frozenset[int]
    running: int = 0                # the job in the master's memory; 0: none
    ready: bool = False             # at the target: that job has received FINISH

    def write(self, ledger: Ledger) -> Shard:
        return self._replace(ledger=ledger, ledgers=self.ledgers | {ledger})

    def store(self, value: int) -> Shard:
        return self._replace(value=value, values=self.values | {value})

    def commit_value(self) -> Shard:
        return self._replace(values=frozenset({self.value}))

    def commit(self) -> Shard:
        return self.commit_value()._replace(ledgers=frozenset({self.ledger}))

    def firm(self) -> bool:
        return self.ledgers == {self.ledger}


class Message(NamedTuple):
    kind: str           # finish, query, claimed, aborted or done
    job: int
    value: int = 0


class State(NamedTuple):
    source: Shard
    target: Shard
    sent: frozenset[Message]        # each may arrive at any time, any number of times
    truth: int                      # the value that clients must see
    writes: int = 0
    jobs: int = 0
    claimed: bool = False           # the target's slot map gives it the slot

    def put(self, side: str, shard: Shard) -> State:
        return self._replace(source=shard) if side == "source" else self._replace(target=shard)

    def send(self, message: Message) -> State:
        return self._replace(sent=self.sent | {message})


Steps = Iterator[tuple[str, Optional[State]]]       # a description and the next state; None is a violation


def client_steps(s: State, side: str, may_write: bool) -> Steps:
    shard = s.source if side == "source" else s.target
    yield f"the {side} shows {shard.value}", s.put(side, shard.commit_value()) if shard.value == s.truth else None
    for value in (s.writes + 1, 0) if may_write and s.writes < WRITES_MAX else ():
        command = f"SET {value}" if value else "DEL"
        after = s.put(side, shard.store(value).commit_value())
        yield f"the {side} acknowledges {command}", after._replace(truth=value, writes=s.writes + 1)


def shard_steps(s: State, plant: str | None) -> Steps:
    for side, shard in ("source", s.source), ("target", s.target):
        yield f"the {side} commits its ledger", s.put(side, shard.commit())
        for ledger, value in itertools.product(sorted(shard.ledgers), sorted(shard.values)):
            after = Shard(ledger, value, shard.ledgers, shard.values)
            yield f"the {side} fails over to a member with the ledger '{ledger.state}' and the value {value}", s.put(side, after)
        if shard.ledger.state == "stale" and not (side == "target" and shard.running) and (shard.firm() or plant == "drop_unconfirmed"):
            yield f"the {side} deletes its copy", s.put(side, shard.store(0))


def source_steps(s: State, plant: str | None) -> Steps:
    source, target = s.source, s.target
    state, job = source.ledger
    if state == "plain" and s.jobs < JOBS_MAX and not target.running and not target.value and target.ledger.state != "taken":
        begun = s._replace(source=source._replace(running=s.jobs + 1), jobs=s.jobs + 1)
        yield f"job {s.jobs + 1} is established", begun.put("target", target.write(Ledger("stale"))._replace(running=s.jobs + 1))
    if state == "plain" and source.running:
        yield "the source marks the slot as leaving", s.put("source", source.write(Ledger("leaving", source.running)))
    if state == "stale" and (source.firm() or plant == "done_early"):
        yield "the source sends DONE", s.send(Message("done", job))
    if state != "leaving":
        return
    if source.running and (source.firm() or plant == "finish_early"):
        yield "the source sends FINISH", s.send(Message("finish", job, source.value))
    idle = source._replace(running=0)
    yield "the source sends QUERY", s.put("source", idle).send(Message("query", job))
    if Message("claimed", job) in s.sent:
        yield "the source gives the slot up", s.put("source", idle.write(Ledger("stale", job)))
    if Message("aborted", job) in s.sent or plant == "take_back":
        yield "the source serves the slot again", s.put("source", idle.write(Ledger("plain")))


def target_steps(s: State, plant: str | None) -> Steps:
    target = s.target
    idle = target._replace(running=0, ready=False)
    may_answer = target.firm() or plant == "answer_unheld"
    if target.running:
        yield "the target gives its job up", s.put("target", idle)
    if target.ready and (target.values == {target.value} or plant == "claim_before_keys"):
        yield "the target decides to take the slot", s.put("target", idle.write(Ledger("taken", target.running)))
    if target.ledger.state == "taken" and target.firm():
        yield "the target claims the slot in its map", s._replace(claimed=True)
    if target.ledger.state == "taken" and target.ledger.job and may_answer:
        yield "the target answers CLAIMED", s.send(Message("claimed", target.ledger.job))
    for kind, job, value in sorted(s.sent):
        if kind == "finish" and job == target.running:
            yield "the target receives the key and FINISH", s.put("target", target.store(value)._replace(ready=True))
        if kind == "query" and job != target.ledger.job and may_answer and (job != target.running or plant == "query_not_binding"):
            yield "the target answers ABORTED", s.send(Message("aborted", job))
        if kind == "done" and job == target.ledger.job:
            yield "the target forgets the job", s.put("target", target.write(Ledger("taken")))


def key_by_key_steps(s: State) -> Steps:
    """MIGRATE as Redis has it, with every step committed. The source redirects clients to the target once it lacks the key."""
    if not s.source.value:
        yield from client_steps(s, "target", True)
        return
    yield from client_steps(s, "source", True)
    restored = s.put("target", s.target.store(s.source.value).commit())
    yield "RESTORE is committed, then DEL", restored.put("source", s.source.store(0).commit())
    yield "RESTORE is committed; the source fails over before DEL", restored


def steps(s: State, plant: str | None) -> Steps:
    if plant == "key_by_key":
        yield from key_by_key_steps(s)
        return
    if any(a.state == "stale" and b.state != "taken" for a, b in itertools.product(s.source.ledgers, s.target.ledgers)):
        yield "no shard may have the slot", None
    state = s.source.ledger.state
    if state == "plain" or (state, plant) in (("leaving", "leaving_reads"), ("stale", "slots_by_map")):
        yield from client_steps(s, "source", state != "leaving")
    if s.claimed:
        yield from client_steps(s, "target", True)
    yield from shard_steps(s, plant)
    yield from source_steps(s, plant)
    yield from target_steps(s, plant)


def check(plant: str | None) -> Verdict:
    def described(s: State) -> Steps:
        return ((text if after else f"{text}; the key is {s.truth}", after) for text, after in steps(s, plant))

    source, target = (Shard(Ledger("plain"), value, frozenset(), frozenset()).commit() for value in (FIRST_VALUE, 0))
    return find_violation({State(source, target, frozenset(), FIRST_VALUE): f"the source has the key, which is {FIRST_VALUE}"}, described)
