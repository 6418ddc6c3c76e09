"""Dumps that lie in the data folder: which one a first start takes, what is said of the others, and that none is lost to SAVE."""
import glob
import os
import shutil
import time

from harness.runner import equal, skip, test, true
from harness.server import DidNotStart, Server, redis, subject_is_redis, temporary_folder

UNSET = {"appendonly": None}


def dump_of(**keys):
    """The bytes of an RDB file with these keys, as a Redis writes it."""
    with redis(appendonly="no") as other, other.connect() as c:
        for key, value in keys.items():
            c.must("SET", key, value)
        c.must("SAVE")
        with open(os.path.join(other.folder, "dump.rdb"), "rb") as f:
            return f.read()


def folder_with(**files):
    folder = temporary_folder()
    for name, content in files.items():
        put(folder, name.replace("_", ".").replace("..", "/"), content)
    return folder


def put(folder, name, content):
    path = os.path.join(folder, name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as f:
        f.write(content)
    return path


def log_of(server):
    with open(server.log_path, errors="replace") as f:
        return f.read()


def keys(server):
    with server.connect() as c:
        return sorted(c.must("KEYS", "*"))


def append_only(*commands):
    return b"".join(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words) for words in commands)


@test("folders named log and store that are somebody else's do not hide a dump, and nothing of them is removed")
def _():
    if subject_is_redis():
        skip("it has no such folders")
    folder = folder_with(dump_rdb=dump_of(a="1", b="2"))
    notes = put(folder, "log/redis.log", b"last year's\n")
    os.mkdir(os.path.join(folder, "store"))
    with Server(folder=folder, **UNSET) as server:
        equal(keys(server), [b"a", b"b"])
        server.restart(kill=True)
        equal(keys(server), [b"a", b"b"])
        true(os.path.exists(notes), "the other's file is gone")


@test("a start that broke off removes its own files only")
def _():
    if subject_is_redis():
        skip("it imports nothing")
    good = dump_of(a="1")
    folder = folder_with(dump_rdb=good[:-3])
    notes = put(folder, "log/redis.log", b"last year's\n")
    server = Server(folder=folder, **UNSET)
    for _ in range(2):
        try:
            server.start()
            raise AssertionError("it started with a torn file")
        except DidNotStart as e:
            true("import of" in str(e), str(e))
    put(folder, "dump.rdb", good)
    with server.start():
        equal(keys(server), [b"a"])
        true(os.path.exists(notes), "the other's file is gone")


@test("where appendonly is not set the newer of append-only file and RDB file is taken, and the other one is named")
def _():
    if subject_is_redis():
        skip("its default is another one")
    log, dump = append_only([b"SELECT", b"0"], [b"SET", b"of the log", b"1"]), dump_of(dumped="1")
    for newer, wanted, other in (("dump.rdb", b"dumped", "appendonly.aof"), ("appendonly.aof", b"of the log", "dump.rdb")):
        folder = folder_with(dump_rdb=dump, appendonly_aof=log)
        os.utime(os.path.join(folder, other), (1e9, 1e9))
        with Server(folder=folder, **UNSET) as server:
            equal(keys(server), [wanted], newer)
            line = [text for text in log_of(server).splitlines() if "is not read" in text]
            true(len(line) == 1 and other in line[0] and "--import" in line[0], str(line))
            server.restart()
            equal(log_of(server).count("is not read"), 1, "it is said once")
    folder = folder_with(dump_rdb=dump, appendonly_aof=log)
    os.utime(os.path.join(folder, "appendonly.aof"), (1e9, 1e9))
    with Server(folder=folder, appendonly="yes") as server:
        equal(keys(server), [b"of the log"], "what is set counts")


@test("a dump that no setting names is reported by a start that finds nothing else")
def _():
    if subject_is_redis():
        skip("it says nothing")
    folder = folder_with(backup_rdb=dump_of(a="1"), readme_txt=b"no dump at all")
    with Server(folder=folder, **UNSET) as server:
        equal(keys(server), [])
        lines = [text for text in log_of(server).splitlines() if "is not read" in text]
        true(len(lines) == 1 and "backup.rdb" in lines[0] and "no setting names it" in lines[0], str(lines))


@test("SAVE keeps a dump that the server did not write, and replaces its own")
def _():
    if subject_is_redis():
        skip("it overwrites it")
    theirs = dump_of(a="1")
    with Server(folder=folder_with(dump_rdb=theirs), **UNSET) as server, server.connect() as c:
        def kept():
            return sorted(glob.glob(os.path.join(server.folder, "dump.rdb.kept-*")))
        for _ in range(3):
            c.must("SAVE")
        equal(len(kept()), 1, "files kept after the first SAVE and two more")
        with open(kept()[0], "rb") as f:
            equal(f.read(), theirs, "what was kept")
        backup = dump_of(b="2")
        put(server.folder, "dump.rdb", backup)         # while it runs
        c.must("BGSAVE")
        deadline = time.monotonic() + 60
        while len(kept()) < 2 and time.monotonic() < deadline:
            time.sleep(0.02)
        equal([open(path, "rb").read() for path in kept()].count(backup), 1, "the backup")


@test("a backup that takes the place of dump.rdb is not read by a folder with data, and every start says so")
def _():
    if subject_is_redis():
        skip("it reads it")
    with Server(**UNSET) as server:
        with server.connect() as c:
            c.must("SET", "today", "1")
            c.must("SAVE")
        server.restart()
        true("was not written by this server and is not read" not in log_of(server), "it does not know its own dump")
        put(server.folder, "dump.rdb", dump_of(yesterday="1"))
        for starts in (1, 2):
            server.restart()
            equal(keys(server), [b"today"])
            equal(log_of(server).count("was not written by this server and is not read"), starts)


@test("--import loads an RDB file, an append-only file or its folder into a new folder, once")
def _():
    if subject_is_redis():
        skip("it has no --import")
    there = temporary_folder()
    first = put(there, "last-year", dump_of(a="1"))
    second = put(there, "x.aof", append_only([b"SET", b"b", b"1"]))
    mixed = put(there, "mixed.rdb", dump_of(c="1") + append_only([b"SET", b"d", b"1"]))
    put(there, "dir/any.manifest", b"file one seq 1 type b\nfile two seq 1 type i\n")
    put(there, "dir/one", dump_of(e="1"))
    put(there, "dir/two", append_only([b"SET", b"f", b"1"]))
    for path, wanted in ((first, [b"a"]), (second, [b"b"]), (mixed, [b"c", b"d"]), (os.path.join(there, "dir"), [b"e", b"f"]),
                         (os.path.join(there, "dir", "any.manifest"), [b"e", b"f"])):
        with Server(arguments=["--import", path], **UNSET) as server:
            equal(keys(server), wanted, path)
            with server.connect() as c:
                c.must("SET", "more", "1")
            server.restart(kill=True)                   # the same command line again: a container
            equal(keys(server), sorted(wanted + [b"more"]), path)
            server.stop()
            server.arguments = ["--import", first if path != first else second]
            try:
                server.start()
                raise AssertionError("another dump into a folder with data")
            except DidNotStart as e:
                true("has data already" in str(e), str(e))
    shutil.rmtree(there)


@test("--import names what it cannot open")
def _():
    if subject_is_redis():
        skip("it has no --import")
    for path, words in (("/nowhere/at/all.rdb", "No such file"), ("/proc/self/fd", "must contain exactly one *.manifest file")):
        server = Server(arguments=["--import", path])
        try:
            server.start()
            raise AssertionError("it started")
        except DidNotStart as e:
            true(words in str(e), str(e))
        finally:
            server.__exit__()


def string(text):
    return bytes([len(text)]) + text


def module_value(key):
    """A value as a module writes it: no version without that module takes it."""
    return (b"\x07" + string(key) + b"\x81" + b"\x12\x34\x56\x78\x9a\xbc\xde\x01" +       # the module's id
            b"\x02\x05" + b"\x04" + bytes(8) + b"\x05" + string(b"inside") + b"\x00")     # a number, a double, a string, the end


def rdb(*values, version=b"REDIS0010"):
    return version + b"\xfe\x00" + b"".join(values) + b"\xff" + bytes(8)                  # without a checksum


def plain(key, value):
    return b"\x00" + string(key) + string(value)


def end_of(server):
    try:
        server.start()
    except DidNotStart as e:
        return str(e)
    raise AssertionError("it started")


@test("one start lists all keys that are not known, and import-skip-unknown leaves them out")
def _():
    if subject_is_redis():
        skip("it has no such setting")
    content = rdb(plain(b"a", b"1"), module_value(b"m 1"), plain(b"b", b"2"), module_value(b'm"2'), module_value(b"m3"), plain(b"c", b"3"))
    server = Server(folder=folder_with(dump_rdb=content), **UNSET)
    for _ in range(2):
        text = end_of(server)
        true("3 keys or commands" in text and "--import-skip-unknown yes" in text, text)
        with open(os.path.join(server.folder, "import-unknown.txt")) as f:
            equal(f.read(), 'db 0 module "m 1"\ndb 0 module "m\\"2"\ndb 0 module "m3"\n')
    server.options["import_skip_unknown"] = "yes"
    with server.start():
        equal(keys(server), [b"a", b"b", b"c"])
        true("unknown=3" in log_of(server), "the log does not count them")
        server.restart(kill=True)
        equal(keys(server), [b"a", b"b", b"c"])


@test("an append-only file may hold scripts, and commands that are not known are listed or left out")
def _():
    if subject_is_redis():
        skip("it has no such setting")
    known = append_only([b"SELECT", b"0"], [b"SCRIPT", b"LOAD", b"return 1"], [b"SET", b"a", b"1"], [b"SCRIPT", b"FLUSH"])
    with Server(folder=folder_with(appendonly_aof=known), **UNSET) as server:
        equal(keys(server), [b"a"])
    more = append_only([b"X.ADD", b"x", b"1"], [b"MULTI"], [b"SET", b"b", b"1"], [b"X.ADD", b"y", b"1"], [b"EXEC"], [b"RENAME", b"x", b"z"])
    server = Server(folder=folder_with(appendonly_aof=known + more), **UNSET)
    text = end_of(server)
    true("2 keys or commands" in text and "BGREWRITEAOF" in text, text)
    server.options["import_skip_unknown"] = "yes"
    with server.start():
        equal(keys(server), [b"a", b"b"])
        with open(os.path.join(server.folder, "import-unknown.txt")) as f:
            equal(f.read().split("\n")[:2], ['db 0 command X.ADD "x"', 'db 0 command X.ADD "y"'])


@test("the version of a file or payload is no reason to refuse it: unknown types are, by key and name")
def _():
    if subject_is_redis():
        skip("it refuses newer versions")
    for version in (b"REDIS0012", b"REDIS0013", b"VALKEY080", b"VALKEY081"):
        with Server(folder=folder_with(dump_rdb=rdb(plain(b"a", b"1"), version=version)), **UNSET) as server:
            equal(keys(server), [b"a"], version.decode())
    with Server(**UNSET) as server, server.connect() as c:
        c.must("SET", "a", "1")
        for version in (12, 80):
            equal(c.must("RESTORE", "b", 0, payload(c.must("DUMP", "a")[:-10], version), "REPLACE"), b"OK")
            equal(c.must("GET", "b"), b"1")
        kind, text = c.command("RESTORE", "mine", 0, payload(b"\x07" + module_value(b"")[2:], 12))
        true(kind == "-" and text.startswith(b"ERR Bad data format") and b"mine" in text and b"module" in text, repr(text))


def payload(body, version):
    """DUMP's footer: the version, and a CRC-64 of all before it (Jones, reflected)."""
    body += version.to_bytes(2, "little")
    crc = 0
    for byte in body:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95ac9329ac4bc9b5 if crc & 1 else 0)
    return body + crc.to_bytes(8, "little")
