"""Users: what a change of the rules does to connections, transactions and scripts, where users are kept, and logins between nodes."""
import os
import re
import shutil
import subprocess

import redis as redis_py

from harness.cluster import Cluster
from harness.moving import fill, move, same, whole
from harness.node import modules_with
from harness.resp import ConnectionLost
from harness.runner import equal, test, true
from harness.server import HERE, DidNotStart, Server, redis, temporary_folder, wait_until

SUM = {"secret": "#2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b"}


def refusal(connection, *words):
    kind, text = connection.command(*words)
    equal(kind, "-", " ".join(words))
    return text.decode()


def login(server, name, password="pw"):
    c = server.connect()
    c.must("AUTH", name, password)
    return c


def lines(server):
    with server.connect() as c:
        return [line.decode() for line in c.must("ACL", "LIST")]


def is_closed(connection):
    try:
        connection.read()
        return False
    except ConnectionLost:
        return True


@test("a change of the rules holds for connections that are open, and for what MULTI has queued")
def _():
    with Server() as server, server.connect() as admin:
        admin.must("ACL", "SETUSER", "bob", "on", ">pw", "+@all", "~*", "&*")
        bob = login(server, "bob")
        bob.must("SET", "a", "1")
        bob.must("MULTI")
        for words in (["SET", "a", "2"], ["GET", "a"], ["SET", "b", "3"]):
            bob.must(*words)
        admin.must("ACL", "SETUSER", "bob", "-set", "resetkeys", "~a")
        said = bob.command("EXEC")[1]
        true(said[0][1].startswith(b"NOPERM ACLs rules changed"), said)
        equal(said[1], ("$", b"1"))
        equal(refusal(bob, "SET", "a", "2"), "NOPERM User bob has no permissions to run the 'set' command")
        equal(refusal(bob, "GET", "b"), "NOPERM No permissions to access a key")
        said = refusal(bob, "EVAL", "return redis.call('set', KEYS[1], 1)", "1", "a")
        true(said.startswith("ERR ACL failure in script: User bob has no permissions to run the 'set' command"), said)
        admin.must("ACL", "SETUSER", "bob", "off")
        bob.must("GET", "a")                                       # as in Redis: off is for new logins
        with server.connect() as c:
            true(refusal(c, "AUTH", "bob", "pw").startswith("WRONGPASS"), "off")


@test("a deleted user's connections are closed, and subscribers that lose their channel")
def _():
    with Server() as server, server.connect() as admin:
        for name in ("bob", "eve"):
            admin.must("ACL", "SETUSER", name, "on", ">pw", "+@all", "~*", "resetchannels", "&news:*", "&chat")
        bob, eve, other = login(server, "bob"), login(server, "eve"), login(server, "eve")
        eve.command("SUBSCRIBE", "news:1")
        other.command("SUBSCRIBE", "chat")
        admin.must("ACL", "SETUSER", "eve", "resetchannels", "&chat")
        true(is_closed(eve), "news:1 is not allowed any more")
        equal(admin.must("PUBLISH", "chat", "hello"), 1)
        equal(other.read()[1][2][1], b"hello")
        other.close()
        own = server.connect(protocol=3)
        own.must("AUTH", "eve", "pw")
        own.command("SUBSCRIBE", "chat")
        equal(own.command("ACL", "SETUSER", "eve", "resetchannels"), ("+", b"OK"))
        true(is_closed(own), "the reply comes first")
        equal(admin.must("ACL", "DELUSER", "bob", "nobody"), 1)
        true(is_closed(bob), "bob is deleted")


@test("MONITOR ends with the right to it")
def _():
    with Server() as server, server.connect() as admin:
        admin.must("ACL", "SETUSER", "bob", "on", ">pw", "+@all", "~*")
        bob, other = login(server, "bob"), server.connect()
        bob.must("MONITOR")
        other.must("MONITOR")
        admin.must("ACL", "SETUSER", "bob", "-get")
        admin.must("SET", "a", "1")
        admin.must("ACL", "SETUSER", "bob", "-monitor")
        true(b'"SET" "a"' in bob.read()[1], "it went on until then")
        true(is_closed(bob), "it is not allowed any more")
        admin.must("SET", "a", "2")
        true(b'"SET" "a" "1"' in other.read()[1] and b'"SET" "a" "2"' in other.read()[1], "another user's goes on")


@test("users of an ACL file survive a restart, and ACL LOAD takes the file whole or not at all")
def _():
    folder = temporary_folder()
    path = os.path.join(folder, "users.acl")
    with open(path, "w") as f:
        f.write("user alice on >secret ~a:* &* +@read\n\nuser default on nopass ~* &* +@all\n")
    os.chmod(path, 0o640)
    with Server(folder=folder, aclfile="users.acl") as server:
        equal(lines(server), [f"user alice on sanitize-payload {SUM['secret']} ~a:* &* -@all +@read",
                              "user default on nopass sanitize-payload ~* &* +@all"])
        alice = login(server, "alice", "secret")
        with server.connect() as c:
            c.must("ACL", "SETUSER", "bob", "on", "nopass", "(+get ~b:*)")
            c.must("ACL", "SAVE")
            saved = lines(server)
            with open(path) as f:
                equal(f.read().splitlines(), saved)
            equal(os.stat(path).st_mode & 0o777, 0o640)
            with open(path, "a") as f:
                f.write("user carl on +nosuchcommand\nuser alice on\n")
            said = refusal(c, "ACL", "LOAD")
            true(":4: Error in applying operation '+nosuchcommand'" in said and "Duplicate user 'alice' found on line 5" in said, said)
            equal(lines(server), saved)
            with open(path, "w") as f:
                f.write("user alice on >secret ~a:* +get\n")
            c.must("ACL", "LOAD")
            equal(c.must("ACL", "USERS"), [b"alice", b"default"])
        equal(alice.must("GET", "a:1"), None)                      # the connection stays, with the new rules
        refusal(alice, "LLEN", "a:1")
        server.restart()
        equal(len(lines(server)), 2)


@test("users of the settings are written back by CONFIG REWRITE")
def _():
    folder = temporary_folder()
    path = os.path.join(folder, "redis.conf")
    with open(path, "w") as f:
        f.write('# mine\nuser default on >pw ~* &* +@all\nuser old on\nmaxclients 100\n')
    with Server(folder=folder, arguments=[path], requirepass=None) as server:
        server.password = "pw"
        with server.connect() as c:
            c.must("ACL", "DELUSER", "old")
            c.must("ACL", "SETUSER", "bob", "on", ">secret", "~x", "+select|0", "(%R~r:* +get)")
            c.must("CONFIG", "REWRITE")
        before = lines(server)
        server.restart()
        equal(lines(server), before)
        with open(path) as f:
            text = f.read()
        equal(re.findall(r"^(# mine|user \S+|maxclients \d+)", text, re.M), ["# mine", "user bob", "user default", "maxclients 100"])


@test("a mistake in the users keeps the server from starting, and is named")
def _():
    for name, text, wanted in (("users.acl", "user bob on +nosuch\n", "users.acl:1: Error in applying operation '+nosuch'"),
                               ("users.acl", "bob on\n", "users.acl:1 should start with user keyword"),
                               ("users.acl", "\nuser bob ~a ~ab (+get secret) on\n", "users.acl:2: rule 3: Syntax error"),
                               ("users.acl", "user\u00a0bob on\n", "a no-break space (U+00A0) where a space belongs"),
                               ("missing.acl", None, "opening file 'missing.acl'")):
        folder = temporary_folder()
        if text is not None:
            with open(os.path.join(folder, name), "w") as f:
                f.write(text)
        server = Server(folder=folder, aclfile=name)
        try:
            server.start()
            raise AssertionError("it started")
        except DidNotStart as e:
            true(wanted in str(e), str(e))


@test("ACL LOG has who was refused what, and INFO counts it")
def _():
    with Server() as server, server.connect() as admin:
        admin.must("ACL", "SETUSER", "bob", "on", ">pw", "+get", "+eval", "+multi", "+exec", "+publish", "~a")
        bob = login(server, "bob")
        for words in (["GET", "b"], ["GET", "b"], ["SET", "a", "1"], ["PUBLISH", "c", "m"],
                      ["EVAL", "return redis.call('set', 'a', 1)", "0"], ["AUTH", "bob", "wrong"]):
            refusal(bob, *words)
        found = [dict(zip(e[::2], e[1::2])) for e in admin.must("ACL", "LOG")]
        equal([(e[b"reason"], e[b"context"], e[b"object"], e[b"username"], e[b"count"]) for e in found],
              [(b"auth", b"toplevel", b"AUTH", b"bob", 1), (b"command", b"lua", b"set", b"bob", 1),
               (b"channel", b"toplevel", b"c", b"bob", 1), (b"command", b"toplevel", b"set", b"bob", 1),
               (b"key", b"toplevel", b"b", b"bob", 2)])
        true(b"user=bob" in found[1][b"client-info"], found[1])
        info = server.info("stats")
        equal([info["acl_access_denied_" + k] for k in ("auth", "cmd", "key", "channel")], ["1", "2", "2", "1"])


@test("files that redis-server saved give the same users: ACL SAVE and CONFIG REWRITE")
def _():
    rules = [line.split() for line in ("on >pw ~a:* %R~b:* &c +@read -@dangerous +select|0 +config|get", "on nopass allkeys +@all -@admin",
                                       ">one >two skip-sanitize-payload -@all (%W~w +set) (~x &y +get +publish)", "off", "reset")]
    questions = [line.split() for line in ("GET a:1", "SET a:1 v", "GET b:1", "SELECT 0", "SELECT 1", "CONFIG GET x", "SET w v", "KEYS *",
                                           "PUBLISH y m", "PUBLISH c m", "GET x", "FLUSHALL", "HGETALL a:2")]

    def answers(server):
        with server.connect() as c:
            return [c.command("ACL", "DRYRUN", f"u{i}", *q)[0] for i in range(len(rules)) for q in questions]

    for name in ("users.acl", "redis.conf"):
        folder, ours = temporary_folder(), temporary_folder()
        path = os.path.join(folder, name)
        with open(path, "w") as f:
            f.write("user default on nopass ~* &* +@all\n")
        options = {"aclfile": path} if name == "users.acl" else {"arguments": [path]}
        with redis(folder=folder, **options) as reference, reference.connect() as c:
            for i, words in enumerate(rules):
                c.must("ACL", "SETUSER", f"u{i}", *words)
            c.must(*(["ACL", "SAVE"] if name == "users.acl" else ["CONFIG", "REWRITE"]))
            wanted = answers(reference)
            shutil.copy(path, ours)
        options = {"aclfile": name} if name == "users.acl" else {"arguments": [os.path.join(ours, name)]}
        with Server(folder=ours, **options) as server:
            equal(answers(server), wanted, name)


@test("redis-py's functions for users work")
def _():
    with Server() as server:
        r = redis_py.Redis(port=server.port, decode_responses=True)
        true(r.acl_setuser("bob", enabled=True, passwords=["+pw"], categories=["+@read"], commands=["+set", "-get"], keys=["a*"],
                           channels=["c"], selectors=[("+get", "%R~b")]), "SETUSER")
        user = r.acl_getuser("bob")
        equal([user[k] for k in ("flags", "keys", "channels", "enabled", "categories", "commands")],
              [["on", "sanitize-payload"], ["~a*"], ["&c"], True, ["-@all", "+@read"], ["+set", "-get"]])
        equal(user["selectors"], [["commands", "-@all +get", "keys", "%R~b", "channels", ""]])
        bob = redis_py.Redis(port=server.port, username="bob", password="pw", decode_responses=True)
        equal((bob.get("b"), bob.set("a", "1")), (None, True))
        try:
            bob.get("a")
            raise AssertionError("GET a is allowed")
        except redis_py.exceptions.NoPermissionError:
            pass
        equal([(e["reason"], e["object"], e["username"]) for e in r.acl_log()], [("key", "a", "bob")])
        equal((r.acl_log_reset(), r.acl_whoami(), r.acl_users(), len(r.acl_list())), (True, "default", ["bob", "default"], 2))
        equal((r.acl_dryrun("bob", "set", "a", "1"), len(r.acl_genpass()), "get" in r.acl_cat("string")), ("OK", 64, True))
        equal(r.acl_deluser("bob"), 1)


@test("node-redis' functions for users work")
def _():
    modules = modules_with("redis")
    with Server() as server:
        done = subprocess.run(["node", os.path.join(os.path.dirname(HERE), "node", "users.js"), str(server.port)], capture_output=True,
                              text=True, timeout=60, env=dict(os.environ, NODE_PATH=modules))
        equal((done.stdout.split(), done.stderr), (["RESP2", "RESP3", "done"], ""))


# The rules that docs/users.md gives to replicas, and to nodes that move slots.
REPLICATES = "+psync +replconf +ping +info"
MOVES_SLOTS = REPLICATES + " ~* +@write +cluster|syncslots"


@test("a replica needs no more than the rules that the manual gives it")
def _():
    with Server(user=f"link on >pw {REPLICATES}".split()) as primary, \
            Server(masteruser="link", masterauth="pw", replicaof=f"127.0.0.1 {primary.port}".split()) as replica:
        with primary.connect() as c, replica.connect() as r:
            c.must("SET", "a", "1")
            wait_until(lambda: r.command("GET", "a")[1] == b"1", what="the replica has the key")
            equal(c.must("ACL", "LOG"), [])
            c.must("ACL", "SETUSER", "link", "-psync")             # it is cut off
            wait_until(lambda: replica.info("replication")["master_link_status"] == "down", what="the link ends")
            c.must("ACL", "SETUSER", "link", "on", ">pw", *REPLICATES.split())
            c.must("SET", "a", "2")
            wait_until(lambda: r.command("GET", "a")[1] == b"2", what="the replica is back")


@test("nodes of a cluster log in at each other as masteruser: moves of slots, replicas, failover")
def _():
    login_as_link = {"user": f"link on >pw {MOVES_SLOTS}", "masteruser": "link", "masterauth": "pw"}
    with Cluster(3, **login_as_link) as c:
        a, b, _ = c.nodes
        fill(c, 300)
        before = whole(c)
        move(c, a, b, (0, 3000))
        same(before, whole(c), expiry_tolerance_ms=0)
        replica = c.add_server(**login_as_link)
        with replica.connect() as r, b.connect() as master:
            r.must("CLUSTER", "MEET", "127.0.0.1", str(b.port))
            wait_until(lambda: r.command("CLUSTER", "REPLICATE", c.id_of(b))[0] == "+", what="it knows its master")
            wait_until(lambda: replica.info("replication")["master_link_status"] == "up", what="the replica is linked")
            equal(r.must("CLUSTER", "FAILOVER"), b"OK")
            wait_until(lambda: r.must("ROLE")[0] == b"master" and master.must("ROLE")[0] == b"slave", what="the replica has taken over")
            wait_until(lambda: b.info("replication")["master_link_status"] == "up", what="the old master follows")
        c.wait_ok()
        same(before, whole(c), expiry_tolerance_ms=0)
        for node in c.nodes:
            with node.connect() as each:
                equal(each.must("ACL", "LOG"), [])


@test("ACL SAVE writes through a symbolic link")
def _():
    folder = temporary_folder()
    target, link = os.path.join(folder, "users.acl"), os.path.join(folder, "link")
    open(target, "w").close()
    os.symlink(target, link)
    with Server(aclfile=link) as server, server.connect() as c:
        c.must("ACL", "SETUSER", "added")
        c.must("ACL", "SAVE")
    with open(target) as f:
        true("user added" in f.read() and os.path.islink(link), "the target has the user")


@test("a replica whose user may not run REPLCONF names that cause")
def _():
    with Server(user="link on >pw +@all -replconf".split()) as primary, \
            Server(masteruser="link", masterauth="pw", replicaof=["127.0.0.1", primary.port]) as replica:
        wait_until(lambda: "NOPERM" in replica.info("replication").get("master_link_last_error", ""), what="the error")
