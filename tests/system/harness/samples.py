"""samples.py - values of every data type, as the commands that make them: the one place where tests of all types take them from.

test_types.py runs RDB files, DUMP, COPY, digests, MEMORY USAGE, replication and slot moves over all of them, and fails when a type of
the engine has no sample here. Each type has a "packed" value (all of it in the key's record) and a "large" one (rows of the store, more
than one piece of every transfer); others are edges of the type. What can be seen of a type by commands is in dump.py.
"""
import glob
import os
import re

from harness.runner import equal
from harness.server import ROOT

PIECE = 500
FAR = 4102444800000                               # when keys expire that do: in 2100


def many(command, key, words, each=1):
    """One command for every PIECE elements of so many words."""
    for at in range(0, len(words), PIECE * each):
        yield [command, key, *words[at:at + PIECE * each]]


def numbers():
    return ["0", "-1", "127", "128", "-129", "32768", "2147483648", "9223372036854775807", "-9223372036854775808", "007", "-0", "1e5"]


def fields(count, size=20):
    return [w for i in range(count) for w in (f"field {i}", f"{i * 7919} " + "v" * (i % size))]


def members(count):
    return [w for i in range(count) for w in (repr(i * 7 % 1000 / 8), f"member {i}")]


def timed(key, count, each):
    """A hash whose every `each`th field expires."""
    return [*many("HSET", key, fields(count), 2),
            *[["HPEXPIREAT", key, FAR + i, "FIELDS", 1, f"field {i}"] for i in range(0, count, each)]]


def groups(key, count):
    """Two groups of a stream: one has read, and acknowledged a little; the other waits for what comes."""
    return [["XGROUP", "CREATE", key, "readers", "0"], ["XGROUP", "CREATE", key, "", "$"],
            ["XREADGROUP", "GROUP", "readers", "a", "COUNT", count, "STREAMS", key, ">"],
            ["XREADGROUP", "GROUP", "readers", "b", "COUNT", 2, "STREAMS", key, ">"],
            ["XACK", key, "readers", "1-1", "3-0", "4-1"]]


# {type: {sample: key -> commands}}
SAMPLES = {
    "string": {
        "packed": lambda k: [["SET", k, b"a value\0\xff\r\n"]],
        "large": lambda k: [["SET", k, bytes(range(256)) * 6000], ["APPEND", k, "the end"]],
        "empty": lambda k: [["SET", k, ""]],
        "number": lambda k: [["SET", k, -12345]],
        "sparse": lambda k: [["SETRANGE", k, 3000000, "behind zeros"], ["SETRANGE", k, 70000, "among zeros"]],
    },
    "list": {
        "packed": lambda k: [["RPUSH", k, "a", "", "b\0c", *numbers(), "a"]],
        "large": lambda k: many("RPUSH", k, [f"element {i} " + "x" * (i % 90) for i in range(6000)]),
        "long elements": lambda k: [["RPUSH", k, "x" * 70000, "y", "z" * 300000]],
        "pushed at both ends": lambda k: [*many("RPUSH", k, list(range(1500))), *many("LPUSH", k, list(range(1500)))],
    },
    "set": {
        "packed": lambda k: [["SADD", k, "a", "", "b\0c", *numbers()]],
        "large": lambda k: many("SADD", k, [f"member {i}" for i in range(6000)]),
        "numbers": lambda k: [["SADD", k, *range(-50, 50)]],
        "large, of numbers": lambda k: many("SADD", k, [i * i * i for i in range(3000)]),
    },
    "zset": {
        "packed": lambda k: [["ZADD", k, "1.5", "a", "-inf", "low", "inf", "high", "0.1", "", "0.1", "b\0c", "1e300", "d", "3", "e"]],
        "large": lambda k: many("ZADD", k, members(6000), 2),
        "one long member": lambda k: [["ZADD", k, 1, "m" * 70000, 2, "n"]],
    },
    "hash": {
        "packed": lambda k: [["HSET", k, "f", "v", "", "", "b\0c", b"\xff\r\n", *[w for n in numbers() for w in (n, n)]]],
        "large": lambda k: many("HSET", k, fields(6000), 2),
        "one long value": lambda k: [["HSET", k, "f", "v" * 70000, "n" * 30000, "w"]],
        "fields that expire": lambda k: timed(k, 7, 2),
        "many fields that expire": lambda k: timed(k, 3000, 3),
    },
    "stream": {
        "packed": lambda k: [["XADD", k, "1-1", "f", "v"], ["XADD", k, "1-2", "", b"b\0c\r\n"],
                             ["XADD", k, "7-0", *[w for n in numbers() for w in (n, n)]]],
        "large": lambda k: [*[["XADD", k, f"{i}-{i % 3}", "number", i, "text", "x" * (i * 37 % 90)] for i in range(1, 6000)],
                            ["XDEL", k, "17-2", "4000-1"], *groups(k, 2500)],
        "empty": lambda k: [["XADD", k, "5-5", "f", "v"], ["XDEL", k, "5-5"]],
        "groups alone": lambda k: [["XGROUP", "CREATE", k, "g", "0", "MKSTREAM"], ["XGROUP", "CREATECONSUMER", k, "g", "idle"]],
        "pending entries that were deleted": lambda k: [*[["XADD", k, f"{i}-1", "f", i] for i in range(1, 9)], *groups(k, 4),
                                                        ["XDEL", k, "2-1", "6-1"], ["XTRIM", k, "MAXLEN", 3]],
        "one long value": lambda k: [["XADD", k, "1-1", "f", "v" * 70000], ["XADD", k, "1-2", "f", "w"]],
    },
}

# Only Cairn gets these, because the Redis and Valkey servers of the tests have no modules.
MODULE_SAMPLES = {
    "ReJSON-RL": {
        "packed": lambda k: [("JSON.SET", k, "$", '{"z":1,"a":[1.0,-0.0,1e-7,18446744073709551615,null,true],"\\u0000":"\\ud83d\\ude00"}')],
        "a scalar": lambda k: [("JSON.SET", k, "$", "0")],
        "half a megabyte": lambda k: [("JSON.SET", k, "$", "[" + ",".join(f'{{"n":{i},"s":"{"x" * 200}"}}' for i in range(2500)) + "]")],
    },
    "MBbloom--": {
        "empty": lambda k: [("BF.RESERVE", k, 0.01, 100, "NONSCALING")],
        "large": lambda k: [("BF.RESERVE", k, 0.001, 300), *many("BF.MADD", k, range(6000))],
        "sparse": lambda k: [("BF.RESERVE", k, 0.01, 1000000), ("BF.MADD", k, "a", "b")],
    },
    "MBbloomCF": {
        "empty": lambda k: [("CF.RESERVE", k, 100)],
        "large": lambda k: [("CF.RESERVE", k, 1000, "EXPANSION", 2), ("CF.INSERT", k, "ITEMS", *range(5000)), ("CF.DEL", k, 7)],
    },
}

NEWER = ("fields that expire", "many fields that expire")                 # a Redis before 7.4 has no such value


def types():
    """The names in the engine's table of types. Hashes whose fields expire have a row of their own, and the name of the others."""
    names = set()
    for path in glob.glob(os.path.join(ROOT, "engine", "type", "**", "*_type.c"), recursive=True):
        with open(path) as f:
            names.update(re.findall(r'^    \.name = "([^"]+)"', f.read(), re.M))
    return sorted(names)


def fill(connection, prefix="", newer=True, modules=False):
    """Makes a key of each sample, and packed and large ones once more with an expiry. Returns their names. newer: also NEWER."""
    keys = []
    for kind, samples in (SAMPLES | MODULE_SAMPLES if modules else SAMPLES).items():
        for sample, commands in samples.items():
            if sample in NEWER and not newer:
                continue
            for expires in (False, True) if sample in ("packed", "large") else (False,):
                key = f"{prefix}{kind}: {sample}" + (", expires" if expires else "")
                equal([text for mark, text in connection.pipeline(list(commands(key))) if mark == "-"], [], key)
                if expires:
                    connection.must("PEXPIREAT", key, FAR + len(keys))
                keys.append(key)
    return keys
