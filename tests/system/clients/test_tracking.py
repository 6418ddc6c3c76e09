"""Client side caching: who keeps a key is told when it changes, once, and never misses a change."""
import os
import random
import subprocess
import threading
import time

from harness import peers
from harness.cluster import Cluster
from harness.node import node_command
from harness.resp import show
from harness.runner import equal, skip, test, true
from harness.server import SYSTEM, Server, redis, subject_is_redis, wait_until

_servers = []


def pair():
    if not _servers:
        _servers.extend([Server().start(), redis().start()])
    return _servers


def talk(server, lines):
    """
    Runs "connection: words" lines, connections a b c in RESP3, x y z in RESP2; "a<" reads one more message. ID-a in the words is a's
    id. Returns what each said.
    """
    connections, said = {}, []

    def use(name):
        if name not in connections:
            connections[name] = server.connect(protocol=3 if name < "m" else 2)
        return connections[name]

    use("w").must("FLUSHALL")
    for line in lines:
        name, words = line[0], line[2:].split()
        if line[1] == "<":
            said.append(f"{line} {show(use(name).read())}")
            continue
        words = [str(use(w[3:]).must("CLIENT", "ID")) if w.startswith("ID-") else w for w in words]
        said.append(f"{line} {show(use(name).command(*words))}")
    for name, c in connections.items():                # nothing more may have come
        said.append(f"{name} at the end {show(c.command('PING', 'end'))}")
        c.close()
    return said


def same(*lines):
    subject, reference = [talk(s, lines) for s in pair()]
    equal(subject, reference)


@test("a client that tracks is told once of each key that it has read")
def _():
    same("w: MSET k 1 l 1 m 1", "a: CLIENT TRACKING on", "a: GET k", "a: MGET l m nothing", "w: SET k 2", "a<", "w: SET k 3", "w: DEL l",
         "a<", "w: SET nothing 1", "a<", "a: GET k", "a: GET k", "w: EXPIRE k 100", "a<", "w: RENAME m n", "a<", "a: GET n",
         "w: SET n 1 PX 1", "a<", "a: CLIENT TRACKING off", "a: GET k", "w: SET k 4")


@test("its own writes are told behind the reply, and not at all with NOLOOP")
def _():
    same("a: CLIENT TRACKING on", "a: GET k", "a: SET k 1", "a<", "a: GET k", "a: MULTI", "a: INCR k", "a: GET k", "a: INCR k",
         "a: EXEC", "a<", "a<", "a: MULTI", "a: SET l 1", "a: GET l", "a: EXEC",
         "a: CLIENT TRACKING off", "a: CLIENT TRACKING on NOLOOP", "a: GET k", "a: SET k 1", "a: GET k", "w: SET k 2", "a<")


@test("of a script's keys those that its commands read are tracked")
def _():
    said = talk(pair()[0], ["a: CLIENT TRACKING on", "a: EVAL return(redis.call('get',KEYS[1])) 2 k l", "w: MSET k 2 l 2", "a<",
                            "a: EVAL return(redis.call('set',KEYS[1],3)) 2 k l", "w: MSET k 3 l 3",
                            "a: EVAL_RO return(redis.call('ping')) 1 k", "w: SET k 4",
                            "a: EVAL_RO return(redis.call('get',KEYS[1])) 1 k", "w: SET k 5", "a<"])
    equal([line for line in said if line[:2] == "a<"], ['a< >["invalidate", ["k"]]'] * 2)
    equal(said[-1], 'a at the end "end"')


@test("FLUSHALL and FLUSHDB tell everybody to drop all")
def _():
    same("w: SET k 1", "a: CLIENT TRACKING on", "b: CLIENT TRACKING on BCAST", "a: GET k", "w: FLUSHALL", "a<", "b<", "w: SET k 1", "b<",
         "w: FLUSHDB", "a<", "b<")


@test("OPTIN and OPTOUT go by CLIENT CACHING, which holds for one command or one EXEC")
def _():
    same("w: MSET k 1 l 1", "a: CLIENT TRACKING on OPTIN", "a: GET k", "w: SET k 2", "a: CLIENT CACHING yes", "a: CLIENT TRACKINGINFO",
         "a: GET k", "a: GET l", "w: MSET k 3 l 3", "a<", "a: CLIENT CACHING yes", "a: MULTI", "a: GET k", "a: GET l", "a: EXEC",
         "w: SET l 4", "a<", "w: SET k 4", "a<", "b: CLIENT TRACKING on OPTOUT", "b: GET k", "b: CLIENT CACHING no", "b: GET l",
         "w: MSET l 5 k 5", "b<")


@test("BCAST tells of all keys under the prefixes, those of a transaction at once")
def _():
    same("a: CLIENT TRACKING on BCAST PREFIX user: PREFIX app:", "b: CLIENT TRACKING on BCAST NOLOOP", "w: SET user:1 x", "a<", "b<",
         "w: SET other x", "b<", "w: MULTI", "w: INCR app:1", "w: INCR app:2", "w: EXEC", "a<", "b<", "b: SET app:3 x", "a<",
         "a: CLIENT TRACKINGINFO", "a: CLIENT TRACKING on BCAST PREFIX us", "a: CLIENT TRACKING on BCAST PREFIX x PREFIX xy")


@test("messages go to another client with REDIRECT, in RESP2 to one that has subscribed")
def _():
    same("x: SUBSCRIBE __redis__:invalidate", "w: SET k 1", "y: CLIENT TRACKING on REDIRECT ID-a", "y: GET k", "w: SET k 2", "a<",
         "y: CLIENT TRACKING on", "y: GET k", "w: SET k 3", "y: CLIENT TRACKINGINFO")
    for s in pair():
        with s.connect() as x, s.connect() as y, s.connect() as w:
            number = x.must("CLIENT", "ID")
            x.must("SUBSCRIBE", "__redis__:invalidate")
            y.must("CLIENT", "TRACKING", "on", "REDIRECT", number)
            y.must("GET", "k")
            equal(y.must("CLIENT", "GETREDIR"), number)
            w.must("SET", "k", 1)
            equal(show(x.read()), '["message", "__redis__:invalidate", ["k"]]')
            w.must("FLUSHALL")
            equal(show(x.read()), '["message", "__redis__:invalidate", nil]')


@test("a client learns that the one it redirects to has gone")
def _():
    for s in pair():
        with s.connect(protocol=3) as a, s.connect() as w:
            x = s.connect()
            number = x.must("CLIENT", "ID")
            a.must("CLIENT", "TRACKING", "on", "REDIRECT", number)
            a.must("GET", "k")
            x.must("QUIT")
            w.must("SET", "k", 1)
            equal(show(a.read()), f'>["tracking-redir-broken", :{number}]')
            true(b"broken_redirect" in a.must("CLIENT", "TRACKINGINFO")[b"flags"], "TRACKINGINFO says so")


@test("the table holds tracking-table-max-keys; who kept more is told to drop some")
def _():
    with Server(tracking_table_max_keys="100") as s, s.connect(protocol=3) as a:
        a.must("CLIENT", "TRACKING", "on")
        dropped = 0
        for i in range(1000):
            a.send("GET", f"k{i}")
            while show(a.read()).startswith(">"):
                dropped += 1
        true(int(s.info("stats")["tracking_total_keys"]) <= 100, "more keys are kept than allowed")
        a.send("PING", "end")
        while show(a.read()) != '"end"':
            dropped += 1
        true(dropped >= 900, f"only {dropped} of 900 keys were told to be dropped")
        a.must("CLIENT", "TRACKING", "off")


@test("no cache is stale: many clients read through caches of their own while others write, expire and delete")
def _():
    with Server(appendfsync="no") as s:
        names, problems, stop = [f"k{i}" for i in range(20)], [], threading.Event()

        def write(seed):
            chance = random.Random(seed)
            with s.connect() as c:
                for i in range(3000):
                    key = chance.choice(names)
                    c.command(*chance.choice([("SET", key, i), ("INCR", key), ("DEL", key), ("SET", key, i, "PX", 1),
                                              ("RENAME", key, chance.choice(names)), ("APPEND", key, "1")]))

        def read(seed, mode):
            chance, cache = random.Random(seed), {}
            with s.connect(protocol=3) as c:
                c.must("CLIENT", "TRACKING", "on", *mode)

                def ask(key):
                    c.send(*key)
                    while True:
                        kind, value = c.read()
                        if kind != ">":
                            return value
                        for name in value[1][1]:
                            cache.pop(name[1].decode(), None)

                while not stop.is_set():
                    key = chance.choice(names)
                    if key not in cache:
                        cache[key] = ask(("GET", key))
                    elif chance.random() < 0.1:
                        ask(("PING", "what is new"))
                    else:
                        time.sleep(0.0002)
                ask(("PING", "all that was told is here"))
                with s.connect() as other:
                    for key, value in cache.items():
                        now = other.command("GET", key)[1]
                        if now != value:
                            problems.append(f"{mode} {key}: cached {value}, is {now}")

        readers = [threading.Thread(target=read, args=(i, mode)) for i, mode in enumerate([(), ("BCAST",), ("BCAST", "PREFIX", "k"), ()])]
        writers = [threading.Thread(target=write, args=(100 + i,)) for i in range(3)]
        for t in readers + writers:
            t.start()
        for t in writers:
            t.join()
        with s.connect() as c:                        # what has expired is gone, and was told
            for name in names:
                c.command("GET", name)
        stop.set()
        for t in readers:
            t.join()
        equal(problems, [])


@test("an invalidation and a message reach a client whose request waits for a lock and then for a slow script")
def _():
    if subject_is_redis():
        skip("Redis serves nobody while a script runs")
    with Server(enable_debug_command="yes") as s, s.connect(protocol=3) as a, s.connect() as w, s.connect() as slow:
        a.must("CLIENT", "TRACKING", "on")
        a.must("GET", "cached")
        a.command("SUBSCRIBE", "news")
        for words in (("MULTI",), ("SET", "locked", 1), ("DEBUG", "SLEEP", 0.6), ("EVAL", "for i = 1, 3e7 do end", 1, "locked")):
            slow.must(*words)
        slow.send("EXEC")
        time.sleep(0.15)
        a.send("GET", "locked")
        time.sleep(0.15)
        w.must("SET", "cached", 1)
        w.must("PUBLISH", "news", "first")
        slow.read()
        w.must("PUBLISH", "news", "second")
        a.send("PING")
        told = []
        while (reply := a.read())[0] != "+":
            told += [show(reply)] if reply[0] == ">" else []
        equal(told, ['>["invalidate", ["cached"]]', '>["message", "news", "first"]', '>["message", "news", "second"]'])


@test("who keeps keys of a slot that leaves is told")
def _():
    if subject_is_redis():
        skip("made for Cairn's own nodes")
    with Cluster(3) as c:
        slot = 12182  # foo
        source = c.owner(slot)
        target = next(n for n in c.nodes if n is not source)
        with source.connect(protocol=3) as a:
            a.must("CLIENT", "TRACKING", "on")
            a.must("GET", "foo")
            for node in (target, source):
                with node.connect() as x:
                    x.must("CLUSTER", "SETSLOT", slot, "NODE", c.id_of(target))
            equal(show(a.read()), '>["invalidate", ["foo"]]')


@test("a replica tells its clients of what its master changes")
def _():
    with Server() as master, Server(replicaof=("127.0.0.1", master.port)) as replica:
        wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 30, "the replica's link")
        with master.connect() as w, replica.connect(protocol=3) as a:
            a.must("CLIENT", "TRACKING", "on")
            a.must("GET", "k")
            w.must("SET", "k", 1)
            equal(show(a.read()), '>["invalidate", ["k"]]')
            w.must("FLUSHALL")
            equal(show(a.read()), '>["invalidate", nil]')


@test("the caches of node-redis and ioredis work")
def _():
    with Server() as s:
        command, environment = node_command("caches.js", "ioredis", str(s.port))
        done = subprocess.run(command, capture_output=True, timeout=100, env=environment)
        text = (done.stdout + done.stderr).decode()
        true(done.returncode == 0 and text.rstrip().endswith("done"), text[-1500:])


@test("the cache of redis-py works on a node and on a cluster with the default configuration")
def _():
    program = [peers.program("redis-py", "python"), os.path.join(SYSTEM, "python", "cache.py")]
    with Server() as s, Cluster(3) as cluster:
        for port, kind in ((s.port, "Redis"), (cluster.nodes[0].port, "RedisCluster")):
            done = subprocess.run([*program, str(port), kind], capture_output=True, text=True, timeout=200)
            equal(done.returncode, 0, done.stderr[-1500:])
