"""What scripts must not be able to do: each class of escape from Lua that was published, and memory and depth without end."""
import re

from harness.resp import Connection, show
from harness.runner import equal, test, true
from harness.server import Server

# How scripts see the others' world: a later one must find it as it was.
WORLD = """
local names = {}
for _, t in ipairs({'_G', 'string', 'table', 'math', 'redis', 'cjson', 'cmsgpack', 'struct', 'bit', 'coroutine'}) do
    for k, v in pairs(_G[t] or _G) do names[#names + 1] = t .. '.' .. tostring(k) .. type(v) end
end
table.sort(names)
return {redis.sha1hex(table.concat(names, ' ')), ('a'):upper(), cjson.encode({1}), getmetatable('').__index == string}"""


# The names of all tables that a script can reach and change.
WRITABLE = """
local seen, found = {}, {}
local function visit(name, t)
    if type(t) ~= 'table' or seen[t] then return end
    seen[t] = true
    for k, v in pairs(t) do visit(k, v) end
    visit('a metatable', getmetatable(t))
    if pcall(rawset, t, 'x', 1) then found[#found + 1] = name end
end
visit('_G', _G) visit('the metatable of strings', getmetatable(''))
table.sort(found)
return table.concat(found, ' ')"""


def check(c: Connection, cases: list[tuple[str, str]]) -> None:
    """Each script's reply matches; the server and the next script are as before."""
    world = c.must("EVAL", WORLD, 0)
    for script, wanted in cases:
        found = show(c.command("EVAL", script, 0), limit=10000)
        true(re.search(wanted, found) is not None, f"{script}\n      gives {found[:300]}\n      and not {wanted}")
        equal(c.must("EVAL", WORLD, 0), world, f"what the next script sees after {script}")


def check_all(cases: list[tuple[str, str]]) -> None:
    with Server(maxmemory="64mb", enable_debug_command="yes") as s, s.connect() as c:
        pid = s.pid
        check(c, cases)
        equal(s.pid, pid)
        true(int(s.info("memory")["used_memory_rss"]) < 700 << 20, "the process keeps what a script took")


@test("sandbox: bytecode is never loaded")
def _() -> None:
    check_all([
        ("return type(loadstring(string.dump(function() return 1 end)))", "nil"),
        ("return {loadstring('\\27LJ\\2\\0')}", r"\[\]|\*0|nil|^\(empty"),
        ("return {loadstring('\\27Lua')}", r"\[\]|\*0|nil|^\(empty"),
        ("local d, n = string.dump(function() return 1 end), 0 "
         "return type(load(function() n = n + 1 return n == 1 and d or nil end))", "nil"),
        ("return type(loadstring)", "function"),
        ("return loadfile('/etc/hostname')", "nonexistent global variable 'loadfile'"),
        ("return dofile('/etc/hostname')", "nonexistent global variable 'dofile'"),
        ("return debug.getinfo(1)", "nonexistent global variable 'debug'"),
        ("return jit.version", "nonexistent global variable 'jit'"),
        ("return package.loaded", "nonexistent global variable 'package'"),
        ("return require('ffi')", "nonexistent global variable 'require'"),
        ("return newproxy(true)", "nonexistent global variable 'newproxy'"),
        ("return getfenv(1)", "nonexistent global variable 'getfenv'"),
        ("setfenv(1, {})", "nonexistent global variable 'setfenv'"),
    ])


@test("sandbox: the metatables of globals and of basic types cannot be changed")
def _() -> None:
    check_all([
        ("getmetatable('').__index = function() return 'x' end", "readonly"),
        ("getmetatable('').__add = function() return 'x' end", "readonly"),
        ("rawset(getmetatable(''), '__index', nil)", "readonly"),
        ("setmetatable(getmetatable(''), {})", "readonly"),
        ("setmetatable(_G, {__index = function() return 1 end})", "readonly"),
        ("setmetatable(redis, {})", "readonly"),
        ("getmetatable(_G).__index = nil", "readonly"),
        ("getmetatable(_G).__newindex = function() end", "readonly"),
        ("getmetatable(redis).__index.call = nil", "readonly|index a nil|attempt"),
        ("rawset(string, 'rep', nil)", "readonly"),
        ("rawset(_G, 'x', 1)", "readonly"),
        ("table.insert(string, 1)", "expected|readonly"),
        ("table.sort(redis)", "expected|readonly|:1|nil"),
        ("for k in pairs(string) do string[k] = nil end", "readonly"),
        ("local t = {} for k, v in pairs(_G) do t[k] = v end t.string.rep = nil", "readonly"),
        ("setmetatable(1, {})", "table expected|bad argument"),
        ("return tostring(getmetatable(1)) .. tostring(getmetatable(nil)) .. tostring(getmetatable(print_ or true))",
         "nonexistent|nilnilnil"),
        ("KEYS.x = 1 ARGV = nil", "readonly"),
        ("getmetatable('').__index.rep = nil", "readonly"),
        ("table.insert(_G, 1, 1)", "readonly"),
        ("server.call = nil", "readonly"),
        ("os.clock = nil", "readonly"),
        ("cjson.decode_array_with_array_mt(true) getmetatable(cjson.decode('[]')).__index = _G", "readonly"),
        ("error(_G)", "unknown error"),
        ("for _ = 1, 5 do collectgarbage() end string.x = 1", "readonly"),
        (WRITABLE, '^"ARGV KEYS"$'),
    ])


@test("sandbox: a library cannot change what other libraries see")
def _() -> None:
    code = "#!lua name=bad\n%s\nredis.register_function('bad', function() %s end)"
    with Server() as s, s.connect() as c:
        for text, wanted in (("string.rep = nil", "nonexistent|readonly"), ("redis.call = nil", "readonly"), ("x = 1", "readonly"),
                             ("redis.call('SET', 'a', 1)", "nonexistent|call a nil"),
                             ("while true do end", "timeout"), ("local t = {} while true do t[#t + 1] = {} end", "timeout|memory")):
            found = show(c.command("FUNCTION", "LOAD", code % (text, "")))
            true(re.search(wanted, found) is not None, f"{text}: {found}")
        world = c.must("EVAL", WORLD, 0)
        for text in ("string.rep = nil", "getmetatable('').__index = nil", "x = 1", "redis.register_function('y', function() end)"):
            equal(c.must("FUNCTION", "LOAD", "REPLACE", code % ("", text)), b"bad")
            equal(c.command("FCALL", "bad", 0)[0], "-", text)
            equal(c.must("EVAL", WORLD, 0), world)


@test("sandbox: patterns, formats, unpack and sizes that overflow are errors")
def _() -> None:
    check_all([
        ("return string.rep('a', 300000):find(string.rep('a?', 300000) .. 'b')", "too complex|nil|malformed"),
        ("return ('['):rep(3e5):find('%b[[' .. ('%[?'):rep(3e5))", "too complex"),
        ("return ('x'):find(string.rep('(', 100) .. 'x')", "too many captures|unfinished|malformed"),
        ("return ('x'):find('%')", "malformed"),
        ("return ('x'):gsub('x', '%9')", "invalid capture"),
        ("return ('x'):find('[a')", "malformed"),
        ("return ('x'):find('%f')", "missing"),
        ("return string.format('%99999999999d', 1)", "invalid"),
        ("return string.format('%.999f', 1)", "invalid"),
        ("return #string.format('%99.99f', 1e308)", "[0-9]+"),
        ("return string.format('%y', 1)", "invalid"),
        ("return string.rep('x', 2^30)", "memory|overflow|too l"),
        ("return string.rep('', 2^30, 'y')", "memory"),
        ("return string.rep('x', -1)", "^$|\"\""),
        ("return string.rep('x', 2^29, 'y')", "memory|overflow|too l"),
        ("return unpack({}, 1, 1e8)", "too many results"),
        ("return unpack({}, 0, 2^31 - 1)", "too many results"),
        ("return unpack({}, -2^31, 2^31 - 1)", "too many results"),
        ("return unpack({1}, 2^31 - 1, 2^31 - 1)", "nil|None"),
        ("return select('#', unpack({}, 1, 7000))", "7000|too many"),
        ("return table.concat({}, 'x', 1, 2^31 - 1)", "invalid value"),
        ("return string.char(256)", "invalid value|out of range"),
        ("return ('abc'):sub(-2^31, 2^31 - 1) .. ('abc'):sub(2^31 - 1)", "abc"),
        ("return ('abc'):byte(-2^31, 2^31 - 1)", "97"),
        ("return bit.tohex(65535, -2147483648)", "0000FFFF"),
        ("return bit.tohex(65535, 2147483647)", "0000ffff"),
        ("return struct.pack('>I2147483648', 10)", "integral size"),
        ("return struct.pack('>I4294967297', 10)", "integral size"),
        ("return struct.unpack('>I99999999999999999999', 'abc')", "integral size"),
        ("return struct.unpack('c2147483647', 'abc')", "too short"),
        ("return struct.unpack('c18446744073709551615', 'abc')", "too short|integral size"),
        ("return struct.unpack('>I4', 'abcdefgh', 2147483647)", "too short|out of"),
        ("return struct.unpack('>I4', 'abcdefgh', -5)", "too short|out of|offset|position|greater"),
        ("return struct.size('!4294967296i')", "alignment|power|overflow"),
        ("return struct.pack('c0', 1e308)", "."),
        ("return tostring(2^63) .. tostring(-2^63) .. tostring(0/0)", "nan"),
    ])


@test("sandbox: cjson and cmsgpack bound how deep and how long their texts are")
def _() -> None:
    check_all([
        ("local t = {} t[1] = t return cjson.encode(t)", "excessive nesting"),
        ("local t = {} t.x = t return cjson.encode(t)", "excessive nesting"),
        ("local t = {} t[1] = t cjson.encode_max_depth(2000000000) return cjson.encode(t)", "nesting|stack|memory"),
        ("return cjson.decode(string.rep('[', 1000000))", "nest"),
        ("return cjson.decode(string.rep('{\"a\":', 1000000))", "nest"),
        ("cjson.decode_max_depth(2000000000) return cjson.decode(string.rep('[', 1000000))", "nest|stack"),
        ("return cjson.encode(string.rep('\\1', 12e6))", "memory"),
        ("local t, s = {}, string.rep('\"', 5e6) for i = 1, 100 do t[i] = s end return cjson.encode(t)", "memory"),
        ("return cjson.decode('\"\\\\ud800\"')", "Expected|escape"),
        ("local t = {} t[1] = t return #cmsgpack.pack(t)", "[0-9]+"),
        ("return cmsgpack.unpack(string.rep('\\145', 1000000))", "nest|stack|Missing"),
        ("return cmsgpack.unpack(string.rep('\\129\\1', 1000000))", "nest|stack|Missing"),
        ("return cmsgpack.unpack('\\221\\255\\255\\255\\255')", "Missing"),
        ("return cmsgpack.unpack('\\223\\255\\255\\255\\255')", "Missing"),
        ("return cmsgpack.unpack('\\219\\255\\255\\255\\255x')", "Missing"),
        ("return cmsgpack.unpack_limit('\\1\\2', 1, 2147483647)", "offset|greater|Start"),
        ("return cmsgpack.unpack_limit('\\1\\2', -5, -5)", "[Ii]nvalid|offset|greater"),
        ("local t, s = {}, string.rep('x', 1e7) for i = 1, 100 do t[i] = s end return #cmsgpack.pack(t)", "memory"),
    ])


@test("sandbox: the collector works whatever a script does to it")
def _() -> None:
    check_all([
        ("collectgarbage('stop') for i = 1, 3e5 do local s = string.rep('x', 1000) .. i end return 'bounded'", "bounded"),
        ("collectgarbage('setpause', 1e9) collectgarbage('setstepmul', 0) for i = 1, 3e5 do local s = string.rep('x', 1000) .. i end "
         "return 'bounded'", "bounded"),
        ("return collectgarbage('generational')", "invalid option"),
        ("local t = setmetatable({}, {__gc = function() redis.call('SET', 'gc', 1) end}) t = nil collectgarbage() "
         "return redis.call('EXISTS', 'gc')", "0"),
        ("local t = setmetatable({}, {__mode = 'kv'}) for i = 1, 1000 do t[{}] = {} end collectgarbage() return 'weak'", "weak"),
        # Texts that the parser holds while everything else is collected.
        ("for i = 1, 300 do local f = loadstring('return [[' .. string.rep('x', 10000) .. i .. ']]', string.rep('n', 100) .. i) "
         "collectgarbage() if #f() < 10000 then return 'lost' end end return 'whole'", "whole"),
        # The name of a chunk that nothing else refers to, while the parser makes the collector run.
        ("local text = string.rep('local function f() return \"x\" end do end ', 150) .. 'error(\"x\")' for i = 1, 200 do "
         "local done local f = load(function() collectgarbage() if not done then done = true return text end end) "
         "if select(2, pcall(f)) ~= '(load):1: x' then return 'lost' end end return 'whole'", "whole"),
        ("local names = {} for i = 1, 190 do names[i] = 'p' .. i end "
         "local f = loadstring('return function(' .. table.concat(names, ',') .. ', ...) return p190 end')() "
         "for _ = 1, 200 do coroutine.wrap(function() f() end)() end return 'whole'", "whole"),
        # Long strings that die and are made again while the collector is sweeping.
        ("local t = {} for i = 1, 3e5 do t[i % 97] = string.rep('x', 40) .. i % 1000 "
         "if t[i % 97]:sub(41) ~= tostring(i % 1000) then return 'lost' end end return 'whole'", "whole"),
        ("return loadstring('return [' .. string.rep('=', 100000) .. '[x')", "nil|None"),
        ("return {loadstring('return ' .. string.rep('(', 100000) .. '1')}", "."),
    ])


@test("sandbox: metamethods of a result or of an error are not called")
def _() -> None:
    check_all([
        ("return {verbatim_string=setmetatable({}, {__index=function() error('x') end})}", "^\"\"$|^$"),
        ("return setmetatable({err='a b'}, {__index=function() error('x') end})", "-a b"),
        ("error(setmetatable({}, {__index=function() error('x') end}))", "unknown error"),
        ("error(setmetatable({err='E x'}, {__newindex=function() error('y') end}))", "-E x"),
        ("error(setmetatable({err='E x'}, {__newindex=function() while true do end end}))", "-E x"),
        ("return setmetatable({}, {__index=function() return 1 end})", "\\[\\]"),
    ])


@test("sandbox: memory, recursion and replies end in an error of the script")
def _() -> None:
    check_all([
        ("local t = {} while true do t[#t + 1] = string.rep('x', 1e5) .. #t end", "not enough memory"),
        ("local s = 'x' while true do s = s .. s end", "not enough memory"),
        ("local t = {} for i = 1, 1e9 do t[i] = i end", "not enough memory"),
        # The memory runs out while the arguments are passed to the coroutine, or while it yields from a pcall.
        ("local t, f = {}, function() coroutine.yield() end "
         "while true do t[#t + 1] = coroutine.create(f) coroutine.resume(t[#t], unpack({}, 1, 7000)) end", "not enough memory"),
        ("local co = coroutine.wrap(function() return pcall(function() local s = 'x' while true do coroutine.yield() s = s .. s end end) "
         "end) repeat local _, why = co() if why then return why end until false", "not enough memory"),
        ("local function f() return 1 + f() end return f()", "stack overflow"),
        ("local function f() return (pcall(f)) end return f()", "1|nil|stack overflow"),
        ("local function f(s) return (s:gsub('.', f)) end return f('x')", "stack overflow"),
        ("local function f() return string.format('%s', setmetatable({}, {__tostring = f})) end return f()", "stack overflow"),
        ("local function f() return error(select(2, load(f)), 0) end return f()", "stack overflow"),
        ("local function f(n) if n == 0 then return ('a'):rep(4999):find(('a?'):rep(4999)) end "
         "return (('x'):gsub('.', function() return f(n - 1) end)) end return f(80)", "1"),
        ("local function f() return coroutine.wrap(f)() end return select(2, pcall(f)):sub(-100)", "stack overflow|memory"),
        ("local t = setmetatable({}, {}) getmetatable(t).__index = function(t, k) return t[k] end return t.x", "stack overflow"),
        ("local function f() table.sort({1, 2}, f) end f()", "stack overflow"),
        # Many suspended pcalls are entered again when the stack is already nearly full.
        ("local function f(n) if n == 0 then coroutine.yield() else assert(pcall(f, n - 1)) end end local co = coroutine.wrap(f) co(1000) "
         "local function g() if not pcall(g) and co then local last = co co = nil error(select(2, pcall(last)), 0) end end g() "
         "return co == nil", "1"),
        ("return xpcall(function() error('x') end, function() error('y') end)", "."),
        ("table.sort({3, 1, 2, 5, 4, 9, 8}, function() return true end)", "invalid order|nil|None"),
        ("local t, s = {}, string.rep('x', 1e7) for i = 1, 1000 do t[i] = s end return t", "too long"),
        ("local t = {} for i = 1, 1e6 do t[i] = 'x' end return redis.call('MGET', unpack(t))", "too many results"),
    ])
