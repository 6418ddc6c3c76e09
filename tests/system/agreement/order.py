"""order.py - finds the order of the steps in the log.

Each client writes a boundary before and after every step, so the log shows a window in which the step ran. Within its window:

- A marked step ran where its marker is.
- Only client 0 writes without a marker. A frame without a marker therefore belongs to the step of client 0 whose window it is in.
- A step without a frame changed nothing. It may have run anywhere in the window; replay.py looks for a place that explains its reply.
"""
from __future__ import annotations

from dataclasses import dataclass

from agreement.calls import Step
from agreement.log import Frame
from agreement.steps import MARKER_TTL_MS


@dataclass
class Boundary:
    client: int
    db: int
    closes: Step | None
    opens: Step | None


@dataclass
class Order:
    entries: list[Boundary | Step]                # The boundaries and the steps that have a frame, in the order of the log.
    logged: dict[str, Frame]                      # The effects of those steps, by label.


def find(frames: list[Frame], steps: list[Step]) -> Order:
    by_label = {step.label.encode(): step for step in steps}
    order = Order([], {})
    running: dict[int, Step | None] = {}
    for frame in frames:
        first = frame[0]
        if first.words[0] == b"SET" and first.words[1].startswith(b"boundary:"):
            client = int(first.words[1].partition(b":")[2])
            order.entries.append(Boundary(client, first.db, running.get(client), by_label.get(first.words[2])))
            running[client] = by_label.get(first.words[2])
            continue
        step = _owner(frame, by_label, running.get(0))
        if running.get(step.client) is not step:
            raise AssertionError(f"The log has '{first}' outside the time in which this step ran:\n{step}")
        if step.label not in order.logged:
            order.entries.append(step)
        elif order.entries[-1] is not step and not isinstance(order.entries[-1], Boundary):
            raise AssertionError(f"This step is not atomic in the log:\n{step}\nis interrupted by\n{order.entries[-1]}")
        order.logged.setdefault(step.label, []).extend(frame)
    return order


def _markers(frame: Frame) -> list[list[bytes]]:
    return [effect.words for effect in frame if effect.words[0] == b"SET" and effect.words[1].endswith(b"}marker")]


def _owner(frame: Frame, by_label: dict[bytes, Step], unmarked_writer: Step | None) -> Step:
    labels = [words[2] for words in _markers(frame)]
    labels += [effect.words[2].split()[0] for effect in frame if effect.words[0] in (b"PUBLISH", b"SPUBLISH")]
    if labels:
        return by_label[labels[0]]
    if unmarked_writer is None or not unmarked_writer.writes:
        raise AssertionError("The log has a frame without the marker of its transaction:\n" + "\n".join(map(str, frame)))
    return unmarked_writer


def check_clock(frames: list[Frame]) -> None:
    """Steps that write the same marker key hold the same lock. The one that gets the lock later must not see an earlier time."""
    latest: dict[bytes, tuple[int, bytes]] = {}
    for frame in frames:
        for _, key, label, _, deadline in _markers(frame):
            now = int(deadline) - MARKER_TTL_MS
            before, other = latest.get(key, (0, b""))
            if now < before:
                raise AssertionError(f"Step {label.decode()} ran after step {other.decode()}, but with a clock {before - now} ms earlier.")
            latest[key] = now, label
