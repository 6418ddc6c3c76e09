"""Finding the moment of a mistake with cairn-snapshot log, and restoring to just before it."""
import glob
import os
import re
import time
from pathlib import Path

from harness.clock import Clock
from harness.cluster import Cluster, take_all_slots, wait_for_replicas
from harness.in_sync import ask
from harness.replicas import follow, wait_caught_up
from harness.runner import equal, test, true
from harness.s3_mock import Mock
from harness.searching import commands, search
from harness.server import Server, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving, digest, fill, need_tool


def value_at(repository: Repository, target: Server, option: str) -> tuple[object, str]:
    """The value of `key` after a restore with this option, and what the tool printed."""
    with target.connect() as c:
        c.must("DEL", "key")
        text = repository.run("restore", "--keys=key", f"--port={target.port}", option, "latest")
        return c.must("GET", "key"), text


@test("log finds changes by command, key, database and time in an encrypted bucket, and --before keeps every write before a FLUSHALL")
def _() -> None:
    key = os.path.join(temporary_folder(), "key")
    with Mock() as mock:
        repository, keyed = mock.repository(), f"--key-file={key}"
        with Server(env=mock.environment, archive_key_file=key, **archiving(repository)) as node, node.connect() as c:
            repository.backup(node, keyed)
            for words in (("SET", "user:1", "a b\n"), ("XGROUP", "CREATE", "user:s", "g", "$", "MKSTREAM"), ("UNLINK", "user:1")):
                c.must(*words)
                archived(node)                                        # each in a segment of its own
            # In one write, so that the last changes before and after the FLUSHALL have the same time as it.
            replies = c.pipeline([("SELECT", 2), ("RPUSH", "list", "x" * 100, *range(20)), ("SELECT", 0), ("INCR", "counter"),
                                  ("FLUSHALL",), ("SET", "later", 1)])
            equal([reply for reply in replies if reply[0] == "-"], [])
            archived(node)
        equal(commands(repository, keyed, "--keys=user:1"), ['SET user:1 "a b\\x0a"', "DEL user:1", "FLUSHDB", "FLUSHDB"])
        equal({text.split()[2] for text in commands(repository, keyed, "--keys=*:s", "--command=xgroup,SET")}, {"user:s"})
        equal(commands(repository, keyed, "--db=2"), [f'RPUSH list "{"x" * 64}"...(100 bytes) 0 1 2 3 4 5 6 7 8 ...(11 more)', "FLUSHDB"])
        true(commands(repository, keyed, "--db=2", "--full", "--limit=1")[-1].endswith(" 18 19"), "the whole command")
        everything, (deleted,) = search(repository, keyed), search(repository, keyed, "--command=UNLINK")
        for line in everything[:4]:
            equal(search(repository, keyed, f"--since={line.time}"), [other for other in everything if other.time >= line.time])
        equal(search(repository, keyed, f"--since={deleted.time}", f"--until={deleted.time}"), [deleted])
        true("no entry matches" in repository.run("log", keyed, "--keys=nothing", "--command=SET"), "nothing")
        flush = search(repository, keyed, "--command=flushall")[0]
        for option, wanted in ((f"--before={flush.entry}", [b"counter", b"user:s"]), (f"--until={deleted.time}", [b"user:s"]),
                               (f"--before={deleted.time}", [b"user:1", b"user:s"])):
            with repository.restore("latest", keyed, option) as restored, restored.connect() as c:
                equal(sorted(c.must("KEYS", "*")), wanted, option)
        history, position = flush.entry.split(":")
        for options, words in (([f"--before={history}:{int(position) + 1}"], "has no entry"), (["--before=latest"], "--before takes"),
                               ([f"--before={flush.entry}", "--until=latest"], "only one of")):
            true(words in repository.run("restore", keyed, *options, "latest", temporary_folder(), status=1), words)


@test("log finds a command under the name that the client used, also if it is logged as another one")
def _() -> None:
    need_tool()
    samples = """MSET a 1|SETNX n 1|SETEX a 999 1|GETSET a 1|INCRBYFLOAT a 1|BITOP NOT n a|EXPIRE a 999|GETEX a EX 999|GETDEL a|UNLINK a|
        RENAME a n|MOVE a 1|HINCRBYFLOAT h f 1|HEXPIRE h 999 FIELDS 1 f|HGETDEL h FIELDS 1 f|HSETEX h FIELDS 1 f 2|BLPOP l 1|BRPOP l 1|
        HGETEX h EX 999 FIELDS 1 f|LMPOP 1 l RIGHT|LMOVE l n LEFT LEFT|RPOPLPUSH l n|SORT l STORE n|SPOP s|SMOVE s n 1|SUNIONSTORE n s|
        ZINCRBY z 1 m|BZPOPMIN z 1|BZPOPMAX z 1|ZMPOP 1 z MIN|ZUNIONSTORE n 1 z|ZRANGESTORE n z 0 -1|PFMERGE n p|XDELEX x IDS 1 1-1|
        XREADGROUP GROUP g c STREAMS x >|FUNCTION FLUSH|SWAPDB 0 1|FLUSHALL"""
    setup = """FLUSHALL|SET a 1|HMSET h f 1 g 1|LPUSH l 1 2|SADD s 1 2|ZADD z 1 m 2 n|PFADD p 1|XADD x 1-1 f 1|XGROUP CREATE x g 0"""
    repository, spans = Repository(), []
    with Server(**archiving(repository)) as node, node.connect() as c:
        repository.backup(node)
        c.must("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)")
        for sample in samples.split("|"):
            c.pipeline([tuple(words.split()) for words in setup.split("|")])
            begin = int(node.info("replication")["master_repl_offset"])
            c.must(*sample.split())
            spans.append((sample.split()[0], range(begin, int(node.info("replication")["master_repl_offset"]))))
        archived(node)
    for name, span in spans:
        true(any(int(line.entry.split(":")[1]) in span for line in search(repository, f"--command={name}")), name)


@test("log shows each change once across a failover, and fails if a part of the archive cannot be read")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as master, Server(**archiving(repository)) as replica:
        with master.connect() as m, replica.connect() as r:
            r.must("REPLICAOF", "127.0.0.1", master.port)
            wait_for_replicas([master, replica])
            repository.backup(master)
            m.must("SET", "key", 1)
            archived(master)
            m.must("SET", "key", 2)
            m.must("FAILOVER")
            wait_until(lambda: master.info("replication").get("master_link_status") == "up", 60, "the roles have changed")
            r.pipeline([("SET", "key", 3), ("SET", "key", 4)])
            archived(replica)
    lines = search(repository)
    equal([line.command for line in lines], [f"SET key {i}" for i in range(1, 5)])
    with Server() as target:
        equal([value_at(repository, target, f"--before={line.entry}")[0] for line in lines], [None, b"1", b"2", b"3"])
    true("gap" not in repository.run("log"), "the new master goes on where the old one has ended")
    history, position = lines[-1].entry.split(":")
    segments = {int(found[1]): path for path in glob.glob(f"{repository.path}/log/{history}*/*")
                if (found := re.search(r"-(\d+)\.log$", path))}
    newest = segments[max(first for first in segments if first <= int(position))]
    os.truncate(newest, os.path.getsize(newest) - 1)
    text = repository.run("log", status=1)
    true("SET key 1" in text and "entries may be missing" in text, text)


@test("--before an early write of a new master keeps the writes before it, although the old master lived longer and its clock was ahead")
def _() -> None:
    need_tool()
    repository = Repository()
    with Clock() as clock, Server(env=clock.env, **archiving(repository)) as old, Server(**archiving(repository)) as new:
        with old.connect() as o, new.connect() as n:
            n.must("REPLICAOF", "127.0.0.1", old.port)
            wait_for_replicas([old, new])
            repository.backup(old)
            o.must("SET", "key", 1)
            clock.set(3600)
            o.must("SET", "key", 2)
            clock.set(0)
            wait_until(lambda: n.must("GET", "key") == b"2", 60, "the replica has both writes")
            n.must("REPLICAOF", "NO", "ONE")
            n.pipeline([("SET", "key", 3), ("SET", "key", 4)])
            archived(old, new)
            (notes,) = Path(repository.path).glob(f"log/{old.info('replication')['master_replid']}*/notes")
            o.must("REPLICAOF", "127.0.0.1", new.port)
            wait_until(lambda: "stepped-down yes" in notes.read_text(), 60, "the old master has noted that it stepped down")
    entries = {line.command: line.entry for line in search(repository)}
    with Server() as target:
        equal([value_at(repository, target, "--before=" + entries[f"SET key {i}"])[0] for i in (3, 4)], [b"2", b"3"])


@test("log warns of a gap in the time that it searches")
def _() -> None:
    need_tool()
    repository = Repository()
    short_log = {"wal-retention-bytes": "0", "repl-backlog-size": "1", "wal-segment-bytes": "64kb", "wal-floor-bytes-max": "64kb"}
    with Server(**archiving(repository), **short_log) as node, node.connect() as c:
        repository.backup(node)
        c.must("SET", "key", 1)
        archived(node)
        c.must("CONFIG", "SET", "archive-repository", "")
        fill(node, 4)
        wait_until(lambda: int(node.info("cairn")["wal_bytes"]) < 2 << 20, 60, "the node drops log that was not archived")
        c.must("CONFIG", "SET", "archive-repository", repository.path)
        wait_until(lambda: node.info("archive")["archive_gaps"] == "1", 60, "the node notices the gap")
        archived(node)
    true("the archive has a gap" in repository.run("log", "--keys=key"), "in the searched time")
    true("gap" not in repository.run("log", "--keys=key", "--since=now"), "before it")


@test("--before the first FLUSHALL of a cluster brings back the keys of all masters", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3, **archiving(repository)) as cluster:
        repository.backup(cluster.nodes[0])
        for node in cluster.nodes:
            with node.connect() as c:
                c.must("SET", f"{{{cluster.tags_of(node)[0]}}}", 1)
        archived(cluster.nodes[0])
        before = [digest(node) for node in cluster.nodes]
        cluster.cli("--cluster", "call", cluster.nodes[0].address, "FLUSHALL")
        wait_until(lambda: len(search(repository, "--command=FLUSHALL")) == 3, 60, "every master has archived its FLUSHALL")
        first = search(repository, "--command=FLUSHALL")[0]
        repository.run("restore", "--keys=*", f"--port={cluster.nodes[0].port}", f"--before={first.entry}", "latest")
        equal([digest(node) for node in cluster.nodes], before)


@test("--until takes times as people write them, says how it read them, and waits for the archive to reach now")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as node, Server() as target, node.connect() as c:
        c.must("SET", "key", "in the backup")
        name = repository.backup(node).split(":")[0]
        archived(node)
        c.must("SET", "key", "before")
        moment = int(time.time()) + 1
        wait_until(lambda: time.time() > moment + 0.1, 60, "the moment is over")
        c.must("SET", "key", "after")
        equal(value_at(repository, target, "--until=now")[0], b"after")
        for form, hours in (("%Y-%m-%dT%H:%M:%S+02:00", 2), ("%Y-%m-%d %H:%M:%S+00", 0), ("%Y%m%d-%H%M%S", 0)):
            value, text = value_at(repository, target, "--until=" + time.strftime(form, time.gmtime(moment + 3600 * hours)))
            equal((value, time.strftime("is %Y-%m-%d %H:%M:%S.000 UTC", time.gmtime(moment)) in text), (b"before", True), text)
        equal(value_at(repository, target, f"--until={name}")[0], b"in the backup")
        for text, words in (("10 minutes ago", "no backup from before"), ("2020-01-01", "is 2020-01-01 00:00:00.000 UTC"),
                            ("2026-02-30", "--until takes"), ("01/02/2026", "--until takes")):
            true(words in repository.run("restore", f"--until={text}", "latest", temporary_folder(), status=1), text)
        node.kill()
    with Clock() as clock:
        clock.set(60)
        repository.environment = clock.env
        text = repository.run("restore", "--until=now", "latest", temporary_folder(), status=1)
        true("--until latest" in text and "waiting" not in text, text)


@test("the search finds the RENAME of a large key under both names")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**archiving(repository)) as node, node.connect() as c:
        c.must("SADD", "old", *(f"member{i:020}" for i in range(20000)))
        repository.backup(node)
        c.must("RENAME", "old", "new")
        archived(node)
    for name in ("old", "new"):
        true("RENAME old new" in commands(repository, f"--keys={name}"), name)


@test("log sorts in the changes that a promoted replica made before it began to archive, and says when pruned log is not searched")
def _() -> None:
    repository = Repository()
    with Server(**archiving(repository)) as old, Server() as new, old.connect() as first, new.connect() as second:
        follow(new, old)
        repository.backup(old)
        first.must("SET", "a", 1)
        wait_caught_up(new, old)
        second.pipeline([("REPLICAOF", "NO", "ONE"), ("SET", "b", 2)])
        archived(old)
        first.must("SET", "c", 3)
        archived(old)
        second.must("CONFIG", "SET", "archive-repository", repository.path, "archive-interval", 1)
        archived(new)
        history = old.info("replication")["master_replid"]
    lines = search(repository, "--keys=[bc]")
    equal([line.command for line in lines], ["SET b 2", "SET c 3"])
    equal(commands(repository, "--keys=[bc]", f"--until={lines[0].time}"), ["SET b 2"])
    true("no longer in the archive" not in repository.run("log"), "the whole log is there")
    os.unlink(min(glob.glob(f"{repository.path}/log/{history}*/*.log")))
    true("no longer in the archive" in repository.run("log"), "its beginning is gone")


@test("log says which time a master has not archived and can wait for it, and --before warns of that master's earlier flush")
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3) as cluster:
        slow, others = cluster.nodes[0], cluster.nodes[1:]
        for node in cluster.nodes:
            ask(node, "SET", cluster.tags_of(node)[0], 1)
        repository.backup(slow)
        for node in others:
            ask(node, "CONFIG", "SET", "archive-interval", 1, "archive-repository", repository.path)
        archived(*others)
        true("no log of the master of slot 0" in (text := repository.run("log")), text)
        ask(slow, "CONFIG", "SET", "archive-interval", 3600, "archive-repository", repository.path)
        wait_until(lambda: "is archived until" in repository.run("log"), 60, "its first round")
        for node in cluster.nodes:
            ask(node, "FLUSHALL")
            archived(others[0])
        archived(others[1])
        found = search(repository, "--command=FLUSHALL")
        equal(len(found), 2)
        for option, status in (("--full", 0), ("--limit=1", 0), ("--wait", 1)):
            text = repository.run("log", "--command=FLUSHALL", option, status=status)
            true("search is incomplete" in text and re.findall(r"archive ends at (\S+)", text)[0] < found[0].time, text)
        ask(slow, "CONFIG", "SET", "archive-interval", 1)
        archived(slow)
        ask(slow, "SET", "{b}recent", 1)
        equal(commands(repository, "--wait", "--command=SET")[-1], "SET {b}recent 1")
        first = search(repository, "--command=FLUSHALL")[0]
        for line, keys in ((found[0], 2), (first, 3)):
            text = repository.run("restore", f"--before={line.entry}", "--keys=t*", "--replace", f"--port={slow.port}", "latest")
            equal((f"use --before {first.entry}" in text, f" {keys} keys restored" in text), (keys == 2, True), text)


@test("log --wait fails if the archive of a single server or of a whole cluster ends before the searched time does")
def _() -> None:
    need_tool()
    for cluster in (False, True):
        repository = Repository()
        with Server(cluster=cluster) as node, node.connect() as c:
            if cluster:
                take_all_slots(c)
            repository.backup(node)
            c.must("CONFIG", "SET", "archive-interval", 3600, "archive-repository", repository.path)
            wait_until(lambda: "archive ends at" in repository.start("log").communicate(timeout=60)[1], 60, "the first round")
            c.must("CONFIG", "SET", "archive-repository", "")
        true("entries may be missing" in (text := repository.run("log", "--wait", status=1)), text)
        repository.run("log", "--wait", "--until=" + re.findall(r"archive ends at (\S+)", text)[0])
