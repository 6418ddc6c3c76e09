"""bounded.py - servers whose memory is watched, and keys that are larger than that memory.

By default maxmemory is 16 MB and a key has 64 MB: a server that held it once would exceed the bound.

CAIRN_MEMORY_LIMIT_MB=N is the long variant. Each server then runs in a memory cgroup of N MB (version 1; this needs root) with maxmemory
N/2, and a key has 10 N MB, or CAIRN_KEY_MB. CAIRN_SHOW_PEAKS=1 prints the memory that each step has used.
"""
import contextlib
import mmap
import os
import threading
import zlib
from collections.abc import Iterator, Sequence
from typing import Any

from harness.resp import Connection, encode
from harness.runner import equal, skip, true
from harness.server import Server, subject_is_redis

MB = 1 << 20
LIMIT = int(os.environ.get("CAIRN_MEMORY_LIMIT_MB", "0")) * MB
MAXMEMORY = LIMIT // 2 if LIMIT else 16 * MB
BOUND = MAXMEMORY * 5 // 4 + 40 * MB + (0 if LIMIT else 25 * MB)      # the margin is for busy machines, where eviction may be late
KEY_BYTES = int(os.environ.get("CAIRN_KEY_MB", "0")) * MB or 10 * LIMIT or 64 * MB
ELEMENT_BYTES = 4000
COUNT = KEY_BYTES // ELEMENT_BYTES
SECONDS = 3600 if LIMIT else 300


def element(i: int) -> bytes:
    """Elements sort as their numbers do."""
    return b"%010d" % i * (ELEMENT_BYTES // 10)


def anonymous_bytes(pid: int) -> int:
    """RssAnon of a process. It is read hundreds of times a second, and statm costs a fraction of what the file status does."""
    descriptor = os.open(f"/proc/{pid}/statm", os.O_RDONLY)
    try:
        _, resident, shared, *_ = os.read(descriptor, 256).split()
    finally:
        os.close(descriptor)
    return (int(resident) - int(shared)) * mmap.PAGESIZE


class Watched(Server):
    """
    A server whose anonymous memory is sampled. That is the memory which the kernel cannot take back, and so decides whether a container
    kills the process.
    """

    def __init__(self, **options: Any) -> None:
        if subject_is_redis():
            skip("Redis keeps all data in memory")
        super().__init__(**{"maxmemory": str(MAXMEMORY), "enable_debug_command": "yes", **options})
        self.peak = 0
        self.group = ""
        self.ended = threading.Event()
        self.sampler = threading.Thread(target=self.sample, daemon=True)
        self.sampler.start()

    def status(self, name: str) -> int:
        with open(f"/proc/{self.pid}/status") as f:
            return next((int(line.split()[1]) * 1024 for line in f if line.startswith(name + ":")), 0)

    def sample(self) -> None:
        while not self.ended.wait(0.005):
            with contextlib.suppress(OSError):
                if self.process is not None:
                    self.peak = max(self.peak, anonymous_bytes(self.pid))

    def command_line(self) -> list[str]:
        words: list[str] = super().command_line()
        if not LIMIT:
            return words
        with open("/proc/self/cgroup") as f:
            own = next(line for line in f if ":memory:" in line).strip().split(":")[2]
        self.group = f"/sys/fs/cgroup/memory{own}/cairn-test-{os.getpid()}-{self.port}"
        os.makedirs(self.group, exist_ok=True)
        with open(f"{self.group}/memory.limit_in_bytes", "w") as f:
            f.write(str(LIMIT))
        return ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', self.group, *words]

    def wait_ready(self, seconds: float = SECONDS) -> None:
        """Recovery redoes the commands of a test, so it may take as long as they may."""
        super().wait_ready(max(seconds, SECONDS))

    def check_peak(self, what: object) -> None:
        """Fails if the server has exceeded the bound since the last call."""
        peak, self.peak = self.peak, 0
        true(self.process.poll() is None, f"{what}: the server has ended")
        if os.environ.get("CAIRN_SHOW_PEAKS"):
            print(f"      {peak // MB:4} MB anonymous, {self.status('VmHWM') // MB:4} MB resident so far: {str(what)[:100]}", flush=True)
        true(peak <= BOUND, f"{what}: {peak // MB} MB of memory, which is more than {BOUND // MB} MB")

    def client(self) -> Connection:
        c: Connection = self.connect(timeout=SECONDS)
        return c

    def __exit__(self, *arguments: Any) -> None:
        self.ended.set()
        self.sampler.join()
        super().__exit__(*arguments)
        if self.group:
            os.rmdir(self.group)


def fill(c: Connection, kind: str, key: str, numbers: Sequence[int] = range(COUNT)) -> None:
    """A hash, list, set, zset or stream of element(i). The score of an element is i, its field is f<i> and its ID is <i + 1>-0."""
    for at in range(0, len(numbers), 100):
        part = numbers[at:at + 100]
        commands: dict[str, Any] = {
            "hash": lambda: [("HSET", key, *(w for i in part for w in (f"f{i}", element(i))))],
            "list": lambda: [("RPUSH", key, *map(element, part))],
            "set": lambda: [("SADD", key, *map(element, part))],
            "zset": lambda: [("ZADD", key, *(w for i in part for w in (i, element(i))))],
            "stream": lambda: [("XADD", key, f"{i + 1}-0", "f", element(i)) for i in part],
        }
        equal([reply for reply in c.pipeline(commands[kind]()) if reply[0] == "-"], [])


def elements_in(c: Connection, skip_bytes: int = 100) -> Iterator[bytes]:
    """Reads one reply without keeping it, and yields its strings that are longer than skip_bytes."""
    left = 1
    while left > 0:
        line = c.line()
        left -= 1
        true(line[:1] != b"-", line.decode("utf-8", "replace"))
        if line[:1] in b"*~%":
            left += max(int(line[1:]), 0) * (2 if line[:1] == b"%" else 1)
        elif line[:1] == b"$" and int(line[1:]) >= 0:
            value = c.exactly(int(line[1:]) + 2)[:-2]
            if len(value) > skip_bytes:
                yield value


def numbers_in(c: Connection) -> list[int]:
    """The numbers of the elements in the next reply, each of which must be intact."""
    numbers = []
    for value in elements_in(c):
        numbers.append(int(value[:10]))
        true(value == element(numbers[-1]), f"element {numbers[-1]} is damaged")
    return numbers


def ask(c: Connection, *words: Any) -> list[int]:
    c.send(*words)
    return numbers_in(c)


def checksum(c: Connection, *words: Any) -> tuple[int, int]:
    """The size and the CRC of a reply that is one string of any length."""
    c.send_raw(encode(words))
    line = c.line()
    true(line[:1] == b"$", f"{words}: {line!r}")
    size, crc = int(line[1:]), 0
    for at in range(0, size, MB):
        crc = zlib.crc32(c.exactly(min(MB, size - at)), crc)
    c.exactly(2)
    return size, crc
