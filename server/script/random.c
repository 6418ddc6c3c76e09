/*
 * random.c - math.random and math.randomseed. After math.randomseed they give the numbers of Redis, which uses the generator of lrand48.
 *
 * Each script begins with a state of its own. The state depends only on a secret, the connection, and how many of the connection's
 * scripts have drawn numbers and ended. A script that is restarted on another thread therefore draws the same numbers again.
 */
#include "server/script/script_priv.h"

#include <math.h>

#include "base/hash.h"
#include "server/client/clients.h"

static struct run *run_of(lua_State *lua)
{
    struct run *run = interpreter_from(lua)->run;

    if (run == NULL)
        luaL_error(lua, "random numbers are available only inside a script invocation");
    return run;
}

static uint64_t first_state(const struct run *run)
{
    const struct session *s = run->call->session;
    uint64_t parts[] = {run->scripts->random_secret, s->client != NULL ? client_id(s->client) : 0, s->random_scripts};

    return hash_sum(slice_of(parts, sizeof parts));
}

/* From 0 up to, but not including, 1. */
static double draw(struct run *run)
{
    if (!run->has_random)
        run->random = first_state(run);
    run->has_random = true;
    run->random = (run->random * UINT64_C(0x5deece66d) + 11) & ((UINT64_C(1) << 48) - 1);
    return (double)((run->random >> 17) % INT32_MAX) / INT32_MAX;
}

/* Redis cuts the arguments to 32 bits. */
static int32_t cut(double number)
{
    return fabs(number) < 0x1p63 ? (int32_t)(uint32_t)(int64_t)number : 0;
}

static int math_random(lua_State *lua)
{
    double fraction = draw(run_of(lua)), low, high;
    int count = lua_gettop(lua);

    if (count == 0) {
        lua_pushnumber(lua, fraction);
        return 1;
    }
    low = count >= 2 ? trunc(luaL_checknumber(lua, 1)) : 1;
    high = trunc(luaL_checknumber(lua, count >= 2 ? 2 : 1));
    if (cut(low) <= cut(high)) { /* otherwise Redis fails with "interval is empty", and Cairn 0.1.0 did not */
        low = cut(low);
        high = cut(high);
    }
    lua_pushnumber(lua, floor(fraction * (high - low + 1)) + low);
    return 1;
}

static int math_randomseed(lua_State *lua)
{
    struct run *run = run_of(lua);

    run->random = (uint64_t)(uint32_t)cut(luaL_checknumber(lua, 1)) << 16 | 0x330e;
    run->has_random = true;
    return 0;
}

void random_replace(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"random", math_random}, {"randomseed", math_randomseed}, {NULL, NULL}};

    luaL_register(lua, NULL, functions);
}
