"""traffic.py - sends the steps of several clients at the same time, while keys are evicted from memory."""
from __future__ import annotations

import contextlib
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, Iterator

from agreement.calls import Step
from agreement.theme import Mode, Theme
from harness.resp import ConnectionLost, encode, to_bytes
from harness.server import Server

BATCH_STEPS_MAX = 8
REPLY_TIMEOUT_S = 120


def protocol_of(client: int) -> int:
    return 2 + client % 2


def boundary(client: int, label: str) -> list[bytes]:
    """The write that a client makes before each step (with its label) and after each batch (with none), if the order is needed."""
    return [b"SET", b"boundary:%d" % client, label.encode()]


def _batches(steps: list[Step], mode: Mode, rng: random.Random) -> Iterator[tuple[bytes, list[Step | None]]]:
    """Pipelines: their bytes, and for each reply the step that it ends."""
    at = 0
    while at < len(steps):
        batch = steps[at:at + rng.randrange(1, BATCH_STEPS_MAX + 1)]
        at += len(batch)
        requests: list[list[bytes]] = []
        owners: list[Step | None] = []
        for step in batch:
            requests += [] if mode.cluster else [[b"SELECT", to_bytes(step.db)]]
            requests += [] if mode.short_ttls else [boundary(step.client, step.label)]
            requests += step.requests()
            owners += [None] * (len(requests) - len(owners) - 1) + [step]
        if not mode.short_ttls:
            requests.append(boundary(batch[0].client, ""))
            owners.append(None)
        yield b"".join(map(encode, requests)), owners


def send(master: Server, clients: list[list[Step]], theme: Theme, rng: random.Random, victim: Server | None = None) -> None:
    """Sends each list of steps on a connection of its own and stores the replies in the steps. The victim is killed midway."""
    batches = [list(_batches(steps, theme.mode, rng)) for steps in clients]      # They are encoded first, so that the clients overlap more.
    pauses = [[rng.randint(0, theme.pause_ms) / 1000 for _ in of_client] for of_client in batches]
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(master.connect(protocol_of(n), REPLY_TIMEOUT_S)) for n in range(len(clients))]

        def run(client: int) -> None:
            for number, (data, owners) in enumerate(batches[client]):
                time.sleep(pauses[client][number])
                connections[client].send_raw(data)
                if victim and client == 0 and number == len(batches[0]) // 2:
                    victim.kill()
                for step in owners:
                    reply = connections[client].read()
                    if step:
                        step.reply = reply

        with ThreadPoolExecutor(len(clients)) as threads, contextlib.suppress(*[ConnectionLost] * (victim is master)):
            list(threads.map(run, range(len(clients))))


@contextlib.contextmanager
def repeating(action: Callable[[], None], pause_s: float) -> Iterator[None]:
    """Repeats the action on another thread while the block runs, and raises what the action raised."""
    done = threading.Event()

    def loop() -> None:
        action()
        while not done.wait(pause_s):
            action()

    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(loop)
        try:
            yield
        finally:
            done.set()
        running.result()


@contextlib.contextmanager
def evicting(server: Server, rng: random.Random) -> Iterator[None]:
    """Moves the keys to the store and out of memory again and again. How often that happens differs from call to call."""
    with server.connect(timeout=REPLY_TIMEOUT_S) as c:
        def evict() -> None:
            c.must("DEBUG", "DRAIN")
            c.must("DEBUG", "EVICT")

        with repeating(evict, rng.choice((0.001, 0.01, 0.1, 3600))):
            yield
