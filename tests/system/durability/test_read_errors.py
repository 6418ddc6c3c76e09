"""A disk that fails a read in the middle of a command.

Each command runs on keys that are on disk only, and its N-th read fails, for every N. It must either do all of its work, or reply with an
error and change nothing. A few work item by item, and keep the items that they have completed. A replica, whose disk is healthy, must
have the same data either way.
"""
import contextlib
import itertools
from typing import Any, Iterator

from harness import big_keys
from harness.bad_sector import BadSector
from harness.big_keys import Command
from harness.replicas import follow, wait_caught_up
from harness.resp import Connection, ConnectionLost, show
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis

ELEMENTS = 200
SPANNED_ENTRIES = 13000     # enough for the rows that count the entries of a long stream
NEW_FAMILY_KEYS = 1001      # a FLUSHALL of so many keys drops the old files, so that no compaction changes what a command reads
FUTURE_MS = 4102444800000


def element(number: int) -> str:
    """They are long, so that a collection spans several blocks."""
    return f"{number:03}" + "." * 100


def fill_commands(key: str) -> Iterator[Command]:
    """Creates a key whose name says its type. A word of a command that is no such name creates nothing."""
    kind = key.rstrip("23")
    numbers = range(ELEMENTS) if kind == key else range(ELEMENTS // 2, ELEMENTS * 3 // 2)
    names = [element(i) for i in numbers]
    if kind in ("hash", "timed"):
        yield ("HSET", key, *(word for i in numbers for word in (element(i), i)))
    if kind == "timed":
        yield ("HPEXPIREAT", key, FUTURE_MS, "FIELDS", len(names[::2]), *names[::2])
    if kind == "set":
        yield ("SADD", key, *names)
    if kind == "zset":
        yield ("ZADD", key, *(word for i in numbers for word in (i, element(i))))
    if kind == "list":
        yield ("RPUSH", key, *names)
    if kind == "short":
        yield ("SET", key, key * 1000)
    if kind == "long":
        yield ("SET", key, "".join(names) * 13)
    if kind == "hll":
        yield ("PFADD", key, *(f"{key}{i}" for i in range(5000)))
    if kind == "json":
        yield ("JSON.SET", key, "$", '{"n":1,"text":"' + "".join(names) + '"}')
    if kind in ("bloom", "cuckoo"):
        yield ("BF.RESERVE", key, 0.01, 30000) if kind == "bloom" else ("CF.RESERVE", key, 30000)
        yield ("BF.INSERT" if kind == "bloom" else "CF.INSERT", key, "ITEMS", *names)
    if kind == "layered":
        yield ("CF.RESERVE", key, 8000, "MAXITERATIONS", 1)
        yield ("CF.INSERT", key, "ITEMS", *range(9000))
    if kind == "stream":
        yield from (("XADD", key, i + 1, "field", element(i)) for i in range(3 * ELEMENTS))
        for group in ("g", "rewound"):
            yield ("XGROUP", "CREATE", key, group, 0)
            yield from (("XREADGROUP", "GROUP", group, name, "COUNT", ELEMENTS, "STREAMS", key, ">") for name in ("first", "other"))
        yield ("XGROUP", "SETID", key, "rewound", 150)
    if kind == "ranked":
        yield from big_keys.fill_commands("zset", key, 0, 3000)
    if kind == "spanned":
        yield from big_keys.fill_commands("stream", key, 0, SPANNED_ENTRIES)
    if kind == "idempotent":
        yield ("XADD", key, FUTURE_MS, "a", "b")
        yield from (("XADD", key, "IDMP", f"p{i % 2}", element(i), "*", "a", "b") for i in numbers)


# @N stands for element number N. ? marks a command whose result is random or depends on the clock, and ~ one that works item by item.
COMMANDS = {
    "hashes": """HSET hash @900 a @1 b @70 c @150 d | HMSET hash @1 a @70 b @150 c | HSETNX hash @1 a | HDEL hash @1 @70 @150 @199
        | HINCRBY hash @1 5 | HINCRBYFLOAT hash @1 0.5 | HGETALL hash | HMGET hash @1 @70 @150 | HEXISTS hash @1 | HSTRLEN hash @1
        | HSCAN hash 0 COUNT 500 | ?HRANDFIELD hash 3 | HGETDEL hash FIELDS 3 @1 @70 @150 | HDEL hash @1 @900 @70 @1 @150 @901""",
    "hashes with expiring fields": f"""HPEXPIREAT hash {FUTURE_MS} FIELDS 3 @1 @70 @150 | HPEXPIREAT timed 1 FIELDS 3 @1 @70 @150
        | HPEXPIREAT timed {FUTURE_MS + 1} FIELDS 3 @1 @70 @150 | HPERSIST timed FIELDS 3 @2 @70 @150 | HSET timed @1 a @70 b @150 c
        | HDEL timed @1 @70 @150 | HSETEX timed PXAT {FUTURE_MS} FIELDS 3 @1 a @70 b @150 c | HSETEX hash FIELDS 3 @1 a @70 b @150 c
        | HGETEX timed PERSIST FIELDS 3 @2 @70 @150 | HPEXPIRETIME timed FIELDS 3 @1 @70 @150 | HINCRBY timed @2 1 | HGETALL timed
        | HGETEX hash PXAT {FUTURE_MS} FIELDS 3 @2 @70 @150 | HSETEX hash PXAT {FUTURE_MS} FIELDS 3 @1 a @70 b @150 c""",
    "sets": """SADD set @900 @1 @70 @901 @150 | SREM set @1 @70 @150 | SMOVE set set2 @150 | SMOVE set set2 @1 | ?SPOP set | ?SPOP set 5
        | ?SPOP set 150 | SMEMBERS set | SMISMEMBER set @1 @70 @150 | SINTER set set2 | SINTERCARD 2 set set2 | SDIFF set set2
        | SUNIONSTORE set3 set set2 | SINTERSTORE set set set2 | SDIFFSTORE new set set2 | ?SRANDMEMBER set -5""",
    "sorted sets": """ZADD zset 5 @900 7 @1 8 @70 9 @150 | ZADD zset GT CH 500 @1 500 @70 500 @150 | ZINCRBY zset 5 @1
        | ZREM zset @1 @70 @150 | ZPOPMIN zset 100 | ZPOPMAX zset 100 | ZPOPMIN zset | ZMPOP 2 new zset MAX COUNT 60 | BZPOPMAX zset 1
        | ZREMRANGEBYSCORE zset 10 150 | ZREMRANGEBYRANK zset 10 150 | ZREMRANGEBYLEX zset [010 [150 | ZRANK zset @150
        | ZRANGE zset 0 -1 REV | ZCOUNT zset 10 150 | ZMSCORE zset @1 @150 | ZRANGESTORE zset2 zset 10 150 | ZDIFF 2 zset zset2
        | ZUNIONSTORE zset 2 zset zset2 | ZINTERSTORE new 2 zset set2 | GEOADD zset 1 2 @1 3 4 @70 5 6 @150 | GEOPOS zset @1 @150
        | GEOSEARCHSTORE zset2 zset FROMMEMBER @1 BYRADIUS 1 km | ZRANK ranked m2000 | ZREMRANGEBYRANK ranked 2000 2010""",
    "lists": """LPOP list | LPOP list 100 | RPOP list 100 | LMPOP 2 new list RIGHT COUNT 60 | BLPOP list 1 | RPUSH list a b | LSET list 70 a
        | LINSERT list BEFORE @90 a | LINSERT list AFTER @110 a | LREM list 1 @90 | LREM list 1 @110 | LREM list -1 @90 | LREM list 0 @90
        | LTRIM list 30 170 | LTRIM list 100 101 | LMOVE list list2 LEFT RIGHT | LMOVE list list LEFT RIGHT | LRANGE list 0 -1
        | LPOS list @150 | LINDEX list 150 | SORT list ALPHA DESC STORE list2""",
    "strings": """APPEND long @1 | SETRANGE long 16380 @1 | GETRANGE long 16000 50000 | SETBIT long 200000 1 | GETDEL long | GETSET long a
        | BITFIELD long SET u8 0 1 INCRBY u16 131064 1 SET u8 900000 1 | BITCOUNT long 0 50000 | BITOP XOR long2 long short
        | GETEX long PXAT 4102444800000 | SET long a GET | MSET short a short2 b short3 c | MSETNX new a short b | MGET short short2 short3
        | PFMERGE hll hll2 hll3 | PFCOUNT hll hll2""",
    "keys": """DEL short short2 short3 | UNLINK hash set short | EXISTS short short2 | RENAME hash set | RENAME zset new | RENAME long new
        | COPY hash set REPLACE | COPY zset new | COPY list new | COPY long new | COPY stream new | COPY timed new | COPY bloom new
        | MOVE hash 1 | MOVE stream 1 | MOVE long 1 | DUMP zset | PEXPIREAT hash 1 | SORT set ALPHA LIMIT 0 3
        | SCAN 0 MATCH hash COUNT 100000 | KEYS hash | MEMORY USAGE hash""",
    "streams": """XADD stream 900 a b | XADD stream MAXLEN 100 900 a b | ~XADD stream MINID ~ 450 900 a b | XTRIM stream MAXLEN 100
        | ~XTRIM stream MINID 300 DELREF | XTRIM stream MAXLEN 100 ACKED | XDEL stream 1 200 400 600 | ~XDELEX stream DELREF IDS 3 1 200 400
        | XRANGE stream - + | XREVRANGE stream + - COUNT 100 | XREAD STREAMS stream stream2 500 500 | XSETID stream 900
        | XDEL spanned 1 9000 12999 | XADD idempotent IDMP p0 one * a b | XADD idempotent IDMP p2 one * a b
        | XIDMPRECORD idempotent p1 one 4102444800000-5 | XCFGSET idempotent IDMP-MAXSIZE 5""",
    "consumer groups": """~XREADGROUP GROUP g second STREAMS stream > | XREADGROUP GROUP g first STREAMS stream 0
        | ~XREADGROUP GROUP g first COUNT 50 STREAMS stream stream2 > > | ?~XREADGROUP GROUP g second COUNT 250 CLAIM 0 STREAMS stream >
        | ~XREADGROUP GROUP rewound second COUNT 100 STREAMS stream >
        | XACK stream g 1 200 400 | ~XACKDEL stream g IDS 3 1 200 400 | ~XNACK stream g FAIL IDS 3 1 200 400
        | ~XCLAIM stream g second 0 1 200 400 | ~XAUTOCLAIM stream g second 0 150 COUNT 100 | XPENDING stream g
        | XGROUP CREATE stream i $ | XGROUP SETID stream g 100 | XGROUP CREATECONSUMER stream g second
        | XGROUP DELCONSUMER stream g first | XGROUP DESTROY stream g | XINFO GROUPS stream""",
    "documents and filters": """JSON.MSET json $.n 2 json2 $.n 3 | JSON.MGET json json2 $.n | BF.ADD bloom a | BF.MADD bloom a b c
        | BF.MEXISTS bloom @1 @2 | CF.ADD cuckoo a | ~CF.INSERT cuckoo ITEMS a b c | CF.DEL cuckoo @1 | CF.COUNT cuckoo @1
        | CF.COMPACT layered""",
}


def state_of(c: Connection, words: list[str]) -> list[Any]:
    """All data, with the groups of the streams among the words, but without the times of deliveries."""
    state = [c.must("DEBUG", "DIGEST"), c.must("DBSIZE")]
    for key in sorted({"stream", "stream2", "spanned", "idempotent"} & set(words)):
        if not c.must("EXISTS", key):
            continue
        state.append(c.must("XINFO", "STREAM", key))
        for group in c.must("XINFO", "GROUPS", key):
            state += [group, [consumer[:4] for consumer in c.must("XINFO", "CONSUMERS", key, group[1])]]
            state.append([(entry, owner, deliveries) for entry, owner, _, deliveries in c.must("XPENDING", key, group[1], "-", "+", 1000)])
    return state


class Shard:
    """A master on a disk that can fail, and its replica."""

    def __init__(self, stack: contextlib.ExitStack, **options: Any) -> None:
        if subject_is_redis():
            skip("Redis does not read its data from disk")
        self.disk = BadSector()
        self.master = stack.enter_context(Server(env=self.disk.env, enable_debug_command="yes", **options))
        self.replica = stack.enter_context(Server(enable_debug_command="yes"))
        follow(self.replica, self.master)
        self.c = stack.enter_context(self.master.connect())

    def fill(self, words: list[str]) -> list[Any]:
        """Creates the keys among the words, and no others. Returns the state."""
        self.c.must("MSET", *range(2 * NEW_FAMILY_KEYS))
        self.c.must("FLUSHALL")
        replies = self.c.pipeline([command for key in sorted(set(words)) for command in fill_commands(key)])
        equal([reply for reply in replies if reply[0] == "-"], [])
        self.c.must("DEBUG", "DRAIN")
        return state_of(self.c, words)

    def run_cold(self, words: Command, bad_read: int) -> Any:
        self.c.must("DEBUG", "EVICT")
        self.c.must("DEBUG", "EVICT-BLOCKS")
        self.disk.spoil(bad_read)
        return self.c.command(*words)

    def replica_state(self, words: list[str]) -> list[Any]:
        wait_caught_up(self.replica, self.master)
        with self.replica.connect() as c:
            return state_of(c, words)


def spoil_each_read(shard: Shard, line: str) -> int:
    """Returns how often the command has failed."""
    words = [element(int(word[1:])) if word[0] == "@" else word for word in line.lstrip("?~").split()]
    before = shard.fill(words)
    failures, successes = 0, []
    for read in itertools.count(1):
        what = f"{line}, with read {read} failing"
        reply = shard.run_cold(words, read)
        has_failed = shard.disk.heal()
        state = state_of(shard.c, words)
        if reply[0] == "-":
            true(has_failed and b"Input/output error" in reply[1], f"{what}: {show(reply)}")
            true(state == before or "~" in line[:2], f"{what}: it replied with an error, but changed the data")
            failures += 1
        else:
            successes.append((reply, state))
        if state != before or not has_failed:
            true(shard.replica_state(words) == state, f"{what}: the replica differs")
        if not has_failed:
            break
        if state != before:
            before = shard.fill(words)
    true(line[0] == "?" or all(each == successes[-1] for each in successes), f"{line}: a failed read gave a wrong result, and no error")
    return failures


def add_test(subject: str, lines: list[str]) -> None:
    @test(f"a read error in a command on {subject} is reported, and leaves master and replica the same", seconds=300)
    def _() -> None:
        with contextlib.ExitStack() as stack:
            shard = Shard(stack)
            true(sum(spoil_each_read(shard, line.strip()) for line in lines) > len(lines), "hardly any command has met the bad block")


for group_name, text in COMMANDS.items():
    add_test(group_name, text.split("|"))


def check_interrupted(shard: Shard, words: Command, name: str, bad_read: int) -> None:
    """The command called `name` must end the master, and leave no trace. The master then runs again."""
    shard.c.must("DEBUG", "DRAIN")
    before = state_of(shard.c, [])
    with contextlib.suppress(ConnectionLost):
        reply = shard.run_cold(words, bad_read)
        raise AssertionError(f"the node has replied {show(reply)} to {name}")
    true(shard.master.wait_end() != 0 and shard.disk.heal(), "the exit status does not show the failure")
    true(f"command_interrupted command={name} " in shard.master.log_tail(100), "the log does not give the reason")
    with shard.master.start().connect() as c:
        equal([state_of(c, []), shard.replica_state([])], [before, before])


@test("a read error that leaves a key half changed ends the process, and the restart undoes the whole transaction")
def _() -> None:
    fields = range(3000)        # too large for the caches, so HSET reads them a second time while it changes them
    pairs = [word for i in fields for word in (i, "new")]
    script = "redis.call('SET', 'other', 1) return redis.pcall('HSET', 'hash', unpack(ARGV))"
    with contextlib.ExitStack() as stack:
        shard = Shard(stack, maxmemory="16mb")
        for first in fields[::100]:
            shard.c.must("HSET", "hash", *(word for i in range(first, first + 100) for word in (i, "." * 5000)))
        check_interrupted(shard, ("EVAL", script, 2, "hash", "other", *pairs), "hset", bad_read=len(fields) * 3 // 2)


@test("a read error after DEL, MSET or MSETEX has changed some of its keys ends the process, and the restart undoes the command")
def _() -> None:
    keys = [f"{{k}}{i}" for i in range(500)]        # too large for the memory, so each is read a second time when it is changed
    pairs = [word for key in keys for word in (key, "new")]
    with contextlib.ExitStack() as stack:
        shard = Shard(stack, maxmemory="16mb")
        for key in keys:
            shard.c.must("JSON.SET", key, "$", '"' + "." * 60_000 + '"')     # short enough to lie in the key's record
        for words in (("DEL", *keys), ("MSET", *pairs), ("MSETEX", len(keys), *pairs, "XX")):
            check_interrupted(shard, words, str(words[0]).lower(), bad_read=len(keys) * 3 // 2)
            shard.c = stack.enter_context(shard.master.connect())


def add_all_or_nothing_test(line: str, key: str, step: int) -> None:
    @test(f"a read error anywhere in {line} of a key larger than the caches changes nothing", seconds=300)
    def _() -> None:
        with contextlib.ExitStack() as stack:
            shard = Shard(stack, maxmemory="16mb")
            for first in range(0, 3000, 100):
                members = [f"{i:05000}" for i in range(first, first + 100)]
                shard.c.must({"list": "RPUSH", "set": "SADD"}[key], key, *members)
            shard.c.pipeline([("SET", "target", "old"), ("DEBUG", "DRAIN")])
            before = state_of(shard.c, [])
            for read in itertools.count(1000, step):
                try:
                    if shard.run_cold(line.split(), read)[0] != "-":
                        break
                    shard.disk.heal()
                except ConnectionLost:
                    true(shard.master.wait_end() != 0 and shard.disk.heal(), shard.master.log_tail())
                    shard.c = stack.enter_context(shard.master.start().connect())
                equal([state_of(shard.c, []), shard.replica_state([])], [before, before], f"after read {read} has failed")
            shard.disk.heal()
            true("command_interrupted" in shard.master.log_tail(1000), "no read has failed after the first change")
            equal(shard.replica_state([]), state_of(shard.c, []))


add_all_or_nothing_test("COPY set target REPLACE", "set", 1500)
add_all_or_nothing_test("COPY list target REPLACE", "list", 1500)
add_all_or_nothing_test("SPOP set 2000", "set", 400)
