"""confined.py - servers in memory cgroups that take turns under bench/load, for bench/cold and bench/shapes."""
import argparse
import contextlib
import os
import statistics
import subprocess
import sys
import time
from typing import Iterator

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(ROOT, "tests", "system"))
from harness.server import Server  # noqa: E402

PROGRAMS = os.path.join(ROOT, "build", "release", "bench")
REST_SECONDS_MAX = 300
QUIET_SECONDS = 4                                             # a compaction can wait for the disk for a second or two
HEADING = f"{'':39} requests/s   p50 ms   p99 ms p99.9 ms  CPU us  read kB written kB  ratio"
Figures = dict[str, float]


@contextlib.contextmanager
def memory_cgroup(name: str, megabytes: int) -> Iterator[str]:
    """Yields the file to which a process writes its id to join."""
    version2 = os.path.exists("/sys/fs/cgroup/cgroup.controllers")
    parent = "/sys/fs/cgroup"
    if not version2:                                          # below our own, so that its limits still hold
        with open("/proc/self/cgroup") as f:
            parent += "/memory" + next(line.strip().split(":")[2] for line in f if line.split(":")[1] == "memory")
    folder = os.path.join(parent, f"cairn-bench-{os.getpid()}-{name}")
    os.mkdir(folder)
    try:
        with open(os.path.join(folder, "memory.max" if version2 else "memory.limit_in_bytes"), "w") as f:
            f.write(str(megabytes << 20))
        yield os.path.join(folder, "cgroup.procs")
    finally:
        os.rmdir(folder)


class Confined(Server):
    """A Cairn in a cgroup."""

    def __init__(self, procs: str, megabytes: int, binary: str | None = None) -> None:
        super().__init__(binary=binary, workers=None)
        self.procs, self.megabytes = procs, megabytes
        self.counted: Figures = {}

    def words(self) -> list[str]:
        return list(super().command_line())

    def command_line(self) -> list[str]:
        return ["/bin/sh", "-c", 'echo $$ > "$0" && exec "$@"', self.procs, *self.words()]

    def usage(self) -> Figures:
        with open(f"/proc/{self.pid}/io") as f:
            io = dict(line.split(": ") for line in f)
        return {"cpu_us": self.cpu_seconds() * 1e6, "read_kb": int(io["read_bytes"]) / 1000, "written_kb": int(io["write_bytes"]) / 1000}

    def rest(self) -> Figures:
        """Its usage so far, as soon as that has not grown for QUIET_SECONDS."""
        last, quiet = self.usage(), 0
        for _ in range(REST_SECONDS_MAX):
            time.sleep(1)
            last, before = self.usage(), last
            quiet = quiet + 1 if last["cpu_us"] - before["cpu_us"] < 60_000 else 0
            if quiet == QUIET_SECONDS:
                return last
        sys.exit(f"{self.binary} is still busy {REST_SECONDS_MAX} seconds after its last request")

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        self.resume()
        try:
            yield
        finally:
            self.pause()

    def start_anew(self) -> None:
        with self.running():
            self.restart()
        self.counted = {}

    def new_usage(self) -> Figures:
        """Lets it finish its background work, and returns what it has used since the last call."""
        with self.running():
            before, self.counted = self.counted, self.rest()
        return {what: used - before.get(what, 0) for what, used in self.counted.items()}


class Kvrocks(Confined):
    blobs = False

    def words(self) -> list[str]:
        settings = {"bind": "127.0.0.1", "port": self.port, "dir": self.folder, "workers": 2, "rocksdb.compression": "lz4",
                    "rocksdb.block_cache_size": self.megabytes // 4, "rocksdb.write_buffer_size": self.megabytes // 16,
                    "rocksdb.target_file_size_base": self.megabytes // 8, "rocksdb.enable_blob_files": "yes" if self.blobs else "no"}
        path = os.path.join(self.folder, "kvrocks.conf")
        with open(path, "w") as f:
            f.writelines(f"{name} {value}\n" for name, value in settings.items())
        return [self.binary, "-c", path]


def run(program: str, *words: object) -> Figures:
    done = subprocess.run([os.path.join(PROGRAMS, program), *map(str, words)], stdout=subprocess.PIPE, text=True, check=True)
    return {name: float(value) for name, value in (word.split("=") for word in done.stdout.split())}


def row(workload: str, server: str, f: Figures, ratio: str = "") -> None:
    latencies = " ".join(f"{f[name] / 1000:8.2f}" for name in ("p50_us", "p99_us", "p999_us"))
    costs = f"{f['cpu_us']:7.1f} {f['read_kb']:8.2f} {f['written_kb']:10.2f}"
    print(f"{workload:30} {server:8} {f['rate']:10,.0f} {latencies} {costs} {ratio:>6}", flush=True)


def take_turns(servers: dict[str, Confined], words: list[object], seed: int, *, keys: int, seconds: int,
               count: int, loads: bool) -> dict[str, Figures]:
    """Runs one workload in `count` turns. It lasts for `seconds`, or makes one request for each key if it `loads` the data.

    The rate is that of all turns together, and each latency is the median of the turns.
    """
    turns: dict[str, list[Figures]] = {name: [] for name in servers}
    for turn in range(count):
        first, end = (keys * part // count for part in (turn, turn + 1))
        loading = ["-f", first, "-n", end - first]
        amount = loading if loads else ["-s", max(1, seconds // count)]
        for name in sorted(servers, reverse=turn % 2 == 1):
            with servers[name].running():
                turns[name].append(run("load", "-p", servers[name].port, "-S", seed * 1000 + turn, *amount, *words))
    results = {}
    for name, figures in turns.items():
        requests = sum(f["requests"] for f in figures)
        results[name] = {what: statistics.median(f[what] for f in figures) for what in figures[0]}
        results[name] |= {"requests": requests, "rate": requests / sum(f["seconds"] for f in figures)}
        results[name] |= {what: used / requests for what, used in servers[name].new_usage().items()}
    return results


def parse_options(parser: argparse.ArgumentParser) -> argparse.Namespace:
    """Adds the options that choose the servers and their turns, and parses the command line."""
    parser.add_argument("--scale", type=float, default=1, help="multiplies the keys, the memory and the caches")
    parser.add_argument("--seconds", type=int, default=30, help="of each workload on each server, in all turns together")
    parser.add_argument("--turns", type=int, default=5, help="the number of turns that each server gets in each workload")
    parser.add_argument("--servers", nargs="+", choices=["Cairn", "Kvrocks"], default=["Cairn", "Kvrocks"])
    parser.add_argument("--earlier", metavar="FILE", help="the cairn-server of an earlier version, which takes turns with the others")
    options = parser.parse_args()
    if options.earlier:
        options.servers.append("Earlier")
    if "Kvrocks" in options.servers and "KVROCKS" not in os.environ:
        parser.error("set KVROCKS to the kvrocks program (conda-forge has it), or use --servers Cairn")
    if os.geteuid() != 0:
        parser.error("a memory cgroup needs root")
    return options


@contextlib.contextmanager
def confined_servers(options: argparse.Namespace, megabytes: int, blobs: bool = False) -> Iterator[dict[str, Confined]]:
    """Starts the chosen servers, and yields them stopped. With `blobs`, Kvrocks keeps long values in blob files."""
    with contextlib.ExitStack() as stack:
        servers: dict[str, Confined] = {}
        for name in options.servers:
            procs = stack.enter_context(memory_cgroup(name, megabytes))
            program = {"Cairn": None, "Earlier": options.earlier, "Kvrocks": os.environ.get("KVROCKS")}[name]
            if program and os.sep in program:                 # the server starts in its own folder
                program = os.path.abspath(program)
            server = (Kvrocks if name == "Kvrocks" else Confined)(procs, megabytes, program)
            if isinstance(server, Kvrocks):
                server.blobs = blobs
            servers[name] = stack.enter_context(server)
            server.new_usage()
        yield servers


def print_ratios(results: dict[str, dict[str, Figures]]) -> None:
    print()
    for workload, theirs in results.get("Kvrocks", {}).items():
        for name in ("Cairn", "Earlier"):
            if ours := results.get(name, {}).get(workload):
                row(workload, name, ours, f"{ours['rate'] / theirs['rate']:.2f}")
        row(workload, "Kvrocks", theirs)
