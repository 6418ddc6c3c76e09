"""reference.py - the Redis 8 server that repeats the traffic of an episode without short TTLs."""
from __future__ import annotations

import contextlib
import itertools
import time
from collections import Counter
from typing import Any

from agreement import messages, order, state
from agreement.arguments import LONG_TTL_S_MIN, LONG_TTL_S_STEP
from agreement.calls import Step
from agreement.log import Frame
from agreement.messages import Message, Subscriber
from agreement.replay import Replay
from agreement.state import State
from agreement.theme import Mode
from harness import peers
from harness.cluster import take_all_slots


class Reference:
    def __init__(self, mode: Mode, counts: Counter[str], stack: contextlib.ExitStack) -> None:
        self.mode, self.counts, self.began_ms = mode, counts, int(time.time() * 1000)
        # Redis ends the wait of a blocking command `hz` times a second. Its SORT would use the locale of the environment.
        self.redis = peers.redis8(cluster=mode.cluster, appendonly="no", hz=500, locale_collate="C",
                                  notify_keyspace_events=messages.EVENTS)
        stack.enter_context(self.redis)
        if mode.cluster:
            with self.redis.connect() as c:
                take_all_slots(c)
        # PUBLISH replies with the number of subscribers, so Redis has as many as the master.
        self.subscribers = [stack.enter_context(contextlib.closing(Subscriber(self.redis, 2))) for _ in range(2)]

    def replay(self, clients: list[list[Step]], frames: list[Frame], received: list[Message]) -> None:
        """`frames` is Cairn's log of the burst, and `received` is what a subscriber of Cairn received."""
        order.check_clock(frames)
        replay = Replay(self.redis, order.find(frames, list(itertools.chain(*clients))), clients, self.counts)
        replay.run()
        messages.publish_end(self.redis)
        replay.check_messages(received, [subscriber.until_end() for subscriber in self.subscribers][0])

    def check_state(self, of_cairn: State, tags: list[str]) -> None:
        state.check_equal(self._timeless(of_cairn), self._timeless(state.read(self.redis, self.mode, tags)), "Cairn and Redis")

    def _timeless(self, found: State) -> State:
        """Replaces each deadline that was given as a TTL with that TTL, and drops the times at which stream entries were delivered."""
        def ttl(deadline: int) -> int:
            return (deadline - self.began_ms) // (LONG_TTL_S_STEP * 1000) if deadline >= LONG_TTL_S_MIN * 1000 else deadline

        def entry(kind: bytes, value: Any, deadline: int) -> object:
            if kind == b"hash" and isinstance(value[-1], dict):
                value = [*value[:-1], {field: ttl(at) for field, at in value[-1].items()}]
            return kind, value, ttl(deadline)

        found = state.without(found, "delivery times", "order")
        return {name: entry(*value) if name[0] == "key" else value for name, value in found.items()}
