"""Scripts that use LuaJIT's 64-bit integers and other extensions give the replies of Cairn 0.1.0.

With CAIRN_RELEASED_SERVER=PROGRAM, the test also checks the recorded replies against that program, and compares random expressions.
"""
import os
import random

from harness.resp import Connection, show
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import SYSTEM, Server

RECORDED = os.path.join(SYSTEM, "lua", "as_0.1.0.txt")
AS_TEXT = "local function text(...) local o = {...} for i = 1, select('#', ...) do o[i] = tostring(o[i]) end " \
          "return table.concat(o, ' ') end return text(%s)"


def recorded() -> list[tuple[str, str]]:
    with open(RECORDED, encoding="ascii") as f:
        lines = [line.strip() for line in f if line.strip() and not line.startswith("# ")]
    return list(zip(lines[::2], lines[1::2], strict=True))


def outcome(c: Connection, line: str) -> str:
    reply: str = show(c.command("EVAL", line if "return " in line else AS_TEXT % line, 0))
    return "does not compile" if reply.startswith("-ERR Error compiling") else "fails" if reply.startswith("-") else reply


def random_expression(rng: random.Random, depth: int) -> str:
    if depth == 0:
        bits = rng.getrandbits(rng.choice([1, 3, 8, 33, 54, 64]))
        return rng.choice([f"{bits}LL", f"{bits:#x}ULL", f"(-{bits}LL)", f"{bits}", f"(-{bits}.5)"])
    a, b = random_expression(rng, depth - 1), random_expression(rng, rng.randrange(depth))
    kind = rng.choice(["LL", "ULL"])
    return rng.choice([f"((0{kind} + {a}) {rng.choice('+-*/%^')} {b})",
                       f"({a} {rng.choice(['==', '~=', '<', '<=', '>', '>='])} {b} and 1{kind} or 0{kind})",
                       f"bit.{rng.choice(['band', 'bor', 'bxor'])}({a}, {b} + 0{kind})",
                       f"bit.{rng.choice(['lshift', 'rshift', 'arshift', 'rol', 'ror'])}({a} + 0{kind}, {rng.randrange(-70, 70)})"])


def compare_with(program: str, ours: Connection) -> None:
    rng = random.Random(seed_of(52))
    with Server(binary=program) as old, old.connect() as theirs:
        for line, wanted in recorded():
            equal(outcome(theirs, line), wanted, f"the recorded reply of {line}")
        for _ in range(5000):
            line = random_expression(rng, rng.randrange(1, 5))
            equal(outcome(ours, line), outcome(theirs, line), line)


@test("64-bit integers and other things that Redis refuses give the replies of Cairn 0.1.0")
def _() -> None:
    true(len(recorded()) > 50, "the recorded replies were read")
    with Server() as s, s.connect() as c:
        for line, wanted in recorded():
            equal(outcome(c, line), wanted, line)
        if program := os.environ.get("CAIRN_RELEASED_SERVER"):
            compare_with(program, c)


@test("a library with 64-bit integers computes while it loads and after a restart")
def _() -> None:
    library = "#!lua name=ids\nlocal epoch = 1288834974657LL * 4194304 local known = epoch % 2 == 0\n" \
              "redis.register_function('id', function(_, args) return known and string.format('%d', epoch + tonumber(args[1])) end)"
    with Server() as s:
        with s.connect() as c:
            c.must("FUNCTION", "LOAD", library)
        s.kill()
        s.start()
        with s.connect() as c:
            equal(c.must("FCALL", "id", 0, 3), b"%d" % (1288834974657 * 4194304 + 3))


@test("comparisons beside 64-bit literals keep their lines, and work in large functions")
def _() -> None:
    registers = "local " + ", ".join(f"v{i}" for i in range(199))
    with Server() as s, s.connect() as c:
        steps = "".join(f"if n == {i} then n = n + 1 end " for i in range(50000))
        equal(c.must("EVAL", f"local n = 0LL {steps} return tonumber(n)", 0), 50000)
        long_list = "({" + "1," * 30000 + "})"
        equal(c.must("EVAL", f"local n = 0LL for i = 1, 3 do if n == i - 1 then n = n + {long_list}[30000] end end return n == 3", 0), 1)
        equal(c.must("EVAL", registers + " = 1LL return v0 == 1 and v198 == nil", 0), 1)
        failing = "local m = {__eq = function() error('x', 2) end}\nlocal n = 1LL\nreturn setmetatable({}, m) == setmetatable({}, m)\n\n"
        true("user_script:3: x" in show(c.command("EVAL", failing, 0)), "the error names the line of the comparison")
        # Only Lua 5.1 can jump over so many instructions, so only a script for Redis has to work.
        far = "local n = %s if n then " + "if n == 2 then n = 3 end " * 30000 + "end return 1"
        true("control structure too long" in show(c.command("EVAL", far % "1LL", 0), limit=1000), "a jump that is too long is refused")
        equal(c.must("EVAL", far % "loadstring", 0), 1)
