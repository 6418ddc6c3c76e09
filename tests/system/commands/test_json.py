"""JSON documents: replies as RedisJSON documents them, the limits, and random changes against a model."""
import copy
import json
import random
import struct
import subprocess
from typing import Any, Iterator

from harness import dump
from harness.cluster import Cluster
from harness.node import node_command
from harness.replicas import follow, offset, wait_caught_up, wait_linked
from harness.resp import Connection, show
from harness.runner import equal, test, true
from harness.seed import seed, seed_of
from harness.server import Server, redis

SEED = seed(32)
DOCUMENT = '{"z":1,"a":{"a":2.5,"on":true},"list":[1,"x",[2],{"a":"in"}],"s":"text","none":null}'
NO_KEY = "-ERR could not perform this operation on a key that doesn't exist"


def shown(c: Connection, *words: object) -> str:
    """The reply on one line, with the quotes of JSON text as they are."""
    return str(show(c.command(*words), None)).replace("\\x22", '"').replace("\\x5c", "\\")


def play(c: Connection, lines: list[tuple[str, str]]) -> None:
    """Each line is a command on a fresh DOCUMENT in the key d, or several commands with " ; " between them. The last reply counts."""
    for line, wanted in lines:
        c.must("JSON.SET", "d", "$", DOCUMENT)
        equal([shown(c, *command.split(" ")) for command in line.split(" ; ")][-1], wanted, line)


@test("JSON commands answer a JSONPath for every value, and a legacy path for one")
def _() -> None:
    with Server() as server, server.connect() as c:
        play(c, [
            ("JSON.GET d", f'"{DOCUMENT}"'), ("JSON.GET d $..a", '"[{"a":2.5,"on":true},2.5,"in"]"'), ("JSON.GET d a.a", '"2.5"'),
            ("JSON.GET d .nope", "-ERR Path does not exist"), ("JSON.GET d $.nope", '"[]"'), ("JSON.GET nope", "nil"),
            ("JSON.GET d .z .s", '"{".z":1,".s":"text"}"'), ("JSON.GET d .z $.s", '"{".z":[1],"$.s":["text"]}"'),
            ("JSON.GET d INDENT _ NEWLINE | SPACE ~ $.a", '"[|_{|__"a":~2.5,|__"on":~true|_}|]"'),
            ("SET s x ; JSON.MGET d nope s $.z", '["[1]", nil, nil]'), ("JSON.GET s", "-WRONGTYPE Operation against a key holding the "
                                                                                      "wrong kind of value"),
            ("JSON.SET d $.z 5 NX", "nil"), ("JSON.SET d $.new 5 XX", "nil"), ("JSON.SET d $.a.new 5 NX ; JSON.GET d .a.new", '"5"'),
            ("JSON.SET d $.x.y 1", "nil"), ("JSON.SET d $..nope 1", "-Err wrong static path"),
            ("JSON.SET d $.list[9] 1", "-ERR array index out of range"),
            ("JSON.SET new $.a 1", "-ERR new objects must be created at the root"),
            ("JSON.SET d $..a 0 ; JSON.GET d $..a", '"[0,0]"'), ("JSON.SET d $ [1,", "-EOF while parsing a value at line 1 column 3"),
            ("JSON.MSET d $.z 2 e $ [] ; JSON.MGET d e $.z", '["[2]", "[]"]'), ("JSON.MSET d $.z 2 f $.a 1 ; JSON.GET d z", '"1"'),
            ('JSON.MERGE d $ {"z":null,"a":{"b":{"c":null}},"list":1,"s":null,"none":2} ; JSON.GET d',
             '"{"a":{"a":2.5,"on":true,"b":{}},"list":1,"none":2}"'),
            ('JSON.SET d $ [{},1,{"a":{}},[]] ; JSON.MERGE d $[*] {"a":{"b":1}} ; JSON.GET d $..b', '"[1,1,1,1]"'),
            ('JSON.MERGE d $..a {"f":3} ; JSON.GET d $..a', '"[{"a":{"f":3},"on":true,"f":3},{"f":3},{"f":3}]"'),
            ("JSON.NUMINCRBY d list[0] 9223372036854775807 ; JSON.NUMINCRBY d list[0] 1", '"9223372036854775809"'),
            ("JSON.NUMMULTBY d z -1 ; JSON.NUMPOWBY d z 4294967295", '"-1"'), ("JSON.NUMPOWBY d list[2][0] 64", "-ERR numeric overflow"),
            ("JSON.DEL d $..a", ":2"), ("JSON.DEL d $.list[0,0,-1] ; JSON.GET d list", '"["x",[2]]"'), ("JSON.DEL d $.* ; EXISTS d", ":0"),
            ("JSON.FORGET d", ":1"), ("JSON.DEL nope", ":0"),
            ("JSON.CLEAR d $.* ; JSON.GET d", '"{"z":0,"a":{},"list":[],"s":"text","none":null}"'),
            ("JSON.TYPE d $.*", '["integer", "object", "array", "string", "null"]'), ("JSON.TYPE d .a.a", '"number"'),
            ("JSON.NUMINCRBY d $..a 1", '"[null,3.5,null]"'), ("JSON.NUMINCRBY d z 1.0", '"2.0"'), ("JSON.NUMMULTBY d $.z -3", '"[-3]"'),
            ("JSON.NUMINCRBY d z 2 ; JSON.NUMPOWBY d z 39", '"4052555153018976267"'), ("JSON.NUMINCRBY nope $ 1", NO_KEY),
            ("JSON.NUMINCRBY d z 9223372036854775807", "-ERR numeric overflow"), ("JSON.NUMMULTBY d $..a 1e308 ; JSON.GET d a.a", '"2.5"'),
            ("JSON.TOGGLE d $.a.*", "[nil, :0]"), ("JSON.TOGGLE d a.on", '"false"'),
            ("JSON.TOGGLE d z", "-ERR Path does not exist or not a bool"),
            ('JSON.STRAPPEND d $.* "!"', "[nil, nil, nil, :5, nil]"), ("JSON.STRLEN d s", ":4"), ("JSON.STRLEN nope", "nil"),
            ("JSON.ARRAPPEND d $..* 7 8", "[nil, nil, :6, nil, nil, nil, nil, nil, nil, :3, nil, nil, nil]"),
            ("JSON.ARRINSERT d list -1 7 ; JSON.GET d list[3]", '"7"'), ("JSON.ARRINSERT d list 5 7", "-ERR index out of bounds"),
            ('JSON.ARRINDEX d $.list "x"', "[:1]"), ("JSON.ARRINDEX d list [2] 1 -2", ":-1"),
            ("JSON.ARRLEN d $.list.*", "[nil, nil, :1, nil]"),
            ("JSON.ARRPOP d list", '"{"a":"in"}"'), ("JSON.ARRPOP d $.list -99", '["1"]'),
            ("JSON.ARRTRIM d $.list 1 -2 ; JSON.GET d list", '"["x",[2]]"'), ("JSON.ARRTRIM d list 3 1", ":0"),
            ("JSON.OBJKEYS d $.a", '[["a", "on"]]'), ("JSON.OBJLEN d", ":5"), ("JSON.DEBUG MEMORY d $.z", "[:9]"),
            ("JSON.RESP d .a", '[+{, "a", "2.5", "on", +true]'), ("TYPE d", "+ReJSON-RL"),
            ("SCAN 0 TYPE ReJSON-RL MATCH d COUNT 100000", '["0", ["d"]]'), ("EXPIRE d 1000 ; JSON.SET d $ 1 ; PERSIST d", ":1")])


@test("JSON commands use the types of RESP3")
def _() -> None:
    with Server() as server, server.connect(protocol=3) as c:
        play(c, [
            ("JSON.GET d $.z", '"[1]"'), ("JSON.GET d FORMAT EXPAND $.a $.s", '[[{"a": ,2.5, "on": #t}], ["text"]]'),
            ("JSON.GET d FORMAT EXPAND1 $.list.*", '[[:1, ""x"", "[2]", "{"a":"in"}"]]'), ("JSON.TYPE d $.z", '[["integer"]]'),
            ("JSON.NUMINCRBY d $..a 1", "[nil, ,3.5, nil]"), ("JSON.ARRPOP d FORMAT EXPAND $.list", '[{"a": "in"}]')])
        c.must("JSON.ARRPOP", "d", "FORMAT", "EXPAND", "$.list", 0)
        server.restart(kill=True)
        with server.connect() as again:
            equal(again.must("JSON.GET", "d", "list"), b'["x",[2]]', "a pop with FORMAT is replayed")


@test("JSONPath selects with filters, slices, unions, wildcards and recursive descent")
def _() -> None:
    books = [{"t": "Sword", "price": 12.99, "tags": ["war"]}, {"t": "Moby", "price": 8, "isbn": "0-55"}, {"t": "sayings", "price": 8.0}]
    with Server() as server, server.connect() as c:
        c.must("JSON.SET", "d", "$", json.dumps({"books": books, "limit": 10, "n": list(range(6)), "a b": {"ü": 1}}))
        for path, wanted in [
                ("$.books[?(@.price < $.limit)].t", ["Moby", "sayings"]), ("$.books[?(@.isbn)].t", ["Moby"]),
                ("$.books[?(@.price == 8 && !@.isbn || @.tags[*] == 'war')].t", ["Sword", "sayings"]),
                ('$.books[?(@.t =~ "(?i)^s")].t', ["Sword", "sayings"]), ('$.books[?(@.t =~ "(")]', []),
                ("$.books[?(@.isbn != '0-55')].t", ["Sword", "sayings"]), ("$..[?(@ >= 12)]", [12.99]), ("$.books[?@.t > 1]", []),
                ("$.n[1:5:2]", [1, 3]), ("$.n[-2:]", [4, 5]), ("$.n[::-2]", [5, 3, 1]), ("$.n[4,0]", [4, 0]), ("$.n[6]", []),
                ("$['a b'].ü", [1]), ('$.books[0]["t",\'price\']', ["Sword", 12.99]), ("$..tags.*", ["war"])]:
            equal(json.loads(c.must("JSON.GET", "d", path)), wanted, path)
        for path in ("$.", "$[", "$.a b", "$[?(@.a ==)]", "$['a]", "$[01]", "$...a", ""):
            true(shown(c, "JSON.GET", "d", path).startswith("-JSON Path error"), f"{path!r} is refused")


@test("numbers, strings and the order of names come back as they were given")
def _() -> None:
    rng = random.Random(seed_of(SEED))
    doubles = [struct.unpack("d", rng.randbytes(8))[0] for _ in range(3000)] + [round(rng.uniform(-1e6, 1e6), i % 12) for i in range(3000)]
    doubles = [n for n in doubles if n - n == 0]
    with Server() as server, server.connect() as c:
        for text, back in [("[1,1.0,-0.0,0.1,1e2,1E21,1.5e-7,0.00001,9223372036854775807,-9223372036854775808,18446744073709551615]",
                            "[1,1.0,-0.0,0.1,100.0,1e21,1.5e-7,0.00001,9223372036854775807,-9223372036854775808,18446744073709551615]"),
                           ("18446744073709551616", "1.8446744073709552e19"), (' {"b":1,\r\n"a":2,"b":3} ', '{"b":3,"a":2}'),
                           ('"\\u0000\\/\\n\\u00e9\\ud83d\\ude00"', '"\\u0000/\\né😀"')]:
            c.must("JSON.SET", "d", "$", text.encode())
            equal(c.must("JSON.GET", "d").decode(), back)
        c.must("JSON.SET", "d", "$", json.dumps(doubles))
        equal(json.loads(c.must("JSON.GET", "d")), doubles)
        for bad in (b"", b"01", b"1e999", b"[1,]", b"{1:2}", b"nul", b"1 2", b'"\xff"', b'"\\ud800"', b'"\n"', b"NaN", b"\xef\xbb\xbf{}"):
            true(" at line " in shown(c, "JSON.SET", "d", "$", bad), f"{bad!r} is refused")


@test("JSON beyond the limits of depth, size and path complexity is refused, and nothing changes")
def _() -> None:
    with Server() as server, server.connect(timeout=120) as c:
        c.must("JSON.SET", "deep", "$", "[" * 127 + "]" * 127)
        c.must("JSON.SET", "wide", "$", json.dumps(["a" * 40 + "!"] * 1000))
        before = dump.dump(c)
        for words, complaint in [
                (("JSON.SET", "deep", "$", "[" * 1000000), "recursion limit"),
                (("JSON.ARRAPPEND", "deep", "$..*", "[]"), "recursion limit"),
                (("JSON.SET", "wide", "$[*]", json.dumps("x" * 100000)), "larger than 64 MB"),
                (("JSON.STRAPPEND", "wide", "$[*]", json.dumps("x" * 70000)), "larger than 64 MB"),
                (("JSON.DEL", "deep", "$" + "..*" * 20), "too much work"), (("JSON.DEL", "wide", '$[?(@ =~ "^(a+)+$")]'), "too much work"),
                (("JSON.GET", "wide", "$" + ".a" * 40000), "longer than 64 kB"),
                (("JSON.GET", "wide", "$[?" + "(" * 1000 + "@" + ")" * 1000 + "]"), "more than 64 conditions"),
                (("JSON.GET", "wide", "$" + "[?$" * 9 + "]" * 9), "more than 8 filters")]:
            true(complaint in shown(c, *words), f"{words[0]} {words[2][:30]}: {complaint}")
        equal(dump.differences(before, dump.dump(c)), [])


@test("JSON.MSET changes nothing if one of its changes makes a later one fail, also in a transaction or script")
def _() -> None:
    many, deep = json.dumps([0] * 1000), "[" * 100 + "]" * 100
    with Server() as server, server.connect() as c:
        c.must("JSON.MSET", "d", "$", '{"a":[1,2]}', "other", "$", "1")
        before = dump.dump(c)
        for changes, complaint in [
                (("d", "$.a", many, "d", "$.a[*]", json.dumps("x" * 70000)), "larger than 64 MB"),
                (("d", "$.a", deep, "d", "$.a..*", deep), "recursion limit"),
                (("d", "$.a", "[]", "d", "$.a[1]", "3", "d", "$.b", "1"), "out of range")]:
            words = ("JSON.MSET", "other", "$", "2", *changes, "new", "$", "3")
            replies = [c.command(*words), c.pipeline([("MULTI",), words, ("EXEC",)])[-1][1][0],
                       c.command("EVAL", "return redis.call(unpack(ARGV))", 0, *words)]
            true(all(kind == "-" and complaint.encode() in text for kind, text in replies), f"{complaint}: {replies}")
        equal(dump.differences(before, dump.dump(c)), [])
        play(c, [("JSON.MSET d $ {} d $.a.b 1 other $ 2", "nil"), ("JSON.GET other", '"2"')])


def random_value(rng: random.Random, depth: int) -> Any:
    kind = rng.randrange(7 if depth > 0 else 4)
    if kind < 4:
        return (rng.randrange(9), "s" * rng.choice((0, 3, 126, 200)), None, True)[kind]
    if kind < 6:
        return [random_value(rng, depth - 1) for _ in range(rng.randrange(4))]
    return {name: random_value(rng, depth - 1) for name in rng.sample("abc", rng.randrange(4))}


def places(value: Any) -> Iterator[tuple[Any, Any]]:
    """Every array or object inside a value with each of its indexes or names, the innermost and last ones first."""
    for key in reversed(list(value) if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else []):
        yield from places(value[key])
        yield value, key


def model_change(document: Any, name: str, command: str, argument: Any) -> None:
    """What the command does with the path $..name, or $..* if the name is a star."""
    for parent, key in places(document):
        value = parent[key]
        if name not in ("*", key):
            continue
        if command == "JSON.DEL":
            del parent[key]
        elif command == "JSON.SET":
            parent[key] = copy.deepcopy(argument)
        elif command == "JSON.STRAPPEND" and isinstance(value, str):
            parent[key] += argument
        elif isinstance(value, list) and command.startswith("JSON.ARR"):
            parent[key] = {"JSON.ARRAPPEND": [*value, argument], "JSON.ARRINSERT": [argument, *value], "JSON.ARRPOP": value[:-1],
                           "JSON.ARRTRIM": value[1:3]}[command]


@test("random changes of many nested values at once agree with a model, on the replica and after kill -9")
def _() -> None:
    rng = random.Random(seed_of(SEED))
    with Server() as master, Server() as replica:
        follow(replica, master)
        wait_linked(replica)
        with master.connect() as c:
            for number in range(400):
                document = {"keep": 0, "a": random_value(rng, 4), "b": random_value(rng, 4)}
                c.must("JSON.SET", number, "$", json.dumps(document))
                for _ in range(4):
                    value, text = random_value(rng, 1), "t" * rng.choice((1, 130))
                    command, argument, words = rng.choice([
                        ("JSON.DEL", None, []), ("JSON.SET", value, [json.dumps(value), "XX"]), ("JSON.STRAPPEND", text, [f'"{text}"']),
                        ("JSON.ARRAPPEND", value, [json.dumps(value)]), ("JSON.ARRINSERT", value, [0, json.dumps(value)]),
                        ("JSON.ARRPOP", None, []), ("JSON.ARRTRIM", None, [1, 2])])
                    name = rng.choice("abc" if command in ("JSON.DEL", "JSON.SET") else "a***")
                    c.must(command, number, f"$..{name}", *words)
                    model_change(document, name, command, argument)
                    document = json.loads(json.dumps(document))
                    equal(c.must("JSON.GET", number).decode(), json.dumps(document, separators=(",", ":")), f"{command} $..{name} {words}")
            wanted = dump.dump(c)
        wait_caught_up(replica, master)
        master.restart(kill=True)
        for node in (master, replica):
            with node.connect() as c:
                equal(dump.differences(wanted, dump.dump(c)), [])


@test("a small change to a large document logs only the change, and is reported as an event of a module")
def _() -> None:
    with Server(notify_keyspace_events="Ed") as server, server.connect() as c, server.connect() as listener:
        c.must("JSON.SET", "d", "$", json.dumps({"n": 0, "text": "x" * 5000000}))
        listener.must("PSUBSCRIBE", "__keyevent@0__:*")
        before = offset(server)
        equal(c.must("JSON.NUMINCRBY", "d", "$.n", 1), b"[1]")
        true(0 < offset(server) - before < 200, f"{offset(server) - before} bytes were logged")
        c.must("JSON.DEL", "d")
        equal([listener.read()[1][2][1] for _ in range(2)], [b"__keyevent@0__:json.numincrby", b"__keyevent@0__:json.del"])


def payload(body: bytes) -> bytes:
    """A DUMP payload: the version, and Redis' CRC-64 of everything before it."""
    data, crc = body + b"\x0d\x00", 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95AC9329AC4BC9B5 if crc & 1 else 0)
    return data + struct.pack("<Q", crc)


@test("RESTORE reads RedisJSON's text and its CBOR with typed arrays, and DUMP writes the text")
def _() -> None:
    module = bytes.fromhex("078145e25238df912c")                 # type 7, and the name ReJSON-RL; the version follows
    cbor = bytes.fromhex("a3" "6161" "83f6f93e003863" "6162" "d84d44feff0001" "6163" "da0001000042c03f")
    with Server() as server, server.connect() as c:
        c.must("RESTORE", "new", 0, payload(module + b"\x04\x05" + bytes([len(cbor)]) + cbor + b"\x00"))
        equal(c.must("JSON.GET", "new"), b'{"a":[null,1.5,-100],"b":[-2,256],"c":[1.5]}')
        old = module + b"\x03\x05\x05[1,2]\x00"
        c.must("RESTORE", "old", 0, payload(old))
        equal(c.must("DUMP", "old")[:-10], old)
        true(shown(c, "RESTORE", "bad", 0, payload(module + b"\x03\x05\x02[1\x00")).startswith("-ERR Bad data format"), "broken JSON")


@test("the categories json, bloom and cuckoo of ACLs hold their commands, and clients find the modules that they look for")
def _() -> None:
    with Server() as server, server.connect() as c:
        c.must("ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@json", "+@bloom", "-@write")
        equal([dump.named(module)[b"name"] for module in c.must("MODULE", "LIST")], [b"ReJSON", b"bf"])
        true(b"module:name=ReJSON,ver=" in c.must("INFO", "modules"), "INFO names them too")
        with redis() as other, other.connect() as r:
            equal(sorted(c.must("ACL", "CAT")), sorted([*r.must("ACL", "CAT"), b"json", b"bloom", b"cuckoo"]))
        c.must("AUTH", "reader", "any")
        equal([shown(c, *words.split())[:7] for words in ("JSON.GET d", "BF.CARD b", "JSON.SET d $ 1", "CF.COUNT c x")],
              ["nil", ":0", "-NOPERM", "-NOPERM"])


@test("node-redis' JSON, Bloom and cuckoo clients work on a cluster across a failover", seconds=180)
def _() -> None:
    command, environment = node_command("documents.js", "redis")
    with Cluster(6, replicas=1, cluster_node_timeout=2000) as cluster:
        ports = ",".join(str(node.port) for node in cluster.nodes)
        with subprocess.Popen([*command, ports], env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            assert client.stdout is not None
            equal(client.stdout.readline(), "written\n")
            with cluster.owner_of("{user}").connect() as c:
                c.must("SET", "{user}:last", 1)
                equal(c.must("WAIT", 1, 25000), 1)
            cluster.fail_over("{user}")
            equal((client.communicate("go on\n", timeout=120)[0], client.returncode), ("done\n", 0))
