/*
 * lenient.c - functions of Lua's standard libraries that accept what Cairn 0.1.0 accepted, where Redis raises an error.
 */
#include "server/script/vm/legacy/lenient.h"

#include <ctype.h>
#include <math.h>

#include "server/script/vm/core/vm_priv.h"
#include "server/script/vm/legacy/cdata.h"
#include "server/script/vm/legacy/continuation.h"

/* ---- Types and numbers ---- */

static int builtin_type(lua_State *lua)
{
    luaL_checkany(lua, 1);
    lua_pushstring(lua, cdata_at(lua, 1).kind != CDATA_NONE ? "cdata" : luaL_typename(lua, 1));
    return 1;
}

static int builtin_tonumber(lua_State *lua)
{
    struct cdata value = cdata_at(lua, 1);

    if (value.kind == CDATA_NONE || luaL_optint(lua, 2, 10) != 10)
        return vm_call_original(lua);
    lua_pushnumber(lua, cdata_to_number(value));
    return 1;
}

static const char *skip_space(const char *at)
{
    while (isspace((unsigned char)*at))
        at++;
    return at;
}

/* A number of at most 64 bits, such as " -0b101". */
static bool read_binary(const char *text, lua_Number *out)
{
    const char *sign = skip_space(text), *at = sign + (*sign == '-' || *sign == '+');
    uint64_t bits = 0;

    if (at[0] != '0' || tolower((unsigned char)at[1]) != 'b' || (at[2] != '0' && at[2] != '1'))
        return false;
    for (at += 2; (*at == '0' || *at == '1') && bits >> 63 == 0; at++)
        bits = bits << 1 | (*at == '1');
    *out = *sign == '-' ? -(lua_Number)bits : (lua_Number)bits;
    return *skip_space(at) == '\0';
}

static bool is_in_tonumber(lua_State *lua)
{
    const struct value *running = thread_of(lua)->frame->function;

    return running->type == LUA_TFUNCTION && running->closure->is_c && running->closure->function == builtin_tonumber;
}

/*
 * The linker puts this in place of Lua's conversion of a string to a number. A script can ask whether a string is a number with tonumber
 * or pcall, and then gets the answer of Redis.
 */
int __real_luaO_str2d(const char *text, lua_Number *out);
int __wrap_luaO_str2d(const char *text, lua_Number *out);

int __wrap_luaO_str2d(const char *text, lua_Number *out)
{
    lua_State *lua = NULL;

    if (__real_luaO_str2d(text, out))
        return true;
    if (read_binary(text, out))
        lua = vm_running;
    return lua != NULL && !is_in_tonumber(lua) && !continuation_catches(lua);
}

/* LuaJIT wrote math.deg and math.rad in Lua as a multiplication, so they took any value that has __mul, such as a 64-bit integer. */
static int convert_angle(lua_State *lua, lua_Number factor)
{
    if (lua_gettop(lua) == 0 || luaL_getmetafield(lua, 1, "__mul") == 0)
        return vm_call_original(lua);
    lua_pushvalue(lua, 1);
    lua_pushnumber(lua, factor);
    lua_call(lua, 2, 1);
    return 1;
}

static int math_deg(lua_State *lua)
{
    return convert_angle(lua, 180 / M_PI);
}

static int math_rad(lua_State *lua)
{
    return convert_angle(lua, M_PI / 180);
}

/* ---- Keys and arguments ---- */

bool lenient_accepts_invalid_key(lua_State *lua, const struct object *table)
{
    const struct value object = {.pointer = table, .type = LUA_TTABLE};

    return luaT_gettmbyobj(lua, &object, META_NEWINDEX)->type != LUA_TNIL && !thread_of(lua)->frame->function->closure->is_c &&
           (table->metatable->absent_metamethods & 1 << META_NEWINDEX) == 0;
}

static int builtin_assert(lua_State *lua)
{
    if (lua_toboolean(lua, 1))
        return lua_gettop(lua);
    if (lua_isnoneornil(lua, 2) || lua_isstring(lua, 2))
        return vm_call_original(lua);
    lua_settop(lua, 2);
    return lua_error(lua);
}

static int call_with_nils(lua_State *lua, int arguments)
{
    if (lua_istable(lua, 1))
        lua_settop(lua, arguments);
    return vm_call_original(lua);
}

static int call_with_two(lua_State *lua)
{
    return call_with_nils(lua, 2);
}

static int call_with_three(lua_State *lua)
{
    return call_with_nils(lua, 3);
}

/* ---- Coroutines ---- */

/* Lua 5.1 starts a coroutine only with a function that is written in Lua. */
static int coroutine_start(lua_State *lua)
{
    static const char text[] = "local f = ... return function(...) return f(...) end";

    if (lua_iscfunction(lua, 1)) {
        lua_pushliteral(lua, "=coroutine"); /* the parser does not protect the name from the collector */
        if (luaL_loadbuffer(lua, text, sizeof text - 1, lua_tostring(lua, -1)) != 0)
            return lua_error(lua);
        lua_remove(lua, -2);
        lua_pushvalue(lua, 1);
        lua_call(lua, 1, 1);
        lua_replace(lua, 1);
    }
    return vm_call_original(lua);
}

static int finish_tostring(lua_State *lua, int status)
{
    (void)lua;
    (void)status;
    return 1;
}

static int builtin_tostring(lua_State *lua)
{
    static const struct continuation after = {.finish = finish_tostring};

    if (!lua_istable(lua, 1) || luaL_getmetafield(lua, 1, "__tostring") == 0)
        return vm_call_original(lua);
    continuation_push(lua, &after);
    lua_insert(lua, -2);
    lua_pushvalue(lua, 1);
    lua_call(lua, 1, 1);
    return 1;
}

void lenient_replace(lua_State *lua)
{
    static const struct {
        const char *library, *name;
        lua_CFunction function;
    } rows[] = {
        {"_G", "assert", builtin_assert},
        {"_G", "rawget", call_with_two},
        {"_G", "rawset", call_with_three},
        {"_G", "setmetatable", call_with_two},
        {"_G", "tonumber", builtin_tonumber},
        {"_G", "tostring", builtin_tostring},
        {"_G", "type", builtin_type},
        {"coroutine", "create", coroutine_start},
        {"coroutine", "wrap", coroutine_start},
        {"coroutine", "yield", continuation_yield},
        {"math", "deg", math_deg},
        {"math", "rad", math_rad},
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        lua_getglobal(lua, rows[i].library);
        vm_wrap(lua, rows[i].name, rows[i].function);
        lua_pop(lua, 1);
    }
}
