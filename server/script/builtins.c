/*
 * builtins.c - the functions of Lua's base library that scripts get in another form, and os.clock.
 *
 * What ends a script (a kill, or a command that must run on another thread) passes through every pcall and xpcall.
 */
#include "server/script/script_priv.h"

#include <time.h>

#include "base/clock.h"
#include "server/script/vm/legacy/continuation.h"

/* ---- Errors ---- */

static int read_error_field(lua_State *lua)
{
    lua_getfield(lua, 1, "err");
    return 1;
}

/* The first slot of the stack becomes the first result. The results of the call, or its error, are above it. */
static int finish_call(lua_State *lua, int status)
{
    if (status != 0)
        run_go_on(lua);
    lua_pushboolean(lua, status == 0);
    lua_replace(lua, 1);
    return lua_gettop(lua);
}

/* As in Redis, an error that is a table with the field `err` arrives as that text. */
static int finish_pcall(lua_State *lua, int status)
{
    int results = finish_call(lua, status);

    if (status == 0 || !lua_istable(lua, 2))
        return results;
    lua_rawgeti(lua, LUA_REGISTRYINDEX, interpreter_from(lua)->read_error_field);
    lua_pushvalue(lua, 2);
    if (lua_pcall(lua, 1, 1, 0) != 0) { /* in the table's __index */
        run_go_on(lua);
        lua_pop(lua, 1);
    } else if (lua_isstring(lua, 3)) {
        lua_replace(lua, 2);
    }
    return lua_gettop(lua);
}

static int builtin_pcall(lua_State *lua)
{
    static const struct continuation after = {.finish = finish_pcall, .catches = true};

    luaL_checkany(lua, 1);
    continuation_push(lua, &after);
    lua_insert(lua, 1);
    return finish_pcall(lua, lua_pcall(lua, lua_gettop(lua) - 2, LUA_MULTRET, 0));
}

/* The error that ends a script may come from a hook. A handler would then run with hooks disabled, and nothing could interrupt it. */
static int call_handler(lua_State *lua)
{
    if (run_must_end(lua))
        return 1;
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_call(lua, 1, 1);
    return 1;
}

static int finish_xpcall(lua_State *lua, int status)
{
    lua_remove(lua, 2);
    return finish_call(lua, status);
}

static int builtin_xpcall(lua_State *lua)
{
    static const struct continuation after = {.finish = finish_xpcall, .catches = true, .has_handler = true};

    luaL_checkany(lua, 2);
    lua_settop(lua, 2);
    if (lua_isfunction(lua, 2))
        lua_pushcclosure(lua, call_handler, 1);
    continuation_push(lua, &after);
    lua_pushvalue(lua, 1);
    lua_remove(lua, 1);
    return finish_xpcall(lua, lua_pcall(lua, 0, LUA_MULTRET, 1));
}

/* ---- Compiling ---- */

static int load_result(lua_State *lua, struct slice text, const char *name)
{
    const struct interpreter *it = interpreter_from(lua);

    if (!compile_text(lua, text, name, true)) {
        lua_pushnil(lua);
        lua_insert(lua, -2);
        return 2;
    }
    lua_rawgeti(lua, LUA_REGISTRYINDEX, it->run != NULL && !it->run->is_function ? it->globals : it->library_environment);
    lua_setfenv(lua, -2);
    return 1;
}

static const char *chunk_name(lua_State *lua, const char *otherwise)
{
    return lua_isstring(lua, 2) ? lua_tostring(lua, 2) : otherwise;
}

static int builtin_loadstring(lua_State *lua)
{
    size_t size;
    const char *text = luaL_checklstring(lua, 1, &size);

    return load_result(lua, slice_of(text, size), chunk_name(lua, text));
}

/* The stack while the text of `load` is read. The last result of the reader is on top. */
enum { READ_FUNCTION = 1, READ_PIECES };

static const struct continuation after_reader;

static void call_reader(lua_State *lua)
{
    lua_settop(lua, READ_PIECES);
    continuation_push(lua, &after_reader);
    lua_pushvalue(lua, READ_FUNCTION);
    lua_call(lua, 0, 1);
}

static __attribute__((noinline)) void join_pieces(lua_State *lua, int count) /* its buffer is not on the stack while a reader runs */
{
    luaL_Buffer text;

    luaL_buffinit(lua, &text);
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(lua, READ_PIECES, i);
        luaL_addvalue(&text);
    }
    luaL_pushresult(&text);
}

/* Calls the reader until it returns nothing more, and returns the whole text. */
static int finish_reading(lua_State *lua, int status)
{
    int count = (int)lua_objlen(lua, READ_PIECES);

    (void)status;
    while (lua_isstring(lua, -1) && lua_objlen(lua, -1) > 0) {
        lua_rawseti(lua, READ_PIECES, ++count);
        watch_look(lua); /* the reader may be a C function, which no hook interrupts */
        call_reader(lua);
    }
    if (!lua_isnil(lua, -1) && !lua_isstring(lua, -1))
        return luaL_error(lua, "reader function must return a string");
    join_pieces(lua, count);
    return 1;
}

static const struct continuation after_reader = {.finish = finish_reading};

static int read_text(lua_State *lua)
{
    lua_newtable(lua);
    call_reader(lua);
    return finish_reading(lua, 0);
}

static int finish_load(lua_State *lua, int status)
{
    const char *text;
    size_t size;

    if (status != 0) {
        run_go_on(lua);
        lua_pushnil(lua);
        lua_insert(lua, -2);
        return 2;
    }
    text = lua_tolstring(lua, -1, &size);
    return load_result(lua, slice_of(text, size), chunk_name(lua, "=(load)"));
}

/* The whole text is read first, so that no code of the script runs while the parser does. */
static int builtin_load(lua_State *lua)
{
    static const struct continuation after = {.finish = finish_load, .catches = true};

    luaL_checktype(lua, 1, LUA_TFUNCTION);
    lua_settop(lua, 2);
    continuation_push(lua, &after);
    lua_pushcfunction(lua, read_text);
    lua_pushvalue(lua, 1);
    return finish_load(lua, lua_pcall(lua, 1, 1, 0));
}

/* ---- Others ---- */

/* Lua's own computes the number of results in an int, which overflows (CVE-2025-46817). */
static int builtin_unpack(lua_State *lua)
{
    int64_t first, last;

    luaL_checktype(lua, 1, LUA_TTABLE);
    first = luaL_optint(lua, 2, 1);
    last = lua_isnoneornil(lua, 3) ? (int)lua_objlen(lua, 1) : luaL_checkint(lua, 3);
    if (first > last)
        return 0;
    if (last - first >= LUAI_MAXCSTACK || !lua_checkstack(lua, (int)(last - first + 1)))
        return luaL_error(lua, "too many results to unpack");
    for (int64_t i = first; i <= last; i++)
        lua_rawgeti(lua, 1, (int)i);
    return (int)(last - first + 1);
}

/* The collector serves the scripts that follow too, so a script can neither stop it nor change its settings. */
static int builtin_collectgarbage(lua_State *lua)
{
    static const char *const options[] = {"collect", "count", "step", "stop", "restart", "setpause", "setstepmul", NULL};
    enum { COLLECT, COUNT, STEP, STOP, RESTART, SET_PAUSE, SET_STEP };
    int option = luaL_checkoption(lua, 1, "collect", options), argument = option <= STEP ? luaL_optint(lua, 2, 0) : 0;

    if (option == COLLECT)
        lua_pushinteger(lua, lua_gc(lua, LUA_GCCOLLECT, 0));
    else if (option == COUNT)
        lua_pushnumber(lua, (lua_Number)interpreter_from(lua)->bytes / 1024);
    else if (option == STEP)
        lua_pushboolean(lua, lua_gc(lua, LUA_GCSTEP, argument));
    else
        lua_pushinteger(lua, option == SET_PAUSE ? LUAI_GCPAUSE : option == SET_STEP ? LUAI_GCMUL : 0);
    return 1;
}

void builtins_replace(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pcall", builtin_pcall},
        {"xpcall", builtin_xpcall},
        {"load", builtin_load},
        {"loadstring", builtin_loadstring},
        {"unpack", builtin_unpack},
        {"collectgarbage", builtin_collectgarbage},
        {NULL, NULL},
    };

    luaL_register(lua, NULL, functions);
    lua_pushcfunction(lua, read_error_field);
    interpreter_from(lua)->read_error_field = luaL_ref(lua, LUA_REGISTRYINDEX);
}

/* The processor time of the thread: that of the process would include the work for other clients. */
static int os_clock(lua_State *lua)
{
    lua_pushnumber(lua, (lua_Number)clock_us(CLOCK_THREAD_CPUTIME_ID) / 1e6);
    return 1;
}

int os_open(lua_State *lua)
{
    lua_newtable(lua);
    lua_pushcfunction(lua, os_clock);
    lua_setfield(lua, -2, "clock");
    return 1;
}
