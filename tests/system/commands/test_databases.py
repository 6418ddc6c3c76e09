"""Many databases, and other numbers of them than before."""
from harness.runner import equal, test, true
from harness.server import DidNotStart, Server, subject_is_redis


def resident_mb(server):
    with open(f"/proc/{server.pid}/status") as f:
        return int(f.read().split("VmRSS:")[1].split()[0]) >> 10


def get(server, db, key):
    with server.connect() as c:
        c.must("SELECT", db)
        return c.must("GET", key)


@test("a start with fewer databases than hold keys is refused by name, and loses nothing")
def _():
    for kill in (False, True):
        with Server(databases=32) as server:
            with server.connect() as c:
                c.must("SELECT", 20)
                c.must("SET", "key", "of 20")
            try:
                server.restart(kill=kill, databases=16)
            except DidNotStart as e:
                true(subject_is_redis() or ("database 20" in str(e) and "databases 21" in str(e)), str(e))
            else:
                true(False, "the start was not refused")
            server.options["databases"] = 32
            server.start()
            equal(get(server, 20, "key"), b"of 20", "the key of database 20")


@test("databases that were emptied do not keep a start from having fewer")
def _():
    with Server(databases=32) as server:
        with server.connect() as c:
            c.must("SET", "key", "of 0")
            c.must("SELECT", 20)
            c.must("SET", "key", "of 20")
            c.must("FLUSHDB")
        server.restart(kill=True, databases=16)
        equal(get(server, 0, "key"), b"of 0", "the key of database 0")


@test("hundreds of databases with a key each take little memory, also after a restart, and are emptied with few writes")
def _():
    count = 500
    with Server(databases=16384) as server:
        before = resident_mb(server)
        with server.connect() as c:
            for db in range(count):
                c.must("SELECT", db)
                c.must("SET", "key", db)
        true(resident_mb(server) - before < 100, f"{resident_mb(server) - before} MB more")
        server.restart(kill=True)
        true(resident_mb(server) - before < 150, f"{resident_mb(server) - before} MB more after a restart")
        with server.connect() as c:
            for db in range(0, count, 50):
                c.must("SELECT", db)
                equal(c.must("GET", "key"), b"%d" % db, f"the key of database {db}")
            written = server.io_counter("wchar")
            c.must("FLUSHALL")
            written = server.io_counter("wchar") - written
            true(written < count * 10000, f"FLUSHALL wrote {written} bytes")
            c.must("SET", "key", "new")
        server.restart(kill=True)
        with server.connect() as c:
            lines = c.must("INFO", "keyspace").decode().split()
            equal([line for line in lines if line.startswith("db")], [lines[-1]], "databases with keys")
            true(lines[-1].startswith(f"db{count - 50}:keys=1"), lines[-1])
