"""The configuration files, users and replication streams of Redis 8 and Valkey 9, as the real servers write them."""
import os
import subprocess
from collections.abc import Callable

from harness import dump
from harness.peers import redis8, valkey9
from harness.replicas import follow, syncs, wait_caught_up
from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, redis, temporary_folder

NEWER_VALUES = {"maxmemory-policy": "allkeys-lrm", "notify-keyspace-events": "KEoc", "repl-diskless-load": "flush-before-load",
                "shutdown-on-sigterm": "safe", "rdma-port": "6380"}


def written(text: str) -> str:
    path = os.path.join(temporary_folder(), "file")
    with open(path, "w") as f:
        f.write(text)
    return path


def settings_of(start: Callable[..., Server]) -> dict[str, str]:
    with start() as server, server.connect() as c:
        return {name.decode(): value.decode() for name, value in dump.named(c.must("CONFIG", "GET", "*")).items()}


@test("a file with every directive that only Redis 8 or Valkey 9 lists starts, and values without effect are reported")
def _() -> None:
    own = settings_of(Server)
    theirs = {name: value for peer in (redis8, valkey9) for name, value in settings_of(peer).items() if name not in own}
    true(len(theirs) > 30, "the peers have directives of their own")
    lines = "".join(f'{name} "{value}"\n' for name, value in {**theirs, **NEWER_VALUES}.items())
    with Server(arguments=[written(lines)]) as server, server.connect() as c:
        for name, value in NEWER_VALUES.items():
            equal(c.must("CONFIG", "GET", name)[1].decode(), value)
        for words in ("allkeys-lrm behave like", "such events are not sent", "safe has no effect", "rdma-port 6380 has no effect"):
            true(words in server.log_tail(1000), f"the log says: {words}")


@test("every directive in CONFIG GET * of Redis 7.0, Redis 8 and Valkey 9 is accepted with the value that it has there")
def _() -> None:
    for peer in (redis, redis8, valkey9):
        theirs = settings_of(peer)
        true(len(theirs) > 150, "the peer lists its directives")
        path = written("".join(f'{name} "{value}"\n' for name, value in {**theirs, "dir": temporary_folder()}.items() if value != ""))
        done = subprocess.run([SUBJECT, "--check-config", path], capture_output=True, text=True, timeout=60)
        equal(done.returncode, 0, done.stderr)


@test("users that Valkey 9 has saved keep their rights, comments are skipped, and a limit to some databases is refused")
def _() -> None:
    path = written("")
    with valkey9(aclfile=path) as peer, peer.connect() as v:
        v.must("ACL", "SETUSER", "shop", "on", ">secret", "~shop:*", "+set", "(%R~other +get)")
        v.must("ACL", "SAVE")
    with open(path) as f:
        saved = f.read()
    true("alldbs" in saved, "Valkey writes alldbs")
    path = written(f"# kept by the platform team\n  #user old on nopass +@all\n{saved}")
    with Server(aclfile=path) as server, server.connect() as admin, server.connect() as c:
        equal(admin.must("ACL", "USERS"), [b"default", b"shop"])
        c.must("AUTH", "shop", "secret")
        equal([c.command(*line.split())[0] for line in ("SET shop:1 v", "SET other v", "GET other")], ["+", "-", "$"])
        admin.must("ACL", "LOAD")
        c.must("SET", "shop:1", "still connected")
        for rule in ("db=0,1", "resetdbs", "(db=1 +get)"):
            true(b"cannot be restricted to some databases" in admin.command("ACL", "SETUSER", "shop", rule)[1], rule)


@test("a replica of Valkey 9 gets expiring fields in one full sync, and from its stream")
def _() -> None:
    with valkey9(appendonly="no", repl_diskless_sync_delay=0) as master, Server() as replica, master.connect() as m:
        m.must("HSETEX", "h", "EX", 1000, "FIELDS", 2, "a", 1, "b", 2)
        follow(replica, master)
        for line in ("HSET h c 3", "HEXPIRE h 2000 NX FIELDS 2 a c", "HPERSIST h FIELDS 1 b", "HINCRBYFLOAT h a 1.5", "HINCRBY h c 1",
                     "HGETEX h PX 900000 FIELDS 1 b", "HSETEX h FNX KEEPTTL FIELDS 1 d 4", "HSETEX h XX FXX EX 3000 FIELDS 1 d 5",
                     "HSETEX g NX EX 3000 FIELDS 2 d 5 e 6", "HEXPIRE g 0 FIELDS 1 e", "HGETDEL h FIELDS 1 c"):
            m.must(*line.split())
        wait_caught_up(replica, master)
        with replica.connect() as r:
            equal(dump.differences(dump.dump(r), dump.dump(m)), [])
        equal(syncs(master)[0], 1)
