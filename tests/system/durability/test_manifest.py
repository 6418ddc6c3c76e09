"""RocksDB's list of its files. Neither damage to it nor a failed write of it may get a data file deleted."""
import contextlib
import itertools
import struct
from pathlib import Path
from typing import Iterator

from harness.library import shared_library
from harness.resp import ConnectionLost
from harness.runner import equal, skip, test, true
from harness.server import DidNotStart, Server, subject_is_redis, temporary_folder, wait_until
from harness.snapshots import Repository, need_tool

HEADER = struct.Struct("<IHB")      # of a record: checksum, size, type
KEYS = ["first", "second"]
MANIFEST_BYTES_MAX = 16 << 20       # beyond this size, the next change begins a new manifest


@contextlib.contextmanager
def filled_server(env: dict[str, str] | None = None) -> Iterator[Server]:
    """Each key is in a file of its own."""
    if subject_is_redis():
        skip("Redis has no manifest")
    with Server(env=env or {}, enable_debug_command="yes") as server:
        with server.connect() as c:
            for key in KEYS:
                c.must("SET", key, key)
                c.must("DEBUG", "DRAIN")
        yield server


def start_and_check(server: Server) -> None:
    with server.start().connect() as c:
        equal(c.must("MGET", *KEYS), [key.encode() for key in KEYS])


def compact(server: Server) -> None:
    with server.connect() as c:
        c.command("COMPACT")
    wait_until(lambda: server.info("persistence")["compaction_in_progress"] == "0", 60, "the compaction has ended")


def manifest_of(server: Server) -> Path:
    store = Path(server.folder, "store")
    return store / (store / "CURRENT").read_text().strip()


def record_offsets(manifest: bytes) -> list[int]:
    offsets = [0]
    while offsets[-1] < len(manifest):
        offsets.append(offsets[-1] + HEADER.size + HEADER.unpack_from(manifest, offsets[-1])[1])
    return offsets[:-1]


def patched(content: bytes, at: int, new: bytes) -> bytes:
    return content[:at] + new + content[at + len(new):]


def check_refusal(server: Server, cause: str) -> None:
    """The server is started twice, as a supervisor would do."""
    store = Path(server.folder, "store")
    files = sorted(store.glob("*.sst"))
    for _ in range(2):
        with contextlib.suppress(DidNotStart):
            server.start()
        equal(sorted(store.glob("*.sst")), files, "the data files")
        equal(server.process.poll(), 1, "the exit status")
    true(cause in server.log_tail(2), server.log_tail())


@test("a store without a usable CURRENT file is refused, and has all its data when that file is back")
def _() -> None:
    with filled_server() as server:
        equal(server.stop(), 0)
        current, name = Path(server.folder, "store", "CURRENT"), manifest_of(server).name
        current.unlink()
        check_refusal(server, "CURRENT is missing")
        for text in ("", name, name + "\r\n", "\ufeff" + name + "\n"):
            current.write_bytes(text.encode())
            check_refusal(server, "must contain the name of the MANIFEST file")
        current.write_text(name + "\n")
        start_and_check(server)


@test("a manifest with a damaged record header is refused before any file is deleted", seconds=240)
def _() -> None:
    with filled_server() as server:
        equal(server.stop(), 0)
        manifest = manifest_of(server)
        good = manifest.read_bytes()
        last = record_offsets(good)[-4:]
        too_long = [patched(good, at + 5, b"\x70") for at in last]
        wrong_type = [patched(good, at + 6, b"\x05") for at in last]
        zeroed = [patched(good, at, bytes(HEADER.size)) for at in last[:-1]]
        for content in too_long + wrong_type + zeroed:
            manifest.write_bytes(content)
            check_refusal(server, manifest.name + " has a damaged record")
        manifest.write_bytes(good)
        start_and_check(server)


@test("a manifest whose last write was cut short by a crash is accepted")
def _() -> None:
    with filled_server() as server:
        for torn_bytes, zeros in ((3, 0), (HEADER.size, 0), (HEADER.size + 1, 0), (0, 40000)):
            equal(server.stop(), 0)
            good = manifest_of(server).read_bytes()
            manifest_of(server).write_bytes(good + good[record_offsets(good)[-1]:][:torn_bytes] + bytes(zeros))
            start_and_check(server)


@test("a backup fails if a record header of the node's manifest is damaged")
def _() -> None:
    need_tool()
    with filled_server() as server:
        manifest = manifest_of(server)
        with manifest.open("r+b") as f:
            f.seek(record_offsets(f.read())[-2] + 5)
            f.write(b"\x70")
        text = Repository().backup(server, status=1)
        true(manifest.name in text, text)


@test("a node starts with all its data whichever sync of its manifest has failed", seconds=300)
def _() -> None:
    trigger = Path(temporary_folder(), "trigger")
    env = {"LD_PRELOAD": shared_library("manifest_sync"), "MANIFEST_SYNC_FILE": str(trigger)}
    keys, value = [f"key{i}" for i in range(20000)], b"x" * 500     # more than 8 MB are written as a file
    for sync in itertools.count(1):
        with filled_server(env) as server:
            trigger.write_bytes(bytes(sync))
            right_counts = [0, len(keys)]                           # until the write is acknowledged
            with contextlib.suppress(ConnectionLost, ConnectionError), server.connect() as c:
                c.must("MSET", *(word for key in keys for word in (key, value)))
                right_counts = [len(keys)]
                c.command("DEBUG", "DRAIN")
                compact(server)
            server.stop()
            if trigger.exists():
                true(sync > 3, "the ingest and the compaction did not sync the manifest")
                return
            start_and_check(server)
            with server.connect() as c:
                true(c.must("MGET", *keys).count(value) in right_counts, f"keys were lost when sync {sync} failed")


def add_switch_test(step: str) -> None:
    @test(f"a node starts with all its data after the {step} of a switch to a new manifest has failed", seconds=300)
    def _() -> None:
        trigger = Path(temporary_folder(), "trigger")
        with filled_server({"LD_PRELOAD": shared_library("manifest_switch"), f"SWITCH_{step.upper()}_FILE": str(trigger)}) as server:
            with server.connect() as c:
                c.must("SET", "{06S}" + "k" * MANIFEST_BYTES_MAX, 1)     # the first key of a file is in the manifest, and this is slot 0
                c.must("DEBUG", "DRAIN")
            trigger.touch()
            with contextlib.suppress(ConnectionLost, ConnectionError), server.connect() as c:
                compact(server)
                if trigger.exists():                                     # an automatic compaction had left nothing to do
                    c.pipeline([("SET", "third", 1), ("DEBUG", "DRAIN")])
            true(not trigger.exists(), "RocksDB has not switched to a new manifest")
            server.kill()
            start_and_check(server)


add_switch_test("rename")
add_switch_test("sync")
