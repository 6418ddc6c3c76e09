"""episode.py - one run of the agreement test from one seed: bursts of traffic, each followed by comparisons."""
from __future__ import annotations

import contextlib
import itertools
import random
import time
from collections import Counter

from agreement import arguments, copies, messages, state, steps, theme, traffic
from agreement.cache import Cache
from agreement.calls import Step
from agreement.log import Frame
from agreement.messages import Message
from agreement.reference import Reference
from agreement.stage import Stage
from agreement.state import Disagreement
from harness.resp import ConnectionLost
from harness.runner import Skipped
from harness.server import Server

CLIENTS = 4
STEPS_PER_BURST = 40              # Of each client. Bursts are short, because later writes cover the traces of a fault.
BURSTS_PER_ROUND = 15             # With short TTLs, each round ends with a comparison of all copies.
WIPING_BURSTS = 2                 # FLUSHALL is allowed only at the start of a round, so that the copies have something to copy.
EFFECTS_SHOWN = 30


class Episode:
    def __init__(self, mode: theme.Mode, seed: int, stack: contextlib.ExitStack) -> None:
        self.mode, self.seed, self.rng = mode, seed, random.Random(seed)
        self.counts: Counter[str] = Counter()
        self.serials = itertools.count()
        self.history: list[Frame] = []
        self.skipped: Skipped | None = None
        self.reference = None if mode.short_ttls else Reference(mode, self.counts, stack)
        self.stage = Stage(mode, stack)
        with self.stage.master.connect() as c:
            self.payloads = steps.make_payloads(c)

    def run(self, bursts: int) -> None:
        try:
            for number in range(bursts):
                chosen = theme.choose(self.mode, self.seed + number, number % BURSTS_PER_ROUND < WIPING_BURSTS, self.rng)
                self.burst(chosen)
                if self.mode.short_ttls and ((number + 1) % BURSTS_PER_ROUND == 0 or number + 1 == bursts):
                    self.compare_copies(chosen)
        except Disagreement as e:
            effects = [str(effect) for frame in self.history for effect in frame if set(effect.words[1:3]) & set(e.keys)]
            raise AssertionError(f"{e}\nThe last effects on these keys in the log:\n  " + "\n  ".join(effects[-EFFECTS_SHOWN:])) from e
        except (AssertionError, ConnectionLost, OSError) as e:
            raise AssertionError(f"{e}{self.stage.crash_reports()}") from e
        if self.stage.ended_servers():
            raise AssertionError(self.stage.crash_reports())
        if self.skipped:
            raise self.skipped

    # ---- A burst ----

    def prepare(self, chosen: theme.Theme) -> list[list[Step]]:
        """Returns the steps of each client. The observers have then read everything that came before the burst."""
        for server in [self.stage.master, *([self.reference.redis] if self.reference else [])]:
            with server.connect() as c:
                steps.load_scripts(c)
        self.stage.set_active_expiry(chosen.active_expiry)
        self.history += self.stage.log.frames()
        self.receive_messages()
        clients = [steps.Author(client, chosen, self.payloads, self.serials, self.rng).steps(STEPS_PER_BURST) for client in range(CLIENTS)]
        self.counts["commands"] += sum(len(step.leaves()) for step in itertools.chain(*clients))
        return clients

    def burst(self, chosen: theme.Theme) -> None:
        stage, clients = self.stage, self.prepare(chosen)
        sent = list(itertools.chain(*clients))
        keys = sorted({key for step in sent for call in step.leaves() for key in call.keys})
        with contextlib.closing(Cache(self.rng.choice((stage.master, stage.replica)), keys, self.rng)) as cache:
            with traffic.evicting(stage.master, self.rng), traffic.evicting(stage.replica, self.rng), cache.filling():
                traffic.send(stage.master, clients, chosen, self.rng)
            self.outlast_short_ttls()
            first, second, on_replica = self.receive_messages()
            frames = stage.log.frames()
            self.history += frames
            messages.check(sent, first, second, on_replica, self.mode)
            wanted = stage.read_master(chosen.tags)
            state.check_equal(wanted, stage.read_replica(chosen.tags), "The master and its replica")
            self.counts["cached values compared"] += cache.check()
        evicted = self.rng.choice((stage.master, stage.replica, stage.replica))  # The master should often keep changes in its log only.
        self.counts["orders compared after eviction"] += state.check_orders_after_eviction(evicted, wanted)
        if self.reference:
            self.reference.replay(clients, frames, first)
            self.reference.check_state(wanted, chosen.tags)

    def outlast_short_ttls(self) -> None:
        """Afterwards nothing expires any more, so servers can be read one after the other."""
        self.stage.set_active_expiry(True)
        if self.mode.short_ttls:
            time.sleep((arguments.SHORT_DEADLINE_MS_MAX + 2) / 1000)

    def receive_messages(self) -> list[list[Message]]:
        messages.publish_end(self.stage.master)
        return [subscriber.until_end() for subscriber in self.stage.subscribers]

    # ---- The end of a round ----

    def burst_with_crash(self, chosen: theme.Theme, victim: Server) -> None:
        """The victim is killed during the traffic. After its restart, master and replica must agree again."""
        stage, clients = self.stage, self.prepare(chosen)
        with stage.unobserved():
            traffic.send(stage.master, clients, chosen, self.rng, victim)
            stage.restart(victim)
        self.outlast_short_ttls()
        who = "the master" if victim is stage.master else "the replica"
        state.check_equal(stage.read_master(), stage.read_replica(), f"After kill -9 of {who} under load, the master and its replica")

    def compare_copies(self, chosen: theme.Theme) -> None:
        stage, wanted = self.stage, self.stage.read_master()
        state.check_counts(wanted, "The master")
        state.check_equal(wanted, stage.read_replica(), "The master and its replica")
        for comparison in self.rng.sample(copies.COMPARISONS, len(copies.COMPARISONS)):
            try:
                comparison(stage, wanted)
            except Skipped as e:  # The other comparisons are still worth running.
                self.skipped = e
        self.counts["keys compared in all copies"] += sum(aspect == "key" for aspect, _, _ in wanted)
        self.burst_with_crash(chosen, self.rng.choice((stage.master, stage.replica)))


def run(mode: theme.Mode, seed: int, bursts: int) -> Counter[str]:
    """Returns how much was sent and compared."""
    with contextlib.ExitStack() as stack:
        episode = Episode(mode, seed, stack)
        episode.run(bursts)
    return episode.counts
