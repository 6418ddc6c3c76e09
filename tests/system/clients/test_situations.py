"""Every blocking command about keys in every situation that a wait can meet, beside a real redis-server: what the one who waits is told,
what the others are told, and what is in the keys then."""
import re

from harness import script
from harness.cluster import Cluster
from harness.moving import SLOT, as_text, move_keys, open_slot, text
from harness.resp import encode
from harness.runner import equal, test
from harness.server import REDIS, beside_redis, subject_is_redis, wait_until

# How each waits; what gives it element i; several at once (a stream takes one); what must be there before.
COMMANDS = {
    "BLPOP": ("BLPOP {k} {seconds}", "RPUSH {k} {i}", "RPUSH {k} 7 8 9", ""),
    "BRPOP": ("BRPOP {k} {seconds}", "LPUSH {k} {i}", "LPUSH {k} 7 8 9", ""),
    "BLMOVE": ("BLMOVE {k} {k}:to LEFT RIGHT {seconds}", "RPUSH {k} {i}", "RPUSH {k} 7 8 9", ""),
    "BRPOPLPUSH": ("BRPOPLPUSH {k} {k}:to {seconds}", "RPUSH {k} {i}", "RPUSH {k} 7 8 9", ""),
    "BLMPOP": ("BLMPOP {seconds} 2 {k} {k}:2 LEFT COUNT 2", "RPUSH {k} {i}", "RPUSH {k} 7 8 9", ""),
    "BZPOPMIN": ("BZPOPMIN {k} {seconds}", "ZADD {k} {i} {i}", "ZADD {k} 7 7 8 8 9 9", ""),
    "BZPOPMAX": ("BZPOPMAX {k} {seconds}", "ZADD {k} {i} {i}", "ZADD {k} 7 7 8 8 9 9", ""),
    "BZMPOP": ("BZMPOP {seconds} 2 {k} {k}:2 MIN COUNT 2", "ZADD {k} {i} {i}", "ZADD {k} 7 7 8 8 9 9", ""),
    "XREAD": ("XREAD BLOCK {ms} STREAMS {k} $", "XADD {k} {i}-1 f v", "XADD {k} 7-1 f v", ""),
    "XREADGROUP": ("XREADGROUP GROUP g c BLOCK {ms} STREAMS {k} >", "XADD {k} {i}-1 f v", "XADD {k} 7-1 f v",
                   "XGROUP CREATE {k} g 0 MKSTREAM\nXGROUP CREATECONSUMER {k} g c"),
}

# $wait(key) or $wait(key,milliseconds), $give(key,i), $several(key), $before(key), and EXPECTED; the rest is a script (harness/script.py).
SITUATIONS = r"""
[inside MULTI nobody waits]
$before(k)
MULTI
$wait(k)
EXEC
$give(k,1)
MULTI
$wait(k)
$wait(k)
EXEC

[inside a script nobody waits]
$before(k)
!EVAL "return redis.call(unpack(ARGV))" 2 k k:to $wait(k)
$nothing(in a script)
$give(k,1)
!EVAL "return redis.call(unpack(ARGV))" 2 k k:to $wait(k)
$one(in a script)
FLUSHDB

[the time passes]
$before(k)
2: $wait(k,30)
$give(k,1)

[CLIENT UNBLOCK]
$before(k)
2: PING
CLIENT UNBLOCK {id2}
2&: $wait(k)
CLIENT UNBLOCK {id2}
2<
2&: $wait(k)
CLIENT UNBLOCK {id2} TIMEOUT
2<
2&: $wait(k)
CLIENT UNBLOCK {id2} ERROR
2<
CLIENT UNBLOCK {id2} ERROR
CLIENT UNBLOCK {id2} OTHER
$give(k,1)
2: PING

[an element comes while writes are paused]
$before(k)
2&: $wait(k)
CLIENT PAUSE 100000 WRITE
3&: $give(k,1)
CLIENT UNPAUSE
3<
2<

[an element comes while all are paused]
$before(k)
2&: $wait(k)
CLIENT PAUSE 200 ALL
3: $give(k,1)
2<

[the time passes while all are paused]
$before(k)
2&: $wait(k,100)
CLIENT PAUSE 300 ALL
2<
3: $give(k,1)

[a wait begins while writes are paused]
$before(k)
2: PING
CLIENT PAUSE 100000 WRITE
2&: $wait(k)
CLIENT UNPAUSE
$give(k,1)
2<

[the client is killed]
$before(k)
2&: $wait(k)
CLIENT KILL ID {id2}
$give(k,1)
3: PING

[the key is made and deleted in one transaction]
$before(k)
2&: $wait(k)
MULTI
$give(k,1)
DEL k
$before(k)
EXEC
$give(k,2)
2<

[the key is made, deleted and made again in one transaction]
$before(k)
2&: $wait(k)
MULTI
$give(k,1)
DEL k
$before(k)
$give(k,2)
EXEC
2<

[the key is deleted]
$before(k)
2&: $wait(k)
DEL k
$before(k)
$give(k,1)
$gone(2)

[the key's time comes]
$before(k)
2&: $wait(k)
PEXPIRE k 1
sleep 0.3
EXISTS k
$before(k)
$give(k,1)
$gone(2)

[the key gets another type]
$before(k)
2&: $wait(k)
SET k text
DEL k
$before(k)
$give(k,1)
$other(2)

[the key has another type for a moment]
$before(k)
2&: $wait(k)
MULTI
SET k text
DEL k
$before(k)
$give(k,1)
EXEC
2<

[the key has another type]
SADD k x
$wait(k)

[RENAME brings the key]
$before(k)
2&: $wait(k)
$before(o)
$give(o,1)
RENAME o k
2<

[RENAMENX and COPY bring the key]
$before(k)
2&: $wait(k)
$before(o)
$give(o,1)
COPY o k REPLACE
2<
DEL k
$before(k)
3&: $wait(k)
DEL k
RENAMENX o k
$gone(3)

[MOVE brings the key]
2&: $wait(k,1000)
SELECT 1
$before(k)
$give(k,1)
MOVE k 0
2<

[SWAPDB brings the key]
$before(k)
2&: $wait(k)
SELECT 1
$before(k)
$give(k,1)
SWAPDB 0 1
2<

[SWAPDB takes the waiting client's keys away]
SELECT 1
$before(k)
SELECT 0
2: SELECT 1
2&: $wait(k)
SWAPDB 0 1
$before(k)
$give(k,1)
SWAPDB 0 1
$gone(2)

[RESTORE brings the key]
$before(k)
2&: $wait(k)
$before(o)
$give(o,1)
EVAL "return redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]), 'REPLACE')" 2 o k
2<

[a script brings the key]
$before(k)
2&: $wait(k)
EVAL "redis.call(unpack(ARGV)) return redis.call('EXISTS', KEYS[1])" 1 k $give(k,1)
2<

[FLUSHALL]
$before(k)
2&: $wait(k)
FLUSHALL
$before(k)
$give(k,1)
$gone(2)

[several wait: the first one is first]
$before(k)
2&: $wait(k)
3&: $wait(k)
4&: $wait(k)
$give(k,1)
$give(k,2)
$give(k,3)
2<
3<
4<

[several wait and several elements come at once]
$before(k)
2&: $wait(k)
3&: $wait(k)
4&: $wait(k)
$several(k)
$give(k,10)
$give(k,11)
2<
3<
4<

[the first of several gives up]
$before(k)
2&: $wait(k)
3&: $wait(k)
CLIENT UNBLOCK {id2}
$give(k,1)
2<
3<

[several elements come in a transaction]
$before(k)
2&: $wait(k)
3&: $wait(k)
MULTI
$give(k,1)
$give(k,2)
EXEC
$give(k,3)
2<
3<

[who waits again is the last one]
$before(k)
2&: $wait(k)
3&: $wait(k)
$give(k,1)
2<
2&: $wait(k)
$give(k,2)
$give(k,3)
3<
2<

[a user's right is taken away]
ACL SETUSER ann on nopass +@all ~*
$before(k)
2: AUTH ann x
2&: $wait(k)
ACL SETUSER ann resetkeys ~other
$give(k,1)
CLIENT UNBLOCK {id2}
2<!
=> -NOPERM <*> ; 7.2 runs the command again
ACL DELUSER ann
FLUSHDB
"""

# What Redis 7.0 answers in another way than 7.2: for most commands, for XREAD, for XREADGROUP. {n}: a connection.
EXPECTED = {
    "nothing": ("=> nil ; 7.4 runs it without waiting",) * 3,
    "one": ("=> <*>1<*> ; likewise", "=> nil ; $ is the entry that is there", "=> <*>1<*> ; likewise"),
    "gone": ("{n}<", "{n}<",
             "{n}<!\n=> -NOGROUP No such key 'k' or consumer group 'g' in XREADGROUP with GROUP option ; as if it came now"),
    "other": ("{n}<", "{n}<", "{n}<!\n=> -WRONGTYPE Operation against a key holding the wrong kind of value ; as if it came now"),
}

_servers = {}


def text_for(command):
    wait, give, several, before = COMMANDS[command]

    def fill(match):
        what, words = match.group(1), match.group(2).split(",")
        if what in EXPECTED:
            return EXPECTED[what][("XREAD", "XREADGROUP").index(command) + 1 if command[0] == "X" else 0].format(n=words[0])
        if what == "wait":
            ms = int(words[1]) if len(words) > 1 else 0
            return wait.format(k=words[0], ms=ms, seconds=ms / 1000 if ms else 0)
        form = {"give": give, "several": several, "before": before or "PING"}[what]
        return form.format(k=words[0], i=words[1] if len(words) > 1 else "")
    return re.sub(r"\$(\w+)\(([^)]*)\)", fill, SITUATIONS)


def register(command):
    @test(f"{command} in every situation", seconds=90)
    def _():
        found = []
        for protocol in (2, 3):
            for name, lines in script.parse_lines(text_for(command).splitlines()):
                try:
                    differences = script.play(lines, *beside_redis(_servers), protocol, subject_is_redis())
                except AssertionError as e:
                    differences = [str(e)]
                found += [f"{name} (RESP{protocol}): {each}" for each in differences]
        if found:
            raise AssertionError(f"{len(found)} differences\n" + "\n".join(found))


for _command in COMMANDS:
    register(_command)


# ---- In a cluster ----

def begin_to_wait(node):
    """{command: a connection on which it waits for a key of slot SLOT}"""
    waiting = {}
    for command, (wait, _, _, before) in COMMANDS.items():
        waiting[command] = node.connect(timeout=60)
        for line in before.format(k="{foo}" + command).splitlines():
            waiting[command].command(*line.split())
        waiting[command].socket.sendall(encode(wait.format(k="{foo}" + command, ms=0, seconds=0).split()))
    wait_until(lambda: int(node.info("clients")["blocked_clients"]) == len(waiting), 30, "all wait")
    return waiting


def answers(c, waiting):
    """What each is told, with the node's letter for its address, and whether it is disconnected."""
    told = {}
    for command, connection in waiting.items():
        reply = as_text(connection.read())
        for letter, node in zip("ABCDEF", c.nodes):
            reply = reply.replace(node.address, letter)
        connection.send("PING")
        told[command] = (reply, connection.closed_by_server(0.2))
        connection.close()
    return told


def story_of_a_cluster(binary):
    with Cluster(4, binaries=[binary] * 4, create=False) as c:
        a, b, _, replica = c.nodes
        c.cli("--cluster", "create", *[n.address for n in c.nodes[:3]], "--cluster-yes")
        c.cli("--cluster", "add-node", replica.address, a.address, "--cluster-slave", "--cluster-master-id", c.id_of(c.nodes[2]))
        wait_until(lambda: replica.info("replication").get("master_link_status") == "up", 30, "the replica follows")
        c.wait_ok()
        waiting = begin_to_wait(c.nodes[2])
        equal(text(replica, "CLUSTER", "FAILOVER"), "OK")
        story = [("CLUSTER FAILOVER", answers(c, waiting))]
        wait_until(lambda: c.owner(SLOT) is replica and c.agree(), 30, "all know the new master")
        waiting = begin_to_wait(replica)
        open_slot(c, replica, a)
        move_keys(replica, a)
        group = {"XREADGROUP": waiting.pop("XREADGROUP")}  # its stream has gone; 7.0 says so, 7.2 asks the route again
        story.append(("MIGRATE", answers(c, group)))
        equal(int(replica.info("clients")["blocked_clients"]), len(waiting), "the others wait while the slot is open")
        for node in (a, replica, b):
            equal(text(node, "CLUSTER", "SETSLOT", SLOT, "NODE", c.id_of(a)), "OK")
        story.append(("SETSLOT", answers(c, waiting)))
        if not replica.is_redis:
            wait_until(c.agree, 30, "all know the slot's new owner")
            waiting = begin_to_wait(a)
            equal(text(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", c.id_of(replica)), "OK")
            story.append(("CLUSTER MIGRATESLOTS", answers(c, waiting)))
    return story


@test("every blocking command when its node becomes a replica and when its slot moves, as in Redis", seconds=180)
def _():
    ours, theirs = story_of_a_cluster(None), story_of_a_cluster(REDIS)
    if not subject_is_redis():
        equal(ours.pop(1)[1], {"XREADGROUP": (f"-ASK {SLOT} A", False)})
        equal(ours.pop()[1], {command: (f"-MOVED {SLOT} D", False) for command in COMMANDS})
        theirs.pop(1)
    equal(ours, theirs)
