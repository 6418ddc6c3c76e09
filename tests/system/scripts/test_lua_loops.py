"""Loops that assign to missing keys of their own table. Lua 5.1 can fail there with "invalid key to 'next'"; Cairn 0.1.0 went on."""
import random
from collections.abc import Iterator

from harness import peers
from harness.resp import show
from harness.runner import equal, test, true
from harness.seed import seed_of
from harness.server import Server

# Each of these runs BODY with `k` and `v` for the entries of `t`.
LOOPS = [
    "for k, v in pairs(t) do BODY end",
    "for k, v in next, t do BODY end",
    "table.foreach(t, function(k, v) BODY end)",
    "local co = coroutine.wrap(function(k, v) while true do BODY k, v = coroutine.yield() end end) "
    "for k, v in pairs(t) do for _ in pairs(t) do end next(t, k) co(k, v) end",
    "for k, v in pairs(t) do for _ in pairs(t) do BODY break end end",
    "for k, v in coroutine.wrap(function() for k, v in pairs(t) do coroutine.yield(k, v) end end) do BODY end",
]
KEYS = ["i", "i - 1", "i * 1000003", "-i / 8", "'key' .. i", "('long key '):rep(5) .. i", "i % 2 == 0 and i / 2 or 'key' .. i",
        "i > 2 and i or i == 1"]
# The collector marks deleted keys, which changes the order. After a full collection, it does not run again in such a small script.
SCRIPT = "local t, seen = {}, {} local function key(i) return %s end for i = 1, %d do t[key(i)] = i end collectgarbage() %s return seen"


def random_scripts(rng: random.Random) -> Iterator[str]:
    for _ in range(1500):
        size = rng.randrange(1, 40)
        changes = ["t[k] = nil", "t[k] = nil", "t[k] = v", "table.insert(t, 0)", "rawset(t, key(v + 50), nil)"]
        changes += [f"t[key(v * {rng.randrange(9)} % {2 * size} + 1)] = {value}" for value in ("nil", "nil", "0")]
        body = " ".join(rng.choices(changes, k=rng.randrange(2, 5)))
        yield SCRIPT % (rng.choice(KEYS), size, rng.choice(LOOPS).replace("BODY", f"seen[#seen + 1] = v if #seen < 50 then {body} end"))


@test("a loop that assigns to missing keys has the order of Redis, and goes on where Redis fails")
def _() -> None:
    failures = 0
    with Server() as cairn, peers.redis8() as redis, cairn.connect() as ours, redis.connect() as theirs:
        for script in random_scripts(random.Random(seed_of(54))):
            for c in (ours, theirs):
                c.must("SCRIPT", "FLUSH")  # or each collection would take longer than the last
            found, wanted = ours.command("EVAL", script, 0), theirs.command("EVAL", script, 0)
            if "invalid key to 'next'" in show(wanted, limit=1000):
                failures += 1
                equal(found[0], "*", script)
            else:
                equal(found, wanted, script)
    true(100 < failures < 1400, f"Redis failed in {failures} of the scripts")


@test("a loop that deletes its key and then rebuilds the table visits each remaining key once")
def _() -> None:
    # Twice as many new keys as there are nodes make sure that the table is rebuilt in the first step.
    body = "if v > 0 then seen[#seen + 1] = v t[k] = nil %s for i = 1, #seen == 1 and 200 or 1 do t[v .. ' ' .. i] = 0 end %s end"
    with Server() as s, s.connect() as c:
        for loop in LOOPS:
            for key in KEYS:
                for collect in ("", "collectgarbage()"):
                    script = SCRIPT % (key, 30, loop.replace("BODY", body % (collect, collect)))
                    equal(sorted(c.must("EVAL", script, 0)), list(range(1, 31)), script)


@test("a loop goes on after losing a key that is a table")
def _() -> None:
    # The order of such keys depends on their addresses, and the first assignments may move a key to where the loop has been.
    script = "for n = 1, 300 do local t = {} for i = 1, n % 20 do t[{}] = i end for k in pairs(t) do t[k] = nil " \
             "if n % 3 == 0 then collectgarbage() end t[{}] = nil t[{}] = nil end end return 1"
    with Server() as s, s.connect() as c:
        equal(c.must("EVAL", script, 0), 1)


@test("a loop that has lost its key skips deleted keys and sees changed values")
def _() -> None:
    script = "local t, seen = {1, 2, 3, 4, 5, 6, 7, 8}, {} for k, v in pairs(t) do seen[#seen + 1] = v t[k] = nil " \
             "if k == 5 then t.missing = nil t[6] = nil t[8] = 80 end end return seen"
    with Server() as s, s.connect() as c:
        equal(c.must("EVAL", script, 0), [1, 2, 3, 4, 5, 7, 80])


@test("next refuses a key that the table never had, and a script's own copy of next stays the same")
def _() -> None:
    own = "local t = {a = 1} for _ in pairs(t) do local f, s, k = next, t, 'a' t.a = nil t.b = nil return f == next end"
    with Server() as s, s.connect() as c:
        for script in ("next({1}, 'x')", "for _ in next, {1}, 'x' do end", "next({1}, 0.5)"):
            true("invalid key to 'next'" in show(c.command("EVAL", script, 0), limit=1000), script)
        equal(c.must("EVAL", own, 0), 1)


@test("many suspended loops over several tables all go on after they have lost their keys")
def _() -> None:
    script = """local tables, loops, sum = {}, {}, 0
        for i = 1, 10 do tables[i] = {1, 2, 3} end
        for i = 1, 2000 do
            local t = tables[i % 10 + 1]
            loops[i] = coroutine.wrap(function() for _ in pairs(t) do end for _, v in pairs(t) do coroutine.yield(v) end end)
            loops[i]()
            coroutine.wrap(function() for _ in pairs(t) do break end end)()
        end
        collectgarbage()
        for _, t in ipairs(tables) do t[1], t[2] = nil, nil t.missing = nil end
        for _, loop in ipairs(loops) do sum = sum + loop() end
        return sum"""
    with Server() as s, s.connect() as c:
        equal(c.must("EVAL", script, 0), 6000)
