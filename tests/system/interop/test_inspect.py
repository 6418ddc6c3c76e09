"""cairn-snapshot inspect, and how import and export treat what only Redis or Valkey supports."""
import os
import shutil
import subprocess

from harness import dump, samples
from harness.cluster import Cluster
from harness.peers import program, redis8, valkey9
from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, free_port, redis, temporary_folder, wait_until
from harness.snapshots import TOOL, Repository, need_tool


def tool(*words: object, status: int) -> list[str]:
    need_tool()
    done = subprocess.run([TOOL, *map(str, words)], capture_output=True, text=True, timeout=200)
    equal(done.returncode, status, done.stdout + done.stderr)
    return (done.stdout + done.stderr).splitlines()


def found(lines: list[str], kind: str) -> list[str]:
    return sorted(line.removeprefix(f"{kind}: ") for line in lines if line.startswith(f"{kind}: "))


@test("inspect finds nothing in a Redis or Valkey that has default settings and every data type of Cairn")
def _() -> None:
    for start in (redis, redis8, valkey9):
        with start() as server, server.connect() as c:
            c.pipeline([words for kind, each in samples.SAMPLES.items() for words in each["packed"](kind)])
            c.must("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
            before = dump.dump(c)
            equal(tool("inspect", "-p", server.port, status=0)[-1], "Cairn supports everything that was found.")
            equal(dump.dump(c), before)


@test("inspect knows every type of the engine, also those that need a module in Redis")
def _() -> None:
    kinds = samples.SAMPLES | samples.MODULE_SAMPLES
    equal(sorted(kinds), samples.types())
    with Server() as server, server.connect() as c:
        c.pipeline([words for kind, each in kinds.items() for words in next(iter(each.values()))(kind)])
        equal(c.must("DBSIZE"), len(kinds))
        equal(found(tool("inspect", "-p", server.port, status=0), "key"), [])


@test("inspect lists the keys, commands and directives of a running Redis that Cairn does not support")
def _() -> None:
    with redis8(requirepass="a secret", io_threads=2, databases=20000) as server, server.connect() as c:
        c.pipeline([("SET", f"key {i}", i) for i in range(3000)])
        c.pipeline([("ARSET", "line\nbreak", 0, "v"), ("SELECT", 3), ("VADD", "vectors", "VALUES", 1, 1, "e"), ("ARSET", "array", 0, "v")])
        lines = tool("inspect", "-p", server.port, "-a", "a secret", status=1)
        equal(found(lines, "key"), ['db 0 array "line\\x0abreak"', 'db 3 array "array"', 'db 3 vectorset "vectors"'])
        equal(sorted(line.lower() for line in found(lines, "command")), ["arset (calls: 2)", "vadd (calls: 1)"])
        equal([line.split(":")[0] for line in found(lines, "directive")], ['databases "20000"'])
        true(any("io-threads 2 has no effect" in line for line in found(lines, "note")), str(lines))
        true(any("database 3 has keys" in line for line in found(lines, "note")), str(lines))
        true("keys=3 commands=2" in lines[-1] and "a secret" not in str(lines), str(lines))
        lines = tool("inspect", "-p", server.port, "-a", "a secret", "--limit", 1, status=1)
        true(len(found(lines, "key")) == 1 and "2 more keys" in str(lines) and "keys=3" in lines[-1], str(lines))


@test("inspect fails when the server refuses a part of it")
def _() -> None:
    with redis() as server, server.connect() as c:
        c.must("SET", "k", "v")
        c.must("ACL", "SETUSER", "default", "-config", "-type")
        lines = tool("inspect", "-p", server.port, status=1)
        equal([line.split(":")[0] for line in found(lines, "not inspected")], ["directives", "keys"])


@test("inspect visits every master of a cluster, and lists keys outside database 0")
def _() -> None:
    with Cluster(3, [program("valkey-server", "valkey-server")] * 3, cluster_databases=2) as cluster:
        with cluster.owner_of("a").connect() as c:
            c.pipeline([("SELECT", 1), ("SET", "a", 1)])
        lines = tool("inspect", "-p", cluster.owner_of("b").port, status=1)
        equal(found(lines, "key"), ['db 1 key outside database 0 "a"'])
        equal(sorted(line for line in lines if line.startswith("Inspecting")), sorted(f"Inspecting {n.address}" for n in cluster.nodes))


@test("inspect and import list the unsupported keys of a dump, and import skips them only if it is told to")
def _() -> None:
    with redis8() as source, source.connect() as s, Server() as server, server.connect() as c:
        s.pipeline([("SET", "k", "v"), ("SAVE",)])
        path, folder = os.path.join(source.folder, "dump.rdb"), os.path.join(source.folder, "appendonlydir")
        tool("inspect", path, status=0)
        s.pipeline([("ARSET", "array", 0, "v"), ("SAVE",)])
        source.stop()
        equal(found(tool("inspect", path, status=1), "key"), ['db 0 array "array"'])
        equal(found(tool("inspect", folder, status=1), "key"), ['db 0 command ARSET "array"'])
        for no_dump in (source.folder, source.log_path, path + ".missing"):
            true("supports everything" not in str(tool("inspect", no_dump, status=1)), no_dump)
        lines = tool("import", "-p", server.port, path, status=1)
        true(found(lines, "key") == ['db 0 array "array"'] and "--skip-unknown" in lines[-1], str(lines))
        equal(c.must("DBSIZE"), 0)
        equal(found(tool("import", "-p", server.port, "--skip-unknown", path, status=0), "key"), ['db 0 array "array"'])
        equal(c.must("KEYS", "*"), [b"k"])


@test("export --format valkey writes a backup with expiring fields for Valkey")
def _() -> None:
    need_tool()
    repository, reader = Repository(), valkey9(appendonly="no")
    path = os.path.join(temporary_folder(), "exported.rdb")
    with Server() as server, server.connect() as c:
        c.pipeline(samples.timed("h", 7, 2))
        repository.backup(server)
        repository.run("export", "--format=other", "latest", path, status=1)
        repository.run("export", "--format=valkey", "latest", path)
        shutil.copy(path, os.path.join(reader.folder, "dump.rdb"))
        with reader, reader.connect() as r:
            equal(dump.dump(r), dump.dump(c))


@test("cairn-server --check-config reports on a configuration without starting")
def _() -> None:
    folder = temporary_folder()
    path = os.path.join(folder, "node.conf")
    for line, status, text in (("", 0, ""), ("rdma-port 6380", 0, "has no effect"), ("no-such-directive 1", 1, "at line 2")):
        with open(path, "w") as file:
            file.write(f"dir {folder}\n{line}\nport {free_port()}\n")
        done = subprocess.run([SUBJECT, "--check-config", path], capture_output=True, text=True, timeout=60)
        true(done.returncode == status and text in done.stdout + done.stderr, str(done))
    equal(os.listdir(folder), ["node.conf"])


@test("import keeps a key whose TTL is removed after the RDB preamble of an append-only file, and reports a cut or empty file")
def _() -> None:
    def import_as(name: str, content: bytes, status: int) -> str:
        with open(os.path.join(source.folder, name), "wb") as f:
            f.write(content)
        return str(tool("import", "-p", server.port, "--replace", f.name, status=status))

    with redis(appendonly="no") as source, source.connect() as s, Server() as server, server.connect() as c:
        s.pipeline([("SET", "k", "v", "PX", 1000), ("SAVE",)])
        with open(os.path.join(source.folder, "dump.rdb"), "rb") as saved:
            whole = saved.read() + b"*2\r\n$7\r\nPERSIST\r\n$1\r\nk\r\n"
        wait_until(lambda: s.must("EXISTS", "k") == 0, 30, "the time in the preamble has passed")
        true("ends in .aof" in import_as("renamed.bak", whole, 1), "the advice")
        true("warning" not in import_as("appendonly.aof", whole, 0), "a whole file")
        equal([c.must("GET", "k"), c.must("TTL", "k")], [b"v", -1])
        true("ends within a command" in import_as("cut.aof", whole + b"*3\r\n$3\r\nSET", 0), "the warning")
        true("is empty" in import_as("empty.rdb", b"", 1), "the refusal")
