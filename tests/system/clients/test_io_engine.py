"""What io-engine chooses, and turns of many clients on each engine: all that arrived is read at once, and answered at once."""
import contextlib
import os
import sys

from harness.resp import ConnectionLost, encode
from harness.runner import equal, skip, test, true
from harness.server import SUBJECT, Server, subject_is_redis, wait_until

ENGINES = ("epoll", "io_uring", "auto")
CLIENTS = 300           # more than one system call takes

# Under seccomp io_uring_setup fails with EPERM, as in a container; everything else is permitted.
FORBID = """import ctypes, os, struct, sys
rules = struct.pack("HBBI" * 4, 0x20, 0, 0, 0, 0x15, 0, 1, 425, 6, 0, 0, 0x50001, 6, 0, 0, 0x7fff0000)
rules = (ctypes.c_char * 32).from_buffer_copy(rules)
program = struct.pack("HxxxxxxP", 4, ctypes.addressof(rules))
libc = ctypes.CDLL(None, use_errno=True)
assert libc.prctl(38, 1, 0, 0, 0) == 0 and libc.prctl(22, 2, program, 0, 0) == 0, os.strerror(ctypes.get_errno())
os.execv(sys.argv[1], sys.argv[1:])
"""


def rings(server):
    """How many the process has open."""
    folder, count = f"/proc/{server.pid}/fd", 0
    for name in os.listdir(folder):
        with contextlib.suppress(FileNotFoundError):          # closed since it was listed
            count += os.readlink(os.path.join(folder, name)) == "anon_inode:[io_uring]"
    return count


@test("io-engine chooses; where the system forbids io_uring a server says so once and serves with epoll")
def _():
    if subject_is_redis():
        skip("io-engine is Cairn's own")
    for engine, wanted in (("epoll", 0), ("io_uring", 2), ("auto", 2)):
        with Server(io_engine=engine, workers="2") as server:
            if wanted and "io_uring is not available" in server.log_tail():
                skip("this system has no io_uring")
            equal(rings(server), wanted, engine)
    for engine in ("io_uring", "auto"):
        with Server(binary=sys.executable, arguments=["-c", FORBID, SUBJECT], io_engine=engine, workers="2") as server:
            equal(rings(server), 0, engine)
            with server.connect() as one, server.connect() as other:
                server.in_one_turn([one, other], [encode(("PING",))] * 2)
                equal([c.read() for c in (one, other)], [("+", b"PONG")] * 2)
            with open(server.log_path, errors="replace") as f:
                equal(f.read().count("io_uring is not available"), 1, "lines about it")


@test("hundreds of clients of one turn get their own replies, however much each sends and asks for")
def _():
    for engine in ENGINES:
        with Server(io_engine=engine, workers="1") as server:
            connections = [server.connect() for _ in range(CLIENTS)]
            for turn in range(3):
                texts = [f"{turn}:{i}:".encode() + b"x" * (i * i * (turn + 1) % 40000) for i in range(CLIENTS)]
                counts = [1 + i % 7 for i in range(CLIENTS)]
                # Some requests come in two pieces, the second one with the next turn.
                whole = [encode(("ECHO", text)) * count for text, count in zip(texts, counts)]
                cuts = [len(data) - (5 if i % 10 == 3 else 0) for i, data in enumerate(whole)]
                server.in_one_turn(connections, [data[:cut] for data, cut in zip(whole, cuts)])
                server.in_one_turn(connections, [data[cut:] for data, cut in zip(whole, cuts)])
                for i, c in enumerate(connections):
                    equal([c.read() for _ in range(counts[i])], [("$", texts[i])] * counts[i], f"{engine}, turn {turn}, client {i}")
            for c in connections:
                c.close()


@test("one client of a turn kills others, one publishes to them, one pauses them, and one does not read")
def _():
    for engine in ENGINES:
        with Server(io_engine=engine, workers="1") as server:
            connections = [server.connect(protocol=3) for _ in range(60)]
            names = [c.must("CLIENT", "ID") for c in connections]
            connections[0].must("SET", "large", "v" * 20_000_000)
            for c in connections[40:]:
                c.must("SUBSCRIBE", "news")
            requests = [encode(("INCR", "count"))] * 60
            requests[5] = encode(("CLIENT", "KILL", "ID", *names[10:20]))
            requests[6] = encode(("PUBLISH", "news", "hello"))
            requests[7] = encode(("GET", "large"))
            requests[8] = encode(("CLIENT", "PAUSE", "100", "WRITE"))
            server.in_one_turn(connections, requests)
            equal(connections[5].read(), (":", 10), engine)
            equal(connections[6].read(), (":", 20), engine)
            equal(connections[8].read(), ("+", b"OK"), engine)
            counted = 0
            for i, c in enumerate(connections):
                if i in (5, 6, 7, 8):
                    continue
                try:
                    replies = [c.read() for _ in range(2 if i >= 40 else 1)]
                    true(any(kind == ":" for kind, _ in replies), f"{engine}, client {i}: {replies}")
                    true(i < 40 or any(kind == ">" for kind, _ in replies), f"{engine}, client {i}: {replies}")
                    counted += 1
                except ConnectionLost:
                    true(10 <= i < 20, f"{engine}: client {i} was closed")
            equal(connections[7].read(), ("$", b"v" * 20_000_000), engine)
            done = int(connections[0].must("GET", "count"))
            true(counted <= done <= 56, f"{engine}: {done} were counted, {counted} replied")
            wait_until(lambda: len(connections[0].must("CLIENT", "LIST").splitlines()) == 50, 10, "those that were killed are gone")
            for c in connections:
                c.close()
