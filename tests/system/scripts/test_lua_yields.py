"""Coroutines that yield inside pcall, metamethods and iterators, and deeply nested calls. Cairn 0.1.0 allowed both; Lua 5.1 does not."""
import random
import re
import resource

from harness.resp import show
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server

# Every expression is a number. The program runs twice: `pause` returns its arguments either at once or through a yield.
PROGRAM = """
local function run(pause)
    local function meta(name, f) return setmetatable({}, {[name] = f}) end
    local function pair(name, f) local m = {[name] = f} return setmetatable({}, m), setmetatable({}, m) end
    local function caught(ok, v) return ok and v or #tostring(v) end
    local up = 0
    return {pcall(function() return %s end)}, up
end
local direct, yielded = {}, {}
local wanted = {run(function(...) direct[#direct + 1] = ... return ... end)}
local co = coroutine.create(run)
local function drive(ok, ...)
    if coroutine.status(co) == 'dead' then return {...} end
    yielded[#yielded + 1] = ...
    collectgarbage(#yielded %% 8 == 0 and 'collect' or 'step')
    return drive(coroutine.resume(co, ...))
end
return {{wanted, direct}, {drive(coroutine.resume(co, coroutine.yield)), yielded}}"""

SHAPES = [
    "(pause(@))", "(pause(@) + @)", "select('#', pause(@, 2, 3))", "(function(...) return pause(...) end)(@)",
    "caught(pcall(function() return @, 1 end))", "caught(pcall(pause, @))", "caught(select(2, pcall(pcall, pause, @)))",
    "caught(pcall(function() local n = @ error('failed ' .. n + @) end))", "caught(pcall(function() error({err = 'E' .. @}) end))",
    "caught(xpcall(function() return @ end, function(e) return 7 end))",
    "caught(xpcall(function() local n = @ return n.x end, function(e) up = up + 1 return e .. '!' end))",
    "(function() local f pcall(function() local n = @ f = function() return n end n = n + @ error() end) return f and f() or 0 end)()",
    "(@ % 5 == 0 and error('out', 2) or 1)",
    "meta('__index', function(_, k) return k + @ end)[@]", "meta('__index', function() local n = @ return function() return n end end):f()",
    "(function() meta('__newindex', function(_, _, v) up = v + @ end).x = @ return up end)()",
    "(meta('__add', function(_, b) return b + @ end) + @)", "(@ * meta('__mul', function(a) return a - @ end))",
    "(-meta('__unm', function() return @ end))", "(meta('__concat', function(_, b) return #b + @ end) .. 'xy')",
    "#(function(m) return 'a' .. m .. 1 .. 'b' .. m .. m .. 'c' .. 'd' end)(meta('__concat', function(a, b) "
    "return pause(type(a) .. (type(b) == 'string' and b or '') .. @) end))",
    "meta('__call', function(_, a) return a + @ end)(@)", "#tostring(meta('__tostring', function() return 'n' .. @ end))",
    "(function(a, b) return a == b and 1 or 2 end)(pair('__eq', function() return @ % 2 == 0 end))",
    "(function(a, b) if a ~= b then return 1 end return 2 end)(pair('__eq', function() return @ % 2 == 0 or nil end))",
    "(function(a, b) return a < b and 1 or 2 end)(pair('__lt', function() return @ % 2 == 0 end))",
    "(function(a, b) return a <= b and 1 or 2 end)(pair('__lt', function() return @ % 2 == 0 end))",
    "(function(a, b) return not (a >= b) and 1 or 2 end)(pair('__le', function() return @ % 2 == 0 and 0 end))",
    "(function() local n = 0 for i, v in function(_, i) if pause(i) < 2 then return i + 1, @ end end, nil, 0 do n = n + i * v end "
    "return n end)()",
    "(table.foreach({5, 6}, function(k, v) if k == 2 then return v + @ end pause(k) end))",
    "(function() local n = 0 local f, e = load(function() n = n + 1 return ({'return ', pause(n), '-', n == 4 and @ % 9})[n] end, '=x') "
    "return f and f() or #tostring(e) end)()",
    "(table.foreachi({5, 6}, function(_, v) up = up + v + @ end) or up)",
    "(function() local function f(n) if n == 0 then return @ end return 1 + f(n - 1) end return f(200) end)()",
]

# A script, and its reply on Cairn 0.1.0.
NESTED = [
    ("local function f(n) if n == 0 then return 0 end return 1 + f(n - 1) end return f(21000)", 21000),
    ("local function f(n) if n == 0 then return coroutine.yield() end return 1 + f(n - 1) end "
     "local co = coroutine.wrap(f) co(21000) collectgarbage() return co(5)", 21005),
    ("local function f(n) if n == 0 then return 0 end return 1 + select(2, pcall(f, n - 1)) end return f(1000)", 1000),
    ("return setmetatable({[0] = 0}, {__index = function(t, n) return t[n - 1] + 1 end})[3000]", 3000),
    ("local function f(n) if n == 0 then return 0 end return 1 + coroutine.wrap(f)(n - 1) end return f(1000)", 1000),
    ("local function f(n) if n == 0 then return coroutine.yield() end return 1 + select(2, pcall(f, n - 1)) end "
     "local co = coroutine.wrap(f) co(1000) return co(5)", 1005),
    # Each coroutine yields from a metamethod while many others are running.
    ("local function f(n) return setmetatable({}, {__index = function() coroutine.yield(n == 0 and 0 or 1 + coroutine.wrap(f)(n - 1)) "
     "end}).x end return coroutine.wrap(f)(300)", 300),
]
# The body of a function `f` that calls itself, and how often Cairn 0.1.0 entered it before the stack overflowed.
DEEPEST = [
    ("f()", 32740), ("pcall(f)", 5953), ("xpcall(f, type)", 5952), ("coroutine.resume(coroutine.create(f))", 13107),
    ("coroutine.wrap(f)()", 13107), ("local _ = t.x", 13096), ("for _ in f do end", 13095), ("('a'):gsub('a', f)", 117),
    ("table.sort({1, 2}, f)", 3856), ("table.foreach({1}, f)", 5953), ("load(f)", 8185),
]
REFUSED = [
    "table.sort({1, 2}, coroutine.yield)", "('a'):gsub('a', coroutine.yield)",
    "pcall(coroutine.yield) table.sort({1, 2}, coroutine.yield)",
    "error(select(2, pcall(table.sort, {1, 2}, function() return assert(pcall(coroutine.yield)) end)))",
    "xpcall(error, function() e = select(2, pcall(coroutine.yield)) end) error(e)",
]


def expression(rng: random.Random, depth: int) -> str:
    if depth == 0:
        return f"(pause({rng.randrange(100)}))"
    first, *others = rng.choice(SHAPES).split("@")
    return first + "".join(expression(rng, rng.randrange(depth)) + text for text in others)


@test("a yield inside pcall, a metamethod or an iterator does not change the result of random programs")
def _() -> None:
    rng = random.Random(seed_of(53))
    with Server() as s, s.connect() as c:
        for _ in range(1000):
            program = expression(rng, 6)
            prefix = rng.choice(["", "local _ = 1LL"])  # with such a literal, comparisons are compiled differently
            direct, yielded = c.must("EVAL", prefix + PROGRAM % program, 0)
            true(direct[1], f"{program} never pauses: {direct}")
            equal(yielded, direct, f"{prefix} {program}")


@test("a yield that cannot be resumed is an error")
def _() -> None:
    with Server() as s, s.connect() as c:
        scripts = [f"local e local co = coroutine.wrap(function() {body} end) co() co()" for body in REFUSED]
        for script in scripts + ["assert(pcall(coroutine.yield))", "return setmetatable({}, {__index = coroutine.yield}).x"]:
            true("attempt to yield across" in show(c.command("EVAL", script, 0), limit=1000), script)


@test("pcall, metamethods and coroutines can be nested more than 200 deep")
def _() -> None:
    with Server() as s, s.connect() as c:
        for script, wanted in NESTED:
            equal(c.must("EVAL", script, 0), wanted, script)


@test("calls of every kind can be nested as deeply as in Cairn 0.1.0")
def _() -> None:
    script = "local n, t = 0 local function f() n = n + 1 if n < %d then %s end end " \
             "t = setmetatable({}, {__index = f}) f() return n"
    with Server() as s, s.connect() as c:
        for body, depth in DEEPEST:
            equal(c.must("EVAL", script % (depth, body), 0), depth, body)


@test("a stack overflow can be caught and handled again and again, at any depth")
def _() -> None:
    script = "local function endless() return 1 + endless() end local function handler(e) return e:upper() end " \
             "local function at(n) if n > 0 then return (at(n - 1)) end " \
             "return select(2, pcall(endless)) .. select(2, xpcall(endless, handler)) .. select(2, pcall(endless)) end return at(%d)"
    with Server() as s, s.connect() as c:
        for depth in (0, 12000, 19995, 19996, 19997, 19998, 30000, 49990, 0):
            equal(c.must("EVAL", script % depth, 0), b"user_script:1: stack overflowUSER_SCRIPT:1: STACK OVERFLOW"
                                                     b"user_script:1: stack overflow", f"at the depth {depth}")


def resident_stack_kb(server: Server) -> list[int]:
    """A thread's stack follows its guard page. The heap may have mappings of the same size."""
    stack_kb = max(resource.getrlimit(resource.RLIMIT_STACK)[0] >> 10, 16384)
    with open(f"/proc/{server.pid}/smaps", encoding="ascii", errors="replace") as smaps:
        mappings = re.findall(r"^\w+-\w+ (\S+) .*\nSize: +(\d+) kB\n(?:.*\n)*?Rss: +(\d+) kB", smaps.read(), re.MULTILINE)
    return [int(resident) for (access, guard_kb, _), (_, size_kb, resident) in zip(mappings, mappings[1:])
            if access == "---p" and int(guard_kb) <= 64 and int(size_kb) == stack_kb]


@test("the memory of deep calls is released after the script")
def _() -> None:
    wide = "local function f(n) local " + ", ".join(f"v{i}" for i in range(100)) + " return n > 0 and f(n - 1) or 1 end return f(30000)"
    with Server() as s, s.connect() as c:
        equal(c.must("EVAL", wide, 0), 1)
        true(int(s.info("memory")["used_memory_lua"]) < 40 << 20, "an interpreter keeps its stack")
        c.must("EVAL", "local function f() pcall(f) end f()", 0)
        stacks = resident_stack_kb(s)
        true(500 < max(stacks) < 5000, f"the resident kilobytes of the threads' stacks are {stacks}")


@test("a library that nests calls as deeply as it may while it loads is there after a restart")
def _() -> None:
    library = "#!lua name=deep\nlocal n = 0 local function f() n = n + 1 if n < %d then for _ in f do end end end f() " \
              "redis.register_function('depth', function() return n end)"
    with Server() as s:
        with s.connect() as c:
            depth = next(n for n in range(48000, 0, -3000) if c.command("FUNCTION", "LOAD", library % n)[0] != "-")
        s.kill()
        s.start()
        with s.connect() as c:
            equal(c.must("FCALL", "depth", 0), depth)


@test("a pcall that has yielded does not catch the restart of its script on another thread")
def _() -> None:
    script = "local co = coroutine.wrap(function() return pcall(function() coroutine.yield() return #redis.call('KEYS', '*') end) end) " \
             "co() return {co()}"
    with Server(workers=2) as s, s.connect() as c:
        c.must("SET", "k", 1)
        equal(c.must("EVAL", script, 0), [1, 1])
