"""Numbers and options in unusual forms reach the replica, whether Cairn is the master of Redis or Valkey or their replica."""
from typing import Any

from harness import dump
from harness.peers import redis8, valkey9
from harness.replicas import follow, wait_caught_up
from harness.runner import equal, test
from harness.server import Server, must

IDS = ["+1", " 1", "1- 1", "1-+1", "1--0", "1--1", "1--01", "1\0x", "1-2\0", "\t+3-*", " -3-*", "3-*\0", "1 ", " ", "\0", "-0", "1-",
       "18446744073709551616"]
OF_VALKEY = [*(("XADD", key, text, "field", "value") for key, text in enumerate(IDS)), ("XDEL", 0, "+1"),
             ("RPUSH", "list", "1", "1e-320"), ("SORT", "list", "STORE", "sorted")]
OF_REDIS = [("ZADD", "scores", "CH", "0x10", "0x10", 1, "a", 2, "b", "0X1.8p1", "c", 4, "d", "0x" + "0" * 400 + "5", "e"),
            ("ZREMRANGEBYSCORE", "scores", "( 1", "0x2"), ("ZREMRANGEBYSCORE", "scores", "4\0junk", "(0x5"),
            ("ZADD", "emptied", 1, "a"), ("ZREMRANGEBYSCORE", "emptied", 0, "0x1"),
            ("GEOADD", "places", "NX", 1, "0x2", "x", "0x3", 4, "y"),
            ("RPUSH", "list", "a", "b", "a"), ("LREM", "list", -2**63, "a"), ("RPUSH", "gone", "a"), ("LREM", "gone", -2**63, "a")]
GROUPS = """XGROUP CREATE s first - MKSTREAM | XADD s 1 f v | XADD s 2 f v | XGROUP CREATE s last + ENTRIESREAD 1
    | XGROUP CREATE s twice 1 ENTRIESREAD 2 ENTRIESREAD 1 | XGROUP CREATE new g $ MKSTREAM ENTRIESREAD 0 MKSTREAM
    | XGROUP CREATE s moved 0 | XGROUP SETID s moved $ ENTRIESREAD 1 ENTRIESREAD 2"""
# Each % is a zero byte.
TERMINATED = """SET s 1 NX% | SET s 2 XX%x PXAT% 4102444800000 | SET s 3 KEEPTTL% | SET s 4 IFEQ% 3 | PEXPIREAT s 4102444800001 NX%
    | MSETEX 1 m v NX% | BITFIELD b OVERFLOW% SAT% INCRBY% u8 0 300 | BITOP NOT% not s | COPY s copy DB% 0 REPLACE%
    | RPUSH l 3 1 2 | LINSERT l BEFORE% 1 4 | LMOVE l moved LEFT% RIGHT% | SET w1 one | SORT l GET% w* GET% #% DESC% STORE% sorted
    | ZADD z NX% CH% 0 a 0 b 0 c | ZREMRANGEBYLEX z -% [a | ZRANGESTORE range z +% -% BYLEX% REV% LIMIT% 0 1
    | ZUNIONSTORE union 1 z WEIGHTS% 2 AGGREGATE% MAX% | GEOADD g CH% 1 1 a 1.01 1 b | GEORADIUS g 1 1 5 km% STORE% near
    | GEOSEARCHSTORE found g FROMMEMBER% a BYRADIUS% 5 km% DESC% COUNT% 1 | ZADD z INCR% 1 c
    | HSETEX h FNX% FIELDS% 1 f v | HPEXPIREAT h 4102444800000 NX% FIELDS% 1 f
    | XADD x 1 f v | XADD x 2 f v | XADD x NOMKSTREAM% MAXLEN% =% 2 3 f v | XTRIM x MINID% 3 | XSETID x 4 ENTRIESADDED% 4
    | XGROUP CREATE x g $% ENTRIESREAD% 1 | XGROUP SETID x g -% | XREADGROUP GROUP% g c STREAMS% x >""".replace("%", "\0")
ZEROS = "0" * 6000
LONG = f"""ZADD z {ZEROS}1 a 2.{ZEROS} b 3 c | ZINCRBY z 1.5{ZEROS} c | ZREMRANGEBYSCORE z (1.{ZEROS} {ZEROS}2
    | ZRANGESTORE range z 0 {ZEROS}1 BYSCORE | ZUNIONSTORE union 1 z WEIGHTS {ZEROS}2 | GEOADD g 1.{ZEROS} 1 a
    | GEORADIUS g {ZEROS}1 1 {ZEROS}5 km STORE near | RPUSH l 3 2.{ZEROS} 1 | SORT l STORE sorted"""
TINY = """ZADD z 2e-324 a 1 b | ZUNIONSTORE union 1 z WEIGHTS 2e-324 | GEOADD g 0 0 a | GEORADIUS g 2e-324 0 5 km STORE near
    | RPUSH l 1 2e-324 -1 | SORT l STORE sorted"""
WRAPPING = f"""RPUSH l a b c | LSET l {2**32 + 1} one | LSET l {2**63 - 1} last | LSET l {-2**63} first
    | BITFIELD b SET u8 #{2**62} 1 SET u8 #{1 - 2**63} 2"""


def contents(node: Server) -> dict[bytes, Any]:
    with node.connect() as c:
        return dict(dump.dump(c))


def write(master: Server, requests: str) -> None:
    with master.connect() as c:
        for request in requests.split("|"):
            c.must(*request.split())


def check_replicas_of_cairn(requests: str) -> None:
    with Server() as node, redis8(appendonly="no") as redis, valkey9(appendonly="no") as valkey:
        for replica in (redis, valkey):
            follow(replica, node)
        write(node, requests)
        expected = contents(node)
        for replica in (redis, valkey):
            wait_caught_up(replica, node)
            equal(dump.differences(contents(replica), expected), [], replica.binary)
        equal(dump.differences(contents(node.restart(kill=True)), expected), [], "after recovery")


def check_cairn_as_replica(master: Server, requests: str) -> None:
    with master, Server() as node:
        must(master, "CONFIG", "SET", "repl-diskless-sync-delay", 0)
        follow(node, master)
        write(master, requests)
        wait_caught_up(node, master)
        equal(dump.differences(contents(node), contents(master)), [], master.binary)
        equal(dump.differences(contents(node.restart(kill=True)), contents(master)), [], "after recovery")


@test("clients and a Valkey master may write stream IDs with signs and spaces, and sort subnormal numbers")
def _() -> None:
    with valkey9(repl_diskless_sync_delay=0) as valkey, Server() as node, valkey.connect() as theirs:
        with node.connect() as ours:
            replies = ours.pipeline(OF_VALKEY)
        follow(node, valkey)
        equal(replies, theirs.pipeline(OF_VALKEY))
        wait_caught_up(node, valkey)
        equal(contents(node.restart(kill=True)), contents(valkey))


@test("a Valkey replica gets the writes whose numbers only Redis accepts, and so does recovery")
def _() -> None:
    with valkey9() as valkey, Server() as node:
        follow(valkey, node)
        equal([must(node, *words) for words in OF_REDIS], [6, 1, 1, 1, 1, 2, 3, 2, 1, 1])
        wait_caught_up(valkey, node)
        expected = contents(node)
        equal(contents(valkey), expected)
        equal(contents(node.restart(kill=True)), expected)


@test("Redis and Valkey replicas get the groups that were created at - or +, or with repeated options")
def _() -> None:
    check_replicas_of_cairn(GROUPS)


@test("options that end with a zero byte replicate from Redis and Valkey, and to them")
def _() -> None:
    for start in (redis8, valkey9):
        check_cairn_as_replica(start(), TERMINATED)
    check_replicas_of_cairn(TERMINATED)


@test("numbers with thousands of digits replicate in both directions, and those that Redis reads as zero from Redis")
def _() -> None:
    check_cairn_as_replica(redis8(), LONG)
    check_cairn_as_replica(redis8(), TINY)
    check_cairn_as_replica(valkey9(), LONG)
    check_replicas_of_cairn(LONG)


@test("a replica applies the arguments that its master has accepted only because it does not check them")
def _() -> None:
    check_cairn_as_replica(redis8(), f"{WRAPPING} | BITFIELD type SET u8\0 0 1")
    check_cairn_as_replica(valkey9(), f"{WRAPPING} | HSETEX h FIELDS {1 - 2**63} f v | HSETEX h EX never FNX EX 1000 FIELDS 1 g v")


@test("a replica reads a SORT pattern with a zero byte as its master did")
def _() -> None:
    check_cairn_as_replica(redis8(), """RPUSH l 1 2 | MSET w\0001 9 w\0002 5 | HSET h1\0 f v
        | SORT l BY w\0* GET # GET w\0* GET h*\0->f STORE sorted""")


@test("a floating-point number may have 1 MB, and a longer one is refused")
def _() -> None:
    longest = "1".rjust(1 << 20, "0")
    with Server() as node, node.connect() as c:
        equal([c.must("ZADD", "z", longest, "a"), c.must("ZCOUNT", "z", longest, 1)], [1, 1])
        equal([c.command("ZADD", "z", "0" + longest, "b"), c.command("ZCOUNT", "z", "0" + longest, 1)],
              [("-", b"ERR value is not a valid float"), ("-", b"ERR min or max is not a float")])
