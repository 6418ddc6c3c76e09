"""consuming.py - a stream in a cluster with one who adds and a group that consumes, and what must hold whatever the nodes go through.

With `replicas` each step counts only when WAIT said that so many replicas have it. Then any single node may fail:

(1) What was added is consumed.
(2) What was acknowledged is never delivered again.
(3) What is pending of one consumer is not delivered to another.

An entry is consumed twice only if nobody knows whether its acknowledgement was done.
"""
import threading
import time
from collections import Counter

from harness.resp import ConnectionLost, plain
from harness.runner import equal, true
from harness.server import wait_until

SOON = ("CLUSTERDOWN", "NOREPLICAS", "LOADING", "TRYAGAIN", "READONLY", "MASTERDOWN", "UNBLOCKED")


class Unsure(Exception):
    """It may have been done, or not, or may be lost with the node that did it."""


class Client(threading.Thread):
    """One connection at a time, to whoever has the slot."""

    def __init__(self, group):
        super().__init__(daemon=True)
        self.group, self.port, self.connection, self.trouble = group, group.cluster.nodes[0].port, None, None

    def run(self):
        try:
            while not self.group.over.is_set():
                try:
                    self.step()
                except Unsure:
                    self.unsure()
        except Exception as e:                                               # noqa: BLE001: the test tells it
            self.trouble = e
        finally:
            self.close()

    def close(self):
        if self.connection is not None:
            self.connection.close()
            self.connection = None

    def go(self, port):
        self.close()
        self.port = port

    def ask(self, *words):
        """The reply, once the right node gave one and the replicas have what it did."""
        nodes, asking = self.group.cluster.nodes, False
        while not self.group.over.is_set():
            try:
                if self.connection is None:
                    self.connection = next(n for n in nodes if n.port == self.port).connect(timeout=10)
            except (OSError, ConnectionLost):
                self.next_node()
                continue
            try:
                if asking:
                    self.connection.must("ASKING")
                kind, value = self.connection.command(*words)
                if kind != "-":
                    if self.group.replicas and self.connection.must("WAIT", self.group.replicas, 1500) < self.group.replicas:
                        raise Unsure
                    return plain((kind, value))
            except (OSError, ConnectionLost):
                self.next_node()
                raise Unsure from None
            text = value.decode()
            asking = text.startswith("ASK ")
            if text.startswith(("MOVED", "ASK ")):
                self.go(int(text.rsplit(":", 1)[1]))
            elif text.startswith(SOON):
                time.sleep(0.02)
            else:
                raise AssertionError(f"{words}: {text}")
        raise Unsure

    def next_node(self):
        ports = [n.port for n in self.group.cluster.nodes]
        self.go(ports[(ports.index(self.port) + 1) % len(ports)])
        time.sleep(0.02)

    def unsure(self):
        pass


class Producer(Client):
    def __init__(self, group):
        super().__init__(group)
        self.number, self.added = 0, set()                                   # added: numbers of which it is known

    def step(self):
        if self.group.enough.is_set():
            time.sleep(0.01)
            return
        self.number += 1
        self.ask("XADD", self.group.key, "*", "number", self.number)
        self.added.add(self.number)


class Consumer(Client):
    """Looks for what is left of an earlier connection first, as a program does that starts anew."""

    def __init__(self, group, name):
        super().__init__(group)
        self.name, self.history = name, True

    def unsure(self):
        self.history = True

    def step(self):
        group = self.group
        found = self.ask("XREADGROUP", "GROUP", "g", self.name, "COUNT", 5, "BLOCK", 50, "STREAMS", group.key,
                         "0" if self.history else ">")
        entries = found[0][1] if found else []
        self.history = self.history and bool(entries)
        for entry, fields in entries:
            true(entry not in group.acknowledged, f"{entry} was acknowledged, and is delivered again to {self.name}")
            group.consumed[entry] += 1
            group.numbers.add(int(fields[1]))
            try:
                self.ask("XACK", group.key, "g", entry)
            except Unsure:
                group.unknown.add(entry)
                raise
            group.acknowledged.add(entry)


class Group:
    def __init__(self, cluster, key, consumers=3, replicas=0):
        self.cluster, self.key, self.replicas = cluster, key, replicas
        self.enough, self.over = threading.Event(), threading.Event()        # no more is added; everybody goes home
        self.consumed, self.numbers, self.acknowledged, self.unknown = Counter(), set(), set(), set()
        self.producer = Producer(self)
        self.clients = [self.producer] + [Consumer(self, f"consumer {i}") for i in range(consumers)]

    def __enter__(self):
        self.producer.ask("XGROUP", "CREATE", self.key, "g", "0", "MKSTREAM")
        for c in self.clients:
            c.start()
        self.more()
        return self

    def __exit__(self, *_):
        self.over.set()

    def healthy(self):
        for c in self.clients:
            if c.trouble is not None:
                raise c.trouble
        return True

    def more(self, count=50):
        """Until so many more entries were acknowledged."""
        goal = len(self.acknowledged) + count
        wait_until(lambda: self.healthy() and len(self.acknowledged) >= goal, 60, "the group consumes")

    def check(self):
        """The end: everything is consumed, and as often as it may be."""
        self.enough.set()
        wait_until(lambda: self.healthy() and self.producer.added <= self.numbers, 60, "all that was added is consumed")
        asker = Client(self)
        wait_until(lambda: self.healthy() and asker.ask("XPENDING", self.key, "g")[0] == 0, 60, "nothing is pending")
        group = asker.ask("XINFO", "GROUPS", self.key)[0]
        entries = asker.ask("XRANGE", self.key, "-", "+")
        self.over.set()
        for c in self.clients:
            c.join(30)
        self.healthy()
        asker.close()
        there = {int(fields[1]) for _, fields in entries}
        equal(sorted(self.producer.added - there), [], "added and lost")
        equal(group[group.index(b"last-delivered-id") + 1], entries[-1][0], "the last that was delivered")
        twice = {e: n for e, n in self.consumed.items() if n > 1 and e not in self.unknown}
        equal(twice, {}, "consumed more than once")
        print(f"      {len(entries)} entries, {len(self.unknown)} acknowledgements of which nobody knows")
