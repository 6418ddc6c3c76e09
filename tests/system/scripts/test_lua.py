"""The language of scripts: the results of Redis 8.8, what earlier versions of Cairn accepted beyond that, random numbers and memory."""
import os
import random
import string
from collections.abc import Iterator

from harness import peers
from harness.resp import Connection, show
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import SYSTEM, Server, wait_until


# Only LuaJIT, the interpreter of Cairn 0.1.0, ran these. The replies are those of that version.
OF_LUAJIT = [
    ("local t = {} for i = 1, 5 do if i % 2 == 0 then goto continue end local x = i * 10 t[#t + 1] = x ::continue:: end return t",
     [10, 30, 50]),
    ("local function unused() return 0xffffffffffffffffULL, 2i end return tonumber(5LL * 0x10ull)", 80),
    ("local n = 0 ::again:: n = n + 1 if n < 5 then goto again end return n", 5),
    ("for i = 1, 9 do for k in pairs({1, 2}) do if i * k == 6 then goto out end end end do return 'no' end ::out:: return 'out'", b"out"),
    ("local t, i = {}, 0 ::top:: local x = i t[#t + 1] = function() return x end i = i + 1 if i < 3 then goto top end "
     "return {t[1](), t[2](), t[3]()}", [0, 1, 2]),
    ("local t = {} for i = 1, 3 do do local x = i t[i] = function() return x end goto next end local y = 0 ::next:: end "
     "return {t[1](), t[2](), t[3]()}", [1, 2, 3]),
    ("local n = 0 for i = 1, 3 do goto a ::a:: end for i = 1, 3 do if i == 3 then break end n = n + i goto a ::a:: ::b:: end return n", 3),
    ("local n = 0 repeat local x = n n = n + 1 if n < 3 then goto a end n = n + 10 ::a:: until x >= 2 return n", 13),
    ("local function f(x) if x then goto e end do return 1 end ::e:: end return {f(false), select('#', f(true))}", [1, 0]),
    ("local s = 'goto a ::a::' -- goto b\ngoto --[[ c ]] c\ns = 1 ::c:: return s", b"goto a ::a::"),
    ("goto a\n::a::\nreturn select(2, pcall(function() error('x') end))", b"user_script:3: x"),
    ("return loadstring('goto a do return 1 end ::a:: return 2')()", 2),
    ("local t = {" + "1," * 30000 + "} goto a t = {} ::a:: return #t", 30000),
    ("return {0b101, 0x1.8p1, 0x10p-2, 1e+2}", [5, 3, 4, 100]),
    ("local größe = {é = 1} größe.ü = 2 return {größe['é'], größe['ü']}", [1, 2]),
    ("\ufeffreturn 1", 1),
    ("return string.format('%s %s %5s %q %s', nil, true, false, true, setmetatable({}, {__tostring = function() return 'x' end}))",
     b'nil true false "true" x'),
    ("return string.format('%d%% %a %.1F %s', 1, 1, 2, 'x')", b"1% 0x1p+0 2.0 x"),
    ("local n = math.random(1, 2^40) return n >= 1 and n <= 2^40", 1),
]
WRONG_JUMPS = [
    "goto a local x ::a:: return x", "goto a do ::a:: end", "goto a for i = 1, 2 do ::a:: end", "::a:: ::a::",
    "::a:: local function f() goto a end", "repeat goto a local x ::a:: until x", "goto a for i = 1, 2 ::a::", "local x = ::a::",
    "if x then goto a else ::a:: end", "goto a local s = 0xA..function() ::a:: end", "goto a --\rfor i = 1, 2 do\n::a:: --\rend",
    "::a:: " + "goto a " * 5000,
]


def listed_scripts() -> list[str]:
    with open(os.path.join(SYSTEM, "lua", "as_redis.txt"), encoding="ascii") as f:
        return [line.rstrip("\n") for line in f if line.strip() and not line.startswith("#")]


def generated_scripts(rng: random.Random) -> Iterator[str]:
    def number() -> str:
        return repr(rng.choice([rng.randrange(-10**6, 10**6) / 2**rng.randrange(8), rng.uniform(-1, 1) * 10**rng.randrange(-8, 15)]))

    def key() -> str:
        return rng.choice([number(), str(rng.randrange(40)), repr("".join(rng.choices(string.ascii_letters, k=rng.randrange(1, 90))))])

    for _ in range(40):
        keys = [key() for _ in range(rng.randrange(1, 40))]
        fill = " ".join(f"t[{rng.choice(keys)}] = {rng.choice([i, i, i, 'nil'])}" for i in range(2 * len(keys)))
        yield f"local t, o = {{x = 0}}, {{}} {fill} for _, v in pairs(t) do o[#o + 1] = v end " \
              "return {o, #t, cjson.encode(t), cmsgpack.pack(t)}"
        yield f"local x = {number()} return {{tostring(x), string.format('%.{rng.randrange(6)}f %g %d', x, x, x), cjson.encode(x), " \
              f"tostring(x % {number()}), bit.bxor(x, {number()}), bit.rol(x, {rng.randrange(40)})}}"
        yield f"math.randomseed({rng.randrange(-2**33, 2**33)}) return {{tostring(math.random()), math.random({rng.randrange(1, 2**31)})}}"


@test("several hundred small scripts give the replies of Redis 8.8")
def _() -> None:
    scripts = listed_scripts() + list(generated_scripts(random.Random(seed_of(51))))
    scripts += ["do local _ = loadstring end " + script for script in scripts]  # its comparisons are compiled for 64-bit integers
    with Server() as cairn, peers.redis8() as redis, cairn.connect() as ours, redis.connect() as theirs:
        replies = [(script, ours.command("EVAL", script, 0), theirs.command("EVAL", script, 0)) for script in scripts]
    wrong = [f"{script}\n        Cairn: {show(a)}\n        Redis: {show(b)}" for script, a, b in replies if a != b]
    true(len(scripts) > 400 and not wrong, f"{len(wrong)} of {len(scripts)} differ:\n      " + "\n      ".join(wrong))


@test("Valkey's name `server` and SCRIPT SHOW work as in Valkey 9")
def _() -> None:
    library = "#!lua name=l\nserver.register_function('f', function(keys) return server.call('INCR', keys[1]) end)"
    text = "#!lua flags=no-writes\nreturn '\0'"
    with Server() as cairn, peers.valkey9() as valkey, cairn.connect() as ours, valkey.connect() as theirs:
        sha = ours.must("SCRIPT", "LOAD", text)
        for words in (("EVAL", "return {server.call('SET', KEYS[1], 1), server.pcall('GET', KEYS[1]), server == redis}", 1, "k"),
                      ("FUNCTION", "LOAD", library), ("FCALL", "f", 1, "k"), ("SCRIPT", "LOAD", text), ("SCRIPT", "SHOW", sha),
                      ("SCRIPT", "SHOW", sha.upper()), ("SCRIPT", "SHOW", "f" * 40), ("SCRIPT", "SHOW", "short"), ("SCRIPT", "SHOW"),
                      ("SCRIPT", "FLUSH"), ("SCRIPT", "SHOW", sha)):
            equal(ours.command(*words), theirs.command(*words), str(words))


@test("goto and the other additions of LuaJIT still work, also in a stored library")
def _() -> None:
    library = "#!lua name=l\nredis.register_function('f', function() " + OF_LUAJIT[0][0] + " end)"
    with Server() as s:
        with s.connect() as c:
            for script, wanted in OF_LUAJIT:
                equal(c.must("EVAL", script, 0), wanted, script[:200])
            for script in WRONG_JUMPS:
                true(show(c.command("EVAL", script, 0)).startswith("-ERR Error compiling script"), script[:200])
            c.must("FUNCTION", "LOAD", library)
        s.kill()
        s.start()
        with s.connect() as c:
            equal(c.must("FCALL", "f", 0), OF_LUAJIT[0][1])


@test("math.log ignores a base as in Redis, and the log says so once")
def _() -> None:
    def warnings(s: Server) -> list[str]:
        with open(s.log_path, errors="replace") as log:
            return [line for line in log if "math.log ignores" in line or "script: done" in line]

    script = "return tostring(math.log(8, 2))"
    with Server() as s, s.connect() as c:
        equal([c.must("EVAL", x, 0) for x in ("return tostring(math.log(8))", script, script)], [b"2.0794415416798"] * 3)
        c.must("EVAL", "redis.log(redis.LOG_WARNING, 'done')", 0)
        wait_until(lambda: any("done" in line for line in warnings(s)), 20, "the log")
        sha = c.must("SCRIPT", "LOAD", script).decode()
        equal([sha in line for line in warnings(s) if "done" not in line], [True])


@test("a script that is restarted on another thread draws the same random numbers again")
def _() -> None:
    # The log is the only effect that a restart does not undo. KEYS makes a worker hand the script over to a pool thread.
    draw = "local n = math.random(2e9) redis.log(redis.LOG_WARNING, 'drew', ARGV[1], n) "
    moves = "redis.call('KEYS', '*') "

    def drawn(s: Server, name: str) -> list[int]:
        with open(s.log_path, errors="replace") as log:
            return [int(line.split()[-1]) for line in log if f"drew {name} " in line]

    with Server(workers=2) as s, s.connect() as c, s.connect() as other:
        alone = c.must("EVAL", draw + moves + "return n", 0, "alone")
        c.must("MULTI")
        c.must("EVAL", draw + "return n", 0, "first")
        c.must("EVAL", draw + moves + "return n", 0, "second")
        first, second = c.must("EXEC")
        wait_until(lambda: second in drawn(s, "second"), 20, "the log")
        equal(drawn(s, "alone"), [alone, alone])
        equal((set(drawn(s, "first")), set(drawn(s, "second"))), ({first}, {second}))
        c.must("EVAL", "math.randomseed(1)", 0)
        later = [x.must("EVAL", "return tostring(math.random()) .. math.random()", 0) for x in (c, other) for _ in range(50)]
        equal(len(set(later)), 100, "different numbers in other scripts")
        equal(len({alone, first, second}), 3)


@test("garbage does not count against the memory limit, and large values pass through cjson")
def _() -> None:
    with Server(maxmemory="256mb") as s, s.connect() as c:
        job = "local job = cjson.decode(ARGV[1]) job.attempts = job.attempts + 1 return #cjson.encode(job)"
        equal(c.must("EVAL", job, 0, '{"attempts":0,"data":"' + "x" * 12_000_000 + '"}'), 12_000_024)
        churn = "local keep = string.rep('k', 3e7) for i = 1, 6 do local s = string.rep(i % 10, 3e7) end return #keep"
        equal(c.must("EVAL", churn, 0), 30_000_000)
        equal(c.must("EVAL", f"return coroutine.wrap(function() {churn} end)()", 0), 30_000_000)
        equal(c.must("EVAL", "local t = {} for i = 1, 4e6 do t[i] = i end return #t", 0), 4_000_000)
        true(int(s.info("memory")["used_memory_lua"]) < 40 << 20, "the interpreters keep the memory of large scripts")


def kill(s: Server, c: Connection, script: str) -> str:
    with s.connect() as runner:
        runner.send("EVAL", script, 0)
        wait_until(lambda: c.command("SCRIPT", "KILL")[0] == "+", 20, f"SCRIPT KILL of {script}")
        return show(runner.read())


@test("SCRIPT KILL ends loops in coroutines, error handlers and readers")
def _() -> None:
    loop = "function() while true do end end"
    with Server(busy_reply_threshold=20) as s, s.connect() as c:
        for script in (f"coroutine.wrap({loop})()", f"while true do coroutine.resume(coroutine.create({loop})) end",
                       "local f = coroutine.wrap(function() while true do coroutine.yield() end end) while true do f() end",
                       f"while true do xpcall({loop}, {loop}) end", f"xpcall(error, {loop})", f"while true do load({loop}) end",
                       f"while true do pcall(string.gsub, 'x', '.', {loop}) end", "::again:: goto again",
                       "local f = coroutine.wrap(function() while true do pcall(coroutine.yield) end end) while true do f() end",
                       "local f = coroutine.wrap(function() while true do pcall(function() coroutine.yield() while true do end end) end "
                       "end) while true do pcall(f) end",
                       "local function f() return f() end f()"):
            true("Script killed by user" in kill(s, c, script), script)
        equal(c.must("EVAL", "return 1", 0), 1)
