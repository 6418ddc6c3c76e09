"""lanes.py - runs tests in processes side by side: most of a system test is waiting for node timeouts.

A lane is a forked process with ports of its own; it takes one test after the other and keeps what a group shares (a pair of
servers) between them. A lane that dies costs the test it was at, and another one takes its place. The longest tests go first;
tests that measure time ("alone") come last, one after the other, while nothing else runs.

The number of busy lanes follows the load of the processors (Admission), so that many tests wait at once, but only a few compute at once.
"""
import contextlib
import ctypes
import gc
import io
import json
import os
import select
import signal
import socket
import sys
import time

from harness import costs, processors

PORTS_MIN = 25          # of one lane: six nodes, what they are compared with, and some that others took
PORTS_USUAL = 50        # of one lane unless CAIRN_LANES asks for more lanes; a stopped node's port is then not reused so soon
LANES_MAX = 12
LOOK_SECONDS = 0.25
SPARE_CORES_MIN = 0.25  # with less spare time than this, the processors count as busy

PR_SET_PDEATHSIG = 1
M_TRIM_THRESHOLD, M_MMAP_THRESHOLD = -1, -3


class Admission:
    """
    Decides how many tests may run at once. The limit rises by one after each period in which the processors had spare time. After any other
    period it falls by one, so that the next test that ends is not replaced.
    """

    def __init__(self, least, most):
        self.least, self.most, self.limit = least, most, least
        self.looked, self.usage = time.monotonic(), processors.usage()

    def adjust(self, running, spare_cores):
        wanted = running + 1 if spare_cores >= SPARE_CORES_MIN else min(self.limit, running) - 1
        self.limit = max(self.least, min(wanted, self.most))

    def look(self, running):
        now = time.monotonic()
        if self.least < self.most and now - self.looked >= LOOK_SECONDS:
            usage = processors.usage()
            self.adjust(running, usage.spare_seconds_since(self.usage) / (now - self.looked))
            self.looked, self.usage = now, usage


def _admission_for(test_count, ports):
    """CAIRN_LANES fixes the number of lanes. Otherwise the ports and the memory bound it, at a gigabyte for each lane."""
    port_count = ports[1] - ports[0] + 1
    fixed = int(os.environ.get("CAIRN_LANES") or 0)
    least = max(1, min(fixed or min(len(os.sched_getaffinity(0)) + 1, 4), test_count, port_count // PORTS_MIN))
    gigabytes = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 30
    return Admission(least, least if fixed else max(least, min(LANES_MAX, test_count, port_count // PORTS_USUAL, gigabytes)))


class Lane:
    def __init__(self, number, count, others, tests, run_one, use_ports):
        self.number = number
        self.busy = None
        self.has_servers = False        # its last test has left servers for the next test of the group
        self.group = None
        self.socket, theirs = socket.socketpair()
        self.answers = self.socket.makefile("r")
        sys.stdout.flush()
        parent = os.getpid()
        self.pid = os.fork()
        if self.pid == 0:
            ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
            signal.signal(signal.SIGTERM, _told_to_end)
            if os.getppid() != parent:
                sys.exit(143)
            for lane in [self, *others]:
                lane.close()
            use_ports(number, count)
            _serve(theirs, tests, run_one)
            sys.exit(0)         # what atexit cleans up, it does here
        theirs.close()

    def give(self, index, group):
        self.busy, self.group = index, group
        self.socket.sendall(b"%d\n" % index)

    def take(self):
        """What became of the test: (result, detail, cost, what it printed); None when the lane died."""
        self.busy = None
        line = self.answers.readline()
        if not line.endswith("\n"):
            return None
        result, detail, cost, printed, self.has_servers = json.loads(line)
        return result, detail, costs.Cost(*cost), printed

    def close(self):
        self.answers.close()
        self.socket.close()

    def end(self):
        self.close()
        os.waitpid(self.pid, 0)


def _told_to_end(_signal, _frame):
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    sys.exit(143)


def _serve(asked, tests, run_one):
    for line in asked.makefile("r"):
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            answer = run_one(tests[int(line)])
        gc.collect()            # this closes the sockets that the test has dropped
        asked.sendall(json.dumps([*answer, printed.getvalue(), costs.has_children()]).encode() + b"\n")


def _run_queue(queue, admission, tests, run_one, use_ports, report):
    lanes = {}

    def busy():
        return {lane.socket: lane for lane in lanes.values() if lane.busy is not None}

    while queue or busy():
        for lane in list(lanes.values()):
            if lane.busy is None and lane.has_servers and (not queue or tests[queue[0]].group != lane.group):
                lanes.pop(lane.number).end()        # this ends the servers, which would take ports and time until the end of the run
        if queue and len(busy()) < admission.limit:
            number = next(n for n in range(admission.most) if n not in lanes or lanes[n].busy is None)
            if number not in lanes:
                lanes[number] = Lane(number, admission.most, lanes.values(), tests, run_one, use_ports)
            index = queue.pop(0)
            lanes[number].give(index, tests[index].group)
            continue
        waiting = busy()
        for ready in select.select(list(waiting), [], [], LOOK_SECONDS)[0]:
            lane = waiting[ready]
            test = tests[lane.busy]
            answer = lane.take()
            if answer is None:
                lanes.pop(lane.number).end()
                answer = ("failed", "the process of the test ended in the middle of it", costs.Cost(), "")
            report(test, *answer)
        admission.look(len(waiting))
    for lane in lanes.values():
        lane.end()


def _tune_memory():
    """Tests allocate long replies and drop them soon. With the defaults, garbage collections and page faults cost more than the parsing."""
    gc.freeze()
    gc.set_threshold(2_000_000)
    ctypes.CDLL(None).mallopt(M_MMAP_THRESHOLD, 32 << 20)
    ctypes.CDLL(None).mallopt(M_TRIM_THRESHOLD, 64 << 20)


def run(tests, ports, run_one, use_ports, report):
    """report(test, result, detail, cost, printed) in the order in which tests end."""
    _tune_memory()
    together = sorted((i for i, t in enumerate(tests) if not t.alone), key=lambda i: -tests[i].seconds)
    _run_queue(together, _admission_for(len(together), ports), tests, run_one, use_ports, report)
    _run_queue([i for i, t in enumerate(tests) if t.alone], Admission(1, 1), tests, run_one, use_ports, report)
